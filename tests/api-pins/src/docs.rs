//! Loads the rustdoc JSON of several crates, and resolves references between them.

use std::collections::HashMap;
use std::fs;
use std::path::Path;

use rustdoc_types::{Crate, Id, Item};

use crate::Error;

/// The documented crates, by name.
pub(crate) struct Docs(HashMap<String, Crate>);

/// An item, with the crate in which its IDs are valid.
#[derive(Clone, Copy)]
pub(crate) struct Definition<'a> {
    pub(crate) krate: &'a Crate,
    pub(crate) item: &'a Item,
}

impl<'a> Definition<'a> {
    pub(crate) fn name(self) -> &'a str {
        self.item.name.as_deref().unwrap_or_default()
    }

    /// Looks up items that this one contains, such as its fields.
    pub(crate) fn members(self, ids: &'a [Id]) -> impl Iterator<Item = Definition<'a>> {
        let items = ids.iter().filter_map(move |id| self.krate.index.get(id));
        items.map(move |item| Definition { item, ..self })
    }
}

impl PartialEq for Definition<'_> {
    fn eq(&self, other: &Self) -> bool {
        std::ptr::eq(self.item, other.item)
    }
}

impl Docs {
    /// Reads every JSON file of `directory`.
    pub(crate) fn load(directory: &Path) -> Result<Docs, Error> {
        let mut crates = HashMap::new();
        for entry in fs::read_dir(directory).map_err(|error| Error::Io(directory.into(), error))? {
            let entry = entry.map_err(|error| Error::Io(directory.into(), error))?;
            let file_name = entry.file_name().to_string_lossy().into_owned();
            let Some(name) = file_name.strip_suffix(".json") else { continue };

            let json = fs::read(entry.path()).map_err(|error| Error::Io(entry.path(), error))?;
            let krate =
                serde_json::from_slice(&json).map_err(|error| Error::Json(entry.path(), error))?;
            crates.insert(name.to_owned(), krate);
        }
        Ok(Docs(crates))
    }

    /// Returns the root module of a crate.
    pub(crate) fn root(&self, name: &str) -> Option<Definition<'_>> {
        let krate = self.0.get(name)?;
        Some(Definition { krate, item: krate.index.get(&krate.root)? })
    }

    /// Returns the item that `krate` calls `id`, or `None` for a third-party item.
    pub(crate) fn resolve<'a>(&'a self, krate: &'a Crate, id: Id) -> Option<Definition<'a>> {
        if let Some(item) = krate.index.get(&id).filter(|item| item.crate_id == 0) {
            return Some(Definition { krate, item });
        }

        // IDs differ between crates, but all agree on the path at which an item is defined.
        let wanted = krate.paths.get(&id)?;
        let krate = self.0.get(wanted.path.first()?)?;
        let mut paths = krate.paths.iter();
        let (id, _) = paths.find(|(_, it)| it.kind == wanted.kind && it.path == wanted.path)?;
        Some(Definition { krate, item: krate.index.get(id)? })
    }
}

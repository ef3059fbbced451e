//! Finds every public path of some crates, following re-exports across crates.

use std::collections::VecDeque;

use rustdoc_types::{Attribute, Item, ItemEnum};

use crate::Error;
use crate::docs::{Definition, Docs};

/// Hidden items that an earlier release documented.
const ONCE_DOCUMENTED: [&str; 2] = ["attribute_ids", "sorting"];

/// The library of the store.
const STORE: &str = "raftlens_core";

/// A path by which a user can name an item.
pub(crate) struct Export<'a> {
    pub(crate) module: String,
    pub(crate) name: String,
    /// `None` if only the name is pinned, as for a re-export of a third-party item.
    pub(crate) definition: Option<Definition<'a>>,
}

impl Export<'_> {
    pub(crate) fn path(&self) -> String {
        format!("{}::{}", self.module, self.name)
    }

    /// A re-export cannot be deprecated, so one that renames its item counts as an old name too.
    fn is_old_name(&self) -> bool {
        self.definition.is_some_and(|it| it.item.deprecation.is_some() || it.name() != self.name)
    }
}

/// Whether the compatibility promise covers an item. Hidden items serve sibling crates, unless they
/// keep a name of an earlier release.
pub(crate) fn is_promised(item: &Item) -> bool {
    let is_hidden = item.attrs.contains(&Attribute::Other("#[doc(hidden)]".to_owned()));
    let name = match &item.inner {
        ItemEnum::Use(import) => import.name.as_str(),
        _ => item.name.as_deref().unwrap_or_default(),
    };
    !is_hidden || item.deprecation.is_some() || ONCE_DOCUMENTED.contains(&name)
}

/// Returns the exports of `crates` in breadth-first order, so the shortest path of an item comes first.
pub(crate) fn find<'a>(docs: &'a Docs, crates: &[String]) -> Result<Vec<Export<'a>>, Error> {
    let mut exports = Vec::new();
    for name in crates {
        let root = docs.root(name).ok_or_else(|| Error::UnknownCrate(name.clone()))?;
        let mut pending = VecDeque::from(exports_of(docs, root, name));

        while let Some(export) = pending.pop_front() {
            if let Some(definition) = export.definition {
                pending.extend(exports_of(docs, definition, &export.path()));
            }
            exports.push(export);
        }
    }
    Ok(exports)
}

/// Leaves only the name of what `crates` re-export from the store, which has a file of pins itself.
pub(crate) fn without_the_store<'a>(
    docs: &'a Docs,
    crates: &[String],
    mut exports: Vec<Export<'a>>,
) -> Vec<Export<'a>> {
    let store = docs.root(STORE).filter(|_| !crates.iter().any(|name| name == STORE));
    let Some(store) = store else { return exports };

    let is_store = |export: &&Export| export.definition == Some(store);
    let aliases: Vec<String> = exports.iter().filter(is_store).map(Export::path).collect();
    exports.retain(|export| !aliases.iter().any(|alias| export.module.starts_with(alias)));

    for export in &mut exports {
        export.definition.take_if(|it| std::ptr::eq(it.krate, store.krate));
    }
    exports
}

/// Returns the direct exports of the module at `path`; none if `module` is another kind of item.
fn exports_of<'a>(docs: &'a Docs, module: Definition<'a>, path: &str) -> Vec<Export<'a>> {
    let ItemEnum::Module(contents) = &module.item.inner else {
        return Vec::new();
    };

    let mut exports = Vec::new();
    for member in module.members(&contents.items) {
        let (name, definition) = match &member.item.inner {
            ItemEnum::Use(import) => {
                let target = import.id.and_then(|id| docs.resolve(module.krate, id));
                if let Some(target) = target
                    && import.is_glob
                {
                    exports.extend(exports_of(docs, target, path));
                    continue;
                }
                (import.name.as_str(), target)
            }
            _ => (member.name(), Some(member)),
        };

        let export = Export { module: path.to_owned(), name: name.to_owned(), definition };
        let is_visible =
            is_promised(member.item) && definition.is_none_or(|it| is_promised(it.item));
        if is_visible || export.is_old_name() {
            exports.push(export);
        }
    }

    // The current name of an item precedes its old ones.
    exports.sort_by_key(|export| (export.is_old_name(), export.name.clone()));
    exports
}

//! Gives each type and trait in the pins a short, unique name, and writes the imports for them.

use std::cell::RefCell;
use std::collections::BTreeMap;

use rustdoc_types::{Crate, Id};

use crate::docs::Docs;
use crate::exports::Export;

/// Prefixes of third-party definition paths, and the modules that export their items. rustdoc knows
/// only where an item is defined, which is often a private module. Add a row if an import of the pins
/// does not resolve.
const PUBLIC_MODULES: &[(&str, &str)] = &[
    ("arcstr", "raftlens_tracer::model"),
    ("bytes", "prost::bytes"),
    ("foldhash::fast", "foldhash::fast"),
    ("hyper::body", "hyper::body"),
    ("openraft::error", "openraft::error"),
    ("openraft::raft::responder", "openraft::raft::responder"),
    ("openraft::raft", "openraft::raft"),
    ("openraft_0_10::errors", "openraft_0_10::errors"),
    ("openraft_0_10::raft::linearizable_read", "openraft_0_10::raft::linearizable_read"),
    ("openraft_0_10::raft", "openraft_0_10::raft"),
    ("openraft_0_10::storage", "openraft_0_10::storage"),
    ("opentelemetry_sdk::trace", "opentelemetry_sdk::trace"),
    ("petgraph", "petgraph::graph"),
    ("prost::encoding", "prost::encoding"),
    ("raft_proto", "raft::eraftpb"),
    ("serde_core", "serde"),
    ("tokio::runtime::task", "tokio::task"),
    ("tokio::sync::oneshot", "tokio::sync::oneshot"),
    ("tracing_core::dispatcher::SetGlobal", "tracing::dispatcher"),
    ("tracing_core::metadata::LevelFilter", "tracing::level_filters"),
    ("tracing_core", "tracing"),
    ("tracing_subscriber::registry", "tracing_subscriber::registry"),
];

/// The names that one file of pins uses.
pub(crate) struct Names<'a> {
    docs: &'a Docs,
    exports: &'a [Export<'a>],
    /// The public path of each name given so far.
    imported: RefCell<BTreeMap<String, String>>,
}

impl<'a> Names<'a> {
    pub(crate) fn new(docs: &'a Docs, exports: &'a [Export<'a>]) -> Self {
        Names { docs, exports, imported: RefCell::default() }
    }

    /// Returns the name of the item that `krate` calls `id`, or `_` if users cannot name it.
    pub(crate) fn of(&self, krate: &'a Crate, id: Id) -> String {
        let Some(definition) = self.docs.resolve(krate, id) else {
            return self.import(&third_party_path(&definition_path(krate, id)));
        };

        match self.exports.iter().find(|export| export.definition == Some(definition)) {
            Some(export) => self.import(&export.path()),
            None => "_".to_owned(),
        }
    }

    /// Returns the last segment of `path` if that name is free, and otherwise the whole path.
    fn import(&self, path: &str) -> String {
        let name = path.rsplit("::").next().unwrap_or(path);
        let mut imported = self.imported.borrow_mut();
        let owner = imported.entry(name.to_owned()).or_insert_with(|| path.to_owned());
        if owner == path { name.to_owned() } else { path.to_owned() }
    }

    /// Returns the `use` declarations of all names given so far.
    pub(crate) fn imports(&self) -> String {
        use_declarations(self.imported.borrow().values().cloned()).join("\n") + "\n"
    }
}

/// Returns one `use` declaration for each module among `paths`.
pub(crate) fn use_declarations(paths: impl Iterator<Item = String>) -> Vec<String> {
    let mut modules: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for path in paths {
        let (module, name) = path.rsplit_once("::").unwrap_or(("", &path));
        modules.entry(module.to_owned()).or_default().push(name.to_owned());
    }

    let mut declarations = Vec::new();
    for (module, mut names) in modules {
        // A module and a function may share a name.
        names.sort();
        names.dedup();
        declarations.push(format!("use {module}::{{{}}};", names.join(", ")));
    }
    declarations
}

/// Returns the path at which an item is defined, starting with our name for its crate.
fn definition_path(krate: &Crate, id: Id) -> Vec<String> {
    let Some(summary) = krate.paths.get(&id) else { return Vec::new() };
    let mut path = summary.path.clone();

    // rustdoc gives both versions of openraft one name. Only 0.10 has the module `errors`.
    let mut same_crate = krate.paths.values().filter(|other| other.crate_id == summary.crate_id);
    if let Some(name) = path.first_mut()
        && same_crate.any(|other| other.path.join("::").starts_with("openraft::errors::"))
    {
        *name = "openraft_0_10".to_owned();
    }
    path
}

/// Guesses the public path of an item from its definition path. A wrong guess does not compile.
fn third_party_path(defined_at: &[String]) -> String {
    let path = defined_at.join("::");
    let [krate, modules @ .., name] = defined_at else { return path };

    if let Some((_, module)) = PUBLIC_MODULES.iter().find(|(prefix, _)| path.starts_with(prefix)) {
        return format!("{module}::{name}");
    }
    match (krate.as_str(), modules) {
        ("core" | "alloc" | "std", [module, ..]) => format!("std::{module}::{name}"),
        _ => format!("{krate}::{name}"),
    }
}

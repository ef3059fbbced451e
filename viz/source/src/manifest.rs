//! Reads what name resolution needs from `Cargo.toml`: the crate's name, its features and
//! its renamed dependencies.

use std::collections::{HashMap, HashSet};
use std::path::Path;

use toml::{Table, Value};

use super::disk::Disk;
use super::features::EnabledFeatures;

/// The facts about one crate.
#[derive(Debug, Default)]
pub(super) struct Manifest {
    /// The name in paths: that under `[lib]`, else that of the package or the directory.
    pub(super) name: String,
    /// The package name, with `_` for `-`.
    pub(super) package: Option<String>,
    /// Whether the crate has a `Cargo.toml`.
    pub(super) exists: bool,
    /// The declared features and optional dependencies, each with what it enables.
    pub(super) features: HashMap<String, Vec<String>>,
    pub(super) enabled: EnabledFeatures,
    pub(super) dependencies: HashSet<String>,
    /// The features that it always enables in its dependencies, as `dependency?/feature`.
    pub(super) dependency_features: Vec<String>,
    /// The package of each dependency that is declared with `package = ".."`.
    pub(super) renames: HashMap<String, String>,
}

impl Manifest {
    /// Reads the manifest of the crate whose root file is `root`. A missing or invalid manifest
    /// gives a crate without features that is named after its file or directory.
    pub(super) fn for_root(disk: &Disk, root: &Path) -> Manifest {
        let stem =
            |path: &Path| identifier(&path.file_stem().unwrap_or_default().to_string_lossy());
        let is_named = root.file_name().is_some_and(|name| name == "lib.rs" || name == "main.rs");
        let real = disk.real_path(root);
        // The package of `src/bin/tool.rs` is three directories up.
        let is_binary = real.ancestors().take(3).any(|dir| dir.ends_with("src/bin"));
        let levels = if is_binary { 4 } else { 2 * usize::from(is_named) };
        let found = real.ancestors().skip(1).take(levels).find_map(|dir| {
            read_table(disk, dir)
                .filter(|table| table.contains_key("package"))
                .map(|table| (dir, table))
        });
        let mut manifest =
            found.map(|(dir, table)| Manifest::new(disk, dir, &table)).unwrap_or_default();
        if !is_named {
            (manifest.name, manifest.package) = (stem(root), None);
        } else if is_binary || manifest.name.is_empty() {
            let dir = real.ancestors().skip(1).find(|dir| !dir.ends_with("src"));
            let name = dir.map(stem).filter(|name| !name.is_empty());
            (manifest.name, manifest.package) = (name.unwrap_or("source".to_owned()), None);
        }
        manifest
    }

    fn new(disk: &Disk, dir: &Path, table: &Table) -> Manifest {
        let name = |section: &str| Some(identifier(table.get(section)?.get("name")?.as_str()?));
        let mut manifest = Manifest {
            name: name("lib").or(name("package")).unwrap_or_default(),
            package: name("package"),
            exists: true,
            ..Manifest::default()
        };
        for (feature, implied) in
            table.get("features").and_then(Value::as_table).into_iter().flatten()
        {
            manifest
                .features
                .insert(feature.clone(), strings(implied).map(str::to_owned).collect());
        }

        let workspace = dir.ancestors().find_map(|dir| read_table(disk, dir)?.remove("workspace"));
        let inherited = workspace.as_ref().and_then(|workspace| workspace.get("dependencies"));
        let targets =
            table.get("target").and_then(Value::as_table).into_iter().flat_map(Table::values);
        let sections =
            targets.map(|target| target.get("dependencies")).chain([table.get("dependencies")]);
        for (name, own) in sections.filter_map(|section| section?.as_table()).flatten() {
            let shared = own.get("workspace").and_then(|_| inherited?.get(name));
            manifest.add_dependency(name, own, shared);
        }
        manifest
    }

    /// Adds a dependency from its own declaration and the one that it inherits from the workspace.
    fn add_dependency(&mut self, name: &str, own: &Value, shared: Option<&Value>) {
        self.dependencies.insert(name.to_owned());
        if let Some(package) = shared.unwrap_or(own).get("package").and_then(Value::as_str) {
            self.renames.insert(identifier(name), identifier(package));
        }

        if own.get("optional").and_then(Value::as_bool) == Some(true) {
            self.features.entry(name.to_owned()).or_default();
            return;
        }
        let lists =
            shared.into_iter().chain([own]).filter_map(|declaration| declaration.get("features"));
        self.dependency_features
            .extend(lists.flat_map(strings).map(|feature| format!("{name}?/{feature}")));
    }
}

fn identifier(name: &str) -> String {
    name.replace('-', "_")
}

fn read_table(disk: &Disk, dir: &Path) -> Option<Table> {
    String::from_utf8(disk.read(&dir.join("Cargo.toml")).ok()?).ok()?.parse().ok()
}

fn strings(array: &Value) -> impl Iterator<Item = &str> {
    array.as_array().into_iter().flatten().filter_map(Value::as_str)
}

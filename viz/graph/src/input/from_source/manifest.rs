//! Reads what name resolution needs from `Cargo.toml`: the crate's name, its default features and
//! its renamed dependencies.

use std::collections::{HashMap, HashSet};
use std::fs;
use std::path::Path;

use toml::{Table, Value};

/// The facts about one crate.
#[derive(Debug, Default)]
pub(super) struct Manifest {
    /// The name in paths: that under `[lib]`, else that of the package or the directory.
    pub(super) name: String,
    /// The package name, with `_` for `-`.
    pub(super) package: Option<String>,
    /// The features that `default` enables, transitively.
    pub(super) default_features: HashSet<String>,
    /// The package of each dependency that is declared with `package = ".."`.
    pub(super) renames: HashMap<String, String>,
}

impl Manifest {
    /// Reads the manifest of the crate whose root file is `root`. A missing or invalid manifest
    /// gives a crate without features that is named after its file or directory.
    pub(super) fn for_root(root: &Path) -> Manifest {
        let stem =
            |path: &Path| identifier(&path.file_stem().unwrap_or_default().to_string_lossy());
        let is_named = root.file_name().is_some_and(|name| name == "lib.rs" || name == "main.rs");
        let real = fs::canonicalize(root).unwrap_or_else(|_| root.to_owned());
        // The package of `src/bin/tool.rs` is three directories up.
        let is_binary = real.ancestors().take(3).any(|dir| dir.ends_with("src/bin"));
        let levels = if is_binary { 4 } else { 2 * usize::from(is_named) };
        let found = real.ancestors().skip(1).take(levels).find_map(|dir| {
            read_table(dir).filter(|table| table.contains_key("package")).map(|table| (dir, table))
        });
        let mut manifest = found.map(|(dir, table)| Manifest::new(dir, &table)).unwrap_or_default();
        if !is_named {
            (manifest.name, manifest.package) = (stem(root), None);
        } else if is_binary || manifest.name.is_empty() {
            let dir = real.ancestors().skip(1).find(|dir| !dir.ends_with("src"));
            let name = dir.map(stem).filter(|name| !name.is_empty());
            (manifest.name, manifest.package) = (name.unwrap_or("source".to_owned()), None);
        }
        manifest
    }

    fn new(dir: &Path, table: &Table) -> Manifest {
        let name = |section: &str| Some(identifier(table.get(section)?.get("name")?.as_str()?));
        Manifest {
            name: name("lib").or(name("package")).unwrap_or_default(),
            package: name("package"),
            default_features: default_features(table),
            renames: renames(dir, table),
        }
    }
}

fn identifier(name: &str) -> String {
    name.replace('-', "_")
}

fn read_table(dir: &Path) -> Option<Table> {
    fs::read_to_string(dir.join("Cargo.toml")).ok()?.parse().ok()
}

fn default_features(table: &Table) -> HashSet<String> {
    let mut enabled = HashSet::new();
    let mut stack = vec!["default"];
    while let Some(entry) = stack.pop() {
        // `serde/std` enables the optional dependency `serde` too.
        let feature = entry.split('/').next().unwrap_or(entry);
        if enabled.insert(feature.to_owned()) {
            let implied = table.get("features").and_then(|all| all.get(feature)?.as_array());
            stack.extend(implied.into_iter().flatten().filter_map(Value::as_str));
        }
    }
    enabled
}

fn renames(dir: &Path, table: &Table) -> HashMap<String, String> {
    let workspace = dir.ancestors().find_map(|dir| read_table(dir)?.remove("workspace"));
    let targets = table.get("target").and_then(Value::as_table).into_iter().flat_map(Table::values);
    let sections =
        targets.map(|target| target.get("dependencies")).chain([table.get("dependencies")]);
    let rename = |(name, dependency): (&String, &Value)| {
        let declaration = match dependency.get("workspace") {
            Some(_) => workspace.as_ref()?.get("dependencies")?.get(name)?,
            None => dependency,
        };
        Some((identifier(name), identifier(declaration.get("package")?.as_str()?)))
    };
    sections.filter_map(|section| section?.as_table()).flatten().filter_map(rename).collect()
}

//! The top-level modules of a crate have no import cycles.

use std::collections::{BTreeMap, BTreeSet};

use super::rust_files;

/// For each top-level module of a crate, the other ones that it imports.
type Imports = BTreeMap<String, BTreeSet<String>>;

/// Returns the first component of a path, without a file extension.
fn top(name: &str) -> &str {
    name.split('/').next().unwrap_or(name).trim_end_matches(".rs")
}

fn is_test(name: &str) -> bool {
    name.split('/').any(|part| part == "tests" || part == "tests.rs")
}

/// Collects the imports. Tests and the crate root may import anything.
fn imports(files: &[(String, String)]) -> Imports {
    let known: BTreeSet<&str> = files.iter().map(|(name, _)| top(name)).collect();
    let mut imports = Imports::new();
    for (name, text) in files.iter().filter(|(name, _)| !is_test(name)) {
        let from = top(name);
        if ["lib", "main"].contains(&from) {
            continue;
        }
        let code = text.split("#[cfg(test)]\nmod ").next().unwrap_or(text);
        for line in code.lines().map(|line| line.split("//").next().unwrap_or(line)) {
            for path in line.split("crate::").skip(1) {
                let to =
                    path.split(|c: char| !c.is_alphanumeric() && c != '_').next().unwrap_or("");
                if to != from && known.contains(to) {
                    imports.entry(from.to_owned()).or_default().insert(to.to_owned());
                }
            }
        }
    }
    imports
}

/// Returns the modules reachable from `start`, which includes `start` only if it is on a cycle.
fn reached<'a>(imports: &'a Imports, start: &str) -> BTreeSet<&'a str> {
    let mut found = BTreeSet::new();
    let mut open = vec![start];
    while let Some(next) = open.pop() {
        for to in imports.get(next).into_iter().flatten() {
            if found.insert(to.as_str()) {
                open.push(to);
            }
        }
    }
    found
}

/// Returns the directories on a cycle. Top-level files may form one data model, and import each
/// other.
fn cycles(files: &[(String, String)]) -> Vec<String> {
    let imports = imports(files);
    let names = files.iter().map(|(name, _)| name.as_str());
    let directories: BTreeSet<&str> =
        names.filter(|name| name.contains('/') && !is_test(name)).map(top).collect();
    let is_on_circle = |directory: &&&str| reached(&imports, directory).contains(*directory);
    let through = |directory: &&str| {
        let next = imports.get(*directory).into_iter().flatten();
        let back: Vec<&str> = next
            .map(String::as_str)
            .filter(|next| reached(&imports, next).contains(directory))
            .collect();
        format!("{directory} imports {}, which leads back to it", back.join(" and "))
    };
    directories.iter().filter(is_on_circle).map(through).collect()
}

#[test]
fn directories_have_no_import_cycle() {
    let all = rust_files();
    let crates = [
        "core",
        "tracer/analysis",
        "tracer/formats",
        "tracer/model",
        "tracer/http",
        "tracer/sim",
        "tracer/net",
        "tracer/record",
        "viz",
        "viz/chart",
        "viz/graph",
        "viz/source",
    ];
    for source in
        crates.map(|name| format!("{name}/src/")).iter().map(String::as_str).chain(["src/"])
    {
        let inside = |(name, text): &(String, String)| {
            Some((name.strip_prefix(source)?.to_owned(), text.clone()))
        };
        let faults = cycles(&all.iter().filter_map(inside).collect::<Vec<_>>());
        assert!(faults.is_empty(), "{source}:\n{}", faults.join("\n"));
    }
}

#[test]
fn a_cycle_is_detected() {
    let files = |texts: &[(&str, &str)]| -> Vec<(String, String)> {
        texts.iter().map(|(name, text)| ((*name).to_owned(), (*text).to_owned())).collect()
    };
    let circle = files(&[
        ("a/mod.rs", "use crate::b::B;\n"),
        ("b.rs", "use crate::c;\n"),
        ("c/d.rs", "crate::a::f()"),
    ]);
    assert_eq!(cycles(&circle).len(), 2, "a and c are directories");
    let line = files(&[
        ("a/mod.rs", "use crate::b::B;\n"),
        ("b.rs", "// Not crate::a.\n#[cfg(test)]\nmod tests { use crate::a; }"),
        ("lib.rs", "use crate::a::A;"),
    ]);
    assert!(cycles(&line).is_empty());
}

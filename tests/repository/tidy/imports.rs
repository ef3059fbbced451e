//! No top-level directory of a crate joins an import cycle, nor any directory of the trace readers.
//!
//! Each import is an edge between two children of the deepest directory that contains both ends. The
//! items of that directory's `mod.rs` count as one more child.

use std::collections::{BTreeMap, BTreeSet};

use super::rust_files;

/// The directories that still lie on a cycle within their crate. Remove an entry with its cycle, and add none.
const ON_A_CYCLE: [&str; 8] = [
    "core/sim/src/command",
    "core/sim/src/oracle",
    "core/sim/src/world",
    "viz/check/src/read",
    "viz/import/src/chart",
    "viz/import/src/from_dot",
    "viz/import/src/parse",
    "viz/import/src/preprocess",
];

type Module = Vec<String>;

/// Expands `a::{b, c::{d}}` to its paths.
fn expand(tree: &str) -> Vec<String> {
    let (mut paths, mut prefixes, mut path) = (Vec::new(), vec![String::new()], String::new());
    for character in tree.chars().chain([',']) {
        match character {
            '{' => prefixes.push(path.clone()),
            ',' | '}' => {
                paths.push(path);
                if character == '}' {
                    prefixes.pop();
                }
                path = prefixes.last().cloned().unwrap_or_default();
            }
            _ if character.is_whitespace() => {}
            _ => path.push(character),
        }
    }
    paths
}

/// Returns the paths in `use` declarations and in expressions, without comments and unit tests.
pub(super) fn paths(text: &str) -> Vec<String> {
    let code = text.split("\nmod tests {").next().unwrap_or(text);
    let code: Vec<&str> =
        code.lines().map(|line| line.split("//").next().unwrap_or(line)).collect();
    // The path of a visibility imports nothing. Without its root, it leads to no other module.
    let code = code.join(" ").replace("pub(in crate::", "pub(in _::");
    let trees = code.split(" use ").skip(1).filter_map(|rest| rest.split(';').next());
    let words = code.split(|c: char| !c.is_alphanumeric() && c != '_' && c != ':');
    let inline = words.filter(|word| word.contains("::")).map(str::to_owned);
    trees.flat_map(expand).chain(inline).filter(|path| !path.ends_with("::")).collect()
}

/// Returns the innermost module that `path`, written in `from`, leads to.
fn resolve(path: &str, from: &Module, modules: &BTreeSet<Module>) -> Module {
    let mut module = from.clone();
    for segment in path.split("::") {
        match segment {
            "crate" => module.clear(),
            "super" => _ = module.pop(),
            _ => {
                module.push(segment.to_owned());
                if !modules.contains(&module) {
                    module.pop();
                    break;
                }
            }
        }
    }
    module
}

/// Returns the cycles through top-level directories, and through those below `root`.
/// `files` are named from the crate's `src/`.
fn cycles(files: &[(&str, &str)], root: &str) -> Vec<String> {
    let module = |name: &str| -> Module {
        let segments = name.trim_end_matches(".rs").split('/');
        segments.filter(|segment| *segment != "mod").map(str::to_owned).collect()
    };
    let modules: BTreeSet<Module> = files.iter().map(|(name, _)| module(name)).collect();
    let mut edges: BTreeMap<Module, BTreeSet<Module>> = BTreeMap::new();
    for (name, text) in files {
        // Tests may import anything, and the registration of the readers imports what uses it.
        let from = module(name);
        if from.iter().any(|segment| segment == "tests" || segment == "extensions") {
            continue;
        }
        for to in paths(&format!(" {text}")).iter().map(|path| resolve(path, &from, &modules)) {
            let shared = from.iter().zip(&to).take_while(|(a, b)| a == b).count();
            let child = |module: &Module| -> Module {
                module.iter().cloned().chain(["mod".to_owned()]).take(shared + 1).collect()
            };
            if from != to {
                edges.entry(child(&from)).or_default().insert(child(&to));
            }
        }
    }
    let directories: BTreeSet<&[String]> =
        modules.iter().filter_map(|m| Some(m.split_last()?.1)).collect();
    let cycle = |directory: &[String]| {
        let (mut seen, mut pending) = (BTreeSet::new(), vec![(directory, directory.join("/"))]);
        while let Some((from, route)) = pending.pop() {
            for to in edges.get(from).into_iter().flatten().filter(|to| seen.insert(*to)) {
                let route = format!("{route} -> {}", to.join("/"));
                if to == directory {
                    return Some(route);
                }
                pending.push((to, route));
            }
        }
        None
    };
    directories
        .into_iter()
        .filter(|directory| {
            directory.len() == 1 || directory.first().is_some_and(|top| top == root)
        })
        .filter_map(cycle)
        .collect()
}

#[test]
#[ignore = "medium: slow without optimization"]
fn directories_have_no_import_cycle_medium_test() {
    let all = rust_files();
    let libraries = all.iter().filter_map(|(name, _)| name.strip_suffix("lib.rs"));
    let mut faults = Vec::new();
    for source in libraries.filter(|source| !source.contains("tests")).chain(["src/"]) {
        let files =
            all.iter().filter_map(|(name, text)| Some((name.strip_prefix(source)?, &**text)));
        let cycles = cycles(&files.collect::<Vec<_>>(), "format");
        faults.extend(cycles.iter().map(|cycle| format!("{source}{cycle}")));
    }

    let directories = Vec::from_iter(faults.iter().filter_map(|cycle| cycle.split(' ').next()));
    assert_eq!(directories, ON_A_CYCLE, "{faults:#?}");
}

#[test]
fn nested_cycles_are_found_through_any_form_of_path() {
    let check = |import: &str| {
        let files = [
            ("f/mod.rs", "use a::A;"),
            ("f/a/mod.rs", "use super::{b::{B, C}};"),
            ("f/a/x.rs", ""),
            ("f/b.rs", import),
        ];
        cycles(&files, "f")
    };
    assert_eq!(check("use crate::f::{a::x::X};"), ["f/a -> f/b -> f/a"]);
    assert_eq!(check("fn b() { super::a::a() }"), ["f/a -> f/b -> f/a"]);
    assert_eq!(check("use super::Item;"), ["f/a -> f/b -> f/mod -> f/a"]);
    assert!(check("use std::a::A; // super::a::A").is_empty());
    assert!(check("pub(in crate::f) fn b() {}").is_empty());

    let top_level = [("a/x.rs", "use crate::b::B;"), ("b.rs", "crate::a::f()"), ("a/mod.rs", "")];
    assert_eq!(cycles(&top_level, "f"), ["a -> b -> a"]);
}

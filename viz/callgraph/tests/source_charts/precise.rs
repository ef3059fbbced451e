//! Call resolution corrected by a SCIP index from rust-analyzer.

use std::fs;
use std::path::{Path, PathBuf};

use raftlens_callgraph::{CorrectionCounts, ScipError, ScipIndex, SourceGraph};
use rand::rngs::SmallRng;
use rand::{RngExt as _, SeedableRng as _};

fn shop() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/precise/shop")
}

/// Returns a function's calls: callee, kind, and whether it was resolved by name only.
fn calls(graph: &SourceGraph, from: &str) -> Vec<String> {
    let is_from = |call: &&raftlens_callgraph::Call| graph.functions[call.from].name == from;
    let words = |call: &raftlens_callgraph::Call| {
        let by_name = if call.is_by_name { " by name" } else { "" };
        format!("{} {:?}{by_name}", graph.functions[call.to].name, call.kind)
    };
    graph.calls.iter().filter(is_from).map(words).collect()
}

fn unresolved(graph: &SourceGraph, from: &str) -> Vec<String> {
    let own = graph.unresolved.iter().filter(|call| graph.functions[call.from].name == from);
    own.map(|call| call.text.clone()).collect()
}

fn external<'a>(graph: &'a SourceGraph, from: &str) -> Vec<&'a str> {
    let own = graph.external.iter().filter(|call| graph.functions[call.from].name == from);
    own.map(|call| call.name.as_str()).collect()
}

#[test]
fn an_index_resolves_calls_that_syntax_cannot() {
    let mut graph = SourceGraph::read(&[shop()]).unwrap();
    let none: [String; 0] = [];
    // The result of syntax alone.
    assert_eq!(calls(&graph, "several_have_the_name"), none);
    assert_eq!(unresolved(&graph, "several_have_the_name"), [".weight()"]);
    assert_eq!(unresolved(&graph, "std_has_the_name"), [".len()"]);
    assert_eq!(unresolved(&graph, "really_elsewhere"), [".len()"]);
    assert_eq!(calls(&graph, "the_only_one_of_its_name"), ["Cart::total Method by name"]);
    assert_eq!(unresolved(&graph, "another_one_of_that_name"), [".snapshot()"]);
    // Misdirect one call, which the index must take back and replace.
    let position =
        |name: &str| graph.functions.iter().position(|function| function.name == name).unwrap();
    let [from, right, wrong] =
        ["taken_for_one_of_elsewhere", "Cart::weight", "Item::weight"].map(position);
    graph.calls.iter_mut().find(|call| (call.from, call.to) == (from, right)).unwrap().to = wrong;

    let index = ScipIndex::read(&shop().join("index.scip")).unwrap();
    let precise = graph.correct(&index);
    assert_eq!(calls(&graph, "several_have_the_name"), ["Cart::weight Method"]);
    assert_eq!(calls(&graph, "std_has_the_name"), ["Cart::len Method"]);
    assert_eq!(external(&graph, "really_elsewhere"), ["from_fn", "len"]);
    assert_eq!(calls(&graph, "the_only_one_of_its_name"), ["Cart::total Method"]);
    assert_eq!(calls(&graph, "another_one_of_that_name"), none);
    assert_eq!(external(&graph, "another_one_of_that_name"), ["from_fn", "snapshot"]);
    assert_eq!(
        calls(&graph, "taken_for_one_of_elsewhere"),
        ["Shelf::cart Method", "Cart::weight Method"]
    );
    assert_eq!(calls(&graph, "in_a_macro"), ["Shelf::cart Macro", "Cart::weight Method"]);
    assert_eq!(
        calls(&graph, "through_a_trait"),
        ["Shelf::cart Method", "Item::price Trait", "Cart::any Method"]
    );
    // Correct calls are unchanged.
    assert_eq!(calls(&graph, "handed_over"), ["Shelf::cart Method", "Cart::weight Callback"]);
    assert_eq!(calls(&graph, "Cart::weight"), ["Item::weight Closure"]);
    assert_eq!(graph.unresolved, []);
    let expected = CorrectionCounts {
        functions: 17,
        known: 17,
        confirmed: 1,
        resolved: 2,
        resolved_outside: 2,
        added: 1,
        taken_back: 1,
    };
    assert_eq!(precise, expected);
}

#[test]
fn correction_is_idempotent() {
    let index = ScipIndex::read(&shop().join("index.scip")).unwrap();
    let mut graph = SourceGraph::read(&[shop()]).unwrap();
    graph.correct(&index);
    let (once, mut twice) = (graph.clone(), graph);
    let CorrectionCounts { functions, known, .. } = twice.correct(&index);
    assert_eq!(functions, known);
    assert_eq!(once, twice);
}

/// Inserted lines make the index stale. That is reported, and nothing is corrected.
#[test]
fn a_stale_index_is_ignored() {
    let dir = tempfile::tempdir().unwrap();
    let text = fs::read_to_string(shop().join("src/lib.rs")).unwrap();
    fs::create_dir(dir.path().join("src")).unwrap();
    fs::write(dir.path().join("src/lib.rs"), format!("//! New.\n{text}")).unwrap();
    let bytes = fs::read(shop().join("index.scip")).unwrap();
    let index = ScipIndex::parse(&bytes, dir.path()).unwrap();
    let mut graph = SourceGraph::read(&[dir.path().to_owned()]).unwrap();
    let before = graph.clone();
    let precise = graph.correct(&index);
    assert_eq!((precise.known, precise.taken_back, precise.added), (0, 0, 0));
    assert!(precise.functions > 10, "{precise:?}");
    assert_eq!(graph, before);

    // An index of another program matches no file.
    let mut own =
        SourceGraph::read(&[Path::new(env!("CARGO_MANIFEST_DIR")).join("../check/src/check")])
            .unwrap();
    let before = own.clone();
    assert_eq!(own.correct(&index), CorrectionCounts::default());
    assert_eq!(own, before);
}

#[test]
#[ignore = "medium: slow without optimization"]
fn corrupt_indexes_never_panic_medium_test() {
    let whole = fs::read(shop().join("index.scip")).unwrap();
    let graph = SourceGraph::read(&[shop()]).unwrap();
    let mut random = SmallRng::seed_from_u64(5);
    let (mut read, mut refused) = (0, 0);
    for round in 0..3_000 {
        let mut bytes = whole.clone();
        for _ in 0..random.random_range(1..4) {
            let at = random.random_range(0..bytes.len());
            match round % 3 {
                0 => bytes.truncate(at.max(1)),
                1 => bytes[at] = random.random(),
                _ => drop(bytes.drain(at..(at + 3).min(bytes.len())).count()),
            }
        }
        match ScipIndex::parse(&bytes, &shop()) {
            Ok(index) => {
                let mut graph = graph.clone();
                graph.correct(&index);
                let count = graph.functions.len();
                assert!(graph.calls.iter().all(|call| call.from < count && call.to < count));
                read += 1;
            }
            Err(ScipError::Damaged { byte, .. }) => {
                assert!(byte <= bytes.len());
                refused += 1;
            }
            Err(error) => assert!(matches!(error, ScipError::Empty), "{error}"),
        }
    }
    assert!(read > 100 && refused > 100, "{read} read, {refused} refused");
}

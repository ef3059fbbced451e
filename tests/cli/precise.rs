//! `--precise` in `raftlens draw` and `raftlens check`: a SCIP index corrects the resolved calls.

use std::fs;
use std::path::{Path, PathBuf};

use expect_test::expect;
use raftlens_test_support::snapshot::lines_with;

use crate::program;

fn shop() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("viz/callgraph/tests/precise/shop")
}

/// Draws a function's callees as DOT, and returns stdout and stderr.
fn drawn(more: &[&str]) -> (String, String) {
    let root = ["draw", "--source", ".", "--root", "several_have_the_name", "-f", "dot"];
    let output = program::run(shop(), &[&root, more].concat());
    assert!(output.status.success(), "{}", program::stderr(&output));
    (String::from_utf8(output.stdout.clone()).unwrap(), program::stderr(&output))
}

#[test]
fn an_index_adds_calls_that_syntax_cannot_resolve() {
    let (by_syntax, _) = drawn(&[]);
    assert!(!by_syntax.contains("Cart::weight"), "{by_syntax}");
    let (corrected, reported) = drawn(&["--precise", "index.scip"]);
    assert!(corrected.contains("Cart::weight"), "{corrected}");
    assert!(reported.contains("matches 17 of 17 functions"), "{reported}");
    assert!(reported.contains("calls confirmed: 1;"), "{reported}");
}

#[test]
fn check_with_an_index_finds_calls_that_syntax_misses() {
    let directory = tempfile::tempdir().unwrap();
    let chart = r#"digraph c {
    a [id="several_have_the_name", label="several_have_the_name", class="function"];
    b [id="Cart::weight", label="weight", class="function"];
    a -> b [class="call"];
}"#;
    fs::write(directory.path().join("c.dot"), chart).unwrap();
    let (source, index) = (shop(), shop().join("index.scip"));
    let (source, index) = (source.to_str().unwrap(), index.to_str().unwrap());
    let check = ["check", "c.dot", "--source", source];
    let by_syntax = program::run(directory.path(), &check);
    let corrected = program::run(directory.path(), &[&check[..], &["--precise", index]].concat());
    assert_eq!(by_syntax.status.code(), Some(1), "{}", program::stderr(&by_syntax));
    assert_eq!(corrected.status.code(), Some(0), "{}", program::stderr(&corrected));
}

#[test]
fn an_invalid_or_unrelated_index_is_reported() {
    let directory = tempfile::tempdir().unwrap();
    fs::write(directory.path().join("lib.rs"), "pub fn one() { two(); }\nfn two() {}\n").unwrap();
    fs::write(directory.path().join("broken.scip"), [0xff; 20]).unwrap();
    let index = shop().join("index.scip");
    let draw = |index: &str| {
        let arguments = ["draw", "--source", ".", "--precise", index, "-f", "dot"];
        program::run(directory.path(), &arguments)
    };
    let foreign = draw(index.to_str().unwrap());
    assert!(foreign.status.success());
    let note = lines_with(&program::stderr(&foreign), "index.scip");
    expect![
        "raftlens: --precise INDEX: the index covers no file of this source, so it has no effect"
    ]
    .assert_eq(&note.replace(index.to_str().unwrap(), "INDEX"));
    for wrong in ["broken.scip", "none.scip"] {
        let output = draw(wrong);
        assert_eq!(output.status.code(), Some(1), "{}", program::stderr(&output));
        assert!(program::stderr(&output).contains(wrong), "{}", program::stderr(&output));
    }
}

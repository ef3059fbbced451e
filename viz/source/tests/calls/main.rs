//! Tests of how the reader classifies a call: as an edge, as unresolved, or as external.

mod cells;
mod guesses;

use raftlens_source::Features;
use raftlens_source::internal::read::{Source, read};

/// How a call was recorded.
#[derive(Debug, PartialEq, Eq)]
enum Outcome {
    /// An edge that follows from the receiver's type.
    Resolved,
    /// An edge to the only method of that name.
    ByName,
    Unresolved,
    External,
    Missing,
}

/// Reads `code` as a crate, and returns how its function `caller` calls a function named `callee`.
fn outcome(code: &str, callee: &str) -> Outcome {
    classify(&read_crate(code), callee)
}

fn read_crate(code: &str) -> Source {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let file = directory.path().join("lib.rs");
    std::fs::write(&file, code).expect("a writable file");
    let source = read(&[file], &Features::default()).expect("a readable source");
    assert_eq!(source.skipped, [], "{code}");
    source
}

fn classify(source: &Source, callee: &str) -> Outcome {
    let caller = source.functions.iter().position(|function| function.name == "caller");
    let caller = caller.expect("a function named `caller`");
    let is_callee = |text: &str| {
        text.trim_end_matches("()").rsplit([':', '.']).next().is_some_and(|name| name == callee)
    };

    for call in source.calls.iter().filter(|call| call.from == caller) {
        if is_callee(&source.functions[call.to].name) {
            return if call.is_by_name { Outcome::ByName } else { Outcome::Resolved };
        }
    }
    if source.unresolved.iter().any(|call| call.from == caller && is_callee(&call.text)) {
        return Outcome::Unresolved;
    }
    if source.external.iter().any(|call| call.from == caller && call.name == callee) {
        return Outcome::External;
    }
    Outcome::Missing
}

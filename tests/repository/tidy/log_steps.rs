//! The directories of the log readers import in one direction.

use super::imports::paths;
use super::{assert_none, rust_files};

const LOGS: &str = "tracer/contrib/logs/src/readers/";

/// Each may import only those before it.
const STEPS: [&str; 10] = [
    "syntax",
    "messages",
    "records",
    "envelope",
    "kubernetes",
    "tidb",
    "scan",
    "sources",
    "files",
    "kinds",
];

/// Returns the imports of a file that point at a later step.
fn faults(name: &str, text: &str) -> Vec<String> {
    let Some(file) = name.strip_prefix(LOGS).filter(|file| *file != "mod.rs") else {
        return Vec::new();
    };
    let position = |path: &str| STEPS.iter().position(|step| path.starts_with(step));
    let Some(own) = position(file) else { return vec![format!("{name} belongs to no step")] };

    let is_later = |path: &String| {
        path.strip_prefix("crate::logs::").and_then(position).is_some_and(|other| other > own)
    };
    let later = paths(&format!(" {text}")).into_iter().filter(is_later);
    later.map(|path| format!("{name} must not use {path}")).collect()
}

#[test]
fn log_readers_import_in_one_direction() {
    let found: Vec<String> =
        rust_files().iter().flat_map(|(name, text)| faults(name, text)).collect();
    assert_none(&found);
}

#[test]
fn an_import_of_a_later_step_is_noticed() {
    let import = "use crate::logs::scan::reader::LogReader;";
    assert!(!faults(&format!("{LOGS}syntax/line.rs"), import).is_empty());
    assert_none(&faults(&format!("{LOGS}files/join.rs"), import));
}

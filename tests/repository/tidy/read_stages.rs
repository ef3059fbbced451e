//! Every span that the store always records for a read has a row in the table of stages.

use raftlens_model::read_stages::StageRole;

use super::{assert_none, rust_files};

/// The other spans of that level: those of a write, a message, and the simulator's client.
const NO_STAGES: [&str; 5] = ["async_write", "on_persisted", "answer_write", "step", "operation"];

/// Reports the uses of `stage_span!` and `lean_stage_span!` whose span has no row.
fn faults(file: &str, text: &str) -> Vec<String> {
    let uses = text.split("stage_span!(").skip(1);
    let names = uses.filter_map(|arguments| arguments.split('"').nth(1));
    let unknown = names.filter(|name| StageRole::of(name).is_none() && !NO_STAGES.contains(name));
    unknown.map(|name| format!("{file}: add `{name}` to tracer/model/src/read_stages.rs")).collect()
}

#[test]
fn every_stage_span_of_the_store_has_a_row() {
    let files = rust_files();
    let of_store = files.iter().filter(|(file, _)| file.starts_with("core/src/"));
    assert_none(&of_store.flat_map(|(file, text)| faults(file, text)).collect::<Vec<_>>());

    assert_eq!(faults("a.rs", "stage_span!(root: \"flush\", \"Peer\")").len(), 1);
    assert_eq!(faults("a.rs", "lean_stage_span!(\n    \"route\",").len(), 0);
}

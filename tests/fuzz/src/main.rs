//! Passes libFuzzer's inputs to the target that `RAFTLENS_FUZZ` names. Each has a directory in `seeds/`.
#![no_main]

mod chart;
mod dot;
mod layout;
mod source;
mod traces;

use std::sync::LazyLock;

static TARGET: LazyLock<String> =
    LazyLock::new(|| std::env::var("RAFTLENS_FUZZ").unwrap_or_default());

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| match TARGET.as_str() {
    chart::TARGET => chart::read(bytes),
    "place" => layout::run(bytes),
    source::TARGET => drop(source::read(bytes)),
    name if dot::TARGETS.contains(&name) => dot::read(bytes),
    name => match traces::TARGETS.into_iter().find(|(known, _)| *known == name) {
        Some((_, target)) => target.run(bytes),
        None => panic!("set RAFTLENS_FUZZ to the name of a directory in seeds/, not {name:?}"),
    },
});

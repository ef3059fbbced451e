//! Checks that each line of Rust in `docs/own-store.md` is also in a file that compiles: this one,
//! one of the `cluster` examples, or the doctest of openraft's listener.

use std::error::Error;

use raftlens_record::recorder::{DumpTo, FlightRecorder};

/// The compiled files, relative to this package.
const SOURCES: [&str; 7] = [
    "tests/adapter/guide.rs",
    "examples/cluster/node.rs",
    "../openraft/src/listener/mod.rs",
    "../openraft/examples/cluster/node.rs",
    "../openraft/examples/cluster/storage.rs",
    "../openraft/examples/cluster_0_10/node.rs",
    "../openraft/examples/cluster_0_10/storage.rs",
];

#[expect(dead_code, reason = "it would install a global subscriber")]
fn record(id: u64, serve: impl FnOnce()) -> Result<(), Box<dyn Error>> {
    let recorder = FlightRecorder::builder().service_name(format!("store-{id}")).build();
    let logger = tracing_subscriber::registry();
    recorder.install(logger)?;
    serve();
    std::fs::create_dir_all("traces")?;
    recorder.dump(&DumpTo::otlp_protobuf(format!("traces/store-{id}.otlp.pb")))?;
    Ok(())
}

#[expect(dead_code, reason = "it only has to compile")]
fn get(map: &std::collections::HashMap<String, String>, key: &str) -> bool {
    let value = tracing::info_span!("raft.storage_read").in_scope(|| map.get(key).cloned());
    value.is_some()
}

/// Returns the code of a line, without its indentation and comment.
fn code(line: &str) -> &str {
    line.split("//").next().unwrap_or_default().trim()
}

/// Returns the lines of the `rust` blocks of `guide`, and those that its `diff` blocks add.
fn snippets(guide: &str) -> Vec<&str> {
    let blocks = guide.split("```").skip(1).step_by(2).filter_map(|block| block.split_once('\n'));
    let lines = blocks.flat_map(|(language, block)| {
        block.lines().filter_map(move |line| match language {
            "rust" => Some(line),
            "diff" => line.strip_prefix('+'),
            _ => None,
        })
    });
    lines.map(code).collect()
}

#[test]
fn the_snippets_of_the_guide_compile() {
    let sources = SOURCES.map(|path| std::fs::read_to_string(path).unwrap());
    let is_compiled = |line: &&str| sources.iter().any(|source| source.contains(line));
    let guide = std::fs::read_to_string("../../docs/own-store.md").unwrap();
    let (compiled, missing): (Vec<_>, Vec<_>) = snippets(&guide).into_iter().partition(is_compiled);
    assert_eq!(missing, [""; 0]);
    assert!(compiled.len() > 20, "only {} lines were found", compiled.len());
}

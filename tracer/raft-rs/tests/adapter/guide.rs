//! Checks that each line of Rust in the guide to the adapters is also in a file that compiles: this one,
//! one of the `cluster` examples, or the doctest of openraft's listener.

use std::error::Error;

use raftlens_record::TraceContext;
use raftlens_record::recorder::{DumpTo, FlightRecorder};
use tracing::level_filters::LevelFilter;
use tracing::subscriber::with_default;
use tracing_subscriber::layer::SubscriberExt as _;

/// The compiled files, relative to this package.
const SOURCES: [&str; 8] = [
    "src/lib.rs",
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

#[expect(dead_code, reason = "it would record the whole process")]
fn start_recording() -> Result<(), Box<dyn Error>> {
    raftlens_raft_rs::record("traces")?;
    Ok(())
}

#[expect(dead_code, reason = "it only has to compile")]
fn put(send_and_wait: impl FnOnce() -> Result<(), ()>, group: u64) -> Result<(), ()> {
    let write = raftlens_raft_rs::Replica::in_group(group).start_write();
    write.finish(send_and_wait())
}

#[expect(dead_code, reason = "it only has to compile")]
#[tracing::instrument(name = "raft.read", skip_all, fields(error.type))]
fn read_that_may_fail() {}

fn call_leader(forward: impl FnOnce(Option<String>) -> Result<(), ()>) {
    let write = tracing::info_span!("raft.write", "error.type" = tracing::field::Empty);
    let header = TraceContext::of(&write).map(|context| context.to_string());
    if write.in_scope(|| forward(header)).is_err() {
        write.record("error.type", "unavailable");
    }
}

fn serve_as_leader(header: Option<String>, propose: impl FnOnce()) {
    let write = tracing::info_span!(parent: None, "raft.write");
    if let Some(caller) = header.and_then(|header| header.parse().ok()) {
        TraceContext::continue_from(&write, caller);
    }
    write.in_scope(propose);
}

#[test]
fn a_forwarded_write_is_one_trace_that_fails_on_its_caller() {
    let [follower, leader] = [(); 2].map(|()| FlightRecorder::builder().poll_every(None).build());
    leader.keep_all_for(std::time::Duration::from_secs(600));

    // The loggers have disabled these spans.
    let beside_logger = |recorder: &FlightRecorder| {
        recorder.beside(tracing_subscriber::registry().with(LevelFilter::WARN))
    };
    with_default(beside_logger(&follower), || {
        call_leader(|header| {
            with_default(beside_logger(&leader), || serve_as_leader(header, || {}));
            Err(())
        });
    });

    let (outer, inner) = (&follower.kept().spans[0], &leader.kept().spans[0]);
    assert_eq!((inner.trace_id, inner.parent_span_id), (outer.trace_id, Some(outer.span_id)));
    assert_eq!(outer.text("error.type"), Some("unavailable"));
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

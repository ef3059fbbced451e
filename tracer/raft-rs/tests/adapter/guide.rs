//! Checks the guide to the adapters: its lines for `TracedNode` are in the `cluster` example, and its forwarded
//! write is one trace.

use raftlens_record::TraceContext;
use raftlens_record::recorder::FlightRecorder;
use tracing::level_filters::LevelFilter;
use tracing::subscriber::with_default;
use tracing_subscriber::layer::SubscriberExt as _;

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

/// Returns the lines that the guide adds for a `TracedNode`. `make test-examples` builds its other blocks.
fn snippets(guide: &str) -> Vec<&str> {
    let block = guide.split("```").find(|block| block.contains("TracedNode::new")).unwrap();
    block.lines().filter_map(|line| line.strip_prefix('+')).map(code).collect()
}

#[test]
fn the_snippets_of_the_guide_compile() {
    let source = std::fs::read_to_string("examples/cluster/node.rs").unwrap();
    let is_compiled = |line: &&str| source.contains(line);
    let guide = std::fs::read_to_string("../../docs/own-store.md").unwrap();
    let (compiled, missing): (Vec<_>, Vec<_>) = snippets(&guide).into_iter().partition(is_compiled);
    assert_eq!(missing, [""; 0]);
    assert!(compiled.len() > 5, "only {} lines were found", compiled.len());
}

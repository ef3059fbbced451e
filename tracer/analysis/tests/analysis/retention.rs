//! What an analysis retains of each request, with and without its spans.

use raftlens_analysis::{Analysis, Input, Options, Retain, analyze};
use raftlens_model::{Resource, Span, SpanId, TraceId, TraceSet};

const MS: u64 = 1_000_000;
pub(crate) const TRACES: u64 = 2_000;

/// Analyzes requests that each make one Raft read. Every twentieth read is slow.
pub(crate) fn analysis(retain: Retain, window_bytes: usize) -> Analysis {
    let mut spans = Vec::new();
    for number in 1..=TRACES {
        let start_ns = number * 100 * MS;
        let end_ns = start_ns + if number % 20 == 0 { 80 * MS } else { 3 * MS };
        let root = Span {
            trace_id: TraceId(number.into()),
            span_id: SpanId(1),
            name: "get".into(),
            start_ns,
            end_ns,
            ..Span::default()
        };
        spans.push(Span {
            span_id: SpanId(2),
            parent_span_id: Some(SpanId(1)),
            name: "raft.read".into(),
            start_ns: start_ns + MS,
            ..root.clone()
        });
        spans.push(root);
    }

    let mut options = Options::default();
    (options.retain, options.window_bytes) = (retain, window_bytes);
    let traces = TraceSet { resources: vec![Resource::default()], spans };
    analyze([Input::Traces("input".to_owned(), traces)], &options).unwrap()
}

#[test]
#[ignore = "medium: slow without optimization"]
fn bounded_modes_retain_no_request_of_a_large_input_medium_test() {
    for retain in [Retain::Report, Retain::Chart] {
        assert!(analysis(retain, 100_000).requests().is_empty());
    }
}

//! Traces that a viewer cannot display, and how the writers make them displayable.

use raftlens_formats::internal::parents::Parents;
use raftlens_formats::{Format, read, write};
use raftlens_model::{Link, Span, SpanId, TraceId, TraceSet};
use raftlens_views::internal::viewer::{Fault, check, hide_ambiguous_links};

fn span(id: u64, start_us: u64, parent: Option<u64>, links: &[u64]) -> Span {
    let link = |id: &u64| Link {
        trace_id: TraceId(1),
        span_id: SpanId(*id),
        trace_state: "".into(),
        attributes: Vec::new(),
        dropped_attributes: 0,
        flags: 0,
    };
    Span {
        trace_id: TraceId(1),
        span_id: SpanId(id),
        parent_span_id: parent.map(SpanId),
        name: format!("span {id}").into(),
        start_ns: start_us * 1_000,
        end_ns: (start_us + 100) * 1_000,
        links: links.iter().map(link).collect(),
        ..Span::default()
    }
}

fn set(spans: Vec<Span>) -> TraceSet {
    TraceSet { resources: vec![Default::default()], spans }
}

#[track_caller]
fn assert_faults(traces: &TraceSet, expected: &[(Fault, u64)]) {
    let found: Vec<_> =
        check(traces).iter().map(|violation| (violation.fault, violation.span_id.0)).collect();
    assert_eq!(found, expected);
}

/// Returns what the Jaeger UI sees of a file: its references, without raftlens's own tags.
fn as_seen(traces: &TraceSet) -> TraceSet {
    let mut bytes = Vec::new();
    write(traces, &mut bytes, Format::JaegerJson).unwrap();
    let mut document: serde_json::Value = serde_json::from_slice(&bytes).unwrap();
    for span in document["data"][0]["spans"].as_array_mut().unwrap() {
        span["tags"] = serde_json::json!([]);
        span["logs"] = serde_json::json!([]);
    }
    read(document.to_string().as_bytes()).unwrap().traces
}

#[test]
fn a_request_that_follows_from_its_own_work_has_no_root() {
    // The request links to the span that served it, which follows from the request.
    let traces =
        set(vec![span(1, 0, None, &[3]), span(2, 5, Some(1), &[]), span(3, 50, None, &[2])]);
    assert_faults(&traces, &[(Fault::NoRoot, 1)]);
    assert_faults(&hide_ambiguous_links(&traces), &[]);
    let seen = as_seen(&traces);
    assert_faults(&seen, &[]);
    assert!(seen.spans[0].links.is_empty(), "the link is no reference");
    assert_eq!(seen.spans[2].links.len(), 1, "the other one hangs the work on the request");
}

#[test]
fn removed_links_are_restored_on_reading() {
    let traces =
        set(vec![span(1, 0, None, &[3]), span(2, 5, Some(1), &[]), span(3, 50, None, &[2])]);
    for written in [traces.clone(), hide_ambiguous_links(&traces)] {
        for format in [Format::JaegerJson, Format::OtlpJson, Format::OtlpProtobuf] {
            let mut bytes = Vec::new();
            write(&written, &mut bytes, format).unwrap();
            assert_eq!(read(&bytes[..]).unwrap().traces, traces, "{format}");
        }
    }
}

#[test]
fn links_that_a_viewer_may_take_for_parents_stay() {
    let traces =
        set(vec![span(1, 0, None, &[]), span(2, 5, None, &[1]), span(3, 9, None, &[2, 1])]);
    assert_eq!(Parents::of(&traces), Parents::default());
    assert_faults(&traces, &[]);
    assert!(hide_ambiguous_links(&traces) == traces);
}

#[test]
fn two_simultaneous_links_form_no_cycle() {
    let traces = set(vec![span(1, 7, None, &[2]), span(2, 7, None, &[1]), span(3, 7, None, &[3])]);
    assert_faults(&traces, &[(Fault::NoRoot, 1)]);
    let parents = Parents::of(&traces);
    assert_eq!(parents.hidden(), 2);
    assert!(!parents.hides(0, 0) && parents.hides(1, 0) && parents.hides(2, 0));
    assert_faults(&hide_ambiguous_links(&traces), &[]);
}

#[test]
fn invalid_parents_are_reported_and_unchanged() {
    let ring = vec![span(1, 0, None, &[]), span(2, 5, Some(3), &[]), span(3, 6, Some(2), &[])];
    let late = span(4, 9, Some(1), &[]);
    let early = Span { start_ns: 1, parent_span_id: Some(SpanId(4)), ..span(5, 0, None, &[]) };
    let traces = set(ring.into_iter().chain([late, early]).collect());
    let faults = [(Fault::Unreached, 2), (Fault::Unreached, 3), (Fault::ParentAfterChild, 5)];
    assert_faults(&traces, &faults);
    assert!(hide_ambiguous_links(&traces) == traces);
    let reported: Vec<_> = check(&traces).iter().map(ToString::to_string).collect();
    assert!(reported[2].contains("0000000000000005"), "{reported:?}");
}

/// The check must not be quadratic: each of these links leads through all earlier ones.
#[test]
#[ignore = "medium: slow without optimization"]
fn a_long_chain_of_handoffs_is_checked_in_linear_time_medium_test() {
    let spans = (1..=200_000).map(|id| span(id, id, None, &[id + 1, id - 1]));
    let traces = set(spans.collect());
    let parents = Parents::of(&traces);
    assert_eq!(parents.hidden(), 199_999, "each to the next; the last has none");
}

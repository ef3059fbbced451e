//! The deterministic recorder for simulations, with an injected clock.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use raftlens_model::internal::view::SpanView as _;
use raftlens_model::{TraceSet, Value};
use raftlens_record::simulated::{self, Recorder};

struct ManualClock(Arc<AtomicU64>);

impl ManualClock {
    fn advance(&self, by_ns: u64) {
        self.0.fetch_add(by_ns, Ordering::Relaxed);
    }
}

fn recorded(span: std::ops::Range<u64>, act: impl FnOnce(&ManualClock)) -> TraceSet {
    let now = Arc::new(AtomicU64::new(0));
    let time = ManualClock(Arc::clone(&now));
    let recorder = Recorder::new(move || now.load(Ordering::Relaxed), span);
    recorder.record(|| act(&time));
    recorder.take("simulated")
}

fn read_with_handoff(time: &ManualClock) {
    let read = tracing::info_span!(parent: None, "read", key = "k", count = 7_u64);
    let context = simulated::context_of(&read);
    read.in_scope(|| {
        time.advance(10);
        tracing::info!(title = "Expired", "case");
        let _inner = tracing::trace_span!("inspect").entered();
        time.advance(5);
    });
    read.record("key", "other");
    time.advance(100);
    let answer = tracing::info_span!(parent: None, "answer");
    if let Some(context) = context {
        simulated::follow(&answer, context, "callback");
    }
    time.advance(1);
    drop(answer);
}

#[test]
fn spans_have_their_times_parents_events_and_links() {
    let traces = recorded(0..1000, read_with_handoff);
    let [read, inspect, answer] = &traces.spans[..] else { panic!("{traces:?}") };
    assert_eq!((read.start_ns, read.end_ns), (0, 15));
    assert_eq!((inspect.start_ns, inspect.end_ns), (10, 15));
    assert_eq!((answer.start_ns, answer.end_ns), (115, 116));
    assert_eq!(inspect.parent_span_id, Some(read.span_id));
    assert!(traces.spans.iter().all(|span| span.trace_id == read.trace_id));
    assert_eq!((&*read.events[0].name, read.events[0].time_ns), ("case", 10));
    assert_eq!(read.text("key"), Some("other"));
    assert_eq!(read.attribute("count"), Some(&Value::Int(7)));
    assert_eq!((answer.links[0].span_id, answer.parent_span_id), (read.span_id, None));
    assert_eq!(answer.links[0].attributes[0].value, Value::Str("callback".into()));
    assert_eq!(traces.resources[0].service_name(), Some("simulated"));
}

#[test]
fn a_span_that_ends_at_time_zero_does_not_last_until_its_handle_is_dropped() {
    let traces = recorded(0..1000, |time| {
        let span = tracing::info_span!("first", otel.status_code = "ERROR");
        span.in_scope(|| ());
        time.advance(10);
    });
    assert_eq!((traces.spans[0].end_ns, traces.spans[0].has_failed()), (0, true));
}

#[test]
fn the_same_run_gives_the_same_spans() {
    let run = || recorded(0..1000, read_with_handoff);
    assert_eq!(run(), run());
}

#[test]
fn only_spans_that_start_in_the_window_are_recorded() {
    let traces = recorded(20..30, |time| {
        for _ in 0..5 {
            tracing::info_span!("work").in_scope(|| time.advance(10));
        }
    });
    let starts: Vec<u64> = traces.spans.iter().map(|span| span.start_ns).collect();
    assert_eq!(starts, [20]);
    assert!(simulated::context_of(&tracing::Span::none()).is_none());
}

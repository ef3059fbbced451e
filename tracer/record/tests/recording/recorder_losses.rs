//! A recording says what it lacks: it counts every lost trace, and is marked as a sample only if it is one.

use std::time::Duration;

use raftlens_model::TraceSet;
use raftlens_model::internal::view::recorded::{Dropped, KEPT};
use raftlens_record::TraceContext;
use raftlens_record::recorder::{DumpTo, FlightRecorder, Reason};
use tracing::info_span;
use tracing::subscriber::set_default;

use crate::manual_clock::recorder;

/// The memory of a recorder with 64 blocks, in bytes.
pub(crate) const SMALL_BYTES: usize = 2 * 64 * 2048;

pub(crate) fn count(traces: &TraceSet, name: &str) -> u32 {
    traces.spans.iter().filter(|span| &*span.name == name).count() as u32
}

pub(crate) fn dropped(traces: &TraceSet) -> u32 {
    traces.spans.iter().map(|span| Dropped::of(span).traces).sum()
}

pub(crate) fn is_sample(traces: &TraceSet) -> bool {
    traces.spans.iter().any(|span| span.attribute(KEPT).is_some())
}

/// Makes 1,200 requests, of which a recorder of [`SMALL_BYTES`] loses some in each way.
pub(crate) fn overload(recorder: &FlightRecorder) {
    // More at once than there are blocks, and then more than may wait for a stalled collector.
    drop(Vec::from_iter((0..100).map(|_| info_span!("request"))));
    (0..100).for_each(|_| drop(info_span!("request")));

    // More than the store holds.
    for _ in 0..1_000 {
        recorder.poll();
        drop(info_span!("request"));
    }

    let counts = recorder.counts();
    let losses = [counts.traces_without_room, counts.kept_without_room, counts.evicted];
    assert!(!losses.contains(&0), "{counts:?}");
}

fn dump(recorder: &FlightRecorder) -> TraceSet {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("dump.otlp.pb");
    recorder.dump(&DumpTo::otlp_protobuf(&path)).unwrap();
    raftlens_formats::read(&*std::fs::read(path).unwrap()).unwrap().traces
}

#[test]
#[cfg_attr(miri, ignore = "it writes files")]
fn every_request_is_in_a_dump_or_in_its_count() {
    let (recorder, _) = recorder(|builder| builder.memory_bytes(SMALL_BYTES));
    let _default = set_default(recorder.clone());
    recorder.begin_run();

    overload(&recorder);
    let _open = info_span!("request");

    for traces in [dump(&recorder), recorder.run_traces()] {
        assert_eq!(count(&traces, "request") + dropped(&traces), 1_201);
    }
}

#[test]
#[cfg_attr(miri, ignore = "it takes too long")]
fn a_run_has_no_trace_and_no_loss_of_the_run_before() {
    let (recorder, _) = recorder(|builder| builder.memory_bytes(SMALL_BYTES));
    let _default = set_default(recorder.clone());
    recorder.begin_run();
    overload(&recorder);

    recorder.begin_run();
    drop(info_span!("request"));

    let traces = recorder.run_traces();
    assert_eq!((count(&traces, "request"), dropped(&traces)), (1, 0));
}

#[test]
#[cfg_attr(miri, ignore = "it writes files")]
fn a_dump_is_a_sample_once_a_rule_has_left_out_a_trace() {
    let (recorder, time) = recorder(|builder| builder);
    let _default = set_default(recorder.clone());
    recorder.keep_all_for(Duration::from_millis(1));

    drop(info_span!("request"));
    time.advance_us(2_000);
    assert!(!is_sample(&dump(&recorder)));

    drop(info_span!("request"));
    assert!(is_sample(&dump(&recorder)));
}

/// Returns the number of traces that have a text, as a name or a value of a span or an event.
fn examples(traces: &TraceSet, text: &str) -> usize {
    traces.spans.iter().filter(|span| format!("{span:?}").contains(text)).count()
}

/// Ways to fail that tell a rare error from a flood; `None` is the rare one, and a flood has numbers.
const FAILURES: [fn(Option<u32>); 6] = [
    |flood| match flood {
        Some(_) => drop(info_span!("get", error = true)),
        None => drop(info_span!("rare", error = true)),
    },
    |flood| drop(info_span!("request", otel.name = flood.map_or("rare", |_| "get"), error = true)),
    |flood| drop(info_span!("request", error = flood.map_or("rare", |_| "timeout"))),
    |flood| {
        let span = info_span!("request", "error.type" = tracing::field::Empty);
        span.record("error.type", flood.map_or("rare", |_| "timeout"));
    },
    |flood| {
        let _request = info_span!("request").entered();
        match flood {
            Some(order) => tracing::error!("order {order} has timed out"),
            None => tracing::error!("rare"),
        }
    },
    |flood| {
        let name = flood.map_or("rare".to_owned(), |order| format!("GET /{order}"));
        drop(info_span!("request", otel.name = name, "error.type" = flood.map_or(500, |_| 503)));
    },
];

#[test]
#[cfg_attr(miri, ignore = "it writes files")]
fn a_flood_leaves_quota_for_another_error_and_its_losses_are_counted() {
    for (case, fail) in FAILURES.into_iter().enumerate() {
        let (recorder, _) = recorder(|builder| builder.quota_per_second(Reason::Error, Some(30)));
        let _default = set_default(recorder.clone());

        (0..300).for_each(|number| fail(Some(number)));
        (0..3).for_each(|_| fail(None));

        let traces = dump(&recorder);
        assert_eq!(examples(&traces, "rare"), 3, "case {case}");
        assert!(dropped(&traces) >= 200, "case {case}");
        assert_eq!(traces.spans.len() as u32 + dropped(&traces), 303, "case {case}");
    }
}

#[test]
#[cfg_attr(miri, ignore = "it takes too long")]
fn a_flood_does_not_evict_another_error() {
    for (case, fail) in FAILURES.into_iter().enumerate() {
        let (recorder, _) = recorder(|builder| {
            builder.memory_bytes(SMALL_BYTES).quota_per_second(Reason::Error, None)
        });
        let _default = set_default(recorder.clone());

        (0..3).for_each(|_| fail(None));
        for number in 0..500 {
            fail(Some(number));
            if number % 10 == 0 {
                recorder.poll();
            }
        }

        assert_eq!(examples(&recorder.kept(), "rare"), 3, "case {case}");
        assert!(recorder.counts().evicted > 100, "case {case}");
    }
}

#[test]
fn a_refused_trace_that_a_kept_one_links_to_is_no_loss() {
    let (recorder, _) = recorder(|builder| builder.quota_per_second(Reason::Error, Some(0)));
    let _default = set_default(recorder.clone());
    let round = TraceContext::of(&info_span!("round", error = true)).unwrap();

    recorder.keep_all_for(Duration::from_secs(60));
    TraceContext::link(&info_span!("read"), round, "batch");

    let traces = recorder.kept();
    assert_eq!((count(&traces, "round"), dropped(&traces)), (1, 0));
}

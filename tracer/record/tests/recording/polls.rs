//! What the recorder measures of futures, alone and beside a logger, and what it must not claim.
//!
//! The clock advances only by [`pass`], so no test depends on the load of the machine.

use std::cell::Cell;
use std::future::{pending, poll_fn};
use std::pin::pin;
use std::task::Poll;
use std::time::Duration;

use raftlens_record::model::{Span, Status, TraceSet, Value};
use raftlens_record::recorder::FlightRecorder;
use tokio::task::yield_now;
use tracing::{Dispatch, Instrument as _, info_span, instrument};

const MS: u64 = 1_000_000;

thread_local!(static NOW_NS: Cell<u64> = const { Cell::new(MS) });

/// Holds the thread for some milliseconds.
fn pass(ms: u64) {
    NOW_NS.set(NOW_NS.get() + ms * MS);
}

/// Waits for some milliseconds, which pass in another task.
async fn wait(ms: u64) {
    tokio::spawn(async move { pass(ms) }).await.unwrap();
}

/// Runs a program as a task with the span `request`, with each front end, and checks its spans.
fn check<F: Future<Output = ()> + Send + 'static>(program: fn() -> F, check: impl Fn(&TraceSet)) {
    for is_beside in [false, true] {
        let clock = || NOW_NS.replace(NOW_NS.get() + 1);
        let recorder =
            FlightRecorder::builder().memory_bytes(1 << 20).time(clock).poll_every(None).build();
        recorder.keep_all_for(Duration::MAX);
        let dispatch = match is_beside {
            true => Dispatch::new(recorder.beside(tracing_subscriber::registry())),
            false => Dispatch::new(recorder.clone()),
        };

        let _default = tracing::dispatcher::set_default(&dispatch);
        tokio::runtime::Builder::new_current_thread().build().unwrap().block_on(async {
            let _ = tokio::spawn(program().instrument(info_span!("request"))).await;
            for _ in 0..10 {
                yield_now().await;
            }
        });
        assert_eq!(recorder.open_traces(Duration::ZERO).spans, []);
        check(&recorder.kept());
    }
}

fn named<'a>(traces: &'a TraceSet, name: &str) -> &'a Span {
    traces.spans.iter().find(|span| &*span.name == name).unwrap()
}

fn ms(span: &Span, key: &str) -> Option<u64> {
    Some((span.attribute(key)?.as_int()? as u64 + MS / 2) / MS)
}

fn duration_ms(span: &Span) -> u64 {
    (span.duration_ns() + MS / 2) / MS
}

/// Returns the names of the spans with an attribute.
fn with<'a>(traces: &'a TraceSet, key: &str, value: Value) -> Vec<&'a str> {
    let spans = traces.spans.iter().filter(|span| span.attribute(key) == Some(&value));
    spans.map(|span| &*span.name).collect()
}

fn cancelled(traces: &TraceSet) -> Vec<&str> {
    with(traces, "raftlens.outcome", Value::Str("cancelled".into()))
}

#[instrument(skip_all)]
async fn query(ms: u64) {
    wait(ms).await;
}

#[test]
fn a_future_has_its_busy_time_its_longest_poll_and_its_task() {
    let program = || async {
        pass(3);
        query(20).await;
        pass(5);
    };
    check(program, |traces| {
        let [request, query] = ["request", "query"].map(|name| named(traces, name));
        let keys = ["busy_ns", "idle_ns", "raftlens.longest_poll_ns"];
        assert_eq!(keys.map(|key| ms(request, key)), [8, 20, 5].map(Some));
        assert_eq!(keys.map(|key| ms(query, key)), [0, 20, 0].map(Some));

        assert!(request.attribute("raftlens.task").is_some());
        assert_eq!(request.attribute("raftlens.task"), query.attribute("raftlens.task"));
        assert_eq!(with(traces, "raftlens.spawned", Value::Bool(true)), [""; 0]);
    });
}

#[test]
fn a_future_starts_at_its_first_poll_and_a_task_at_its_creation() {
    let program = || async {
        let later = wait(5).instrument(info_span!("later"));
        let task = tokio::spawn(wait(5).instrument(info_span!("task")));
        pass(30);
        task.await.unwrap();
        later.await;
    };
    check(program, |traces| {
        let [later, task] = ["later", "task"].map(|name| named(traces, name));
        assert_eq!((duration_ms(later), ms(later, "raftlens.created_before_ns")), (5, Some(35)));
        assert_eq!((duration_ms(task), ms(task, "raftlens.first_entry_after_ns")), (35, Some(30)));
    });
}

#[test]
fn a_task_in_the_current_span_neither_lengthens_nor_fails_it() {
    let program = || async {
        wait(10).await;
        let task = async {
            query(400).await;
            tracing::error!("undeliverable");
        };
        tokio::spawn(task.in_current_span());
    };
    check(program, |traces| {
        let request = named(traces, "request");
        assert_eq!((duration_ms(request), &request.status), (10, &Status::Unset));
        assert_eq!(with(traces, "raftlens.spawned", Value::Bool(true)), ["query"]);
    });
}

#[test]
fn a_span_that_moves_to_another_task_ends_there() {
    let program = || async {
        let span = info_span!("connection");
        span.in_scope(|| pass(1));
        tokio::spawn(query(50).instrument(span)).await.unwrap();
    };
    check(program, |traces| {
        assert_eq!(duration_ms(named(traces, "connection")), 51);
        assert_eq!(named(traces, "query").attribute("raftlens.spawned"), None);
    });
}

#[test]
fn only_the_end_of_an_awaited_task_wakes_its_parent() {
    let program = || async {
        tokio::spawn(wait(10).instrument(info_span!("awaited"))).await.unwrap();
        let forgotten = tokio::spawn(wait(10).instrument(info_span!("forgotten")));
        let other = async move {
            forgotten.await.unwrap();
            pass(70);
        };
        tokio::spawn(other).await.unwrap();
    };
    check(program, |traces| {
        let resumed = |name| ms(named(traces, name), "raftlens.parent_resumed_after_ns");
        assert_eq!(["awaited", "forgotten"].map(resumed), [Some(0), Some(70)]);
    });
}

/// Never ends if it `hangs`. A call that completes shows that its span is entered to drop it.
#[tracing::instrument(skip_all)]
async fn loser(hangs: bool) {
    if hangs {
        pending::<()>().await;
    }
}

#[test]
fn the_loser_of_a_race_is_cancelled_whichever_is_dropped_first() {
    let loser_first = || async {
        tokio::select! {
            biased;
            () = loser(true) => {}
            () = wait(10).instrument(info_span!("winner")) => {}
        }
        loser(false).await;
    };
    let winner_first = || async {
        loser(false).await;
        tokio::select! {
            biased;
            () = query(10) => {}
            () = loser(true) => {}
        }
    };
    check(loser_first, |traces| assert_eq!(cancelled(traces), ["loser"]));
    check(winner_first, |traces| assert_eq!(cancelled(traces), ["loser"]));
}

#[test]
fn a_future_that_always_loses_is_cancelled_from_its_third_race() {
    async fn races(count: usize) {
        for _ in 0..count {
            tokio::select! {
                biased;
                () = loser(true) => {}
                () = query(10) => {}
            }
        }
    }
    check(|| races(2), |traces| assert_eq!(cancelled(traces), [""; 0]));
    check(|| races(3), |traces| assert_eq!(cancelled(traces), ["loser"; 3]));
}

#[test]
fn an_aborted_task_is_cancelled_with_its_callees() {
    let program = || async {
        for hangs in [true, false] {
            let task = tokio::spawn(loser(hangs).instrument(info_span!("task")));
            wait(10).await;
            task.abort();
        }
    };
    check(program, |traces| assert_eq!(cancelled(traces), ["task", "loser"]));
}

#[test]
fn a_future_that_enters_its_span_by_hand_is_never_cancelled() {
    fn by_hand(inner: impl Future<Output = ()>) -> impl Future<Output = ()> {
        let (span, mut inner) = (info_span!("throttle"), Box::pin(inner));
        poll_fn(move |context| span.in_scope(|| inner.as_mut().poll(context)))
    }

    // A task that yields is polled again at once, as if to drop it.
    let program = || async {
        tokio::spawn(by_hand(yield_now())).await.unwrap();
        by_hand(yield_now()).await;
        by_hand(wait(10)).await;
        tokio::spawn(by_hand(wait(10))).await.unwrap();
    };
    check(program, |traces| assert_eq!(cancelled(traces), [""; 0]));
}

#[test]
fn what_only_resembles_a_drop_is_no_cancellation() {
    let program = || async {
        // Two spans around one future.
        wait(5).instrument(info_span!("inner")).instrument(info_span!("outer")).await;

        // Plain code that enters a span twice.
        let twice = info_span!("twice");
        twice.in_scope(|| {});
        info_span!("between").in_scope(|| {});
        twice.in_scope(|| {});
        drop(twice);

        // Middleware that enters its span to make a future, and then for each poll.
        let span = info_span!("middleware");
        let mut future = pin!(span.in_scope(|| wait(5)));
        let span = Box::new(span);
        poll_fn(move |context| -> Poll<()> { span.in_scope(|| future.as_mut().poll(context)) })
            .await;
    };
    check(program, |traces| assert_eq!(cancelled(traces), [""; 0]));
}

#[test]
fn a_panic_fails_the_spans_that_it_unwinds_and_no_destructor() {
    struct Cleanup;
    impl Drop for Cleanup {
        fn drop(&mut self) {
            info_span!("cleanup").in_scope(|| {});
        }
    }

    let program = || async {
        let _cleanup = Cleanup;
        query(5).await;
        info_span!("parse").in_scope(|| std::panic::resume_unwind(Box::new(())));
    };
    check(program, |traces| {
        let panicked = with(traces, "raftlens.outcome", Value::Str("panicked".into()));
        assert_eq!(panicked, ["request", "parse"]);
        assert_eq!(named(traces, "request").status, Status::Error("panicked".into()));
    });
}

#[test]
fn a_span_of_a_store_keeps_its_creation_and_its_last_exit() {
    let program = || async {
        let read = info_span!("raft.read");
        pass(10);
        let callback = read.in_scope(|| read.clone());
        drop(read);
        tokio::spawn(async move { callback.in_scope(|| pass(20)) }).await.unwrap();
    };
    check(program, |traces| {
        let read = named(traces, "raft.read");
        assert_eq!((duration_ms(read), read.attribute("busy_ns")), (30, None));
    });
}

#[test]
fn a_span_may_be_named_like_a_query_of_the_filter() {
    let program = || async { info_span!("enabled features").in_scope(|| {}) };
    check(program, |traces| assert_eq!(&*traces.spans[1].name, "enabled features"));
}

#[test]
fn a_request_span_may_be_named_as_in_a_report() {
    let recorder = FlightRecorder::builder().request_span("get::apply").poll_every(None).build();
    tracing::subscriber::with_default(recorder.clone(), || {
        let _connection = info_span!("connection").entered();
        drop(info_span!(target: "cmd::get", "apply"));
        drop(info_span!(target: "cmd::forget", "apply"));
    });
    assert_eq!(recorder.counts().traces, 2);
}

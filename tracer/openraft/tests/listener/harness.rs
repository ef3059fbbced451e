//! Runs a scenario in virtual time, and returns what the recorder has kept.

use std::cell::Cell;
use std::time::Duration;

use raftlens_openraft::Listener;
use raftlens_record::model::{Span, TraceSet};
use raftlens_record::recorder::FlightRecorder;
use tokio::runtime::Runtime;
use tokio::time::Instant;
use tracing::Subscriber;
use tracing::subscriber::{NoSubscriber, with_default};

use crate::fault::Injector;

/// The heartbeat interval and RPC timeout, in milliseconds.
pub(crate) const HEARTBEAT_MS: u64 = 200;
/// The minimum election timeout, in milliseconds.
pub(crate) const ELECTION_MS: u64 = 1000;

thread_local! {
    /// The time that has passed on the recorder's clock but not on Tokio's, in nanoseconds.
    static BLOCKED_NS: Cell<u64> = const { Cell::new(0) };
}

/// A Raft group with the nodes 1, 2 and 3. Node 1 leads it, and no node starts an election by itself.
pub(crate) trait Cluster {
    /// Starts the group. If it `is_wrapped`, a `Tracer` traces its requests, log and state machine.
    async fn start(name: &str, is_wrapped: bool) -> Self;

    /// Returns whether the read succeeded.
    async fn read(&self, id: u64) -> bool;

    /// Returns whether the write succeeded.
    async fn write(&self, id: u64) -> bool;

    async fn elect(&self, id: u64);

    fn injector(&self, id: u64) -> &Injector;
}

/// Lets time pass for the recorder, as if this thread were blocked.
pub(crate) fn block_for(duration: Duration) {
    BLOCKED_NS.set(BLOCKED_NS.get() + u64::try_from(duration.as_nanos()).unwrap());
}

pub(crate) fn runtime() -> Runtime {
    tokio::runtime::Builder::new_current_thread().enable_time().start_paused(true).build().unwrap()
}

pub(crate) fn record(scenario: impl AsyncFnOnce(&Listener)) -> Recording {
    record_beside(NoSubscriber::default(), scenario)
}

pub(crate) fn record_beside(
    logger: impl Subscriber + Send + Sync,
    scenario: impl AsyncFnOnce(&Listener),
) -> Recording {
    let runtime = runtime();
    let _in_runtime = runtime.enter();

    // Every reading takes a nanosecond, so that the clock orders everything.
    let start = Instant::now();
    let clock = move || {
        block_for(Duration::from_nanos(1));
        u64::try_from(start.elapsed().as_nanos()).unwrap() + BLOCKED_NS.get()
    };
    let recorder = FlightRecorder::builder().time(clock).poll_every(None).build();
    recorder.keep_all_for(Duration::from_secs(3600));

    let listener = Listener::new(&recorder);
    with_default(listener.beside(logger), || runtime.block_on(scenario(&listener)));

    assert_eq!(recorder.counts().lost(), 0);
    Recording(recorder.kept())
}

pub(crate) struct Recording(TraceSet);

impl Recording {
    /// Returns the spans of one name, in the order of their starts.
    pub(crate) fn named(&self, name: &str) -> Vec<&Span> {
        let mut spans: Vec<_> = self.0.spans.iter().filter(|span| &*span.name == name).collect();
        spans.sort_by_key(|span| span.start_ns);
        spans
    }

    /// Returns those that took a millisecond or more.
    pub(crate) fn slow(&self, name: &str) -> Vec<&Span> {
        self.named(name).into_iter().filter(|span| ms(span) > 0).collect()
    }

    pub(crate) fn child(&self, parent: &Span, name: &str) -> &Span {
        let mut children = self.named(name);
        children.retain(|span| span.parent_span_id == Some(parent.span_id));
        assert_eq!(children.len(), 1, "children {name} of {parent:?}");
        children[0]
    }
}

/// Returns the duration of a span in whole milliseconds.
pub(crate) fn ms(span: &Span) -> u64 {
    span.duration_ns() / 1_000_000
}

pub(crate) fn number(span: &Span, key: &str) -> i64 {
    let value = span.attribute(key).and_then(|value| value.as_int());
    value.unwrap_or_else(|| panic!("no {key} in {span:?}"))
}

pub(crate) fn store(span: &Span) -> i64 {
    number(span, "raft.store_id")
}

/// Returns one fact about each span.
pub(crate) fn each<'a, T>(spans: Vec<&'a Span>, fact: impl Fn(&'a Span) -> T) -> Vec<T> {
    spans.into_iter().map(fact).collect()
}

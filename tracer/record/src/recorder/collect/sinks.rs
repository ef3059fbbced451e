//! Delivers kept traces to the host's sinks, which may block or panic.
//!
//! Sinks have their own lock, so that a dump on panic neither runs them nor waits for them.

use std::cell::Cell;
use std::panic::{AssertUnwindSafe, catch_unwind};

use raftlens_model::TraceSet;

use crate::recorder::Shared;
use crate::warn::warn;

/// A destination for kept traces, in addition to the recorder's own store.
pub trait KeptSink: Send + 'static {
    /// Receives kept traces on the collector thread. It may block: that does not block recording,
    /// but more data may be dropped for lack of space. A panic loses only these traces.
    fn accept(&mut self, traces: &TraceSet);

    /// Delivers the accepted traces, as far as currently possible.
    fn flush(&mut self) {}
}

thread_local! {
    static IS_IN_SINK: Cell<bool> = const { Cell::new(false) };
}

/// Whether this thread is running a sink.
pub(crate) fn is_in_sink() -> bool {
    IS_IN_SINK.get()
}

impl Shared {
    /// Passes the collected traces to every sink, and then flushes each if `flushes`.
    pub(crate) fn deliver(&self, flushes: bool) {
        if !flushes && self.collector().undelivered.is_empty() {
            return;
        }
        let mut sinks = self.sinks.lock();
        let undelivered = std::mem::take(&mut self.collector().undelivered);
        if sinks.is_empty() && !undelivered.is_empty() && self.collector().has_sinks {
            warn("the process forked while a sink was running, so this child has no sinks");
        }
        for sink in sinks.iter_mut() {
            undelivered.iter().for_each(|traces| isolated(|| sink.accept(traces)));
            if flushes {
                isolated(|| sink.flush());
            }
        }
    }
}

fn isolated(call: impl FnOnce()) {
    let before = IS_IN_SINK.replace(true);
    let outcome = catch_unwind(AssertUnwindSafe(call));
    IS_IN_SINK.set(before);
    if outcome.is_err() {
        warn("a sink panicked and lost a batch of kept traces; it still gets later ones");
    }
}

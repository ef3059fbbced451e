//! The span `raft.stall` of the Raft adapters, and a timer that fires late after a stall of the async
//! runtime.

use std::time::Duration;

use tracing::{Span, info_span};

use crate::recorder::FlightRecorder;
use crate::stopwatch::Stopwatch;

/// The default for how late the timer must be: above one scheduler time slice plus the 1 ms
/// resolution of Tokio's timers.
pub const DEFAULT_THRESHOLD: Duration = Duration::from_millis(5);
/// The interval of the empty stalls, which tell the analysis that a real one would be recorded.
const MARKER_INTERVAL: Duration = Duration::from_secs(10);
/// After a stall this long, the flight recorder keeps all traces for a quarter of its length. Requests
/// that waited in a socket during the stall are served then, and look fast to this process. Shorter
/// stalls are too frequent on a busy machine.
const MIN_STALL_TO_KEEP_ALL: Duration = Duration::from_millis(50);
const MAX_KEEP_AFTER_STALL: Duration = Duration::from_millis(100);

/// Records a span `raft.stall` whenever `sleep` returns `threshold` late by `clock`. It never returns.
pub async fn record_stalls<F: Future>(
    clock: Stopwatch,
    store_id: i64,
    threshold: Duration,
    sleep: impl Fn(Duration) -> F,
) {
    let record = |stall| record_stall(store_id, stall, FlightRecorder::current().as_ref());
    watch_stalls(clock, threshold, sleep, record).await;
}

/// Passes the length of each stall to `record`, and zero at regular intervals. It never returns.
pub async fn watch_stalls<F: Future>(
    clock: Stopwatch,
    threshold: Duration,
    sleep: impl Fn(Duration) -> F,
    record: impl Fn(Duration),
) {
    let interval = (threshold / 2).max(Duration::from_millis(1));
    let mut next_marker = clock.now();
    loop {
        let start = clock.now();
        if start >= next_marker {
            record(Duration::ZERO);
            next_marker = start + MARKER_INTERVAL;
        }
        sleep(interval).await;
        let stall = clock.now().saturating_duration_since(start);
        if stall.saturating_sub(interval) >= threshold {
            record(stall);
        }
    }
}

/// Records a stall that has just ended, and makes `recorder` keep it.
pub fn record_stall(store_id: i64, stall: Duration, recorder: Option<&FlightRecorder>) {
    let span = stall_span(store_id, stall);
    if let Some(recorder) = recorder {
        recorder.keep(&span);
        keep_backlog(recorder, stall);
    }
}

/// Makes `recorder` keep the requests that queued up during a long stall.
pub fn keep_backlog(recorder: &FlightRecorder, stall: Duration) {
    if stall >= MIN_STALL_TO_KEEP_ALL {
        recorder.keep_all_for(MAX_KEEP_AFTER_STALL.min(stall / 4));
    }
}

fn stall_span(store_id: i64, stall: Duration) -> Span {
    let stall_ns = i64::try_from(stall.as_nanos()).unwrap_or(i64::MAX);
    info_span!(parent: None, "raft.stall", raft.store_id = store_id, wait.mailbox_ns = stall_ns)
}

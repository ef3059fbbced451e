//! Helpers: a flight recorder with a manually advanced clock.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use raftlens_model::{Span, TraceSet};
use raftlens_record::recorder::{Builder, FlightRecorder};

/// A clock in nanoseconds that only the test advances.
#[derive(Clone, Default)]
pub(crate) struct ManualClock(pub(crate) Arc<AtomicU64>);

impl ManualClock {
    pub(crate) fn advance_us(&self, by_us: u64) {
        self.0.fetch_add(by_us * 1000, Ordering::Relaxed);
    }
}

/// Miri is about 1,000 times slower, also at allocating the pool.
pub(crate) const MEMORY_BYTES: usize = if cfg!(miri) { 1 << 18 } else { 1 << 20 };
/// The number of children in a long trace.
pub(crate) const MANY: i64 = if cfg!(miri) { 15 } else { 450 };

/// Returns a recorder with a manual clock, and without default sampling rules or a collector thread.
pub(crate) fn recorder(set_up: impl FnOnce(Builder) -> Builder) -> (FlightRecorder, ManualClock) {
    let time = ManualClock::default();
    let now = Arc::clone(&time.0);
    let builder = FlightRecorder::builder()
        .memory_bytes(MEMORY_BYTES)
        .service_name("test")
        .no_percentile()
        .baseline_per_second(0)
        .poll_every(None)
        .seed(7)
        .time(move || now.load(Ordering::Relaxed));
    (set_up(builder).build(), time)
}

/// Returns all spans that `act` records.
pub(crate) fn recorded(act: impl FnOnce(&ManualClock)) -> TraceSet {
    let (recorder, time) = recorder(|builder| builder);
    recorder.keep_all_for(Duration::from_secs(1 << 20));
    tracing::subscriber::with_default(recorder.clone(), || act(&time));
    let counts = recorder.counts();
    assert_eq!(counts.lost(), 0, "{counts:?}");
    recorder.kept()
}

pub(crate) fn named<'a>(traces: &'a TraceSet, name: &str) -> &'a Span {
    let mut spans = traces.spans.iter().filter(|span| &*span.name == name);
    let span = spans.next().unwrap_or_else(|| panic!("no span {name} in {traces:#?}"));
    assert!(spans.next().is_none(), "several spans {name}");
    span
}

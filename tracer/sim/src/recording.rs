//! The clock and the flight recorder of each simulated store, and the sampling of their traces.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use raftlens_model::{Attribute, Resource, Span, TraceSet, Value};
use raftlens_record::recorder::FlightRecorder;
use rand::rngs::SmallRng;
use rand::{RngExt as _, SeedableRng as _};
use tracing::Dispatch;

use crate::SECOND;
use crate::scenario::{Condition, Scenario};

/// The memory of a recorder in bytes: enough for the requests in flight during an overload.
const MEMORY_BYTES: usize = 16 << 20;

/// The true time, in nanoseconds since the start of the run.
#[derive(Clone, Debug, Default)]
pub(crate) struct VirtualTime(Arc<AtomicU64>);

impl VirtualTime {
    pub(crate) fn now_ns(&self) -> u64 {
        self.0.load(Ordering::Relaxed)
    }

    pub(crate) fn set(&self, now_ns: u64) {
        self.0.store(now_ns, Ordering::Relaxed);
    }
}

/// The recorders of a run. The default has none.
#[derive(Default)]
pub(crate) struct Recording {
    pub(crate) time: VirtualTime,
    recorders: Vec<FlightRecorder>,
    /// The kept spans. Their resource is the index of their recorder.
    spans: Vec<Span>,
    /// One trace in this many is kept.
    sampling: u32,
}

impl Recording {
    pub(crate) fn new(scenario: &Scenario) -> Recording {
        let mut rng = SmallRng::seed_from_u64(!scenario.seed);
        let one_in = rng.random_range(2..=6);
        let sampling = if scenario.has(Condition::Sampling) { one_in } else { 1 };
        let mut recording = Recording { sampling, ..Recording::default() };

        for _ in 0..scenario.voters() {
            let skew = (rng.random_range(0..SECOND / 2), rng.random_range(-200e-6..200e-6));
            let (offset_ns, drift) = if scenario.has(Condition::Skew) { skew } else { (0, 0.0) };
            let time = recording.time.clone();
            let clock = move || offset_ns + (time.now_ns() as f64 * (1.0 + drift)) as u64;

            let recorder = FlightRecorder::builder()
                .time(clock.clone())
                .paced_by(clock)
                .seed(rng.random())
                .memory_bytes(MEMORY_BYTES)
                .keep_all_slower_than(Duration::from_millis(10))
                .show_open_after(None)
                .poll_every(None)
                .build();
            if !scenario.has(Condition::Dump) {
                recorder.keep_all_for(Duration::from_secs(3_600));
            }
            recording.recorders.push(recorder);
        }
        recording
    }

    /// Returns the subscriber of a store.
    pub(crate) fn dispatch(&self, store: u64) -> Dispatch {
        self.recorders.get(store as usize - 1).cloned().map_or_else(Dispatch::none, Dispatch::new)
    }

    /// Takes the kept traces, before a recorder evicts any.
    pub(crate) fn poll(&mut self) {
        for (resource, recorder) in (0..).zip(&self.recorders) {
            self.spans.extend(
                recorder.take_kept().spans.into_iter().map(|span| Span { resource, ..span }),
            );
        }
    }

    /// Returns the spans as an exporter or a dump would have them, without those of this machine's
    /// attributes that would make runs differ.
    pub(crate) fn take(mut self, scenario: &Scenario) -> TraceSet {
        let is_wanted = |key: &str| match key.split('.').next() {
            Some("raftlens") => scenario.has(Condition::Dump),
            prefix => !matches!(prefix, Some("code" | "thread" | "target")),
        };

        self.recorders.iter().for_each(FlightRecorder::flush);
        self.poll();
        let mut spans = self.spans;
        spans.retain(|span| {
            SmallRng::seed_from_u64(span.trace_id.0 as u64).random_ratio(1, self.sampling)
        });
        spans.sort_by_key(|span| (span.resource, span.end_ns, span.start_ns, span.span_id));
        for span in &mut spans {
            span.attributes.retain(|attribute| is_wanted(&attribute.key));
        }

        let resources = (1..=scenario.voters()).map(|store| {
            let name = Value::Str(format!("store-{store}").into());
            Resource { attributes: vec![Attribute { key: "service.name".into(), value: name }] }
        });
        TraceSet { resources: resources.collect(), spans }
    }
}

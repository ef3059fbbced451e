//! Configures and builds a flight recorder.

use std::collections::HashMap;
use std::hash::{BuildHasher as _, RandomState};
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use raftlens_model::conventions::SERVICE_NAME;
use raftlens_model::{Attribute, Resource, Value};
use tracing::Metadata;
use tracing::level_filters::LevelFilter;

use crate::clock::TimeSource;
use crate::fork::ForkMutex;
use crate::level::LevelSwitch;
use crate::recorder::admission::{Admission, Overload};
use crate::recorder::collect::attributes::set;
use crate::recorder::collect::backlog::Backlog;
use crate::recorder::collect::collector::{Collector, Storing};
use crate::recorder::collect::span_sink::SpanSink;
use crate::recorder::collect::thread::CollectorThread;
use crate::recorder::counts::Counters;
use crate::recorder::frontend::log_bridge;
use crate::recorder::frontend::log_loss::LogWatch;
use crate::recorder::histogram::Histograms;
use crate::recorder::memory::address::{IdMixer, MAX_BLOCKS};
use crate::recorder::memory::block::BLOCK_BYTES;
use crate::recorder::memory::pool::Pool;
use crate::recorder::polls::DropsSeen;
use crate::recorder::recording::Recording;
use crate::recorder::rules::kept::{KeptQueue, KeptStore};
use crate::recorder::rules::parked::Parked;
use crate::recorder::rules::peers::Peers;
use crate::recorder::rules::quota::Quotas;
use crate::recorder::rules::reasons::Reason;
use crate::recorder::rules::shared_ids::KeptIds;
use crate::recorder::rules::{Limits, Rules};
use crate::recorder::timer::{Clock, Timer};
use crate::recorder::{Filter, FlightRecorder, Shared, fragments};
use crate::resource_variables::resource_attributes;
use crate::stopwatch::Stopwatch;

/// Default memory budget: 16 MiB of blocks (8,192 concurrent traces of up to 15 spans), 12 MiB of
/// kept traces and 4 MiB of histograms.
const DEFAULT_BYTES: usize = 32 << 20;
/// The memory for the first spans of a chart, which are kept in case it is asked to save them: about 5,000.
const FIRST_SPANS_BYTES: usize = 2 << 20;
/// Default quota of kept traces, per reason and second.
const DEFAULT_QUOTA: u32 = 100;
/// Default block limit per trace: about 1,000 spans.
const DEFAULT_MAX_BLOCKS: usize = 64;
/// Default poll interval of the collector thread.
const DEFAULT_POLL: Duration = Duration::from_millis(20);

/// The number of recorders that this process has built.
pub(super) static RECORDERS: AtomicU32 = AtomicU32::new(0);

/// A builder for a flight recorder.
///
/// By default it keeps:
///
/// - failed traces, and traces that have been open for one second;
/// - traces above the p99.9 of their root span's callsite;
/// - traces that take three times the median of that callsite, and at least 10 ms more than it. Any
///   explicit threshold or percentile for root spans replaces this rule;
/// - about two baseline traces per second for each such callsite.
#[must_use = "nothing is recorded before .build()"]
pub struct Builder {
    bytes: usize,
    span_sink: Option<Box<dyn SpanSink>>,
    overload: Overload,
    max_blocks: usize,
    rules: Rules,
    quotas: HashMap<Reason, Option<u32>>,
    baseline_per_second: Option<u32>,
    open_after: Option<Duration>,
    level: LevelFilter,
    filter: Option<Filter>,
    also_record: Option<Filter>,
    clock: Option<Clock>,
    pace: Stopwatch,
    seed: Option<u64>,
    resource: Vec<Attribute>,
    poll_every: Option<Duration>,
}

impl Default for Builder {
    fn default() -> Self {
        let rules = Rules {
            limits: HashMap::new(),
            root_threshold: None,
            percentile: Some((0.999, 1.0)),
            stage_percentile: None,
            keep_outliers: true,
            sample_per_root: true,
            flags: Vec::new(),
            keep_errors: true,
            request_spans: Vec::new(),
            is_for_chart: false,
            is_for_simulation: false,
        };
        Builder {
            bytes: DEFAULT_BYTES,
            span_sink: None,
            overload: Overload::default(),
            max_blocks: DEFAULT_MAX_BLOCKS,
            rules,
            quotas: HashMap::new(),
            baseline_per_second: None,
            open_after: Some(Duration::from_secs(1)),
            level: LevelFilter::INFO,
            filter: None,
            also_record: None,
            clock: None,
            pace: Stopwatch::default(),
            seed: None,
            resource: Vec::new(),
            poll_every: Some(DEFAULT_POLL),
        }
    }
}

impl Builder {
    /// Sets the memory budget in bytes: 1/2 for traces in progress, 3/8 for kept traces and 1/8 for
    /// histograms. The default is 32 MiB.
    pub fn memory_bytes(mut self, bytes: usize) -> Self {
        self.bytes = bytes;
        self
    }

    /// Sets the maximum number of 2 KiB blocks per trace. The default is 64, about 1,000 spans.
    /// Two more are reserved for the fields of its root span, so that a full trace keeps its outcome.
    pub fn max_blocks_per_trace(mut self, blocks: usize) -> Self {
        self.max_blocks = blocks.max(1);
        self
    }

    /// Sets the `service.name` resource attribute.
    pub fn service_name(self, name: impl Into<String>) -> Self {
        let name: String = name.into();
        self.resource(SERVICE_NAME, Value::Str(name.into()))
    }

    /// Sets a resource attribute, overriding `OTEL_RESOURCE_ATTRIBUTES` and `OTEL_SERVICE_NAME`.
    pub fn resource(mut self, key: &str, value: Value) -> Self {
        self.resource.retain(|attribute| &*attribute.key != key);
        self.resource.push(Attribute { key: key.into(), value });
        self
    }

    /// Keeps a trace if any span named `name`, root or not, takes longer than `limit`.
    ///
    /// If no such span has been recorded after a minute, or at a dump or flush, stderr says so once.
    pub fn keep_slower_than(mut self, name: impl Into<String>, limit: Duration) -> Self {
        self.rules.limits.insert(name.into(), limit);
        self.rules.keep_outliers = false;
        self
    }

    /// Makes every span named `name` start its own trace, even inside another span. The name may begin with
    /// the end of its module, as in `get::apply`.
    ///
    /// Use it for requests under a long-lived span, such as an accept loop. Without it, they are
    /// part of that span's trace until the trace is full, and only later ones start their own.
    pub fn request_span(mut self, name: impl Into<String>) -> Self {
        self.rules.request_spans.push(name.into());
        self
    }

    /// Keeps a trace if its root span takes longer than `limit`, regardless of its name.
    pub fn keep_all_slower_than(mut self, limit: Duration) -> Self {
        self.rules.root_threshold = Some(limit);
        self.rules.keep_outliers = false;
        self
    }

    /// Keeps a trace that takes longer than `factor` times the recent `quantile` (0 to 1) of its callsite.
    ///
    /// For example, `(0.99, 1.5)` keeps traces above 1.5 × p99. The default is `(0.999, 1.0)`.
    pub fn keep_beyond_percentile(mut self, quantile: f64, factor: f64) -> Self {
        self.rules.percentile = Some((quantile, factor));
        self.rules.keep_outliers = false;
        self
    }

    /// Disables the moving thresholds for root spans.
    pub fn no_percentile(mut self) -> Self {
        self.rules.percentile = None;
        self.rules.keep_outliers = false;
        self
    }

    /// Like [`keep_beyond_percentile`](Self::keep_beyond_percentile), but for non-root spans. Off
    /// by default.
    pub fn keep_stages_beyond_percentile(mut self, quantile: f64, factor: f64) -> Self {
        self.rules.stage_percentile = Some((quantile, factor));
        self
    }

    /// Sets whether to keep traces with an error: an `error` or `error.type` field,
    /// `otel.status_code = "ERROR"`, or an `ERROR` event. On by default.
    pub fn keep_errors(mut self, keep: bool) -> Self {
        self.rules.keep_errors = keep;
        self
    }

    /// Keeps a trace if a span or event has this field with any value but `false`, for example to
    /// mark a retry or a leader change.
    pub fn flag_on(mut self, field: impl Into<String>) -> Self {
        self.rules.flags.push(field.into());
        self
    }

    /// Sets the maximum number of baseline traces kept per second, over all root spans. By default,
    /// each root span callsite gets about two.
    pub fn baseline_per_second(mut self, traces: u32) -> Self {
        self.baseline_per_second = Some(traces);
        self.rules.sample_per_root = false;
        self
    }

    /// Sets the number of traces kept per second for one reason; `None` is unlimited.
    ///
    /// The default is 100, and unlimited for [`Reason::Manual`], [`Reason::Linked`] and
    /// [`Reason::Open`].
    ///
    /// It is an average, which operations and errors share: a rare one may borrow from the next seconds. A dump
    /// counts the traces over a quota in `raftlens.dropped_traces`, except those of [`Reason::Baseline`].
    pub fn quota_per_second(mut self, reason: Reason, traces: Option<u32>) -> Self {
        self.quotas.insert(reason, traces);
        self
    }

    /// Reports unfinished traces once they have been open for `duration`; `None` disables this. The
    /// default is one second.
    pub fn show_open_after(mut self, duration: Option<Duration>) -> Self {
        self.open_after = duration;
        self
    }

    /// Sets the initial level filter. The default is `INFO`.
    pub fn level(mut self, level: LevelFilter) -> Self {
        self.level = level;
        self
    }

    /// Records only callsites that `filter` accepts. It runs once per callsite, and again when the
    /// level changes.
    pub fn filter(
        mut self,
        filter: impl Fn(&Metadata<'_>) -> bool + Send + Sync + 'static,
    ) -> Self {
        self.filter = Some(Box::new(filter));
        self
    }

    /// [Beside a logger](FlightRecorder::beside), also records the `tracing` spans and events that
    /// `filter` accepts, within the [level](Self::level). They are enabled even if the logger has turned
    /// them off, so their fields are evaluated and end up in dumps.
    pub fn also_record(
        mut self,
        filter: impl Fn(&Metadata<'_>) -> bool + Send + Sync + 'static,
    ) -> Self {
        self.also_record = Some(Box::new(filter));
        self
    }

    /// Uses `time` instead of the system clock.
    pub fn time(mut self, time: impl TimeSource) -> Self {
        self.clock = Some(Clock::Injected(Box::new(time)));
        self
    }

    /// Derives trace and span ids from `seed` instead of randomly, for tests.
    pub fn seed(mut self, seed: u64) -> Self {
        self.seed = Some(seed);
        self
    }

    /// Sets the poll interval of the collector thread (20 ms by default). With `None` there is no
    /// thread, and the caller must call [`FlightRecorder::poll`].
    pub fn poll_every(mut self, interval: Option<Duration>) -> Self {
        self.poll_every = interval;
        self
    }

    /// Builds the recorder and starts its collector thread.
    pub fn build(self) -> FlightRecorder {
        let blocks = (self.bytes / 2 / BLOCK_BYTES).clamp(64, MAX_BLOCKS - 1);
        let key = match self.seed {
            // Scramble the seed: a small seed and a small address would cancel out in the XOR.
            Some(seed) => seed.wrapping_add(1).wrapping_mul(GOLDEN_GAMMA),
            None => RandomState::new().hash_one("span ids"),
        };
        let trace_high = match self.seed {
            Some(seed) => seed.rotate_left(32),
            None => RandomState::new().hash_one("trace ids"),
        };
        let (quotas, baseline_per_second) = (self.quotas, self.baseline_per_second);
        let quota = |reason| match quotas.get(&reason) {
            Some(quota) => *quota,
            None => match reason {
                Reason::Manual | Reason::Linked | Reason::Open => None,
                // The baseline sampling interval follows the last second's rate. After an idle
                // period it selects every trace, so a burst needs this cap.
                Reason::Baseline => baseline_per_second.or(Some(DEFAULT_QUOTA)),
                _ => Some(DEFAULT_QUOTA),
            },
        };
        let number = RECORDERS.fetch_add(1, Ordering::Relaxed);
        let resource = resource_with(self.resource);
        let store = KeptStore::new(self.bytes / 8 * 3);
        let total_baseline = baseline_per_second.unwrap_or(0);
        let mut collector =
            Collector::new(store, resource, self.open_after, total_baseline, self.pace);

        // A chart drops a trace at its start or never, so its queue must take all.
        let max_queued = if self.span_sink.is_some() { blocks } else { blocks / 2 };
        let max_blocks = self.max_blocks.min(blocks);
        let pool = if self.span_sink.is_some() {
            collector.store.set_max_bytes(FIRST_SPANS_BYTES.min(self.bytes));
            (collector.storing, collector.span_sink) = (Storing::AtFirst, self.span_sink);
            Pool::growing(number, blocks.min(log_bridge::MAX_BLOCKS), max_blocks)
        } else if self.rules.is_for_simulation {
            collector.store.set_max_bytes(usize::MAX);
            Pool::growing(number, blocks, max_blocks)
        } else {
            Pool::new(number, blocks, max_blocks)
        };

        let shared = Arc::new_cyclic(|shared| Shared {
            recording: Recording {
                number,
                pool,
                collector_thread: CollectorThread::new(self.poll_every, shared.clone()),
                unsalted_mixer: IdMixer::new(key, trace_high),
                timer: Timer::new(self.clock.unwrap_or_else(Clock::detect)),
                rules: self.rules,
                limits: Limits::new(),
                quotas: Quotas::new(quota),
                histograms: Histograms::new(self.bytes / 8),
                parked: Parked::new(blocks / 8),
                kept: KeptQueue::new(max_queued),
                backlog: Backlog::new(blocks),
                admission: Arc::new(Admission::new(self.overload)),
                drops_seen: Arc::new(DropsSeen::new()),
                counters: Counters::new(),
                kept_ids: KeptIds::default(),
                peers: Peers::default(),
                #[cfg(feature = "tower")]
                trace_states: Default::default(),
            },
            level: LevelSwitch::new(self.level),
            is_interest_stale: AtomicBool::new(false),
            log_watch: LogWatch::default(),
            filter: self.filter,
            also_record: self.also_record,
            collector: ForkMutex::new(collector.clone()),
            empty_collector: collector,
            filtered_roots: ForkMutex::default(),
            sinks: ForkMutex::default(),
            dump_requests: ForkMutex::default(),
            source: OnceLock::new(),
        });
        shared.recording.collector_thread.start();
        FlightRecorder(shared)
    }
}

// For the other crates of raftlens.
#[cfg(feature = "simulated")]
impl Builder {
    /// Sets the recorder up for a simulation, which collects the traces itself.
    pub(crate) fn for_simulation(mut self) -> Self {
        /// Room for 131,072 open traces. The system provides only the blocks that are used.
        const BYTES: usize = 512 << 20;

        self.rules.is_for_simulation = true;
        let builder = self.memory_bytes(BYTES).max_blocks_per_trace(usize::MAX).seed(0);
        builder.no_percentile().show_open_after(None).poll_every(None)
    }
}

#[doc(hidden)]
impl Builder {
    /// Records for a chart: passes every span to `sink`, with only the fields that a chart needs. The memory for
    /// traces in progress is taken as they come. The chart starts the thread.
    pub fn for_chart(mut self, sink: impl SpanSink, overload: Overload) -> Self {
        self.rules.is_for_chart = true;
        self.span_sink = Some(Box::new(sink));
        self.overload = overload;
        self.max_blocks_per_trace(fragments::MAX_BLOCKS_PER_TRACE)
            .show_open_after(None)
            .poll_every(None)
    }

    /// Advances quotas and sampling rates by `time` instead of real time, for simulations.
    pub fn paced_by(mut self, time: impl TimeSource) -> Self {
        self.pace = Stopwatch::new(time);
        self
    }
}

/// Returns the resource of the environment, overridden by the `explicit` attributes.
fn resource_with(explicit: Vec<Attribute>) -> Resource {
    let from_environment = resource_attributes().into_iter();
    let from_environment =
        from_environment.map(|(key, value)| (key.into(), Value::Str(value.into())));
    let mut attributes = Vec::new();
    for (key, value) in from_environment.chain(explicit.into_iter().map(|set| (set.key, set.value)))
    {
        set(&mut attributes, key, value);
    }
    Resource { attributes }
}

impl std::fmt::Debug for Builder {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Builder").field("bytes", &self.bytes).field("rules", &self.rules).finish()
    }
}

/// The increment of `splitmix64` (Steele et al., 2014): an odd number close to 2^64 over the golden
/// ratio.
const GOLDEN_GAMMA: u64 = 0x9e37_79b9_7f4a_7c15;

//! The flight recorder: always-on, low-overhead tracing with in-process tail sampling.
//!
//! ```
//! use raftlens_record::recorder::FlightRecorder;
//! use std::time::Duration;
//!
//! let recorder = FlightRecorder::builder()
//!     .service_name("shop")
//!     .keep_slower_than("checkout", Duration::from_millis(5))
//!     .build();
//! tracing::subscriber::with_default(recorder.clone(), || {
//!     let checkout = tracing::info_span!("checkout", items = 3).entered();
//!     std::thread::sleep(Duration::from_millis(6));
//!     drop(checkout);
//!     tracing::info_span!("checkout", items = 1).in_scope(|| {});
//! });
//! let kept = recorder.kept();
//! assert_eq!(kept.spans.len(), 1);
//! assert_eq!(kept.spans[0].text("raftlens.kept"), Some("slow"));
//! assert_eq!(recorder.counts().traces, 2);
//! ```
//!
//! # How it works
//!
//! ```text
//! frontend/           span_start.rs
//! macros, calls  ->   recording.rs  ->  trace_end.rs  ->  rules/  ->  collect/  ->  KeptSink
//!                     memory/
//! ```
//!
//! A trace is written into a fixed-size **block** from a preallocated pool. A span's id is its
//! address in the pool, so recording needs no table lookup, allocation or lock. A long trace
//! continues in further blocks. The thread that closes the last span adds every span to the
//! **histograms** and applies the sampling **rules**. Only a kept trace is decoded into
//! [`Span`](raftlens_model::Span)s, on another thread.
//!
//! - Memory is bounded in bytes. When it is exhausted, whole traces are dropped and counted by
//!   cause ([`FlightRecorder::counts`]). Recording never blocks.
//! - Work that was handed off (`TraceContext::follow`) is recorded in its own blocks, and shares
//!   the sampling decision of the originating trace. Traces that a kept trace links to are kept
//!   too, even if they finished earlier.
//! - When a trace is kept, so are its other fragments in this process, such as the handling of a
//!   response from another node. [`FlightRecorder::keep_traces`] extends that across processes.
//! - A long-running trace is reported while it is still open, with the stage that it is waiting in.
//! - A forked child has its own ids, and starts its own collector thread when its first trace ends.
//!
//! # When a span ends
//!
//! As everywhere in this crate, a span ends at its last exit, or at its last event if that is
//! later. Entries by other tasks after its own has dropped it do not count.
//! A span that was never entered ends when its last handle is dropped. A trace is finished
//! when all its spans are closed, not only the root span.
//!
//! # Overhead
//!
//! See `BENCHMARKS.md`. As a standalone subscriber, the recorder is more than 10 times faster per
//! span than `tracing-opentelemetry`. [Beside a logger](FlightRecorder::beside) it also pays for a table
//! of span ids.

pub(crate) mod admission;
mod builder;
mod callsites;
mod chart_fields;
pub(crate) mod collect;
mod contexts;
mod counts;
mod fragments;
pub(crate) mod frontend;
mod histogram;
mod kind;
mod memory;
mod polls;
mod recording;
mod reserve;
mod rules;
#[cfg(feature = "simulated")]
mod simulation;
pub(crate) mod source;
mod span_start;
mod timer;
mod trace_end;
#[cfg(feature = "tower")]
pub(crate) mod trace_states;

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, MutexGuard, OnceLock};
use std::time::Duration;

use tracing::Metadata;
use tracing::level_filters::LevelFilter;

pub use builder::Builder;
pub use collect::dump::{DumpError, DumpTo};
pub use collect::sinks::KeptSink;
pub use counts::RecorderCounts;
pub use frontend::direct::{ReadContext, SpanGuard, Values};
pub use frontend::layer::RecorderLayer;
pub use frontend::tee::Tee;
pub use kind::Kind;
pub use rules::kept::KeptTrace;
pub use rules::reasons::{Reason, Reasons};
pub use rules::shared_ids::KeptCursor;
pub(crate) use source::SpanSource;

use raftlens_model::{TraceId, TraceSet};

use self::collect::collector::Collector;
use self::collect::dump::DumpRequest;
use self::frontend::log_loss::LogWatch;
use self::frontend::lookup::Lookup;
use self::memory::address::SpanRef;
use self::recording::Recording;
use self::rules::kept::trace_set;
use crate::context::TraceContext;
use crate::fork::ForkMutex;
use crate::level::LevelSwitch;

/// The flight recorder, a [`tracing::Subscriber`]. Clones share its state.
#[derive(Clone)]
pub struct FlightRecorder(Arc<Shared>);

/// The state shared by all clones.
pub struct Shared {
    recording: Recording,
    level: LevelSwitch,
    /// Whether a listener has lost interest in a callsite that is still enabled.
    is_interest_stale: AtomicBool,
    log_watch: LogWatch,
    filter: Option<Filter>,
    also_record: Option<Filter>,
    collector: ForkMutex<Collector>,
    /// The collector of a child that was forked while the parent's was running.
    empty_collector: Collector,
    /// The first callsites of spans that are not recorded, and were first used outside any span.
    filtered_roots: ForkMutex<Vec<&'static Metadata<'static>>>,
    sinks: ForkMutex<Vec<Box<dyn KeptSink>>>,
    dump_requests: ForkMutex<Vec<Arc<DumpRequest>>>,
    source: OnceLock<Arc<dyn SpanSource>>,
}

type Filter = Box<dyn Fn(&Metadata<'_>) -> bool + Send + Sync>;

impl Shared {
    fn collector(&self) -> MutexGuard<'_, Collector> {
        self.collector.lock_or(|| self.empty_collector.clone())
    }

    /// Runs one iteration of the collector thread.
    fn poll_periodic(&self) {
        if self.is_interest_stale.swap(false, Ordering::AcqRel) {
            self.level.rebuild_interest();
        }
        frontend::log_level::restore();
        self.collector().poll_periodic(&self.recording);
        self.write_requested_dumps();
        self.deliver(false);
    }

    fn poll(&self) {
        frontend::log_level::restore();
        self.collector().poll(&self.recording, true);
        self.write_requested_dumps();
        self.deliver(false);
    }

    /// Notes a callsite that is not recorded, when it is first used.
    fn note_filtered(&self, metadata: &'static Metadata<'static>) {
        /// More would not be read.
        const MAX_FILTERED_ROOTS: usize = 16;

        if metadata.is_span() && memory::thread::with(|thread| thread.depth() == 0) {
            let mut roots = self.filtered_roots.lock();
            if roots.len() < MAX_FILTERED_ROOTS && !roots.contains(&metadata) {
                roots.push(metadata);
            }
        }
    }

    fn wants(&self, metadata: &Metadata<'_>) -> bool {
        self.level.admits(metadata) && self.filter.as_ref().is_none_or(|filter| filter(metadata))
    }
}

impl FlightRecorder {
    /// Returns a builder with the default settings.
    pub fn builder() -> Builder {
        Builder::default()
    }

    /// Returns the recorder in this thread's default subscriber, if it has one.
    pub fn current() -> Option<FlightRecorder> {
        tracing::dispatcher::get_default(|dispatch| {
            let as_layer = || Some(&dispatch.downcast_ref::<Lookup>()?.recorder);
            dispatch.downcast_ref::<FlightRecorder>().or_else(as_layer).cloned()
        })
    }

    /// Returns the kept traces that have not been taken or evicted, oldest first. Each root span
    /// lists the reasons in `raftlens.kept`. If traces were dropped, the first span counts them in
    /// `raftlens.dropped_traces`.
    pub fn kept(&self) -> TraceSet {
        self.poll();
        let collector = self.0.collector();
        self.0
            .recording
            .counters
            .with_losses(trace_set(&collector.store.traces(), &collector.resource))
    }

    /// Like [`kept`](Self::kept), but grouped by trace.
    pub fn kept_traces(&self) -> Vec<KeptTrace> {
        self.poll();
        let traces = self.0.collector().store.traces();
        traces.into_iter().map(Arc::unwrap_or_clone).collect()
    }

    /// Removes and returns the kept traces.
    pub fn take_kept(&self) -> TraceSet {
        self.poll();
        let mut collector = self.0.collector();
        let traces = collector.store.take();
        trace_set(traces.iter(), &collector.resource)
    }

    /// Returns a snapshot of the unfinished traces that are at least `older_than` old.
    ///
    /// Open spans end at the current time and have the attribute `raftlens.open`. Each root span
    /// names the most recently started open span in `raftlens.waits_in`.
    pub fn open_traces(&self, older_than: Duration) -> TraceSet {
        let traces = Collector::open_traces(&self.0.recording, older_than);
        trace_set(traces.iter(), &self.0.collector().resource)
    }

    /// Runs the collector now: collects kept traces and scans for long-running ones.
    pub fn poll(&self) {
        self.0.poll();
    }

    /// Collects kept traces and flushes all sinks.
    pub fn flush(&self) {
        self.0.collector().poll(&self.0.recording, true);
        self.0.deliver(true);
        self.0.recording.limits.warn_of_unmatched(&self.0.recording.rules);
    }

    /// Adds a sink that receives the traces kept from now on.
    pub fn add_sink(&self, sink: impl KeptSink) {
        self.0.sinks.lock().push(Box::new(sink));
        self.0.collector().has_sinks = true;
    }

    /// Returns the cumulative trace and loss counts.
    pub fn counts(&self) -> RecorderCounts {
        let Recording { counters, quotas, histograms, .. } = &self.0.recording;
        let by_reason = |pick: fn((u64, u64)) -> u64| {
            let counts =
                Reason::ALL.into_iter().map(|reason| (reason, pick(quotas.counts(reason))));
            counts.filter(|(_, count)| *count > 0).collect()
        };
        RecorderCounts {
            traces: counters.traces(),
            kept: by_reason(|(kept, _)| kept),
            over_quota: by_reason(|(_, refused)| refused),
            traces_without_room: counters.traces_without_room.get(),
            spans_without_room: counters.spans_without_room.get(),
            spans_in_full_traces: counters.spans_in_full_traces.get(),
            spans_too_late: counters.spans_too_late.get(),
            entries_lost: counters.entries_lost.get(),
            uncounted_spans: histograms.uncounted(),
            kept_without_room: counters.kept_without_room.get(),
            evicted: counters.evicted.get(),
        }
    }

    /// Returns the latency distribution of each callsite, over all spans since the start.
    pub fn latencies(&self) -> Vec<Latencies> {
        let scale = self.0.recording.timer.scale();
        let all = callsites::all().filter_map(|(number, callsite)| {
            let distribution = self.0.recording.histograms.distribution(number);
            let quantile = |share| distribution.quantile(share).map(|ticks| scale.ns(ticks));
            Some(Latencies {
                name: callsite.name(),
                target: callsite.target(),
                count: distribution.count(),
                p50_ns: quantile(0.5)?,
                p90_ns: quantile(0.9)?,
                p99_ns: quantile(0.99)?,
                p999_ns: quantile(0.999)?,
                most_ns: quantile(1.0)?,
                buckets: distribution
                    .buckets()
                    .map(|(lower_bound, count)| (scale.ns(lower_bound), count))
                    .collect(),
            })
        });
        all.collect()
    }

    /// Forces the trace of `span` to be kept. Returns whether this recorder has that trace.
    ///
    /// `span` may be one that only another layer has enabled, as `Span::current()` often is. Its
    /// nearest recorded ancestor then stands for it.
    pub fn keep(&self, span: &tracing::Span) -> bool {
        let address = with_enclosing(span, |recorder, address| {
            Arc::ptr_eq(&recorder.0, &self.0).then_some(address)
        });
        address
            .flatten()
            .is_some_and(|address| self.0.recording.keep_when_it_ends(address, Reason::Manual))
    }

    /// Returns up to `limit` ids of the traces kept since `cursor` and of those that they link to, and
    /// advances it. Send them to other processes, which pass them to
    /// [`keep_traces`](Self::keep_traces), with one cursor for each. The latest 4,096 ids are
    /// retained, including those received from others.
    pub fn kept_ids_since(&self, cursor: &mut KeptCursor, limit: usize) -> Vec<TraceId> {
        self.0.recording.kept_ids.since(cursor, limit)
    }

    /// Keeps this process's fragments of traces that another process has kept, whether they have
    /// finished or finish later.
    ///
    /// A finished fragment is held until newer ones evict it: the latest 1,024 with the default
    /// [memory budget](Builder::memory_bytes), proportionally more with a larger one, and fewer if
    /// they exceed 8 KiB. At most 256 fragments are kept for one id.
    pub fn keep_traces(&self, ids: &[TraceId]) {
        self.0.recording.kept_ids.extend(ids);
    }

    /// Keeps every trace that ends within the next `duration`. A longer period that is still running
    /// is not shortened, except by [`Duration::ZERO`], which ends it.
    pub fn keep_all_for(&self, duration: Duration) {
        let Recording { timer, counters, .. } = &self.0.recording;
        if duration.is_zero() {
            return counters.stop_keeping_all();
        }
        counters.keep_all_until(timer.clock.now().saturating_add(timer.scale().ticks(duration)));
    }

    /// Sets the level filter for all threads.
    pub fn set_level(&self, level: LevelFilter) {
        self.0.level.set(level);
    }

    /// Returns the level filter.
    pub fn level(&self) -> LevelFilter {
        self.0.level.get()
    }

    fn wants(&self, metadata: &Metadata<'_>) -> bool {
        self.0.wants(metadata)
    }

    /// Returns the memory usage of the block pool, the kept traces and the histograms.
    pub fn memory(&self) -> RecorderMemory {
        let Recording { pool, histograms, .. } = &self.0.recording;
        RecorderMemory {
            blocks_bytes: pool.len() * memory::block::BLOCK_BYTES,
            blocks_in_use: pool.in_use(),
            blocks: pool.len(),
            kept_bytes: self.0.collector().store.bytes(),
            histogram_bytes: histograms.bytes(),
        }
    }
}

// For the other crates of raftlens.
#[doc(hidden)]
impl FlightRecorder {
    /// Returns the callsites of some spans that are filtered out, and would have been root spans.
    pub fn filtered_roots(&self) -> Vec<&'static Metadata<'static>> {
        self.0.filtered_roots.lock().clone()
    }

    /// Returns up to `limit` kept trace ids for the next message from the store `local` to `peer`.
    /// The peer passes them to [`keep_traces_from_peer`](Self::keep_traces_from_peer). All Raft
    /// groups share the state of a link, and lost ids are retransmitted.
    pub fn kept_ids_for_peer(&self, local: u64, peer: u64, limit: usize) -> Vec<TraceId> {
        let Recording { timer, kept_ids, peers, .. } = &self.0.recording;
        let clock = || (timer.clock.now(), timer.scale().ticks(rules::peers::FIRST_TIMEOUT));
        peers.outgoing(kept_ids, (local, peer), limit, clock)
    }

    /// Like [`keep_traces`](Self::keep_traces), for ids that the store `local` received from `peer`.
    pub fn keep_traces_from_peer(&self, local: u64, peer: u64, ids: &[TraceId]) {
        let Recording { kept_ids, peers, .. } = &self.0.recording;
        if !ids.is_empty() {
            peers.incoming(kept_ids, (local, peer), ids);
            kept_ids.extend(ids);
        }
    }
}

impl std::fmt::Debug for FlightRecorder {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "FlightRecorder({} blocks)", self.0.recording.pool.len())
    }
}

/// The latency distribution of one callsite.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Latencies {
    /// The span name.
    pub name: &'static str,
    /// The `tracing` target, by default the module path.
    pub target: &'static str,
    /// The number of spans.
    pub count: u64,
    /// The median, in nanoseconds. All quantiles overestimate by at most 1/16.
    pub p50_ns: u64,
    /// The p90, in nanoseconds.
    pub p90_ns: u64,
    /// The p99, in nanoseconds.
    pub p99_ns: u64,
    /// The p99.9, in nanoseconds.
    pub p999_ns: u64,
    /// The maximum, in nanoseconds.
    pub most_ns: u64,
    /// The histogram: the lower bound of each bucket in nanoseconds, with its count.
    pub buckets: Vec<(u64, u64)>,
}

/// The memory usage of a recorder.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RecorderMemory {
    /// The size of the preallocated block pool, in bytes.
    pub blocks_bytes: usize,
    /// The number of blocks that hold a trace: open, parked, or queued for the collector.
    pub blocks_in_use: usize,
    /// The total number of blocks.
    pub blocks: usize,
    /// Kept traces, in bytes.
    pub kept_bytes: usize,
    /// Histograms, in bytes.
    pub histogram_bytes: usize,
}

/// Finds the recorder that a span is recorded by.
fn with_recorder<T>(
    span: &tracing::Span,
    act: impl FnOnce(&FlightRecorder, SpanRef) -> T,
) -> Option<T> {
    span.with_subscriber(|(id, dispatch)| {
        if let Some(lookup) = dispatch.downcast_ref::<Lookup>() {
            return Some(act(&lookup.recorder, lookup.find(dispatch, id)?));
        }
        // Without a lookup, the span id is the address.
        Some(act(dispatch.downcast_ref::<FlightRecorder>()?, SpanRef::from_id(id)))
    })
    .flatten()
}

/// Like [`with_recorder`], but a span that the recorder filtered out gives its nearest recorded
/// ancestor. Without another layer, that is what `Span::current()` would have returned.
fn with_enclosing<T>(
    span: &tracing::Span,
    act: impl FnOnce(&FlightRecorder, SpanRef) -> T,
) -> Option<T> {
    span.with_subscriber(|(id, dispatch)| {
        if let Some(lookup) = dispatch.downcast_ref::<Lookup>() {
            return Some(act(&lookup.recorder, lookup.find_enclosing(dispatch, id)?));
        }
        Some(act(dispatch.downcast_ref::<FlightRecorder>()?, SpanRef::from_id(id)))
    })
    .flatten()
}

/// Returns the context of a span or of its nearest recorded ancestor, if a flight recorder has it.
pub fn context_of(span: &tracing::Span) -> Option<TraceContext> {
    let own = with_enclosing(span, |recorder, address| {
        let recording = &recorder.0.recording;
        // A tee holds no handle to an ancestor, whose block may be reused while it is read.
        recording.context_of(address).filter(|_| recording.span(address).is_some())
    })??;
    let adopted = span
        .with_subscriber(|(id, dispatch)| dispatch.downcast_ref::<Lookup>()?.adopt(dispatch, id));
    adopted.flatten().or(Some(own))
}

/// Whether a span is in a registry, so that an OpenTelemetry layer may record it too.
#[cfg(feature = "otel-context")]
pub(crate) fn is_in_registry(span: &tracing::Span) -> bool {
    let has_lookup = |dispatch: &tracing::Dispatch| dispatch.is::<Lookup>();
    span.with_subscriber(|(_, dispatch)| has_lookup(dispatch)) == Some(true)
}

/// Links `span` to `from`. Returns whether a flight recorder has the span.
pub fn link(span: &tracing::Span, from: TraceContext, kind: &str) -> bool {
    with_recorder(span, |recorder, address| {
        recorder.0.recording.link_on_this_thread(address, from, kind)
    })
    .is_some()
}

/// Moves the root span `span` into the trace of `from`, and links it to `from`. Its context must
/// not have been requested yet.
///
/// Returns `None` if no flight recorder has the span, and `Some(false)` if it is not a root span
/// and was only linked.
pub fn follow(span: &tracing::Span, from: TraceContext, kind: &str) -> Option<bool> {
    with_recorder(span, |recorder, address| {
        let recording = &recorder.0.recording;
        let joined = recording.join(address, from, false);
        recording.link_on_this_thread(address, from, kind);
        joined
    })
}

/// Makes the root span `span` the child of a remote span, as a server does with a `traceparent`
/// header. The precondition and result are as for [`follow`].
pub fn continue_from(span: &tracing::Span, parent: TraceContext) -> Option<bool> {
    with_recorder(span, |recorder, address| recorder.0.recording.join(address, parent, true))
}

//! Finds and repairs defects of the instrumentation, which an analysis would take for latency.
//!
//! | defect | sign | repair |
//! |---|---|---|
//! | invalid duration | a span ends before it starts, or lasts for years | it takes no time, or that of its children |
//! | idle poll | a receive span starts before its message was sent | it starts with the message |
//! | leaked context | many calls are scattered over the time after their parent ended | they leave the trace |
//! | flat hierarchy | siblings nest in time, three or more deep | each is a child of the one around it |
//! | open parent | spans long apart share one missing parent | none |
//! | parent cycle | a span is its own ancestor | it becomes a root span |
//! | duplicate root | childless roots of one name each enclose a server span of another trace | they are no requests |
//! | stream | a watch, an upgrade or a subscription far longer than the requests | it is no request |
//! | worker thread | the roots of other threads fill an idle span that they run during | they are its children |
//! | dropped spans, cancelled request | the flight recorder says so | none |
//! | long-lived root span | a task or a long idle span with many children of one name, and little else | none |
//! | cut-off stages | no read that went to the Raft thread has its `propose` | none |
//!
//! Repairs come before clock correction, which would take an idle poll for clock skew. Spans of Raft
//! stores follow a convention of their own, and are left alone.
//!
//! ```
//! # use raftlens_analysis::internal::prepare::defects;
//! # let mut traces = raftlens_model::TraceSet::default();
//! for defect in defects::repair(&mut traces) {
//!     println!("{}: {}", defect.kind.label(), defect.description);
//! }
//! ```

mod cut_off;
mod recorded;
mod roots;
mod signs;
pub(crate) mod workers;

use std::collections::BTreeMap;

use raftlens_formats::Threads;
use raftlens_model::internal::assemble::Assembly;
use raftlens_model::internal::view::SpanSet;
use raftlens_model::{Span, SpanId, TraceId, TraceSet};
use serde::{Serialize, Serializer};

pub use self::cut_off::cut_off_stages;

/// Most distinct defects that are counted.
const DEFECTS_MAX: usize = 1_000;

raftlens_model::enum_table! {
    /// A kind of instrumentation defect.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
    #[serde(rename_all = "snake_case")]
    #[non_exhaustive]
    pub enum DefectKind {
        /// A span ends before it starts, or one of its times is not set.
        InvalidDuration = ["invalid duration", "set both times of a span, and measure its duration with a monotonic clock"],
        /// A receive span includes the time in which there was no message.
        IdlePoll = ["idle poll", "start the span when the poll returns, or link it to the producer instead of making it a child"],
        /// The work of other requests is recorded under a span that had long ended.
        LeakedContext = ["leaked context", "close the scope in a finally block, and start pool threads and timers with an empty context"],
        /// Nested calls all name the same parent.
        FlatHierarchy = ["flat hierarchy", "make each span the current one while it runs, so that the next one becomes its child"],
        /// A parent span has not ended, and so has not been exported.
        OpenParent = ["open parent", "a span is exported when it ends: fetch the trace again later, or link the steps of a long job"],
        /// A root span without children encloses the request of another trace.
        DuplicateRoot = ["duplicate root", "start the server span first, or end the outer span before the next handler runs"],
        /// A watch or another call that stays open by design.
        Stream = ["stream", "record a span per message to see the latency of a stream"],
        /// The spans of worker threads do not name the span that waits for them.
        WorkerThread = ["worker thread", "pass the current span to each worker as its parent"],
        /// The flight recorder had no room for some spans, or no room or quota for some requests.
        DroppedSpans = ["dropped spans", "raise the recorder's `memory_bytes`, `max_blocks_per_trace` or `quota_per_second`, or filter out frequent spans"],
        /// A root span such as a connection holds many requests.
        LongLivedRoot = ["long-lived root span", "name the span of a request with `--request-span`, or in the recorder's `request_span`"],
        /// The future of a request was dropped before it completed.
        CancelledRequest = ["cancelled request", "look for a client that left, a timeout or a shutdown"],
        /// A span is its own ancestor.
        ParentCycle = ["parent cycle", "give each span an ID of its own, and set its parent when it starts"],
        /// The stages of reads on the Raft thread are not in their traces.
        CutOffStages = ["cut-off stages", "start the cluster with `raftlens_cluster::start`, or set `ClusterConfig::tracer` to `raftlens_cluster::tracer()`; an OpenTelemetry layer of your own must be that of tracing-opentelemetry 0.34"],
    }

    /// Every kind.
    pub const ALL;
    /// Returns the term used in reports.
    pub fn label = 0;
    /// Returns the usual fix.
    pub fn help = 1;
}

impl DefectKind {
    /// Whether such spans are sound, and only worth a note.
    pub fn is_benign(self) -> bool {
        use DefectKind::{CancelledRequest, DuplicateRoot, LongLivedRoot, Stream, WorkerThread};
        matches!(self, CancelledRequest | DuplicateRoot | LongLivedRoot | Stream | WorkerThread)
    }
}

/// One defect of one operation, in any number of traces.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Defect {
    /// The kind of defect.
    pub kind: DefectKind,
    /// The service and the operation, such as `mailer letters receive`.
    pub operation: String,
    /// Its largest occurrence and the repair, in one line.
    pub description: String,
    /// The number of occurrences.
    pub count: u64,
    /// The trace of the largest occurrence.
    #[serde(serialize_with = "hexadecimal")]
    pub example: TraceId,
    /// The time that this occurrence misstates, in nanoseconds.
    #[serde(skip)]
    size_ns: u64,
}

fn hexadecimal<S: Serializer>(id: &TraceId, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_str(id)
}

/// A change to one span.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Repair {
    /// Its start and end, in nanoseconds since the Unix epoch.
    Times(u64, u64),
    Parent(Option<SpanId>),
    Remove,
}

/// One occurrence of a defect. Spans are indices into the span set.
#[derive(Debug)]
pub(crate) struct DefectOccurrence {
    pub(crate) span: usize,
    pub(crate) defect: Defect,
    pub(crate) repairs: Vec<(usize, Repair)>,
}

/// The defects of an input, by kind and operation.
#[derive(Clone, Debug, Default)]
pub(crate) struct Defects(BTreeMap<(DefectKind, String), Defect>);

impl Defects {
    pub(crate) fn add(&mut self, defect: Defect) {
        let (key, has_space) =
            ((defect.kind, defect.operation.clone()), self.0.len() < DEFECTS_MAX);
        match self.0.get_mut(&key) {
            Some(known) if (defect.size_ns, defect.example) > (known.size_ns, known.example) => {
                *known = Defect { count: known.count + defect.count, ..defect };
            }
            Some(known) => known.count += defect.count,
            None if has_space => drop(self.0.insert(key, defect)),
            None => {}
        }
    }

    /// Returns the defects, the most frequent first.
    pub(crate) fn into_list(self) -> Vec<Defect> {
        let mut all: Vec<Defect> = self.0.into_values().collect();
        all.sort_by_key(|defect| std::cmp::Reverse(defect.count));
        all
    }
}

/// Returns the defects in each part of a window.
pub(crate) fn find<S: SpanSet + Sync>(
    parts: &[Assembly<'_, S>],
    threads: &Threads,
) -> Vec<Vec<DefectOccurrence>> {
    let mut found = threads.map(parts, signs::find);
    roots::find(parts, &mut found);
    recorded::find(parts, &mut found);
    found
}

/// Repairs whole traces, and returns their defects, the most frequent first.
pub fn repair(traces: &mut TraceSet) -> Vec<Defect> {
    let mut defects = Defects::default();
    workers::attach(traces, true, &mut defects);
    if let Some(defect) = cut_off_stages(traces) {
        defects.add(defect);
    }

    let mut repairs = Vec::new();
    for mut occurrence in
        find(&[Assembly::new(&*traces)], &Threads::default()).into_iter().flatten()
    {
        defects.add(occurrence.defect);
        repairs.append(&mut occurrence.repairs);
    }
    let mut is_removed = vec![false; traces.spans.len()];
    for (at, repair) in repairs {
        repair.apply(traces, at);
        is_removed[at] |= matches!(repair, Repair::Remove);
    }
    let mut is_removed = is_removed.into_iter();
    traces.spans.retain(|_| is_removed.next() != Some(true));
    defects.into_list()
}

impl Repair {
    /// Changes the span at an index; removing one is left to the caller, since that moves the others.
    pub(crate) fn apply(self, traces: &mut TraceSet, at: usize) {
        if let Some(span) = traces.spans.get_mut(at) {
            self.change(span);
        }
    }

    pub(crate) fn change(self, span: &mut Span) {
        match self {
            Repair::Times(start_ns, end_ns) => (span.start_ns, span.end_ns) = (start_ns, end_ns),
            Repair::Parent(parent) => span.parent_span_id = parent,
            Repair::Remove => {}
        }
    }
}

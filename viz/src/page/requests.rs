//! Makes a row of each trace with a request, with the time of its operations.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::Arc;

use foldhash::{HashMap, HashMapExt as _, HashSet};
use raftlens_analysis::internal::attribution::{NodeWork, RequestSteps, assemble};
use raftlens_model::internal::view::{Key, SpanView as _};
use raftlens_tracer::analysis::{Analysis, Basis, Class};
use raftlens_tracer::conventions::OWNER;
use raftlens_tracer::model::{ArcStr, Attribute, Span, TraceId, TraceSet, Value};

use super::operations::Operations;
use super::reasons::Reason;

/// Maximum number of attribute values per request, and of one key; they bound the memory of a live page.
const MAX_VALUES: usize = 200;
const MAX_VALUES_PER_KEY: usize = 16;
/// Prefixes of attributes that do not describe a request, such as code location and
/// instrumentation.
const IGNORED_PREFIXES: [&str; 6] =
    ["code.", "thread.", "telemetry.", "otel.", "busy_ns", "idle_ns"];

/// Traces that arrived together.
#[derive(Debug)]
pub(super) struct Batch {
    pub(super) traces: TraceSet,
    /// The span indices of each trace.
    pub(super) span_indices: HashMap<TraceId, Vec<u32>>,
    /// The work of nodes that its sequence diagrams draw.
    pub(super) work: Arc<NodeWork>,
    /// Their analysis, without its spans and totals.
    pub(super) analysis: Analysis,
}

/// One request: a trace, seen from the span that its client waited for.
#[derive(Clone, Debug)]
pub(super) struct Request {
    pub(super) trace_id: TraceId,
    /// The number of its batch.
    pub(super) batch: usize,
    /// Index of its root span in the batch.
    pub(super) root: usize,
    pub(super) start_ns: u64,
    pub(super) duration_ns: u64,
    /// The median of its read mode or operation, in nanoseconds.
    pub(super) p50_ns: Option<u64>,
    pub(super) operation: u32,
    pub(super) has_failed: bool,
    /// Whether it is a read or a write of a Raft store.
    pub(super) is_raft: bool,

    /// Whether it was taken from a log.
    pub(super) is_logged: bool,
    /// Whether `raftlens slow` calls it slow.
    pub(super) is_slow: bool,
    pub(super) spans: u32,
    /// Whether its spans are retained.
    pub(super) is_kept: bool,
    /// Why it took long, or failed.
    pub(super) reason: Option<Arc<Reason>>,
    /// The distinct attribute values of its spans and their processes.
    pub(super) values: Vec<(ArcStr, Value)>,
    pub(super) work: Vec<OperationTime>,
    /// Self time in nanoseconds by stack.
    pub(super) stacks: Vec<(u32, u64)>,
}

/// An operation's contribution to a request.
#[derive(Clone, Copy, Debug)]
pub(super) struct OperationTime {
    pub(super) operation: u32,
    /// On the critical path.
    pub(super) ns: u64,
}

impl Batch {
    pub(super) fn new(mut analysis: Analysis) -> Batch {
        let work = analysis.node_work();
        let mut traces = analysis.take_traces();
        analysis.shrink(&|_| true);

        // A logged node event is not an operation, but may explain a slow request.
        if analysis.logs().is_some() {
            traces.spans.retain(|span| !span.has(Key::LogEvent));
        }
        Batch { span_indices: span_indices(&traces), traces, work, analysis }
    }

    /// Returns spans whose statistics are those of the input: all, or its random sample.
    pub(super) fn representative(&self) -> Cow<'_, TraceSet> {
        self.analysis.representative(&self.traces)
    }

    /// Copies the spans of a trace, of those that it links to, and of an `other` one.
    pub(super) fn with_linked(&self, trace: TraceId, other: Option<TraceId>) -> TraceSet {
        let linked = self.spans_of(trace).flat_map(|span| &span.links).map(|link| link.trace_id);
        let mut seen = HashSet::default();
        let wanted = [trace].into_iter().chain(other).chain(linked).filter(|id| seen.insert(*id));

        // Copying all resources for each request would take quadratic time with many services.
        let mut copy = TraceSet::default();
        let mut numbers = HashMap::default();
        for span in wanted.flat_map(|id| self.spans_of(id)) {
            let resource = *numbers.entry(span.resource).or_insert_with(|| {
                copy.resources.push(
                    self.traces.resources.get(span.resource as usize).cloned().unwrap_or_default(),
                );
                copy.resources.len() as u32 - 1
            });
            copy.spans.push(Span { resource, ..span.clone() });
        }
        copy
    }

    /// Drops all other traces. Returns a map from the old to the new index of each retained span.
    pub(super) fn retain_traces(
        &mut self,
        wanted: impl Iterator<Item = TraceId>,
    ) -> HashMap<usize, usize> {
        let mut wanted: HashSet<TraceId> = wanted.collect();
        // Keep the traces that they link to as well.
        let links = self.traces.spans.iter().filter(|span| wanted.contains(&span.trace_id));
        let linked: Vec<TraceId> =
            links.flat_map(|span| span.links.iter().map(|to| to.trace_id)).collect();
        wanted.extend(linked);
        let mut traces = std::mem::take(&mut self.traces);
        let retained =
            traces.spans.iter().enumerate().filter(|(_, span)| wanted.contains(&span.trace_id));
        let indices = retained.enumerate().map(|(new, (old, _))| (old, new)).collect();
        traces.spans.retain(|span| wanted.contains(&span.trace_id));
        traces.spans.shrink_to_fit();
        self.span_indices = span_indices(&traces);
        self.traces = traces;
        self.analysis.shrink(&|request| wanted.contains(&request.trace_id));
        indices
    }

    pub(super) fn spans_of(&self, trace: TraceId) -> impl Iterator<Item = &Span> {
        let indices = self.span_indices.get(&trace).into_iter().flatten();
        indices.filter_map(|at| self.traces.spans.get(*at as usize))
    }
}

/// Returns the indices of the spans of each trace.
pub(super) fn span_indices(traces: &TraceSet) -> HashMap<TraceId, Vec<u32>> {
    let mut indices: HashMap<TraceId, Vec<u32>> = HashMap::new();
    for (at, span) in (0..).zip(&traces.spans) {
        indices.entry(span.trace_id).or_default().push(at);
    }
    indices
}

/// Returns the rows of a batch, by start time.
pub(super) fn find(batch: &Batch, number: usize, operations: &mut Operations) -> Vec<Request> {
    let traces = &batch.traces;
    let assembly = assemble(traces);
    let operation_ids = operations.intern_all(traces);

    let is_about_store = batch
        .analysis
        .report()
        .first_finding()
        .is_none_or(|first| first.is_on_store() || first.basis == Basis::OneTrace);
    let mut rows = Vec::new();
    for in_trace in batch.analysis.requests().chunk_by(|one, other| one.trace_id == other.trace_id)
    {
        // The row shows a slow request if there is one, and then prefers one that has wait states.
        // Normal rows are of the kind that the first finding is about, to compare with.
        let shown = in_trace.iter().max_by_key(|request| {
            let is_wrong = request.class >= Class::Slow;
            (
                is_wrong,
                request.waits().is_some() && (is_wrong || is_about_store),
                request.duration_ns,
            )
        });
        let Some(request) = shown else { continue };
        let Some(root) = assembly.find(request.trace_id, request.span_id) else { continue };

        let (span, is_raft) = (&traces.spans[root], request.waits().is_some());
        let indices = batch.span_indices.get(&span.trace_id).map_or(&[][..], Vec::as_slice);
        let operation = operation_ids.get(root).copied().unwrap_or_default();

        // Every view attributes time as the report does: by wait state, or else along the critical path.
        let (stacks, times): (_, Vec<(u32, u64)>) = match request.waits() {
            Some(waits) => {
                let states = waits.by_state().filter(|(_, ns)| *ns > 0);
                let times = states
                    .map(|(state, ns)| {
                        (
                            operations
                                .intern(&ArcStr::default(), &waits.facts.wait_label(state).into()),
                            ns,
                        )
                    })
                    .collect();
                (operations.frames.add_read(waits, operation), times)
            }
            None => {
                let steps = RequestSteps::new(&assembly, root);
                let times = Vec::from_iter(steps.iter().map(|(step, wait)| {
                    let own = operation_ids[step.span];
                    (wait.map_or(own, |wait| operations.intern_wait(own, wait)), step.duration_ns())
                }));
                (operations.frames.add_path(&assembly, &steps, &operation_ids), times)
            }
        };

        rows.push(Request {
            trace_id: span.trace_id,
            batch: number,
            root,
            start_ns: request.start_ns,
            duration_ns: request.duration_ns,
            p50_ns: request.p50_ns,
            operation,
            has_failed: request.class == Class::Failed,
            is_raft,

            is_logged: request.is_logged(),
            is_slow: request.is_slow(),
            spans: indices.len() as u32,
            is_kept: true,
            reason: super::reasons::reason(batch, request, span).map(Arc::new),
            values: values(traces, span, indices, is_raft),
            work: work(&times, indices, &operation_ids),
            stacks,
        });
    }
    rows.sort_by_key(|row| (row.start_ns, row.trace_id));
    rows
}

/// Adds up the `times` of each operation. One off the critical path has none, and can still be searched for.
fn work(times: &[(u32, u64)], indices: &[u32], operation_ids: &[u32]) -> Vec<OperationTime> {
    let called = indices.iter().map(|index| (operation_ids[*index as usize], 0));
    let mut sums: BTreeMap<u32, u64> = BTreeMap::new();
    for (operation, ns) in times.iter().copied().chain(called) {
        *sums.entry(operation).or_default() += ns;
    }
    sums.into_iter().map(|(operation, ns)| OperationTime { operation, ns }).collect()
}

/// Returns a request's distinct attribute values: those of its root span, of its processes, then of
/// its other spans. A key has several if they differ, as `service.version` does between services.
fn values<'a>(
    traces: &'a TraceSet,
    root: &'a Span,
    indices: &[u32],
    is_raft: bool,
) -> Vec<(ArcStr, Value)> {
    let spans = || indices.iter().filter_map(|index| traces.spans.get(*index as usize));
    let mut seen = HashSet::default();
    let processes = [root].into_iter().chain(spans()).filter(|span| seen.insert(span.resource));
    let processes = processes.filter_map(|span| traces.resources.get(span.resource as usize));
    let attributes = (root.attributes.iter())
        .chain(processes.flat_map(|process| &process.attributes))
        .chain(spans().flat_map(|span| &span.attributes));
    let mut by_key: HashMap<&'a str, Vec<&'a Value>> = HashMap::new();
    let is_new = |Attribute { key, value }: &&'a Attribute| {
        let is_simple = !matches!(value, Value::Bytes(_) | Value::Array(_) | Value::Map(_));
        // In a Raft request, `owner` is the type of a function.
        if !is_simple
            || is_raft && **key == *OWNER
            || IGNORED_PREFIXES.iter().any(|prefix| key.starts_with(prefix))
        {
            return false;
        }
        let known = by_key.entry(key).or_default();
        let is_new = known.len() < MAX_VALUES_PER_KEY && !known.contains(&value);
        known.extend(is_new.then_some(value));
        is_new
    };
    let distinct = attributes.filter(is_new).take(MAX_VALUES);
    distinct.map(|attribute| (attribute.key.clone(), attribute.value.clone())).collect()
}

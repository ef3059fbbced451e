//! Finds the requests in a set of spans and computes the time breakdown of each.

use std::sync::{Arc, OnceLock};

use foldhash::{HashMap, HashMapExt as _, HashSet};
use raftlens_tracer::assemble::Assembly;
use raftlens_tracer::conventions::OWNER;
use raftlens_tracer::explain::{CriticalPath, ReadVerdicts, attribute, critical_path};
use raftlens_tracer::explain::{is_store_work, is_write, reads_and_writes};
use raftlens_tracer::model::{ArcStr, Attribute, Resource, Span, Status, TraceId, TraceSet, Value};
use raftlens_tracer::sequence::Background;

use super::operations::Operations;
use super::reasons::Reason;

/// Maximum number of attribute values per request, and of one key; they bound the memory of a live page.
const MAX_VALUES: usize = 200;
const MAX_VALUES_PER_KEY: usize = 16;
/// Prefixes of attributes that do not describe a request, such as code location and
/// instrumentation.
const IGNORED_PREFIXES: [&str; 6] =
    ["code.", "thread.", "telemetry.", "otel.", "busy_ns", "idle_ns"];
/// Maximum number of processes remembered as stores.
const MAX_STORES: usize = 100;

/// Traces that arrived together.
#[derive(Debug)]
pub(super) struct Batch {
    pub(super) traces: TraceSet,
    /// The span indices of each trace.
    pub(super) span_indices: HashMap<TraceId, Vec<u32>>,
    /// The context of its sequence diagrams, collected when the first is drawn.
    pub(super) background: OnceLock<Background>,
    /// The verdicts on its slow Raft requests.
    pub(super) verdicts: ReadVerdicts,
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
    pub(super) operation: u32,
    pub(super) has_failed: bool,
    /// Whether it is a read or a write of a Raft store.
    pub(super) is_raft: bool,
    /// Whether it is a traced write of a Raft store.
    pub(super) is_write: bool,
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
    pub(super) calls: u32,
}

impl Batch {
    pub(super) fn new(traces: TraceSet) -> Batch {
        let mut indices: HashMap<TraceId, Vec<u32>> = HashMap::new();
        for (at, span) in (0..).zip(&traces.spans) {
            indices.entry(span.trace_id).or_default().push(at);
        }
        let (background, verdicts) = Default::default();
        Batch { traces, span_indices: indices, background, verdicts }
    }

    pub(super) fn background(&self) -> &Background {
        self.background.get_or_init(|| Background::new(&Assembly::new(&self.traces)))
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
        *self = Batch::new(traces);
        indices
    }

    pub(super) fn spans_of(&self, trace: TraceId) -> impl Iterator<Item = &Span> {
        let indices = self.span_indices.get(&trace).into_iter().flatten();
        indices.filter_map(|at| self.traces.spans.get(*at as usize))
    }
}

/// Returns the requests of a batch, by start time. `stores` are the processes known to be Raft stores.
pub(super) fn find(
    batch: &Batch,
    number: usize,
    operations: &mut Operations,
    stores: &mut Vec<Resource>,
) -> Vec<Request> {
    let traces = &batch.traces;
    let assembly = Assembly::new(traces);
    let operation_ids = operations.intern_all(traces);
    operations.count(&assembly, &operation_ids);
    let mut roots = Vec::from_iter(roots(&assembly, stores));
    // Stacks are numbered in this order, and one input must give one page.
    roots.sort_unstable();
    let mut found: Vec<Request> = Vec::with_capacity(roots.len());
    for (trace_id, (root, is_raft)) in roots {
        let Some(span) = traces.spans.get(root) else { continue };
        let indices = batch.span_indices.get(&trace_id).map_or(&[][..], Vec::as_slice);
        let operation = operation_ids.get(root).copied().unwrap_or_default();
        let path = critical_path(&assembly, root);
        let read = is_raft.then(|| attribute(&assembly, root)).flatten();
        let stacks = match &read {
            Some(read) => operations.frames.add_read(read, operation),
            None => operations.frames.add_path(&assembly, &path, &operation_ids),
        };
        found.push(Request {
            trace_id,
            batch: number,
            root,
            start_ns: span.start_ns,
            duration_ns: span.duration_ns(),
            operation,
            has_failed: matches!(span.status, Status::Error(_))
                || read.as_ref().is_some_and(|read| read.facts.error.is_some()),
            is_raft: false,
            is_write: is_write(span),
            is_logged: read.is_some_and(|read| read.facts.logged.is_some()),
            is_slow: false,
            spans: indices.len() as u32,
            is_kept: true,
            reason: None,
            values: values(traces, span, indices, is_raft),
            work: work(&path, indices, &operation_ids, operations),
            stacks,
        });
    }
    found.sort_unstable_by_key(|request| (request.start_ns, request.trace_id));
    found
}

/// Drops the logged requests that `raftlens slow` counts as part of another, such as the apply of one
/// write on each member.
pub(super) fn drop_sub_requests(requests: &mut Vec<Request>, verdicts: &ReadVerdicts) {
    let counted: HashSet<TraceId> = verdicts.traces().collect();
    requests.retain(|request| !request.is_logged || counted.contains(&request.trace_id));
}

/// Picks each trace's root: its longest Raft read or write, since a client waited for that, or else
/// its longest parentless span. Also returns whether it is a read or write.
///
/// A store's threads also work for many requests at once. Such work is not a request, because it
/// returns no response.
fn roots(assembly: &Assembly<'_>, known: &mut Vec<Resource>) -> HashMap<TraceId, (usize, bool)> {
    let TraceSet { resources, spans } = assembly.traces();
    let mut roots: HashMap<TraceId, (bool, u64, usize)> = HashMap::new();
    let served = reads_and_writes(assembly);
    let resource = |at: &usize| spans.get(*at).map(|span| span.resource);
    let mut stores: HashSet<u32> = served.iter().filter_map(resource).collect();
    for (number, resource) in (0..).zip(resources) {
        if known.contains(resource) {
            stores.insert(number);
        } else if stores.contains(&number) && known.len() < MAX_STORES {
            known.push(resource.clone());
        }
    }
    let is_request = |at: &usize| {
        let is_in_store = resource(at).is_some_and(|resource| stores.contains(&resource));
        let is_event = spans.get(*at).is_some_and(|span| span.attribute("log.event").is_some());
        !(is_event
            || is_in_store && is_store_work(assembly, *at) && assembly.follows(*at).is_empty())
    };
    let others = assembly.tops().iter().copied().filter(is_request).map(|top| (top, false));
    for (root, is_raft) in served.into_iter().map(|root| (root, true)).chain(others) {
        let Some(span) = spans.get(root) else { continue };
        let candidate = (is_raft, span.duration_ns(), root);
        let known = roots.entry(span.trace_id).or_insert(candidate);
        if (candidate.0, candidate.1) > (known.0, known.1) {
            *known = candidate;
        }
    }
    roots.into_iter().map(|(trace, (is_raft, _, root))| (trace, (root, is_raft))).collect()
}

/// Returns each operation's critical-path time and call count.
fn work(
    path: &CriticalPath,
    indices: &[u32],
    operation_ids: &[u32],
    operations: &mut Operations,
) -> Vec<OperationTime> {
    let mut work: Vec<OperationTime> = Vec::new();
    let mut at: HashMap<u32, usize> = HashMap::new();
    let mut add = |span: usize, ns: u64, calls: u32| {
        let operation = operation_ids.get(span).copied().unwrap_or_default();
        let index = *at.entry(operation).or_insert_with(|| {
            work.push(OperationTime { operation, ns: 0, calls: 0 });
            work.len() - 1
        });
        if let Some(entry) = work.get_mut(index) {
            entry.ns += ns;
            entry.calls += calls;
        }
    };
    for step in &path.steps {
        add(step.span, step.duration_ns(), 0);
    }
    for index in indices {
        add(*index as usize, 0, 1);
    }
    for entry in &work {
        if let Some(operation) = operations.list.get_mut(entry.operation as usize) {
            operation.path_ns += entry.ns;
        }
    }
    work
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

//! Finds the requests in a set of spans and computes the time breakdown of each.

use std::sync::Arc;

use foldhash::{HashMap, HashMapExt as _, HashSet};
use raftlens_tracer::assemble::Assembly;
use raftlens_tracer::explain::{critical_path, is_store_work, reads};
use raftlens_tracer::model::{ArcStr, Attribute, Resource, Span, Status, TraceId, TraceSet, Value};

use super::operations::Operations;
use super::reasons::Reason;

/// Maximum number of filterable attributes per request.
const MAX_VALUES: usize = 48;
/// Maximum number of a request's spans that are scanned for attributes.
const MAX_SCANNED_SPANS: usize = 200;
/// Maximum number of processes remembered as stores.
const MAX_STORES: usize = 100;

/// Traces that arrived together.
#[derive(Debug)]
pub(super) struct Batch {
    pub(super) traces: TraceSet,
    /// The span indices of each trace.
    pub(super) places: HashMap<TraceId, Vec<u32>>,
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
    pub(super) took_ns: u64,
    pub(super) operation: u32,
    pub(super) has_failed: bool,
    /// Whether it is a read of a store, or a write taken from a log.
    pub(super) is_read: bool,
    /// Whether `raftlens slow` calls it slow.
    pub(super) is_slow: bool,
    pub(super) spans: u32,
    /// Whether its spans are retained.
    pub(super) is_kept: bool,
    /// Why it took long, or failed.
    pub(super) reason: Option<Arc<Reason>>,
    pub(super) values: Vec<(ArcStr, Value)>,
    pub(super) work: Vec<Work>,
}

/// An operation's contribution to a request.
#[derive(Clone, Copy, Debug)]
pub(super) struct Work {
    pub(super) operation: u32,
    /// On the critical path.
    pub(super) ns: u64,
    pub(super) calls: u32,
}

impl Batch {
    pub(super) fn new(traces: TraceSet) -> Batch {
        let mut places: HashMap<TraceId, Vec<u32>> = HashMap::new();
        for (at, span) in (0..).zip(&traces.spans) {
            places.entry(span.trace_id).or_default().push(at);
        }
        Batch { traces, places }
    }

    /// Drops all other traces. Returns a map from the old to the new index of each retained span.
    pub(super) fn keep(&mut self, wanted: impl Iterator<Item = TraceId>) -> HashMap<usize, usize> {
        let mut wanted: HashSet<TraceId> = wanted.collect();
        // Keep the traces that they link to as well.
        let links = self.traces.spans.iter().filter(|span| wanted.contains(&span.trace_id));
        let linked: Vec<TraceId> =
            links.flat_map(|span| span.links.iter().map(|to| to.trace_id)).collect();
        wanted.extend(linked);
        let mut traces = std::mem::take(&mut self.traces);
        let stays = traces.spans.iter().enumerate().filter(|(_, it)| wanted.contains(&it.trace_id));
        let places = stays.enumerate().map(|(new, (old, _))| (old, new)).collect();
        traces.spans.retain(|span| wanted.contains(&span.trace_id));
        traces.spans.shrink_to_fit();
        *self = Batch::new(traces);
        places
    }

    pub(super) fn spans_of(&self, trace: TraceId) -> impl Iterator<Item = &Span> {
        let places = self.places.get(&trace).into_iter().flatten();
        places.filter_map(|at| self.traces.spans.get(*at as usize))
    }
}

/// Returns the requests of a batch, by start time. `stores` are the processes known to serve reads.
pub(super) fn find(
    batch: &Batch,
    number: usize,
    operations: &mut Operations,
    stores: &mut Vec<Resource>,
) -> Vec<Request> {
    let traces = &batch.traces;
    let assembly = Assembly::new(traces);
    let numbers = operations.number(traces);
    operations.count(&assembly, &numbers);
    let roots = roots(&assembly, stores);
    let mut found: Vec<Request> = Vec::with_capacity(roots.len());
    for (trace_id, root) in roots {
        let Some(span) = traces.spans.get(root) else { continue };
        let places = batch.places.get(&trace_id).map_or(&[][..], Vec::as_slice);
        found.push(Request {
            trace_id,
            batch: number,
            root,
            start_ns: span.start_ns,
            took_ns: span.duration_ns(),
            operation: numbers.get(root).copied().unwrap_or_default(),
            has_failed: matches!(span.status, Status::Error(_)),
            is_read: false,
            is_slow: false,
            spans: places.len() as u32,
            is_kept: true,
            reason: None,
            values: values(traces, span, places),
            work: work(&assembly, root, places, &numbers, operations),
        });
    }
    found.sort_unstable_by_key(|request| (request.start_ns, request.trace_id));
    found
}

/// Picks each trace's root: its longest read, since a client waited for that, or else its longest
/// parentless span.
///
/// Where there are reads, a store's threads also do work on behalf of many at once. Such work is
/// not a request, because it returns no response.
fn roots(assembly: &Assembly<'_>, known: &mut Vec<Resource>) -> HashMap<TraceId, usize> {
    let TraceSet { resources, spans } = assembly.traces();
    let mut roots: HashMap<TraceId, (bool, u64, usize)> = HashMap::new();
    let reads = reads(assembly);
    let resource = |at: &usize| spans.get(*at).map(|span| span.resource);
    let mut stores: HashSet<u32> = reads.iter().filter_map(resource).collect();
    for (number, resource) in (0..).zip(resources) {
        if known.contains(resource) {
            stores.insert(number);
        } else if stores.contains(&number) && known.len() < MAX_STORES {
            known.push(resource.clone());
        }
    }
    let is_request = |at: &usize| {
        let is_in_store = resource(at).is_some_and(|resource| stores.contains(&resource));
        !(is_in_store && is_store_work(assembly, *at) && assembly.follows(*at).is_empty())
    };
    let others = assembly.tops().iter().copied().filter(is_request).map(|top| (top, false));
    for (root, is_read) in reads.into_iter().map(|read| (read, true)).chain(others) {
        let Some(span) = spans.get(root) else { continue };
        let candidate = (is_read, span.duration_ns(), root);
        let known = roots.entry(span.trace_id).or_insert(candidate);
        if (candidate.0, candidate.1) > (known.0, known.1) {
            *known = candidate;
        }
    }
    roots.into_iter().map(|(trace, (_, _, root))| (trace, root)).collect()
}

/// Returns each operation's critical-path time and call count.
fn work(
    assembly: &Assembly<'_>,
    root: usize,
    places: &[u32],
    numbers: &[u32],
    operations: &mut Operations,
) -> Vec<Work> {
    let mut work: Vec<Work> = Vec::new();
    let mut at: HashMap<u32, usize> = HashMap::new();
    let mut add = |span: usize, ns: u64, calls: u32| {
        let operation = numbers.get(span).copied().unwrap_or_default();
        let place = *at.entry(operation).or_insert_with(|| {
            work.push(Work { operation, ns: 0, calls: 0 });
            work.len() - 1
        });
        if let Some(it) = work.get_mut(place) {
            it.ns += ns;
            it.calls += calls;
        }
    };
    for step in critical_path(assembly, root).steps {
        add(step.span, step.duration_ns(), 0);
    }
    for place in places {
        add(*place as usize, 0, 1);
    }
    for it in &work {
        if let Some(operation) = operations.known.get_mut(it.operation as usize) {
            operation.path_ns += it.ns;
        }
    }
    work
}

/// Returns a request's attributes: its own, its process's, then those of its descendants.
fn values(traces: &TraceSet, root: &Span, places: &[u32]) -> Vec<(ArcStr, Value)> {
    let mut found: Vec<(ArcStr, Value)> = Vec::new();
    let mut add = |attributes: &[Attribute]| {
        for Attribute { key, value } in attributes {
            let is_simple = !matches!(value, Value::Bytes(_) | Value::Array(_) | Value::Map(_));
            if found.len() < MAX_VALUES && is_simple && !found.iter().any(|(known, _)| known == key)
            {
                found.push((key.clone(), value.clone()));
            }
        }
    };
    add(&root.attributes);
    if let Some(resource) = traces.resources.get(root.resource as usize) {
        add(&resource.attributes);
    }
    for span in
        places.iter().take(MAX_SCANNED_SPANS).filter_map(|index| traces.spans.get(*index as usize))
    {
        add(&span.attributes);
    }
    found
}

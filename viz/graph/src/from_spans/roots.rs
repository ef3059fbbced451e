//! Root operations: groups traces into one chart per root span operation.

use std::cmp::Reverse;
use std::collections::HashSet;

use foldhash::{HashMap, HashMapExt as _};
use raftlens_model::internal::operation_names::{OperationName, shape};
use raftlens_model::internal::routes::{RequestCount, shared_routes};
use raftlens_model::internal::view::SpanView as _;
use raftlens_model::{Span, TraceId, TraceSet};

/// All requests with the same root operation and service.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct RootOperation {
    /// The service; empty if it is not stated.
    pub service: String,
    /// The operation of the root span, with variable parts replaced by `*`.
    pub name: String,
    /// Its traces.
    pub traces: HashSet<TraceId>,
    /// Total duration, in nanoseconds.
    pub total_ns: u128,
    /// Total number of spans.
    pub spans: usize,
}

impl RootOperation {}

/// Returns the root operations of `traces`, by descending total time.
///
/// A trace's root is its first span without a parent, or else its first span.
pub fn root_operations(traces: &TraceSet) -> Vec<RootOperation> {
    let mut sum = RootOperationSum::default();
    sum.add(traces);
    sum.finish()
}

/// The root operations of the chunks so far.
#[derive(Default)]
pub struct RootOperationSum {
    /// Indices into `found`, by service and by name without IDs.
    indices: HashMap<(String, String), usize>,
    found: Vec<(OperationName, RootOperation)>,
}

impl RootOperationSum {
    /// Adds complete traces.
    pub fn add(&mut self, traces: &TraceSet) {
        let key = |span: &Span| (span.parent_span_id.is_some(), span.start_ns, span.span_id);
        let mut roots: HashMap<TraceId, (&Span, usize)> = HashMap::new();

        // The spans of a trace mostly stand together, and then need one lookup.
        for spans in traces.spans.chunk_by(|one, next| one.trace_id == next.trace_id) {
            let (known, count) = roots.entry(spans[0].trace_id).or_insert((&spans[0], 0));
            *count += spans.len();
            for span in spans {
                if key(span) < key(known) {
                    *known = span;
                }
            }
        }

        let mut roots: Vec<(&Span, usize)> = roots.into_values().collect();
        roots.sort_by_key(|(span, _)| (span.start_ns, span.trace_id));

        let RootOperationSum { indices, found } = self;
        for (span, spans) in roots {
            let resource = traces.resources.get(span.resource as usize);
            let service = resource.and_then(|resource| resource.service_name()).unwrap_or("");
            let own_name = span.operation();
            let shape = shape(&own_name).unwrap_or_else(|| own_name.to_string());
            let index = *indices.entry((service.to_owned(), shape)).or_insert_with(|| {
                let operation = RootOperation {
                    service: service.to_owned(),
                    name: String::new(),
                    traces: HashSet::new(),
                    total_ns: 0,
                    spans: 0,
                };
                found.push((OperationName::new(own_name.clone()), operation));
                found.len() - 1
            });
            let (name, operation) = &mut found[index];
            name.add(&own_name);
            operation.traces.insert(span.trace_id);
            operation.total_ns += u128::from(span.duration_ns());
            operation.spans += spans;
        }
    }

    /// Returns them by descending total time.
    pub fn finish(self) -> Vec<RootOperation> {
        let mut found: Vec<RootOperation> = self
            .found
            .into_iter()
            .map(|(name, operation)| RootOperation { name: name.as_str().to_string(), ..operation })
            .collect();
        merge_routes(&mut found);
        found.sort_by_key(|operation| Reverse(operation.total_ns));
        found
    }
}

/// Makes one operation of the rare ones that share a route.
fn merge_routes(operations: &mut Vec<RootOperation>) {
    let counts = operations.iter().map(|RootOperation { service, name, traces, .. }| {
        RequestCount { service, name, requests: traces.len() as u64 }
    });

    for (route, members) in shared_routes(&Vec::from_iter(counts)) {
        for at in &members[1..] {
            let traces = std::mem::take(&mut operations[*at].traces);
            let RootOperation { total_ns, spans, .. } = operations[*at];

            let first = &mut operations[members[0]];
            first.traces.extend(traces);
            first.total_ns += total_ns;
            first.spans += spans;
        }
        operations[members[0]].name = route;
    }
    operations.retain(|operation| !operation.traces.is_empty());
}

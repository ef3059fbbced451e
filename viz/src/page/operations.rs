//! Operations (a span name within a service) and the call counts between them.

use foldhash::{HashMap, HashMapExt as _};
use raftlens_tracer::assemble::Assembly;
use raftlens_tracer::model::{ArcStr, Span, SpanKind, Status, TraceSet};
use raftlens_tracer::view::SpanView as _;

use super::stacks::Frames;

/// Maximum number of operations; any further ones are merged into one.
const MAX_OPERATIONS: usize = 4_000;
const OTHERS: &str = "(other operations)";

#[derive(Clone, Debug, Default)]
pub(super) struct Operation {
    pub(super) service: ArcStr,
    pub(super) name: ArcStr,
    pub(super) calls: u64,
    /// Its time on critical paths.
    pub(super) path_ns: u64,
    /// Total duration of all calls, including callees.
    pub(super) total_ns: u64,
    /// When it was first called.
    pub(super) first_ns: Option<u64>,
}

/// The kind of edge between two operations.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(super) enum EdgeType {
    Call,
    /// Through a queue, a callback, a batch or a message.
    HandOff,
}

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Count {
    pub(super) total: u64,
    pub(super) failed: u64,
    /// Total duration of the callee.
    pub(super) total_ns: u64,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Operations {
    pub(super) list: Vec<Operation>,
    ids: HashMap<(ArcStr, ArcStr), u32>,
    pub(super) calls: HashMap<(u32, u32, EdgeType), Count>,
    pub(super) frames: Frames,
}

impl Operations {
    /// The operation of each span.
    pub(super) fn intern_all(&mut self, traces: &TraceSet) -> Vec<u32> {
        let no_service = ArcStr::default();
        let service = |at: usize| {
            let name = traces.resources.get(at).and_then(|resource| resource.service_name());
            name.map_or_else(|| no_service.clone(), ArcStr::from)
        };
        let services: Vec<ArcStr> = (0..traces.resources.len()).map(service).collect();
        // Most spans of a batch belong to a few operations, so cache them by pointer to avoid
        // string lookups.
        let mut cache: HashMap<(u32, *const u8), u32> = HashMap::new();
        let mut number = |span: &Span| {
            // A name that is only a method is replaced by the call's target.
            if span.kind == SpanKind::Client {
                let service = services.get(span.resource as usize).unwrap_or(&no_service);
                return self.intern(service, &span.operation());
            }
            let key = (span.resource, span.name.as_ptr());
            *cache.entry(key).or_insert_with(|| {
                let service = services.get(span.resource as usize).unwrap_or(&no_service);
                self.intern(service, &span.name)
            })
        };
        traces.spans.iter().map(&mut number).collect()
    }

    fn intern(&mut self, service: &ArcStr, name: &ArcStr) -> u32 {
        if let Some(known) = self.ids.get(&(service.clone(), name.clone())) {
            return *known;
        }
        let (service, name) = match self.list.len() {
            0..MAX_OPERATIONS => (service.clone(), name.clone()),
            MAX_OPERATIONS => (ArcStr::default(), OTHERS.into()),
            _ => return MAX_OPERATIONS as u32,
        };
        let number = self.list.len() as u32;
        self.ids.insert((service.clone(), name.clone()), number);
        self.list.push(Operation { service, name, ..Operation::default() });
        number
    }

    /// Counts calls and hand-offs between operations.
    pub(super) fn count(&mut self, assembly: &Assembly<'_>, ids: &[u32]) {
        self.update_counts(assembly, ids, |count, amount| *count = count.saturating_add(amount));
    }

    /// Subtracts the counts previously added for the same traces.
    pub(super) fn subtract(&mut self, assembly: &Assembly<'_>, ids: &[u32]) {
        self.update_counts(assembly, ids, |count, amount| *count = count.saturating_sub(amount));
    }

    fn update_counts(
        &mut self,
        assembly: &Assembly<'_>,
        ids: &[u32],
        change: impl Fn(&mut u64, u64),
    ) {
        let operation_of = |span: usize| ids.get(span).copied().unwrap_or_default();
        for (at, span) in assembly.traces().spans.iter().enumerate() {
            if let Some(operation) = self.list.get_mut(operation_of(at) as usize) {
                change(&mut operation.calls, 1);
                change(&mut operation.total_ns, span.duration_ns());
                let first_ns = operation.first_ns.unwrap_or(span.start_ns);
                operation.first_ns = Some(first_ns.min(span.start_ns));
            }
            let caller = assembly.parent(at).map(|parent| (parent, EdgeType::Call));
            let followed = assembly.follows(at).iter().map(|link| (link.from, EdgeType::HandOff));
            for (from, edge_type) in caller.into_iter().chain(followed) {
                let count = self
                    .calls
                    .entry((operation_of(from), operation_of(at), edge_type))
                    .or_default();
                change(&mut count.total, 1);
                change(&mut count.failed, u64::from(matches!(span.status, Status::Error(_))));
                change(&mut count.total_ns, span.duration_ns());
            }
        }
    }
}

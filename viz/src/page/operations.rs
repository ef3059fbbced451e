//! Numbers the operations: span names within a service, and the wait states of Raft requests.

use foldhash::{HashMap, HashMapExt as _};
use raftlens_model::internal::view::SpanView as _;
use raftlens_tracer::model::{ArcStr, Span, TraceSet};

use super::stacks::Frames;

/// Maximum number of operations; any further ones are merged into one.
const MAX_OPERATIONS: usize = 4_000;
const OTHERS: &str = "(other operations)";

#[derive(Clone, Debug, Default)]
pub(super) struct Operation {
    pub(super) service: ArcStr,
    pub(super) name: ArcStr,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Operations {
    pub(super) list: Vec<Operation>,
    ids: HashMap<(ArcStr, ArcStr), u32>,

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
            let operation = span.operation();
            if !ArcStr::ptr_eq(&operation, &span.name) {
                let service = services.get(span.resource as usize).unwrap_or(&no_service);
                return self.intern(service, &operation);
            }
            let key = (span.resource, span.name.as_ptr());
            *cache.entry(key).or_insert_with(|| {
                let service = services.get(span.resource as usize).unwrap_or(&no_service);
                self.intern(service, &span.name)
            })
        };
        traces.spans.iter().map(&mut number).collect()
    }

    /// Returns the number of the wait before an operation.
    pub(super) fn intern_wait(&mut self, operation: u32, wait: &str) -> u32 {
        let Operation { service, name } = self.list[operation as usize].clone();
        self.intern(&service, &format!("{name}, {wait}").into())
    }

    pub(super) fn intern(&mut self, service: &ArcStr, name: &ArcStr) -> u32 {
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
        self.list.push(Operation { service, name });
        number
    }
}

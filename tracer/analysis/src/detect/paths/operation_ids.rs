//! Assigns ids to operations in order of appearance. An operation is a span name within a service;
//! names that differ only in embedded ids are the same operation.

use std::collections::HashMap;

use foldhash::fast::RandomState;
use raftlens_model::ArcStr;
use raftlens_model::internal::assemble::Assembly;
use raftlens_model::internal::operation::operation_of;
use raftlens_model::internal::operation_names::{OperationName, shape};
use raftlens_model::internal::view::{SpanSet, SpanView};

use crate::results::tables::Operation;

/// Maximum number of distinct operations. Further ones share one overflow entry.
const MAX_OPERATIONS: usize = 2_000;
/// The name of the overflow entry.
const OTHERS: &str = "(other operations)";

/// A service and the id of one of its operations.
type ServiceOperations = (ArcStr, usize);

/// Maps operations to their indices in the operation list.
#[derive(Debug, Default)]
pub(super) struct OperationIds {
    /// For each span name, the services that use it and their operation ids.
    ids: HashMap<ArcStr, Vec<ServiceOperations>, RandomState>,
    /// The same, keyed by the template of names that contain ids.
    shapes: HashMap<ArcStr, Vec<ServiceOperations>, RandomState>,
    pub(super) names: HashMap<usize, OperationName, RandomState>,
}

impl OperationIds {
    /// Returns the id of a span's operation, appending the operation to `operations` if it is new.
    pub(super) fn id<S: SpanSet>(
        &mut self,
        operations: &mut Vec<Operation>,
        assembly: &Assembly<'_, S>,
        at: usize,
    ) -> usize {
        let traces = assembly.traces();
        let Some(span) = traces.view(at) else { return 0 };
        let resource = traces.resources().get(span.resource() as usize);
        let service = resource.and_then(|resource| resource.service_name()).unwrap_or("");
        let known = |ids: &HashMap<ArcStr, Vec<ServiceOperations>, RandomState>, name: &str| {
            let ids = ids.get(name)?;
            ids.iter().find(|(of, _)| &**of == service).map(|(_, id)| *id)
        };
        let name = operation_of(assembly, at);
        if let Some(id) = known(&self.ids, &name) {
            return id;
        }
        // Names that differ only in embedded ids are the same operation.
        let shape: Option<ArcStr> = shape(&name).map(Into::into);
        if let Some(id) = shape.as_ref().and_then(|shape| known(&self.shapes, shape)) {
            if let (Some(names), Some(operation)) =
                (self.names.get_mut(&id), operations.get_mut(id))
                && names.add(&name)
            {
                operation.name = names.as_str().clone();
            }
            return id;
        }
        let (service, name): (ArcStr, ArcStr) = match operations.len() {
            0..MAX_OPERATIONS => (service.into(), name),
            MAX_OPERATIONS => ("".into(), OTHERS.into()),
            _ => return MAX_OPERATIONS,
        };
        let id = operations.len();
        self.ids.entry(name.clone()).or_default().push((service.clone(), id));
        if let Some(shape) = shape.filter(|_| id < MAX_OPERATIONS) {
            self.shapes.entry(shape).or_default().push((service.clone(), id));
            self.names.insert(id, OperationName::new(name.clone()));
        }
        operations.push(Operation { service, name, ..Operation::default() });
        id
    }
}

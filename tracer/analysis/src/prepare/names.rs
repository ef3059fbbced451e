//! The names of the service and the operation of a span, as reports give them.

use raftlens_model::internal::assemble::Assembly;
use raftlens_model::internal::view::{SpanSet, SpanView as _};

use crate::results::finding::Component;

pub(crate) use raftlens_model::internal::operation::operation_of;

/// Returns the service name of a resource; empty if it has none.
pub fn service_of<S: SpanSet>(spans: &S, resource: u32) -> &str {
    spans
        .resources()
        .get(resource as usize)
        .and_then(|resource| resource.service_name())
        .unwrap_or("")
}

/// Returns the service and the operation of a span, such as `payment POST bank`.
pub fn label_of<S: SpanSet>(assembly: &Assembly<'_, S>, span: usize) -> String {
    component_of(assembly, span).to_string()
}

pub fn component_of<S: SpanSet>(assembly: &Assembly<'_, S>, span: usize) -> Component {
    let spans = assembly.traces();
    Component {
        service: spans.view(span).map_or("", |view| service_of(spans, view.resource())).to_owned(),
        operation: operation_of(assembly, span).to_string(),
        ..Component::default()
    }
}

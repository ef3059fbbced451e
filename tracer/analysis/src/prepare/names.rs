//! The names of the service and the operation of a span, as reports give them.

use raftlens_model::assemble::Assembly;
use raftlens_model::client_names::is_method;
use raftlens_model::view::{SpanSet, SpanView as _};
use raftlens_model::{ArcStr, SpanKind};

use crate::results::finding::Component;

/// Returns the service name of a resource; empty if it has none.
pub(crate) fn service_of<S: SpanSet>(spans: &S, resource: u32) -> &str {
    spans
        .resources()
        .get(resource as usize)
        .and_then(|resource| resource.service_name())
        .unwrap_or("")
}

/// Returns the operation name of a span. A client span named only after its method takes the name
/// of the server span.
pub(crate) fn operation_of<S: SpanSet>(assembly: &Assembly<'_, S>, span: usize) -> ArcStr {
    let spans = assembly.traces();
    let Some(view) = spans.view(span) else { return ArcStr::new() };
    let name = view.operation();
    if view.kind() != SpanKind::Client || !is_method(&name) {
        return name;
    }
    let mut children = assembly.children(span).iter().filter_map(|child| spans.view(*child));
    children
        .find(|child| child.kind() == SpanKind::Server)
        .map_or(name, |child| child.name().clone())
}

/// Returns the service and the operation of a span, such as `payment POST bank`.
pub(crate) fn label_of<S: SpanSet>(assembly: &Assembly<'_, S>, span: usize) -> String {
    component_of(assembly, span).to_string()
}

pub(crate) fn component_of<S: SpanSet>(assembly: &Assembly<'_, S>, span: usize) -> Component {
    let spans = assembly.traces();
    Component {
        service: spans.view(span).map_or("", |view| service_of(spans, view.resource())).to_owned(),
        operation: operation_of(assembly, span).to_string(),
        ..Component::default()
    }
}

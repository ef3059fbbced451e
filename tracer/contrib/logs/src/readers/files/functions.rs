//! Maps logged waits to functions of the documented read path, for its charts.

use raftlens_formats::internal::format::text;
use raftlens_model::conventions::{FUNCTION, is_of_log};
use raftlens_model::internal::store_step::StoreStep;
use raftlens_model::{Span, TraceSet};

/// Returns one span for each logged step that corresponds to a function of the documented read
/// path. The set is empty if there are no such steps.
pub fn as_functions(traces: &TraceSet) -> TraceSet {
    let is_logged = |span: &&Span| {
        traces.resources.get(span.resource as usize).is_some_and(is_of_log)
            && span.attribute("wait.state").is_some()
    };
    let function = |span: &Span| {
        let function = StoreStep::of(&span.name)?.function()?;
        let name = function.rsplit("::").next().unwrap_or(function);
        Some(Span {
            name: name.into(),
            parent_span_id: None,
            attributes: vec![text(FUNCTION, function)],
            ..span.clone()
        })
    };
    let spans = traces.spans.iter().filter(is_logged).filter_map(function).collect();
    TraceSet { resources: traces.resources.clone(), spans }
}

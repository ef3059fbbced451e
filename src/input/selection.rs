//! The message for `--service`, `--trace-id` or `--slow` if they select no trace.

use std::collections::HashSet;

use raftlens_tracer::model::{TraceId, TraceSet};
use raftlens_views::internal::selection::Selection;

/// Explains why the filters matched no trace.
pub(crate) fn why_empty(selection: &Selection, traces: &TraceSet) -> String {
    let known: HashSet<TraceId> = traces.spans.iter().map(|span| span.trace_id).collect();
    if let Some(id) = selection.trace_ids.iter().find(|id| !known.contains(id)) {
        return format!("trace {id} not found");
    }
    let names: HashSet<&str> =
        traces.resources.iter().filter_map(|resource| resource.service_name()).collect();
    let mut names: Vec<&str> = names.into_iter().collect();
    names.sort();
    match selection.services.is_empty() {
        true if traces.spans.is_empty() => "the input has no requests".to_owned(),
        true => "no request was slow; --slow=TIME sets a lower threshold".to_owned(),
        false => format!("no trace matches; services in the input: {}", names.join(", ")),
    }
}

//! Puts the fault of a read or write into the name of its caller's root span, which viewers show as
//! the title of the trace.

use raftlens_model::{Span, TraceSet};

use super::{is_drawn, read};
use crate::analysis::Analysis;
use crate::analysis::one_trace::MAIN_REQUEST_DIVISOR;
use crate::prepare::stored;
use crate::show::viewer::enclosed::{SCOPE, enclose};

/// Renames the root spans of callers, and embeds their originals.
pub(super) fn rename_callers(view: &mut TraceSet, analysis: &Analysis) {
    for at in 0..view.spans.len() {
        let span = &view.spans[at];
        let Some(title) = title(span, analysis) else { continue };

        // A span that the clock correction moved has its original already.
        let original =
            if is_drawn(span) { Vec::new() } else { enclose(view, &[span], span.end_ns) };

        let span = &mut view.spans[at];
        span.name = title.into();
        span.scope_name = SCOPE.into();
        span.events.extend(original);
        span.attributes.retain(|attribute| !attribute.key.starts_with(stored::PREFIX));
    }
}

fn title(root: &Span, analysis: &Analysis) -> Option<String> {
    if root.parent_span_id.is_some() || analysis.store_request(root).is_some() {
        return None;
    }
    let requests = analysis.requests_in(root.trace_id).iter();
    let in_store = requests.filter(|request| request.waits().is_some());
    let worst = in_store.max_by_key(|request| (request.class, request.duration_ns))?;
    if worst.duration_ns < root.duration_ns() / MAIN_REQUEST_DIVISOR {
        return None;
    }

    Some(format!("{}: {}", root.name, read::fault(worst)?))
}

//! The view of a request as a waterfall: the rows that fit a picture, and its largest steps.

use raftlens_analysis::internal::attribution::Facts;
use raftlens_analysis::internal::prepare::{label_of, service_of};
use raftlens_analysis::{Analysis, Request};
use raftlens_model::TraceId;
use raftlens_model::internal::assemble::Assembly;
use raftlens_model::internal::duration::write_duration;
use raftlens_model::internal::view::SpanView as _;

use super::rows::span_tree;
use super::{RequestView, TreeOptions, with_shapes, wording};
use crate::jaeger_export::JaegerExport;
use crate::one_request::reasons::{MainRequest, RequestReasons, main_request, request_reasons};
use crate::one_request::rows::TimeTable;

/// The number of rows that are listed and marked. More colours would not be told apart.
const MARKED_ROWS: usize = 3;
/// The number of lanes that fit a screen below the title and the rows.
const MAX_LANES: usize = 23;

#[doc(hidden)]
impl RequestView {
    /// Returns the waterfall of the main request of a trace.
    pub fn waterfall(
        analysis: &Analysis,
        assembly: &Assembly<'_>,
        trace: TraceId,
    ) -> Option<RequestView> {
        match main_request(analysis, assembly, trace)? {
            MainRequest::Root(root) => {
                Some(of_request(assembly, &request_reasons(analysis, assembly, root), None))
            }
            MainRequest::InStore(request) => of_store_request(analysis, assembly, request),
        }
    }

    /// Whether the main request of a trace runs in one service, and so has no messages to draw.
    pub fn is_in_one_service(analysis: &Analysis, assembly: &Assembly<'_>, trace: TraceId) -> bool {
        let Some(MainRequest::Root(root)) = main_request(analysis, assembly, trace) else {
            return false;
        };

        let traces = assembly.traces();
        let service = service_of(traces, traces.spans[root].resource);
        let mut spans = traces.spans.iter().filter(|span| span.trace_id == trace);
        spans.all(|span| service_of(traces, span.resource) == service)
    }
}

/// `error` is that of a failed Raft read or write, whose spans may have no status.
fn of_request(
    assembly: &Assembly<'_>,
    reasons: &RequestReasons<'_>,
    error: Option<String>,
) -> RequestView {
    let root = &assembly.traces().spans[reasons.time.path.root];
    let outcome = if root.has_failed() || error.is_some() { "failed after" } else { "took" };
    let request = format!(
        "{} {outcome} {}",
        label_of(assembly, reasons.time.path.root),
        write_duration(reasons.time.path.duration_ns())
    );

    let mut view = fitting_view(assembly, &reasons.time);
    view.title = reasons.own.first().map_or(request.clone(), |first| first.sentence.clone());

    // The failure comes before the largest row, and is marked on the lane of the request.
    if error.is_some() {
        if !reasons.own.is_empty() {
            view.title = format!("{request}: {}", view.title);
        }
        for bar in view.rows.iter_mut().take(1).flat_map(|lane| &mut lane.bars) {
            bar.has_failed = true;
        }
    }
    view.subtitle = vec![request, wording::trace(root.trace_id)];

    let subtitle = &mut view.subtitle;
    subtitle.extend(error.or_else(|| reasons.failure.clone()));
    subtitle.extend(reasons.own.first().and_then(|first| first.inferred.clone()));
    view
}

/// Draws a Raft read or write as its waits, as the text and Jaeger show it.
fn of_store_request(
    analysis: &Analysis,
    assembly: &Assembly<'_>,
    request: &Request,
) -> Option<RequestView> {
    // The spans of a logged request are its waits already.
    let export =
        JaegerExport::from_retained(&analysis.spans_around(request.trace_id), analysis).traces;
    let export = Assembly::new(&export);
    let waits = if request.is_logged() { assembly } else { &export };

    let root = waits.find(request.trace_id, request.span_id)?;
    let error = request.waits().and_then(|waits| describe_error(&waits.facts));
    let mut view = of_request(waits, &request_reasons(analysis, waits, root), error);
    if let Some(explanation) = request.explanation() {
        view.subtitle.push(format!("cause: {}", explanation.headline));
    }
    Some(view)
}

/// If a Raft read or write failed, returns its `error.type` and its message.
fn describe_error(facts: &Facts) -> Option<String> {
    let (name, message) = (facts.error_name()?, facts.error.as_deref()?);
    if name == message || message.is_empty() {
        return Some(format!("error: {name}"));
    }
    Some(format!("error: {name} ({message})"))
}

/// Returns the largest view that fits a picture, with its collapsed rows.
fn fitting_view(assembly: &Assembly<'_>, time: &TimeTable) -> RequestView {
    let duration_ns = time.path.duration_ns();
    let mut options = TreeOptions { duration_ns, max_rows: MAX_LANES, is_verbose: false };

    loop {
        let rows = span_tree(assembly, &time.path, options, None);
        if rows.len() <= MAX_LANES || options.max_rows <= MAX_LANES / 2 {
            let largest = time.rows.iter().take(MARKED_ROWS).cloned().collect();
            return with_shapes(assembly, &time.path, rows, largest);
        }
        options.max_rows -= (rows.len() - MAX_LANES).div_ceil(2).min(options.max_rows - 1);
    }
}

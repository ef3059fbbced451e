//! The view of one request: its span tree on a time axis, with its critical path and its largest steps.
//!
//! The tree of `raftlens explain` and the waterfall both render it. The spans of a Raft read or write are
//! its waits, as the Jaeger export has them.

mod nodes;
mod rows;
mod select;

use std::collections::HashMap;
use std::ops::Range;

use foldhash::fast::RandomState;
use raftlens_model::TraceId;
use raftlens_model::internal::assemble::Assembly;
use raftlens_model::internal::duration::write_duration;
use raftlens_model::internal::view::SpanView as _;

use super::jaeger_export::JaegerExport;
use super::sequence::wording;
use crate::analysis::spans::{MainRequest, RequestReasons, TimeRow, TimeTable};
use crate::analysis::{Analysis, Request};
use crate::attribution::critical_path::{CriticalPath, Step, StepKind};
use crate::attribution::raft::facts::Facts;
use crate::prepare::names::{label_of, service_of};
use rows::span_tree;

/// The number of rows that are listed and marked. More colours would not be told apart.
const MARKED_ROWS: usize = 3;
/// The number of lanes that fit a screen below the title and the rows.
const MAX_LANES: usize = 23;

/// One request, as every output with a time axis for its spans shows it.
#[derive(Clone, Debug)]
pub struct RequestView {
    /// The largest row in one sentence.
    pub title: String,
    /// The request, its trace, and what else is known about it.
    pub subtitle: Vec<String>,
    /// The time axis, in nanoseconds since the Unix epoch.
    pub time_ns: Range<u64>,
    /// The largest rows of its critical-path breakdown.
    pub largest: Vec<TimeRow>,
    pub rows: Vec<ViewRow>,
}

/// What a tree shows.
#[derive(Clone, Copy, Debug)]
pub struct TreeOptions {
    /// The length of the request, in nanoseconds.
    pub duration_ns: u64,
    /// The number of rows, without those for collapsed siblings.
    pub max_rows: usize,
    /// Whether short spans and wrappers get rows too.
    pub is_verbose: bool,
}

/// The spans of one operation under one row, or collapsed spans.
#[derive(Clone, Debug, Default)]
pub struct ViewRow {
    /// For each level below the root, whether the row or its ancestor is the last one there.
    pub is_last: Vec<bool>,
    /// The operation, after its service if that is not the parent's; or what is collapsed.
    pub name: String,
    /// The number of calls, wrappers and failures, and whether the parent is inferred.
    pub suffix: String,
    pub is_collapsed: bool,
    /// The outermost spans that it stands for, as indices into the span set.
    spans: Vec<usize>,
    /// Its other spans: wrappers, or hidden descendants.
    hidden: Vec<usize>,
    /// The sum of the durations of `spans`, in nanoseconds.
    pub total_ns: u64,
    /// The self time and the critical-path time of all its spans, in nanoseconds.
    pub self_ns: u64,
    pub critical_ns: u64,
    /// One for each of its spans.
    pub bars: Vec<Bar>,
    /// Its parts of the critical path, in order of time.
    pub marks: Vec<PathMark>,
}

/// One span.
#[derive(Clone, Debug)]
pub struct Bar {
    /// In nanoseconds since the Unix epoch.
    pub time_ns: Range<u64>,
    pub has_failed: bool,
    pub has_inferred_parent: bool,
}

/// One step of the critical path.
#[derive(Clone, Debug)]
pub struct PathMark {
    /// In nanoseconds since the Unix epoch.
    pub time_ns: Range<u64>,
    /// Its index in [`RequestView::largest`], if it is part of one.
    pub rank: Option<usize>,
    /// Whether it lies before its span, where nothing was recorded.
    pub is_wait: bool,
}

impl RequestView {
    /// Returns the view of the main request of a trace.
    pub fn new(
        analysis: &Analysis,
        assembly: &Assembly<'_>,
        trace: TraceId,
    ) -> Option<RequestView> {
        match analysis.main_request(assembly, trace)? {
            MainRequest::Root(root) => {
                Some(of_request(assembly, &analysis.reasons(assembly, root), None))
            }
            MainRequest::InStore(request) => of_store_request(analysis, assembly, request),
        }
    }

    /// Returns the view of the request with a critical path, without titles or largest steps.
    pub fn of_path(
        assembly: &Assembly<'_>,
        path: &CriticalPath,
        options: TreeOptions,
    ) -> RequestView {
        with_shapes(assembly, path, span_tree(assembly, path, options), Vec::new())
    }

    /// Whether the main request of a trace runs in one service, and so has no messages to draw.
    pub fn is_in_one_service(analysis: &Analysis, assembly: &Assembly<'_>, trace: TraceId) -> bool {
        let Some(MainRequest::Root(root)) = analysis.main_request(assembly, trace) else {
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
    let mut view = of_request(waits, &analysis.reasons(waits, root), error);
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
        let rows = span_tree(assembly, &time.path, options);
        if rows.len() <= MAX_LANES || options.max_rows <= MAX_LANES / 2 {
            let largest = time.rows.iter().take(MARKED_ROWS).cloned().collect();
            return with_shapes(assembly, &time.path, rows, largest);
        }
        options.max_rows -= (rows.len() - MAX_LANES).div_ceil(2).min(options.max_rows - 1);
    }
}

/// Gives rows their bars and their parts of the critical path. The view has no titles.
fn with_shapes(
    assembly: &Assembly<'_>,
    path: &CriticalPath,
    mut rows: Vec<ViewRow>,
    largest: Vec<TimeRow>,
) -> RequestView {
    let spans = &assembly.traces().spans;
    let mut lane_of: HashMap<usize, usize, RandomState> = HashMap::default();
    for (lane, row) in rows.iter_mut().enumerate() {
        // Hidden descendants may outlive the outermost spans of their row.
        for &at in row.spans.iter().chain(&row.hidden) {
            lane_of.insert(at, lane);
            row.bars.push(Bar {
                time_ns: spans[at].time_ns(),
                has_failed: spans[at].has_failed(),
                has_inferred_parent: !row.is_collapsed && assembly.has_inferred_parent(at),
            });
        }
    }

    // A negligible span, or one of another trace, has no lane. Its nearest ancestor or the root stands in.
    for step in &path.steps {
        let lane = nearest_lane(assembly, &mut lane_of, step.span);
        if let Some(row) = rows.get_mut(lane) {
            row.marks.push(mark(step, &largest));
        }
    }

    let start_ns = spans.get(path.root).map_or(0, |root| root.start_ns);
    let time_ns = start_ns..start_ns.saturating_add(path.duration_ns());
    RequestView { title: String::new(), subtitle: Vec::new(), time_ns, largest, rows }
}

/// Returns the lane of a span or of its nearest ancestor, and remembers it for the spans on the way.
fn nearest_lane(
    assembly: &Assembly<'_>,
    lane_of: &mut HashMap<usize, usize, RandomState>,
    span: usize,
) -> usize {
    let ancestors = std::iter::successors(Some(span), |at| assembly.parent(*at));
    let unknown: Vec<usize> = ancestors.take_while(|at| !lane_of.contains_key(at)).collect();

    let known = unknown.last().map_or(Some(span), |top| assembly.parent(*top));
    let lane = known.and_then(|at| lane_of.get(&at).copied()).unwrap_or(0);
    lane_of.extend(unknown.into_iter().map(|at| (at, lane)));
    lane
}

fn mark(step: &Step, rows: &[TimeRow]) -> PathMark {
    let is_wait = step.doing != StepKind::Running;
    let rank = rows
        .iter()
        .position(|row| row.is_wait() == is_wait && row.spans.binary_search(&step.span).is_ok());

    PathMark { time_ns: step.from_ns..step.to_ns, rank, is_wait }
}

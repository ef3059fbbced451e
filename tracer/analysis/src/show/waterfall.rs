//! The content of a waterfall: the span tree of one request on a time axis, with its critical path and
//! its largest rows. `raftlens-viz` draws it.

use std::collections::HashMap;
use std::ops::Range;

use foldhash::fast::RandomState;
use raftlens_model::TraceId;
use raftlens_model::internal::assemble::Assembly;
use raftlens_model::internal::duration::write_duration;
use raftlens_model::internal::view::SpanView as _;

use super::jaeger_export::JaegerExport;
use super::sequence::wording;
use super::span_tree::{TreeOptions, TreeRow, span_tree};
use crate::analysis::spans::{MainRequest, RequestReasons, TimeRow, TimeTable};
use crate::analysis::{Analysis, Request};
use crate::attribution::critical_path::{Step, StepKind};
use crate::attribution::raft::facts::Facts;
use crate::prepare::names::{label_of, service_of};

/// The number of rows that are listed and marked. More colours would not be told apart.
const MARKED_ROWS: usize = 3;
/// The number of lanes that fit a screen below the title and the rows.
const MAX_LANES: usize = 23;

/// A waterfall of one request.
#[derive(Clone, Debug)]
pub struct Waterfall {
    /// The largest row in one sentence.
    pub title: String,
    /// The request, its trace, and what else is known about it.
    pub subtitle: Vec<String>,
    /// The time axis, in nanoseconds since the Unix epoch.
    pub time_ns: Range<u64>,
    /// The largest rows of its critical-path breakdown.
    pub rows: Vec<TimeRow>,
    pub lanes: Vec<WaterfallLane>,
}

/// One row of the span tree, with its shapes.
#[derive(Clone, Debug)]
pub struct WaterfallLane {
    pub row: TreeRow,
    pub bars: Vec<Bar>,
    /// Its parts of the critical path, in order of time.
    pub marks: Vec<WaterfallMark>,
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
pub struct WaterfallMark {
    /// In nanoseconds since the Unix epoch.
    pub time_ns: Range<u64>,
    /// Its index in [`Waterfall::rows`], if it is part of one.
    pub rank: Option<usize>,
    /// Whether it lies before its span, where nothing was recorded.
    pub is_wait: bool,
}

impl Waterfall {
    /// Returns the waterfall of the main request of a trace.
    pub fn new(analysis: &Analysis, assembly: &Assembly<'_>, trace: TraceId) -> Option<Waterfall> {
        match analysis.main_request(assembly, trace)? {
            MainRequest::Root(root) => {
                Some(of_request(assembly, &analysis.reasons(assembly, root), None))
            }
            MainRequest::InStore(request) => of_store_request(analysis, assembly, request),
        }
    }

    /// Whether the main request of a trace runs in one service, and so has no messages to draw.
    pub fn suits(analysis: &Analysis, assembly: &Assembly<'_>, trace: TraceId) -> bool {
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
) -> Waterfall {
    let root = &assembly.traces().spans[reasons.time.path.root];
    let outcome = if root.has_failed() || error.is_some() { "failed after" } else { "took" };
    let request = format!(
        "{} {outcome} {}",
        label_of(assembly, reasons.time.path.root),
        write_duration(reasons.time.path.duration_ns())
    );

    let mut waterfall = without_titles(assembly, &reasons.time);
    waterfall.title = reasons.own.first().map_or(request.clone(), |first| first.sentence.clone());

    // The failure comes before the largest row, and is marked on the lane of the request.
    if error.is_some() {
        if !reasons.own.is_empty() {
            waterfall.title = format!("{request}: {}", waterfall.title);
        }
        for bar in waterfall.lanes.iter_mut().take(1).flat_map(|lane| &mut lane.bars) {
            bar.has_failed = true;
        }
    }
    waterfall.subtitle = vec![request, wording::trace(root.trace_id)];

    let subtitle = &mut waterfall.subtitle;
    subtitle.extend(error.or_else(|| reasons.failure.clone()));
    subtitle.extend(reasons.own.first().and_then(|first| first.inferred.clone()));
    waterfall
}

/// Draws a Raft read or write as its waits, as the text and Jaeger show it.
fn of_store_request(
    analysis: &Analysis,
    assembly: &Assembly<'_>,
    request: &Request,
) -> Option<Waterfall> {
    // The spans of a logged request are its waits already.
    let view =
        JaegerExport::from_retained(&analysis.spans_around(request.trace_id), analysis).traces;
    let view = Assembly::new(&view);
    let waits = if request.is_logged() { assembly } else { &view };

    let root = waits.find(request.trace_id, request.span_id)?;
    let error = request.waits().and_then(|waits| describe_error(&waits.facts));
    let mut waterfall = of_request(waits, &analysis.reasons(waits, root), error);
    if let Some(explanation) = request.explanation() {
        waterfall.subtitle.push(format!("cause: {}", explanation.headline));
    }
    Some(waterfall)
}

/// If a Raft read or write failed, returns its `error.type` and its message.
fn describe_error(facts: &Facts) -> Option<String> {
    let (name, message) = (facts.error_name()?, facts.error.as_deref()?);
    if name == message || message.is_empty() {
        return Some(format!("error: {name}"));
    }
    Some(format!("error: {name} ({message})"))
}

fn without_titles(assembly: &Assembly<'_>, time: &TimeTable) -> Waterfall {
    let (spans, duration_ns) = (&assembly.traces().spans, time.path.duration_ns());
    let rows: Vec<TimeRow> = time.rows.iter().take(MARKED_ROWS).cloned().collect();

    let mut lanes = Vec::new();
    let mut lane_of: HashMap<usize, usize, RandomState> = HashMap::default();
    for row in fitting_tree(assembly, time) {
        lane_of.extend(row.spans.iter().chain(&row.hidden).map(|span| (*span, lanes.len())));

        // Hidden descendants may outlive the outermost spans of their row.
        let bars = row.spans.iter().chain(&row.hidden).map(|at| Bar {
            time_ns: spans[*at].time_ns(),
            has_failed: spans[*at].has_failed(),
            has_inferred_parent: !row.is_collapsed && assembly.has_inferred_parent(*at),
        });
        lanes.push(WaterfallLane { bars: bars.collect(), row, marks: Vec::new() });
    }

    // A negligible span, or one of another trace, has no lane. Its nearest ancestor or the root stands in.
    for step in &time.path.steps {
        let lane = nearest_lane(assembly, &mut lane_of, step.span);
        if let Some(lane) = lanes.get_mut(lane) {
            lane.marks.push(mark(step, &rows));
        }
    }

    let start_ns = spans[time.path.root].start_ns;
    let time_ns = start_ns..start_ns.saturating_add(duration_ns);
    Waterfall { title: String::new(), subtitle: Vec::new(), time_ns, rows, lanes }
}

/// Returns the largest tree that fits, with its collapsed rows.
fn fitting_tree(assembly: &Assembly<'_>, time: &TimeTable) -> Vec<TreeRow> {
    let duration_ns = time.path.duration_ns();
    let mut options = TreeOptions { duration_ns, max_rows: MAX_LANES, is_verbose: false };

    loop {
        let tree = span_tree(assembly, &time.path, options);
        if tree.len() <= MAX_LANES || options.max_rows <= MAX_LANES / 2 {
            return tree;
        }
        options.max_rows -= (tree.len() - MAX_LANES).div_ceil(2).min(options.max_rows - 1);
    }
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

fn mark(step: &Step, rows: &[TimeRow]) -> WaterfallMark {
    let is_wait = step.doing != StepKind::Running;
    let rank = rows
        .iter()
        .position(|row| row.is_wait() == is_wait && row.spans.binary_search(&step.span).is_ok());

    WaterfallMark { time_ns: step.from_ns..step.to_ns, rank, is_wait }
}

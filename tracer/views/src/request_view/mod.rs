//! The view of one request: its span tree on a time axis, and the lifelines on which its rows ran.
//!
//! The tree of `raftlens explain`, the waterfall and the sequence diagram render it. The spans of a Raft
//! read or write are its waits, as the Jaeger export has them. A view shows a verdict or a finding, and
//! decides none itself.
//!
//! | part | built by |
//! |---|---|
//! | the rows | `nodes.rs` merges the spans, `select.rs` chooses among them, and `rows.rs` collapses the rest |
//! | the largest steps | `waterfall.rs` |
//! | the lifelines of stores | `store/`; for a logged request, the extension for logs |
//! | the lifelines of services | `service/` |

mod elements;
pub(crate) mod extensions;
mod nodes;
mod rows;
mod select;
mod service;
mod store;
mod waterfall;
pub(crate) mod wording;

use std::collections::HashMap;
use std::ops::Range;

use foldhash::fast::RandomState;
use raftlens_analysis::Analysis;
use raftlens_analysis::internal::attribution::{CriticalPath, Step, StepKind, assemble};
use raftlens_model::TraceId;
use raftlens_model::internal::assemble::Assembly;
use raftlens_model::internal::view::SpanView as _;

use crate::one_request::reasons::{MainRequest, main_request};
use crate::one_request::results::TimeRow;
use rows::span_tree;

pub use elements::{
    Activation, ActivationKind, Emphasis, Label, Lifeline, Loop, Message, MessageKind,
};
pub(crate) use raftlens_analysis::internal::attribution::NodeWork;
pub(crate) use service::locate;

/// Maximum number of lifelines; more leave no room for labels on a screen.
pub const MAX_LIFELINES: usize = 7;
/// A wait gets a label if it is at least 1/N of its request.
pub const LABEL_DIVISOR: u64 = 12;
/// Maximum number of rows from which lifelines are drawn. Most rows share the lifeline of their parent, so
/// this is several times what a waterfall has.
const MAX_LIFELINE_ROWS: usize = 200;

/// One request, as every output shows it. All times are in nanoseconds since the Unix epoch.
#[derive(Clone, Debug, Default)]
pub struct RequestView {
    /// The finding or the largest step, in one sentence.
    pub title: String,
    /// Facts that identify the request, such as its operation and trace ID.
    pub subtitle: Vec<String>,
    /// The start and end of the request. Concurrent work and late acks may lie outside.
    pub time_ns: Range<u64>,
    /// Its span tree, from the top down.
    #[doc(hidden)]
    pub rows: Vec<ViewRow>,
    /// The largest rows of its critical-path breakdown.
    #[doc(hidden)]
    pub largest: Vec<TimeRow>,
    /// The stores or services, from left to right.
    pub lifelines: Vec<Lifeline>,
    /// The activity of each lifeline.
    pub activations: Vec<Activation>,
    /// The messages between the lifelines. Of two messages sent at one time, the cause comes first.
    pub messages: Vec<Message>,
    /// Repeated calls.
    pub loops: Vec<Loop>,
    /// Notes on inferred or omitted elements.
    pub notes: Vec<String>,
    /// The time of the cause as the title states it, in nanoseconds. Not all of it may be drawn.
    pub cause_ns: Option<u64>,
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
    /// Returns the view of a trace, with its lifelines. Without a trace, it shows the same as
    /// `raftlens explain`: usually the example of the first finding, or else the slowest request.
    ///
    /// Returns `None` unless the analysis retained that request and its spans.
    pub fn new(analysis: &Analysis, trace: Option<TraceId>) -> Option<RequestView> {
        let (assembly, work) = (assemble(analysis.traces()?), analysis.node_work());

        if let Some(trace) = trace {
            return RequestView::from_spans(
                analysis,
                &assembly,
                analysis.joined_trace(trace),
                &work,
            );
        }

        let traces = analysis.summaries(&assembly);
        let Some(chosen) = analysis.choose_trace(&traces) else {
            let finding =
                analysis.report().first_finding().filter(|first| first.basis.is_logged())?;
            return extensions::logs().draw_finding(analysis, finding);
        };

        let mut view = RequestView::from_spans(analysis, &assembly, chosen.id, &work)?;
        view.note_choice(chosen.why.describe(traces.len()));
        Some(view)
    }

    /// Says why its trace was chosen, if there was a choice.
    pub fn note_choice(&mut self, why: Option<String>) {
        self.notes.splice(..0, why.map(|why| format!("This is {why}.")));
    }

    /// Returns the view of a trace with its lifelines, given its spans and those that it links to.
    pub fn from_spans(
        analysis: &Analysis,
        assembly: &Assembly<'_>,
        trace: TraceId,
        work: &NodeWork,
    ) -> Option<RequestView> {
        match main_request(analysis, assembly, trace)? {
            MainRequest::InStore(request) if request.is_logged() => {
                extensions::logs().draw_request(analysis, assembly, request)
            }
            MainRequest::InStore(request) => store::draw(analysis, assembly, request, work),
            MainRequest::Root(root) => Some(service::draw(analysis, assembly, root)),
        }
    }

    /// Returns the rows of the request with a critical path, and nothing else.
    #[doc(hidden)]
    pub fn of_path(
        assembly: &Assembly<'_>,
        path: &CriticalPath,
        options: TreeOptions,
    ) -> RequestView {
        with_shapes(assembly, path, span_tree(assembly, path, options, None), Vec::new())
    }

    /// Returns the rows from which lifelines are drawn. The span `cause` has one.
    fn for_lifelines(
        assembly: &Assembly<'_>,
        path: &CriticalPath,
        cause: Option<usize>,
    ) -> RequestView {
        let duration_ns = path.duration_ns();
        let options = TreeOptions { duration_ns, max_rows: MAX_LIFELINE_ROWS, is_verbose: true };
        with_shapes(assembly, path, span_tree(assembly, path, options, cause), Vec::new())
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
    RequestView { time_ns, largest, rows, ..RequestView::default() }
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

//! Joins the root spans of a profile into one run.
//!
//! A profiler records a span's parent only within one thread or task, so each phase of a program and each
//! job of a worker is read as a trace of its own. [`join`] infers the rest from the times:
//!
//! | root span | becomes |
//! |---|---|
//! | on a worker thread, in a span of the main thread that waits for it | a child of that span |
//! | on a worker thread, in any other span of the main thread | a hand-off from that span, which gets none of its time |
//! | any other | a child of the new root [`RUN`] |
//!
//! Each gets a link of the kind [`INFERRED`] to that span, so that no output takes it for a recorded call.
//! Only the first row applies to the repeated requests of a server, and to the spans of an SDK.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::ops::Range;

use foldhash::fast::RandomState;

use crate::assemble::Assembly;
use crate::conventions::LINK_KIND;
use crate::operation_names::shape;
pub use crate::slices::{CATEGORY, TASK, THREAD, lane_of, may_be_poll, module_of};
use crate::view::recorded::BUSY;
use crate::view::{Key, SpanView};
use crate::{
    ArcStr, Attribute, Link, Resource, Span, SpanId, SpanKind, TraceId, TraceSet, Value, coverage,
};

/// The name of the root span of a run whose own spans have no common root.
pub const RUN: &str = "whole run";
/// The kind of the link from a span to its inferred parent or source.
pub const INFERRED: &str = "inferred";

/// The waiting span ends within 1/N of its duration after its last worker.
const END_DIVISOR: u64 = 10;
/// A thread is the main thread if at most 1/N of the time of the others lies outside its spans.
const OUTSIDE_DIVISOR: u128 = 10;
/// Maximum depth of the waiting span, which bounds the work per worker.
const MAX_DEPTH: usize = 64;
/// The number of root spans from which an operation is repeated: as many as the analysis compares.
const MIN_REQUESTS: usize = 8;
/// Beside the requests of a server, its own spans are at most 1/N of all.
const SERVER_DIVISOR: usize = 10;
/// The least idle time between two runs, in nanoseconds: longer than the usual timeouts within one.
const MIN_IDLE_NS: u64 = 60_000_000_000;
/// The same as a multiple of the time in which any span runs.
const IDLE_FACTOR: u64 = 10;

/// The root span of a worker, and the span that waits for it. Both are indices into the span set.
#[derive(Clone, Copy, Debug)]
pub struct Awaited {
    /// The root span of the worker.
    pub worker: usize,
    /// The span of the main thread.
    pub phase: usize,
}

/// Whether spans are the steps of a program's threads, without clients, servers or Raft stores.
pub fn has_only_threads(traces: &TraceSet) -> bool {
    let is_step = |span: &Span| {
        matches!(span.kind, SpanKind::Internal | SpanKind::Unspecified) && !span.has(Key::Store)
    };
    let has_lane = |span: &Span| span.attribute(THREAD).is_some() || is_slice(span);

    traces.spans.first().is_some_and(has_lane) && traces.spans.iter().all(is_step)
}

/// Whether a profiler wrote these spans. An SDK would have recorded their traces.
pub fn is_profile(traces: &TraceSet) -> bool {
    !traces.spans.is_empty() && traces.spans.iter().all(is_slice)
}

/// Whether a profiler wrote this span.
pub fn is_slice(span: &Span) -> bool {
    span.kind == SpanKind::Unspecified
        && span.scope_name.is_empty()
        && [THREAD, TASK, CATEGORY].iter().any(|key| span.attribute(key).is_some())
        && span.attribute(BUSY).is_none()
}

/// Whether only the times connect a span to its parent or source.
pub fn is_inferred<'a>(span: impl SpanView<'a>) -> bool {
    span.links().any(|link| link.kind == Some(INFERRED))
}

/// Returns the link that marks `source` as the inferred parent or source of a span.
pub fn inferred_link(source: (TraceId, SpanId)) -> Link {
    Link {
        trace_id: source.0,
        span_id: source.1,
        trace_state: ArcStr::new(),
        attributes: vec![Attribute { key: LINK_KIND.into(), value: Value::Str(INFERRED.into()) }],
        dropped_attributes: 0,
        flags: 0,
    }
}

/// Joins the root spans of a program as the [module](self) describes, and returns the awaited workers.
/// Any other spans stay as they are. Unless they are the whole input, only awaited workers are moved.
pub fn join(traces: &mut TraceSet, is_whole_input: bool) -> Vec<Awaited> {
    if !has_only_threads(traces) {
        return Vec::new();
    }
    let Some(plan) = Plan::new(traces) else { return Vec::new() };

    let mut moves: Vec<Move> = Vec::new();
    moves.extend(plan.awaited.iter().map(|one| Move::child(one.worker, one.phase)));

    // The run comes first, since the workers follow their phases into its trace.
    if plan.is_one_run && is_whole_input {
        let steps = add_run(traces, &plan.tops);
        moves.splice(0..0, steps);
        moves.extend(plan.unawaited);
    }

    if !moves.is_empty() {
        make_ids_unique(traces);
        apply(traces, &moves);
    }
    plan.awaited
}

/// A root span, and the span that it goes below.
struct Move {
    root: usize,
    source: usize,
    /// Whether `source` waits for it.
    is_child: bool,
}

impl Move {
    fn child(root: usize, source: usize) -> Move {
        Move { root, source, is_child: true }
    }
}

/// The place of each root span.
#[derive(Default)]
struct Plan {
    awaited: Vec<Awaited>,
    unawaited: Vec<Move>,
    /// The roots that are no workers, by start time.
    tops: Vec<usize>,
    is_one_run: bool,
}

impl Plan {
    /// Returns `None` if there is nothing to join.
    fn new(traces: &TraceSet) -> Option<Plan> {
        let spans = &traces.spans;
        spans.iter().filter(|span| span.parent_span_id.is_none()).nth(1)?;

        let (assembly, is_profile) = (Assembly::new(traces), is_profile(traces));
        let processes = roots_by_process(&assembly);
        let mut plan = Plan::default();
        for roots in &processes {
            plan.add_process(&assembly, roots, is_profile);
        }
        plan.tops.sort_by_key(|top| spans[*top].start_ns);

        plan.is_one_run = is_profile
            && !processes.iter().any(|roots| has_several_runs(spans, roots))
            && !is_mostly_idle(spans, &plan.tops)
            && !plan.is_server(&assembly);
        Some(plan)
    }

    /// Sorts the roots of one process into workers and others.
    fn add_process(&mut self, assembly: &Assembly<'_>, roots: &[usize], is_profile: bool) {
        let spans = &assembly.traces().spans;
        let Some(longest) = roots.iter().max_by_key(|root| spans[**root].duration_ns()) else {
            return;
        };
        let (main, others): (Vec<usize>, Vec<usize>) =
            roots.iter().partition(|root| lane_of(&spans[**root]) == lane_of(&spans[*longest]));

        let (mut phases, mut outside) = (BTreeMap::<usize, Vec<usize>>::new(), Vec::new());
        for root in &others {
            // The same operation on another thread is a peer. And the link of an SDK says who waits.
            let is_linked = !is_profile && has_links(assembly, *root);
            let top = enclosing(spans, &main, &spans[*root]);
            match top.filter(|top| spans[*top].name != spans[*root].name && !is_linked) {
                Some(top) => {
                    phases.entry(innermost(assembly, top, &spans[*root])).or_default().push(*root)
                }
                None => outside.push(*root),
            }
        }

        // Where all threads take jobs, as in a build, a long job encloses others by chance.
        if total_ns(spans, &outside) * OUTSIDE_DIVISOR > total_ns(spans, &others) {
            self.tops.extend(roots);
            return;
        }

        self.tops.extend(main.into_iter().chain(outside));
        for (phase, workers) in phases {
            let is_awaited = waits_for(assembly, phase, &workers);
            for worker in workers {
                if is_awaited {
                    self.awaited.push(Awaited { worker, phase });
                } else {
                    self.unawaited.push(Move { root: worker, source: phase, is_child: false });
                }
            }
        }
    }

    /// Whether the roots that nothing waits for are mostly the requests of a server: they take most of
    /// the time or, below an idle main function, have nearly all the spans.
    fn is_server(&self, assembly: &Assembly<'_>) -> bool {
        let spans = &assembly.traces().spans;
        let roots = || self.tops.iter().copied().chain(self.unawaited.iter().map(|one| one.root));

        let mut operations: HashMap<String, Vec<usize>> = HashMap::new();
        for root in roots() {
            let name = &spans[root].name;
            operations
                .entry(shape(name).unwrap_or_else(|| name.to_string()))
                .or_default()
                .push(root);
        }
        let requests: Vec<usize> = operations
            .into_values()
            .filter(|roots| are_requests(assembly, roots))
            .flatten()
            .collect();

        let in_requests: usize =
            requests.iter().map(|root| assembly.descendants(*root).len()).sum();
        covered_ns(spans, requests.into_iter()) > covered_ns(spans, roots()) / 2
            || (spans.len() - in_requests) * SERVER_DIVISOR <= spans.len()
    }
}

/// Whether the root spans of one operation look like requests.
fn are_requests(assembly: &Assembly<'_>, roots: &[usize]) -> bool {
    let spans = &assembly.traces().spans;
    let Some(first) = roots.first().map(|root| &spans[*root]) else { return false };

    // A step that each of many hosts takes once is not repeated.
    let resource = |span: &Span| assembly.traces().resources.get(span.resource as usize);
    let repeats = roots.iter().filter(|root| resource(&spans[**root]) == resource(first)).count();

    // A loop on one thread without any inner span is a phase.
    let is_loop = roots.iter().all(|root| {
        assembly.children(*root).is_empty() && lane_of(&spans[*root]) == lane_of(first)
    });

    // On the threads of tokio, a slice is only one poll of a request.
    let is_poll = may_be_poll(first)
        && first.text("thread.name").is_some_and(|name| name.starts_with("tokio-"));

    repeats >= MIN_REQUESTS && !is_loop && !is_poll
}

/// Returns the root spans of each process, by start time. Batches repeat their resources.
fn roots_by_process(assembly: &Assembly<'_>) -> Vec<Vec<usize>> {
    let TraceSet { resources, spans } = assembly.traces();
    let mut known: HashMap<String, usize> = HashMap::new();
    let mut process_of = Vec::with_capacity(resources.len());
    for resource in resources {
        let next = known.len();
        process_of.push(*known.entry(format!("{resource:?}")).or_insert(next));
    }

    let mut processes: BTreeMap<Option<usize>, Vec<usize>> = BTreeMap::new();
    for root in assembly.roots().filter(|root| spans[*root].parent_span_id.is_none()) {
        let process = process_of.get(spans[root].resource as usize).copied();
        processes.entry(process).or_default().push(root);
    }
    processes.into_values().collect()
}

/// Whether two roots of one name start at the same time on one thread, give or take half their length.
/// They are then from two recordings, whose clocks each start at zero.
fn has_several_runs(spans: &[Span], roots: &[usize]) -> bool {
    roots.windows(2).any(|pair| {
        let (one, other) = (&spans[pair[0]], &spans[pair[1]]);
        one.name == other.name
            && lane_of(one) == lane_of(other)
            && other.start_ns - one.start_ns < one.duration_ns() / 2
    })
}

/// Whether nothing runs for nearly all the time of some roots, as between the builds of several days.
fn is_mostly_idle(spans: &[Span], roots: &[usize]) -> bool {
    let start_ns = roots.iter().map(|root| spans[*root].start_ns).min().unwrap_or(0);
    let end_ns = roots.iter().map(|root| spans[*root].end_ns).max().unwrap_or(0);

    let busy_ns = covered_ns(spans, roots.iter().copied());
    let idle_ns = end_ns.saturating_sub(start_ns).saturating_sub(busy_ns);
    idle_ns > MIN_IDLE_NS.max(busy_ns.saturating_mul(IDLE_FACTOR))
}

fn has_links(assembly: &Assembly<'_>, root: usize) -> bool {
    let spans = &assembly.traces().spans;
    let is_linked =
        |at: &usize| !spans[*at].links.is_empty() || !assembly.followers(*at).is_empty();
    assembly.descendants(root).iter().any(is_linked)
}

/// Returns the one of `candidates`, which are sorted by start time, that encloses a worker.
fn enclosing(spans: &[Span], candidates: &[usize], worker: &Span) -> Option<usize> {
    let started = candidates.partition_point(|at| spans[*at].start_ns <= worker.start_ns);
    candidates[..started].last().copied().filter(|at| worker.end_ns <= spans[*at].end_ns)
}

/// Returns the innermost span from `top` down that encloses a worker.
fn innermost(assembly: &Assembly<'_>, top: usize, worker: &Span) -> usize {
    let spans = &assembly.traces().spans;

    // The main thread may take jobs too, and one job does not start another.
    let inner = |at: &usize| {
        let child = enclosing(spans, assembly.children(*at), worker);
        child.filter(|child| spans[*child].name != worker.name)
    };
    std::iter::successors(Some(top), inner).take(MAX_DEPTH).last().unwrap_or(top)
}

/// Whether workers cover half of a span where its children do not, and it ends soon after them.
fn waits_for(assembly: &Assembly<'_>, phase: usize, workers: &[usize]) -> bool {
    let (spans, children) = (&assembly.traces().spans, assembly.children(phase));
    let all = || children.iter().chain(workers).copied();

    let added_ns = covered_ns(spans, all()) - covered_ns(spans, children.iter().copied());
    let last_ns = all().map(|at| spans[at].end_ns).max().unwrap_or(0);

    let duration_ns = spans[phase].duration_ns();
    added_ns > duration_ns / 2
        && spans[phase].end_ns.saturating_sub(last_ns) <= duration_ns / END_DIVISOR
}

/// Returns the time in which any of some spans runs, in nanoseconds.
fn covered_ns(spans: &[Span], indices: impl Iterator<Item = usize>) -> u64 {
    let mut periods: Vec<Range<u64>> = indices.map(|at| spans[at].time_ns()).collect();
    periods.sort_unstable_by_key(|period| period.start);
    coverage::covered_ns(0..u64::MAX, periods)
}

fn total_ns(spans: &[Span], indices: &[usize]) -> u128 {
    indices.iter().map(|at| u128::from(spans[*at].duration_ns())).sum()
}

/// Adds the span [`RUN`] around several `tops`, and returns the moves that put them below it.
fn add_run(traces: &mut TraceSet, tops: &[usize]) -> Vec<Move> {
    let steps = || tops.iter().map(|top| &traces.spans[*top]);
    let Some(longest) = steps().max_by_key(|step| step.duration_ns()).filter(|_| tops.len() > 1)
    else {
        return Vec::new();
    };

    // It keeps a trace ID of the file, so that users can name it.
    let mut run = Span {
        trace_id: longest.trace_id,
        span_id: SpanId(!longest.span_id.0),
        name: RUN.into(),
        start_ns: steps().map(|step| step.start_ns).min().unwrap_or(0),
        end_ns: steps().map(|step| step.end_ns).max().unwrap_or(0),
        resource: longest.resource,
        ..Span::default()
    };

    // A run of several processes belongs to none of them.
    let resource = |span: &Span| traces.resources.get(span.resource as usize);
    if steps().any(|step| resource(step) != resource(longest)) {
        run.resource = traces.resources.len() as u32;
        traces.resources.push(Resource::default());
    }

    traces.spans.push(run);
    tops.iter().map(|top| Move::child(*top, traces.spans.len() - 1)).collect()
}

/// Mixes the trace ID into each span ID if two are equal. IDs only need to be unique within a trace.
fn make_ids_unique(traces: &mut TraceSet) {
    let mut ids = HashSet::<_, RandomState>::default();
    if traces.spans.iter().all(|span| ids.insert(span.span_id)) {
        return;
    }

    // The factor is that of Fibonacci hashing, 2^64 divided by the golden ratio.
    let mix = |id: &mut SpanId, trace: TraceId| {
        id.0 ^= (trace.0 as u64 ^ (trace.0 >> 64) as u64).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    };
    for span in &mut traces.spans {
        mix(&mut span.span_id, span.trace_id);
        span.parent_span_id.iter_mut().for_each(|parent| mix(parent, span.trace_id));
        span.links.iter_mut().for_each(|link| mix(&mut link.span_id, link.trace_id));
    }
}

/// Puts each root below its source, and its trace into that of the source.
fn apply(traces: &mut TraceSet, moves: &[Move]) {
    let mut new_traces = HashMap::<_, _, RandomState>::default();
    for one in moves {
        let Span { trace_id, span_id, .. } = traces.spans[one.source];
        let trace_id = new_traces.get(&trace_id).copied().unwrap_or(trace_id);

        let root = &mut traces.spans[one.root];
        new_traces.insert(root.trace_id, trace_id);
        root.parent_span_id = one.is_child.then_some(span_id);
        root.links.insert(0, inferred_link((trace_id, span_id)));
    }

    for span in &mut traces.spans {
        let targets = span.links.iter_mut().map(|link| &mut link.trace_id);
        for trace_id in targets.chain([&mut span.trace_id]) {
            *trace_id = new_traces.get(trace_id).copied().unwrap_or(*trace_id);
        }
    }
}

//! Joins the root spans of a profile into one run, for the analysis.
//!
//! A profiler records a span's parent only within one thread or task, so each phase of a program and each
//! job of a worker is read as a trace of its own. [`adoption`] finds the step that a job runs during, and
//! [`join`] decides whose time that is:
//!
//! | root span | becomes |
//! |---|---|
//! | during a step that waits for it | a child of that step |
//! | during any other step | a hand-off from that step, which gets none of its time |
//! | any other | a child of the new root [`RUN`] |
//!
//! Each gets a link of the kind [`INFERRED`] to that span, so that no output takes it for a recorded call.
//! Only the first row applies to repeated requests, which the analysis compares, and to the spans of an SDK.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::ops::Range;

use foldhash::fast::RandomState;

use crate::adoption::{self, Adopted, Hosts};
use crate::assemble::Assembly;
use crate::conventions::LINK_KIND;
use crate::fingerprint::Fingerprinter;
use crate::operation_names::shape;
pub use crate::slices::{CATEGORY, TASK, THREAD, lane_of, module_of};
use crate::view::recorded::BUSY;
use crate::view::{Key, SpanView};
use crate::{
    ArcStr, Attribute, Link, Resource, Span, SpanId, SpanKind, TraceId, TraceSet, Value, coverage,
};

/// The name of the root span of a run whose own spans have no common root.
pub const RUN: &str = "whole run";
/// The kind of the link from a span to its inferred parent or source.
pub const INFERRED: &str = "inferred";

/// The waiting span ends within 1/N of its duration after its last worker, and its own children run
/// beside the workers for at most as long.
const END_DIVISOR: u64 = 10;
/// The number of root spans from which an operation is repeated: as many as the analysis compares.
const MIN_REQUESTS: usize = 8;
/// Beside the requests of a server, its own spans are at most 1/N of all.
const SERVER_DIVISOR: usize = 10;
/// The categories in which PyTorch records operators, and Chrome the tasks of its threads.
const STEP_CATEGORIES: [&str; 7] =
    ["cpu_op", "operator", "kernel", "cuda_runtime", "runtime", "toplevel", "task_scheduler"];
/// The least idle time between two runs, in nanoseconds: longer than the usual timeouts within one.
const MIN_IDLE_NS: u64 = 60_000_000_000;
/// The same as a multiple of the time in which any span runs.
const IDLE_FACTOR: u64 = 10;

/// The root span of a worker, and the span that waits for it. Both are indices into the span set.
#[derive(Clone, Copy, Debug)]
pub struct Awaited {
    /// The root span of the worker.
    pub worker: usize,
    /// The span that it runs during.
    pub phase: usize,
}

/// Whether spans are the steps of a program's threads, without clients, servers or Raft stores.
pub(crate) fn has_only_threads(traces: &TraceSet) -> bool {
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

/// Joins the root spans of a program as the module describes, and returns the awaited workers.
/// Any other spans stay as they are. Unless they are the whole input, only awaited workers are moved.
pub fn join(traces: &mut TraceSet, is_whole_input: bool) -> Vec<Awaited> {
    if !has_only_threads(traces) {
        return Vec::new();
    }
    let Some(plan) = Plan::new(traces) else { return Vec::new() };

    let awaited = plan.workers.iter().filter(|one| one.is_child);
    let awaited =
        Vec::from_iter(awaited.map(|one| Awaited { worker: one.root, phase: one.source }));

    // The run comes first, since the workers follow their phases into its trace.
    let is_one_run = plan.is_one_run && is_whole_input;
    let mut moves = if is_one_run { add_run(traces, &plan.tops) } else { Vec::new() };
    moves.extend(plan.workers.into_iter().filter(|one| one.is_child || is_one_run));

    if !moves.is_empty() {
        make_ids_unique(traces);
        apply(traces, &moves);
    }
    awaited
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
struct Plan {
    /// Each comes after the worker that it runs during.
    workers: Vec<Move>,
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

        // The link of an SDK says who waits. The flow of a profile only gives the order of two jobs.
        let mut adopted = adoption::adopt_below(&assembly, Hosts::AnyStep);
        adopted.retain(|one| {
            one.is_enclosed
                && !assembly.is_handed_over(one.root)
                && (is_profile || !has_links(&assembly, one.root))
        });

        let workers: HashSet<usize> = adopted.iter().map(|one| one.root).collect();
        let is_top =
            |root: &usize| spans[*root].parent_span_id.is_none() && !workers.contains(root);
        let mut plan = Plan {
            workers: moves_of_workers(&assembly, &adopted),
            tops: assembly.roots().filter(is_top).collect(),
            is_one_run: false,
        };

        plan.is_one_run = is_profile
            && !roots_by_process(&assembly).iter().any(|roots| has_several_runs(spans, roots))
            && !is_mostly_idle(spans, &plan.tops)
            && !plan.has_requests(&assembly);
        Some(plan)
    }

    /// Whether the roots that nothing waits for are mostly repeated requests: they take most of the time
    /// or, below an idle main function, have nearly all the spans.
    fn has_requests(&self, assembly: &Assembly<'_>) -> bool {
        let spans = &assembly.traces().spans;
        let unawaited = || self.workers.iter().filter(|one| !one.is_child).map(|one| one.root);
        let roots = || self.tops.iter().copied().chain(unawaited());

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

/// Makes each worker a child of its step if that waits for it, and otherwise a hand-off.
fn moves_of_workers(assembly: &Assembly<'_>, adopted: &[Adopted]) -> Vec<Move> {
    let mut phases: BTreeMap<usize, Vec<usize>> = BTreeMap::new();
    for one in adopted {
        phases.entry(one.step).or_default().push(one.root);
    }
    phases.retain(|phase, workers| waits_for(assembly, *phase, workers));

    let moves = adopted.iter().map(|one| Move {
        root: one.root,
        source: one.step,
        is_child: phases.contains_key(&one.step),
    });
    moves.collect()
}

/// Whether the root spans of one operation look like requests.
fn are_requests(assembly: &Assembly<'_>, roots: &[usize]) -> bool {
    let spans = &assembly.traces().spans;
    let Some(first) = roots.first().map(|root| &spans[*root]) else { return false };

    let category = first.attribute(CATEGORY).and_then(Value::as_str).unwrap_or_default();
    if STEP_CATEGORIES.iter().any(|steps| category.eq_ignore_ascii_case(steps)) {
        return false;
    }

    // A step that each of many hosts takes once is not repeated.
    let resource = |span: &Span| assembly.traces().resources.get(span.resource as usize);
    let repeats = roots.iter().filter(|root| resource(&spans[**root]) == resource(first)).count();

    // A loop on one thread, most of whose steps have no inner span, is a phase.
    let leaves = roots.iter().filter(|root| assembly.children(**root).is_empty()).count();
    let is_loop = leaves * 2 > roots.len()
        && roots.iter().all(|root| lane_of(&spans[*root]) == lane_of(first));

    repeats >= MIN_REQUESTS && !is_loop
}

/// Returns the root spans of each process, by start time. Batches repeat their resources.
fn roots_by_process(assembly: &Assembly<'_>) -> Vec<Vec<usize>> {
    let TraceSet { resources, spans } = assembly.traces();
    let fingerprints = Fingerprinter::default();
    let mut known: HashMap<u64, usize> = HashMap::new();
    let mut process_of = Vec::with_capacity(resources.len());
    for resource in resources {
        let next = known.len();
        process_of.push(*known.entry(fingerprints.of(resource)).or_insert(next));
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

/// Whether workers cover half of a span while its children do not run, and it ends soon after them.
fn waits_for(assembly: &Assembly<'_>, phase: usize, workers: &[usize]) -> bool {
    let (spans, children) = (&assembly.traces().spans, assembly.children(phase));
    let all = || children.iter().chain(workers).copied();

    let added_ns = covered_ns(spans, all()) - covered_ns(spans, children.iter().copied());
    let last_ns = all().map(|at| spans[at].end_ns).max().unwrap_or(0);

    // As children, the workers would take this time from the calls that the span has recorded.
    let contested_ns = covered_ns(spans, workers.iter().copied()).saturating_sub(added_ns);

    let duration_ns = spans[phase].duration_ns();
    added_ns > duration_ns / 2
        && contested_ns <= duration_ns / END_DIVISOR
        && spans[phase].end_ns.saturating_sub(last_ns) <= duration_ns / END_DIVISOR
}

/// Returns the time in which any of some spans runs, in nanoseconds.
fn covered_ns(spans: &[Span], indices: impl Iterator<Item = usize>) -> u64 {
    let mut periods: Vec<Range<u64>> = indices.map(|at| spans[at].time_ns()).collect();
    periods.sort_unstable_by_key(|period| period.start);
    coverage::covered_ns(0..u64::MAX, periods)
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

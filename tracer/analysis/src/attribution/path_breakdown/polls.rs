//! Finds polls that only wait beside other work, and moves their time to that work.
//!
//! A receive with a timeout, or a status check with a sleep, leaves a run of spans of one name at equal
//! intervals. Together they are one waiter. The run lasts as long as the work does, so the walk may
//! well choose it, and it then looks like an N+1. Work varies in length, and a timer does not: the equal
//! intervals, and an end within one interval of the work's, tell the two apart.

use std::collections::HashSet;
use std::ops::Range;

use foldhash::fast::RandomState;
use raftlens_model::SpanKind;
use raftlens_model::internal::assemble::Assembly;
use raftlens_model::internal::view::{Key, SpanSet, SpanView};

use super::queues::queue_wait;
use super::waits::{BUSY_PERCENT, InferredWait};
use super::{Node, PathBreakdown};
use crate::attribution::critical_path::{Step, critical_path};
use crate::stats::periods::{length, overlap};
use crate::tuning::TUNING;

/// The shortest poll interval, in nanoseconds. Below it, the jitter of timers hides equal intervals.
const MIN_INTERVAL_NS: u64 = 10_000_000;
/// Equal intervals are within 1/N of their median. Timeouts of 500 ms in asyncio vary by 2%.
const JITTER_DIVISOR: u64 = 20;
/// Only a run of 1/N of its request is examined, as for other waits.
const RUN_DIVISOR: u64 = 10;
/// Maximum number of runs per request; each costs one pass over its spans.
const MAX_RUNS: usize = 32;

/// Spans of one name and one parent that start at equal intervals.
struct Run {
    /// Indices into the span set. The polls are in order.
    parent: usize,
    polls: Vec<usize>,
    /// From the first start to the last end, in nanoseconds since the Unix epoch.
    time_ns: Range<u64>,
    interval_ns: u64,
}

impl Run {
    /// Whether it may have noticed work that ended at `end_ns`, or have been stopped by it.
    fn ends_near(&self, end_ns: u64) -> bool {
        end_ns.abs_diff(self.time_ns.end) <= self.interval_ns.saturating_mul(2)
    }
}

/// Gives the time of each run of polls to the work beside it.
pub(super) fn follow<S: SpanSet>(assembly: &Assembly<'_, S>, breakdown: &mut PathBreakdown) {
    let least_ns = breakdown.duration_ns / RUN_DIVISOR;
    let parents =
        breakdown.spans.iter().filter(|node| node.child_count as usize >= TUNING.min_repeats);
    let runs = parents.flat_map(|parent| runs(assembly, parent, least_ns));

    for run in runs.take(MAX_RUNS).collect::<Vec<_>>() {
        // Between two polls, their parent sleeps.
        let mut idle: HashSet<usize, RandomState> = HashSet::from_iter([run.parent]);
        idle.extend(run.polls.iter().flat_map(|poll| assembly.descendants(*poll)));
        let is_on_path = |step: &Step| step.span != run.parent && idle.contains(&step.span);
        let is_known = breakdown.waits.iter().any(|wait| wait.waiter == run.polls[0]);
        if is_known || !breakdown.path.steps.iter().any(is_on_path) {
            continue;
        }
        let Some(work) = awaited_work(assembly, breakdown, &run, &idle) else { continue };
        let steps = steps_of(assembly, breakdown, work, &run);

        let (Some(first), Some(last)) = (steps.first(), steps.last()) else { continue };
        let time_ns = first.from_ns..last.to_ns;

        breakdown.overlay(&steps, |old, _| idle.contains(&old.span));
        let polls = run.polls.len();
        breakdown.waits.push(InferredWait { waiter: run.polls[0], work, time_ns, polls });
    }
}

/// Returns the critical path of awaited work during a run, after the time that its message spent in a queue.
fn steps_of<S: SpanSet>(
    assembly: &Assembly<'_, S>,
    breakdown: &PathBreakdown,
    work: usize,
    run: &Run,
) -> Vec<Step> {
    let queued = breakdown.place(work).and_then(|at| queue_wait(assembly, breakdown, at));
    let mut steps = Vec::from_iter(queued.map(|wait| wait.step(breakdown)));

    steps.extend(critical_path(assembly, work).steps);
    steps.iter_mut().for_each(|step| step.from_ns = step.from_ns.max(run.time_ns.start));
    steps.retain(|step| step.duration_ns() > 0);
    steps
}

/// Returns the runs among the children of a span that last at least `least_ns` nanoseconds.
fn runs<S: SpanSet>(assembly: &Assembly<'_, S>, parent: &Node, least_ns: u64) -> Vec<Run> {
    let spans = assembly.traces();
    let shortest_ns = least_ns.max(MIN_INTERVAL_NS * (TUNING.min_repeats as u64 - 1));

    // Raft stores record their waits themselves.
    let view = spans.view(parent.span);
    if view.is_none_or(|span| span.duration_ns() < shortest_ns || span.has(Key::Store)) {
        return Vec::new();
    }

    // The sort is stable, so the spans of one name stay in order.
    let name = |at: &usize| spans.view(*at).map(SpanView::name);
    let mut children = assembly.children(parent.span).to_vec();
    children.sort_by_key(name);

    let groups = children.chunk_by(|one, other| name(one) == name(other));
    let runs = groups.filter_map(|polls| run(assembly, parent.span, polls));
    runs.filter(|run| length(&run.time_ns) >= shortest_ns).collect()
}

/// Returns siblings of one name as a run, if they keep an interval and show no work of their own.
fn run<S: SpanSet>(assembly: &Assembly<'_, S>, parent: usize, polls: &[usize]) -> Option<Run> {
    if polls.len() < TUNING.min_repeats {
        return None;
    }
    let views: Vec<_> = polls.iter().filter_map(|at| assembly.traces().view(*at)).collect();
    let time_ns = views.first()?.start_ns()..views.last()?.end_ns();

    let starts = views.windows(2).map(|pair| pair[1].start_ns().saturating_sub(pair[0].start_ns()));
    let interval_ns = timer_interval_ns(starts.collect())?;

    // Iterations that compute, or that are filled by their children, are work at a steady pace.
    let mut work_ns = 0_u64;
    for (at, poll) in polls.iter().zip(&views) {
        let idle_ns = if is_busy(*poll) { 0 } else { assembly.self_ns(*at) };
        work_ns = work_ns.saturating_add(poll.duration_ns() - idle_ns);
    }
    (work_ns < length(&time_ns) / 2).then(|| Run {
        parent,
        polls: polls.to_vec(),
        time_ns,
        interval_ns,
    })
}

/// Returns the interval that takes most of the time, if it recurs as a timer's does. A poll returns early
/// for each event, so the short intervals count by their time and not by their number.
fn timer_interval_ns(mut intervals: Vec<u64>) -> Option<u64> {
    intervals.sort_unstable();
    let half_ns = intervals.iter().sum::<u64>() / 2;

    let mut sum_ns = 0;
    let median_ns = *intervals.iter().find(|ns| {
        sum_ns += **ns;
        sum_ns >= half_ns
    })?;

    intervals.retain(|ns| ns.abs_diff(median_ns) <= median_ns / JITTER_DIVISOR);
    let is_timer =
        intervals.len() + 1 >= TUNING.min_repeats && intervals.iter().sum::<u64>() > half_ns;
    (is_timer && median_ns >= MIN_INTERVAL_NS).then_some(median_ns)
}

/// Returns the span that runs beside most of a run and ends with it. `idle` has the run's own spans.
fn awaited_work<S: SpanSet>(
    assembly: &Assembly<'_, S>,
    breakdown: &PathBreakdown,
    run: &Run,
    idle: &HashSet<usize, RandomState>,
) -> Option<usize> {
    let spans = assembly.traces();
    let (poll, parent) = (spans.view(run.polls[0])?, spans.view(run.parent)?);
    let ancestors: HashSet<usize, RandomState> =
        std::iter::successors(Some(run.parent), |at| assembly.parent(*at)).collect();

    let mut best = None;
    for (place, at) in breakdown.spans.iter().map(|node| node.span).enumerate() {
        let Some(span) = spans.view(at) else { continue };

        // The work of a consumer begins when its message is queued.
        let queued = queue_wait(assembly, breakdown, place);
        let start_ns = queued.map_or(span.start_ns(), |wait| wait.time_ns.start);
        let covered_ns = overlap(&(start_ns..span.end_ns()), &run.time_ns);
        if covered_ns < length(&run.time_ns) / 2 || !run.ends_near(span.end_ns()) {
            continue;
        }

        // A parallel copy of the same loop is no more work than this one.
        let is_peer = span.name() == poll.name()
            || span.name() == parent.name()
            || assembly
                .children(at)
                .iter()
                .any(|child| spans.view(*child).map(SpanView::name) == Some(poll.name()));
        if is_peer || idle.contains(&at) || ancestors.contains(&at) || !shows_work(assembly, at) {
            continue;
        }

        // A caller that was recorded beside its callee waits for this run, and not the other way round.
        if breakdown.waits.iter().any(|wait| wait.waiter == at) {
            continue;
        }

        // Work that the parent started is the likeliest, and then work that shows its steps. Parents come
        // first, so the outermost span wins a tie.
        let rank =
            (span.start_ns() >= parent.start_ns(), !assembly.children(at).is_empty(), covered_ns);
        if best.is_none_or(|(best_rank, _)| rank > best_rank) {
            best = Some((rank, at));
        }
    }
    best.map(|(_, at)| at)
}

/// Whether a span is a call, computes, or is mostly filled by its children.
fn shows_work<S: SpanSet>(assembly: &Assembly<'_, S>, at: usize) -> bool {
    let Some(span) = assembly.traces().view(at) else { return false };

    matches!(span.kind(), SpanKind::Client | SpanKind::Server | SpanKind::Consumer)
        || span.has_peer()
        || is_busy(span)
        || assembly.self_ns(at) <= span.duration_ns() / 2
}

fn is_busy<'a>(span: impl SpanView<'a>) -> bool {
    span.busy_percent().is_some_and(|percent| percent >= BUSY_PERCENT)
}

//! Infers waits that the span tree does not record, and moves their time to the awaited work.
//!
//! A progress stream, a `join` or a task in a queue has self time only because other work is still
//! running, and ends when that work does. So a long step of the critical path that ends together with
//! a concurrent span is replaced by the critical path of that span. This is the wake-up edge of a
//! wait-for graph (Zhou et al., "wPerf", OSDI 2018), found from timestamps in place of the scheduler.
//!
//! Parallel calls also end together by chance. A span without children therefore keeps its time
//! unless the other span is the more likely one to have worked.

use std::ops::Range;

use raftlens_model::SpanKind;
use raftlens_model::internal::assemble::Assembly;
use raftlens_model::internal::duration::write_duration;
use raftlens_model::internal::operation_names::has_word;
use raftlens_model::internal::view::{Key, SpanSet, SpanView};

use super::{Node, PathBreakdown};
use crate::attribution::critical_path::{Step, StepKind, critical_path};
use crate::prepare::names::label_of;

/// A step of 1/N of its request is compared with all spans, as for the labels of detectors.
const STEP_DIVISOR: u64 = 10;
/// The shortest wait in nanoseconds. Below it, a wake-up takes as long as the wait.
const MIN_WAIT_NS: u64 = 1_000_000;
/// The work must cover 1/N of the step.
const COVERAGE_DIVISOR: u64 = 4;
/// A waiter resumes within 1/N of its wait. Two calls whose times vary by a fifth end that close
/// once in twenty.
const RESUME_DIVISOR: u64 = 50;
/// The same for a call to another process, which usually is work: once in two hundred.
const CLIENT_RESUME_DIVISOR: u64 = 500;
/// The same for a sibling that also starts within the gap, and so was probably called from it, and for
/// any work during a pause.
const ENCLOSED_RESUME_DIVISOR: u64 = 5;
/// Both limits for a span whose name says that it waits. It may poll, and watch several steps.
const NAMED_DIVISOR: u64 = 10;
/// Maximum number of waits per request; each costs one pass over its spans.
const MAX_WAITS: usize = 32;
/// A span that was on its thread for this percentage of its time is no async wait.
pub(super) const BUSY_PERCENT: u8 = 50;
/// Words in the names of spans that exist to wait.
const WAIT_WORDS: [&str; 10] =
    ["acquire", "await", "join", "lock", "poll", "progress", "recv", "wait", "waiting", "watch"];

/// An interval in which one span probably waited for another. Both are indices into the span set.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InferredWait {
    pub waiter: usize,
    pub work: usize,
    /// In nanoseconds since the Unix epoch.
    pub time_ns: Range<u64>,
    /// The number of polls, of which `waiter` is the first; zero for a single waiter.
    pub polls: usize,
}

impl InferredWait {
    pub(crate) fn duration_ns(&self) -> u64 {
        self.time_ns.end - self.time_ns.start
    }

    /// States the wait and its evidence in one line.
    pub fn describe<S: SpanSet>(&self, assembly: &Assembly<'_, S>) -> String {
        let [waiter, work] = [self.waiter, self.work].map(|span| label_of(assembly, span));
        let work = if work == waiter { "another such span".to_owned() } else { work };
        let time = write_duration(self.duration_ns());

        match self.polls {
            0 => format!("inferred: {waiter} waits {time} for {work}, and resumes when that ends"),
            polls => {
                format!("inferred: {polls} calls of {waiter} are a poll that waits for {work}")
            }
        }
    }
}

/// Replaces the steps of a critical-path breakdown that only wait, and adds those waits to it, the latest first.
pub(super) fn follow<S: SpanSet>(assembly: &Assembly<'_, S>, breakdown: &mut PathBreakdown) {
    let PathBreakdown { path, spans, waits, .. } = breakdown;
    let least_ns = (path.duration_ns() / STEP_DIVISOR).max(MIN_WAIT_NS);
    let is_examined = |step: &Step| step.duration_ns() >= least_ns;

    let search = WaitSearch { assembly, spans, waits };
    let mut unseen = path.steps.len();
    while let Some(at) = path.steps[..unseen].iter().rposition(is_examined)
        && search.waits.len() < MAX_WAITS
    {
        unseen = at;
        let step = path.steps[at];
        let Some(wait) = search.wait_in(&step) else { continue };

        // The work may itself have waited, so its steps are examined next.
        let steps = replacement(assembly, &step, &wait);
        unseen += steps.len();
        path.steps.splice(at..=at, steps);
        search.waits.push(wait);
    }
}

/// Whether a span may be waiting: it is not busy, and no span of a Raft store, which records its waits.
fn may_wait<'a>(span: impl SpanView<'a>) -> bool {
    let is_busy = span.busy_percent().is_some_and(|percent| percent >= BUSY_PERCENT)
        && !has_word(span.name(), &WAIT_WORDS);
    !(is_busy || span.has(Key::Store) || span.has(Key::LogRequest))
}

/// Returns the steps of the awaited work, between what is left of the waiter's step.
fn replacement<S: SpanSet>(
    assembly: &Assembly<'_, S>,
    step: &Step,
    wait: &InferredWait,
) -> Vec<Step> {
    let Range { start, end } = wait.time_ns;
    let of_work = critical_path(assembly, wait.work).steps.into_iter();

    let mut steps = vec![Step { to_ns: start, ..*step }];
    steps.extend(of_work.map(|inner| Step { from_ns: inner.from_ns.max(start), ..inner }));

    // What is left of a pause follows the work.
    let doing = match step.doing {
        StepKind::Running => StepKind::Running,
        StepKind::HandedOver { .. } => StepKind::HandedOver { from: wait.work },
    };
    steps.push(Step { from_ns: end, doing, ..*step });
    steps.retain(|step| step.duration_ns() > 0);
    steps
}

/// The spans of one request, and the waits found so far.
struct WaitSearch<'a, 'b, S> {
    assembly: &'a Assembly<'b, S>,
    spans: &'a [Node],
    waits: &'a mut Vec<InferredWait>,
}

impl<'b, S: SpanSet> WaitSearch<'_, 'b, S> {
    fn view(&self, at: usize) -> Option<S::View<'b>> {
        self.assembly.traces().view(at)
    }

    /// Returns the wait whose work fits a step best.
    fn wait_in(&self, step: &Step) -> Option<InferredWait> {
        if let StepKind::HandedOver { from } = step.doing {
            return self.work_in_pause(step, from);
        }

        let waiter = self.view(step.span)?;
        let is_transit = match (waiter.kind(), self.assembly.children(step.span)) {
            (SpanKind::Client, [_, ..]) => true,
            // Some formats have no span kinds.
            (SpanKind::Unspecified, [child]) => self.view(*child)?.resource() != waiter.resource(),
            _ => false,
        };
        if is_transit || !may_wait(waiter) {
            return None;
        }

        // Background work that was running long before the step ends near it by chance.
        let earlier_ns = |wait: &InferredWait| {
            self.view(wait.work).map_or(0, |work| step.from_ns.saturating_sub(work.start_ns()))
        };
        let waits = self.spans.iter().filter_map(|work| self.wait_for(step, work.span));
        waits.max_by_key(|wait| {
            let fit_ns = wait.duration_ns().saturating_sub(earlier_ns(wait));
            (fit_ns, wait.duration_ns(), wait.time_ns.end)
        })
    }

    /// Returns the work that runs during a pause, if the next span starts soon after it. A link names one
    /// cause of a span, which need not be the last.
    fn work_in_pause(&self, step: &Step, from: usize) -> Option<InferredWait> {
        // A message waits in its queue whatever else runs, and Raft stores record their waits.
        let (previous, next) = (self.view(from)?, self.view(step.span)?);
        if previous.kind() == SpanKind::Producer
            || next.kind() == SpanKind::Consumer
            || [previous, next].iter().any(|span| span.has(Key::Store) || span.has(Key::LogRequest))
        {
            return None;
        }

        let just_before = step.to_ns - step.duration_ns() / ENCLOSED_RESUME_DIVISOR..=step.to_ns;
        let waits = self.spans.iter().filter_map(|node| {
            let work = self.view(node.span).filter(|work| just_before.contains(&work.end_ns()))?;
            let time_ns = work.start_ns().clamp(step.from_ns, work.end_ns())..work.end_ns();
            Some(InferredWait { waiter: step.span, work: node.span, time_ns, polls: 0 })
        });
        let waits = waits.filter(|wait| {
            wait.duration_ns() >= step.duration_ns() / COVERAGE_DIVISOR
                && !self.holds_a_waiter(wait.work, step.span)
        });
        waits.max_by_key(InferredWait::duration_ns)
    }

    /// Returns the wait of a step for one span, if their times and their kinds suggest one.
    fn wait_for(&self, step: &Step, at: usize) -> Option<InferredWait> {
        let work = self.view(at)?;
        let resume_ns = step.to_ns.checked_sub(work.end_ns())?;
        let time_ns = work.start_ns().max(step.from_ns)..work.end_ns();
        if time_ns.end.checked_sub(time_ns.start)? < step.duration_ns() / NAMED_DIVISOR
            || at == step.span
        {
            return None;
        }

        let waiter = self.view(step.span)?;
        let is_gap = !self.assembly.children(step.span).is_empty();
        let is_enclosed = is_gap
            && work.start_ns() > step.from_ns
            && work.name() != waiter.name()
            && self.may_be_call_of(at, step.span);
        let divisor = match waiter.kind() {
            SpanKind::Client => CLIENT_RESUME_DIVISOR,
            _ if is_enclosed => ENCLOSED_RESUME_DIVISOR,
            _ => RESUME_DIVISOR,
        };

        let covered_ns = time_ns.end - time_ns.start;
        let covers_most = resume_ns <= step.duration_ns() / divisor
            && covered_ns >= step.duration_ns() / COVERAGE_DIVISOR;
        let is_close = covers_most
            || (resume_ns <= covered_ns / NAMED_DIVISOR && has_word(waiter.name(), &WAIT_WORDS));
        let fails_alone =
            step.to_ns == waiter.end_ns() && waiter.has_failed() && !work.has_failed();

        let is_wait = is_close
            && !fails_alone
            && !work.has(Key::Store)
            && !self.is_recorded_as_unawaited(at, step.span)
            && !self.holds_a_waiter(at, step.span)
            && (is_enclosed || self.is_work(at, waiter, (&time_ns, is_gap)));
        is_wait.then_some(InferredWait { waiter: step.span, work: at, time_ns, polls: 0 })
    }

    /// Whether the recorded polls rule out that `waiter` waited for a span.
    fn is_recorded_as_unawaited(&self, span: usize, waiter: usize) -> bool {
        let polls = self.view(span).map(SpanView::polls).unwrap_or_default();
        polls.is_cancelled || polls.is_unawaited && self.assembly.parent(span) == Some(waiter)
    }

    /// Whether a span may be a call of `caller` that was given an outer span as its parent.
    fn may_be_call_of(&self, span: usize, caller: usize) -> bool {
        let Some(parent) = self.assembly.parent(span) else { return false };
        let process = |at: usize| self.view(at).map(SpanView::resource);
        let is_sibling =
            self.assembly.parent(caller) == Some(parent) && process(span) == process(caller);

        // A call starts in the process of its true parent.
        let is_foreign = self.view(span).is_some_and(|span| span.kind() == SpanKind::Client)
            && process(span) != process(parent);
        is_sibling || (is_foreign && self.holds_a_waiter(parent, caller))
    }

    /// Whether `inner` is `outer` or one of its descendants.
    fn is_within(&self, inner: usize, outer: usize) -> bool {
        /// Deeper ancestors are not visited, which bounds the cost for long chains.
        const MAX_DEPTH: usize = 256;

        let ancestors = std::iter::successors(Some(inner), |at| self.assembly.parent(*at));
        ancestors.take(MAX_DEPTH).any(|at| at == outer)
    }

    /// Whether a span is or encloses `waiter`, or is an earlier waiter, so that a wait for it is a cycle.
    fn holds_a_waiter(&self, span: usize, waiter: usize) -> bool {
        self.is_within(waiter, span) || self.waits.iter().any(|wait| wait.waiter == span)
    }

    /// Whether a span shows more work in an interval than one that has only self time then.
    fn is_work(
        &self,
        at: usize,
        waiter: S::View<'b>,
        (time_ns, is_gap): (&Range<u64>, bool),
    ) -> bool {
        let Some(work) = self.view(at) else { return false };
        if !is_gap && waiter.name() == work.name() {
            return false;
        }

        // A call that only wraps its server span shows no more than that span does.
        let children = self.assembly.children(at).iter().filter_map(|child| self.view(*child));
        let children = children.filter(|child| child.kind() != SpanKind::Server);
        let overlap_ns = |child: S::View<'b>| {
            child.end_ns().min(time_ns.end).saturating_sub(child.start_ns().max(time_ns.start))
        };
        // In a queue of tasks, each one ahead has mostly waited too.
        let has_steps = children.map(overlap_ns).fold(0, u64::saturating_add)
            >= (time_ns.end - time_ns.start) / if is_gap { MAX_WAITS as u64 } else { 2 };

        let is_local = matches!(waiter.kind(), SpanKind::Internal | SpanKind::Unspecified);
        let is_own_call = work.kind() == SpanKind::Client
            && work.resource() == waiter.resource()
            && (is_local || is_gap);
        let is_busy = work.busy_percent().is_some_and(|percent| percent >= BUSY_PERCENT);
        let is_named = has_word(waiter.name(), &WAIT_WORDS) && !has_word(work.name(), &WAIT_WORDS);
        has_steps || is_own_call || is_busy || is_named || (is_gap && waiter.name() != work.name())
    }
}

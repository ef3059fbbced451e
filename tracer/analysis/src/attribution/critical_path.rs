//! The critical path of a trace: the span that a request was waiting for at each moment.
//!
//! The walk runs backwards from the end of the root span. Within a span, it descends into the child
//! or awaited span that ended closest to the current time (`awaited.rs`). At the start of a span, it moves to the
//! span that this one follows from, or else to the parent. This applies Yang and Miller, "Critical
//! path analysis for the execution of parallel and distributed programs" (1988), to spans. The walk
//! is iterative and stores one entry per visited span, so it handles a chain of a million spans.
//!
//! Ambiguous cases are resolved as follows:
//!
//! - A child that overlaps the next one keeps the part before it.
//! - A link to a span that started earlier identifies the cause of the linking span, and the gap
//!   between them is handoff time. A link to a span that started later identifies work that the
//!   linking span waited for. Links within the trace take precedence over links to other traces.
//! - A child is clipped to the start and end of its parent. The exception is work that outlives its
//!   parent while a remote caller still waits, or while nothing else runs: the walk follows it.
//! - A spawned task that its parent did not wait for gets none of that parent's time, and nor does the
//!   cancelled loser of a race while the winner runs.
//! - A handoff that ends together with an ancestor of its sender waited for that ancestor.
//! - From a span whose parent is missing, the walk returns to the span that it came from.
//!
//! Steps stay within the root span and never overlap, so they sum to its duration.
//!
//! Async work may outlive the root span. The path of a server or client span ends with that span,
//! because its caller waits no longer, unless it is too short for a call. Any other root that is far
//! shorter than the work it caused only triggered that work, and the path extends to the end of the
//! work ([`request_path`]).
//!
//! Clock skew is not corrected here: steps in processes with skewed clocks are clipped, not
//! shifted.

use std::collections::{HashMap, HashSet};

use foldhash::fast::RandomState;
use raftlens_model::SpanKind;
use raftlens_model::internal::assemble::{Assembly, HandOver};
use raftlens_model::internal::profile::INFERRED;
use raftlens_model::internal::view::{Key, SpanSet, SpanView};

use super::awaited::{Awaited, Candidates};
use super::one_way_tasks::{awaited_tasks, last_task_end_ns};
use super::path_breakdown::PathBreakdown;

/// A root span that lasted at most 1/N of the work it caused only triggered that work.
const TRIGGER_DIVISOR: u64 = 100;
/// The same for an internal span that waited for none of its children.
const SPAWNER_DIVISOR: u64 = 10;
/// A span that is shorter than a round trip on loopback is no call, in nanoseconds.
const MIN_CALL_NS: u64 = 100_000;
/// The shortest gap in which the walk looks for other work, in nanoseconds: one tick of the coarsest
/// clocks that SDKs use.
const MIN_GAP_NS: u64 = 1_000_000;
/// A caller's time after its callee is examined from 1/N of the request. Most calls have a little,
/// and the search costs a pass over the request.
const TAIL_DIVISOR: u64 = 20;
/// Work that waited for a span starts within 1/N of its wait after that span, as in `waits.rs`.
const RESUME_DIVISOR: u64 = 50;
/// The number of ancestors that a handoff may have waited for. It keeps the walk linear.
const MAX_ANCESTORS: usize = 8;
/// The number of levels that the walk descends in a span that fills a gap. It descends once per gap, so
/// this keeps the walk linear too.
const MAX_FILL_DEPTH: usize = 256;

/// The activity during a step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StepKind {
    /// Self time: the span was running and not waiting for a child.
    Running,
    /// Handoff time: the work had been handed off, but the span had not started.
    HandedOver {
        /// The span that handed off the work, as an index into the span set.
        from: usize,
    },
}

/// One segment of a critical path.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Step {
    /// The span, as an index into the span set.
    pub span: usize,
    /// The start time, in nanoseconds since the Unix epoch.
    pub from_ns: u64,
    /// The end time, in nanoseconds since the Unix epoch.
    pub to_ns: u64,
    /// The activity during the step.
    pub doing: StepKind,
}

impl Step {
    /// Returns the duration of the step, in nanoseconds.
    pub fn duration_ns(&self) -> u64 {
        self.to_ns.saturating_sub(self.from_ns)
    }
}

/// The critical path of one root span.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CriticalPath {
    /// The root span, as an index into the span set.
    pub root: usize,
    /// The contiguous steps in time order. They sum to the duration of the request.
    pub steps: Vec<Step>,
}

impl CriticalPath {
    /// Returns the total duration of the steps, in nanoseconds.
    pub fn duration_ns(&self) -> u64 {
        let ends = self.steps.first().zip(self.steps.last());
        ends.map_or(0, |(first, last)| last.to_ns.saturating_sub(first.from_ns))
    }

    /// Returns each span on the path with its critical-path time in nanoseconds, largest first.
    pub fn by_span(&self) -> Vec<(usize, u64)> {
        let mut sums: HashMap<usize, u64, RandomState> = HashMap::default();
        for step in &self.steps {
            *sums.entry(step.span).or_default() += step.duration_ns();
        }
        let mut sums: Vec<_> = sums.into_iter().collect();
        sums.sort_by_key(|(span, sum)| (std::cmp::Reverse(*sum), *span));
        sums
    }
}

/// The state of a visited span.
#[derive(Debug)]
struct Visit {
    /// The children and linked spans that it may have waited for.
    awaited: Candidates,
    /// The span to return to if this one has neither a cause nor a parent.
    back: usize,
    /// Whether the walk has reached its start.
    is_done: bool,
}

struct CriticalPathWalk<'a, 'b, S> {
    assembly: &'a Assembly<'b, S>,
    root: usize,
    visits: HashMap<usize, Visit, RandomState>,
    /// The children of the spans that have filled gaps.
    fillers: HashMap<usize, Candidates, RandomState>,
    /// The path so far, latest first.
    steps: Vec<Step>,
    now: u64,
    /// The span whose start the walk passed last.
    started: usize,
    /// The last descendant to end, for each span that has one which outlives it. Computed on demand.
    outliving: Option<HashMap<usize, usize, RandomState>>,
}

/// Computes the critical path over the duration of `root`, an index into the span set. The cost is
/// linear in the visited spans, plus sorting the children of each.
pub fn critical_path<S: SpanSet>(assembly: &Assembly<'_, S>, root: usize) -> CriticalPath {
    let now = assembly.traces().view(root).map_or(0, |span| span.end_ns().max(span.start_ns()));
    path_until(assembly, root, now)
}

/// Computes the critical path up to the end of the last span that `root` caused, since async work
/// often continues after the response. The gap before such work is handoff time.
pub fn whole_path<S: SpanSet>(assembly: &Assembly<'_, S>, root: usize) -> CriticalPath {
    PathBreakdown::with_async_work(assembly, root).path
}

/// Computes the critical path over the duration of `root`, and follows its inferred waits.
pub fn awaited_path<S: SpanSet>(assembly: &Assembly<'_, S>, root: usize) -> CriticalPath {
    PathBreakdown::from_path(assembly, critical_path(assembly, root), 0).path
}

/// Returns the latest end time of `root` and the spans it caused, in nanoseconds since the Unix
/// epoch.
pub fn last_end_ns<S: SpanSet>(assembly: &Assembly<'_, S>, root: usize) -> u64 {
    assembly.traces().view(last_caused(assembly, root)).map_or(0, SpanView::end_ns)
}

/// Returns the last span to end among `root`, its descendants, and the work handed off through
/// links within the trace.
pub(crate) fn last_caused<S: SpanSet>(assembly: &Assembly<'_, S>, root: usize) -> usize {
    let spans = assembly.traces();
    let end_ns = |span: usize| spans.view(span).map_or(0, SpanView::end_ns);
    let mut open = vec![root];
    let mut seen: HashSet<usize, RandomState> = HashSet::default();
    let mut last = root;
    while let Some(span) = open.pop() {
        if end_ns(span) > end_ns(last) {
            last = span;
        }
        open.extend(assembly.children(span));
        let handed = assembly.followers(span).iter().map(|link| link.to);
        let handed =
            handed.filter(|follower| assembly.is_handed_over(*follower) && *follower != root);
        open.extend(handed.filter(|follower| seen.insert(*follower)));
    }
    last
}

/// Computes the critical path of the request with root span `root`. It covers the root's duration
/// or, if the root only triggered the work, everything it caused. Also returns how long async work
/// continued after the path, in nanoseconds.
///
/// Unlike [`critical_path`], it gives the time of a span that only waits to the work that it waits for.
pub fn request_path<S: SpanSet>(assembly: &Assembly<'_, S>, root: usize) -> (CriticalPath, u64) {
    let PathBreakdown { path, outlasted_ns, .. } = PathBreakdown::new(assembly, root);
    (path, outlasted_ns)
}

/// Returns what [`request_path`] does, by parents and links alone.
pub(super) fn recorded_path<S: SpanSet>(
    assembly: &Assembly<'_, S>,
    root: usize,
) -> (CriticalPath, u64) {
    let Some(span) = assembly.traces().view(root) else {
        return (CriticalPath { root, steps: Vec::new() }, 0);
    };
    let end_ns = span.end_ns().max(span.start_ns());
    // A voter that the quorum did not need acks after the response; that is no work of the request.
    let last = assembly.traces().view(last_caused(assembly, root));
    let last = last.filter(|last| !(last.has(Key::Store) && last.has(Key::MessageType)));
    let last_ns = last.map_or(0, SpanView::end_ns).max(end_ns);
    let is_trigger = last_ns > end_ns && is_trigger(assembly, root, last_ns - span.start_ns());

    let until_ns = if is_trigger { last_ns } else { end_ns };
    (path_until(assembly, root, until_ns), last_ns.max(last_task_end_ns(assembly, root)) - until_ns)
}

/// Whether a root span only started work that took `work_ns` nanoseconds.
fn is_trigger<S: SpanSet>(assembly: &Assembly<'_, S>, root: usize, work_ns: u64) -> bool {
    let spans = assembly.traces();
    let Some(span) = spans.view(root) else { return false };
    let mut children = assembly.children(root).iter().filter_map(|child| spans.view(*child));
    let is_shorter = |divisor: u64| span.duration_ns().saturating_mul(divisor) <= work_ns;

    match span.kind() {
        // The recorder has seen it complete.
        _ if span.polls().is_future => false,
        SpanKind::Server | SpanKind::Client => {
            span.duration_ns() < MIN_CALL_NS
                && is_shorter(TRIGGER_DIVISOR)
                && work_ns >= TRIGGER_DIVISOR * MIN_CALL_NS
                && children.all(|child| child.end_ns() > span.end_ns())
        }
        SpanKind::Internal | SpanKind::Unspecified
            if children.all(|child| child.end_ns() > span.end_ns()) =>
        {
            is_shorter(SPAWNER_DIVISOR)
        }
        _ => is_shorter(TRIGGER_DIVISOR),
    }
}

/// Computes the critical path from the start of `root` until `now`, by parents and links alone.
pub(super) fn path_until<S: SpanSet>(
    assembly: &Assembly<'_, S>,
    root: usize,
    now: u64,
) -> CriticalPath {
    if assembly.traces().view(root).is_none() {
        return CriticalPath { root, steps: Vec::new() };
    }

    let mut walk = CriticalPathWalk {
        assembly,
        root,
        visits: HashMap::default(),
        fillers: HashMap::default(),
        steps: Vec::new(),
        now,
        started: root,
        outliving: None,
    };
    walk.run();
    walk.steps.reverse();
    CriticalPath { root, steps: walk.steps }
}

/// Maps each span below `root` that has a descendant which outlives it to the last one to end.
fn outliving<S: SpanSet>(
    assembly: &Assembly<'_, S>,
    root: usize,
) -> HashMap<usize, usize, RandomState> {
    let end_ns = |span: usize| assembly.traces().view(span).map_or(0, SpanView::end_ns);
    let mut last = HashMap::default();

    // In this order, children come before their parents.
    for span in assembly.descendants(root).into_iter().rev() {
        let Some(parent) = assembly.parent(span) else { continue };
        let [own, known] = [span, parent].map(|at| last.get(&at).copied().unwrap_or(at));
        if end_ns(own) > end_ns(known) {
            last.insert(parent, own);
        }
    }
    last
}

impl<S: SpanSet> CriticalPathWalk<'_, '_, S> {
    fn run(&mut self) {
        let mut at = self.root;
        self.visit(at, at);
        // Work that outlives the root descends from the span that handed it off, which may have
        // ended much earlier.
        let last = if self.now > self.end(at) { last_caused(self.assembly, at) } else { at };
        if last != at && self.end(last) >= self.now {
            self.visit(last, at);
            at = last;
        }
        while self.now > self.start(self.root) {
            if let Some(inner) = self.last_awaited(at) {
                if let Some(late) = self.late_work(at, inner) {
                    self.step_to(at, self.end(late), StepKind::Running);
                    self.visit(late, at);
                    at = late;
                    continue;
                }

                self.step_to(at, self.end(inner), StepKind::Running);
                // Most spans are leaves, which need no state: only their parent leads to them.
                if self.is_leaf(inner) {
                    self.step_to(inner, self.start(inner), StepKind::Running);
                    self.started = inner;
                    continue;
                }
                self.visit(inner, at);
                at = inner;
                continue;
            }
            self.step_to(at, self.start(at), StepKind::Running);
            self.started = at;
            at = self.before(at);
        }
    }

    /// Gives the time back to `from_ns` to a running span and its descendants, without following links.
    fn fill(&mut self, span: usize, from_ns: u64) {
        let assembly = self.assembly;
        let mut open = vec![(span, from_ns.max(self.start(self.root)))];

        while let Some(&(at, from_ns)) = open.last() {
            let (start_ns, children) = (self.start(at), assembly.children(at));
            let mut awaited = None;
            if self.now > from_ns && !children.is_empty() && open.len() < MAX_FILL_DEPTH {
                let candidates = self.fillers.entry(at).or_insert_with(|| {
                    Candidates::new(assembly.traces(), start_ns, assembly.awaited_children(at))
                });
                awaited = candidates.before(self.now);
            }

            let (inner, inner_from_ns) = match awaited {
                Some(Awaited::Gap { span, from_ns }) => (span, from_ns),
                Some(Awaited::Whole(span)) if self.end(span) > from_ns => (span, self.start(span)),
                // No child has any of the remaining time.
                _ => {
                    self.step_to(at, from_ns, StepKind::Running);
                    self.started = at;
                    open.pop();
                    continue;
                }
            };

            // A child that is used up must go, or one without a duration would be chosen for ever.
            if self.start(inner) >= from_ns.max(inner_from_ns)
                && let Some(candidates) = self.fillers.get_mut(&at)
            {
                candidates.skip(inner);
            }
            self.step_to(at, self.end(inner), StepKind::Running);
            open.push((inner, inner_from_ns.max(from_ns)));
        }
    }

    /// Returns the descendant of `inner` that ran last in the gap between `inner` and the current
    /// time, if `at` cannot have used that gap itself: it has ended, or it is a remote call.
    fn late_work(&mut self, at: usize, inner: usize) -> Option<usize> {
        let gap_ns = self.now.saturating_sub(self.end(inner));
        if gap_ns < MIN_GAP_NS || self.assembly.children(inner).is_empty() {
            return None;
        }

        let spans = self.assembly.traces();
        let (outer, callee) = (spans.view(at)?, spans.view(inner)?);
        let is_call = outer.kind() == SpanKind::Client
            || outer.kind() == SpanKind::Unspecified && outer.resource() != callee.resource();
        let request_ns = self.end(self.root) - self.start(self.root);
        let is_idle = self.end(at) < self.now || is_call && gap_ns >= request_ns / TAIL_DIVISOR;
        // Raft stores record their waits themselves.
        if !is_idle || callee.has(Key::Store) {
            return None;
        }

        let (assembly, root) = (self.assembly, self.root);
        let late = *self.outliving.get_or_insert_with(|| outliving(assembly, root)).get(&inner)?;
        let is_in_gap = (self.end(inner) + MIN_GAP_NS..=self.now).contains(&self.end(late));
        let is_store_work = spans.view(late)?.has(Key::Store);
        (is_in_gap && !is_store_work && !self.visits.contains_key(&late)).then_some(late)
    }

    /// Returns the ancestor of `from` that ended just before the current time, long after `from`
    /// did: the next track is chosen early, and starts when the current one has played.
    fn awaited_ancestor(&self, from: usize) -> Option<usize> {
        let sender = self.assembly.traces().view(from)?;
        let gap_ns = self.now.saturating_sub(self.end(from));
        // A message waits in its queue, whatever its producer's caller does meanwhile.
        if gap_ns < MIN_GAP_NS || sender.has(Key::Store) || sender.kind() == SpanKind::Producer {
            return None;
        }

        let ancestors =
            std::iter::successors(self.assembly.parent(from), |at| self.assembly.parent(*at));
        let just_before = self.now - gap_ns / RESUME_DIVISOR..=self.now;
        ancestors
            .take(MAX_ANCESTORS)
            .find(|at| just_before.contains(&self.end(*at)) && !self.visits.contains_key(at))
    }

    /// Whether a span has neither children nor handoffs.
    fn is_leaf(&self, span: usize) -> bool {
        self.assembly.children(span).is_empty()
            && self.assembly.follows(span).is_empty()
            && self.assembly.followers(span).is_empty()
    }

    fn start(&self, span: usize) -> u64 {
        self.assembly.traces().view(span).map_or(0, SpanView::start_ns)
    }

    fn end(&self, span: usize) -> u64 {
        self.assembly.traces().view(span).map_or(0, |view| view.end_ns().max(view.start_ns()))
    }

    /// Attributes the time back to `until` to span `at`, clipped to the start of the root.
    fn step_to(&mut self, at: usize, until: u64, doing: StepKind) {
        let until = until.clamp(self.start(self.root), self.now);
        let ended = self.end(at).max(until);
        if ended < self.now {
            // The span had ended, and the work that it handed off had not started.
            let doing = StepKind::HandedOver { from: at };
            self.steps.push(Step { span: self.started, from_ns: ended, to_ns: self.now, doing });
            self.now = ended;
        }
        if until < self.now {
            self.steps.push(Step { span: at, from_ns: until, to_ns: self.now, doing });
            self.now = until;
        }
    }

    fn visit(&mut self, span: usize, back: usize) {
        let assembly = self.assembly;
        let start = self.start(span);
        let recorded = assembly.follows(span).iter().filter(|link| link.kind != Some(INFERRED));
        let joined = recorded.map(|link| link.from);
        let joined = joined.filter(|from| *from != span && self.start(*from) >= start);
        let candidates =
            assembly.awaited_children(span).chain(joined).chain(awaited_tasks(assembly, span));

        let awaited = Candidates::new(assembly.traces(), start, candidates);
        self.visits.insert(span, Visit { awaited, back, is_done: false });
    }

    /// Returns the last unvisited span that `at` waited for. Spans that run in the gap between that
    /// one and the current time get the gap first.
    fn last_awaited(&mut self, at: usize) -> Option<usize> {
        while self.now > self.start(self.root) {
            let candidates = &mut self.visits.get_mut(&at)?.awaited;
            let span = match candidates.before(self.now)? {
                Awaited::Gap { span, from_ns } => {
                    self.fill(span, from_ns);
                    continue;
                }
                Awaited::Whole(span) => span,
            };

            candidates.skip(span);
            if !self.visits.contains_key(&span) {
                return Some(span);
            }
        }
        None
    }

    /// Returns the span that the walk moves to from the start of `at`.
    fn before(&mut self, at: usize) -> usize {
        let Some(visits) = self.visits.get_mut(&at) else { return self.root };
        let back = visits.back;
        if at == self.root || std::mem::replace(&mut visits.is_done, true) {
            return self.root;
        }

        // A shared batch links to other requests too.
        let caller = self.assembly.parent(at);
        if caller.is_none() && awaited_tasks(self.assembly, back).any(|task| task == at) {
            return back;
        }

        let called_at = caller.map_or(0, |caller| self.start(caller));
        if let Some(from) = self.cause(at).filter(|from| self.end(*from) > called_at) {
            let from = self.awaited_ancestor(from).unwrap_or(from);
            self.step_to(at, self.end(from), StepKind::HandedOver { from });
            self.visit(
                from,
                caller.filter(|parent| self.visits.contains_key(parent)).unwrap_or(back),
            );
            return from;
        }
        match caller {
            Some(caller) => {
                let caller = self.awaited_ancestor(caller).unwrap_or(caller);
                if !self.visits.contains_key(&caller) {
                    self.visit(caller, back);
                }
                caller
            }
            None => back,
        }
    }

    /// Returns the last span to end of those that handed off to `at`, preferring its own trace.
    fn cause(&self, at: usize) -> Option<usize> {
        let spans = self.assembly.traces();
        let trace_of = |span: usize| spans.view(span).map(SpanView::trace_id);
        let known = |link: &&HandOver<'_>| {
            // On a coarse clock, a short cause starts in the same tick.
            self.start(link.from) <= self.start(at)
                && !self.visits.contains_key(&link.from)
                && link.kind != Some(INFERRED)
        };
        let causes = self.assembly.follows(at).iter().filter(known);
        let last =
            causes.max_by_key(|link| (trace_of(link.from) == trace_of(at), self.end(link.from)));
        last.map(|link| link.from)
    }
}

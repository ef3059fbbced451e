//! Finds the caller of each span: its parent, the source of its link, or the step that it runs during.

use foldhash::HashMap;
use raftlens_model::internal::adoption::{self, orphans};
use raftlens_model::internal::assemble::{Assembly, InferredParent, Place};
use raftlens_model::internal::profile;
use raftlens_model::internal::view::SpanView as _;
use raftlens_model::{Span, SpanKind};

use super::overlaps::{TICK_NS, clock_error_ns, latest_start_ns};
use super::{MAX_DEPTH, nesting};
use crate::from_spans::Scope;

/// A span that was entered for this percentage of its time did not move between threads.
pub(super) const SYNCHRONOUS_PERCENT: u8 = 99;
/// A child outlives its parent if more than 1/N of it comes later, and more than the time in nanoseconds
/// that closing a span takes in a debug build.
const LATE_DIVISOR: u64 = 10;
const MIN_LATE_NS: u64 = 50_000;

/// What connects a span to its caller. Of two in a row, the later variant is the weaker claim.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Relation {
    Parent,
    /// It lies within its caller, on a track that interleaves its jobs.
    Nested,
    /// The reader or the analysis has chosen its parent by the times.
    InferredParent,
    Link,
    /// It runs during its caller.
    During,
    /// Most spans of its operation do, but this one does not.
    Near,
}

/// Whether a span gets a context. The callees of any other go to its caller.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Visibility {
    Shown,
    Hidden,
    /// It is not among the steps to show, and an edge through it names it.
    Wrapper,
}

/// A span below its caller.
#[derive(Clone, Copy, Debug)]
pub(super) struct Callee {
    pub(super) span: usize,
    /// Its start after allowing for rounding, in nanoseconds since the Unix epoch.
    pub(super) start_ns: u64,
    pub(super) relation: Relation,
    /// Whether it runs on another task, thread or process.
    pub(super) is_hand_off: bool,
    /// Whether the recorder has seen that its task is another one.
    pub(super) is_spawned: bool,
    /// Whether the caller does not wait for it.
    pub(super) is_detached: bool,
}

/// The selected spans of one chunk, each with at most one caller.
pub(super) struct Forest<'a, 'b> {
    pub(super) assembly: &'a Assembly<'b>,
    /// The selected spans: those of the scope by start time, and then the tasks that run during them.
    pub(super) spans: Vec<usize>,
    is_selected: Vec<bool>,
    /// By span; empty if all are shown.
    visibility: Vec<Visibility>,
    /// By span: whether its nesting records no call.
    pub(super) is_interleaved: Vec<bool>,
    /// The caller of each span that has no selected parent, and the reverse.
    callers: HashMap<usize, (usize, Relation)>,
    attached: HashMap<usize, Vec<usize>>,
}

impl<'a, 'b> Forest<'a, 'b> {
    /// The rule for spans without a parent needs all spans, so it applies only to a whole input.
    pub(super) fn new(assembly: &'a Assembly<'b>, scope: &Scope<'_>, is_whole: bool) -> Self {
        let mut forest = Forest {
            assembly,
            spans: scope.spans.clone(),
            is_selected: vec![false; assembly.traces().spans.len()],
            visibility: Vec::new(),
            is_interleaved: Vec::new(),
            callers: HashMap::default(),
            attached: HashMap::default(),
        };
        scope.spans.iter().for_each(|at| forest.is_selected[*at] = true);

        for at in &scope.spans {
            if let (None, Some((from, kind))) = (forest.parent(*at), forest.source(*at)) {
                // A span that the user has chosen as a root stays one, whatever it links to.
                if scope.roots.contains(at) {
                    continue;
                }

                let is_inferred = kind == Some(profile::INFERRED);
                forest.attach(
                    *at,
                    from,
                    if is_inferred { Relation::During } else { Relation::Link },
                );
            }
        }
        forest.attach_orphans();
        for task in if is_whole { adoption::adopt(assembly) } else { Vec::new() } {
            // A profile has no traces: its reader numbers the root spans.
            let is_other_trace = scope.is_one_trace && !forest.is_selected[task.root];
            if is_other_trace && !profile::is_slice(forest.span(task.root)) {
                continue;
            }
            let relation = if task.is_enclosed { Relation::During } else { Relation::Near };
            forest.attach(task.root, task.step, relation);
        }

        forest.break_cycles();
        forest.is_interleaved = nesting::find(assembly.traces(), &forest.spans);
        forest
    }

    /// Puts each orphan below the root of its trace, or below the callee of that root around it. A deeper
    /// step or another orphan may be open by chance.
    fn attach_orphans(&mut self) {
        let assembly = self.assembly;

        // The longer orphans come first, so one that lies within another finds the host of that.
        let mut hosts = HashMap::default();
        for InferredParent { span, parent } in orphans::adopt(assembly) {
            let mut path =
                Vec::from_iter(std::iter::successors(Some(parent), |at| assembly.parent(*at)));
            let Some(top) = path.pop() else { continue };
            let host = match assembly.place(top) {
                Place::Root => path.pop().unwrap_or(top),
                _ if hosts.contains_key(&top) => hosts[&top],
                _ => continue,
            };
            hosts.insert(span, host);

            let is_enclosed = !self.outlives(self.span(host), self.span(span));
            self.attach(span, host, if is_enclosed { Relation::During } else { Relation::Near });
        }
    }

    pub(super) fn span(&self, at: usize) -> &'b Span {
        &self.assembly.traces().spans[at]
    }

    fn parent(&self, at: usize) -> Option<usize> {
        self.assembly.parent(at).filter(|parent| self.is_selected[*parent])
    }

    /// Returns the first selected span that a span links to and that started no later, with the kind of
    /// that link. A link to a later one names work that this span waited for.
    pub(super) fn source(&self, at: usize) -> Option<(usize, Option<&'b str>)> {
        let link = self.assembly.follows(at).iter().find(|link| {
            link.from != at
                && self.is_selected[link.from]
                && self.span(link.from).start_ns <= self.span(at).start_ns
        });
        link.map(|link| (link.from, link.kind))
    }

    /// Gives a span without a caller one that is selected. What runs during a selected span is selected too.
    fn attach(&mut self, at: usize, caller: usize, relation: Relation) {
        if !self.is_selected[caller] || self.callers.contains_key(&at) {
            return;
        }
        self.callers.insert(at, (caller, relation));
        self.attached.entry(caller).or_default().push(at);

        if !self.is_selected[at] {
            for inner in self.assembly.descendants(at) {
                if !std::mem::replace(&mut self.is_selected[inner], true) {
                    self.spans.push(inner);
                }
            }
        }
    }

    /// Whether a span has a child, or any span is attached to it.
    pub(super) fn has_callees(&self, at: usize) -> bool {
        !self.assembly.children(at).is_empty() || self.attached.contains_key(&at)
    }

    /// Whether a child is a remote call that its parent can have waited for. The clocks of a client and
    /// its server may differ, so only their durations count.
    pub(super) fn is_answer(&self, parent: &Span, child: &Span) -> bool {
        match (parent.kind, child.kind) {
            (SpanKind::Producer, _) => false,
            // A span without a duration only marks an event, and would fit into any client span.
            _ if child.duration_ns() == 0 => false,
            (SpanKind::Client, SpanKind::Server) => {
                child.duration_ns() <= parent.duration_ns().saturating_add(TICK_NS)
            }
            _ => child.end_ns <= parent.end_ns && self.is_remote(parent, child),
        }
    }

    fn is_top(&self, at: usize) -> bool {
        self.parent(at).is_none() && !self.callers.contains_key(&at)
    }

    /// Detaches the first span of each cycle of links.
    fn break_cycles(&mut self) {
        if self.callers.is_empty() {
            return;
        }

        let mut is_reached = vec![false; self.is_selected.len()];
        let mut starts = self.spans.clone();
        starts.retain(|at| self.parent(*at).is_none());
        starts.sort_by_key(|at| !self.is_top(*at));

        for start in starts {
            if is_reached[start] {
                continue;
            }
            if let Some((caller, _)) = self.callers.remove(&start) {
                self.attached.entry(caller).or_default().retain(|at| *at != start);
            }

            let mut open = vec![start];
            while let Some(at) = open.pop() {
                is_reached[at] = true;
                open.extend(self.assembly.children(at).iter().filter(|at| self.is_selected[**at]));
                open.extend(self.attached.get(&at).into_iter().flatten());
            }
        }
    }

    /// Removes spans, and gives their callees to their callers.
    pub(super) fn remove(&mut self, visibility: Visibility, is_removed: impl Fn(usize) -> bool) {
        self.visibility.resize(self.is_selected.len(), Visibility::Shown);
        for at in self.spans.iter().copied() {
            if self.visibility[at] == Visibility::Shown && is_removed(at) {
                self.visibility[at] = visibility;
            }
        }
    }

    /// Returns the spans without a caller, by start time.
    pub(super) fn tops(&self) -> Vec<Callee> {
        let top = |span: &usize| Callee {
            span: *span,
            start_ns: latest_start_ns(self.span(*span)),
            relation: Relation::During,
            is_hand_off: false,
            is_spawned: false,
            is_detached: false,
        };
        let mut tops = Vec::from_iter(self.spans.iter().filter(|at| self.is_top(**at)).map(top));
        self.skip(&mut tops, |visibility| visibility != Visibility::Shown);
        tops
    }

    /// Replaces the content of `callees` by the callees of a span, by start time.
    pub(super) fn find_callees(&self, at: usize, callees: &mut Vec<Callee>) {
        callees.clear();
        self.add_callees(at, callees);
        self.skip(callees, |visibility| visibility != Visibility::Shown);
    }

    /// The same, with the wrappers in place of the steps below them.
    pub(super) fn find_direct_callees(&self, at: usize, callees: &mut Vec<Callee>) {
        callees.clear();
        self.add_callees(at, callees);
        self.skip(callees, |visibility| visibility == Visibility::Hidden);
    }

    /// Returns the spans above a span, innermost first.
    pub(super) fn callers_of(&self, at: usize) -> impl Iterator<Item = usize> {
        let caller = |at: &usize| self.parent(*at).or_else(|| Some(self.callers.get(at)?.0));
        std::iter::successors(caller(&at), caller).take(MAX_DEPTH)
    }

    pub(super) fn is_hidden(&self, at: usize) -> bool {
        self.visibility.get(at) == Some(&Visibility::Hidden)
    }

    /// Returns the wrappers between a span and the one that it is drawn below, outermost first.
    pub(super) fn wrappers(&self, at: usize) -> Vec<usize> {
        let skipped =
            self.callers_of(at).take_while(|at| self.visibility[*at] != Visibility::Shown);
        let mut wrappers = Vec::from_iter(skipped.filter(|at| !self.is_hidden(*at)));
        wrappers.reverse();
        wrappers
    }

    fn add_callees(&self, at: usize, callees: &mut Vec<Callee>) {
        for child in self.assembly.children(at).iter().filter(|child| self.is_selected[**child]) {
            let span = self.span(*child);
            let is_inferred = !span.links.is_empty() && profile::is_inferred(span);
            let polls = span.polls();
            let may_be_task = polls.is_unawaited || span.end_ns > self.span(at).end_ns;
            let is_detached = may_be_task && self.assembly.is_spawned(*child)
                || self.starts_after(self.span(at), span)
                || span.kind == SpanKind::Consumer && self.span(at).kind != SpanKind::Consumer;

            let is_spawned = polls.is_spawned;

            callees.push(Callee {
                span: *child,
                start_ns: latest_start_ns(span),
                is_spawned,
                relation: match (is_inferred, self.is_interleaved[*child]) {
                    (true, _) => Relation::InferredParent,
                    (false, true) => Relation::Nested,
                    (false, false) => Relation::Parent,
                },
                is_hand_off: is_spawned
                    || is_detached
                    || self.outlives(self.span(at), span)
                    || !is_inferred && self.runs_elsewhere(at, span),
                is_detached,
            });
        }

        for span in self.attached.get(&at).into_iter().flatten().copied() {
            let relation = self.callers[&span].1;
            let is_link = relation == Relation::Link;

            // A link does not say whether its source waits, but one that ends first cannot.
            let is_detached = is_link && self.span(span).end_ns > self.span(at).end_ns;
            callees.push(Callee {
                span,
                start_ns: latest_start_ns(self.span(span)),
                relation,
                is_hand_off: is_link,
                is_spawned: false,
                is_detached,
            });
        }
    }

    /// Replaces each skipped callee by its own, and sorts them all by start.
    fn skip(&self, callees: &mut Vec<Callee>, is_skipped: impl Fn(Visibility) -> bool) {
        let mut next = 0;
        while let Some(outer) = callees.get(next).copied().filter(|_| !self.visibility.is_empty()) {
            if !is_skipped(self.visibility[outer.span]) {
                next += 1;
                continue;
            }

            callees.swap_remove(next);
            let first = callees.len();
            self.add_callees(outer.span, callees);
            for inner in &mut callees[first..] {
                inner.relation = inner.relation.max(outer.relation);
                inner.is_hand_off |= outer.is_hand_off;
                inner.is_spawned |= outer.is_spawned;
                inner.is_detached |= outer.is_detached;
            }
        }
        callees.sort_by_key(|callee| callee.start_ns);
    }

    /// Whether a child starts after its parent has ended, by the same clock. A parent without a duration
    /// may only lack its end.
    fn starts_after(&self, parent: &Span, child: &Span) -> bool {
        child.start_ns > parent.end_ns.saturating_add(TICK_NS)
            && parent.duration_ns() > 0
            && !self.is_remote(parent, child)
    }

    /// Whether a child ends well after its parent, by the same clock, so that the parent has not waited.
    fn outlives(&self, parent: &Span, child: &Span) -> bool {
        let late_ns = child.end_ns.saturating_sub(parent.end_ns);
        late_ns > MIN_LATE_NS.max(child.duration_ns() / LATE_DIVISOR)
            && late_ns > clock_error_ns(&parent.time_ns(), &child.time_ns())
            && parent.duration_ns() > 0
            && !self.is_remote(parent, child)
    }

    /// Whether a child runs on another thread or process than its parent.
    fn runs_elsewhere(&self, at: usize, span: &Span) -> bool {
        let parent = self.span(at);
        if self.is_remote(parent, span)
            || (parent.kind, span.kind) == (SpanKind::Client, SpanKind::Server)
        {
            return true;
        }

        // A future moves between the threads of its runtime, and so its calls do too.
        let lanes = profile::lane_of(span).and_then(|lane| Some((lane, profile::lane_of(parent)?)));
        lanes.is_some_and(|(one, other)| one != other)
            && parent.busy_percent().is_none_or(|percent| percent >= SYNCHRONOUS_PERCENT)
    }

    /// Whether two spans are of different processes. One that lacks the service name of the other may
    /// well be of the same.
    pub(super) fn is_remote(&self, one: &Span, other: &Span) -> bool {
        if one.resource == other.resource {
            return false;
        }

        let resources = &self.assembly.traces().resources;
        let [one, other] = [one, other].map(|span| resources.get(span.resource as usize));
        let [is_named, is_other_named] =
            [one, other].map(|resource| resource.and_then(|it| it.service_name()).is_some());
        one != other && is_named == is_other_named
    }
}

//! Merges the calling contexts of shared code into one step, which then has several callers.
//!
//! Contexts of one operation are shared code if they have the same two or more callees, or if their only
//! callee is the same shared code. Leaves stay apart: a shared logger or allocator would tie every part of a
//! chart to every other. pprof's graph merges all contexts of a function, and a calling context tree none.
//!
//! Below a shared step, each edge happened, but a path from one of its callers need not have.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::rc::Rc;

use foldhash::HashMap;
use raftlens_render::internal::NodeKind;

use super::bodies::Body;
use super::contexts::{
    Arrivals, Context, ContextId, ContextTree, DataEdge, Merged, Operation, Recursion, RunDetail,
    Subject,
};
use super::order::usual_order;
use super::samples::sampled_contexts;
use super::siblings::GroupName;
use super::source_words::SourceWords;

/// A call is concurrent with another if 1/N of its spans are. Less would be an exception.
const CONCURRENT_DIVISOR: u64 = 4;

/// The index of a step, and of a call.
pub(super) type StepId = usize;
pub(super) type CallId = usize;

/// A node of the chart: one context, all those of some shared code, or some equal siblings.
#[derive(Default)]
pub(super) struct Step<'a> {
    /// The operation of its first context.
    pub(super) operation: usize,
    pub(super) contexts: Vec<ContextId>,
    /// For equal siblings: their name, and all their operations.
    pub(super) group: Option<GroupName>,
    pub(super) members: BTreeSet<usize>,
    pub(super) figures: Merged<'a>,
    /// In a comparison, the figures of the earlier run.
    pub(super) before: Merged<'a>,
    /// The calls that it makes, in the order in which they start, and those that lead to it.
    pub(super) calls: Vec<CallId>,
    pub(super) callers: Vec<CallId>,
    pub(super) recursion: Option<Recursion>,
    /// The operation that its spans link to, besides their caller.
    pub(super) follows: Option<usize>,
    pub(super) data_edges: Vec<&'a DataEdge>,
    /// Whether it is a sample or lies below one, so that its total is a lower bound.
    pub(super) is_sampled: bool,
}

/// An edge of the chart, or the way into a root.
#[derive(Default)]
pub(super) struct StepCall<'a> {
    pub(super) caller: Option<StepId>,
    pub(super) step: StepId,
    /// Its first context, and the least number of calls between a root and any of them.
    pub(super) context: ContextId,
    pub(super) depth: usize,
    /// The figures of the callee for this caller alone.
    pub(super) figures: Merged<'a>,
    pub(super) before: Merged<'a>,
    pub(super) arrivals: Arrivals,
    /// The number of spans of the caller that make it, and of its spans that they do not wait for. Unlike
    /// `arrivals`, both look past a client span without a node.
    pub(super) distinct_callers: u64,
    detached: u64,
    /// The time in which those spans waited for it, in nanoseconds.
    awaited_ns: u128,
    /// The time in which the caller has such a call open, in nanoseconds. That includes the transit.
    pub(super) time_ns: u128,
    /// Whether that is a lower bound, since it is a sample or lies below one.
    pub(super) is_sampled: bool,
    /// The critical-path time of its client spans, in nanoseconds, if those have no node.
    pub(super) transit_ns: Option<u128>,
    /// Whether only recursive calls took it, so that a path through it is no stack of a trace.
    pub(super) is_after_recursion: bool,
    /// The calls of the same caller that it overlaps, which may include itself.
    pub(super) concurrent: Vec<CallId>,
    /// The most of its spans that one span of the caller had open at once, if several.
    pub(super) peak: Option<usize>,
    /// Whether a source has given it its position.
    pub(super) is_in_source: bool,
    /// Whether an author's choice of steps, if there is one, includes it.
    pub(super) is_shown: bool,
}

impl StepCall<'_> {
    /// Whether it mostly goes to another process, and its caller waits for the answer.
    pub(super) fn is_awaited_remote(&self) -> bool {
        self.arrivals.are_most(self.arrivals.answered) && !self.arrivals.are_most(self.detached)
    }

    /// Returns the mean time for which a span of the caller waits for all its calls, in nanoseconds.
    pub(super) fn mean_wait_ns(&self) -> Option<u128> {
        let is_awaited = self.detached == 0 && self.arrivals.inferred == 0 && !self.is_sampled;
        self.awaited_ns.checked_div(self.distinct_callers.into()).filter(|_| is_awaited)
    }

    /// Whether spans record some of its calls, while others only run during the caller.
    pub(super) fn is_partly_recorded(&self) -> bool {
        (1..self.arrivals.count).contains(&self.arrivals.inferred)
    }

    /// Returns its number of spans; in a comparison, those of both runs.
    fn count(&self) -> u64 {
        self.figures.calls + self.before.calls
    }
}

/// The steps of a tree, and the calls between them.
pub(super) struct Steps<'a> {
    pub(super) tree: &'a ContextTree,
    pub(super) steps: Vec<Step<'a>>,
    pub(super) calls: Vec<StepCall<'a>>,
    /// By context. A client span without a node has the call of its server span.
    pub(super) call_of: Vec<CallId>,
    /// The bodies that have been mined, by their calls.
    pub(super) bodies: RefCell<HashMap<Vec<CallId>, Rc<Body>>>,
    /// Whether the spans are one run, whose steps have a total time, and not repeated requests.
    pub(super) has_totals: bool,
}

impl<'a> Steps<'a> {
    /// A client span is only the edge to its server span, unless it `needs_node`. A context that an author
    /// has left out adds nothing to the figures of shared code.
    pub(super) fn new(
        tree: &'a ContextTree,
        needs_node: &dyn Fn(ContextId) -> bool,
        is_shown: &[bool],
        groups: &[Option<GroupName>],
        words: &SourceWords<'_>,
    ) -> Steps<'a> {
        let mut callees = vec![Vec::new(); tree.contexts.len()];
        for (id, context) in tree.contexts.iter().enumerate() {
            context.caller.inspect(|caller| callees[*caller].push(id));
        }

        let is_edge = |id: ContextId| is_answered(tree, id, &callees[id]) && !needs_node(id);
        let is_edge = Vec::from_iter((0..callees.len()).map(is_edge));

        let mut steps = Steps {
            tree,
            steps: Vec::new(),
            calls: Vec::new(),
            call_of: vec![0; callees.len()],
            bodies: RefCell::default(),
            has_totals: tree.subject != Subject::Requests,
        };
        let mut codes = shared_code(tree, &callees);
        codes
            .iter_mut()
            .zip(is_shown)
            .for_each(|(code, is_shown)| *code = code.filter(|_| *is_shown));

        steps.add_contexts(&is_edge, &codes, groups);
        steps.add_figures(&is_edge);
        for (call, is_shown) in steps.call_of.iter().zip(is_shown) {
            steps.calls[*call].is_shown |= is_shown;
        }

        // The place of a call among its siblings is that of its client span.
        let placed = tree.contexts.iter().zip(&steps.call_of).map(|(context, call)| {
            context.caller.is_some_and(|caller| !is_edge[caller]).then_some(*call)
        });
        let placed = Vec::from_iter(placed);
        steps.count_callers(&placed);
        steps.order_calls(&|id| {
            if is_shown[id] { words.call(id).position } else { Vec::new() }
        });

        steps.find_concurrent();
        if tree.is_timeless {
            steps.sort_concurrent_by_name();
        }
        steps
    }

    pub(super) fn operation(&self, step: StepId) -> &'a Operation {
        &self.tree.operations()[self.steps[step].operation]
    }

    /// Returns the number of steps, with each client span that is only an edge.
    pub(super) fn full_node_count(&self) -> usize {
        self.steps.len() + self.calls.iter().filter(|call| call.transit_ns.is_some()).count()
    }

    /// Whether the steps are of several services. One that is hidden altogether has no step.
    pub(super) fn has_services(&self) -> bool {
        let services = (0..self.steps.len()).map(|step| &self.operation(step).service);
        let mut services = services.filter(|name| !name.is_empty());
        services.next().is_some_and(|first| services.any(|name| name != first))
    }

    /// Returns the name of a step in full.
    pub(super) fn name(&self, step: StepId) -> &str {
        self.steps[step]
            .group
            .as_ref()
            .map_or(&self.operation(step).node.identity, |it| &it.pattern)
    }

    /// Returns the number of operations that some calls lead to. Equal siblings count one by one.
    pub(super) fn count_callees(&self, calls: &[CallId]) -> usize {
        calls.iter().map(|call| self.steps[self.calls[*call].step].members.len().max(1)).sum()
    }

    /// Returns the step of a context.
    pub(super) fn step_of(&self, id: ContextId) -> StepId {
        self.calls[self.call_of[id]].step
    }

    /// Finds the call of each context, callers first. `codes` numbers the shared code, and `groups`
    /// names the equal siblings, if any.
    fn add_contexts(
        &mut self,
        is_edge: &[bool],
        codes: &[Option<usize>],
        groups: &[Option<GroupName>],
    ) {
        let contexts = &self.tree.contexts;
        let mut known_calls = HashMap::default();
        let mut shared: HashMap<usize, StepId> = HashMap::default();

        for (id, context) in contexts.iter().enumerate().filter(|(id, _)| !is_edge[*id]) {
            let client = context.caller.filter(|caller| is_edge[*caller]);
            let outer = &contexts[client.unwrap_or(id)];
            let caller = outer.caller.map(|caller| self.step_of(caller));

            let group = groups.get(id).and_then(Option::as_ref);
            let key = (caller, group.ok_or(context.operation), outer.is_link, context.queue);
            let call = *known_calls.entry(key).or_insert(self.calls.len());
            self.call_of[id] = call;
            client.inspect(|client| self.call_of[*client] = call);
            if let Some(known) = self.calls.get(call) {
                self.steps[known.step].members.extend(group.map(|_| context.operation));
                continue;
            }

            let new = self.steps.len();
            let code = codes[id].filter(|_| group.is_none());
            let step = code.map_or(new, |code| *shared.entry(code).or_insert(new));
            if step == new {
                self.steps.push(Step {
                    operation: context.operation,
                    group: group.cloned(),
                    members: group.map(|_| context.operation).into_iter().collect(),
                    ..Step::default()
                });
            }
            self.steps[step].callers.push(call);
            self.calls.push(StepCall {
                caller,
                step,
                context: id,
                depth: context.depth,
                is_after_recursion: true,
                ..StepCall::default()
            });
        }
    }

    fn add_figures(&mut self, is_edge: &[bool]) {
        // For each context, the depth at which the solid edges to it begin.
        let mut solid_from: Vec<usize> = Vec::new();
        let is_sampled = sampled_contexts(self.tree);

        for (id, context) in self.tree.contexts.iter().enumerate() {
            let outer = context.caller.map_or(0, |caller| solid_from[caller]);
            let is_after_recursion = context.direct_from > outer;
            solid_from.push(if is_after_recursion { context.depth } else { outer });

            let call = &mut self.calls[self.call_of[id]];
            let has_client = context.caller.is_some_and(|caller| is_edge[caller]);
            if !has_client {
                call.distinct_callers += context.arrivals.callers;
                call.awaited_ns += context.arrivals.awaited_ns;
                call.detached += context.arrivals.detached.max(context.arrivals.outlasting);
                call.time_ns += context.figures.open_ns.max(context.before.open_ns);
                call.is_after_recursion &= is_after_recursion;
            }
            if is_edge[id] {
                *call.transit_ns.get_or_insert(0) += context.figures.own_ns;
                call.arrivals.inferred += context.arrivals.inferred;
                continue;
            }

            call.depth = call.depth.min(context.depth);
            call.figures.merge(&context.figures);
            call.before.merge(&context.before);
            call.arrivals.merge(&context.arrivals);
            call.is_sampled |= is_sampled[id];

            let step = &mut self.steps[call.step];
            step.contexts.push(id);
            step.figures.merge(&context.figures);
            step.before.merge(&context.before);
            step.is_sampled |= is_sampled[id];
            step.recursion = step.recursion.or(context.recursion);
            step.follows = step.follows.or(context.follows);
            step.data_edges.extend(&context.data_edges);
        }

        if self.has_totals {
            for step in &mut self.steps {
                step.figures.join_requests();
                step.before.join_requests();
            }
        }
    }

    /// Counts the spans of a caller that make each call. `placed` has the call of each context.
    fn count_callers(&mut self, placed: &[Option<CallId>]) {
        let mut context_counts = vec![0; self.calls.len()];
        placed.iter().flatten().for_each(|call| context_counts[*call] += 1);

        for (id, context_count) in context_counts.into_iter().enumerate() {
            let Some(caller) = self.calls[id].caller else { continue };

            // A batch stands below one of the spans that it links to, but serves them all.
            let is_unknown = context_count > 1 && self.run_detail(caller) == RunDetail::Incomplete;
            if self.calls[id].arrivals.batches > 0 || is_unknown {
                self.calls[id].distinct_callers = 0;
            } else if context_count > 1 {
                // One span may reach a step through several contexts, such as client spans of several names.
                let runs = self.runs_of(caller).filter(|(run, _)| run.iter().any(|it| it.0 == id));
                self.calls[id].distinct_callers = runs.map(|(_, count)| count).sum();
            }
        }
    }

    fn order_calls(&mut self, in_source: &dyn Fn(ContextId) -> Vec<usize>) {
        let in_source = Vec::from_iter(self.calls.iter().map(|call| in_source(call.context)));
        for (call, position) in self.calls.iter_mut().zip(&in_source) {
            call.is_in_source = !position.is_empty();
        }

        let first_starts = self.has_totals.then(|| self.first_starts());
        let runs = (0..self.steps.len()).flat_map(|step| self.runs_of(step));
        for call in usual_order(runs, &in_source, first_starts) {
            if let Some(caller) = self.calls[call].caller {
                self.steps[caller].calls.push(call);
            }
        }
    }

    /// Returns the first start of each call, in nanoseconds since the Unix epoch.
    fn first_starts(&self) -> Vec<u128> {
        let mut starts = vec![u128::MAX; self.calls.len()];
        for (context, call) in self.tree.contexts.iter().zip(&self.call_of) {
            starts[*call] = starts[*call].min(context.start_ns.into());
        }
        starts
    }

    /// Gives each group of adjacent concurrent calls a fixed order. `select!` starts its branches at random.
    fn sort_concurrent_by_name(&mut self) {
        for id in 0..self.steps.len() {
            let mut calls = std::mem::take(&mut self.steps[id].calls);
            let are_concurrent = |one: &CallId, next: &CallId| {
                self.calls[*one].concurrent.contains(next)
                    || self.calls[*next].concurrent.contains(one)
            };
            for group in calls.chunk_by_mut(are_concurrent) {
                group.sort_by_key(|call| &self.operation(self.calls[*call].step).node.identity);
            }
            self.steps[id].calls = calls;
        }
    }

    /// Adds up the counts of pairs of contexts by their calls.
    fn by_calls(
        &self,
        counts: &HashMap<(ContextId, ContextId), u64>,
    ) -> HashMap<(CallId, CallId), u64> {
        let mut sums = HashMap::default();
        for ((one, other), count) in counts {
            *sums.entry((self.call_of[*one], self.call_of[*other])).or_default() += count;
        }
        sums
    }

    fn find_concurrent(&mut self) {
        let proven = self.by_calls(&self.tree.overlaps.counts);
        let enclosed = self.by_calls(&self.tree.overlaps.enclosed);
        let ties = self.by_calls(&self.tree.overlaps.ties);
        let is_usual =
            |call: CallId, count: u64| count * CONCURRENT_DIVISOR >= self.calls[call].count();

        // A wrapper ends after its step. A call that often does not is no wrapper in its other overlaps either.
        // Lying within the other is no such evidence, since two operations may call each other.
        let mut counts = proven.clone();
        for (&(inner, outer), count) in enclosed.iter() {
            let counterexamples = [&proven, &ties].map(|counts| counts.get(&(outer, inner)));
            let counterexamples: u64 = counterexamples.into_iter().flatten().sum();

            // Of two concurrent calls around it, at most one is its wrapper, so one counterexample is enough.
            let has_rival = || {
                enclosed.iter().any(|(&(own, rival), times)| {
                    let crossings = proven.get(&(outer, rival)).copied().unwrap_or(0);
                    own == inner
                        && is_usual(inner, *times)
                        && rival != outer
                        && is_usual(outer, crossings)
                })
            };
            if inner != outer
                && (is_usual(outer, counterexamples) || counterexamples > 0 && has_rival())
            {
                *counts.entry((inner, outer)).or_default() += count;
            }
        }

        counts.retain(|(one, _), count| is_usual(*one, *count));
        for (one, other) in counts.into_keys() {
            self.calls[one].concurrent.push(other);
        }

        // The peak of each of several equal siblings is not that of them all.
        for (id, peak) in &self.tree.overlaps.peaks {
            let call = &mut self.calls[self.call_of[*id]];
            if self.steps[call.step].group.is_none() {
                call.peak = call.peak.max(Some(*peak));
            }
        }
    }
}

/// Whether a context is a client whose calls one server span each answers.
fn is_answered(tree: &ContextTree, id: ContextId, callees: &[ContextId]) -> bool {
    let (client, operation) = (&tree.contexts[id], tree.operation(id));
    let (Some(caller), &[callee]) = (client.caller, callees) else { return false };
    let server = &tree.contexts[callee];

    let counts = |context: &Context| (context.figures.calls, context.before.calls);
    operation.is_client
        && operation.service == tree.operation(caller).service
        && !tree.operation(callee).is_client
        && counts(client) == counts(server)
        && server.arrivals.hand_offs == server.arrivals.count
        && client.figures.failures <= server.figures.failures
}

/// Returns the context that decides, if a context is one of its outcomes. Equal outcomes converge in one node.
fn decision_of(tree: &ContextTree, id: ContextId) -> Option<ContextId> {
    let outcome = tree.operation(id);
    if outcome.node.kind != NodeKind::Case {
        return None;
    }

    let mut above = std::iter::successors(Some(id), |id| tree.contexts[*id].caller);
    above.find(|id| Some(tree.contexts[*id].operation) == outcome.outer)
}

/// Numbers the contexts so that those of the same shared code are equal. Any other gets `None`.
fn shared_code(tree: &ContextTree, callees: &[Vec<ContextId>]) -> Vec<Option<usize>> {
    /// What a context calls: several operations, or one piece of shared code.
    #[derive(PartialEq, Eq, Hash)]
    enum Callees {
        Operations(Vec<usize>),
        Code(usize),
        /// Nothing: it is an outcome of the decision in this context.
        Outcome(ContextId),
    }

    let contexts = &tree.contexts;
    let mut numbers = HashMap::default();
    let mut codes = vec![None; contexts.len()];

    for (id, context) in contexts.iter().enumerate().rev() {
        let mut operations = Vec::from_iter(callees[id].iter().map(|at| contexts[*at].operation));
        operations.sort_unstable();
        operations.dedup();

        let called = match callees[id][..] {
            _ if operations.len() > 1 => Some(Callees::Operations(operations)),
            [only] => codes[only].map(Callees::Code),
            [] => decision_of(tree, id).map(Callees::Outcome),
            _ => None,
        };

        // A root stays an entry point, and a step is not merged with one that it runs within.
        let mut callers = std::iter::successors(context.caller, |id| contexts[*id].caller);
        let Some(called) = called.filter(|_| context.caller.is_some()) else { continue };
        if !callers.any(|caller| contexts[caller].operation == context.operation) {
            let next = numbers.len();
            codes[id] = Some(*numbers.entry((context.operation, called)).or_insert(next));
        }
    }
    codes
}

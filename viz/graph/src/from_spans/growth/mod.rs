//! Grows a chart from the roots of a calling context tree.
//!
//! This is a best-first search, so every drawn node has its caller. One order of all calls serves every
//! node limit:
//!
//! 1. the paths to the steps that a finding or an author names;
//! 2. the stages, which have a tenth of all time;
//! 3. in a comparison, the steps that are new or gone;
//! 4. all others, by their time, which counts less after each fork.
//!
//! In columns, a deep call may have no room where a later one has. It is then skipped, with all below it.
//!
//! pprof trims its graph by cumulative time alone. One slow step then fills the chart with its details,
//! and hides the other stages of the program. `chart` turns the first calls of the order into a graph.

mod chart;
mod conditions;
mod outline;

use std::cmp::Reverse;
use std::collections::{HashMap, HashSet};

use raftlens_render::internal::DEFAULT_MAX_NODES;

use super::contexts::{ContextId, ContextTree, Subject};
use super::edits::{Edits, StepError};
use super::siblings::{GroupName, Siblings};
use super::source_words::SourceWords;
use super::steps::StepCall;
use super::steps::{CallId, Steps};
use super::{names, samples};
use crate::call_tree::names::ExpandError;
use crate::call_tree::select;
use crate::call_tree::select::{Frontier, Ranked};
use crate::span_source::Placement;

pub(super) use chart::Form;
pub use chart::TreeChart;

/// A step is a stage from 1/N of all time. The golden file `deep_stage` needs it.
const STAGE_DIVISOR: u128 = 10;
/// The time of a step counts 1/N for each fork above it. The golden file `slow_step` needs it.
const FORK_DIVISOR: f64 = 3.0;

/// What a chart must show, and how much else.
#[derive(Clone, Debug, Default)]
pub struct Limits {
    /// Maximum number of nodes; by default, as many as are legible.
    pub max_nodes: Option<usize>,
    /// Maximum number of calls between a root and a node.
    pub max_depth: Option<usize>,
    /// Services, modules and operations to draw in full.
    pub expand: Vec<String>,
    /// Contexts that are drawn at any limit, each as a node of its own.
    pub pinned: Vec<ContextId>,
    /// An author's choices. The tree has already applied `hide`.
    pub edits: Edits,
}

/// How much a call matters, the most important last.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
enum GrowthTier {
    #[default]
    Detail,
    Changed,
    Stage,
}

/// An order of growth, with the number of its calls before the details.
pub(super) struct GrowthRanking {
    order: Vec<CallId>,
    major: usize,
}

/// The steps of a tree, with the order in which their calls enter a chart.
pub(super) struct Growth<'a> {
    steps: Steps<'a>,
    edits: &'a Edits,
    words: &'a SourceWords<'a>,
    /// The parts of the condition of each call that shows one.
    conditions: HashMap<CallId, Vec<String>>,
    /// By call: the most time of it or of any call below it, in nanoseconds, and their highest tier.
    weights: Vec<u128>,
    tiers: Vec<GrowthTier>,
    /// By call: whether it or any call below it has failed.
    has_failures: Vec<bool>,
    /// By step.
    is_pinned: Vec<bool>,
    /// The most important first.
    roots: Vec<CallId>,
    /// The minor root contexts that nobody has asked for, in ascending order. They are not drawn.
    minor_roots: Vec<ContextId>,
    /// The number of nodes that a chart would have without a limit.
    full_node_count: usize,
    pub(super) order: Vec<CallId>,
    is_ordered: Vec<bool>,
    /// The calls that `Limits::expand` adds to any chart.
    expanded: Vec<CallId>,
    /// The numbers of calls in the first part of the order, and before the details.
    pub(super) required: usize,
    pub(super) major: usize,
}

impl<'a> Growth<'a> {
    pub(super) fn new(
        tree: &'a ContextTree,
        limits: &'a Limits,
        words: &'a SourceWords<'a>,
    ) -> Result<Growth<'a>, StepError> {
        Growth::with_groups(tree, limits, words, &|_| true)
    }

    /// Merges only the equal siblings whose name `is_wanted`.
    fn with_groups(
        tree: &'a ContextTree,
        limits: &'a Limits,
        words: &'a SourceWords<'a>,
        is_wanted: &dyn Fn(&GroupName) -> bool,
    ) -> Result<Growth<'a>, StepError> {
        let is_shown = shown_contexts(tree, &limits.edits.show, &[]);
        let mut pinned = limits.pinned.clone();
        for name in limits.edits.named_steps().filter(|name| !words.is_state(name)) {
            pinned.push(longest_named(tree, name, &is_shown)?);
        }

        let mut is_shown = shown_contexts(tree, &limits.edits.show, &pinned);

        // If only fields and records are to be shown, the chart leads to the steps that use them.
        if limits.edits.show.iter().all(|name| words.is_state(name)) {
            let all = is_shown.iter().zip(&tree.contexts);
            let users =
                all.map(|(is_shown, it)| *is_shown || !words.usages(it.operation).is_empty());
            is_shown = with_callers(tree, users.collect());
        }

        // A client span that the source explains is a step of the program.
        let needs_node = |id: ContextId| {
            pinned.contains(&id)
                || limits.expand.contains(&tree.operation(id).node.identity)
                || matches!(tree.operation(id).placement, Placement::Found(_))
        };
        let mut steps = Steps::new(tree, &needs_node, &is_shown, &[], words);
        let full_node_count = steps.full_node_count();
        let is_expanded = expanded(tree, &limits.expand)?;

        // With room for all of them, each client span and each sibling is drawn as it was recorded.
        let has_room_for_all = limits.max_nodes.is_some_and(|max| max >= full_node_count);
        if has_room_for_all {
            steps = Steps::new(tree, &|_| true, &is_shown, &[], words);
        } else {
            let mut groups = equal_siblings(tree, limits, &is_shown, &is_expanded);
            groups.iter_mut().for_each(|group| *group = group.take().filter(is_wanted));
            if groups.iter().any(Option::is_some) {
                steps = Steps::new(tree, &needs_node, &is_shown, &groups, words);
            }
        }

        let mut growth = Growth {
            edits: &limits.edits,
            words,
            conditions: conditions::labels(&steps, words),
            weights: Vec::new(),
            tiers: Vec::new(),
            has_failures: vec![false; steps.calls.len()],
            is_pinned: vec![false; steps.steps.len()],
            roots: Vec::new(),
            minor_roots: Vec::new(),
            full_node_count,
            order: Vec::new(),
            is_ordered: vec![false; steps.calls.len()],
            expanded: Vec::new(),
            required: 0,
            major: 0,
            steps,
        };
        pinned.iter().for_each(|id| growth.is_pinned[growth.steps.step_of(*id)] = true);

        let is_expanded = with_callers(tree, is_expanded);
        growth.expanded = growth.calls_of(&is_expanded).collect();

        if !has_room_for_all && !limits.edits.has_all_roots && limits.edits.show.is_empty() {
            growth.minor_roots = minor_roots(&growth.steps);
            growth.minor_roots.retain(|root| !pinned.contains(root) && !is_expanded[*root]);
        }

        let has_failed = tree.contexts.iter().map(|context| context.figures.failures > 0);
        let has_failures = with_callers(tree, has_failed.collect());
        for call in Vec::from_iter(growth.calls_of(&has_failures)) {
            growth.has_failures[call] = true;
        }

        growth.weigh();
        growth.find_roots(&pinned);
        growth.add_required(&pinned);
        growth.add_others(&growth.allowed_calls(limits, &is_shown));
        Ok(growth)
    }

    /// Returns the number of calls that can be drawn.
    pub(super) fn len(&self) -> usize {
        self.order.len()
    }

    pub(super) fn ranking(&self) -> GrowthRanking {
        GrowthRanking { order: self.order.clone(), major: self.major }
    }

    pub(super) fn set_ranking(&mut self, GrowthRanking { order, major }: GrowthRanking) {
        (self.order, self.major) = (order, major);
    }

    /// Begins its order with the contexts of the first `count` calls of another growth of the same tree. Returns
    /// the number of its own calls that those are.
    pub(super) fn begin_with(&mut self, other: &Growth<'_>, count: usize) -> usize {
        let drawn = HashSet::<CallId>::from_iter(other.order.iter().take(count).copied());
        let is_drawn = Vec::from_iter(other.steps.call_of.iter().map(|call| drawn.contains(call)));
        let own = HashSet::<CallId>::from_iter(self.calls_of(&is_drawn));

        self.order.sort_by_key(|call| !own.contains(call));
        self.order.iter().take_while(|call| own.contains(call)).count()
    }

    /// Moves the calls that fit to the start of its order, and returns their number.
    pub(super) fn fill(&mut self, fits: &dyn Fn(&Growth<'_>, &[CallId]) -> bool) -> usize {
        // Pass-throughs and further calls of a shared step need no node of their own.
        let most = (2 * DEFAULT_MAX_NODES).clamp(self.required, self.len());
        let ends = |id: &CallId| Ranked {
            caller: self.steps.calls[*id].caller,
            callee: self.steps.calls[*id].step,
        };

        let mut order = self.order.clone();
        let count =
            select::fill(&mut order, self.required..=most, &ends, &|drawn| fits(self, drawn));
        self.major =
            order[..count].iter().filter(|call| self.order[..self.major].contains(call)).count();
        self.order = order;
        count
    }

    fn calls_of(&self, is_chosen: &[bool]) -> impl Iterator<Item = CallId> {
        let calls = self.steps.call_of.iter().zip(is_chosen);
        calls.filter(|(_, is_chosen)| **is_chosen).map(|(call, _)| *call)
    }

    fn weigh(&mut self) {
        let tree = self.steps.tree;
        let times = tree.contexts.iter().map(|one| one.figures.open_ns.max(one.before.open_ns));
        let mut weights = Vec::from_iter(times);
        samples::raise_weights(tree, &mut weights);

        // A slice within its namesake mostly repeats the steps around it. Only other steps count there.
        let is_inner = inner_slices(tree);
        let mut is_outside = vec![false; tree.operations().len()];
        for (context, is_inner) in tree.contexts.iter().zip(&is_inner) {
            is_outside[context.operation] |= !is_inner;
        }
        for (id, context) in tree.contexts.iter().enumerate() {
            if is_inner[id] && is_outside[context.operation] {
                weights[id] = 0;
            }
        }

        // A step that failed matters, however fast it did so: it weighs as much as its longest sibling.
        let mut longest = vec![0; weights.len()];
        for (context, weight) in tree.contexts.iter().zip(&weights) {
            context.caller.inspect(|caller| longest[*caller] = longest[*caller].max(*weight));
        }
        for (context, weight) in tree.contexts.iter().zip(&mut weights) {
            if let Some(caller) = context.caller.filter(|_| context.figures.failures > 0) {
                *weight = longest[caller];
            }
        }

        // A caller weighs at least as much as a callee, which can only be drawn through it.
        let mut is_changed = vec![false; weights.len()];
        for (id, context) in tree.contexts.iter().enumerate().rev() {
            is_changed[id] |=
                tree.is_comparison && context.figures.calls.min(context.before.calls) == 0;
            if let Some(caller) = context.caller {
                weights[caller] = weights[caller].max(weights[id]);
                is_changed[caller] |= is_changed[id];
            }
        }

        // A client span comes before its server span, and has its time.
        self.weights = vec![0; self.steps.calls.len()];
        self.tiers = vec![GrowthTier::Detail; self.steps.calls.len()];
        for (id, call) in self.steps.call_of.iter().copied().enumerate() {
            if tree.contexts[id].caller.is_none_or(|caller| self.steps.call_of[caller] != call) {
                self.weights[call] += weights[id];
            }
            if is_changed[id] {
                self.tiers[call] = GrowthTier::Changed;
            }
        }

        let all_ns: u128 =
            (0..weights.len()).filter(|id| tree.is_root(*id)).map(|id| weights[id]).sum();
        for (tier, weight) in self.tiers.iter_mut().zip(&self.weights) {
            if *weight > 0 && weight * STAGE_DIVISOR >= all_ns {
                *tier = GrowthTier::Stage;
            }
        }
    }

    fn find_roots(&mut self, pinned: &[ContextId]) {
        let Steps { tree, calls, steps, .. } = &self.steps;
        let pinned_roots = Vec::from_iter(pinned.iter().map(|id| self.path_to(*id)[0]));

        // The roots beyond the limits of the tree are many operations, which only the legend counts.
        let mut roots = Vec::from_iter(0..calls.len());
        roots.retain(|call| {
            calls[*call].caller.is_none()
                && self.minor_roots.binary_search(&calls[*call].context).is_err()
                && (!tree.operation(calls[*call].context).is_rest || pinned_roots.contains(call))
        });

        // An operation without callees makes no useful chart, however long it took.
        roots.sort_by_key(|call| {
            let is_leaf = steps[calls[*call].step].calls.is_empty();
            (!pinned_roots.contains(call), is_leaf, Reverse(self.weights[*call]))
        });
        self.roots = roots;
    }

    /// Returns the calls from a root to a context.
    fn path_to(&self, id: ContextId) -> Vec<CallId> {
        let contexts = std::iter::successors(Some(id), |id| self.steps.tree.contexts[*id].caller);
        let mut path = Vec::from_iter(contexts.map(|id| self.steps.call_of[id]));
        path.reverse();
        path
    }

    fn push(&mut self, call: CallId) {
        if !std::mem::replace(&mut self.is_ordered[call], true) {
            self.order.push(call);
        }
    }

    fn add_required(&mut self, pinned: &[ContextId]) {
        let first = self.roots.first().copied();
        let paths = pinned.iter().flat_map(|id| self.path_to(*id));
        for call in Vec::from_iter(first.into_iter().chain(paths)) {
            self.push(call);
        }
        self.required = self.order.len();
        self.major = self.required;
    }

    /// Returns, for each call, whether it is near enough to a root, and on a path to a step to show.
    fn allowed_calls(&self, limits: &Limits, is_shown: &[bool]) -> Vec<bool> {
        let mut is_allowed = vec![false; self.steps.calls.len()];
        for call in self.calls_of(is_shown) {
            is_allowed[call] =
                limits.max_depth.is_none_or(|max| self.steps.calls[call].depth <= max);
        }
        is_allowed
    }

    fn add_others(&mut self, is_allowed: &[bool]) {
        // Each further root counts less, so that a chart is no mere list of them.
        let mut frontier = Frontier::default();
        let mut factors = vec![1.0; self.steps.calls.len()];
        for (rank, root) in (1..).zip(self.roots.iter().copied()) {
            factors[root] /= f64::from(rank);
            frontier.push(self.tiers[root], self.score(root) * factors[root], root);
        }

        let mut is_open = vec![false; self.steps.steps.len()];
        while let Some((tier, score, call)) = frontier.pop() {
            if !is_allowed[call] {
                continue;
            }
            self.push(call);
            if tier > GrowthTier::Detail {
                self.major = self.order.len();
            }

            let StepCall { caller, step, .. } = self.steps.calls[call];
            if std::mem::replace(&mut is_open[step], true) {
                continue;
            }
            let calls = &self.steps.steps[step].calls;
            let factor = factors[call] / if calls.len() > 1 { FORK_DIVISOR } else { 1.0 };
            for inner in calls.iter().copied() {
                factors[inner] = factor;
                frontier.push(self.tiers[inner], self.score(inner) * factor, inner);
            }

            // One of several roots says little alone, so its longest callee comes with it.
            if self.roots.len() > 1
                && caller.is_none()
                && let Some(longest) = calls.iter().rev().max_by_key(|it| self.weights[**it])
            {
                frontier.push(self.tiers[*longest], score, *longest);
            }
        }
    }

    fn score(&self, call: CallId) -> f64 {
        match self.weights[call] {
            // Simulated code and events take no time. They come last, the frequent ones first.
            0 => self.steps.calls[call].figures.calls as f64 * f64::EPSILON,
            weight => weight as f64,
        }
    }
}

/// Returns the roots that have less time than a stage of the longest step, and no step of the program: they have only
/// client spans, or stand without callees beside requests.
fn minor_roots(steps: &Steps<'_>) -> Vec<ContextId> {
    let tree = steps.tree;
    if tree.subject == Subject::Run || tree.has_inner_roots {
        return Vec::new();
    }

    let time_ns = |id: &ContextId| steps.calls[steps.call_of[*id]].time_ns;
    let mut roots = Vec::from_iter((0..tree.node_count()).filter(|id| tree.is_root(*id)));

    // A producer is short, and the work that it hands off may have the time.
    let longest_ns = (0..tree.node_count()).map(|id| time_ns(&id)).max().unwrap_or(0);

    let has_requests = roots.iter().any(|id| tree.operation(*id).is_request);
    let is_step = (0..tree.node_count()).map(|id| !tree.operation(id).is_client);
    let has_steps = with_callers(tree, is_step.collect());

    let is_leaf = |id: &ContextId| steps.steps[steps.step_of(*id)].calls.is_empty();

    // Several short requests without callees would only be a list beside the chart.
    let is_housekeeping = |id: &ContextId| {
        tree.operation(*id).is_request
            && is_leaf(id)
            && time_ns(id) * STAGE_DIVISOR * STAGE_DIVISOR < longest_ns
            && tree.contexts[*id].figures.failures == 0
    };
    let has_housekeeping =
        roots.iter().filter(|id| is_housekeeping(id)).count() > 1 && !roots.iter().all(is_leaf);

    roots.retain(|id| {
        let is_minor = time_ns(id) * STAGE_DIVISOR < longest_ns
            && !tree.operation(*id).is_request
            && (!has_steps[*id] || is_leaf(id) && has_requests);
        (is_minor || has_housekeeping && is_housekeeping(id))
            && !tree.contexts[*id].figures.is_sample
    });
    roots
}

/// Returns, for each context, whether it lies at or below a slice that is nested in its own operation.
fn inner_slices(tree: &ContextTree) -> Vec<bool> {
    let mut is_inner = Vec::new();
    for (id, context) in tree.contexts.iter().enumerate() {
        let mut above = std::iter::successors(context.caller, |it| tree.contexts[*it].caller);
        is_inner.push(
            context.caller.is_some_and(|caller| is_inner[caller])
                || !tree.operation(id).has_recorded_parents()
                    && above.any(|it| tree.contexts[it].operation == context.operation),
        );
    }
    is_inner
}

/// Names the equal siblings. A diagnosis and a comparison have none, since they judge each operation.
fn equal_siblings(
    tree: &ContextTree,
    limits: &Limits,
    is_shown: &[bool],
    is_expanded: &[bool],
) -> Vec<Option<GroupName>> {
    if tree.total_ns > 0 || tree.is_comparison {
        return Vec::new();
    }

    let own_names = Vec::from_iter(limits.edits.named_steps().filter(|name| !name.contains('…')));
    let is_named = Vec::from_iter((0..tree.node_count()).map(|id| {
        is_expanded[id]
            || limits.pinned.contains(&id)
            || own_names.iter().any(|name| names::is_context(tree, id, name))
    }));
    Siblings { tree, show: &limits.edits.show, is_shown, is_named: &is_named }.find()
}

/// Returns, for each context, whether it is on a path to a step to `show`, or to a pinned one.
fn shown_contexts(tree: &ContextTree, show: &[String], pinned: &[ContextId]) -> Vec<bool> {
    let is_shown = |id: ContextId| {
        show.is_empty()
            || pinned.contains(&id)
            || show.iter().any(|name| names::is_context(tree, id, name))
    };
    with_callers(tree, (0..tree.node_count()).map(is_shown).collect())
}

/// Returns the context with the most time among those that an author's name means; if possible, one that
/// `is_shown` anyway.
fn longest_named(
    tree: &ContextTree,
    name: &str,
    is_shown: &[bool],
) -> Result<ContextId, StepError> {
    let named = (0..tree.node_count()).filter(|id| names::is_context(tree, *id, name));

    // An operation comes before a module or a service of its name, and a server span before its client.
    let key = |id: &ContextId| {
        let operation = tree.operation(*id);
        let is_own = names::means(tree, tree.contexts[*id].operation, name);
        (is_own, is_shown[*id], !operation.is_client, tree.total_time_ns(*id))
    };
    named.rev().max_by_key(key).ok_or_else(|| StepError::Unknown {
        name: name.to_owned(),
        near: names::similar(tree.operations(), name),
    })
}

/// Adds the callers of the chosen contexts.
fn with_callers(tree: &ContextTree, mut is_chosen: Vec<bool>) -> Vec<bool> {
    for (id, context) in tree.contexts.iter().enumerate().rev() {
        if let Some(caller) = context.caller {
            is_chosen[caller] |= is_chosen[id];
        }
    }
    is_chosen
}

/// Chooses the contexts of the named services and modules, and those of the named operations with all
/// their callees.
fn expanded(tree: &ContextTree, names: &[String]) -> Result<Vec<bool>, ExpandError> {
    let mut is_chosen = vec![false; tree.contexts.len()];

    for name in names {
        let mut is_found = false;
        let mut is_below = vec![false; tree.contexts.len()];
        for (id, context) in tree.contexts.iter().enumerate() {
            let operation = tree.operation(id);
            is_below[id] = context.caller.is_some_and(|caller| is_below[caller])
                || names::means(tree, context.operation, name);
            if is_below[id] || names::is_owner(operation, name) {
                (is_chosen[id], is_found) = (true, true);
            }
        }

        if !is_found {
            let near = names::similar(tree.operations(), name);
            return Err(ExpandError { name: name.clone(), near });
        }
    }
    Ok(is_chosen)
}

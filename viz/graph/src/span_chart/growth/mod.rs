//! Grows a chart from the roots of a calling context tree.
//!
//! The callee with the most time is always added next, so every drawn node has its caller. pprof trims its
//! graph by cumulative time in the same way. One order of all contexts serves every node limit, so a higher
//! limit only adds nodes:
//!
//! 1. the paths to the finding, and to the step with the largest share;
//! 2. the steps with 1% of the time of their root operation without its queue waits, and those that failed, by their time;
//! 3. the steps that most requests take, nearest to the root first.
//!
//! `chart` turns the first contexts of that order into a graph, and `names` names its nodes.

mod chart;
mod names;

use std::cmp::Reverse;
use std::collections::BinaryHeap;

use raftlens_model::sorting::Order as _;

use crate::change::collapse::ExpandError;
use crate::input::from_trace::similar_names;
use crate::span_chart::contexts::{ContextId, ContextTree};
pub use chart::TreeChart;

/// A step is major from 1/N of its root's time, and a root operation from 1/N of all time.
const MAJOR_DIVISOR: u128 = 100;
/// The same for a root operation without callees, such as a health check.
const LEAF_ROOT_DIVISOR: u128 = 10;
/// A step that failed weighs at least 1/N of its root.
const FAILURE_DIVISOR: u128 = 50;
/// Time off the critical path counts 1/N, so that background work does not displace the request.
const OFF_PATH_DIVISOR: u128 = 4;

/// A future that mostly waits weighs 1/N of the time from its first poll to its last, per level of depth.
/// Its polls alone would hide the stages of an async program.
const WAITING_DIVISOR: u128 = 10;
/// A root operation competes with 1/N of its time, so that a chart is no mere list of them.
const ROOT_DIVISOR: u128 = 4;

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
}

/// A tree, with the order in which its contexts enter a chart.
pub(crate) struct Growth<'a> {
    tree: &'a ContextTree,
    /// The callees of each context, by start. A merged client span is replaced by its server span.
    callees: Vec<Vec<ContextId>>,
    /// The critical-path time of each context with its callees or, without an analysis, its total time.
    time_ns: Vec<u128>,
    weights: Vec<u128>,
    is_pinned: Vec<bool>,
    roots: Vec<ContextId>,
    order: Vec<ContextId>,
    is_ordered: Vec<bool>,
    /// The contexts that `Limits::expand` adds to any chart.
    expanded: Vec<ContextId>,
    /// The numbers of contexts in the first part of the order, and in the first two.
    pub(crate) required: usize,
    pub(crate) major: usize,
    /// The number of contexts before the small root operations without callees, which come last.
    pub(crate) connected: usize,
}

impl<'a> Growth<'a> {
    pub(crate) fn new(tree: &'a ContextTree, limits: &Limits) -> Result<Growth<'a>, ExpandError> {
        let count = tree.contexts.len();
        // The roots beyond the limits of the tree are many operations, which only the legend counts.
        let is_root = |id: &ContextId| {
            tree.is_root(*id) && (!tree.operation(*id).is_rest || limits.pinned.contains(id))
        };

        let mut growth = Growth {
            tree,
            callees: tree.ordered_callees(),
            time_ns: Vec::new(),
            weights: Vec::new(),
            is_pinned: vec![false; count],
            roots: (0..count).filter(is_root).collect(),
            order: Vec::new(),
            is_ordered: vec![false; count],
            expanded: expanded(tree, &limits.expand)?,
            required: 0,
            major: 0,
            connected: 0,
        };
        limits.pinned.iter().for_each(|id| growth.is_pinned[*id] = true);
        growth.weigh();

        // With room for every context, each is drawn as it was recorded.
        if limits.max_nodes.is_none_or(|max| max < count) {
            growth.merge_clients(&limits.expand);
        }

        let is_near =
            |id: &ContextId| limits.max_depth.is_none_or(|max| tree.contexts[*id].depth <= max);
        growth.add_required(limits, &is_near);
        growth.add_major(&is_near);
        growth.add_minor(&is_near);
        Ok(growth)
    }

    /// Returns the number of contexts that can be drawn.
    pub(crate) fn len(&self) -> usize {
        self.order.len()
    }

    fn weigh(&mut self) {
        let contexts = &self.tree.contexts;
        let has_paths = self.tree.total_ns > 0;

        // Parallel calls add up to more than their request.
        let mut root_ns = Vec::with_capacity(contexts.len());
        for (id, context) in contexts.iter().enumerate() {
            let own_ns = context.latency.sum_ns();
            let ns = context.caller.map_or(own_ns, |caller| root_ns[caller]);
            root_ns.push(ns);

            let total_ns = own_ns.min(ns);
            let failure_ns = if context.failures > 0 { ns / FAILURE_DIVISOR } else { 0 };
            let mut weight =
                failure_ns.max(if has_paths { total_ns / OFF_PATH_DIVISOR } else { total_ns });
            if self.tree.is_polled(id) {
                let levels = WAITING_DIVISOR * context.depth.max(1) as u128;
                weight = weight.max(u128::from(context.elapsed_ns()) / levels);
            }

            self.weights.push(weight);
            self.time_ns.push(if has_paths {
                context.own_ns + context.queued_ns
            } else {
                total_ns
            });
        }

        // A caller weighs at least as much as a callee, which can only be drawn through it.
        for (id, context) in contexts.iter().enumerate().rev() {
            self.weights[id] = self.weights[id].max(self.time_ns[id]);
            let Some(caller) = context.caller else { continue };

            self.weights[caller] = self.weights[caller].max(self.weights[id]);
            if has_paths {
                self.time_ns[caller] += self.time_ns[id];
            }
        }
    }

    /// Replaces each client span by the server span that answers all of its calls.
    fn merge_clients(&mut self, expand: &[String]) {
        let tree = self.tree;
        for (id, client) in tree.contexts.iter().enumerate() {
            let (Some(caller), &[callee]) = (client.caller, &self.callees[id][..]) else {
                continue;
            };
            let (server, operation) = (&tree.contexts[callee], tree.operation(id));

            let is_answered = operation.is_client
                && operation.service == tree.operation(caller).service
                && !tree.operation(callee).is_client
                && (server.calls, server.hand_offs) == (client.calls, client.calls)
                && client.failures <= server.failures;
            if is_answered && !self.is_pinned[id] && !expand.contains(&operation.node.identity) {
                self.is_ordered[id] = true;
                self.callees[caller]
                    .iter_mut()
                    .filter(|own| **own == id)
                    .for_each(|own| *own = callee);
            }
        }
    }

    /// Returns a context and its callers, from the root down.
    fn path_to(&self, id: ContextId) -> Vec<ContextId> {
        let mut path: Vec<_> =
            std::iter::successors(Some(id), |id| self.tree.contexts[*id].caller).collect();
        path.reverse();
        path
    }

    fn push(&mut self, id: ContextId) {
        if !std::mem::replace(&mut self.is_ordered[id], true) {
            self.order.push(id);
        }
    }

    fn add_required(&mut self, limits: &Limits, is_near: &dyn Fn(&ContextId) -> bool) {
        // An operation without callees makes no useful chart, however long it took.
        let (callees, weights) = (&self.callees, &self.weights);
        let pinned_roots: Vec<ContextId> =
            limits.pinned.iter().map(|id| self.path_to(*id)[0]).collect();
        self.roots.order_by_key(|id| {
            (!pinned_roots.contains(id), callees[*id].is_empty(), Reverse(weights[*id]))
        });

        for id in self.roots.first().into_iter().chain(&limits.pinned).copied().collect::<Vec<_>>()
        {
            self.path_to(id).into_iter().for_each(|id| self.push(id));
        }
        self.required = self.order.len();

        // Where the time is spread over many callers, the largest part may lie below lighter ones.
        let largest = (0..self.tree.contexts.len())
            .max_by_key(|id| (self.tree.contexts[*id].own_ns, Reverse(*id)));
        let path = largest.map(|id| self.path_to(id)).unwrap_or_default();
        if limits.pinned.is_empty() && path.first() == self.roots.first() {
            path.into_iter().filter(is_near).for_each(|id| self.push(id));
        }
    }

    fn add_major(&mut self, is_near: &dyn Fn(&ContextId) -> bool) {
        let all_ns: u128 = self.roots.iter().map(|root| self.weights[*root]).sum();

        // A long wait in a queue must not make every step look minor.
        let mut queued_ns: Vec<u128> = self.tree.contexts.iter().map(|one| one.queued_ns).collect();
        for (id, context) in self.tree.contexts.iter().enumerate().rev() {
            if let Some(caller) = context.caller {
                queued_ns[caller] += queued_ns[id];
            }
        }

        // Each entry has its priority, its context, and the least weight of a major step of its root.
        let mut open = BinaryHeap::new();
        for root in self.roots.iter().copied() {
            let divisor =
                if self.callees[root].is_empty() { LEAF_ROOT_DIVISOR } else { MAJOR_DIVISOR };
            let (weight, has_failed) = (self.weights[root], self.tree.contexts[root].failures > 0);

            let priority = if self.is_ordered[root] { u128::MAX } else { weight / ROOT_DIVISOR };
            if self.is_ordered[root] || has_failed || weight * divisor >= all_ns {
                let least = weight.saturating_sub(queued_ns[root]) / MAJOR_DIVISOR;
                open.push((priority, Reverse(root), least.max(1)));
            }
        }

        while let Some((_, Reverse(id), least)) = open.pop() {
            self.push(id);
            for callee in self.callees[id].iter().copied().filter(is_near) {
                // The weight of a merged call includes its time in transit.
                let weight = self.weights[self.call_of(id, callee)];
                if weight >= least {
                    open.push((weight, Reverse(callee), least));
                }
            }
        }
        self.major = self.order.len();
    }

    fn add_minor(&mut self, is_near: &dyn Fn(&ContextId) -> bool) {
        let key = |id: ContextId| {
            let context = &self.tree.contexts[id];
            (context.requests, Reverse(context.depth), self.weights[id], Reverse(id))
        };

        // The order includes the contexts so far, so it begins with those.
        let mut open: BinaryHeap<_> =
            self.roots.iter().map(|root| (self.is_ordered[*root], key(*root))).collect();
        let mut minor = Vec::new();
        while let Some((_, (.., Reverse(id)))) = open.pop() {
            minor.push(id);
            for callee in self.callees[id].iter().filter(|callee| is_near(callee)) {
                open.push((self.is_ordered[*callee], key(*callee)));
            }
        }

        // A list of unconnected nodes is only a chart where nothing calls anything.
        let has_calls = self.roots.iter().any(|root| !self.callees[*root].is_empty());
        let (alone, connected): (Vec<_>, Vec<_>) = minor.into_iter().partition(|id| {
            has_calls && self.tree.contexts[*id].caller.is_none() && self.callees[*id].is_empty()
        });
        connected.into_iter().for_each(|id| self.push(id));
        self.connected = self.order.len();
        alone.into_iter().for_each(|id| self.push(id));
    }

    /// Returns the context through which a node calls one of its callees: that, or its merged client.
    fn call_of(&self, node: ContextId, callee: ContextId) -> ContextId {
        self.tree.contexts[callee].caller.filter(|caller| *caller != node).unwrap_or(callee)
    }
}

/// Returns the contexts of the named services and modules, and those of the named operations with all
/// their callees.
fn expanded(tree: &ContextTree, names: &[String]) -> Result<Vec<ContextId>, ExpandError> {
    let mut found = Vec::new();

    for name in names {
        let known = found.len();
        let mut is_below = vec![false; tree.contexts.len()];
        for (id, context) in tree.contexts.iter().enumerate() {
            let operation = tree.operation(id);
            is_below[id] = context.caller.is_some_and(|caller| is_below[caller])
                || names::is_operation(operation, name);
            if is_below[id] || names::is_owner(operation, name) {
                found.push(id);
            }
        }

        if found.len() == known {
            let all = tree
                .operations()
                .iter()
                .flat_map(|one| [&*one.service, &one.module, &one.node.identity]);
            return Err(ExpandError {
                name: name.clone(),
                near: similar_names(name, all.filter(|name| !name.is_empty())),
            });
        }
    }
    Ok(found)
}

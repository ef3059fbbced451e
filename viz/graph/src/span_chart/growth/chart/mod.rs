//! Builds the graph of the first contexts in the order of growth.

mod caption;

use std::cmp::Reverse;
use std::collections::{BTreeSet, HashMap};

use raftlens_model::sorting::Order as _;

use super::{Growth, names};
use crate::graph::annotations::Mark;
use crate::graph::collapsed_group::{CollapsedGroup, GroupMember};
use crate::graph::flow_graph::{EdgeKind, FlowEdge, FlowGraph, FlowNode, NodeId, NodeKind};
use crate::graph::labels::MIN_PRINTED_SHARE;
use crate::graph::timings::ContextNode;
use crate::graph::{describe, units};
use crate::span_chart::contexts::{ContextId, ContextTree};

/// Undrawn callees get a node of their own from 1/N of their root's weight: the share that is printed.
const GROUP_DIVISOR: u128 = 20;
/// A pass-through leaves at most 1/N of its time to anything but its one callee.
const PASS_THROUGH_DIVISOR: u128 = 10;
/// Maximum number of undrawn callees that a tooltip names.
const MAX_LISTED: usize = 10;

/// A chart of calling contexts.
pub struct TreeChart {
    /// The graph. Its title names the drawn requests.
    pub graph: FlowGraph,
    /// The node of each drawn context.
    pub nodes: HashMap<ContextId, NodeId>,
    /// The service and the name of each drawn root operation.
    pub roots: Vec<(String, String)>,
    /// The number of root operations that are not drawn.
    pub other_roots: usize,
    /// The number of worker spans that were attached by their times.
    pub workers: u64,
}

struct Builder<'a> {
    growth: &'a Growth<'a>,
    tree: &'a ContextTree,
    graph: FlowGraph,
    nodes: HashMap<ContextId, NodeId>,
    is_drawn: Vec<bool>,
    /// By operation.
    titles: HashMap<usize, String>,
    /// The critical-path time of each operation in all its contexts, in nanoseconds.
    operation_ns: HashMap<(&'a str, &'a str), u128>,
    /// The last number that was added to each owner and identity.
    numbers: HashMap<(Vec<String>, String), usize>,
    has_services: bool,
    /// Whether the spans are one request or run, whose calls have a total time and no percentiles.
    is_single: bool,
    has_chains: bool,
    legend: BTreeSet<&'static str>,
}

impl Growth<'_> {
    /// Builds the chart of the first `count` contexts. With `has_chains`, successive pass-throughs share a
    /// node.
    pub(crate) fn chart(&self, count: usize, has_chains: bool) -> TreeChart {
        let tree = self.tree;
        let mut builder = Builder::new(self, count, has_chains);

        let mut roots: Vec<ContextId> = self.roots.clone();
        roots.retain(|root| builder.is_drawn[*root]);

        let mut by_start = roots.clone();
        by_start.order_by_key(|root| {
            tree.contexts[*root].period_ns.as_ref().map(|period| period.start)
        });
        for root in by_start {
            builder.add_tree(root);
        }
        builder.mark_main_path(&roots);
        builder.describe(&roots);

        let name = |id: &ContextId| {
            (tree.operation(*id).service.clone(), tree.operation(*id).node.identity.clone())
        };
        let workers = tree.contexts.iter().filter(|context| context.is_inferred);
        TreeChart {
            graph: builder.graph,
            nodes: builder.nodes,
            roots: roots.iter().map(name).collect(),
            other_roots: self.roots.len() - roots.len(),
            workers: workers.map(|context| context.hand_offs).sum(),
        }
    }
}

impl<'a> Builder<'a> {
    fn new(growth: &'a Growth<'a>, count: usize, has_chains: bool) -> Builder<'a> {
        let tree = growth.tree;
        let mut is_drawn = vec![false; tree.contexts.len()];
        for id in growth.order.iter().take(count).chain(&growth.expanded) {
            is_drawn[*id] = true;
        }

        let mut operations = BTreeSet::new();
        let mut operation_ns: HashMap<_, u128> = HashMap::new();
        for (id, context) in tree.contexts.iter().enumerate().rev() {
            if is_drawn[id] {
                context.caller.inspect(|caller| is_drawn[*caller] = true);
                operations.insert(context.operation);
            }
            if context.own_ns > 0 && !tree.operation(id).is_rest {
                *operation_ns.entry(report_name(tree, id)).or_default() += context.own_ns;
            }
        }
        let titles =
            names::titles(&Vec::from_iter(operations.iter().map(|at| &tree.operations()[*at])));

        let mut services =
            tree.operations().iter().map(|one| &one.service).filter(|name| !name.is_empty());
        let first_service = services.next();

        let mut graph = FlowGraph::default();
        graph.left_out = tree.left_out;
        graph.annotations.total_ns = tree.total_ns;
        graph.annotations.is_context_tree = true;
        Builder {
            growth,
            tree,
            graph,
            nodes: HashMap::new(),
            is_drawn,
            titles: operations.into_iter().zip(titles).collect(),
            operation_ns,
            numbers: HashMap::new(),
            has_services: services.any(|name| Some(name) != first_service),
            is_single: matches!(growth.roots[..], [root] if tree.contexts[root].requests == 1)
                && !tree.has_further_roots(),
            has_chains,
            legend: BTreeSet::new(),
        }
    }

    fn title(&self, id: ContextId) -> &str {
        let title = self.titles.get(&self.tree.contexts[id].operation);
        title.unwrap_or(&self.tree.operation(id).node.title)
    }

    fn share(&self, ns: u128) -> f64 {
        ns as f64 / self.tree.total_ns.max(1) as f64
    }

    fn callees(&self, id: ContextId, is_drawn: bool) -> Vec<ContextId> {
        self.growth.callees[id]
            .iter()
            .copied()
            .filter(|callee| self.is_drawn[*callee] == is_drawn)
            .collect()
    }

    /// Adds the nodes below a root in pre-order, as the layout expects them.
    fn add_tree(&mut self, root: ContextId) {
        /// A node to add below the node of a context, with the depth at which solid edges to it begin.
        enum Next {
            Context(Option<ContextId>, ContextId, usize),
            Group(ContextId, Vec<ContextId>),
        }

        let mut open = vec![Next::Context(None, root, 0)];
        while let Some(next) = open.pop() {
            let (caller, id, mut solid_from) = match next {
                Next::Context(caller, id, solid_from) => (caller, id, solid_from),
                Next::Group(caller, members) => {
                    self.add_group(caller, members);
                    continue;
                }
            };

            let chain = self.chain(id, solid_from);
            let last = chain[chain.len() - 1];
            let undrawn = self.callees(last, false);
            let weight: u128 = undrawn.iter().map(|callee| self.growth.weights[*callee]).sum();
            let has_group =
                undrawn.len() > 1 && weight * GROUP_DIVISOR >= self.growth.weights[root].max(1);

            let mut hidden: Vec<ContextId> =
                chain.iter().flat_map(|id| self.callees(*id, false)).collect();
            hidden.truncate(hidden.len() - if has_group { undrawn.len() } else { 0 });
            self.add_node(&chain, hidden);

            // Where only a recursive call took this edge, the path through it is no stack of a trace.
            let context = &self.tree.contexts[id];
            let is_after_recursion = context.direct_from > solid_from;
            if is_after_recursion {
                solid_from = context.depth;
            }
            if let Some(caller) = caller {
                self.add_edge(caller, id, is_after_recursion);
            }

            if has_group {
                open.push(Next::Group(last, undrawn));
            }
            let callees = self.callees(last, true).into_iter().rev();
            open.extend(callees.map(|callee| Next::Context(Some(last), callee, solid_from)));
        }
    }

    /// Returns a context, and those below it that share its node. Each of them only passes its calls on.
    fn chain(&self, first: ContextId, solid_from: usize) -> Vec<ContextId> {
        let contexts = &self.tree.contexts;
        let is_plain = |id: ContextId| {
            let context = &contexts[id];
            !self.growth.is_pinned[id]
                && self.share(context.own_ns) < MIN_PRINTED_SHARE
                && context.direct_from <= solid_from
                && context.recursion.is_none()
        };

        let mut chain = vec![first];
        while self.has_chains
            && let id = chain[chain.len() - 1]
            && let [callee] = self.callees(id, true)[..]
        {
            let (outer, inner) = (&contexts[id], &contexts[callee]);
            let rest_ns = outer.latency.sum_ns().abs_diff(inner.latency.sum_ns());

            let passes_through = (outer.calls, outer.failures) == (inner.calls, inner.failures)
                && rest_ns * PASS_THROUGH_DIVISOR <= outer.latency.sum_ns()
                && inner.caller == Some(id)
                && inner.hand_offs == 0
                && !inner.is_inferred
                && self.owner(id) == self.owner(callee);
            if !passes_through || !is_plain(id) || !is_plain(callee) {
                break;
            }
            chain.push(callee);
        }
        chain
    }

    fn owner(&self, id: ContextId) -> Vec<String> {
        names::owner(self.tree.operation(id), self.has_services)
    }

    /// Adds the node of a chain of contexts, which has the figures of the first.
    fn add_node(&mut self, chain: &[ContextId], mut hidden: Vec<ContextId>) {
        let (tree, first) = (self.tree, chain[0]);
        let (context, operation) = (&tree.contexts[first], tree.operation(first));

        let mut node = FlowNode {
            title: self.title(first).to_owned(),
            owner: self.owner(first),
            calls: context.calls,
            latency: context.latency.clone(),
            ..operation.node.clone()
        };
        for inner in &chain[1..] {
            node.add_note(format!("→ {}", self.title(*inner)));
            self.legend.insert("→: then calls this");
        }
        match context.recursion {
            Some(_) if operation.is_rest => {}
            Some(ancestor) if ancestor == first => node.add_note("recursive".to_owned()),
            Some(ancestor) => node.add_note(format!("leads to {} again", self.title(ancestor))),
            None => {}
        }
        if let Some(other) = context.follows {
            node.add_note(format!("follows {}", tree.operations()[other].node.title));
        }

        let mut measurement = self.measurement(first, &node);
        if !hidden.is_empty() {
            measurement = Some(
                format!("{} (+{})", measurement.unwrap_or_default(), hidden.len())
                    .trim()
                    .to_owned(),
            );
            self.legend.insert("(+n): more callees, listed in the tooltip");
        }
        hidden.order_by_key(|id| Reverse(tree.total_time_ns(*id)));

        let in_all_ns = self.operation_ns.get(&report_name(tree, first)).copied().unwrap_or(0);
        let details = ContextNode {
            service: operation.service.clone(),
            operation: operation.node.identity.clone(),
            measurement,
            tooltip: self.tooltip(first, &hidden),
            in_all_ns,
        };

        let id = self.add_distinct(node);
        self.nodes.extend(chain.iter().map(|context| (*context, id)));
        self.graph.add_failures(id, context.failures);
        if operation.is_wait {
            self.graph.annotations.marks.insert(self.graph.node(id).identity.clone(), Mark::Wait);
        }

        let timings = &mut self.graph.timings;
        timings.contexts.insert(id, details);
        timings.path_ns.insert(id, context.own_ns);
        timings.self_times.insert(id, context.self_times.clone());
    }

    /// Adds a node that is not merged with another context of its operation.
    fn add_distinct(&mut self, mut node: FlowNode) -> NodeId {
        // An operation may itself have such a number in its name.
        let name = node.identity.clone();
        let number = self.numbers.entry((node.owner.clone(), name.clone())).or_insert(1);
        while self.graph.find(&node.owner, &node.identity).is_some() {
            *number += 1;
            node.identity = format!("{name} #{number}");
        }
        self.graph.add_node(node)
    }

    /// Returns the count and the time of a context. The percentiles of a few calls in one run, or of
    /// polls, would say less than their total.
    fn measurement(&mut self, id: ContextId, node: &FlowNode) -> Option<String> {
        let may_be_poll = self.tree.operation(id).may_be_poll;
        if node.calls < 2 || node.latency.count() == 0 || !(self.is_single || may_be_poll) {
            if node.calls > 1 {
                self.legend.insert("n× p50 / p99: calls, latency");
            }
            return describe::measurement_line(node);
        }

        let (count, total) = (units::count(node.calls), total_time(node.latency.sum_ns()));
        if may_be_poll {
            self.legend.insert("n slices: times entered, as for each poll of a future; total time");
            let elapsed_ns = self.tree.contexts[id].elapsed_ns();
            if self.tree.is_polled(id) && u128::from(elapsed_ns) >= 2 * node.latency.sum_ns() {
                return Some(format!(
                    "{count} slices · {total} within {}",
                    units::duration(elapsed_ns)
                ));
            }
            return Some(format!("{count} slices · {total}"));
        }
        self.legend.insert("n×: calls, total time");
        Some(format!("{count}× · {total}"))
    }

    fn tooltip(&self, id: ContextId, hidden: &[ContextId]) -> Vec<String> {
        let module = &self.tree.operation(id).module;
        let mut lines = Vec::new();
        if !module.is_empty() {
            lines.push(describe::truncate(module));
        }

        for callee in hidden.iter().take(MAX_LISTED) {
            let name = describe::truncate(&self.tree.operation(*callee).node.identity);
            lines.push(format!(
                "not drawn: {name}, {}",
                total_time(self.tree.total_time_ns(*callee))
            ));
        }
        if hidden.len() > MAX_LISTED {
            lines.push(format!("and {} more", hidden.len() - MAX_LISTED));
        }
        lines
    }

    fn add_edge(&mut self, caller: ContextId, id: ContextId, is_after_recursion: bool) {
        let (context, operation) = (&self.tree.contexts[id], self.tree.operation(id));
        let call = &self.tree.contexts[self.growth.call_of(caller, id)];
        let is_merged = context.caller != Some(caller);

        let direct_calls = context.calls.saturating_sub(context.recursive_calls);
        let is_hand_off = context.hand_offs > 0 && context.hand_offs * 2 >= direct_calls;
        let kind = if is_hand_off || operation.is_data { EdgeKind::Data } else { EdgeKind::Call };
        let mut edge = FlowEdge {
            count: context.calls,
            latency: context.latency.clone(),
            ..FlowEdge::new(kind)
        };
        match operation.node.kind {
            NodeKind::Function => edge.via.clone_from(&context.via),
            _ => edge.to_port.clone_from(&context.via),
        }

        // The time of a client span is the time in transit to its server span.
        let between =
            [("transit", if is_merged { call.own_ns } else { 0 }), ("wait", context.queued_ns)];
        for (name, ns) in between {
            if self.share(ns) >= MIN_PRINTED_SHARE {
                edge.words.push(format!("{name} {:.0}%", self.share(ns) * 100.0));
            }
        }
        if is_after_recursion {
            edge.words.push("via recursion".to_owned());
        }

        let edge = self.graph.add_parallel_edge(self.nodes[&caller], self.nodes[&id], edge);
        self.graph.add_edge_failures(edge, context.failures);

        // Another layout numbers the calls that it cannot keep in order.
        let position = edge.index() as u128 * u128::from(context.calls);
        self.graph.timings.call_positions.insert(edge, position);
        if context.transits.count() > 0 && (is_merged || self.tree.operation(caller).is_client) {
            self.graph.timings.transits.insert(edge, context.transits.clone());
        }
        if context.is_inferred || call.is_inferred {
            self.graph.emphasis.inferred_edges.insert(edge);
        }
    }

    /// Adds one node for undrawn callees that together have much of the time.
    fn add_group(&mut self, caller: ContextId, mut members: Vec<ContextId>) {
        let tree = self.tree;
        members.order_by_key(|id| Reverse(tree.total_time_ns(*id)));
        let contexts = || members.iter().map(|id| &tree.contexts[*id]);

        let count = units::count(members.len() as u64);
        let title =
            match names::common_start(members.iter().map(|id| &*tree.operation(*id).node.title)) {
                Some(start) => format!("{count} more: {start}…"),
                None => format!("{count} more"),
            };
        let name = tree.operation(caller).node.identity.clone();
        let total_ns: u128 = members.iter().map(|id| tree.total_time_ns(*id)).sum();
        let (calls, failures) =
            (contexts().map(|one| one.calls).sum(), contexts().map(|one| one.failures).sum());

        let owner = self.owner(members[0]);
        let owner =
            if members.iter().all(|id| self.owner(*id) == owner) { owner } else { Vec::new() };
        let identity = format!("{count} more below {name}");
        let id =
            self.add_distinct(FlowNode { identity, title, owner, calls, ..FlowNode::default() });
        self.graph.add_failures(id, failures);

        let measurement = Some(format!("total {}", total_time(total_ns)));
        self.graph
            .timings
            .contexts
            .insert(id, ContextNode { measurement, ..ContextNode::default() });
        if tree.total_ns > 0 {
            let path_ns =
                members.iter().map(|id| self.growth.time_ns[self.growth.call_of(caller, *id)]);
            self.graph.timings.path_ns.insert(id, path_ns.sum());
        }

        let is_hand_off = contexts().all(|one| one.hand_offs > 0);
        let kind = if is_hand_off { EdgeKind::Data } else { EdgeKind::Call };
        let edge = self.graph.add_parallel_edge(
            self.nodes[&caller],
            id,
            FlowEdge { count: calls, ..FlowEdge::new(kind) },
        );
        if contexts().any(|one| one.is_inferred) {
            self.graph.emphasis.inferred_edges.insert(edge);
        }

        let member = |id: &ContextId| GroupMember {
            owner: self.owner(*id),
            identity: tree.operation(*id).node.identity.clone(),
            calls: tree.contexts[*id].calls,
            total_ns: u64::try_from(tree.total_time_ns(*id)).unwrap_or(u64::MAX),
        };
        let (members, total_ns) =
            (members.iter().map(member).collect(), u64::try_from(total_ns).unwrap_or(u64::MAX));
        self.graph.add_collapsed_group(CollapsedGroup {
            at: id,
            name,
            members,
            calls,
            failures,
            total_ns,
        });
    }

    /// Follows the callee with the most time, for as long as that has more than its caller has itself.
    fn mark_main_path(&mut self, roots: &[ContextId]) {
        let (growth, contexts) = (self.growth, &self.tree.contexts);
        let Some(mut id) = roots.iter().copied().max_by_key(|root| growth.time_ns[*root]) else {
            return;
        };

        loop {
            let time_ns = |callee: &ContextId| growth.time_ns[growth.call_of(id, *callee)];
            let own_ns = if self.tree.total_ns > 0 {
                contexts[id].own_ns
            } else {
                contexts[id].self_times.sum_ns()
            };

            // No one request need have taken a path that goes on after a recursion.
            let next = growth.callees[id].iter().copied().rev().max_by_key(time_ns);
            match next.filter(|next| {
                self.is_drawn[*next] && time_ns(next) > own_ns && contexts[*next].direct_from == 0
            }) {
                Some(next) => id = next,
                None => break,
            }
        }
        self.graph.emphasis.main_targets.insert(self.nodes[&id]);
    }
}

/// Returns the service and the operation by which a report adds up a context.
fn report_name(tree: &ContextTree, id: ContextId) -> (&str, &str) {
    let operation = tree.operation(id);
    (&operation.service, &operation.node.identity)
}

fn total_time(ns: u128) -> String {
    units::duration(u64::try_from(ns).unwrap_or(u64::MAX))
}

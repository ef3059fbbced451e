//! Builds the graph of the first calls in the order of growth, node by node.

mod caption;
mod chains;
mod condition_text;
mod edges;
mod figures;
mod frames;
mod queues;
mod words;

use std::cmp::Reverse;
use std::collections::{BTreeMap, HashMap, HashSet};

use raftlens_model::client_names::http_method;
use raftlens_model::sorting::Order as _;

use super::Growth;
use crate::graph::annotations::Mark;
use crate::graph::collapsed_group::{CollapsedGroup, GroupMember};
use crate::graph::flow_graph::{EdgeId, EdgeKind, FlowEdge, FlowGraph, FlowNode, NodeId, NodeKind};
use crate::graph::labels::MIN_PRINTED_SHARE;
use crate::graph::latency::Latency;
use crate::graph::timings::ContextNode;
use crate::graph::{describe, units};
use crate::span_chart::contexts::{ContextId, ContextTree, Figures};
use crate::span_chart::names;
use crate::span_chart::steps::{CallId, StepId, Steps};
use chains::Chain;
use words::ConditionalCall;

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
    /// The number of spans that only their times attach to a step.
    pub workers: u64,
    /// The number of nodes that it would have without a limit.
    pub full_node_count: usize,
    /// The number of its nodes that are queues, fields or records of a source.
    pub(in crate::span_chart) state_count: usize,
}

/// How much a chart draws, and how densely.
#[derive(Clone, Copy)]
pub(in crate::span_chart) struct Form {
    /// The number of calls, from the start of the order of growth.
    pub(in crate::span_chart) count: usize,
    /// Whether successive pass-throughs share a node.
    pub(in crate::span_chart) has_chains: bool,
    /// The most frames of owners that stand side by side. With none, each node names its owner itself.
    pub(in crate::span_chart) columns: usize,
}

struct Builder<'a> {
    growth: &'a Growth<'a>,
    steps: &'a Steps<'a>,
    tree: &'a ContextTree,
    graph: FlowGraph,
    nodes: HashMap<StepId, NodeId>,
    edges: HashMap<CallId, EdgeId>,
    /// The branches so far to each outcome that has no node yet.
    postponed: HashMap<StepId, Vec<CallId>>,
    /// The drawn calls, as a list and by call.
    drawn: Vec<CallId>,
    is_drawn: Vec<bool>,
    /// By drawn operation: its title, and its number of drawn steps.
    titles: HashMap<usize, String>,
    node_counts: BTreeMap<usize, usize>,
    /// The critical-path time of each operation in all its contexts, in nanoseconds.
    operation_ns: Vec<u128>,
    /// The last number that was added to each owner and identity.
    numbers: HashMap<(Vec<String>, String), usize>,
    /// The operations of each repeated chain of middleware, and whether a node has named them.
    repeated_chains: HashMap<Vec<usize>, bool>,
    /// The node of each field and record, by its name, and of the queue before a call.
    states: HashMap<String, NodeId>,
    queues: HashMap<CallId, NodeId>,
    state_count: usize,
    /// The doc comments that a node has, each after its file and line.
    described: HashSet<(Option<&'a str>, Option<u32>, &'a Option<String>)>,
    /// The nodes with a condition, and those that run on another thread or task than their type's frame.
    conditions: HashMap<NodeId, ConditionalCall>,
    hand_offs: HashSet<NodeId>,
    has_services: bool,
    form: Form,
}

impl Growth<'_> {
    /// Builds the chart of the first calls.
    pub(in crate::span_chart) fn chart(&self, form: Form) -> TreeChart {
        let calls = &self.steps.calls;
        let mut builder = Builder::new(self, form);

        let mut roots = self.roots.clone();
        roots.retain(|root| builder.is_drawn[*root]);

        let mut waiting = builder.in_reading_order(&roots);
        while !waiting.is_empty() {
            // The entry points of shared code stand together.
            let next = waiting.iter().position(|root| builder.calls_drawn_step(*root));
            builder.add_tree(waiting.remove(next.unwrap_or(0)));
        }
        if builder.has_times()
            && let Some(root) = roots.first()
        {
            builder.mark_main_path(*root);
        }
        builder.add_data_edges();
        builder.describe(&roots);
        builder.apply_edits();
        builder.add_frames();

        let name = |root: &CallId| {
            let operation = self.steps.operation(calls[*root].step);
            (operation.service.clone(), operation.node.identity.clone())
        };
        let drawn =
            self.steps.call_of.iter().enumerate().filter(|(_, call)| builder.is_drawn[**call]);
        let below_steps = calls
            .iter()
            .filter(|call| call.caller.is_some_and(|caller| !self.steps.operation(caller).is_run));
        TreeChart {
            nodes: drawn.map(|(id, call)| (id, builder.nodes[&calls[*call].step])).collect(),
            graph: builder.graph,
            roots: roots.iter().map(name).collect(),
            other_roots: self.roots.len() + self.asides.len() - roots.len(),
            workers: below_steps.map(|call| call.arrivals.inferred).sum(),
            full_node_count: self.steps.full_node_count(),
            state_count: builder.state_count,
        }
    }
}

impl<'a> Builder<'a> {
    fn new(growth: &'a Growth<'a>, form: Form) -> Builder<'a> {
        let (steps, tree) = (&growth.steps, growth.steps.tree);

        let mut is_drawn = vec![false; steps.calls.len()];
        let mut drawn =
            Vec::from_iter(growth.order.iter().take(form.count).chain(&growth.expanded).copied());
        drawn.retain(|call| !std::mem::replace(&mut is_drawn[*call], true));

        let mut node_counts: BTreeMap<usize, usize> = BTreeMap::new();
        for step in &steps.steps {
            if step.callers.iter().any(|call| is_drawn[*call]) {
                *node_counts.entry(step.operation).or_default() += 1;
            }
        }

        let mut operation_ns = vec![0; tree.operations().len()];
        for step in &steps.steps {
            operation_ns[step.operation] += step.figures.own_ns;
        }

        let mut graph = FlowGraph::default();
        graph.left_out = tree.left_out;
        graph.annotations.total_ns = tree.total_ns;
        graph.annotations.is_context_tree = true;

        let mut builder = Builder {
            growth,
            steps,
            tree,
            graph,
            nodes: HashMap::new(),
            edges: HashMap::new(),
            postponed: HashMap::new(),
            drawn,
            is_drawn,
            titles: titles(growth, node_counts.keys().copied().collect()),
            node_counts,
            operation_ns,
            numbers: HashMap::new(),
            repeated_chains: HashMap::new(),
            states: HashMap::new(),
            queues: HashMap::new(),
            state_count: 0,
            described: HashSet::new(),
            conditions: HashMap::new(),
            hand_offs: HashSet::new(),
            has_services: steps.has_services(),
            form,
        };
        builder.repeated_chains = builder.find_repeated_chains();
        builder
    }

    /// Sorts roots for a reader: repeated requests with callees first, each kind in the order in which it
    /// first ran. Those of one service stand together, so that they can share a frame.
    fn in_reading_order(&self, roots: &[CallId]) -> Vec<CallId> {
        let mut roots = roots.to_vec();
        roots.order_by_key(|root| {
            let call = &self.steps.calls[*root];
            let is_alone = self.calls(call.step, true).is_empty();
            let is_once = call.figures.calls.max(call.before.calls) == 1;
            let is_job = !self.steps.operation(call.step).is_request;
            (is_alone, is_once, is_job, self.tree.contexts[call.context].start_ns)
        });

        // Within a service, so do those that call the same other one.
        let service = |call: &CallId| &self.steps.operation(self.steps.calls[*call].step).service;
        let mut services = HashMap::new();
        let mut pairs = HashMap::new();
        let mut ranks = HashMap::new();
        for (rank, root) in roots.iter().enumerate() {
            let callee = self.calls(self.steps.calls[*root].step, true).first().map(service);
            let outer = *services.entry(service(root)).or_insert(rank);
            ranks.insert(*root, (outer, *pairs.entry((outer, callee)).or_insert(rank)));
        }
        roots.order_by_key(|root| ranks[root]);
        roots
    }

    /// Returns the name that an author gives a step. One for a single caller, `a > b`, comes first.
    fn authored_title(&self, step: StepId) -> Option<&'a str> {
        let named = self.growth.edits.names.iter().filter(|(old, _)| {
            !self.tree.is_named_by_attribute(old) && is_named(self.steps, step, old)
        });
        named.min_by_key(|(old, _)| Reverse(old.matches(" > ").count())).map(|(_, new)| &**new)
    }

    fn title(&self, step: StepId) -> &str {
        if let Some(title) = self.authored_title(step) {
            return title;
        }
        let title = self.titles.get(&self.steps.steps[step].operation);
        title.unwrap_or(&self.steps.operation(step).node.title)
    }

    fn owner(&self, step: StepId) -> Vec<String> {
        names::owner(self.steps.operation(step), self.has_services)
    }

    fn share(&self, ns: u128) -> f64 {
        ns as f64 / self.tree.total_ns.max(1) as f64
    }

    /// Returns the calls of a step that are drawn, or those that are not.
    fn calls(&self, step: StepId, is_drawn: bool) -> Vec<CallId> {
        let mut calls = self.steps.steps[step].calls.clone();
        calls.retain(|call| self.is_drawn[*call] == is_drawn);
        calls
    }

    /// Returns the durations of some spans of a step. Async slices that overlap have none: nothing says
    /// which end belongs to which start.
    fn durations(&self, step: StepId, figures: &Figures) -> Latency {
        let is_unpaired =
            self.steps.operation(step).is_async_slice && figures.open_ns < figures.latency.sum_ns();
        if is_unpaired { Latency::new() } else { figures.latency.clone() }
    }

    /// Whether a root calls a step that has its node already.
    fn calls_drawn_step(&self, root: CallId) -> bool {
        let mut calls = self.steps.steps[self.steps.calls[root].step].calls.iter();
        calls.any(|call| {
            self.is_drawn[*call] && self.nodes.contains_key(&self.steps.calls[*call].step)
        })
    }

    /// Adds the nodes below a root in pre-order, as the layout expects them.
    fn add_tree(&mut self, root: CallId) {
        /// A call to add, the undrawn calls of a step, or the fields and records of a chain of steps.
        enum Next {
            Call(CallId),
            Group(StepId, Vec<CallId>),
            States(Vec<StepId>),
        }

        let mut open = vec![Next::Call(root)];
        while let Some(next) = open.pop() {
            let id = match next {
                Next::Call(id) => id,
                Next::Group(caller, members) => {
                    self.add_group(caller, members);
                    continue;
                }
                Next::States(steps) => {
                    steps.into_iter().for_each(|step| self.add_states(step));
                    continue;
                }
            };

            // An outcome stands after the last branch that leads to it.
            let call = &self.steps.calls[id];
            let mut arrived = self.postponed.remove(&call.step).unwrap_or_default();
            arrived.push(id);
            if arrived.len() < self.branches_to(call.step) {
                self.postponed.insert(call.step, arrived);
                continue;
            }

            self.add_queue(id);

            // Any other shared step stands below its first caller.
            if !self.nodes.contains_key(&call.step) {
                let chain = self.chain(call.step);
                let last = chain.steps[chain.steps.len() - 1];
                let group = self.grouped_calls(last, root);
                self.add_node(id, &chain, group.len());

                open.push(Next::States(chain.steps));
                open.extend((!group.is_empty()).then_some(Next::Group(last, group)));
                open.extend(self.calls(last, true).into_iter().rev().map(Next::Call));
            }
            for id in arrived.into_iter().rev() {
                if let Some(caller) = self.steps.calls[id].caller {
                    self.add_edge(caller, id);
                }
            }
        }
    }

    /// Returns the number of drawn branches that converge in a step, if it is an outcome.
    fn branches_to(&self, step: StepId) -> usize {
        if self.steps.operation(step).node.kind != NodeKind::Case
            || !self.steps.steps[step].calls.is_empty()
        {
            return 0;
        }

        self.steps.steps[step].callers.iter().filter(|call| self.is_drawn[**call]).count()
    }

    /// Returns the undrawn calls of a step, if together they have enough of the time for a node.
    fn grouped_calls(&self, step: StepId, root: CallId) -> Vec<CallId> {
        let undrawn = self.calls(step, false);
        let weight: u128 = undrawn.iter().map(|call| self.growth.weights[*call]).sum();

        let is_large = weight as f64 >= self.growth.weights[root].max(1) as f64 * MIN_PRINTED_SHARE;
        let is_wanted = undrawn.len() > 1
            && is_large
            && self.growth.edits.show.is_empty()
            && !self.tree.is_timeless;
        if is_wanted { undrawn } else { Vec::new() }
    }

    /// Adds the node of a chain of steps, which has the figures of the first. The last `grouped` of their
    /// undrawn calls get a node of their own.
    fn add_node(&mut self, call: CallId, chain: &Chain, grouped: usize) {
        let first = chain.steps[0];
        let (step, operation) = (&self.steps.steps[first], self.steps.operation(first));
        let change = self.change(first);
        let figures = if step.figures.calls == 0 { &step.before } else { &step.figures };

        let mut node = FlowNode {
            title: self.title(first).to_owned(),
            owner: self.owner(first),
            calls: figures.calls,
            latency: self.durations(first, figures),
            provenance: change.map(|change| change.provenance()).unwrap_or_default(),
            ..operation.node.clone()
        };
        // A line number changes with every edit above it.
        if self.tree.is_timeless {
            (node.file, node.line) = (None, None);
        }

        change.inspect(|change| node.add_note(change.as_str().to_owned()));
        self.add_doc_comment(first, &mut node);
        self.notes(call, chain).into_iter().for_each(|note| node.add_note(note));

        let mut undrawn = Vec::from_iter(chain.steps.iter().flat_map(|id| self.calls(*id, false)));
        undrawn.truncate(undrawn.len() - grouped);
        undrawn.order_by_key(|call| Reverse(self.steps.calls[*call].time_ns));

        // An author who has chosen the steps needs to know only of further paths to them.
        if !self.growth.edits.show.is_empty() {
            undrawn.retain(|call| self.growth.is_ordered[*call]);
        }

        // A step that has failed itself has its mark already.
        if step.figures.failures == 0 && undrawn.iter().any(|call| self.growth.has_failures[*call])
        {
            node.add_note("failures in steps that are not drawn".to_owned());
        }

        let (mut measurement, mut figure) = (self.measurement(first), self.figure(first));
        if !undrawn.is_empty() {
            figure = format!("{figure} (+{} more)", undrawn.len()).trim().to_owned();
            let figures = measurement.unwrap_or_default();
            measurement = Some(format!("{figures} (+{} more)", undrawn.len()).trim().to_owned());
        }

        let has_durations = node.latency.count() > 0;
        let id = self.add_distinct(node);
        self.nodes.extend(chain.steps.iter().map(|step| (*step, id)));
        self.graph.add_failures(id, step.figures.failures);
        if operation.is_wait {
            self.graph.annotations.marks.insert(self.graph.node(id).identity.clone(), Mark::Wait);
        }

        let details = ContextNode {
            service: operation.service.clone(),
            operation: operation.recorded_name().to_owned(),
            measurement,
            figure,
            qualifier: names::qualifier(operation, self.title(first), self.has_services),
            database: names::database(operation, self.title(first)),
            tooltip: self.tooltip(first, &undrawn),
            self_ns: chain.steps.iter().map(|id| self.steps.steps[*id].figures.self_ns()).sum(),
            in_all_ns: self.operation_ns[step.operation],
        };
        let timings = &mut self.graph.timings;
        timings.contexts.insert(id, details);
        timings.path_ns.insert(id, step.figures.own_ns);
        timings
            .self_times
            .insert(id, if has_durations { figures.self_times.clone() } else { Latency::new() });
    }

    /// Returns the lines of a node that say how its step runs.
    fn notes(&self, call: CallId, chain: &Chain) -> Vec<String> {
        let (first, inner) = (chain.steps[0], &chain.steps[1..]);
        let step = &self.steps.steps[first];
        let mut notes = Vec::from_iter(self.concurrency_note(call));

        if chain.is_repeated {
            notes.push(format!("→ the same {} steps", inner.len()));
        } else {
            notes.extend(inner.iter().map(|step| format!("→ {}", self.title(*step))));
        }

        if let Some(recursion) = step.recursion.filter(|_| !self.steps.operation(first).is_rest) {
            // Clients and servers of any route share the name of their HTTP method.
            let name = self.steps.operation(first).recorded_name();
            let is_function = http_method(name) != Some(name);
            notes.push(match (self.steps.step_of(recursion.to), recursion.is_call) {
                (to, true) if to == first && is_function => "recursive".to_owned(),
                (to, false) if to == first => "one call leads to the next".to_owned(),
                (to, _) => format!("leads to {} again", self.title(to)),
            });
        }
        let Figures { calls, cancellations, longest_poll_ns, .. } = *step.figures;
        match cancellations {
            0 => {}
            _ if cancellations == calls => notes.push("cancelled".to_owned()),
            _ => notes.push(format!("{} cancelled", units::count(cancellations))),
        }
        if step.figures.is_busy() && self.has_times() {
            notes.push(format!("busy; longest poll {}", units::duration(longest_poll_ns)));
        }
        if let Some(other) = step.follows {
            // The first span of an operation cannot follow another of it.
            let verb = if other == step.operation { "some follow another" } else { "follows" };
            notes.push(format!("{verb} {}", self.tree.operations()[other].node.title));
        }

        // Its figures would otherwise seem to exceed those of its caller.
        if step.callers.iter().any(|call| !self.is_drawn[*call]) {
            notes.push("also called elsewhere".to_owned());
        }
        notes
    }

    /// Adds a node that is not merged with another step of its operation.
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

    fn tooltip(&self, step: StepId, undrawn: &[CallId]) -> Vec<String> {
        let operation = self.steps.operation(step);
        let mut lines = Vec::new();
        if !operation.module.is_empty() {
            lines.push(describe::truncate(&operation.module));
        }
        if !operation.node.identity.ends_with(operation.recorded_name()) {
            lines.push(format!("span: {}", describe::truncate(operation.recorded_name())));
        }

        lines.extend(
            operation.database.iter().map(|name| format!("database: {}", describe::truncate(name))),
        );

        let figures = &self.steps.steps[step].figures;
        if self.growth.edits.omits_times && self.steps.has_totals && figures.calls > 1 {
            lines.push(format!("total {}", total_time(figures.open_ns)));
        }

        for call in undrawn.iter().take(MAX_LISTED).map(|call| &self.steps.calls[*call]) {
            let name = describe::truncate(&self.steps.operation(call.step).node.identity);
            lines.push(match self.tree.is_timeless {
                true => format!("not drawn: {name}"),
                false => format!("not drawn: {name}, total {}", total_time(call.time_ns)),
            });
        }
        if undrawn.len() > MAX_LISTED {
            lines.push(format!("and {} more", undrawn.len() - MAX_LISTED));
        }
        lines
    }

    /// Adds one node for undrawn callees that together have much of the time.
    fn add_group(&mut self, caller: StepId, mut members: Vec<CallId>) {
        let steps = self.steps;
        members.order_by_key(|call| Reverse(steps.calls[*call].time_ns));
        let calls = || members.iter().map(|call| &steps.calls[*call]);

        let count = units::count(members.len() as u64);
        let title =
            match names::common_start(calls().map(|it| &*steps.operation(it.step).node.title)) {
                Some(start) => format!("{count} more: {start}…"),
                None => format!("{count} more"),
            };

        let mut all = Figures::default();
        calls().for_each(|call| all.merge(&call.figures));
        all.join_requests();

        let owner = self.owner(steps.calls[members[0]].step);
        let owner = if calls().all(|it| self.owner(it.step) == owner) { owner } else { Vec::new() };
        let name = steps.operation(caller).node.identity.clone();
        let identity = format!("{count} more below {name}");
        let node = FlowNode { identity, title, owner, calls: all.calls, ..FlowNode::default() };
        let id = self.add_distinct(node);
        self.graph.add_failures(id, all.failures);

        // Different operations have no median.
        let mut measurement = format!("{}×", units::count(all.calls));
        let mut figure = measurement.clone();
        if steps.has_totals && all.open_ns > 0 && self.has_times() {
            figure += &format!(" · {}", total_time(all.open_ns));
            measurement += &format!(" · total {}", total_time(all.open_ns));
        }
        let details =
            ContextNode { measurement: Some(measurement), figure, ..ContextNode::default() };
        self.graph.timings.contexts.insert(id, details);

        let is_hand_off = calls().all(|call| call.arrivals.hand_offs > 0);
        let kind = if is_hand_off { EdgeKind::Data } else { EdgeKind::Call };
        let edge = FlowEdge { count: all.calls, ..FlowEdge::new(kind) };
        let edge = self.graph.add_parallel_edge(self.nodes[&caller], id, edge);
        if is_hand_off && calls().all(|call| call.is_awaited_remote()) {
            self.graph.emphasis.awaited_edges.insert(edge);
        }

        // A dotted edge says that no call is recorded, which must hold for every member.
        if calls().all(|call| call.arrivals.inferred > 0) {
            self.graph.emphasis.inferred_edges.insert(edge);
        } else if calls().any(|call| call.arrivals.inferred > 0) {
            self.graph.edge_mut(edge).words.push("some only during".to_owned());
        }

        let members = calls().map(|call| GroupMember {
            owner: self.owner(call.step),
            identity: steps.operation(call.step).node.identity.clone(),
            calls: call.figures.calls,
            total_ns: u64::try_from(call.time_ns).unwrap_or(u64::MAX),
        });
        self.graph.add_collapsed_group(CollapsedGroup {
            at: id,
            name,
            members: members.collect(),
            calls: all.calls,
            failures: all.failures,
            total_ns: u64::try_from(all.open_ns).unwrap_or(u64::MAX),
        });
    }

    /// Adds an author's notes, highlights and groups.
    fn apply_edits(&mut self) {
        for (old, new) in &self.growth.edits.names {
            let warnings = &mut self.graph.annotations.warnings;
            if !self.nodes.keys().any(|step| is_named(self.steps, *step, old)) {
                warnings.push(format!("no drawn step is named {old:?}, so none is renamed"));
            } else if let Some(key) = names::placeholders(new).next()
                && !self.tree.is_named_by_attribute(old)
            {
                warnings.push(format!(
                    "no span named {old:?} has the attributes in {new:?}, such as {key:?}, so that name is drawn as written"
                ));
            }
        }

        let mut steps = vec![Vec::new(); self.graph.node_count()];
        self.nodes.iter().for_each(|(step, id)| steps[id.index()].push(*step));

        self.growth.edits.annotate(&mut self.graph, &|id, name| {
            let state = self.growth.words.state(name).and_then(|it| self.states.get(&it.name));
            state == Some(&id)
                || steps[id.index()].iter().any(|step| is_named(self.steps, *step, name))
        });
    }
}

/// Whether an author's name means a step itself, and not its module or service.
fn is_named(steps: &Steps<'_>, step: StepId, name: &str) -> bool {
    let mut contexts = steps.steps[step].callers.iter().map(|call| steps.calls[*call].context);
    names::is_operation(steps.operation(step), name)
        || name.contains(" > ") && contexts.any(|id| names::is_context(steps.tree, id, name))
}

/// Returns a short and distinct title for each of some operations.
fn titles(growth: &Growth<'_>, indices: Vec<usize>) -> HashMap<usize, String> {
    let operations = Vec::from_iter(indices.iter().map(|at| &growth.steps.tree.operations()[*at]));
    indices.into_iter().zip(names::titles(&operations)).collect()
}

fn total_time(ns: u128) -> String {
    units::duration(u64::try_from(ns).unwrap_or(u64::MAX))
}

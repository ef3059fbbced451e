//! Builds the graph of the first calls in the order of growth, node by node.

mod blocks;
mod caption;
mod cases;
mod chains;
mod condition_text;
mod edges;
mod figures;

mod nodes;
mod queues;
mod tree;
mod words;

use std::cmp::Reverse;
use std::collections::{BTreeMap, HashMap, HashSet};
use std::rc::Rc;

use raftlens_render::internal::{
    ChartLayout, EdgeId, Latency, MIN_PRINTED_SHARE, NodeId, NodeKind, units,
};

use super::Growth;
use crate::FlowGraph;
use crate::from_spans::bodies::Body;
use crate::from_spans::contexts::{ContextId, ContextTree, Figures};
use crate::from_spans::names;
use crate::from_spans::steps::{CallId, StepId, Steps};
use words::ConditionalCall;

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
    pub(in crate::from_spans) state_count: usize,
}

/// How much a chart draws, and how densely.
#[derive(Clone, Copy)]
pub(in crate::from_spans) struct Form {
    /// The number of calls, from the start of the order of growth.
    pub(in crate::from_spans) count: usize,
    /// Whether successive pass-throughs share a node.
    pub(in crate::from_spans) has_chains: bool,
    /// Whether the steps of one service, type or module have a frame. If not, each names its owner itself.
    pub(in crate::from_spans) has_owner_frames: bool,
}

struct ChartBuilder<'a> {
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
    /// The step whose callees stand below each node: the last of its chain.
    calling_steps: HashMap<NodeId, StepId>,
    /// The call that leads to each node, unless that has several.
    only_calls: HashMap<NodeId, CallId>,
    /// The calls in each frame of concurrent ones, by each of them.
    concurrent_frames: HashMap<CallId, Vec<CallId>>,
    /// Whether a frame states the count of the steps in it.
    has_counted_frame: bool,
    /// The steps by which an author has named a frame.
    frame_names: Vec<&'a String>,
    has_services: bool,
    form: Form,
}

impl Growth<'_> {
    /// Builds the chart of the first calls.
    pub(in crate::from_spans) fn chart(&self, form: Form) -> TreeChart {
        self.chart_of(&self.order[..form.count.min(self.len())], form)
    }

    /// Builds the chart of some calls, each of which comes after a call of its caller.
    pub(in crate::from_spans) fn chart_of(&self, drawn: &[CallId], form: Form) -> TreeChart {
        let calls = &self.steps.calls;
        let mut builder = ChartBuilder::new(self, drawn, form);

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
            && !self.steps.is_rank_unknown(*root)
        {
            builder.mark_main_path(*root);
        }
        builder.add_data_edges();
        builder.apply_edits();
        builder.add_frames();
        builder.describe(&roots);
        builder.graph.annotations.omitted_steps =
            Some(self.steps.steps.len() - builder.nodes.len());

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
            other_roots: self.roots.len() + self.minor_roots.len() - roots.len(),
            workers: below_steps.map(|call| call.arrivals.inferred).sum(),
            full_node_count: self.full_node_count,
            state_count: builder.state_count,
        }
    }
}

impl<'a> ChartBuilder<'a> {
    fn new(growth: &'a Growth<'a>, calls: &[CallId], form: Form) -> ChartBuilder<'a> {
        let (steps, tree) = (&growth.steps, growth.steps.tree);

        let mut is_drawn = vec![false; steps.calls.len()];
        let mut drawn = Vec::from_iter(calls.iter().chain(&growth.expanded).copied());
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
        graph.annotations.layout =
            if growth.edits.is_indented { ChartLayout::Indented } else { ChartLayout::Columns };

        let mut builder = ChartBuilder {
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
            calling_steps: HashMap::new(),
            only_calls: HashMap::new(),
            concurrent_frames: HashMap::new(),
            has_counted_frame: false,
            frame_names: Vec::new(),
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

        // The steps that an author has chosen stand as they ran.
        if self.tree.has_wrappers() {
            roots.sort_by_key(|root| self.tree.contexts[self.steps.calls[*root].context].start_ns);
            return roots;
        }

        roots.sort_by_key(|root| {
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
        roots.sort_by_key(|root| ranks[root]);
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
        if let Some(group) = &self.steps.steps[step].group {
            return &group.title;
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

    /// Returns the drawn calls of a step as a tree of blocks.
    fn body(&self, step: StepId) -> Rc<Body> {
        self.steps.body(step, self.calls(step, true))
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
                self.calling_steps.insert(self.nodes[&last], last);

                open.push(Next::States(chain.steps));
                open.extend((!group.is_empty()).then_some(Next::Group(last, group)));
                open.extend(self.body(last).ordered_calls().into_iter().rev().map(Next::Call));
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
            && !self.tree.is_timeless
            // In columns, it would need one of its own, or keep an only callee from standing below its caller.
            && (self.growth.edits.is_indented || self.calls(step, true).len() > 1);
        if is_wanted { undrawn } else { Vec::new() }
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
    names::means(steps.tree, steps.steps[step].operation, name)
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

/// Writes a time, with `≥` if the true one may be longer.
fn bounded_time(ns: u128, is_lower_bound: bool) -> String {
    let sign = if is_lower_bound { "≥ " } else { "" };
    format!("{sign}{}", total_time(ns))
}

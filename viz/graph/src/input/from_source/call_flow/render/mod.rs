//! Turns a selection into a [`FlowGraph`]: callees in source order, in clusters for their branches, with
//! notes from the comments.

mod nodes;
mod placement;

use std::collections::{BTreeSet, HashMap, HashSet};
use std::rc::Rc;

use super::comments::{Comment, SourceText, else_title, without_self};
use super::labels;
use super::program::{Edge, Node, Program, Relation};
use super::select::Selection;
use super::{CallFlowOptions, Collapsed, Notes};
use crate::graph::annotations::Mark;
use crate::graph::flow_graph::{EdgeKind, FlowEdge, FlowGraph, NodeId};
use crate::graph::style::{CLUSTER_SIZE, EDGE_LABEL_SIZE};
use crate::graph::text::{Line, wrap};
use crate::input::from_source::outline::BlockKind;

/// Width of the title of a branch, in points of the widest font.
const CONDITION_WIDTH: f64 = 320.0;
/// Width of a condition on an edge, in points.
const EDGE_CONDITION_WIDTH: f64 = 130.0;
/// A child node with its call site.
struct Child {
    node: Node,
    /// The branches around all of its calls, outermost first.
    branches: Vec<usize>,
    /// The function that makes these calls; for a closure's calls, not the node's parent.
    caller: Option<usize>,
    /// The first of these calls; none for a root.
    edge: Option<Edge>,
    /// Position among the parent's steps.
    position: Option<usize>,
    /// Labels of the edge besides those of its kind.
    labels: Vec<String>,
    /// The comment above that call.
    comment: Option<Comment>,
}

impl Child {
    fn step(&self) -> Option<usize> {
        self.edge.as_ref()?.step
    }
}

struct Renderer<'a, 'm> {
    program: &'a Program<'m>,
    selection: &'a Selection,
    notes: Notes,
    /// The nodes that may have a note; `None` for all.
    noted: Option<&'a BTreeSet<Node>>,
    graph: FlowGraph,
    /// The edges of all selected nodes, by source node.
    edges: HashMap<Node, Vec<Edge>>,
    node_ids: HashMap<Node, NodeId>,
    identities: HashSet<String>,
    /// The candidate labels of each node of the graph, and the suffix of its label.
    labels: Vec<(Vec<String>, String)>,
    /// Tails and heads of the calls in closures that are drawn below the function that runs them.
    moved: HashSet<(Node, Node)>,
}

/// Draws `selection`; `noted` limits the nodes that have a note.
pub(super) fn render(
    program: &Program<'_>,
    selection: &Selection,
    options: &CallFlowOptions,
    noted: Option<&BTreeSet<Node>>,
) -> FlowGraph {
    let mut renderer = Renderer { noted, ..Renderer::new(program, selection, options) };
    let mut children: HashMap<Node, Vec<Node>> = HashMap::new();
    let mut stack: Vec<(Child, Option<Node>)> = Vec::new();
    let mut placed = HashSet::new();
    for (node, parent) in
        selection.nodes.iter().filter(|(node, _)| placed.insert(node.displayed_as()))
    {
        match parent {
            Some(parent) => {
                children.entry(parent.displayed_as()).or_default().push(node.displayed_as())
            }
            None => {
                let root = Child {
                    node: node.displayed_as(),
                    branches: Vec::new(),
                    caller: None,
                    edge: None,
                    position: None,
                    labels: Vec::new(),
                    comment: None,
                };
                stack.push((root, None));
            }
        }
    }
    // Depth first, so that the node order is the order of the source.
    stack.reverse();
    let mut order = Vec::new();
    let mut closure_calls: HashMap<Node, Vec<Child>> = HashMap::new();
    while let Some((child, parent)) = stack.pop() {
        renderer.add_node(&child, parent.as_ref());
        let own = children.remove(&child.node).unwrap_or_default();
        let below = renderer.children(&child.node, own, &mut closure_calls);
        stack.extend(below.into_iter().rev().map(|below| (below, Some(child.node.clone()))));
        order.push(child.node);
    }
    order.iter().for_each(|node| renderer.add_other_edges(node));
    let (candidates, suffixes): (Vec<_>, Vec<_>) =
        std::mem::take(&mut renderer.labels).into_iter().unzip();
    for ((node, label), suffix) in order.iter().zip(labels::choose(&candidates)).zip(suffixes) {
        renderer.graph.node_mut(renderer.node_ids[node]).title = label + &suffix;
    }
    let annotations = &mut renderer.graph.annotations;
    if order.iter().any(|node| matches!(node, Node::Gap(..))) {
        annotations.legend.push("?: unresolved call (see --precise)".to_owned());
    }
    annotations.is_call_tree = selection.targets.is_empty();
    if selection.collapsed != Collapsed::default() {
        annotations.legend.push(format!("not drawn: {}", selection.collapsed));
    }
    renderer.graph
}

impl<'a, 'm> Renderer<'a, 'm> {
    fn new(
        program: &'a Program<'m>,
        selection: &'a Selection,
        options: &CallFlowOptions,
    ) -> Renderer<'a, 'm> {
        let mut edges: HashMap<Node, Vec<Edge>> = HashMap::new();
        for (node, _) in &selection.nodes {
            edges
                .entry(node.displayed_as())
                .or_default()
                .extend(program.edges(node).iter().cloned());
        }
        let graph = FlowGraph::new(options.title.clone());
        let (indices, identities) = Default::default();
        Renderer {
            program,
            selection,
            notes: options.notes,
            graph,
            edges,
            node_ids: indices,
            identities,
            noted: None,
            labels: Vec::new(),
            moved: HashSet::new(),
        }
    }

    fn text(&self, file: &'m str) -> Rc<SourceText<'m>> {
        self.program.text(file)
    }

    fn file(&self, function: usize) -> &'m str {
        &self.program.model.graph.functions[function].file
    }

    /// Returns the condition of a branch of `function`.
    fn condition(&self, function: usize, block: usize) -> String {
        let text = self.text(self.file(function));
        let code = |range| without_self(&text.code(range));
        match self.program.outline(function).blocks[block].kind {
            BlockKind::If(range) => format!("if {}", code(range)),
            BlockKind::ElseIf(range) => format!("else if {}", code(range)),
            BlockKind::Else(range) => else_title(&code(range)),
            BlockKind::Arm(range) => format!("{} =>", code(range)),
            BlockKind::Spawn | BlockKind::Inline | BlockKind::Closure | BlockKind::Callback => {
                "spawned task".to_owned()
            }
        }
    }

    /// Returns the cluster path of the nested branches of `function`, and records their titles.
    fn cluster_path(&mut self, function: usize, branches: &[usize]) -> Vec<String> {
        let mut path = Vec::new();
        for index in branches {
            let block = &self.program.outline(function).blocks[*index];
            let condition = self.condition(function, *index);
            let suffix = if block.returns_early { " · returns" } else { "" };
            let max_width = CONDITION_WIDTH - Line::new(suffix, CLUSTER_SIZE).max_width;
            let title =
                format!("{}{suffix}", Line::truncated(&condition, CLUSTER_SIZE, max_width).text);
            // The numbers keep equal conditions apart; the tooltip shows the whole condition.
            path.push(format!("{condition} (line {}, block {function}.{index})", block.line));
            self.graph.annotations.cluster_titles.insert(path.clone(), title);
        }
        path
    }

    fn add_node(&mut self, child: &Child, parent: Option<&Node>) {
        let caller = child.caller;
        let step = caller
            .zip(child.step())
            .map(|(caller, step)| &self.program.outline(caller).steps[step]);
        let mut flow_node = self.describe(&child.node, caller, step);
        let beside = parent.and_then(Node::body).map(|(function, _)| function);
        let (name, line) = (std::mem::take(&mut flow_node.title), flow_node.line.unwrap_or(0));
        let suffix = self.omitted_suffix(&child.node);
        self.labels
            .push((labels::candidates(self.program, &child.node, beside, name, line), suffix));
        flow_node.identity = self.unique_identity(&child.node);
        flow_node.owner =
            caller.map(|caller| self.cluster_path(caller, &child.branches)).unwrap_or_default();
        flow_node.note = self.note(child, &flow_node, step);
        let mark = match &child.node {
            Node::Boundary(..) => Some(Mark::External),
            Node::Function(function) if self.selection.targets.contains(function) => {
                Some(Mark::Target)
            }
            _ => None,
        };
        self.graph.annotations.marks.extend(mark.map(|mark| (flow_node.identity.clone(), mark)));
        let node_id = self.graph.add_node(flow_node);
        self.node_ids.insert(child.node.clone(), node_id);
        if let Some(parent) = parent {
            let mut edge = child
                .edge
                .as_ref()
                .map_or(FlowEdge::new(EdgeKind::Call), |edge| self.flow_edge(edge));
            edge.words.extend(child.labels.iter().cloned());
            self.graph.add_edge(self.node_ids[parent], node_id, edge);
        }
    }

    /// Whether `edge` is drawn even if its head is drawn below another node.
    fn is_drawn(&self, edge: &Edge) -> bool {
        // Two values of one struct have nothing else in common, unless it is a message.
        let is_shared =
            || !matches!(edge.to, Node::Data(_)) || !self.program.edges(&edge.to).is_empty();
        // Noise counts only where it is the way to a target.
        let is_relevant = edge.noise.is_none() || !self.selection.targets.is_empty();
        self.selection.draws(edge) && is_relevant && is_shared()
    }

    /// Adds the edges from `node` to nodes that are drawn under another parent.
    fn add_other_edges(&mut self, node: &Node) {
        let from = self.node_ids[node];
        for edge in &self.edges[node] {
            let head = edge.to.displayed_as();
            let Some(to) = self.node_ids.get(&head).copied().filter(|_| self.is_drawn(edge)) else {
                continue;
            };
            let is_new = self.graph.edges_between(from, to).next().is_none()
                && !self.moved.contains(&(node.clone(), head));
            if from != to && is_new {
                let edge = self.flow_edge(edge);
                self.graph.add_edge(from, to, edge);
            }
        }
    }

    fn flow_edge(&self, edge: &Edge) -> FlowEdge {
        let mut drawn = relation_edge(edge.kind);
        let condition = edge.condition.map(|id| self.program.condition_label(id));
        drawn.words.extend(
            condition
                .iter()
                .flat_map(|text| wrap(text, EDGE_LABEL_SIZE, 1.5 * EDGE_CONDITION_WIDTH, 2))
                .map(|line| line.text),
        );
        drawn
    }
}

fn relation_edge(kind: Relation) -> FlowEdge {
    let (kind, via, label): (_, _, &[&str]) = match kind {
        Relation::Call | Relation::Build => (EdgeKind::Call, None, &[]),
        Relation::Dispatch => (EdgeKind::Call, None, &["trait"]),
        Relation::ByName => (EdgeKind::Call, None, &["by name"]),
        Relation::Spawn => (EdgeKind::Data, Some("spawn"), &[]),
        Relation::Store => (EdgeKind::Data, Some("callback"), &["callback"]),
        Relation::Receive => (EdgeKind::Data, Some("message"), &["message", "(inferred)"]),
        Relation::Invoke => (EdgeKind::Data, Some("callback"), &["invokes", "(inferred)"]),
    };
    let label = label.iter().map(|word| (*word).to_owned()).collect();
    FlowEdge { via: via.map(str::to_owned), words: label, ..FlowEdge::new(kind) }
}

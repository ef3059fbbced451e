//! Turns a selection into a [`FlowGraph`]: callees in source order, in clusters for their branches, with
//! notes from the comments.

use std::collections::{HashMap, HashSet};

use raftlens_tracer::sorting::Order as _;

use super::comments::{
    Comment, SourceText, else_title, first_sentence, repeats_name, without_self,
};
use super::program::{Edge, Node, Program, Relation};
use super::select::Selection;
use super::{CallFlowOptions, Collapsed, Notes};
use crate::graph::annotations::Mark;
use crate::graph::flow_graph::{EdgeKind, FlowEdge, FlowGraph, FlowNode, NodeId, NodeKind};
use crate::graph::style::{CLUSTER_SIZE, NOTE_SIZE};
use crate::graph::text::{Line, wrap};
use crate::input::from_source::outline::{BlockKind, NameId, Step, StepKind};

/// Maximum nesting of branch clusters; the conditions of deeper branches are not shown.
const MAX_BRANCH_DEPTH: usize = 3;
/// Width of a note and of a branch condition, in points of the widest font.
/// A note must fit the text width of any node, or it would be wrapped a second time.
const NOTE_WIDTH: f64 = 250.0;
const CONDITION_WIDTH: f64 = 400.0;
/// Most lines of a short and of a full note.
const SHORT_LINES: usize = 3;
const FULL_LINES: usize = 10;
/// Most fields of a record, unless notes are full.
const SHORT_FIELDS: usize = 6;

/// A child node with its call site.
struct Child {
    node: Node,
    /// The branches around all of its calls, outermost first.
    branches: Vec<usize>,
    /// Index of the first of these calls in the parent's outline.
    step: Option<usize>,
    kind: Relation,
    /// The comment above that call.
    comment: Option<Comment>,
}

struct Renderer<'a> {
    program: &'a Program<'a>,
    selection: &'a Selection,
    notes: Notes,
    graph: FlowGraph,
    /// The edges of all selected nodes, by source node.
    edges: HashMap<Node, Vec<Edge>>,
    texts: HashMap<&'a str, SourceText<'a>>,
    node_ids: HashMap<Node, NodeId>,
    identities: HashSet<String>,
}

pub(super) fn render(
    program: &Program<'_>,
    selection: &Selection,
    options: &CallFlowOptions,
) -> FlowGraph {
    let mut renderer = Renderer::new(program, selection, options);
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
                    step: None,
                    kind: Relation::Call,
                    comment: None,
                };
                stack.push((root, None));
            }
        }
    }
    // Depth first, so that the node order is the order of the source.
    stack.reverse();
    let mut order = Vec::new();
    while let Some((child, parent)) = stack.pop() {
        renderer.add_node(&child, parent.as_ref());
        let below =
            renderer.children(&child.node, children.remove(&child.node).unwrap_or_default());
        stack.extend(below.into_iter().rev().map(|below| (below, Some(child.node.clone()))));
        order.push(child.node);
    }
    order.iter().for_each(|node| renderer.add_other_edges(node));
    let annotations = &mut renderer.graph.annotations;
    annotations.is_call_tree = selection.targets.is_empty();
    if selection.collapsed != Collapsed::default() {
        annotations.legend.push(format!("not drawn: {}", selection.collapsed));
    }
    renderer.graph
}

impl<'a> Renderer<'a> {
    fn new(
        program: &'a Program<'a>,
        selection: &'a Selection,
        options: &CallFlowOptions,
    ) -> Renderer<'a> {
        let mut edges: HashMap<Node, Vec<Edge>> = HashMap::new();
        for (node, _) in &selection.nodes {
            edges
                .entry(node.displayed_as())
                .or_default()
                .extend(program.edges(node).iter().cloned());
        }
        let graph = FlowGraph::new(options.title.clone());
        let (texts, indices, identities) = Default::default();
        Renderer {
            program,
            selection,
            notes: options.notes,
            graph,
            edges,
            texts,
            node_ids: indices,
            identities,
        }
    }

    fn text(&mut self, file: &'a str) -> &SourceText<'a> {
        let texts = &self.program.model.outlines.texts;
        self.texts
            .entry(file)
            .or_insert_with(|| SourceText::new(texts.get(file).map_or("", String::as_str)))
    }

    fn file(&self, function: usize) -> &'a str {
        &self.program.model.graph.functions[function].file
    }

    /// Places the children of `parent`: in source order, each in the branch clusters that all its calls share.
    fn children(&mut self, parent: &Node, nodes: Vec<Node>) -> Vec<Child> {
        let mut children: Vec<Child> =
            nodes.into_iter().map(|node| self.child(parent, node)).collect();
        let Some((function, _)) = parent.body() else { return children };
        let outline = self.program.outline(function);
        children.order_by_key(|child| {
            let branches =
                child.branches.iter().map(|block| (outline.blocks[*block].steps.start, *block));
            branches.chain(child.step.map(|step| (step, usize::MAX))).collect::<Vec<_>>()
        });
        // A comment belongs to the outermost call of its statement, which is evaluated last. The
        // comment above a branch goes to its first node unless the condition has a node.
        let text = self.text(self.file(function));
        let mut used = HashSet::new();
        for child in children.iter_mut().rev() {
            let comment =
                child.step.and_then(|step| text.statement_comment(outline.steps[step].line));
            child.comment = comment.filter(|comment| used.insert(comment.line));
        }
        for child in children.iter_mut().filter(|child| child.comment.is_none()) {
            let comment = child
                .branches
                .last()
                .and_then(|block| text.statement_comment(outline.blocks[*block].line));
            child.comment = comment.filter(|comment| used.insert(comment.line));
        }
        children
    }

    fn child(&self, parent: &Node, node: Node) -> Child {
        let mut calls: Vec<&Edge> =
            self.edges[parent].iter().filter(|edge| edge.to.displayed_as() == node).collect();
        if calls.iter().any(|edge| edge.noise.is_none()) {
            calls.retain(|edge| edge.noise.is_none());
        }
        let first = calls.iter().min_by_key(|edge| edge.step);
        let (step, kind) = first.map_or((None, Relation::Call), |edge| (edge.step, edge.kind));
        let branches =
            calls.iter().map(|edge| self.branches(parent, edge)).reduce(|mut shared, other| {
                shared.truncate(shared.iter().zip(&other).take_while(|(a, b)| a == b).count());
                shared
            });
        Child { node, branches: branches.unwrap_or_default(), step, kind, comment: None }
    }

    /// Returns the branches between the body of `parent` and the step of `edge`, outermost first.
    fn branches(&self, parent: &Node, edge: &Edge) -> Vec<usize> {
        let (Some((function, body)), Some(step)) = (parent.body(), edge.step) else {
            return Vec::new();
        };
        let outline = self.program.outline(function);
        let blocks =
            outline.ancestors(outline.steps[step].block).take_while(|block| *block != body);
        let has_cluster = |block: &usize| {
            !matches!(
                outline.blocks[*block].kind,
                BlockKind::Inline | BlockKind::Closure | BlockKind::Callback
            )
        };
        let mut branches: Vec<usize> = blocks.filter(has_cluster).collect();
        branches.reverse();
        branches.truncate(MAX_BRANCH_DEPTH);
        branches
    }

    /// Returns the cluster path of the nested branches of `function`, and records their titles.
    fn cluster_path(&mut self, function: usize, branches: &[usize]) -> Vec<String> {
        let mut path = Vec::new();
        for index in branches {
            let block = &self.program.outline(function).blocks[*index];
            let text = self.text(self.file(function));
            let code = |range| without_self(&text.code(range));
            let condition = match block.kind {
                BlockKind::If(range) => format!("if {}", code(range)),
                BlockKind::ElseIf(range) => format!("else if {}", code(range)),
                BlockKind::Else(range) => else_title(&code(range)),
                BlockKind::Arm(range) => format!("{} =>", code(range)),
                BlockKind::Spawn | BlockKind::Inline | BlockKind::Closure | BlockKind::Callback => {
                    "spawned task".to_owned()
                }
            };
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
        let caller = parent.and_then(Node::body).map(|(function, _)| function);
        let step =
            caller.zip(child.step).map(|(caller, step)| &self.program.outline(caller).steps[step]);
        let mut flow_node = self.describe(&child.node, caller, step);
        flow_node.identity = self.unique_identity(&child.node);
        flow_node.owner =
            caller.map(|caller| self.cluster_path(caller, &child.branches)).unwrap_or_default();
        flow_node.note = self.note(&child.node, &flow_node, step, child.comment.as_ref());
        let punct = match &child.node {
            Node::Boundary(..) => Some(Mark::External),
            Node::Function(function) if self.selection.targets.contains(function) => {
                Some(Mark::Target)
            }
            _ => None,
        };
        self.graph.annotations.marks.extend(punct.map(|punct| (flow_node.identity.clone(), punct)));
        let node_id = self.graph.add_node(flow_node);
        self.node_ids.insert(child.node.clone(), node_id);
        if let Some(parent) = parent {
            self.graph.add_edge(self.node_ids[parent], node_id, flow_edge(child.kind));
        }
    }

    /// Returns the chart node for `node`, without identity, clusters and note.
    fn describe(&mut self, node: &Node, caller: Option<usize>, step: Option<&Step>) -> FlowNode {
        let graph = &self.program.model.graph;
        let name = self.program.name(node);
        let at = |file: &str, line| FlowNode {
            file: Some(file.to_owned()),
            line: Some(line),
            ..FlowNode::default()
        };
        let at_call = || {
            caller
                .zip(step)
                .map(|(caller, step)| at(&graph.functions[caller].file, step.line))
                .unwrap_or_default()
        };
        match node {
            Node::Function(function) | Node::Handler((function, _)) => {
                let declared = &graph.functions[*function];
                // The type is named where it changes.
                let same_owner =
                    caller.is_some_and(|caller| graph.functions[caller].owner == declared.owner);
                let short = name.rsplit("::").next().filter(|_| same_owner).unwrap_or(&name);
                FlowNode {
                    title: format!("{short}{}", self.omitted_suffix(node)),
                    ..at(&declared.file, declared.line)
                }
            }
            Node::Callback((function, block)) => {
                let declared = &graph.functions[*function];
                let short = declared.name.rsplit("::").next().unwrap_or(&declared.name);
                let line = self.program.outline(*function).blocks[*block].line;
                FlowNode {
                    title: format!("closure in {short}{}", self.omitted_suffix(node)),
                    ..at(&declared.file, line)
                }
            }
            Node::Data(id) => {
                let kind = NodeKind::Struct { fields: self.fields(*id) };
                let declared = &graph.names[*id];
                FlowNode {
                    title: format!("{name}{}", self.omitted_suffix(node)),
                    kind,
                    ..at(&declared.file, declared.line)
                }
            }
            Node::Returned(..) => FlowNode { title: name, kind: NodeKind::Variable, ..at_call() },
            Node::Boundary(owner, method) => {
                let receiver = step.and_then(|step| match &step.kind {
                    StepKind::Boundary(boundary) if owner.is_none() => boundary.receiver.as_ref(),
                    _ => None,
                });
                FlowNode {
                    title: receiver.map_or(name, |receiver| format!("{receiver}.{method}")),
                    ..at_call()
                }
            }
        }
    }

    /// Returns ` +N` if a call tree omits N callees of `node` that are not noise.
    fn omitted_suffix(&mut self, node: &Node) -> String {
        let is_omitted = |edge: &&Edge| {
            edge.noise.is_none()
                && edge.kind != Relation::Invoke
                && !self.selection.displayed.contains(&edge.to.displayed_as())
        };
        let omitted: HashSet<&Node> =
            self.edges[node].iter().filter(is_omitted).map(|edge| &edge.to).collect();
        if omitted.is_empty() || !self.selection.targets.is_empty() {
            return String::new();
        }
        let legend = &mut self.graph.annotations.legend;
        if legend.is_empty() {
            legend.push("+n: more callees".to_owned());
        }
        format!(" +{}", omitted.len())
    }

    /// Returns the field declarations of a struct or a variant. A variant that only wraps a struct
    /// shows the fields of that struct, unless the struct has its own node.
    fn fields(&mut self, id: NameId) -> Vec<String> {
        let model = self.program.model;
        let data = &model.outlines.data;
        let is_inlined = |payload: &NameId| {
            data.get(payload).is_some_and(|data| data.fields.len() > 1)
                && !self.selection.displayed.contains(&Node::Data(*payload))
        };
        let id = data.get(&id).and_then(|data| data.payload).filter(is_inlined).unwrap_or(id);
        let ranges = data.get(&id).map_or(&[][..], |data| &data.fields);
        let shown = match self.notes {
            Notes::Off | Notes::Short if ranges.len() > SHORT_FIELDS => SHORT_FIELDS - 1,
            _ => ranges.len(),
        };
        let text = self.text(&model.graph.names[id].file);
        let mut fields: Vec<String> =
            ranges[..shown].iter().map(|range| text.code(*range)).collect();
        fields.extend(
            (shown < ranges.len()).then(|| format!("{} more fields", ranges.len() - shown)),
        );
        fields
    }

    fn unique_identity(&mut self, node: &Node) -> String {
        let name = self.program.name(node);
        let numbered = (2..).map(|number| format!("{name} #{number}"));
        let mut candidates = std::iter::once(name.clone()).chain(numbered);
        candidates.find(|candidate| self.identities.insert(candidate.clone())).unwrap_or_default()
    }

    fn note(
        &mut self,
        node: &Node,
        flow_node: &FlowNode,
        step: Option<&Step>,
        at_call: Option<&Comment>,
    ) -> Option<String> {
        let graph = &self.program.model.graph;
        let (declared, is_unresolved) = match step.map(|step| &step.kind) {
            Some(StepKind::Call { declared, .. }) => (*declared, false),
            Some(StepKind::Boundary(boundary)) => (None, boundary.is_unresolved),
            _ => (None, false),
        };
        let doc = match node {
            // An implementation without a comment is described by its trait.
            Node::Function(function) => {
                std::iter::once(*function).chain(declared).find_map(|function| {
                    self.text(self.file(function)).item_comment(graph.functions[function].line)
                })
            }
            Node::Data(id) => self.text(&graph.names[*id].file).item_comment(flow_node.line?),
            _ => None,
        };
        // A question above a call is the author's doubt, not a description.
        let at_call = at_call.filter(|comment| !comment.text.ends_with('?'));
        let comments = doc.iter().chain(at_call).map(|comment| comment.text.as_str());
        let mut comments = comments.filter(|text| !repeats_name(text, &flow_node.identity));
        let wrapped = |text, lines| {
            wrap(text, NOTE_SIZE, NOTE_WIDTH, lines).into_iter().map(|line| line.text)
        };
        let mut lines: Vec<String> = match self.notes {
            Notes::Off => Vec::new(),
            Notes::Short => comments
                .next()
                .into_iter()
                .flat_map(|text| wrapped(first_sentence(text), SHORT_LINES))
                .collect(),
            Notes::Full => comments.flat_map(|text| wrapped(text, FULL_LINES)).collect(),
        };
        lines.extend(is_unresolved.then(|| "(receiver type unknown)".to_owned()));
        (!lines.is_empty()).then(|| lines.join("\n"))
    }

    /// Adds the edges from `node` to nodes that are drawn under another parent.
    fn add_other_edges(&mut self, node: &Node) {
        let from = self.node_ids[node];
        let is_drawn = |edge: &&Edge| {
            // Two values of one struct have nothing else in common, unless it is a message.
            let is_shared = match &edge.to {
                Node::Data(_) => !self.program.edges(&edge.to).is_empty(),
                _ => true,
            };
            // Noise counts only where it is the way to a target.
            let is_relevant = edge.noise.is_none() || !self.selection.targets.is_empty();
            self.selection.draws(edge) && is_shared && is_relevant
        };
        for edge in self.edges[node].iter().filter(is_drawn) {
            let to = self.node_ids[&edge.to.displayed_as()];
            if from != to && self.graph.edges_between(from, to).next().is_none() {
                self.graph.add_edge(from, to, flow_edge(edge.kind));
            }
        }
    }
}

fn flow_edge(kind: Relation) -> FlowEdge {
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

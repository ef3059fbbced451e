//! Turns a selection into a [`FlowGraph`]: callees in the order of execution, in frames for their
//! branches, with notes from the comments and from the author.

mod authored;
mod nodes;
mod placement;

use std::collections::{HashMap, HashSet};
use std::rc::Rc;

use super::comments::{Comment, SourceText};
use super::hand_offs::Site;
use super::program::{Edge, Node, Program, Relation};
use super::select::Selection;
use super::{CallFlowError, CallFlowOptions, Collapsed, labels};
use crate::graph::annotations::{CallTree, Mark};
use crate::graph::flow_graph::{EdgeKind, FlowEdge, FlowGraph, NodeId};
use crate::graph::style::{CLUSTER_SIZE, TREE_TEXT_SIZE};
use crate::graph::text::{Line, wrap};
use authored::Authored;

/// Most and least width of a condition, in points of the widest font.
const MAX_TEXT_WIDTH: f64 = 560.0;
const MIN_TEXT_WIDTH: f64 = 160.0;
/// Width that texts leave for the padding of a node and for a few edges beside the tree, in points.
const RESERVED_WIDTH: f64 = 80.0;
/// Width of the label of an edge beside the tree, in points, and most lines of any label.
const SIDE_LABEL_WIDTH: f64 = 150.0;
const LABEL_LINES: usize = 8;

/// A frame around consecutive siblings.
#[derive(Clone, PartialEq)]
enum Frame {
    Branch(Site),
    /// An author's group: its title, and a number that is unique in the chart.
    Group(String, usize),
}

/// A node with its call site.
struct Child {
    node: Node,
    /// The branches around all of its calls, outermost first.
    branches: Vec<Site>,
    /// The frames that are drawn around it, outermost first.
    frames: Vec<Frame>,
    /// The function that makes these calls; for a closure's calls, not the node's parent.
    caller: Option<usize>,
    /// The first of these calls; none for a root.
    edge: Option<Edge>,
    /// Its position among its siblings: that of each of its branches, and then its own.
    position: Vec<usize>,
    /// Labels of the edge besides those of its kind.
    labels: Vec<String>,
    /// The comment above that call.
    comment: Option<Comment>,
}

impl Child {
    fn new(node: Node) -> Child {
        Child {
            node,
            branches: Vec::new(),
            frames: Vec::new(),
            caller: None,
            edge: None,
            position: vec![usize::MAX],
            labels: Vec::new(),
            comment: None,
        }
    }

    fn step(&self) -> Option<usize> {
        self.edge.as_ref()?.step
    }
}

struct Renderer<'a, 'm> {
    program: &'a Program<'m>,
    selection: &'a Selection,
    options: &'a CallFlowOptions,
    authored: Authored<'a>,
    tree: CallTree,
    graph: FlowGraph,
    /// The edges of all selected nodes, by source node.
    edges: HashMap<Node, Vec<Edge>>,
    node_ids: HashMap<Node, NodeId>,
    identities: HashSet<String>,
    /// The candidate labels of each node of the graph, and the suffix of its label.
    labels: Vec<(Vec<String>, String)>,
    /// The calls in closures, by the function that runs them, until that one is drawn.
    closure_calls: HashMap<Node, Vec<Child>>,
    /// Tails and heads of these calls.
    moved: HashSet<(Node, Node)>,
}

/// Draws `selection`. It fails if a note, a group or an edge of the author names no single node.
pub(super) fn render(
    program: &Program<'_>,
    selection: &Selection,
    options: &CallFlowOptions,
) -> Result<FlowGraph, CallFlowError> {
    let mut renderer = Renderer::new(program, selection, options)?;
    let order = renderer.add_tree();
    order.iter().for_each(|node| renderer.add_other_edges(node));

    let Renderer { mut graph, labels, node_ids, tree, .. } = renderer;
    let (candidates, suffixes): (Vec<_>, Vec<_>) = labels.into_iter().unzip();
    for ((node, label), suffix) in order.iter().zip(labels::choose(&candidates)).zip(suffixes) {
        graph.node_mut(node_ids[node]).title = label + &suffix;
    }

    let legend = &mut graph.annotations.legend;
    if order.iter().any(|node| matches!(node, Node::Gap(..))) {
        legend.push("?: unresolved call (see --precise)".to_owned());
    }
    if !options.edges.is_empty() {
        legend.push("stated: by the author, not found in the source".to_owned());
    }
    if options.show.is_empty() && selection.collapsed != Collapsed::default() {
        let lines = wrap(
            &format!("not drawn: {}", selection.collapsed),
            TREE_TEXT_SIZE,
            tree.inner_width(),
            LABEL_LINES,
        );
        legend.extend(lines.into_iter().map(|line| line.text));
    }
    graph.annotations.call_tree = Some(tree);
    Ok(graph)
}

impl<'a, 'm> Renderer<'a, 'm> {
    fn new(
        program: &'a Program<'m>,
        selection: &'a Selection,
        options: &'a CallFlowOptions,
    ) -> Result<Renderer<'a, 'm>, CallFlowError> {
        let authored = Authored::new(program, selection, options)?;
        let mut edges: HashMap<Node, Vec<Edge>> = HashMap::new();
        for (node, _) in &selection.nodes {
            edges
                .entry(node.displayed_as())
                .or_default()
                .extend(program.edges(node).iter().cloned());
        }
        for (tail, edge) in selection.bridges.iter().cloned().chain(authored.edges()) {
            edges.entry(tail.displayed_as()).or_default().push(edge);
        }

        Ok(Renderer {
            program,
            selection,
            options,
            authored,
            tree: CallTree { width: options.width, is_inverted: options.root.is_none() },
            graph: FlowGraph::new(options.title.clone()),
            edges,
            node_ids: HashMap::new(),
            identities: HashSet::new(),
            labels: Vec::new(),
            closure_calls: HashMap::new(),
            moved: HashSet::new(),
        })
    }

    fn text(&self, file: &'m str) -> Rc<SourceText<'m>> {
        self.program.text(file)
    }

    fn file(&self, function: usize) -> &'m str {
        &self.program.model.graph.functions[function].file
    }

    /// Adds the nodes with their tree edges, depth first, and returns them in that order.
    fn add_tree(&mut self) -> Vec<Node> {
        let mut children: HashMap<Option<Node>, Vec<Node>> = HashMap::new();
        let mut placed = HashSet::new();
        for (node, parent) in
            self.selection.nodes.iter().filter(|(node, _)| placed.insert(node.displayed_as()))
        {
            children
                .entry(parent.as_ref().map(Node::displayed_as))
                .or_default()
                .push(node.displayed_as());
        }

        let (mut order, mut stack) = (Vec::new(), Vec::new());
        let mut parent = None;
        let mut width = self.tree.inner_width() - RESERVED_WIDTH;
        loop {
            let below =
                self.children(parent.as_ref(), children.remove(&parent).unwrap_or_default());
            // Texts get the width that is left if every level is indented; a chain is not.
            let is_chain = matches!(&below[..], [only] if only.frames.is_empty());
            for child in below.into_iter().rev() {
                let frames = 2.0 * CallTree::FRAME_PADDING * child.frames.len() as f64;
                let indent = if is_chain { CallTree::INDENT / 2.0 } else { CallTree::INDENT };
                stack.push((child, parent.clone(), width - indent - frames));
            }

            let Some((child, above, left)) = stack.pop() else { return order };
            self.add_node(&child, above.as_ref(), left.clamp(MIN_TEXT_WIDTH, MAX_TEXT_WIDTH));
            order.push(child.node.clone());
            (parent, width) = (Some(child.node), left);
        }
    }

    /// Returns the cluster path of nested frames below `parent`, and records their titles.
    fn cluster_path(&mut self, frames: &[Frame], parent: Option<&Node>, width: f64) -> Vec<String> {
        let parent = parent.map_or(0, |parent| self.node_ids[parent].index());
        let mut path = Vec::new();
        for frame in frames {
            // The numbers keep equal titles apart; the tooltip shows the whole condition.
            let (title, suffix) = match frame {
                Frame::Group(title, number) => {
                    path.push(format!("{title} (group {number})"));
                    self.graph.annotations.groups.push(path.clone());
                    (title.clone(), "")
                }
                Frame::Branch(site) => {
                    let block = &self.program.outline(site.0).blocks[site.1];
                    let condition = self.program.condition(*site);
                    path.push(format!(
                        "{condition} (line {}, block {parent}.{})",
                        block.line, site.1
                    ));
                    (condition, if block.returns_early { " · returns" } else { "" })
                }
            };
            let title = Line::truncated(
                &title,
                CLUSTER_SIZE,
                width - Line::new(suffix, CLUSTER_SIZE).max_width,
            );
            self.graph.annotations.cluster_titles.insert(path.clone(), title.text + suffix);
        }
        path
    }

    /// Adds a node whose texts may be `width` points wide, and the edge from its parent.
    fn add_node(&mut self, child: &Child, parent: Option<&Node>, width: f64) {
        let step = child
            .caller
            .zip(child.step())
            .map(|(caller, step)| &self.program.outline(caller).steps[step]);
        let mut flow_node = self.describe(&child.node, child.caller, step);
        let beside = parent.and_then(Node::body).map(|(function, _)| function);
        let (name, line) = (std::mem::take(&mut flow_node.title), flow_node.line.unwrap_or(0));
        let suffix = self.omitted_suffix(&child.node);
        self.labels
            .push((labels::candidates(self.program, &child.node, beside, name, line), suffix));

        flow_node.identity = self.unique_identity(&child.node);
        flow_node.owner = self.cluster_path(&child.frames, parent, width);
        let has_side_label = self.edges[&child.node].iter().any(|edge| {
            matches!(edge.kind, Relation::Stated | Relation::Invoke) && self.is_drawn(edge)
        });
        let note_width =
            if has_side_label { MIN_TEXT_WIDTH.max(width - SIDE_LABEL_WIDTH) } else { width };
        flow_node.note = self.note(child, &flow_node, step, note_width);
        let mark = match &child.node {
            Node::Boundary(_) => Some(Mark::External),
            node @ Node::Function(_) if self.selection.targets.contains(node) => Some(Mark::Target),
            _ => None,
        };
        self.graph.annotations.marks.extend(mark.map(|mark| (flow_node.identity.clone(), mark)));
        self.node_ids.insert(child.node.clone(), self.graph.add_node(flow_node));

        let Some(parent) = parent else { return };
        if self.tree.is_inverted {
            let call = self.edges[&child.node]
                .iter()
                .find(|edge| edge.to.displayed_as() == *parent)
                .cloned();
            call.inspect(|call| self.add_edge(&child.node, call, &[], width));
        } else {
            let stated = Edge::new(child.node.clone(), Relation::Stated, (1.0, None));
            self.add_edge(parent, child.edge.as_ref().unwrap_or(&stated), &child.labels, width);
        }
    }

    /// Whether `edge` is drawn even if its head is drawn below another node.
    fn is_drawn(&self, edge: &Edge) -> bool {
        if edge.kind == Relation::Stated || self.selection.targets.contains(&edge.to) {
            return true;
        }

        // Two values of one struct have nothing else in common, unless it is a message. Neither have two
        // variables of one name.
        let is_shared = || match &edge.to {
            Node::Data(_) => !self.program.edges(&edge.to).is_empty(),
            Node::Boundary(external) => external.receiver.is_none(),
            _ => true,
        };
        self.selection.selected.contains(&edge.to)
            && (edge.noise.is_none() || self.tree.is_inverted)
            && is_shared()
    }

    /// Adds the edges from `node` to nodes that are drawn under another parent.
    fn add_other_edges(&mut self, node: &Node) {
        let from = self.node_ids[node];
        for edge in self.edges[node].clone() {
            let head = edge.to.displayed_as();
            let Some(to) = self.node_ids.get(&head).copied().filter(|_| self.is_drawn(&edge))
            else {
                continue;
            };
            let mut known = self.graph.edges_between(from, to).map(|id| &self.graph.edge(id).via);
            let is_new = match edge.kind {
                Relation::Stated => known.all(|via| *via != relation_edge(edge.kind).via),
                _ => {
                    from != to
                        && known.next().is_none()
                        && !self.moved.contains(&(node.clone(), head))
                }
            };
            drop(known);
            if is_new {
                self.add_edge(node, &edge, &[], SIDE_LABEL_WIDTH);
            }
        }
    }

    /// Adds an edge, whose labels wrap at `width` points.
    fn add_edge(&mut self, tail: &Node, edge: &Edge, labels: &[String], width: f64) {
        let head = edge.to.displayed_as();
        let mut drawn = relation_edge(edge.kind);
        if let (Relation::Stated, Some(label)) = (edge.kind, self.authored.edge_label(tail, &head))
        {
            drawn.words = vec![format!("{label} (stated)")];
        }
        drawn.words.extend(edge.condition.map(|id| self.program.condition_label(id)));
        drawn.words.extend_from_slice(labels);

        if !drawn.words.is_empty() {
            let lines = wrap(&drawn.words.join(" · "), TREE_TEXT_SIZE, width, LABEL_LINES);
            drawn.words = lines.into_iter().map(|line| line.text).collect();
        }
        self.graph.add_edge(self.node_ids[tail], self.node_ids[&head], drawn);
    }
}

fn relation_edge(kind: Relation) -> FlowEdge {
    let (kind, via, label): (_, _, &[&str]) = match kind {
        Relation::Call | Relation::Build => (EdgeKind::Call, None, &[]),
        Relation::Dispatch => (EdgeKind::Call, None, &["trait"]),
        Relation::ByName => (EdgeKind::Call, None, &["by name"]),
        Relation::Spawn => (EdgeKind::Data, Some("spawn"), &[]),
        Relation::Store => (EdgeKind::Data, Some("callback"), &["callback"]),
        Relation::Receive => (EdgeKind::Data, Some("message"), &["message (inferred)"]),
        Relation::Invoke => (EdgeKind::Data, Some("callback"), &["invokes (inferred)"]),
        Relation::Stated => (EdgeKind::Data, Some("author"), &["stated"]),
    };
    let label = label.iter().map(|word| (*word).to_owned()).collect();
    FlowEdge { via: via.map(str::to_owned), words: label, ..FlowEdge::new(kind) }
}

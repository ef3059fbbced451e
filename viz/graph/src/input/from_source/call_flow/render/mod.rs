//! Turns a selection into a [`FlowGraph`]: callees in the order of execution, in frames for their
//! branches, with notes from the comments and from the author.

mod authored;
mod edges;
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
use crate::graph::flow_graph::{FlowGraph, NodeId};
use crate::graph::style::{CLUSTER_SIZE, TREE_TEXT_SIZE};
use crate::graph::text::wrap;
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
    /// The calls in the closures that it is passed and runs.
    closure_calls: Vec<Child>,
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
            closure_calls: Vec::new(),
        }
    }

    fn step(&self) -> Option<usize> {
        self.edge.as_ref()?.step
    }
}

/// Where a node is drawn.
struct Place {
    parent: Option<(Node, NodeId)>,
    /// The width that is left if every level above it is indented, in points.
    width: f64,
}

impl Place {
    fn text_width(&self) -> f64 {
        self.width.clamp(MIN_TEXT_WIDTH, MAX_TEXT_WIDTH)
    }
}

/// Returns siblings with their places below a parent that has `width` points, last first.
fn with_places(
    siblings: Vec<Child>,
    parent: Option<(Node, NodeId)>,
    width: f64,
) -> Vec<(Child, Place)> {
    // Of a chain of only children, the layout indents just the first.
    let is_chain = matches!(&siblings[..], [only] if only.frames.is_empty());
    let indent = if is_chain { CallTree::INDENT / 2.0 } else { CallTree::INDENT };
    let with_place = |child: Child| {
        let frames = 2.0 * CallTree::FRAME_PADDING * child.frames.len() as f64;
        (child, Place { parent: parent.clone(), width: width - indent - frames })
    };
    siblings.into_iter().rev().map(with_place).collect()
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
    /// The first place of each node, and its later places, each with the first.
    node_ids: HashMap<Node, NodeId>,
    repeats: Vec<(NodeId, NodeId)>,
    identities: HashSet<String>,
    /// The candidate labels of each node of the graph, and the suffix of its label.
    labels: Vec<(Vec<String>, String)>,
    /// Tails and heads of the calls in closures that are drawn below the function that runs them.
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

    let Renderer { mut graph, labels, node_ids, repeats, tree, .. } = renderer;
    let (candidates, suffixes): (Vec<_>, Vec<_>) = labels.into_iter().unzip();
    for ((node, label), suffix) in order.iter().zip(labels::choose(&candidates)).zip(suffixes) {
        graph.node_mut(node_ids[node]).title = label + &suffix;
    }

    for (repeat, first) in repeats {
        // A label is longer where it has to name a type or a module.
        if graph.node(first).title.len() > graph.node(repeat).title.len() {
            graph.node_mut(repeat).title = graph.node(first).title.clone();
        }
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
            repeats: Vec::new(),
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

        let mut order = Vec::new();
        let roots = self.children(None, children.remove(&None).unwrap_or_default(), Vec::new());
        let mut stack = with_places(roots, None, self.tree.inner_width() - RESERVED_WIDTH);
        while let Some((child, place)) = stack.pop() {
            let id = self.add_node(&child, &place);
            if self.node_ids[&child.node] == id {
                order.push(child.node.clone());
            }

            let own = children.remove(&Some(child.node.clone()));
            let own = own.map(|own| self.with_repeats(&child.node, own)).unwrap_or_default();
            let below = self.children(Some(&child.node), own, child.closure_calls);
            stack.extend(with_places(below, Some((child.node, id)), place.width));
        }
        order
    }

    /// Adds the callees of `parent` that were selected below other functions to its `children`.
    fn with_repeats(&self, parent: &Node, mut children: Vec<Node>) -> Vec<Node> {
        for edge in &self.edges[parent] {
            if self.is_repeated(edge) && self.is_drawn(edge) && !children.contains(&edge.to) {
                children.push(edge.to.clone());
            }
        }
        children
    }

    /// Returns the cluster path of nested frames below `parent`, and records their titles.
    fn cluster_path(&mut self, frames: &[Frame], place: &Place) -> Vec<String> {
        let (parent, width) =
            (place.parent.as_ref().map_or(0, |(_, id)| id.index()), place.text_width());
        let mut path = Vec::new();
        for frame in frames {
            // The numbers keep equal titles apart.
            let title = match frame {
                Frame::Group(title, number) => {
                    path.push(format!("{title} (group {number})"));
                    self.graph.annotations.groups.push(path.clone());
                    title.clone()
                }
                Frame::Branch(site) => {
                    let block = &self.program.outline(site.0).blocks[site.1];
                    let condition = self.program.condition(*site);
                    path.push(format!(
                        "{condition} (line {}, block {parent}.{})",
                        block.line, site.1
                    ));
                    self.program.branch_title(*site)
                }
            };
            let lines = wrap(&title, CLUSTER_SIZE, width, usize::MAX);
            let lines: Vec<String> = lines.into_iter().map(|line| line.text).collect();
            self.graph.annotations.cluster_titles.insert(path.clone(), lines.join("\n"));
        }
        path
    }

    /// Adds a node, and the edge from its parent.
    fn add_node(&mut self, child: &Child, place: &Place) -> NodeId {
        let (width, first) = (place.text_width(), self.node_ids.get(&child.node).copied());
        let step = child
            .caller
            .zip(child.step())
            .map(|(caller, step)| &self.program.outline(caller).steps[step]);
        let mut flow_node = self.describe(&child.node, child.caller, step, width);
        let beside = place
            .parent
            .as_ref()
            .and_then(|(parent, _)| parent.body())
            .map(|(function, _)| function);
        let (name, line) = (std::mem::take(&mut flow_node.title), flow_node.line.unwrap_or(0));
        let edge_cfg = child.edge.as_ref().and_then(|edge| edge.condition);
        let candidates =
            labels::candidates(self.program, &child.node, beside, name, line, edge_cfg);
        flow_node.title.clone_from(&candidates[0]);

        flow_node.identity = self.unique_identity(&child.node);
        flow_node.owner = self.cluster_path(&child.frames, place);
        let has_side_label = self.edges[&child.node].iter().any(|edge| {
            matches!(edge.kind, Relation::Stated | Relation::Invoke) && self.is_drawn(edge)
        });
        let note_width =
            if has_side_label { MIN_TEXT_WIDTH.max(width - SIDE_LABEL_WIDTH) } else { width };
        flow_node.note = match first {
            Some(first) if child.edge.as_ref().is_none_or(|edge| edge.via.is_empty()) => self
                .graph
                .edges()
                .any(|(_, from, ..)| from == first)
                .then(|| "see above".to_owned()),
            _ => self.note(child, &flow_node, step, note_width),
        };
        let mark = match &child.node {
            Node::Boundary(_) => Some(Mark::External),
            node @ Node::Function(_) if self.selection.targets.contains(node) => Some(Mark::Target),
            _ => None,
        };
        self.graph.annotations.marks.extend(mark.map(|mark| (flow_node.identity.clone(), mark)));

        let id = self.graph.add_node(flow_node);
        if let Some(first) = first {
            self.repeats.push((id, first));
        } else {
            let suffix = self.omitted_suffix(&child.node);
            self.labels.push((candidates, suffix));
            self.node_ids.insert(child.node.clone(), id);
        }
        self.add_tree_edge(child, id, place);
        id
    }
}

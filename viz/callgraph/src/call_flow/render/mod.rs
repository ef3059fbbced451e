//! Turns a tree of call sites into a [`FlowGraph`], with its frames, labels and legend.

mod edges;
mod map;
mod nodes;

use std::collections::{HashMap, HashSet};
use std::rc::Rc;

use raftlens_graph::FlowGraph;
use raftlens_graph::internal::{CallTree, Element, Frame, FrameKind, TreeNode};
use raftlens_render::internal::{
    COLUMN_MARGIN, ChartLayout, Mark, NodeId, TREE_TEXT_SIZE, wrap_between_names,
};

use super::Style;
use super::comments::{Comment, SourceText};
use super::program::{Program, ProgramNode};
use super::select::Selection;
use super::unfold::{Call, SiteTree, UnfoldFrame};
use super::{CallFlowOptions, Collapsed, labels, omitted};

/// What the edge to a call that runs later goes through.
pub(super) const DEFERRED: &str = "a closure or a future";
/// Most lines of an entry of the legend.
const LABEL_LINES: usize = 8;

struct Renderer<'a, 'm> {
    program: &'a Program<'m>,
    selection: &'a Selection,
    tree: &'a SiteTree,
    options: &'a CallFlowOptions,
    graph: FlowGraph,
    /// The node of each call that has been added.
    node_ids: HashMap<usize, NodeId>,
    /// The number of nodes with each name.
    identities: HashMap<String, usize>,
    /// The functions and lines of the comments that a node has taken.
    used_comments: HashSet<(usize, usize)>,
    /// The position in `labels` of each callee that has been added.
    callees: HashMap<ProgramNode, usize>,
    /// The candidate labels of each callee.
    labels: Vec<Vec<String>>,
    /// For each node: its callee's position in `labels`, and the suffix of its label.
    titles: Vec<(NodeId, usize, String)>,
}

/// Draws the calls of `tree`.
pub(super) fn render(
    program: &Program<'_>,
    selection: &Selection,
    tree: &SiteTree,
    options: &CallFlowOptions,
) -> FlowGraph {
    let mut renderer = with_nodes(program, selection, tree, options);
    renderer.add_legend();

    let mut graph = renderer.graph;
    graph.annotations.keeps_columns = options.keeps_columns;
    graph.annotations.omits_legend = !options.has_footer;
    graph.indent_if_too_wide();
    graph.annotations.warnings.extend_from_slice(&tree.warnings);
    graph
}

/// Returns the index of the node that [`render`] gives each call of `tree`.
pub(super) fn node_indices(
    program: &Program<'_>,
    selection: &Selection,
    tree: &SiteTree,
    options: &CallFlowOptions,
) -> Vec<usize> {
    let nodes = with_nodes(program, selection, tree, options).node_ids;
    (0..tree.calls.len()).map(|call| nodes[&call].index()).collect()
}

/// Adds the nodes, edges and frames.
fn with_nodes<'a, 'm>(
    program: &'a Program<'m>,
    selection: &'a Selection,
    tree: &'a SiteTree,
    options: &'a CallFlowOptions,
) -> Renderer<'a, 'm> {
    let mut renderer = Renderer {
        program,
        selection,
        tree,
        options,

        graph: FlowGraph::new(options.title.clone()),
        node_ids: HashMap::new(),
        identities: HashMap::new(),
        used_comments: HashSet::new(),
        callees: HashMap::new(),
        labels: Vec::new(),
        titles: Vec::new(),
    };
    renderer.graph.annotations.width = Some(options.width);
    renderer.graph.annotations.layout = match options.style {
        Style::Map => ChartLayout::Structure,
        Style::Steps if options.root.is_none() => ChartLayout::Callers,
        Style::Steps if options.indented => ChartLayout::Indented,
        Style::Steps => ChartLayout::Columns,
    };
    if options.is_map() {
        renderer.add_map();
    } else {
        renderer.add_tree();
        renderer.choose_titles();
        renderer.call_tree().add_frames(&mut renderer.graph);
        renderer.add_side_edges();
    }
    renderer
}

impl<'m> Renderer<'_, 'm> {
    fn text(&self, file: &'m str) -> Rc<SourceText<'m>> {
        self.program.text(file)
    }

    fn file(&self, function: usize) -> &'m str {
        &self.program.model.graph.functions[function].file
    }

    /// Adds the nodes with their tree edges, depth first.
    fn add_tree(&mut self) {
        let (tree, mut stack) = (self.tree, Vec::new());
        let mut siblings = &tree.roots;
        loop {
            stack.extend(siblings.iter().copied().zip(self.call_comments(siblings)).rev());
            let Some((index, comment)) = stack.pop() else { return };
            self.add_node(index, comment.as_ref());
            siblings = &tree.calls[index].children;
        }
    }

    /// Returns the calls of all nodes in their blocks.
    fn call_tree(&self) -> CallTree {
        let mut nodes = vec![TreeNode::default(); self.graph.node_count()];
        for (index, call) in self.tree.calls.iter().enumerate() {
            nodes[self.node_ids[&index].index()].body = self.elements(&call.children, 0);
        }
        CallTree { roots: self.elements(&self.tree.roots, 0), nodes }
    }

    /// Returns siblings that share their first `depth` frames, in their further ones.
    fn elements(&self, siblings: &[usize], depth: usize) -> Vec<Element> {
        let frame = |index: &usize| self.tree.calls[*index].frames.get(depth);
        let mut elements = Vec::new();
        for run in siblings.chunk_by(|one, next| frame(one).is_some() && frame(one) == frame(next))
        {
            elements.push(match frame(&run[0]) {
                Some(UnfoldFrame { title, is_group, .. }) => {
                    let kind = if *is_group { FrameKind::Group } else { FrameKind::Case };
                    Element::Block(
                        Frame { kind, title: title.clone() },
                        self.elements(run, depth + 1),
                    )
                }
                None => Element::Call(self.node_ids[&run[0]]),
            });
        }

        elements
    }

    /// Adds the node of a call, and the edge from its parent.
    fn add_node(&mut self, index: usize, comment: Option<&Comment>) {
        let call = &self.tree.calls[index];
        let node = call.node.displayed_as();
        let is_first = !self.callees.contains_key(&node);

        let mut flow_node = self.describe(call, nodes::NOTE_WIDTH);
        let candidates = self.candidate_labels(call, &flow_node.title, flow_node.line.unwrap_or(0));
        flow_node.title.clone_from(&candidates[0]);
        flow_node.identity = self.unique_identity(&node);
        flow_node.note = self.note(index, &flow_node, comment, is_first, None);

        let mark = self.mark(&node, self.tree.highlighted.contains(&index));
        let annotations = &mut self.graph.annotations;
        annotations.marks.extend(mark.map(|mark| (flow_node.identity.clone(), mark)));
        let functions = &self.program.model.graph.functions;
        let via = call.via().iter().map(|function| functions[*function].name.clone());
        annotations.via.insert(flow_node.identity.clone(), via.collect());

        let id = self.graph.add_node(flow_node);
        let position = *self.callees.entry(node).or_insert(self.labels.len());
        if is_first {
            self.labels.push(candidates);
        }
        let suffix = self.omitted_suffix(call);
        self.titles.push((id, position, suffix));
        self.node_ids.insert(index, id);
        self.add_tree_edge(call, id);
    }

    fn mark(&self, node: &ProgramNode, is_highlighted: bool) -> Option<Mark> {
        match node {
            _ if is_highlighted => Some(Mark::Highlight),
            ProgramNode::Boundary(_) => Some(Mark::External),
            ProgramNode::Function(_) if self.selection.targets.contains(node) => Some(Mark::Target),
            _ => None,
        }
    }

    /// Returns the field that a call is made on, if the chart has the same callee on another field too.
    fn telling_receiver(&self, call: &Call) -> Option<&'m str> {
        let receiver = |call: &Call| {
            let (function, step) = call.step()?;
            let step = &self.program.outline(function).steps[step];
            step.receiver.as_deref().filter(|name| step.context.is_on_self && *name != "self")
        };
        let own = receiver(call).filter(|_| call.node.is_call() && call.via().is_empty())?;

        let mut same_callee = self.tree.calls.iter().filter(|other| other.node == call.node);
        same_callee.any(|other| receiver(other).is_some_and(|name| name != own)).then_some(own)
    }

    fn candidate_labels(&self, call: &Call, name: &str, line: u32) -> Vec<String> {
        let parent = call.parent.and_then(|parent| self.tree.calls[parent].node.body());
        let edge_cfg = call.edge.as_ref().and_then(|edge| edge.condition);
        let (node, parent) = (call.node.displayed_as(), parent.map(|(function, _)| function));
        labels::candidates(self.program, &node, parent, name.to_owned(), line, edge_cfg)
    }

    /// Gives different callees different labels.
    fn choose_titles(&mut self) {
        let chosen = labels::choose(&self.labels);
        for (id, position, suffix) in &self.titles {
            // A label is longer where it has to name a type or a module.
            let title = &mut self.graph.node_mut(*id).title;
            if chosen[*position].len() > title.len() {
                title.clone_from(&chosen[*position]);
            }
            title.push_str(suffix);
        }

        for (index, call) in self.tree.calls.iter().enumerate() {
            if let Some(receiver) = self.telling_receiver(call) {
                let title = &mut self.graph.node_mut(self.node_ids[&index]).title;
                *title = format!("{receiver}.{}", title.rsplit("::").next().unwrap_or_default());
            }
        }

        for (index, title) in &self.tree.titles {
            self.graph.node_mut(self.node_ids[index]).title.clone_from(title);
        }
    }

    /// Whether two calls of one function have the same number.
    fn has_alternatives(&self) -> bool {
        let mut seen = HashSet::new();
        let mut numbered = self.tree.calls.iter().filter(|call| call.number.is_some());
        numbered.any(|call| !seen.insert((call.parent, call.number)))
    }

    fn add_legend(&mut self) {
        let mut entries = Vec::new();
        if self.titles.iter().any(|(.., suffix)| !suffix.is_empty()) {
            entries.push("+n: more callees".to_owned());
        }
        if self.tree.calls.iter().any(|call| matches!(call.node, ProgramNode::Gap(..))) {
            entries.push("?: unresolved call (see --precise)".to_owned());
        }
        if self.tree.calls.iter().any(|call| call.number.is_some()) {
            entries.push("1, 2: order of a function's calls".to_owned());
        }
        if self.has_alternatives() {
            entries.push("equal numbers: only one of them runs".to_owned());
        }
        if !self.options.guards && !self.options.is_map() {
            entries.push("guards are not drawn: an early exit may skip any step".to_owned());
        }
        if !self.options.edges.is_empty() && !self.options.is_map() {
            entries.push("stated: by the author, not found in the source".to_owned());
        }
        if self.options.show.is_empty() && self.selection.collapsed != Collapsed::default() {
            entries.push(format!("not drawn: {}", self.selection.collapsed));
        }
        for (node, caller) in &self.selection.unreached {
            let [node, caller] = [node, caller].map(|node| self.program.label(node));
            let remark =
                format!("no resolved call leads to {node}, but an unresolved one in {caller} may");
            self.graph
                .annotations
                .warnings
                .push(format!("{remark}; if it does, add it to `edges`"));
            entries.push(remark);
        }
        entries.extend(omitted::other_callers(
            self.program,
            self.selection,
            self.tree,
            self.options,
        ));

        let width = f64::from(self.options.width) - 2.0 * COLUMN_MARGIN;
        let lines = entries
            .iter()
            .flat_map(|entry| wrap_between_names(entry, TREE_TEXT_SIZE, width, LABEL_LINES));
        self.graph.annotations.legend.extend(lines.map(|line| line.text));
    }
}

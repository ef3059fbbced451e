//! Turns a tree of call sites into a [`FlowGraph`], with its frames, labels and legend.

mod edges;
mod map;
mod nodes;

use std::cell::RefCell;
use std::collections::{BTreeSet, HashMap, HashSet};
use std::rc::Rc;

use super::comments::{Comment, SourceText};
use super::program::{Program, ProgramNode};
use super::select::Selection;
use super::unfold::{Call, SiteTree, UnfoldFrame};
use super::{CallFlowOptions, Collapsed, labels, omitted};
use crate::graph::annotations::{CallTree, Mark};
use crate::graph::flow_graph::{FlowGraph, NodeId};
use crate::graph::style::{CLUSTER_SIZE, TREE_TEXT_SIZE};
use crate::graph::text::{Line, wrap, wrap_between_names};

/// Indentation of a child, in points.
const INDENT: f64 = 26.0;

/// Most and least width of a condition, in points of the widest font.
const MAX_TEXT_WIDTH: f64 = 560.0;
const MIN_TEXT_WIDTH: f64 = 160.0;
/// Width that texts leave for the padding of a node and for a few edges beside the tree, in points.
const RESERVED_WIDTH: f64 = 80.0;
/// Width of the label of an edge beside the tree, in points, and most lines of any label.
const SIDE_LABEL_WIDTH: f64 = 150.0;
const LABEL_LINES: usize = 8;
/// Maximum nesting of the frames between a node and its parent; deeper conditions go on the edge.
const MAX_FRAMES: usize = 16;

/// Where a call is drawn.
struct RenderPlace {
    /// The width that is left if every level above it is indented, in points.
    width: f64,
    /// The comment above the call.
    comment: Option<Comment>,
}

impl RenderPlace {
    fn text_width(&self) -> f64 {
        self.width.clamp(MIN_TEXT_WIDTH, MAX_TEXT_WIDTH)
    }
}

struct Renderer<'a, 'm> {
    program: &'a Program<'m>,
    selection: &'a Selection,
    tree: &'a SiteTree,
    options: &'a CallFlowOptions,
    layout: CallTree,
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
    /// The texts that were broken into several lines.
    paragraphs: RefCell<BTreeSet<String>>,
}

/// Draws the calls of `tree`.
pub(super) fn render(
    program: &Program<'_>,
    selection: &Selection,
    tree: &SiteTree,
    options: &CallFlowOptions,
) -> FlowGraph {
    let mut renderer = Renderer {
        program,
        selection,
        tree,
        options,
        layout: CallTree {
            width: options.width,
            is_inverted: options.root.is_none(),
            prefers_columns: options.root.is_some() && !options.indented,
        },
        graph: FlowGraph::new(options.title.clone()),
        node_ids: HashMap::new(),
        identities: HashMap::new(),
        used_comments: HashSet::new(),
        callees: HashMap::new(),
        labels: Vec::new(),
        titles: Vec::new(),
        paragraphs: RefCell::default(),
    };
    if options.is_map() {
        renderer.add_map();
        renderer.graph.annotations.map_width = Some(options.width);
    } else {
        renderer.add_tree();
        renderer.add_side_edges();
        renderer.choose_titles();
        renderer.graph.annotations.call_tree = Some(renderer.layout);
    }
    renderer.add_legend();

    let mut graph = renderer.graph;
    graph.annotations.paragraphs = renderer.paragraphs.into_inner();
    graph.annotations.warnings.extend_from_slice(&tree.warnings);
    graph
}

impl<'m> Renderer<'_, 'm> {
    fn text(&self, file: &'m str) -> Rc<SourceText<'m>> {
        self.program.text(file)
    }

    /// Wraps a text. In the steps style, line breaks are part of what `check` compares with stored pictures.
    fn wrap(&self, text: &str, size: f64, width: f64, max_lines: usize) -> Vec<Line> {
        if self.options.is_map() {
            return wrap_between_names(text, size, width, max_lines);
        }

        let lines = wrap(text, size, width, max_lines);
        if lines.len() > 1 {
            let texts = Vec::from_iter(lines.iter().map(|line| line.text.as_str()));
            let is_cut = lines.len() == max_lines && !text.ends_with(texts[texts.len() - 1]);
            let paragraph = if is_cut { texts.join(" ") } else { text.to_owned() };
            self.paragraphs.borrow_mut().insert(paragraph);
        }
        lines
    }

    fn file(&self, function: usize) -> &'m str {
        &self.program.model.graph.functions[function].file
    }

    /// Adds the nodes with their tree edges, depth first.
    fn add_tree(&mut self) {
        let tree = self.tree;
        let mut stack = self.places(&tree.roots, self.layout.inner_width() - RESERVED_WIDTH);
        while let Some((index, place)) = stack.pop() {
            self.add_node(index, &place);
            stack.extend(self.places(&tree.calls[index].children, place.width));
        }
    }

    /// Returns siblings with their places below a parent that has `width` points, last first.
    fn places(&mut self, siblings: &[usize], width: f64) -> Vec<(usize, RenderPlace)> {
        // Of a chain of only children, the layout indents just the first.
        let calls = &self.tree.calls;
        let is_chain = matches!(siblings, [only] if calls[*only].frames.is_empty());
        let indent = if is_chain { INDENT / 2.0 } else { INDENT };

        let mut places = Vec::new();
        for (index, comment) in siblings.iter().zip(self.call_comments(siblings)).rev() {
            let frames = calls[*index].frames.len().min(MAX_FRAMES);
            let width = width - indent - 2.0 * CallTree::FRAME_PADDING * frames as f64;
            places.push((*index, RenderPlace { width, comment }));
        }
        places
    }

    /// Returns the cluster path of nested frames, and records their titles.
    fn cluster_path(&mut self, frames: &[UnfoldFrame], width: f64) -> Vec<String> {
        let mut path = Vec::new();
        for UnfoldFrame { id, title, is_group } in frames {
            // The numbers keep equal titles apart.
            let kind = if *is_group { "group" } else { "frame" };
            path.push(format!("{} ({kind} {id})", title.replace('\n', "; ")));

            // A frame keeps the lines of its first node, which has the most room.
            if self.graph.annotations.cluster_titles.contains_key(&path) {
                continue;
            }
            let lines =
                title.lines().flat_map(|line| self.wrap(line, CLUSTER_SIZE, width, usize::MAX));
            let lines: Vec<String> = lines.map(|line| line.text).collect();
            let annotations = &mut self.graph.annotations;
            annotations.cluster_titles.insert(path.clone(), lines.join("\n"));
            annotations.groups.extend(is_group.then(|| path.clone()));
        }
        path
    }

    /// Adds the node of a call, and the edge from its parent.
    fn add_node(&mut self, index: usize, place: &RenderPlace) {
        let call = &self.tree.calls[index];
        let (node, width) = (call.node.displayed_as(), place.text_width());
        let is_first = !self.callees.contains_key(&node);

        let mut flow_node = self.describe(call, width);
        let candidates = self.candidate_labels(call, &flow_node.title, flow_node.line.unwrap_or(0));
        flow_node.title.clone_from(&candidates[0]);
        flow_node.identity = self.unique_identity(&node);
        flow_node.owner =
            self.cluster_path(&call.frames[..call.frames.len().min(MAX_FRAMES)], width);

        let has_side_label = self.tree.side_edges.iter().any(|edge| edge.from == index);
        let note_width =
            if has_side_label { MIN_TEXT_WIDTH.max(width - SIDE_LABEL_WIDTH) } else { width };
        flow_node.note = self.note(index, &flow_node, place.comment.as_ref(), is_first, note_width);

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
        self.add_tree_edge(call, id, place);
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

        let width = self.layout.inner_width();
        let lines = entries
            .iter()
            .flat_map(|entry| wrap_between_names(entry, TREE_TEXT_SIZE, width, LABEL_LINES));
        self.graph.annotations.legend.extend(lines.map(|line| line.text));
    }
}

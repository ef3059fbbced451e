//! The drawn tree of calls, and the frames of its blocks and its owners.
//!
//! Every frame holds successive siblings with the nodes below them. That of an owner holds only its own steps, so
//! it ends at the depth of the first other one, and is left out if that would part siblings. That of a block ends
//! before shared code which is also called from outside it, and that of concurrent calls before work that they do
//! not wait for. In columns, what a frame leaves out stands to the right of it. An indented chart has no such
//! place, so its frames hold whole subtrees.

use std::ops::Range;

use raftlens_render::internal::{Cluster, NodeId};

use crate::FlowGraph;

/// A call, or a block around some.
#[derive(Clone, Debug)]
pub enum Element {
    Call(NodeId),
    Block(Frame, Vec<Element>),
}

/// What a block says about its calls.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Frame {
    pub kind: FrameKind,
    /// Its name. Any further lines have its condition or its count.
    pub title: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FrameKind {
    /// A branch, a loop, a guard or a spawned task: the calls run in this case.
    Case,
    /// The calls overlap.
    Concurrent,
    /// An author has grouped the calls.
    Group,
}

impl Element {
    /// Returns its calls, from the top.
    pub(crate) fn nodes(&self) -> Vec<NodeId> {
        match self {
            Element::Call(node) => vec![*node],
            Element::Block(_, elements) => elements.iter().flat_map(Element::nodes).collect(),
        }
    }
}

/// A node of the tree.
#[derive(Clone, Debug, Default)]
pub struct TreeNode {
    /// Its callees.
    pub body: Vec<Element>,
    /// The service, type, module or group that may have a frame around it; otherwise empty.
    pub(crate) owner: Vec<String>,
    /// Whether it runs on another thread or task, and so leaves the frame of its caller's owner.
    pub(crate) leaves_owner: bool,
    /// Whether its caller does not wait for it.
    pub(crate) is_detached: bool,
}

/// The calls of a chart.
#[derive(Clone, Debug, Default)]
pub struct CallTree {
    pub roots: Vec<Element>,
    /// By the index of each node of the chart.
    pub nodes: Vec<TreeNode>,
}

impl CallTree {
    /// Stores its frames in its chart. Returns, for each node, whether the nearest frame of an owner names its own.
    pub fn add_frames(&self, graph: &mut FlowGraph) -> Vec<bool> {
        let mut nesting = Nesting::new(self, graph);

        // In pre-order, a caller has its frame before its callees need that.
        nesting.add_owners(&self.roots, None);
        for (caller, TreeNode { body, .. }) in self.nodes.iter().enumerate() {
            let outer = |element: &Element| {
                nesting.admitting(nesting.of_node[caller], element.nodes()[0].index())
            };
            let frames = Vec::from_iter(body.iter().map(outer));
            let mut rest = &body[..];
            for run in frames.chunk_by(|one, next| one == next) {
                let (own, later) = rest.split_at(run.len());
                nesting.add_owners(own, run[0]);
                rest = later;
            }
        }

        let is_in_owner = Vec::from_iter(nesting.of_node.iter().map(|frame| {
            let owner = nesting.around(*frame).find_map(|frame| frame.owner);
            owner.is_some_and(|owner| !nesting.is_group(owner))
        }));

        let Nesting { frames: nested, of_node, .. } = nesting;
        let mut clusters: Vec<Cluster> = Vec::new();
        let mut conditions = Vec::new();
        for NestedFrame { parent, title, kind, .. } in nested {
            let mut path = parent.map_or(Vec::new(), |outer| clusters[outer].path.clone());
            path.push(title);
            match kind {
                Some(FrameKind::Case | FrameKind::Concurrent) => conditions.push(clusters.len()),
                Some(FrameKind::Group) => graph.annotations.groups.push(path.clone()),
                None => {}
            }
            clusters.push(Cluster { path, parent });
        }

        let frames = &mut graph.annotations.frames;
        (frames.clusters, frames.of_node, frames.conditions) = (clusters, of_node, conditions);
        is_in_owner
    }
}

/// The shape of a tree, and its frames so far.
struct Nesting<'a> {
    tree: &'a CallTree,
    groups: Vec<Vec<String>>,
    /// Whether a frame may end above some of the nodes below its members.
    may_cut: bool,
    /// By node: its caller and its depth.
    callers: Vec<Option<usize>>,
    depths: Vec<usize>,
    /// By node: the index after the last node below it, and the range of the nodes that call it.
    ends: Vec<usize>,
    tails: Vec<Range<usize>>,
    frames: Vec<NestedFrame<'a>>,
    of_node: Vec<Option<usize>>,
}

struct NestedFrame<'a> {
    parent: Option<usize>,
    title: String,
    /// It has one of these two.
    kind: Option<FrameKind>,
    owner: Option<&'a [String]>,
    /// The nodes that it may hold, and the depth from which it holds none.
    nodes: Range<usize>,
    end_depth: usize,
}

impl<'a> Nesting<'a> {
    fn new(tree: &'a CallTree, graph: &FlowGraph) -> Nesting<'a> {
        let count = tree.nodes.len();
        let callers =
            Vec::from_iter(graph.tree_parents().into_iter().map(|it| Some(it?.0.index())));
        let mut depths: Vec<usize> = Vec::new();
        for caller in &callers {
            depths.push(caller.map_or(0, |caller| depths[caller] + 1));
        }

        let mut ends = Vec::from_iter(1..=count);
        for (node, caller) in callers.iter().enumerate().rev() {
            caller.inspect(|caller| ends[*caller] = ends[*caller].max(ends[node]));
        }

        // An edge without a count passes a value, and does not make its head run.
        let mut tails = Vec::from_iter((0..count).map(|node| node..node + 1));
        for (_, from, to, _) in graph.edges().filter(|(.., edge)| edge.count > 0) {
            let (tail, range) = (from.index(), &mut tails[to.index()]);
            *range = range.start.min(tail)..range.end.max(tail + 1);
        }

        Nesting {
            tree,
            groups: graph.annotations.groups.clone(),
            may_cut: graph.annotations.has_columns(),
            callers,
            depths,
            ends,
            tails,
            frames: Vec::new(),
            of_node: vec![None; count],
        }
    }

    fn is_group(&self, owner: &[String]) -> bool {
        self.groups.iter().any(|group| group == owner)
    }

    /// Iterates over a frame and those around it.
    fn around(&self, frame: Option<usize>) -> impl Iterator<Item = &NestedFrame<'a>> {
        let indices = std::iter::successors(frame, |frame| self.frames[*frame].parent);
        indices.map(|frame| &self.frames[frame])
    }

    /// Returns the innermost of `frame` and the frames around it that may hold a node.
    fn admitting(&self, frame: Option<usize>, node: usize) -> Option<usize> {
        let tails = &self.tails[node];
        let refusing = self.around(frame).filter(|frame| {
            let has_all_callers = frame.nodes.start <= tails.start && tails.end <= frame.nodes.end;
            let may_run_later =
                frame.kind == Some(FrameKind::Concurrent) && self.tree.nodes[node].is_detached;
            self.depths[node] >= frame.end_depth
                || may_run_later
                || frame.owner.is_none() && !has_all_callers
        });
        refusing.last().filter(|_| self.may_cut).map_or(frame, |outermost| outermost.parent)
    }

    /// Returns the nodes at and below some successive elements.
    fn range(&self, elements: &[Element]) -> Range<usize> {
        let nodes = Vec::from_iter(elements.iter().flat_map(Element::nodes));
        nodes[0].index()..self.ends[nodes[nodes.len() - 1].index()]
    }

    fn add(&mut self, frame: NestedFrame<'a>) -> Option<usize> {
        self.frames.push(frame);
        Some(self.frames.len() - 1)
    }

    /// Puts successive siblings into the frame `outer`, and those of one owner into a further frame.
    fn add_owners(&mut self, elements: &[Element], outer: Option<usize>) {
        let tree = self.tree;
        let has_same_owner = |one: &Element, next: &Element| {
            common_owner(tree, one).is_some() && common_owner(tree, one) == common_owner(tree, next)
        };

        for run in elements.chunk_by(has_same_owner) {
            let parent = self.owner_frame(run, outer).map_or(outer, |frame| self.add(frame));
            for element in run {
                match element {
                    Element::Call(node) => self.of_node[node.index()] = parent,
                    Element::Block(Frame { kind, title }, inner) => {
                        let (title, kind, nodes) = (title.clone(), Some(*kind), self.range(inner));
                        let frame = self.add(NestedFrame {
                            parent,
                            title,
                            kind,
                            owner: None,
                            nodes,
                            end_depth: usize::MAX,
                        });
                        self.add_owners(inner, frame);
                    }
                }
            }
        }
    }

    /// Returns the frame of the owner of some siblings, if that holds all its steps there and nothing else.
    fn owner_frame(&self, run: &[Element], outer: Option<usize>) -> Option<NestedFrame<'a>> {
        let (owner, leaves_owner) = common_owner(self.tree, &run[0])?;
        if self.around(outer).any(|frame| frame.owner == Some(owner)) {
            return None;
        }

        let nodes = self.range(run);
        let is_own = |node: usize| {
            let is_sibling = self.depths[node] == self.depths[nodes.start];
            self.tree.nodes[node].owner == owner
                && (is_sibling || !self.tree.nodes[node].leaves_owner)
        };
        let others = nodes.clone().filter(|node| !is_own(*node));
        let mut end_depth = others.map(|node| self.depths[node]).min().unwrap_or(usize::MAX);
        let parts_siblings =
            nodes.clone().any(|node| self.depths[node] == end_depth && is_own(node));
        let can_end = !parts_siblings && (self.may_cut || end_depth == usize::MAX);

        if self.is_group(owner) {
            // An author's group is always drawn, if need be with the other steps within it.
            end_depth = if can_end { end_depth } else { usize::MAX };
        } else {
            // Some callees of a step are no part of their own beside the others of its owner. A single node names
            // its owner itself.
            let caller = self.callers[nodes.start].filter(|_| !leaves_owner);
            let is_part = caller.is_some_and(|caller| self.tree.nodes[caller].owner == owner);
            let members = nodes.clone().filter(|node| self.depths[*node] < end_depth).count();
            if is_part || !can_end || members < 2 {
                return None;
            }
        }

        let title = owner.join(" / ");
        Some(NestedFrame { parent: outer, title, kind: None, owner: Some(owner), nodes, end_depth })
    }
}

/// Returns the owner of all calls in an element, and whether they run on another task than their caller.
fn common_owner<'a>(tree: &'a CallTree, element: &Element) -> Option<(&'a [String], bool)> {
    let nodes = element.nodes().into_iter().map(|node| &tree.nodes[node.index()]);
    let mut owners = nodes.map(|node| (&node.owner[..], node.leaves_owner));
    let first = owners.next().filter(|(owner, _)| !owner.is_empty())?;
    owners.all(|other| other == first).then_some(first)
}

/// Returns the warning for an author who names the frame around a step that has none.
pub fn no_frame_around(step: &str) -> String {
    format!(
        "no frame of a case is directly around {step:?}, so none is named; `groups` adds a frame"
    )
}

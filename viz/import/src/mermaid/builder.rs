//! Builds a [`MermaidChart`] from statements: merges declarations, and resolves subgraphs and styles.
//!
//! A node belongs to the first subgraph to end among those that mention it, as in Mermaid. The same
//! rule nests subgraphs. IDs are resolved last, since a statement may precede what it refers to.

use std::collections::{HashMap, HashSet};

use raftlens_layout::internal::Direction;

use super::cursor::Cursor;
use super::error::{MAX_DEPTH, MAX_EDGES};
use super::label::LabelMarkup;
use super::link::MermaidLink;
use super::node::Mention;
use super::style::Colors;
use super::{
    MermaidChart, MermaidEdge, MermaidError, MermaidErrorKind, MermaidNode, MermaidSubgraph,
};

/// A subgraph whose `end` has not been read.
struct OpenSubgraph<'a> {
    index: usize,
    start: Cursor<'a>,
    /// The IDs of the nodes and subgraphs that it mentions directly.
    members: Vec<String>,
}

#[derive(Default)]
pub(super) struct Builder<'a> {
    pub(super) skipped_lines: Vec<usize>,
    nodes: Vec<MermaidNode>,
    node_indices: HashMap<&'a str, usize>,
    edges: Vec<MermaidEdge>,
    edge_ids: HashSet<&'a str>,

    subgraphs: Vec<MermaidSubgraph>,
    subgraph_starts: Vec<Cursor<'a>>,
    subgraph_indices: HashMap<String, usize>,
    open: Vec<OpenSubgraph<'a>>,
    closed_count: usize,
    /// The index of the subgraph that contains each ID.
    owners: HashMap<String, usize>,

    class_colors: HashMap<&'a str, Colors>,
    /// The classes of each ID.
    classes: HashMap<&'a str, Vec<&'a str>>,
    /// The colours that `style` statements give each ID.
    styles: HashMap<&'a str, Colors>,
    /// The ID and line of each `style` statement.
    styled: Vec<Mention<'a>>,
}

impl<'a> Builder<'a> {
    /// Creates or updates a node, and returns its index. Returns `None` for the ID of an edge.
    pub(super) fn mention(&mut self, mention: Mention<'a>) -> Option<usize> {
        let Mention { id, line, markup, syntax, class } = mention;
        if self.edge_ids.contains(id) {
            return None;
        }

        let index = *self.node_indices.entry(id).or_insert(self.nodes.len());
        if index == self.nodes.len() {
            self.nodes.push(MermaidNode { id: id.to_owned(), line, ..MermaidNode::default() });
        }

        let node = &mut self.nodes[index];
        if let Some(markup) = markup {
            node.line = line;
            node.label = Some(markup.lines());
            node.markup = Some(markup);
        }
        if let Some(syntax) = syntax {
            node.shape = syntax.shape();
            node.syntax = syntax;
        }

        if let Some(class) = class {
            self.classes.entry(id).or_default().push(class);
        }
        if let Some(subgraph) = self.open.last_mut() {
            subgraph.members.push(id.to_owned());
        }
        Some(index)
    }

    /// Adds an edge from each source to each target.
    pub(super) fn connect(
        &mut self,
        sources: &[usize],
        link: &MermaidLink<'a>,
        targets: &[usize],
    ) -> Result<(), MermaidError> {
        if sources.len().saturating_mul(targets.len()) > MAX_EDGES - self.edges.len() {
            return Err(link.start.error(MermaidErrorKind::TooManyEdges));
        }

        self.edge_ids.extend(link.id);
        for &from in sources {
            for &to in targets {
                self.edges.push(MermaidEdge { from, to, ..link.edge.clone() });
            }
        }
        Ok(())
    }

    pub(super) fn open_subgraph(
        &mut self,
        start: Cursor<'a>,
        id: Option<String>,
        title: &LabelMarkup,
    ) -> Result<(), MermaidError> {
        if self.open.len() == MAX_DEPTH {
            return Err(start.error(MermaidErrorKind::TooDeep));
        }

        let mut index = self.subgraphs.len();
        if let Some(id) = &id {
            index = *self.subgraph_indices.entry(id.clone()).or_insert(index);
        }
        if index == self.subgraphs.len() {
            let (id, title) = (id.unwrap_or_default(), title.lines().join("\n"));
            self.subgraphs.push(MermaidSubgraph { id, title, ..MermaidSubgraph::default() });
            self.subgraph_starts.push(start);
        }
        self.open.push(OpenSubgraph { index, start, members: Vec::new() });
        Ok(())
    }

    pub(super) fn close_subgraph(&mut self, end: Cursor<'a>) -> Result<(), MermaidError> {
        let Some(OpenSubgraph { index, members, .. }) = self.open.pop() else {
            return Err(end.error(MermaidErrorKind::UnmatchedEnd));
        };

        // Mermaid numbers anonymous subgraphs in the order in which all subgraphs end.
        let id = &mut self.subgraphs[index].id;
        if id.is_empty() {
            *id = format!("subGraph{}", self.closed_count);
            self.subgraph_indices.entry(id.clone()).or_insert(index);
        }
        self.closed_count += 1;

        for member in members.into_iter().filter(|member| member != id) {
            self.owners.entry(member).or_insert(index);
        }
        if let Some(outer) = self.open.last_mut() {
            outer.members.push(id.clone());
        }
        Ok(())
    }

    pub(super) fn set_style(&mut self, id: &'a str, line: usize, colors: &Colors) {
        self.styles.entry(id).or_default().apply(colors);
        self.styled.push(Mention { id, line, ..Mention::default() });
    }

    /// Defines each class in a comma-separated list.
    pub(super) fn define_classes(&mut self, classes: &'a str, colors: &Colors) {
        for class in classes.split(',') {
            self.class_colors.entry(class).or_default().apply(colors);
        }
    }

    /// Assigns a class to each ID in a comma-separated list.
    pub(super) fn assign_class(&mut self, ids: &'a str, class: &'a str) {
        for id in ids.split(',') {
            self.classes.entry(id).or_default().push(class);
        }
    }

    pub(super) fn finish(
        mut self,
        title: Option<String>,
        direction: Direction,
    ) -> Result<MermaidChart, MermaidError> {
        if let Some(subgraph) = self.open.last() {
            return Err(subgraph.start.error(MermaidErrorKind::UnclosedSubgraph));
        }
        self.nest_subgraphs()?;

        // Mermaid draws a node for an ID that only a `style` statement names.
        for mention in std::mem::take(&mut self.styled) {
            if !self.subgraph_indices.contains_key(mention.id) {
                self.mention(mention);
            }
        }

        let mut nodes = std::mem::take(&mut self.nodes);
        let default_colors = self.class_colors.get("default").cloned().unwrap_or_default();
        for node in &mut nodes {
            node.subgraph = self.owners.get(&node.id).copied();
            node.is_subgraph = self.subgraph_indices.contains_key(&node.id);
            node.colors = self.colors(&node.id, default_colors.clone());
        }

        let mut subgraphs = std::mem::take(&mut self.subgraphs);
        for subgraph in &mut subgraphs {
            subgraph.colors = self.colors(&subgraph.id, Colors::default());
        }

        let Builder { edges, skipped_lines, .. } = self;
        Ok(MermaidChart { title, direction, nodes, edges, subgraphs, skipped_lines })
    }

    /// Sets the parent of each subgraph, except where that would close a cycle.
    fn nest_subgraphs(&mut self) -> Result<(), MermaidError> {
        // Inner subgraphs come first, so an edge from one to its ancestor does not invert them.
        for index in (0..self.subgraphs.len()).rev() {
            let owner = self.owners.get(&self.subgraphs[index].id).copied();
            if !self.ancestors(owner).any(|ancestor| ancestor == index) {
                self.subgraphs[index].parent = owner;
            }
        }

        // Mentions of subgraphs can nest them deeper than their blocks do.
        for (subgraph, start) in self.subgraphs.iter().zip(&self.subgraph_starts) {
            if self.ancestors(subgraph.parent).count() == MAX_DEPTH {
                return Err(start.error(MermaidErrorKind::TooDeep));
            }
        }
        Ok(())
    }

    /// Returns `first` and its ancestors, at most [`MAX_DEPTH`] in all.
    fn ancestors(&self, first: Option<usize>) -> impl Iterator<Item = usize> {
        std::iter::successors(first, |index| self.subgraphs[*index].parent).take(MAX_DEPTH)
    }

    /// Applies the classes of an ID to `colors`, and then its own style.
    fn colors(&self, id: &str, mut colors: Colors) -> Colors {
        for class in self.classes.get(id).into_iter().flatten() {
            if let Some(class_colors) = self.class_colors.get(class) {
                colors.apply(class_colors);
            }
        }
        if let Some(style) = self.styles.get(id) {
            colors.apply(style);
        }
        colors
    }
}

//! An author's changes to a chart of spans: which steps it has, and what it says about them.
//!
//! A tree of contexts applies `hide` while it counts, and `show` while it grows.

use std::collections::BTreeMap;

use raftlens_render::internal::{EdgeKind, FlowEdge, Mark, NodeId, StatedEdge};
use thiserror::Error;

use crate::FlowGraph;
use crate::call_tree::names::ExpandError;

/// The choices of an author, by the names of steps. Each field is the key of a recipe.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[cfg_attr(feature = "stored-words", derive(serde::Serialize, serde::Deserialize), serde(default))]
pub struct Edits {
    /// Steps, modules and services whose callees go to their callers.
    pub hide: Vec<String>,
    /// The only steps to draw, with the paths to them.
    pub show: Vec<String>,
    /// Steps to draw in yellow.
    pub highlight: Vec<String>,
    /// A line of text for each of some steps.
    pub notes: BTreeMap<String, String>,
    /// Another title for each of some steps. `{key}` in it is the value of that attribute.
    pub names: BTreeMap<String, String>,
    /// The steps in each titled frame.
    pub groups: BTreeMap<String, Vec<String>>,
    /// A name for the frame of a case, by a step in it.
    pub frames: BTreeMap<String, String>,
    /// Some code from the function of each of some steps.
    pub quotes: BTreeMap<String, String>,
    /// The edges that an author states, because no span records them.
    #[cfg_attr(feature = "stored-words", serde(skip_serializing_if = "Vec::is_empty"))]
    pub edges: Vec<StatedEdge>,
    /// Whether an operation has one node, whoever calls it.
    #[cfg_attr(feature = "stored-words", serde(skip_serializing_if = "std::ops::Not::not"))]
    pub is_folded: bool,
    /// Whether the steps on the way to those of `show` have their nodes.
    #[cfg_attr(feature = "stored-words", serde(skip_serializing_if = "std::ops::Not::not"))]
    pub has_whole_paths: bool,
    /// Whether callees are indented below their caller, and not set in columns.
    pub is_indented: bool,
    /// The width of the column that the chart is read in, in points; by default, that of a page.
    pub width: Option<u32>,
    /// Whether to leave out times, shading and the bold path.
    pub omits_times: bool,
    /// Whether queues keep their waits nevertheless.
    pub has_wait_times: bool,
    /// Whether to leave out counts and error rates.
    pub omits_counts: bool,
    /// Whether to draw minor roots too: short ones without a step of the program.
    pub has_all_roots: bool,
}

/// The reason that a chart cannot have a named step.
#[derive(Debug, Error, PartialEq, Eq)]
pub enum StepError {
    /// A name to expand matches nothing.
    #[error(transparent)]
    Expand(#[from] ExpandError),
    /// Any other name does.
    #[error("no step is named {name:?}; similar names: {}", near.join(", "))]
    Unknown {
        /// The requested name.
        name: String,
        /// Similar names, best match first.
        near: Vec<String>,
    },
    /// The source of a step lacks the code that an author quotes.
    #[error(
        "the function of {name:?} does not have the quoted code `{code}`; copy it from the source"
    )]
    Quote {
        /// The name of the step.
        name: String,
        /// The quote, on one line.
        code: String,
    },
}

impl StepError {
    /// Returns the name that it is about.
    pub fn name(&self) -> &str {
        match self {
            StepError::Expand(ExpandError { name, .. })
            | StepError::Unknown { name, .. }
            | StepError::Quote { name, .. } => name,
        }
    }
}

impl Edits {
    /// Adds the steps that `options` show and hide.
    #[must_use]
    pub fn with_steps_of(mut self, options: &crate::Options) -> Edits {
        self.show.extend_from_slice(&options.show);
        self.hide.extend_from_slice(&options.hide);
        self
    }

    /// Shows and highlights a `target`, which gives the paths to it.
    pub fn leading_to(mut self, target: Option<&String>) -> Edits {
        self.has_whole_paths = target.is_some();
        self.show.extend(target.cloned());
        self.highlight.extend(target.cloned());
        self
    }

    /// Returns the names of the steps that must be drawn.
    pub(super) fn named_steps(&self) -> impl Iterator<Item = &String> {
        let listed = self.show.iter().chain(&self.highlight).chain(self.groups.values().flatten());
        let tables = [&self.notes, &self.names, &self.frames, &self.quotes];
        let ends = self.edges.iter().flat_map(|edge| [&edge.from, &edge.to]);
        listed.chain(tables.into_iter().flat_map(BTreeMap::keys)).chain(ends)
    }

    /// Removes a name wherever it asks for a step. Returns whether it did.
    pub fn remove_step(&mut self, name: &str) -> bool {
        let before = self.named_steps().count();
        for list in
            [&mut self.show, &mut self.highlight].into_iter().chain(self.groups.values_mut())
        {
            list.retain(|own| own != name);
        }
        for table in [&mut self.notes, &mut self.names, &mut self.frames, &mut self.quotes] {
            table.remove(name);
        }
        self.edges.retain(|edge| edge.from != name && edge.to != name);
        self.named_steps().count() < before
    }

    /// Adds the notes, highlights and groups to the nodes that `is_named` accepts for their names.
    pub(super) fn annotate(&self, graph: &mut FlowGraph, is_named: &dyn Fn(NodeId, &str) -> bool) {
        graph.annotations.width = self.width;
        graph.annotations.omits_times = self.omits_times;
        graph.annotations.omits_counts = self.omits_counts;
        if self.omits_times {
            graph.emphasis.clear_main_path();
        }

        // In a tree, a group also has the steps below its members, as far as their service reaches.
        let callers = graph.context_callers().unwrap_or_default();
        let mut groups: Vec<Option<&String>> = Vec::new();

        for id in Vec::from_iter(graph.nodes().map(|(id, _)| id)) {
            // An empty note only removes the doc comment.
            for (_, note) in
                self.notes.iter().filter(|(name, it)| !it.is_empty() && is_named(id, name))
            {
                graph.node_mut(id).add_note(note.clone());
            }
            if self.highlight.iter().any(|name| is_named(id, name)) {
                let identity = graph.node(id).identity.clone();
                graph.annotations.marks.insert(identity, Mark::Highlight);
            }

            let mut all = self.groups.iter();
            let own = all.find(|(_, members)| members.iter().any(|name| is_named(id, name)));
            let service = |id: NodeId| graph.operation_of(id).map(|(service, _)| service);
            let caller = callers.get(id.index()).copied().flatten();
            let caller = caller.filter(|it| service(id).is_none() || service(*it) == service(id));

            let group = own.map(|(title, _)| title).or(caller.and_then(|it| groups[it.index()]));
            if let Some(title) = group {
                graph.node_mut(id).owner = vec![title.clone()];
            }
            groups.push(group);
        }
        graph.annotations.groups.extend(self.groups.keys().map(|title| vec![title.clone()]));
        self.add_edges(graph, is_named);
    }

    /// Adds each stated edge, from every node of its tail to the first of its head.
    fn add_edges(&self, graph: &mut FlowGraph, is_named: &dyn Fn(NodeId, &str) -> bool) {
        for edge in &self.edges {
            let nodes = |name| {
                Vec::from_iter(graph.nodes().map(|(id, _)| id).filter(|id| is_named(*id, name)))
            };
            let (tails, heads) = (nodes(&edge.from), nodes(&edge.to));
            let Some(head) = heads.first() else { continue };
            for tail in tails {
                let stated = FlowEdge { words: vec![edge.text()], ..FlowEdge::new(EdgeKind::Data) };
                graph.add_edge_beside_tree(tail, *head, stated);
            }
        }
        if !self.edges.is_empty() {
            graph
                .annotations
                .legend
                .push("stated: by the author, not found in the spans".to_owned());
        }
    }
}

/// Returns the warning for a name to hide that matches nothing. A step may be missing from one run.
pub(super) fn unused_hide(name: &str) -> String {
    format!("no step is named {name:?}, so it is not hidden")
}

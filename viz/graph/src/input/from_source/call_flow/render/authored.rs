//! Attaches an author's notes, groups and edges to the nodes that they name.

use std::collections::{BTreeMap, HashMap};

use super::{Child, Frame};
use crate::input::from_source::call_flow::program::{Edge, Node, Program, Relation};
use crate::input::from_source::call_flow::select::Selection;
use crate::input::from_source::call_flow::{CallFlowError, CallFlowOptions};

#[derive(Default)]
pub(super) struct Authored<'a> {
    pub(super) notes: HashMap<Node, &'a str>,
    /// The title of the group that names each node, and that of the innermost group around it.
    groups: HashMap<Node, &'a str>,
    enclosing: HashMap<Node, &'a str>,
    frame_count: usize,
    /// The label of each edge, by its tail and head.
    edges: BTreeMap<(Node, Node), &'a str>,
}

impl<'a> Authored<'a> {
    pub(super) fn new(
        program: &Program<'_>,
        selection: &Selection,
        options: &'a CallFlowOptions,
    ) -> Result<Authored<'a>, CallFlowError> {
        let mut authored = Authored::default();
        for (name, note) in &options.authored_notes {
            authored.notes.extend(
                selection.find(program, name)?.into_iter().map(|node| (node, note.as_str())),
            );
        }
        for (title, names) in &options.groups {
            for name in names {
                for node in selection.find(program, name)? {
                    if authored.groups.insert(node, title).is_some_and(|other| other != title) {
                        return Err(CallFlowError::InTwoGroups { name: name.clone() });
                    }
                }
            }
        }
        for edge in &options.edges {
            for from in selection.find(program, &edge.from)? {
                for to in selection.find(program, &edge.to)? {
                    authored.edges.insert((from.clone(), to), &edge.label);
                }
            }
        }
        Ok(authored)
    }

    /// Iterates over the stated edges, each with its tail.
    pub(super) fn edges(&self) -> impl Iterator<Item = (Node, Edge)> {
        self.edges
            .keys()
            .map(|(from, to)| (from.clone(), Edge::new(to.clone(), Relation::Stated, (1.0, None))))
    }

    pub(super) fn edge_label(&self, from: &Node, to: &Node) -> Option<&'a str> {
        self.edges.get(&(from.clone(), to.clone())).copied().filter(|label| !label.is_empty())
    }

    /// Frames each run of siblings of one group, inside the branches that they share. A group never
    /// changes their order.
    pub(super) fn add_frames(&mut self, parent: Option<&Node>, siblings: &mut [Child]) {
        let outer = parent.and_then(|parent| self.enclosing.get(parent)).copied();
        let group = |child: &Child| self.groups.get(&child.node).copied().or(outer);
        for run in siblings.chunk_by_mut(|a, b| group(a) == group(b)) {
            let Some(title) = group(&run[0]) else { continue };
            self.enclosing.extend(run.iter().map(|child| (child.node.clone(), title)));
            if Some(title) == outer {
                continue;
            }

            let is_shared = |depth: &usize| {
                run.iter().all(|child| child.frames.get(*depth) == run[0].frames.get(*depth))
            };
            let depth = (0..run[0].frames.len()).take_while(is_shared).count();
            self.frame_count += 1;
            for child in run {
                child.frames.insert(depth, Frame::Group(title.to_owned(), self.frame_count));
            }
        }
    }
}

//! Draws a tree of call sites as a map: one node for each function, field and record.
//!
//! A map claims that each of its edges occurs in the code. It says nothing about order or conditions,
//! unless an author numbers calls or asks for a branch.

mod clusters;
mod links;

use std::collections::{BTreeMap, BTreeSet, HashMap};

use raftlens_layout::internal::EdgeHints;
use raftlens_render::internal::{FlowNode, NodeKind, TREE_TEXT_SIZE, wrap_between_names};

use super::Renderer;
use crate::call_flow::labels;
use crate::call_flow::program::{ProgramNode, ProgramRelation};
use links::Link;

/// Width of a note and of a field, in points of the widest font. Five such nodes fit a column of 900 px.
const TEXT_WIDTH: f64 = 190.0;
/// The same for quoted code, which is harder to read when it wraps: the widest text of any node.
const QUOTE_WIDTH: f64 = 250.0;
/// Most lines of the type of a field.
const TYPE_LINES: usize = 2;

/// The calls that one node of a map stands for, in the order of the tree.
struct Members {
    node: ProgramNode,
    calls: Vec<usize>,
}

/// The nodes of a map, in the order of their first calls.
struct Nodes {
    all: Vec<Members>,
    /// For each call, the position of its node.
    of_call: Vec<usize>,
}

impl Renderer<'_, '_> {
    pub(super) fn add_map(&mut self) {
        let nodes = self.merge_calls();
        let links = self.links(&nodes);
        let owners = self.cluster_paths(&nodes);
        let titles = self.map_titles(&nodes, &owners);

        let mut attached: Vec<Vec<&Link>> = vec![Vec::new(); nodes.all.len()];
        for link in &links {
            attached[link.to].push(link);
            if link.from != link.to {
                attached[link.from].push(link);
            }
        }

        let mut ids = Vec::new();
        for (position, (owner, title)) in owners.into_iter().zip(titles).enumerate() {
            let members = &nodes.all[position];
            let node = self.map_node(members, position, &attached[position]);

            let is_highlighted =
                members.calls.iter().any(|call| self.tree.highlighted.contains(call));
            let mark = self.mark(&members.node, is_highlighted);
            self.graph.annotations.marks.extend(mark.map(|mark| (node.identity.clone(), mark)));
            let title = members
                .calls
                .iter()
                .find_map(|call| self.tree.titles.get(call))
                .cloned()
                .unwrap_or(title);
            ids.push(self.graph.add_node(FlowNode { owner, title, ..node }));
        }

        self.node_ids.extend(nodes.of_call.iter().map(|position| ids[*position]).enumerate());

        let mut has_unnamed_via = false;
        for link in &links {
            let names_via = self.common_via(link.to, &attached[link.to]).is_none();
            let edge = self.map_edge(link, names_via);
            let is_labelled = edge.words.iter().any(|line| line.starts_with("via"));
            has_unnamed_via |= !link.via.is_empty() && names_via && !is_labelled;
            let id = self.graph.add_parallel_edge(ids[link.from], ids[link.to], edge);

            if link.relation == Some(ProgramRelation::Stated) {
                self.graph.emphasis.inferred_edges.insert(id);
            }
            self.graph.annotations.numbered_calls.extend(link.number.map(|number| (id, number)));

            // Numbered calls stand below each other, so a value between two must not push one to the right.
            let is_numbered = |node: usize| {
                attached[node].iter().any(|own| own.to == node && own.number.is_some())
            };
            if link.relation.is_none() && is_numbered(link.from) && is_numbered(link.to) {
                self.graph
                    .emphasis
                    .routing
                    .insert(id, EdgeHints { constraint: false, ..EdgeHints::default() });
            }
        }

        if has_unnamed_via {
            let entry = "edges pass through hidden functions, which their tooltips name";
            self.graph.annotations.legend.push(entry.to_owned());
        }
    }

    /// Returns the hidden function that every edge into a node runs through. Its note then names that.
    fn common_via<'a>(&self, node: usize, attached: &[&'a Link]) -> Option<&'a [usize]> {
        let mut entering = attached.iter().filter(|link| link.to == node);
        let first = entering.next().filter(|link| link.via.len() == 1)?;
        entering.all(|link| link.via == first.via).then_some(&first.via)
    }

    /// Returns the node of a map that stands for `node`.
    fn map_key(&self, node: &ProgramNode) -> ProgramNode {
        let is_drawn =
            |record: &ProgramNode| self.tree.calls.iter().any(|call| call.node == *record);
        match node {
            ProgramNode::Returned(_, id) => ProgramNode::Returned((0, 0), *id),
            // A field is a row of its record, if that is drawn.
            ProgramNode::Field(id) => {
                let record = self
                    .program
                    .model
                    .outlines
                    .fields
                    .get(id)
                    .map(|field| ProgramNode::Data(field.owner));
                record.filter(is_drawn).unwrap_or(ProgramNode::Field(*id))
            }
            _ => node.displayed_as(),
        }
    }

    fn merge_calls(&self) -> Nodes {
        let mut nodes = Nodes { all: Vec::new(), of_call: Vec::new() };
        let mut positions = HashMap::new();

        for (index, call) in self.tree.calls.iter().enumerate() {
            let node = self.map_key(&call.node);
            let position = *positions.entry(node.clone()).or_insert(nodes.all.len());
            if position == nodes.all.len() {
                nodes.all.push(Members { node, calls: Vec::new() });
            }
            nodes.all[position].calls.push(index);
            nodes.of_call.push(position);
        }
        nodes
    }

    /// Returns a node without its title and its clusters.
    fn map_node(&mut self, members: &Members, position: usize, attached: &[&Link]) -> FlowNode {
        let (tree, graph) = (self.tree, &self.program.model.graph);

        // A row has the calls of its field, which describe no record.
        let is_row = |call: &usize| {
            matches!(
                (&tree.calls[*call].node, &members.node),
                (ProgramNode::Field(_), ProgramNode::Data(_))
            )
        };
        let own = || members.calls.iter().copied().filter(|call| !is_row(call));
        let is_described =
            |call: &usize| tree.quotes.contains_key(call) || tree.calls[*call].note.is_some();
        let index = own().find(is_described).or(own().next()).unwrap_or(members.calls[0]);

        let mut node = self.describe(&tree.calls[index], TEXT_WIDTH);
        node.identity = self.unique_identity(&members.node);
        let mut lines = Vec::new();
        match members.node {
            ProgramNode::Data(id) => {
                let rows: BTreeSet<usize> =
                    attached.iter().filter_map(|link| self.row_of(link, position)).collect();
                node.kind = NodeKind::Struct { fields: self.fields(id, TEXT_WIDTH, &rows) };
            }
            ProgramNode::Field(id) => {
                let declared = &graph.names[id];
                (node.file, node.line) = (Some(declared.file.to_string()), Some(declared.line));

                let declaration = self.program.field_declaration(id).unwrap_or_default();
                let ty = declaration.split_once(':').map_or("", |(_, ty)| ty.trim());
                lines.extend(
                    wrap_between_names(ty, TREE_TEXT_SIZE, TEXT_WIDTH, TYPE_LINES)
                        .into_iter()
                        .map(|line| line.text),
                );
            }
            _ => {}
        }

        let width = if tree.quotes.contains_key(&index) { QUOTE_WIDTH } else { TEXT_WIDTH };
        lines.extend(self.note(index, &node, None, true, Some(width)));
        lines.extend(self.common_via(position, attached).and_then(|via| self.via_label(via)));
        node.note = (!lines.is_empty()).then(|| lines.join("\n"));
        node
    }

    /// Returns titles that differ within each cluster. A node names its type only outside that type's cluster.
    fn map_titles(&self, nodes: &Nodes, owners: &[Vec<String>]) -> Vec<String> {
        let mut by_cluster: BTreeMap<&[String], Vec<usize>> = BTreeMap::new();
        for (position, path) in owners.iter().enumerate() {
            by_cluster.entry(path).or_default().push(position);
        }

        let mut titles = vec![String::new(); owners.len()];
        for (path, positions) in by_cluster {
            let candidates =
                positions.iter().map(|position| self.map_labels(&nodes.all[*position], path));
            let chosen = labels::choose(&candidates.collect::<Vec<_>>());
            positions
                .into_iter()
                .zip(chosen)
                .for_each(|(position, title)| titles[position] = title);
        }
        titles
    }

    fn map_labels(&self, members: &Members, path: &[String]) -> Vec<String> {
        let (node, first) =
            (&members.node, self.describe(&self.tree.calls[members.calls[0]], TEXT_WIDTH));
        let name = if matches!(node, ProgramNode::Callback(_)) {
            first.title
        } else {
            self.program.label(node)
        };
        let mut labels =
            labels::candidates(self.program, node, None, name, first.line.unwrap_or(0), None);

        if self.owner(node).is_some_and(|owner| path.first() == Some(&owner)) {
            let short = labels[0].rsplit([':', '.']).next().unwrap_or_default().to_owned();
            labels.insert(0, short);
        }
        labels
    }
}

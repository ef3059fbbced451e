//! Copies the author's annotations from a DOT chart to a measured graph of the same functions.

use std::collections::HashMap;

use crate::graph::authored::DotAttribute;
use crate::graph::flow_graph::{FlowGraph, NodeId, NodeKind};

/// Gap between annotated nodes, in points: smaller than usual, to make up for the height of notes.
const NODE_GAP: f64 = 6.0;

impl FlowGraph {
    /// Takes notes (`xlabel`), record fields and call numbers (`headlabel`) from `reference`, a graph
    /// read from DOT. A node is matched by its attribute `id`, or else by its name.
    pub fn annotate_from(&mut self, reference: &FlowGraph) {
        let identity = |id: NodeId| documented_identity(reference, id);
        let documented: HashMap<&str, NodeId> =
            reference.nodes().map(|(id, _)| (identity(id), id)).collect();
        for id in (0..self.node_count()).map(NodeId::new) {
            let node = self.node_mut(id);
            let Some(documented_node) =
                documented.get(node.identity.as_str()).map(|id| reference.node(*id))
            else {
                continue;
            };
            node.note = node.note.take().or_else(|| documented_node.note.clone());
            if let (NodeKind::Struct { fields }, NodeKind::Struct { fields: declared }) =
                (&mut node.kind, &documented_node.kind)
                && fields.is_empty()
            {
                fields.clone_from(declared);
            }
        }
        for (_, from, to, edge) in reference.edges() {
            if let Some(label) =
                edge.authored.as_ref().and_then(|authored| value(&authored.attributes, "headlabel"))
            {
                let ends = (identity(from).to_owned(), identity(to).to_owned());
                self.annotations.head_labels.insert(ends, label.to_owned());
            }
        }
        self.annotations.node_gap = Some(NODE_GAP);
        if !self.annotations.head_labels.is_empty() {
            self.annotations.legend.push("1, 2, 3: call order".to_owned());
        }
    }
}

/// Returns the identity of a node of a chart read from DOT: its attribute `id`, or else its name.
pub(crate) fn documented_identity(reference: &FlowGraph, id: NodeId) -> &str {
    let node = reference.node(id);
    node.authored
        .as_ref()
        .and_then(|authored| {
            ["identity", "id"].into_iter().find_map(|key| value(&authored.attributes, key))
        })
        .unwrap_or(&node.identity)
}

fn value<'a>(attributes: &'a [DotAttribute], name: &str) -> Option<&'a str> {
    attributes
        .iter()
        .find(|attribute| attribute.name == name)
        .map(|attribute| attribute.value.as_str())
}

#[cfg(test)]
mod tests {
    use crate::{DotOptions, DrawOptions, EdgeKind, FlowEdge, FlowGraph, FlowNode, NodeKind, draw};

    #[test]
    fn notes_fields_and_call_numbers_follow_the_id() {
        let chart = r#"digraph { a [id="Kiln::fire", xlabel="Heats up."]; Pot [shape=record, label="Pot|glaze: u8"]
            a -> Pot [headlabel=7] }"#;
        let reference = FlowGraph::from_dot(chart.as_bytes(), &DotOptions::default()).unwrap();
        let mut graph = FlowGraph::new("");
        let fire =
            graph.add_node(FlowNode { identity: "Kiln::fire".to_owned(), ..FlowNode::default() });
        let kind = NodeKind::Struct { fields: Vec::new() };
        let pot =
            graph.add_node(FlowNode { identity: "Pot".to_owned(), kind, ..FlowNode::default() });
        graph.add_edge(fire, pot, FlowEdge::new(EdgeKind::Call));
        graph.annotate_from(&reference);
        let svg = draw(&graph, &DrawOptions::default()).unwrap();
        assert!(
            [">Heats up.<", ">glaze: u8<", ">7<"].iter().all(|text| svg.contains(text)),
            "{svg}"
        );
    }
}

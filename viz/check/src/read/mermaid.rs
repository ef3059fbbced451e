//! Converts a Mermaid flowchart to the model of a hand-written chart.

use raftlens_graph::FlowGraph;
use raftlens_import::internal::from_dot::DotOptions;
use raftlens_import::internal::mermaid::{
    MermaidChart, MermaidEdge, MermaidError, MermaidErrorKind, MermaidNode,
};
use raftlens_import::internal::{Chart, ChartEdge, ChartNode, mermaid};
use raftlens_render::internal::EdgeKind;

use super::budget::Budget;
use super::{BlockError, Parsed};
use crate::figures::Labels;
use crate::model::{Meaning, ModelRole, WrittenChart, WrittenEdge, WrittenNode};

pub(super) fn read(text: &str, budget: &mut Budget) -> Result<Parsed, BlockError> {
    let flowchart = mermaid::parse(text).map_err(|MermaidError { line, column, kind }| {
        let is_over_budget = kind == MermaidErrorKind::TooManyEdges;
        BlockError { column, is_over_budget, ..BlockError::new(line, kind) }
    })?;

    // The parser's own limit keeps one flowchart small. The picture and the model take far more memory.
    budget.spend_elements(flowchart.nodes.len(), flowchart.edges.len())?;
    let labels = flowchart.edges.iter().filter_map(|edge| edge.label.as_ref());
    budget.spend_bytes(labels.map(String::len).sum())?;

    let picture = FlowGraph::from_dot(flowchart.to_dot().as_bytes(), &DotOptions::default());
    let picture = picture.map_err(|error| BlockError::new(1, error.fault))?;

    let (boxes, nodes) = flowchart.nodes.iter().map(|it| node(&flowchart, it)).unzip();
    let (arrows, edges) = flowchart.edges.iter().map(edge).unzip();
    let title = flowchart.title.clone().unwrap_or_default();
    let chart = Chart { name: title.clone(), title, nodes: boxes, edges: arrows };

    Ok(Parsed {
        chart: WrittenChart { chart, line: 1, nodes, edges, picture },
        end: Some(text.trim_ascii_end().len()),
        skipped: flowchart
            .skipped_lines
            .iter()
            .map(|line| (*line, "skipped an unknown statement"))
            .collect(),
        labels: Labels::Mermaid(flowchart),
    })
}

fn node(flowchart: &MermaidChart, node: &MermaidNode) -> (ChartNode, WrittenNode) {
    let frames = std::iter::successors(node.subgraph, |at| flowchart.subgraphs[*at].parent);
    let mut owner = Vec::from_iter(frames.map(|at| flowchart.subgraphs[at].title.clone()));
    owner.reverse();

    // An edge to a subgraph means what its title names.
    let subgraph = flowchart.subgraphs.iter().find(|it| node.is_subgraph && it.id == node.id);
    let title = subgraph.map(|subgraph| Vec::from_iter(subgraph.title.lines().map(str::to_owned)));
    let label = title.or_else(|| node.label.clone()).unwrap_or_default();

    let role = if node.shape.is_decision() {
        ModelRole::Decision
    } else if node.is_subgraph || node.shape.is_data() {
        ModelRole::Symbol
    } else {
        ModelRole::Step
    };

    let declared = ChartNode {
        name: node.id.clone(),
        id: node.id.clone(),
        title: if label.is_empty() { node.id.clone() } else { label.join(" ") },
        owner,
        ..ChartNode::default()
    };
    (declared, WrittenNode { line: node.line, label, binding: None, role })
}

fn edge(edge: &MermaidEdge) -> (ChartEdge, WrittenEdge) {
    let MermaidEdge { from, to, line, .. } = *edge;
    let meaning = match edge {
        MermaidEdge { is_invisible: true, .. } => Meaning::Invisible,
        MermaidEdge { is_directed: false, .. } => Meaning::Undirected,
        MermaidEdge { is_dotted: true, .. } => Meaning::Dashed,
        _ => Meaning::Arrow,
    };

    let kind = if edge.is_dotted { EdgeKind::Data } else { EdgeKind::Call };
    let declared = ChartEdge { from, to, kind, from_port: None, to_port: None };
    (declared, WrittenEdge { from, to, line, meaning, has_label: edge.label.is_some() })
}

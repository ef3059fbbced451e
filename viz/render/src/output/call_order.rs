//! Numbers the calls of a node where the layout could not keep them in time order.

use raftlens_layout::internal::{Direction, Placed};

use crate::graph::flow_graph::{EdgeId, EdgeKind, Flowchart, NodeId, NodeKind};
use crate::graph::style::end_label_size;
use crate::graph::text::Line;
use crate::output::measure::Scene;

/// Maximum number of numbered calls of a node; more numbers would overlap.
const MAX_CALLS: usize = 9;

/// Labels the calls of each node of a report whose callees are not placed in the order of their
/// mean position. Returns the graph with a legend for those labels, if there are any.
pub(super) fn number(graph: &Flowchart, scene: &mut Scene, placed: &Placed) -> Option<Flowchart> {
    // Columns keep the order of all callees but shared code, whose edges meet where the numbers would stand.
    if !graph.is_report() || graph.is_in_columns() {
        return None;
    }
    let mut calls: Vec<Vec<(u128, EdgeId, NodeId)>> = vec![Vec::new(); graph.node_count()];
    for (id, from, to, edge) in graph.edges() {
        // The edges of a branch are alternatives, and have no order.
        let is_single_call = edge.kind == EdgeKind::Call
            && graph.node(from).kind != NodeKind::Case
            && !graph.timings.untimed_edges.contains(&id)
            && from != to
            && graph.collapsed_group(to).is_none();
        if let Some(position) = graph.mean_call_position(id).filter(|_| is_single_call) {
            calls[from.index()].push((position, id, to));
        }
    }
    let is_horizontal =
        matches!(scene.sized.hints.direction, Direction::LeftRight | Direction::RightLeft);
    let across = |id: NodeId| {
        let center = placed.nodes[id.index()].center();
        if is_horizontal { center.y } else { center.x }
    };
    let mut is_numbered = false;
    for calls in calls.iter_mut().filter(|calls| calls.len() <= MAX_CALLS) {
        calls.sort();
        if calls
            .windows(2)
            .any(|pair| pair[0].0 < pair[1].0 && across(pair[0].2) > across(pair[1].2))
        {
            for (at, (_, id, _)) in calls.iter().enumerate() {
                scene.end_labels[id.index()][1] =
                    vec![Line::new(&(at + 1).to_string(), end_label_size(graph))];
            }
            is_numbered = true;
        }
    }
    is_numbered.then(|| {
        let mut graph = graph.clone();
        graph.annotations.legend.insert(0, "1, 2, 3: call order".to_owned());
        graph
    })
}

//! Converts authored routing and rank constraints to layout hints.

use std::collections::HashMap;

use raftlens_layout::internal::{
    Direction, EdgeHints, Hints, Point, Rect, Side, SizedGraph, SizedNode, SizedPort,
};

use super::cells::PlacedCells;
use crate::graph::flow_graph::{ChartKind, Cluster, FlowEdge, Flowchart};

/// Node and rank separation in a chart of spans, in points. Tight gaps keep its text large.
const REPORT_GAPS: (f64, f64) = (10.0, 26.0);
/// The same in a map of source code, which must fit a column of text.
const MAP_GAPS: (f64, f64) = (8.0, 22.0);
/// The gap between two events of a timeline, in points: room for an arrowhead and a bend.
const EVENT_GAP: f64 = 20.0;
/// The weight of an edge to the next event of a process. It outweighs all messages of one event.
const LIFELINE_WEIGHT: f64 = 100.0;
/// The gap between two processes, in points: room for the arrowhead of a message.
const PROCESS_GAP: f64 = 28.0;

/// Returns the graph-level hints. The direction defaults to left to right.
pub(super) fn for_graph(graph: &Flowchart) -> Hints {
    if graph.reading == ChartKind::Time {
        return for_timeline(graph);
    }
    if graph.annotations.is_structure() {
        let (box_gap, rank_gap) = (Some(MAP_GAPS.0), Some(MAP_GAPS.1));
        let direction = graph.direction().unwrap_or_default();
        return Hints { direction, box_gap, rank_gap, ..Hints::default() };
    }

    let Some(authored) = &graph.authored else {
        return Hints {
            direction: graph.direction().unwrap_or_default(),
            box_gap: graph.annotations.node_gap.or(graph.is_report().then_some(REPORT_GAPS.0)),
            rank_gap: graph.is_from_spans().then_some(REPORT_GAPS.1),
            ..Hints::default()
        };
    };
    let ranks = authored.ranks.iter().filter(|rank| !rank.nodes.is_empty());
    Hints {
        direction: authored.direction,
        splines: authored.splines,
        box_gap: authored.box_gap,
        rank_gap: authored.rank_gap,
        ranks: ranks
            .map(|rank| (rank.kind, rank.nodes.iter().map(|id| id.index()).collect()))
            .collect(),
        ..Hints::default()
    }
}

/// Returns the hints of a timeline: one event per rank from the top down, and the processes in their order.
fn for_timeline(graph: &Flowchart) -> Hints {
    let (_, clusters) = graph.clusters();
    let column = |cluster: Option<usize>| Some(Point { x: cluster? as f64, y: 0.0 });
    Hints {
        direction: Direction::TopDown,
        is_sequence: true,
        box_gap: Some(PROCESS_GAP),
        rank_gap: Some(EVENT_GAP),
        previous: clusters.into_iter().map(column).collect(),
        ..Hints::default()
    }
}

/// Keeps the events of a process in a straight line, and lets a message pass from side to side.
pub(super) fn route_timeline(graph: &mut SizedGraph) {
    for node in &mut graph.nodes {
        let area = Rect { x: 0.0, y: 0.0, width: node.size.width, height: node.size.height };
        node.ports =
            [Side::West, Side::East].map(|side| SizedPort { area, side: Some(side) }).into();
    }

    for edge in &mut graph.edges {
        let [from, to] = [edge.from, edge.to].map(|end| graph.nodes[end].cluster);
        if from != to {
            let exit = usize::from(from < to);
            (edge.from_port, edge.to_port) = (Some(exit), Some(1 - exit));
        } else if edge.label.is_none() {
            edge.hints.weight = LIFELINE_WEIGHT;
        }
    }
}

/// Returns the hints of one edge, with clusters as indices.
pub(super) fn for_edge(edge: &FlowEdge, clusters: &[Cluster]) -> EdgeHints {
    let Some(authored) = &edge.authored else { return EdgeHints::default() };
    let index = |path: &Option<Vec<String>>| {
        let path = path.as_ref()?;
        clusters.iter().position(|cluster| cluster.path == *path)
    };
    EdgeHints {
        from_cluster: index(&authored.from_cluster),
        to_cluster: index(&authored.to_cluster),
        ..authored.hints
    }
}

/// The ports of an authored node: its named cells, and each side that an edge requests.
#[derive(Default)]
pub(super) struct Ports {
    // Keyed by cell name (`None` for the whole node) and side.
    known: HashMap<(Option<String>, Option<Side>), usize>,
}

impl Ports {
    /// Returns a port's index, creating it on first use; `None` if the edge attaches to the whole
    /// node.
    pub(super) fn index(
        &mut self,
        sized: &mut SizedNode,
        cells: &PlacedCells,
        name: Option<&str>,
        side: Option<Side>,
    ) -> Option<usize> {
        let cell = name
            .and_then(|name| cells.cells.iter().find(|cell| cell.port.as_deref() == Some(name)));
        if cell.is_none() && side.is_none() {
            return None;
        }
        let whole = Rect { x: 0.0, y: 0.0, width: sized.size.width, height: sized.size.height };
        let area = cell.map_or(whole, |cell| cell.area);
        let key = (cell.and_then(|cell| cell.port.clone()), side);
        Some(*self.known.entry(key).or_insert_with(|| {
            sized.ports.push(SizedPort { area, side });
            sized.ports.len() - 1
        }))
    }
}

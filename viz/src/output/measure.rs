//! Measures a [`FlowGraph`]: computes the text lines of each node and the size they need.

pub(crate) mod cells;
pub(crate) mod end_labels;
mod hints;
pub(crate) mod polygons;

use crate::graph::describe;
use crate::graph::flow_graph::{
    ChartKind, Cluster, EdgeKind, FlowEdge, FlowGraph, FlowNode, NodeId, NodeKind, Tone,
};
use crate::graph::style::{ARROW_LABEL_SIZE, CLUSTER_SIZE, NOTE_SIZE, TITLE_SIZE};
use crate::graph::text::{Line, wrap};
use crate::layout::{
    Direction, EdgeHints, Hints, Rect, Size, SizedCluster, SizedEdge, SizedGraph, SizedNode,
    SizedPort,
};
use cells::DrawnCells;
use hints::Ports;

/// Horizontal text padding in a node, in points.
pub(crate) const PAD_X: f64 = 9.0;
/// Vertical text padding in a node, in points.
pub(crate) const PAD_Y: f64 = 6.0;
/// Height of a line of a title.
pub(crate) const TITLE_LINE: f64 = 15.0;
/// Height of the measurements line.
pub(crate) const NOTE_LINE: f64 = 12.0;
/// Height of a field of a record.
pub(crate) const FIELD_ROW: f64 = 17.0;
/// Line height of an edge label.
pub(crate) const LABEL_LINE: f64 = 11.0;
/// Height of a cluster's title.
pub(crate) const CLUSTER_LINE: f64 = 16.0;

/// Maximum line width in a node; longer titles wrap.
const BOX_ROOM: f64 = 250.0;
/// The same in a call tree, whose titles are qualified names and whose height is the limit.
const TREE_ROOM: f64 = 340.0;
/// The same in a swimlane layout, where several columns share the width.
const LANE_ROOM: f64 = 176.0;
/// Maximum width of a cluster title.
const CLUSTER_ROOM: f64 = 400.0;
/// Maximum lines in a title.
const TITLE_LINES: usize = 4;
/// Maximum lines in a note.
const NOTE_LINES: usize = 3;
/// Maximum record fields shown; the tooltip lists all.
const FIELDS: usize = 40;
/// Extra width for a value's folded corner or a branch's round ends.
const SHAPE_ROOM: f64 = 5.0;
/// Minimum rank separation when edges have endpoint labels: the layout's default.
const END_LABEL_GAP: f64 = 36.0;
const MIN_WIDTH: f64 = 46.0;

/// The text of a node.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct BoxText {
    pub(crate) title: Vec<Line>,
    /// Measurements and notes.
    pub(crate) notes: Vec<Line>,
    /// Rows of a record.
    pub(crate) fields: Vec<Line>,
    /// The content of an authored node, which replaces title and fields.
    pub(crate) cells: Option<DrawnCells>,
}

/// All texts with the graph of their sizes.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Scene {
    pub(crate) sized: SizedGraph,
    pub(crate) boxes: Vec<BoxText>,
    pub(crate) clusters: Vec<Line>,
    pub(crate) arrows: Vec<Vec<Line>>,
    /// The tail and head labels of each edge.
    pub(crate) end_labels: Vec<[Vec<Line>; 2]>,
}

/// Measures all text in the chart of `graph`.
pub(crate) fn measure(graph: &FlowGraph) -> Scene {
    let (clusters, of_box) = graph.clusters();
    let mut scene = Scene {
        sized: SizedGraph::default(),
        boxes: Vec::with_capacity(graph.node_count()),
        clusters: Vec::with_capacity(clusters.len()),
        arrows: Vec::with_capacity(graph.edge_count()),
        end_labels: Vec::with_capacity(graph.edge_count()),
    };
    for cluster in &clusters {
        let title = Line::shortened(&graph.cluster_title(cluster), CLUSTER_SIZE, CLUSTER_ROOM);
        // Reserve no title space for an untitled cluster.
        let height = if title.text.is_empty() { 0.0 } else { CLUSTER_LINE };
        let size = Size { width: title.room, height };
        scene.sized.clusters.push(SizedCluster { parent: cluster.parent, title: size });
        scene.clusters.push(title);
    }
    let room = match graph.reading {
        ChartKind::Flow if graph.is_call_tree() => TREE_ROOM,
        ChartKind::Flow => BOX_ROOM,
        ChartKind::Time => LANE_ROOM,
    };
    for ((_, flow_box), cluster) in graph.nodes().zip(of_box) {
        let (sized, text) = match &flow_box.authored {
            Some(authored) => {
                let notes = notes(flow_box, room);
                let (sized, cells) = cells::authored(authored, &notes);
                let text =
                    BoxText { title: Vec::new(), notes, fields: Vec::new(), cells: Some(cells) };
                (sized, text)
            }
            None => {
                let text = box_text(flow_box, room);
                (size_of(&text, &flow_box.kind), text)
            }
        };
        scene.sized.boxes.push(SizedNode { cluster, ..sized });
        scene.boxes.push(text);
    }
    scene.sized.hints = hints::for_graph(graph);
    let mut ports: Vec<Ports> = Vec::new();
    ports.resize_with(graph.node_count(), Ports::default);
    for (_, from, to, arrow) in graph.edges() {
        let lines = if duplicates_head_label(graph.node(to), arrow) {
            Vec::new()
        } else {
            arrow_lines(arrow)
        };
        let (ends, lines) = end_labels::split(graph, (from, to), arrow, lines);
        widen_ranks(&mut scene.sized.hints, &ends);
        scene.end_labels.push(ends);
        let sized = sized_arrow(graph, (from, to), arrow, &lines);
        scene.sized.arrows.push(sized);
        authored_ends(&mut scene, &mut ports, (from, to), arrow, &clusters);
        scene.arrows.push(lines);
    }
    scene
}

/// Widens the rank separation to fit the labels at both ends of an edge.
fn widen_ranks(hints: &mut Hints, ends: &[Vec<Line>; 2]) {
    let is_horizontal = matches!(hints.direction, Direction::LeftRight | Direction::RightLeft);
    let along = |lines: &Vec<Line>| {
        let size = end_labels::size(lines);
        end_labels::OFFSET + if is_horizontal { size.width } else { size.height }
    };
    if ends.iter().any(|lines| !lines.is_empty()) {
        // Twice the longer one, since a label in the middle halves the gap.
        let needed = 2.0 * ends.iter().map(along).fold(0.0, f64::max);
        hints.rank_gap = Some(hints.rank_gap.unwrap_or(0.0).max(needed).max(END_LABEL_GAP));
    }
}

/// Returns the height of a node's header, above its fields.
pub(crate) fn head_height(text: &BoxText) -> f64 {
    2.0 * PAD_Y + TITLE_LINE * text.title.len() as f64 + NOTE_LINE * text.notes.len() as f64
}

/// Returns the endpoints and hints of an edge with authored ports or sides.
fn authored_ends(
    scene: &mut Scene,
    ports: &mut [Ports],
    (from, to): (NodeId, NodeId),
    arrow: &FlowEdge,
    clusters: &[Cluster],
) {
    let Some(authored) = &arrow.authored else { return };
    let mut index = |end: NodeId, name: Option<&str>, side| {
        let cells = scene.boxes[end.index()].cells.as_ref()?;
        ports[end.index()].index(&mut scene.sized.boxes[end.index()], cells, name, side)
    };
    let from_port = index(from, arrow.from_port.as_deref(), authored.from_side);
    let to_port = index(to, arrow.to_port.as_deref(), authored.to_side);
    if let Some(sized) = scene.sized.arrows.last_mut() {
        sized.from_port = from_port.or(sized.from_port);
        sized.to_port = to_port.or(sized.to_port);
        sized.hints = hints::of_arrow(arrow, clusters);
    }
}

/// Returns the measurement and note lines below a node's title.
fn notes(flow_box: &FlowNode, room: f64) -> Vec<Line> {
    // Measurements always fit one line; notes may wrap.
    let measured = describe::measured(flow_box);
    let mut lines: Vec<Line> =
        measured.iter().map(|line| Line::shortened(line, NOTE_SIZE, room)).collect();
    for note in flow_box.note.iter().flat_map(|note| note.split('\n')) {
        lines.extend(wrap(note, NOTE_SIZE, room, NOTE_LINES));
    }
    lines
}

fn box_text(flow_box: &FlowNode, room: f64) -> BoxText {
    let fields = match &flow_box.kind {
        NodeKind::Struct { fields } => fields.as_slice(),
        NodeKind::Function | NodeKind::Variable | NodeKind::Case => &[],
    };
    BoxText {
        title: wrap(&flow_box.title, TITLE_SIZE, room, TITLE_LINES),
        notes: notes(flow_box, room),
        cells: None,
        fields: fields
            .iter()
            .take(FIELDS)
            .map(|field| Line::shortened(field, NOTE_SIZE, BOX_ROOM))
            .collect(),
    }
}

fn size_of(text: &BoxText, kind: &NodeKind) -> SizedNode {
    let lines = text.title.iter().chain(&text.notes).chain(&text.fields);
    let widest = lines.map(|line| line.room).fold(0.0, f64::max);
    let shape = match kind {
        NodeKind::Function | NodeKind::Struct { .. } => 0.0,
        NodeKind::Variable | NodeKind::Case => 2.0 * SHAPE_ROOM,
    };
    let head = head_height(text);
    // Whole points keep the output small and borders sharp.
    let width = (widest + 2.0 * PAD_X + shape).ceil().max(MIN_WIDTH);
    let port = |index: usize| {
        let y = head + FIELD_ROW * index as f64;
        SizedPort { area: Rect { x: 0.0, y, width, height: FIELD_ROW }, side: None }
    };
    SizedNode {
        size: Size { width, height: head + FIELD_ROW * text.fields.len() as f64 },
        cluster: None,
        anchor: (!text.fields.is_empty()).then_some(head / 2.0),
        ports: (0..text.fields.len()).map(port).collect(),
        ..SizedNode::default()
    }
}

/// Whether an edge's label would duplicate its head's, because all calls came by this edge.
fn duplicates_head_label(called: &FlowNode, arrow: &FlowEdge) -> bool {
    let is_call = arrow.kind == EdgeKind::Call && arrow.words.is_empty();
    is_call && arrow.count > 0 && arrow.count == called.calls
}

fn arrow_lines(arrow: &FlowEdge) -> Vec<Line> {
    let label = describe::arrow_label(arrow);
    label.iter().map(|line| Line::shortened(line, ARROW_LABEL_SIZE, BOX_ROOM)).collect()
}

fn sized_arrow(
    graph: &FlowGraph,
    (from, to): (NodeId, NodeId),
    arrow: &FlowEdge,
    lines: &[Line],
) -> SizedEdge {
    let widest = lines.iter().map(|line| line.room).fold(0.0, f64::max);
    let label = (!lines.is_empty()).then(|| Size {
        width: (widest + 6.0).ceil(),
        height: (LABEL_LINE * lines.len() as f64 + 3.0).ceil(),
    });
    SizedEdge {
        from: from.index(),
        to: to.index(),
        from_port: port_of(graph.node(from), arrow.from_port.as_deref()),
        to_port: port_of(graph.node(to), arrow.to_port.as_deref()),
        label,
        // An edge marked as an error is a back edge, so it must not constrain ranks.
        hints: EdgeHints { constraint: arrow.tone == Tone::Plain, ..EdgeHints::default() },
    }
}

/// Returns the row of a named field. An edge with no field, or a hidden one, attaches to the
/// header.
fn port_of(flow_box: &FlowNode, field: Option<&str>) -> Option<usize> {
    if flow_box.authored.is_some() {
        return None;
    }
    let NodeKind::Struct { fields } = &flow_box.kind else { return None };
    fields.iter().take(FIELDS).position(|name| Some(name.as_str()) == field)
}

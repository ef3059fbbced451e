//! Measures a [`Flowchart`]: computes the text lines of each node and the size they need.

pub(crate) mod cells;
pub(crate) mod columns;
pub(crate) mod compact;
pub(crate) mod end_labels;
mod hints;
pub(crate) mod polygons;

use raftlens_layout::internal::{
    Direction, EdgeHints, Hints, Rect, Size, SizedCluster, SizedEdge, SizedGraph, SizedNode,
    SizedPort,
};

use crate::graph::annotations::Mark;
use crate::graph::describe;
use crate::graph::flow_graph::ClusterMembers;
use crate::graph::flow_graph::{
    ChartKind, Cluster, FlowEdge, FlowNode, Flowchart, NodeId, NodeKind, Tone,
};
use crate::graph::style::{self, CLUSTER_SIZE, TITLE_SIZE};
use crate::graph::text::{Line, wrap};
use crate::output::shapes::Group;
use cells::PlacedCells;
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
/// Line height of a cluster's title.
pub(crate) const CLUSTER_LINE: f64 = 16.0;

/// Maximum line width in a node; longer titles wrap.
const NODE_TEXT_WIDTH: f64 = 250.0;
/// The same in a structure chart, whose texts were already fitted to their place.
const TREE_TEXT_WIDTH: f64 = 700.0;
/// The same in a timeline, where several columns share the width.
const LANE_TEXT_WIDTH: f64 = 176.0;
/// Maximum width of a cluster title.
const CLUSTER_TITLE_WIDTH: f64 = 400.0;
/// Space below the title of a map's cluster, in points. A call may enter from above, and the title would
/// hide its arrowhead.
const ARROWHEAD_ROOM: f64 = 7.0;
/// Maximum lines in a title.
const MAX_TITLE_LINES: usize = 4;
/// Maximum lines in a note.
const MAX_NOTE_LINES: usize = 3;
/// Maximum record fields shown; the tooltip lists all.
const MAX_FIELDS: usize = 40;
/// Extra width for a value's folded corner or a branch's round ends.
const SHAPE_PADDING: f64 = 5.0;
/// Minimum rank separation when edges have endpoint labels: the layout's default.
const END_LABEL_GAP: f64 = 36.0;
const MIN_WIDTH: f64 = 46.0;
/// Arial Bold is this much wider than Arial, on English text.
const BOLD_WIDENING: f64 = 1.07;

/// The text of a node.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct NodeText {
    /// The texts of a compact node, which replace title and notes.
    pub(crate) placed: Vec<compact::PlacedText>,
    /// The y of the rule above its quoted code, in points from its top.
    pub(crate) rule: Option<f64>,
    pub(crate) title: Vec<Line>,
    /// Measurements and notes.
    pub(crate) notes: Vec<Line>,
    /// Rows of a record.
    pub(crate) fields: Vec<Line>,
    /// The content of an authored node, which replaces title and fields.
    pub(crate) cells: Option<PlacedCells>,
    pub(crate) is_bold: bool,
    /// An outline and a tooltip that replace those of its kind.
    pub(crate) outline: Option<RoundedOutline>,
    pub(crate) tooltip: Option<Vec<String>>,
}

/// A rectangle with round corners.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct RoundedOutline {
    pub(crate) radius: f64,
    pub(crate) is_strong: bool,
}

/// An edge whose width is its count.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct Band {
    pub(crate) width: f64,
    pub(crate) is_shortcut: bool,
}

/// All texts with the graph of their sizes.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Scene {
    pub sized: SizedGraph,
    pub(crate) nodes: Vec<NodeText>,
    /// The lines of each cluster's title.
    pub(crate) clusters: Vec<Vec<Line>>,
    /// In a chart in columns, the texts that replace those.
    pub(crate) frame_titles: Vec<Vec<compact::PlacedText>>,
    pub(crate) edges: Vec<Vec<Line>>,
    /// The tail and head labels of each edge.
    pub(crate) end_labels: Vec<[Vec<Line>; 2]>,
    /// One for each edge, or none if the edges are arrows.
    pub(crate) bands: Vec<Band>,
    /// The heading of a layout that sets its whole page, and all else that it puts around the graph.
    pub(crate) heading: Vec<Group>,
    pub(crate) shapes: Vec<Group>,
}

/// Measures all text in the chart of `graph`.
pub fn measure(graph: &Flowchart) -> Scene {
    if graph.is_in_columns()
        && let Some(scene) = columns::measure(graph)
    {
        return scene;
    }

    let (clusters, node_clusters) = graph.clusters();
    let mut scene = Scene::default();
    let is_compact = graph.frames().is_some();
    let text_widths = if is_compact { compact::text_widths(graph) } else { Vec::new() };
    let members = Flowchart::cluster_members(&clusters, &node_clusters);
    for (index, cluster) in clusters.iter().enumerate() {
        let lines = graph.cluster_title_lines(cluster);
        let title: Vec<Line> = if is_compact {
            let width = text_widths[first_member(&members, index).index()];
            lines.iter().flat_map(|line| wrap(line, CLUSTER_SIZE, width, usize::MAX)).collect()
        } else {
            lines
                .iter()
                .map(|line| Line::truncated(line, CLUSTER_SIZE, CLUSTER_TITLE_WIDTH))
                .collect()
        };
        // Reserve no title space for an untitled cluster.
        let is_untitled = title.iter().all(|line| line.text.is_empty());
        let height = if is_untitled { 0.0 } else { CLUSTER_LINE * title.len() as f64 };
        let width = title.iter().map(|line| line.max_width).fold(0.0, f64::max);
        let room = if graph.annotations.is_structure() { ARROWHEAD_ROOM } else { 0.0 };
        let size = Size { width, height: height + room };
        scene.sized.clusters.push(SizedCluster { parent: cluster.parent, title: size });
        scene.clusters.push(title);
    }
    let max_width = match graph.reading {
        ChartKind::Flow if graph.annotations.is_for_column() => TREE_TEXT_WIDTH,
        ChartKind::Flow => NODE_TEXT_WIDTH,
        ChartKind::Time => LANE_TEXT_WIDTH,
    };
    let note_size = style::note_size(graph);
    for ((id, node), cluster) in graph.nodes().zip(node_clusters) {
        let (sized, text) = match &node.authored {
            Some(authored) => {
                let notes = notes(graph, id, note_size, max_width);
                let (sized, cells) = cells::authored(authored, &notes);
                let text = NodeText { notes, cells: Some(cells), ..NodeText::default() };
                (sized, text)
            }
            None if is_compact => compact::measure(graph, id, text_widths[id.index()]),
            None => {
                let mut text = node_text(graph, id, note_size, max_width);
                if graph.emphasis.finding_nodes.contains(&id) {
                    text.title.iter_mut().for_each(embolden);
                }

                // A page has no width to spare for a wider font, and SVG pins the width of each text.
                if graph.is_report() {
                    text.title
                        .iter_mut()
                        .chain(&mut text.notes)
                        .for_each(|it| it.max_width = it.width);
                }
                let mut sized = sized_node(&text, &node.kind);
                if graph.annotations.mark(&node.identity) == Some(Mark::Wait) {
                    sized.size.width += 2.0 * SHAPE_PADDING;
                }
                (sized, text)
            }
        };
        scene.sized.nodes.push(SizedNode { cluster, ..sized });
        scene.nodes.push(text);
    }

    scene.sized.hints = hints::for_graph(graph);
    let mut ports: Vec<Ports> = Vec::new();
    ports.resize_with(graph.node_count(), Ports::default);
    let label_size = style::edge_label_size(graph);
    let parents = if is_compact { graph.tree_parents() } else { Vec::new() };
    for (id, from, to, edge) in graph.edges() {
        let mut label = describe::distinct_edge_label(graph, id, to);
        if graph.is_report() && !is_compact && graph.node(from).kind == NodeKind::Case {
            label = with_paired_reasons(label);
        }
        if is_compact && let Some(framed) = graph.annotations.frames.labels.get(&id) {
            label.retain(|line| !framed.whole.contains(line));
            label.extend_from_slice(&framed.rest);
        }
        let mut lines = if is_compact {
            let child = from.max(to).index();
            let is_in_tree = parents[child].is_some_and(|(_, edge)| edge == id);
            let width = if is_in_tree { text_widths[child] } else { compact::SIDE_LABEL_WIDTH };
            label.iter().flat_map(|line| wrap(line, label_size, width, usize::MAX)).collect()
        } else {
            Vec::from_iter(
                label.iter().map(|line| Line::truncated(line, label_size, NODE_TEXT_WIDTH)),
            )
        };
        if graph.is_report() {
            lines.iter_mut().for_each(|line| line.max_width = line.width);
        }
        let (ends, lines) = end_labels::split(graph, (from, to), edge, lines);
        widen_ranks(&mut scene.sized.hints, &ends);
        scene.end_labels.push(ends);
        let mut sized = sized_edge(graph, (from, to), edge, &lines);
        sized.hints = graph.emphasis.routing.get(&id).copied().unwrap_or(sized.hints);
        scene.sized.edges.push(sized);
        authored_ends(&mut scene, &mut ports, (from, to), edge, &clusters);
        scene.edges.push(lines);
    }

    if graph.reading == ChartKind::Time {
        hints::route_timeline(&mut scene.sized);
    }
    scene
}

/// Returns a node in a frame.
fn first_member(members: &[ClusterMembers], mut frame: usize) -> NodeId {
    while let ([], [inner, ..]) = (&members[frame].nodes[..], &members[frame].clusters[..]) {
        frame = *inner;
    }
    members[frame].nodes.first().copied().unwrap_or_default()
}

/// Puts two of the reasons for a branch on each line, if it has many. Its figures, which follow, keep theirs.
fn with_paired_reasons(mut label: Vec<String>) -> Vec<String> {
    let count = label.iter().take_while(|line| line.starts_with(char::is_alphabetic)).count();
    if count > 2 {
        let pairs = Vec::from_iter(label[..count].chunks(2).map(|pair| pair.join(", ")));
        label.splice(..count, pairs);
    }
    label
}

impl Scene {
    /// Whether it has its own heading and legend, so that the placed graph is the whole picture.
    pub(crate) fn is_whole_page(&self) -> bool {
        !self.heading.is_empty()
    }

    /// Returns the number of clusters around each cluster.
    pub(crate) fn cluster_depths(&self) -> Vec<usize> {
        let mut depths: Vec<usize> = Vec::new();
        for cluster in &self.sized.clusters {
            depths.push(cluster.parent.map_or(0, |parent| depths[parent] + 1));
        }
        depths
    }
}

/// Widens a measured line to its width in bold type.
pub(crate) fn embolden(line: &mut Line) {
    line.width *= BOLD_WIDENING;
    line.max_width *= BOLD_WIDENING;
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
pub(crate) fn header_height(text: &NodeText) -> f64 {
    2.0 * PAD_Y + TITLE_LINE * text.title.len() as f64 + NOTE_LINE * text.notes.len() as f64
}

/// Returns the endpoints and hints of an edge with authored ports or sides.
fn authored_ends(
    scene: &mut Scene,
    ports: &mut [Ports],
    (from, to): (NodeId, NodeId),
    edge: &FlowEdge,
    clusters: &[Cluster],
) {
    let Some(authored) = &edge.authored else { return };
    let mut index = |end: NodeId, name: Option<&str>, side| {
        let cells = scene.nodes[end.index()].cells.as_ref()?;
        ports[end.index()].index(&mut scene.sized.nodes[end.index()], cells, name, side)
    };
    let from_port = index(from, edge.from_port.as_deref(), authored.from_side);
    let to_port = index(to, edge.to_port.as_deref(), authored.to_side);
    if let Some(sized) = scene.sized.edges.last_mut() {
        sized.from_port = from_port.or(sized.from_port);
        sized.to_port = to_port.or(sized.to_port);
        sized.hints = hints::for_edge(edge, clusters);
    }
}

/// Returns the measurement and note lines below a node's title.
fn notes(graph: &Flowchart, id: NodeId, size: f64, max_width: f64) -> Vec<Line> {
    // Measurements always fit one line; notes may wrap.
    let (node, measured) = (graph.node(id), describe::measurements(graph, id));
    let mut lines: Vec<Line> =
        measured.iter().map(|line| Line::truncated(line, size, max_width)).collect();
    for note in node.note.iter().flat_map(|note| note.split('\n')) {
        lines.extend(wrap(note, size, max_width, MAX_NOTE_LINES));
    }
    lines
}

fn node_text(graph: &Flowchart, id: NodeId, note_size: f64, max_width: f64) -> NodeText {
    let node = graph.node(id);
    NodeText {
        title: wrap(&node.title, TITLE_SIZE, max_width, MAX_TITLE_LINES),
        notes: notes(graph, id, note_size, max_width),
        fields: field_lines(node, note_size, max_width.max(NODE_TEXT_WIDTH)),
        ..NodeText::default()
    }
}

/// Returns the rows of a node, if it is a record.
fn field_lines(node: &FlowNode, size: f64, max_width: f64) -> Vec<Line> {
    let NodeKind::Struct { fields } = &node.kind else { return Vec::new() };
    fields.iter().take(MAX_FIELDS).map(|field| Line::truncated(field, size, max_width)).collect()
}

fn sized_node(text: &NodeText, kind: &NodeKind) -> SizedNode {
    let lines = text.title.iter().chain(&text.notes).chain(&text.fields);
    let widest = lines.map(|line| line.max_width).fold(0.0, f64::max);
    let shape = match kind {
        NodeKind::Function | NodeKind::Struct { .. } => 0.0,
        NodeKind::Variable | NodeKind::Case => 2.0 * SHAPE_PADDING,
    };
    // Whole points keep the output small and borders sharp.
    let width = (widest + 2.0 * PAD_X + shape).ceil().max(MIN_WIDTH);
    with_fields(width, header_height(text), text.fields.len())
}

/// Returns a node with `count` rows below a header that is `head` points high.
fn with_fields(width: f64, head: f64, count: usize) -> SizedNode {
    let port = |index: usize| {
        let y = head + FIELD_ROW * index as f64;
        SizedPort { area: Rect { x: 0.0, y, width, height: FIELD_ROW }, side: None }
    };
    SizedNode {
        size: Size { width, height: head + FIELD_ROW * count as f64 },
        cluster: None,
        anchor: (count > 0).then_some(head / 2.0),
        ports: (0..count).map(port).collect(),
        ..SizedNode::default()
    }
}

fn sized_edge(
    graph: &Flowchart,
    (from, to): (NodeId, NodeId),
    edge: &FlowEdge,
    lines: &[Line],
) -> SizedEdge {
    let widest = lines.iter().map(|line| line.max_width).fold(0.0, f64::max);
    let label = (!lines.is_empty()).then(|| Size {
        width: (widest + 6.0).ceil(),
        height: (LABEL_LINE * lines.len() as f64 + 3.0).ceil(),
    });
    SizedEdge {
        from: from.index(),
        to: to.index(),
        from_port: field_port(graph.node(from), edge.from_port.as_deref()),
        to_port: field_port(graph.node(to), edge.to_port.as_deref()),
        label,
        // An edge marked as an error is a back edge, so it must not constrain ranks.
        hints: EdgeHints { constraint: edge.tone == Tone::Plain, ..EdgeHints::default() },
    }
}

/// Returns the row of a named field. An edge with no field, or a hidden one, attaches to the
/// header.
fn field_port(node: &FlowNode, field: Option<&str>) -> Option<usize> {
    if node.authored.is_some() {
        return None;
    }
    let NodeKind::Struct { fields } = &node.kind else { return None };
    fields.iter().take(MAX_FIELDS).position(|name| Some(name.as_str()) == field)
}

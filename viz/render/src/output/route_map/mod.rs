//! Places a route map on a page: each node in a row of its own, on the track that the map gives it.
//!
//! A row has one node, so a line that runs along a row meets no other. `routes.rs` finds the lines, and `labels.rs`
//! the places of their labels. `table.rs` sets the figures beside them, and `scene.rs` all other text.

mod labels;
mod routes;
mod scene;
mod table;

use raftlens_layout::internal::{Placed, Rect, Size};

use crate::graph::flow_graph::{Flowchart, NodeId};
use crate::graph::route_map::{MapRow, RouteMap, Track};
use crate::graph::style::{HEADING_SIZE, MEASUREMENT_SIZE, SECONDARY_TEXT, TEXT, TITLE_SIZE};
use crate::graph::text::{Line, wrap};
use crate::output::measure::{Scene, embolden};
use crate::output::shapes::TextStyle;

/// The width of the column of a README, and the height of a page in it, in pixels.
const WIDTH: f64 = 880.0;
const MAX_HEIGHT: f64 = 1_100.0;
const MARGIN: f64 = 12.0;

/// The space on both sides of a detail in its node, in pixels, and the lines of one: about 80 characters.
const DETAIL_MARGINS: f64 = 16.0;
const MAX_DETAIL_LINES: usize = 4;
/// The left edge and the width of the nodes on each track, in pixels. The main line passes the other two.
const EXIT: [f64; 2] = [18.0, 150.0];
const MAIN: [f64; 2] = [96.0, 190.0];
const SIDE: [f64; 2] = [222.0, 232.0];
/// The left edge of the columns. The lines that skip rows run between the side track and this.
const COLUMNS_LEFT: f64 = 520.0;
const BAND_RIGHT: f64 = COLUMNS_LEFT - 8.0;
/// The width of a column without bars, in pixels.
const PLAIN_COLUMN: f64 = 76.0;

/// The distance between lines of small text, of the subtitle and of the title, in pixels.
const SMALL_LINE: f64 = 14.0;
const SUBTITLE_LINE: f64 = 17.0;
const HEADING_LINE: f64 = 22.0;
const SUBTITLE_SIZE: f64 = 13.0;
/// The space above and below the nodes of a band, in pixels. Its title stands left of the first.
const BAND_PADDING: f64 = 5.0;

/// The space between the border of a node and its text, and between a bar and its figure, in pixels.
const PADDING: f64 = 10.0;
/// The distance from the middle of a line of text to its baseline, in pixels.
const BASELINE: f64 = 4.0;

const NAME: TextStyle = TextStyle { class: "title", size: TITLE_SIZE, fill: TEXT.light };
const NOTE: TextStyle =
    TextStyle { class: "note", size: MEASUREMENT_SIZE, fill: SECONDARY_TEXT.light };

/// The height of a node of one line, and the least gap between two rows, in pixels.
#[derive(Clone, Copy)]
struct Pitch {
    node: f64,
    gap: f64,
}

/// The usual pitch, and that of a map that would not fit a page with it.
const PITCHES: [Pitch; 2] = [Pitch { node: 26.0, gap: 13.0 }, Pitch { node: 22.0, gap: 5.0 }];

/// A map with all its positions.
struct MapLayout {
    heading: Vec<Line>,
    subtitle: Vec<Line>,
    /// The left edge and the width of each column, and the lines of its heading.
    columns: Vec<([f64; 2], Vec<Line>)>,
    /// The baseline of the last line of those headings.
    headings_y: f64,
    /// The nodes, the bands as clusters, and the edges.
    placed: Placed,
    /// The height of the first line of a node, and the lines below the figures of each.
    node_height: f64,
    notes: Vec<Vec<Line>>,
    /// By edge: the width of its line, and its label.
    line_widths: Vec<f64>,
    labels: Vec<Vec<Line>>,
    /// The middle of the row of the totals.
    total_y: f64,
    legend: Vec<Line>,
    legend_y: f64,
}

/// Places a map, more densely if it would exceed a page.
pub(crate) fn place(graph: &Flowchart, map: &RouteMap) -> (Scene, Placed) {
    let mut layout = place_at(graph, map, PITCHES[0]);
    if layout.placed.size.height > MAX_HEIGHT {
        layout = place_at(graph, map, PITCHES[1]);
    }
    (scene::scene(graph, map, &layout), layout.placed)
}

fn place_at(graph: &Flowchart, map: &RouteMap, pitch: Pitch) -> MapLayout {
    let text_width = WIDTH - 2.0 * MARGIN;
    let mut heading = fitted(&graph.title, HEADING_SIZE, text_width / 1.07, 3);
    heading.iter_mut().for_each(embolden);
    let subtitle = graph.annotations.report.as_ref().map_or("", |report| &report.subtitle);
    let subtitle = fitted(subtitle, SUBTITLE_SIZE, text_width, 5);

    let columns = place_columns(map);
    let heading_lines = columns.iter().map(|(_, lines)| lines.len()).max().unwrap_or(0);
    let headings_y = MARGIN
        + HEADING_LINE * heading.len() as f64
        + SUBTITLE_LINE * subtitle.len() as f64
        + SMALL_LINE * heading_lines as f64
        + 12.0;

    let note_lines =
        |note: &String| fitted(note, MEASUREMENT_SIZE, WIDTH - MARGIN - COLUMNS_LEFT, 3);
    let notes = Vec::from_iter(
        map.rows.iter().map(|row| Vec::from_iter(row.notes.iter().flat_map(note_lines))),
    );
    let labels = labels::texts(graph);
    let (nodes, bottom) = place_nodes(graph, map, (&notes, &labels), pitch, headings_y + 8.0);

    let line_widths = routes::widths(graph);
    let mut edges = routes::find(graph, map, &nodes, pitch.node);
    let clusters = place_bands(graph, &nodes);
    labels::place(&labels, &mut edges, &nodes, &line_widths);

    let total_y = bottom + 4.0 + pitch.node / 2.0;
    let legend = fitted(&graph.annotations.legend.join(" "), MEASUREMENT_SIZE, text_width, 4);
    let legend_y = total_y + pitch.node / 2.0 + SMALL_LINE;
    let size = Size { width: WIDTH, height: legend_y + SMALL_LINE * legend.len() as f64 };
    MapLayout {
        heading,
        subtitle,
        columns,
        headings_y,
        placed: Placed { size, nodes, clusters, edges },
        node_height: pitch.node,
        notes,
        line_widths,
        labels,
        total_y,
        legend,
        legend_y,
    }
}

/// Wraps a text for a width in our own font. Each line is pinned to that, so a wider font needs no room.
fn fitted(text: &str, size: f64, width: f64, max_lines: usize) -> Vec<Line> {
    if text.is_empty() {
        return Vec::new();
    }

    let whole = Line::new(text, size);
    let widening = (whole.max_width / whole.width.max(1.0)).max(1.0);
    let lines = wrap(text, size, width * widening, max_lines);
    if lines.iter().all(|line| line.width <= width) {
        lines
    } else {
        wrap(text, size, width, max_lines)
    }
}

/// Returns the lines below the title of a node of some width. A long error takes several, so that two differ.
fn detail_lines(row: &MapRow, width: f64) -> Vec<Line> {
    let wrapped =
        |text: &String| fitted(text, MEASUREMENT_SIZE, width - DETAIL_MARGINS, MAX_DETAIL_LINES);
    row.details.iter().flat_map(wrapped).collect()
}

/// Gives each column without bars a fixed width. The others share the rest.
fn place_columns(map: &RouteMap) -> Vec<([f64; 2], Vec<Line>)> {
    let with_bars = map.columns.iter().filter(|column| column.has_bars).count();
    let plain_width = PLAIN_COLUMN * (map.columns.len() - with_bars) as f64;
    let bars_width = (WIDTH - MARGIN - COLUMNS_LEFT - plain_width) / with_bars.max(1) as f64;

    let (mut columns, mut left) = (Vec::new(), COLUMNS_LEFT);
    for column in &map.columns {
        let width = if column.has_bars { bars_width } else { PLAIN_COLUMN };
        columns.push(([left, width], fitted(&column.title, TITLE_SIZE, (width - 4.0) / 1.07, 2)));
        left += width;
    }
    columns
}

/// Stacks the rows from `top` on, and returns their nodes and the end of the last.
fn place_nodes(
    graph: &Flowchart,
    map: &RouteMap,
    (notes, label_lines): (&[Vec<Line>], &[Vec<Line>]),
    pitch: Pitch,
    top: f64,
) -> (Vec<Rect>, f64) {
    // The labels of a fork stand in the gap below it.
    let mut label_heights = vec![0.0_f64; map.rows.len()];
    for (id, from, ..) in graph.edges() {
        let lines = label_lines[id.index()].len();
        let height = if lines == 0 { 0.0 } else { SMALL_LINE * lines as f64 + 8.0 };
        label_heights[from.index()] = label_heights[from.index()].max(height);
    }

    let (mut nodes, mut y) = (Vec::new(), top + BAND_PADDING);
    for (index, row) in map.rows.iter().enumerate() {
        let [x, width] = match row.track {
            Track::Exit => EXIT,
            Track::Main => MAIN,
            Track::Side => SIDE,
        };
        let height = pitch.node + SMALL_LINE * detail_lines(row, width).len() as f64;
        nodes.push(Rect { x, y, width, height });

        let notes_height = SMALL_LINE * notes[index].len() as f64;
        let below_node = height + pitch.gap.max(label_heights[index]);
        y += below_node.max(pitch.node + notes_height + pitch.gap / 2.0);

        let owner = |index: usize| &graph.node(NodeId::new(index)).owner;
        if index + 1 < map.rows.len() && owner(index) != owner(index + 1) {
            y += BAND_PADDING;
        }
    }
    (nodes, y - pitch.gap)
}

/// Returns the band behind the rows of each owner, in the order of the graph's clusters.
fn place_bands(graph: &Flowchart, nodes: &[Rect]) -> Vec<Rect> {
    let band = |path: &[String]| {
        let members = graph.nodes().filter(|(_, node)| node.owner.starts_with(path));
        let rows = Vec::from_iter(members.map(|(id, _)| nodes[id.index()]));
        let top = rows.first().map_or(0.0, |rect| rect.y) - BAND_PADDING;
        let bottom = rows.last().map_or(0.0, Rect::bottom) + BAND_PADDING;
        Rect { x: MARGIN, y: top, width: BAND_RIGHT - MARGIN, height: bottom - top }
    };
    graph.clusters().0.iter().map(|cluster| band(&cluster.path)).collect()
}

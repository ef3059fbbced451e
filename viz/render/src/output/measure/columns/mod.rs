//! Measures a chart of spans that is set in columns. The nodes of a column have one width.
//!
//! A text needs less width on more lines, and a tree fewer columns with more stacks. So this takes the most
//! columns in which every text has a good width, or else its least. It then shares what is left of the page
//! by max-min fairness: the narrowest columns grow first, until their texts need no more.

mod nodes;
mod texts;

use raftlens_layout::internal::{
    ColumnGrid, FRAME_PADDING, LABEL_INDENT, Size, SizedCluster, SizedEdge, SizedGraph, SizedNode,
    limit_columns, track_room,
};

use super::{LABEL_LINE, Scene, hints, sized_edge};
use crate::graph::describe;
use crate::graph::flow_graph::{Cluster, EdgeId, EdgeKind, Flowchart, NodeId};
use crate::graph::style::MEASUREMENT_SIZE;
use crate::graph::text::{Line, wrap_pinned};
use crate::output::svg::inner_width;
use nodes::NodeWords;
use texts::{FrameTitle, Widths};

/// The width of a column with its gap, in points: a name of 20 characters. A page then has five.
const USUAL_COLUMN: f64 = 165.0;
/// The columns that a first chart may have in a narrower page too, if its names are short.
const PAGE_COLUMNS: usize = 5;
/// The least width of a node, in points. With its gap, a page has no room for seven.
const MIN_COLUMN: f64 = 96.0;
/// The room beside the text of a label, in points.
const LABEL_PADDING: f64 = 6.0;

/// All that a chart says, before it is broken into lines.
struct ColumnWords<'a> {
    nodes: Vec<NodeWords<'a>>,
    frames: Vec<FrameTitle>,
    labels: Vec<Vec<String>>,
}

/// Returns the texts and the sizes of a chart.
pub(super) fn measure(graph: &Flowchart) -> Option<Scene> {
    let (clusters, node_clusters) = graph.clusters();
    let words = ColumnWords::of(graph, &clusters);

    let mut sized = SizedGraph { hints: hints::for_graph(graph), ..SizedGraph::default() };
    sized
        .nodes
        .extend(node_clusters.iter().map(|it| SizedNode { cluster: *it, ..Default::default() }));
    sized.clusters.extend(
        clusters.iter().map(|it| SizedCluster { parent: it.parent, title: Size::default() }),
    );
    for ((_, from, to, edge), label) in graph.edges().zip(&words.labels) {
        let label = (!label.is_empty()).then(Size::default);
        sized.edges.push(SizedEdge { label, ..sized_edge(graph, (from, to), edge, &[]) });
    }

    let (grid, widths) = choose_columns(graph, &words, &mut sized)?;
    Some(words.set(sized, &grid, &widths))
}

/// Whether a measured chart has more columns than its page is meant for. Its names are then cramped.
pub(crate) fn has_too_many(graph: &Flowchart, sized: &SizedGraph) -> bool {
    ColumnGrid::of(sized)
        .is_some_and(|grid| grid.column_count() > usual_count(graph).max(PAGE_COLUMNS))
}

fn usual_count(graph: &Flowchart) -> usize {
    ((inner_width(graph) / USUAL_COLUMN) as usize).max(1)
}

/// Decides on the columns, and stores that in the edges. Returns them with their greatest widths, in points.
fn choose_columns(
    graph: &Flowchart,
    words: &ColumnWords<'_>,
    sized: &mut SizedGraph,
) -> Option<(ColumnGrid, Vec<f64>)> {
    // A further edge may run around the tree.
    let page = inner_width(graph) - track_room(sized);

    // A value is not worth a column, but an edge back to shared code would read as a loop.
    let is_optional = Vec::from_iter(graph.edges().map(|(.., edge)| edge.count == 0));

    let levels: [fn(&Widths) -> f64; 2] = [|widths| widths.good, |widths| widths.least];
    let mut tried = None;
    for level in levels {
        for max_columns in (1..=usual_count(graph)).rev() {
            limit_columns(sized, max_columns, &is_optional);
            let grid = ColumnGrid::of(sized)?;
            let needs = words.needs(sized, &grid);

            let room = page - grid.gaps(0..=grid.column_count().checked_sub(1)?);
            let widths = Vec::from_iter(needs.iter().map(level));
            if widths.iter().sum::<f64>() <= room {
                return Some((grid, shared(&widths, &needs, room)));
            }

            // Beyond any page, the width need not be spared.
            let is_narrowest = grid.column_count() > max_columns;
            let is_hopeless = widths.iter().sum::<f64>() > room * 1.1;
            let good = Vec::from_iter(needs.iter().map(levels[0]));
            tried = Some((grid, if is_hopeless { good } else { widths }));
            if is_narrowest {
                break;
            }
        }
    }
    tried
}

/// Widens the narrowest columns until they fill `room` points, or have their ideal widths.
fn shared(widths: &[f64], needs: &[Widths], room: f64) -> Vec<f64> {
    let up_to = |limit: f64| {
        let columns = widths.iter().zip(needs);
        Vec::from_iter(columns.map(|(width, need)| need.ideal.min(limit.floor()).max(*width)))
    };

    let (mut low, mut high) = (0.0, room + 1.0);
    while high - low > 0.5 {
        let limit = f64::midpoint(low, high);
        if up_to(limit).iter().sum::<f64>() <= room {
            low = limit;
        } else {
            high = limit;
        }
    }
    up_to(low)
}

/// Returns the paragraphs of an edge's label, without what a frame around its head says.
fn label(graph: &Flowchart, id: EdgeId, has_siblings: bool) -> Vec<String> {
    let mut label = Vec::from_iter(graph.edge(id).words.iter().map(|it| describe::truncate(it)));
    if let Some(framed) = graph.annotations.frames.labels.get(&id) {
        label.retain(|line| !framed.whole.contains(line));
        label.extend_from_slice(&framed.rest);
    }

    // The legend says that of every dotted edge. One to an only callee may be too short to show its dots.
    if has_siblings {
        label.retain(|line| line != "during");
    }

    // The label of a queue or a field is one phrase.
    if graph.edge(id).kind == EdgeKind::Data && graph.edge(id).count == 0 && label.len() > 1 {
        return vec![label.join(" ")];
    }
    label
}

impl<'a> ColumnWords<'a> {
    fn of(graph: &'a Flowchart, clusters: &[Cluster]) -> ColumnWords<'a> {
        let mut edge_counts = vec![0; graph.node_count()];
        graph.edges().for_each(|(_, from, ..)| edge_counts[from.index()] += 1);
        let label = |(id, from, ..): (EdgeId, NodeId, _, _)| {
            label(graph, id, edge_counts[from.index()] > 1)
        };

        ColumnWords {
            nodes: graph.nodes().map(|(id, _)| NodeWords::of(graph, id)).collect(),
            frames: clusters.iter().map(|cluster| FrameTitle::of(graph, cluster)).collect(),
            labels: graph.edges().map(label).collect(),
        }
    }

    /// Returns the widths that each column needs.
    fn needs(&self, sized: &SizedGraph, grid: &ColumnGrid) -> Vec<Widths> {
        let mut needs = vec![Widths::fixed(MIN_COLUMN); grid.column_count()];
        for (node, column) in self.nodes.iter().zip(&grid.columns) {
            needs[*column].add(node.widths);
        }

        for (label, (column, indent)) in self.labels.iter().zip(label_places(sized, grid)) {
            for paragraph in label {
                needs[column].add(Widths::of_prose(paragraph, MEASUREMENT_SIZE).padded(indent));
            }
        }
        for (title, columns) in self.frames.iter().zip(&grid.frame_columns) {
            if columns.start() == columns.end() {
                needs[*columns.start()].add(title.widths());
            }
        }
        needs
    }

    /// Breaks all texts into lines for columns of at most `limits` points.
    fn set(&self, mut sized: SizedGraph, grid: &ColumnGrid, limits: &[f64]) -> Scene {
        let lines = self.nodes.iter().zip(&grid.columns).map(|(node, at)| node.wrap(limits[*at]));
        let lines = Vec::from_iter(lines);

        // A column is only as wide as its longest line.
        let mut widths = vec![MIN_COLUMN; grid.column_count()];
        for (lines, column) in lines.iter().zip(&grid.columns) {
            widths[*column] = widths[*column].max(lines.width());
        }

        let mut edges = Vec::new();
        let places = label_places(&sized, grid);
        for ((label, (column, indent)), edge) in
            self.labels.iter().zip(places).zip(&mut sized.edges)
        {
            let wrap = |text: &String| wrap_pinned(text, MEASUREMENT_SIZE, limits[column] - indent);
            let lines: Vec<Line> = label.iter().flat_map(wrap).collect();

            let width = lines.iter().map(|line| line.width).fold(0.0, f64::max);
            let height = LABEL_LINE * lines.len() as f64 + 3.0;
            edge.label = edge.label.map(|_| Size { width: (width + LABEL_PADDING).ceil(), height });
            if edge.hints.constraint {
                widths[column] = widths[column].max((width + indent).ceil());
            }
            edges.push(lines);
        }

        for (title, columns) in self.frames.iter().zip(&grid.frame_columns) {
            if columns.start() == columns.end() {
                let column = *columns.start();
                widths[column] = widths[column].max(title.wrap(limits[column]).1.width.ceil());
            }
        }

        let mut scene = Scene {
            end_labels: vec![Default::default(); edges.len()],
            edges,
            nodes: Vec::new(),
            clusters: vec![Vec::new(); self.frames.len()],
            frame_titles: Vec::new(),
            sized,
            ..Scene::default()
        };
        for (node, (lines, column)) in lines.into_iter().zip(&grid.columns).enumerate() {
            let (sized, text) = lines.centered(widths[*column]);
            scene.sized.nodes[node] =
                SizedNode { cluster: scene.sized.nodes[node].cluster, ..sized };
            scene.nodes.push(text);
        }
        for (frame, title) in self.frames.iter().enumerate() {
            let columns: f64 = widths[grid.frame_columns[frame].clone()].iter().sum();
            let (texts, size) = title.wrap(columns + grid.frame_gaps(frame) - 2.0 * FRAME_PADDING);
            scene.sized.clusters[frame].title = size;
            scene.frame_titles.push(texts);
        }
        scene
    }
}

/// Returns, by edge, the column of its label and the width there that the text cannot have, in points.
fn label_places(sized: &SizedGraph, grid: &ColumnGrid) -> Vec<(usize, f64)> {
    let mut has_tree_edge = vec![false; sized.nodes.len()];

    let mut places = Vec::new();
    for edge in &sized.edges {
        let is_tree_edge =
            edge.from < edge.to && !std::mem::replace(&mut has_tree_edge[edge.to], true);
        let (tail, head) = (grid.columns[edge.from], grid.columns[edge.to]);

        places.push(match is_tree_edge {
            true if tail == head => (head, LABEL_INDENT + LABEL_PADDING),
            false if edge.hints.constraint => (tail + 1, LABEL_PADDING),
            true | false => (head, LABEL_PADDING),
        });
    }
    places
}

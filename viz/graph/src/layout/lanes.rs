//! Swimlane layout for timelines: one column per location and one row per node, in graph order.
//!
//! ```text
//!   clients      n1          n2
//!   [called] ---->+
//!                [proposed]
//!                 +- - - - ->+         an edge leaves in the row of its tail,
//!                           [appended] goes down beside the column of its head,
//! ```
//!
//! An edge enters its head in the head's row. Each row holds one node, so no edge passes through
//! another node. Columns are the top-level clusters, in graph order.

use super::geometry::{Placed, PlacedEdge, Point, Rect, Size, SizedGraph};
use super::{Layout, LayoutError, labels, validate};

/// Gap between rows, in points.
const ROW_GAP: f64 = 15.0;
/// Padding between a node and its column's border, in points.
const PAD: f64 = 12.0;
/// Clearance around a vertical edge track beside a column, in points.
const TRACK: f64 = 10.0;
/// Minimum gap between columns, in points.
const MIN_GUTTER: f64 = 26.0;
/// Spacing between two edges on the same side of a node, in points.
const ENDPOINT_SPACING: f64 = 7.0;

/// The swimlane layout engine, for timelines.
#[derive(Clone, Copy, Debug, Default)]
pub struct Lanes;

impl Layout for Lanes {
    fn name(&self) -> &'static str {
        "lanes"
    }

    fn place(&self, graph: &SizedGraph) -> Result<Placed, LayoutError> {
        validate(graph)?;
        if let Some(cluster) = graph.clusters.iter().position(|cluster| cluster.parent.is_some()) {
            return Err(LayoutError::NestedLanes { cluster });
        }
        if graph.boxes.is_empty() {
            return Ok(Placed::default());
        }
        let mut placed = Plan::new(graph).place();
        labels::place_labels(graph, &mut placed);
        placed.normalize();
        Ok(placed)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum LaneSide {
    Left,
    Right,
}

/// The route shape of an edge.
#[derive(Clone, Copy, Debug)]
enum RouteShape {
    /// Straight down to the next node in the same column, without a label.
    Down,
    /// Out of `exit`, down on a track beside the head's column, into `entry`.
    Around { exit: LaneSide, entry: LaneSide, track: usize },
}

/// The routing plan, computed before any coordinates. Gutter `n` is left of column `n`, and one
/// more follows the last column.
struct Plan<'a> {
    graph: &'a SizedGraph,
    /// The column of each node; nodes without a cluster share the first.
    column: Vec<usize>,
    has_unclustered: bool,
    routes: Vec<RouteShape>,
    /// Number of tracks to the left and right of each column.
    tracks: Vec<[usize; 2]>,
    /// Space that labels need in each gutter.
    label_widths: Vec<f64>,
}

impl<'a> Plan<'a> {
    fn new(graph: &'a SizedGraph) -> Self {
        let has_unclustered = graph.boxes.iter().any(|sized| sized.cluster.is_none());
        let column =
            |cluster: Option<usize>| cluster.map_or(0, |at| at + usize::from(has_unclustered));
        let columns = graph.clusters.len() + usize::from(has_unclustered);
        let mut plan = Plan {
            graph,
            column: graph.boxes.iter().map(|sized| column(sized.cluster)).collect(),
            has_unclustered,
            routes: Vec::with_capacity(graph.arrows.len()),
            tracks: vec![[0, 0]; columns],
            label_widths: vec![0.0; columns + 1],
        };
        for edge in &graph.arrows {
            let route = plan.plan_route(edge.from, edge.to, edge.label.is_some());
            if let (Some(label), RouteShape::Around { exit, .. }) = (edge.label, route) {
                let gutter = plan.column[edge.from] + usize::from(exit == LaneSide::Right);
                plan.label_widths[gutter] = plan.label_widths[gutter].max(label.width + TRACK);
            }
            plan.routes.push(route);
        }
        plan
    }

    fn plan_route(&mut self, from: usize, to: usize, has_label: bool) -> RouteShape {
        let (tail_column, head_column) = (self.column[from], self.column[to]);
        let (exit, entry) = match tail_column.cmp(&head_column) {
            std::cmp::Ordering::Less => (LaneSide::Right, LaneSide::Left),
            std::cmp::Ordering::Greater => (LaneSide::Left, LaneSide::Right),
            std::cmp::Ordering::Equal => {
                let between =
                    (from.min(to) + 1..from.max(to)).any(|at| self.column[at] == tail_column);
                // A label does not fit between two rows.
                if from < to && !between && !has_label {
                    return RouteShape::Down;
                }
                (LaneSide::Right, LaneSide::Right)
            }
        };
        let tracks = &mut self.tracks[head_column][usize::from(entry == LaneSide::Right)];
        *tracks += 1;
        RouteShape::Around { exit, entry, track: *tracks }
    }

    fn place(&self) -> Placed {
        let columns = self.columns();
        let rows = self.rows();
        let nodes = self.graph.boxes.iter().enumerate().map(|(at, sized)| {
            let (left, width) = columns[self.column[at]];
            let x = left + (width - sized.size.width) / 2.0;
            Rect { x, y: rows[at], width: sized.size.width, height: sized.size.height }
        });
        let nodes: Vec<Rect> = nodes.collect();
        let bottom = nodes.last().map_or(0.0, Rect::bottom) + PAD;
        let clusters = columns.iter().skip(usize::from(self.has_unclustered));
        Placed {
            size: Size::default(),
            arrows: self.edges(&columns, &nodes),
            boxes: nodes,
            clusters: clusters
                .map(|(x, width)| Rect { x: *x, y: 0.0, width: *width, height: bottom })
                .collect(),
        }
    }

    /// Left edge and width of each column.
    fn columns(&self) -> Vec<(f64, f64)> {
        let mut left = 0.0;
        let mut columns = Vec::with_capacity(self.tracks.len());
        for column in 0..self.tracks.len() {
            let previous_tracks = column.checked_sub(1).map_or(0, |before| self.tracks[before][1]);
            let tracks = (previous_tracks + self.tracks[column][0]) as f64 * TRACK;
            let gutter = self.label_widths[column] + tracks + 2.0 * TRACK;
            left += if column == 0 { tracks } else { gutter.max(MIN_GUTTER) };
            let own = |at: &usize| self.column[*at] == column;
            let nodes = (0..self.graph.boxes.len()).filter(own);
            let widest = nodes.map(|at| self.graph.boxes[at].size.width).fold(0.0, f64::max);
            let title = column
                .checked_sub(usize::from(self.has_unclustered))
                .map_or(0.0, |cluster| self.graph.clusters[cluster].title.width);
            let width = (widest + 2.0 * PAD).max(title + 2.0 * PAD);
            columns.push((left, width));
            left += width;
        }
        columns
    }

    /// Returns the top of each node's row.
    fn rows(&self) -> Vec<f64> {
        let titles = self.graph.clusters.iter().map(|cluster| cluster.title.height);
        let mut top = titles.fold(0.0, f64::max) + 2.0 * PAD;
        let row = |sized: &super::SizedNode| {
            let row = top;
            top += sized.size.height + ROW_GAP;
            row
        };
        self.graph.boxes.iter().map(row).collect()
    }

    fn edges(&self, columns: &[(f64, f64)], nodes: &[Rect]) -> Vec<PlacedEdge> {
        let mut ends = EndpointAllocator::new(self, nodes);
        let mut placed = Vec::with_capacity(self.routes.len());
        for (edge, route) in self.graph.arrows.iter().zip(&self.routes) {
            let (tail, head) = (&nodes[edge.from], &nodes[edge.to]);
            placed.push(match route {
                RouteShape::Down => {
                    let (x, from, to) = (tail.center().x, tail.bottom(), head.y);
                    let points = vec![Point { x, y: from }, Point { x, y: to }];
                    PlacedEdge { points, label: None }
                }
                RouteShape::Around { exit, entry, track } => {
                    let from = ends.next(edge.from, *exit);
                    let to = ends.next(edge.to, *entry);
                    let (left, width) = columns[self.column[edge.to]];
                    let offset = *track as f64 * TRACK;
                    let x = if *entry == LaneSide::Left {
                        left - offset
                    } else {
                        left + width + offset
                    };
                    let points = vec![from, Point { x, y: from.y }, Point { x, y: to.y }, to];
                    let column = self.column[edge.from];
                    let label = edge
                        .label
                        .map(|size| self.label(column, columns[column], from, *exit, size));
                    PlacedEdge { points, label }
                }
            });
        }
        placed
    }

    /// Places a label in the gutter that its edge exits into, beyond the column's tracks.
    fn label(
        &self,
        column: usize,
        (left, width): (f64, f64),
        at: Point,
        exit: LaneSide,
        size: Size,
    ) -> Rect {
        let tracks = |side: LaneSide| {
            TRACK * (1 + self.tracks[column][usize::from(side == LaneSide::Right)]) as f64
        };
        let x = match exit {
            LaneSide::Right => left + width + tracks(LaneSide::Right),
            LaneSide::Left => left - tracks(LaneSide::Left) - size.width,
        };
        Rect { x, y: at.y - size.height / 2.0, width: size.width, height: size.height }
    }
}

/// Assigns each edge endpoint its own position on the side of its node.
struct EndpointAllocator<'a> {
    nodes: &'a [Rect],
    /// Endpoint counts on the left and right of each node: total, and assigned so far.
    total: Vec<[usize; 2]>,
    assigned: Vec<[usize; 2]>,
}

impl<'a> EndpointAllocator<'a> {
    fn new(plan: &Plan<'_>, nodes: &'a [Rect]) -> Self {
        let mut all = vec![[0, 0]; nodes.len()];
        for (edge, route) in plan.graph.arrows.iter().zip(&plan.routes) {
            if let RouteShape::Around { exit, entry, .. } = route {
                all[edge.from][usize::from(*exit == LaneSide::Right)] += 1;
                all[edge.to][usize::from(*entry == LaneSide::Right)] += 1;
            }
        }
        EndpointAllocator { nodes, assigned: vec![[0, 0]; all.len()], total: all }
    }

    fn next(&mut self, node: usize, side: LaneSide) -> Point {
        let side_index = usize::from(side == LaneSide::Right);
        let (all, assigned) = (self.total[node][side_index], self.assigned[node][side_index]);
        self.assigned[node][side_index] += 1;
        let rect = &self.nodes[node];
        let spacing = ENDPOINT_SPACING.min(rect.height / (all + 1) as f64);
        let y = rect.center().y + (assigned as f64 - (all as f64 - 1.0) / 2.0) * spacing;
        let x = if side == LaneSide::Left { rect.x } else { rect.right() };
        Point { x, y }
    }
}

#[cfg(test)]
mod tests {
    use super::super::{SizedCluster, SizedEdge, SizedNode};
    use super::*;

    fn graph(columns: &[usize], edges: &[(usize, usize)]) -> SizedGraph {
        let title = Size { width: 30.0, height: 12.0 };
        let label = Some(Size { width: 60.0, height: 14.0 });
        let sized = |column: &usize| SizedNode {
            size: Size { width: 80.0, height: 27.0 },
            cluster: Some(*column),
            ..SizedNode::default()
        };
        SizedGraph {
            boxes: columns.iter().map(sized).collect(),
            clusters: vec![SizedCluster { parent: None, title }; 3],
            arrows: edges
                .iter()
                .map(|(from, to)| SizedEdge { from: *from, to: *to, label, ..Default::default() })
                .collect(),
            ..SizedGraph::default()
        }
    }

    #[test]
    fn rows_follow_graph_order_and_edges_avoid_other_nodes() {
        let columns = [0, 1, 2, 1, 0, 2, 1, 0];
        let edges = [
            (0, 1),
            (1, 2),
            (2, 3),
            (3, 4),
            (0, 5),
            (5, 7),
            (1, 6),
            (0, 2),
            (0, 6),
            (2, 5),
            (7, 2),
        ];
        let graph = graph(&columns, &edges);
        let placed = Lanes.place(&graph).unwrap();
        assert!(placed.boxes.windows(2).all(|pair| pair[0].bottom() < pair[1].y));
        for (index, (from, to)) in edges.iter().enumerate() {
            let points = &placed.arrows[index].points;
            for pair in points.windows(2) {
                let (one, two) = (pair[0], pair[1]);
                let segment = Rect {
                    x: one.x.min(two.x),
                    y: one.y.min(two.y),
                    width: (one.x - two.x).abs(),
                    height: (one.y - two.y).abs(),
                };
                for (other, rect) in placed.boxes.iter().enumerate() {
                    // A line has no area, so give it a tiny width.
                    let epsilon = Rect {
                        width: segment.width + 0.1,
                        height: segment.height + 0.1,
                        ..segment
                    };
                    let overlaps = other != *from && other != *to && rect.overlaps(&epsilon, 0.0);
                    assert!(!overlaps, "edge {from} -> {to} crosses node {other}");
                }
            }
            if let Some(label) = placed.arrows[index].label {
                assert!(placed.boxes.iter().all(|rect| !rect.overlaps(&label, 0.0)), "{index}");
            }
        }
    }

    #[test]
    fn nodes_stay_in_their_columns_and_columns_do_not_overlap() {
        let graph = graph(&[0, 2, 1, 1], &[(0, 1), (1, 2)]);
        let placed = Lanes.place(&graph).unwrap();
        for (sized, rect) in graph.boxes.iter().zip(&placed.boxes) {
            assert!(placed.clusters[sized.cluster.unwrap()].contains(rect, 0.0));
        }
        assert!(placed.clusters.windows(2).all(|pair| pair[0].right() + 20.0 < pair[1].x));
    }

    #[test]
    fn nested_columns_are_rejected() {
        let mut graph = graph(&[0], &[]);
        graph.clusters[1].parent = Some(0);
        let error = Lanes.place(&graph).unwrap_err();
        assert!(matches!(error, LayoutError::NestedLanes { cluster: 1 }), "{error}");
    }
}

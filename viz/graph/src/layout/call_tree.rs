//! Lays out a call tree from left to right, with siblings from top to bottom in input order.
//!
//! The layered engine reorders nodes to reduce crossings; here the order is meaningful. A node's
//! first incoming edge from an earlier node is its tree edge. Each depth is one column, in which a
//! node's children form a group, centred on the parent as far as neighbouring groups allow. An only
//! child that has children itself goes below its parent, so wrapper chains add no width. Tree edges
//! share one vertical trunk per parent. Non-tree edges run through the gutters between columns and
//! cross a column in the gaps between its nodes; they attach to the sides that face each other, so
//! they never turn around a node or a cluster.
//!
//! Clusters must hold consecutive siblings only.

use std::collections::HashMap;

use super::geometry::{Placed, PlacedEdge, Point, Rect, SizedGraph};
use super::{Layout, LayoutError, labels, validate};

/// Gaps in points: between siblings, between groups, and between a node and the child below it.
const SIBLING_GAP: f64 = 9.0;
const GROUP_GAP: f64 = 18.0;
const CHAIN_GAP: f64 = 20.0;
/// Padding inside a cluster, in points.
const PADDING: f64 = 7.0;
/// Distance between vertical lines in a gutter, in points.
const LANE: f64 = 7.0;
/// Length of an edge's horizontal stubs before and after a gutter's lanes, in points.
const STUB: (f64, f64) = (10.0, 18.0);

/// Length of the detour, in points, that an edge takes rather than share a passage with another.
const DETOUR: f64 = 400.0;

/// The call-tree engine.
pub(crate) struct CallTree;

impl Layout for CallTree {
    fn name(&self) -> &'static str {
        "call-tree"
    }

    fn place(&self, graph: &SizedGraph) -> Result<Placed, LayoutError> {
        validate(graph)?;
        let mut tree = Tree::new(graph);
        tree.place_columns();
        let mut lanes = vec![Vec::new(); tree.columns.len() + 1];
        let trunks = tree.trunk_lanes();
        let routes = tree.cross_routes(&mut lanes);
        let gutters = tree.spread_columns(&trunks, &lanes);
        let mut placed = tree.route(&trunks, &routes, &gutters);
        labels::place_labels(graph, &mut placed);
        placed.normalize();
        Ok(placed)
    }
}

/// The children of one node, or the roots, with everything stacked below them.
struct Group {
    parent: Option<usize>,
    nodes: Vec<usize>,
    clusters: Vec<usize>,
    height: f64,
    top: f64,
}

/// The vertical segments of a non-tree edge: gutter, lane, and exit height.
type Route = Vec<(usize, usize, f64)>;

/// The lanes of a gutter, each with its occupied vertical ranges and the heads of their edges.
type Lanes = Vec<Vec<(f64, f64, usize)>>;

struct Tree<'a> {
    graph: &'a SizedGraph,
    /// The tree edge into each node.
    edge_in: Vec<Option<usize>>,
    children: Vec<Vec<usize>>,
    column_of: Vec<usize>,
    columns: Vec<Vec<Group>>,
    nodes: Vec<Rect>,
    clusters: Vec<Rect>,
}

impl<'a> Tree<'a> {
    fn new(graph: &'a SizedGraph) -> Tree<'a> {
        let count = graph.boxes.len();
        let (mut edge_in, mut children) = (vec![None; count], vec![Vec::new(); count]);
        for (index, edge) in graph.arrows.iter().enumerate() {
            if edge.from < edge.to && edge_in[edge.to].is_none() {
                edge_in[edge.to] = Some(index);
                children[edge.from].push(edge.to);
            }
        }
        let (nodes, clusters) =
            (vec![Rect::default(); count], vec![Rect::default(); graph.clusters.len()]);
        Tree {
            graph,
            edge_in,
            children,
            column_of: vec![0; count],
            columns: Vec::new(),
            nodes,
            clusters,
        }
    }

    /// Returns the child that is drawn below `parent` instead of beside it.
    fn stacked_child(&self, parent: usize) -> Option<usize> {
        let [only] = self.children[parent][..] else { return None };
        let is_free = |index: usize| self.graph.boxes[index].cluster.is_none();
        (is_free(parent) && is_free(only) && !self.children[only].is_empty()).then_some(only)
    }

    /// Returns the height at which edges attach to a node.
    fn port_y(&self, index: usize) -> f64 {
        let rect = &self.nodes[index];
        rect.y + self.graph.boxes[index].anchor.unwrap_or(rect.height / 2.0)
    }

    /// Sets all heights, and the horizontal positions relative to each column.
    fn place_columns(&mut self) {
        let roots: Vec<usize> =
            (0..self.nodes.len()).filter(|index| self.edge_in[*index].is_none()).collect();
        let mut sibling_groups = vec![(None, roots)];
        let mut extent = (0.0, 0.0);
        while !sibling_groups.is_empty() {
            let mut groups: Vec<Group> = sibling_groups
                .iter()
                .map(|(parent, members)| self.stack(*parent, members))
                .collect();
            self.align_groups(&mut groups, &mut extent);
            let column: Vec<usize> = groups.iter().flat_map(|group| group.nodes.clone()).collect();
            column.iter().for_each(|index| self.column_of[*index] = self.columns.len());
            let parents = column.into_iter().filter(|index| {
                !self.children[*index].is_empty() && self.stacked_child(*index).is_none()
            });
            sibling_groups =
                parents.map(|parent| (Some(parent), self.children[parent].clone())).collect();
            self.columns.push(groups);
        }
    }

    /// Stacks `members` and their clusters from height 0 downwards.
    fn stack(&mut self, parent: Option<usize>, members: &[usize]) -> Group {
        let mut group =
            Group { parent, nodes: Vec::new(), clusters: Vec::new(), height: 0.0, top: 0.0 };
        let mut open_clusters: Vec<usize> = Vec::new();
        let mut y = -SIBLING_GAP;
        for member in members {
            let mut ancestors = self.graph.clusters_of(*member);
            ancestors.reverse();
            let shared = open_clusters.iter().zip(&ancestors).take_while(|(a, b)| a == b).count();
            self.close(&mut open_clusters, shared, &mut y);
            y += SIBLING_GAP;
            for cluster in &ancestors[shared..] {
                let title = self.graph.clusters[*cluster].title;
                let x = PADDING * open_clusters.len() as f64;
                self.clusters[*cluster] =
                    Rect { x, y, width: title.width + 2.0 * PADDING, height: 0.0 };
                y += title.height + PADDING + 1.0;
                open_clusters.push(*cluster);
                group.clusters.push(*cluster);
            }
            let mut next = Some(*member);
            while let Some(index) = next {
                let size = self.graph.boxes[index].size;
                let rect = Rect {
                    x: PADDING * open_clusters.len() as f64,
                    y,
                    width: size.width,
                    height: size.height,
                };
                self.nodes[index] = rect;
                group.nodes.push(index);
                if let Some(inner) = open_clusters.last() {
                    self.widen(*inner, rect.right());
                }
                next = self.stacked_child(index);
                let label = next.and_then(|child| self.graph.arrows[self.edge_in[child]?].label);
                y += size.height
                    + next.map_or(0.0, |_| {
                        CHAIN_GAP.max(label.map_or(0.0, |label| label.height + 6.0))
                    });
            }
        }
        self.close(&mut open_clusters, 0, &mut y);
        group.height = y.max(0.0);
        group
    }

    /// Closes the open clusters until `keep` remain.
    fn close(&mut self, open_clusters: &mut Vec<usize>, keep: usize, y: &mut f64) {
        while let Some(cluster) =
            (open_clusters.len() > keep).then(|| open_clusters.pop()).flatten()
        {
            *y += PADDING;
            self.clusters[cluster].height = *y - self.clusters[cluster].y;
            if let Some(outer) = open_clusters.last() {
                self.widen(*outer, self.clusters[cluster].right());
            }
        }
    }

    fn widen(&mut self, cluster: usize, inner_right: f64) {
        let rect = &mut self.clusters[cluster];
        rect.width = rect.width.max(inner_right + PADDING - rect.x);
    }

    /// Moves each group of a column near its parent, within the `extent` of the drawing if possible.
    fn align_groups(&mut self, groups: &mut [Group], extent: &mut (f64, f64)) {
        let needed = groups.iter().map(|group| group.height + GROUP_GAP).sum::<f64>() - GROUP_GAP;
        let growth = (needed - (extent.1 - extent.0)).max(0.0) / 2.0;
        *extent = (extent.0 - growth, extent.1 + growth);
        let mut cursor = extent.0;
        for group in groups.iter_mut() {
            let ports =
                [group.nodes.first(), group.parent.and_then(|parent| self.children[parent].last())];
            let middle =
                ports.iter().flatten().map(|index| self.port_y(**index)).sum::<f64>() / 2.0;
            group.top =
                group.parent.map_or(cursor, |parent| (self.port_y(parent) - middle).max(cursor));
            cursor = group.top + group.height + GROUP_GAP;
        }
        cursor = extent.1;
        for group in groups.iter_mut().rev() {
            group.top = group.top.min(cursor - group.height);
            cursor = group.top - GROUP_GAP;
            group.nodes.iter().for_each(|index| self.nodes[*index].y += group.top);
            group.clusters.iter().for_each(|index| self.clusters[*index].y += group.top);
        }
    }

    /// Returns the lane of each parent's trunk, counted from the left, such that no trunks cross.
    fn trunk_lanes(&self) -> Vec<usize> {
        let mut lanes = vec![0; self.nodes.len()];
        for groups in &self.columns {
            let trunks: Vec<(usize, &Group)> =
                groups.iter().filter_map(|group| Some((group.parent?, group))).collect();
            // A trunk that reaches up past the previous parent runs to the right of that one's, and a
            // trunk that reaches down past the next parent to the right of the next one's.
            for pair in trunks.windows(2) {
                let ((upper, _), (lower, group)) = (pair[0], pair[1]);
                if group.top < self.port_y(upper) + LANE {
                    lanes[lower] = lanes[upper] + 1;
                }
            }
            for pair in trunks.windows(2).rev() {
                let ((upper, group), (lower, _)) = (pair[0], pair[1]);
                if group.top + group.height > self.port_y(lower) - LANE {
                    lanes[upper] = lanes[upper].max(lanes[lower] + 1);
                }
            }
        }
        lanes
    }

    /// Returns whether a non-tree edge leaves its tail on the left, and enters its head on the right.
    fn reversed_ends(&self, edge: usize) -> (bool, bool) {
        let edge = &self.graph.arrows[edge];
        let (from, to) = (self.column_of[edge.from], self.column_of[edge.to]);
        (to < from, to <= from)
    }

    /// Returns the heights at which a non-tree edge attaches to its endpoints: slightly below the
    /// tree edges, or above them if it runs against their direction.
    fn cross_ends(&self, edge: usize) -> (f64, f64) {
        let end = |index: usize, is_reversed: bool| match is_reversed {
            true => (self.port_y(index) - LANE - 1.0).max(self.nodes[index].y),
            false => (self.port_y(index) + LANE + 1.0).min(self.nodes[index].bottom()),
        };
        let (tail, head) = self.reversed_ends(edge);
        (end(self.graph.arrows[edge].from, tail), end(self.graph.arrows[edge].to, head))
    }

    /// Routes the non-tree edges. Gutter `g` lies to the left of column `g`.
    fn cross_routes(&self, lanes: &mut [Lanes]) -> Vec<Route> {
        let passages: Vec<Vec<f64>> =
            self.columns.iter().map(|groups| self.passages(groups)).collect();
        // Edges to the same node share lanes and passages; others stay apart.
        let mut passage_heads: Vec<Vec<Option<usize>>> =
            passages.iter().map(|ys| vec![None; ys.len()]).collect();
        let mut known: HashMap<(usize, usize), usize> = HashMap::new();
        let mut routes = vec![Route::new(); self.graph.arrows.len()];
        for (index, edge) in self.graph.arrows.iter().enumerate() {
            if self.edge_in[edge.to] == Some(index) {
                continue;
            }
            let (mut y, goal) = self.cross_ends(index);
            let (leaves_left, enters_right) = self.reversed_ends(index);
            let mut gutter = self.column_of[edge.from] + usize::from(!leaves_left);
            let last = self.column_of[edge.to] + usize::from(enters_right);
            loop {
                let column = if gutter < last { gutter } else { gutter.saturating_sub(1) };
                let next_y = if gutter == last {
                    goal
                } else {
                    let cost = |at: &usize| {
                        let (passage, head) = (passages[column][*at], passage_heads[column][*at]);
                        let is_taken = head.is_some_and(|head| head != edge.to);
                        1.1 * (passage - y).abs()
                            + (passage - goal).abs()
                            + if is_taken { DETOUR } else { 0.0 }
                    };
                    let best = (0..passages[column].len())
                        .min_by(|a, b| cost(a).total_cmp(&cost(b)))
                        .unwrap_or(0);
                    passage_heads[column][best] = Some(edge.to);
                    passages[column][best]
                };
                let range = (y.min(next_y) - LANE, y.max(next_y) + LANE);
                let lane = take_lane(
                    &mut lanes[gutter],
                    range,
                    known.get(&(gutter, edge.to)).copied(),
                    edge.to,
                );
                known.insert((gutter, edge.to), lane);
                routes[index].push((gutter, lane, next_y));
                if gutter == last {
                    break;
                }
                (y, gutter) = (next_y, if gutter < last { gutter + 1 } else { gutter - 1 });
            }
        }
        routes
    }

    /// Returns the heights at which a line can cross a column without touching a node or a cluster.
    fn passages(&self, groups: &[Group]) -> Vec<f64> {
        let mut occupied: Vec<(f64, f64)> = Vec::new();
        for group in groups {
            for index in &group.nodes {
                let outermost = self.graph.clusters_of(*index).pop();
                let rect = outermost.map_or(self.nodes[*index], |cluster| self.clusters[cluster]);
                let below =
                    self.stacked_child(*index).map_or(rect.bottom(), |child| self.nodes[child].y);
                match occupied.last_mut().filter(|last| last.1 >= rect.y) {
                    Some(last) => last.1 = last.1.max(below),
                    None => occupied.push((rect.y, below)),
                }
            }
        }
        let margin = SIBLING_GAP / 2.0;
        let ancestors = |(top, bottom): &(f64, f64)| [top - margin, bottom + margin];
        let mut heights: Vec<f64> = occupied.iter().flat_map(ancestors).collect();
        heights.dedup_by(|a, b| (*a - *b).abs() < margin);
        heights
    }

    /// Moves the columns apart. Returns, for each gutter, the x of its first trunk lane and of its
    /// first cross lane.
    fn spread_columns(&mut self, trunks: &[usize], lanes: &[Lanes]) -> Vec<(f64, f64)> {
        let mut gutters = Vec::new();
        let mut x = 0.0;
        for (gutter, lanes) in lanes.iter().enumerate() {
            let groups = self.columns.get(gutter).map_or(&[][..], Vec::as_slice);
            let parents = || groups.iter().filter_map(|group| group.parent);
            let trunk_count = parents().map(|parent| trunks[parent] + 1).max().unwrap_or(0);
            let children = parents().flat_map(|parent| &self.children[parent]);
            let labels =
                children.filter_map(|child| self.graph.arrows[self.edge_in[*child]?].label);
            let label_width = labels.map(|label| label.width).fold(0.0, f64::max);
            let cross = x + STUB.0;
            let trunk = cross + LANE * lanes.len() as f64;
            gutters.push((trunk, cross));
            let left = trunk + LANE * trunk_count.saturating_sub(1) as f64 + label_width + STUB.1;
            x = left;
            for group in groups {
                for index in &group.nodes {
                    self.nodes[*index].x += left;
                    x = f64::max(x, self.nodes[*index].right());
                }
                for index in &group.clusters {
                    self.clusters[*index].x += left;
                    x = f64::max(x, self.clusters[*index].right());
                }
            }
        }
        gutters
    }

    fn route(self, trunks: &[usize], routes: &[Route], gutters: &[(f64, f64)]) -> Placed {
        let point = |x, y| Point { x, y };
        let edge = |(index, route): (usize, &Route)| {
            let sized = &self.graph.arrows[index];
            let (tail, head) = (&self.nodes[sized.from], &self.nodes[sized.to]);
            let label_at = |x: f64, y: f64| {
                sized.label.map(|size| Rect {
                    x,
                    y: y - size.height / 2.0,
                    width: size.width,
                    height: size.height,
                })
            };
            if !route.is_empty() {
                let (mut y, goal) = self.cross_ends(index);
                let (leaves_left, enters_right) = self.reversed_ends(index);
                let mut points = vec![point(if leaves_left { tail.x } else { tail.right() }, y)];
                for (gutter, lane, next_y) in route {
                    let x = gutters[*gutter].1 + LANE * *lane as f64;
                    points.extend([point(x, y), point(x, *next_y)]);
                    y = *next_y;
                }
                points.push(point(if enters_right { head.right() } else { head.x }, goal));
                points.dedup();
                // On the first segment if it fits, where it covers no trunk.
                let fits = |label: &Rect| points.get(1).is_some_and(|bend| label.right() < bend.x);
                let label = label_at(tail.right() + STUB.0, points[0].y).filter(fits);
                return PlacedEdge { points, label };
            }
            if self.stacked_child(sized.from) == Some(sized.to) {
                let x = tail.x + tail.width.min(head.width) / 2.0;
                let label = label_at(x + 4.0, (tail.bottom() + head.y) / 2.0);
                return PlacedEdge {
                    points: vec![point(x, tail.bottom()), point(x, head.y)],
                    label,
                };
            }
            let x = gutters[self.column_of[sized.to]].0 + LANE * trunks[sized.from] as f64;
            let (from_y, to_y) = (self.port_y(sized.from), self.port_y(sized.to));
            let mut points = vec![
                point(tail.right(), from_y),
                point(x, from_y),
                point(x, to_y),
                point(head.x, to_y),
            ];
            points.dedup();
            let indent = PADDING * self.graph.clusters_of(sized.to).len() as f64;
            let label = label_at(
                head.x - indent - STUB.1 + 6.0 - sized.label.map_or(0.0, |size| size.width),
                to_y,
            );
            PlacedEdge { points, label }
        };
        let edges = routes.iter().enumerate().map(edge).collect();
        Placed { boxes: self.nodes, clusters: self.clusters, arrows: edges, ..Placed::default() }
    }
}

/// Takes the first lane in which `range` is free of edges to nodes other than `head`, trying
/// `preferred` first.
fn take_lane(lanes: &mut Lanes, range: (f64, f64), preferred: Option<usize>, head: usize) -> usize {
    let is_free = |lane: &usize| {
        lanes[*lane]
            .iter()
            .all(|(top, bottom, other)| *other == head || *bottom < range.0 || range.1 < *top)
    };
    let lane = preferred.into_iter().chain(0..lanes.len()).find(is_free).unwrap_or(lanes.len());
    if lane == lanes.len() {
        lanes.push(Vec::new());
    }
    lanes[lane].push((range.0, range.1, head));
    lane
}

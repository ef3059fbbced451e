//! Routes the edges of a call tree: tree edges along one trunk per parent, and the others through
//! lanes on the right, where they cross no node.

use std::collections::BTreeMap;

use raftlens_model::sorting::Order as _;

use super::{Arrangement, Tree};
use crate::layout::geometry::{Placed, PlacedEdge, Point, Rect, SizedEdge};

/// Distance of a trunk from its parent's left or right side, and of a label from its node, in points.
pub(super) const STUB: f64 = 10.0;
/// Distance of a caption from the left side of its node where an edge passes it, in points.
pub(super) const CAPTION_INDENT: f64 = 15.0;
/// Most and least distance between lanes, in points, and the share of the width beyond which they close up.
const MAX_LANE: f64 = 7.0;
const MIN_LANE: f64 = 2.5;
const LANES_SHARE: f64 = 0.12;
/// Distance from the top of a node to the middle of its name, in points.
const NAME_MIDDLE: f64 = 13.5;

/// The edges to one node that are not part of the tree. They share a lane.
struct Bundle {
    head: usize,
    edges: Vec<usize>,
    /// The first and the last node that it connects.
    span: (usize, usize),
}

/// Returns the bundles, shortest first, so that nested ones do not cross.
fn bundles(tree: &Tree<'_>) -> Vec<Bundle> {
    let mut by_head = BTreeMap::new();
    for index in tree.side_edges() {
        let SizedEdge { from, to, .. } = tree.graph.arrows[index];
        let bundle =
            by_head.entry(to).or_insert(Bundle { head: to, edges: Vec::new(), span: (to, to) });
        bundle.edges.push(index);
        bundle.span = (bundle.span.0.min(from), bundle.span.1.max(from));
    }
    let mut bundles: Vec<Bundle> = by_head.into_values().collect();
    bundles.order_by_key(|bundle| bundle.span.1 - bundle.span.0);
    bundles
}

/// Sets the distance between the lanes, and takes the most that they can need from the tree's width.
pub(super) fn reserve_lanes(tree: &mut Tree<'_>) {
    let count = bundles(tree).len() as f64;
    if count > 0.0 {
        tree.lane = (LANES_SHARE * tree.width / count).clamp(MIN_LANE, MAX_LANE);
        tree.width -= STUB + tree.lane * count;
    }
}

pub(super) fn edges(tree: &Tree<'_>, placed: &Placed) -> Vec<PlacedEdge> {
    let edges = &tree.graph.arrows;
    let mut routes: Vec<PlacedEdge> =
        edges.iter().map(|edge| tree_edge(tree, placed, edge)).collect();
    let bundles = bundles(tree);

    let mut sides: Vec<Side> = placed
        .boxes
        .iter()
        .map(|node| Side { node: *node, ends: 0, used: 0, label_x: node.right() })
        .collect();
    for bundle in &bundles {
        sides[bundle.head].ends += 1;
        bundle.edges.iter().for_each(|index| sides[edges[*index].from].ends += 1);
    }

    let mut obstacles = placed.clusters.clone();
    for block in tree.node_blocks.iter().map(|index| &tree.blocks[*index]) {
        let height = block.caption.height + block.head.height;
        obstacles.push(Rect { width: block.own_width(), height, ..block.bounds });
    }

    for bundle in &bundles {
        let end = sides[bundle.head].next_end();
        let starts: Vec<Point> =
            bundle.edges.iter().map(|index| sides[edges[*index].from].next_end()).collect();
        let top = starts.iter().map(|start| start.y).fold(end.y, f64::min);
        let bottom = starts.iter().map(|start| start.y).fold(end.y, f64::max);

        let passed = obstacles.iter().filter(|other| other.y <= bottom && top <= other.bottom());
        let x = passed.map(Rect::right).fold(end.x + STUB, f64::max) + tree.lane;
        obstacles.push(Rect { x, y: top, width: 0.0, height: bottom - top });

        for (index, start) in bundle.edges.iter().zip(starts) {
            let side = &mut sides[edges[*index].from];
            let label = edges[*index].label.map(|size| {
                side.label_x += STUB + size.width;
                Rect {
                    x: side.label_x - size.width,
                    y: start.y - size.height / 2.0,
                    width: size.width,
                    height: size.height,
                }
            });
            routes[*index] = PlacedEdge {
                points: vec![start, Point { x, ..start }, Point { x, ..end }, end],
                label,
            };
        }
    }
    routes
}

/// The right side of a node, over which the ends of edges are spread evenly.
struct Side {
    node: Rect,
    ends: u32,
    used: u32,
    /// The right end of the labels so far.
    label_x: f64,
}

impl Side {
    fn next_end(&mut self) -> Point {
        self.used += 1;
        let share = f64::from(self.used) / f64::from(self.ends + 1);
        Point { x: self.node.right(), y: self.node.y + share * self.node.height }
    }
}

fn tree_edge(tree: &Tree<'_>, placed: &Placed, edge: &SizedEdge) -> PlacedEdge {
    let (tail, head) = (placed.boxes[edge.from], placed.boxes[edge.to]);
    let [from_y, to_y] = [tail, head].map(|node| node.y + NAME_MIDDLE.min(node.height / 2.0));
    let arrangement = tree.blocks[tree.node_blocks[edge.from]].arrangement;

    let (below, beside) = (tail.x + STUB, tail.right() + STUB);
    let mut corners = match arrangement {
        Arrangement::Chained => vec![(below, tail.bottom()), (below, head.y)],
        Arrangement::Beside => {
            vec![(tail.right(), from_y), (beside, from_y), (beside, to_y), (head.x, to_y)]
        }
        Arrangement::Indented | Arrangement::Inside => {
            vec![(below, tail.bottom()), (below, to_y), (head.x, to_y)]
        }
    };
    corners.dedup();

    let x = head.x + if arrangement == Arrangement::Chained { CAPTION_INDENT } else { 0.0 };
    PlacedEdge {
        points: corners.into_iter().map(|(x, y)| Point { x, y }).collect(),
        label: edge.label.map(|size| Rect {
            x,
            // Its background must not cover the border of the node.
            y: head.y - size.height - 1.0,
            width: size.width,
            height: size.height,
        }),
    }
}

//! Routes the further edges of a tree of steps through lanes on its right, where they cross no node.

use std::collections::BTreeMap;

use super::{IndentedTree, STUB};
use crate::geometry::{Placed, PlacedEdge, Point, Rect, SizedEdge, SizedGraph};

/// Most and least distance between lanes, in points, and the share of the width beyond which they close up.
const MAX_LANE: f64 = 7.0;
const MIN_LANE: f64 = 2.5;
const LANES_SHARE: f64 = 0.12;

/// The edges to one node that are not part of the tree. They share a lane.
struct Bundle {
    head: usize,
    edges: Vec<usize>,
    /// The first and the last node that it connects.
    span: (usize, usize),
}

/// The lanes of a tree.
pub(super) struct IndentedLanes {
    /// The shortest first, so that nested ones do not cross.
    bundles: Vec<Bundle>,
    /// The distance between two lanes, in points.
    distance: f64,
}

impl IndentedLanes {
    /// Bundles some edges of a tree that may be `width` points wide.
    pub(super) fn new(graph: &SizedGraph, edges: &[usize], width: f64) -> IndentedLanes {
        let mut by_head = BTreeMap::new();
        for index in edges.iter().copied() {
            let SizedEdge { from, to, .. } = graph.edges[index];
            let bundle =
                by_head.entry(to).or_insert(Bundle { head: to, edges: Vec::new(), span: (to, to) });
            bundle.edges.push(index);
            bundle.span = (bundle.span.0.min(from), bundle.span.1.max(from));
        }

        let mut bundles: Vec<Bundle> = by_head.into_values().collect();
        bundles.sort_by_key(|bundle| bundle.span.1 - bundle.span.0);
        let distance =
            (LANES_SHARE * width / bundles.len().max(1) as f64).clamp(MIN_LANE, MAX_LANE);
        IndentedLanes { bundles, distance }
    }

    /// Returns the most width that they can need, in points.
    pub(super) fn width(&self) -> f64 {
        if self.bundles.is_empty() { 0.0 } else { STUB + self.distance * self.bundles.len() as f64 }
    }

    /// Adds their edges to a layout that has all others.
    pub(super) fn route(&self, tree: &IndentedTree<'_>, placed: &mut Placed) {
        let (edges, bundles) = (&tree.graph.edges, &self.bundles);

        let mut sides: Vec<IndentedSide> = placed
            .nodes
            .iter()
            .map(|node| IndentedSide { node: *node, ends: 0, used: 0, label_x: node.right() })
            .collect();
        for bundle in bundles {
            sides[bundle.head].ends += 1;
            bundle.edges.iter().for_each(|index| sides[edges[*index].from].ends += 1);
        }

        let mut obstacles = placed.clusters.clone();
        for (node, rect) in placed.nodes.iter().enumerate() {
            let caption = tree.ascent(node) - tree.anchor(node);
            let (y, height) = (rect.y - caption, rect.height + caption);
            obstacles.push(Rect { x: rect.x, y, width: tree.extent(node), height });
        }

        for bundle in bundles {
            let end = sides[bundle.head].next_end();
            let starts: Vec<Point> =
                bundle.edges.iter().map(|index| sides[edges[*index].from].next_end()).collect();
            let top = starts.iter().map(|start| start.y).fold(end.y, f64::min);
            let bottom = starts.iter().map(|start| start.y).fold(end.y, f64::max);

            let passed =
                obstacles.iter().filter(|other| other.y <= bottom && top <= other.bottom());
            let x = passed.map(Rect::right).fold(end.x + STUB, f64::max) + self.distance;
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
                placed.edges[*index] = PlacedEdge {
                    points: vec![start, Point { x, ..start }, Point { x, ..end }, end],
                    label,
                };
            }
        }
    }
}

/// The right side of a node, over which the ends of edges are spread evenly.
struct IndentedSide {
    node: Rect,
    ends: u32,
    used: u32,
    /// The right end of the labels so far.
    label_x: f64,
}

impl IndentedSide {
    fn next_end(&mut self) -> Point {
        self.used += 1;
        let share = f64::from(self.used) / f64::from(self.ends + 1);
        Point { x: self.node.right(), y: self.node.y + share * self.node.height }
    }
}

//! The grid on which edges are routed, with what it costs to pass each of its points.
//!
//! Costs are in points of length. They were set by hand, on maps of TiKV's and our own read path.

use std::ops::RangeInclusive;

use super::{grown, samples};
use crate::geometry::{Placed, Point, Rect, SizedGraph};
use crate::labels::title_rect;

/// Distance between two tracks, in points: about the width of an arrowhead.
pub(super) const PITCH: f64 = 6.0;
/// Room for tracks around the whole layout, in points.
const MARGIN: f64 = 3.0 * PITCH;
/// Most points of a grid, which is a layout of about 4,000 by 4,000 points.
const MAX_POINTS: usize = 450_000;
/// No edge comes nearer to a node or runs nearer to a border than this, in points.
const CLEARANCE: f64 = 4.0;

const SHARED_TRACK_COST: f32 = 150.0;
const NEXT_TRACK_COST: f32 = 0.6;
const CROSSING_COST: f32 = 22.0;
const ARROWHEAD_COST: f32 = 40.0;
const TITLE_COST: f32 = 80.0;
const ALONG_BORDER_COST: f32 = 12.0;
const NEAR_NODE_COST: f32 = 1.0;
const OUTSIDE_COST: f32 = 2.0;

/// The index of horizontal movement in the arrays of a [`GridPoint`]; vertical movement has the other.
pub(super) const HORIZONTAL: usize = 0;
pub(super) const VERTICAL: usize = 1;

#[derive(Clone, Copy, Default)]
pub(super) struct GridPoint {
    pub(super) is_blocked: bool,
    /// The innermost cluster around it.
    pub(super) cluster: Option<usize>,
    fixed_cost: [f32; 2],
    /// The number of edges that pass it in each direction, and of arrowheads on it.
    edges: [i16; 2],
    arrowheads: i16,
}

pub(super) struct ChannelGrid {
    pub(super) columns: usize,
    pub(super) rows: usize,
    pub(super) points: Vec<GridPoint>,
}

impl ChannelGrid {
    /// Returns the grid of a layout without any edge; `None` if that is too large.
    pub(super) fn new(graph: &SizedGraph, placed: &Placed) -> Option<ChannelGrid> {
        let count = |length: f64| ((length + 2.0 * MARGIN) / PITCH) as usize + 1;
        let (columns, rows) = (count(placed.size.width), count(placed.size.height));
        let total = columns.checked_mul(rows).filter(|total| *total <= MAX_POINTS)?;

        let outside = GridPoint { fixed_cost: [OUTSIDE_COST; 2], ..GridPoint::default() };
        let mut grid = ChannelGrid { columns, rows, points: vec![outside; total] };
        let whole = Rect { x: 0.0, y: 0.0, width: placed.size.width, height: placed.size.height };
        grid.update(&whole, |point| point.fixed_cost = [0.0; 2]);

        // Inner clusters come later, and overwrite the outer ones.
        for (index, rect) in placed.clusters.iter().enumerate() {
            grid.update(&grown(rect, CLEARANCE / 2.0), |point| point.cluster = Some(index));
            grid.add_cost(&title_rect(rect, graph.clusters[index].title), [TITLE_COST; 2]);

            for y in [rect.y, rect.bottom()] {
                let border = Rect { y, height: 0.0, ..*rect };
                grid.add_cost(&grown(&border, CLEARANCE), [ALONG_BORDER_COST, 0.0]);
            }
            for x in [rect.x, rect.right()] {
                let border = Rect { x, width: 0.0, ..*rect };
                grid.add_cost(&grown(&border, CLEARANCE), [0.0, ALONG_BORDER_COST]);
            }
        }

        for rect in &placed.nodes {
            grid.add_cost(&grown(rect, CLEARANCE + PITCH), [NEAR_NODE_COST; 2]);
            grid.update(&grown(rect, CLEARANCE), |point| point.is_blocked = true);
        }
        Some(grid)
    }

    /// Returns the columns or the rows between two coordinates. There are `count` in all.
    pub(super) fn lines(from: f64, to: f64, count: usize) -> RangeInclusive<usize> {
        let first = ((from + MARGIN) / PITCH).ceil() as usize;
        first..=(((to + MARGIN) / PITCH).floor() as usize).min(count - 1)
    }

    /// Returns the coordinate of a column or a row.
    pub(super) fn coordinate(line: usize) -> f64 {
        line as f64 * PITCH - MARGIN
    }

    pub(super) fn position(&self, index: usize) -> Point {
        Point {
            x: ChannelGrid::coordinate(index % self.columns),
            y: ChannelGrid::coordinate(index / self.columns),
        }
    }

    /// Returns the index of the nearest grid point.
    pub(super) fn nearest(&self, at: Point) -> usize {
        let line =
            |value: f64, count: usize| (((value + MARGIN) / PITCH).round() as usize).min(count - 1);
        line(at.y, self.rows) * self.columns + line(at.x, self.columns)
    }

    fn update(&mut self, area: &Rect, change: impl Fn(&mut GridPoint)) {
        for row in ChannelGrid::lines(area.y, area.bottom(), self.rows) {
            for column in ChannelGrid::lines(area.x, area.right(), self.columns) {
                change(&mut self.points[row * self.columns + column]);
            }
        }
    }

    fn add_cost(&mut self, area: &Rect, cost: [f32; 2]) {
        self.update(area, |point| {
            point.fixed_cost[HORIZONTAL] += cost[HORIZONTAL];
            point.fixed_cost[VERTICAL] += cost[VERTICAL];
        });
    }

    /// Keeps edges off a text.
    pub(super) fn avoid(&mut self, text: &Rect) {
        self.add_cost(&grown(text, CLEARANCE / 2.0), [TITLE_COST; 2]);
    }

    /// Adds an edge with a `change` of 1, or removes it with -1.
    pub(super) fn occupy(&mut self, path: &[Point], change: i16) {
        for segment in path.windows(2) {
            let is_flat =
                (segment[1].x - segment[0].x).abs() >= (segment[1].y - segment[0].y).abs();
            let axis = if is_flat { HORIZONTAL } else { VERTICAL };

            let mut passed: Vec<usize> =
                samples(segment, PITCH / 2.0).map(|at| self.nearest(at)).collect();
            passed.dedup();
            passed.iter().for_each(|index| self.points[*index].edges[axis] += change);
        }

        let last = &path[path.len().saturating_sub(2)..];
        let tip: Vec<Point> = samples(last, PITCH).collect();
        for at in tip.into_iter().rev().take(2) {
            let index = self.nearest(at);
            self.points[index].arrowheads += change;
        }
    }

    /// Returns the cost of passing a point along an axis, besides the distance.
    pub(super) fn cost(&self, index: usize, axis: usize) -> f32 {
        let point = &self.points[index];
        let stride = if axis == HORIZONTAL { self.columns } else { 1 };
        let beside = |index: usize| self.points.get(index).map_or(0, |point| point.edges[axis]);

        point.fixed_cost[axis]
            + SHARED_TRACK_COST * f32::from(point.edges[axis])
            + CROSSING_COST * f32::from(point.edges[1 - axis])
            + ARROWHEAD_COST * f32::from(point.arrowheads)
            + NEXT_TRACK_COST
                * f32::from(beside(index + stride) + beside(index.wrapping_sub(stride)))
    }
}

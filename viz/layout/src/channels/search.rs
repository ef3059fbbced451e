//! Finds the cheapest path of one edge on the grid.
//!
//! This is maze routing (Lee, 1961) with A*. A state is a grid point and a heading, so that bends have a
//! cost. An edge may leave and meet its nodes on any side, and always does so at a right angle.

use std::cmp::Reverse;
use std::collections::{BinaryHeap, HashMap};

use super::grid::{ChannelGrid, HORIZONTAL, PITCH, VERTICAL};
use super::{grown, samples};
use crate::geometry::{Placed, Point, Rect, SizedGraph};

/// Costs in points of length, set by hand like those of the grid.
const BEND_COST: f32 = 16.0;
const FOREIGN_CLUSTER_COST: f32 = 30.0;
const OFF_CENTER_COST: f32 = 1.05;
/// What it costs to leave, and to arrive, by each side. A map is read from left to right.
const TAIL_SIDE_COSTS: [f32; 4] = [0.0, 6.0, 40.0, 6.0];
const HEAD_SIDE_COSTS: [f32; 4] = [30.0, 14.0, 0.0, 14.0];
/// Breaks the ties between vertical tracks, so that the edges of a fan lie inside each other.
const TRACK_ORDER_COST: f32 = 0.004;
/// The estimate exceeds the distance by this factor, which finds nearly the best path much sooner.
const GREED: f32 = 1.1;
/// Least length of the first and of the last segment, in points. The last one has the arrowhead.
const TAIL_STUB: f64 = 5.0;
const HEAD_STUB: f64 = 11.0;
/// An edge keeps this far from the corners of its node, in points.
const CORNER: f64 = 5.0;

/// The headings east, south, west and north, as steps in columns and rows. A side of a node has the
/// number of the heading that leaves it.
const HEADINGS: [(isize, isize); 4] = [(1, 0), (0, 1), (-1, 0), (0, -1)];

/// A place at which an edge may attach to a node.
#[derive(Clone, Copy)]
struct Terminal {
    /// The point on the node's border, and the grid point at which the stub from there ends.
    border: Point,
    index: usize,
    side: usize,
    cost: f32,
}

pub(super) struct Router<'a> {
    graph: &'a SizedGraph,
    /// For each state: the least cost so far, and the state before it, which is itself at a start.
    costs: Vec<f32>,
    previous: Vec<usize>,
}

impl<'a> Router<'a> {
    pub(super) fn new(graph: &'a SizedGraph, grid: &ChannelGrid) -> Router<'a> {
        let states = HEADINGS.len() * grid.points.len();
        Router { graph, costs: vec![0.0; states], previous: vec![0; states] }
    }

    /// Returns the path of an edge; `None` if one of its nodes is enclosed.
    pub(super) fn route(
        &mut self,
        grid: &ChannelGrid,
        placed: &Placed,
        index: usize,
    ) -> Option<Vec<Point>> {
        let edge = &self.graph.edges[index];
        let starts = self.terminals(grid, placed, (edge.from, edge.from_port), true);
        let mut ends: HashMap<usize, Vec<Terminal>> = HashMap::new();
        for end in self.terminals(grid, placed, (edge.to, edge.to_port), false) {
            ends.entry(end.index).or_default().push(end);
        }

        let target = grown(&placed.nodes[edge.to], HEAD_STUB + PITCH);
        let (last, end) =
            self.search(grid, &starts, &ends, &target, self.preferences(placed, index))?;

        let before = |state: &usize| Some(self.previous[*state]).filter(|before| before != state);
        let mut states: Vec<usize> = std::iter::successors(Some(last), before).collect();
        states.reverse();
        let start = starts.iter().find(|start| start.index * 4 + start.side == states[0])?;

        let inner = states.iter().map(|state| grid.position(state / 4));
        Some(corners([start.border].into_iter().chain(inner).chain([end.border])))
    }

    fn preferences(&self, placed: &Placed, index: usize) -> Preferences {
        let (graph, edge) = (self.graph, &self.graph.edges[index]);
        let mut own_clusters = graph.clusters_of(edge.from);
        own_clusters.extend(graph.clusters_of(edge.to));

        // The shorter edges of a fan are routed first, and must leave the tracks near its hub to the others.
        let fan_out = graph.edges.iter().filter(|other| other.from == edge.from).count();
        let fan_in = graph.edges.iter().filter(|other| other.to == edge.to).count();
        let track_x = match fan_out >= fan_in {
            true => placed.nodes[edge.to].x,
            false => placed.nodes[edge.from].right(),
        };
        Preferences { own_clusters, track_x }
    }

    /// Returns the last state of the cheapest path, and its terminal at the head.
    fn search(
        &mut self,
        grid: &ChannelGrid,
        starts: &[Terminal],
        ends: &HashMap<usize, Vec<Terminal>>,
        target: &Rect,
        preferences: Preferences,
    ) -> Option<(usize, Terminal)> {
        self.costs.fill(f32::INFINITY);
        let estimate = |index: usize| GREED * distance(grid.position(index), target);

        // The bits of non-negative floats are ordered like their values.
        let mut open = BinaryHeap::new();
        for start in starts {
            let state = start.index * 4 + start.side;
            (self.costs[state], self.previous[state]) = (start.cost, state);
            open.push(Reverse(((start.cost + estimate(start.index)).to_bits(), state)));
        }

        let mut best: Option<(f32, usize, Terminal)> = None;
        while let Some(Reverse((bound, state))) = open.pop() {
            let (index, heading, cost) = (state / 4, state % 4, self.costs[state]);
            let (bound, remaining) = (f32::from_bits(bound), estimate(index));
            if best.is_some_and(|(least, ..)| least <= bound) {
                break;
            }
            if bound > cost + remaining {
                continue;
            }

            // An edge arrives against the heading of its side.
            let near = if remaining == 0.0 { ends.get(&index) } else { None };
            for end in near.into_iter().flatten().filter(|end| end.side != heading) {
                let bend = if (end.side + 2) % 4 == heading { 0.0 } else { BEND_COST };
                let total = cost + bend + end.cost;
                if best.is_none_or(|(least, ..)| total < least) {
                    best = Some((total, state, *end));
                }
            }

            for turn in [heading, (heading + 1) % 4, (heading + 3) % 4] {
                let Some(next) = step(grid, index, turn) else { continue };
                let bend = if turn == heading { 0.0 } else { BEND_COST };
                let (total, next_state) =
                    (cost + bend + preferences.cost(grid, next, turn), next * 4 + turn);
                if total < self.costs[next_state] {
                    (self.costs[next_state], self.previous[next_state]) = (total, state);
                    open.push(Reverse(((total + estimate(next)).to_bits(), next_state)));
                }
            }
        }
        best.map(|(_, state, end)| (state, end))
    }

    /// Returns the free places on a node or, if the edge has a port, on the two ends of that row.
    fn terminals(
        &self,
        grid: &ChannelGrid,
        placed: &Placed,
        (node, port): (usize, Option<usize>),
        is_tail: bool,
    ) -> Vec<Terminal> {
        let (rect, sized) = (&placed.nodes[node], &self.graph.nodes[node]);
        let row = port.map(|port| sized.ports[port].area.moved(rect.x, rect.y));
        let (stub, side_costs) =
            if is_tail { (TAIL_STUB, TAIL_SIDE_COSTS) } else { (HEAD_STUB, HEAD_SIDE_COSTS) };

        // An edge to a whole record attaches to its header, since a row would mean that field.
        let header = sized.anchor.map(|anchor| Rect { height: 2.0 * anchor, ..*rect });
        let beside = row.or(header).unwrap_or(*rect);

        let mut borders: Vec<(Point, usize, f64)> = Vec::new();
        for y in ChannelGrid::lines(beside.y + CORNER, beside.bottom() - CORNER, grid.rows)
            .map(ChannelGrid::coordinate)
        {
            let offset = y - beside.center().y;
            borders.extend([
                (Point { x: rect.right(), y }, 0, offset),
                (Point { x: rect.x, y }, 2, offset),
            ]);
        }

        // A node is wide, so its middle matters less at the top and the bottom.
        let columns =
            ChannelGrid::lines(rect.x + 2.0 * CORNER, rect.right() - 2.0 * CORNER, grid.columns);
        for x in columns.map(ChannelGrid::coordinate).filter(|_| row.is_none()) {
            let offset = (x - rect.center().x) / 8.0;
            borders.extend([
                (Point { x, y: rect.bottom() }, 1, offset),
                (Point { x, y: rect.y }, 3, offset),
            ]);
        }

        let terminal = |(border, side, offset): (Point, usize, f64)| {
            let (dx, dy) = HEADINGS[side];
            let length = stub + PITCH / 2.0;
            let index = grid.nearest(Point {
                x: border.x + dx as f64 * length,
                y: border.y + dy as f64 * length,
            });
            if grid.points[index].is_blocked {
                return None;
            }

            let stub = [border, grid.position(index)];
            let passing: f32 =
                samples(&stub, PITCH).map(|at| grid.cost(grid.nearest(at), axis(side))).sum();
            let cost = side_costs[side] + OFF_CENTER_COST * offset.abs() as f32 + passing;
            Some(Terminal { border, index, side, cost })
        };
        borders.into_iter().filter_map(terminal).collect()
    }
}

/// The costs that differ from edge to edge.
struct Preferences {
    own_clusters: Vec<usize>,
    /// The x near which its vertical parts should lie.
    track_x: f64,
}

impl Preferences {
    /// Returns the cost of a step to a grid point.
    fn cost(&self, grid: &ChannelGrid, index: usize, heading: usize) -> f32 {
        let mut cost = PITCH as f32 + grid.cost(index, axis(heading));
        if grid.points[index].cluster.is_some_and(|cluster| !self.own_clusters.contains(&cluster)) {
            cost += FOREIGN_CLUSTER_COST;
        }
        if axis(heading) == VERTICAL {
            cost += TRACK_ORDER_COST * (grid.position(index).x - self.track_x).abs() as f32;
        }
        cost
    }
}

fn axis(heading: usize) -> usize {
    if heading.is_multiple_of(2) { HORIZONTAL } else { VERTICAL }
}

/// Returns the next grid point in a heading, if it is free.
fn step(grid: &ChannelGrid, index: usize, heading: usize) -> Option<usize> {
    let (dx, dy) = HEADINGS[heading];
    let column = (index % grid.columns).checked_add_signed(dx).filter(|at| *at < grid.columns)?;
    let row = (index / grid.columns).checked_add_signed(dy).filter(|at| *at < grid.rows)?;
    Some(row * grid.columns + column).filter(|next| !grid.points[*next].is_blocked)
}

/// Returns the Manhattan distance from a point to a rectangle.
fn distance(at: Point, rect: &Rect) -> f32 {
    let dx = (rect.x - at.x).max(at.x - rect.right()).max(0.0);
    let dy = (rect.y - at.y).max(at.y - rect.bottom()).max(0.0);
    (dx + dy) as f32
}

/// Keeps only the ends and the bends of a path of right angles.
fn corners(points: impl Iterator<Item = Point>) -> Vec<Point> {
    let mut kept: Vec<Point> = Vec::new();
    for point in points {
        if let [.., before, last] = &mut kept[..]
            && (before.x == point.x || before.y == point.y)
        {
            *last = point;
        } else {
            kept.push(point);
        }
    }
    kept
}

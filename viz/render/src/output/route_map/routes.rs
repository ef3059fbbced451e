//! Finds the line of each edge of a route map. No line crosses a node.
//!
//! A line runs down a track if no node of that track lies between its ends. Otherwise it skips those rows in a lane
//! on the right. Lanes are assigned as in the left-edge algorithm for channel routing (Hashimoto and Stevens, 1971),
//! but shortest first, so that nested lines do not cross.

use raftlens_layout::internal::{PlacedEdge, Point, Rect};

use super::{COLUMNS_LEFT, MAIN, SIDE};
use crate::graph::flow_graph::Flowchart;
use crate::graph::route_map::{RouteMap, Track};

/// The middles of the main and of the side track, in pixels.
const MAIN_X: f64 = MAIN[0] + MAIN[1] / 2.0;
const SIDE_X: f64 = SIDE[0] + SIDE[1] / 2.0;
/// The line that joins or leaves the main one runs so far beside it, between that and the side track.
const BESIDE_MAIN_X: f64 = MAIN_X + 15.0;
/// The line to an exit runs down this far from the exit's left edge, where no node of the main track is.
const EXIT_INDENT: f64 = 40.0;
/// The space for the lanes, and the largest distance between two, in pixels.
const LANES: [f64; 2] = [SIDE[0] + SIDE[1] + 14.0, COLUMNS_LEFT - 16.0];
const LANE_DISTANCE: f64 = 13.0;
/// A line enters the side of a node this far above its middle, and leaves it as far below, in pixels.
const PORT_OFFSET: f64 = 5.0;
/// The widths of the lines of the rarest and of the most frequent edge, in pixels.
const WIDTHS: [f64; 2] = [1.5, 9.0];

/// The rows of the ends of an edge.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Ends {
    from: usize,
    to: usize,
}

impl Ends {
    /// Whether two edges can run on one vertical: they are apart, or one is a branch of the other.
    fn fits_beside(self, other: Ends) -> bool {
        self.to <= other.from
            || other.to <= self.from
            || self.from == other.from
            || self.to == other.to
    }
}

/// The edges that run on one vertical line.
#[derive(Default)]
struct Vertical(Vec<Ends>);

impl Vertical {
    /// Adds an edge, unless a reader could then not tell it from another.
    fn take(&mut self, ends: Ends) -> bool {
        let fits = self.0.iter().all(|other| ends.fits_beside(*other));
        self.0.extend(fits.then_some(ends));
        fits
    }
}

/// The way of one edge.
#[derive(Clone, Copy)]
enum OutputRoute {
    /// Down its own track.
    Straight,
    /// Between the tracks, down the side track or down beside the main line.
    BySide,
    ByMain,
    ToExit,
    Lane(usize),
}

/// The lines at the right side of a node: those of the side track, and those of any kind.
#[derive(Clone, Copy, Default)]
struct RightSide {
    branch_leaves: bool,
    any_leaves: bool,
    branch_enters: bool,
    any_enters: bool,
}

/// Returns the width of each edge, in pixels, which grows with its count.
pub(super) fn widths(graph: &Flowchart) -> Vec<f64> {
    let most = graph.edges().map(|(.., edge)| edge.count).max().unwrap_or(0).max(1) as f64;
    let width = |count: u64| WIDTHS[0] + (WIDTHS[1] - WIDTHS[0]) * count as f64 / most;
    graph.edges().map(|(.., edge)| width(edge.count)).collect()
}

/// Returns the line of each edge. `node_height` is that of the first line of a node.
pub(super) fn find(
    graph: &Flowchart,
    map: &RouteMap,
    nodes: &[Rect],
    node_height: f64,
) -> Vec<PlacedEdge> {
    let all = Vec::from_iter(
        graph.edges().map(|(_, from, to, _)| Ends { from: from.index(), to: to.index() }),
    );
    let mut order = Vec::from_iter(0..all.len());
    order.sort_by_key(|at| all[*at].to - all[*at].from);

    let (mut side, mut beside_main) = (Vertical::default(), Vertical::default());
    let mut lanes: Vec<Vertical> = Vec::new();
    let mut routes = vec![OutputRoute::Straight; all.len()];
    for at in order {
        let ends = all[at];
        let is_free = |track| map.rows[ends.from + 1..ends.to].iter().all(|row| row.track != track);

        routes[at] = match (map.rows[ends.from].track, map.rows[ends.to].track) {
            (_, Track::Exit) => OutputRoute::ToExit,
            (Track::Main, Track::Main) if is_free(Track::Main) => OutputRoute::Straight,
            (Track::Side, Track::Side) if is_free(Track::Side) && side.take(ends) => {
                OutputRoute::Straight
            }
            (from, to) if from != to && is_free(Track::Side) && side.take(ends) => {
                OutputRoute::BySide
            }
            (from, to) if from != to && is_free(Track::Main) && beside_main.take(ends) => {
                OutputRoute::ByMain
            }
            _ => OutputRoute::Lane(take_lane(&mut lanes, ends)),
        };
    }

    let distance = LANE_DISTANCE.min((LANES[1] - LANES[0]) / (lanes.len().max(2) - 1) as f64);
    let track = |row: usize| map.rows[row].track;
    let mut sides = vec![RightSide::default(); nodes.len()];
    for (ends, route) in all.iter().zip(&routes) {
        let is_branch =
            |row: usize| matches!(route, OutputRoute::BySide) && track(row) == Track::Main;
        let is_lane = matches!(route, OutputRoute::Lane(_));
        sides[ends.from].branch_leaves |= is_branch(ends.from);
        sides[ends.from].any_leaves |= is_branch(ends.from) || is_lane;
        sides[ends.to].branch_enters |= is_branch(ends.to);
        sides[ends.to].any_enters |= is_branch(ends.to) || is_lane;
    }

    let mut lines = Vec::new();
    for (ends, route) in all.iter().zip(&routes) {
        // A lane takes the other port of a node if a branch has its own, and no line needs that one.
        let is_lane = matches!(route, OutputRoute::Lane(_));
        let starts_above =
            is_lane && sides[ends.from].branch_leaves && !sides[ends.from].any_enters;
        let ends_below = is_lane && sides[ends.to].branch_enters && !sides[ends.to].any_leaves;

        let [from, to] = [nodes[ends.from], nodes[ends.to]];
        let port = |rect: Rect, is_low: bool| {
            rect.y + node_height / 2.0 + if is_low { PORT_OFFSET } else { -PORT_OFFSET }
        };
        let ports = [port(from, !starts_above), port(to, ends_below)];
        let points = points(*route, [from, to], track(ends.from) == Track::Main, (ports, distance));
        lines.push(PlacedEdge { points, label: None });
    }
    lines
}

/// Returns the innermost lane that has room for an edge.
fn take_lane(lanes: &mut Vec<Vertical>, ends: Ends) -> usize {
    if let Some(lane) = lanes.iter_mut().position(|lane| lane.take(ends)) {
        return lane;
    }
    lanes.push(Vertical(vec![ends]));
    lanes.len() - 1
}

/// Returns the corners of a line, given the heights at which it leaves and enters the side of a node.
fn points(
    route: OutputRoute,
    [from, to]: [Rect; 2],
    is_from_main: bool,
    ([leaves_y, enters_y], lane_distance): ([f64; 2], f64),
) -> Vec<Point> {
    let corners = match (route, is_from_main) {
        (OutputRoute::Straight, _) => {
            vec![[from.center().x, from.bottom()], [from.center().x, to.y]]
        }
        (OutputRoute::BySide, true) => {
            vec![[from.right(), leaves_y], [SIDE_X, leaves_y], [SIDE_X, to.y]]
        }
        (OutputRoute::BySide, false) => {
            vec![[SIDE_X, from.bottom()], [SIDE_X, enters_y], [to.right(), enters_y]]
        }
        (OutputRoute::ByMain, true) => {
            vec![[BESIDE_MAIN_X, from.bottom()], [BESIDE_MAIN_X, enters_y], [to.x, enters_y]]
        }
        (OutputRoute::ByMain, false) => {
            vec![[from.x, leaves_y], [BESIDE_MAIN_X, leaves_y], [BESIDE_MAIN_X, to.y]]
        }
        (OutputRoute::ToExit, _) => {
            let x = to.x + EXIT_INDENT;
            vec![[from.x, leaves_y], [x, leaves_y], [x, to.y]]
        }
        (OutputRoute::Lane(lane), _) => {
            let x = LANES[0] + lane_distance * lane as f64;
            vec![[from.right(), leaves_y], [x, leaves_y], [x, enters_y], [to.right(), enters_y]]
        }
    };
    corners.into_iter().map(|[x, y]| Point { x, y }).collect()
}

//! Normalizes the rank direction: `along` is the axis from rank to rank, and `across` is the axis
//! within a rank.
//!
//! Step 1 of the layered layout. Later steps are independent of `rankdir`; [`Frame::restore`]
//! transforms their result back.

use crate::geometry::{
    Direction, Outline, Placed, PlacedEdge, Point, Rect, Side, Size, SizedGraph,
};

/// Padding between a cluster's border and its contents, in points.
const CLUSTER_PAD: f64 = 9.0;
/// Gap below a cluster's title, in points.
const TITLE_PAD: f64 = 4.0;

/// Gap between a title and an edge beside it, in points.
const TITLE_EDGE_GAP: f64 = 10.0;

/// A side of a node, relative to the rank direction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Face {
    /// Towards earlier ranks: where calls come in.
    Front,
    /// Towards later ranks: where calls go out.
    Back,
    /// Towards earlier neighbours.
    Before,
    /// Towards later neighbours.
    After,
}

/// A port in the normalized frame, relative to the node's origin corner.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct Port {
    pub(crate) along: (f64, f64),
    pub(crate) across: (f64, f64),
    pub(crate) side: Option<Face>,
}

/// A node in the normalized frame.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct FrameNode {
    pub(crate) along: f64,
    pub(crate) across: f64,
    pub(crate) cluster: Option<usize>,
    pub(crate) ports: Vec<Port>,
    /// Attachment offset for edges without a port, from the lower `across` bound.
    pub(crate) anchor: Option<f64>,
    pub(crate) outline: Outline,
}

/// A cluster's padding and minimum size.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct ClusterPadding {
    pub(crate) front: f64,
    pub(crate) back: f64,
    pub(crate) before: f64,
    pub(crate) after: f64,
    pub(crate) min_along: f64,
    pub(crate) min_across: f64,
    /// Size of the title (along, across), which precedes the contents on the `across` axis; zero
    /// for none.
    pub(crate) title: (f64, f64),
    /// Whether the title is at the end of the `along` axis rather than the start.
    pub(crate) title_at_back: bool,
    /// The `across` offset at which entering edges clear the title; zero if they enter on another
    /// side.
    pub(crate) entry: f64,
}

impl ClusterPadding {
    /// Returns the title's rectangle in a cluster with these bounds.
    pub(crate) fn title_in(&self, along: (f64, f64), across: (f64, f64)) -> Option<Rect> {
        let (width, height) = self.title;
        if width <= 0.0 || height <= 0.0 {
            return None;
        }
        let width = width.min(along.1 - along.0);
        let x = if self.title_at_back { along.1 - width } else { along.0 };
        Some(Rect { x, y: across.0, width, height: height.min(across.1 - across.0) })
    }
}

/// The normalized coordinate frame of one layout.
#[derive(Clone, Debug)]
pub(crate) struct Frame {
    direction: Direction,
    pub(crate) nodes: Vec<FrameNode>,
    pub(crate) padding: Vec<ClusterPadding>,
    /// Label sizes: along, across.
    pub(crate) labels: Vec<Option<(f64, f64)>>,
    /// The `across` coordinates of node centres in a previous layout.
    pub(crate) previous: Vec<Option<f64>>,
}

impl Frame {
    /// Converts the sizes of `graph` to the normalized frame.
    pub(crate) fn new(graph: &SizedGraph) -> Frame {
        let direction = graph.hints.direction;
        let to_frame = |size: Size| to_frame_axes(direction, size.width, size.height);
        let nodes = graph.nodes.iter().map(|sized| {
            let (along, across) = to_frame(sized.size);
            let ports = sized.ports.iter().map(|port| {
                let Rect { x, y, width, height } = port.area;
                let (from, size) =
                    (to_frame_axes(direction, x, y), to_frame_axes(direction, width, height));
                let far = if is_mirrored(direction) { along - from.0 - size.0 } else { from.0 };
                // Clamp ports, so that edges always attach to the node itself.
                let clamp = |from: f64, size: f64, max: f64| {
                    (from.clamp(0.0, max), (from + size).clamp(0.0, max))
                };
                Port {
                    along: clamp(far, size.0, along),
                    across: clamp(from.1, size.1, across),
                    side: port.side.map(|side| face_of(direction, side)),
                }
            });
            FrameNode {
                along,
                across,
                cluster: sized.cluster,
                ports: ports.collect(),
                anchor: sized
                    .anchor
                    .filter(|_| !is_vertical(direction))
                    .map(|anchor| anchor.min(across)),
                outline: sized.outline,
            }
        });
        let previous = graph.hints.previous.iter();
        Frame {
            direction,
            nodes: nodes.collect(),
            padding: graph
                .clusters
                .iter()
                .map(|cluster| cluster_padding(direction, cluster.title))
                .collect(),
            labels: graph.edges.iter().map(|edge| edge.label.map(to_frame)).collect(),
            previous: previous
                .map(|at| at.map(|at| if is_vertical(direction) { at.x } else { at.y }))
                .collect(),
        }
    }

    /// Converts an aspect ratio from width / height to along / across.
    pub(crate) fn aspect(&self, requested: Option<f64>) -> Option<f64> {
        let requested = requested.filter(|requested| requested.is_finite() && *requested > 0.0)?;
        Some(if is_vertical(self.direction) { 1.0 / requested } else { requested }.clamp(1e-3, 1e3))
    }

    /// Transforms a layout back in place, and translates it to the origin.
    pub(crate) fn restore(&self, placed: &mut Placed) {
        let point = |at: Point| {
            let along = if is_mirrored(self.direction) { -at.x } else { at.x };
            if is_vertical(self.direction) {
                Point { x: at.y, y: along }
            } else {
                Point { x: along, y: at.y }
            }
        };
        let rect = |rect: &Rect| {
            let near = point(Point { x: rect.x, y: rect.y });
            let far = point(Point { x: rect.right(), y: rect.bottom() });
            Rect {
                x: near.x.min(far.x),
                y: near.y.min(far.y),
                width: (near.x - far.x).abs(),
                height: (near.y - far.y).abs(),
            }
        };
        for position in placed.nodes.iter_mut().chain(&mut placed.clusters) {
            *position = rect(position);
        }
        for PlacedEdge { points, label } in &mut placed.edges {
            points.iter_mut().for_each(|at| *at = point(*at));
            *label = label.as_ref().map(rect);
        }
        placed.normalize();
    }
}

/// Whether the rank direction is vertical.
fn is_vertical(direction: Direction) -> bool {
    matches!(direction, Direction::TopDown | Direction::BottomUp)
}

/// Whether ranks run against the coordinate axis.
fn is_mirrored(direction: Direction) -> bool {
    matches!(direction, Direction::RightLeft | Direction::BottomUp)
}

fn to_frame_axes(direction: Direction, x: f64, y: f64) -> (f64, f64) {
    if is_vertical(direction) { (y, x) } else { (x, y) }
}

fn face_of(direction: Direction, side: Side) -> Face {
    let (is_along, is_far) = match (is_vertical(direction), side) {
        (false, Side::West) | (true, Side::North) => (true, false),
        (false, Side::East) | (true, Side::South) => (true, true),
        (false, Side::North) | (true, Side::West) => (false, false),
        (false, Side::South) | (true, Side::East) => (false, true),
    };
    match (is_along, is_far != (is_along && is_mirrored(direction))) {
        (true, false) => Face::Front,
        (true, true) => Face::Back,
        (false, false) => Face::Before,
        (false, true) => Face::After,
    }
}

/// Computes padding with the title at the top left, for any rank direction.
fn cluster_padding(direction: Direction, title: Size) -> ClusterPadding {
    let top = if title.height > 0.0 { title.height + TITLE_PAD } else { CLUSTER_PAD };
    let (min_width, min_height) = (title.width + 2.0 * CLUSTER_PAD, top + CLUSTER_PAD);
    let mut padding = ClusterPadding {
        front: CLUSTER_PAD,
        back: CLUSTER_PAD,
        before: CLUSTER_PAD,
        after: CLUSTER_PAD,
        min_along: if is_vertical(direction) { min_height } else { min_width },
        min_across: if is_vertical(direction) { min_width } else { min_height },
        title: (0.0, 0.0),
        title_at_back: is_mirrored(direction),
        entry: 0.0,
    };
    if title.width > 0.0 && title.height > 0.0 {
        padding.title =
            to_frame_axes(direction, title.width + CLUSTER_PAD, title.height + TITLE_PAD / 2.0);
        if direction == Direction::TopDown {
            padding.entry = title.width + CLUSTER_PAD + TITLE_EDGE_GAP;
        }
    }
    match direction {
        Direction::LeftRight | Direction::RightLeft => padding.before = top,
        Direction::TopDown => padding.front = top,
        Direction::BottomUp => padding.back = top,
    }
    padding
}

//! Geometry types: the input and output of every layout engine.
//!
//! The unit is the SVG point; x grows rightwards and y downwards. [`SizedGraph`] holds only sizes,
//! without text or measurements. [`Placed`] has the same nodes, clusters and edges in the same
//! order.

/// A position, in points.
#[derive(Clone, Copy, Debug, PartialEq, Default)]
pub struct Point {
    /// Distance from the left.
    pub x: f64,
    /// Distance from the top.
    pub y: f64,
}

/// Width and height.
#[derive(Clone, Copy, Debug, PartialEq, Default)]
pub struct Size {
    /// Horizontal extent.
    pub width: f64,
    /// Vertical extent.
    pub height: f64,
}

impl Size {
    /// Returns the largest scale, at most 1, at which this fits into `viewport`.
    pub fn scale_to_fit(self, viewport: Size) -> f64 {
        let (x_scale, y_scale) =
            (viewport.width / self.width.max(1.0), viewport.height / self.height.max(1.0));
        x_scale.min(y_scale).min(1.0)
    }
}

/// A rectangle by its top left corner and size.
#[derive(Clone, Copy, Debug, PartialEq, Default)]
pub struct Rect {
    /// Left edge.
    pub x: f64,
    /// Top edge.
    pub y: f64,
    /// Horizontal extent.
    pub width: f64,
    /// Vertical extent.
    pub height: f64,
}

impl Rect {
    /// Right edge.
    pub fn right(&self) -> f64 {
        self.x + self.width
    }

    /// Bottom edge.
    pub fn bottom(&self) -> f64 {
        self.y + self.height
    }

    /// The centre.
    pub fn center(&self) -> Point {
        Point { x: self.x + self.width / 2.0, y: self.y + self.height / 2.0 }
    }

    /// Whether the rectangles overlap by more than `tolerance` points.
    pub fn overlaps(&self, other: &Rect, tolerance: f64) -> bool {
        self.x + tolerance < other.right()
            && other.x + tolerance < self.right()
            && self.y + tolerance < other.bottom()
            && other.y + tolerance < self.bottom()
    }

    /// Whether `inner` lies inside, within a tolerance of `tolerance` points.
    pub fn contains(&self, inner: &Rect, tolerance: f64) -> bool {
        inner.x >= self.x - tolerance
            && inner.y >= self.y - tolerance
            && inner.right() <= self.right() + tolerance
            && inner.bottom() <= self.bottom() + tolerance
    }

    /// The rectangle translated by `dx` and `dy`.
    pub fn moved(&self, dx: f64, dy: f64) -> Rect {
        Rect { x: self.x + dx, y: self.y + dy, ..*self }
    }
}

/// The rank direction (DOT `rankdir`).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Default)]
pub enum Direction {
    /// Callers at the left (`rankdir=LR`).
    #[default]
    LeftRight,
    /// Callers at the top (`rankdir=TB`).
    TopDown,
    /// Callers at the right (`rankdir=RL`).
    RightLeft,
    /// Callers at the bottom (`rankdir=BT`).
    BottomUp,
}

impl Direction {
    /// Returns the DOT and Mermaid keyword.
    pub fn rankdir(self) -> &'static str {
        match self {
            Direction::LeftRight => "LR",
            Direction::RightLeft => "RL",
            Direction::TopDown => "TB",
            Direction::BottomUp => "BT",
        }
    }
}

/// The edge routing style (DOT `splines`).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Default)]
pub enum Splines {
    /// Shortest paths around obstacles, with rounded corners.
    #[default]
    Curved,
    /// The same paths with sharp corners.
    Polyline,
    /// Axis-aligned segments only.
    Orthogonal,
    /// Straight lines, ignoring obstacles.
    Straight,
}

/// A side of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Side {
    /// The left side.
    West,
    /// The right side.
    East,
    /// The upper side.
    North,
    /// The lower side.
    South,
}

/// A port: a part of a node that edges can attach to, e.g. a record field.
#[derive(Clone, Copy, Debug, PartialEq, Default)]
pub struct SizedPort {
    /// The port's area, relative to the node's top-left corner.
    pub area: Rect,
    /// The required attachment side (a compass point); `None` lets the engine choose.
    pub side: Option<Side>,
}

/// The outline of a node, on which edges end.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Default)]
pub enum Outline {
    /// The whole rectangle.
    #[default]
    Rect,
    /// The inscribed ellipse.
    Ellipse,
    /// The inscribed diamond.
    Diamond,
}

/// A node to lay out.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct SizedNode {
    /// Its size, which no engine may change.
    pub size: Size,
    /// Index of the innermost cluster around it.
    pub cluster: Option<usize>,
    /// Rows that edges can attach to.
    pub ports: Vec<SizedPort>,
    /// Attachment offset from the top for edges without a port; `None` lets the engine choose. Set
    /// on records, so that such edges do not end at an unrelated field.
    pub anchor: Option<f64>,
    /// Its outline.
    pub outline: Outline,
}

/// A cluster to lay out.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct SizedCluster {
    /// Index of the parent cluster; always smaller than its own.
    pub parent: Option<usize>,
    /// Space reserved for its title, at the top left.
    pub title: Size,
}

/// An edge to route.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct SizedEdge {
    /// Index of the tail node.
    pub from: usize,
    /// Index of the head node.
    pub to: usize,
    /// Index into the tail's ports.
    pub from_port: Option<usize>,
    /// Index into the head's ports.
    pub to_port: Option<usize>,
    /// Size of its label.
    pub label: Option<Size>,
    /// Authored routing hints.
    pub hints: EdgeHints,
}

/// Authored routing hints of an edge, with Graphviz semantics.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct EdgeHints {
    /// Priority of keeping the edge short and straight; the default is 1, and 0 means none.
    pub weight: f64,
    /// Minimum number of ranks from tail to head.
    pub min_len: u32,
    /// Whether the edge constrains rank assignment.
    pub constraint: bool,
    /// The cluster whose border it starts at (`ltail`), which must hold its tail.
    pub from_cluster: Option<usize>,
    /// The cluster whose border it ends at (`lhead`), which must hold its head.
    pub to_cluster: Option<usize>,
}

impl Default for EdgeHints {
    fn default() -> Self {
        EdgeHints {
            weight: 1.0,
            min_len: 1,
            constraint: true,
            from_cluster: None,
            to_cluster: None,
        }
    }
}

/// The kind of an authored rank constraint.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum RankKind {
    /// All in the same rank (`rank=same`).
    Same,
    /// All in the first rank (`rank=min`, `rank=source`).
    First,
    /// All in the last rank (`rank=max`, `rank=sink`).
    Last,
}

/// Authored graph-level layout hints, with Graphviz semantics.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct Hints {
    /// Rank direction.
    pub direction: Direction,
    /// Edge routing style.
    pub splines: Splines,
    /// Separation within a rank, in points (`nodesep`); `None` for the engine's default.
    pub box_gap: Option<f64>,
    /// Separation between ranks, in points (`ranksep`); `None` for the engine's default.
    pub rank_gap: Option<f64>,
    /// Rank constraints, with node indices.
    pub ranks: Vec<(RankKind, Vec<usize>)>,
    /// Whether the nodes are successive events, each of which has a rank of its own.
    pub is_sequence: bool,
    /// Requested aspect ratio (width / height).
    pub aspect: Option<f64>,
    /// Node centres in a previous layout, in node order, for the nodes that it had. Keeps the
    /// layout stable. May be shorter than the node list.
    pub previous: Vec<Option<Point>>,
}

/// The input of a layout engine.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct SizedGraph {
    /// Nodes in insertion order, which breaks ties.
    pub nodes: Vec<SizedNode>,
    /// Clusters, parents before children.
    pub clusters: Vec<SizedCluster>,
    /// Edges.
    pub edges: Vec<SizedEdge>,
    /// Graph-level layout hints.
    pub hints: Hints,
}

/// The route of an edge.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct PlacedEdge {
    /// A polyline of at least two points, from the tail's border to the head's.
    pub points: Vec<Point>,
    /// Bounding box of its label.
    pub label: Option<Rect>,
}

/// The output of a layout engine.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct Placed {
    /// Size of the drawing; everything lies between the origin and this.
    pub size: Size,
    /// Same order as in the input.
    pub nodes: Vec<Rect>,
    /// Same order as in the input.
    pub clusters: Vec<Rect>,
    /// Same order as in the input.
    pub edges: Vec<PlacedEdge>,
}

impl SizedGraph {
    /// Returns the clusters that enclose a node, innermost first.
    pub fn clusters_of(&self, index: usize) -> Vec<usize> {
        let mut ancestors = Vec::new();
        let mut next = self.nodes[index].cluster;
        while let Some(cluster) = next {
            ancestors.push(cluster);
            next = self.clusters[cluster].parent;
        }
        ancestors
    }
}

impl Placed {
    /// Translates the layout to the origin and sets its size.
    pub fn normalize(&mut self) {
        let (mut left, mut top) = (f64::INFINITY, f64::INFINITY);
        let (mut right, mut bottom) = (f64::NEG_INFINITY, f64::NEG_INFINITY);
        let labels = self.edges.iter().filter_map(|edge| edge.label.as_ref());
        for rect in self.nodes.iter().chain(&self.clusters).chain(labels) {
            (left, top) = (left.min(rect.x), top.min(rect.y));
            (right, bottom) = (right.max(rect.right()), bottom.max(rect.bottom()));
        }
        for point in self.edges.iter().flat_map(|edge| &edge.points) {
            (left, top) = (left.min(point.x), top.min(point.y));
            (right, bottom) = (right.max(point.x), bottom.max(point.y));
        }
        if left > right {
            return;
        }
        for rect in self.nodes.iter_mut().chain(&mut self.clusters) {
            *rect = rect.moved(-left, -top);
        }
        for edge in &mut self.edges {
            edge.label = edge.label.map(|rect| rect.moved(-left, -top));
            for point in &mut edge.points {
                *point = Point { x: point.x - left, y: point.y - top };
            }
        }
        self.size = Size { width: right - left, height: bottom - top };
    }
}

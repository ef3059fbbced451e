//! Authored chart attributes beyond topology: shapes, cells, colours, rank constraints and titles.
//!
//! Values are validated on input, so writers can use them directly. The raw attributes are kept as
//! well, so that a chart round-trips without loss.

use std::collections::HashMap;

use raftlens_layout::internal::{Direction, EdgeHints, RankKind, Side, Splines};

use crate::graph::flow_graph::NodeId;

/// A DOT attribute. Its value is unquoted, with backslash escapes preserved.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct DotAttribute {
    /// Its name.
    pub name: String,
    /// Its value.
    pub value: String,
    /// Whether the value is an HTML string, in angle brackets.
    pub is_html: bool,
}

/// A colour with its opacity.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Rgba {
    /// Red, green and blue.
    pub rgb: [u8; 3],
    /// 255 is opaque.
    pub alpha: u8,
}

/// Authored colours and line styles. `None` or `false` falls back to the palette.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub struct AuthoredStyle {
    /// Fill colour (`fillcolor`, or a cluster's `bgcolor`); set only if filled.
    pub fill: Option<Rgba>,
    /// Stroke colour (`color`).
    pub line: Option<Rgba>,
    /// Text colour (`fontcolor`).
    pub ink: Option<Rgba>,
    /// Dashed lines.
    pub is_dashed: bool,
    /// Dotted lines.
    pub is_dotted: bool,
    /// Thick lines.
    pub is_bold: bool,
    /// Round corners.
    pub is_rounded: bool,
    /// Occupies space but is not drawn.
    pub is_invisible: bool,
    /// Stroke width in tenths of a point.
    pub pen_tenths: Option<u16>,
}

/// The shape of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Default)]
pub enum Shape {
    /// An ellipse or circle, the Graphviz default.
    #[default]
    Ellipse,
    /// A rectangle.
    Box,
    /// A diamond.
    Diamond,
    /// A rectangle of cells.
    Record,
    /// The same with round corners.
    RoundRecord,
    /// No outline, only the text.
    Plain,
    /// A sheet with a folded corner.
    Note,
    /// A cylinder.
    Cylinder,
    /// A hexagon.
    Hexagon,
    /// A parallelogram.
    Parallelogram,
    /// A dot without text.
    Point,
    /// A line below the text.
    Underline,
}

/// The shape of an arrowhead.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Default)]
pub enum HeadShape {
    /// A triangle.
    #[default]
    Normal,
    /// A triangle that points back.
    Inverse,
    /// A triangle with a notch.
    Vee,
    /// A crow's foot.
    Crow,
    /// A diamond.
    Diamond,
    /// A dot.
    Dot,
    /// A square.
    Box,
    /// A bar.
    Tee,
}

/// An arrowhead: shape and fill.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Default)]
pub struct ArrowHead {
    /// Its shape.
    pub shape: HeadShape,
    /// Only its outline is drawn.
    pub is_open: bool,
}

/// Horizontal alignment of a text line.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Default)]
pub enum Align {
    /// Centred.
    #[default]
    Center,
    /// Left-aligned.
    Left,
    /// Right-aligned.
    Right,
}

/// A line of a label.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct TextLine {
    /// Its text.
    pub text: String,
    /// Its alignment.
    pub align: Align,
}

/// The content of a node or of a part of one: text lines or nested cells.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct Cell {
    /// Port name that edges can attach to.
    pub port: Option<String>,
    /// Text lines; empty if there are nested cells.
    pub lines: Vec<TextLine>,
    /// Nested cells.
    pub grid: Vec<GridCell>,
    /// Background colour.
    pub fill: Option<Rgba>,
    /// Whether the cell has a border.
    pub has_border: bool,
}

/// A cell in a grid, which may span several columns and rows.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct GridCell {
    /// First column and row, from 0.
    pub at: (usize, usize),
    /// Column span and row span, at least 1.
    pub span: (usize, usize),
    /// The cell.
    pub cell: Cell,
}

/// Authored attributes of a node.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct AuthoredNode {
    /// All attributes of the file, defaults included.
    pub attributes: Vec<DotAttribute>,
    /// Its shape.
    pub shape: Shape,
    /// Its colours.
    pub look: AuthoredStyle,
    /// Minimum width and height in points (`width`, `height`).
    pub least: (u32, u32),
    /// Number of outlines (`peripheries`).
    pub outlines: u8,
    /// Font size in tenths of a point (`fontsize`), if specified.
    pub font_tenths: Option<u16>,
    /// Its content.
    pub cell: Cell,
    /// Tooltip that replaces the generated one.
    pub tooltip: Option<String>,
}

/// Authored attributes of an edge.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct AuthoredEdge {
    /// How many of its first and last label lines are its tail and head labels.
    pub end_label_lines: [usize; 2],
    /// All attributes of the file, defaults included.
    pub attributes: Vec<DotAttribute>,
    /// Its colours.
    pub look: AuthoredStyle,
    /// Attachment side at the tail (a compass point).
    pub from_side: Option<Side>,
    /// Attachment side at the head.
    pub to_side: Option<Side>,
    /// Port and compass point of the tail, as written in the file.
    pub from_port: Option<String>,
    /// Port and compass point of the head, as written in the file.
    pub to_port: Option<String>,
    /// Whether the tail end has an arrowhead.
    pub has_tail_head: bool,
    /// Whether the head end has no arrowhead.
    pub is_headless: bool,
    /// The arrowhead at the tail end, if drawn.
    pub tail: ArrowHead,
    /// The arrowhead at the head end, if drawn.
    pub head: ArrowHead,
    /// Link target (`edgeURL`, `URL`).
    pub url: Option<String>,
    /// Routing hints. Their clusters are given by the two fields below.
    pub hints: EdgeHints,
    /// Path of the cluster whose border it starts at.
    pub from_cluster: Option<Vec<String>>,
    /// Path of the cluster whose border it ends at.
    pub to_cluster: Option<Vec<String>>,
}

/// Authored attributes of a cluster.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct AuthoredCluster {
    /// Its own attributes and those inherited from enclosing graphs.
    pub attributes: Vec<DotAttribute>,
    /// Its title.
    pub title: Vec<TextLine>,
    /// Its colours.
    pub look: AuthoredStyle,
}

/// A rank constraint: nodes that share a rank.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AuthoredRank {
    /// The constraint kind.
    pub kind: RankKind,
    /// The keyword in the file: `same`, `min`, `max`, `source` or `sink`.
    pub word: String,
    /// Path of the cluster that declares it.
    pub owner: Vec<String>,
    /// The constrained nodes.
    pub nodes: Vec<NodeId>,
}

/// Authored graph-level attributes.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct AuthoredGraph {
    /// Name of the graph in the file.
    pub name: String,
    /// All attributes of the file.
    pub attributes: Vec<DotAttribute>,
    /// A `graph` rather than a `digraph`: edges have no arrowheads.
    pub is_undirected: bool,
    /// At most one edge between two nodes.
    pub is_strict: bool,
    /// Rank direction; Graphviz defaults to top to bottom.
    pub direction: Direction,
    /// Edge routing style.
    pub splines: Splines,
    /// Separation between neighbours in a rank, in points.
    pub box_gap: Option<f64>,
    /// Separation between ranks, in points.
    pub rank_gap: Option<f64>,
    /// Rank constraints, in file order.
    pub ranks: Vec<AuthoredRank>,
    /// Clusters, by their paths.
    pub clusters: HashMap<Vec<String>, AuthoredCluster>,
}

impl AuthoredGraph {
    /// Sets the rank direction, including in the raw attributes.
    pub(crate) fn set_direction(&mut self, direction: Direction) {
        self.direction = direction;
        let value = direction.rankdir().to_owned();
        match self.attributes.iter_mut().find(|attribute| attribute.name == "rankdir") {
            Some(known) => known.value = value,
            None => self.attributes.push(DotAttribute {
                name: "rankdir".to_owned(),
                value,
                is_html: false,
            }),
        }
    }
}

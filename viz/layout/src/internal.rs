//! What the other crates of raftlens use of this one. It may change in any release.

pub use crate::channels::{separate_edges, widen_gaps};
pub use crate::columns::{
    ColumnGrid, FRAME_PADDING, LABEL_INDENT, limit_columns, place_columns, size_in_columns,
    track_room,
};
pub use crate::embedded::Embedded;
pub use crate::engine::{Layout, LayoutError, validate};
pub use crate::fit::place_to_fit;
pub use crate::geometry::{
    Direction, EdgeHints, Hints, Outline, Placed, PlacedEdge, Point, RankKind, Rect, Side, Size,
    SizedCluster, SizedEdge, SizedGraph, SizedNode, SizedPort, Splines,
};
pub use crate::indented::Indented;
pub use crate::json::layout_json;
pub use crate::labels::place_labels;
pub use crate::quality::{Quality, quality};
pub use crate::reading_order::{Child, ReadingOrder, reading_order};
pub use crate::rounding::{Corner, corners};
pub use crate::verify::layout_violations;

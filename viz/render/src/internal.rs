//! What the other crates of raftlens use of this one. It may change in any release.

pub use crate::dot::write;
pub use crate::graph::annotations::{COLUMN_MARGIN, ChartLayout, DrawnCalls, Mark, NamedCall};
pub use crate::graph::authored::{
    Align, ArrowHead, AuthoredCluster, AuthoredEdge, AuthoredGraph, AuthoredNode, AuthoredRank,
    AuthoredStyle, Cell, DotAttribute, GridCell, HeadShape, Rgba, Shape, TextLine,
};
pub use crate::graph::cluster::{Cluster, FramedLabel, Frames};
pub use crate::graph::collapsed_group::{CollapsedGroup, GroupMember};
pub use crate::graph::distribution::{Distribution, PlotKind, Sample, Series};
pub use crate::graph::emphasis::ReportSummary;
pub use crate::graph::flow_graph::{
    ChartKind, EdgeId, EdgeKind, FlowEdge, FlowNode, Flowchart, NodeId, NodeKind, Omitted, Tone,
};
pub use crate::graph::heat::{Heat, HeatMap};
pub use crate::graph::labels::MIN_PRINTED_SHARE;
pub use crate::graph::latency::Latency;
pub use crate::graph::provenance::{Presence, Provenance};
pub use crate::graph::route_map::{MapCell, MapColumn, MapRow, RouteMap, Track};
pub use crate::graph::spelling::{
    has_same_words, is_joined_path, is_same_route, is_same_service, is_same_statement, key,
    letters, route_key,
};
pub use crate::graph::stated_edge::StatedEdge;
pub use crate::graph::style::{
    BACKGROUND, CLUSTER_SIZE, Color, FONT_STACK, MEASUREMENT_SIZE, SECONDARY_TEXT, TEXT,
    TREE_TEXT_SIZE, max_map_width,
};
pub use crate::graph::text::{Line, printable, wrap, wrap_at_spaces, wrap_between_names};
pub use crate::graph::timings::ContextNode;
pub use crate::graph::words::{
    CallWords, DrawnWords, Queue, QueueEnd, State, StepWords, Term, TermKind,
};
pub use crate::output::draw::{
    DrawError, DrawOptions, Engine, Format, Geometry, draw, draw_with_geometry, sized,
};
pub use crate::output::graphviz::Graphviz;
pub use crate::output::interactive::interactive;
pub use crate::output::legible::{
    DEFAULT_MAX_NODES, chart_size, fits_page, fitted_font_size, is_legible,
};
pub use crate::output::measure::measure;
#[cfg(feature = "pdf")]
#[cfg(feature = "png")]
pub use crate::output::picture::pdf;
#[cfg(feature = "png")]
pub use crate::output::picture::{Picture, PictureError, PictureFonts, PictureOptions, png};
pub use crate::output::previous::Previous;
pub use crate::output::shapes::Anchor;
pub use crate::output::svg::markup::{Markup, number};

pub mod describe {
    pub use crate::graph::describe::{CONDITION_WIDTH, NOTE_WIDTH, truncate};
}

pub mod escape {
    pub use crate::dot::escape::{id, quoted, raw, record_field};
}

pub mod units {
    pub use crate::graph::units::{count, duration, pluralize};
}

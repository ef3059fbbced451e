//! What `raftlens-viz` needs beyond the public API. It may change in any release.

pub use crate::call_tree::names::ExpandError;
pub use crate::call_tree::select::DEFAULT_MAX_NODES;
pub use crate::collapse::CollapseOptions;
pub use crate::compare::change_between;
pub use crate::dot::DotErrorKind;
pub use crate::graph::annotations::Mark;
pub use crate::graph::authored::{
    Align, ArrowHead, AuthoredCluster, AuthoredEdge, AuthoredGraph, AuthoredNode, AuthoredRank,
    AuthoredStyle, Cell, DotAttribute, GridCell, Rgba, Shape, TextLine,
};
pub use crate::graph::collapsed_group::{CollapsedGroup, GroupMember};
pub use crate::graph::distribution::{Distribution, PlotKind, Sample, Series};
pub use crate::graph::emphasis::ReportSummary;
pub use crate::graph::flow_graph::{ChartKind, Cluster, Omitted, Tone};
pub use crate::graph::latency::Latency;
pub use crate::graph::provenance::{Presence, Provenance};
pub use crate::graph::route_map::{MapCell, MapColumn, MapRow, RouteMap, Track};
pub use crate::graph::span_source::{DrawnWords, SpanSite};
pub use crate::graph::style::{BACKGROUND, Color, FONT_STACK, SECONDARY_TEXT, TEXT, TITLE_SIZE};
pub use crate::graph::text::{Line, printable, wrap};
pub use crate::graph::units;
pub use crate::graph::units::duration;
pub use crate::graph::units::pluralize;
pub use crate::input::chart::{Chart, ChartEdge, ChartError, ChartNode};
pub use crate::input::from_dot::encoding::declares_latin1;
pub use crate::input::from_dot::included_files;
#[cfg(feature = "source")]
pub use crate::input::from_source::call_flow::recipe;
pub use crate::input::from_spans::sites::site_of;
pub use crate::input::from_spans::{
    ContextId, ContextTree, Edits, Fold, Limits, RootOperation, RootOperationSum, RunningTree,
    Scope, SpanContexts, StepError, TreeChart, is_tail_sampled, root_operations,
};
pub use crate::layout::previous::{Previous, PreviousError};
pub use crate::layout::{
    EdgeHints, Embedded, Graphviz, Hints, Layout, LayoutError, Outline, Placed, PlacedEdge, Point,
    Quality, RankKind, Rect, Side, Size, SizedCluster, SizedEdge, SizedGraph, SizedNode, SizedPort,
    Splines, layout_json, layout_violations, quality,
};
pub use crate::output::draw::{Geometry, draw_with_geometry};
pub use crate::output::draw::{draw_with, sized};
pub use crate::output::interactive::interactive;
pub use crate::output::legible::fitted_font_size;
pub use crate::output::legible::is_legible;
#[cfg(feature = "png")]
pub use crate::output::picture::PictureFonts;
pub use crate::output::shapes::Anchor;
pub use crate::output::svg::markup::{Markup, number};
#[cfg(feature = "source")]
pub use crate::written_chart::check;
#[cfg(feature = "source")]
pub use crate::written_chart::{
    ChartFile, ChartLanguage, Evidence, Findings, ReadChartError, Remark, Run, WrittenChart,
};
#[cfg(feature = "source")]
pub use crate::written_chart::{logged, merge};

/// The changes between two charts.
pub mod diff {
    pub use crate::compare::{ChangeKind, DiffChange, Difference, Shift, diff};
}

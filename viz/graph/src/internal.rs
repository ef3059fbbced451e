//! What `raftlens-viz` needs beyond the public API. It may change in any release.

pub use crate::change::diff::change_between;
pub use crate::graph::annotations::Mark;
pub use crate::graph::distribution::{Distribution, PlotKind, Sample, Series};
pub use crate::graph::emphasis::ReportSummary;
pub use crate::graph::route_map::{MapCell, MapColumn, MapRow, RouteMap, Track};
pub use crate::graph::span_source::DrawnWords;
pub use crate::graph::style::{BACKGROUND, Color, FONT_STACK, SECONDARY_TEXT, TEXT, TITLE_SIZE};
pub use crate::graph::text::{Line, printable, wrap};
pub use crate::graph::units;
pub use crate::graph::units::pluralize;
pub use crate::input::from_dot::encoding::declares_latin1;
pub use crate::input::from_dot::included_files;
pub use crate::input::from_trace::{
    NodeMap, RootOperationSum, Scope, apply_node_filter, graph_of_scope, span_to_node,
};
pub use crate::output::draw::{Geometry, draw_with_geometry};
pub use crate::output::legible::is_legible;
pub use crate::output::svg::markup::{Markup, number};
pub use crate::span_chart::{
    ContextId, ContextTree, Edits, Limits, RunningTree, StepError, TreeChart, is_tail_sampled,
};
#[cfg(feature = "source")]
pub use crate::written_chart::{
    ChartFile, ChartLanguage, Evidence, Findings, ReadChartError, Remark, Run, WrittenChart,
};

//! What `raftlens-viz` needs beyond the public API. It may change in any release.

pub use crate::call_tree::names::ExpandError;
pub use crate::call_tree::select::DEFAULT_MAX_NODES;
pub use crate::collapse::CollapseOptions;
pub use crate::compare::{ChangeKind, DiffChange, Difference, change_between, diff};
pub use crate::graph::annotations::Mark;
pub use crate::graph::authored::AuthoredGraph;
pub use crate::graph::distribution::{Distribution, PlotKind, Sample, Series};
pub use crate::graph::emphasis::ReportSummary;
pub use crate::graph::flow_graph::{ChartKind, Cluster, Tone};
pub use crate::graph::latency::Latency;
pub use crate::graph::route_map::{MapCell, MapColumn, MapRow, RouteMap, Track};
pub use crate::graph::span_source::DrawnWords;
pub use crate::graph::style::{BACKGROUND, Color, FONT_STACK, SECONDARY_TEXT, TEXT};
pub use crate::graph::text::{Line, printable, wrap};
pub use crate::input::chart::Chart;
pub use crate::input::from_dot::encoding::declares_latin1;
pub use crate::input::from_dot::included_files;
pub use crate::input::from_spans::sites::site_of;
pub use crate::input::from_spans::{
    ContextId, ContextTree, Edits, Limits, RootOperation, RootOperationSum, RunningTree, Scope,
    SpanContexts, StepError, TreeChart, is_tail_sampled, root_operations,
};
pub use crate::output::draw::{Geometry, draw_with_geometry, sized};
pub use crate::output::graphviz::Graphviz;
pub use crate::output::interactive::interactive;
pub use crate::output::legible::fitted_font_size;
#[cfg(feature = "png")]
pub use crate::output::picture::PictureFonts;
pub use crate::output::previous::Previous;
pub use crate::output::shapes::Anchor;
pub use crate::output::svg::markup::{Markup, number};
#[cfg(feature = "source")]
pub use crate::written_chart::check::{CheckOptions, Mismatch, fix};
#[cfg(feature = "source")]
pub use crate::written_chart::merge::merge_checked;
#[cfg(feature = "source")]
pub use crate::written_chart::{
    ChartFile, ChartLanguage, Evidence, Findings, Remark, Run, WrittenChart,
};

#[cfg(feature = "source")]
pub mod logged {
    pub use crate::written_chart::logged::{annotate, mark_silent};
}

#[cfg(feature = "source")]
pub mod recipe {
    pub use crate::input::from_source::call_flow::recipe::{
        Block, Change, Recipe, Snapshot, SnapshotChangeKind, blocks, line_of_error, line_of_key,
        line_of_name, renamed, repaired,
    };
}

pub mod units {
    pub use crate::graph::units::{count, duration};
}

//! Reads Prometheus metrics. `metrics.toml` lists those that are kept.
//!
//! | input | reader |
//! |---|---|
//! | the text exposition format and OpenMetrics | `exposition.rs` |
//! | a response of the query API | `response.rs` |
//! | the columns of a Grafana panel | `panel.rs` |
//! | a query and its result, copied from Prometheus' table | `console.rs` |
//!
//! All of them fill [`Samples`]. Each target becomes one span: its totals are in the attribute
//! `log.metrics` (`dump.rs`) and, if its samples have several times, its [`TargetSeries`] is in
//! `log.series` (`target.rs`). The analysis decides which targets belong to one member.

mod console;
mod dump;
mod exposition;
pub(crate) mod kinds;
mod labels;
mod panel;
mod panel_table;
mod replicas;
mod response;
mod samples;
mod saved;
mod table;
mod target;

pub(crate) use console::is_console;
pub use exposition::{is_dump, may_start_dump};
pub use labels::{Labels, Target, identifying_labels};
pub(crate) use panel::{Row, is_value};
pub use replicas::REPLICA_LABELS;
pub use response::NAME_LABEL;
pub(crate) use response::is_response;
pub use samples::{Samples, SamplesError};
pub use table::{
    Metric, OWN_ID, PANEL, PANEL_DURATION, PANEL_NUMBER, Worst, known_containers, known_metrics,
};
pub use target::{SERIES, Series, TargetSeries};

/// The kind of target whose metrics any program exports.
pub const PROCESS: &str = "process";
/// The kind of target that cAdvisor describes.
pub const CONTAINER: &str = "container";
/// The kind of target that the node exporter describes.
pub const HOST: &str = "host";

//! The table of known metrics, `metrics.toml`.

use std::collections::BTreeMap;
use std::sync::OnceLock;

use serde::Deserialize;

use super::{CONTAINER, HOST, PROCESS};

/// The kind of target whose values a query has computed, so that they have no metric name.
pub const PANEL: &str = "panel";

/// The key of a computed duration, in microseconds.
pub const PANEL_DURATION: &str = "duration_us";
/// The key of a computed value without a unit, in millionths.
pub const PANEL_NUMBER: &str = "number_us";

/// The metrics that give the node's own member id, each with the label that has it.
pub const OWN_ID: [(&str, &str); 2] =
    [("etcd_server_id", "server_id"), ("vault_raft_storage_stats_applied_index", "peer_id")];

/// A metric that the analysis uses.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Metric {
    /// Its Prometheus name.
    pub name: String,
    /// Its name in the attributes `log.metrics` and `log.series`.
    pub key: String,
    /// Whether it is a gauge rather than a counter.
    #[serde(default)]
    pub is_gauge: bool,
    /// The value of a gauge that must survive when samples are merged.
    pub worst: Option<Worst>,
    /// The store that exports it, or else the kind of its target, such as [`HOST`].
    pub store: String,
    /// The label whose values are kept apart.
    pub by: Option<String>,
    /// A label, and the start of the values that are kept.
    pub only: Option<(String, String)>,
    /// Whether it is kept only from a dump, because it has too many series to read over time.
    #[serde(default)]
    pub is_for_dumps: bool,
    scale: Option<f64>,
}

/// The end of a gauge's range that shows a problem.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Worst {
    /// The lowest value.
    Min,
    /// The highest value.
    Max,
}

impl Metric {
    /// Returns whether only a store exports it.
    pub fn is_of_store(&self) -> bool {
        ![PROCESS, CONTAINER, HOST, PANEL].contains(&&*self.store)
    }

    /// Converts a value to the integer that is kept.
    pub(super) fn scaled(&self, value: f64) -> u64 {
        (value * self.scale.unwrap_or(1.0)).round() as u64
    }
}

#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields)]
struct Table {
    metrics: Vec<Metric>,
    /// The programs whose name replaces `{program}` in the name of a metric.
    programs: Vec<String>,
    containers: Vec<String>,
}

fn table() -> &'static Table {
    static TABLE: OnceLock<Table> = OnceLock::new();
    TABLE.get_or_init(|| {
        let table: Table = toml::from_str(include_str!("metrics.toml")).unwrap_or_default();
        let (shared, mut metrics): (Vec<_>, Vec<_>) =
            table.metrics.into_iter().partition(|metric| metric.name.contains("{program}"));

        for program in &table.programs {
            let name = |metric: &Metric| metric.name.replace("{program}", program);
            metrics.extend(
                shared.iter().map(|metric| Metric { name: name(metric), ..metric.clone() }),
            );
        }
        Table { metrics, ..table }
    })
}

/// Returns the metrics that the analysis uses.
pub fn known_metrics() -> &'static [Metric] {
    &table().metrics
}

/// Returns parts of the names of the containers that run a store.
pub fn known_containers() -> &'static [String] {
    &table().containers
}

/// Looks up a metric by its Prometheus name.
pub(super) fn named(name: &str) -> Option<&'static Metric> {
    static BY_NAME: OnceLock<BTreeMap<&str, &Metric>> = OnceLock::new();
    let index = || known_metrics().iter().map(|metric| (&*metric.name, metric)).collect();
    BY_NAME.get_or_init(index).get(name).copied()
}

/// Returns the metric that stands for values that a query has computed.
pub(super) fn computed(is_duration: bool) -> &'static Metric {
    static METRICS: OnceLock<[Metric; 2]> = OnceLock::new();
    let metric = |key: &str| Metric {
        key: key.to_owned(),
        store: PANEL.to_owned(),
        is_gauge: true,
        worst: Some(Worst::Max),
        scale: Some(1e6),
        ..Metric::default()
    };
    &METRICS.get_or_init(|| [PANEL_NUMBER, PANEL_DURATION].map(metric))[usize::from(is_duration)]
}

//! Reads Prometheus metrics in the text exposition format, as returned by `curl …/metrics`, for the
//! latencies that logs lack. `stores/metrics.toml` lists those that are kept.
//!
//! Each instance in a dump becomes one span, with the values in one attribute; `explain` interprets
//! them.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::sync::OnceLock;

use raftlens_model::{Happening, Span, SpanId, SpanKind, TraceId, TraceSet};
use serde::Deserialize;

use super::attributes::{EVENT, resource, text};
use super::matcher::KUBERNETES;

/// Maximum number of instances per dump; further ones are merged with the unnamed one.
const INSTANCES_MAX: usize = 1_000;

/// The metrics that give the node's own member id, each with the label that has it.
const OWN_ID: [(&str, &str); 2] =
    [("etcd_server_id", "server_id"), ("vault_raft_storage_stats_applied_index", "peer_id")];

/// A metric that verdicts use.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Metric {
    /// Its Prometheus name.
    pub name: String,
    /// Its name in the attribute `log.metrics`.
    pub key: String,
    /// Whether it is a gauge rather than a counter.
    #[serde(default)]
    pub is_gauge: bool,
    store: String,
    by: Option<String>,
    only: Option<(String, String)>,
    scale: Option<f64>,
}

/// The file `stores/metrics.toml`.
#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields)]
struct Table {
    metrics: Vec<Metric>,
    /// The programs whose name replaces `{program}` in the name of a metric.
    programs: Vec<String>,
}

/// Returns the metrics that verdicts use.
pub fn known_metrics() -> &'static [Metric] {
    static METRICS: OnceLock<Vec<Metric>> = OnceLock::new();
    METRICS.get_or_init(|| {
        let table: Table = toml::from_str(include_str!("stores/metrics.toml")).unwrap_or_default();
        let (shared, mut metrics): (Vec<_>, Vec<_>) =
            table.metrics.into_iter().partition(|metric| metric.name.contains("{program}"));
        for program in &table.programs {
            let name = |metric: &Metric| metric.name.replace("{program}", program);
            metrics.extend(
                shared.iter().map(|metric| Metric { name: name(metric), ..metric.clone() }),
            );
        }
        metrics
    })
}

/// Returns whether the input is a metrics dump: it starts with a comment or a store's metric, possibly
/// after the shell command that printed it, and its messages.
pub(super) fn is_dump(prefix: &[u8]) -> bool {
    /// `curl` prints three lines of progress after its command line.
    const MAX_LINES_ABOVE: usize = 4;

    let lines = prefix.split(|byte| *byte == b'\n').map(<[u8]>::trim_ascii);
    let mut lines = lines.filter(|line| !line.is_empty()).take(MAX_LINES_ABOVE + 1);
    let is_found = |metric: &Metric| memchr::memmem::find(prefix, metric.name.as_bytes()).is_some();
    let first = lines.find(|line| may_start_dump(line));
    first.is_some_and(|first| first.starts_with(b"#") || known_metrics().iter().any(is_found))
}

/// Returns whether a line is a comment of a dump, or begins like the name of a store's metric.
pub(super) fn may_start_dump(line: &[u8]) -> bool {
    const STARTS: [&str; 9] = [
        "# HELP ",
        "# TYPE ",
        "apiserver_",
        "etcd_",
        "tikv_",
        "grpc_server_",
        "vault_",
        "nomad_",
        "consul_",
    ];
    STARTS.iter().any(|start| line.trim_ascii_start().starts_with(start.as_bytes()))
}

/// Reads a dump line by line.
#[derive(Debug, Default)]
pub(super) struct Metrics {
    /// By the label `instance`, which is empty in a node's own dump.
    instances: BTreeMap<String, Instance>,
}

/// The metrics of one node.
#[derive(Debug, Default)]
struct Instance {
    store: Option<&'static str>,
    member: Option<String>,
    pod: Option<String>,
    /// Bucket upper bounds and cumulative counts, by key and label value.
    histograms: BTreeMap<(&'static str, String), Vec<(String, u64)>>,
    numbers: BTreeMap<(&'static str, String), u64>,
}

/// Returns the value of a label.
fn label<'a>(labels: &'a str, name: &str) -> Option<&'a str> {
    let mut pairs = labels.split(',').filter_map(|pair| pair.split_once('='));
    pairs.find(|(key, _)| key.trim() == name).map(|(_, value)| value.trim().trim_matches('"'))
}

impl Metrics {
    /// Parses a line such as `name{label="value"} 12`. Returns whether it is a sample that is kept.
    pub(super) fn line(&mut self, line: &str) -> bool {
        let line = line.trim();
        let (name, rest) = line.split_at(line.find(['{', ' ']).unwrap_or(line.len()));
        let metric = known_metrics().iter().find(|metric| metric.name == name);
        if metric.is_none() && !OWN_ID.iter().any(|(known, _)| *known == name) {
            return false;
        }
        let (labels, value) = match rest.strip_prefix('{') {
            Some(rest) => rest.rsplit_once('}').unwrap_or_default(),
            None => ("", rest),
        };
        let number = value.split_whitespace().next().and_then(|text| text.parse::<f64>().ok());
        let Some(number) = number.filter(|number| number.is_finite() && *number >= 0.0) else {
            return false;
        };
        // Container metrics are reported for all containers of a host, under the host's instance.
        let pod = label(labels, "pod").filter(|_| name.starts_with("container_"));
        let is_other_container = pod.is_some_and(|pod| !pod.starts_with("etcd"))
            || label(labels, "container") == Some("");
        let is_selected =
            metric.and_then(|metric| metric.only.as_ref()).is_none_or(|(key, start)| {
                label(labels, key).is_some_and(|value| value.starts_with(start))
            });
        if is_other_container || !is_selected {
            return false;
        }
        let instance = label(labels, "instance").map(|instance| pod.unwrap_or(instance));
        let instance = instance.filter(|name| {
            self.instances.len() < INSTANCES_MAX || self.instances.contains_key(*name)
        });
        let instance = self.instances.entry(instance.unwrap_or_default().to_owned()).or_default();
        instance.pod = instance.pod.take().or_else(|| pod.map(str::to_owned));
        match metric {
            Some(metric) => instance.add(metric, labels, number),
            None => {
                instance.member =
                    OWN_ID.iter().find_map(|(_, id)| label(labels, id)).map(str::to_owned)
            }
        }
        true
    }

    /// Adds a span for each instance; one without values if no metric was known.
    pub(super) fn finish(mut self, traces: &mut TraceSet) {
        if self.instances.is_empty() {
            self.instances.insert(String::new(), Instance::default());
        }
        for (name, instance) in self.instances {
            instance.emit(&name, traces);
        }
    }
}

impl Instance {
    /// Adds a sample. Series that differ only in labels that are not kept are summed.
    fn add(&mut self, metric: &'static Metric, labels: &str, number: f64) {
        // A program that embeds both, as k3s does, counts as the store.
        if metric.store != KUBERNETES || self.store.is_none() {
            self.store = Some(&metric.store);
        }
        let by = metric.by.as_deref().and_then(|name| label(labels, name)).unwrap_or_default();
        let series = (&*metric.key, by.replace([' ', ';'], "_"));
        let count = match label(labels, "le") {
            Some(bound) => {
                let buckets = self.histograms.entry(series).or_default();
                let index = buckets.iter().position(|(known, _)| known == bound);
                let index = index.unwrap_or_else(|| {
                    buckets.push((bound.to_owned(), 0));
                    buckets.len() - 1
                });
                &mut buckets[index].1
            }
            None => self.numbers.entry(series).or_default(),
        };
        *count = count.saturating_add((number * metric.scale.unwrap_or(1.0)).round() as u64);
    }

    fn emit(mut self, name: &str, traces: &mut TraceSet) {
        let mut values = String::new();
        for ((key, by), buckets) in &mut self.histograms {
            let seconds = |bound: &str| bound.parse().unwrap_or(f64::INFINITY);
            buckets.sort_by(|one, two| seconds(&one.0).total_cmp(&seconds(&two.0)));
            let _ = write!(values, "{key}/{by}");
            for (bound, count) in buckets {
                let _ = write!(values, " {bound}:{count}");
            }
            values.push(';');
        }
        for ((key, by), number) in &self.numbers {
            let _ = write!(values, "{key}/{by} :{number};");
        }
        let mut node =
            resource(self.store.unwrap_or("metrics"), None, self.member.as_deref(), None);
        let instance = Some(name).filter(|name| !name.is_empty()).or(self.pod.as_deref());
        node.attributes.extend(instance.map(|name| text(super::attributes::INSTANCE, name)));
        let resource = u32::try_from(traces.resources.len()).unwrap_or(u32::MAX);
        traces.resources.push(node);
        let id = super::spans::id_of(&[format!("{name}{values}").as_bytes()]);
        traces.spans.push(Span {
            trace_id: TraceId(id),
            span_id: SpanId((id as u64).max(1)),
            name: Happening::Measured.as_str().into(),
            kind: SpanKind::Internal,
            resource,
            scope_name: "raftlens.log".into(),
            attributes: vec![
                text(EVENT, Happening::Measured.as_str()),
                text("log.metrics", values),
            ],
            ..Span::default()
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::logs::attributes::MEMBER;

    const DUMP: &str = r#"# HELP etcd_disk_wal_fsync_duration_seconds The latency distributions of fsync called by WAL.
# TYPE etcd_disk_wal_fsync_duration_seconds histogram
etcd_disk_wal_fsync_duration_seconds_bucket{le="0.001"} 10
etcd_disk_wal_fsync_duration_seconds_bucket{le="+Inf"} 1.2e+01
etcd_network_peer_round_trip_time_seconds_bucket{To="b2",le="0.0001"} 3
etcd_server_id{server_id="a1"} 1
etcd_server_has_leader 1
"#;

    #[test]
    fn a_dump_is_a_span_of_its_member() {
        assert!(is_dump(DUMP.as_bytes()));
        assert!(!is_dump(b"{\"msg\":\"see etcd_server_has_leader\"}"));
        let mut metrics = Metrics::default();
        assert_eq!(DUMP.lines().filter(|line| metrics.line(line)).count(), 5);
        let mut traces = TraceSet::default();
        metrics.finish(&mut traces);
        assert_eq!(traces.resources[0].attributes[2], text(MEMBER, "a1"));
        let values = "fsync/ 0.001:10 +Inf:12;way/b2 0.0001:3;has_leader/ :1;";
        assert_eq!(traces.spans[0].attributes[1], text("log.metrics", values));
    }
}

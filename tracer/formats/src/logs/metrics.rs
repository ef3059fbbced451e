//! Reads a node's Prometheus metrics, as returned by `curl …/metrics`, for the disk latency and
//! peer RTT that logs lack.
//!
//! A dump becomes one span of the node, with the values in one attribute; `explain` interprets
//! them.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use super::attributes::{EVENT, MEMBER, text};
use raftlens_model::conventions::{SERVICE_NAME, SOURCE};
use raftlens_model::{Happening, Resource, Span, SpanId, SpanKind, TraceId, TraceSet};

/// The histograms that are kept, each with its short name.
const HISTOGRAMS: [(&str, &str); 3] = [
    ("etcd_disk_wal_fsync_duration_seconds_bucket", "fsync"),
    ("etcd_disk_backend_commit_duration_seconds_bucket", "commit"),
    ("etcd_network_peer_round_trip_time_seconds_bucket", "way"),
];
/// The scalar metrics that are kept.
const NUMBERS: [(&str, &str); 6] = [
    ("etcd_server_leader_changes_seen_total", "leader_changes"),
    ("etcd_server_has_leader", "has_leader"),
    ("etcd_mvcc_db_total_size_in_bytes", "bytes"),
    ("etcd_server_quota_backend_bytes", "bytes_max"),
    ("container_cpu_cfs_periods_total", "periods"),
    ("container_cpu_cfs_throttled_periods_total", "throttled"),
];
/// Markers that identify a metrics dump.
const LOOKS: [&str; 4] = [
    "etcd_disk_wal_fsync_duration_seconds",
    "etcd_disk_backend_commit_duration_seconds",
    "etcd_network_peer_round_trip_time_seconds",
    "etcd_server_has_leader",
];

/// Returns whether the input is a metrics dump: the lines of `prefix` start with metric names.
pub(super) fn is_dump(prefix: &[u8]) -> bool {
    let mut lines = prefix.split(|byte| *byte == b'\n').map(<[u8]>::trim_ascii);
    let first = lines.find(|line| !line.is_empty()).unwrap_or_default();
    let is_comment = first.starts_with(b"# HELP ") || first.starts_with(b"# TYPE ");
    let is_etcd = LOOKS.iter().any(|look| memchr::memmem::find(prefix, look.as_bytes()).is_some());
    is_comment || first.starts_with(b"etcd_") && is_etcd
}

/// Reads a dump line by line.
#[derive(Debug, Default)]
pub(super) struct Metrics {
    member: Option<String>,
    pod: Option<String>,
    /// Bucket upper bounds and counts, by short name and peer.
    counts: BTreeMap<(&'static str, String), Vec<(String, u64)>>,
    numbers: BTreeMap<&'static str, u64>,
}

/// The value of a label.
fn label<'a>(labels: &'a str, name: &str) -> Option<&'a str> {
    let (_, behind) = labels.split_once(name)?;
    behind.strip_prefix("=\"")?.split('"').next()
}

impl Metrics {
    /// Parses a line such as `name{label="value"} 12`.
    pub(super) fn line(&mut self, line: &str) {
        let line = line.trim();
        let (name, rest) = line.split_at(line.find(['{', ' ']).unwrap_or(line.len()));
        let (labels, value) = match rest.strip_prefix('{') {
            Some(rest) => rest.rsplit_once('}').unwrap_or_default(),
            None => ("", rest),
        };
        let number = value.split_whitespace().next().and_then(|text| text.parse::<f64>().ok());
        let Some(number) = number.filter(|number| number.is_finite() && *number >= 0.0) else {
            return;
        };
        if name == "etcd_server_id" {
            self.member = label(labels, "server_id").map(str::to_owned);
        }
        if let Some((_, word)) = HISTOGRAMS.iter().find(|(known, _)| *known == name)
            && let Some(limit) = label(labels, "le")
        {
            let peer = label(labels, "To").unwrap_or_default().to_owned();
            let counts = self.counts.entry((*word, peer)).or_default();
            counts.push((limit.to_owned(), number as u64));
        }
        if let Some((_, word)) = NUMBERS.iter().find(|(known, _)| *known == name) {
            // Container metrics are reported for all containers of a host.
            let pod = label(labels, "pod");
            if pod.is_some_and(|pod| !pod.starts_with("etcd"))
                || label(labels, "container") == Some("")
            {
                return;
            }
            self.pod = self.pod.take().or_else(|| pod.map(str::to_owned));
            self.numbers.insert(*word, number as u64);
        }
    }

    /// Adds the dump's span, unless the dump was empty.
    pub(super) fn finish(self, traces: &mut TraceSet) {
        if self.counts.is_empty() && self.numbers.is_empty() {
            return;
        }
        let mut told = String::new();
        for ((word, peer), buckets) in &self.counts {
            let _ = write!(told, "{word}/{peer}");
            for (limit, count) in buckets {
                let _ = write!(told, " {limit}:{count}");
            }
            told.push(';');
        }
        for (word, number) in &self.numbers {
            let _ = write!(told, "{word}/ :{number};");
        }
        let mut attributes = vec![text(SERVICE_NAME, "etcd"), text(SOURCE, "log")];
        attributes.extend(self.member.map(|member| text(MEMBER, member)));
        attributes.extend(self.pod.map(|pod| text(super::attributes::INSTANCE, pod)));
        let resource = u32::try_from(traces.resources.len()).unwrap_or(u32::MAX);
        traces.resources.push(Resource { attributes });
        let id = super::spans::id_of(&[told.as_bytes()]);
        traces.spans.push(Span {
            trace_id: TraceId(id),
            span_id: SpanId((id as u64).max(1)),
            name: Happening::Measured.as_str().into(),
            kind: SpanKind::Internal,
            resource,
            scope_name: "raftlens.log".into(),
            attributes: vec![text(EVENT, Happening::Measured.as_str()), text("log.metrics", told)],
            ..Span::default()
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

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
        DUMP.lines().for_each(|line| metrics.line(line));
        let mut traces = TraceSet::default();
        metrics.finish(&mut traces);
        assert_eq!(traces.resources[0].attributes[2], text(MEMBER, "a1"));
        let told = "fsync/ 0.001:10 +Inf:12;way/b2 0.0001:3;has_leader/ :1;";
        assert_eq!(traces.spans[0].attributes[1], text("log.metrics", told));
    }
}

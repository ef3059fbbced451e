//! Writes the totals of a target to the attribute `log.metrics` of its span.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use raftlens_formats::internal::format::{EVENT, INSTANCE, KUBERNETES, id_of, resource, text};
use raftlens_model::{NodeEvent, Span, SpanId, SpanKind, TraceId, TraceSet};

use super::labels::Target;
use super::samples::RawSeries;
use super::target::{SERIES, TargetSeries};
use super::{CONTAINER, HOST, PANEL, PROCESS};

/// Maximum number of instances per dump; further ones are merged with the unnamed one.
const INSTANCES_MAX: usize = 1_000;

/// The totals of one node.
#[derive(Debug, Default)]
pub(super) struct Totals<'a> {
    store: Option<&'a str>,
    member: Option<&'a str>,
    /// Its name; empty in a node's own dump.
    name: &'a str,
    /// Bucket upper bounds and cumulative counts, by key and label value.
    histograms: BTreeMap<(&'a str, String), Vec<(&'a str, u64)>>,
    numbers: BTreeMap<(&'a str, String), u64>,
}

/// Adds a span for each instance of samples without time; one without values if no metric was known.
pub(super) fn add_spans(
    series: &[RawSeries],
    member_ids: &BTreeMap<Target, String>,
    traces: &mut TraceSet,
) {
    let mut nodes: BTreeMap<(&str, &str), Totals<'_>> = BTreeMap::new();
    for series in series {
        let Target { job, instance, pod, .. } = &series.target;
        let store = match &*series.metric.store {
            HOST => continue,
            CONTAINER if !pod.is_empty() && !pod.starts_with("etcd") => continue,
            CONTAINER => Some("etcd"),
            PROCESS => None,
            store => Some(store),
        };

        // Container metrics are reported for all containers of a host, under the host's instance.
        let is_pod = series.metric.store == CONTAINER && !pod.is_empty();
        let key = if is_pod && !instance.is_empty() { (&**pod, "") } else { (&**instance, &**job) };
        let key =
            if nodes.len() < INSTANCES_MAX || nodes.contains_key(&key) { key } else { ("", "") };
        let node = nodes.entry(key).or_insert_with(|| Totals { name: key.0, ..Totals::default() });
        if is_pod && node.name.is_empty() {
            node.name = pod;
        }

        // A program that embeds both, as k3s does, counts as the store. A computed series says
        // the least about its target.
        let rank = |store: Option<&str>| store.map(|name| (name != PANEL, name != KUBERNETES));
        if rank(store) >= rank(node.store) {
            node.store = store;
        }
        for (_, value) in &series.points {
            let value = series.metric.scaled(*value);
            node.add(&series.metric.key, &series.label, series.bound.as_deref(), value);
        }
    }

    nodes.retain(|_, node| node.store.is_some());
    for (target, id) in member_ids.iter().take(INSTANCES_MAX) {
        let unknown = || Totals { name: &target.instance, ..Totals::default() };
        nodes.entry((&target.instance, &target.job)).or_insert_with(unknown).member = Some(id);
    }
    if nodes.is_empty() {
        nodes.insert(("", ""), Totals::default());
    }

    for node in nodes.into_values() {
        let span = node.into_span("", traces);
        traces.spans.push(span);
    }
}

impl<'a> Totals<'a> {
    /// Returns the increase of each counter and the last value of each gauge in a target's period.
    pub(super) fn from_series(timed: &'a TargetSeries) -> Totals<'a> {
        let mut totals = Totals {
            store: Some(&timed.kind),
            member: Some(&*timed.member_id).filter(|id| !id.is_empty()),
            name: &timed.target.instance,
            ..Totals::default()
        };
        let period_ns = timed.period_ns();
        let period_ms = period_ns.start / 1_000_000 + 1..=period_ns.end / 1_000_000;

        for series in &timed.series {
            let samples = timed.times_ms.iter().zip(&series.values).skip(1);
            let values = samples.filter_map(|(ms, value)| value.filter(|_| period_ms.contains(ms)));
            let total = values.reduce(|sum, value| match series.is_gauge {
                true => value,
                false => sum.saturating_add(value),
            });
            if let Some(total) = total {
                totals.add(&series.key, &series.label, series.bound.as_deref(), total);
            }
        }
        totals
    }

    /// Adds the span of a target whose samples have times.
    pub(super) fn add_timed_span(self, timed: &TargetSeries, traces: &mut TraceSet) {
        let json = serde_json::to_string(timed).unwrap_or_default();
        let mut span = self.into_span(&json, traces);

        let period_ns = timed.period_ns();
        (span.start_ns, span.end_ns) = (period_ns.start, period_ns.end);
        span.attributes.push(text(SERIES, json));
        traces.spans.push(span);
    }

    /// Adds a value. Series that differ only in labels that are not kept are summed.
    fn add(&mut self, key: &'a str, label: &str, bound: Option<&'a str>, value: u64) {
        let series = (key, label.replace([' ', ';'], "_"));
        let Some(bound) = bound else {
            let total = self.numbers.entry(series).or_default();
            *total = total.saturating_add(value);
            return;
        };

        let buckets = self.histograms.entry(series).or_default();
        match buckets.iter_mut().find(|(known, _)| order_of(known) == order_of(bound)) {
            Some((_, total)) => *total = total.saturating_add(value),
            None => buckets.push((bound, value)),
        }
    }

    /// Returns its span, whose id also depends on `salt`, and adds its resource to `traces`.
    fn into_span(mut self, salt: &str, traces: &mut TraceSet) -> Span {
        let mut values = String::new();
        for ((key, by), buckets) in &mut self.histograms {
            buckets.sort_by_key(|(bound, _)| order_of(bound));
            let _ = write!(values, "{key}/{by}");
            for (bound, count) in buckets {
                let _ = write!(values, " {bound}:{count}");
            }
            values.push(';');
        }
        for ((key, by), number) in &self.numbers {
            let _ = write!(values, "{key}/{by} :{number};");
        }

        let mut node = resource(self.store.unwrap_or("metrics"), None, self.member, None);
        node.attributes.extend((!self.name.is_empty()).then(|| text(INSTANCE, self.name)));
        let resource = u32::try_from(traces.resources.len()).unwrap_or(u32::MAX);
        traces.resources.push(node);

        let id = id_of(&[format!("{}{values}{salt}", self.name).as_bytes()]);
        Span {
            trace_id: TraceId(id),
            span_id: SpanId((id as u64).max(1)),
            name: NodeEvent::Measured.as_str().into(),
            kind: SpanKind::Internal,
            resource,
            scope_name: "raftlens.log".into(),
            attributes: vec![
                text(EVENT, NodeEvent::Measured.as_str()),
                text("log.metrics", values),
            ],
            ..Span::default()
        }
    }
}

/// Returns a number that sorts like a bucket's upper bound, which is not negative.
fn order_of(bound: &str) -> u64 {
    bound.parse().unwrap_or(f64::INFINITY).to_bits()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::readers::{Samples, is_dump};
    use raftlens_formats::internal::format::MEMBER;

    const DUMP: &str = r#"# HELP etcd_disk_wal_fsync_duration_seconds The latency distributions of fsync called by WAL.
# TYPE etcd_disk_wal_fsync_duration_seconds histogram
etcd_disk_wal_fsync_duration_seconds_bucket{le="0.001"} 10
etcd_disk_wal_fsync_duration_seconds_bucket{le="+Inf"} 1.2e+01
etcd_network_peer_round_trip_time_seconds_bucket{To="b2",le="0.0001"} 3
etcd_server_id{server_id="a1"} 1
etcd_server_has_leader 1
"#;

    fn read(text: &str) -> TraceSet {
        let (mut samples, mut traces) = (Samples::default(), TraceSet::default());
        assert_eq!(text.lines().filter(|line| samples.add_line(line)).count(), 5);
        samples.finish(None, &mut traces);
        traces
    }

    #[test]
    fn a_dump_is_a_span_of_its_member() {
        assert!(is_dump(DUMP.as_bytes()));
        assert!(!is_dump(b"{\"msg\":\"see etcd_server_has_leader\"}"));

        let traces = read(DUMP);
        assert_eq!(traces.resources[0].attributes[2], text(MEMBER, "a1"));
        let values = "fsync/ 0.001:10 +Inf:12;way/b2 0.0001:3;has_leader/ :1;";
        assert_eq!(traces.spans[0].attributes[1], text("log.metrics", values));
    }

    #[test]
    fn increases_survive_a_restart_and_include_the_first_value_of_a_new_series() {
        let traces = read(
            "etcd_mvcc_put_total 900 1700000000\n\
             etcd_mvcc_put_total 950 1700000015\n\
             etcd_mvcc_put_total 7 1700000030\n\
             etcd_server_slow_apply_total 20 1700000015000\n\
             etcd_server_slow_apply_total 21 1700000030000\n",
        );
        assert_eq!(
            traces.spans[0].attributes[1],
            text("log.metrics", "puts/ :57;slow_applies/ :21;")
        );
    }
}

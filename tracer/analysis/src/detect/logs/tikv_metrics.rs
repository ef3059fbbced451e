//! Interprets TiKV's metrics, the only place where `async_snapshot` is split by branch: a local read,
//! or the wait for a raft thread followed by a lease read or a ReadIndex round.

use std::cmp::Reverse;

use raftlens_model::duration::write_duration;
use raftlens_model::sorting::Order as _;

use super::cluster::Logs;
use super::dumps::Dump;
use super::metrics::{Metrics, Quantile, Series};
use crate::results::cause::Cause;
use crate::results::confidence::Confidence;
use crate::results::evidence::Evidence;
use crate::results::logs::{Diagnosis, ReadBranch};

/// A p99 above this many nanoseconds is a finding. A healthy store stays below 10 ms.
const SLOW_P99_NS: u64 = 40_000_000;
/// TiKV's own threshold for logging a resolved-ts gap is about this, in milliseconds.
const LARGE_GAP_MS: u64 = 30_000;
/// The histogram `type` of each branch, its name, and its function in the documented charts.
const BRANCHES: [(&str, &str, &str); 4] = [
    ("snapshot", "async_snapshot", "RaftKv::async_snapshot"),
    ("snapshot_local_read", "local read", "ReadDelegate::execute"),
    ("snapshot_read_index_propose_wait", "ReadIndex propose wait", "LocalReader::redirect"),
    ("snapshot_read_index_confirm", "ReadIndex confirm", "Peer::read_index"),
];
/// The causes of local read rejections, by TiKV's `RejectReason`. The others are rare or harmless.
const REJECTIONS: [(&str, Cause); 9] = [
    ("lease_expire", Cause::LeaseExpired),
    ("no_lease", Cause::LeaseExpired),
    ("term_mismatch", Cause::LeaderChange),
    ("applied_term", Cause::NewLeader),
    ("epoch", Cause::EpochChange),
    ("no_region", Cause::EpochChange),
    ("channel_full", Cause::PollerBusy),
    ("safe_ts", Cause::ApplyLagReplica),
    ("wait_data", Cause::SnapshotInstall),
];

impl Logs {
    /// Returns the branches of the read path that TiKV's metrics cover.
    pub fn read_branches(&self) -> Vec<ReadBranch> {
        let branch = |&(label, name, function): &(&str, &'static str, &'static str)| {
            let mut branch =
                ReadBranch { name, function, count: 0, total_ns: 0, p99_ns: None, reasons: None };
            for Dump { metrics, .. } in self.dumps() {
                let histogram = metrics.get("async", label);
                let reasons = describe_rejections(metrics).filter(|_| label == BRANCHES[2].0);
                // Before 6.3 there are only counters.
                let counter = match reasons {
                    Some(_) => Some(rejected(metrics)),
                    None => metrics.number("local_reads").filter(|_| label == BRANCHES[1].0),
                };
                let count = histogram.map(Series::count).or(counter).unwrap_or(0);
                let sum_us = metrics.get("async_sum_us", label).map_or(0, Series::count);
                branch.count = branch.count.saturating_add(count);
                branch.total_ns = branch.total_ns.saturating_add(sum_us.saturating_mul(1_000));
                branch.p99_ns =
                    branch.p99_ns.max(p99(metrics, "async", label).map(|p99| p99.at_most_ns));
                branch.reasons = branch.reasons.or(reasons);
            }
            branch
        };
        BRANCHES.iter().map(branch).filter(|branch| branch.count > 0).collect()
    }
}

fn p99(metrics: &Metrics, key: &str, label: &str) -> Option<Quantile> {
    metrics.get(key, label)?.percentile(99)
}

/// Returns the rejections by reason, most frequent first. A cache miss is retried locally.
fn rejections(metrics: &Metrics) -> Vec<&Series> {
    let counts = |reason: &&Series| reason.count() > 0 && reason.label != "cache_miss";
    let mut reasons: Vec<&Series> = metrics.all("rejected").filter(counts).collect();
    reasons.order_by_key(|reason| Reverse(reason.count()));
    reasons
}

fn rejected(metrics: &Metrics) -> u64 {
    rejections(metrics).iter().map(|reason| reason.count()).fold(0, u64::saturating_add)
}

/// Returns the share of reads that the local reader rejected, in percent.
fn rejected_percent(metrics: &Metrics) -> Option<u64> {
    let rejected = rejected(metrics);
    rejected
        .saturating_mul(100)
        .checked_div(metrics.number("local_reads")?.saturating_add(rejected))
}

fn describe_rejections(metrics: &Metrics) -> Option<String> {
    let reasons = rejections(metrics);
    let reasons =
        reasons.iter().take(3).map(|reason| format!("{} {}", reason.label, reason.count()));
    Some(reasons.collect::<Vec<_>>().join(", ")).filter(|text| !text.is_empty())
}

fn describe_read_path(metrics: &Metrics) -> Vec<String> {
    let branches = BRANCHES.iter().filter_map(|(label, name, _)| {
        let histogram = metrics.get("async", label)?;
        Some(format!("{name} p99 {} (n={})", histogram.percentile(99)?, histogram.count()))
    });
    let mut parts: Vec<String> = branches.collect();
    let share = rejected_percent(metrics).map(|percent| format!(" ({percent}% of reads)"));
    let reasons = describe_rejections(metrics);
    parts.extend(
        reasons.map(|text| format!("local reads rejected: {text}{}", share.unwrap_or_default())),
    );
    let pending = metrics.number("read_index_pending").filter(|count| *count > 0);
    parts.extend(pending.map(|count| format!("pending ReadIndex requests: {count}")));
    parts
}

/// Summarizes the metrics.
pub(super) fn describe(metrics: &Metrics) -> Vec<String> {
    let mut parts = describe_read_path(metrics);
    parts.extend(p99(metrics, "append_log", "").map(|p99| format!("append log p99 {p99}")));
    parts.extend(p99(metrics, "apply_wait", "").map(|p99| format!("apply wait p99 {p99}")));
    parts
}

/// Explains snapshot waits of about `wait_ns` by the branch that is that slow, or else by the
/// local reader's rejections. Counters cover more time than one request, so nothing is confirmed.
pub(super) fn explain_snapshot(dump: &Dump, store: &str, wait_ns: u64) -> Option<Diagnosis> {
    let metrics = &dump.metrics;
    let slowest = (1..BRANCHES.len())
        .filter_map(|index| Some((p99(metrics, "async", BRANCHES[index].0)?, index)));
    let slowest = slowest.max_by_key(|(p99, _)| p99.at_most_ns);
    let diagnosis = match slowest.filter(|(p99, _)| p99.at_most_ns >= wait_ns / 2) {
        Some((_, 1)) => Diagnosis::likely(
            Cause::EngineSnapshot,
            format!("slow engine snapshots in local reads on {store}"),
        )
        .or([Cause::RuntimeStall]),
        Some((_, 2)) => Diagnosis::likely(
            Cause::PollerBusy,
            format!("snapshots on {store} waited for a busy raft thread"),
        )
        .or([Cause::DiskSync]),
        Some(_) => Diagnosis::likely(
            Cause::QuorumSlow,
            format!("snapshots on {store} waited for a ReadIndex quorum"),
        )
        .or([Cause::QuorumNetwork, Cause::ApplyLagLeader]),
        None => {
            // Only a share of 1% or more can move the p99.
            rejected_percent(metrics).filter(|percent| *percent >= 1 && slowest.is_none())?;
            let reason = &rejections(metrics).first()?.label;
            let (_, cause) = REJECTIONS.iter().find(|(known, _)| known == reason)?;
            let summary =
                format!("slow read snapshots on {store}: local reads were rejected ({reason})");
            Diagnosis::likely(*cause, summary).or([Cause::PollerBusy, Cause::QuorumSlow])
        }
    };
    Some(diagnosis.cite(cite_read_path(dump)))
}

/// Cites each metric of the read path.
pub(super) fn cite_read_path(dump: &Dump) -> impl Iterator<Item = Evidence> {
    describe_read_path(&dump.metrics).into_iter().map(|text| dump.cite(text))
}

/// Returns what the metrics alone show, with the latency in nanoseconds that it causes.
pub(super) fn diagnose(dump: &Dump) -> Option<(Diagnosis, u64)> {
    let (metrics, store) = (&dump.metrics, &*dump.name.name);
    let slow = |key, label| {
        metrics.get(key, label)?.reliable_percentile(99).filter(|p99| p99.above_ns >= SLOW_P99_NS)
    };
    let snapshot = BRANCHES.iter().filter_map(|(label, ..)| slow("async", label));
    if let Some(ns) = snapshot.map(|p99| p99.at_most_ns).max() {
        let diagnosis = explain_snapshot(dump, store, ns).unwrap_or_else(|| {
            Diagnosis::confirmed(Cause::AsyncSnapshot, format!("slow read snapshots on {store}"))
                .cite(cite_read_path(dump))
        });
        return Some((diagnosis, ns));
    }
    let histograms = [
        ("append_log", "", Cause::DiskSync, "Raft log append"),
        ("propose_wait", "", Cause::PollerBusy, "propose wait"),
        ("apply_wait", "", Cause::ApplyLagLeader, "apply wait"),
        ("cop_wait", "schedule", Cause::StoreQueue, "coprocessor queue wait"),
        ("async", "write", Cause::SlowWrite, "async write"),
    ];
    let by_histogram = histograms.into_iter().find_map(|(key, label, cause, name)| {
        let p99 = slow(key, label)?;
        let diagnosis = Diagnosis::confirmed(cause, format!("high {name} time on {store}"));
        Some((diagnosis.cite([dump.cite(format!("{name} p99 {p99}"))]), p99.at_most_ns))
    });
    by_histogram.or_else(|| stale_reads(dump))
}

/// Reports a resolved-ts or safe-ts that lags, or stale reads that were rejected for it.
fn stale_reads(dump: &Dump) -> Option<(Diagnosis, u64)> {
    let metrics = &dump.metrics;
    let gap_ms = metrics.number("resolved_ts_gap_ms").max(metrics.number("safe_ts_gap_ms"));
    let gap_ns = gap_ms.filter(|ms| *ms >= LARGE_GAP_MS).map(|ms| ms.saturating_mul(1_000_000));
    let is_rejected = rejections(metrics).first().is_some_and(|reason| reason.label == "safe_ts")
        && rejected_percent(metrics).is_none_or(|percent| percent >= 1);
    let confidence = if is_rejected { Confidence::Confirmed } else { Confidence::Likely };
    let summary = format!("safe-ts lags on {}, so stale reads are refused", dump.name.name);
    let diagnosis = Diagnosis::new(Cause::ApplyLagReplica, confidence, summary)
        .with_topic("stale_read")
        .cite(gap_ns.map(|ns| dump.cite(format!("largest gap {}", write_duration(ns)))))
        .cite(cite_read_path(dump));
    (is_rejected || gap_ns.is_some()).then(|| (diagnosis, gap_ns.unwrap_or(0)))
}

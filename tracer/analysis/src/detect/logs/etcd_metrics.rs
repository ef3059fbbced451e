//! Compares etcd's metrics with its guidelines: disk latency, peer RTT, CPU throttling and authentication.

use std::fmt;

use raftlens_model::duration::write_duration;

use super::cluster::Logs;
use super::dumps::Dump;
use super::metrics::{Metrics, Quantile, SAMPLES_MIN, Series};
use crate::results::cause::Cause;
use crate::results::logs::Diagnosis;

/// The disk histograms, each with its name and the p99 limit of etcd's FAQ in nanoseconds.
const DISK: [(&str, &str, u64); 2] =
    [("fsync", "WAL fsync", 10_000_000), ("commit", "backend commit", 25_000_000)];
/// etcd's default heartbeat interval: a longer fsync makes a heartbeat late.
const HEARTBEAT_NS: u64 = 100_000_000;
/// etcd's default election timeout: a longer fsync can cost the leadership.
const ELECTION_TIMEOUT_NS: u64 = 1_000_000_000;
/// Fewer late heartbeats than this are no finding without a log.
const OUTLIERS_MIN: u64 = 10;
/// The peer RTT above which etcd's tuning guide asks for other timeouts.
const HIGH_RTT_NS: u64 = 50_000_000;
/// The percentage of throttled CFS periods above which a container counts as throttled.
const THROTTLED_PERCENT: u64 = 10;

/// Describes the first disk histogram whose p99 exceeds etcd's limit.
pub(super) fn slow_disk(metrics: &Metrics) -> Option<(Quantile, String)> {
    DISK.iter().find_map(|(key, name, limit_ns)| {
        let series = metrics.get(key, "")?;
        let p99 = series.reliable_percentile(99)?;
        exceeds(series, p99, *limit_ns)
            .then(|| (p99, format!("{name} p99 {p99}, should be < {}", write_duration(*limit_ns))))
    })
}

/// Whether a p99 is above a limit. A few samples in the bucket that contains the limit do not show
/// that, nor does the first bucket if the lower ones were not pasted. One sample is only a maximum,
/// and matters if it made a heartbeat late.
fn exceeds(series: &Series, p99: Quantile, limit_ns: u64) -> bool {
    let above = |ns: u64| series.count_above(ns).map_or(0, |(_, count)| count);
    if p99.above_ns >= limit_ns {
        return above(limit_ns) > 1 || p99.above_ns >= HEARTBEAT_NS;
    }
    p99.at_most_ns > limit_ns && p99.above_ns > 0 && above(p99.above_ns) >= OUTLIERS_MIN
}

/// Describes the fsyncs that were slow enough to delay heartbeats, if there are enough to matter.
fn fsync_outliers(metrics: &Metrics) -> Option<(u64, String)> {
    let fsync = metrics.get("fsync", "")?;
    let (bound_ns, count) = fsync.count_above(HEARTBEAT_NS)?;
    let over = write_duration(bound_ns);
    let mut text = format!("{count} of {} WAL fsyncs took over {over}", fsync.count());
    match fsync.count_above(ELECTION_TIMEOUT_NS) {
        Some((worst_ns, worst)) if worst_ns > bound_ns => {
            text += &format!(", {worst} over {}", write_duration(worst_ns));
        }
        None if count < OUTLIERS_MIN => return None,
        _ => {}
    }
    Some((bound_ns, text))
}

/// Returns the p90 of fsyncs or commits in nanoseconds. A paused process inflates only a few.
pub(super) fn typical_disk_ns(metrics: &Metrics) -> u64 {
    let p90 = DISK.iter().filter_map(|(key, ..)| metrics.get(key, "")?.percentile(90));
    p90.map(|p90| p90.at_most_ns).max().unwrap_or(0)
}

/// Returns the number of fsyncs that certainly took over `ns`, if fsyncs were measured.
pub(super) fn fsyncs_over(metrics: &Metrics, ns: u64) -> Option<u64> {
    let fsync = metrics.get("fsync", "").filter(|fsync| fsync.count() > 0)?;
    Some(fsync.count_above(ns).map_or(0, |(_, count)| count))
}

/// Returns whether the disk was measured, and neither its p99 nor its outliers are slow.
pub(super) fn has_fast_disk(metrics: &Metrics) -> bool {
    fsyncs_over(metrics, 0).is_some()
        && slow_disk(metrics).is_none()
        && fsync_outliers(metrics).is_none()
}

/// The RTT probes to one peer, of which etcd sends four a minute.
pub(super) struct Rtt<'a> {
    /// The member id of the peer.
    pub(super) peer: &'a str,
    /// The p99, which for a few probes is the slowest.
    pub(super) p99: Quantile,
    probes: u64,
}

impl Rtt<'_> {
    /// Returns whether it can support a cause: a few probes do so only if one is clearly slow.
    pub(super) fn is_evidence(&self) -> bool {
        self.probes >= SAMPLES_MIN || self.p99.above_ns >= HIGH_RTT_NS
    }
}

impl fmt::Display for Rtt<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.probes {
            SAMPLES_MIN.. => write!(f, "p99 {}", self.p99),
            probes => write!(f, "max {} (n={probes})", self.p99),
        }
    }
}

/// Returns the RTT to the slowest peer.
pub(super) fn highest_rtt(metrics: &Metrics) -> Option<Rtt<'_>> {
    let peers = metrics.all("way").filter_map(|rtt| {
        Some(Rtt { peer: &rtt.label, p99: rtt.percentile(99)?, probes: rtt.count() })
    });
    peers.max_by_key(|rtt| rtt.p99.at_most_ns)
}

/// Describes the CPU throttling, if it is substantial.
pub(super) fn throttling(metrics: &Metrics) -> Option<String> {
    let percent =
        metrics.number("throttled")?.saturating_mul(100).checked_div(metrics.number("periods")?)?;
    (percent > THROTTLED_PERCENT).then(|| format!("CPU throttled in {percent}% of CFS periods"))
}

/// Describes the Authenticate calls, if they queue up or are a tenth or more of all calls.
fn authentication(metrics: &Metrics) -> Option<(Quantile, String)> {
    let calls = metrics.get("grpc", "Authenticate")?;
    let all = metrics.all("grpc").map(|method| method.count()).fold(0, u64::saturating_add);
    let p50 = calls.reliable_percentile(50).filter(|p50| p50.above_ns >= HIGH_RTT_NS)?;
    let text = format!("{} of {all} gRPC calls were Authenticate, p50 {p50}", calls.count());
    (calls.count() >= all / 10 || p50.above_ns >= ELECTION_TIMEOUT_NS).then_some((p50, text))
}

/// Returns what the metrics alone show, with the latency in nanoseconds that it causes.
pub(super) fn diagnose(dump: &Dump, logs: &Logs) -> Option<(Diagnosis, u64)> {
    let (metrics, node) = (&dump.metrics, &dump.name.name);

    // An fsync includes the wait for CPU, so only the device could confirm a slow disk.
    let (diagnosis, ns, text) = if let Some(text) = throttling(metrics) {
        (Diagnosis::confirmed(Cause::RuntimeStall, format!("{node} is CPU throttled")), 0, text)
    } else if let Some((p99, text)) = slow_disk(metrics) {
        (Diagnosis::likely(Cause::DiskSync, format!("slow disk on {node}")), p99.at_most_ns, text)
    } else if let Some((ns, text)) = fsync_outliers(metrics) {
        let diagnosis =
            Diagnosis::likely(Cause::DiskSync, format!("occasional disk stalls on {node}")).note(
                "each fsync over 100 ms delays heartbeats, and one over 1 s can cause an election",
            );
        (diagnosis.or([Cause::RuntimeStall]), ns, text)
    } else if let Some((p50, text)) = authentication(metrics) {
        let summary =
            format!("clients authenticate too often on {node}, and each check runs bcrypt");
        (Diagnosis::likely(Cause::Authentication, summary), p50.at_most_ns, text)
    } else {
        let rtt = highest_rtt(metrics)
            .filter(|rtt| rtt.probes >= SAMPLES_MIN && rtt.p99.at_most_ns > HIGH_RTT_NS)?;
        let peer = logs.member_name(&rtt.peer.into());
        let summary = format!("high network latency between {node} and {peer}");
        let diagnosis = Diagnosis::likely(Cause::QuorumNetwork, summary).or([Cause::RuntimeStall]);
        (diagnosis, rtt.p99.at_most_ns, format!("RTT {rtt}"))
    };
    Some((diagnosis.cite([dump.cite(text)]), ns))
}

/// Summarizes the metrics.
pub(super) fn describe(metrics: &Metrics) -> Vec<String> {
    // Every member syncs its WAL when it starts.
    let has_never_synced =
        [metrics].into_iter().chain(metrics.earlier()).all(|dump| dump.number("fsync") == Some(0));
    if has_never_synced && metrics.number("has_leader") == Some(0) {
        return vec!["not an etcd member; the program only links etcd".to_owned()];
    }

    let disk = DISK.iter().filter_map(|(key, name, limit_ns)| {
        let series = metrics.get(key, "")?;
        let p99 = series.percentile(99)?;
        let rating = match (p99.at_most_ns > *limit_ns, p99.above_ns) {
            (false, _) => "ok",
            (true, 0) => "lower buckets missing",
            (true, _) if exceeds(series, p99, *limit_ns) => "slow",
            (true, _) => "too few slow samples to tell",
        };
        Some(format!("{name} p99 {p99} ({rating})"))
    });
    let mut parts: Vec<String> = disk.collect();
    parts.extend(fsync_outliers(metrics).map(|(_, text)| text));
    parts.extend(highest_rtt(metrics).map(|rtt| format!("peer RTT {rtt}")));
    let changes = metrics.number("leader_changes").filter(|count| *count > 0);
    parts.extend(changes.map(|count| format!("leader changes: {count}")));
    parts.extend(throttling(metrics));
    parts.extend((metrics.number("has_leader") == Some(0)).then(|| "no leader".to_owned()));
    let quota = metrics.number("bytes").zip(metrics.number("bytes_max"));
    let used = quota.and_then(|(bytes, quota)| bytes.saturating_mul(100).checked_div(quota));
    parts.extend(used.filter(|used| *used >= 90).map(|used| format!("{used}% of the quota used")));
    parts
}

//! Interprets the timers of hashicorp/raft, which separate a slow disk from a slow network.
//!
//! `leader.dispatchLog` and `rpc.appendEntries.storeLogs` time only the write of a log entry to the
//! local disk. `replication.heartbeat` times only a round trip: a heartbeat bypasses the disk. The
//! quantiles of these summaries cover just the last seconds, so the rules use means.

use std::cmp::Reverse;

use raftlens_model::ArcStr;
use raftlens_model::duration::write_duration;
use raftlens_model::sorting::Order as _;

use super::Problem;
use crate::account::logs::HASHICORP;
use crate::detect::logs::cluster::Logs;
use crate::detect::logs::dumps::Dump;
use crate::detect::logs::metrics::{Metrics, SAMPLES_MIN};
use crate::results::cause::Cause;
use crate::results::logs::Diagnosis;

/// A mean of this many nanoseconds is slow whatever the others are. Fault-free clusters on an
/// overloaded machine reached 83 ms.
const SLOW_NS: u64 = 100_000_000;
/// From half of that on, a mean is slow if it is this many times its earlier value or another member's.
const SLOW_RATIO: u64 = 3;

/// The keys of the timers in `stores/metrics.toml`, with their names.
const DISPATCH: (&str, &str) = ("dispatch", "raft.leader.dispatchLog");
const STORE_LOGS: (&str, &str) = ("store_logs", "raft.rpc.appendEntries.storeLogs");
const HEARTBEAT: (&str, &str) = ("heartbeat", "raft.replication.heartbeat");
const OTHERS: [(&str, &str); 2] =
    [("commit_time", "raft.commitTime"), ("last_contact", "raft.leader.lastContact")];

/// One timer of one node.
struct Timer<'a> {
    dump: &'a Dump,
    name: &'static str,
    /// The member that it measures: the node itself, or the peer of a heartbeat.
    member: ArcStr,
    count: u64,
    /// The mean or, from a single dump, the recent p50 if that is higher.
    typical_ns: u64,
    is_p50: bool,
    /// The mean up to the earlier of two dumps.
    earlier_ns: Option<u64>,
}

/// Returns the number of samples and their mean in nanoseconds.
fn mean(metrics: &Metrics, key: &str, label: &str) -> Option<(u64, u64)> {
    let count = metrics.get(key, label)?.count();
    let sum_us = metrics.get(&format!("{key}_sum_us"), label)?.count();
    Some((count, sum_us.saturating_mul(1_000).checked_div(count)?))
}

/// Returns the series of a timer in a dump.
fn timers<'a>(logs: &Logs, dump: &'a Dump, (key, name): (&str, &'static str)) -> Vec<Timer<'a>> {
    let metrics = &dump.metrics;
    let timer = |label: &str| {
        let (count, mean_ns) = mean(metrics, key, label)?;
        // A single dump averages over the life of the process, which dilutes a recent fault.
        let p50 =
            metrics.get(&format!("{key}_p50_us"), label).filter(|_| metrics.earlier().is_none());
        let p50_ns = p50.map_or(0, |p50| p50.count().saturating_mul(1_000));
        let is_p50 = p50_ns / 2 > mean_ns;
        Some(Timer {
            dump,
            name,
            member: if label.is_empty() {
                dump.name.name.clone()
            } else {
                logs.member_name(&label.into())
            },
            count,
            typical_ns: if is_p50 { p50_ns } else { mean_ns },
            is_p50,
            earlier_ns: metrics
                .earlier()
                .and_then(|earlier| mean(earlier, key, label))
                .map(|(_, ns)| ns),
        })
    };
    metrics.all(key).filter_map(|series| timer(&series.label)).collect()
}

/// Returns the series of some timers in all dumps that have enough samples.
fn measured<'a>(logs: &'a Logs, keys: &[(&str, &'static str)]) -> Vec<Timer<'a>> {
    let dumps = logs.dumps().iter().filter(|dump| *dump.store == *HASHICORP);
    let all = dumps.flat_map(|dump| keys.iter().flat_map(move |key| timers(logs, dump, *key)));
    all.filter(|timer| timer.count >= SAMPLES_MIN).collect()
}

impl Timer<'_> {
    fn total_ns(&self) -> u64 {
        self.typical_ns.saturating_mul(self.count)
    }

    fn describe(&self) -> String {
        let to = if self.member == self.dump.name.name {
            String::new()
        } else {
            format!(" to {}", self.member)
        };
        let statistic = if self.is_p50 { "recent p50" } else { "mean" };
        let now = write_duration(self.typical_ns);
        let earlier =
            self.earlier_ns.map(|ns| format!("{} -> ", write_duration(ns))).unwrap_or_default();
        format!("{}{to} {statistic} {earlier}{now} (n={})", self.name, self.count)
    }
}

/// Returns the slow ones of comparable timers, the slowest first.
fn slow<'a>(all: &'a [Timer<'a>], outages: &[Problem]) -> Vec<&'a Timer<'a>> {
    let is_slow = |timer: &&Timer<'_>| {
        let others =
            all.iter().filter(|other| other.member != timer.member).map(|other| other.typical_ns);
        let normal_ns = others.chain(timer.earlier_ns).min().unwrap_or(u64::MAX);
        // One sample that spans an outage lifts the mean. An outage begins up to a timeout before it is logged.
        let is_involved = |outage: &&Problem| {
            outage
                .diagnosis
                .members
                .iter()
                .any(|member| *member == timer.member || *member == timer.dump.name.name)
        };
        let windows = outages.iter().filter(is_involved).filter_map(|outage| outage.window);
        let outage_ns =
            windows.map(|window| window.to_ns - window.from_ns).fold(0, u64::saturating_add);
        let ns = timer.total_ns().saturating_sub(outage_ns) / timer.count;
        ns >= SLOW_NS || ns >= SLOW_NS / 2 && ns / SLOW_RATIO >= normal_ns
    };
    let mut slow: Vec<_> = all.iter().filter(is_slow).collect();
    slow.order_by_key(|timer| Reverse(timer.typical_ns));
    slow
}

/// Returns the members of some timers, each once, in the order of their names.
fn members(timers: &[&Timer<'_>]) -> Vec<ArcStr> {
    let mut members: Vec<ArcStr> = timers.iter().map(|timer| timer.member.clone()).collect();
    members.order();
    members.dedup();
    members
}

/// Cites the slow timers, and the slowest of the other kind, which rules that kind out.
fn problem(diagnosis: Diagnosis, slow: &[&Timer<'_>], others: &[Timer<'_>]) -> Problem {
    let other = others.iter().max_by_key(|timer| timer.typical_ns);
    let lines = slow.iter().copied().chain(other).map(|timer| timer.dump.cite(timer.describe()));
    let time_ns = slow.iter().map(|timer| timer.total_ns()).max().unwrap_or(0);
    Problem {
        diagnosis: Diagnosis { members: members(slow), ..diagnosis.cite(lines) },
        window: None,
        time_ns,
    }
}

/// Returns the slow disks and the slow links that `outages` do not account for.
pub(super) fn find(logs: &Logs, outages: &[Problem]) -> Vec<Problem> {
    let (disks, links) = (measured(logs, &[DISPATCH, STORE_LOGS]), measured(logs, &[HEARTBEAT]));
    let (slow_disks, slow_links) = (slow(&disks, outages), slow(&links, outages));
    let mut found = Vec::new();
    if let Some(slowest) = slow_disks.first() {
        let summary = match &members(&slow_disks)[..] {
            [member] if slowest.name == DISPATCH.1 => format!("slow disk on the leader, {member}"),
            [member] => format!("slow disk on {member}"),
            several => format!("slow disks on {}", several.join(", ")),
        };
        found.push(problem(Diagnosis::confirmed(Cause::DiskSync, summary), &slow_disks, &links));
    }
    if let Some(slowest) = slow_links.first() {
        let (leader, peers) = (&slowest.dump.name.name, members(&slow_links).join(", "));
        let summary = format!("network delay between the leader, {leader}, and {peers}");
        let diagnosis = Diagnosis::likely(Cause::QuorumNetwork, summary).or([Cause::RuntimeStall]);
        found.push(problem(
            Diagnosis { hub: Some(leader.clone()), ..diagnosis },
            &slow_links,
            &disks,
        ));
    }
    found
}

/// Returns whether the metrics of a leader were read.
pub(super) fn has_measured_leader(logs: &Logs) -> bool {
    !measured(logs, &[DISPATCH]).is_empty()
}

/// Summarizes the metrics of a node.
pub(in crate::detect::logs) fn describe(logs: &Logs, dump: &Dump) -> Vec<String> {
    let keys = [DISPATCH, STORE_LOGS, HEARTBEAT].into_iter().chain(OTHERS);
    keys.flat_map(|key| timers(logs, dump, key)).map(|timer| timer.describe()).collect()
}

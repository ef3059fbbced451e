//! Adds up the branches of TiKV's `async_snapshot`: a local read, or the wait for a raft thread
//! followed by a lease read or a ReadIndex round.

use std::cmp::Reverse;

use raftlens_analysis::internal::results::ReadBranch;
use raftlens_analysis::internal::stats::periods::{Period, overlap};

use super::member::{Cluster, Member};

const LOCAL_READ: &str = "snapshot_local_read";
const PROPOSE_WAIT: &str = "snapshot_read_index_propose_wait";
/// The histogram `type` of each branch, its name, and its function in the documented charts.
const BRANCHES: [(&str, &str, &str); 4] = [
    ("snapshot", "async_snapshot", "RaftKv::async_snapshot"),
    (LOCAL_READ, "local read", "ReadDelegate::execute"),
    (PROPOSE_WAIT, "ReadIndex propose wait", "LocalReader::redirect"),
    ("snapshot_read_index_confirm", "ReadIndex confirm", "Peer::read_index"),
];

/// Returns the branches that any read took in the selected period.
pub fn read_branches(clusters: &[Cluster], selected_ns: &Period) -> Vec<ReadBranch> {
    let mut stores: Vec<(&Member, Period)> = Vec::new();
    for cluster in clusters {
        stores
            .extend(cluster.members.iter().map(|member| (member, cluster.period_in(selected_ns))));
    }

    let mut branches = Vec::new();
    for (label, name, function) in BRANCHES {
        let mut branch =
            ReadBranch { name, function, count: 0, total_ns: 0, p99_ns: None, reasons: None };
        for (member, period_ns) in &stores {
            add_store(&mut branch, label, member, period_ns);
        }
        branches.extend((branch.count > 0).then_some(branch));
    }
    branches
}

fn add_store(branch: &mut ReadBranch, label: &str, member: &Member, period_ns: &Period) {
    let histogram =
        member.histogram("async", &|own| own == label, &|own| overlap(own, period_ns) > 0);
    let rejections = if label == PROPOSE_WAIT { rejections(member, period_ns) } else { Vec::new() };

    // Older versions have only counters for the branches.
    let count = match histogram.count() {
        0 if label == LOCAL_READ => member.total("local_reads", "", period_ns),
        0 => rejections.iter().map(|(_, count)| *count).fold(0, u64::saturating_add),
        count => count,
    };
    let total_ns = member.total("async_sum_us", label, period_ns).saturating_mul(1_000);
    branch.count = branch.count.saturating_add(count);
    branch.total_ns = branch.total_ns.saturating_add(total_ns);
    branch.p99_ns = branch.p99_ns.max(histogram.p99_bucket().map(|p99| p99.at_most_ns()));

    if branch.reasons.is_none() && !rejections.is_empty() {
        let reasons = rejections.iter().take(3).map(|(reason, count)| format!("{reason} {count}"));
        branch.reasons = Some(reasons.collect::<Vec<_>>().join(", "));
    }
}

/// Returns the local reader's rejections by reason, the most frequent first. A cache miss is retried locally.
fn rejections<'a>(member: &'a Member, period_ns: &Period) -> Vec<(&'a str, u64)> {
    let reasons = member.all("rejected").map(|(series, _)| &*series.label);
    let counts = reasons.map(|reason| (reason, member.total("rejected", reason, period_ns)));

    let mut counts: Vec<_> =
        counts.filter(|(reason, count)| *count > 0 && *reason != "cache_miss").collect();
    counts.sort_by_key(|(_, count)| Reverse(*count));
    counts
}

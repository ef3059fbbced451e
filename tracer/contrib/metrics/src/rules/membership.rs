//! Tells members that were removed or added from those that were down.
//!
//! etcd keeps reporting a removed peer as inactive, as it does a dead one. But it observes the round trip
//! to a dead peer every 5 s, and stops when the peer is removed (`rafthttp/probing_status.go`).

use std::collections::BTreeSet;

use super::member::{Cluster, Member, Points, SeriesKey};

/// A healthy peer is observed every 30 s. This many nanoseconds leave room for a late probe.
const UNPROBED_NS: u64 = 45_000_000_000;
const ACTIVE: &str = "active_peer";
const PROBES: &str = "way_count";

/// Discards the failed scrapes and lost connections of members after they left or before they joined.
pub(super) fn apply(cluster: &mut Cluster) {
    let links = cluster.members.iter().flat_map(|member| member.all(ACTIVE));
    let inactive = links.filter(|(_, points)| points.last().is_some_and(|(_, value)| *value == 0));
    let ids: BTreeSet<String> = inactive.map(|(series, _)| series.label.clone()).collect();

    for id in ids {
        let Some(removed_ns) = removed_ns(cluster, &id) else { continue };
        let is_before = |(ns, value): &(u64, u64)| *ns <= removed_ns || *value > 0;

        for member in &mut cluster.members {
            let key = if member.id == id { ("up", "") } else { (ACTIVE, &*id) };
            if let Some(points) = member.series.get_mut(&SeriesKey::new(key.0, key.1, None)) {
                points.retain(is_before);
            }
            member.removed_ns = member.removed_ns.or((member.id == id).then_some(removed_ns));
        }
    }

    let first_ns = cluster.sampled_ns.start;
    cluster.members.iter_mut().for_each(|member| forget_time_before_joining(member, first_ns));
}

/// Returns the last time at which a peer was certainly a member, if nobody probes it any more.
fn removed_ns(cluster: &Cluster, id: &str) -> Option<u64> {
    let key = SeriesKey::new(PROBES, id, None);
    let (mut before_ns, mut probed_ns, mut last_ns) = (0, 0, 0);

    for points in cluster.members.iter().filter_map(|member| member.series.get(&key)) {
        // The first value is a total, which may be old.
        let rise = points.windows(2).rfind(|pair| pair[1].1 > 0);
        let (from_ns, to_ns) = rise.map_or((0, points.first()?.0), |pair| (pair[0].0, pair[1].0));

        (before_ns, probed_ns) = (before_ns.max(from_ns), probed_ns.max(to_ns));
        last_ns = last_ns.max(points.last()?.0);
    }
    (last_ns.saturating_sub(probed_ns) >= UNPROBED_NS).then_some(before_ns)
}

/// A member is announced to its peers and to Prometheus before it starts. Its series then begin late,
/// with zeros.
fn forget_time_before_joining(member: &mut Member, first_ns: u64) {
    let forget = |points: &mut Points| {
        let is_late =
            points.first().is_some_and(|(ns, _)| *ns > first_ns.saturating_add(UNPROBED_NS));
        let started = points.iter().position(|(_, value)| *value > 0);
        points.drain(..started.filter(|_| is_late).unwrap_or(0));
    };

    for (series, points) in &mut member.series {
        if [ACTIVE, "up"].contains(&&*series.key) {
            forget(points);
        }
    }
}

//! Reads restarts from the start time of a process, and tells a rolling restart from crashes.

use super::member::{Cluster, Member};

const SECOND_NS: u64 = 1_000_000_000;
/// The start time of a process is computed from the boot time, and drifts by up to this many seconds.
pub(super) const DRIFT_S: u64 = 2;
/// The least and the greatest time from one member's start to the next in a rolling restart, in
/// seconds. A member needs seconds to rejoin, and a Kubernetes node minutes to be upgraded.
const TURN_S: [u64; 2] = [5, 30 * 60];
/// A rolling restart has at least this many members.
const TURNS_MIN: usize = 3;

/// One restart of a member. Times are in nanoseconds since the Unix epoch.
#[derive(Clone, Copy, Debug)]
pub(super) struct Restart {
    /// The earliest scrape that the old process may have missed.
    missed_ns: u64,
    started_ns: u64,
    /// The first sample of the new process.
    pub(super) seen_ns: u64,
}

fn start_times(member: &Member) -> &[(u64, u64)] {
    member.all("start_time").next().map_or(&[], |(_, points)| points)
}

/// Returns the restarts of a member. A process that started before the first sample is another
/// server at the same address.
pub(super) fn of_member(member: &Member) -> Vec<Restart> {
    let points = start_times(member);
    let [(first_ns, first_s), (second_ns, _), ..] = *points else { return Vec::new() };
    let earliest_ns = first_ns.saturating_sub(second_ns - first_ns);

    let (mut restarts, mut newest_s, mut step_ns) = (Vec::new(), first_s, second_ns - first_ns);
    for pair in points.windows(2) {
        let [(last_ns, _), (seen_ns, started_s)] = [pair[0], pair[1]];
        let started_ns = started_s.saturating_mul(SECOND_NS);
        if started_s > newest_s.saturating_add(DRIFT_S) && started_ns >= earliest_ns {
            restarts.push(Restart {
                missed_ns: last_ns.saturating_add(step_ns),
                started_ns,
                seen_ns,
            });
        }
        (newest_s, step_ns) = (newest_s.max(started_s), seen_ns - last_ns);
    }
    restarts
}

/// Returns the times of the samples that come from another process than the one before, if the start
/// time ever goes back. That happens only where a load balancer has several servers behind it.
pub(super) fn switches_ns(member: &Member) -> Vec<u64> {
    let pairs = || start_times(member).windows(2);
    if pairs().all(|pair| pair[1].1.saturating_add(DRIFT_S) >= pair[0].1) {
        return Vec::new();
    }
    pairs().filter(|pair| pair[0].1.abs_diff(pair[1].1) > DRIFT_S).map(|pair| pair[1].0).collect()
}

/// Returns the restarts that are part of a rolling one, each with the index of its member. There each
/// member restarts once, and keeps running until the one before it has started.
pub(super) fn in_turn(cluster: &Cluster) -> Vec<(usize, Restart)> {
    let mut all = Vec::new();
    for (index, member) in cluster.members.iter().enumerate() {
        all.extend(of_member(member).into_iter().map(|restart| (index, restart)));
    }
    all.sort_by_key(|(_, restart)| restart.started_ns);

    let mut chains: Vec<Vec<(usize, Restart)>> = Vec::new();
    for (index, restart) in all {
        match chains.last_mut() {
            Some(chain) if is_next(chain, index, restart) => chain.push((index, restart)),
            _ => chains.push(vec![(index, restart)]),
        }
    }

    // In a crash loop, the restarts go on at the same pace after each member has had one.
    let is_rolling = |(index, chain): &(usize, &Vec<(usize, Restart)>)| {
        let [(_, first), .., (_, last)] = chain[..] else { return false };
        let calm_ns = last.started_ns.saturating_add(last.started_ns - first.started_ns);
        let next = chains.get(index + 1).and_then(|next| next.first());
        chain.len() >= TURNS_MIN && next.is_none_or(|(_, next)| next.started_ns > calm_ns)
    };
    chains.iter().enumerate().filter(is_rolling).flat_map(|(_, chain)| chain).copied().collect()
}

fn is_next(chain: &[(usize, Restart)], member: usize, restart: Restart) -> bool {
    let Some((_, last)) = chain.last() else { return true };
    let turn_s = (restart.started_ns - last.started_ns) / SECOND_NS;

    (TURN_S[0]..=TURN_S[1]).contains(&turn_s)
        && restart.missed_ns >= last.started_ns
        && chain.iter().all(|(other, _)| *other != member)
}

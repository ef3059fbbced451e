//! The verdicts on a long quorum wait and on a long mailbox wait.

use std::ops::Range;

use raftlens_model::WaitState;

use super::blame::Blame;
use crate::account::raft::attribution::Attribution;
use crate::account::raft::facts::{Ack, MailboxWait, ThreadActivity};
use crate::detect::explanation::Subject;
use crate::detect::raft::evidence::{on_store, store_or};
use crate::detect::raft::verdict::ReadBaseline;
use crate::detect::raft::write::replication_cause;
use crate::results::cause::Cause;

/// A wait above this multiple of the median is slow, as whole reads are by default.
pub(super) const SLOW_RATIO: u64 = 3;

/// Explains a mailbox wait by what the Raft thread did during it.
pub(super) fn mailbox_cause(wait: Option<&MailboxWait>) -> Blame {
    let Some(wait) = wait else {
        return Blame::new(Cause::PollerBusy, "not taken from the Raft mailbox in time");
    };
    let on = on_store(wait.store);
    let blame = match (wait.largest().0, wait.region) {
        (ThreadActivity::Disk, _) => {
            Blame::new(Cause::DiskSync, format!("slow Raft log fsync{on}"))
        }
        (ThreadActivity::Poller, Some(region)) => {
            Blame::new(Cause::PollerBusy, format!("Raft thread{on} busy with region {region}"))
                .about(Subject::Region(region))
        }
        (ThreadActivity::Poller, None) => {
            Blame::new(Cause::PollerBusy, format!("Raft thread{on} busy with other regions"))
        }
        (ThreadActivity::Nobody, _) if wait.with_sender => Blame::new(
            Cause::ReadIndexLate,
            format!("ReadIndex sent late{on} (no known leader, or a retry)"),
        ),
        (ThreadActivity::Nobody, _) => {
            Blame::new(Cause::RuntimeStall, format!("Raft thread{on} off-CPU"))
        }
        (ThreadActivity::Unknown, _) => {
            Blame::new(Cause::PollerBusy, format!("queued for the Raft thread{on}"))
        }
    };
    blame.on(wait.store)
}

/// Whether an ack at `at_ns` can have ended `wait`: it came in the second half, and not after the
/// end, give or take 5%. Any other ack is from a voter that the quorum did not depend on.
pub(super) fn ends_wait(at_ns: u64, wait: &Range<u64>) -> bool {
    ack_window(wait).contains(&at_ns)
}

/// Returns the times at which an ack can have ended `wait`.
pub(super) fn ack_window(wait: &Range<u64>) -> Range<u64> {
    let length = wait.end.saturating_sub(wait.start);
    wait.start + length / 2..wait.end.saturating_add(length / 20 + 1)
}

/// Returns the ack that completed the read's quorum, if it was recorded.
pub(super) fn completing_ack(read: &Attribution) -> Option<&Ack> {
    let wait = read.longest_interval(WaitState::Quorum)?;
    let acks = || read.facts.acks.iter().filter(|ack| ends_wait(ack.at_ns, &wait));
    // A quorum of five needs a second ack, and that of a learner does not count.
    let last_tenth_ns = wait.end - (wait.end - wait.start) / 10;
    acks().find(|ack| ack.at_ns >= last_tenth_ns).or_else(|| acks().next())
}

/// Returns the voter that completed the read's quorum, from its own trace or a concurrent one.
pub(super) fn completing_voter(read: &Attribution, context: &ReadBaseline) -> Option<i64> {
    completing_ack(read).map(|ack| ack.store).or_else(|| {
        let wait = read.longest_interval(WaitState::Quorum)?;
        context.around.voter_that_ended(read.facts.leader.or(read.facts.store)?, &wait)
    })
}

/// Explains a quorum wait: either the quorum was slow, or the read should have needed none.
pub(super) fn quorum_cause(read: &Attribution, context: &ReadBaseline) -> Blame {
    let facts = &read.facts;
    let wait_ns = read.in_state_ns(WaitState::Quorum);
    let is_slow = context.quorum_ns.is_some_and(|p50| wait_ns > p50.saturating_mul(SLOW_RATIO));
    let reject = facts.reject.as_deref();
    if !is_slow {
        if reject == Some("suspect") || facts.lease.as_deref() == Some("suspect") {
            return Blame::new(Cause::LeaseSuspect, "lease suspect, fell back to ReadIndex");
        }
        if matches!(reject, Some("lease_expire" | "no_lease")) {
            return Blame::new(Cause::LeaseExpired, "lease expired, fell back to ReadIndex");
        }
    }
    if reject == Some("applied_term") {
        let sentence = "the new leader had not yet applied an entry of its term";
        return Blame::new(Cause::NewLeader, sentence);
    }
    let ack = completing_ack(read);
    match ack.and_then(|ack| Some((ack, ack.asked_ns?))) {
        Some((ack, asked_ns)) => round_trip_cause(read, ack, asked_ns),
        None => untraced_round_cause(read, ack, context),
    }
}

/// Explains a round whose heartbeats are not in the read's trace, such as a lease renewal that it
/// joined, from concurrent traces.
fn untraced_round_cause(read: &Attribution, ack: Option<&Ack>, context: &ReadBaseline) -> Blame {
    let facts = &read.facts;
    let wait = read.longest_interval(WaitState::Quorum).unwrap_or_default();
    let is_long = |queued: &MailboxWait| queued.wait_ns > (wait.end - wait.start) / 2;
    if let Some(queued) = ack.and_then(|ack| ack.at_leader).filter(is_long) {
        return mailbox_cause(Some(&queued));
    }
    let (leader, voter) = (facts.leader.or(facts.store), completing_voter(read, context));
    if let Some((leader, voter)) = leader.zip(voter) {
        if let Some(link) = context.around.slow_link_between(leader, voter, &wait) {
            return Blame::network_delay(link);
        }
        let typical_ns = context.typical_ns(read, WaitState::Quorum);
        let transits = &context.around.spans.transits;
        if let Some((link, _)) = transits.slow_link(leader, voter, &wait, typical_ns) {
            return Blame::network_delay(link);
        }
        if context.around.spans.slow_heartbeat_voter(leader, &wait) == Some(voter) {
            let sentence = format!("slow heartbeat RTT store {leader} <-> store {voter}");
            return Blame::new(Cause::QuorumNetwork, sentence).on_link((leader, voter));
        }
    }
    let sentence = match voter {
        _ if facts.is_traced_write() => {
            return replication_cause(read, WaitState::Quorum, context);
        }
        Some(voter) => format!("slow quorum, completed by store {voter}"),
        None if facts.asked_leader() => {
            format!("slow ReadIndex on {} (link or quorum)", store_or(facts.store, "a follower"))
        }
        None => format!("slow quorum{} (voter not recorded)", on_store(leader)),
    };
    Blame::new(Cause::QuorumSlow, sentence).naming(voter.or(facts.store))
}

/// Finds the longest leg of a heartbeat or append round trip. The voter handled the message at `asked_ns`.
fn round_trip_cause(read: &Attribution, ack: &Ack, asked_ns: u64) -> Blame {
    let started_ns =
        read.longest_interval(WaitState::Quorum).map_or(read.start_ns, |wait| wait.start);
    let voter = ack.store;
    let message = if read.facts.is_traced_write() { "append" } else { "heartbeat" };
    let ns = |wait: Option<MailboxWait>| wait.map_or(0, |wait| wait.wait_ns);
    let minus =
        |total: u64, first, second| total.saturating_sub(ns(first)).saturating_sub(ns(second));
    let outbound = minus(asked_ns.saturating_sub(started_ns), ack.kept_by_leader, ack.at_voter);
    let inbound = minus(ack.at_ns.saturating_sub(asked_ns), ack.kept_by_voter, ack.at_leader);
    let on_voter = ns(ack.at_voter).saturating_add(ns(ack.kept_by_voter));
    let on_leader = ns(ack.kept_by_leader).saturating_add(ns(ack.at_leader));
    let longest = outbound.max(inbound).max(on_voter).max(on_leader);
    let longer = |first: Option<MailboxWait>, second| {
        first.into_iter().chain(second).max_by_key(|wait: &MailboxWait| wait.wait_ns)
    };
    if longest == on_leader && on_leader > 0 {
        return match mailbox_cause(longer(ack.kept_by_leader, ack.at_leader).as_ref()) {
            // That cause applies only to a follower's request.
            Blame { cause: Cause::ReadIndexLate, .. } => {
                Blame::new(Cause::QuorumSlow, format!("the leader sent its {message} late"))
            }
            other => other,
        };
    }
    if longest == on_voter && on_voter > 0 {
        return match longer(ack.at_voter, ack.kept_by_voter).map(|wait| wait.largest().0) {
            Some(ThreadActivity::Disk) => {
                Blame::new(Cause::DiskSync, format!("slow Raft log fsync on store {voter}"))
                    .on(voter)
            }
            _ => {
                Blame::new(Cause::QuorumVoter, format!("Raft thread on store {voter} slow to ack"))
                    .on(voter)
            }
        };
    }
    if longest == inbound && ack.at_leader.is_none() && ack.kept_by_voter.is_none() {
        // Without queueing times, the voter's thread and the return link are indistinguishable.
        return Blame::new(Cause::QuorumVoter, format!("late {message} ack from store {voter}"))
            .on(voter);
    }

    match read.facts.leader.or(read.facts.store) {
        Some(leader) if longest == outbound => Blame::network_delay((leader, voter)),
        Some(leader) => Blame::network_delay((voter, leader)),
        None => {
            let direction = if longest == outbound { "to" } else { "from" };
            Blame::new(Cause::QuorumNetwork, format!("network delay {direction} store {voter}"))
                .on(voter)
        }
    }
}

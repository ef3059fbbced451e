//! The verdict on a read or write that failed, or that succeeded only after a failed attempt.

use raftlens_model::WaitState;
use raftlens_model::duration::write_duration;

use super::blame::Blame;
use crate::account::raft::attribution::Attribution;
use crate::account::raft::errors::{is_timeout, known_error};
use crate::account::timeline::outages::VanishedLeader;
use crate::detect::raft::evidence::{on_store, store_or, the_leader};
use crate::detect::raft::quorum::SLOW_RATIO;
use crate::detect::raft::threads::mailbox_cause;
use crate::detect::raft::verdict::ReadBaseline;
use crate::requests::request::Leaders;
use crate::results::cause::CauseId;
use crate::results::confidence::Confidence;
use crate::stats::periods::overlap;

/// The verdict on a request whose client went away before it was slow.
pub(crate) const CANCELLED: &str = "cancelled by the client";

/// Whether a cancelled request was slow by then, so that its wait is what needs an explanation.
pub(super) fn was_slow(read: &Attribution, context: &ReadBaseline) -> bool {
    let median_ns = context.answered_ns.get(&read.facts.asked);
    median_ns.is_none_or(|median_ns| read.duration_ns >= median_ns.saturating_mul(SLOW_RATIO))
}

/// Explains a read that failed with `message`, given the verdict on its main wait.
pub(super) fn failure_cause(
    read: &Attribution,
    message: &str,
    wait: Blame,
    context: &ReadBaseline,
) -> Blame {
    let error_type = read.facts.error_type.as_deref();
    match known_error(error_type, message) {
        _ if read.facts.has_stale_term() => {
            Blame::new(CauseId::Refused, "the request was rejected")
        }
        Some((CauseId::LeaderChange, _))
            if read.facts.is_traced_write() && error_type == Some("leader_changed") =>
        {
            Blame::new(CauseId::LeaderChange, "leader election during the write")
        }
        // Its epoch was current when it was proposed.
        Some((CauseId::EpochChange, _))
            if read.facts.is_traced_write() && read.facts.role.is_some() =>
        {
            Blame::new(CauseId::SplitOrMerge, "region split or merge during the write")
        }
        Some((cause @ (CauseId::NoLeader | CauseId::LeaderChange), sentence)) => {
            leader_error(read, cause, context)
                .unwrap_or_else(|| Blame::new(cause, sentence).at_most(Confidence::Likely))
        }
        Some((
            cause @ (CauseId::MailboxFull | CauseId::SnapshotInstall | CauseId::ApplyLagReplica),
            sentence,
        )) => {
            let store = read.facts.store;
            Blame::new(cause, format!("{sentence}{}", on_store(store))).on(store)
        }
        Some((cause, sentence)) => Blame::new(cause, sentence),
        None if is_timeout(error_type, message) => timeout_cause(read, wait, context),
        None => Blame::new(CauseId::Refused, "the request was rejected"),
    }
}

/// Explains a request that spent most of its time between a vanished leader and its successor.
pub(super) fn vanished_leader(read: &Attribution, context: &ReadBaseline) -> Option<Blame> {
    let (period, half_ns) = (read.start_ns..read.end_ns(), read.duration_ns / 2);
    let is_during = |leader: &&VanishedLeader| {
        leader.leaderless.contains(&(period.end - half_ns))
            && overlap(&leader.leaderless, &period) >= half_ns
    };
    let leader = context.around.spans.timelines.vanished.iter().find(is_during)?;

    let blame = Blame::new(CauseId::LeaderChange, leader.describe()).on(leader.store);
    Some(blame.at_most(Confidence::Likely).advising(VanishedLeader::HELP))
}

fn timeout_cause(read: &Attribution, wait: Blame, context: &ReadBaseline) -> Blame {
    let facts = &read.facts;
    if let Some(median) = context.answered_ns.get(&facts.asked)
        && read.duration_ns < *median
    {
        let (waited, median) = (write_duration(read.duration_ns), write_duration(*median));
        return Blame::new(
            CauseId::Deadline,
            format!("timed out after {waited}, below the p50 of {median}"),
        );
    }
    if read.in_state_ns(WaitState::Mailbox) > read.duration_ns / 2 {
        return mailbox_cause(facts.stay.as_ref());
    }
    if read.in_state_ns(WaitState::ApplyLag) + read.in_state_ns(WaitState::Backoff)
        > read.duration_ns / 2
        && wait.cause != CauseId::QuorumSlow
    {
        return wait;
    }
    if facts.asked_leader() && !facts.is_traced_write() {
        let previous =
            facts.region.and_then(|region| context.around.leaders(region, read.end_ns()).before);
        let leader = facts.leader.or(previous).filter(|store| Some(*store) != facts.store);
        let request = format!("ReadIndex from {} timed out", store_or(facts.store, "a follower"));
        if context.around.may_lack_steps(read) {
            return Blame::new(CauseId::QuorumSlow, request).naming(facts.store);
        }

        let sign = if facts.questions_ns.is_empty() {
            "no sign that it reached"
        } else {
            "no response from"
        };
        let blame =
            Blame::new(CauseId::ReadIndexLate, format!("{request}; {sign} {}", the_leader(leader)));
        return match facts.store.zip(leader) {
            Some(link) => blame.on_link(link),
            None => blame.naming(facts.store),
        };
    }
    if facts.role.is_some() && facts.acks.is_empty()
        || read.in_state_ns(WaitState::Quorum) > read.duration_ns / 2
    {
        return Blame::new(CauseId::QuorumSlow, "timed out waiting for a quorum");
    }
    Blame::new(CauseId::Deadline, "deadline exceeded")
}

/// Says what is known about a read that found no leader. Its error speaks only for its own store, so an
/// election needs a span, or another store that served reads as the leader.
fn leader_error(read: &Attribution, cause: CauseId, context: &ReadBaseline) -> Option<Blame> {
    let (region, store) = (read.facts.region?, read.facts.store?);
    // A deposed leader fails its writes only once the next leader has overwritten their entries.
    let (at_ns, requests) = match read.facts.is_traced_write() {
        true => (read.end_ns() - read.duration_ns / 2, "writes"),
        false => (read.end_ns(), "reads"),
    };
    let Leaders { before, after, gap_ns, .. } = context.around.leaders(region, at_ns);

    // The requests around it show only a part of an election, and a deposed leader still answers some.
    if let Some((lost, election)) = context.around.spans.timelines.election_at(Some(region), at_ns)
    {
        let length = write_duration(election.end - election.start);
        let sentence = format!("leader election: store {lost} was lost, {length} without a leader");
        return Some(Blame::new(CauseId::LeaderChange, sentence).on(lost));
    }

    let recorded = context.around.spans.timelines.states.leader_at(store, Some(region), at_ns);
    if let Some((before, after)) = before.zip(after)
        && before != after
        && (before == store || recorded.is_none())
    {
        let gap = write_duration(gap_ns);
        let sentence =
            format!("leader election: store {after} took over, {gap} without {requests}");
        return Some(Blame::new(CauseId::LeaderChange, sentence).on(before).naming(after));
    }

    if let Some(successor) = before
        && successor != store
        && recorded.is_none()
        && cause == CauseId::LeaderChange
        && context.around.has_led(region, store, at_ns)
    {
        let sentence = format!("leader election: store {successor} took over from store {store}");
        let blame = Blame::new(CauseId::LeaderChange, sentence).on(store).naming(successor);
        return Some(blame.at_most(Confidence::Likely));
    }

    if cause == CauseId::NoLeader || read.facts.error_type.as_deref() == Some("leader_changed") {
        let blame = Blame::new(CauseId::NoLeader, format!("store {store} knew no leader"));
        return Some(blame.naming(store).at_most(Confidence::Likely).advising(
            "check that this store reaches the others, and that a majority of the voters is up",
        ));
    }

    // The error names another leader, and nothing shows that this store has just led.
    let leader = recorded.or(before).filter(|leader| *leader != store)?;
    let sentence = format!("{requests} sent to store {store}, but the leader is store {leader}");
    (read.facts.error_type.as_deref() == Some("not_leader")).then(|| {
        Blame::new(CauseId::Refused, sentence)
            .naming(store)
            .advising("send them to the leader that the error names, or use replica reads")
    })
}

//! The verdict on a read or write that failed, or that succeeded only after a failed attempt.

use crate::explain::read::attribution::Attribution;
use crate::explain::read::causes::Cause;
use crate::explain::read::evidence::{store_or, the_leader};
use crate::explain::read::quorum::{SLOW_RATIO, mailbox_cause};
use crate::explain::read::surroundings::Leaders;
use crate::explain::read::verdict::ReadBaseline;
use raftlens_model::WaitState;
use raftlens_model::duration::write_duration;

/// Known errors: the `error.type`, parts of the message for traces that record no type, the cause,
/// and the sentence.
const ERRORS: &[(&str, &[&str], Cause, &str)] = &[
    (
        "new_leader",
        &["has not committed an entry of its term"],
        Cause::NewLeader,
        "the new leader had not yet committed an entry of its term",
    ),
    ("no_leader", &["none is known"], Cause::NoLeader, "no known leader"),
    (
        "leader_changed",
        &["leader or term changed", "led when the read arrived"],
        Cause::LeaderChange,
        "leader election during the read",
    ),
    ("not_leader", &["not the leader"], Cause::LeaderChange, "sent to a former leader"),
    ("stale_command", &[], Cause::LeaderChange, "the leader changed before the response"),
    (
        "proposal_refused",
        &[],
        Cause::LeaseSuspect,
        "proposal dropped (leader transfer, or too many uncommitted entries)",
    ),
    ("region_splitting", &["being split"], Cause::SplitOrMerge, "region split in progress"),
    ("region_merging", &["being merged"], Cause::SplitOrMerge, "region merge in progress"),
    ("epoch_not_match", &["is at epoch"], Cause::EpochChange, "stale region epoch"),
    ("server_is_busy", &["busy"], Cause::MailboxFull, "the region's mailbox was full"),
    (
        "waits_for_snapshot",
        &["waits for a snapshot"],
        Cause::SnapshotInstall,
        "the replica was installing a snapshot",
    ),
    (
        "waits_for_data",
        &["waits for its data"],
        Cause::SnapshotInstall,
        "the replica had no data yet",
    ),
    (
        "replica_lags",
        &["lags too far behind"],
        Cause::ApplyLagReplica,
        "the replica lagged too far behind",
    ),
];

/// The `error.type` of a timeout, and a part of its message.
const DEADLINE_EXCEEDED: (&str, &str) = ("deadline_exceeded", "no answer within");

/// The verdict on a request whose client went away before it was slow.
pub(super) const CANCELLED: &str = "cancelled by the client";

/// Whether an `error.type` is a cancellation: that of the convention, of gRPC, or of Go's `context`.
pub(super) fn is_cancellation(error_type: &str) -> bool {
    ["cancelled", "canceled", "context.Canceled", "context canceled"]
        .iter()
        .any(|name| error_type.eq_ignore_ascii_case(name))
}

/// Whether a cancelled request was slow by then, so that its wait is what needs an explanation.
pub(super) fn was_slow(read: &Attribution, context: &ReadBaseline) -> bool {
    let median_ns = context.answered_ns.get(&read.facts.asked);
    median_ns.is_none_or(|median_ns| read.duration_ns >= median_ns.saturating_mul(SLOW_RATIO))
}

/// Looks up an error by its type, or by its message if it has no type.
pub(super) fn known_error(
    error_type: Option<&str>,
    message: &str,
) -> Option<(Cause, &'static str)> {
    let matches = |(known, parts, ..): &&(&str, &[&str], Cause, &str)| match error_type {
        Some(error_type) => error_type == *known,
        None => parts.iter().any(|part| message.contains(part)),
    };
    ERRORS.iter().find(matches).map(|(.., cause, sentence)| (*cause, *sentence))
}

/// Whether a failed read timed out.
pub(super) fn is_timeout(error_type: Option<&str>, message: &str) -> bool {
    error_type
        .map_or_else(|| message.contains(DEADLINE_EXCEEDED.1), |kind| kind == DEADLINE_EXCEEDED.0)
}

/// Explains a read that failed with `message`.
pub(super) fn failure_cause(
    read: &Attribution,
    message: &str,
    context: &ReadBaseline,
) -> (Cause, String) {
    let error_type = read.facts.error_type.as_deref();
    match known_error(error_type, message) {
        Some((Cause::LeaderChange, _))
            if read.facts.is_traced_write() && error_type == Some("leader_changed") =>
        {
            (Cause::LeaderChange, "leader election during the write".to_owned())
        }
        // Its epoch was current when it was proposed.
        Some((Cause::EpochChange, _))
            if read.facts.is_traced_write() && read.facts.role.is_some() =>
        {
            (Cause::SplitOrMerge, "region split or merge during the write".to_owned())
        }
        Some((cause @ (Cause::NoLeader | Cause::LeaderChange), sentence)) => {
            leaderless_cause(read, cause, context).unwrap_or_else(|| (cause, sentence.to_owned()))
        }
        Some((cause, sentence)) => (cause, sentence.to_owned()),
        None if is_timeout(error_type, message) => timeout_cause(read, context),
        None => (Cause::Refused, "the request was rejected".to_owned()),
    }
}

fn timeout_cause(read: &Attribution, context: &ReadBaseline) -> (Cause, String) {
    let facts = &read.facts;
    if let Some(median) = context.answered_ns.get(&facts.asked)
        && read.duration_ns < *median
    {
        let (waited, median) = (write_duration(read.duration_ns), write_duration(*median));
        return (Cause::Deadline, format!("timed out after {waited}, below the p50 of {median}"));
    }
    if read.in_state_ns(WaitState::Mailbox) > read.duration_ns / 2 {
        return mailbox_cause(facts.stay.as_ref());
    }
    if facts.asked_leader() && !facts.is_traced_write() {
        let previous =
            facts.region.and_then(|region| context.around.leaders(region, read.end_ns()).before);
        let leader =
            the_leader(facts.leader.or(previous).filter(|store| Some(*store) != facts.store));
        let request = format!("ReadIndex from {} timed out", store_or(facts.store, "a follower"));
        return match facts.questions_ns.is_empty() {
            _ if context.around.may_lack_steps(read) => (Cause::QuorumSlow, request),
            true => (Cause::ReadIndexLate, format!("{request}; no sign that it reached {leader}")),
            false => (Cause::ReadIndexLate, format!("{request}; no response from {leader}")),
        };
    }
    if facts.role.is_some() && facts.acks.is_empty() {
        return (Cause::QuorumSlow, "timed out waiting for a quorum".to_owned());
    }
    (Cause::Deadline, "deadline exceeded".to_owned())
}

/// Distinguishes an election, a long period without a leader and a replica that was cut off. The
/// read's own error cannot; the reads around it can.
fn leaderless_cause(
    read: &Attribution,
    cause: Cause,
    context: &ReadBaseline,
) -> Option<(Cause, String)> {
    let (region, store) = (read.facts.region?, read.facts.store?);
    // A deposed leader fails its writes only once the next leader has overwritten their entries.
    let (at_ns, requests) = match read.facts.is_traced_write() {
        true => (read.end_ns() - read.duration_ns / 2, "writes"),
        false => (read.end_ns(), "reads"),
    };
    let Leaders { before, after, gap_ns, was_long } = context.around.leaders(region, at_ns);
    let gap = write_duration(gap_ns);
    if was_long {
        let length = if after.is_some() { format!("for {gap}") } else { "from then on".to_owned() };
        return Some((
            Cause::NoLeader,
            format!("no leader (region {region} was leaderless {length})"),
        ));
    }
    let after = after?;
    if before.is_some_and(|before| before != after) {
        let sentence =
            format!("leader election: store {after} took over, {gap} without {requests}");
        return Some((Cause::LeaderChange, sentence));
    }
    if after == store {
        return None;
    }
    // The leader did not change, so this replica was out of contact.
    if cause == Cause::NoLeader
        && context.around.installs_snapshot_next(region, store, read.end_ns())
    {
        let sentence = format!("store {store} had been cut off and needed a snapshot");
        return Some((Cause::SnapshotInstall, sentence));
    }
    Some((Cause::LeaderChange, format!("store {store} did not know the leader (store {after})")))
}

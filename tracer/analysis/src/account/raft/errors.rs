//! The errors with which a Raft read or write can fail.

use crate::results::cause::CauseId;

/// The `error.type` of a request whose store was down, or stopped before it responded.
pub(crate) const STORE_DOWN: &str = "stopped";

/// The sentence for a request that a new leader held or rejected.
pub(crate) const NEW_LEADER: &str = "the new leader had not yet committed an entry of its term";

/// Known errors: the `error.type`, parts of the message for traces that record no type, the cause,
/// and the sentence.
const ERRORS: &[(&str, &[&str], CauseId, &str)] = &[
    ("new_leader", &["has not committed an entry of its term"], CauseId::NewLeader, NEW_LEADER),
    ("no_leader", &["none is known"], CauseId::NoLeader, "no known leader"),
    (
        "leader_changed",
        &["leader or term changed", "led when the read arrived"],
        CauseId::LeaderChange,
        "the store lost its leader during the read",
    ),
    (
        "not_leader",
        &["not the leader"],
        CauseId::LeaderChange,
        "sent to a store that is not the leader",
    ),
    (STORE_DOWN, &[], CauseId::MemberDown, "the store was down"),
    ("stale_command", &[], CauseId::LeaderChange, "the leader changed before the response"),
    (
        "proposal_refused",
        &[],
        CauseId::LeaseSuspect,
        "proposal dropped (leader transfer, or too many uncommitted entries)",
    ),
    ("region_splitting", &["being split"], CauseId::SplitOrMerge, "region split in progress"),
    ("region_merging", &["being merged"], CauseId::SplitOrMerge, "region merge in progress"),
    ("epoch_not_match", &["is at epoch"], CauseId::EpochChange, "stale region epoch"),
    ("server_is_busy", &["busy"], CauseId::MailboxFull, "the region's mailbox was full"),
    (
        "waits_for_snapshot",
        &["waits for a snapshot"],
        CauseId::SnapshotInstall,
        "the replica was installing a snapshot",
    ),
    (
        "waits_for_data",
        &["waits for its data"],
        CauseId::SnapshotInstall,
        "the replica had no data yet",
    ),
    (
        "replica_lags",
        &["lags too far behind"],
        CauseId::ApplyLagReplica,
        "the replica lagged too far behind",
    ),
];

/// The `error.type` of a timeout, and a part of its message.
const DEADLINE_EXCEEDED: (&str, &str) = ("deadline_exceeded", "no answer within");

/// Whether an `error.type` is a cancellation: that of the convention, of gRPC, or of Go's `context`.
pub(crate) fn is_cancellation(error_type: &str) -> bool {
    ["cancelled", "canceled", "context.Canceled", "context canceled"]
        .iter()
        .any(|name| error_type.eq_ignore_ascii_case(name))
}

/// Looks up an error by its type, or by its message if it has no type.
pub(crate) fn known_error(
    error_type: Option<&str>,
    message: &str,
) -> Option<(CauseId, &'static str)> {
    let matches = |(known, parts, ..): &&(&str, &[&str], CauseId, &str)| match error_type {
        Some(error_type) => error_type == *known,
        None => parts.iter().any(|part| message.contains(part)),
    };
    ERRORS.iter().find(matches).map(|(.., cause, sentence)| (*cause, *sentence))
}

/// Whether a failed read timed out.
pub(crate) fn is_timeout(error_type: Option<&str>, message: &str) -> bool {
    error_type
        .map_or_else(|| message.contains(DEADLINE_EXCEEDED.1), |kind| kind == DEADLINE_EXCEEDED.0)
}

/// Whether an `error.type` ends the wait of a pending read. Any other rejects a read when it arrives.
pub(crate) fn ends_a_wait(error_type: &str) -> bool {
    [DEADLINE_EXCEEDED.0, STORE_DOWN, "leader_changed", "cancelled"].contains(&error_type)
}

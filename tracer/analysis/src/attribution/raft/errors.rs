//! The errors with which a Raft request can fail, or a store can stop.
//!
//! The table has each code of the reference store, except for timeouts and cancellations, whose cause is
//! that of their wait. `tests/oracle/errors.rs` compares the two.

use super::client_side::{READ_POOL_BUSY, READ_POOL_FULL, SAFE_TS_LAGS};
use crate::results::cause::Cause;

/// The `error.type` of a request whose store was down, or stopped before it responded.
pub const STORE_DOWN: &str = "stopped";

/// The `error.type` of any other failure of the engine than a full disk.
pub(crate) const STORAGE_ERROR: &str = "engine";

/// The sentence for a request that a new leader held or rejected.
pub(crate) const NEW_LEADER: &str = "the new leader had not yet committed an entry of its term";

/// An error, and what it says of its cause.
#[derive(Clone, Copy)]
pub(crate) struct KnownError {
    /// Its `error.type`.
    code: &'static str,
    /// Parts of its message, for traces that record no type.
    parts: &'static [&'static str],
    pub(crate) cause: Cause,
    pub(crate) sentence: &'static str,
}

impl KnownError {
    /// Whether the store that returned it is at fault.
    pub(crate) fn is_of_store(self) -> bool {
        use Cause::*;
        matches!(
            self.cause,
            MailboxFull
                | SnapshotInstall
                | ApplyLagReplica
                | OutOfSpace
                | Engine
                | StoreQueue
                | SafeTsLag
        )
    }
}

const fn row(
    code: &'static str,
    parts: &'static [&'static str],
    cause: Cause,
    sentence: &'static str,
) -> KnownError {
    KnownError { code, parts, cause, sentence }
}

#[rustfmt::skip]
const ERRORS: &[KnownError] = {
    use Cause::*;
    &[
        row("new_leader", &["has not committed an entry of its term"], NewLeader, NEW_LEADER),
        row("no_leader", &["none is known"], NoLeader, "no known leader"),
        row("leader_changed", &["leader or term changed", "led when the read arrived"], LeaderChange, "the store lost its leader during the read"),
        row("not_leader", &["not the leader"], LeaderChange, "sent to a store that is not the leader"),
        row("stale_command", &[], LeaderChange, "the leader changed before the response"),
        row("proposal_refused", &[], LeaseSuspect, "proposal dropped (leader transfer, or too many uncommitted entries)"),
        row("region_splitting", &["being split"], SplitOrMerge, "region split in progress"),
        row("region_merging", &["being merged"], SplitOrMerge, "region merge in progress"),
        row("epoch_not_match", &["is at epoch"], EpochChange, "stale region epoch"),

        row(STORE_DOWN, &[], MemberDown, "the store was down"),
        row("broken", &[], MemberDown, "a thread panicked"),
        row("disk_full", &["disk is full"], OutOfSpace, "disk full"),
        row(STORAGE_ERROR, &[], Engine, "storage error"),
        row("server_is_busy", &["busy"], MailboxFull, "the region's mailbox was full"),
        row(READ_POOL_FULL, &[], StoreQueue, "read pool full"),
        row(READ_POOL_BUSY, &[], StoreQueue, "read pool busy"),
        row(SAFE_TS_LAGS, &[], SafeTsLag, "safe-ts lag"),
        row("waits_for_snapshot", &["waits for a snapshot"], SnapshotInstall, "the replica was installing a snapshot"),
        row("waits_for_data", &["waits for its data"], SnapshotInstall, "the replica had no data yet"),
        row("replica_lags", &["lags too far behind"], ApplyLagReplica, "the replica lagged too far behind"),

        row("store_not_match", &[], Refused, "the request was meant for another store"),
        row("peer_not_match", &[], Refused, "the request was meant for another peer"),
        row("region_not_found", &[], Refused, "the region was not on that store"),
        row("key_not_in_region", &[], Refused, "the key was not in the region"),
        row("no_region_for_key", &[], Refused, "no known region had the key"),
        row("is_witness", &[], Refused, "the replica is a witness, and has no data"),
        row("data_is_not_ready", &[], Refused, "the replica's data was not ready"),
        row("read_index_not_ready", &[], Refused, "no read index was available"),
        row("flashback_in_progress", &[], Refused, "flashback in progress"),
        row("flashback_not_prepared", &[], Refused, "flashback was not prepared"),
        row("invalid_admin", &[], Refused, "the admin command was invalid"),
    ]
};

/// The `error.type` of a timeout, and a part of its message.
const DEADLINE_EXCEEDED: (&str, &str) = ("deadline_exceeded", "no answer within");

/// Whether an `error.type` is a cancellation: that of the convention, of gRPC, or of Go's `context`.
pub(crate) fn is_cancellation(error_type: &str) -> bool {
    ["cancelled", "canceled", "context.Canceled", "context canceled"]
        .iter()
        .any(|name| error_type.eq_ignore_ascii_case(name))
}

/// Looks up an error by its type, or by its message if it has no type.
pub(crate) fn known_error(error_type: Option<&str>, message: &str) -> Option<KnownError> {
    let matches = |known: &KnownError| match error_type {
        Some(error_type) => error_type == known.code,
        None => known.parts.iter().any(|part| message.contains(part)),
    };
    ERRORS.iter().copied().find(matches)
}

/// Whether a failed read timed out.
pub(crate) fn is_timeout(error_type: Option<&str>, message: &str) -> bool {
    error_type
        .map_or_else(|| message.contains(DEADLINE_EXCEEDED.1), |kind| kind == DEADLINE_EXCEEDED.0)
}

/// Whether an `error.type` says that a client and its store disagree on a region. Either may be out of date.
pub(crate) fn is_region_mismatch(error_type: &str) -> bool {
    ["region_not_found", "epoch_not_match", "key_not_in_region"].contains(&error_type)
}

/// Whether an `error.type` ends the wait of a pending read. Any other rejects a read when it arrives.
pub(crate) fn ends_a_wait(error_type: &str) -> bool {
    [DEADLINE_EXCEEDED.0, STORE_DOWN, "leader_changed", "cancelled"].contains(&error_type)
}

//! The span convention for Raft reads and writes: the role that a span name stands for.
//!
//! `docs/spans.md` documents it. Besides the neutral `raft.*` names, those of the
//! [stages](raftlens_model::internal::read_stages) of TiKV's read path, which `raftlens-core` records, are valid.

use raftlens_model::internal::view::{Key, SpanView};
use raftlens_model::read_stages::StageRole;

/// The role of a span in a Raft store.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Role {
    /// A whole read on the node that serves it.
    Read,
    /// One ReadIndex attempt, from the request to the confirmed index.
    ReadIndex,
    /// A whole write on the node that proposes it.
    Write,
    /// One proposal, from the request until its entry is committed.
    Commit,
    /// The wait until the applied index reaches the read index, or the entry of a write.
    ApplyWait,
    /// Reading the state machine.
    StorageRead,
    /// Handling one Raft message.
    Step,
    /// One heartbeat RPC from the leader to a voter, in libraries without one-way messages.
    Heartbeat,
    /// Appending to the Raft log, with its fsync.
    Persist,
    /// Applying committed entries.
    Apply,
    /// Marks the end of a period in which the Raft loop was not scheduled.
    Stall,
    /// The time from a node's last contact with a leader until it knows the next.
    Election,
    /// A state that a store recorded with `raft.elapsed_ns`. Unlike the spans above, only rare or slow
    /// ones exist, so they say nothing about what is normal.
    Fact,
    /// `raftlens-core`: the retries of a request, from its first failure on.
    Retry,
    /// `raftlens-core`: one of those retries.
    RetryAttempt,
    /// TiKV: the local reader forwards the read.
    Route,
    /// TiKV: the Raft thread takes the read from its mailbox.
    Propose,
    /// TiKV: the lease is inspected.
    Inspect,
    /// TiKV: the confirmed read is served, or the applied write answered.
    ApplyReads,
    /// `raftlens-core`: the leader has persisted the entry of a write.
    Persisted,
    /// TiKV: a Ready round that reads are waiting for.
    ReadyRound,
}

/// The neutral span names.
pub(crate) const NEUTRAL_NAMES: [(&str, Role); 12] = [
    ("raft.read", Role::Read),
    ("raft.read_index", Role::ReadIndex),
    ("raft.write", Role::Write),
    ("raft.commit", Role::Commit),
    ("raft.apply_wait", Role::ApplyWait),
    ("raft.storage_read", Role::StorageRead),
    ("raft.step", Role::Step),
    ("raft.heartbeat", Role::Heartbeat),
    ("raft.persist", Role::Persist),
    ("raft.apply", Role::Apply),
    ("raft.stall", Role::Stall),
    ("raft.election", Role::Election),
];

impl Role {
    /// Whether the span is one attempt to get a quorum.
    pub(crate) fn is_attempt(self) -> bool {
        matches!(self, Role::ReadIndex | Role::Commit)
    }

    /// Returns the role of a span. TiKV's names are common words, so they count only inside a read
    /// or together with `raft.store_id`.
    pub(crate) fn from_span<'a>(span: impl SpanView<'a>) -> Option<Role> {
        match StageRole::of(span.name()) {
            Some(StageRole::Request) => return Some(Role::Read),
            Some(StageRole::Route) => return Some(Role::Route),
            Some(StageRole::Propose) => return Some(Role::Propose),
            Some(StageRole::Inspect) => return Some(Role::Inspect),
            // The function of the same name, which serves a batch of reads, has no applied index.
            Some(StageRole::ApplyReads) if span.has(Key::AppliedIndex) => {
                return Some(Role::ApplyReads);
            }
            _ => {}
        }

        match &**span.name() {
            // An admin command has the same span, without keys.
            "async_write" if span.has(Key::WrittenKeys) && span.has(Key::Store) => {
                Some(Role::Write)
            }
            "on_persisted" if span.has(Key::Disk) => Some(Role::Persisted),
            "answer_write" if span.has(Key::Apply) => Some(Role::ApplyReads),
            "step" => Some(Role::Step),
            "collect_ready" | "post_apply" => Some(Role::ReadyRound),
            "raft.retry" => Some(Role::Retry),
            "raft.attempt" => Some(Role::RetryAttempt),
            name if name.starts_with("raft.") && span.store_fact().is_some() => Some(Role::Fact),
            name => neutral_role(name),
        }
    }
}

/// Returns the role of a neutral span name.
pub(crate) fn neutral_role(name: &str) -> Option<Role> {
    name.strip_prefix("raft.")?;
    NEUTRAL_NAMES.iter().find(|(known, _)| *known == name).map(|(_, role)| *role)
}

/// The Raft messages that a read or a write causes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RoleMessageKind {
    Heartbeat,
    HeartbeatResponse,
    ReadIndex,
    ReadIndexResponse,
    Append,
    AppendResponse,
    /// A write that a follower forwards to its leader.
    Proposal,
}

impl RoleMessageKind {
    /// Parses `message.type`: a neutral name, or the name in raft-rs or etcd-io/raft.
    pub(crate) fn from_span<'a>(span: impl SpanView<'a>) -> Option<RoleMessageKind> {
        match &**span.text(Key::MessageType)? {
            "heartbeat" | "MsgHeartbeat" => Some(RoleMessageKind::Heartbeat),
            "heartbeat_response" | "MsgHeartbeatResponse" | "MsgHeartbeatResp" => {
                Some(RoleMessageKind::HeartbeatResponse)
            }
            "read_index" | "MsgReadIndex" => Some(RoleMessageKind::ReadIndex),
            "read_index_response" | "MsgReadIndexResp" => Some(RoleMessageKind::ReadIndexResponse),
            "proposal" | "MsgPropose" | "MsgProp" => Some(RoleMessageKind::Proposal),
            "append" | "MsgAppend" | "MsgApp" => Some(RoleMessageKind::Append),
            "append_response" | "MsgAppendResponse" | "MsgAppResp" => {
                Some(RoleMessageKind::AppendResponse)
            }
            _ => None,
        }
    }
}

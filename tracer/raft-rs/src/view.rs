//! What the adapter reads of a Raft node and its messages, in types that belong to no copy of raft-rs.
//!
//! A fork, or a revision from git, is another crate than the published one. So only a macro names the
//! types of raft-rs, and it expands against the host's copy.

use crate::id_attribute;

/// The Raft ID that stands for no node.
pub(crate) const NO_NODE: u64 = 0;

/// Maps the Raft ID of a replica to the ID of its store.
pub(crate) type StoreIds = dyn Fn(u64) -> u64 + Send + Sync;

/// The state of a node that any call can change.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct NodeStatus {
    /// Its Raft ID.
    pub id: u64,
    /// Its term.
    pub term: u64,
    /// The Raft ID of its leader, or zero.
    pub leader_id: u64,
    /// Whether it is the leader.
    pub is_leader: bool,
    /// Its commit index.
    pub committed: u64,
    /// The index that the host has reported as applied.
    pub applied: u64,
}

/// A ReadIndex request that waits for its quorum on the leader.
#[derive(Clone, Copy, Debug)]
pub struct PendingRound<'a> {
    /// Its request context.
    pub context: &'a [u8],
    /// Whether it is the request of another node.
    pub is_forwarded: bool,
}

/// Read access to a `Raft`.
pub trait RaftView {
    /// Returns its current state.
    fn status(&self) -> NodeStatus;
    /// Whether it has voted in its term.
    fn has_voted(&self) -> bool;
    /// Returns the number of ticks between two heartbeats.
    fn heartbeat_ticks(&self) -> usize;
    /// Returns the index of its last entry.
    fn last_index(&self) -> u64;
    /// Whether it has committed an entry of its term.
    fn has_committed_in_term(&self) -> bool;
    /// Whether it is handing its leadership over.
    fn is_transferring(&self) -> bool;
    /// Visits the Raft ID of each voter and learner.
    fn for_each_member(&self, visit: &mut dyn FnMut(u64));
    /// Whether a node votes, in either half of a joint configuration.
    fn is_voter(&self, id: u64) -> bool;
    /// Returns the last index that a member is known to have; `None` for any other node.
    fn matched(&self, id: u64) -> Option<u64>;
    /// Returns a pending round by its position, the oldest first.
    fn pending_round(&self, position: usize) -> Option<PendingRound<'_>>;
    /// Whether a node has acknowledged a pending round.
    fn has_acked(&self, context: &[u8], id: u64) -> bool;
    /// Whether a pending round has a quorum with the ack of a node, and none without.
    fn completes_round(&self, context: &[u8], id: u64) -> bool;
}

/// The types of message that the adapter tells apart.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MessageKind {
    /// `MsgHeartbeat`.
    Heartbeat,
    /// `MsgHeartbeatResponse`.
    HeartbeatResponse,
    /// `MsgAppend`.
    Append,
    /// `MsgAppendResponse`.
    AppendResponse,
    /// `MsgReadIndex`.
    ReadIndex,
    /// `MsgReadIndexResp`.
    ReadIndexResponse,
    /// `MsgTimeoutNow`, or the request for a vote that follows it.
    Transfer,
    /// Any other.
    Other,
}

impl MessageKind {
    /// Returns the `message.type` of the span convention.
    pub(crate) fn name(self) -> &'static str {
        match self {
            MessageKind::Heartbeat => "heartbeat",
            MessageKind::HeartbeatResponse => "heartbeat_response",
            MessageKind::Append => "append",
            MessageKind::AppendResponse => "append_response",
            MessageKind::ReadIndex => "read_index",
            MessageKind::ReadIndexResponse => "read_index_response",
            MessageKind::Transfer | MessageKind::Other => "other",
        }
    }
}

/// A received message.
#[derive(Clone, Copy, Debug)]
pub struct MessageView<'a> {
    /// Its type.
    pub kind: MessageKind,
    /// The Raft ID of its sender.
    pub from: u64,
    /// Its term; zero for a forwarded request.
    pub term: u64,
    /// The request context of the read that caused it, or nothing.
    pub context: &'a [u8],
    /// For an append, the index before its entries. For its response, the last index that was accepted.
    pub index: u64,
    /// Whether it is a rejection.
    pub is_rejection: bool,
    /// The number of its entries.
    pub entries: usize,
    /// The size of their data, in bytes.
    pub entry_bytes: usize,
}

/// A node at one moment, with the stores of its group.
pub(crate) struct Observed<'a> {
    pub(crate) raft: &'a dyn RaftView,
    /// `None` if each Raft ID is that of its store.
    pub(crate) store_ids: Option<&'a StoreIds>,
    /// The time on a monotonic clock, in nanoseconds.
    pub(crate) now_ns: u64,
}

impl Observed<'_> {
    /// Returns the store of a replica.
    pub(crate) fn store(&self, raft_id: u64) -> i64 {
        id_attribute(self.store_ids.map_or(raft_id, |store_of| store_of(raft_id)))
    }
}

/// Defines `View`, which is a [`RaftView`], and `message_view`, for the copy of raft-rs of this name.
#[doc(hidden)]
#[macro_export]
macro_rules! __raft_view {
    ($raft:ident) => {
        struct View<'a, T: $raft::Storage>(&'a $raft::Raft<T>);

        impl<T: $raft::Storage> $crate::internal::RaftView for View<'_, T> {
            fn status(&self) -> $crate::internal::NodeStatus {
                $crate::internal::NodeStatus {
                    id: self.0.id,
                    term: self.0.term,
                    leader_id: self.0.leader_id,
                    is_leader: self.0.state == $raft::StateRole::Leader,
                    committed: self.0.raft_log.committed,
                    applied: self.0.raft_log.applied,
                }
            }

            fn has_voted(&self) -> bool {
                self.0.vote != 0
            }

            fn heartbeat_ticks(&self) -> usize {
                self.0.heartbeat_timeout()
            }

            fn last_index(&self) -> u64 {
                self.0.raft_log.last_index()
            }

            fn has_committed_in_term(&self) -> bool {
                self.0.commit_to_current_term()
            }

            fn is_transferring(&self) -> bool {
                self.0.lead_transferee.is_some()
            }

            fn for_each_member(&self, visit: &mut dyn FnMut(u64)) {
                self.0.prs().iter().for_each(|(id, _)| visit(*id));
            }

            fn is_voter(&self, id: u64) -> bool {
                self.0.prs().conf().voters().contains(id)
            }

            fn matched(&self, id: u64) -> Option<u64> {
                self.0.prs().get(id).map(|progress| progress.matched)
            }

            fn pending_round(&self, position: usize) -> Option<$crate::internal::PendingRound<'_>> {
                let context = self.0.read_only.read_index_queue.get(position)?;
                let from = self.0.read_only.pending_read_index.get(context)?.req.from;
                let is_forwarded = from != $raft::INVALID_ID && from != self.0.id;
                Some($crate::internal::PendingRound { context, is_forwarded })
            }

            fn has_acked(&self, context: &[u8], id: u64) -> bool {
                let round = self.0.read_only.pending_read_index.get(context);
                round.is_some_and(|round| round.acks.contains(&id))
            }

            fn completes_round(&self, context: &[u8], id: u64) -> bool {
                let Some(round) = self.0.read_only.pending_read_index.get(context) else {
                    return false;
                };
                let mut acks = round.acks.clone();
                if !acks.insert(id) || !self.0.prs().has_quorum(&acks) {
                    return false;
                }

                // One ack is no majority beside another voter, which saves the second count in a group of three.
                if round.acks.len() == 1 && self.is_voter(id) {
                    return true;
                }

                // After a membership change, the earlier acks alone can be a quorum.
                !self.0.prs().has_quorum(&round.acks)
            }
        }

        fn message_view(message: &$raft::eraftpb::Message) -> $crate::internal::MessageView<'_> {
            use $crate::internal::MessageKind as Kind;
            use $raft::eraftpb::MessageType as Type;

            // The field is an enum or an integer, and its getter has another name in some forks.
            let is = |kind: Type| message.msg_type as i32 == kind as i32;
            let is_transfer_vote =
                || is(Type::MsgRequestVote) && message.context[..] == *b"CampaignTransfer";

            let kind = match () {
                () if is(Type::MsgHeartbeat) => Kind::Heartbeat,
                () if is(Type::MsgHeartbeatResponse) => Kind::HeartbeatResponse,
                () if is(Type::MsgAppend) => Kind::Append,
                () if is(Type::MsgAppendResponse) => Kind::AppendResponse,
                () if is(Type::MsgReadIndex) => Kind::ReadIndex,
                () if is(Type::MsgReadIndexResp) => Kind::ReadIndexResponse,
                () if is(Type::MsgTimeoutNow) || is_transfer_vote() => Kind::Transfer,
                () => Kind::Other,
            };
            let context: &[u8] = match (kind, message.entries.first()) {
                (Kind::Heartbeat | Kind::HeartbeatResponse, _) => &message.context[..],
                (Kind::ReadIndex | Kind::ReadIndexResponse, Some(entry)) => &entry.data[..],
                _ => &[],
            };

            $crate::internal::MessageView {
                kind,
                from: message.from,
                term: message.term,
                context,
                index: message.index,
                is_rejection: message.reject,
                entries: message.entries.len(),
                entry_bytes: message.entries.iter().map(|entry| entry.data.len()).sum(),
            }
        }
    };
}

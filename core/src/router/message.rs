//! Messages between peers, and the other items in a region's mailbox.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use raft::eraftpb;

use crate::apply::ApplyRes;
use crate::clock::{Clock, Instant};
use crate::codec::message_type_name;
use crate::ids::RegionId;
use crate::peer_storage::MergedRegion;
use crate::region::{PeerMeta, Region, RegionEpoch};
use crate::request::admin::CommitMerge;
use crate::request::callback::RaftCommand;
use crate::snapshot::{SnapshotAsk, SnapshotPiece};
use crate::trace::context::TraceContext;
use crate::trace::log_wait::{LogWait, LogWriteTimes};

/// Identifies a cluster and its timing configuration. A message with another tag is rejected.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ClusterTag {
    /// The cluster ID.
    pub cluster_id: u64,
    /// A hash of the settings that must be equal on all stores (rule L16, gap H6); see
    /// [`Config::timing_fingerprint`](crate::Config::timing_fingerprint).
    pub timing: u64,
}

/// A message between two peers.
#[derive(Clone, Debug, PartialEq)]
pub struct RaftMessage {
    /// The sender's cluster and timing configuration.
    pub cluster: ClusterTag,
    /// The region.
    pub region_id: RegionId,
    /// The sending peer.
    pub from: PeerMeta,
    /// The receiving peer.
    pub to: PeerMeta,
    /// The sender's view of the region, set on raft-rs messages. A store without a peer uses it to
    /// decide whether to create one or to wait for a split.
    pub region: Option<Arc<Region>>,
    /// The sender's epoch.
    pub epoch: RegionEpoch,
    /// The content.
    pub payload: Payload,
    /// On a `MsgReadIndexResp`: the leader used its lease instead of a heartbeat round (rule P13).
    pub from_lease: bool,
    /// The W3C trace context of the read or write that caused the message, if any.
    pub trace: Option<TraceContext>,
    /// Arrival time on the receiver's clock, for measuring the mailbox wait; not transmitted. Set
    /// only if the message is traced or acknowledges a round that a traced read may have joined.
    ///
    /// Until the transport takes the message, it is the time up to which `kept` is measured.
    pub received_at: Option<Instant>,
    /// The delay on the sender. Set only if the message is traced, and for a read only on its first
    /// transmission.
    pub kept: Option<Kept>,
}

impl RaftMessage {
    /// Returns a wake-up in region 1, between peers that have the IDs of their stores.
    #[cfg(any(test, feature = "sim"))]
    #[doc(hidden)]
    pub fn between(from: u64, to: u64) -> RaftMessage {
        let peer = |id| PeerMeta { id, store_id: id, ..PeerMeta::default() };
        RaftMessage {
            cluster: ClusterTag::default(),
            region_id: RegionId(1),
            region: None,
            from: peer(from),
            to: peer(to),
            epoch: RegionEpoch::default(),
            payload: Payload::RegionWakeUp,
            from_lease: false,
            trace: None,
            received_at: None,
            kept: None,
        }
    }

    /// Notes that it was held until a write of the log was durable.
    pub(crate) fn add_log_wait(&mut self, write: LogWriteTimes) {
        if let (Some(kept), Some(built_at)) = (&mut self.kept, &mut self.received_at) {
            kept.log = write.wait_since(*built_at);
            kept.disk += kept.log.total();
            kept.wait += kept.log.total();
            *built_at = *built_at + kept.log.total();
        }
    }

    /// Extends the delay on the sender to the time at which the transport takes the message. The sender
    /// may have lost its CPU since it built the message, and that time must not count as transit.
    pub(crate) fn hand_over(&mut self, sender_clock: &dyn Clock) {
        if let (Some(kept), Some(built_at)) = (&mut self.kept, self.received_at.take()) {
            kept.wait += sender_clock.monotonic_raw_now().saturating_since(built_at);
        }
    }
}

/// The time between the cause of a message and its transmission.
///
/// An acknowledgement waits for the disk, and a heartbeat for the other regions in its poll round.
/// These are durations, so they are comparable across nodes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Kept {
    /// The total delay.
    pub wait: Duration,
    /// The part that it waited for the sender's disk.
    pub disk: Duration,
    /// The part that the sender's Raft thread spent polling regions.
    pub poller: Duration,
    /// The part of `disk` that it was held for the log writer.
    pub log: LogWait,
}

/// The content of a [`RaftMessage`].
#[derive(Clone, Debug, PartialEq)]
pub enum Payload {
    /// A raft-rs message.
    Raft(Box<eraftpb::Message>),
    /// A peer without a leader asks the others to leave hibernation (rule P7).
    RegionWakeUp,
    /// The ReadIndex request with this context was dropped and must be retried (gap H5).
    ReadIndexDropped(Vec<u8>),
    /// The receiver is not a member as of the sender's epoch.
    Removed,
    /// A request for a snapshot chunk.
    SnapshotAsk(Box<SnapshotAsk>),
    /// A snapshot chunk.
    SnapshotPiece(Box<SnapshotPiece>),
    /// An idle leader asks its followers to hibernate (rule Hb1).
    Hibernate(SleepPoint),
    /// A follower acknowledges the request and hibernates.
    HibernateAgreed(SleepPoint),
    /// A query or report about a merged region or a removed peer.
    StalePeer(Box<StalePeerMessage>),
}

/// Queries and reports about merged regions and removed peers, which let stale peers clean up.
#[derive(Clone, Debug, PartialEq)]
pub enum StalePeerMessage {
    /// To a peer of a merge source: the merge is committed.
    Taken {
        /// The target region, in its current or final state.
        into: Arc<Region>,
        /// The index of the source's `PrepareMerge`.
        commit: u64,
        /// The tail of the source's log, from the first entry that some peer lacked. Empty until
        /// requested with [`StalePeerMessage::IsBehind`].
        entries: Vec<eraftpb::Entry>,
    },
    /// Response to [`StalePeerMessage::Taken`]: the source peer needs the tail of its log.
    IsBehind {
        /// The source region.
        source: RegionId,
    },
    /// Response to [`StalePeerMessage::Taken`]: the source peer on this store is destroyed.
    Gone {
        /// The source region.
        source: RegionId,
    },
    /// Merge query, to a target peer or its tombstone: can the sender's merge still be committed?
    WillYouTake {
        /// The target's epoch in the `PrepareMerge`.
        expected: RegionEpoch,
        /// The index of the `PrepareMerge`.
        commit: u64,
    },
    /// Response to [`StalePeerMessage::WillYouTake`]: the target has changed, so the merge must be rolled back.
    Never {
        /// The index of the `PrepareMerge`.
        commit: u64,
    },
    /// Stale peer check, from a peer that has received nothing for a long time.
    AmIAMember,
    /// From a 0.1.0 tombstone: newer regions on that store cover the receiver's whole range.
    Inherited,
    /// The receiver is not a member as of the sender's epoch.
    Removed {
        /// A committed index at or after the removal, to pass on to peers that still need the
        /// receiver's vote. 0 if unknown.
        index: u64,
        /// The term of that entry.
        term: u64,
    },
    /// From the store of a removed peer whose vote the receiver needs: this entry is committed.
    Committed {
        /// The index of the entry. 0 from a 0.1.0 tombstone, which has none; it then means the
        /// membership change that produced the region attached to the message.
        index: u64,
        /// The term of the entry.
        term: u64,
    },
}

/// The leader's log position when it proposes hibernation. A follower agrees only if it matches.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SleepPoint {
    /// The leader's term.
    pub term: u64,
    /// The index of the last entry, which is committed.
    pub index: u64,
}

/// The ReadIndex context that a heartbeat response acknowledges.
pub fn acknowledged_read(message: &eraftpb::Message) -> Option<&[u8]> {
    let is_response = message.get_msg_type() == eraftpb::MessageType::MsgHeartbeatResponse;
    (is_response && !message.context.is_empty()).then_some(&message.context)
}

impl RaftMessage {
    /// The type of the message.
    pub fn kind(&self) -> MessageKind {
        match &self.payload {
            Payload::Raft(message) => MessageKind::Raft(message.get_msg_type()),
            Payload::RegionWakeUp => MessageKind::RegionWakeUp,
            Payload::ReadIndexDropped(_) => MessageKind::ReadIndexDropped,
            Payload::Removed => MessageKind::Removed,
            Payload::SnapshotAsk(_) => MessageKind::SnapshotAsk,
            Payload::SnapshotPiece(_) => MessageKind::SnapshotPiece,
            Payload::Hibernate(_) => MessageKind::Hibernate,
            Payload::HibernateAgreed(_) => MessageKind::HibernateAgreed,
            Payload::StalePeer(_) => MessageKind::StalePeerMessage,
        }
    }
}

/// The type of a message, for filters and logs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MessageKind {
    /// A raft-rs message type.
    Raft(eraftpb::MessageType),
    /// [`Payload::RegionWakeUp`].
    RegionWakeUp,
    /// [`Payload::ReadIndexDropped`].
    ReadIndexDropped,
    /// [`Payload::Removed`].
    Removed,
    /// [`Payload::SnapshotAsk`].
    SnapshotAsk,
    /// [`Payload::SnapshotPiece`].
    SnapshotPiece,
    /// [`Payload::Hibernate`].
    Hibernate,
    /// [`Payload::HibernateAgreed`].
    HibernateAgreed,
    /// [`Payload::StalePeer`].
    StalePeerMessage,
}

impl MessageKind {
    /// The types that are not from raft-rs.
    pub const OWN: [MessageKind; 8] = [
        MessageKind::RegionWakeUp,
        MessageKind::ReadIndexDropped,
        MessageKind::Removed,
        MessageKind::SnapshotAsk,
        MessageKind::SnapshotPiece,
        MessageKind::Hibernate,
        MessageKind::HibernateAgreed,
        MessageKind::StalePeerMessage,
    ];

    /// The name of the type, such as `MsgHeartbeat`.
    pub fn as_str(self) -> &'static str {
        match self {
            MessageKind::Raft(kind) => message_type_name(kind),
            MessageKind::RegionWakeUp => "RegionWakeUp",
            MessageKind::ReadIndexDropped => "ReadIndexDropped",
            MessageKind::Removed => "Removed",
            MessageKind::SnapshotAsk => "SnapshotAsk",
            MessageKind::SnapshotPiece => "SnapshotPiece",
            MessageKind::Hibernate => "Hibernate",
            MessageKind::HibernateAgreed => "HibernateAgreed",
            MessageKind::StalePeerMessage => "Fate",
        }
    }
}

impl fmt::Display for RaftMessage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (from, to) = (self.from.store_id, self.to.store_id);
        write!(f, "n{from} -> n{to} {} region={}", self.kind().as_str(), self.region_id)
    }
}

/// A store-local notification for a peer.
#[derive(Debug)]
pub enum CasualMessage {
    /// A reader found the lease about to expire (rule L17).
    RenewLease {
        /// The trace of the renewal.
        trace: Option<TraceContext>,
    },
    /// PD's response to a leader query.
    QueryRegionLeaderResp {
        /// The leader.
        leader: PeerMeta,
    },
    /// Another region overlaps this one, which should wake up and learn of the change.
    Wake,
    /// Campaign now, for the first election of a new region.
    Campaign,
    /// To a merge target: the local source is prepared.
    RequestMerge(Box<MergeRequest>),
    /// To a merge source: the local target is waiting for it.
    CatchUp(Box<CatchUp>),
    /// To a merge target: the local source has applied its log up to `commit`.
    CaughtUp { source: RegionId, commit: u64 },
    /// To a merge source: the merge is applied.
    Merged { into: RegionId },
    /// To a merge source: another region's snapshot replaces it. Sent only with rule M7 disabled.
    Superseded { by: RegionId },
    /// To a merge source: freeze, so that the target's snapshot can be installed.
    Freeze { by: RegionId, request: u64 },
    /// Response to `Freeze`: the source does nothing until it is destroyed or unfrozen.
    Frozen { source: RegionId, request: u64 },
    /// To a frozen source: the snapshot was not installed, so resume.
    Unfreeze,
}

/// A request that the target propose a `CommitMerge`, if it is the leader and still has `epoch`.
#[derive(Debug)]
pub struct MergeRequest {
    pub(crate) epoch: RegionEpoch,
    pub(crate) merge: CommitMerge,
    /// The regions that had been merged into the source.
    pub(crate) taken: Vec<MergedRegion>,
    /// The source has waited so long that a follower should forward the request to its leader.
    pub(crate) is_overdue: bool,
}

/// A request that a merge source apply its log up to `commit`.
#[derive(Debug)]
pub struct CatchUp {
    pub(crate) target: RegionId,
    pub(crate) commit: u64,
    /// The tail of the source's log, in case the peer lacks some of it.
    pub(crate) entries: Vec<eraftpb::Entry>,
}

/// An item in a region's mailbox.
#[derive(Debug)]
pub enum PeerMsg<S> {
    /// From another peer.
    RaftMessage(Box<RaftMessage>),
    /// A client's request, with its callback.
    RaftCommand(Box<RaftCommand<S>>),
    /// From the apply worker.
    ApplyRes(ApplyRes),
    /// From the log writer: a write of this region is durable.
    Persisted,
    /// A Raft tick.
    Tick,
    /// A store-local notification.
    Casual(CasualMessage),
}

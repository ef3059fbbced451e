//! Validates messages from other stores before they have any effect.
//!
//! The store checks the envelope ([`MessageGate`]) and the peer checks the content
//! ([`check_for_replica`]). raft-rs trusts its caller and panics on a commit index beyond its log,
//! for example, so messages that only a faulty or foreign sender can produce must not reach it.
//! Raft tolerates message loss, so a rejection loses no acknowledged write. Each rejection is
//! counted by kind and logged through `tracing`.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use raft::eraftpb::{Message, MessageType};

use crate::clock::ClockHandle;
use crate::codec::message_type_name;
use crate::ids::{PeerId, RegionId, StoreId};
use crate::region::{PeerMeta, Region, RegionEpoch};
use crate::request::COMMIT_MERGE_CONTEXT;
use crate::router::message::{ClusterTag, Payload, RaftMessage, acknowledged_read};

/// Maximum distance by which a message's term may exceed ours.
///
/// At one election per microsecond this takes twelve days, so it admits a peer that was down for
/// years. A term near `u64::MAX` would leave no room for further elections.
pub(crate) const TERM_JUMP_MAX: u64 = 1 << 40;

macro_rules! refusals {
    ($($(#[$doc:meta])* $variant:ident { $($(#[$field_doc:meta])* $field:ident: $type:ty,)* }
        = $label:literal, $text:literal;)*) => {
        /// Why a message was rejected.
        #[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
        pub enum RefusedMessage {
            $($(#[$doc])* #[error($text)] $variant { $($(#[$field_doc])* $field: $type,)* },)*
        }

        impl RefusedMessage {
            /// The labels of all kinds.
            pub const LABELS: &[&str] = &[$($label,)*];

            /// The label of this kind.
            pub fn label(&self) -> &'static str {
                match self {
                    $(RefusedMessage::$variant { .. } => $label,)*
                }
            }
        }
    };
}

refusals! {
    /// The sender belongs to another cluster.
    OtherCluster {
        /// The cluster of this store.
        ours: u64,
        /// The sender's cluster.
        theirs: u64,
    } = "other_cluster",
        "it is from cluster {theirs}, this store belongs to cluster {ours}: give each cluster its \
         own addresses";
    /// The sender has different election or lease settings (rule L16, gap H6).
    OtherTiming {
        /// The sending store.
        store: StoreId,
    } = "other_timing",
        "store {store} has another tick, election timeout, lease or drift than this one: start all \
         stores of a cluster with the same";
    /// The message is for another store.
    OtherStore {
        /// This store.
        ours: StoreId,
        /// The addressed store.
        theirs: StoreId,
    } = "other_store",
        "it is for store {theirs}, this is store {ours}: check the addresses of both";
    /// This store has no peer of the region.
    UnknownRegion {
        /// The region.
        region: RegionId,
    } = "unknown_region",
        "region {region} is not on this store";
    /// The message is for a former or future peer on this store.
    OtherReplica {
        /// The region.
        region: RegionId,
        /// The peer on this store.
        ours: PeerId,
        /// The addressed peer.
        theirs: PeerId,
    } = "other_replica",
        "region {region}: it is for replica {theirs}, the one here is {ours}";
    /// The sender was removed from the region and does not know it yet.
    RemovedReplica {
        /// The region.
        region: RegionId,
        /// The sender.
        from: PeerId,
        /// The sender's epoch.
        theirs: RegionEpoch,
        /// The local epoch.
        ours: RegionEpoch,
    } = "removed_replica",
        "region {region}: replica {from} was removed after epoch {theirs}, the region is at {ours}";
    /// The sender is not a member, although its epoch matches.
    Stranger {
        /// The region.
        region: RegionId,
        /// The sender.
        from: PeerId,
        /// The store that the sender claims to be on.
        store: StoreId,
        /// The common epoch.
        epoch: RegionEpoch,
    } = "stranger",
        "region {region}: at epoch {epoch} it has no replica {from} on store {store}";
    /// The envelope and the content name different peers.
    ForgedSender {
        /// The region.
        region: RegionId,
        /// The sender and receiver on the envelope.
        envelope: (u64, u64),
        /// The sender and receiver in the content.
        content: (u64, u64),
    } = "forged_sender",
        "region {region}: the envelope names replicas {envelope:?}, the content {content:?}";
    /// The message type is local to a peer and is never transmitted.
    NotForTheWire {
        /// The region.
        region: RegionId,
        /// The message type.
        kind: &'static str,
    } = "not_for_the_wire",
        "region {region}: {kind} is a local message type";
    /// The term cannot occur in a correct execution.
    ImpossibleTerm {
        /// The region.
        region: RegionId,
        /// The term in the message.
        theirs: u64,
        /// The local term.
        ours: u64,
    } = "impossible_term",
        "region {region}: term {theirs} is impossible, the term here is {ours}";
    /// The entries are not consecutive, or their terms are out of order.
    MalformedEntries {
        /// The region.
        region: RegionId,
        /// The index of the first invalid entry.
        index: u64,
    } = "malformed_entries",
        "region {region}: the entry at {index} does not follow the one before it";
    /// The message refers to entries that this peer would have to have, but does not.
    BeyondLog {
        /// The region.
        region: RegionId,
        /// The index in the message.
        index: u64,
        /// The last index of the local log.
        last: u64,
    } = "beyond_log",
        "region {region}: it refers to index {index}, the log here ends at {last}";
}

/// Counts of the messages that a store has rejected, by kind.
#[derive(Debug)]
pub struct RefusedMessages([AtomicU64; RefusedMessage::LABELS.len()]);

impl Default for RefusedMessages {
    fn default() -> Self {
        RefusedMessages(std::array::from_fn(|_| AtomicU64::new(0)))
    }
}

impl RefusedMessages {
    /// Counts and logs a rejection.
    pub(crate) fn refuse(&self, store: StoreId, message: &RaftMessage, why: &RefusedMessage) {
        let label = why.label();
        if let Some(index) = RefusedMessage::LABELS.iter().position(|known| *known == label) {
            self.0[index].fetch_add(1, Ordering::Relaxed);
        }
        tracing::debug!(
            target: "raft", store = store.0, reason = label, %message, "message rejected: {why}"
        );
    }

    /// The count for a label.
    pub fn get(&self, label: &str) -> u64 {
        self.counts().find(|(known, _)| *known == label).map_or(0, |(_, count)| count)
    }

    /// All kinds with their counts.
    pub fn counts(&self) -> impl Iterator<Item = (&'static str, u64)> {
        let counts = self.0.iter().map(|count| count.load(Ordering::Relaxed));
        RefusedMessage::LABELS.iter().copied().zip(counts)
    }
}

/// Validates the envelope of each message that reaches a store.
#[derive(Clone, Debug)]
pub struct MessageGate {
    pub store: StoreId,
    pub cluster: ClusterTag,
    pub refused: Arc<RefusedMessages>,
    pub clock: ClockHandle,
}

impl MessageGate {
    /// Accepts a message from this cluster for this store, and stamps its arrival time.
    pub fn receive(&self, mut message: Box<RaftMessage>) -> Option<Box<RaftMessage>> {
        if let Err(why) = self.check_envelope(&message) {
            self.refused.refuse(self.store, &message, &why);
            return None;
        }
        // A traced read may have joined a round that was sent without a trace.
        let is_response =
            matches!(&message.payload, Payload::Raft(raft) if acknowledged_read(raft).is_some());
        let needs_timestamp = message.trace.is_some() || is_response;
        message.received_at = needs_timestamp.then(|| self.clock.0.monotonic_raw_now());
        Some(message)
    }

    fn check_envelope(&self, message: &RaftMessage) -> Result<(), RefusedMessage> {
        let (ours, theirs) = (self.cluster, message.cluster);
        if ours.cluster_id != theirs.cluster_id {
            let (ours, theirs) = (ours.cluster_id, theirs.cluster_id);
            return Err(RefusedMessage::OtherCluster { ours, theirs });
        }
        if ours.timing != theirs.timing {
            return Err(RefusedMessage::OtherTiming { store: message.from.store() });
        }
        if message.to.store() != self.store {
            let (ours, theirs) = (self.store, message.to.store());
            return Err(RefusedMessage::OtherStore { ours, theirs });
        }
        Ok(())
    }
}

/// The peer state that a message is validated against.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Receiver<'a> {
    pub(crate) region: &'a Region,
    pub(crate) meta: PeerMeta,
    pub(crate) term: u64,
    pub(crate) last_index: u64,
    pub(crate) is_leader: bool,
}

/// Validates a message for a peer.
///
/// # Errors
/// The reason for the rejection. The caller must treat the message as lost.
pub(crate) fn check_for_replica(
    receiver: Receiver<'_>,
    message: &RaftMessage,
) -> Result<(), RefusedMessage> {
    let (region, to) = (message.region_id, message.to);
    if to.id != receiver.meta.id || to.store_id != receiver.meta.store_id {
        let (ours, theirs) = (receiver.meta.peer_id(), to.peer_id());
        return Err(RefusedMessage::OtherReplica { region, ours, theirs });
    }
    check_member(receiver, message)?;
    match &message.payload {
        Payload::Raft(raft) => check_content(receiver, message, raft),
        // The handlers validate the other payloads.
        _ => Ok(()),
    }
}

/// Checks the sender's membership. An unknown sender with a newer epoch is accepted: it may be the
/// leader or a candidate after a change that this peer has not applied.
fn check_member(receiver: Receiver<'_>, message: &RaftMessage) -> Result<(), RefusedMessage> {
    let Receiver { region: known, .. } = receiver;
    let sender = message.from;
    // Ignore the role, which may have changed.
    if known.peer(sender.peer_id()).is_some_and(|peer| peer.store_id == sender.store_id) {
        return Ok(());
    }
    let (region, from) = (message.region_id, sender.peer_id());
    let (ours, theirs) = (known.epoch, message.epoch);
    match theirs.conf_ver.cmp(&ours.conf_ver) {
        std::cmp::Ordering::Greater => Ok(()),
        std::cmp::Ordering::Less => {
            Err(RefusedMessage::RemovedReplica { region, from, theirs, ours })
        }
        std::cmp::Ordering::Equal => {
            let (store, epoch) = (sender.store(), ours);
            Err(RefusedMessage::Stranger { region, from, store, epoch })
        }
    }
}

fn check_content(
    receiver: Receiver<'_>,
    message: &RaftMessage,
    raft: &Message,
) -> Result<(), RefusedMessage> {
    let (region, kind) = (message.region_id, raft.get_msg_type());
    let content = (raft.from, raft.to);
    let envelope = (message.from.id, message.to.id);
    // A forwarded `MsgReadIndex` keeps its original sender (rule R7).
    let is_forwarded = kind == MessageType::MsgReadIndex && raft.to == envelope.1;
    if content != envelope && !is_forwarded {
        return Err(RefusedMessage::ForgedSender { region, envelope, content });
    }
    let is_merge_request = kind == MessageType::MsgPropose
        && matches!(raft.entries.as_slice(), [entry] if entry.get_context() == COMMIT_MERGE_CONTEXT);
    match kind {
        MessageType::MsgPropose if is_merge_request => {}
        MessageType::MsgHup
        | MessageType::MsgBeat
        | MessageType::MsgPropose
        | MessageType::MsgTransferLeader
        | MessageType::MsgUnreachable
        | MessageType::MsgCheckQuorum => {
            let kind = message_type_name(kind);
            return Err(RefusedMessage::NotForTheWire { region, kind });
        }
        _ => {}
    }
    let (ours, theirs) = (receiver.term, raft.term);
    // Messages forwarded to the leader have no term and all others have one. raft-rs panics
    // otherwise.
    let has_invalid_term = (theirs == 0) != (kind == MessageType::MsgReadIndex || is_merge_request);
    if has_invalid_term || theirs > ours.saturating_add(TERM_JUMP_MAX) || theirs == u64::MAX {
        return Err(RefusedMessage::ImpossibleTerm { region, theirs, ours });
    }
    let last = receiver.last_index;
    // The index that raft-rs would use without checking it against its log.
    let index = match kind {
        MessageType::MsgAppend => return check_entries(region, raft),
        MessageType::MsgHeartbeat if theirs >= ours => raft.commit,
        MessageType::MsgAppendResponse if receiver.is_leader && theirs == ours && !raft.reject => {
            raft.index
        }
        _ => return Ok(()),
    };
    if index > last {
        return Err(RefusedMessage::BeyondLog { region, index, last });
    }
    Ok(())
}

/// Checks that indexes are consecutive and terms never decrease or exceed the leader's.
fn check_entries(region: RegionId, raft: &Message) -> Result<(), RefusedMessage> {
    let (mut index, mut term) = (raft.index, raft.log_term);
    // Term zero is that of the empty log alone; raft-rs has it for any index beyond its own, too.
    if (index == 0) != (term == 0) {
        return Err(RefusedMessage::MalformedEntries { region, index });
    }
    for entry in &raft.entries {
        let is_next = index.checked_add(1) == Some(entry.index);
        if !is_next || entry.term < term || entry.term > raft.term {
            return Err(RefusedMessage::MalformedEntries { region, index: entry.index });
        }
        (index, term) = (entry.index, entry.term);
    }
    Ok(())
}

#[cfg(test)]
mod tests;

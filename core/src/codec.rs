//! The storage encoding of raft-rs types, independent of the codec that raft-rs is built with.
//!
//! raft-rs generates its messages with either rust-protobuf or prost, and a program can have only
//! one of the two. The generated types differ in their traits and field types, so this crate uses
//! only the accessors that both have, and persists the records below. They have the field numbers
//! of `eraftpb.proto`, so the stored bytes are the same with either codec.

use prost::bytes::Bytes;
use prost::{DecodeError, Message};
use raft::eraftpb::{Entry, EntryType, HardState, MessageType};

/// A log entry as it is persisted.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct StoredEntry {
    #[prost(int32, tag = "1")]
    entry_type: i32,
    #[prost(uint64, tag = "2")]
    term: u64,
    #[prost(uint64, tag = "3")]
    index: u64,
    #[prost(bytes = "bytes", tag = "4")]
    data: Bytes,
    #[prost(bool, tag = "5")]
    sync_log: bool,
    #[prost(bytes = "bytes", tag = "6")]
    context: Bytes,
}

impl From<&Entry> for StoredEntry {
    fn from(entry: &Entry) -> Self {
        StoredEntry {
            entry_type: entry.get_entry_type() as i32,
            term: entry.term,
            index: entry.index,
            data: entry.data.clone().into(),
            sync_log: entry.sync_log,
            context: entry.context.clone().into(),
        }
    }
}

impl From<StoredEntry> for Entry {
    fn from(stored: StoredEntry) -> Self {
        let mut entry = Entry {
            term: stored.term,
            index: stored.index,
            data: stored.data.into(),
            sync_log: stored.sync_log,
            context: stored.context.into(),
            ..Entry::default()
        };
        // As in proto3, an unknown value reads as the default.
        entry.set_entry_type(match stored.entry_type {
            1 => EntryType::EntryConfChange,
            2 => EntryType::EntryConfChangeV2,
            _ => EntryType::EntryNormal,
        });
        entry
    }
}

/// Encodes a log entry for storage.
pub(crate) fn encode_entry(entry: &Entry) -> Vec<u8> {
    StoredEntry::from(entry).encode_to_vec()
}

/// The length of [`encode_entry`]'s result in bytes, computed without copying the entry.
pub(crate) fn encoded_len(entry: &Entry) -> usize {
    protobuf::Message::compute_size(entry) as usize
}

/// Term, vote and commit index as they are persisted.
#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub(crate) struct StoredHardState {
    #[prost(uint64, tag = "1")]
    pub(crate) term: u64,
    #[prost(uint64, tag = "2")]
    pub(crate) vote: u64,
    #[prost(uint64, tag = "3")]
    pub(crate) commit: u64,
}

impl From<StoredHardState> for HardState {
    fn from(StoredHardState { term, vote, commit }: StoredHardState) -> Self {
        let mut state = HardState::default();
        state.set_term(term);
        state.set_vote(vote);
        state.set_commit(commit);
        state
    }
}

/// Returns the `context` field of an encoded `ConfChangeV2`.
pub(crate) fn conf_change_context(encoded: &[u8]) -> Result<Vec<u8>, DecodeError> {
    #[derive(Message)]
    struct ConfChangeContext {
        #[prost(bytes = "vec", tag = "3")]
        context: Vec<u8>,
    }
    Ok(ConfChangeContext::decode(encoded)?.context)
}

macro_rules! message_types {
    ($($name:ident),*) => {
        /// All raft-rs message types, in the order of their numbers.
        #[cfg(any(test, feature = "sim"))]
        pub const MESSAGE_TYPES: &[MessageType] = &[$(MessageType::$name),*];

        /// The name of a message type, such as `MsgHeartbeat`.
        pub fn message_type_name(kind: MessageType) -> &'static str {
            match kind {
                $(MessageType::$name => stringify!($name)),*
            }
        }
    };
}

message_types! {
    MsgHup, MsgBeat, MsgPropose, MsgAppend, MsgAppendResponse, MsgRequestVote,
    MsgRequestVoteResponse, MsgSnapshot, MsgHeartbeat, MsgHeartbeatResponse, MsgUnreachable,
    MsgSnapStatus, MsgCheckQuorum, MsgTransferLeader, MsgTimeoutNow, MsgReadIndex, MsgReadIndexResp,
    MsgRequestPreVote, MsgRequestPreVoteResponse
}

#[cfg(test)]
mod tests {
    use protobuf::Message as _;
    use raft::eraftpb::ConfChangeV2;

    use super::*;
    use crate::request::admin::CommitMerge;

    fn entries() -> Vec<Entry> {
        let mut full = Entry { term: 6, index: 300, ..Entry::default() };
        full.set_entry_type(EntryType::EntryConfChangeV2);
        full.set_data(vec![7; 200].into());
        full.set_context(vec![1].into());
        vec![Entry::default(), Entry { term: u64::MAX, index: 1, ..Entry::default() }, full]
    }

    #[test]
    fn records_have_the_bytes_of_the_raft_rs_messages() {
        for entry in entries() {
            let bytes = encode_entry(&entry);
            assert_eq!(bytes, entry.write_to_bytes().unwrap());
            assert_eq!(bytes.len(), encoded_len(&entry));
            assert_eq!(Entry::from(StoredEntry::decode(&bytes[..]).unwrap()), entry);
        }
        let state = StoredHardState { term: 6, vote: 71, commit: 300 };
        assert_eq!(state.encode_to_vec(), HardState::from(state).write_to_bytes().unwrap());
    }

    #[test]
    fn commit_merge_has_the_bytes_of_a_derived_message() {
        let merge = CommitMerge { commit: 9, entries: entries(), ..CommitMerge::default() };
        let derived = crate::merged_region::MergedRegion {
            commit: 9,
            entries: entries().iter().map(StoredEntry::from).collect(),
            ..Default::default()
        };
        let bytes = merge.encode_to_vec();
        assert_eq!(bytes, derived.encode_to_vec());
        assert_eq!(bytes.len(), merge.encoded_len());
        assert_eq!(CommitMerge::decode(&bytes[..]).unwrap(), merge);
    }

    #[test]
    fn the_context_of_a_conf_change_is_extracted() {
        let mut change = ConfChangeV2::default();
        change.mut_changes().push(Default::default());
        change.set_context(b"command".to_vec().into());
        let bytes = change.write_to_bytes().unwrap();
        assert_eq!(conf_change_context(&bytes).unwrap(), b"command");
        assert!(conf_change_context(&bytes[..bytes.len() - 1]).is_err());
    }

    #[test]
    fn message_types_are_listed_by_number() {
        for (number, kind) in MESSAGE_TYPES.iter().enumerate() {
            assert_eq!((*kind as usize, message_type_name(*kind)), (number, &*format!("{kind:?}")));
        }
    }
}

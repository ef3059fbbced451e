//! Requests to a region: a header plus a read, write, admin command or leader transfer.

pub(crate) mod admin;
pub(crate) mod callback;
pub(crate) mod checks;
pub(crate) mod policy;
pub(crate) mod region_snapshot;

use std::fmt;

use prost::Message;

use crate::ids::{PeerId, RegionId, StoreId};
use crate::peer_storage::MergedRegion;
use crate::region::RegionEpoch;
use crate::request::admin::AdminCommand;

/// The target and options of a request.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct RequestHeader {
    /// The target region.
    pub region_id: RegionId,
    /// The target peer.
    pub peer_id: PeerId,
    /// The store of that peer.
    pub store_id: StoreId,
    /// The region's epoch as the caller knows it.
    pub epoch: RegionEpoch,
    /// The term of the read that this request depends on; zero skips the check (rule T8).
    pub term: u64,
    /// Forces ReadIndex even if the lease is valid.
    pub read_quorum: bool,
    /// Allows a follower or learner to serve the read.
    pub replica_read: bool,
    /// Timestamp of a stale read (mode 10). Always rejected: this store has no timestamps.
    pub stale_read_ts: Option<u64>,
    /// The request belongs to a flashback.
    pub flashback: bool,
}

/// The kinds of reads.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ReadCommand {
    /// Reads one key.
    Get {
        /// The key.
        key: Vec<u8>,
    },
    /// Takes a snapshot of the region.
    Snap,
    /// Returns only the read index (mode 13).
    ReadIndex,
    /// Renews the lease through ReadIndex and returns nothing (mode 15).
    Renew,
}

/// A put or delete of one key.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct Mutation {
    /// The key.
    #[prost(bytes = "vec", tag = "1")]
    pub key: Vec<u8>,
    /// The new value; `None` deletes the key.
    #[prost(bytes = "vec", optional, tag = "2")]
    pub value: Option<Vec<u8>>,
}

/// The operation of a request.
#[derive(Clone, Debug, PartialEq)]
pub enum Body {
    /// A read.
    Read(ReadCommand),
    /// Mutations, applied atomically.
    Write(Vec<Mutation>),
    /// An admin command.
    Admin(AdminCommand),
    /// Transfers leadership to this peer. Not logged: raft-rs does it with messages.
    TransferLeader(PeerId),
}

/// A request to one region.
#[derive(Clone, Debug, PartialEq)]
pub struct RaftCmdRequest {
    /// Target and options.
    pub header: RequestHeader,
    /// The operation.
    pub body: Body,
}

impl RaftCmdRequest {
    /// The target region.
    pub fn get_region_id(&self) -> RegionId {
        self.header.region_id
    }

    /// The read command, if this is a read.
    #[inline]
    pub fn read(&self) -> Option<&ReadCommand> {
        match &self.body {
            Body::Read(read) => Some(read),
            Body::Write(_) | Body::Admin(_) | Body::TransferLeader(_) => None,
        }
    }
}

impl fmt::Display for RaftCmdRequest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let what = match &self.body {
            Body::Read(ReadCommand::Get { .. }) => "Get",
            Body::Read(ReadCommand::Snap) => "Snap",
            Body::Read(ReadCommand::ReadIndex) => "ReadIndex",
            Body::Read(ReadCommand::Renew) => "Renew",
            Body::Write(_) => "Write",
            Body::Admin(admin) => admin.as_str(),
            Body::TransferLeader(_) => "TransferLeader",
        };
        write!(f, "{what} region={} peer={}", self.header.region_id, self.header.peer_id)
    }
}

/// Entry context that marks a `CommitMerge`, so that it is recognized without decoding.
pub(crate) const COMMIT_MERGE_CONTEXT: &[u8] = b"commit-merge";

/// A write or admin command as encoded in the Raft log.
#[derive(Clone, PartialEq, Message)]
pub struct LogCommand {
    /// The epoch at propose time. Apply rejects the command if the version has changed.
    #[prost(message, required, tag = "1")]
    pub epoch: RegionEpoch,
    /// The changes to keys, in order.
    #[prost(message, repeated, tag = "2")]
    pub mutations: Vec<Mutation>,
    /// The admin command, if any.
    #[prost(oneof = "AdminCommand", tags = "4, 5, 6, 7, 8, 9, 10")]
    pub admin: Option<AdminCommand>,
    /// With a `CommitMerge`: the regions that had been merged into the source.
    #[prost(message, repeated, tag = "11")]
    pub taken: Vec<MergedRegion>,
    /// IDs of merged regions that no longer have a peer on any store.
    #[prost(uint64, repeated, tag = "12")]
    pub forget: Vec<u64>,
    /// The `CommandOrigin`. Apply skips a command that does not match the flashback state.
    #[prost(enumeration = "CommandOrigin", tag = "13")]
    pub origin: i32,
}

/// The origin of a log entry, for the flashback check on apply.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, prost::Enumeration)]
#[repr(i32)]
pub(crate) enum CommandOrigin {
    /// Not checked: commands that are always accepted, and all entries of version 0.1.0. That
    /// version applied them unchecked, so every peer must.
    Unspecified = 0,
    /// An ordinary client request.
    Client = 1,
    /// A flashback request.
    Flashback = 2,
}

//! Node events that a store logs and that can delay requests.
//!
//! The name of each is both its span name and the value of `log.event`.

macro_rules! happenings {
    ($($(#[$doc:meta])* $variant:ident = $word:literal;)*) => {
        /// An event in the log of a node.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum NodeEvent {
            $($(#[$doc])* $variant,)*
        }

        impl NodeEvent {
            /// All variants.
            pub const ALL: &[NodeEvent] = &[$(NodeEvent::$variant,)*];

            /// Returns the event's name.
            pub fn as_str(self) -> &'static str {
                match self { $(NodeEvent::$variant => $word,)* }
            }
        }
    };
}

happenings! {
    /// The time range of the log, from the first line read to the last.
    Log = "log";
    /// An fsync was slow.
    SlowSync = "slow sync";
    /// Entries were applied slowly.
    SlowApply = "slow apply";
    /// A leader sent a heartbeat late.
    LateHeartbeat = "late heartbeat";
    /// A leader was elected, or the leader changed.
    NewLeader = "new leader";
    /// The node lost its leader.
    LostLeader = "lost leader";
    /// The node started an election.
    Election = "election";
    /// The leader lost contact with a quorum and stepped down.
    LostQuorum = "lost quorum";
    /// The connection to a peer broke, or the peer did not respond.
    LostPeer = "lost peer";
    /// A message to a peer was dropped because the send buffer was full.
    FullBuffer = "full send buffer";
    /// A peer's clock differs from the node's.
    ClockDrift = "clock drift";
    /// A ReadIndex request was retried.
    ReadIndexRetried = "read index retried";
    /// A ReadIndex response arrived too late.
    ReadIndexStale = "stale read index";
    /// A ReadIndex request timed out.
    ReadIndexTimedOut = "read index timed out";
    /// The node received a message with a higher term and became a follower.
    HigherTerm = "higher term";
    /// The node dropped a request because it had no leader.
    NoLeader = "no leader";
    /// A member was added to the cluster.
    MemberAdded = "member added";
    /// A connection to a peer was established.
    PeerActive = "peer active";
    /// The storage quota is exhausted, and the node rejects writes.
    OutOfSpace = "out of space";
    /// The node reported its own metrics.
    Measured = "measured";
    /// Old revisions were compacted.
    Compaction = "compaction";
    /// A compaction failed.
    CompactionFailed = "failed compaction";
    /// The node accepted no new writes for as long as they waited.
    WritesRefused = "writes not taken";
    /// A query to the backing database timed out.
    QueryTimedOut = "query timed out";
    /// Defragmentation started; it blocks all requests.
    DefragmentationBegan = "defragmentation began";
    /// Defragmentation finished.
    Defragmentation = "defragmentation";
    /// The node verified a password, which is CPU-intensive.
    PasswordCheck = "password check";
    /// The node received a snapshot.
    SnapshotReceived = "snapshot received";
    /// The node started to apply a snapshot.
    SnapshotBegan = "snapshot began";
    /// The node finished applying a snapshot.
    SnapshotApplied = "snapshot applied";
    /// A leader transfer started for a region.
    LeaderTransfer = "leader transfer";
    /// The node became leader or follower.
    RoleChange = "role change";
    /// The node received a request for data that has another leader.
    NotLeader = "not leader";
    /// One iteration of a Raft thread was slow.
    SlowRaftThread = "slow raft thread";
    /// The node rejected work because it was overloaded.
    Busy = "busy";
    /// The storage engine stalled writes.
    WriteStall = "write stall";
    /// The node could not read a region, and requested it from other nodes.
    UnavailableRegion = "unavailable region";
    /// The timestamp oracle responded slowly.
    SlowTimestamp = "slow timestamp";
    /// A peer rejected a request because it was overloaded.
    PeerBusy = "busy peer";
    /// The node's applied index lags behind that of other nodes.
    FellBehind = "fell behind";
    /// The node's peers belong to another cluster.
    ForeignMember = "member of another cluster";
    /// TLS certificate verification failed between the node and another.
    BadCertificate = "refused certificate";
    /// The node's data is corrupt or partly missing.
    DamagedData = "damaged data";
    /// The node could not connect to its data store.
    StoreUnreachable = "store not reached";
    /// A webhook failed or timed out.
    WebhookFailed = "failed webhook";
    /// A server to which the node proxies requests did not respond.
    ExtensionFailed = "failed extension";
    /// Client-side rate limiting delayed the node's requests.
    HeldBack = "requests held back";
    /// The node could not renew its lease in time, and stopped its work.
    LeaseLost = "lost lease";
    /// The process started.
    Started = "started";
    /// The process was asked to shut down.
    Stopped = "stopped";
}

impl NodeEvent {
    /// Looks up an event by name.
    pub fn of(word: &str) -> Option<NodeEvent> {
        NodeEvent::ALL.iter().copied().find(|event| event.as_str() == word)
    }

    /// Whether the event is so frequent that repeats may be reported as one.
    pub fn comes_often(self) -> bool {
        matches!(
            self,
            NodeEvent::LostPeer
                | NodeEvent::FullBuffer
                | NodeEvent::ClockDrift
                | NodeEvent::ReadIndexStale
                | NodeEvent::NoLeader
                | NodeEvent::PeerBusy
                | NodeEvent::FellBehind
                | NodeEvent::ForeignMember
                | NodeEvent::BadCertificate
                | NodeEvent::DamagedData
                | NodeEvent::StoreUnreachable
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_round_trip() {
        for happening in NodeEvent::ALL {
            assert_eq!(NodeEvent::of(happening.as_str()), Some(*happening));
        }
        assert_eq!(NodeEvent::of(""), None);
    }
}

//! What can happen to a node and hold its requests up, as the log of a store tells it: a word each, which
//! is the name of its span and the value of `log.event`.

macro_rules! happenings {
    ($($(#[$doc:meta])* $variant:ident = $word:literal;)*) => {
        /// Something that happened to a node.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum Happening {
            $($(#[$doc])* $variant,)*
        }

        impl Happening {
            /// All of them.
            pub const ALL: &[Happening] = &[$(Happening::$variant,)*];

            /// The word for it.
            pub fn as_str(self) -> &'static str {
                match self { $(Happening::$variant => $word,)* }
            }
        }
    };
}

happenings! {
    /// Its log: from its first line that was read to its last one.
    Log = "log";
    /// A sync of the disk took long.
    SlowSync = "slow sync";
    /// Entries were applied slowly.
    SlowApply = "slow apply";
    /// A leader sent a heartbeat late.
    LateHeartbeat = "late heartbeat";
    /// It has a leader, or another one.
    NewLeader = "new leader";
    /// It lost its leader.
    LostLeader = "lost leader";
    /// It wants to lead.
    Election = "election";
    /// As a leader, it heard no majority and stepped down.
    LostQuorum = "lost quorum";
    /// The connection to a peer broke, or the peer did not answer.
    LostPeer = "lost peer";
    /// A message to a peer was dropped, since it took none.
    FullBuffer = "full send buffer";
    /// The clock of a peer is another one.
    ClockDrift = "clock drift";
    /// It asked for a read index again.
    ReadIndexRetried = "read index retried";
    /// An answer to a question for a read index came too late.
    ReadIndexStale = "stale read index";
    /// Nobody answered its question for a read index.
    ReadIndexTimedOut = "read index timed out";
    /// It got a message of a later term, and so follows.
    HigherTerm = "higher term";
    /// It knew no leader, and had to drop what it was asked.
    NoLeader = "no leader";
    /// It was told of another member.
    MemberAdded = "member added";
    /// A connection to a peer was made.
    PeerActive = "peer active";
    /// Its data reached the size that it may have, and it takes no more writes.
    OutOfSpace = "out of space";
    /// It said what it had counted of itself.
    Measured = "measured";
    /// Old revisions were removed.
    Compaction = "compaction";
    /// It could not remove old revisions.
    CompactionFailed = "failed compaction";
    /// It took no new writes for as long as they waited.
    WritesRefused = "writes not taken";
    /// The database under it did not answer in time.
    QueryTimedOut = "query timed out";
    /// Its file is being rewritten, and nobody is served.
    DefragmentationBegan = "defragmentation began";
    /// Its file was rewritten.
    Defragmentation = "defragmentation";
    /// It checked a password, which takes much processor time.
    PasswordCheck = "password check";
    /// It got the data of another node.
    SnapshotReceived = "snapshot received";
    /// It began to put that in.
    SnapshotBegan = "snapshot began";
    /// It has put that in.
    SnapshotApplied = "snapshot applied";
    /// It began to give the leadership of a region to another node.
    LeaderTransfer = "leader transfer";
    /// It began to lead, or to follow.
    RoleChange = "role change";
    /// It was asked for what another node leads.
    NotLeader = "not leader";
    /// A raft thread was busy for long in one round.
    SlowRaftThread = "slow raft thread";
    /// It refused work, since it had too much.
    Busy = "busy";
    /// Its engine held writes up.
    WriteStall = "write stall";
    /// It could not read a region, and asked others for it.
    UnavailableRegion = "unavailable region";
    /// Whoever gives out timestamps answered late.
    SlowTimestamp = "slow timestamp";
    /// A peer refused what it was asked, since it had too much to do.
    PeerBusy = "busy peer";
    /// It has not applied yet what others have.
    FellBehind = "fell behind";
    /// Its peers belong to another cluster.
    ForeignMember = "member of another cluster";
    /// It and another one do not accept each other's certificates.
    BadCertificate = "refused certificate";
    /// It cannot use its data, since part of it is damaged or gone.
    DamagedData = "damaged data";
    /// It got no connection to where its data is.
    StoreUnreachable = "store not reached";
    /// A webhook did not answer, or not in time.
    WebhookFailed = "failed webhook";
    /// A server that it passes requests on to did not answer.
    ExtensionFailed = "failed extension";
    /// It held back its own requests, since it may send only so many.
    HeldBack = "requests held back";
    /// It could not renew its lease in time, and gave up what it did.
    LeaseLost = "lost lease";
    /// It began to run.
    Started = "started";
    /// It was told to stop.
    Stopped = "stopped";
}

impl Happening {
    /// The happening of this word.
    pub fn of(word: &str) -> Option<Happening> {
        Happening::ALL.iter().copied().find(|it| it.as_str() == word)
    }

    /// Whether it comes so often that many may be told as one.
    pub fn comes_often(self) -> bool {
        matches!(
            self,
            Happening::LostPeer
                | Happening::FullBuffer
                | Happening::ClockDrift
                | Happening::ReadIndexStale
                | Happening::NoLeader
                | Happening::PeerBusy
                | Happening::FellBehind
                | Happening::ForeignMember
                | Happening::BadCertificate
                | Happening::DamagedData
                | Happening::StoreUnreachable
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_has_a_word_of_its_own() {
        for happening in Happening::ALL {
            assert_eq!(Happening::of(happening.as_str()), Some(*happening));
        }
        assert_eq!(Happening::of(""), None);
    }
}

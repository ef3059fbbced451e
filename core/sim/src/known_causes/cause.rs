//! The table of injectable causes. Each has the name of the verdict that must detect it, its
//! requirements on the cluster, and the function that plans its steps.

use std::fmt;
use std::str::FromStr;

use crate::known_causes::plan::Plan;
use crate::known_causes::{leaders, nodes, replicas};

/// A requirement that a cause has on the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Need {
    /// A simulated cluster.
    Simulation,
    /// No concurrent cause, because it moves leaders, regions or peers.
    Exclusive,
    /// All regions led by one store.
    OneLeader,
    /// A second region besides the one that is read.
    TwoRegions,
    /// A duration longer than any election.
    LongDuration,
    /// Network latency above the cost of a hand-off between threads.
    HighLatency,
    /// Leases that only requests renew.
    IdleLeases,
    /// Small mailboxes.
    SmallMailboxes,
    /// Frequent log compaction.
    ShortLogs,
    /// More data in the region than the block cache holds.
    ManyValues,
    /// Many tombstones in the region.
    DeletedKeys,
}

macro_rules! causes {
    ($($(#[$doc:meta])* $variant:ident = $word:literal, [$($need:ident),*], $plan:path;)*) => {
        /// A cause of slow or failed reads.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum Cause {
            $($(#[$doc])* $variant,)*
        }

        impl Cause {
            /// All causes.
            pub const ALL: &[Cause] = &[$(Cause::$variant,)*];

            /// The name of the cause.
            pub fn as_str(self) -> &'static str {
                match self { $(Cause::$variant => $word,)* }
            }

            fn needs(self) -> &'static [Need] {
                match self { $(Cause::$variant => &[$(Need::$need),*],)* }
            }

            /// Plans the cause's effects on the cluster and its clients.
            pub(super) fn plan(self, plan: &mut Plan<'_>) {
                match self { $(Cause::$variant => $plan(plan),)* }
            }
        }
    };
}

causes! {
    /// Slow engine snapshots on the leader.
    EngineSnapshot = "engine_snapshot", [Simulation], nodes::engine_snapshot;
    /// Block cache misses on the leader.
    EngineBlocks = "engine_blocks", [ManyValues], nodes::engine_blocks;
    /// Scans on the leader skip many tombstones.
    EngineTombstones = "engine_tombstones", [DeletedKeys], nodes::engine_tombstones;
    /// One region monopolizes the leader's Raft thread.
    PollerBusy = "poller_busy", [Simulation, TwoRegions], nodes::poller_busy;
    /// More concurrent reads than a mailbox holds.
    MailboxFull = "mailbox_full", [SmallMailboxes], nodes::mailbox_full;
    /// A region is idle for longer than its lease.
    LeaseExpired = "lease_expired", [IdleLeases, HighLatency], leaders::lease_expired;
    /// Leader transfers that do not complete.
    LeaseSuspect = "lease_suspect", [HighLatency], leaders::lease_suspect;
    /// A new leader whose first entry is delayed.
    NewLeader = "new_leader", [Exclusive], leaders::new_leader;
    /// The leader is partitioned and another one is elected.
    LeaderChange = "leader_change", [Exclusive, LongDuration], leaders::leader_change;
    /// All nodes are partitioned from each other.
    NoLeader = "no_leader", [Exclusive, LongDuration], leaders::no_leader;
    /// High latency between the leader and its voters.
    QuorumNetwork = "quorum_network", [], leaders::quorum_network;
    /// The leader's only reachable voter is slow.
    QuorumVoter = "quorum_voter", [Simulation, Exclusive, OneLeader], replicas::quorum_voter;
    /// Slow fsync on the leader or on its voters.
    DiskSync = "disk_sync", [OneLeader], nodes::disk_sync;
    /// The leader's apply worker stalls.
    ApplyLagLeader = "apply_lag_leader", [OneLeader], replicas::apply_lag_leader;
    /// A follower's apply worker stalls.
    ApplyLagReplica = "apply_lag_replica", [OneLeader], replicas::apply_lag_replica;
    /// On a lagging follower, index-only reads wait behind a read that needs data.
    HeadOfLine = "head_of_line", [OneLeader], replicas::head_of_line;
    /// A follower's ReadIndex requests or their responses are lost or delayed.
    ReadIndexLate = "read_index_late", [OneLeader], replicas::read_index_late;
    /// A follower rejoins and receives a snapshot.
    SnapshotInstall = "snapshot_install", [Exclusive, OneLeader, ShortLogs], replicas::snapshot_install;
    /// A region is being merged.
    SplitOrMerge = "split_or_merge", [Exclusive, TwoRegions], leaders::split_or_merge;
    /// Clients use a stale epoch after a split.
    EpochChange = "epoch_change", [Exclusive], leaders::epoch_change;
    /// Client timeouts are shorter than the read latency.
    Deadline = "deadline", [HighLatency], leaders::deadline;
    /// All threads of the leader's store stall.
    RuntimeStall = "runtime_stall", [], nodes::runtime_stall;
}

impl Cause {
    /// Whether the cause can also be injected into real stores.
    pub fn is_for_stores(self) -> bool {
        !self.needs().contains(&Need::Simulation)
    }
}

/// Whether any of the causes has this requirement.
pub(super) fn need(causes: &[Cause], need: Need) -> bool {
    causes.iter().any(|cause| cause.needs().contains(&need))
}

/// The error for an unknown cause name.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0} cannot be injected: use random, none, or one or two of {words}, separated by a comma", words = all())]
pub struct UnknownCause(pub String);

fn all() -> String {
    Cause::ALL.iter().map(|cause| cause.as_str()).collect::<Vec<_>>().join(", ")
}

impl FromStr for Cause {
    type Err = UnknownCause;

    fn from_str(word: &str) -> Result<Self, UnknownCause> {
        let mut all = Cause::ALL.iter().copied();
        all.find(|cause| cause.as_str() == word).ok_or_else(|| UnknownCause(word.to_owned()))
    }
}

impl fmt::Display for Cause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.as_str())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::known_causes::Plant;

    #[test]
    fn plants_are_read_from_words() {
        for cause in Cause::ALL {
            assert_eq!(Plant::parse(cause.as_str()), Ok(Plant::These(vec![*cause])));
        }
        assert_eq!(Plant::parse("random"), Ok(Plant::Random));
        assert_eq!(Plant::parse("none"), Ok(Plant::These(Vec::new())));
        let two = vec![Cause::EngineSnapshot, Cause::Deadline];
        assert_eq!(Plant::parse("deadline, engine_snapshot"), Ok(Plant::These(two)));
        for wrong in
            ["", "nonsense", "engine_blocks,deadline,poller_busy", "engine_blocks;deadline"]
        {
            assert!(Plant::parse(wrong).is_err(), "{wrong}");
        }
    }
}

//! What happened to the nodes, for logs that tell of no slow request: it is all that they say.

use super::logs::{Logs, NodeName};
use super::next_step::next_step_of;
use crate::explain::Cause;
use raftlens_model::Happening;
use raftlens_model::sorting::Order as _;

/// Something that happened to a node, once or many times.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Occurrence {
    /// The node.
    pub node: NodeName,
    /// What happened.
    pub what: Happening,
    /// How often.
    pub count: usize,
    /// How long it took at most, in nanoseconds, if the log says so.
    pub longest_ns: Option<u64>,
    /// Where the longest one stands: file and line.
    pub place: String,
    /// What to do next, if it can have held requests up.
    pub next: Option<&'static str>,
}

/// What requests that it held up would be slow for.
fn cause(what: Happening) -> Option<Cause> {
    Some(match what {
        Happening::SlowSync => Cause::DiskSync,
        Happening::SlowApply => Cause::ApplyLagLeader,
        Happening::LateHeartbeat => Cause::RuntimeStall,
        Happening::SlowRaftThread => Cause::PollerBusy,
        Happening::Busy => Cause::StoreBusy,
        Happening::WriteStall => Cause::WriteStall,
        Happening::SlowTimestamp => Cause::TimestampOracle,
        Happening::LeaderTransfer | Happening::Election | Happening::NotLeader => {
            Cause::LeaderChange
        }
        Happening::LostLeader | Happening::LostQuorum | Happening::NoLeader => Cause::NoLeader,
        Happening::LostPeer | Happening::FullBuffer => Cause::QuorumNetwork,
        Happening::ClockDrift => Cause::ClockDrift,
        Happening::BadCertificate => Cause::Certificate,
        Happening::FellBehind => Cause::ApplyLagReplica,
        Happening::PasswordCheck => Cause::Authentication,
        Happening::Compaction => Cause::Compaction,
        Happening::Defragmentation => Cause::Defragmentation,
        Happening::SnapshotApplied => Cause::SnapshotInstall,
        _ => return None,
    })
}

impl Logs {
    /// What happened to the nodes that can hold requests up, what took longest first.
    pub fn occurrences(&self) -> Vec<Occurrence> {
        let mut found = Vec::new();
        for node in self.all() {
            for what in Happening::ALL {
                let events = node.of(*what);
                let longest = events.iter().max_by_key(|it| it.took_ns);
                let (Some(longest), Some(cause)) = (longest, cause(*what)) else { continue };
                found.push(Occurrence {
                    node: node.name.clone(),
                    what: *what,
                    count: events.len(),
                    longest_ns: longest.took_ns,
                    place: node.name.line(longest.line),
                    next: Some(next_step_of(&node.store, node.version(), cause)),
                });
            }
        }
        found.order_by_key(|it| std::cmp::Reverse((it.longest_ns, it.count)));
        found
    }
}

//! [`Command`]: every request and fault that can be applied to a cluster.
//!
//! Scripts are parsed into commands (`parse`) and recorded runs are printed as commands (`print`).
//! The nemesis and `operators` generate them at random, and the world executes them
//! (`world/control/commands`).

mod examples;
pub(crate) mod mistake;
mod parse;
mod print;
pub(crate) mod settings;
pub(crate) mod words;

use std::time::Duration;

use raftlens_core::PeerRole;

use crate::disk::Room;
use crate::world::calls::ReadOptions;
use crate::world::network::MessagePattern;
use crate::world::requests::AskRead;

pub(crate) use self::parse::Known;

/// The node of a read or write that goes to whichever node leads the key's region at that time.
pub(crate) const LEADER: u64 = 0;

/// A request or fault. Nodes and regions are numbered from 1.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Command {
    /// Makes a peer campaign.
    Campaign { node: u64, region: u64 },
    /// Transfers a region's leadership to the peer on a node.
    Transfer { region: u64, to: u64 },
    /// Sends a write to a node.
    Write { node: u64, key: Vec<u8>, value: Vec<u8>, client: Option<usize> },
    /// Sends a read to a node. With `version`, it is for the region that had the key in that
    /// version of its epoch, as from a client that has missed a split or merge.
    Read {
        node: u64,
        key: Vec<u8>,
        how: ReadHow,
        options: ReadOptions,
        version: Option<u64>,
        client: Option<usize>,
    },
    /// Starts a named batch of reads on a node.
    Batch { name: String, node: u64 },
    /// Splits a region.
    Split(SplitAt),
    /// Merges a region into an adjacent one.
    Merge { source: u64, target: u64 },
    /// Changes a region's membership atomically.
    Change { region: u64, changes: Vec<Member> },
    /// Starts or ends a flashback.
    Flashback { region: u64, begins: bool },
    /// Pauses a thread on each of the nodes.
    Pause { part: Part, nodes: Vec<u64> },
    /// Resumes it.
    Resume { part: Part, nodes: Vec<u64> },
    /// Powers nodes off, losing unsynced writes.
    Crash { nodes: Vec<u64> },
    /// Restarts crashed nodes.
    Restart { nodes: Vec<u64> },
    /// Rewrites the data of crashed nodes as version 0.1.0 would have left it.
    Downgrade { nodes: Vec<u64> },
    /// Sets the free disk space of nodes.
    SetRoom { nodes: Vec<u64>, room: Room },
    /// Adds latency to the fsyncs of nodes.
    StallDisk { nodes: Vec<u64>, extra: Duration },
    /// Adds latency to each apply task of nodes.
    StallApply { nodes: Vec<u64>, extra: Duration },
    /// Sets or clears a slowdown on nodes.
    Burden { nodes: Vec<u64>, burden: Burden },
    /// Injects a clock fault.
    SetClock { nodes: Vec<u64>, change: ClockChange },
    /// Holds matching messages until they are released.
    Hold { pattern: MessagePattern, edges: Edges },
    /// Delivers held messages.
    Release { pattern: MessagePattern, edges: Edges },
    /// Drops held messages.
    Drop { pattern: MessagePattern, edges: Edges },
    /// Adds latency to links.
    Slow { edges: Edges, extra: Duration },
    /// Drops, duplicates or reorders a percentage of all messages.
    Spoil { fault: NetworkFault, percent: u32 },
    /// Drops a percentage of the messages on links.
    Lose { edges: Edges, percent: u32 },
    /// Drops all messages on links.
    Cut { edges: Edges },
    /// Restores links.
    Mend { edges: Edges },
    /// Partitions nodes from all others, in both directions.
    Isolate { nodes: Vec<u64> },
    /// Ends all network faults.
    Heal,
    /// Draws all further latencies, faults and requests from a new seed.
    Reseed { seed: u64 },
}

impl Command {
    /// The command that undoes this one; `None` if none is needed.
    pub(crate) fn end(&self) -> Option<Command> {
        Some(match self.clone() {
            Command::Pause { part, nodes } => Command::Resume { part, nodes },
            Command::Crash { nodes } => Command::Restart { nodes },
            Command::StallDisk { nodes, .. } => Command::StallDisk { nodes, extra: Duration::ZERO },
            Command::StallApply { nodes, .. } => {
                Command::StallApply { nodes, extra: Duration::ZERO }
            }
            Command::Lose { edges, .. } => Command::Lose { edges, percent: 0 },
            Command::Burden { nodes, burden } => Command::Burden { nodes, burden: burden.none() },
            Command::Hold { pattern, edges } => Command::Release { pattern, edges },
            Command::Slow { edges, .. } => Command::Slow { edges, extra: Duration::ZERO },
            Command::Cut { edges } => Command::Mend { edges },
            _ => return None,
        })
    }

    /// The command that ends a fault of a script; `None` if this is no lasting fault.
    pub(crate) fn end_of_fault(&self) -> Option<Command> {
        Some(match self.clone() {
            Command::Spoil { fault, .. } => Command::Spoil { fault, percent: 0 },
            Command::SetRoom { nodes, .. } => Command::SetRoom { nodes, room: Room::Enough },
            Command::SetClock { nodes, change: ClockChange::Rate { .. } | ClockChange::Freeze } => {
                Command::SetClock { nodes, change: ClockChange::Run }
            }
            _ => return self.end(),
        })
    }
}

/// Whether a read belongs to a batch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum ReadHow {
    /// A single read.
    Alone(AskRead),
    /// A read of a batch, possibly its last.
    InBatch { name: String, is_last: bool },
}

/// The parameters of a split.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct SplitAt {
    pub(crate) region: u64,
    pub(crate) key: Vec<u8>,
    /// Whether the original region keeps the right part.
    pub(crate) right_derive: bool,
    /// The ID of the new region; `None` for the next free one.
    pub(crate) new: Option<u64>,
}

/// The membership change for the peer on one node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Member {
    pub(crate) node: u64,
    /// The new role; `None` removes the peer.
    pub(crate) role: Option<PeerRole>,
}

/// A thread of a node that can be paused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Part {
    /// The Raft thread.
    Raft,
    /// The apply worker.
    Apply,
    /// The reader threads, between reads.
    Reader,
    /// The reader threads, between the checks of a read and its snapshot.
    Reading,
    /// All threads.
    All,
}

/// A slowdown of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Burden {
    /// Each engine snapshot takes `each`.
    Snapshots { each: Duration },
    /// Each get and scan reads `count` blocks, taking `each` per block.
    Blocks { count: u32, each: Duration },
    /// Each scan skips `count` tombstones, taking `each` per tombstone.
    Tombstones { count: u32, each: Duration },
    /// Each poll of a region occupies the Raft thread for `each`.
    Rounds { region: u64, each: Duration },
}

impl Burden {
    /// The same slowdown with zero cost, which clears it.
    fn none(self) -> Burden {
        let each = Duration::ZERO;
        match self {
            Burden::Snapshots { .. } => Burden::Snapshots { each },
            Burden::Blocks { .. } => Burden::Blocks { count: 0, each },
            Burden::Tombstones { .. } => Burden::Tombstones { count: 0, each },
            Burden::Rounds { region, .. } => Burden::Rounds { region, each },
        }
    }
}

/// A clock fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ClockChange {
    /// Drift in ppm; negative is slower.
    Rate { ppm: i64 },
    /// A step in nanoseconds; negative is backwards.
    Step { by_ns: i64 },
    /// A step of the wall clock in nanoseconds; negative is backwards.
    SetWall { by_ns: i64 },
    /// Stops the clock.
    Freeze,
    /// Restores the true rate.
    Run,
}

/// A random message fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum NetworkFault {
    /// Message loss.
    Drops,
    /// Duplication.
    Repeats,
    /// Reordering.
    Reorders,
}

/// The directed links from one set of nodes to another.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Edges {
    pub(crate) from: Vec<u64>,
    pub(crate) to: Vec<u64>,
    /// Whether it also has the links in the opposite direction.
    pub(crate) is_two_way: bool,
}

impl Edges {
    /// The links from each node of one set to each node of another.
    pub(crate) fn new(from: Vec<u64>, to: Vec<u64>) -> Self {
        Edges { from, to, is_two_way: false }
    }

    /// A single directed link.
    pub(crate) fn one(from: u64, to: u64) -> Self {
        Edges::new(vec![from], vec![to])
    }

    /// The individual links, excluding self-loops.
    pub(crate) fn pairs(&self) -> impl Iterator<Item = (u64, u64)> {
        let pairs = self.from.iter().flat_map(|from| self.to.iter().map(move |to| (*from, *to)));

        // Where the two sets overlap, the opposite link is among the pairs already.
        let opposite = pairs.clone().map(|(from, to)| (to, from)).filter(|(from, to)| {
            self.is_two_way && !(self.from.contains(from) && self.to.contains(to))
        });
        pairs.chain(opposite).filter(|(from, to)| from != to)
    }
}

/// An enum with a script keyword for each value.
pub(crate) trait Named: Copy + PartialEq + 'static {
    /// All values with their keywords.
    const ALL: &'static [(&'static str, Self)];

    /// The keyword of this value.
    fn name(self) -> &'static str {
        let found = Self::ALL.iter().find(|(_, known)| *known == self);
        found.map_or("", |(name, _)| name)
    }
}

impl Named for Part {
    const ALL: &'static [(&'static str, Part)] = &[
        ("raft", Part::Raft),
        ("apply", Part::Apply),
        ("reader", Part::Reader),
        ("reading", Part::Reading),
        ("all", Part::All),
    ];
}

impl Named for NetworkFault {
    const ALL: &'static [(&'static str, NetworkFault)] = &[
        ("drops", NetworkFault::Drops),
        ("repeats", NetworkFault::Repeats),
        ("reorders", NetworkFault::Reorders),
    ];
}

impl Named for Room {
    const ALL: &'static [(&'static str, Room)] =
        &[("full", Room::None), ("low", Room::Low), ("free", Room::Enough)];
}

impl Named for PeerRole {
    const ALL: &'static [(&'static str, PeerRole)] =
        &[("voter", PeerRole::Voter), ("learner", PeerRole::Learner)];
}

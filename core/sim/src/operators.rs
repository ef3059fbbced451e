//! Random operator actions: splits, merges, peer moves, upgrades and unusual keys, while nodes are
//! slow, partitioned or down. Afterwards all faults end and the cluster must converge.
//!
//! Unlike [`run`](crate::sim::run()), which has a continuous workload and independent faults, an
//! operator acts sequentially on the current region layout. Each run enables only a subset of the
//! actions, so that the same few interact often. A run has some ten commands, and its recorded
//! script reproduces any failure.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::Duration;

use raftlens_core::{PeerRole, Region, Rules, StoreId};
use rand::rngs::SmallRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt, SeedableRng};

use crate::command::{Command, Edges, Member, Part, ReadHow, SplitAt};
use crate::config::SimConfig;
use crate::oracle::Invariant;
use crate::world::World;
use crate::world::requests::AskRead;
use crate::world::run::{Report, panic_message};

/// Maximum number of regions.
const REGIONS_MAX: usize = 6;
/// Time allowed for convergence, in election timeouts. A peer that missed its removal checks only
/// after a long silence.
const SETTLE_TIMEOUTS: u32 = 600;
/// The maximum key length, and lengths above it.
const LONG_KEYS: [usize; 4] = [4096, 4097, 5000, 70_000];

/// The world configuration for an operator run with this seed.
pub fn operators_config(seed: u64, rules: Rules) -> SimConfig {
    let mut rng = SmallRng::seed_from_u64(seed ^ 0x6f70_6572);
    let mut config = SimConfig { clients: 0, rules, ..SimConfig::new(seed) };
    config.keys = ["a", "c", "g", "m", "p", "x", "z"].map(Vec::from).to_vec();
    config.voters = if rng.random_ratio(1, 5) { 5 } else { 3 };
    config.learners = u64::from(rng.random_ratio(1, 4));
    config.spares = rng.random_range(0..=2);
    let (gc_entries, max_entries) = [(40, 120), (5, 25), (3, 4)][rng.random_range(0..3)];
    config.core.raft_log_gc_entries = gc_entries;
    config.core.raft_log_max_entries = max_entries;
    config.split_keys = match rng.random_range(0..3) {
        0 => Vec::new(),
        1 => vec![b"m".to_vec()],
        _ => vec![b"g".to_vec(), b"p".to_vec()],
    };
    config
}

/// Runs an operator in a new world from [`operators_config`] and checks the result. A store panic
/// is reported as a violation.
pub fn operate_in(world: &mut World) -> Report {
    let ended = catch_unwind(AssertUnwindSafe(|| {
        Operator::new(world).work();
        world.expect_convergence(SETTLE_TIMEOUTS * world.config.core.election_timeout());
        world.check_history();
    }));
    if let Err(panic) = ended {
        world.violate(Invariant::StoreStopped, panic_message(panic.as_ref()), Vec::new());
    }
    world.report()
}

/// An operator action.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum OperatorAction {
    Write,
    Read,
    Split,
    Merge,
    AddReplica,
    RemoveReplica,
    /// Removes a peer and adds another on the same node.
    ReplaceReplica,
    /// Adds a peer, makes it the leader and removes another.
    MoveReplica,
    /// Splits a region and soon merges the parts.
    SplitAndMerge,
    ChangeRole,
    Transfer,
    Flashback,
    Isolate,
    SlowNetwork,
    PauseApply,
    PauseRaft,
    StallDisk,
    Crash,
    RestartAll,
    /// Stops all nodes and restarts them with a newer version.
    Upgrade,
    /// Stays idle, so that regions hibernate.
    Rest,
}

impl OperatorAction {
    const ALL: [(OperatorAction, u32); 21] = [
        (OperatorAction::Write, 4),
        (OperatorAction::Read, 1),
        (OperatorAction::Split, 5),
        (OperatorAction::Merge, 5),
        (OperatorAction::AddReplica, 4),
        (OperatorAction::RemoveReplica, 4),
        (OperatorAction::ReplaceReplica, 3),
        (OperatorAction::MoveReplica, 3),
        (OperatorAction::SplitAndMerge, 3),
        (OperatorAction::ChangeRole, 1),
        (OperatorAction::Transfer, 4),
        (OperatorAction::Flashback, 2),
        (OperatorAction::Isolate, 4),
        (OperatorAction::SlowNetwork, 1),
        (OperatorAction::PauseApply, 4),
        (OperatorAction::PauseRaft, 1),
        (OperatorAction::StallDisk, 1),
        (OperatorAction::Crash, 4),
        (OperatorAction::RestartAll, 1),
        (OperatorAction::Upgrade, 2),
        (OperatorAction::Rest, 1),
    ];
}

/// An active fault on a node, and the command that ends it.
#[derive(Debug)]
struct ActiveFault {
    node: u64,
    undo: Command,
}

/// A simulated operator.
struct Operator<'a> {
    world: &'a mut World,
    rng: SmallRng,
    behaviours: Vec<(OperatorAction, u32)>,
    /// The active faults.
    faults: Vec<ActiveFault>,
    written: u64,
}

impl<'a> Operator<'a> {
    fn new(world: &'a mut World) -> Self {
        let mut rng = SmallRng::seed_from_u64(world.config.seed ^ 0x6465_6564);
        let has = |(action, _): &(OperatorAction, u32)| {
            *action == OperatorAction::Write || rng.random_ratio(1, 2)
        };
        let behaviours = OperatorAction::ALL.into_iter().filter(has).collect();
        Operator { world, rng, behaviours, faults: Vec::new(), written: 0 }
    }

    fn work(mut self) {
        let regions: Vec<u64> = self.world.regions.iter().map(|region| region.id).collect();
        for region in regions {
            let node = self.rng.random_range(1..=self.world.config.voters);
            self.execute(Command::Campaign { node, region });
        }
        self.world.run_for(Duration::from_millis(100));
        for _ in 0..self.rng.random_range(6..26) {
            let rest = self.pause();
            self.world.run_for(rest);
            // A fault that never ends exercises little.
            if !self.faults.is_empty() && self.rng.random_ratio(1, 4) {
                let place = self.rng.random_range(0..self.faults.len());
                let ActiveFault { undo, .. } = self.faults.swap_remove(place);
                self.execute(undo);
            } else if let Ok((action, _)) =
                self.behaviours.choose_weighted(&mut self.rng, |weighted| weighted.1)
            {
                self.act(*action);
            }
        }
        let rest = self.pause();
        self.world.run_for(rest);
    }

    fn execute(&mut self, command: Command) {
        self.world.execute(&command);
    }

    /// A random delay before the next command, which decides the interleaving.
    fn pause(&mut self) -> Duration {
        let span_us = match self.rng.random_range(0..10) {
            0..4 => 0..3_000,
            4..7 => 3_000..40_000,
            7..9 => 40_000..400_000,
            _ => 400_000..1_500_000,
        };
        Duration::from_micros(self.rng.random_range(span_us))
    }

    fn node(&mut self) -> u64 {
        self.rng.random_range(1..=self.world.nodes())
    }

    fn region(&mut self) -> Region {
        let place = self.rng.random_range(0..self.world.regions.len());
        self.world.regions[place].as_ref().clone()
    }

    /// Usually one of a few keys, to cause conflicts; sometimes an unusual one.
    fn key(&mut self) -> Vec<u8> {
        if !self.rng.random_ratio(1, 12) {
            let place = self.rng.random_range(0..self.world.config.keys.len());
            return self.world.config.keys[place].clone();
        }
        match self.rng.random_range(0..4) {
            0 => Vec::new(),
            1 => vec![0; self.rng.random_range(1..3)],
            2 => vec![0xff; self.rng.random_range(1..3)],
            _ => {
                let letter = self.rng.random_range(b'a'..=b'z');
                vec![letter; LONG_KEYS[self.rng.random_range(0..LONG_KEYS.len())]]
            }
        }
    }

    fn act(&mut self, action: OperatorAction) {
        let (node, region) = (self.node(), self.region());
        match action {
            OperatorAction::Write => {
                for _ in 0..self.rng.random_range(1..4) {
                    self.write();
                }
            }
            OperatorAction::Read => {
                let key = self.key();
                let how = ReadHow::Alone(
                    [AskRead::Leader, AskRead::Replica][self.rng.random_range(0..2)],
                );
                self.execute(Command::Read {
                    node,
                    key,
                    how,
                    options: Default::default(),
                    version: None,
                    client: None,
                });
            }
            OperatorAction::Split => drop(self.split()),
            OperatorAction::Merge => {
                if let Some(target) = self.neighbour(region.id) {
                    self.execute(Command::Merge { source: region.id, target });
                }
            }
            OperatorAction::AddReplica => drop(self.add(&region)),
            OperatorAction::RemoveReplica => drop(self.remove(&region)),
            OperatorAction::ReplaceReplica => {
                let Some(node) = self.remove(&region) else { return };
                self.wait_a_little();
                self.put(region.id, node);
            }
            OperatorAction::MoveReplica => {
                let Some(node) = self.add(&region) else { return };
                self.wait_a_little();
                self.execute(Command::Transfer { region: region.id, to: node });
                self.wait_a_little();
                if self.rng.random() {
                    self.remove(&region);
                }
            }
            OperatorAction::SplitAndMerge => {
                let Some(new) = self.split() else { return };
                self.wait_a_little();
                let neighbour = self.neighbour(new);
                if let Some(old) = neighbour {
                    let (source, target) = if self.rng.random() { (new, old) } else { (old, new) };
                    self.execute(Command::Merge { source, target });
                }
            }
            OperatorAction::ChangeRole => self.put(region.id, node),
            OperatorAction::Transfer => {
                if region.peer_on(StoreId(node)).is_some() {
                    self.execute(Command::Transfer { region: region.id, to: node });
                }
            }
            OperatorAction::Flashback => {
                let set = |begins| Command::Flashback { region: region.id, begins };
                self.inject(node, set(true), set(false));
            }
            OperatorAction::Isolate => {
                self.inject(node, Command::Isolate { nodes: vec![node] }, Command::Heal);
            }
            OperatorAction::SlowNetwork => {
                let others = (1..=self.world.nodes()).filter(|other| *other != node).collect();
                let edges = Edges::new(others, vec![node]);
                let extra = Duration::from_millis(self.rng.random_range(5..200));
                let none = Command::Slow { edges: edges.clone(), extra: Duration::ZERO };
                self.inject(node, Command::Slow { edges, extra }, none);
            }
            OperatorAction::PauseApply => self.pause_thread(Part::Apply, node),
            OperatorAction::PauseRaft => self.pause_thread(Part::Raft, node),
            OperatorAction::StallDisk => {
                let extra = Duration::from_millis(self.rng.random_range(5..150));
                let none = Command::StallDisk { nodes: vec![node], extra: Duration::ZERO };
                self.inject(node, Command::StallDisk { nodes: vec![node], extra }, none);
            }
            OperatorAction::Crash => {
                let nodes = vec![node];
                let back = Command::Restart { nodes: nodes.clone() };
                self.inject(node, Command::Crash { nodes }, back);
            }
            OperatorAction::RestartAll => self.restart_all(false),
            OperatorAction::Upgrade => self.restart_all(true),
            OperatorAction::Rest => self.world.run_for(Duration::from_secs(2)),
        }
    }

    fn inject(&mut self, node: u64, command: Command, undo: Command) {
        self.execute(command);
        self.faults.push(ActiveFault { node, undo });
    }

    /// Waits so briefly that the last command may or may not have completed.
    fn wait_a_little(&mut self) {
        let rest = self.pause().min(Duration::from_millis(60));
        self.world.run_for(rest);
    }

    fn pause_thread(&mut self, part: Part, node: u64) {
        let nodes = vec![node];
        let goes_on = Command::Resume { part, nodes: nodes.clone() };
        self.inject(node, Command::Pause { part, nodes }, goes_on);
    }

    /// Writes a key through its current leader.
    fn write(&mut self) {
        let key = self.key();
        let node = self.world.leader(self.world.region_for(&key)).unwrap_or(1);
        self.written += 1;
        let value = format!("v{}", self.written).into_bytes();
        self.execute(Command::Write { node, key, value, client: None });
    }

    /// Requests a split and returns the new region's ID, if any.
    fn split(&mut self) -> Option<u64> {
        let (key, right_derive) = (self.key(), self.rng.random());
        let region = self.world.region_for(&key);
        if region == 0 || self.world.regions.len() >= REGIONS_MAX {
            return None;
        }
        // Sometimes reuse an ID, as two uncoordinated operators might.
        let taken = self.rng.random_ratio(1, 12).then(|| self.region().id);
        let new = taken.unwrap_or(self.world.next_region_id);
        self.execute(Command::Split(SplitAt { region, key, right_derive, new: Some(new) }));
        Some(new)
    }

    fn neighbour(&mut self, region: u64) -> Option<u64> {
        let this = self.world.regions.iter().find(|known| known.id == region)?;
        let touches = |other: &&std::sync::Arc<Region>| {
            (!this.end_key.is_empty() && other.start_key == this.end_key)
                || (!other.end_key.is_empty() && other.end_key == this.start_key)
        };
        let near: Vec<u64> =
            self.world.regions.iter().filter(touches).map(|other| other.id).collect();
        near.choose(&mut self.rng).copied()
    }

    fn put(&mut self, region: u64, node: u64) {
        let role = if self.rng.random_ratio(1, 4) { PeerRole::Learner } else { PeerRole::Voter };
        let changes = vec![Member { node, role: Some(role) }];
        self.execute(Command::Change { region, changes });
    }

    /// Adds a peer on a node without one, and returns that node.
    fn add(&mut self, region: &Region) -> Option<u64> {
        let is_absent = |node: &u64| region.peer_on(StoreId(*node)).is_none();
        let absent: Vec<u64> = (1..=self.world.nodes()).filter(is_absent).collect();
        let node = *absent.choose(&mut self.rng)?;
        self.put(region.id, node);
        Some(node)
    }

    /// Removes a peer if more than two are left, possibly from a faulty node, and returns its node.
    fn remove(&mut self, region: &Region) -> Option<u64> {
        if region.peers.len() <= 2 {
            return None;
        }
        let ill = self.faults.choose(&mut self.rng).map(|ill| ill.node);
        let ill = ill.filter(|node| region.peer_on(StoreId(*node)).is_some());
        let any = region.peers.choose(&mut self.rng)?.store_id;
        let node = ill.filter(|_| self.rng.random()).unwrap_or(any);
        self.execute(Command::Change {
            region: region.id,
            changes: vec![Member { node, role: None }],
        });
        Some(node)
    }

    fn restart_all(&mut self, is_upgrade: bool) {
        let nodes: Vec<u64> = (1..=self.world.nodes()).collect();
        self.execute(Command::Crash { nodes: nodes.clone() });
        if is_upgrade {
            self.execute(Command::Downgrade { nodes: nodes.clone() });
        }
        self.execute(Command::Restart { nodes });
    }
}

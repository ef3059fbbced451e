//! The nemesis: injects random, overlapping, temporary faults determined by the seed.
//!
//! It targets leaders more often than followers, since most rules concern them. Clock rates are
//! drawn from the extremes of the allowed drift, which finds an overlong lease five to twelve times
//! as often as rates in between.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use rand::rngs::SmallRng;
use rand::seq::IndexedRandom as _;
use rand::{Rng, SeedableRng};

use crate::ids::StoreId;
use crate::region::PeerRole;
use crate::sim::command::{ClockChange, Command, Edges, Member, NetworkFault, Part, SplitAt};
use crate::sim::disk::Room;
use crate::sim::fault::Fault;
use crate::sim::world::World;
use crate::sim::world::queue::Event;
use crate::sim::world::story::Happening;

/// The timing of faults in a world.
#[derive(Clone, Debug)]
struct FaultTiming {
    /// Time until the next fault, in nanoseconds.
    gap_ns: Range<u64>,
    /// Duration of a fault, in nanoseconds.
    span_ns: Range<u64>,
}

impl FaultTiming {
    /// Faults last from less than a lease to more than two election timeouts.
    const USUAL: FaultTiming =
        FaultTiming { gap_ns: 5_000_000..250_000_000, span_ns: 10_000_000..400_000_000 };
    /// Faults overlap, and few outlast an election.
    const QUICK: FaultTiming =
        FaultTiming { gap_ns: 2_000_000..60_000_000, span_ns: 5_000_000..250_000_000 };
}

/// Faults that depose a leader without its knowledge, which most rules guard against.
const DEPOSING: [Fault; 5] =
    [Fault::Partition, Fault::OneWayCut, Fault::Delay, Fault::PauseRaft, Fault::TransferLeader];

/// Maximum number of fault kinds besides [`DEPOSING`] in a world with a reduced set.
const FEW: usize = 4;
/// Maximum number of regions.
const REGIONS_MAX: usize = 5;
/// Maximum number of concurrent faults.
const ACTIVE_MAX: usize = 3;

/// One in this many elections and restarts is followed by a fault.
const FOLLOWED: u32 = 3;
/// Delay of that fault, in nanoseconds: usually before a new leader's first lease renewal.
const FOLLOWS_NS: Range<u64> = 0..20_000_000;

/// An active fault.
#[derive(Clone, Debug)]
struct Active {
    fault: Fault,
    /// The links that it has cut.
    cuts: Vec<(u64, u64)>,
    /// Other commands that undo it.
    ends: Vec<Command>,
    /// A description of its end.
    end_description: String,
}

/// A description of a fault's start.
fn describe_fault(fault: Fault, node: u64, active: Option<&Active>) -> String {
    match active {
        Some(Active { cuts, .. }) if !cuts.is_empty() => {
            let cuts: Vec<String> =
                cuts.iter().map(|(from, to)| format!("n{from}→n{to}")).collect();
            format!("cut: {}", cuts.join(", "))
        }
        Some(Active { ends, .. }) if fault == Fault::Delay => match &ends[..] {
            [Command::Slow { edges, .. }, ..] => format!("slow: {edges}"),
            _ => format!("{fault} on n{node}"),
        },
        Some(_) | None => format!("{fault} on n{node}"),
    }
}

/// Chooses faults.
#[derive(Debug)]
pub(in crate::sim) struct Nemesis {
    rng: SmallRng,
    enabled: Vec<Fault>,
    tempo: FaultTiming,
    active: BTreeMap<usize, Active>,
    count: usize,
    /// The node that the last fault targeted.
    last_hit: Option<u64>,
    /// Start of the current fault-free period; `None` during a fault and before the first.
    calm_since_ns: Option<u64>,
    begun: BTreeMap<&'static str, u64>,
}

impl Nemesis {
    pub(in crate::sim) fn new(seed: u64) -> Self {
        let (enabled, active, begun) = (Vec::new(), BTreeMap::new(), BTreeMap::new());
        let (rng, calm_since_ns) = (SmallRng::seed_from_u64(seed), None);
        let tempo = FaultTiming::USUAL;
        let (count, last_hit) = (0, None);
        Nemesis { rng, enabled, tempo, active, count, last_hit, calm_since_ns, begun }
    }

    /// Reseeds the nemesis.
    pub(in crate::sim) fn turn(&mut self, seed: u64) {
        self.rng = SmallRng::seed_from_u64(seed);
    }

    /// Duration of the current fault-free period, in nanoseconds.
    pub(in crate::sim) fn calm_ns(&self, now_ns: u64) -> u64 {
        self.calm_since_ns.map_or(0, |since_ns| now_ns - since_ns)
    }

    /// Starts a fault-free period.
    pub(in crate::sim) fn calms_down(&mut self, now_ns: u64) {
        self.calm_since_ns = Some(now_ns);
    }

    /// The number of injected faults, by kind.
    pub(in crate::sim) fn begun(&self) -> &BTreeMap<&'static str, u64> {
        &self.begun
    }
}

impl World {
    /// Enables these faults. Half of the worlds use only a few kinds in quick succession, because a
    /// specific combination, such as a transfer, a partition and a delay, is rare among seventeen
    /// kinds.
    pub(in crate::sim) fn start_faults(&mut self, faults: &[Fault]) {
        self.nemesis.enabled = faults.to_vec();
        let is_deposing = |fault: &&Fault| DEPOSING.contains(fault);
        let others: Vec<Fault> =
            faults.iter().filter(|fault| !is_deposing(fault)).copied().collect();
        if others.len() > FEW && self.nemesis.rng.random() {
            let count = self.nemesis.rng.random_range(0..=FEW);
            let chosen = others.choose_multiple(&mut self.nemesis.rng, count);
            self.nemesis.enabled =
                faults.iter().filter(is_deposing).chain(chosen).copied().collect();
            self.nemesis.tempo = FaultTiming::QUICK;
        }
        if faults.contains(&Fault::ClockRate) {
            for node in 1..=self.nodes.len() as u64 {
                self.draw_clock_rate(node);
            }
        }
        self.plan_fault();
    }

    fn plan_fault(&mut self) {
        if !self.nemesis.enabled.is_empty() {
            let at_ns =
                self.now_ns() + self.nemesis.rng.random_range(self.nemesis.tempo.gap_ns.clone());
            self.queue.push(at_ns, Event::FaultBegins);
        }
    }

    pub(in crate::sim) fn fault_begins(&mut self) {
        if self.nemesis.enabled.is_empty() {
            return;
        }
        self.plan_fault();
        let node = self.victim();
        self.hit(node);
    }

    /// Sometimes schedules a fault right after an election or restart on a node, since most rules
    /// concern that period.
    pub(in crate::sim) fn maybe_follow_with_fault(&mut self, node: u64) {
        if !self.nemesis.enabled.is_empty() && self.nemesis.rng.random_ratio(1, FOLLOWED) {
            let at_ns = self.now_ns() + self.nemesis.rng.random_range(FOLLOWS_NS);
            self.queue.push(at_ns, Event::FaultFollows { node });
        }
    }

    /// Injects a fault on a node.
    pub(in crate::sim) fn hit(&mut self, node: u64) {
        if self.nemesis.enabled.is_empty() || self.nemesis.active.len() >= ACTIVE_MAX {
            return;
        }
        let fault = self.choose();
        self.nemesis.last_hit = Some(node);
        *self.nemesis.begun.entry(fault.as_str()).or_default() += 1;
        self.note(node, "fault", fault.as_str());
        self.nemesis.calm_since_ns = self.nemesis.calm_since_ns.and(Some(self.now_ns()));
        let begun = self.begin(fault, node);
        let words = describe_fault(fault, node, begun.as_ref());
        self.record_event(Some(node), 0, Happening::Fault(words));
        if let Some(active) = begun {
            self.nemesis.calm_since_ns = None;
            self.nemesis.count += 1;
            let number = self.nemesis.count;
            self.nemesis.active.insert(number, active);
            let at_ns =
                self.now_ns() + self.nemesis.rng.random_range(self.nemesis.tempo.span_ns.clone());
            self.queue.push(at_ns, Event::FaultEnds { number });
        }
    }

    fn choose(&mut self) -> Fault {
        let Nemesis { rng, enabled, .. } = &mut self.nemesis;
        let mut left = rng.random_range(0..enabled.iter().map(|fault| fault.weight()).sum());
        let chosen = enabled.iter().find(|fault| {
            let is_it = left < fault.weight();
            left = left.saturating_sub(fault.weight());
            is_it
        });
        // `fault_begins` has checked that the list is not empty.
        chosen.copied().unwrap_or(enabled[0])
    }

    /// Chooses a target node, usually a leader.
    fn victim(&mut self) -> u64 {
        let region = self.random_region();
        let any = self.nemesis.rng.random_range(1..=self.nodes.len() as u64);
        match self.leader(region) {
            Some(leader) if self.nemesis.rng.random_range(0..5) < 3 => leader,
            Some(_) | None => any,
        }
    }

    /// Chooses a region, usually the hot one if there is one.
    fn random_region(&mut self) -> u64 {
        if let Some(key) = self.interest.only_key
            && self.nemesis.rng.random_ratio(3, 4)
        {
            let region = self.region_for(&self.config.keys[key]);
            if region != 0 {
                return region;
            }
        }
        let place = self.nemesis.rng.random_range(0..self.regions.len());
        self.regions[place].id
    }

    fn other(&mut self, node: u64) -> u64 {
        let nodes = self.nodes.len() as u64;
        (node + self.nemesis.rng.random_range(1..nodes.max(2)) - 1) % nodes + 1
    }

    fn all_but(&self, node: u64) -> Vec<u64> {
        (1..=self.nodes.len() as u64).filter(|other| *other != node).collect()
    }

    /// Starts a fault. Returns its undo state if it lasts.
    fn begin(&mut self, fault: Fault, node: u64) -> Option<Active> {
        let percent = self.nemesis.rng.random_range(2..40);
        let nodes = || vec![node];
        let (begins, ends, end_description) = match fault {
            Fault::Partition => {
                let cuts = self.random_partition(node);
                return Some(self.cut_all(fault, cuts));
            }
            Fault::OneWayCut => {
                // A cut towards all nodes is as likely as a cut towards one.
                let others = match self.nemesis.rng.random() {
                    true => self.all_but(node),
                    false => vec![self.other(node)],
                };
                let is_unheard = self.nemesis.rng.random();
                let cut = |other| if is_unheard { (node, other) } else { (other, node) };
                return Some(self.cut_all(fault, others.into_iter().map(cut).collect()));
            }
            Fault::Drop | Fault::Duplicate | Fault::Reorder => {
                let (fault, description) = match fault {
                    Fault::Drop => (NetworkFault::Drops, "nothing is lost any more"),
                    Fault::Duplicate => (NetworkFault::Repeats, "nothing is repeated any more"),
                    _ => (NetworkFault::Reorders, "messages keep their order"),
                };
                let spoil = |percent| Command::Spoil { fault, percent };
                (vec![spoil(percent)], vec![spoil(0)], description.to_owned())
            }
            Fault::Delay => {
                let other = self.other(node);
                let extra_ns = self.nemesis.rng.random_range(1_000_000..250_000_000);
                let to_it = Edges { from: self.all_but(node), to: nodes() };
                let ways = match self.nemesis.rng.random_range(0..5) {
                    0 => vec![Edges::one(node, other)],
                    1 => vec![Edges::one(node, other), Edges::one(other, node)],
                    // The node's messages are delayed too, so earlier requests are answered
                    // afterwards.
                    2 => vec![Edges { from: nodes(), to: self.all_but(node) }, to_it],
                    // The node's messages arrive, but it learns too late that it was deposed.
                    _ => vec![to_it],
                };
                let slow = |edges: &Edges, extra_ns| {
                    let extra = Duration::from_nanos(extra_ns);
                    Command::Slow { edges: edges.clone(), extra }
                };
                let begins = ways.iter().map(|edges| slow(edges, extra_ns)).collect();
                let ends = ways.iter().map(|edges| slow(edges, 0)).collect();
                (begins, ends, format!("what n{node} says and hears is fast again"))
            }
            Fault::PauseRaft | Fault::PauseApply | Fault::PauseReader => {
                let (part, what, verb) = match fault {
                    Fault::PauseRaft => (Part::Raft, "the raft thread", "goes on"),
                    Fault::PauseApply => (Part::Apply, "the apply loop", "goes on"),
                    // Pause within or between reads, at random.
                    _ if self.nemesis.rng.random() => (Part::Reading, "the reads", "go on"),
                    _ => (Part::Reader, "the readers", "go on"),
                };
                let begins = vec![Command::Pause { part, nodes: nodes() }];
                let ends = vec![Command::Resume { part, nodes: nodes() }];
                (begins, ends, format!("{what} of n{node} {verb}"))
            }
            Fault::CrashRestart => {
                let ends = vec![Command::Restart { nodes: nodes() }];
                (vec![Command::Crash { nodes: nodes() }], ends, format!("n{node} comes back"))
            }
            Fault::DiskStall => {
                let extra_ns = self.nemesis.rng.random_range(1_000_000..150_000_000);
                let stall =
                    |extra_ns| Command::StallDisk { node, extra: Duration::from_nanos(extra_ns) };
                let description = format!("the disk of n{node} is fast again");
                (vec![stall(extra_ns)], vec![stall(0)], description)
            }
            Fault::DiskFull => {
                let room = if self.nemesis.rng.random() { Room::None } else { Room::Low };
                let free = Command::SetRoom { node, room: Room::Enough };
                let ends = vec![free, Command::Restart { nodes: nodes() }];
                let description = format!("n{node} has room on its disk again");
                (vec![Command::SetRoom { node, room }], ends, description)
            }
            Fault::Lull => {
                self.lulls += 1;
                (Vec::new(), Vec::new(), "clients go on".to_owned())
            }
            Fault::ClockFreeze => {
                let set = |change| vec![Command::SetClock { node, change }];
                let description = format!("the clock of n{node} runs again");
                (set(ClockChange::Freeze), set(ClockChange::Run), description)
            }
            Fault::ClockRate => {
                self.draw_clock_rate(node);
                return None;
            }
            Fault::ClockStep => {
                let by_ns = -self.nemesis.rng.random_range(1_000_000..500_000_000);
                self.execute_random(Command::SetClock {
                    node,
                    change: ClockChange::Step { by_ns },
                });
                return None;
            }
            Fault::TransferLeader => {
                self.random_transfer(node);
                return None;
            }
            Fault::Split => {
                self.random_split();
                return None;
            }
            Fault::Merge => {
                self.random_merge();
                return None;
            }
            Fault::ChangePeers => {
                self.random_change_of_peers();
                return None;
            }
        };
        begins.into_iter().for_each(|command| self.execute_random(command));
        Some(Active { fault, cuts: Vec::new(), ends, end_description })
    }

    /// The links in both directions between two random groups, one of which contains `node`.
    fn random_partition(&mut self, node: u64) -> Vec<(u64, u64)> {
        let mut cuts = Vec::new();
        let nodes = self.nodes.len() as u64;
        let side: Vec<bool> = (1..=nodes)
            .map(|other| other == node || self.nemesis.rng.random_range(0..4) == 0)
            .collect();
        for from in 1..=nodes {
            for to in 1..=nodes {
                if side[from as usize - 1] != side[to as usize - 1] {
                    cuts.push((from, to));
                }
            }
        }
        cuts
    }

    /// Cuts the links that no other fault has cut.
    fn cut_all(&mut self, fault: Fault, cuts: Vec<(u64, u64)>) -> Active {
        for (from, to) in cuts.iter().filter(|link| !self.is_cut(link)).copied().collect::<Vec<_>>()
        {
            self.execute_random(Command::Cut { edges: Edges::one(from, to) });
        }
        Active { fault, cuts, ends: Vec::new(), end_description: "the cut is healed".to_owned() }
    }

    fn is_cut(&self, link: &(u64, u64)) -> bool {
        self.nemesis.active.values().any(|active| active.cuts.contains(link))
    }

    fn draw_clock_rate(&mut self, node: u64) {
        let extreme = (self.config.core.allowed_drift * 1e6) as i64;
        let ppm = [-extreme, 0, extreme][self.nemesis.rng.random_range(0..3)];
        self.execute_random(Command::SetClock { node, change: ClockChange::Rate { ppm } });
        // Also step the wall clock, which must not affect any store (rule L4).
        let by_ns = self.nemesis.rng.random_range(-500_000_000..500_000_000);
        self.execute_random(Command::SetClock { node, change: ClockChange::SetWall { by_ns } });
    }

    fn random_transfer(&mut self, node: u64) {
        let region = self.random_region();
        let from = self.leader(region).unwrap_or(node);
        let other = self.other(from);
        // Transfer to the last faulted node half of the time.
        let hit = self.nemesis.last_hit.filter(|hit| *hit != from);
        let to = hit.filter(|_| self.nemesis.rng.random()).unwrap_or(other);
        if self.peer_meta(region, to).is_some() {
            self.execute_random(Command::Transfer { region, to });
        }
    }

    fn random_split(&mut self) {
        if self.regions.len() >= REGIONS_MAX {
            return;
        }
        let place = self.nemesis.rng.random_range(0..self.config.keys.len());
        let mut key = self.config.keys[place].clone();
        if self.nemesis.rng.random() {
            // The immediate successor of the key.
            key.push(0);
        }
        let (region, right_derive) = (self.region_for(&key), self.nemesis.rng.random());
        if region != 0 {
            self.execute_random(Command::Split(SplitAt { region, key, right_derive, new: None }));
        }
    }

    /// A random membership change that tends towards at least three voters, since smaller groups
    /// test little.
    fn random_change_of_peers(&mut self) {
        let region = self.random_region();
        let Some(known) = self.regions.iter().find(|known| known.id == region).cloned() else {
            return;
        };
        let count = self.nemesis.rng.random_range(1..=2);
        let mut changes = Vec::new();
        for _ in 0..count {
            let node = self.nemesis.rng.random_range(1..=self.nodes.len() as u64);
            let role = match self.nemesis.rng.random_range(0..3) {
                0 => PeerRole::Learner,
                _ => PeerRole::Voter,
            };
            let is_there = known.peer_on(StoreId(node)).is_some();
            let removes = is_there && self.nemesis.rng.random() && known.peers.len() > 2;
            changes.push(Member { node, role: (!removes).then_some(role) });
        }
        self.execute_random(Command::Change { region, changes });
    }

    fn random_merge(&mut self) {
        let source = self.random_region();
        if let Some(target) = self.neighbour(source) {
            self.execute_random(Command::Merge { source, target });
        }
    }

    pub(in crate::sim) fn fault_ends(&mut self, number: usize) {
        let Some(active) = self.nemesis.active.remove(&number) else { return };
        let Active { fault, cuts, ends, end_description } = active;
        let now_ns = self.now_ns();
        self.log.note(now_ns, None, "fault-ends", &end_description);
        self.record_event(None, 0, Happening::Fault(end_description));
        for (from, to) in cuts.into_iter().filter(|link| !self.is_cut(link)).collect::<Vec<_>>() {
            self.execute_random(Command::Mend { edges: Edges::one(from, to) });
        }
        ends.into_iter().for_each(|command| self.execute_random(command));
        self.lulls -= u32::from(fault == Fault::Lull);
        if self.nemesis.active.is_empty() {
            self.nemesis.calm_since_ns = Some(now_ns);
        }
    }

    /// Ends all faults and disables new ones.
    pub(in crate::sim) fn stop_faults(&mut self) {
        self.nemesis.enabled.clear();
        let active: Vec<usize> = self.nemesis.active.keys().copied().collect();
        active.into_iter().for_each(|number| self.fault_ends(number));
        self.heal();
        for node in 1..=self.nodes.len() as u64 {
            self.execute_random(Command::SetClock { node, change: ClockChange::Run });
        }
    }
}

//! The nemesis: injects random, overlapping, temporary faults determined by the seed.
//!
//! It targets leaders more often than followers, since most rules concern them. Clock rates are
//! drawn from the extremes of the allowed drift, which finds an overlong lease five to twelve times
//! as often as rates in between.

use std::collections::BTreeMap;
use std::time::Duration;

use raftlens_core::{PeerRole, StoreId};
use rand::rngs::SmallRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt, SeedableRng};

use crate::command::{ClockChange, Command, Edges, Member, NetworkFault, Part, SplitAt};
use crate::disk::Room;
use crate::fault::Fault;
use crate::world::World;
use crate::world::holds::RandomHold;
use crate::world::queue::Event;
use crate::world::schedule::{FaultSchedule, PlannedFault, random_delay_ns};
use crate::world::story::NodeEvent;

/// Maximum number of regions.
const REGIONS_MAX: usize = 5;

/// One in this many elections, transfers, restarts, new peers and recoveries is followed by a fault.
const FOLLOWED: u32 = 3;
/// Maximum delay of that fault, in nanoseconds: usually before a new leader's first lease renewal.
const FOLLOWS_NS: u64 = 20_000_000;
/// Maximum time between the releases of two held links, in nanoseconds: a heartbeat interval.
const RELEASE_GAP_NS: u64 = 20_000_000;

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
            [Command::Release { pattern, .. }, ..] => {
                format!("held at n{node}: {}", pattern.name().unwrap_or("messages"))
            }
            _ => format!("{fault} on n{node}"),
        },
        Some(_) | None => format!("{fault} on n{node}"),
    }
}

/// Chooses faults.
#[derive(Debug)]
pub(crate) struct Nemesis {
    rng: SmallRng,
    schedule: FaultSchedule,
    active: BTreeMap<usize, Active>,
    count: usize,
    /// The node that the last fault targeted.
    last_hit: Option<u64>,
    /// Start of the current fault-free period; `None` during a fault and before the first.
    calm_since_ns: Option<u64>,
    begun: BTreeMap<&'static str, u64>,
}

impl Nemesis {
    pub(crate) fn new(seed: u64) -> Self {
        Nemesis {
            rng: SmallRng::seed_from_u64(seed),
            schedule: FaultSchedule::default(),
            active: BTreeMap::new(),
            count: 0,
            last_hit: None,
            calm_since_ns: None,
            begun: BTreeMap::new(),
        }
    }

    /// Reseeds the nemesis.
    pub(crate) fn turn(&mut self, seed: u64) {
        self.rng = SmallRng::seed_from_u64(seed);
    }

    /// Duration of the current fault-free period, in nanoseconds.
    pub(crate) fn calm_ns(&self, now_ns: u64) -> u64 {
        self.calm_since_ns.map_or(0, |since_ns| now_ns - since_ns)
    }

    /// Starts a fault-free period.
    pub(crate) fn calms_down(&mut self, now_ns: u64) {
        self.calm_since_ns = Some(now_ns);
    }

    /// The number of injected faults, by kind.
    pub(crate) fn begun(&self) -> &BTreeMap<&'static str, u64> {
        &self.begun
    }
}

impl World {
    /// Starts injecting some or all of these faults.
    pub(crate) fn start_faults(&mut self, faults: &[Fault]) {
        self.nemesis.schedule = FaultSchedule::draw(&mut self.nemesis.rng, faults);
        if faults.contains(&Fault::ClockRate) {
            for node in 1..=self.nodes.len() as u64 {
                self.draw_clock_rate(node);
            }
        }
        self.plan_fault();
    }

    fn plan_fault(&mut self) {
        let Nemesis { rng, schedule, .. } = &mut self.nemesis;
        if !schedule.is_empty() {
            let after_ns = rng.random_range(schedule.gap_ns());
            self.queue.push(self.now_ns() + after_ns, Event::FaultsBegin);
        }
    }

    /// Schedules the next fault or burst.
    pub(crate) fn faults_begin(&mut self) {
        self.plan_fault();
        let Nemesis { rng, schedule, .. } = &mut self.nemesis;
        for PlannedFault { fault, after_ns } in schedule.next_faults(rng) {
            let node = self.victim();
            self.queue.push(self.now_ns() + after_ns, Event::FaultHits { fault, node });
        }
    }

    /// Sometimes schedules a fault right after a change on a node, such as an election or a restart,
    /// since most rules concern that period.
    pub(crate) fn maybe_follow_with_fault(&mut self, node: u64) {
        let Nemesis { rng, schedule, .. } = &mut self.nemesis;
        if let Some(fault) = schedule.any_fault(rng)
            && rng.random_ratio(1, FOLLOWED)
        {
            let after_ns = random_delay_ns(rng, FOLLOWS_NS);
            self.queue.push(self.now_ns() + after_ns, Event::FaultHits { fault, node });
        }
    }

    /// Injects a fault on a node.
    pub(crate) fn hit(&mut self, fault: Fault, node: u64) {
        let Nemesis { schedule, active, .. } = &self.nemesis;
        if schedule.is_empty() || active.len() >= schedule.active_max() {
            return;
        }

        self.nemesis.last_hit = Some(node);
        *self.nemesis.begun.entry(fault.as_str()).or_default() += 1;
        self.note(node, "fault", fault.as_str());
        self.nemesis.calm_since_ns = self.nemesis.calm_since_ns.and(Some(self.now_ns()));
        let begun = self.begin(fault, node);
        let words = describe_fault(fault, node, begun.as_ref());
        self.record_event(Some(node), 0, NodeEvent::Fault(words));
        if let Some(active) = begun {
            self.nemesis.calm_since_ns = None;
            self.nemesis.count += 1;
            let number = self.nemesis.count;
            self.nemesis.active.insert(number, active);
            let at_ns = self.now_ns() + self.nemesis.schedule.span_ns(&mut self.nemesis.rng, fault);
            self.queue.push(at_ns, Event::FaultEnds { number });
        }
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

    /// Chooses a region of which a node has a peer, also one that PD does not know yet. Half of the
    /// time it is the newest.
    fn region_of_node(&mut self, node: u64) -> u64 {
        let running = self.node(node).running.iter();
        let regions: Vec<u64> =
            running.flat_map(|running| running.fsms.keys()).map(|id| id.0).collect();
        let rng = &mut self.nemesis.rng;
        let chosen = if rng.random() { regions.last() } else { regions.choose(rng) };
        chosen.copied().unwrap_or(1)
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
            Fault::Delay if self.nemesis.rng.random_ratio(2, 3) => {
                let (others, region) = (self.all_but(node), self.region_of_node(node));
                let begins =
                    RandomHold::draw(&mut self.nemesis.rng, node, &others, region).commands();
                let ends = begins.iter().filter_map(Command::end).collect();
                (begins, ends, format!("the held messages of n{node} are released"))
            }
            Fault::Delay => {
                let other = self.other(node);
                let extra_ns = self.nemesis.rng.random_range(1_000_000..250_000_000);
                let to_it = Edges::new(self.all_but(node), nodes());
                let ways = match self.nemesis.rng.random_range(0..5) {
                    0 => vec![Edges::one(node, other)],
                    1 => vec![Edges::one(node, other), Edges::one(other, node)],
                    // The node's messages are delayed too, so earlier requests are answered
                    // afterwards.
                    2 => vec![Edges::new(nodes(), self.all_but(node)), to_it],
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

                // A region makes progress without apply, so any number of its peers can lag.
                let mut nodes = nodes();
                if fault == Fault::PauseApply && self.nemesis.rng.random() {
                    let others = self.all_but(node).into_iter();
                    nodes.extend(others.filter(|_| self.nemesis.rng.random()));
                }
                let begins = vec![Command::Pause { part, nodes: nodes.clone() }];
                let ends = vec![Command::Resume { part, nodes }];
                (begins, ends, format!("{what} of n{node} {verb}"))
            }
            Fault::CrashRestart => {
                let ends = vec![Command::Restart { nodes: nodes() }];
                (vec![Command::Crash { nodes: nodes() }], ends, format!("n{node} comes back"))
            }
            Fault::DiskStall => {
                let extra_ns = self.nemesis.rng.random_range(1_000_000..150_000_000);
                let stall = |extra_ns| Command::StallDisk {
                    nodes: vec![node],
                    extra: Duration::from_nanos(extra_ns),
                };
                let description = format!("the disk of n{node} is fast again");
                (vec![stall(extra_ns)], vec![stall(0)], description)
            }
            Fault::DiskFull => {
                let room = if self.nemesis.rng.random() { Room::None } else { Room::Low };
                let free = Command::SetRoom { nodes: vec![node], room: Room::Enough };
                let ends = vec![free, Command::Restart { nodes: nodes() }];
                let description = format!("n{node} has room on its disk again");
                (vec![Command::SetRoom { nodes: vec![node], room }], ends, description)
            }
            Fault::Lull => {
                self.lulls += 1;
                (Vec::new(), Vec::new(), "clients go on".to_owned())
            }
            Fault::ClockFreeze => {
                let set = |change| vec![Command::SetClock { nodes: vec![node], change }];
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
                    nodes: vec![node],
                    change: ClockChange::Step { by_ns },
                });
                return None;
            }
            Fault::TransferLeader if self.nemesis.rng.random_ratio(1, 3) => {
                let region = self.region_of_node(node);
                self.execute_random(Command::Campaign { node, region });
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
        self.execute_random(Command::SetClock {
            nodes: vec![node],
            change: ClockChange::Rate { ppm },
        });
        // Also step the wall clock, which must not affect any store (rule L4).
        let by_ns = self.nemesis.rng.random_range(-500_000_000..500_000_000);
        self.execute_random(Command::SetClock {
            nodes: vec![node],
            change: ClockChange::SetWall { by_ns },
        });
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
        let Some(known) = self.known_region(region).cloned() else {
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

    /// Ends a fault, or releases one more link of a hold.
    pub(crate) fn fault_ends(&mut self, number: usize) {
        let Some(active) = self.nemesis.active.get_mut(&number) else { return };
        let [Command::Release { .. }, _, ..] = active.ends[..] else {
            return self.end_fault(number);
        };

        let release = active.ends.remove(0);
        self.execute_random(release);
        let at_ns = self.now_ns() + random_delay_ns(&mut self.nemesis.rng, RELEASE_GAP_NS);
        self.queue.push(at_ns, Event::FaultEnds { number });
    }

    fn end_fault(&mut self, number: usize) {
        let Some(active) = self.nemesis.active.remove(&number) else { return };
        let Active { fault, cuts, ends, end_description } = active;
        let now_ns = self.now_ns();
        self.log.note(now_ns, None, "fault-ends", &end_description);
        self.record_event(None, 0, NodeEvent::Fault(end_description));
        for (from, to) in cuts.into_iter().filter(|link| !self.is_cut(link)).collect::<Vec<_>>() {
            self.execute_random(Command::Mend { edges: Edges::one(from, to) });
        }
        ends.into_iter().for_each(|command| self.execute_random(command));
        self.lulls -= u32::from(fault == Fault::Lull);
        if self.nemesis.active.is_empty() {
            self.nemesis.calm_since_ns = Some(now_ns);
            return;
        }

        // Requests that waited for this fault now meet the remaining ones.
        let node = self.victim();
        self.maybe_follow_with_fault(node);
    }

    /// Ends all faults and disables new ones.
    pub(crate) fn stop_faults(&mut self) {
        self.nemesis.schedule = FaultSchedule::default();
        let active: Vec<usize> = self.nemesis.active.keys().copied().collect();
        active.into_iter().for_each(|number| self.end_fault(number));
        self.heal();
        for node in 1..=self.nodes.len() as u64 {
            self.execute_random(Command::SetClock { nodes: vec![node], change: ClockChange::Run });
        }
    }
}

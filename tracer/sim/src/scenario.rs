//! Draws the cluster, the load and the fault of one run. Store 1 leads every Raft group.

use std::ops::Range;
use std::str::FromStr;

use rand::rngs::SmallRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};

use crate::{MS, SECOND};

pub(crate) const LEADER: u64 = 1;
/// The time in which clients send requests, in nanoseconds. The leader is elected before.
pub const LOADED_NS: Range<u64> = SECOND..16 * SECOND;

/// A way in which production differs from three nearby stores with complete traces.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Condition {
    /// Five voters instead of three.
    FiveVoters,
    /// Followers are up to 80 ms (RTT) from the leader.
    Distance,
    /// Clocks are up to 500 ms off, and drift by up to 200 ppm.
    Skew,
    /// A collector keeps one trace in two to six.
    Sampling,
    /// The fault lasts through the run, instead of recurring.
    Constant,
    /// Four Raft groups share each thread, at twice the request rate.
    Load,
    /// The traces are the dumps of flight recorders with a threshold of 10 ms.
    Dump,
}

impl Condition {
    /// Every condition, with its name and its probability in a random run.
    const ALL: [(Condition, &str, f64); 7] = [
        (Condition::FiveVoters, "five-voters", 0.3),
        (Condition::Distance, "distance", 0.35),
        (Condition::Skew, "skew", 0.5),
        (Condition::Sampling, "sampling", 0.3),
        (Condition::Constant, "constant", 0.25),
        (Condition::Load, "load", 0.3),
        (Condition::Dump, "dump", 0.2),
    ];

    /// The name of the condition, which `parse` accepts.
    pub fn as_str(self) -> &'static str {
        Condition::ALL[self as usize].1
    }
}

impl FromStr for Condition {
    type Err = UnknownCondition;

    fn from_str(name: &str) -> Result<Condition, UnknownCondition> {
        let known = Condition::ALL.iter().find(|row| row.1 == name.trim());
        known.map(|row| row.0).ok_or_else(|| UnknownCondition(name.to_owned()))
    }
}

/// A name that no [`Condition`] has.
#[derive(Debug, thiserror::Error)]
#[error("`{0}` is unknown; use random, none, or some of {names}", names = Condition::ALL.map(|row| row.1).join(", "))]
pub struct UnknownCondition(String);

raftlens_model::enum_table! {
    /// What a fault slows down.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum FaultKind {
        /// The leader's fsyncs are slow.
        LeaderDisk = ["leader-disk"],
        /// So many of the nearest followers have slow disks that the quorum needs one, or a far voter.
        VoterDisks = ["voter-disks"],
        /// The Raft thread of the leader or of a follower pauses.
        Stall = ["stall"],
        /// The leader applies slowly.
        Apply = ["apply"],
        /// A link of the leader has extra latency.
        Latency = ["latency"],
        /// A link of the leader loses packets, which TCP retransmits.
        PacketLoss = ["packet-loss"],
        /// Large entries delay the messages behind them.
        LargeEntries = ["large-entries"],
        /// Bursts of writes to one Raft group occupy the thread that it shares with others.
        HotGroup = ["hot-group"],
        /// More reads arrive than the leader can serve.
        Overload = ["overload"],
    }

    /// Every kind.
    pub const ALL;
    /// The name of the kind in `truth.json`.
    pub fn as_str = 0;
}

/// What the user fixed; the seed chooses the rest.
#[derive(Debug)]
pub struct Choice {
    /// The conditions, or `None` to draw them.
    pub conditions: Option<Vec<Condition>>,
    /// The possible faults, each as likely as the others; `None` is a run without one.
    pub faults: Vec<Option<FaultKind>>,
}

/// A fault, which is active for the first `length_ns` of every `period_ns`.
#[derive(Clone, Debug)]
pub struct Fault {
    /// What it slows down.
    pub kind: FaultKind,
    /// The faulty stores, or the ends of the faulty links.
    pub stores: Vec<u64>,
    /// The delay that it adds, in nanoseconds.
    pub delay_ns: u64,
    period_ns: u64,
    length_ns: u64,
}

/// Everything that determines a run.
#[derive(Clone, Debug)]
pub(crate) struct Scenario {
    pub(crate) seed: u64,
    pub(crate) conditions: Vec<Condition>,
    /// The one-way latency between each store and the leader in nanoseconds, in ascending order.
    pub(crate) latencies_ns: Vec<u64>,
    pub(crate) groups: usize,
    pub(crate) reads_per_second: f64,
    pub(crate) writes_per_second: f64,
    /// The time of a normal fsync, in nanoseconds.
    pub(crate) fsync_ns: u64,
    /// The CPU time for one request or message, in nanoseconds.
    pub(crate) cpu_ns: u64,
    /// Whether the stores tell the adapter when each message arrived.
    pub(crate) has_arrival_times: bool,
    pub(crate) fault: Option<Fault>,
}

impl Scenario {
    pub(crate) fn draw(seed: u64, choice: &Choice) -> Scenario {
        let rng = &mut SmallRng::seed_from_u64(seed);
        let mut drawn: Vec<Condition> =
            Condition::ALL.iter().filter(|row| rng.random_bool(row.2)).map(|row| row.0).collect();
        if drawn.contains(&Condition::Sampling) {
            drawn.retain(|condition| *condition != Condition::Dump);
        }
        let conditions = choice.conditions.clone().unwrap_or(drawn);
        let has = |condition| conditions.contains(&condition);

        let mut latencies_ns = vec![0];
        for _ in 1..if has(Condition::FiveVoters) { 5 } else { 3 } {
            let is_far = has(Condition::Distance) && (latencies_ns.len() == 1 || rng.random());
            latencies_ns.push(rng.random_range(if is_far {
                5 * MS..40 * MS
            } else {
                MS / 10..MS / 2
            }));
        }
        latencies_ns.sort_unstable();

        let kind = choice.faults.choose(rng).copied().flatten();
        let load = if has(Condition::Load) { 2.0 } else { 1.0 };
        let mut scenario = Scenario {
            seed,
            latencies_ns,
            groups: if has(Condition::Load) || kind == Some(FaultKind::HotGroup) { 4 } else { 1 },
            reads_per_second: load * rng.random_range(25.0..50.0),
            writes_per_second: load * rng.random_range(6.0..15.0),
            fsync_ns: rng.random_range(MS / 5..2 * MS),
            cpu_ns: if kind == Some(FaultKind::Overload) {
                MS / 2
            } else {
                rng.random_range(5_000..40_000)
            },
            has_arrival_times: rng.random(),
            fault: None,
            conditions,
        };
        scenario.fault = kind.map(|kind| scenario.draw_fault(kind, rng));
        scenario
    }

    fn draw_fault(&self, kind: FaultKind, rng: &mut SmallRng) -> Fault {
        let voters = self.voters();
        let stores = match kind {
            FaultKind::VoterDisks if self.has(Condition::Distance) => {
                (2..=voters / 2 + 1).collect()
            }
            FaultKind::VoterDisks => (2..=voters / 2 + 2).collect(),
            FaultKind::Stall => vec![rng.random_range(1..=2)],
            FaultKind::Latency | FaultKind::PacketLoss => {
                vec![LEADER, rng.random_range(2..=voters)]
            }
            FaultKind::LargeEntries => (1..=voters).collect(),
            _ => vec![LEADER],
        };

        // Constant latency is distance, and constant overload never ends.
        let is_constant = self.has(Condition::Constant)
            && !matches!(kind, FaultKind::Latency | FaultKind::Overload);
        let period_ns = rng.random_range(2_500 * MS..3_700 * MS);
        let length_ns = rng.random_range(400 * MS..SECOND);
        let delay_ns = rng.random_range(25 * MS..120 * MS);
        Fault {
            kind,
            stores,
            delay_ns,
            period_ns,
            length_ns: if is_constant { period_ns } else { length_ns },
        }
    }

    pub(crate) fn has(&self, condition: Condition) -> bool {
        self.conditions.contains(&condition)
    }

    pub(crate) fn voters(&self) -> u64 {
        self.latencies_ns.len() as u64
    }

    /// Returns the delay that a fault of this kind adds on all of `stores` at a time, in nanoseconds.
    pub(crate) fn delay_ns(&self, kind: FaultKind, stores: &[u64], now_ns: u64) -> u64 {
        let Some(fault) = &self.fault else { return 0 };
        let is_active = LOADED_NS.contains(&now_ns) && now_ns % fault.period_ns < fault.length_ns;
        let is_affected =
            fault.kind == kind && stores.iter().all(|store| fault.stores.contains(store));

        if is_active && is_affected { fault.delay_ns } else { 0 }
    }
}

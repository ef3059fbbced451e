//! Draws the cluster, the load and the fault of one run. Store 1 leads every Raft group.

use std::ops::Range;

use raftlens_core::sim::known_causes::{Cause, Plant, Planted};
use rand::rngs::SmallRng;
use rand::seq::IndexedRandom as _;
use rand::{Rng as _, SeedableRng as _};

use super::{MS, SECOND};

pub(super) const LEADER: u64 = 1;
/// The time in which clients send requests, in nanoseconds. The leader is elected before.
pub(super) const LOADED_NS: Range<u64> = SECOND..16 * SECOND;

/// A way in which production differs from three nearby stores with complete traces.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Condition {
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

    pub(super) fn as_str(self) -> &'static str {
        Condition::ALL[self as usize].1
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum FaultKind {
    LeaderDisk,
    /// So many of the nearest followers have slow disks that the quorum needs one, or a far voter.
    VoterDisks,
    Stall,
    Apply,
    Latency,
    PacketLoss,
    LargeEntries,
    HotGroup,
    Overload,
}

impl FaultKind {
    /// Every kind, with its name and the cause that a report should give.
    const ALL: [(FaultKind, &str, Cause); 9] = [
        (FaultKind::LeaderDisk, "leader-disk", Cause::DiskSync),
        (FaultKind::VoterDisks, "voter-disks", Cause::DiskSync),
        (FaultKind::Stall, "stall", Cause::RuntimeStall),
        (FaultKind::Apply, "apply", Cause::ApplyLagLeader),
        (FaultKind::Latency, "latency", Cause::QuorumNetwork),
        (FaultKind::PacketLoss, "packet-loss", Cause::QuorumNetwork),
        (FaultKind::LargeEntries, "large-entries", Cause::QuorumNetwork),
        (FaultKind::HotGroup, "hot-group", Cause::PollerBusy),
        (FaultKind::Overload, "overload", Cause::PollerBusy),
    ];

    pub(super) fn as_str(self) -> &'static str {
        FaultKind::ALL[self as usize].1
    }
}

/// An invalid combination of `--conditions` and `--inject`.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ChoiceError {
    #[error("--conditions: `{0}` is unknown; use random, none, or some of {names}", names = Condition::ALL.map(|row| row.1).join(", "))]
    Condition(String),
    #[error(
        "--inject: with --conditions, use random, none, or one of disk_sync, runtime_stall, \
         apply_lag_leader, quorum_network and poller_busy"
    )]
    Cause,
}

/// What the user fixed; the seed chooses the rest.
pub(crate) struct Choice {
    conditions: Option<Vec<Condition>>,
    /// The possible faults; `None` is a run without one.
    faults: Vec<Option<FaultKind>>,
}

impl Choice {
    pub(crate) fn parse(conditions: &str, plant: &Plant) -> Result<Choice, ChoiceError> {
        let parse = |name: &str| {
            let known = Condition::ALL.iter().find(|row| row.1 == name.trim());
            known.map(|row| row.0).ok_or_else(|| ChoiceError::Condition(name.to_owned()))
        };
        let conditions = match conditions {
            "random" => None,
            "none" => Some(Vec::new()),
            list => Some(list.split(',').map(parse).collect::<Result<_, _>>()?),
        };

        let kinds = FaultKind::ALL.iter();
        let faults: Vec<_> = match plant {
            Plant::Random => kinds.map(|row| Some(row.0)).chain([None; 2]).collect(),
            Plant::These(causes) if causes.is_empty() => vec![None],
            Plant::These(causes) => {
                kinds.filter(|row| *causes == [row.2]).map(|row| Some(row.0)).collect()
            }
        };
        if faults.is_empty() {
            return Err(ChoiceError::Cause);
        }
        Ok(Choice { conditions, faults })
    }
}

/// A fault, which is active for the first `length_ns` of every `period_ns`.
#[derive(Clone, Debug)]
pub(super) struct Fault {
    pub(super) kind: FaultKind,
    /// The faulty stores, or the ends of the faulty links.
    pub(super) stores: Vec<u64>,
    /// The delay that it adds, in nanoseconds.
    pub(super) delay_ns: u64,
    pub(super) period_ns: u64,
    length_ns: u64,
}

/// Everything that determines a run.
#[derive(Clone, Debug)]
pub(super) struct Scenario {
    pub(super) seed: u64,
    pub(super) conditions: Vec<Condition>,
    /// The one-way latency between each store and the leader in nanoseconds, in ascending order.
    pub(super) latencies_ns: Vec<u64>,
    pub(super) groups: usize,
    pub(super) reads_per_second: f64,
    pub(super) writes_per_second: f64,
    /// The time of a normal fsync, in nanoseconds.
    pub(super) fsync_ns: u64,
    /// The CPU time for one request or message, in nanoseconds.
    pub(super) cpu_ns: u64,
    /// Whether the stores tell the adapter when each message arrived.
    pub(super) has_arrival_times: bool,
    pub(super) fault: Option<Fault>,
}

impl Scenario {
    pub(super) fn draw(seed: u64, choice: &Choice) -> Scenario {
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

    pub(super) fn has(&self, condition: Condition) -> bool {
        self.conditions.contains(&condition)
    }

    pub(super) fn voters(&self) -> u64 {
        self.latencies_ns.len() as u64
    }

    /// Returns the delay that a fault of this kind adds on all of `stores` at a time, in nanoseconds.
    pub(super) fn delay_ns(&self, kind: FaultKind, stores: &[u64], now_ns: u64) -> u64 {
        let Some(fault) = &self.fault else { return 0 };
        let is_active = LOADED_NS.contains(&now_ns) && now_ns % fault.period_ns < fault.length_ns;
        let is_affected =
            fault.kind == kind && stores.iter().all(|store| fault.stores.contains(store));

        if is_active && is_affected { fault.delay_ns } else { 0 }
    }

    pub(super) fn planted(&self) -> Option<Planted> {
        let fault = self.fault.as_ref()?;
        Some(Planted {
            ailment: FaultKind::ALL[fault.kind as usize].2,
            node: *fault.stores.first()?,
            region: 1,
            span_ns: LOADED_NS,
            strength_ns: fault.delay_ns,
        })
    }
}

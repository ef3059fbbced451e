//! The changes that `--what-if` replays, and what each does to a scenario.

use raftlens_tracer::analysis::Cause;
use raftlens_tracer::internal::analysis::figures::WhatIf;

use super::fit::{LEVEL_TOLERANCE_NS, Level};
use super::recording::{Asked, Delay, Id, Outage};
use super::scenario::{Scenario, Target, is_setting};

/// A change to a recorded run.
#[derive(Clone, Debug)]
pub(crate) struct Change {
    /// As the user wrote it.
    pub(crate) text: String,
    kind: ChangeKind,
}

#[derive(Clone, Debug)]
enum ChangeKind {
    /// Its text is an option of `world`.
    Setting,
    Reads(Asked),
    /// The faults behind a cause take more or less time.
    Cause(Cause, WhatIf),
}

/// Why a change cannot be made.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum ChangeError {
    #[error("`read=` takes leader, quorum or replica")]
    UnknownRead,
    #[error("without its safety rules, the store may serve stale reads")]
    Unsafe,
    #[error("a change is a setting, and the recording decides the nodes and the regions")]
    Topology,
    #[error("the cluster has no follower")]
    NoFollower,
    #[error(
        "that cause is no fault of a disk, a link, a thread or the engine; change a setting instead, such as lease=86ms or renew-by-tick=on"
    )]
    NoFault,
    #[error("the recording has no fault that gives this cause")]
    NotRecorded,
}

/// What a fault slows or stops.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Mechanism {
    Disk,
    Network,
    Apply,
    Thread,
    Engine,
    Crash,
}

impl Mechanism {
    /// Returns the mechanism of the faults that give a cause.
    pub(super) fn of(cause: Cause) -> Option<Mechanism> {
        Some(match cause.nearest() {
            Cause::DiskSync | Cause::WriteStall => Mechanism::Disk,
            Cause::QuorumNetwork | Cause::ReadIndexLate => Mechanism::Network,
            Cause::ApplyLagLeader | Cause::ApplyLagReplica => Mechanism::Apply,
            Cause::RuntimeStall | Cause::PollerBusy => Mechanism::Thread,
            Cause::Engine
            | Cause::EngineSnapshot
            | Cause::EngineBlocks
            | Cause::EngineTombstones => Mechanism::Engine,
            Cause::StoreUnreachable => Mechanism::Crash,
            _ => return None,
        })
    }

    fn of_delay(delay: Delay) -> Mechanism {
        match delay {
            Delay::Message { .. } => Mechanism::Network,
            Delay::Fsync(_) => Mechanism::Disk,
            Delay::ApplyTask(_) => Mechanism::Apply,
            Delay::EngineSnapshot(_) | Delay::EngineRead(_) => Mechanism::Engine,
        }
    }

    fn of_outage(outage: Outage) -> Mechanism {
        match outage {
            Outage::Process(_) | Outage::RaftThread(_) => Mechanism::Thread,
            Outage::ApplyThread(_) => Mechanism::Apply,
            Outage::Link { .. } => Mechanism::Network,
            Outage::Store(_) => Mechanism::Crash,
        }
    }
}

impl Change {
    /// Parses a change. Returns `None` for any other text, such as a wait with a time to subtract.
    pub(crate) fn parse(text: &str) -> Result<Option<Change>, ChangeError> {
        let of_cause = text.parse::<WhatIf>().ok().and_then(|it| Some((it.cause()?, it)));
        let kind = match (of_cause, text.split_once('=').filter(|_| is_setting(text))) {
            (Some((cause, amount)), _) => ChangeKind::Cause(cause, amount),
            (None, Some(("read", "leader"))) => ChangeKind::Reads(Asked::Read),
            (None, Some(("read", "quorum"))) => ChangeKind::Reads(Asked::QuorumRead),
            (None, Some(("read", "replica"))) => ChangeKind::Reads(Asked::ReplicaRead),
            (None, Some(("read", _))) => return Err(ChangeError::UnknownRead),
            (None, Some(("rules-off", _))) => return Err(ChangeError::Unsafe),
            (None, Some(("voters" | "learners" | "spares" | "split", _))) => {
                return Err(ChangeError::Topology);
            }
            (None, Some(_)) => ChangeKind::Setting,
            (None, None) => return Ok(None),
        };
        Ok(Some(Change { text: text.to_owned(), kind }))
    }

    /// Returns a scenario with this change.
    pub(super) fn applied_to(&self, scenario: &Scenario) -> Result<Scenario, ChangeError> {
        let mut changed = scenario.clone();
        match &self.kind {
            ChangeKind::Setting => changed.settings.push(self.text.clone()),
            ChangeKind::Reads(asked) => changed.change_reads(*asked)?,
            ChangeKind::Cause(cause, amount) => changed.change_faults(*cause, amount)?,
        }
        Ok(changed)
    }
}

impl Scenario {
    fn change_reads(&mut self, asked: Asked) -> Result<(), ChangeError> {
        for (kind, _) in self.loads.iter_mut().filter(|(kind, _)| kind.asked != Asked::Write) {
            if asked == Asked::ReplicaRead && kind.asked != asked {
                let leader = self.leaders.get(&kind.region);
                let follower = self.stores.iter().find(|store| Some(*store) != leader);
                kind.target = Target::Store(*follower.ok_or(ChangeError::NoFollower)?);
            } else if kind.asked == Asked::ReplicaRead && asked != kind.asked {
                kind.target = Target::Leader;
            }
            kind.asked = asked;
        }
        Ok(())
    }

    /// Changes the length of each outage behind a cause, and of each delay beyond its normal time.
    fn change_faults(&mut self, cause: Cause, amount: &WhatIf) -> Result<(), ChangeError> {
        let mechanism = Mechanism::of(cause).ok_or(ChangeError::NoFault)?;
        let changed =
            |ns: u64| u64::try_from(i128::from(ns) + amount.change_ns(ns)).unwrap_or(u64::MAX);

        let leaders = Vec::from_iter(self.leaders.values().copied());
        let is_at = |store: Id| match cause {
            Cause::ApplyLagLeader => leaders.contains(&store),
            Cause::ApplyLagReplica => leaders.iter().any(|leader| *leader != store),
            _ => true,
        };

        let mut has_fault = false;
        for (outage, periods) in &mut self.outages {
            let is_elsewhere = matches!(outage, Outage::ApplyThread(store) if !is_at(*store));
            if Mechanism::of_outage(*outage) != mechanism || is_elsewhere {
                continue;
            }
            for period in periods.iter_mut().filter(|it| it.start < self.period_ns.end) {
                period.end =
                    period.start.saturating_add(changed(period.end.saturating_sub(period.start)));
                has_fault = true;
            }
        }

        let mut delays = Vec::from_iter(self.delays.iter_mut().filter_map(|(delay, levels)| {
            (Mechanism::of_delay(*delay) == mechanism && is_at(delay.stores()[0])).then_some(levels)
        }));

        // If nothing ever changes, all of the time is the fault.
        let varies = has_fault || delays.iter().any(|levels| has_excess(levels, lowest_ns(levels)));
        for levels in &mut delays {
            let normal_ns = if varies { lowest_ns(levels) } else { 0 };
            has_fault |= has_excess(levels, normal_ns);
            for level in levels.iter_mut() {
                level.duration_ns =
                    normal_ns.saturating_add(changed(level.duration_ns - normal_ns));
            }
        }

        if has_fault { Ok(()) } else { Err(ChangeError::NotRecorded) }
    }
}

fn lowest_ns(levels: &[Level]) -> u64 {
    levels.iter().map(|level| level.duration_ns).min().unwrap_or(0)
}

fn has_excess(levels: &[Level], normal_ns: u64) -> bool {
    levels.iter().any(|level| level.duration_ns > normal_ns + LEVEL_TOLERANCE_NS)
}

//! The changes that `--what-if` replays, and what each does to a scenario.

use std::ops::Range;

use raftlens_analysis::Cause;
use raftlens_analysis::internal::attribution::WhatIf;
use raftlens_store_sim::script::{MAX_TIME, Mistake, play};

use super::fit::{LEVEL_TOLERANCE_NS, Level};
use super::recording::{Asked, Delay, Id, Outage};
use super::scenario::{Scenario, Target, is_setting};

/// A delay that is high for less than 1/N of the time only has outliers. The value is a choice.
const FAULT_DIVISOR: u64 = 100;

/// A delay varies without any fault by this many nanoseconds, which is two ticks of tokio's timer, or by 1/N.
const JITTER_NS: u64 = 2_000_000;
const JITTER_DIVISOR: u64 = 4;

/// A change to a recorded run.
#[derive(Clone, Debug)]
pub struct Change {
    /// As the user wrote it.
    pub text: String,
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
#[non_exhaustive]
pub enum ChangeError {
    /// It names no kind of read.
    #[error("`read=` takes leader, quorum or replica")]
    UnknownRead,
    /// It disables a safety rule.
    #[error("without its safety rules, the store may serve stale reads")]
    Unsafe,
    /// It changes the nodes or the regions.
    #[error("a change is a setting, and the recording decides the nodes and the regions")]
    Topology,
    /// It needs a follower.
    #[error("the cluster has no follower")]
    NoFollower,
    /// Its cause is no fault.
    #[error(
        "that cause is no fault of a disk, a link, a thread or the engine; change a setting instead, such as lease=86ms or renew-by-tick=on"
    )]
    NoFault,
    /// Its cause is not in the recording.
    #[error("the recording has no fault that gives this cause")]
    NotRecorded,
    /// It needs links whose times are not recorded.
    #[error(
        "its reads would wait for messages, and none was recorded since the first read; record some writes or ReadIndex reads too"
    )]
    UnknownLinks,
    /// It needs arrivals that a pause has hidden.
    #[error(
        "a pause of one process has delayed the start of its reads, so their arrivals at another store are unknown"
    )]
    HiddenArrivals,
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
    ///
    /// # Errors
    /// Fails on an unknown read mode. The value of a setting is checked by [`predict`](crate::predict).
    pub fn parse(text: &str) -> Result<Option<Change>, ChangeError> {
        let of_cause = text.parse::<WhatIf>().ok().and_then(|it| Some((it.cause()?, it)));
        let kind = match (of_cause, text.split_once('=').filter(|_| is_setting(text))) {
            (Some((cause, amount)), _) => ChangeKind::Cause(cause, amount),
            (None, Some(("read", "leader"))) => ChangeKind::Reads(Asked::Read),
            (None, Some(("read", "quorum"))) => ChangeKind::Reads(Asked::QuorumRead),
            (None, Some(("read", "replica"))) => ChangeKind::Reads(Asked::ReplicaRead),
            (None, Some(("read", _))) => return Err(ChangeError::UnknownRead),
            (None, Some(("rules-off", _))) => return Err(ChangeError::Unsafe),
            (None, Some(("voters" | "learners" | "spares" | "split" | "regions" | "zones", _))) => {
                return Err(ChangeError::Topology);
            }
            (None, Some(_)) if is_option_of_world(text) => ChangeKind::Setting,
            (None, _) => return Ok(None),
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

/// Whether `world` has an option of this name. Its value may be safe only beside the recorded settings.
fn is_option_of_world(text: &str) -> bool {
    let mistake = play(&format!("world {text}"), &[]).err().map(|error| *error.why);
    !matches!(mistake, Some(Mistake::UnknownWord { what: "option", .. }))
}

impl Scenario {
    fn change_reads(&mut self, asked: Asked) -> Result<(), ChangeError> {
        let mut reads = self.loads.iter().filter(|(kind, _)| kind.asked != Asked::Write);
        let is_replica = |asked| asked == Asked::ReplicaRead;
        if reads.any(|(kind, _)| is_replica(kind.asked) != is_replica(asked))
            && self.has_partial_pause()
        {
            return Err(ChangeError::HiddenArrivals);
        }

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

    /// Whether some stores had a process pause, and others none.
    fn has_partial_pause(&self) -> bool {
        let paused =
            self.stores.iter().filter(|it| self.outages.contains_key(&Outage::Process(**it)));
        (1..self.stores.len()).contains(&paused.count())
    }

    /// Changes the length of each outage behind a cause, and of each delay beyond its normal time.
    fn change_faults(&mut self, cause: Cause, amount: &WhatIf) -> Result<(), ChangeError> {
        let mechanism = Mechanism::of(cause).ok_or(ChangeError::NoFault)?;
        let changed = |ns: u64| {
            let changed_ns = i128::from(ns).saturating_add(amount.change_ns(ns));
            changed_ns.clamp(0, MAX_TIME.as_nanos() as i128) as u64
        };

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
                // A store that never came back was down for the rest of the recording.
                let end_ns = if period.end == u64::MAX { self.period_ns.end } else { period.end };
                period.end =
                    period.start.saturating_add(changed(end_ns.saturating_sub(period.start)));
                has_fault = true;
            }
        }

        let mut delays = Vec::from_iter(self.delays.iter_mut().filter_map(|(delay, levels)| {
            (Mechanism::of_delay(*delay) == mechanism && is_at(delay.stores()[0])).then_some(levels)
        }));

        // If no delay has a period above its usual time, all of that time is the fault.
        let period_ns = self.period_ns.clone();
        let varies = has_fault
            || delays.iter().any(|levels| {
                let usual_ns = usual_ns(levels, &period_ns);
                let limit_ns = usual_ns.saturating_add(JITTER_NS.max(usual_ns / JITTER_DIVISOR));
                let slow_ns = time_above(levels, limit_ns, &period_ns);
                slow_ns * FAULT_DIVISOR >= period_ns.end - period_ns.start
            });
        for levels in &mut delays {
            let normal_ns = if varies { usual_ns(levels, &period_ns) } else { 0 };
            has_fault |= time_above(levels, normal_ns, &period_ns) > 0;
            for level in levels.iter_mut().filter(|level| level.duration_ns > normal_ns) {
                level.duration_ns =
                    normal_ns.saturating_add(changed(level.duration_ns - normal_ns));
            }
        }

        if has_fault { Ok(()) } else { Err(ChangeError::NotRecorded) }
    }
}

/// Returns the duration of each level, and for how many nanoseconds of a period it holds.
fn with_lengths(levels: &[Level], period_ns: &Range<u64>) -> Vec<(u64, u64)> {
    let ends = levels.iter().skip(1).map(|next| next.from_ns).chain([u64::MAX]);
    let length_ns = |level: &Level, end_ns: u64| {
        end_ns.min(period_ns.end).saturating_sub(level.from_ns.max(period_ns.start))
    };
    levels.iter().zip(ends).map(|(level, end)| (level.duration_ns, length_ns(level, end))).collect()
}

/// Returns the median of a delay over the time of a period.
fn usual_ns(levels: &[Level], period_ns: &Range<u64>) -> u64 {
    let mut levels = with_lengths(levels, period_ns);
    levels.sort_unstable();

    let mut rest_ns = (period_ns.end - period_ns.start) / 2;
    for (duration_ns, length_ns) in levels {
        if length_ns >= rest_ns {
            return duration_ns;
        }
        rest_ns -= length_ns;
    }
    0
}

/// Returns for how many nanoseconds of a period a delay exceeds its normal time.
fn time_above(levels: &[Level], normal_ns: u64, period_ns: &Range<u64>) -> u64 {
    let levels = with_lengths(levels, period_ns).into_iter();
    levels.filter(|(ns, _)| *ns > normal_ns.saturating_add(LEVEL_TOLERANCE_NS)).map(|it| it.1).sum()
}

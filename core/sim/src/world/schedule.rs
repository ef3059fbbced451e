//! Chooses the kinds and the timing of a world's random faults.
//!
//! Most stale reads need a protocol step, such as a transfer or a split, while some peers lag in a
//! particular way. Independent faults rarely line up like that, so half of the worlds get bursts:
//! first faults that last, then protocol steps. This is combined with swarm testing (Groce et al.,
//! ISSTA 2012): a world that uses only a few kinds of faults repeats each combination more often.

use std::ops::Range;

use rand::RngExt;
use rand::rngs::SmallRng;
use rand::seq::IndexedRandom as _;

use crate::fault::Fault;

/// Faults that depose a leader without its knowledge, which most rules guard against.
const DEPOSING: [Fault; 5] =
    [Fault::Partition, Fault::OneWayCut, Fault::Delay, Fault::PauseRaft, Fault::TransferLeader];

/// Faults that start a protocol step.
const STEPS: [Fault; 5] =
    [Fault::TransferLeader, Fault::Split, Fault::Merge, Fault::ChangePeers, Fault::CrashRestart];

/// Maximum number of kinds besides [`DEPOSING`] in a world with quick faults.
const FEW: usize = 4;

/// Maximum gap between the faults of a burst, in nanoseconds: about a lease.
const BURST_GAP_NS: u64 = 80_000_000;

/// The shortest random delay, in nanoseconds: less than a message's latency.
const DELAY_MIN_NS: u64 = 20_000;

/// The pace of a world's faults.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum SchedulePace {
    /// Faults last from less than a lease to four election timeouts.
    #[default]
    Usual,
    /// Faults overlap, and few outlast an election.
    Quick,
    /// Several faults hit a cluster that has mostly recovered, so that it has a lease to lose.
    Bursts,
}

/// A fault and its delay from now, in nanoseconds.
#[derive(Clone, Copy, Debug)]
pub(super) struct PlannedFault {
    pub(super) fault: Fault,
    pub(super) after_ns: u64,
}

/// The enabled faults of a world and their pace. The default has none.
#[derive(Clone, Debug, Default)]
pub(super) struct FaultSchedule {
    enabled: Vec<Fault>,
    pace: SchedulePace,
}

impl FaultSchedule {
    /// Draws a schedule that uses some or all of `faults`. A short list is a user's choice, and is
    /// kept whole.
    pub(super) fn draw(rng: &mut SmallRng, faults: &[Fault]) -> Self {
        let pace =
            [SchedulePace::Usual, SchedulePace::Quick, SchedulePace::Bursts, SchedulePace::Bursts]
                [rng.random_range(0..4)];
        let (mut enabled, others): (Vec<Fault>, Vec<Fault>) =
            faults.iter().partition(|fault| DEPOSING.contains(fault));
        if pace == SchedulePace::Usual || others.len() <= FEW {
            return FaultSchedule { enabled: faults.to_vec(), pace };
        }

        if pace == SchedulePace::Quick {
            let count = rng.random_range(0..=FEW);
            enabled.extend(others.sample(rng, count));
        } else {
            // A kind with a low weight is also in fewer worlds.
            enabled = faults.to_vec();
            enabled.retain(|fault| rng.random_ratio(fault.weight(), fault.weight() + 3));
        }

        // Splits and merges each run out of regions without the other.
        for (one, other) in [(Fault::Split, Fault::Merge), (Fault::Merge, Fault::Split)] {
            if enabled.contains(&one) && !enabled.contains(&other) && faults.contains(&other) {
                enabled.push(other);
            }
        }
        if enabled.is_empty() {
            enabled = faults.to_vec();
        }
        FaultSchedule { enabled, pace }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.enabled.is_empty()
    }

    /// Time between two faults or bursts, in nanoseconds.
    pub(super) fn gap_ns(&self) -> Range<u64> {
        match self.pace {
            SchedulePace::Usual => 5_000_000..250_000_000,
            SchedulePace::Quick => 2_000_000..60_000_000,
            SchedulePace::Bursts => 150_000_000..400_000_000,
        }
    }

    /// Maximum number of concurrent faults.
    pub(super) fn active_max(&self) -> usize {
        if self.pace == SchedulePace::Bursts { 6 } else { 3 }
    }

    /// Draws the duration of a fault, in nanoseconds.
    pub(super) fn span_ns(&self, rng: &mut SmallRng, fault: Fault) -> u64 {
        let span_ns = match self.pace {
            SchedulePace::Usual => 10_000_000..400_000_000,
            SchedulePace::Quick => 5_000_000..250_000_000,
            SchedulePace::Bursts => 20_000_000..300_000_000,
        };

        // Only a node that restarts quickly meets the lease that it has acknowledged (rule L15).
        if fault == Fault::CrashRestart && rng.random() {
            return random_delay_ns(rng, span_ns.end);
        }

        // A read joins a delayed ReadIndex request, and is confirmed with it, within one lease.
        if fault == Fault::Delay && rng.random_ratio(1, 3) {
            return rng.random_range(span_ns.start / 4..BURST_GAP_NS);
        }
        rng.random_range(span_ns)
    }

    /// Draws one of the enabled faults; `None` if there are none.
    pub(super) fn any_fault(&self, rng: &mut SmallRng) -> Option<Fault> {
        choose(rng, &self.enabled)
    }

    /// Draws the next fault or burst.
    pub(super) fn next_faults(&self, rng: &mut SmallRng) -> Vec<PlannedFault> {
        let mut faults = Vec::new();
        if self.pace == SchedulePace::Bursts {
            let (steps, lasting): (Vec<Fault>, Vec<Fault>) =
                self.enabled.iter().partition(|fault| STEPS.contains(fault));
            for (kinds, count) in [(&lasting, 1..=3), (&steps, 1..=2), (&self.enabled, 0..=1)] {
                for _ in 0..rng.random_range(count) {
                    faults.extend(choose(rng, kinds));
                }
            }
        } else {
            faults.extend(self.any_fault(rng));
        }

        let mut planned = Vec::new();
        let mut after_ns = 0;
        for fault in faults {
            planned.push(PlannedFault { fault, after_ns });
            after_ns += random_delay_ns(rng, BURST_GAP_NS);
        }
        planned
    }
}

fn choose(rng: &mut SmallRng, faults: &[Fault]) -> Option<Fault> {
    faults.choose_weighted(rng, |fault| fault.weight()).ok().copied()
}

/// A log-uniform delay below `max_ns`. A race may last a poll round, a round trip or a lease, and
/// this hits each scale equally often.
pub(super) fn random_delay_ns(rng: &mut SmallRng, max_ns: u64) -> u64 {
    let halvings = (max_ns / DELAY_MIN_NS).ilog2();
    let limit_ns = max_ns >> rng.random_range(0..halvings);
    rng.random_range(limit_ns / 2..limit_ns)
}

#[cfg(test)]
mod tests {
    use rand::SeedableRng;

    use super::*;

    #[test]
    fn a_schedule_uses_only_the_given_faults() {
        let without_merge: Vec<Fault> =
            Fault::all().into_iter().filter(|fault| *fault != Fault::Merge).collect();
        for faults in [Vec::new(), vec![Fault::Split], vec![Fault::Drop], without_merge] {
            for seed in 0..200 {
                let mut rng = SmallRng::seed_from_u64(seed);
                let planned = FaultSchedule::draw(&mut rng, &faults).next_faults(&mut rng);
                assert_eq!(planned.is_empty(), faults.is_empty(), "seed {seed}");
                assert!(planned.iter().all(|planned| faults.contains(&planned.fault)));
            }
        }
    }
}

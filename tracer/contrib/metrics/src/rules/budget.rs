//! Divides the mean time of TiKV's reads among their stages, and tests a cause against that.
//!
//! Each stage has a histogram of its own, and means add up where percentiles do not. Some histograms
//! cover all requests of a store, so a stage is exact only if the kinds of read share its latency. No
//! stage gets more than the others leave of a read; the pool's wait is the least exact, and yields first.

use std::collections::BTreeSet;

use raftlens_analysis::internal::results::{Outcome, ReadBudget, ReadStage, StageTime};

use super::compare::Comparison;
use super::curve::{Sum, total};
use super::signals::{BudgetSignals, LATENCY, Trigger};
use crate::rules::causality;

/// The signals of the branches of `async_snapshot`.
const BRANCHES: [(ReadStage, &str); 3] = [
    (ReadStage::LocalRead, "local_read"),
    (ReadStage::ProposeWait, "read_wait"),
    (ReadStage::Confirm, "read_confirm"),
];
/// A stage is marked only if the whole read takes this many times as long: less is the noise of a mean.
const GROWTH_MIN: f64 = 1.5;
/// Further stages are marked from this fraction of the largest rise on, so that noise picks no winner.
const NEAR_LARGEST: f64 = 0.5;

/// The sums of one signal over some members, before the incident and during it.
type Sums = [Sum; 2];

/// The members whose reads a budget describes.
struct Stores<'a, 'b> {
    comparison: &'a Comparison<'b>,
    names: BTreeSet<&'b str>,
}

/// Returns the budget of each kind of read that has a baseline and a stage, the most harmed first.
pub(super) fn budgets(comparison: &Comparison<'_>) -> Vec<ReadBudget> {
    let kinds = &comparison.curves.table.budgets;
    if kinds.is_empty() || comparison.episode.is_standing {
        return Vec::new();
    }

    let stores = Stores::affected(comparison, kinds);
    let mut all: Vec<ReadBudget> = kinds.iter().filter_map(|kind| stores.budget(kind)).collect();
    all.sort_by(|one, other| other.excess_s().total_cmp(&one.excess_s()));
    all
}

/// Tests that some stages have much of the rise in read latency; `None` if that cannot be measured.
pub(super) fn size(stages: &[ReadStage], comparison: &Comparison<'_>) -> Option<Outcome> {
    let has_slowed =
        comparison.curves.table.budgets.iter().any(|kind| comparison.has_changed(&kind.total));
    if stages.is_empty() || !has_slowed {
        return None;
    }

    // The time of a stage without a metric is in the unexplained rest.
    let (mut own_s, mut all_s) = (0.0, 0.0);
    for budget in budgets(comparison).iter().filter(|budget| budget.excess_s() > 0.0) {
        let rises =
            stages.iter().map(|stage| budget.stage(*stage).map(|time| time.during - time.before));
        let Some(rise_s) = rises.sum::<Option<f64>>() else { continue };
        own_s += rise_s * budget.count as f64;
        all_s += budget.excess_s();
    }

    let names: Vec<&str> = stages.iter().map(|stage| stage.name()).collect();
    (all_s > 0.0).then(|| causality::size_by_stage(&names.join(" and "), own_s / all_s))
}

impl<'a, 'b> Stores<'a, 'b> {
    /// Selects the members on which a read or its snapshot slowed, or else a write, or else all.
    fn affected(comparison: &'a Comparison<'b>, kinds: &[BudgetSignals]) -> Self {
        let ids = kinds.iter().map(|kind| &*kind.total).chain([LATENCY]);
        let changes = ids.flat_map(|id| comparison.changes_of(id));
        let mut names: BTreeSet<&str> =
            changes.map(|change| &*change.curve.member.name.name).collect();
        if names.is_empty() {
            let others = comparison
                .changed()
                .filter(|change| change.curve.signal.trigger == Trigger::Latency);
            names.extend(others.map(|change| &*change.curve.member.name.name));
        }
        if names.is_empty() {
            names.extend(comparison.curves.cluster.members.iter().map(|member| &*member.name.name));
        }
        Stores { comparison, names }
    }

    /// Adds up a signal; `None` if none of the members has it.
    fn sums(&self, id: &str) -> Option<Sums> {
        let comparison = self.comparison;
        let curves = comparison.curves.of(id);
        let own = curves
            .filter(|curve| !curve.is_computed && self.names.contains(&*curve.member.name.name));

        // Two dumps have no earlier interval, but the first has the life of the process.
        let of_curves = own.map(|curve| {
            let baseline = comparison.baseline(curve);
            let before = if baseline.is_empty() {
                curve.lifetime.unwrap_or_default()
            } else {
                total(baseline)
            };
            [before, curve.sum_in(&comparison.periods_ns)]
        });
        of_curves.reduce(|sums, more| [0, 1].map(|at| sums[at].plus(more[at], 1.0)))
    }

    /// Returns the mean of a signal before and during the incident, in seconds.
    fn means(&self, id: &str) -> Option<[f64; 2]> {
        let [before, during] = self.sums(id)?;
        Some([before.value()?, during.value()?])
    }

    fn budget(&self, kind: &'static BudgetSignals) -> Option<ReadBudget> {
        let [before, during] = self.means(&kind.total)?;
        let mut stages = self.stages(kind, [before, during]);
        if stages.is_empty() {
            return None;
        }

        let main = || stages.iter().filter(|time| !time.stage.is_branch());
        let rest = |all_s: f64, part: fn(&StageTime) -> f64| {
            (all_s - main().map(part).sum::<f64>()).max(0.0)
        };
        let rest_s = [rest(before, |time| time.before), rest(during, |time| time.during)];
        stages.push(stage_time(ReadStage::Unexplained, rest_s));

        if during >= before * GROWTH_MIN {
            mark_growth(&mut stages);
        }
        Some(ReadBudget {
            requests: &kind.requests,
            members: self.names.iter().map(|name| (*name).to_owned()).collect(),
            count: self.sums(&kind.total)?[1].weight.round() as u64,
            before,
            during,
            stages,
        })
    }

    /// Returns the stages of reads that take `left_s`, in their order.
    fn stages(&self, kind: &BudgetSignals, mut left_s: [f64; 2]) -> Vec<StageTime> {
        let mut take = |times_s: [f64; 2]| {
            let taken_s = [0, 1].map(|at| times_s[at].min(left_s[at]));
            left_s = [0, 1].map(|at| left_s[at] - taken_s[at]);
            taken_s
        };
        let snapshot_s = self.first(&kind.snapshot).map(&mut take);
        let engine_s = self.engine_s(kind).map(&mut take);
        let pool_s = self.pool_s(kind).map(&mut take);

        let mut stages = Vec::from_iter(pool_s.map(|times_s| stage_time(ReadStage::Pool, times_s)));
        if let Some(snapshot_s) = snapshot_s {
            stages.push(stage_time(ReadStage::Snapshot, snapshot_s));
            stages.extend(
                BRANCHES.iter().filter_map(|(stage, id)| self.branch(*stage, id, snapshot_s)),
            );
        }
        stages.extend(engine_s.map(|times_s| stage_time(ReadStage::Engine, times_s)));
        stages
    }

    /// Returns the means of the first of some signals that the members have.
    fn first(&self, ids: &[String]) -> Option<[f64; 2]> {
        ids.iter().find_map(|id| self.means(id))
    }

    /// Returns all the time that a read waits for the pool.
    fn pool_s(&self, kind: &BudgetSignals) -> Option<[f64; 2]> {
        let first_s = self.first(&kind.pool)?;
        if kind.is_per_poll {
            let (stage, id) = BRANCHES[2];
            let confirmed = self.branch(stage, id, [0.0; 2]).and_then(|time| time.shares);
            return Some([0, 1].map(|at| first_s[at] * (1.0 + confirmed.unwrap_or_default()[at])));
        }

        // A scan yields every millisecond. Before 8.5.5, its further waits are what nothing else covers.
        let derived_s = || {
            let whole_s = self.first(kind.whole.as_slice())?;
            let setup_s = self.first(kind.setup.as_slice()).unwrap_or_default();
            let parts_s =
                [first_s, setup_s, self.first(&kind.snapshot)?, self.first(&kind.engine)?];
            Some([0, 1].map(|at| whole_s[at] - parts_s.iter().map(|part| part[at]).sum::<f64>()))
        };
        let later_s = self.first(kind.suspended.as_slice()).or_else(derived_s).unwrap_or_default();
        Some([0, 1].map(|at| first_s[at] + later_s[at].max(0.0)))
    }

    /// Returns the time of a read in the engine. One thread answers the n gets of a batch in turn, so the
    /// mean get waits for (n + 1) / 2 of them.
    fn engine_s(&self, kind: &BudgetSignals) -> Option<[f64; 2]> {
        let single_s = self.first(&kind.engine)?;
        let batched = kind.batched.as_ref().and_then(|[gets, batches]| {
            Some((self.sums(gets)?, self.sums(batches)?, self.sums(&kind.total)?))
        });
        let Some((gets, batches, all)) = batched else { return Some(single_s) };

        // The time of a batch includes its snapshot.
        let snapshot_s = self.first(&kind.snapshot).unwrap_or_default();
        Some([0, 1].map(|at| {
            let Some(batch_s) = batches[at].value() else { return single_s[at] };
            let size = (gets[at].weight / batches[at].weight).max(1.0);
            let waited_s = (batch_s - snapshot_s[at]).max(0.0) * (size + 1.0) / (2.0 * size);

            let share = (gets[at].weight / all[at].weight).min(1.0);
            single_s[at] * (1.0 - share) + waited_s * share
        }))
    }

    /// Gives a branch the part of `snapshot_s` that it has in all snapshots of the stores.
    fn branch(&self, stage: ReadStage, id: &str, snapshot_s: [f64; 2]) -> Option<StageTime> {
        let (own, all) = (self.sums(id)?, self.sums(LATENCY)?);
        let share = |part: f64, whole: f64| if whole > 0.0 { (part / whole).min(1.0) } else { 0.0 };

        let times_s = [0, 1].map(|at| snapshot_s[at] * share(own[at].amount, all[at].amount));
        let shares = [0, 1].map(|at| share(own[at].weight, all[at].weight));
        Some(StageTime { shares: Some(shares), ..stage_time(stage, times_s) })
    }
}

fn stage_time(stage: ReadStage, [before, during]: [f64; 2]) -> StageTime {
    StageTime { stage, before, during, shares: None, has_grown: false }
}

/// Marks the stages with the largest rise. The branches of `async_snapshot` stand for it if they are known.
fn mark_growth(stages: &mut [StageTime]) {
    let rise_s = |time: &StageTime| time.during - time.before;
    let rise_of = |is_part: fn(ReadStage) -> bool| -> f64 {
        stages.iter().filter(|time| is_part(time.stage)).map(rise_s).sum()
    };
    let is_split =
        rise_of(ReadStage::is_branch) * 2.0 > rise_of(|stage| stage == ReadStage::Snapshot);
    let is_leaf = |time: &StageTime| match time.stage {
        ReadStage::Snapshot => !is_split,
        stage => is_split || !stage.is_branch(),
    };

    let largest_s = stages.iter().filter(|time| is_leaf(time)).map(rise_s).fold(0.0, f64::max);
    for time in stages {
        time.has_grown =
            is_leaf(time) && largest_s > 0.0 && rise_s(time) >= largest_s * NEAR_LARGEST;
    }
}

//! Divides the slow and failed requests, and the time that they lost, among the findings.
//!
//! Findings overlap: a retried call is also a slow one. Their own estimates of excess time rank them,
//! but cannot be added. So each request is counted once, for the first finding that accounts for a fair
//! part of its loss, and for at least half as much as any other. Its lost time is divided by step: a
//! finding gets what the request lost in the steps that the finding is about, and no more.

use std::collections::{BTreeMap, BTreeSet};

use raftlens_analysis::internal::results::figures::apportion;
use raftlens_analysis::internal::results::{FindingLatency, LargestStep};
use raftlens_analysis::{CauseRow, ComponentPart, Pattern, ShareOf};

use super::{Draft, affected_rows};
use crate::compare::candidate::{Basis, Candidate, Context};
use crate::compare::effect::latency;
use crate::compare::subsets::is_of_whole_requests;
use crate::extract::row::{Detail, Row};
use crate::extract::series::{ComponentKey, Observation};
use crate::select::slow::Slow;
use crate::steps::{Step, StepTimes, describe, limit_wait};

/// A finding must account for 1/N of the time that a request lost, as in `raftlens explain`.
const FAIR_DIVISOR: f64 = 5.0;
/// Time that a request lost elsewhere leaves the row of its finding from 1/N of its loss. Less is the
/// jitter of its other steps.
const SHARED_DIVISOR: f64 = 10.0;
/// Weights of sampled requests are apportioned in steps of 1/N.
const WEIGHT_STEPS: f64 = 1024.0;

/// Time by component, in nanoseconds.
type ByStep = BTreeMap<ComponentKey, f64>;

/// What the slow and failed requests lost; with a baseline, what all requests lost.
pub(crate) struct Losses {
    /// Their lost time, in nanoseconds.
    pub(crate) lost_ns: u64,
    /// The same by component.
    pub(crate) by_step: ByStep,
    /// The number of requests that are both slow and failed.
    pub(crate) slow_and_failed: u64,
    /// The number of those that are neither, but that a finding delays.
    pub(crate) delayed: u64,
    /// What is behind the row of each finding.
    pub(crate) counted: Vec<Counted>,
    /// The requests of findings that also lost time which no finding has.
    pub(crate) shared_unexplained: u64,
    /// The component with the most of that time.
    pub(crate) largest_unexplained: Option<LargestStep>,
}

/// The requests and the time behind one row of the table.
#[derive(Clone, Default)]
pub(crate) struct Counted {
    /// The sorted indices of the requests that it counts, or has time of.
    pub(crate) rows: Vec<u32>,
    pub(crate) lost_ns: ByStep,
}

impl Counted {
    pub(crate) fn has(&self, row: u32) -> bool {
        self.rows.binary_search(&row).is_ok()
    }

    /// Returns the latency of the other calls, and of the outliers in the counted requests. `None` for a
    /// candidate that compares a period or an attribute, whose headline says which calls it is about.
    pub(super) fn outliers(
        &self,
        cx: &Context<'_>,
        candidate: &Candidate,
    ) -> Option<[FindingLatency; 2]> {
        if !matches!(candidate.basis, Basis::Outliers | Basis::Threshold)
            || candidate.split.is_some()
        {
            return None;
        }
        let effect = candidate.effects.first()?;
        let calls = cx.series.get(effect.key)?.current();

        // A whole request is one observation, whichever of its calls are claimed.
        let is_of_requests = effect.key == ComponentKey::REQUEST;
        let claims = candidate.claims.iter().filter(|claim| self.has(claim.row));
        let claimed: BTreeSet<(u32, u32)> =
            claims.map(|claim| (claim.row, if is_of_requests { 0 } else { claim.call })).collect();

        // Only requests of the same operations are comparable.
        let roots: BTreeSet<u32> = claimed.iter().map(|(row, _)| cx.data.row(*row).root).collect();
        let (outliers, others): (Vec<&Observation>, Vec<&Observation>) = calls
            .iter()
            .filter(|call| roots.contains(&cx.data.row(call.row).root))
            .partition(|call| claimed.contains(&(call.row, call.call)));
        if outliers.is_empty() || others.is_empty() {
            return None;
        }
        Some(
            [others, outliers]
                .map(|group| latency(group.iter().map(|call| (call.ns, call.weight)))),
        )
    }

    /// Returns its lost time, in nanoseconds.
    pub(crate) fn total_ns(&self) -> f64 {
        self.lost_ns.values().sum()
    }
}

/// The weighted sums of one row of the table.
#[derive(Clone, Default)]
struct LossSums {
    requests: f64,
    failed: f64,
    /// The requests of other rows that lost time here.
    shared: f64,
    counted: Counted,
}

/// What one finding says about one request.
struct Claimant {
    /// The index of the finding.
    finding: usize,
    /// Its own estimate of the request's excess time, in nanoseconds; infinite if it made the request fail.
    ns: f64,
    /// The component that its headline names.
    main: ComponentKey,
    /// The components that it is about; `None` for the request as a whole.
    steps: Option<BTreeSet<ComponentKey>>,
}

impl Claimant {
    fn has(&self, key: ComponentKey) -> bool {
        self.steps.as_ref().is_none_or(|steps| steps.contains(&key))
    }
}

/// Gives each finding its row and its share.
pub(crate) fn assign(
    cx: &Context<'_>,
    slow: &Slow,
    times: &StepTimes,
    drafts: &mut [Draft<'_>],
) -> Losses {
    let has_baseline = cx.data.has_baseline();
    let claimants = claimants(cx, drafts);

    // The last sums are those without a finding.
    let mut sums = vec![LossSums::default(); drafts.len() + 1];
    let (mut both, mut delayed) = (0.0, 0.0);
    for (at, row) in cx.data.current().iter().enumerate() {
        if !(has_baseline || slow.is_delayed[at] || row.has_failed) {
            continue;
        }
        if slow.is_slow[at] && row.has_failed {
            both += row.weight;
        }
        if slow.is_delayed[at] && !slow.is_slow[at] && !row.has_failed {
            delayed += row.weight;
        }
        let lost_ns = lost_by_step(row, slow.is_delayed[at], &times.steps[at], times);
        add_request(&mut sums, (at as u32, row), &lost_ns, &claimants[at]);
    }

    // The sample gives the proportions, and the number of slow requests is exact.
    let failed: f64 = sums.iter().map(|own| own.failed).sum();
    let flagged = (slow.count.round() + failed.round() - both.round() + delayed.round()).max(0.0);
    let requests = if has_baseline { cx.requests.round() } else { flagged };
    let requests = counts(&sums, |own| own.requests, requests);
    let failed = counts(&sums, |own| own.failed, failed.round());

    // Requests that were faster than in the baseline lost nothing.
    let times_ns: Vec<u64> =
        sums.iter().map(|own| own.counted.total_ns().max(0.0).round() as u64).collect();
    let total_ns = times_ns.iter().copied().fold(0, u64::saturating_add);
    for (at, Draft { finding, .. }) in drafts.iter_mut().enumerate() {
        let row = CauseRow::new(requests[at], failed[at], times_ns[at]);
        finding.impact.row =
            Some(CauseRow { shared_requests: sums[at].shared.round() as u64, ..row });
        if finding.impact.share_of == ShareOf::ExcessTime {
            let own_ns = if finding.is_current() { times_ns[at] } else { finding.impact.excess_ns };
            finding.impact.share = (own_ns as f64 / total_ns.max(1) as f64).min(1.0);
        }
    }

    let mut by_step = ByStep::new();
    for (key, ns) in sums.iter().flat_map(|own| &own.counted.lost_ns) {
        *by_step.entry(*key).or_default() += ns;
    }
    let rest = sums.pop().unwrap_or_default();
    Losses {
        lost_ns: total_ns,
        by_step,
        slow_and_failed: both.round() as u64,
        delayed: delayed.round() as u64,
        counted: sums.into_iter().map(|own| own.counted).collect(),
        shared_unexplained: rest.shared.round() as u64,
        largest_unexplained: largest_step(cx, &rest.counted.lost_ns),
    }
}

/// Divides `total` requests among the rows, in proportion to their weights.
fn counts(sums: &[LossSums], weight: fn(&LossSums) -> f64, total: f64) -> Vec<u64> {
    let weights: Vec<u64> = sums.iter().map(|own| (weight(own) * WEIGHT_STEPS) as u64).collect();
    apportion(&weights, total as u64)
}

/// Returns the time that a request took beyond a normal one, by component.
fn lost_by_step(row: &Row, is_delayed: bool, steps: &[Step], times: &StepTimes) -> ByStep {
    let normal = times.normal(row);

    // Against a baseline, gains count too: over all requests they cancel the jitter.
    if normal.is_baseline {
        let mut lost_ns: ByStep = normal.steps_ns.iter().map(|(key, ns)| (*key, -ns)).collect();
        for step in steps {
            *lost_ns.entry(step.key).or_default() += step.ns();
        }
        return lost_ns;
    }
    if !is_delayed {
        return ByStep::new();
    }

    // Time that it saved in one step is no row, so the others shrink in proportion.
    let beyond = steps.iter().map(|step| (step.key, step.ns() - normal.step_ns(step.key)));
    let mut lost_ns: ByStep = beyond.filter(|(_, ns)| *ns > 0.0).collect();
    let total_ns = (row.duration_ns as f64 - normal.duration_ns).max(0.0);
    let scale = total_ns / lost_ns.values().sum::<f64>();
    lost_ns.values_mut().for_each(|ns| *ns *= scale);
    lost_ns
}

/// Counts a request in one row, and adds its lost time to the rows of the steps that lost it.
fn add_request(
    sums: &mut [LossSums],
    (at, row): (u32, &Row),
    lost_ns: &ByStep,
    claimants: &[Claimant],
) {
    let unexplained = sums.len() - 1;
    let total_ns: f64 = lost_ns.values().sum();

    let owner = owner(claimants, total_ns);
    let own = owner.map_or(unexplained, |owner| owner.finding);
    sums[own].requests += row.weight;
    sums[own].failed += if row.has_failed { row.weight } else { 0.0 };
    sums[own].counted.rows.push(at);

    // A step goes to the finding that is named after it. Otherwise the owner comes first.
    let mut shares: BTreeMap<usize, Vec<(ComponentKey, f64)>> = BTreeMap::new();
    for (key, ns) in lost_ns {
        let mut about = owner.into_iter().chain(claimants).filter(|claimant| claimant.has(*key));
        let claimant = about.clone().find(|claimant| claimant.main == *key).or(about.next());
        let index = claimant.map_or(unexplained, |claimant| claimant.finding);
        shares.entry(index).or_default().push((*key, *ns));
    }

    for (index, steps) in shares {
        let share_ns: f64 = steps.iter().map(|(_, ns)| ns).sum();
        let is_shared = index != own && total_ns > 0.0 && share_ns >= total_ns / SHARED_DIVISOR;
        let target = &mut sums[if is_shared { index } else { own }];
        if is_shared {
            target.shared += row.weight;
            target.counted.rows.push(at);
        }
        for (key, ns) in steps {
            *target.counted.lost_ns.entry(key).or_default() += row.weight * ns;
        }
    }
}

/// Returns the finding in whose row a request is counted, which lost `lost_ns` nanoseconds.
fn owner(claimants: &[Claimant], lost_ns: f64) -> Option<&Claimant> {
    let mut owner: Option<&Claimant> = None;
    for claimant in claimants {
        let is_larger = owner.is_none_or(|other| claimant.ns > other.ns * 2.0);
        if is_larger && claimant.ns >= lost_ns / FAIR_DIVISOR {
            owner = Some(claimant);
        }
    }
    owner
}

/// Returns the findings that affect each request, in their order.
fn claimants(cx: &Context<'_>, drafts: &[Draft<'_>]) -> Vec<Vec<Claimant>> {
    let mut all: Vec<Vec<Claimant>> = cx.data.current().iter().map(|_| Vec::new()).collect();
    for (index, Draft { finding, candidate, .. }) in drafts.iter().enumerate() {
        let has_lost_time = finding.impact.share_of != ShareOf::AllTime && !candidate.is_absence();
        if !finding.is_current() || !has_lost_time {
            continue;
        }

        let mut steps = claimed_steps(cx, candidate);
        for (row, ns) in affected_rows(cx, candidate) {
            // Why a request failed matters more than where its time went.
            let is_failure = candidate.is_outcome() && cx.data.row(row).has_failed;
            let ns = if is_failure { f64::INFINITY } else { ns };

            let steps = steps.remove(&row).filter(|_| !is_of_whole_requests(candidate));
            all[row as usize].push(Claimant { finding: index, ns, main: candidate.key, steps });
        }
    }
    all
}

/// Returns the components that a candidate is about, by row.
fn claimed_steps(cx: &Context<'_>, candidate: &Candidate) -> BTreeMap<u32, BTreeSet<ComponentKey>> {
    let mut all: BTreeMap<u32, BTreeSet<ComponentKey>> = BTreeMap::new();
    for claim in &candidate.claims {
        let row = cx.data.row(claim.row);
        let Some(call) = row.call(claim.call) else { continue };
        let steps = all.entry(claim.row).or_default();
        steps.insert(ComponentKey::new(row, call));

        // The pause before a span has no call, and belongs to that span.
        for pauses in row.pauses.iter().filter(|pauses| pauses.between[1] == call.operation) {
            let [callee, operation] = pauses.between;
            steps.insert(ComponentKey { operation, part: ComponentPart::Pause, callee });
        }
    }

    // The wait for a limit is a step of its own, which was taken out of a claimed call.
    let is_limit =
        candidate.pattern.is_some_and(|(pattern, _)| pattern == Pattern::ConcurrencyLimit);
    for (at, steps) in &mut all {
        let row = cx.data.row(*at);
        for label in row.labels.iter().filter(|label| matches!(label.detail, Detail::Limit(..))) {
            let Some(call) = row.call(label.call) else { continue };
            if is_limit || steps.contains(&ComponentKey::new(row, call)) {
                steps.insert(limit_wait(call.operation));
            }
        }
    }
    all
}

/// Returns the step with the most of some lost time.
fn largest_step(cx: &Context<'_>, lost_ns: &ByStep) -> Option<LargestStep> {
    let mut by_name: BTreeMap<String, f64> = BTreeMap::new();
    for (key, ns) in lost_ns {
        *by_name.entry(describe(cx.data, *key).0).or_default() += ns;
    }

    let total_ns: f64 = by_name.values().map(|ns| ns.max(0.0)).sum();
    let (name, ns) = by_name.into_iter().max_by(|a, b| a.1.total_cmp(&b.1))?;
    (ns > 0.0).then(|| LargestStep { name, has_most: ns > total_ns / 2.0 })
}

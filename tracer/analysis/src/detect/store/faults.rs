//! Groups the slow and failed requests of a store by their fault.
//!
//! Requests are first counted by their cause, their main place at fault, and their episode. Two such groups
//! are one fault if they have one cause at one time, as when all disks are slow, or if their causes are two
//! views of the same place, as apply lag is to the leader and to a follower.
//!
//! An episode that is tiny beside the largest one of its cause is no part of that fault, unless it has the
//! same place and time. So noise changes neither the places nor the period of a fault. Tiny episodes whose
//! cause a store has recorded are faults of their own. What is left has no finding.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use raftlens_model::WaitState;

use super::cause_totals::{CauseKey, CauseTotals};
use super::episodes::{CONCURRENT_NS, Episode, FaultKey};
use super::read_totals::ReadTotals;
use crate::requests::explanation::Subject;
use crate::results::cause::Cause;
use crate::results::confidence::Confidence;
use crate::results::place::Place;
use crate::stats::periods::{self, Period, overlap, touching, widened};

/// An episode is tiny if its requests lost under 1/N of the time that those of the largest did. The same
/// share makes a finding a possible symptom of another.
const TINY_EXCESS_DIVISOR: u64 = 10;
/// Its slowest request must also be under 1/N of the slowest of all. A fault that recurs meets any number
/// of requests, and any part of it can meet the first.
const TINY_LATENCY_DIVISOR: u64 = 4;

/// Reads or writes that have one cause and one main place at fault.
pub(super) struct FaultGroup<'a> {
    pub(super) cause: Cause,
    /// All reads, or all writes.
    pub(super) population: &'a ReadTotals,
    pub(super) totals: CauseTotals,
    main_place: &'a Option<Place>,
    mechanism: &'a Option<Subject>,
    places: Vec<Place>,
    /// The merged periods of its episodes.
    periods: Vec<Period>,
}

/// The slow and failed requests of a store.
#[derive(Default)]
pub(super) struct Faults<'a> {
    /// The groups of each fault, the one with the most requests first.
    pub(super) faults: Vec<Vec<FaultGroup<'a>>>,
    /// The requests that belong to none.
    pub(super) noise: CauseTotals,
}

/// An episode, with what it was counted under.
#[derive(Clone, Copy)]
struct CountedFault<'a> {
    cause: Cause,
    main_place: &'a Option<Place>,
    mechanism: &'a Option<Subject>,
    population: &'a ReadTotals,
    episode: &'a Episode,
}

impl<'a> FaultGroup<'a> {
    fn new(episodes: &[CountedFault<'a>]) -> FaultGroup<'a> {
        let CountedFault { cause, main_place, mechanism, population, .. } = episodes[0];
        let (mut totals, mut periods) = (CauseTotals::default(), Vec::new());
        for CountedFault { episode, .. } in episodes {
            totals.absorb(&episode.totals);

            // A request that is rejected at once takes no time.
            periods.push(widened(&episode.period, 1));
        }
        periods::merge(&mut periods);

        if !population.has_tail() {
            totals.tail.rule_out_tail();
        }
        let places = totals.at_fault();
        FaultGroup { cause, population, totals, main_place, mechanism, places, periods }
    }

    fn shares_place(&self, other: &FaultGroup<'_>) -> bool {
        self.main_place == other.main_place
            || self.places.iter().any(|it| other.places.contains(it))
    }

    /// Whether both have one store, or one link in any direction.
    fn shares_link(&self, other: &FaultGroup<'_>) -> bool {
        let is_shared =
            |own: &Place| other.places.iter().any(|it| it.undirected() == own.undirected());
        self.main_place == other.main_place || self.places.iter().any(is_shared)
    }

    /// Returns the time from its first episode to its last.
    fn extent(&self) -> Period {
        self.periods.iter().cloned().reduce(periods::hull).unwrap_or_default()
    }

    /// Whether any of its episodes is within `gap_ns` nanoseconds of a period.
    fn is_near(&self, period: &Period, gap_ns: u64) -> bool {
        !touching(&self.periods, &widened(period, gap_ns)).is_empty()
    }

    /// Whether it is doubtful or tiny beside another group, as a thread is that waits for one without a CPU.
    fn may_be_symptom_of(&self, other: &FaultGroup<'_>) -> bool {
        self.totals.confidence() == Confidence::Possible
            || self.totals.excess_ns < other.totals.excess_ns / TINY_EXCESS_DIVISOR
    }

    fn is_same_fault(&self, other: &FaultGroup<'_>) -> bool {
        let is_within = |gap_ns| other.periods.iter().any(|it| self.is_near(it, gap_ns));

        // Each error is a fault of its own, and so is each reason of a holdup, unless it is a symptom of another.
        if self.mechanism != other.mechanism {
            let is_refusal = self.cause == Cause::Refused;
            let are_recorded = self.mechanism.is_some() && other.mechanism.is_some();
            let is_symptom = self.may_be_symptom_of(other) || other.may_be_symptom_of(self);
            if is_refusal || are_recorded && !(is_symptom && is_within(CONCURRENT_NS)) {
                return false;
            }
        }

        // The two directions of a link have two faults if one is over before the other begins.
        if self.cause == other.cause {
            let alternates =
                self.shares_link(other) && overlap(&self.extent(), &other.extent()) > 0;
            return self.shares_place(other) || alternates || is_within(CONCURRENT_NS);
        }

        // Slow applies on several stores at once are one fault, whichever of them leads.
        let kind = self.cause.fault_kind();
        if kind == Cause::ApplyLagLeader && kind == other.cause.fault_kind() {
            return is_within(0);
        }

        // A store that is known to be down may have been silent before for another reason.
        kind == other.cause.fault_kind()
            && kind != Cause::StoreUnreachable
            && self.main_place.is_some()
            && self.shares_link(other)
            && is_within(0)
    }
}

/// Returns the faults. A cause that does not stand out of the ordinary latency tail has none.
pub(super) fn faults<'a>(populations: [&'a ReadTotals; 2]) -> Faults<'a> {
    let mut found = Faults::default();
    let mut by_kind: BTreeMap<Cause, Vec<CountedFault<'a>>> = BTreeMap::new();

    for population in populations {
        for (FaultKey { cause, main_place, mechanism }, episodes) in &population.episodes {
            let of_cause = populations.map(|all| all.causes.get(&CauseKey::traced(*cause)));
            let stands_out = of_cause.into_iter().flatten().any(CauseTotals::stands_out);

            for episode in episodes.iter() {
                if stands_out && !is_only_held(episode) {
                    let counted =
                        CountedFault { cause: *cause, main_place, mechanism, population, episode };
                    by_kind.entry(cause.fault_kind()).or_default().push(counted);
                } else {
                    found.noise.absorb(&episode.totals);
                }
            }
        }
    }

    for episodes in by_kind.into_values() {
        found.add_kind(episodes);
    }
    found
}

impl<'a> Faults<'a> {
    /// Adds the episodes of one kind of fault.
    fn add_kind(&mut self, episodes: Vec<CountedFault<'a>>) {
        let (large, tiny) = split_tiny(episodes);

        // The cause stands out, so its largest fault does too. Any other must show that itself.
        let mut causes = Vec::new();
        for fault in connect(group(large)) {
            let is_largest = fault.iter().any(|it| !causes.contains(&it.cause));
            if is_largest || stands_out(&fault) || is_recorded(&fault) {
                causes.extend(fault.iter().map(|it| it.cause));
                self.faults.push(fault);
            } else {
                self.add_noise(&fault);
            }
        }

        // Only a recorded state makes a fault of what is that small.
        for fault in connect(group(tiny)) {
            if is_recorded(&fault) {
                self.faults.push(fault);
            } else {
                self.add_noise(&fault);
            }
        }
    }

    fn add_noise(&mut self, groups: &[FaultGroup<'_>]) {
        for group in groups {
            self.noise.absorb(&group.totals);
        }
    }
}

/// Whether requests only waited until their store passed them to Raft. It may hold them for a batch.
fn is_only_held(episode: &Episode) -> bool {
    let places = episode.totals.places();
    let Some(main) = places.first() else { return false };
    main.explanation.cause == Cause::Unknown
        && main.explanation.wait_state == Some(WaitState::Mailbox)
}

/// Divides the episodes of one kind of fault into those of its large faults, and the tiny ones.
fn split_tiny(episodes: Vec<CountedFault<'_>>) -> (Vec<CountedFault<'_>>, Vec<CountedFault<'_>>) {
    let all = || episodes.iter().map(|it| &it.episode.totals);
    let least_excess_ns = all().map(|it| it.excess_ns).max().unwrap_or(0) / TINY_EXCESS_DIVISOR;
    let least_latency_ns =
        all().map(|it| it.longest_ns()).max().unwrap_or(0) / TINY_LATENCY_DIVISOR;

    let (mut large, mut tiny): (Vec<_>, Vec<_>) = episodes.into_iter().partition(|it| {
        let totals = &it.episode.totals;
        totals.failed > 0
            || totals.excess_ns >= least_excess_ns
            || totals.longest_ns() >= least_latency_ns
    });

    // A fault may delay writes for long and reads only a little, or the reverse.
    let groups = group(large.clone());
    large.extend(tiny.extract_if(.., |it| {
        let has_place = |group: &FaultGroup<'_>| {
            group.main_place == it.main_place
                || it.main_place.as_ref().is_some_and(|place| {
                    group.places.iter().any(|it| it.undirected() == place.undirected())
                })
        };
        let period = &it.episode.period;
        groups.iter().any(|group| has_place(group) && group.is_near(period, CONCURRENT_NS))
    }));
    (large, tiny)
}

/// Adds up the episodes that were counted under one key.
fn group(mut episodes: Vec<CountedFault<'_>>) -> Vec<FaultGroup<'_>> {
    let key = |it: &CountedFault<'_>| {
        (it.population.are_writes, it.cause, it.main_place.clone(), it.mechanism.clone())
    };
    episodes.sort_by_key(key);
    episodes.chunk_by(|one, other| key(one) == key(other)).map(FaultGroup::new).collect()
}

/// Returns the connected components of the groups, by descending excess time.
fn connect(groups: Vec<FaultGroup<'_>>) -> Vec<Vec<FaultGroup<'_>>> {
    let mut faults: Vec<Vec<FaultGroup<'_>>> = Vec::new();
    for group in groups {
        let is_same =
            |fault: &mut Vec<FaultGroup<'_>>| fault.iter().any(|it| it.is_same_fault(&group));
        let mut fault: Vec<_> = faults.extract_if(.., is_same).flatten().collect();
        fault.push(group);
        fault.sort_by_key(|group| Reverse(group.totals.count));
        faults.push(fault);
    }

    let excess_ns = |fault: &Vec<FaultGroup<'_>>| {
        fault.iter().map(|group| group.totals.excess_ns).fold(0, u64::saturating_add)
    };
    faults.sort_by_key(|fault| Reverse(excess_ns(fault)));
    faults
}

/// Whether a store has recorded the state that most requests of any group waited for.
fn is_recorded(fault: &[FaultGroup<'_>]) -> bool {
    fault.iter().any(|it| it.totals.chains.covers(it.totals.count + it.totals.shared))
}

/// Whether a fault is more than the ordinary latency tail, by its requests or by the spans of its store.
fn stands_out(fault: &[FaultGroup<'_>]) -> bool {
    fault.iter().any(|group| {
        let of_cause = group.population.causes.get(&CauseKey::traced(group.cause));
        let store = group.main_place.as_ref().and_then(Place::store_id);
        let is_slow = of_cause.zip(store).is_some_and(|(it, id)| it.evidence.contains_key(&id));
        group.totals.stands_out() || is_slow
    })
}

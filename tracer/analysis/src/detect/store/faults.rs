//! Groups the slow and failed requests of a store by their fault.
//!
//! Requests are first counted by their cause and their main place at fault. Two such groups are one fault
//! if they have one cause at one time, as when all disks are slow, or if their causes are two views of the
//! same place, as apply lag is to the leader and to a follower. A group without a chain shows too little
//! to be a fault of its own, and joins the largest one with its cause.

use std::cmp::Reverse;

use raftlens_model::sorting::Order as _;

use super::cause_totals::{CauseKey, CauseTotals};
use super::read_totals::ReadTotals;
use crate::results::cause::CauseId;
use crate::results::place::Place;
use crate::stats::periods::{Period, hull, overlap, widened};

/// Groups that are closer than this many nanoseconds are concurrent: above the time between two requests
/// of a client that notices a fault.
const CONCURRENT_NS: u64 = 100_000_000;

/// The reads or the writes that have one cause and one main place at fault.
pub(super) struct Group<'a> {
    pub(super) cause: CauseId,
    /// All reads, or all writes.
    pub(super) population: &'a ReadTotals,
    pub(super) totals: &'a CauseTotals,
    places: Vec<Place>,
    period: Period,
}

impl Group<'_> {
    /// Whether it is certain to be a fault, whatever the other groups with its cause are.
    fn stands_alone(&self) -> bool {
        self.totals.chains.covers(self.totals.count) && self.totals.stands_out()
    }

    fn is_same_fault(&self, other: &Group<'_>) -> bool {
        let shares_place = self.places.iter().any(|place| other.places.contains(place));
        if self.cause == other.cause {
            return shares_place
                || overlap(&widened(&self.period, CONCURRENT_NS), &other.period) > 0;
        }

        // A store that is known to be down may have been silent before for another reason.
        let kind = self.cause.fault_kind();
        kind == other.cause.fault_kind()
            && kind != CauseId::StoreUnreachable
            && shares_place
            && overlap(&self.period, &other.period) > 0
    }
}

/// Returns the groups of each fault, the one with the most requests first. A cause that does not stand out
/// of the ordinary latency tail has none.
pub(super) fn faults<'a>(populations: [&'a ReadTotals; 2]) -> Vec<Vec<Group<'a>>> {
    let mut groups = Vec::new();
    for population in populations {
        for ((cause, _), totals) in &population.faults {
            let of_cause = populations.map(|all| all.causes.get(&CauseKey::traced(*cause)));
            if !of_cause.into_iter().flatten().any(CauseTotals::stands_out) {
                continue;
            }

            let places = totals.at_fault().iter().map(Place::undirected).collect();
            let period = totals.bursts.windows_ns().into_iter().reduce(hull).unwrap_or_default();
            // A request that is rejected at once takes no time.
            let period = widened(&period, 1);
            groups.push(Group { cause: *cause, population, totals, places, period });
        }
    }
    groups.order_by_key(|group| Reverse((group.stands_alone(), group.totals.count)));

    let mut faults: Vec<Vec<Group<'a>>> = Vec::new();
    for group in groups {
        let is_same =
            |fault: &Vec<Group<'_>>| fault.iter().any(|other| other.is_same_fault(&group));

        // A certain group also joins the faults that it links.
        if group.stands_alone() {
            let mut fault: Vec<_> =
                faults.extract_if(.., |fault| is_same(fault)).flatten().collect();
            fault.push(group);
            faults.push(fault);
            continue;
        }

        let with_cause =
            (0..faults.len()).filter(|at| faults[*at].iter().any(|it| it.cause == group.cause));
        let largest =
            with_cause.max_by_key(|at| faults[*at].iter().map(|it| it.totals.count).sum::<u64>());
        match faults.iter().position(is_same).or(largest) {
            Some(at) => faults[at].push(group),
            None => faults.push(vec![group]),
        }
    }

    for fault in &mut faults {
        fault.order_by_key(|group| Reverse(group.totals.count));
    }
    faults
}

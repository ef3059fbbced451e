//! Adds up the time of one request by what it waited for.

use std::cmp::Reverse;

use raftlens_model::WaitState;
use raftlens_model::internal::duration::write_duration;

use crate::attribution::timeline::store::Activity;
use crate::requests::explanation::Explanation;

/// A part of a request's time above what is normal, and its cause.
#[derive(Clone)]
pub(super) struct Charge {
    pub(super) blame: Explanation,
    pub(super) state: WaitState,
    pub(super) ns: u64,
}

impl Charge {
    /// Returns the blame. If the stall that it cites is only a part of the time, it also cites the sum.
    pub(super) fn into_blame(self) -> Explanation {
        let cited_ns = self.blame.blocker.as_ref().map_or(0, Activity::length_ns);
        if !self.blame.is_stall() || cited_ns >= self.ns / 2 {
            return self.blame;
        }
        self.blame.citing(format!("stalls add up to {} of its waits", write_duration(self.ns)))
    }
}

/// The charges of a request, or of one of its waits.
#[derive(Default)]
pub(super) struct Charges {
    pub(super) all: Vec<Charge>,
}

impl Charges {
    /// Adds a charge, or its time to one with the same cause, place and wait state.
    pub(super) fn add(&mut self, blame: Explanation, state: WaitState, ns: u64) {
        let known = self
            .all
            .iter_mut()
            .find(|charge| charge.state == state && charge.blame.is_same(&blame));
        let Some(known) = known else {
            return self.all.push(Charge { blame, state, ns });
        };

        if (blame.confidence, ns) > (known.blame.confidence, known.ns) {
            known.blame = blame;
        }
        known.ns = known.ns.saturating_add(ns);
    }

    pub(super) fn append(&mut self, other: Charges) {
        for Charge { blame, state, ns } in other.all {
            self.add(blame, state, ns);
        }
    }

    /// Returns the nanoseconds of the charges that `is_counted` accepts.
    pub(super) fn sum_ns(&self, is_counted: impl Fn(&Explanation) -> bool) -> u64 {
        let counted = self.all.iter().filter(|charge| is_counted(&charge.blame));
        counted.fold(0, |sum, charge| sum.saturating_add(charge.ns))
    }

    /// Returns the nanoseconds of a charge's cause. Scheduling delays do not add up to a fault.
    fn cause_ns(&self, charge: &Charge) -> u64 {
        if charge.blame.is_scheduling() {
            return charge.ns;
        }
        self.sum_ns(|blame| blame.cause == charge.blame.cause)
    }

    /// Returns one charge for each cause and place other than those of `main`, if it has `least_ns` nanoseconds.
    pub(super) fn beside(mut self, main: &Charge, least_ns: u64) -> Vec<Charge> {
        self.all.sort_by_key(|charge| Reverse(charge.ns));

        let mut others: Vec<Charge> = Vec::new();
        for charge in self.all.into_iter().filter(|it| !it.blame.is_same(&main.blame)) {
            match others.iter_mut().find(|known| known.blame.is_same(&charge.blame)) {
                Some(known) => known.ns = known.ns.saturating_add(charge.ns),
                None => others.push(charge),
            }
        }
        others.retain(|charge| charge.ns >= least_ns);
        others
    }

    /// Returns the main place of the cause with the most time, and the time of that whole cause.
    pub(super) fn largest(&self) -> Option<Charge> {
        let main = self.all.iter().min_by_key(|charge| {
            let place_ns = self.sum_ns(|blame| blame.is_same(&charge.blame));
            Reverse((self.cause_ns(charge), place_ns, charge.ns))
        })?;
        Some(Charge { ns: self.cause_ns(main), ..main.clone() })
    }
}

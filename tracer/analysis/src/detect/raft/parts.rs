//! Divides the lost time of one request among the faults that it met.

use std::mem;

use crate::requests::explanation::{Explanation, OtherCause};
use crate::results::cause::Cause;
use crate::stats::periods::hull;

/// The verdicts on the waits and attempts of a request, one for each fault.
#[derive(Default)]
pub(super) struct Parts(Vec<Part>);

struct Part {
    /// The verdict on the longest wait for the fault.
    verdict: Explanation,
    longest_ns: u64,
    /// The time of all waits for it, in nanoseconds.
    ns: u64,
}

impl Parts {
    pub(super) fn add(&mut self, verdict: Explanation, ns: u64) {
        let Some(known) = self.0.iter_mut().find(|it| it.verdict.is_same_fault(&verdict)) else {
            return self.0.push(Part { verdict, longest_ns: ns, ns });
        };

        known.ns = known.ns.saturating_add(ns);
        if ns > known.longest_ns {
            (known.verdict, known.longest_ns) = (verdict, ns);
        }
    }

    /// Adds the verdict on the main wait, which gets what the others have left of `lost_ns` nanoseconds.
    pub(super) fn add_main(&mut self, verdict: Explanation, lost_ns: u64) {
        let own = self.0.extract_if(.., |part| part.verdict.is_same_fault(&verdict));
        let period = own.filter_map(|part| part.verdict.period).reduce(hull);
        let verdict = Explanation { period: period.filter(|_| !self.0.is_empty()), ..verdict };

        let ns = self.0.iter().fold(lost_ns, |rest_ns, part| rest_ns.saturating_sub(part.ns));
        self.0.insert(0, Part { verdict, longest_ns: ns, ns });
    }

    /// Adds the verdict on an attempt that lost `lost_ns` nanoseconds, and its further causes.
    pub(super) fn add_attempt(&mut self, mut verdict: Explanation, lost_ns: u64) {
        let others = mem::take(&mut verdict.others);
        let rest_ns = others.iter().fold(lost_ns, |ns, other| ns.saturating_sub(other.lost_ns));

        self.add(verdict, rest_ns);
        for other in others {
            self.add(other.explanation, other.lost_ns);
        }
    }

    /// Returns the verdict with the most time. It lists the others that name a fault, and has the time of the rest.
    pub(super) fn into_verdict(mut self) -> Option<Explanation> {
        // The sort is stable, so the first of equal parts stays the verdict.
        self.0.sort_by_key(|part| std::cmp::Reverse(part.ns));
        let mut parts = self.0.into_iter();
        let verdict = parts.next()?.verdict;

        let named = parts.filter(|part| part.ns > 0 && part.verdict.names_fault());
        let others = named.map(|part| OtherCause {
            explanation: Explanation { is_secondary: true, ..part.verdict },
            lost_ns: part.ns,
        });
        Some(Explanation { others: others.collect(), is_secondary: false, ..verdict })
    }
}

impl Explanation {
    /// Whether a recorded state or a measured wait says where the fault was.
    pub(super) fn names_fault(&self) -> bool {
        let is_vague = self.cause.is_coarse() || self.is_remainder;
        self.chain.is_some() || !self.at_fault.is_empty() && !is_vague
    }

    /// Whether both have one kind of fault in one place.
    fn is_same_fault(&self, other: &Explanation) -> bool {
        let has_place = self.at_fault.iter().any(|place| other.at_fault.contains(place));
        let is_same_place = has_place || self.at_fault.is_empty() && other.at_fault.is_empty();
        let is_same_reason = match (self.holdup(), other.holdup()) {
            (Some(own), Some(others)) => own == others,
            _ => true,
        };
        self.cause.fault_kind() == other.cause.fault_kind() && is_same_place && is_same_reason
    }

    /// Whether it is a fault, and not something that a fault elsewhere brings about.
    pub(super) fn is_root_cause(&self) -> bool {
        use Cause::{Deadline, LeaderChange, NewLeader, NoLeader, Refused, StaleLeader};
        let cause = self.cause;
        self.names_fault()
            && !matches!(
                cause,
                LeaderChange | NoLeader | NewLeader | StaleLeader | Refused | Deadline
            )
    }
}

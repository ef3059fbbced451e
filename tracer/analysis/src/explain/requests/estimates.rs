//! What a sample says of all requests. Of a long input the pieces of requests are looked at in samples, in which
//! slow requests are far more frequent than they were: chance is reckoned on the sample, sizes on these estimates.

use super::chance::Counts;
use super::totals::{Kept, OfRoot, RequestTotals, STEPS, from_step};

/// The requests that those of a sample stand for beside themselves, by step.
#[derive(Clone, Debug, Default)]
pub(crate) struct Unseen {
    requests: [f64; STEPS],
    ns: [f64; STEPS],
}

impl OfRoot {
    /// How many requests are in step `first` or a later one.
    pub(crate) fn estimated(&self, first: usize) -> u64 {
        let unseen: f64 = self.unseen.requests[first..].iter().sum();
        from_step(&self.requests, first) + unseen.round() as u64
    }
}

impl RequestTotals {
    /// Takes a request that stands for `weight` of them, of an operation whose median is known.
    pub(crate) fn add_sampled(&mut self, request: Kept, weight: f64) {
        let step = self.step(&request);
        if let Some(OfRoot { unseen, .. }) = self.roots.get_mut(&request.root) {
            unseen.requests[step] += weight - 1.0;
            unseen.ns[step] += (weight - 1.0) * request.duration_ns as f64;
        }
        self.add(request);
    }

    /// How many requests are in step `first` or a later one.
    pub(crate) fn estimated(&self, first: usize) -> u64 {
        self.roots.values().map(|it| it.estimated(first)).sum()
    }

    /// How much longer than the medians of their operations those took together.
    pub(crate) fn lost_ns(&self, first: usize) -> f64 {
        let lost_ns = |it: &OfRoot| {
            let ns: f64 = (first..STEPS).map(|step| it.ns[step] as f64 + it.unseen.ns[step]).sum();
            ns - it.estimated(first) as f64 * it.median_ns as f64
        };
        self.roots.values().map(lost_ns).sum()
    }

    /// Counts of the sample as they are among all, where requests are slow from step `first` on.
    pub(crate) fn estimated_counts(&self, of: &Counts, first: usize) -> Counts {
        let slow = self.estimated(first);
        of.scaled(slow, self.estimated(0).saturating_sub(slow))
    }
}

impl Counts {
    /// The same parts of so many slow requests and so many others.
    pub(crate) fn scaled(&self, slow: u64, others: u64) -> Counts {
        let scaled = |with: u64, of: u64, all: u64| {
            (with as f64 / of.max(1) as f64 * all as f64).round() as u64
        };
        let slow_with = scaled(self.slow_with, self.slow, slow);
        let others_with = scaled(self.others_with, self.others, others);
        Counts { slow_with, slow, others_with, others }
    }
}

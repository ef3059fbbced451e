//! Computes the figures of a report from the generated requests, as docs/reads.md defines them.

use std::collections::BTreeMap;

use super::generate::{Input, Request};

/// Returns the nearest-rank quantile of some durations.
pub(super) fn quantile(durations_ns: impl Iterator<Item = u64>, quantile: f64) -> u64 {
    let mut sorted: Vec<u64> = durations_ns.collect();
    sorted.sort_unstable();
    let rank = (sorted.len() as f64 * quantile).ceil() as usize;
    sorted[rank.max(1) - 1]
}

impl Input {
    /// Returns the latency from which a request of an operation is slow, in nanoseconds.
    pub(super) fn limit_ns(&self, operation: &str) -> Option<u64> {
        let mut successes = self.of_operation(operation);
        successes.retain(|request| !request.has_failed());

        let median_ns = || quantile(successes.iter().map(|request| request.ns()), 0.5);
        self.threshold_ns.or((!successes.is_empty()).then(|| (3 * median_ns() + 1).max(1_000_000)))
    }

    pub(super) fn is_slow(&self, request: &Request) -> bool {
        self.limit_ns(&request.operation).is_some_and(|limit_ns| request.ns() >= limit_ns)
    }

    /// Whether a request lost time. An injected delay is at least four times a normal request, and nothing else
    /// varies by over 6%.
    pub(super) fn is_late(&self, request: &Request) -> bool {
        match self.threshold_ns {
            Some(threshold_ns) => request.ns() >= threshold_ns,
            None => request.is_delayed(),
        }
    }

    pub(super) fn count(&self, is_counted: impl Fn(&Request) -> bool) -> u64 {
        self.requests.iter().filter(|request| is_counted(request)).count() as u64
    }

    pub(super) fn of_operation(&self, operation: &str) -> Vec<&Request> {
        self.requests.iter().filter(|request| request.operation == operation).collect()
    }

    /// Returns the time that slow requests took beyond normal ones, in nanoseconds, by step.
    pub(super) fn lost_ns(&self) -> BTreeMap<&'static str, f64> {
        let mut lost_ns = BTreeMap::new();
        for request in self.requests.iter().filter(|request| self.is_late(request)) {
            let mut normal = self.of_operation(&request.operation);
            normal.retain(|other| !self.is_late(other) && !other.has_failed());

            let total_ns: u64 = normal.iter().map(|other| other.ns()).sum();
            let normal_ns = match normal.len() {
                0 => self.threshold_ns.unwrap() as f64,
                count => total_ns as f64 / count as f64,
            };

            // Without an injected delay, each step of a steady route is too long alike.
            let weight = |step: &super::generate::Step| {
                if request.is_delayed() { step.delay_ns as f64 } else { step.ns as f64 }
            };
            let weights: f64 = request.steps.iter().map(weight).sum();
            for step in &request.steps {
                let share = weight(step) / weights;
                *lost_ns.entry(step.name).or_default() += share * (request.ns() as f64 - normal_ns);
            }
        }
        lost_ns.retain(|_, ns| *ns > 0.0);
        lost_ns
    }

    /// Returns the requests in which a step was delayed.
    pub(super) fn delayed_in(&self, step: &str) -> Vec<&Request> {
        let is_delayed = |request: &&Request| {
            request.steps.iter().any(|own| own.name == step && own.delay_ns > 0)
        };
        self.requests.iter().filter(is_delayed).collect()
    }

    /// Returns the steps that a text names, in its order.
    pub(super) fn steps_in(&self, text: &str) -> Vec<&'static str> {
        let steps = self.requests.iter().flat_map(|request| &request.steps);
        let named: BTreeMap<usize, &str> =
            steps.filter_map(|step| Some((text.find(step.name)?, step.name))).collect();
        named.into_values().collect()
    }
}

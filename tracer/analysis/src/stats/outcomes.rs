//! Requests for a scatter plot, divided into those that succeeded and those that failed with each error.

use std::collections::BTreeMap;

use raftlens_model::TraceId;

use super::peaks::{Peak, Peaks};
use super::periods::Period;

/// Maximum number of errors that are counted by name. That is several times the `error.type`s of our own store.
const MAX_ERRORS: usize = 64;

/// Some of many requests, and the latencies of all.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RequestsByOutcome {
    pub succeeded: Peaks,
    /// By the name of the error. The empty name has the errors without one, and those beyond the limit.
    pub failed: BTreeMap<String, Peaks>,
}

impl Default for RequestsByOutcome {
    fn default() -> RequestsByOutcome {
        RequestsByOutcome { succeeded: Peaks::scatter(), failed: BTreeMap::new() }
    }
}

impl RequestsByOutcome {
    /// Adds a request; `error` is `None` if it succeeded.
    pub fn add(&mut self, period: &Period, trace: TraceId, error: Option<&str>) {
        let Some(error) = error else { return self.succeeded.add(period, trace) };
        self.failed_with(error).add(period, trace);
        self.limit_errors();
    }

    pub fn merge(&mut self, other: &RequestsByOutcome) {
        self.succeeded.merge(&other.succeeded);
        for (error, peaks) in &other.failed {
            self.failed_with(error).merge(peaks);
        }
        self.limit_errors();
    }

    /// Returns the requests that `is_first` accepts, and the others.
    pub fn partition(&self, is_first: impl Fn(&Peak) -> bool) -> [RequestsByOutcome; 2] {
        let succeeded = self.succeeded.partition(&is_first);
        let mut parts =
            succeeded.map(|succeeded| RequestsByOutcome { succeeded, failed: BTreeMap::new() });

        for (error, peaks) in &self.failed {
            for (part, own) in parts.iter_mut().zip(peaks.partition(&is_first)) {
                if own.lengths.count() > 0 {
                    part.failed.insert(error.clone(), own);
                }
            }
        }
        parts
    }

    pub fn count(&self) -> u64 {
        self.failed.values().chain([&self.succeeded]).map(|peaks| peaks.lengths.count()).sum()
    }

    pub fn is_empty(&self) -> bool {
        self.succeeded.lengths.count() == 0 && self.failed.is_empty()
    }

    fn failed_with(&mut self, error: &str) -> &mut Peaks {
        self.failed.entry(error.to_owned()).or_insert_with(Peaks::scatter)
    }

    /// Drops the names that sort last, so that the result does not depend on the order of the input.
    fn limit_errors(&mut self) {
        while self.failed.len() > MAX_ERRORS
            && let Some((_, peaks)) = self.failed.pop_last()
        {
            self.failed_with("").merge(&peaks);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn errors_beyond_the_limit_are_counted_in_any_order() {
        let (mut forward, mut backward) =
            (RequestsByOutcome::default(), RequestsByOutcome::default());
        for (requests, numbers) in [
            (&mut forward, Vec::from_iter(0..100)),
            (&mut backward, Vec::from_iter((0..100).rev())),
        ] {
            for number in numbers {
                let error = format!("key {} is locked", number % 80);
                requests.add(&(number..number + 9), TraceId(1), Some(&error));
            }
        }

        assert_eq!(forward, backward);
        assert_eq!(forward.failed.len(), MAX_ERRORS);
        assert_eq!(forward.failed.values().map(|peaks| peaks.lengths.count()).sum::<u64>(), 100);
    }
}

//! Estimates the latencies that requests would have without one cause.
//!
//! Subtracting the cause's time from each slow request gives too high a p99, because a fault also
//! leaves queues behind, and delays that stay below the threshold. The requests outside its episodes
//! are a control group instead: they ran on the same cluster, with the same other faults. Only if
//! there are too few of them does each slow request count with its normal latency.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use raftlens_model::sketch::Sketch;

use crate::results::cause::Cause;
use crate::stats::median;
use crate::stats::periods::{self, Period, length};

/// Minimum number of requests that an estimate of the p99 rests on.
const MIN_REQUESTS: u64 = 50;
/// An episode extends beyond its slow requests by their median latency, and by at least this many nanoseconds,
/// for the requests that it delayed less.
const MARGIN_NS: u64 = 100_000_000;

/// One judged request.
pub(super) struct Sample {
    pub(super) period: Period,
    /// The cause, if it was slow or failed.
    pub(super) cause: Option<Cause>,
    /// The normal latency of such requests, in nanoseconds.
    pub(super) typical_ns: u64,
}

/// The latencies without one cause.
#[derive(Clone, Debug, Default)]
struct Without {
    /// Those of the requests outside its episodes.
    outside: Sketch,
    /// Those of all requests, with the normal latency for the ones that it slowed.
    replaced: Sketch,
}

/// The latencies without each cause.
#[derive(Debug, Default)]
pub(crate) struct Gains {
    all: Sketch,
    causes: BTreeMap<Cause, Without>,
}

impl Gains {
    /// Adds a block of requests.
    pub(super) fn add(&mut self, samples: &[Sample]) {
        let mut found: BTreeMap<Cause, u128> = BTreeMap::new();
        for sample in samples {
            if let Some(cause) = sample.cause {
                *found.entry(cause).or_default() += u128::from(length(&sample.period));
            }
        }

        // A cause with less than a tenth of the time may be a symptom of another.
        let total_ns: u128 = found.values().sum();
        let mut major: Vec<Cause> = found
            .keys()
            .copied()
            .filter(|cause| !cause.is_coarse() && found[cause] >= total_ns / 10)
            .collect();
        major.sort_by_key(|cause| Reverse(found[cause]));

        for cause in found.into_keys() {
            self.causes.entry(cause).or_insert_with(|| Without {
                outside: self.all.clone(),
                replaced: self.all.clone(),
            });
        }

        for (cause, without) in &mut self.causes {
            without.add(*cause, &major, samples);
        }
        samples.iter().for_each(|sample| self.all.add(length(&sample.period)));
    }

    /// Returns the latencies without a cause, if there are enough requests.
    pub(crate) fn without(&self, cause: Cause) -> Option<&Sketch> {
        let Without { outside, replaced } = self.causes.get(&cause)?;
        [outside, replaced].into_iter().find(|latencies| latencies.count() >= MIN_REQUESTS)
    }
}

impl Without {
    /// Adds a block of requests. `major` are its distinct faults, the largest first.
    fn add(&mut self, cause: Cause, major: &[Cause], samples: &[Sample]) {
        // With sampled spans, only some requests of the main fault get more than a guess.
        let is_main = major.first() == Some(&cause);
        let is_affected = |sample: &Sample| {
            sample.cause.is_some_and(|found| found == cause || is_main && found.is_coarse())
        };

        let affected =
            || samples.iter().filter(|sample| is_affected(sample)).map(|sample| &sample.period);
        let margin_ns = median(affected().map(length).collect()).unwrap_or(0).max(MARGIN_NS);
        let mut episodes: Vec<Period> =
            affected().map(|period| periods::widened(period, margin_ns)).collect();
        periods::merge(&mut episodes);

        for sample in samples {
            // A second fault at the same time would remain. Beside a mere guess, it is the same fault.
            let latency_ns = length(&sample.period);
            let has_other_fault = !cause.is_coarse()
                && sample.cause.is_some_and(|found| found != cause && major.contains(&found));
            if has_other_fault || periods::touching(&episodes, &sample.period).is_empty() {
                self.outside.add(latency_ns);
            }
            self.replaced.add(if is_affected(sample) {
                sample.typical_ns.min(latency_ns)
            } else {
                latency_ns
            });
        }
    }
}

//! The rate at which traced reads and writes arrive at all stores.

use std::collections::BTreeMap;

use crate::results::finding::RequestRate;
use crate::stats::lower_median;
use crate::stats::periods::{Period, hull, touching};

/// The width of a time bucket, in nanoseconds: short enough to find the second of a burst.
const BUCKET_NS: u64 = 250_000_000;
const BUCKETS_PER_SECOND: u64 = 1_000_000_000 / BUCKET_NS;
/// Maximum number of buckets: an hour.
const MAX_BUCKETS: u64 = 14_400;
/// The multiple of the usual rate from which a finding states it: that of the median from which a request is slow.
const MIN_RATIO: u64 = 3;
/// Poisson arrivals exceed their mean by this many standard deviations in under one second of 10,000.
const MIN_DEVIATIONS: u64 = 5;

/// The number of requests per time bucket.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Load {
    counts: BTreeMap<u64, u64>,
    /// The number of all requests.
    pub(crate) total: u64,
    /// From the start of the first to the end of the last.
    pub(super) period: Option<Period>,
}

impl Load {
    pub(super) fn add(&mut self, request: Period) {
        self.total += 1;
        *self.counts.entry(request.start / BUCKET_NS).or_default() += 1;
        if self.counts.len() as u64 > MAX_BUCKETS {
            self.counts.pop_first();
        }
        self.period = self.period.take().into_iter().chain([request]).reduce(hull);
    }

    /// Returns the rate of the busiest second that touches the sorted `windows`, if that is far above the median
    /// of the other seconds.
    pub(crate) fn surge(&self, windows: &[Period]) -> Option<RequestRate> {
        let (first, last) = (*self.counts.first_key_value()?.0, *self.counts.last_key_value()?.0);

        // The first and the last bucket are only partly in the input.
        let first = first.max(last.saturating_sub(MAX_BUCKETS)) + 1;
        let (mut peak, mut others) = (0, Vec::new());
        for bucket in first..=last.saturating_sub(BUCKETS_PER_SECOND) {
            let buckets = bucket..bucket + BUCKETS_PER_SECOND;
            let second = buckets.start * BUCKET_NS..buckets.end * BUCKET_NS;
            let requests: u64 = self.counts.range(buckets).map(|(_, count)| count).sum();

            if touching(windows, &second).is_empty() {
                others.push(requests);
            } else {
                peak = peak.max(requests);
            }
        }

        // A store that is idle for most seconds has no usual rate.
        let usual = lower_median(others).filter(|usual| *usual > 0)?;
        let least = (usual * MIN_RATIO).max(usual + MIN_DEVIATIONS * (usual.isqrt() + 1));
        (peak >= least).then_some(RequestRate { peak_per_second: peak, usual_per_second: usual })
    }
}

//! Finds the normal latency of each store's requests, where the median of their kind misleads.
//!
//! Three times the median is a good threshold for nearby stores and faults that come and go. Two
//! steady costs break it. An unrecorded fault that slows most requests raises the median, and so hides itself.
//! Distance makes the requests of a far store slow without any fault, and buries a real one in a
//! large median. Both are therefore taken out of the latency first: what the timelines measure as
//! avoidable is not normal, and the normal round trips are.

use std::collections::BTreeMap;

use super::judge::automatic_threshold_ns;
use crate::attribution::raft::attribution::Attribution;
use crate::attribution::raft::facts::ReadKind;
use crate::attribution::timeline::store::LONG_NS;
use crate::detect::raft::verdict::ReadBaseline;
use crate::detect::raft::waits::SteadyCost;
use crate::stats::median;
use crate::tuning::TUNING;

/// Maximum number of requests per series whose waits are followed; enough for a median.
const MAX_SAMPLES: usize = 101;
/// Round trips of this many nanoseconds leave the data center.
const FAR_NS: u64 = 5_000_000;
/// The distance is at most the latency of this percentile: nearly every request pays a steady cost.
const DISTANCE_PERCENTILE: usize = 1;
/// A fault hides in a median if the threshold with it is over this many times that without it. This is
/// the factor of the rule for slow requests.
const HIDDEN_FACTOR: u64 = 3;
/// Minimum share of baseline samples among the requests of an unbiased series, in percent.
const MIN_BASELINE_PERCENT: usize = 90;

/// Requests that take the same way: their kind, their store and its leader.
pub(crate) type Series = (ReadKind, Option<i64>, Option<i64>);

/// The normal latency of a series of requests, in nanoseconds.
#[derive(Clone, Copy, Debug)]
pub(super) struct Norm {
    /// Their median latency without faults.
    pub(super) typical_ns: u64,
    /// The part of that which is normal round trips.
    pub(super) distance_ns: u64,
    pub(super) threshold_ns: u64,
}

/// The series that have their own norm.
#[derive(Clone, Debug, Default)]
pub(super) struct Norms(BTreeMap<Series, Norm>);

impl Norms {
    /// Updates the norms from the requests of a block that met no recorded fault, given
    /// the threshold of each one's kind.
    pub(super) fn update<'a>(
        &mut self,
        requests: impl Iterator<Item = &'a Attribution>,
        context: &ReadBaseline,
        threshold_ns: impl Fn(ReadKind) -> u64,
    ) {
        let mut by_series: BTreeMap<Series, Vec<&Attribution>> = BTreeMap::new();
        for request in requests {
            if request.facts.error.is_some() || request.facts.logged.is_some() {
                continue;
            }
            by_series.entry(series(request, context)).or_default().push(request);
        }

        for (series, requests) in by_series {
            if requests.len() < TUNING.min_median_requests {
                continue;
            }
            match norm(requests, context, threshold_ns(series.0)) {
                Some(norm) => self.0.insert(series, norm),
                None => self.0.remove(&series),
            };
        }
    }

    /// Iterates over the series, each with its limit in nanoseconds.
    pub(super) fn limits_ns(&self) -> impl Iterator<Item = (Series, u64)> {
        self.0.iter().map(|(series, norm)| (*series, norm.threshold_ns))
    }

    pub(super) fn of(&self, request: &Attribution, context: &ReadBaseline) -> Option<Norm> {
        if self.0.is_empty() || request.facts.logged.is_some() {
            return None;
        }
        self.0.get(&series(request, context)).copied()
    }
}

fn series(request: &Attribution, context: &ReadBaseline) -> Series {
    (request.facts.asked, request.facts.store, context.around.spans.timelines.leader_of(request))
}

/// Returns the norm of a series, unless the threshold of its kind fits.
fn norm(
    mut requests: Vec<&Attribution>,
    context: &ReadBaseline,
    kind_threshold_ns: u64,
) -> Option<Norm> {
    if is_fast(&mut requests, kind_threshold_ns) {
        return None;
    }
    requests.sort_unstable_by_key(|request| (request.duration_ns, request.start_ns));

    // Only its baseline samples show that the links of a dump were slow all the time.
    let spans = &context.around.spans;
    let is_dump = spans.selection(requests[0]).is_some();
    if is_dump && !spans.timelines.has_baseline_samples {
        return None;
    }

    let latency = NormalLatency::measure(&requests, context)?;
    let NormalLatency { typical_ns, distance_ns } = latency;
    if distance_ns >= FAR_NS {
        return Some(Norm { typical_ns, distance_ns, threshold_ns: latency.far_threshold_ns() });
    }

    // A recorder that finds its own threshold takes a lasting fault for normal, and keeps only its baseline.
    if is_tail_sample(&requests, context) {
        return None;
    }

    let threshold_ns = automatic_threshold_ns(typical_ns);
    let hides_fault =
        kind_threshold_ns >= LONG_NS && threshold_ns < kind_threshold_ns / HIDDEN_FACTOR;
    let is_farther = latency.is_mostly_distance() && threshold_ns > kind_threshold_ns;

    let needs_own_limit = hides_fault || (is_farther && !is_dump);
    needs_own_limit.then_some(Norm { typical_ns, distance_ns: 0, threshold_ns })
}

/// Whether a series is so fast that neither distance nor a hidden fault can change its threshold.
fn is_fast(requests: &mut [&Attribution], kind_threshold_ns: u64) -> bool {
    let middle = requests.len() / 2;
    let (_, median, _) = requests.select_nth_unstable_by_key(middle, |request| request.duration_ns);

    let may_be_far = median.duration_ns >= FAR_NS;
    let is_near_threshold = median.duration_ns >= kind_threshold_ns / 2;
    let may_hide_fault = kind_threshold_ns >= LONG_NS;
    !(may_be_far || is_near_threshold || may_hide_fault)
}

/// Whether too many requests were kept for being slow to show what is normal.
fn is_tail_sample(requests: &[&Attribution], context: &ReadBaseline) -> bool {
    let mut baseline_samples = 0;
    for request in requests {
        match context.around.spans.selection(request) {
            Some(selection) if !selection.is_baseline => {}
            _ => baseline_samples += 1,
        }
    }
    baseline_samples * 100 < requests.len() * MIN_BASELINE_PERCENT
}

/// The median latency of a series without its avoidable waits, in nanoseconds.
#[derive(Clone, Copy)]
struct NormalLatency {
    typical_ns: u64,
    /// The part of `typical_ns` that is normal round trips.
    distance_ns: u64,
}

impl NormalLatency {
    /// Follows the waits of an even sample of `requests`, which are sorted by latency.
    fn measure(requests: &[&Attribution], context: &ReadBaseline) -> Option<NormalLatency> {
        let (mut distances_ns, mut remainders_ns) = (Vec::new(), Vec::new());
        for request in requests.iter().step_by(requests.len().div_ceil(MAX_SAMPLES)) {
            let cost = SteadyCost::new(request, context);
            let remainder_ns = request.duration_ns.saturating_sub(cost.avoidable_ns);
            distances_ns.push(cost.distance_ns);
            remainders_ns.push(remainder_ns.max(cost.distance_ns));
        }

        let typical_ns = median(remainders_ns)?;
        let fastest_ns = requests[requests.len() * DISTANCE_PERCENTILE / 100].duration_ns;
        let distance_ns = median(distances_ns)?.min(fastest_ns).min(typical_ns);
        Some(NormalLatency { typical_ns, distance_ns })
    }

    fn is_mostly_distance(self) -> bool {
        self.distance_ns >= self.typical_ns / 2
    }

    /// Returns the threshold of a far store, in nanoseconds. The local work may triple as on any store,
    /// or else the round trips may take half as long again.
    fn far_threshold_ns(self) -> u64 {
        let local_margin_ns = (self.typical_ns - self.distance_ns).saturating_mul(2);
        let network_margin_ns = self.distance_ns / 2;
        self.typical_ns.saturating_add(local_margin_ns.max(network_margin_ns))
    }
}

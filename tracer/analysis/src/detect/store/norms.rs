//! Finds the normal latency of each store's requests, where the median of their kind misleads.
//!
//! Three times the median is a good threshold for nearby stores and faults that come and go. Two
//! steady costs break it. An unrecorded fault that slows most requests raises the median, and so hides itself.
//! Distance makes the requests of a far store slow without any fault, and buries a real one in a
//! large median. Both are therefore taken out of the latency first: what the timelines measure as
//! avoidable is not normal, and the normal round trips are.

use std::collections::BTreeMap;

use super::judge::automatic_threshold_ns;
use crate::account::raft::attribution::Attribution;
use crate::account::raft::facts::ReadKind;
use crate::account::timeline::store::LONG_NS;
use crate::detect::raft::verdict::ReadBaseline;
use crate::detect::raft::waits::SteadyCost;
use crate::stats::median;
use crate::tuning::TUNING;

/// Maximum number of requests per series whose waits are followed; enough for a median.
const MAX_SAMPLES: usize = 101;
/// Round trips of this many nanoseconds leave the data center.
const FAR_NS: u64 = 5_000_000;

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
        for request in requests
            .filter(|request| request.facts.error.is_none() && request.facts.logged.is_none())
        {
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
    let middle = requests.len() / 2;
    let median_ns =
        requests.select_nth_unstable_by_key(middle, |request| request.duration_ns).1.duration_ns;
    if median_ns < FAR_NS.min(kind_threshold_ns / 2) && kind_threshold_ns < LONG_NS {
        return None;
    }

    requests.sort_unstable_by_key(|request| (request.duration_ns, request.start_ns));
    let (mut distances_ns, mut remainders_ns) = (Vec::new(), Vec::new());
    for request in requests.iter().step_by(requests.len().div_ceil(MAX_SAMPLES)) {
        let cost = SteadyCost::new(request, context);
        distances_ns.push(cost.distance_ns);
        remainders_ns
            .push(request.duration_ns.saturating_sub(cost.avoidable_ns).max(cost.distance_ns));
    }
    let typical_ns = median(remainders_ns)?;
    let distance_ns =
        median(distances_ns)?.min(requests[requests.len() / 100].duration_ns).min(typical_ns);

    // Only its baseline samples show that the links of a dump were slow all the time.
    let spans = &context.around.spans;
    let is_dump = spans.selection(requests[0]).is_some();
    if is_dump && !spans.timelines.has_baseline_samples {
        return None;
    }

    if distance_ns >= FAR_NS {
        let margin_ns = (distance_ns / 2).max((typical_ns - distance_ns).saturating_mul(2));
        return Some(Norm {
            typical_ns,
            distance_ns,
            threshold_ns: typical_ns.saturating_add(margin_ns),
        });
    }

    let threshold_ns = automatic_threshold_ns(typical_ns);
    let is_hidden = kind_threshold_ns >= LONG_NS && threshold_ns < kind_threshold_ns / 3;
    let is_farther = distance_ns >= typical_ns / 2 && threshold_ns > kind_threshold_ns;

    // A recorder that finds its own threshold takes a lasting fault for normal, and keeps only its baseline.
    let is_baseline = |request: &&&Attribution| {
        spans.selection(request).is_none_or(|selection| selection.is_baseline)
    };
    let is_unbiased = requests.iter().filter(is_baseline).count() * 10 >= requests.len() * 9;
    (is_unbiased && (is_hidden || is_farther && !is_dump)).then_some(Norm {
        typical_ns,
        distance_ns: 0,
        threshold_ns,
    })
}

//! Follows the offset between two clocks that drift apart, or of which one is stepped.
//!
//! Messages in one direction bound the offset from above, and those in the other from below. The
//! drift is the slope of the line that keeps the widest corridor between the two (Duda et al.,
//! "Estimating global time in distributed systems", 1987). That width is concave in the slope, so a
//! ternary search finds it. If no line fits, the time is cut into the longest periods that have a
//! constant offset. Half the width of the corridor is the error bound.

use super::bounds::{Interval, RESOLUTION_NS};

/// Maximum drift, as a fraction: twice the rate at which ntpd slews a clock, for two clocks.
const MAX_DRIFT: f64 = 2e-3;
/// Each step of the search keeps two thirds of the range, so this many leave under 0.001 ppm.
const SEARCH_STEPS: usize = 40;
/// Minimum number of messages per period of constant offset. Fewer suggest several hosts that share a
/// name, not one clock.
const MIN_MESSAGES: usize = 32;

/// A drift that adds up to less than this many nanoseconds makes no read slow.
const MIN_GAIN_NS: i64 = 1_000_000;

/// What one message says about the offset of a clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct DriftSample {
    /// When the message left or arrived, on that clock.
    pub(super) at_ns: u64,
    /// The bound on how far it is ahead of the other clock, in nanoseconds.
    pub(super) bound_ns: i64,
    pub(super) is_upper: bool,
}

/// A period with one offset, apart from the drift.
#[derive(Clone, Copy, Debug)]
struct DriftSegment {
    from_ns: u64,
    interval: Interval,
}

/// The offset of one clock from another over time.
#[derive(Clone, Debug)]
pub(super) struct DriftTrack {
    origin_ns: u64,
    /// Nanoseconds per nanosecond.
    pub(super) drift: f64,
    segments: Vec<DriftSegment>,
}

impl DriftTrack {
    /// Returns the simplest track that fits the samples, if they support one.
    pub(super) fn fit(mut samples: Vec<DriftSample>) -> Option<DriftTrack> {
        samples.sort_unstable();
        let stepped = DriftTrack::with_drift(&samples, 0.0)?;
        if samples.len() < MIN_MESSAGES {
            return (stepped.segments.len() == 1).then_some(stepped);
        }

        // On a long link, a constant offset fits a drifting clock too, in a narrower corridor.
        let drifting = DriftTrack::with_drift(&samples, best_drift(&samples, stepped.origin_ns))?;
        let is_better = drifting.width_ns() > stepped.width_ns().map(|ns| ns + MIN_GAIN_NS);
        let track = if is_better { drifting } else { stepped };
        (track.segments.len() * MIN_MESSAGES <= samples.len()).then_some(track)
    }

    /// Returns the width of its corridor in nanoseconds, if it has a single one.
    fn width_ns(&self) -> Option<i64> {
        let [only] = &self.segments[..] else { return None };
        Some(only.interval.at_most_ns? - only.interval.at_least_ns?)
    }

    fn with_drift(samples: &[DriftSample], drift: f64) -> Option<DriftTrack> {
        let mut track =
            DriftTrack { origin_ns: samples.first()?.at_ns, drift, segments: Vec::new() };

        for sample in samples {
            let bound_ns = sample.bound_ns - drifted_ns(drift, track.origin_ns, sample.at_ns);
            let narrow = |interval| narrowed(interval, bound_ns, sample.is_upper);
            match track.segments.last_mut() {
                Some(last) if narrow(last.interval).is_possible() => {
                    last.interval = narrow(last.interval)
                }
                _ => track
                    .segments
                    .push(DriftSegment { from_ns: sample.at_ns, interval: narrow(UNBOUNDED) }),
            }
        }
        Some(track)
    }

    pub(super) fn has_moved(&self) -> bool {
        self.drift != 0.0 || self.segments.len() > 1
    }

    /// Returns the offset at a time of its own clock, in nanoseconds.
    pub(super) fn offset_ns(&self, at_ns: u64) -> i64 {
        let segment =
            self.segments.partition_point(|segment| segment.from_ns <= at_ns).saturating_sub(1);
        let interval = self.segments.get(segment).map_or(UNBOUNDED, |segment| segment.interval);
        interval.estimate_ns() + drifted_ns(self.drift, self.origin_ns, at_ns)
    }

    /// Returns the bounds on the first offset.
    pub(super) fn first_interval(&self) -> Interval {
        self.segments.first().map_or(UNBOUNDED, |segment| segment.interval)
    }
}

const UNBOUNDED: Interval = Interval { at_least_ns: None, at_most_ns: None, messages: 0 };

fn narrowed(mut interval: Interval, bound_ns: i64, is_upper: bool) -> Interval {
    if is_upper {
        interval.at_most_ns =
            Some((bound_ns + RESOLUTION_NS).min(interval.at_most_ns.unwrap_or(i64::MAX)));
    } else {
        interval.at_least_ns = interval.at_least_ns.max(Some(bound_ns - RESOLUTION_NS));
    }
    interval.messages += 1;
    interval
}

fn drifted_ns(drift: f64, origin_ns: u64, at_ns: u64) -> i64 {
    (drift * super::difference(at_ns, origin_ns) as f64) as i64
}

/// Returns the drift with the widest corridor.
fn best_drift(samples: &[DriftSample], origin_ns: u64) -> f64 {
    let width_ns = |drift| {
        let corridor = samples.iter().fold(UNBOUNDED, |interval, sample| {
            narrowed(
                interval,
                sample.bound_ns - drifted_ns(drift, origin_ns, sample.at_ns),
                sample.is_upper,
            )
        });
        Some(corridor.at_most_ns? - corridor.at_least_ns?)
    };

    let (mut low, mut high) = (-MAX_DRIFT, MAX_DRIFT);
    for _ in 0..SEARCH_STEPS {
        let third = (high - low) / 3.0;
        if width_ns(low + third) < width_ns(high - third) {
            low += third;
        } else {
            high -= third;
        }
    }
    low.midpoint(high)
}

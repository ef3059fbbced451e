//! Describes many recorded times by a few lines of a script: regular loads, and levels of a delay.
//!
//! Both are greedy piecewise fits with a bounded error. A load grows while some interval still passes near all of its
//! requests, as in the swing filter (Elmeleegy and others, 2009). A level grows while its samples stay near its mean.

use std::ops::Range;

/// A request may move by this many nanoseconds: the resolution of the timer that paces a load in tokio.
const MAX_SHIFT_NS: f64 = 1e6;
/// A sample may differ from its level by this share, or by this many nanoseconds. Both are choices, below the
/// tolerance of a faithful replay.
const LEVEL_TOLERANCE: f64 = 0.1;
pub(super) const LEVEL_TOLERANCE_NS: u64 = 400_000;

/// Requests at a regular interval.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Series {
    pub(super) start_ns: u64,
    pub(super) interval_ns: u64,
    pub(super) count: u64,
}

/// One measurement of a delay.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Sample {
    pub(super) start_ns: u64,
    pub(super) duration_ns: u64,
}

impl Sample {
    pub(super) fn period_ns(self) -> Range<u64> {
        self.start_ns..self.start_ns.saturating_add(self.duration_ns)
    }
}

/// The duration of a delay from some time on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Level {
    pub(super) from_ns: u64,
    pub(super) duration_ns: u64,
}

/// Divides sorted times into series.
pub(super) fn series(mut times_ns: &[u64]) -> Vec<Series> {
    let mut all = Vec::new();
    while let Some(&start_ns) = times_ns.first() {
        let (mut least, mut most) = (1.0_f64, f64::MAX);
        let mut fitted = Series { start_ns, interval_ns: 1, count: 1 };

        for time_ns in &times_ns[1..] {
            let (offset_ns, index) = ((time_ns - start_ns) as f64, fitted.count as f64);
            least = least.max((offset_ns - MAX_SHIFT_NS) / index);
            most = most.min((offset_ns + MAX_SHIFT_NS) / index);
            if least.ceil() > most.floor() {
                break;
            }
            fitted.interval_ns =
                (offset_ns / index).round().clamp(least.ceil(), most.floor()) as u64;
            fitted.count += 1;
        }

        times_ns = &times_ns[fitted.count as usize..];
        all.push(fitted);
    }
    all
}

/// Divides sorted samples into levels. The first holds from the beginning, and each other from halfway between its
/// first sample and the one before, since the change was not observed.
pub(super) fn levels(samples: &[Sample]) -> Vec<Level> {
    let mut all: Vec<Level> = Vec::new();
    let (mut sum_ns, mut count, mut last_ns) = (0_u128, 0, 0);

    for sample in samples {
        let is_near = |level: &Level| {
            let tolerance_ns = (level.duration_ns as f64 * LEVEL_TOLERANCE) as u64;
            level.duration_ns.abs_diff(sample.duration_ns) <= tolerance_ns.max(LEVEL_TOLERANCE_NS)
        };
        if !all.last().is_some_and(is_near) {
            let from_ns = if all.is_empty() { 0 } else { sample.start_ns.midpoint(last_ns) };
            all.push(Level { from_ns, duration_ns: 0 });
            (sum_ns, count) = (0, 0);
        }

        (sum_ns, count, last_ns) =
            (sum_ns + u128::from(sample.duration_ns), count + 1, sample.start_ns);
        if let Some(level) = all.last_mut() {
            level.duration_ns = (sum_ns / count) as u64;
        }
    }
    all
}

/// Sorts periods, and joins those that share more than `overlap_ns`.
pub(super) fn joined(mut periods: Vec<Range<u64>>, overlap_ns: u64) -> Vec<Range<u64>> {
    periods.sort_by_key(|period| period.start);
    periods.dedup_by(|next, last| {
        let overlaps = next.start.saturating_add(overlap_ns) <= last.end;
        if overlaps {
            last.end = last.end.max(next.end);
        }
        overlaps
    });
    periods
}

#[cfg(test)]
mod tests {
    use rand::rngs::SmallRng;
    use rand::{RngExt as _, SeedableRng as _};

    use super::*;

    const MS: u64 = 1_000_000;

    #[test]
    fn a_regular_load_is_one_series() {
        let times = Vec::from_iter((0..500).map(|at| 3 * MS + at * 7 * MS));
        assert_eq!(series(&times), [Series { start_ns: 3 * MS, interval_ns: 7 * MS, count: 500 }]);
    }

    #[test]
    fn no_request_is_lost_or_moves_by_more_than_a_millisecond() {
        let mut rng = SmallRng::seed_from_u64(1);
        for span_ms in [1, 50, 5_000] {
            let mut times = Vec::from_iter((0..400).map(|_| rng.random_range(0..span_ms * MS)));
            times.sort_unstable();

            let of_series =
                |it: Series| (0..it.count).map(move |at| it.start_ns + at * it.interval_ns);
            let fitted = Vec::from_iter(series(&times).into_iter().flat_map(of_series));
            assert_eq!(fitted.len(), times.len());
            assert!(fitted.iter().zip(&times).all(|(one, other)| one.abs_diff(*other) <= MS));
        }
    }

    #[test]
    fn a_fault_is_a_level_between_two_normal_ones() {
        let sample = |at: u64| Sample {
            start_ns: at * 10 * MS,
            duration_ns: if (5..8).contains(&at) { 40 * MS } else { MS / 10 },
        };
        let found = levels(&Vec::from_iter((0..20).map(sample)));
        let in_ms = Vec::from_iter(found.iter().map(|it| (it.from_ns / MS, it.duration_ns / MS)));
        assert_eq!(in_ms, [(0, 0), (45, 40), (75, 0)]);
    }
}

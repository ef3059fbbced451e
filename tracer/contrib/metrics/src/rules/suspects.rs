//! Finds the steps of a coarse search that may hide an incident, so that they can be read finely.

use std::ops::Range;

use raftlens_analysis::internal::stats::periods::{Period, length, overlap};

use super::curve::{Curve, Interval};
use super::join::{self, Scraped};
use super::{episodes, measure};
use crate::readers::TargetSeries;

/// The shortest incident that the search is meant to find, in nanoseconds. A longer step dilutes it.
const SHORTEST_NS: u64 = 60_000_000_000;
/// A diluted rise must still be this factor, because the load of a healthy cluster varies as much.
const RATIO_MIN: f64 = 1.5;
/// Maximum number of steps that are returned.
const SUSPECTS_MAX: usize = 2_000;

/// Returns the periods in which a store may have had an incident, the most suspect first, in
/// nanoseconds since the Unix epoch. They may overlap.
pub(crate) fn suspect_periods(targets: impl Iterator<Item = TargetSeries>) -> Vec<Range<u64>> {
    let scraped: Vec<Scraped> = targets.map(|series| Scraped { file: "".into(), series }).collect();

    let mut suspects: Vec<(f64, Period)> = Vec::new();
    for cluster in join::clusters(&scraped, &(0..u64::MAX), &|_| None) {
        let curves = measure::curves(&cluster);
        for curve in episodes::triggers(&curves) {
            let Some(normal) = episodes::baseline(curve) else { continue };
            let intervals = curve.intervals.iter();
            for interval in intervals.filter(|own| overlap(&own.period_ns, &cluster.range_ns) > 0) {
                let score = score(curve, interval, normal);
                suspects.extend(score.map(|score| (score, interval.period_ns.clone())));
            }
        }
    }

    suspects.sort_by(|(one, _), (other, _)| other.total_cmp(one));
    suspects.into_iter().take(SUSPECTS_MAX).map(|(_, period_ns)| period_ns).collect()
}

/// Returns the rise of an interval as a multiple of the least that could hide an incident.
fn score(curve: &Curve<'_>, interval: &Interval, normal: f64) -> Option<f64> {
    let signal = curve.signal;
    let value = episodes::value(curve, interval).filter(|value| *value > normal * RATIO_MIN)?;

    // An election or a restart is not diluted, and always matters.
    if signal.measure.counts_events() {
        return Some(f64::INFINITY);
    }

    let dilution = (SHORTEST_NS as f64 / length(&interval.period_ns) as f64).min(1.0);
    let least = (signal.floor * dilution).max(normal * (RATIO_MIN - 1.0));
    Some((value - normal) / least).filter(|score| *score >= 1.0)
}

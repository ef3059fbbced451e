//! The series of one target on a common timeline, as the attribute `log.series` stores them.

use std::collections::BTreeMap;
use std::ops::Range;

use serde::{Deserialize, Serialize};

use super::labels::Target;
use super::samples::RawSeries;
use super::table::{Metric, Worst};

/// The span attribute that has a [`TargetSeries`] as JSON.
pub const SERIES: &str = "log.series";

/// Maximum number of times per target, beyond which samples are merged: a day of scrapes every 15 s.
const TIMES_MAX: usize = 6_000;

/// The series of one store in one process, or of one container or host.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct TargetSeries {
    /// The store, or else the kind of target, such as [`HOST`](super::HOST).
    pub kind: String,
    /// The labels that identify it.
    pub target: Target,
    /// The id of the member; empty if it exports none.
    pub member_id: String,
    /// The period that was asked for, in nanoseconds since the Unix epoch.
    pub range_ns: Option<Range<u64>>,
    /// The reasons for which the series are incomplete.
    pub warnings: Vec<String>,
    /// The times of the samples, in milliseconds since the Unix epoch.
    pub times_ms: Vec<u64>,
    /// The series, each with one value per time.
    pub series: Vec<Series>,
}

/// A counter, a gauge or one bucket of a histogram, summed over the labels that are not kept.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Series {
    /// The [key](Metric::key) of its metric.
    pub key: String,
    /// The value of the label that the metric is kept apart by.
    pub label: String,
    /// The upper bound of a bucket.
    pub bound: Option<String>,
    /// Whether it is a gauge.
    pub is_gauge: bool,
    /// The value of a gauge, or the increase of a counter since its previous sample. The first value
    /// of a counter is its total since the process started.
    pub values: Vec<Option<u64>>,
}

impl TargetSeries {
    /// Parses the attribute [`SERIES`].
    pub fn parse(text: &str) -> Option<TargetSeries> {
        serde_json::from_str(text).ok()
    }

    pub(super) fn new(kind: &str, target: &Target, raw: &[&RawSeries]) -> TargetSeries {
        let mut times_ms: Vec<u64> =
            raw.iter().flat_map(|series| &series.points).map(|(ms, _)| *ms).collect();
        times_ms.sort_unstable();
        times_ms.dedup();

        // The first time stays, because it has the totals since the start.
        let (every, last) = (times_ms.len().div_ceil(TIMES_MAX).max(1), times_ms.last().copied());
        times_ms = times_ms.into_iter().step_by(every).chain(last).collect();
        times_ms.dedup();

        let mut sums: BTreeMap<(&str, &str, Option<u64>), Series> = BTreeMap::new();
        for RawSeries { metric, label, bound, points, .. } in raw {
            let number = bound.as_ref().and_then(|bound| bound.parse().ok()).map(f64::to_bits);
            let sum = sums.entry((&metric.key, label, number)).or_insert_with(|| Series {
                key: metric.key.clone(),
                label: label.clone(),
                bound: bound.clone(),
                is_gauge: metric.is_gauge,
                values: vec![None; times_ms.len()],
            });

            for (total, value) in sum.values.iter_mut().zip(resample(metric, points, &times_ms)) {
                *total = total.iter().copied().chain(value).reduce(u64::saturating_add);
            }
        }

        let (kind, target, series) =
            (kind.to_owned(), target.clone(), sums.into_values().collect());
        TargetSeries { kind, target, times_ms, series, ..TargetSeries::default() }
    }

    /// Returns the period that was asked for or else that of the samples, in nanoseconds.
    pub fn period_ns(&self) -> Range<u64> {
        self.range_ns.clone().unwrap_or_else(|| self.sampled_ns())
    }

    /// Returns the period of the samples, in nanoseconds since the Unix epoch.
    pub fn sampled_ns(&self) -> Range<u64> {
        let ns = |ms: Option<&u64>| ms.map_or(0, |ms| ms.saturating_mul(1_000_000));
        ns(self.times_ms.first())..ns(self.times_ms.last())
    }
}

/// Returns the value or the increase of one series at each of the times.
fn resample(metric: &Metric, points: &[(u64, f64)], times_ms: &[u64]) -> Vec<Option<u64>> {
    let mut values: Vec<Option<u64>> = vec![None; times_ms.len()];
    let mut previous = 0;

    for (time_ms, value) in points {
        let Some(slot) = values.get_mut(times_ms.partition_point(|ms| ms < time_ms)) else { break };
        let value = metric.scaled(*value);

        *slot = Some(match (metric.is_gauge, metric.worst, *slot) {
            (true, Some(Worst::Min), Some(other)) => value.min(other),
            (true, Some(Worst::Max), Some(other)) => value.max(other),
            (true, ..) => value,
            (false, _, sum) => sum.unwrap_or(0).saturating_add(increase(previous, value)),
        });
        previous = value;
    }

    // A counter that appears while its target is scraped was zero until then.
    if !metric.is_gauge {
        values.iter_mut().take_while(|value| value.is_none()).for_each(|value| *value = Some(0));
    }
    values
}

/// Returns the increase of a counter. It falls to about zero when its process restarts, and by a little
/// when it is a sum of which one series has expired.
fn increase(previous: u64, value: u64) -> u64 {
    if value < previous / 2 { value } else { value.saturating_sub(previous) }
}

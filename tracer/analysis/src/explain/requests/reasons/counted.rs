//! What counts as slow among requests that somebody else has counted, by the rules for those that come here.

use super::{Look, STEP_LIMITS, first_beyond_the_usual};
use crate::explain::requests::attributes::AttributeIds;
use crate::explain::requests::totals::{OfRoot, RequestTotals, STEPS, from_step};

/// Of more requests than this, one stands for several: sums have to fit.
const COUNTED_MAX: f64 = 1e9;
/// Fewer of them are exceptions, and not what anybody means by slow.
const PART_MIN: f64 = 1e-4;

/// Requests that begin with one operation.
#[derive(Clone, Debug)]
#[doc(hidden)]
pub struct CountedOperation {
    #[doc(hidden)]
    pub median_ns: u64,
    /// A standard deviation below the median.
    #[doc(hidden)]
    pub low_ns: u64,
    /// How many take so many times the median, from each of the [`STEP_LIMITS`] on, the first of which is zero.
    #[doc(hidden)]
    pub requests_from: [f64; STEPS],
}

/// From which duration on requests are slow, for each operation; none where none can be.
#[doc(hidden)]
pub fn limits_of_counted(operations: &[CountedOperation]) -> Vec<Option<u64>> {
    let all: f64 = operations.iter().map(|it| it.requests_from[0]).sum();
    let scale = (COUNTED_MAX / all.max(1.0)).min(1.0);
    let mut totals = RequestTotals::default();
    for (id, operation) in (0..).zip(operations) {
        let mut requests = [0; STEPS];
        for (step, count) in requests.iter_mut().enumerate() {
            let next = operation.requests_from.get(step + 1).copied().unwrap_or(0.0);
            *count = ((operation.requests_from[step] - next).max(0.0) * scale).round() as u32;
            totals.all[step] += *count;
        }
        let median_ns = operation.median_ns.max(1);
        let deviation = (median_ns as f64 / operation.low_ns.max(1) as f64).ln();
        totals.roots.insert(id, OfRoot { median_ns, deviation, requests, ..OfRoot::default() });
    }
    let attributes = AttributeIds::default();
    let look = Look::new(&totals, &attributes, &|_| String::new());
    let is_much = |first: &usize| {
        from_step(&totals.all, *first) as f64 >= from_step(&totals.all, 0) as f64 * PART_MIN
    };
    let unusual = look.first_unusual_step().filter(is_much);
    let limit_ns = |of_root: &OfRoot| {
        let first = unusual.unwrap_or_else(|| first_beyond_the_usual(of_root));
        let times = STEP_LIMITS.get(first.checked_sub(1)?)?;
        (first < STEPS).then_some((of_root.median_ns as f64 * times) as u64)
    };
    totals.roots.values().map(limit_ns).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::explain::requests::chance::above;

    fn operation(slow: f64, times: f64) -> CountedOperation {
        // A usual spread, and some that take so many times as long.
        let limits = [0.0].into_iter().chain(STEP_LIMITS);
        let from = limits.map(|limit: f64| {
            let usual = if limit > 0.0 { above(limit.ln() / 0.25) } else { 1.0 };
            1e7 * (usual * (1.0 - slow) + if times >= limit { slow } else { 0.0 })
        });
        let from: Vec<f64> = from.collect();
        CountedOperation {
            median_ns: 20_000_000,
            low_ns: 15_600_000,
            requests_from: from.try_into().unwrap(),
        }
    }

    #[test]
    fn few_slow_requests_of_many_are_told_apart() {
        let found = limits_of_counted(&[operation(0.004, 6.0), operation(0.0, 1.0)]);
        let limit_ns = found[0].unwrap();
        assert!((40_000_000..=120_000_000).contains(&limit_ns), "{limit_ns}");
        assert_eq!(found[0], found[1], "the same times of the same median");
    }

    #[test]
    fn the_usual_spread_makes_none_but_several_times_the_median_slow() {
        assert_eq!(limits_of_counted(&[operation(0.0, 1.0)]), [Some(60_000_000)]);
    }
}

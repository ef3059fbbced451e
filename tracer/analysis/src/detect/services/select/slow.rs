//! Decides which requests count as slow.
//!
//! Without a given threshold, a request is slow from three times the median of its root operation's
//! unaffected requests; of the baseline's, or of the flight recorder's random sample, if there is one.
//! If the first finding slows requests by less, the threshold is halfway between the affected and
//! the unaffected ones. A request that the flight recorder kept for its latency is slow in any case.
//!
//! An operation with too few requests for a median is compared with its own fastest success, and never
//! with another operation. That request may be faster than is normal, so the factor applies twice.

use std::cmp::{Ordering, Reverse};
use std::collections::{BTreeMap, HashMap};

use foldhash::fast::RandomState;
use raftlens_model::sorting::Order as _;

use crate::detect::services::extract::census::Durations;
use crate::detect::services::extract::dataset::Dataset;
use crate::detect::services::extract::row::Row;
use crate::results::tables::{LimitRule, RequestLimit};
use crate::stats::significance::Distribution;
use crate::tuning::TUNING;

/// The least ratio of an automatic threshold to the normal duration.
pub(super) const LEAST_RATIO: f64 = 1.25;

/// Thresholds that were given, in nanoseconds.
#[derive(Clone, Debug, Default)]
pub(crate) struct Thresholds {
    /// The user's threshold for all requests.
    pub(crate) all_ns: Option<u64>,
    /// Those that a backend computed, by service and span name. An empty name stands for the other
    /// operations of the service.
    pub(crate) counted_ns: HashMap<[String; 2], u64, RandomState>,
}

impl Thresholds {
    fn get(&self, data: &Dataset, root: u32) -> Option<u64> {
        let get = |name: &str| self.counted_ns.get(&[data.service(root), name].map(str::to_owned));
        get(data.name(root)).or_else(|| get("")).copied().or(self.all_ns)
    }
}

/// The effect of findings on a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Affected {
    No,
    ByFirst,
    ByOther,
}

/// The slow requests of an input.
#[derive(Debug)]
pub(crate) struct Slow {
    /// For each row of the input.
    pub(crate) is_slow: Vec<bool>,
    /// Their number in the whole input.
    pub(crate) count: f64,
    pub(crate) limits: Vec<RequestLimit>,
    /// The thresholds that the user or a backend gave, in nanoseconds, by root operation.
    pub(crate) given_ns: BTreeMap<u32, u64>,
    /// The time of all requests above the normal duration of their operation, in nanoseconds.
    pub(crate) excess_ns: f64,
}

impl Slow {
    pub(crate) fn new(
        data: &Dataset,
        census: &Durations,
        given: &Thresholds,
        affected: &[Affected],
    ) -> Slow {
        let mut strata: BTreeMap<u32, Vec<usize>> = BTreeMap::new();
        for (at, row) in data.rows.iter().enumerate() {
            strata.entry(row.root).or_default().push(at);
        }

        let is_slow = vec![false; data.current().len()];
        let mut slow = Slow {
            is_slow,
            count: 0.0,
            limits: Vec::new(),
            given_ns: BTreeMap::new(),
            excess_ns: 0.0,
        };
        for (root, rows) in strata {
            let durations = |wanted: &dyn Fn(Option<&Affected>, &Row) -> bool| -> Distribution {
                let rows = rows.iter().filter(|at| wanted(affected.get(**at), &data.rows[**at]));
                rows.map(|at| &data.rows[*at])
                    .map(|row| (row.duration_ns as f64, row.weight))
                    .collect()
            };
            let all = durations(&|affected, _| affected.is_some());
            let normal = [
                durations(&|affected, _| affected.is_none()),
                durations(&|affected, row| affected == Some(&Affected::No) && row.is_random_sample),
                // A request that failed may have done little of its work.
                durations(&|affected, row| affected == Some(&Affected::No) && !row.has_failed),
            ];
            // If nearly all requests failed, the few that succeeded still show what is normal.
            let succeeded = durations(&|_, row| !row.has_failed);
            let is_mostly_failed = (1..TUNING.min_requests).contains(&succeeded.len());
            let normal = normal
                .iter()
                .find(|candidate| candidate.len() >= TUNING.min_requests)
                .unwrap_or(if succeeded.len() > 0 { &succeeded } else { &all });
            let first = durations(&|affected, _| affected == Some(&Affected::ByFirst));
            let kept = durations(&|affected, row| affected.is_some() && row.is_kept_as_slow);
            let kept_ns = if kept.len() > 0 { kept.quantile(0.0) as u64 } else { u64::MAX };
            let given_ns = given.get(data, root);
            slow.given_ns.extend(given_ns.map(|ns| (root, ns)));
            let automatic_ns = automatic_ns(&all, normal, &first);
            let has_median = automatic_ns < u64::MAX && !is_mostly_failed;
            let limit_ns = match given_ns {
                Some(given_ns) => given_ns,
                None if has_median => automatic_ns,
                None if kept.len() > 0 => kept_ns,
                None => rare_threshold_ns(&succeeded, rows.len()),
            };
            let mut count = 0.0;
            for at in rows.iter().filter(|at| **at < affected.len()) {
                let row = &data.rows[*at];
                slow.is_slow[*at] =
                    row.duration_ns >= limit_ns || row.is_kept_as_slow && given_ns.is_none();
                count += if slow.is_slow[*at] { row.weight } else { 0.0 };
                slow.excess_ns += row.weight * (row.duration_ns as f64 - normal.median()).max(0.0);
            }

            let identity = data.identity(root);
            if let Some(all_ns) = census.get(&identity).filter(|_| kept.len() == 0) {
                count = all_ns.iter().filter(|ns| **ns >= limit_ns).count() as f64;
            }
            slow.count += count;

            let counts = (count.round() as u64, all.weight().round() as u64);
            // The median of a dump is that of its random sample.
            let sample = durations(&|affected, row| affected.is_some() && row.is_random_sample);
            let median_ns = if sample.len() > 0 { sample.median() } else { all.median() };
            let limit = RequestLimit::new(data.label(root), counts, limit_ns, median_ns as u64);
            let usual_ns = (normal.median() * TUNING.slow_ratio).max(TUNING.min_excess_ns) as u64;
            let rule = match limit_ns.cmp(&usual_ns) {
                _ if given_ns.is_some() || !has_median => LimitRule::Other,
                Ordering::Equal => LimitRule::Ratio,
                Ordering::Less => LimitRule::FirstFinding,
                Ordering::Greater => LimitRule::Other,
            };
            let limit = RequestLimit { identity, rule, ..limit };
            slow.limits.extend((all.len() > 0).then_some(limit));
        }
        slow.limits.order_by_key(|limit| Reverse((limit.slow, limit.requests)));
        slow
    }
}

/// Returns the threshold of an operation of whose `requests` too few succeeded for a median, in nanoseconds.
fn rare_threshold_ns(succeeded: &Distribution, requests: usize) -> u64 {
    if succeeded.len() == 0 || requests < 2 {
        return u64::MAX;
    }
    let fastest_ns = succeeded.quantile(0.0);
    (fastest_ns * TUNING.slow_ratio * TUNING.slow_ratio).max(TUNING.min_excess_ns) as u64
}

fn automatic_ns(all: &Distribution, normal: &Distribution, first: &Distribution) -> u64 {
    if all.len().max(normal.len()) < TUNING.min_median_requests {
        return u64::MAX;
    }
    let normal_ns = normal.median();
    let mut limit_ns = normal_ns * TUNING.slow_ratio;
    if first.len() >= TUNING.min_requests && first.median() >= normal_ns * LEAST_RATIO {
        limit_ns =
            limit_ns.min(f64::midpoint(normal_ns, first.median()).max(normal_ns * LEAST_RATIO));
    }
    limit_ns.max(TUNING.min_excess_ns) as u64
}

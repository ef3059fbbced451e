//! Decides which requests count as slow.
//!
//! There is one rule: a request is slow if it takes over three times the median of the successful requests
//! of its operation, and at least 1 ms. With a baseline, the median is that of the baseline. A given threshold
//! replaces the rule, and so do the marks of a flight recorder.
//!
//! A finding never moves a limit. It may delay requests by less than the rule asks for, or delay so many that
//! they are the median. The table by cause has those too.

use std::cmp::Reverse;
use std::collections::{BTreeMap, HashMap};

use foldhash::fast::RandomState;
use raftlens_analysis::internal::results::figures::RequestLimit;
use raftlens_analysis::internal::stats::Distribution;
use raftlens_analysis::internal::tuning::TUNING;

use crate::extract::census::Durations;
use crate::extract::dataset::Dataset;
use crate::extract::row::Row;

/// The least ratio of a delayed request, or of an automatic threshold of a backend, to the normal duration.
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

/// The slow requests of an input.
#[derive(Debug, Default)]
pub(crate) struct Slow {
    /// For each row of the input: whether it is slow, and whether it is slow or a finding delays it.
    pub(crate) is_slow: Vec<bool>,
    pub(crate) is_delayed: Vec<bool>,
    /// The number of slow requests in the whole input.
    pub(crate) count: f64,
    pub(crate) limits: Vec<RequestLimit>,
    /// The thresholds that the user or a backend gave, in nanoseconds, by root operation.
    pub(crate) given_ns: BTreeMap<u32, u64>,
    /// The time of all requests above the normal duration of their operation, in nanoseconds.
    pub(crate) excess_ns: f64,
}

/// The rows of one root operation, in the input and in its baseline.
struct Operation<'a> {
    data: &'a Dataset,
    root: u32,
    rows: Vec<usize>,
}

impl Operation<'_> {
    fn current(&self) -> impl Iterator<Item = (usize, &Row)> {
        let rows = self.rows.iter().filter(|at| **at < self.data.current().len());
        rows.map(|at| (*at, &self.data.rows[*at]))
    }

    /// Returns the durations of those requests of the input that are wanted.
    fn durations(&self, is_wanted: impl Fn(usize, &Row) -> bool) -> Distribution {
        let rows = self.current().filter(|(at, row)| is_wanted(*at, row));
        rows.map(|(_, row)| (row.duration_ns as f64, row.weight)).collect()
    }

    /// Returns the durations of its successful requests in the baseline.
    fn baseline(&self) -> Distribution {
        let rows = self.rows.iter().filter(|at| self.data.baseline().contains(at));
        let rows = rows.map(|at| &self.data.rows[*at]).filter(|row| !row.has_failed);
        rows.map(|row| (row.duration_ns as f64, row.weight)).collect()
    }

    /// Returns the limit of the rule, in nanoseconds. A request that failed may have done little of its work, so
    /// it has no part in the median.
    fn limit_ns(&self) -> u64 {
        let successes = [self.baseline(), self.durations(|_, row| !row.has_failed)];
        let Some(successes) = successes.iter().find(|it| it.len() > 0) else { return u64::MAX };

        let multiple_ns = (successes.median() * TUNING.slow_ratio) as u64;
        multiple_ns.saturating_add(1).max(TUNING.min_excess_ns as u64)
    }

    /// Returns its median duration without the requests that findings affect, in nanoseconds.
    fn normal_ns(&self, is_affected: &[bool]) -> f64 {
        let candidates = [
            self.baseline(),
            self.durations(|at, row| !is_affected[at] && row.is_random_sample),
            self.durations(|at, row| !is_affected[at] && !row.has_failed),
        ];
        if let Some(normal) = candidates.iter().find(|it| it.len() >= TUNING.min_requests) {
            return normal.median();
        }

        let succeeded = self.durations(|_, row| !row.has_failed);
        if succeeded.len() > 0 { succeeded.median() } else { self.durations(|_, _| true).median() }
    }
}

impl Slow {
    /// `is_affected` marks the rows of the input that a finding slows.
    pub(crate) fn new(
        data: &Dataset,
        census: &Durations,
        given: &Thresholds,
        is_affected: &[bool],
    ) -> Slow {
        let mut operations: BTreeMap<u32, Vec<usize>> = BTreeMap::new();
        for (at, row) in data.rows.iter().enumerate() {
            operations.entry(row.root).or_default().push(at);
        }

        let none = vec![false; data.current().len()];
        let mut slow = Slow { is_slow: none.clone(), is_delayed: none, ..Slow::default() };
        let is_dump = data.is_tail_sampled();
        for (root, rows) in operations {
            let operation = Operation { data, root, rows };
            if operation.current().next().is_none() {
                continue;
            }

            slow.given_ns.extend(given.get(data, root).map(|ns| (root, ns)));
            slow.add_slow(&operation, census, is_dump);
            slow.add_delayed(&operation, is_affected);
        }
        slow.limits.sort_by_key(|limit| Reverse((limit.slow, limit.requests)));
        slow
    }

    /// Marks and counts the slow requests of an operation.
    fn add_slow(&mut self, operation: &Operation<'_>, census: &Durations, is_dump: bool) {
        let Operation { data, root, .. } = *operation;
        let given_ns = self.given_ns.get(&root).copied();
        let is_by_marks = is_dump && given_ns.is_none();

        let kept_ns = operation.current().filter(|(_, row)| row.is_kept_as_slow);
        let limit_ns = match is_by_marks {
            true => kept_ns.map(|(_, row)| row.duration_ns).min().unwrap_or(u64::MAX),
            false => given_ns.unwrap_or_else(|| operation.limit_ns()),
        };

        let mut count = 0.0;
        for (at, row) in operation.current() {
            self.is_slow[at] =
                if is_by_marks { row.is_kept_as_slow } else { row.duration_ns >= limit_ns };
            count += if self.is_slow[at] { row.weight } else { 0.0 };
        }

        // The rows may be a sample, and the census has every request.
        let identity = data.identity(root);
        if let Some(all_ns) = census.get(&identity).filter(|_| !is_by_marks) {
            count = all_ns.iter().filter(|ns| **ns >= limit_ns).count() as f64;
        }
        self.count += count;

        // The median of a dump is that of its random sample.
        let all = operation.durations(|_, _| true);
        let sample = operation.durations(|_, row| row.is_random_sample);
        let median_ns = if sample.len() > 0 { sample.median() } else { all.median() };

        let counts = (count.round() as u64, all.weight().round() as u64);
        let limit = RequestLimit::new(data.label(root), counts, limit_ns, median_ns as u64);
        self.limits.push(RequestLimit { identity, ..limit });
    }

    /// Marks the requests of an operation that are slow, or that a finding delays: they lie closer to the affected
    /// requests than to the normal ones, or take three times as long as those.
    fn add_delayed(&mut self, operation: &Operation<'_>, is_affected: &[bool]) {
        let normal_ns = operation.normal_ns(is_affected);
        let affected = operation.durations(|at, _| is_affected[at]);

        let mut least_ns = normal_ns * TUNING.slow_ratio;
        if affected.len() >= TUNING.min_requests && affected.median() >= normal_ns * LEAST_RATIO {
            let halfway_ns = f64::midpoint(normal_ns, affected.median());
            least_ns = least_ns.min(halfway_ns.max(normal_ns * LEAST_RATIO));
        }

        // A given threshold says which requests matter to the user.
        let is_automatic = !self.given_ns.contains_key(&operation.root);
        for (at, row) in operation.current() {
            let ns = row.duration_ns as f64;
            let is_delayed = is_affected[at] && ns >= least_ns.max(TUNING.min_excess_ns);
            self.is_delayed[at] = self.is_slow[at] || is_delayed && is_automatic;
            self.excess_ns += row.weight * (ns - normal_ns).max(0.0);
        }
    }
}

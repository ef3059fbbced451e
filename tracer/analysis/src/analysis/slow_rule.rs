//! Says by which rule the requests of a report were counted as slow, so that a reader gets the same count.

use raftlens_model::internal::duration::write_duration as duration;

use crate::analysis::{Analysis, Budget, Population, Section};
use crate::detect::totals::Totals;
use crate::results::figures::count;
use crate::results::report::Scope;
use crate::tuning::TUNING;

/// Maximum number of limits in the sentence: as many as fit two lines.
const MAX_LIMITS: usize = 3;

impl Analysis {
    /// Says what "slow" means in a section, whose first budget is `first`.
    pub(crate) fn slow_rule(&self, section: Section, first: &Budget) -> String {
        if let Some(ns) = self.options().threshold_ns {
            return format!("Slow means {} or more.", duration(ns));
        }
        if first.is_tail_sampled {
            return "Slow means that the flight recorder kept it as slow.".to_owned();
        }
        if first.p50_ns.is_none() {
            return "Slow means at least the threshold of its operation.".to_owned();
        }
        if self.report().scope != Scope::All {
            return "Slow means slow in the source of this selection.".to_owned();
        }

        let (limits_ns, own_limits) = self.limits(section);
        let has_failed = self.report().budgets.iter().any(|budget| budget.failed > 0);
        let median = if has_failed { "median success" } else { "median" };
        let mut rule = format!("over {} times the {median} of its kind", TUNING.slow_ratio);
        let Totals { reads, writes, .. } = &self.totals;
        if section == Section::Store && (reads.has_recorded_faults || writes.has_recorded_faults) {
            rule += " outside faults";
        }
        if first.has_baseline && section == Section::Requests {
            rule += " in the baseline";
        }
        if first.rows.iter().any(|row| row.after_response_ns > 0) {
            rule += ", with queue waits after the response";
        }
        if limits_ns.contains(&(TUNING.min_excess_ns as u64)) {
            rule += ", and at least 1 ms";
        }

        match own_limits.is_empty() {
            true => format!("Slow means {rule}."),
            false => format!("Slow means {}; otherwise {rule}.", listed(&own_limits)),
        }
    }

    /// Returns the limits of a section in nanoseconds, and those with another origin than the median, by name.
    fn limits(&self, section: Section) -> (Vec<u64>, Vec<(String, u64)>) {
        if section == Section::Requests {
            let limits = self.breakdown().requests.search.thresholds.iter();
            return (limits.map(|limit| limit.limit_ns).collect(), Vec::new());
        }

        let (mut limits_ns, mut own_limits) = (Vec::new(), Vec::new());
        for population in [Population::Reads, Population::Writes] {
            let store = self.breakdown().store(population);
            limits_ns.extend(store.thresholds.iter().map(|limit| limit.last_ns));
            own_limits.extend(store.named_limits(population));
        }
        (limits_ns, own_limits)
    }
}

fn listed(limits: &[(String, u64)]) -> String {
    let describe = |(name, ns): &(String, u64)| format!("{} or more for {name}", duration(*ns));
    let mut parts = Vec::from_iter(limits.iter().take(MAX_LIMITS).map(describe));
    if limits.len() > MAX_LIMITS {
        parts.push(format!("{} in --verbose", count(limits.len() - MAX_LIMITS, "more limit")));
    }
    parts.join(", ")
}

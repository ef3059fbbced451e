//! Says by which rule the requests of a report were counted as slow.

use crate::analysis::{Analysis, Budget, Section};
use crate::results::figures::duration;
use crate::results::report::Scope;
use crate::results::tables::LimitRule;
use crate::tuning::TUNING;

impl Analysis {
    /// Says what "slow" means in a section, whose first budget is `first`.
    pub(crate) fn slow_rule(&self, section: Section, first: &Budget) -> String {
        let limits = self.breakdown().requests.search.thresholds.iter();
        let limits = limits.filter(|limit| section == Section::Requests && limit.slow > 0);
        let limits_ns = limits.clone().map(|limit| limit.limit_ns);
        let range = limits_ns.clone().min().zip(limits_ns.max());
        let has_rule = |rule| limits.clone().any(|limit| limit.rule == rule);

        match (self.options().threshold_ns, range) {
            (Some(ns), _) => format!("Slow means {} or more.", duration(ns)),
            _ if first.is_tail_sampled => {
                "Slow means that the flight recorder kept it as slow.".to_owned()
            }
            _ if self.report().scope != Scope::All && first.p50_ns.is_some() => {
                "Slow means slow in the source of this selection.".to_owned()
            }
            (_, Some((least, most))) if has_rule(LimitRule::FirstFinding) && least == most => {
                let limit = duration(least);
                format!("Slow means {limit} or more, which sets the first finding apart.")
            }
            (_, Some((least, most))) if has_rule(LimitRule::Other) && least == most => {
                format!("Slow means {} or more.", duration(least))
            }
            (_, Some((least, most)))
                if has_rule(LimitRule::FirstFinding) || has_rule(LimitRule::Other) =>
            {
                format!("Slow starts at {} to {}, by operation.", duration(least), duration(most))
            }
            _ => format!("Slow means over {} times the median of its kind.", TUNING.slow_ratio),
        }
    }
}

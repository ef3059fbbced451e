//! Outliers: the few requests of one huge customer, say, which any long input has. Nothing tells slow requests
//! from others as clearly as what they have in common, and yet they must not hide what costs far more time.

use super::{Look, Ranked};
use crate::explain::requests::features::Common;
use raftlens_model::sorting::Order as _;

/// Outliers are fewer than one in so many requests,
const FEW_PARTS: u64 = 100;
/// and others lose so many times as much as they do together.
const LOST_TIMES: f64 = 3.0;

impl Look<'_> {
    /// Parts what slow requests have in common from what outliers have.
    pub(super) fn without_outliers(&self, common: Vec<Common>) -> (Vec<Common>, Vec<Common>) {
        let totals = self.totals;
        if totals.has_threshold() {
            return (common, Vec::new());
        }
        let part = |it: &Common| it.counts.slow_with as f64 / it.counts.slow.max(1) as f64;
        let lost_ns = |it: &Common| totals.lost_ns(it.first) * part(it);
        let unusual_ns = self.first_unusual_step().map_or(0.0, |first| totals.lost_ns(first));
        let asked = common.iter().filter(|it| !it.is_symptom);
        let most_ns = asked.map(lost_ns).fold(unusual_ns, f64::max);
        common.into_iter().partition(|it| {
            let requests = totals.estimated_counts(&it.counts, it.first).slow_with;
            requests * FEW_PARTS >= totals.estimated(0) || lost_ns(it) * LOST_TIMES >= most_ns
        })
    }
}

/// Puts the reasons that are about outliers among so many requests behind the others.
pub(super) fn put_last(found: &mut [Ranked], requests: u64) {
    let most_ns =
        found.iter().filter(|it| !it.is_symptom).filter_map(|it| it.lost_ns).fold(0.0, f64::max);
    found.order_by_key(|it| {
        it.reason.slow_with * FEW_PARTS < requests
            && it.lost_ns.is_some_and(|ns| ns * LOST_TIMES < most_ns)
    });
}

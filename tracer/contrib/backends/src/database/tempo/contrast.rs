//! Finds attribute values correlated with slow requests, using Tempo's `compare()`.

use raftlens_model::Value;
use raftlens_services::census::{SLOW_MIN, SLOW_RATIO_MIN};

use super::trace_ql::key;
use crate::database::predicates::{Key, LabelledPredicate};
use crate::tempo::metrics::Series;

/// Number of most frequent values that Tempo returns per attribute, for selection and baseline.
pub(super) const VALUES: usize = 10;
/// Maximum number of values counted afterwards; each costs several queries.
const COUNTED_MAX: usize = 4;

/// Values worth counting, most frequent first. `part` is the overall fraction of slow requests.
pub(super) fn values(compared: &[Series], part: f64) -> Vec<LabelledPredicate> {
    let others = side(compared, "baseline");
    let mut found = side(compared, "selection");
    found.retain(|(key, value, slow_with)| {
        let named: Vec<_> = others.iter().filter(|entry| entry.0 == *key).collect();
        // An unlisted value is at most as frequent as the rarest listed one.
        let last = named.iter().min_by_key(|entry| entry.2).filter(|_| named.len() >= VALUES);
        let others_with =
            named.iter().find(|entry| entry.1 == *value).or(last).map_or(0, |entry| entry.2);
        let expected = (slow_with + others_with) as f64 * part;
        *slow_with as f64 >= f64::from(SLOW_MIN).max(expected * SLOW_RATIO_MIN)
    });
    found.sort_by_key(|entry| std::cmp::Reverse(entry.2));
    let counted =
        found.into_iter().filter_map(|(key, value, _)| LabelledPredicate::from_value(key, value));
    counted.take(COUNTED_MAX).collect()
}

fn side(compared: &[Series], name: &str) -> Vec<(Key, Value, u64)> {
    let value = |series: &Series| {
        let mut labels = series.labels().filter(|(_, value)| value.as_str() != Some("nil"));
        labels.find_map(|(label, value)| Some((key(label)?, value, series.count())))
    };
    compared.iter().filter(|series| series.text("__meta_type") == name).filter_map(value).collect()
}

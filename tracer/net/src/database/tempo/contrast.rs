//! Values that slow requests have and others do not, by Tempo's `compare()`.

use super::trace_ql::key;
use crate::database::marks::{Counted, Key};
use crate::database::tell::{SLOW_MIN, SLOW_TIMES_MIN};
use crate::live::tempo::metrics::Series;
use raftlens_model::Value;
use raftlens_model::sorting::Order as _;

/// Tempo names so many values of each attribute on either side, the most frequent ones.
pub(super) const VALUES: usize = 10;
/// So many are counted afterwards, by some queries each.
const COUNTED_MAX: usize = 4;

/// The values that are worth counting, the most frequent first; `part` of all requests are slow.
pub(super) fn values(compared: &[Series], part: f64) -> Vec<Counted> {
    let others = side(compared, "baseline");
    let mut found = side(compared, "selection");
    found.retain(|(key, value, slow_with)| {
        let named: Vec<_> = others.iter().filter(|it| it.0 == *key).collect();
        // One that is not named is at most as frequent as the last that is.
        let last = named.iter().min_by_key(|it| it.2).filter(|_| named.len() >= VALUES);
        let others_with = named.iter().find(|it| it.1 == *value).or(last).map_or(0, |it| it.2);
        let expected = (slow_with + others_with) as f64 * part;
        *slow_with as f64 >= f64::from(SLOW_MIN).max(expected * SLOW_TIMES_MIN)
    });
    found.order_by_key(|it| std::cmp::Reverse(it.2));
    let counted = found.into_iter().filter_map(|(key, value, _)| Counted::of_value(key, value));
    counted.take(COUNTED_MAX).collect()
}

fn side(compared: &[Series], name: &str) -> Vec<(Key, Value, u64)> {
    let value = |series: &Series| {
        let mut labels = series.labels().filter(|(_, value)| value.as_str() != Some("nil"));
        labels.find_map(|(label, value)| Some((key(label)?, value, series.count())))
    };
    compared.iter().filter(|it| it.text("__meta_type") == name).filter_map(value).collect()
}

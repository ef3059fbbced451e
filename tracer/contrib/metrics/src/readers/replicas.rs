//! Keeps one copy of a series that several replicas of Prometheus have scraped.
//!
//! The replica with the most samples is used, and the others fill its gaps. Interleaving all samples
//! would give intervals of very different lengths. Thanos deduplicates in a similar way.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use super::labels::Labels;
use super::samples::RawSeries;

/// The labels that name the server that scraped a series: those of the Prometheus Operator, and the
/// defaults of Thanos and Mimir.
pub const REPLICA_LABELS: [&str; 5] =
    ["prometheus", "prometheus_replica", "replica", "__replica__", "receive_replica"];

/// Returns the labels that all copies of a series share; `None` if it names no replica.
pub(super) fn without_replica(labels: &Labels) -> Option<Labels> {
    if !REPLICA_LABELS.iter().any(|name| labels.contains_key(*name)) {
        return None;
    }

    let mut shared = labels.clone();
    shared.retain(|name, _| !REPLICA_LABELS.contains(&name.as_str()));
    Some(shared)
}

/// Moves the samples of each set of copies into one of them. Samples must be in time order.
pub(super) fn deduplicate(all: &mut [RawSeries]) {
    let mut copies: BTreeMap<(&str, Labels), Vec<usize>> = BTreeMap::new();
    for (index, series) in all.iter().enumerate() {
        if let Some(labels) = &series.replica_of {
            copies.entry((&series.metric.key, labels.clone())).or_default().push(index);
        }
    }

    for mut indices in copies.into_values() {
        indices.sort_by_key(|index| Reverse(all[*index].points.len()));
        let Some((&kept, others)) = indices.split_first() else { continue };
        for &other in others {
            let spare = std::mem::take(&mut all[other].points);
            fill_gaps(&mut all[kept].points, &spare);
        }
    }
}

/// Adds those of the `spare` samples that are more than one scrape interval from any of `points`.
fn fill_gaps(points: &mut Vec<(u64, f64)>, spare: &[(u64, f64)]) {
    let mut steps_ms: Vec<u64> =
        points.windows(2).map(|pair| pair[1].0.abs_diff(pair[0].0)).collect();
    steps_ms.sort_unstable();
    let Some(&step_ms) = steps_ms.get(steps_ms.len() / 2) else { return };

    let is_in_gap = |(ms, _): &&(u64, f64)| {
        let next = points.partition_point(|(own_ms, _)| own_ms.saturating_add(step_ms) <= *ms);
        points.get(next).is_none_or(|(own_ms, _)| own_ms.abs_diff(*ms) >= step_ms)
    };
    let added: Vec<(u64, f64)> = spare.iter().filter(is_in_gap).copied().collect();

    points.extend(added);
    points.sort_by_key(|(ms, _)| *ms);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_second_replica_only_fills_the_gaps_of_the_first() {
        let at = |times: &[u64]| -> Vec<(u64, f64)> { times.iter().map(|ms| (*ms, 1.0)).collect() };
        let mut points = at(&[0, 15, 30, 90, 105]);

        fill_gaps(&mut points, &at(&[2, 17, 32, 47, 62, 77, 92, 107]));
        assert_eq!(points, at(&[0, 15, 30, 47, 62, 90, 105]));
    }
}

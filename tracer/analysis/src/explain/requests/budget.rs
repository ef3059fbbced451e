//! Adds up the critical paths of the sampled requests to their time budget.
//!
//! Excess time is computed per root operation, so a change in the request mix is no excess. It is
//! the time of the target requests in a component, less what as many reference requests spend there
//! on average. The target is the slow requests and the reference the others; where the baseline has
//! the root operation, the target is the whole input and the reference the baseline.

use std::collections::{BTreeMap, HashMap};

use foldhash::fast::RandomState;

use super::extract::dataset::Dataset;
use super::extract::series::ComponentKey;
use super::finding::{Component, Part};
use crate::explain::report::{Budget, BudgetRow};

/// Indices of the groups of requests.
const NORMAL: usize = 0;
const SLOW: usize = 1;
const BASELINE: usize = 2;

/// The weighted sums of a component, by group.
#[derive(Clone, Copy, Default)]
struct Sums {
    ns: [f64; 3],
    calls: f64,
}

/// Returns the budget of the input's rows, of which `is_slow` marks the slow ones.
pub(super) fn budget(data: &Dataset, is_slow: &[bool]) -> Budget {
    let mut requests: HashMap<u32, [f64; 3], RandomState> = HashMap::default();
    let mut sums: HashMap<(ComponentKey, u32), Sums, RandomState> = HashMap::default();
    let mut total_ns = 0.0;
    for (at, row) in data.rows.iter().enumerate() {
        let group =
            is_slow.get(at).map_or(BASELINE, |is_slow| if *is_slow { SLOW } else { NORMAL });
        let weight = if group == BASELINE { 0.0 } else { row.weight };
        requests.entry(row.root).or_default()[group] += row.weight;
        total_ns += weight * row.duration_ns as f64;
        for call in row.calls.iter().filter(|call| call.path_ns > 0) {
            let sums = sums.entry((ComponentKey::new(row, call), row.root)).or_default();
            sums.ns[group] += row.weight * call.path_ns as f64;
            sums.calls += weight;
        }
    }
    // Sorted, so that the rounding of the sums does not depend on the hash seed.
    let sums: BTreeMap<_, _> = sums.into_iter().collect();
    let mut rows: BTreeMap<String, (Component, [f64; 3])> = BTreeMap::new();
    for ((key, root), Sums { ns, calls }) in sums {
        let count = requests.get(&root).copied().unwrap_or_default();
        let mean_ns =
            |group: usize| if count[group] > 0.0 { ns[group] / count[group] } else { 0.0 };
        let excess_ns = match count[BASELINE] > 0.0 {
            true => ns[NORMAL] + ns[SLOW] - (count[NORMAL] + count[SLOW]) * mean_ns(BASELINE),
            false => ns[SLOW] - count[SLOW] * mean_ns(NORMAL),
        };
        let component = data.component(key.operation, key.part, key.callee);
        let (_, totals) = rows.entry(name(&component)).or_insert((component, [0.0; 3]));
        for (total, value) in totals.iter_mut().zip([ns[NORMAL] + ns[SLOW], excess_ns, calls]) {
            *total += value;
        }
    }
    let rows = rows.into_iter().map(|(name, (component, totals))| {
        // A negative excess becomes zero.
        let [time_ns, excess_ns, calls] = totals.map(|total| total.round() as u64);
        BudgetRow { name, component, time_ns, excess_ns, calls, ..BudgetRow::default() }
    });
    let mut budget = Budget::from_rows(rows.collect(), total_ns.round() as u64);
    budget.has_baseline = data.has_baseline();
    budget.is_tail_sampled =
        data.current().iter().any(|row| row.is_kept_as_slow || row.is_random_sample);
    budget
}

fn name(component: &Component) -> String {
    match (component.part, &component.callee) {
        (Part::Transit, Some(callee)) => format!("{component}, in transit to {callee}"),
        (Part::Queue, _) => format!("{component}, queue wait"),
        _ => component.to_string(),
    }
}

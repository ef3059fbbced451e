//! Adds up the steps of the sampled requests to their time budget.

use std::collections::{BTreeMap, BTreeSet};

use raftlens_analysis::{Budget, BudgetRow, StepOperations};

use super::extract::dataset::Dataset;
use super::extract::series::ComponentKey;
use super::steps::{StepTimes, describe};

/// The weighted sums of a component.
#[derive(Clone, Default)]
struct BudgetSums {
    path_ns: f64,
    late_ns: f64,
    calls: f64,
    /// Its time in nanoseconds by root operation, in the input and in the baseline.
    by_operation_ns: [ByOperation; 2],
}

/// A weighted sum for each root operation.
type ByOperation = BTreeMap<u32, f64>;

/// Returns the budget of the input's rows. `lost_ns` is the time that they lost in each component.
pub(super) fn budget(
    data: &Dataset,
    times: &StepTimes,
    lost_ns: &BTreeMap<ComponentKey, f64>,
) -> Budget {
    // The transit times to two operations of one service have the same name, and are one row.
    let mut indices: BTreeMap<ComponentKey, usize> = BTreeMap::new();
    let mut by_name: BTreeMap<String, usize> = BTreeMap::new();
    let mut rows: Vec<BudgetRow> = Vec::new();
    for key in BTreeSet::from_iter(times.steps.iter().flatten().map(|step| step.key)) {
        let (name, component) = describe(data, key);
        let index = *by_name.entry(name.clone()).or_insert(rows.len());
        if index == rows.len() {
            rows.push(BudgetRow { name, component, ..BudgetRow::default() });
        }
        indices.insert(key, index);

        // A negative excess becomes zero.
        let excess_ns = lost_ns.get(&key).copied().unwrap_or(0.0).round() as u64;
        rows[index].excess_ns = rows[index].excess_ns.saturating_add(excess_ns);
    }

    let mut all = vec![BudgetSums::default(); rows.len()];
    let mut requests: [ByOperation; 2] = Default::default();
    for (at, (row, steps)) in data.rows.iter().zip(&times.steps).enumerate() {
        let is_baseline = data.baseline().contains(&at);
        *requests[usize::from(is_baseline)].entry(row.root).or_default() += row.weight;
        for step in steps {
            let sums = &mut all[indices[&step.key]];
            *sums.by_operation_ns[usize::from(is_baseline)].entry(row.root).or_default() +=
                row.weight * step.ns();
            if !is_baseline {
                sums.path_ns += row.weight * step.path_ns as f64;
                sums.late_ns += row.weight * step.late_ns as f64;
                sums.calls += row.weight * step.calls as f64;
            }
        }
    }

    for (row, sums) in rows.iter_mut().zip(&all) {
        row.time_ns = sums.path_ns.round() as u64;
        row.after_response_ns = sums.late_ns.round() as u64;
        row.calls = sums.calls.round() as u64;
        row.operations = operations(data, &sums.by_operation_ns, &requests);
    }

    let total_ns: f64 = data.current().iter().map(|row| row.weight * row.latency_ns() as f64).sum();
    let mut budget = Budget::from_rows(rows, total_ns.round() as u64);
    budget.has_baseline = data.has_baseline();
    budget.is_tail_sampled = data.is_tail_sampled();
    budget
}

/// Returns the operations that have a step, from its times and their requests in the input and the baseline.
fn operations(
    data: &Dataset,
    [now_ns, before_ns]: &[ByOperation; 2],
    [requests, earlier]: &[ByOperation; 2],
) -> Option<StepOperations> {
    let (first, _) = now_ns.iter().max_by(|a, b| a.1.total_cmp(b.1))?;
    let sum = |all: &ByOperation| now_ns.keys().filter_map(|root| all.get(root)).sum::<f64>();

    let earlier = sum(earlier);
    Some(StepOperations {
        first: data.label(*first),
        service: data.service(*first).to_owned(),
        others: now_ns.len() as u64 - 1,
        requests: sum(requests).round() as u64,
        baseline_mean_ns: (earlier > 0.0).then(|| (sum(before_ns) / earlier).round() as u64),
    })
}

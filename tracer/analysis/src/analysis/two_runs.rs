//! The figures of two runs side by side: their requests, the paths that those took, and their steps.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use serde::Serialize;

use crate::analysis::Analysis;
use crate::detect::totals::Totals;
use crate::results::budget::{Budget, Population};
use crate::results::read_modes::{LeaseMisses, ReadModeRow};
use crate::results::tables::Operation;

/// One population in two runs. Each pair has the earlier run first.
#[derive(Debug, Serialize)]
#[non_exhaustive]
pub struct TwoRuns {
    /// The population.
    pub population: Population,
    /// The number of requests.
    pub requests: [u64; 2],
    /// The number of failed ones.
    pub failed: [u64; 2],
    /// The number of requests by read mode, or that waited for each operation, the largest change first.
    pub paths: Vec<Pair>,
    /// The table of read modes of each run; empty for other populations.
    pub read_modes: [Vec<ReadModeRow>; 2],
    /// Why most reads of the later run missed the lease, if they did.
    pub lease_misses: Option<LeaseMisses>,
    /// The median latency, in nanoseconds.
    pub p50_ns: [Option<u64>; 2],
    /// The 99th percentile, in nanoseconds.
    pub p99_ns: [Option<u64>; 2],
    /// The mean latency, in nanoseconds.
    pub mean_ns: [u64; 2],
    /// The mean time per request in each step or wait in nanoseconds, the largest change first.
    pub steps: Vec<Pair>,
}

/// One figure of both runs.
#[derive(Debug, Serialize)]
#[non_exhaustive]
pub struct Pair {
    /// What it is a figure of.
    pub name: String,
    /// Its value before and after.
    pub values: [u64; 2],
}

#[doc(hidden)]
impl Analysis {
    /// Returns each population that this run or an earlier one has.
    pub fn side_by_side(&self, before: &Analysis) -> Vec<TwoRuns> {
        let runs = [&before.totals, &self.totals];
        let all = [Population::Reads, Population::Writes, Population::Requests].map(|population| {
            let budgets = runs.map(|totals| budget(totals, population));
            let both = budgets.each_ref();
            TwoRuns {
                population,
                requests: both.map(|budget| budget.requests),
                failed: both.map(|budget| budget.failed),
                paths: pairs([0, 1].map(|run| paths(runs[run], both[run]))),
                read_modes: both.map(|budget| budget.read_modes.clone()),
                lease_misses: self
                    .report()
                    .budget(population)
                    .and_then(|it| it.lease_misses.clone()),
                p50_ns: both.map(|budget| budget.p50_ns),
                p99_ns: both.map(|budget| budget.p99_ns),
                mean_ns: both.map(|budget| budget.time_ns / budget.requests.max(1)),
                steps: pairs(both.map(steps)),
            }
        });
        all.into_iter().filter(|runs| runs.requests != [0, 0]).collect()
    }
}

fn budget(totals: &Totals, population: Population) -> Budget {
    match population {
        Population::Reads => totals.reads.budget(population),
        Population::Writes => totals.writes.budget(population),
        Population::Requests => totals.paths.budget(),
    }
}

/// Counts the reads by their mode, and other requests by each operation that they waited for.
fn paths(totals: &Totals, budget: &Budget) -> Vec<(String, u64)> {
    if budget.population == Population::Requests {
        let operations = totals.paths.operations().into_iter();
        let name = |operation: &Operation| {
            format!("{} {}", operation.service, operation.name).trim().to_owned()
        };
        return operations.map(|operation| (name(operation), operation.on_path.count())).collect();
    }

    budget.read_modes.iter().map(|row| (row.name.clone(), row.reads)).collect()
}

/// Returns the mean time per request in each component. Waits have no store, as the leader may have moved.
fn steps(budget: &Budget) -> Vec<(String, u64)> {
    let rows = budget.rows.iter().map(|row| {
        let name = if row.wait_state.is_some() { &row.component.operation } else { &row.name };
        (name.clone(), row.time_ns / budget.requests.max(1))
    });
    rows.collect()
}

/// Joins the values of both runs by name.
fn pairs(runs: [Vec<(String, u64)>; 2]) -> Vec<Pair> {
    let mut by_name: BTreeMap<String, [u64; 2]> = BTreeMap::new();
    for (run, values) in runs.into_iter().enumerate() {
        for (name, value) in values {
            let sum = &mut by_name.entry(name).or_default()[run];
            *sum = sum.saturating_add(value);
        }
    }

    let mut pairs: Vec<Pair> =
        by_name.into_iter().map(|(name, values)| Pair { name, values }).collect();
    pairs.sort_by_key(|Pair { values: [before, after], .. }| {
        Reverse((before.abs_diff(*after), *after))
    });
    pairs
}

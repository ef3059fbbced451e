//! Reduces the components of time budgets to a few parts that add up.

use std::cmp::Reverse;

use crate::results::budget::{Budget, BudgetRow};
use crate::results::figures::percents;

/// The components that are always named, and the most that still let a report fit 24 lines.
const FEWEST_PARTS: usize = 4;
pub const MOST_PARTS: usize = 7;

/// Returns the components of several budgets, with the excess time of those of one name added up.
pub fn joined_rows(budgets: &[&Budget]) -> Vec<BudgetRow> {
    let mut rows: Vec<BudgetRow> = Vec::new();
    for row in budgets.iter().flat_map(|budget| &budget.rows) {
        match rows.iter_mut().find(|known| known.name == row.name) {
            Some(known) => known.excess_ns = known.excess_ns.saturating_add(row.excess_ns),
            None => rows.push(row.clone()),
        }
    }
    rows
}

/// A component's part of a total.
pub struct Part {
    pub name: String,
    pub ns: u64,
    pub percent: u64,
}

/// Returns the largest parts of `total_ns`, and their rest. It has up to `most` of them if that keeps the
/// rest from being the largest.
pub fn parts(
    mut rows: Vec<BudgetRow>,
    total_ns: u64,
    ns: fn(&BudgetRow) -> u64,
    most: usize,
) -> Vec<Part> {
    rows.retain(|row| ns(row) > total_ns / 200);
    rows.sort_by_key(|row| Reverse(ns(row)));
    let rest_ns =
        |shown: usize| rows.iter().take(shown).map(ns).fold(total_ns, u64::saturating_sub);

    let shown = (FEWEST_PARTS..most)
        .find(|shown| rest_ns(*shown) <= rows.first().map_or(0, ns))
        .unwrap_or(most);
    let rest = Some(("all other steps".to_owned(), rest_ns(shown)))
        .filter(|rest| rest.1 > total_ns / 1000);
    let named = rows.iter().take(shown).map(|row| (row.name.clone(), ns(row)));

    let (names, times_ns): (Vec<String>, Vec<u64>) = named.chain(rest).unzip();
    let percents = percents(&times_ns);
    let all = names.into_iter().zip(times_ns).zip(percents);
    all.map(|((name, ns), percent)| Part { name, ns, percent }).collect()
}

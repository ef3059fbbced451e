//! Adds up the critical paths of the sampled requests to their time budget.
//!
//! Excess time is computed per root operation, so a change in the request mix is no excess. It is
//! the time of the target requests in a component, less what as many reference requests spend there
//! on average. The target is the slow requests and the reference the others; where the baseline has
//! the root operation, the target is the whole input and the reference the baseline.

use std::collections::{BTreeMap, HashMap};

use foldhash::fast::RandomState;

use super::extract::dataset::Dataset;
use super::extract::row::{Call, Detail, Row};
use super::extract::series::ComponentKey;
use crate::prepare::attributes::NONE;
use crate::results::budget::{Budget, BudgetRow};
use crate::results::figures::apportion;
use crate::results::finding::{Component, Part, Pattern};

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
    budget_of(data, is_slow, &|_| true)
}

/// Returns the name of the component in which the rows that `is_wanted` marks have the most excess time.
pub(super) fn largest_excess(
    data: &Dataset,
    is_slow: &[bool],
    is_wanted: &[bool],
) -> Option<String> {
    if !is_wanted.contains(&true) {
        return None;
    }

    // The normal rows are the reference, unless a baseline is.
    let is_counted = |at: usize| is_wanted[at] || !is_slow[at] && !data.has_baseline();
    let rows = budget_of(data, is_slow, &is_counted).rows.into_iter();
    rows.filter(|row| row.excess_ns > 0).max_by_key(|row| row.excess_ns).map(|row| row.name)
}

/// Returns the budget of the input's rows whose index `is_counted` accepts.
fn budget_of(data: &Dataset, is_slow: &[bool], is_counted: &dyn Fn(usize) -> bool) -> Budget {
    let mut requests: HashMap<u32, [f64; 3], RandomState> = HashMap::default();
    let mut sums: HashMap<(ComponentKey, u32), Sums, RandomState> = HashMap::default();
    let mut total_ns = 0.0;
    for (at, row) in data.rows.iter().enumerate() {
        let group =
            is_slow.get(at).map_or(BASELINE, |is_slow| if *is_slow { SLOW } else { NORMAL });
        if group != BASELINE && !is_counted(at) {
            continue;
        }
        let weight = if group == BASELINE { 0.0 } else { row.weight };
        requests.entry(row.root).or_default()[group] += row.weight;
        total_ns += weight * row.duration_ns as f64;
        let calls = times(row).into_iter().map(|(key, ns)| (key, ns, 1));
        let pauses = row.pauses.iter().map(|pauses| {
            let [callee, operation] = pauses.between;
            (ComponentKey { operation, part: Part::Pause, callee }, pauses.ns, pauses.count)
        });
        for (key, ns, count) in calls.chain(pauses).filter(|(_, ns, _)| *ns > 0) {
            let sums = sums.entry((key, row.root)).or_default();
            sums.ns[group] += row.weight * ns as f64;
            sums.calls += weight * count as f64;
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
        let (name, component) = describe(data, key);
        let (_, totals) = rows.entry(name).or_insert((component, [0.0; 3]));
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

/// Returns the critical-path time of each call in nanoseconds. A wait for a concurrency limit is
/// taken out of the span that it is in, and becomes the queue wait of the limited operation.
fn times(row: &Row) -> Vec<(ComponentKey, u64)> {
    let mut times: Vec<_> =
        row.calls.iter().map(|call| (ComponentKey::new(row, call), call.path_ns)).collect();
    for label in &row.labels {
        // The detectors leave delayed ACKs out of a call's time, but the request waited for them.
        if label.pattern == Pattern::DelayedAcknowledgement
            && let Some((_, path_ns)) = times.get_mut(label.call as usize)
        {
            *path_ns += label.ns;
        }

        if let Detail::Limit(limit, ..) = &label.detail
            && let Some(call) = row.call(label.call)
            && let Some((_, path_ns)) =
                times.get_mut(limit.handoffs.map_or(label.call, |_| call.parent) as usize)
        {
            let ns = label.ns.min(*path_ns);
            *path_ns -= ns;

            // While one call waits for a slot, the critical path runs through its siblings.
            let is_behind_siblings = limit.is_fan_out && limit.handoffs.is_some();
            let rest_ns = if is_behind_siblings { label.ns - ns } else { 0 };
            let ns = ns + take_from_siblings(row, call, rest_ns, &mut times);
            times.push((
                ComponentKey { operation: call.operation, part: Part::Queue, callee: NONE },
                ns,
            ));
        }
    }
    times
}

/// Takes up to `ns` nanoseconds from the calls of the same operation and parent, and from their
/// descendants, in proportion to their time. Returns what it took.
fn take_from_siblings(row: &Row, call: &Call, ns: u64, times: &mut [(ComponentKey, u64)]) -> u64 {
    let Some(parent) = row.call(call.parent).filter(|_| ns > 0) else { return 0 };
    let is_same = |at: &u32| row.call(*at).is_some_and(|other| other.operation == call.operation);
    let calls: Vec<u32> =
        parent.children.clone().filter(is_same).flat_map(|top| row.subtree(top)).collect();

    let times_ns: Vec<u64> =
        calls.iter().map(|at| times.get(*at as usize).map_or(0, |time| time.1)).collect();
    let taken_ns = ns.min(times_ns.iter().copied().fold(0, u64::saturating_add));
    for (at, part_ns) in calls.iter().zip(apportion(&times_ns, taken_ns)) {
        if let Some((_, path_ns)) = times.get_mut(*at as usize) {
            *path_ns = path_ns.saturating_sub(part_ns);
        }
    }
    taken_ns
}

/// Returns the name and the component of a row.
fn describe(data: &Dataset, key: ComponentKey) -> (String, Component) {
    let label = data.label(key.operation);
    if key.part == Part::Pause {
        let name = format!("pause between {} and {label}", data.label(key.callee));
        return (name, data.component(key.operation, key.part, NONE));
    }

    let component = data.component(key.operation, key.part, key.callee);
    (name(label, &component), component)
}

fn name(label: String, component: &Component) -> String {
    match (component.part, &component.callee, &component.backend) {
        (Part::Transit, Some(callee), _) => format!("{label}, in transit to {callee}"),
        (Part::Queue, ..) => format!("{label}, queue wait"),
        (.., Some(backend)) if !label.contains(backend.as_str()) => {
            format!("{label}, in {backend}")
        }
        _ => label,
    }
}

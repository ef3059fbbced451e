//! Finds the task that the slow calls of a finding waited for within their process.
//!
//! A mutex or a blocked thread leaves no span. But if the waits keep ending just after a call of one
//! other operation, which is always long and was running when they began, that call held them up.

use std::collections::BTreeMap;

use raftlens_analysis::internal::tuning::TUNING;
use raftlens_model::{SpanKind, TraceId};

use super::median_ns;
use crate::compare::effect::Claim;
use crate::extract::row::{Call, Row};
use crate::tuning::SERVICE_TUNING;

/// A waiter ends within 1/N of the holder's duration after it: it still has its own work to do.
const RELEASE_DIVISOR: u64 = 10;
/// Maximum number of calls that are compared with one wait.
const MAX_COMPARED: usize = 64;

/// The operation that held up some requests.
pub(crate) struct Holder {
    pub(crate) operation: u32,
    /// Its trace for each row that waited.
    pub(crate) traces: BTreeMap<u32, TraceId>,
    /// The claimed time that it explains, in nanoseconds.
    explained_ns: f64,
    /// The index of one of its calls in its row; an outer call has a lower one.
    depth: usize,
}

/// A call, with its row and its index there.
type Placed<'a> = (&'a Row, usize, &'a Call);

/// Returns the holder that explains most of some claims on one operation.
pub(crate) fn find(rows: &[Row], claims: &[&Claim]) -> Option<Holder> {
    let mut is_waiting = vec![false; rows.len()];
    let mut waits = Vec::new();
    for claim in claims.iter().filter(|claim| claim.ns >= SERVICE_TUNING.min_lock_wait_ns as f64) {
        let row = rows.get(claim.row as usize)?;
        let call = row.call(claim.call).filter(|call| call.kind != SpanKind::Client)?;
        is_waiting[claim.row as usize] = true;
        waits.push((claim, row, call));
    }
    let typical_ns = median_ns(waits.iter().map(|(claim, ..)| claim.ns as u64));
    let others = rows
        .iter()
        .zip(is_waiting)
        .filter(|(_, is_waiting)| !is_waiting && waits.len() >= SERVICE_TUNING.min_peers);
    let tasks = long_tasks(others.map(|(row, _)| row), typical_ns / 2);

    let mut holders: BTreeMap<u32, Holder> = BTreeMap::new();
    for (claim, row, wait) in waits {
        let ended = tasks.partition_point(|(.., task)| {
            task.end_ns() <= wait.end_ns().saturating_add(SERVICE_TUNING.simultaneous_ns)
        });
        for (other, depth, task) in tasks[..ended].iter().rev().take(MAX_COMPARED) {
            if other.process_of(task) != row.process_of(wait) || !releases(task, row, wait) {
                continue;
            }

            let holder = holders.entry(task.operation).or_insert_with(|| Holder {
                operation: task.operation,
                traces: BTreeMap::new(),
                explained_ns: 0.0,
                depth: *depth,
            });
            if holder.traces.insert(claim.row, other.trace_id).is_none() {
                holder.explained_ns += claim.ns;
            }
        }
    }

    let least_ns = claims.iter().map(|claim| claim.ns).sum::<f64>() * TUNING.agreement;
    let period_ns = rows.last()?.start_ns.saturating_sub(rows.first()?.start_ns);
    let is_rare = |holder: &Holder| {
        let own = tasks.iter().filter(|(.., task)| task.operation == holder.operation);
        own.map(|(.., task)| release_ns(task)).fold(0, u64::saturating_add)
            <= period_ns / RELEASE_DIVISOR
    };
    holders
        .into_values()
        .filter(|holder| holder.explained_ns >= least_ns && is_rare(holder))
        .min_by_key(|holder| holder.depth)
}

/// Returns the calls of the operations that mostly take `least_ns` nanoseconds, by their end. A call
/// that is long only together with the waits is another victim.
fn long_tasks<'a>(rows: impl Iterator<Item = &'a Row>, least_ns: u64) -> Vec<Placed<'a>> {
    let mut operations: BTreeMap<u32, (Vec<Placed<'a>>, usize)> = BTreeMap::new();
    for row in rows {
        for (at, call) in row.calls.iter().enumerate() {
            let (long, all) = operations.entry(call.operation).or_default();
            long.extend((call.duration_ns >= least_ns).then_some((row, at, call)));
            *all += 1;
        }
    }

    let steady = operations
        .into_values()
        .filter(|(long, all)| long.len() as f64 >= *all as f64 * TUNING.agreement);
    let mut tasks: Vec<Placed<'a>> = steady.flat_map(|(long, _)| long).collect();
    tasks.sort_by_key(|(.., call)| call.end_ns());
    tasks
}

/// Returns the time after a task within which its waiters resume, in nanoseconds.
fn release_ns(task: &Call) -> u64 {
    (task.duration_ns / RELEASE_DIVISOR).max(SERVICE_TUNING.simultaneous_ns)
}

/// Whether a task ran from the start of a call until that ended or made its next call.
fn releases(task: &Call, row: &Row, wait: &Call) -> bool {
    let mut resumed_ns =
        row.children(wait).iter().map(|child| child.start_ns).chain([wait.end_ns()]);
    task.operation != wait.operation
        && task.start_ns <= wait.start_ns.saturating_add(wait.duration_ns / 2)
        && task.end_ns() > wait.start_ns
        && resumed_ns.any(|ns| ns.abs_diff(task.end_ns()) <= release_ns(task))
}

//! Finds a limit whose wait is inside the span.
//!
//! The calls are replayed through a first-come, first-served queue with `k` slots (Kiefer and
//! Wolfowitz, *On the theory of queues with many servers*, 1955). With too few slots, calls end
//! before their turn has come. With the right number, queued calls work as long as the others, and
//! durations rise and fall with the predicted wait. That wait depends on earlier calls only, so
//! independent durations do not follow it. Differences between nearby calls remove slow drift.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

use raftlens_analysis::internal::tuning::TUNING;

use super::{Queue, SLOTS_MAX, Usage};
use crate::detect::median_ns;
use crate::extract::row::Limit;
use crate::normal_distribution::ln_normal_tail;
use crate::tuning::SERVICE_TUNING;

/// For each call, its wait in nanoseconds and the index of the call whose slot it gets.
type Waits = Vec<(u64, usize)>;

/// Returns the limit of `calls`, if their waits add up to `least_ns` nanoseconds.
pub(super) fn find(calls: &mut [Usage], least_ns: f64) -> Option<Queue> {
    if calls.iter().map(|call| call.self_ns as f64).sum::<f64>() < least_ns {
        return None;
    }
    calls.sort_unstable_by_key(|call| (call.start_ns, call.end_ns));
    let calls: &[Usage] = calls;
    let mut best: Option<(f64, Limit, Waits)> = None;
    for slots in 1..=SLOTS_MAX {
        let mut waits = replay(calls, slots);
        let total_ns: f64 = waits.iter().map(|wait| wait.0 as f64).sum();
        let queued = waits.iter().filter(|wait| wait.0 > 0).count();
        if queued < SERVICE_TUNING.min_queued || total_ns < least_ns {
            break;
        }
        if keep_consistent(calls, &mut waits, queued) < total_ns * TUNING.agreement {
            continue;
        }
        let [alone_ns, work_ns] = [false, true].map(|is_queued| {
            let group = calls.iter().zip(&waits).filter(|(_, wait)| (wait.0 > 0) == is_queued);
            median_ns(group.map(|(call, wait)| call.duration_ns().saturating_sub(wait.0)))
        });
        let error = (work_ns as f64 / alone_ns.max(1) as f64).ln();
        if error.abs() < best.as_ref().map_or(SERVICE_TUNING.regression_ratio.ln(), |best| best.0) {
            best = Some((error.abs(), Limit { slots, work_ns, ..Limit::default() }, waits));
        }
        if error > 0.0 {
            break;
        }
    }
    let (_, limit, waits) = best.filter(|best| follows_waits(calls, &best.2, 2 * best.1.slots))?;
    let (queued, alone): (Vec<_>, Vec<_>) = calls.iter().zip(&waits).partition(|pair| pair.1.0 > 0);
    let alone_ns =
        alone.iter().map(|pair| pair.0.duration_ns() as f64).sum::<f64>() / alone.len() as f64;
    let waits = queued.into_iter().map(|(call, (ns, before))| (*call, *ns, calls[*before]));
    let waits = waits.filter(|(call, ns, _)| *ns < call.duration_ns()).collect();
    let queue = Queue { limit, waits };
    let is_limit = queue.waits.len() >= SERVICE_TUNING.min_queued
        && queue.is_inside_spans(alone_ns, least_ns)
        && !queue.is_behind_pauses(calls);
    is_limit.then_some(queue)
}

fn replay(calls: &[Usage], slots: usize) -> Waits {
    let mut free: BinaryHeap<Reverse<(u64, usize)>> = vec![Reverse((0, 0)); slots].into();
    let serve = |(at, call): (usize, &Usage)| {
        let Some(mut slot) = free.peek_mut() else { return (0, 0) };
        let Reverse((free_ns, before)) = *slot;
        *slot = Reverse((call.end_ns.max(free_ns), at));
        (free_ns.saturating_sub(call.start_ns), before)
    };
    calls.iter().enumerate().map(serve).collect()
}

/// A limit may apply for a part of the input only. If many calls end before their turn, this keeps
/// the waits of the one stretch between them that has most. Returns their sum in nanoseconds.
fn keep_consistent(calls: &[Usage], waits: &mut [(u64, usize)], queued: usize) -> f64 {
    let is_early = |at: &usize| waits[*at].0 > 0 && waits[*at].0 >= calls[*at].duration_ns();
    let mut ends: Vec<usize> = (0..calls.len()).filter(is_early).collect();
    if ends.len() as f64 <= queued as f64 * SERVICE_TUNING.min_share {
        ends.clear();
    }
    let (mut best, mut most_ns, mut from) = (0..0, 0.0, 0);
    for to in ends.into_iter().chain([calls.len()]) {
        let ns: f64 = waits[from..to].iter().map(|wait| wait.0 as f64).sum();
        if ns > most_ns {
            (best, most_ns) = (from..to, ns);
        }
        from = to + 1;
    }
    for (_, wait) in waits.iter_mut().enumerate().filter(|(at, _)| !best.contains(at)) {
        wait.0 = 0;
    }
    most_ns
}

/// Regresses the change in duration over `lag` calls on that in the wait. The slope must be near 1,
/// and significant with heteroscedasticity-consistent errors (White, 1980).
fn follows_waits(calls: &[Usage], waits: &[(u64, usize)], lag: usize) -> bool {
    let (mut products, mut squared_products, mut squares) = (0.0, 0.0, 0.0);
    for at in lag..calls.len() {
        let wait_ns = waits[at].0 as f64 - waits[at - lag].0 as f64;
        let duration_ns = calls[at].duration_ns() as f64 - calls[at - lag].duration_ns() as f64;
        products += wait_ns * duration_ns;
        squared_products += (wait_ns * duration_ns).powi(2);
        squares += wait_ns * wait_ns;
    }
    products > squares * TUNING.agreement
        && ln_normal_tail(products / f64::sqrt(squared_products)) < TUNING.alpha.ln()
}

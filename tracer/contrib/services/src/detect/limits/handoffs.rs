//! Finds a limit whose wait comes before the span.
//!
//! The number of calls in flight then has a ceiling. A ceiling alone proves nothing, since a load
//! generator with three clients has one too. The proof is the handoff: a call that was due while
//! all slots were taken starts just when one becomes free. A binomial test rules out coincidence.

use std::ops::Range;

use raftlens_analysis::internal::stats::ln_binomial_tail;
use raftlens_analysis::internal::tuning::TUNING;

use super::{Queue, Usage, by_end};
use crate::detect::median_ns;
use crate::extract::row::Limit;
use crate::tuning::SERVICE_TUNING;

/// Returns the limit of `calls`, if their waits add up to `least_ns` nanoseconds.
pub(super) fn find(calls: &mut [Usage], least_ns: f64) -> Option<Queue> {
    let is_fan_out =
        calls.iter().filter(|call| call.is_parallel).count() >= SERVICE_TUNING.min_peers;
    let delays_ns = calls.iter().map(|call| call.start_ns - ready_ns(call, is_fan_out));
    let delays_ns = delays_ns.filter(|ns| *ns as f64 >= TUNING.min_excess_ns);
    let (delayed, total_ns) = delays_ns.fold((0, 0.0), |sum, ns| (sum.0 + 1, sum.1 + ns as f64));
    if delayed < SERVICE_TUNING.min_queued || total_ns < least_ns {
        return None;
    }
    let search = |calls: &mut [Usage]| {
        let ended = by_end(calls);
        let flights = Flights { started: calls, ended: &ended };
        flights.ceilings().into_iter().find_map(|slots| {
            flights.queue(slots, is_fan_out).filter(|queue| queue.total_ns() >= least_ns)
        })
    };
    if let Some(queue) = search(calls) {
        return Some(queue);
    }
    // The limit may apply for a part of the input only.
    let stretch = most_delayed(calls, is_fan_out);
    let is_part = (SERVICE_TUNING.min_queued..calls.len()).contains(&stretch.len());
    if is_part { search(&mut calls[stretch]) } else { None }
}

/// Returns the stretch of calls, which are in order of their start, in which long delays are densest:
/// the maximum subarray (Kadane), with each long delay worth three others.
fn most_delayed(calls: &[Usage], is_fan_out: bool) -> Range<usize> {
    let delay_ns = |call: &Usage| call.start_ns - ready_ns(call, is_fan_out);
    let long_ns = (median_ns(calls.iter().map(delay_ns)) as f64 * TUNING.slow_ratio)
        .max(TUNING.min_excess_ns);
    let (mut best, mut most, mut from, mut sum) = (0..0, 0_i64, 0, 0_i64);
    for (at, call) in calls.iter().enumerate() {
        sum += if delay_ns(call) as f64 >= long_ns { 3 } else { -1 };
        if sum <= 0 {
            (from, sum) = (at + 1, 0);
        } else if sum > most {
            (best, most) = (from..at + 1, sum);
        }
    }
    best
}

/// Returns when a call could have started, in nanoseconds since the Unix epoch.
fn ready_ns(call: &Usage, is_fan_out: bool) -> u64 {
    if is_fan_out { call.batch_ns } else { call.idle_ns }
}

/// The same calls in order of their start and of their end.
struct Flights<'a> {
    started: &'a [Usage],
    ended: &'a [Usage],
}

impl Flights<'_> {
    /// Returns the number of calls in flight at a time.
    fn at(&self, ns: u64) -> usize {
        self.started.partition_point(|call| call.start_ns <= ns) - self.ended_by(ns)
    }

    fn ended_by(&self, ns: u64) -> usize {
        self.ended.partition_point(|call| call.end_ns <= ns)
    }

    /// Returns the numbers of calls in flight that are common and rarely exceeded. Rounded times,
    /// and a slot that is released just before its span ends, exceed a true limit briefly.
    fn ceilings(&self) -> Vec<usize> {
        let mut time_ns = vec![0.0];
        let (mut started, mut now_ns) = (0, 0);
        for (ended, last) in self.ended.iter().enumerate() {
            while let Some(next) =
                self.started.get(started).filter(|call| call.start_ns <= last.end_ns)
            {
                time_ns[started - ended] += (next.start_ns - now_ns) as f64;
                (started, now_ns) = (started + 1, next.start_ns);
                time_ns.resize(time_ns.len().max(started - ended + 1), 0.0);
            }
            time_ns[started - ended] += (last.end_ns - now_ns) as f64;
            now_ns = last.end_ns;
        }
        let least_ns = time_ns[1..].iter().sum::<f64>() * SERVICE_TUNING.min_share;
        let mut above_ns = 0.0;
        let is_ceiling = |slots: &usize| {
            let (ns, above) = (time_ns[*slots], above_ns);
            above_ns += ns;
            ns >= least_ns && above <= ns * SERVICE_TUNING.max_valley
        };
        (1..time_ns.len()).rev().filter(is_ceiling).collect()
    }

    /// Tests whether calls wait for one of `slots` slots.
    fn queue(&self, slots: usize, is_fan_out: bool) -> Option<Queue> {
        let work_ns = median_ns(self.started.iter().map(Usage::duration_ns));
        // While all slots are taken, one becomes free after this time on average.
        let turn_ns = (work_ns / slots as u64).max(1);
        let tolerance_ns = ((turn_ns as f64 * SERVICE_TUNING.handoff_fraction) as u64)
            .clamp(SERVICE_TUNING.noise_floor_ns as u64, SERVICE_TUNING.simultaneous_ns);
        let delay_ns = |call: &Usage| call.start_ns - ready_ns(call, is_fan_out);
        let predecessor = |call: &Usage| {
            let before_ns = call.start_ns.saturating_sub(tolerance_ns);
            let next = self.ended.get(self.ended_by(before_ns))?;
            // In a sequential loop too, each call starts when the previous one ends.
            let is_handoff = (next.request != call.request || call.is_parallel && slots > 1)
                && next.start_ns < before_ns
                && next.end_ns <= call.start_ns.saturating_add(tolerance_ns)
                && self.at(before_ns) >= slots
                && self.at(call.start_ns.saturating_add(tolerance_ns)) <= slots;
            is_handoff.then_some(*next)
        };
        let predecessors: Vec<Option<Usage>> = self.started.iter().map(predecessor).collect();
        let calls = || self.started.iter().zip(&predecessors);
        // The parent's own work before a call is what calls that find a free slot are delayed by.
        let is_full = |call: &Usage, delay_ns: u64| {
            let ns = ready_ns(call, is_fan_out).saturating_add(delay_ns + tolerance_ns);
            self.at(ns) >= slots + usize::from((call.start_ns..call.end_ns).contains(&ns))
        };
        let free = calls().filter(|(call, before)| before.is_none() && !is_full(call, 0));
        let normal_ns = median_ns(free.map(|(call, _)| delay_ns(call)));
        let (mut due, mut waits) = (0_u64, Vec::new());
        for (call, predecessor) in calls() {
            let wait_ns = delay_ns(call).saturating_sub(normal_ns);
            if is_full(call, normal_ns) {
                due += 1;
                let waited = predecessor.filter(|_| wait_ns > tolerance_ns);
                waits.extend(waited.map(|before| (*call, wait_ns, before)));
            }
        }
        let handoffs = waits.len() as f64 / due.max(1) as f64;
        let coincidence = 1.0 - (-2.0 * tolerance_ns as f64 / turn_ns as f64).exp();
        let is_limit = waits.len() >= SERVICE_TUNING.min_queued
            && handoffs >= SERVICE_TUNING.handoff_share
            && ln_binomial_tail(waits.len() as u64, due, coincidence)
                < SERVICE_TUNING.strict_alpha.ln();
        let handoffs = Some((handoffs, tolerance_ns));
        let limit = Limit { slots, work_ns, handoffs, is_fan_out, ..Limit::default() };
        is_limit.then_some(Queue { limit, waits })
    }
}

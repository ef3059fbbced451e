//! Finds a limit whose wait is inside the span.
//!
//! With `k` slots, the work of a call starts when it arrives or when the `k`-th call before it
//! completes, whichever is later (Lindley, *The theory of queues with a single server*, 1952, for
//! `k` = 1). The limit is the `k` for which the work of queued calls then equals the duration of
//! calls that found the resource idle.
//!
//! Some `k` also fits calls that merely became slower, so completions must also be evenly spaced,
//! and more so than arrivals, by a sign test. Independent durations only add jitter to the arrivals.

use super::{Queue, SLOTS_MAX, Usage, by_end};
use crate::detect::services::detect::median_ns;
use crate::detect::services::extract::row::Limit;
use crate::stats::significance::ln_binomial_tail;
use crate::tuning::TUNING;

/// Returns the limit of `calls`, if their waits add up to `least_ns` nanoseconds.
pub(super) fn find(calls: &mut [Usage], least_ns: f64) -> Option<Queue> {
    let self_ns: f64 = calls.iter().map(|call| call.self_ns as f64).sum();
    if calls.len() <= TUNING.min_queued || self_ns < least_ns {
        return None;
    }
    let ended = by_end(calls);
    let calls: &[Usage] = calls;
    // The first call to complete after an idle period has not queued.
    let is_first = |at: &usize| *at == 0 || ended[at - 1].end_ns <= calls[*at].start_ns;
    let alone_ns = median_ns((0..calls.len()).filter(is_first).map(|at| ended[at].duration_ns()));
    let mean_ns =
        calls.iter().map(|call| call.duration_ns() as f64).sum::<f64>() / calls.len() as f64;
    if (mean_ns - alone_ns as f64) * (calls.len() as f64) < least_ns {
        return None;
    }
    // The log ratio of the work to that duration grows with the number of slots.
    let fit = |slots: usize| {
        let model = Model { started: calls, ended: &ended, slots };
        model.queued().nth(TUNING.min_queued)?;
        let work_ns = median_ns(model.queued().map(|at| model.work_ns(at)));
        Some(((work_ns as f64 / alone_ns.max(1) as f64).ln(), model, work_ns))
    };
    fit(1)?;
    let tried: Vec<usize> = (1..=SLOTS_MAX).collect();
    let fewer = tried.partition_point(|slots| fit(*slots).is_some_and(|fit| fit.0 < 0.0));
    let nearest = (fewer.max(1)..=fewer + 1).filter_map(fit);
    let (_, model, work_ns) = nearest
        .min_by(|a, b| a.0.abs().total_cmp(&b.0.abs()))
        .filter(|fit| fit.0.abs() < TUNING.regression_ratio.ln())?;
    let waits = model.queued().map(|at| (ended[at], model.wait_ns(at), ended[at - model.slots]));
    let limit = Limit { slots: model.slots, work_ns, ..Limit::default() };
    let queue = Queue { limit, waits: waits.collect() };
    let is_limit = queue.is_inside_spans(alone_ns as f64, least_ns)
        && !queue.is_behind_pauses(calls)
        && model.is_evenly_spaced(work_ns);
    is_limit.then_some(queue)
}

/// Calls in order of their start and of their end, served by `slots` slots. Indices are of `ended`.
struct Model<'a> {
    started: &'a [Usage],
    ended: &'a [Usage],
    slots: usize,
}

impl Model<'_> {
    fn wait_ns(&self, at: usize) -> u64 {
        let free_ns = at.checked_sub(self.slots).map_or(0, |before| self.ended[before].end_ns);
        free_ns.saturating_sub(self.ended[at].start_ns)
    }

    fn work_ns(&self, at: usize) -> u64 {
        self.ended[at].duration_ns() - self.wait_ns(at)
    }

    fn queued(&self) -> impl Iterator<Item = usize> {
        (0..self.ended.len()).filter(|at| self.wait_ns(*at) > 0)
    }

    /// Whether completions are `work_ns` apart, and more exactly so than arrivals.
    fn is_evenly_spaced(&self, work_ns: u64) -> bool {
        let error_ns = |at: usize| self.work_ns(at).abs_diff(work_ns);
        let spread = median_ns(self.queued().map(error_ns)) as f64 / work_ns.max(1) as f64;
        spread * (self.slots as f64).sqrt() <= TUNING.max_spacing_spread
            && self.mostly(|at| {
                let apart_ns = self.started[at].start_ns - self.started[at - self.slots].start_ns;
                error_ns(at) < apart_ns.abs_diff(work_ns)
            })
    }

    /// The sign test: whether a condition holds for significantly more than half of the queued calls.
    fn mostly(&self, holds: impl Fn(usize) -> bool) -> bool {
        let with = self.queued().filter(|at| holds(*at)).count() as u64;
        let all = self.queued().count() as u64;
        with * 2 > all && ln_binomial_tail(with, all, 0.5) < TUNING.alpha.ln()
    }
}

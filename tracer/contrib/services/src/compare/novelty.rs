//! Measures in the baseline what was found without it.
//!
//! A candidate that is not significantly new is not thereby old: the baseline may be too small to
//! tell. It is "already present" only if the baseline has it at a similar rate.

use raftlens_analysis::internal::tuning::TUNING;

use super::candidate::{Candidate, Context};
use super::effect::Rate;
use crate::extract::row::Call;
use crate::extract::series::{Observation, Series};

/// Whether the baseline has the slow or failed calls of a candidate at a similar rate.
pub(crate) fn is_in_baseline(cx: &Context<'_>, candidate: &Candidate) -> bool {
    candidate.is_in_baseline.unwrap_or_else(|| {
        rates(cx, candidate).is_some_and(|[now, before]| is_similar(now, before))
    })
}

/// Whether the baseline's rate is above zero, and not far below the input's.
pub(super) fn is_similar(now: Rate, before: Rate) -> bool {
    before.with > 0.0 && before.fraction() * TUNING.novelty_ratio >= now.fraction()
}

/// Returns the rates of a candidate's slow or failed calls in the input and in the baseline.
pub(super) fn rates(cx: &Context<'_>, candidate: &Candidate) -> Option<[Rate; 2]> {
    let of = |series: &Series, has: &dyn Fn(&Observation) -> bool| {
        [series.current(), series.baseline()].map(|calls| Rate::new(calls, has))
    };
    if candidate.is_outcome() {
        let series = cx.series.failures.iter().find(|series| series.key == candidate.key)?;
        return Some(of(series, &|call| call.score > 0.0));
    }
    if let Some(effect) = candidate.effects.first() {
        return Some(of(cx.series.get(effect.key)?, &|call| call.ns >= effect.cutoff_ns()));
    }
    // What remains changes the shape of requests, so the mean number of calls measures it.
    let mut rates = [Rate::default(); 2];
    for (at, row) in cx.data.rows.iter().enumerate() {
        let own = row.calls.iter().filter(|call| call.operation == candidate.key.operation);
        let calls: u64 = own.map(Call::count).sum();
        rates[usize::from(cx.data.baseline().contains(&at))].add(row.weight, calls as f64);
    }
    Some(rates)
}

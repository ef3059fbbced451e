//! The verdict on a request that its client retried.
//!
//! Each attempt is explained alone, like a request. A backoff has the cause of the failure before it. While a
//! leader is down or cut off, its followers refuse the read too, but they have no fault: an attempt that was
//! only refused has the cause of the nearest one that met a fault.

use raftlens_model::WaitState;
use raftlens_model::internal::duration::write_duration;

use super::client_side::describe_sleeps;
use super::evidence::on_store;
use super::parts::Parts;
use super::verdict::{ReadBaseline, explain_attempt, explain_rejection, unknown};
use crate::attribution::raft::attribution::Attribution;
use crate::attribution::timeline::store::{LONG_NS, MIN_SLOW_NS};
use crate::requests::explanation::Explanation;
use crate::stats::periods::{Period, length};

/// One attempt of a request.
#[derive(Clone, Copy)]
pub(super) struct Attempt<'a> {
    pub(super) request: &'a Attribution,
    pub(super) own: &'a Attribution,
    pub(super) index: usize,
}

impl<'a> Attempt<'a> {
    pub(super) fn only(request: &'a Attribution) -> Attempt<'a> {
        Attempt { request, own: request, index: 0 }
    }

    pub(super) fn is_of_several(self) -> bool {
        !self.request.retried.is_empty()
    }

    pub(super) fn backoff(self) -> Period {
        self.request.backoff_after(self.index)
    }

    /// Says how it ended, and where its time went if it took any.
    pub(super) fn evidence(self, state: Option<WaitState>, wait_ns: u64) -> Vec<String> {
        let facts = &self.own.facts;
        let name =
            format!("attempt {}{}", self.request.attempt_number(self.index), on_store(facts.store));
        let took = write_duration(self.own.duration_ns);

        let mut lines = vec![match facts.error_name() {
            Some(error) if self.own.duration_ns < MIN_SLOW_NS => format!("{name} failed: {error}"),
            Some(error) => format!("{name} failed after {took}: {error}"),
            None => format!("{name} took {took}"),
        }];
        if let Some(state) = state.filter(|_| wait_ns >= MIN_SLOW_NS) {
            lines.push(format!("its {}: {}", facts.wait_label(state), write_duration(wait_ns)));
        }
        lines.extend(describe_sleeps(&self.request.facts));
        lines
    }
}

/// Explains a request with several attempts.
pub(super) fn explain_retried(request: &Attribution, context: &ReadBaseline) -> Explanation {
    let attempts = request.retried.iter().enumerate();
    let attempts = Vec::from_iter(attempts.map(|(index, own)| Attempt { request, own, index }));
    let verdicts = Vec::from_iter(attempts.iter().map(|it| explain_attempt(*it, context)));

    // The fault that an attempt waited for on a follower is not why that knew no leader.
    let failure = |attempt: &Attempt<'_>| {
        let is_long = attempt.own.duration_ns >= LONG_NS;
        let rejection = is_long.then(|| explain_rejection(*attempt, context)).flatten();
        rejection
            .filter(Explanation::is_root_cause)
            .unwrap_or_else(|| verdicts[attempt.index].clone())
    };
    let failures = Vec::from_iter(attempts.iter().map(failure));

    let mut parts = Parts::default();
    for attempt in &attempts {
        let (own, verdict) = (attempt.own, &verdicts[attempt.index]);
        let lost_ns = own.duration_ns.saturating_sub(context.normal_ns(own));
        if own.facts.error.is_none() {
            // The attempt that succeeds is mostly a normal one.
            if lost_ns >= LONG_NS.max(context.normal_ns(own)) {
                parts.add_attempt(verdict.clone(), lost_ns);
            }
            continue;
        }

        let cause = cause_of_failure(&attempts, &failures, attempt.index);
        let backoff_ns = length(&attempt.backoff());
        if verdict.names_fault() && lost_ns >= LONG_NS {
            parts.add_attempt(verdict.clone(), lost_ns);
            parts.add(during_backoff(cause, backoff_ns), backoff_ns);
        } else {
            parts.add(during_backoff(cause, backoff_ns), lost_ns.saturating_add(backoff_ns));
        }
    }
    parts.into_verdict().unwrap_or_else(unknown)
}

/// Returns the verdict that explains why the attempt with this index failed.
fn cause_of_failure<'a>(
    attempts: &[Attempt<'_>],
    verdicts: &'a [Explanation],
    index: usize,
) -> &'a Explanation {
    /// Maximum distance of that verdict, in attempts: twice around a group of five, whose members each refuse.
    const MAX_DISTANCE: usize = 10;

    // Its own comes first, then the earlier ones, and then the later ones.
    let nearby = || {
        let earlier = (0..=index).rev();
        let all = earlier.chain((index + 1..attempts.len()).take(MAX_DISTANCE));
        all.filter(|at| attempts[*at].own.facts.error.is_some()).map(|at| &verdicts[at])
    };
    nearby()
        .find(|verdict| verdict.is_root_cause())
        .or_else(|| nearby().find(|verdict| verdict.chain.is_some()))
        .unwrap_or(&verdicts[index])
}

/// Returns the verdict on a failure as that on a backoff, if this took longer than the attempt's own wait.
fn during_backoff(cause: &Explanation, backoff_ns: u64) -> Explanation {
    let mut verdict = Explanation { others: Vec::new(), ..cause.clone() };
    if backoff_ns > verdict.wait_ns {
        (verdict.wait_state, verdict.wait_ns) = (Some(WaitState::Backoff), backoff_ns);
        verdict.period = None;
    }
    verdict
}

//! Chooses the attempts of a retried request that its text, its diagram and its spans in Jaeger show.

use std::cmp::Reverse;

use raftlens_analysis::internal::attribution::Attribution;
use raftlens_analysis::internal::results::figures::count;
use raftlens_analysis::internal::stats::periods::{Period, intersection, length};
use raftlens_analysis::{Election, Explanation, Request, WaitState};

/// Maximum number of attempts that are shown. With their backoffs and the waits of two, they fill a screen.
const MAX_SHOWN: usize = 5;

/// One attempt, and the time from its end to the next one that is shown.
pub(crate) struct ShownAttempt<'a> {
    pub(crate) index: usize,
    pub(crate) number: usize,
    pub(crate) waits: &'a Attribution,
    pub(crate) backoff: Period,
    /// The number of attempts within that time.
    omitted: usize,
    /// Whether the client slept at all. Without that, the time is only its way to the next store.
    has_slept: bool,
}

impl ShownAttempt<'_> {
    /// Returns `attempt 2`.
    pub(crate) fn name(&self) -> String {
        format!("attempt {}", self.number)
    }

    pub(crate) fn backoff_name(&self) -> String {
        match self.omitted {
            0 if self.has_slept => "backoff".to_owned(),
            0 => "between attempts".to_owned(),
            omitted if self.has_slept => format!("backoff and {}", count(omitted, "more attempt")),
            omitted => count(omitted, "more attempt"),
        }
    }

    /// Iterates over the verdicts on its own waits.
    pub(crate) fn verdicts<'r>(
        &self,
        request: &'r Request,
    ) -> impl Iterator<Item = &'r Explanation> {
        let index = self.index;
        verdicts(request)
            .filter(move |it| it.attempt == index && it.wait_state != Some(WaitState::Backoff))
    }
}

/// Iterates over the causes of a request, the main one first.
fn verdicts(request: &Request) -> impl Iterator<Item = &Explanation> {
    let main = request.explanation();
    let others = main.into_iter().flat_map(|it| &it.others).map(|other| &other.explanation);
    main.into_iter().chain(others)
}

/// Returns the first attempt, the last, the one that the verdict is about, and the longest others.
pub(crate) fn shown<'a>(read: &'a Attribution, request: &Request) -> Vec<ShownAttempt<'a>> {
    let attempts = read.attempts();
    let needed = [0, attempts.len() - 1, request.explanation().map_or(0, |it| it.attempt)];

    let mut indices = Vec::from_iter(0..attempts.len());
    indices.sort_by_key(|at| Reverse((needed.contains(at), attempts[*at].duration_ns)));
    indices.truncate(MAX_SHOWN);
    indices.sort_unstable();

    let mut shown = Vec::new();
    for (place, &index) in indices.iter().enumerate() {
        let next = indices.get(place + 1).copied().unwrap_or(index + 1);
        let waits = &attempts[index];

        // After a result there is no backoff.
        let end_ns = if waits.facts.error.is_some() {
            read.backoff_after(next - 1).end
        } else {
            waits.end_ns()
        };
        let number = read.attempt_number(index);
        let omitted = read.attempt_number(next).saturating_sub(number + 1);
        let (backoff, has_slept) = (waits.end_ns()..end_ns, read.facts.has_slept());
        shown.push(ShownAttempt { index, number, waits, backoff, omitted, has_slept });
    }
    shown
}

/// A part of an election, as far as it lies within a wait.
pub(crate) struct ElectionStep {
    pub(crate) name: &'static str,
    pub(crate) store: i64,
    pub(crate) period: Period,
}

/// Returns the steps of the elections within a wait: the winner's election timeout, and its campaign.
pub(crate) fn election_steps(elections: &[Election], wait: &Period) -> Vec<ElectionStep> {
    let mut steps = Vec::new();
    for Election { winner, silent_from_ns, period, .. } in elections {
        let timeout = intersection(&(*silent_from_ns..period.start), wait);
        if wait.contains(&period.start) && length(&timeout) > length(wait) / 10 {
            steps.push(ElectionStep { name: "election timeout", store: *winner, period: timeout });
        }
        if wait.start < period.end && period.end <= wait.end {
            steps.push(ElectionStep {
                name: "election won",
                store: *winner,
                period: intersection(period, wait),
            });
        }
    }
    steps
}

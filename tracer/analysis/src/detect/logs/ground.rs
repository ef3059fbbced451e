//! The three grounds on which a log may name a cause. Without one, it does not show why.

use raftlens_model::WaitState;

use crate::account::logs::waits::LoggedWait;
use crate::account::raft::attribution::Attribution;
use crate::results::causality::Outcomes;
use crate::results::confidence::Confidence;
use crate::results::evidence::Evidence;

/// What entitles a [`Diagnosis`](crate::results::logs::Diagnosis) to its cause.
#[derive(Clone)]
pub(super) enum Ground {
    /// The request's own line measures the step that was slow.
    Step(Step),
    /// A line states the fault itself, such as an error, an election or the size of a response.
    Stated(Evidence),
    /// An event with a duration passed the tests of `trial.rs`.
    Tested(Passed),
}

/// Proof that a request logged how long a step took.
#[derive(Clone, Copy)]
pub(super) struct Step(());

/// Proof that an event failed no test, and that at most one could not be checked.
#[derive(Clone)]
pub(super) struct Passed(Outcomes);

impl Ground {
    /// Returns the ground of a request that spent over half of its duration in these states.
    pub(super) fn mostly_in(request: &Attribution, states: &[WaitState]) -> Option<Ground> {
        let ns: u64 = states.iter().map(|state| request.in_state_ns(*state)).sum();
        (ns > request.duration_ns / 2).then_some(Ground::Step(Step(())))
    }

    /// Returns the ground of a wait that the store logged with its duration.
    pub(super) fn logged_wait(_: &LoggedWait) -> Ground {
        Ground::Step(Step(()))
    }

    /// Returns the ground of an event; `None` if it failed a test, or too few could be checked.
    pub(super) fn tested(outcomes: Outcomes) -> Option<Ground> {
        let is_cause = outcomes.failure().is_none() && outcomes.confidence() > Confidence::Possible;
        is_cause.then_some(Ground::Tested(Passed(outcomes)))
    }
}

impl Passed {
    pub(super) fn into_outcomes(self) -> Outcomes {
        self.0
    }
}

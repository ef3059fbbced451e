//! The three kinds of evidence on which a log may name a cause. Without one, it does not show why.

use raftlens_analysis::Confidence;
use raftlens_analysis::internal::attribution::{Attribution, LoggedWait};
use raftlens_analysis::internal::results::{Evidence, Outcomes};
use raftlens_model::WaitState;

use crate::rules::attribution::details::Detail;

/// What entitles a [`Diagnosis`](raftlens_analysis::internal::results::Diagnosis) to its cause.
#[derive(Clone)]
pub(crate) enum EvidenceKind {
    /// The request's own line measures the step that was slow.
    Step(EvidenceStep),
    /// The subject's own line states the fault.
    Stated(OwnLine),
    /// Any other line passed the tests of `trial.rs`.
    Tested(Passed),
}

/// Proof that a request logged how long a step took.
#[derive(Clone, Copy)]
pub(crate) struct EvidenceStep(());

/// Proof that a line is the request's own error or tag, or is the event in its first field.
#[derive(Clone)]
pub(crate) struct OwnLine(pub(super) Option<Evidence>, ());

/// Proof that an event failed no test, and that at most one could not be checked.
#[derive(Clone)]
pub(crate) struct Passed(pub(super) Outcomes, ());

impl EvidenceKind {
    /// Returns the kind of evidence of a request that spent over half of its duration in these states.
    pub(super) fn mostly_in(request: &Attribution, states: &[WaitState]) -> Option<EvidenceKind> {
        let ns: u64 = states.iter().map(|state| request.in_state_ns(*state)).sum();
        (ns > request.duration_ns / 2).then_some(EvidenceKind::Step(EvidenceStep(())))
    }

    /// Returns the kind of evidence of a wait that the store logged with its duration.
    pub(super) fn logged_wait(_: &LoggedWait) -> EvidenceKind {
        EvidenceKind::Step(EvidenceStep(()))
    }

    /// Returns the kind of evidence of a request whose error has one of these parts.
    pub(super) fn own_error(request: &Attribution, parts: &[&str]) -> Option<EvidenceKind> {
        let error = request.facts.error.as_deref()?;
        parts
            .iter()
            .any(|part| error.contains(part))
            .then_some(EvidenceKind::Stated(OwnLine(None, ())))
    }

    /// Returns the kind of evidence of a request whose line has this tag.
    pub(super) fn own_tag(detail: &Detail, tag: &str) -> Option<EvidenceKind> {
        (detail.tag.as_deref() == Some(tag)).then_some(EvidenceKind::Stated(OwnLine(None, ())))
    }

    /// Returns the kind of evidence of an event; `None` if it failed a test, or too few could be checked.
    pub(super) fn tested(outcomes: Outcomes) -> Option<EvidenceKind> {
        let is_cause = outcomes.failure().is_none() && outcomes.confidence() > Confidence::Possible;
        is_cause.then_some(EvidenceKind::Tested(Passed(outcomes, ())))
    }
}

/// Returns the kind of evidence of an outage or a refusal that is reported by itself, and explains no request.
pub(super) fn of_event(line: Evidence) -> EvidenceKind {
    EvidenceKind::Stated(OwnLine(Some(line), ()))
}

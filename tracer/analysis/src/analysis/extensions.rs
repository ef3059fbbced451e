//! What the pipeline asks the contrib crate for logs.

use std::collections::BTreeSet;

use raftlens_model::internal::assemble::Assembly;
use raftlens_model::{Span, SpanId, TraceId, TraceSet};

use crate::analysis::rounds::{Round, Rounds};
use crate::attribution::raft::attribution::Attribution;
use crate::prepare::window::linked_traces::LinkedTracePart;
use crate::registry::Slot;
use crate::registry::registered;

/// Takes logs and metrics through the rounds. Its methods are in the order of the stages.
#[allow(unused_variables, reason = "the names of the parameters document the defaults")]
pub trait LogIntake: Sync {
    /// Decodes the log events and time series that were `encoded` in a batch, and the details of its requests.
    fn decode(&self, decoded: &mut Slot, batch: &TraceSet, encoded: &[Span]) {}

    /// Takes what was decoded for a round.
    fn add_decoded(&self, rounds: &mut Rounds, decoded: &mut Slot) {}

    /// Begins a round that has logs. Returns whether its spans may be second records of logged requests.
    fn begin_round(
        &self,
        rounds: &mut Rounds,
        parts: &[Assembly<'_, LinkedTracePart<'_>>],
        round: &Round,
    ) -> bool {
        false
    }

    /// Returns whether a root span of such a round is one.
    fn is_second_record(&self, part: &LinkedTracePart<'_>, root: usize) -> bool {
        false
    }

    /// Adds a logged request with its root span. It passes that to a judge, now or at the end.
    fn add_request(&self, rounds: &mut Rounds, request: Attribution, span: SpanId) {}

    /// Ends the stream, and returns the traces whose spans were counted as logged requests.
    fn finish(&self, rounds: &mut Rounds) -> BTreeSet<TraceId> {
        BTreeSet::new()
    }
}

impl LogIntake for () {}
inventory::collect!(&'static dyn LogIntake);

pub(crate) fn logs() -> &'static dyn LogIntake {
    registered::<dyn LogIntake>().unwrap_or(&())
}

pub(crate) fn has_logs() -> bool {
    registered::<dyn LogIntake>().is_some()
}

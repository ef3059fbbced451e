//! What the pipeline, and the explanation of one trace, ask the contrib crates.

use std::collections::BTreeSet;

use raftlens_model::internal::assemble::Assembly;
use raftlens_model::{Span, SpanId, TraceId, TraceSet};

use crate::analysis::rounds::{Round, Rounds};
use crate::attribution::path_breakdown::PathBreakdown;
use crate::attribution::path_breakdown::rows::{TimeTable, rows};
use crate::attribution::raft::attribution::Attribution;
use crate::prepare::window::linked_traces::LinkedTracePart;
use crate::registry::Slot;
use crate::registry::registered;
use crate::results::one_request::{Comparison, TimeReason};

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

/// The rows and the reasons of one request.
pub struct Explained {
    pub time: TimeTable,
    /// The time for which work continued after the response, in nanoseconds.
    pub outlasted_ns: u64,
    pub reasons: Vec<TimeReason>,
}

/// The spans of a request, and the index of its root.
pub type RequestAt<'a, 'b> = (&'a Assembly<'b>, usize);

/// Explains single requests of services.
#[allow(unused_variables, reason = "the names of the parameters document the defaults")]
pub trait ServiceExplanation: Sync {
    /// Explains one request up to its response.
    fn explain(&self, assembly: &Assembly<'_>, root: usize) -> Explained {
        let breakdown = PathBreakdown::new(assembly, root);
        let rows = rows(assembly, &breakdown);
        let time = TimeTable { path: breakdown.path, rows };
        Explained { time, outlasted_ns: breakdown.outlasted_ns, reasons: Vec::new() }
    }

    /// Compares two requests.
    fn compare(&self, before: RequestAt<'_, '_>, after: RequestAt<'_, '_>) -> Option<Comparison> {
        None
    }
}

impl ServiceExplanation for () {}
inventory::collect!(&'static dyn ServiceExplanation);

pub(crate) fn services() -> &'static dyn ServiceExplanation {
    registered::<dyn ServiceExplanation>().unwrap_or(&())
}

pub(crate) fn has_services() -> bool {
    registered::<dyn ServiceExplanation>().is_some()
}

//! What the explanation of one request asks the contrib crate for services.

use raftlens_analysis::internal::attribution::PathBreakdown;
use raftlens_analysis::internal::registry::registered;
use raftlens_model::internal::assemble::Assembly;

use crate::one_request::results::{Comparison, TimeReason};
use crate::one_request::rows::{TimeTable, rows};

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

//! The pictures that the contrib crate for logs draws.

use raftlens_analysis::internal::registry::registered;
use raftlens_analysis::{Analysis, Finding, Request};
use raftlens_model::internal::assemble::Assembly;

use crate::request_view::RequestView;

/// Draws what logs and metrics record.
#[allow(unused_variables, reason = "the names of the parameters document the defaults")]
pub trait LogDrawing: Sync {
    /// Draws a logged request.
    fn draw_request(
        &self,
        analysis: &Analysis,
        assembly: &Assembly<'_>,
        request: &Request,
    ) -> Option<RequestView> {
        None
    }

    /// Draws a finding that has no request.
    fn draw_finding(&self, analysis: &Analysis, finding: &Finding) -> Option<RequestView> {
        None
    }
}

impl LogDrawing for () {}
inventory::collect!(&'static dyn LogDrawing);

pub(crate) fn logs() -> &'static dyn LogDrawing {
    registered::<dyn LogDrawing>().unwrap_or(&())
}

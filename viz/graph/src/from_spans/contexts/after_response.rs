//! Finds the work that a server does after it has sent its response.

use raftlens_model::internal::request_names::ROUTE;
use raftlens_model::{Span, SpanKind};

use super::forest::{Callee, Forest};
use super::overlaps::TICK_NS;

/// Such work has at most 1/N of its time before the response. A hook starts just before its server span ends.
const EARLY_DIVISOR: u64 = 10;
/// Maximum number of spans between it and its server span, which keeps the work linear.
const MAX_DISTANCE: usize = 16;

impl Forest<'_, '_> {
    /// Whether a callee runs after the end of the nearest server span above it.
    pub(super) fn is_after_response(&self, callee: &Callee) -> bool {
        let span = self.span(callee.span);
        let is_server = |it: &&Span| it.kind == SpanKind::Server || it.attribute(ROUTE).is_some();

        // Below other work that is late already, that goes without saying.
        let callers = self.callers_of(callee.span).take(MAX_DISTANCE).map(|at| self.span(at));
        let mut last_end_ns = 0;
        let mut callers = callers.inspect(|caller| last_end_ns = last_end_ns.max(caller.end_ns));
        let Some(server) = callers.find(is_server) else { return false };
        let end_ns = server.end_ns.saturating_add(TICK_NS);

        // Another process has another clock, so only a span that nobody waits for is known to be late there.
        (callee.is_detached || !self.is_remote(server, span))
            && last_end_ns <= end_ns
            && span.end_ns > end_ns
            && server.end_ns.saturating_sub(span.start_ns) <= span.duration_ns() / EARLY_DIVISOR
    }
}

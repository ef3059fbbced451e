//! The critical path and slack of one request. Requests are independent, so this runs in parallel.

use raftlens_model::internal::assemble::Assembly;
use raftlens_model::internal::view::{SpanSet, SpanView};

use crate::attribution::path_breakdown::PathBreakdown;
use crate::attribution::slack::{Times, slacks, times_on_path};
use crate::stats::span_hash;

/// A request whose critical path is known.
pub(crate) struct WalkedRequest {
    pub(crate) breakdown: PathBreakdown,
    /// The critical-path time of each span, in nanoseconds.
    pub(super) times: Times,
    /// The slack of each span off the critical path, in nanoseconds.
    pub(super) slacks: Times,
    /// The number of requests that it represents: the inverse of its sampling probability.
    pub(super) weight: f64,
    /// The weight as an integer, rounded stochastically by the request's hash to avoid bias.
    pub(super) count: u64,
}

/// Walks the request with root span `root`, in O(n log n) time for n spans.
pub(crate) fn walk<S: SpanSet>(
    assembly: &Assembly<'_, S>,
    root: usize,
    weight: f64,
) -> WalkedRequest {
    let breakdown = PathBreakdown::new(assembly, root);
    let times = times_on_path(&breakdown.path);
    let slacks = slacks(assembly, root, &times);
    let hash =
        assembly.traces().view(root).map_or(0, |span| span_hash(span.trace_id(), span.span_id()));
    let count = (weight + f64::from(hash as u32) / 2_f64.powi(32)) as u64;
    WalkedRequest { breakdown, times, slacks, weight, count }
}

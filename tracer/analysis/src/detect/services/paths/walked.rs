//! The critical path and slack of one request. Requests are independent, so this runs in parallel.

use raftlens_model::assemble::Assembly;
use raftlens_model::view::{SpanSet, SpanView};

use crate::account::critical_path::{CriticalPath, recorded_path};
use crate::account::slack::{Times, slacks, times_on_path};
use crate::account::waits;
use crate::detect::services::extract::tree::Request;
use crate::stats::span_hash;

/// A request whose critical path is known.
pub(crate) struct WalkedRequest {
    pub(crate) path: CriticalPath,
    /// The duration of async work after the path, in nanoseconds.
    pub(super) outlasted_ns: u64,
    /// The critical-path time of each span, in nanoseconds.
    pub(super) times: Times,
    /// The slack of each span off the critical path, in nanoseconds.
    pub(super) slacks: Times,
    pub(super) request: Request,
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
    let (mut path, outlasted_ns) = recorded_path(assembly, root);
    let waits = waits::follow(assembly, &mut path);
    let times = times_on_path(&path);
    let slacks = slacks(assembly, root, &times);
    let request = Request::new(assembly, &path).with_waits(waits);
    let hash =
        assembly.traces().view(root).map_or(0, |span| span_hash(span.trace_id(), span.span_id()));
    let count = (weight + f64::from(hash as u32) / 2_f64.powi(32)) as u64;
    WalkedRequest { path, outlasted_ns, times, slacks, request, weight, count }
}

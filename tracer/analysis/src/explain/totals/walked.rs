//! The critical path and slack of one request. It needs no other request, so any thread computes it.

use crate::explain::critical_path::{CriticalPath, request_path};
use crate::explain::requests::{Request, request_hash};
use crate::explain::totals::slack::{Times, slacks, times_on_path};
use raftlens_model::assemble::Assembly;
use raftlens_model::view::{SpanSet, SpanView};

/// A request whose critical path is known.
pub(crate) struct Walked {
    pub(crate) path: CriticalPath,
    /// The length of async work after the path, in nanoseconds.
    pub(super) outlasted_ns: u64,
    /// The time of each span on the path.
    pub(super) times: Times,
    /// The slack of each other span.
    pub(super) slacks: Times,
    pub(super) request: Request,
    /// The number of requests that it stands for: the inverse of its sampling probability.
    pub(super) weight: f64,
    /// The weight as a whole number, rounded up or down by its hash, without bias.
    pub(super) count: u64,
}

/// Walks the request that starts at span `root`, in time O(n log n) of its spans.
pub(crate) fn walk<S: SpanSet>(assembly: &Assembly<'_, S>, root: usize, weight: f64) -> Walked {
    let (path, outlasted_ns) = request_path(assembly, root);
    let times = times_on_path(&path);
    let slacks = slacks(assembly, root, &times);
    let request = Request::new(assembly, &path);
    let hash =
        assembly.traces().view(root).map_or(0, |it| request_hash(it.trace_id(), it.span_id()));
    let count = (weight + f64::from(hash as u32) / 2_f64.powi(32)) as u64;
    Walked { path, outlasted_ns, times, slacks, request, weight, count }
}

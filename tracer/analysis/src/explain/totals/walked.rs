//! What is found of one request without a look at any other, and so on any thread.

use crate::explain::critical_path::{CriticalPath, request_path};
use crate::explain::requests::{Request, leave_out_acknowledgements};
use crate::explain::totals::slack::{Times, slacks, times_on_path};
use raftlens_model::assemble::Assembly;
use raftlens_model::view::SpanSet;

/// A request whose spans were walked.
pub(crate) struct Walked {
    pub(crate) path: CriticalPath,
    /// For how long work went on behind the path.
    pub(super) outlasted_ns: u64,
    /// Of the spans on the path.
    pub(super) times: Times,
    /// Of the others.
    pub(super) slacks: Times,
    /// Without delayed acknowledgements, and the places of the calls that had one.
    pub(super) request: Request,
    pub(super) late: Vec<usize>,
}

/// Walks the request that begins at span `root`. Takes time proportional to its spans, but for sorting.
pub(crate) fn walk<S: SpanSet>(assembly: &Assembly<'_, S>, root: usize) -> Walked {
    let (path, outlasted_ns) = request_path(assembly, root);
    let times = times_on_path(&path);
    let slacks = slacks(assembly, root, &times);
    let mut request = Request::new(assembly, &path);
    let late = leave_out_acknowledgements(assembly, &mut request);
    Walked { path, outlasted_ns, times, slacks, request, late }
}

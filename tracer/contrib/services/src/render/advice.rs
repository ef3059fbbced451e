//! The advice for findings on services that are not a pattern. `patterns.rs` has that for patterns.

use raftlens_analysis::internal::results::FindingLabel;

use super::patterns::{Callee, pattern_help};

/// Returns the usual advice for a label. A report may be more specific, for example about a database.
pub(crate) fn for_label(label: FindingLabel) -> Option<&'static str> {
    match label {
        FindingLabel::Pattern(pattern) => Some(pattern_help(pattern, Callee::Other)),
        FindingLabel::FewerCalls => Some(FEWER_CALLS),
        _ => None,
    }
}

/// For a call that Envoy's fault filter delayed.
pub(crate) const INJECTED_DELAY: &str =
    "remove the fault injection; in Istio, that is `fault.delay` of a VirtualService";

/// For an operation that has stopped making a call.
pub(crate) const FEWER_CALLS: &str = "if that is not intended, look for an early return or a swallowed exception, and check that the spans of the call are still exported";

/// For a task that waited for its first poll.
pub(crate) const NO_FREE_WORKER: &str = "all worker threads were busy: look for tasks that block or compute (tokio-console), and check the size of the thread pool";

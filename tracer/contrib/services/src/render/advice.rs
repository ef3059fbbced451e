//! The advice for findings on services that are not a pattern. `patterns.rs` has that for patterns.

use raftlens_analysis::internal::results::label::FindingLabel;

use super::patterns::{Callee, pattern_help};

/// Returns the usual advice for a label. A report may be more specific, for example about a database.
pub(crate) fn for_label(label: FindingLabel) -> Option<&'static str> {
    match label {
        FindingLabel::Pattern(pattern) => Some(pattern_help(pattern, Callee::Other)),
        _ => None,
    }
}

/// For a call that Envoy's fault filter delayed.
pub(crate) const INJECTED_DELAY: &str =
    "remove the fault injection; in Istio, that is `fault.delay` of a VirtualService";

/// For a task that waited for its first poll.
pub(crate) const NO_FREE_WORKER: &str = "all worker threads were busy: look for tasks that block or compute (tokio-console), and check the size of the thread pool";

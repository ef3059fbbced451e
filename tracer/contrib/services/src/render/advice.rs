//! The advice for findings on services that are not a pattern. `patterns.rs` has that for patterns.

use raftlens_analysis::internal::results::label::FindingLabel;

use super::patterns::{Callee, pattern_help};

pub(super) const EARLY_RETURN: &str =
    "look for an unreported exception or an early return, or for lost spans";
pub(super) const EXTRA_CALL: &str =
    "if this is a cache miss, check the hit rate and the TTL; otherwise make the call cheaper";
pub(super) const LOST_PARALLELISM: &str =
    "look for a smaller pool, a new lock, or calls that are now awaited one by one";

/// Returns the usual advice for a label. A report may be more specific, for example about a database.
pub(crate) fn for_label(label: FindingLabel) -> Option<&'static str> {
    match label {
        FindingLabel::Pattern(pattern) => Some(pattern_help(pattern, Callee::Other)),
        FindingLabel::EarlyReturn => Some(EARLY_RETURN),
        FindingLabel::ExtraCall => Some(EXTRA_CALL),
        FindingLabel::LostParallelism => Some(LOST_PARALLELISM),
        _ => None,
    }
}

/// For a call that Envoy's fault filter delayed.
pub(crate) const INJECTED_DELAY: &str =
    "remove the fault injection; in Istio, that is `fault.delay` of a VirtualService";

/// For a task that waited for its first poll.
pub(crate) const NO_FREE_WORKER: &str = "all worker threads were busy: look for tasks that block or compute (tokio-console), and check the size of the thread pool";

//! Adapter for Application Insights, where the parent of a root span is the operation itself.

use raftlens_formats::internal::format::Record;

/// Returns whether `parent_id` marks the span as a root.
pub(crate) fn is_root_reference(record: &Record<'_>, parent_id: &str, trace_id: &str) -> bool {
    parent_id == trace_id && record.has("operationid")
}

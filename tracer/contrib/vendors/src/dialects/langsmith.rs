//! Adapter for LangSmith's updates of a run, which may identify it only by its path.

use raftlens_formats::internal::format::Record;

/// Extracts the run id from `dotted_order`: the time and id of each ancestor and of the run itself.
pub(crate) fn span_id(record: &Record<'_>) -> Option<String> {
    record.text(&["dottedorder"])?.rsplit_once('Z').map(|(_, id)| id.to_owned())
}

//! Adapter for version 2 of Google Cloud Trace, where `name` is `projects/P/traces/T/spans/S`.

use raftlens_formats::internal::format::Record;

/// Extracts the trace id from the resource name.
pub(crate) fn trace_id(record: &Record<'_>) -> Option<String> {
    let name = record.text(&["name"])?;
    let mut segments = name.strip_prefix("projects/")?.split('/').skip(1);
    (segments.next() == Some("traces")).then(|| segments.next().map(str::to_owned))?
}

/// Returns the display name of a span that has a resource name.
pub(super) fn name(record: &Record<'_>) -> Option<String> {
    record.text(&["displayname.value"]).filter(|_| trace_id(record).is_some())
}

//! The tags that carry span data for which Jaeger JSON has no field.
//!
//! The OpenTelemetry names come from the specification's Jaeger mapping, which Jaeger's UI
//! understands. The `raftlens.` names are ours and hold nanoseconds, link attributes and nested
//! values. The reader consumes all of them, so they never appear as attributes.

/// Tag: the span's kind, in lower case.
pub(crate) const KIND: &str = "span.kind";
/// Tag: `OK` or `ERROR`.
pub(crate) const STATUS_CODE: &str = "otel.status_code";
/// Tag: the error message.
pub(super) const STATUS_DESCRIPTION: &str = "otel.status_description";
/// Tag: `true` on a failed span, which the UI marks red.
pub(crate) const ERROR: &str = "error";
/// Tag: instrumentation scope.
pub(crate) const SCOPE_NAME: &str = "otel.scope.name";
/// Tag: the scope's version.
pub(crate) const SCOPE_VERSION: &str = "otel.scope.version";
/// Tag: the scope's name in files written before 2022.
pub(crate) const LIBRARY_NAME: &str = "otel.library.name";
/// Tag: the scope's version in those older files.
pub(crate) const LIBRARY_VERSION: &str = "otel.library.version";
/// Tag: W3C trace state.
pub(crate) const TRACE_STATE: &str = "w3c.tracestate";
/// Tag: number of attributes that the producer dropped.
pub(crate) const DROPPED_ATTRIBUTES: &str = "otel.dropped_attributes_count";
/// Tag: number of events that the producer dropped.
pub(crate) const DROPPED_EVENTS: &str = "otel.dropped_events_count";
/// Tag: number of links that the producer dropped.
pub(crate) const DROPPED_LINKS: &str = "otel.dropped_links_count";
/// Tag: the exact start, in nanoseconds since the epoch.
pub(crate) const START_NS: &str = "raftlens.start_ns";
/// Tag: the exact duration, in nanoseconds.
pub(super) const DURATION_NS: &str = "raftlens.duration_ns";
/// Tag: the links with all their details, as OTLP JSON.
pub(crate) const LINKS: &str = "raftlens.links";
/// Tag: list and map attributes, as OTLP JSON. A readable copy is written as well.
pub(super) const NESTED: &str = "raftlens.nested";
/// Log field: the exact time of the event, in nanoseconds since the epoch.
pub(crate) const TIME_NS: &str = "raftlens.time_ns";
/// Prefix that escapes an attribute key which collides with one of the names above.
pub(super) const ESCAPE: &str = "raftlens.attribute.";
/// Log field: the event's name.
pub(crate) const EVENT: &str = "event";
/// Log field: the event's name in files written before OpenTelemetry.
pub(super) const MESSAGE: &str = "message";
/// Link attribute: the type of an additional reference, under OpenTelemetry's name.
pub(super) const REFERENCE_TYPE: &str = "opentracing.ref_type";
/// Its value for a second parent.
pub(super) const CHILD_OF_LINK: &str = "child_of";
/// The UI's name for a process without a service name.
pub(crate) const UNKNOWN_SERVICE: &str = "unknown-service";

/// Returns whether a span attribute key collides with one of these tags and must be escaped.
pub(super) fn is_reserved(key: &str) -> bool {
    key.starts_with("raftlens.")
        || matches!(
            key,
            KIND | STATUS_CODE
                | STATUS_DESCRIPTION
                | ERROR
                | SCOPE_NAME
                | SCOPE_VERSION
                | LIBRARY_NAME
                | LIBRARY_VERSION
                | TRACE_STATE
                | DROPPED_ATTRIBUTES
                | DROPPED_EVENTS
                | DROPPED_LINKS
        )
}

/// Returns whether a log field key must be escaped.
pub(super) fn is_reserved_in_log(key: &str) -> bool {
    key.starts_with("raftlens.") || matches!(key, EVENT | DROPPED_ATTRIBUTES)
}

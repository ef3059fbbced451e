//! The Chrome Trace Event Format, which Perfetto and `chrome://tracing` open.
//!
//! The writer emits one process per node (a resource, split by the attributes in [`NODE_KEYS`]).
//! The spans of one trace on one node are nestable async events (`b`/`e`) with the trace's id, on
//! several tracks if they do not nest. A span event is an async instant (`n`). A link is a flow
//! between two `n` events, because the older `s`/`f` events bind only to thread slices and both
//! viewers would drop them. Timestamps start near zero, because a double cannot hold nanoseconds
//! since 1970; [`ANCHOR`] stores the origin.
//!
//! Everything that viewers do not need is stored in `args` under the keys defined here, so our own
//! files round-trip. Third-party files have no ids; [`ids`] generates them.

// An event has 200 bytes and is moved between lists many times.
#![allow(clippy::vec_box, clippy::boxed_local)]

mod args;
mod document;
mod event;
mod event_queue;
mod flows;
mod futures;
mod groups;
mod ids;
mod ignored;
mod lanes;
mod long_document;
mod nodes;
mod own;
mod pairs;
mod read;
mod slices;
mod spans;
mod threads;
mod tracks;
mod value;
mod write;

pub(super) use read::ChromeJson;
pub(super) use write::document as write;

/// Attributes that distinguish the nodes of one service, each with a prefix for its value. They are
/// looked up in the resource and in the span, or else in its ancestors.
const NODE_KEYS: [(&str, &str); 2] = [("service.instance.id", ""), ("raft.store_id", "store ")];

/// File-level key: the time origin in nanoseconds since the Unix epoch, as a string.
const ANCHOR: &str = "anchor_ns";
/// Key in a `process_name` event: the resource attributes.
const RESOURCE: &str = "resource";

/// The span's index in the set. Every event has it, to identify its span.
const SPAN: &str = "span";
/// The event's position in the span.
const EVENT: &str = "event";
/// Marks an `n` event that only carries a flow.
const FLOW: &str = "flow";
const TRACE_ID: &str = "trace_id";
const SPAN_ID: &str = "span_id";
const PARENT_SPAN_ID: &str = "parent_span_id";
const KIND: &str = "kind";
const STATUS: &str = "status";
const STATUS_MESSAGE: &str = "status_message";
const SCOPE: &str = "scope";
const SCOPE_VERSION: &str = "scope_version";
const TRACE_STATE: &str = "trace_state";
const FLAGS: &str = "flags";
const ATTRIBUTES: &str = "attributes";
const LINKS: &str = "links";
const DROPPED_ATTRIBUTES: &str = "dropped_attributes";
const DROPPED_EVENTS: &str = "dropped_events";
const DROPPED_LINKS: &str = "dropped_links";
/// Exact times as strings, used when the event's microseconds are not precise enough.
const START_NS: &str = "start_ns";
const END_NS: &str = "end_ns";
const TIME_NS: &str = "time_ns";

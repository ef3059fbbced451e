//! Semantic conventions: the attribute, event and link names that place a span in a chart.
//!
//! They are plain OpenTelemetry data that any service may record. A trace without them is drawn
//! with a node per operation and a cluster per service.
//!
//! | where | key | meaning |
//! |---|---|---|
//! | span | `owner` | enclosing clusters, outermost first, joined by `/`: `LocalReader/leader lease`; only beside `code.function.name` |
//! | span | `code.function.name` | node id: `Peer::inspect` |
//! | span | `code.file.path`, `code.line.number` | source location of the function |
//! | span or link | `raftlens.queue` | the queue that the span's work came through: `Peer.pending_reads` |
//! | event `case` | `title`, `owner`, `from`, `flow` | a branch taken: `LeaseState::Suspect` |
//! | event `variable` | the same | a value read or produced: `Lease::bound` |
//! | event `struct` | the same, `fields`, `port` | a record: `fields` are its field names joined by `\|`, `port` the field that the edge attaches to |
//! | event `data` | `from` or `to` | the id of a node that the span takes a value from, or gives one to |
//! | link | `link.kind` | the handoff: `mailbox`, `callback`, `batch`, `read_index_round`, `apply`, `message` |
//!
//! An event's edge starts at the function of its span, or at the node whose id is `from`.
//! Its `flow` is `call` or `data`; without it a `case` is `data` and the others are `call`.

use crate::{Resource, Span, Value, find};

/// The clusters that enclose a node, outermost first, joined by `/`.
pub const OWNER: &str = "owner";
/// The id of a node: `Type::function`.
pub const FUNCTION: &str = "code.function.name";
/// The file of a function.
pub const FILE: &str = "code.file.path";
/// The line of a function.
pub const LINE: &str = "code.line.number";
/// Event: a branch that was taken.
pub const EVENT_CASE: &str = "case";
/// Event: a value that was read or produced.
pub const EVENT_VARIABLE: &str = "variable";
/// Event: a record that was read or produced.
pub const EVENT_STRUCT: &str = "struct";
/// Event: a value passes between the span and another node. It has no node of its own.
pub const EVENT_DATA: &str = "data";
/// Attribute of [`EVENT_DATA`]: id of the node that receives the value.
pub const TO: &str = "to";
/// Span or link attribute: the queue through which the span's parent, or the linked span, handed it its work.
pub const QUEUE: &str = "raftlens.queue";
/// Event attribute: id and title of the node.
pub const TITLE: &str = "title";
/// Event attribute: id of the edge's source node, if it is not the span's function.
pub const FROM: &str = "from";
/// Event attribute: `call` or `data`.
pub const FLOW: &str = "flow";
/// Event attribute: field names of a record, joined by `|`.
pub const FIELDS: &str = "fields";
/// Event attribute: the field that the edge attaches to.
pub const PORT: &str = "port";
/// Link attribute: the kind of handoff.
pub const LINK_KIND: &str = "link.kind";
/// Service of a resource.
pub const SERVICE_NAME: &str = "service.name";

/// Resource attribute: the origin of the spans; `log` if they were derived from a log.
pub const SOURCE: &str = "raftlens.source";

/// Whether the spans of a resource were derived from a node's log.
pub fn is_of_log(resource: &Resource) -> bool {
    find(&resource.attributes, SOURCE).and_then(Value::as_str) == Some("log")
}

/// Returns the clusters that a span states. Without a function name, `owner` is just an argument that
/// `#[instrument]` recorded.
pub fn owner_of(span: &Span) -> Option<&str> {
    span.text(OWNER).filter(|_| span.attribute(FUNCTION).is_some())
}

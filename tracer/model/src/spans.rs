//! The span model: plain data that readers produce and writers, analyses and charts consume.
//!
//! A [`TraceSet`] holds the spans of any number of traces. Timestamps are nanoseconds since the
//! Unix epoch, and ids are OpenTelemetry's raw ids. Nothing here depends on how spans were
//! collected.

use std::fmt;

/// A reference-counted string, one word wide.
pub use arcstr::ArcStr;

/// A 128-bit trace id; all zero is "no trace".
#[derive(Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, Default)]
pub struct TraceId(pub u128);

/// A 64-bit span id; zero is "no span".
#[derive(Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, Default)]
pub struct SpanId(pub u64);

impl fmt::Display for TraceId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:032x}", self.0)
    }
}

impl fmt::Debug for TraceId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl fmt::Display for SpanId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.0)
    }
}

impl fmt::Debug for SpanId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// An attribute value, like OpenTelemetry's `AnyValue`.
///
/// Traces are mostly attributes, so rare variants are boxed to keep a value at two words. The
/// discriminant fills the first word, so that a move copies two words and not individual bytes.
#[derive(Clone, Debug, PartialEq)]
#[repr(u64)]
pub enum Value {
    /// A string.
    Str(ArcStr),
    /// A boolean.
    Bool(bool),
    /// A signed 64-bit integer.
    Int(i64),
    /// A 64-bit float.
    Double(f64),
    /// Raw bytes.
    Bytes(Box<Vec<u8>>),
    /// A list of values, of any mix of types.
    Array(Box<Vec<Value>>),
    /// Nested attributes.
    Map(Box<Vec<Attribute>>),
}

/// A key-value pair.
#[derive(Clone, Debug, PartialEq)]
pub struct Attribute {
    /// The name, e.g. `read.mode`.
    pub key: ArcStr,
    /// The value.
    pub value: Value,
}

/// The entity that produced a group of spans: a service and its process.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct Resource {
    /// All attributes, `service.name` among them.
    pub attributes: Vec<Attribute>,
}

crate::enum_table! {
    /// The role of a span in communication between services.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
    pub enum SpanKind {
        /// Not specified.
        #[default]
        Unspecified = [""],
        /// Work inside one process.
        Internal = ["internal"],
        /// The receiving side of a call.
        Server = ["server"],
        /// The calling side of a call.
        Client = ["client"],
        /// The sending side of a message.
        Producer = ["producer"],
        /// The receiving side of a message.
        Consumer = ["consumer"],
    }

    /// All kinds.
    pub const ALL;
    /// Returns the name in Jaeger and Chrome files; empty if unspecified.
    pub fn name = 0;
}

impl SpanKind {
    /// Parses a name such as `server`, in any case.
    pub fn from_name(name: &str) -> Option<SpanKind> {
        let mut named = SpanKind::ALL.into_iter().filter(|kind| *kind != SpanKind::Unspecified);
        named.find(|kind| name.eq_ignore_ascii_case(kind.name()))
    }
}

/// The outcome of a span.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub enum Status {
    /// No status was set.
    #[default]
    Unset,
    /// Explicitly marked as successful.
    Ok,
    /// An error, with its message.
    Error(ArcStr),
}

/// A timestamped event within a span.
#[derive(Clone, Debug, PartialEq)]
pub struct SpanEvent {
    /// The timestamp, in nanoseconds since the Unix epoch.
    pub time_ns: u64,
    /// The event name, e.g. `case`.
    pub name: ArcStr,
    /// The event's attributes.
    pub attributes: Vec<Attribute>,
    /// The number of attributes that the producer dropped.
    pub dropped_attributes: u32,
}

/// A follows-from link to a span in the same or another trace.
#[derive(Clone, Debug, PartialEq)]
pub struct Link {
    /// The trace id of the linked span.
    pub trace_id: TraceId,
    /// The id of the linked span.
    pub span_id: SpanId,
    /// W3C trace state, as text; empty when there is none.
    pub trace_state: ArcStr,
    /// The link's attributes; `link.kind` is the kind of handoff.
    pub attributes: Vec<Attribute>,
    /// The number of attributes that the producer dropped.
    pub dropped_attributes: u32,
    /// OTLP flags: W3C trace flags in bits 0-7, remote flags above.
    pub flags: u32,
}

/// One traced operation. The default has zero ids and timestamps and an empty name.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct Span {
    /// The trace id.
    pub trace_id: TraceId,
    /// The span id, unique within the trace.
    pub span_id: SpanId,
    /// The parent's id; `None` for a root span.
    pub parent_span_id: Option<SpanId>,
    /// W3C trace state, as text; empty when there is none.
    pub trace_state: ArcStr,
    /// OTLP flags: W3C trace flags in bits 0-7, remote flags above.
    pub flags: u32,
    /// The name of the operation.
    pub name: ArcStr,
    /// The span kind.
    pub kind: SpanKind,
    /// Start, in nanoseconds since the Unix epoch.
    pub start_ns: u64,
    /// End, in nanoseconds since the Unix epoch; never before the start in what raftlens writes.
    pub end_ns: u64,
    /// Index into [`TraceSet::resources`].
    pub resource: u32,
    /// The instrumentation scope's name; empty when there is none.
    pub scope_name: ArcStr,
    /// The instrumentation scope's version; empty when there is none.
    pub scope_version: ArcStr,
    /// The span's attributes.
    pub attributes: Vec<Attribute>,
    /// The number of attributes that the producer dropped.
    pub dropped_attributes: u32,
    /// The span's events, in time order as recorded.
    pub events: Vec<SpanEvent>,
    /// The number of events that the producer dropped.
    pub dropped_events: u32,
    /// Links to the spans that this span follows from.
    pub links: Vec<Link>,
    /// The number of links that the producer dropped.
    pub dropped_links: u32,
    /// The span's status.
    pub status: Status,
}

/// The spans of any number of traces, with the resources that they came from.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct TraceSet {
    /// The resources that produced the spans.
    pub resources: Vec<Resource>,
    /// The spans, in the order in which they were read or recorded.
    pub spans: Vec<Span>,
}

impl TraceSet {
    /// Appends the spans and resources of `more`, adjusting its resource indices.
    pub fn append(&mut self, more: TraceSet) {
        let TraceSet { resources, mut spans } = more;
        let offset = u32::try_from(self.resources.len()).unwrap_or(u32::MAX);
        for span in &mut spans {
            span.resource = span.resource.saturating_add(offset);
        }
        self.resources.extend(resources);
        self.spans.append(&mut spans);
    }
}

/// Returns the value of the first attribute named `key`.
pub fn find<'a>(attributes: &'a [Attribute], key: &str) -> Option<&'a Value> {
    attributes.iter().find(|attribute| &*attribute.key == key).map(|attribute| &attribute.value)
}

impl From<Vec<u8>> for Value {
    fn from(bytes: Vec<u8>) -> Self {
        Value::Bytes(Box::new(bytes))
    }
}

impl From<Vec<Value>> for Value {
    fn from(values: Vec<Value>) -> Self {
        Value::Array(Box::new(values))
    }
}

impl From<Vec<Attribute>> for Value {
    fn from(attributes: Vec<Attribute>) -> Self {
        Value::Map(Box::new(attributes))
    }
}

impl Value {
    /// The text of a [`Value::Str`].
    pub fn as_str(&self) -> Option<&str> {
        match self {
            Value::Str(text) => Some(text),
            _ => None,
        }
    }

    /// The number of a [`Value::Int`].
    pub fn as_int(&self) -> Option<i64> {
        match self {
            Value::Int(number) => Some(*number),
            _ => None,
        }
    }
}

impl Span {
    /// Returns the value of attribute `key`.
    pub fn attribute(&self, key: &str) -> Option<&Value> {
        find(&self.attributes, key)
    }

    /// Returns the value of attribute `key` if it is a string.
    pub fn text(&self, key: &str) -> Option<&str> {
        self.attribute(key).and_then(Value::as_str)
    }

    /// Returns the duration in nanoseconds, or zero if the end precedes the start.
    pub fn duration_ns(&self) -> u64 {
        self.end_ns.saturating_sub(self.start_ns)
    }
}

impl Resource {
    /// Returns the `service.name` attribute.
    pub fn service_name(&self) -> Option<&str> {
        find(&self.attributes, "service.name").and_then(Value::as_str)
    }
}

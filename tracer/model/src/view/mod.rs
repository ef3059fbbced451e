//! Read-only span access for assembly and analysis: ids, timestamps, links and the [`Key`]
//! attributes.
//!
//! Both full spans and the compact records of streaming analysis, which need a fraction of the
//! memory, implement these traits. [`Assembly`](crate::assemble::Assembly) and the analyses are
//! generic over them.

mod failure;
mod gaps;
mod integers;
mod keys;
mod levels;
pub(crate) mod polls;
pub(crate) mod quorum;
pub(crate) mod recorded;
mod status;
pub(crate) mod store_facts;
mod streams;
pub(crate) mod targets;

pub use failure::failure_of;
pub use gaps::Gap;
pub use gaps::longest_gap;
pub use integers::{integer, parse_integer};
pub use keys::Key;
pub use levels::{logged_problem, masked_warnings};
pub use recorded::Sampling;
pub use status::{GRPC_CODES, ResponseCode};

use std::ops::Range;

use crate::client_names::derived_name;
use crate::conventions::LINK_KIND;
use crate::{ArcStr, Resource, Span, SpanId, SpanKind, TraceId, TraceSet, Value, find};

/// An indexed collection of spans.
pub trait SpanSet {
    /// A view of one span.
    type View<'a>: SpanView<'a>
    where
        Self: 'a;

    /// Returns the number of spans.
    fn count(&self) -> usize;

    /// Returns the span at an index, or `None` if it is out of range.
    fn view(&self, at: usize) -> Option<Self::View<'_>>;

    /// Returns the resources that produced the spans.
    fn resources(&self) -> &[Resource];

    /// Iterates over the spans in index order.
    fn views(&self) -> impl Iterator<Item = Self::View<'_>> {
        (0..self.count()).filter_map(|at| self.view(at))
    }
}

/// The target and kind of a span link.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LinkView<'a> {
    /// The trace id of the linked span.
    pub trace_id: TraceId,
    /// The id of the linked span.
    pub span_id: SpanId,
    /// The link's `link.kind` attribute, if set.
    pub kind: Option<&'a str>,
}

/// The ID that the Kubernetes API server gives a request in all of its logs.
pub const LOGGED_AUDIT_ID: &str = "log.detail.audit_id";

/// Read-only access to a span in any representation.
pub trait SpanView<'a>: Copy {
    /// The trace id.
    fn trace_id(self) -> TraceId;
    /// The span id.
    fn span_id(self) -> SpanId;
    /// The parent's id, if any.
    fn parent_span_id(self) -> Option<SpanId>;
    /// The span name.
    fn name(self) -> &'a ArcStr;
    /// The name to aggregate by: the span name, or the call's target, the RPC's method or the
    /// request's route if the name is only an HTTP method or that of a middleware.
    fn operation(self) -> ArcStr {
        self.name().clone()
    }
    /// The span kind.
    fn kind(self) -> SpanKind;
    /// Whether the span has error status. With an unset status, whether it has `error=true`, an
    /// `error.type`, or an HTTP or gRPC status that is an error for its kind.
    fn has_failed(self) -> bool;
    /// Start, in nanoseconds since the Unix epoch.
    fn start_ns(self) -> u64;
    /// End, in nanoseconds since the Unix epoch.
    fn end_ns(self) -> u64;
    /// Index into [`SpanSet::resources`].
    fn resource(self) -> u32;
    /// The span's links, in order.
    fn links(self) -> impl Iterator<Item = LinkView<'a>>;
    /// Whether the attribute is present, with any type.
    fn has(self, key: Key) -> bool;
    /// The value of an integer attribute.
    fn number(self, key: Key) -> Option<i64>;
    /// The value of a string attribute.
    fn text(self, key: Key) -> Option<&'a ArcStr>;

    /// The ids of the span's attributes, if the set interns them.
    fn attribute_ids(self) -> &'a [u32] {
        &[]
    }

    /// Why the flight recorder kept the span's trace; `None` unless it is a local root in a dump.
    fn sampling(self) -> Option<Sampling> {
        None
    }

    /// The percentage of its time in which the span was entered, from `busy_ns` and `idle_ns`.
    fn busy_percent(self) -> Option<u8> {
        None
    }

    /// How the span ran, if the flight recorder has measured its polls.
    fn polls(self) -> polls::Polls {
        polls::Polls::default()
    }

    /// What the flight recorder says on this span that it has dropped.
    fn dropped(self) -> recorded::Dropped {
        recorded::Dropped::default()
    }

    /// The size of the Raft message that the span handled, in bytes.
    fn message_bytes(self) -> Option<u32> {
        None
    }

    /// The value of [`recorded::UNSEEN`].
    fn unseen_ns(self) -> Option<u64> {
        None
    }

    /// Returns the thread times of the stall that the span records.
    fn thread_times(self) -> Option<store_facts::ThreadTimes> {
        None
    }

    /// The state of a Raft store that the span records, if it is no part of a request.
    fn store_fact(self) -> Option<store_facts::StoreFact> {
        None
    }

    /// The quorum that a leader recorded on the span.
    fn quorum(self) -> Option<quorum::RecordedQuorum> {
        None
    }

    /// The longest gap between the span's log events; `None` if it has none.
    fn longest_gap(self) -> Option<Gap> {
        None
    }

    /// The normalized error message, if the span failed.
    fn failure(self) -> Option<ArcStr> {
        None
    }

    /// The same with its numbers, if the set keeps them.
    fn exact_failure(self) -> Option<ArcStr> {
        self.failure()
    }

    /// Whether a proxy says that it delayed this call on purpose.
    fn has_injected_delay(self) -> bool {
        false
    }

    /// Whether the span is a long watch or another call that stays open by design.
    fn is_stream(self) -> bool {
        false
    }

    /// Whether the attributes of the span say that it calls another system, whatever its kind.
    fn has_peer(self) -> bool {
        false
    }

    /// What the span works on or calls, if the set keeps its attributes.
    fn target(self) -> Option<targets::Target<'a>> {
        None
    }

    /// The start and the end, in nanoseconds since the Unix epoch. The end is never before the start.
    fn time_ns(self) -> Range<u64> {
        self.start_ns()..self.end_ns().max(self.start_ns())
    }

    /// Whether the span is a serverless cold start.
    fn is_cold_start(self) -> bool {
        false
    }
    /// Whether it may be only one poll of a future.
    fn may_be_poll(self) -> bool {
        false
    }

    /// The value of a duration attribute in nanoseconds; `None` if it is missing or negative.
    fn nanoseconds(self, key: Key) -> Option<u64> {
        self.number(key).and_then(|ns| u64::try_from(ns).ok())
    }

    /// The duration in nanoseconds, or zero if the end precedes the start.
    fn duration_ns(self) -> u64 {
        self.end_ns().saturating_sub(self.start_ns())
    }
}

impl SpanSet for TraceSet {
    type View<'a> = &'a Span;

    fn count(&self) -> usize {
        self.spans.len()
    }

    fn view(&self, at: usize) -> Option<&Span> {
        self.spans.get(at)
    }

    fn resources(&self) -> &[Resource] {
        &self.resources
    }
}

impl<'a> SpanView<'a> for &'a Span {
    fn trace_id(self) -> TraceId {
        self.trace_id
    }

    fn span_id(self) -> SpanId {
        self.span_id
    }

    fn parent_span_id(self) -> Option<SpanId> {
        self.parent_span_id
    }

    fn name(self) -> &'a ArcStr {
        &self.name
    }

    fn operation(self) -> ArcStr {
        derived_name(self).map_or_else(|| self.name.clone(), Into::into)
    }

    fn kind(self) -> SpanKind {
        self.kind
    }

    fn has_failed(self) -> bool {
        status::has_failed(self)
    }

    fn start_ns(self) -> u64 {
        self.start_ns
    }

    fn end_ns(self) -> u64 {
        self.end_ns
    }

    fn resource(self) -> u32 {
        self.resource
    }

    fn links(self) -> impl Iterator<Item = LinkView<'a>> {
        self.links.iter().map(|link| LinkView {
            trace_id: link.trace_id,
            span_id: link.span_id,
            kind: find(&link.attributes, LINK_KIND).and_then(Value::as_str),
        })
    }

    fn longest_gap(self) -> Option<Gap> {
        longest_gap(self)
    }

    fn sampling(self) -> Option<Sampling> {
        self.attribute(recorded::KEPT).and_then(Sampling::parse)
    }

    fn busy_percent(self) -> Option<u8> {
        recorded::busy_percent(self)
    }

    fn polls(self) -> polls::Polls {
        polls::Polls::of(self)
    }

    fn dropped(self) -> recorded::Dropped {
        recorded::Dropped::of(self)
    }

    fn message_bytes(self) -> Option<u32> {
        self.attribute(recorded::MESSAGE_BYTES).and_then(recorded::bytes)
    }

    fn unseen_ns(self) -> Option<u64> {
        self.attribute(recorded::UNSEEN).and_then(polls::nanoseconds)
    }

    fn thread_times(self) -> Option<store_facts::ThreadTimes> {
        store_facts::ThreadTimes::of(self)
    }

    fn store_fact(self) -> Option<store_facts::StoreFact> {
        store_facts::StoreFact::of(self)
    }

    fn quorum(self) -> Option<quorum::RecordedQuorum> {
        quorum::RecordedQuorum::of(self)
    }

    fn failure(self) -> Option<ArcStr> {
        SpanView::has_failed(self).then(|| failure_of(self)).flatten()
    }

    fn exact_failure(self) -> Option<ArcStr> {
        SpanView::has_failed(self).then(|| failure::exact_failure_of(self)).flatten()
    }

    fn has_injected_delay(self) -> bool {
        // Envoy's response flags are separated by commas.
        let flags = self.attribute("response_flags").and_then(Value::as_str);
        flags.is_some_and(|flags| flags.split(',').any(|flag| flag == "DI"))
    }

    fn is_stream(self) -> bool {
        streams::is_stream(self)
    }

    fn has_peer(self) -> bool {
        self.attributes.iter().any(|attribute| targets::is_peer_key(&attribute.key))
    }

    fn target(self) -> Option<targets::Target<'a>> {
        targets::target(self)
    }

    fn may_be_poll(self) -> bool {
        crate::slices::may_be_poll(self)
    }

    fn is_cold_start(self) -> bool {
        const NAMES: [&str; 3] = ["faas.coldstart", "faas.cold_start", "cold_start"];
        let mut flags = NAMES.iter().filter_map(|name| self.attribute(name));
        flags.any(|value| matches!(value, Value::Bool(true)) || value.as_str() == Some("true"))
    }

    fn has(self, key: Key) -> bool {
        self.attribute(key.as_str()).is_some()
    }

    fn number(self, key: Key) -> Option<i64> {
        self.attribute(key.as_str()).and_then(integer)
    }

    fn text(self, key: Key) -> Option<&'a ArcStr> {
        match self.attribute(key.as_str())? {
            Value::Str(text) => Some(text),
            _ => None,
        }
    }
}

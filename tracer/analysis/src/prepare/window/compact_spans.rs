//! Compact span records: the fields that the analysis needs, stored in a few contiguous arrays.
//!
//! A model span takes about 500 bytes in five or more allocations. Its record (`CompactSpan`) takes about
//! 200 bytes, is built on arrival, and is all that a stream retains of the span. Iterating over the
//! records in order reads memory sequentially.

use std::mem;

use raftlens_model::internal::client_names::ClientSpanNames;
use raftlens_model::internal::view::polls::Polls;
use raftlens_model::internal::view::quorum::RecordedQuorum;
use raftlens_model::internal::view::recorded::Dropped;
use raftlens_model::internal::view::store_facts::{StoreFact, ThreadTimes};
use raftlens_model::internal::view::{
    Gap, Key, LinkView, Sampling, SpanSet, SpanView, failure_of, is_peer_key, longest_gap,
    masked_warnings, parse_integer, polls, quorum, recorded, store_facts,
};
use raftlens_model::{ArcStr, Attribute, Resource, Span, SpanId, SpanKind, TraceId, Value};

use crate::prepare::attributes::numbering::AttributeNumbering;
use crate::prepare::attributes::{FAILURE, WARNING};
use crate::prepare::clocks::Shifts;
use crate::prepare::defects::Repair;
use crate::prepare::filter::Filter;
use crate::prepare::window::key_cache::KeyCache;
use crate::prepare::window::trace_state::adjusted_count;

/// Maximum number of warnings that are kept of one span; a retry loop can log any number.
const MAX_WARNINGS: usize = 8;
/// The link kinds that the analysis distinguishes.
const LINK_KINDS: [&str; 4] = ["batch", "message", "head_of_line", "apply"];
/// The only span name for which the function attribute is retained.
const WITH_FUNCTION: &str = "read_index";

/// The gap index of a span without events.
const NO_GAP: u32 = u32::MAX;

/// The compact record of a span.
#[derive(Clone, Debug)]
struct CompactSpan {
    trace_id: TraceId,
    span_id: SpanId,
    parent_span_id: Option<SpanId>,
    start_ns: u64,
    end_ns: u64,
    name: ArcStr,
    resource: u32,
    /// The offset of its attributes in `CompactSpans::fields`. Its links are located the same way.
    first_field: u32,
    first_link: u32,
    links: u32,
    /// The offset of its attribute ids in `CompactSpans::ids`.
    first_id: u32,
    ids: u32,
    /// Its index in `CompactSpans::gaps`, or [`NO_GAP`].
    gap: u32,
    fields: u8,
    kind: SpanKind,
    has_failed: bool,
    is_stream: bool,
    has_peer: bool,
    sampling: Option<Sampling>,
    busy_percent: Option<u8>,
    polls: Polls,
    dropped: Dropped,
    /// The size of its Raft message in bytes, or zero.
    message_bytes: u32,
    /// A bit for each filter condition that it meets.
    matches: u16,
    /// The inverse of its sampling probability.
    weight: f32,
}

/// An attribute whose key the analysis uses.
#[derive(Clone, Debug)]
enum Field {
    Number(Key, i64),
    Text(Key, ArcStr),
    /// A value of any other type; only its presence is recorded.
    Other(Key),
    /// The attributes of a fact of a store. Few spans are one, so they are boxed.
    Fact(Box<StoreFact>),
    /// The attributes of a recorded quorum.
    Quorum(Box<RecordedQuorum>),
    /// The times of a thread during a stall that is no fact.
    Times(Box<ThreadTimes>),
    /// The `raft.unseen_ns` of a step, an fsync or an apply.
    Unseen(u64),
}

impl Field {
    fn new(key: Key, value: &Value) -> Field {
        match value {
            Value::Int(number) => Field::Number(key, *number),
            Value::Str(text) => Field::Text(key, ArcStr::clone(text)),
            _ => Field::Other(key),
        }
    }

    fn key(&self) -> Option<Key> {
        match self {
            Field::Number(key, _) | Field::Text(key, _) | Field::Other(key) => Some(*key),
            Field::Fact(_) | Field::Quorum(_) | Field::Times(_) | Field::Unseen(_) => None,
        }
    }
}

#[derive(Clone, Debug)]
struct CompactLink {
    trace_id: TraceId,
    span_id: SpanId,
    /// The slot of the open trace that contains the linking span.
    trace: u32,
    /// An index into [`LINK_KINDS`], or its length for any other kind.
    kind: u8,
}

/// Compact span records, in arrival order.
#[derive(Debug, Default)]
pub struct CompactSpans {
    records: Vec<CompactSpan>,
    /// The slot of each span's trace among the open traces.
    traces: Vec<u32>,
    /// The retained attributes of all spans, in span order.
    fields: Vec<Field>,
    links: Vec<CompactLink>,
    /// The attribute ids of all spans but those of stores.
    ids: Vec<u32>,
    /// The longest gap between events of each span that has events, relative to its start.
    gaps: Vec<Gap>,
    /// Whether Raft reads or logged requests have arrived.
    has_reads: bool,
    keys: KeyCache,
    names: ClientSpanNames,
    /// The resources that the spans refer to.
    pub resources: Vec<Resource>,
    pub(crate) filter: Filter,
}

/// A full vector grows by 1/N of its length. Doubling would exceed the memory bounds.
const GROWTH: usize = 4;

/// Appends to a potentially large vector, limiting its spare capacity.
#[inline]
pub(crate) fn push<T>(list: &mut Vec<T>, item: T) {
    if list.len() == list.capacity() {
        list.reserve_exact(1_024.max(list.len() / GROWTH));
    }
    list.push(item);
}

impl CompactSpans {
    /// Adds a record for `span`, which belongs to the open trace in slot `trace`. Returns its size
    /// in bytes, counting shared strings in full.
    pub(crate) fn add(&mut self, span: &Span, trace: u32, all: &mut AttributeNumbering) -> usize {
        let (first_field, first_link) = (self.fields.len(), self.links.len());
        let first_id = self.ids.len();
        let mut text_bytes = 0;
        let mut seen = 0_u64;
        let (mut sampling, mut busy_percent, mut message_bytes) = (None, None, 0);
        let (mut has_peer, mut has_polls, mut has_dropped) = (false, false, false);
        let (mut is_fact, mut has_quorum, mut has_times, mut has_unseen) =
            (false, false, false, false);
        for Attribute { key: name, value } in &span.attributes {
            let Some(key) = self.keys.key(name) else {
                match &**name {
                    recorded::KEPT => sampling = Sampling::parse(value),
                    recorded::BUSY => busy_percent = recorded::busy_percent(span),
                    polls::TASK | polls::SPAWNED | polls::LONGEST_POLL | polls::FIRST_ENTRY => {
                        has_polls = true
                    }
                    recorded::DROPPED_ENTRIES | recorded::DROPPED_TRACES => has_dropped = true,
                    recorded::MESSAGE_BYTES => message_bytes = recorded::bytes(value).unwrap_or(0),
                    store_facts::ELAPSED => is_fact = true,
                    store_facts::THREAD_CPU => has_times = true,
                    recorded::UNSEEN => has_unseen = true,
                    quorum::COMPLETED_BY => has_quorum = true,
                    key => has_peer = has_peer || is_peer_key(key),
                }
                continue;
            };
            let is_needed = key != Key::Function || *span.name == *WITH_FUNCTION;
            // If a key is repeated, its first value wins.
            if is_needed && seen & 1 << key as u8 == 0 {
                seen |= 1 << key as u8;
                text_bytes += value.as_str().map_or(0, str::len);
                push(&mut self.fields, Field::new(key, value));
            }
        }
        if has_unseen && let Some(unseen_ns) = span.unseen_ns() {
            push(&mut self.fields, Field::Unseen(unseen_ns));
        }
        if is_fact && let Some(fact) = StoreFact::of(span) {
            push(&mut self.fields, Field::Fact(Box::new(fact)));
        } else if has_quorum && let Some(quorum) = RecordedQuorum::of(span) {
            text_bytes += size_of::<RecordedQuorum>();
            push(&mut self.fields, Field::Quorum(Box::new(quorum)));
        } else if has_times && let Some(times) = ThreadTimes::of(span) {
            push(&mut self.fields, Field::Times(Box::new(times)));
        }
        const READ_KEYS: u64 = 1 << Key::Store as u8 | 1 << Key::LogRequest as u8;
        self.has_reads |= seen & READ_KEYS != 0;
        let has_failed = span.has_failed();
        let mut gap = NO_GAP;
        let mut gap_bytes = 0;
        // No detector compares the attributes of a store's own spans, which are most of its input.
        // Those of the other services in the same input are needed as ever.
        let is_of_store = seen & READ_KEYS != 0 || self.has_reads && is_chart_function(span);
        if !is_of_store {
            let duration_ns = Some(span.duration_ns());
            for attribute in &span.attributes {
                all.each(attribute, duration_ns, |id| push(&mut self.ids, id));
            }
            let message = if has_failed { failure_of(span) } else { None };
            if let Some(message) = message {
                let failure = Attribute { key: FAILURE, value: Value::Str(message) };
                all.each(&failure, None, |id| push(&mut self.ids, id));
            }
            for message in masked_warnings(span).take(MAX_WARNINGS) {
                let warning = Attribute { key: WARNING, value: Value::Str(message) };
                all.each(&warning, None, |id| push(&mut self.ids, id));
            }
            if let Some(longest) = longest_gap(span) {
                gap = self.gaps.len() as u32;
                gap_bytes = size_of::<Gap>() + longest.before.len() + longest.after.len();
                push(&mut self.gaps, longest.moved(|ns| ns.saturating_sub(span.start_ns)));
            }
        }
        let ids = self.ids.len() - first_id;
        for LinkView { trace_id, span_id, kind } in span.links() {
            let known = LINK_KINDS.iter().position(|known| kind == Some(known));
            let kind = known.unwrap_or(LINK_KINDS.len()) as u8;
            push(&mut self.links, CompactLink { trace_id, span_id, trace, kind });
        }
        let (fields, links) = (self.fields.len() - first_field, self.links.len() - first_link);
        push(&mut self.traces, trace);
        push(
            &mut self.records,
            CompactSpan {
                trace_id: span.trace_id,
                span_id: span.span_id,
                parent_span_id: span.parent_span_id,
                start_ns: span.start_ns,
                end_ns: span.end_ns,
                name: self.names.name(span),
                resource: span.resource,
                first_field: first_field as u32,
                first_link: first_link as u32,
                links: links as u32,
                first_id: first_id as u32,
                ids: ids as u32,
                gap,
                fields: fields as u8,
                kind: span.kind,
                has_failed,
                is_stream: span.is_stream(),
                has_peer,
                sampling,
                busy_percent,
                polls: if has_polls { span.polls() } else { Polls::default() },
                dropped: if has_dropped { span.dropped() } else { Dropped::default() },
                message_bytes,
                matches: match self.filter.is_empty() {
                    true => 0,
                    false => self.filter.matches(span, self.resources.get(span.resource as usize)),
                },
                weight: adjusted_count(&span.trace_state).unwrap_or(1.0) as f32,
            },
        );
        size_of::<CompactSpan>()
            + size_of::<u32>()
            + fields * size_of::<Field>()
            + links * size_of::<CompactLink>()
            + ids * size_of::<u32>()
            + text_bytes
            + gap_bytes
    }

    /// Returns the trace slot of each span.
    pub(crate) fn traces(&self) -> &[u32] {
        &self.traces
    }

    /// Returns the source trace slot and the target trace id of every link.
    pub(crate) fn linked_traces(&self) -> impl Iterator<Item = (u32, TraceId)> {
        self.links.iter().map(|link| (link.trace, link.trace_id))
    }

    fn links_of(&self, record: &CompactSpan) -> &[CompactLink] {
        let first = record.first_link as usize;
        self.links.get(first..first + record.links as usize).unwrap_or_default()
    }

    /// Returns all records, and keeps an ordered copy of those whose trace `stays`. The copy reuses
    /// the allocations of `spare`, because fresh memory costs more to obtain than to fill.
    pub(crate) fn take(
        &mut self,
        spare: CompactSpans,
        stays: impl Fn(u32) -> bool,
    ) -> CompactSpans {
        /// Clears `spare` and sizes it to hold `full`, since the next window will be as large.
        fn cleared<T>(mut spare: Vec<T>, full: &[T]) -> Vec<T> {
            spare.clear();
            spare.shrink_to(2 * full.len());
            spare.reserve_exact(full.len());
            spare
        }
        let next = CompactSpans {
            records: cleared(spare.records, &self.records),
            traces: cleared(spare.traces, &self.traces),
            fields: cleared(spare.fields, &self.fields),
            links: cleared(spare.links, &self.links),
            ids: cleared(spare.ids, &self.ids),
            gaps: cleared(spare.gaps, &self.gaps),
            has_reads: self.has_reads,
            keys: mem::take(&mut self.keys),
            names: mem::take(&mut self.names),
            resources: self.resources.clone(),
            filter: self.filter.clone(),
        };
        let all = mem::replace(self, next);
        for (record, trace) in all.records.iter().zip(&all.traces).filter(|entry| stays(*entry.1)) {
            let gap = all.gaps.get(record.gap as usize);
            self.records.push(CompactSpan {
                first_field: self.fields.len() as u32,
                first_link: self.links.len() as u32,
                first_id: self.ids.len() as u32,
                gap: gap.map_or(NO_GAP, |_| self.gaps.len() as u32),
                ..record.clone()
            });
            self.traces.push(*trace);
            self.fields.extend_from_slice(all.fields_of(record));
            self.links.extend_from_slice(all.links_of(record));
            self.ids.extend_from_slice(CompactSpanView { all: &all, record }.attribute_ids());
            self.gaps.extend(gap.cloned());
        }
        all
    }

    fn fields_of(&self, record: &CompactSpan) -> &[Field] {
        let first = record.first_field as usize;
        self.fields.get(first..first + usize::from(record.fields)).unwrap_or_default()
    }

    /// Returns a mutable reference to the resource index of each span.
    pub(crate) fn resources_of_spans(&mut self) -> impl Iterator<Item = &mut u32> {
        self.records.iter_mut().map(|record| &mut record.resource)
    }

    /// Applies the repair of an instrumentation defect to a span.
    pub(crate) fn repair(&mut self, at: u32, repair: Repair) {
        match (repair, self.records.get_mut(at as usize)) {
            (Repair::Times(start_ns, end_ns), Some(record)) => {
                (record.start_ns, record.end_ns) = (start_ns, end_ns);
            }
            (Repair::Parent(parent), Some(record)) => record.parent_span_id = parent,
            _ => {}
        }
    }

    /// Applies clock skew corrections to the spans.
    pub(crate) fn shift(&mut self, shifts: &Shifts) {
        for (record, shift) in self.records.iter_mut().zip(shifts.each()) {
            record.start_ns = record.start_ns.saturating_add_signed(*shift);
            record.end_ns = record.end_ns.saturating_add_signed(*shift);
        }
    }
}

/// A span record with access to its attributes and links.
#[derive(Clone, Copy)]
pub struct CompactSpanView<'a> {
    all: &'a CompactSpans,
    record: &'a CompactSpan,
}

impl<'a> CompactSpanView<'a> {
    /// Returns a bit for each condition of the filter that the span meets.
    pub(crate) fn matches(self) -> u16 {
        self.record.matches
    }

    /// Returns the adjusted count: the number of spans that this sampled span represents.
    pub(crate) fn weight(self) -> f64 {
        self.record.weight.into()
    }

    fn fields(self, key: Key) -> Option<&'a Field> {
        self.all.fields_of(self.record).iter().find(|field| field.key() == Some(key))
    }
}

impl SpanSet for CompactSpans {
    type View<'a> = CompactSpanView<'a>;

    fn count(&self) -> usize {
        self.records.len()
    }

    fn view(&self, at: usize) -> Option<CompactSpanView<'_>> {
        self.records.get(at).map(|record| CompactSpanView { all: self, record })
    }

    fn resources(&self) -> &[Resource] {
        &self.resources
    }
}

impl<'a> SpanView<'a> for CompactSpanView<'a> {
    fn trace_id(self) -> TraceId {
        self.record.trace_id
    }

    fn span_id(self) -> SpanId {
        self.record.span_id
    }

    fn parent_span_id(self) -> Option<SpanId> {
        self.record.parent_span_id
    }

    fn name(self) -> &'a ArcStr {
        &self.record.name
    }

    fn kind(self) -> SpanKind {
        self.record.kind
    }

    fn has_failed(self) -> bool {
        self.record.has_failed
    }

    fn start_ns(self) -> u64 {
        self.record.start_ns
    }

    fn end_ns(self) -> u64 {
        self.record.end_ns
    }

    fn resource(self) -> u32 {
        self.record.resource
    }

    fn links(self) -> impl Iterator<Item = LinkView<'a>> {
        self.all.links_of(self.record).iter().map(|link| LinkView {
            trace_id: link.trace_id,
            span_id: link.span_id,
            kind: LINK_KINDS.get(usize::from(link.kind)).copied(),
        })
    }

    fn has(self, key: Key) -> bool {
        self.fields(key).is_some()
    }

    fn number(self, key: Key) -> Option<i64> {
        match self.fields(key)? {
            Field::Number(_, number) => Some(*number),
            Field::Text(_, text) => parse_integer(text),
            _ => None,
        }
    }

    fn text(self, key: Key) -> Option<&'a ArcStr> {
        match self.fields(key)? {
            Field::Text(_, text) => Some(text),
            _ => None,
        }
    }

    fn attribute_ids(self) -> &'a [u32] {
        let first = self.record.first_id as usize;
        self.all.ids.get(first..first + self.record.ids as usize).unwrap_or_default()
    }

    fn is_stream(self) -> bool {
        self.record.is_stream
    }

    fn has_peer(self) -> bool {
        self.record.has_peer
    }

    fn sampling(self) -> Option<Sampling> {
        self.record.sampling
    }

    fn busy_percent(self) -> Option<u8> {
        self.record.busy_percent
    }

    fn polls(self) -> Polls {
        self.record.polls
    }

    fn dropped(self) -> Dropped {
        self.record.dropped
    }

    fn store_fact(self) -> Option<StoreFact> {
        match self.all.fields_of(self.record).last()? {
            Field::Fact(fact) => Some(**fact),
            _ => None,
        }
    }

    fn quorum(self) -> Option<RecordedQuorum> {
        match self.all.fields_of(self.record).last()? {
            Field::Quorum(quorum) => Some(RecordedQuorum::clone(quorum)),
            _ => None,
        }
    }

    fn thread_times(self) -> Option<ThreadTimes> {
        match self.all.fields_of(self.record).last()? {
            Field::Times(times) => Some(**times),
            _ => None,
        }
    }

    fn unseen_ns(self) -> Option<u64> {
        self.all.fields_of(self.record).iter().rev().find_map(|field| match field {
            Field::Unseen(unseen_ns) => Some(*unseen_ns),
            _ => None,
        })
    }

    fn message_bytes(self) -> Option<u32> {
        Some(self.record.message_bytes).filter(|bytes| *bytes > 0)
    }

    fn longest_gap(self) -> Option<Gap> {
        let gap = self.all.gaps.get(self.record.gap as usize)?;
        Some(gap.moved(|ns| ns.saturating_add(self.record.start_ns)))
    }
}

#[cfg(test)]
// Test helpers may panic, like the tests themselves.
#[allow(clippy::unwrap_used)]
mod tests;

/// Whether a span is a function of a call-flow chart, as those within a read of `raftlens-core` are.
fn is_chart_function(span: &Span) -> bool {
    span.attribute(raftlens_model::conventions::OWNER).is_some() && span.has(Key::Function)
}

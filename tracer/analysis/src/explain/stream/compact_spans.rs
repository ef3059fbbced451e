//! Compact span records: the fields that the analysis needs, stored in a few contiguous arrays.
//!
//! A model span takes about 500 bytes in five or more allocations. Its record (`Brief`) takes about
//! 200 bytes, is built on arrival, and is all that a stream retains of the span. Iterating over the
//! records in order reads memory sequentially.

use std::mem;

use crate::explain::clocks::Shifts;
use crate::explain::requests::Filter;
use crate::explain::requests::attributes::{AttributeNumbering, FAILURE};
use crate::explain::stream::key_cache::KnownKeys;
use crate::explain::stream::trace_state::adjusted_count;
use raftlens_model::client_names::ClientSpanNames;
use raftlens_model::view::recorded::{self, Sampling};
use raftlens_model::view::{Gap, Key, LinkView, SpanSet, SpanView, failure_of, longest_gap};
use raftlens_model::{ArcStr, Attribute, Resource, Span, SpanId, SpanKind, TraceId, Value};

/// The link kinds that the analysis distinguishes.
const LINK_KINDS: [&str; 4] = ["batch", "message", "head_of_line", "apply"];
/// The only span name for which the function attribute is retained.
const WITH_FUNCTION: &str = "read_index";

/// The gap index of a span without events.
const NO_GAP: u32 = u32::MAX;

/// The compact record of a span.
#[derive(Clone, Debug)]
struct Brief {
    trace_id: TraceId,
    span_id: SpanId,
    parent_span_id: Option<SpanId>,
    start_ns: u64,
    end_ns: u64,
    name: ArcStr,
    resource: u32,
    /// The offset of its attributes in `Briefs::noted`. Its links are located the same way.
    first_noted: u32,
    first_link: u32,
    links: u32,
    /// The offset of its attribute ids in `Briefs::ids`.
    first_id: u32,
    ids: u32,
    /// Its index in `Briefs::gaps`, or [`NO_GAP`].
    gap: u32,
    noted: u8,
    kind: SpanKind,
    has_failed: bool,
    sampling: Option<Sampling>,
    busy_percent: Option<u8>,
    /// A bit for each filter condition that it meets.
    matches: u16,
    /// The inverse of its sampling probability.
    weight: f32,
}

/// An attribute whose key the analysis uses.
#[derive(Clone, Debug)]
enum Noted {
    Number(Key, i64),
    Text(Key, ArcStr),
    /// A value of any other type; only its presence is recorded.
    Other(Key),
}

impl Noted {
    fn of(key: Key, value: &Value) -> Noted {
        match value {
            Value::Int(number) => Noted::Number(key, *number),
            Value::Str(text) => Noted::Text(key, ArcStr::clone(text)),
            _ => Noted::Other(key),
        }
    }

    fn key(&self) -> Key {
        match self {
            Noted::Number(key, _) | Noted::Text(key, _) | Noted::Other(key) => *key,
        }
    }
}

#[derive(Clone, Debug)]
struct NotedLink {
    trace_id: TraceId,
    span_id: SpanId,
    /// The slot of the open trace that contains the linking span.
    trace: u32,
    /// An index into [`LINK_KINDS`], or its length for any other kind.
    kind: u8,
}

/// Compact span records, in arrival order.
#[derive(Debug, Default)]
pub(crate) struct Briefs {
    briefs: Vec<Brief>,
    /// The slot of each span's trace among the open traces.
    traces: Vec<u32>,
    /// The retained attributes of all spans, in span order.
    noted: Vec<Noted>,
    links: Vec<NotedLink>,
    /// The attribute ids of all spans. No longer recorded once `has_reads` is set.
    ids: Vec<u32>,
    /// The longest gap between events of each span that has events, relative to its start.
    gaps: Vec<Gap>,
    /// Whether Raft reads or logged requests have arrived. Their analysis needs no attribute ids.
    has_reads: bool,
    keys: KnownKeys,
    names: ClientSpanNames,
    /// The resources that the spans refer to.
    pub(crate) resources: Vec<Resource>,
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

impl Briefs {
    /// Adds a record for `span`, which belongs to the open trace in slot `trace`. Returns its size
    /// in bytes, counting shared strings in full.
    pub(crate) fn add(&mut self, span: &Span, trace: u32, all: &mut AttributeNumbering) -> usize {
        let (first_noted, first_link) = (self.noted.len(), self.links.len());
        let first_id = self.ids.len();
        let mut text_bytes = 0;
        let mut seen = 0_u64;
        let (mut sampling, mut busy_percent) = (None, None);
        for Attribute { key: name, value } in &span.attributes {
            let Some(key) = self.keys.key(name) else {
                match &**name {
                    recorded::KEPT => sampling = Sampling::parse(value),
                    recorded::BUSY => busy_percent = recorded::busy_percent(span),
                    _ => {}
                }
                continue;
            };
            let is_asked = key != Key::Function || *span.name == *WITH_FUNCTION;
            // If a key is repeated, its first value wins.
            if is_asked && seen & 1 << key as u8 == 0 {
                seen |= 1 << key as u8;
                text_bytes += value.as_str().map_or(0, str::len);
                push(&mut self.noted, Noted::of(key, value));
            }
        }
        const OF_READS: u64 = 1 << Key::Store as u8 | 1 << Key::LogRequest as u8;
        self.has_reads |= seen & OF_READS != 0;
        let mut gap = NO_GAP;
        let mut gap_bytes = 0;
        if !self.has_reads {
            let duration_ns = Some(span.duration_ns());
            for attribute in &span.attributes {
                all.each(attribute, duration_ns, |id| push(&mut self.ids, id));
            }
            let said = if span.has_failed() { failure_of(span) } else { None };
            if let Some(said) = said {
                let failure = Attribute { key: FAILURE, value: Value::Str(said) };
                all.each(&failure, None, |id| push(&mut self.ids, id));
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
            push(&mut self.links, NotedLink { trace_id, span_id, trace, kind });
        }
        let (noted, links) = (self.noted.len() - first_noted, self.links.len() - first_link);
        push(&mut self.traces, trace);
        push(
            &mut self.briefs,
            Brief {
                trace_id: span.trace_id,
                span_id: span.span_id,
                parent_span_id: span.parent_span_id,
                start_ns: span.start_ns,
                end_ns: span.end_ns,
                name: self.names.name(span),
                resource: span.resource,
                first_noted: first_noted as u32,
                first_link: first_link as u32,
                links: links as u32,
                first_id: first_id as u32,
                ids: ids as u32,
                gap,
                noted: noted as u8,
                kind: span.kind,
                has_failed: span.has_failed(),
                sampling,
                busy_percent,
                matches: match self.filter.is_empty() {
                    true => 0,
                    false => self.filter.matches(span, self.resources.get(span.resource as usize)),
                },
                weight: adjusted_count(&span.trace_state).unwrap_or(1.0) as f32,
            },
        );
        size_of::<Brief>()
            + size_of::<u32>()
            + noted * size_of::<Noted>()
            + links * size_of::<NotedLink>()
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
        self.links.iter().map(|it| (it.trace, it.trace_id))
    }

    fn links_of(&self, brief: &Brief) -> &[NotedLink] {
        let first = brief.first_link as usize;
        self.links.get(first..first + brief.links as usize).unwrap_or_default()
    }

    /// Returns all records, and keeps an ordered copy of those whose trace `stays`. The copy reuses
    /// the allocations of `spare`, because fresh memory costs more to obtain than to fill.
    pub(crate) fn take(&mut self, spare: Briefs, stays: impl Fn(u32) -> bool) -> Briefs {
        /// Clears `spare` and sizes it to hold `full`, since the next window will be as large.
        fn emptied<T>(mut spare: Vec<T>, full: &[T]) -> Vec<T> {
            spare.clear();
            spare.shrink_to(2 * full.len());
            spare.reserve_exact(full.len());
            spare
        }
        let next = Briefs {
            briefs: emptied(spare.briefs, &self.briefs),
            traces: emptied(spare.traces, &self.traces),
            noted: emptied(spare.noted, &self.noted),
            links: emptied(spare.links, &self.links),
            ids: emptied(spare.ids, &self.ids),
            gaps: emptied(spare.gaps, &self.gaps),
            has_reads: self.has_reads,
            keys: mem::take(&mut self.keys),
            names: mem::take(&mut self.names),
            resources: self.resources.clone(),
            filter: self.filter.clone(),
        };
        let all = mem::replace(self, next);
        for (brief, trace) in all.briefs.iter().zip(&all.traces).filter(|it| stays(*it.1)) {
            let gap = all.gaps.get(brief.gap as usize);
            self.briefs.push(Brief {
                first_noted: self.noted.len() as u32,
                first_link: self.links.len() as u32,
                first_id: self.ids.len() as u32,
                gap: gap.map_or(NO_GAP, |_| self.gaps.len() as u32),
                ..brief.clone()
            });
            self.traces.push(*trace);
            self.noted.extend_from_slice(all.noted_of(brief));
            self.links.extend_from_slice(all.links_of(brief));
            self.ids.extend_from_slice(BriefView { all: &all, brief }.attribute_ids());
            self.gaps.extend(gap.cloned());
        }
        all
    }

    fn noted_of(&self, brief: &Brief) -> &[Noted] {
        let first = brief.first_noted as usize;
        self.noted.get(first..first + usize::from(brief.noted)).unwrap_or_default()
    }

    /// Returns a mutable reference to the resource index of each span.
    pub(crate) fn resources_of_spans(&mut self) -> impl Iterator<Item = &mut u32> {
        self.briefs.iter_mut().map(|it| &mut it.resource)
    }

    /// Applies clock skew corrections to the spans.
    pub(crate) fn shift(&mut self, shifts: &Shifts) {
        for (brief, shift) in self.briefs.iter_mut().zip(shifts.each()) {
            brief.start_ns = brief.start_ns.saturating_add_signed(*shift);
            brief.end_ns = brief.end_ns.saturating_add_signed(*shift);
        }
    }
}

/// A span record with access to its attributes and links.
#[derive(Clone, Copy)]
pub(crate) struct BriefView<'a> {
    all: &'a Briefs,
    brief: &'a Brief,
}

impl<'a> BriefView<'a> {
    /// Returns a bit for each condition of the filter that the span meets.
    pub(crate) fn matches(self) -> u16 {
        self.brief.matches
    }

    /// Returns the adjusted count: the number of spans that this sampled span represents.
    pub(crate) fn weight(self) -> f64 {
        self.brief.weight.into()
    }

    fn noted(self, key: Key) -> Option<&'a Noted> {
        self.all.noted_of(self.brief).iter().find(|it| it.key() == key)
    }
}

impl SpanSet for Briefs {
    type View<'a> = BriefView<'a>;

    fn count(&self) -> usize {
        self.briefs.len()
    }

    fn view(&self, at: usize) -> Option<BriefView<'_>> {
        self.briefs.get(at).map(|brief| BriefView { all: self, brief })
    }

    fn resources(&self) -> &[Resource] {
        &self.resources
    }
}

impl<'a> SpanView<'a> for BriefView<'a> {
    fn trace_id(self) -> TraceId {
        self.brief.trace_id
    }

    fn span_id(self) -> SpanId {
        self.brief.span_id
    }

    fn parent_span_id(self) -> Option<SpanId> {
        self.brief.parent_span_id
    }

    fn name(self) -> &'a ArcStr {
        &self.brief.name
    }

    fn kind(self) -> SpanKind {
        self.brief.kind
    }

    fn has_failed(self) -> bool {
        self.brief.has_failed
    }

    fn start_ns(self) -> u64 {
        self.brief.start_ns
    }

    fn end_ns(self) -> u64 {
        self.brief.end_ns
    }

    fn resource(self) -> u32 {
        self.brief.resource
    }

    fn links(self) -> impl Iterator<Item = LinkView<'a>> {
        self.all.links_of(self.brief).iter().map(|link| LinkView {
            trace_id: link.trace_id,
            span_id: link.span_id,
            kind: LINK_KINDS.get(usize::from(link.kind)).copied(),
        })
    }

    fn has(self, key: Key) -> bool {
        self.noted(key).is_some()
    }

    fn number(self, key: Key) -> Option<i64> {
        match self.noted(key)? {
            Noted::Number(_, number) => Some(*number),
            _ => None,
        }
    }

    fn text(self, key: Key) -> Option<&'a ArcStr> {
        match self.noted(key)? {
            Noted::Text(_, text) => Some(text),
            _ => None,
        }
    }

    fn attribute_ids(self) -> &'a [u32] {
        let first = self.brief.first_id as usize;
        self.all.ids.get(first..first + self.brief.ids as usize).unwrap_or_default()
    }

    fn sampling(self) -> Option<Sampling> {
        self.brief.sampling
    }

    fn busy_percent(self) -> Option<u8> {
        self.brief.busy_percent
    }

    fn longest_gap(self) -> Option<Gap> {
        let gap = self.all.gaps.get(self.brief.gap as usize)?;
        Some(gap.moved(|ns| ns.saturating_add(self.brief.start_ns)))
    }
}

#[cfg(test)]
// Test helpers may panic, like the tests themselves.
#[allow(clippy::unwrap_used)]
mod tests;

//! Decodes the words copied from a trace's blocks into spans.

use std::sync::Arc;

use foldhash::{HashMap, HashMapExt as _};
use raftlens_model::conventions::{FILE, LINE, LINK_KIND};
use raftlens_model::internal::open_spans::{OPEN, UNPROVEN_CANCELLATION};
use raftlens_model::internal::view::recorded::{DROPPED_ENTRIES, SAMPLED};
use raftlens_model::{ArcStr, Attribute, Link, Span, SpanEvent, SpanId, TraceId, Value};

use crate::recorder::admission::Admission;
use crate::recorder::callsites::{self, Callsite};
use crate::recorder::collect::attributes::{
    FieldTarget, apply_special_fields, mark_failed, name_event, set,
};
use crate::recorder::collect::polls::{self, Polls};
use crate::recorder::collect::routes::set_route;
use crate::recorder::contexts::ADOPTED_ID;
use crate::recorder::memory::address::{IdMixer, SpanRef};
use crate::recorder::memory::block::{
    HEAD_DROPPED, HEAD_FLAGS, HEAD_REMOTE_PARENT, HEAD_TRACE_HIGH, HEAD_TRACE_LOW,
};
use crate::recorder::memory::copy::TraceCopy;
use crate::recorder::memory::entry::{
    CALLSITE, END, EVENT_TIME, EVENT_WORDS, EntryKind, LINK_SPAN, LINK_TRACE_HIGH, LINK_TRACE_LOW,
    LINK_WORDS, POLL_STATE, RECORD_WORDS, SPAN, SPAN_STATE, SPAN_WORDS, START, SpanState, Tag,
};
use crate::recorder::memory::read_fields;
use crate::recorder::polls::DropsSeen;
use crate::recorder::polls::words::PollState;
use crate::recorder::recording::Recording;
use crate::recorder::rules::reasons::Reasons;
use crate::recorder::timer::Scale;
use crate::source_path::relative_to_crate;

/// The attributes of a span without fields: its file and line, and its busy and idle times.
const USUAL_ATTRIBUTES: usize = 4;

/// Decodes copied blocks into spans.
pub(crate) struct Decoder {
    mixer: IdMixer,
    scale: Scale,
    /// The current time in ticks, used as the end of open spans.
    now_ticks: u64,
    drops_seen: Arc<DropsSeen>,
    /// The decisions of a chart, if the spans are for one.
    admission: Option<Arc<Admission>>,
    names: NameInterner,
}

/// An interner for static names. It knows them by address and length, which is faster than by content.
#[derive(Default)]
struct NameInterner(HashMap<(usize, usize), ArcStr>);

impl NameInterner {
    fn get(&mut self, text: &'static str) -> ArcStr {
        let key = (text.as_ptr().addr(), text.len());
        ArcStr::clone(self.0.entry(key).or_insert_with(|| text.into()))
    }
}

impl Decoder {
    pub(in crate::recorder) fn new(recording: &Recording) -> Self {
        let Recording { admission, rules, timer, .. } = recording;

        // A chart compares the times of spans from different polls. After a recalibration between those, a
        // job could start before the request that it follows from.
        let scale = if rules.is_for_chart { timer.first_scale } else { timer.scale() };

        Decoder {
            mixer: recording.mixer(),
            now_ticks: admission.stopped_at().unwrap_or_else(|| timer.clock.now()),
            scale,
            drops_seen: Arc::clone(&recording.drops_seen),
            admission: rules.is_for_chart.then(|| Arc::clone(admission)),
            names: NameInterner::default(),
        }
    }

    /// Returns the spans of an unfinished trace. The open ones end now.
    pub(crate) fn spans_until_now(&mut self, copied: &TraceCopy) -> Vec<Span> {
        let mut spans = self.spans(copied);
        let now_ns = self.scale.unix_ns(self.now_ticks);
        for span in spans.iter_mut().filter(|span| is_open(span)) {
            span.end_ns = span.end_ns.max(now_ns);
        }
        spans
    }

    /// Returns the spans of a trace, root first. An open one ends at its latest exit.
    pub(crate) fn spans(&mut self, copied: &TraceCopy) -> Vec<Span> {
        let trace_id = self.trace_id(copied);
        let mut spans: Vec<Span> = Vec::new();
        let mut polls: Vec<Option<Polls>> = Vec::new();
        let mut index_by_address: HashMap<u64, usize> = HashMap::new();
        let entries = || copied.blocks.iter().flat_map(|block| block.entries());
        let has_only_spans = entries()
            .all(|(_, tag, _)| matches!(tag.kind(), Some(EntryKind::Span | EntryKind::Hole)));

        for block in &copied.blocks {
            for (cell, tag, words) in block.entries() {
                if tag.kind() != Some(EntryKind::Span) {
                    continue;
                }
                let address = SpanRef::new(block.generation, block.number, cell);
                if !has_only_spans {
                    index_by_address.insert(address.0, spans.len());
                }
                let (span, its_polls) = self.span(copied, trace_id, (address, tag, words));
                spans.push(span);
                polls.push(its_polls);
            }
        }
        for block in &copied.blocks {
            for (_, tag, words) in block.entries() {
                if tag.kind() == Some(EntryKind::Span) {
                    continue;
                }
                let Some(&index) = index_by_address.get(&words[SPAN]) else { continue };
                match tag.kind() {
                    Some(EntryKind::Record) => self.record(&mut spans[index], tag, words),
                    Some(EntryKind::Event) => {
                        let has_ended = polls[index].as_ref().is_some_and(Polls::has_ended);
                        self.event(&mut spans[index], (tag, words), has_ended);
                    }
                    Some(EntryKind::Link) => self.link(&mut spans[index], tag, words),
                    Some(EntryKind::Span | EntryKind::Hole) | None => {}
                }
            }
        }
        polls::apply(&mut spans, &polls, &mut |key| self.names.get(key));
        use_adopted_ids(&mut spans);
        if self.admission.is_some() {
            spans.iter_mut().for_each(set_route);
        }
        if let Some(root) = spans.first_mut() {
            let dropped = i64::try_from(copied.head[HEAD_DROPPED]).unwrap_or(i64::MAX);
            if dropped > 0 {
                set(&mut root.attributes, DROPPED_ENTRIES.into(), Value::Int(dropped));
            }
        }
        spans
    }

    /// Returns the reasons for keeping a finished trace.
    pub(crate) fn reasons(copied: &TraceCopy) -> Reasons {
        Reasons::from_flags(copied.head[HEAD_FLAGS])
    }

    fn trace_id(&self, copied: &TraceCopy) -> TraceId {
        let (high, low) = (copied.head[HEAD_TRACE_HIGH], copied.head[HEAD_TRACE_LOW]);
        TraceId(match u128::from(high) << 64 | u128::from(low) {
            0 => self.mixer.trace_id(copied.root),
            given => given,
        })
    }

    /// Decodes one span from its address, tag and words, with its polls.
    fn span(
        &mut self,
        copied: &TraceCopy,
        trace_id: TraceId,
        (address, tag, words): (SpanRef, Tag, &[u64]),
    ) -> (Span, Option<Polls>) {
        let span_state = SpanState(words[SPAN_STATE]);
        let end = if words[END] == 0 { self.now_ticks } else { words[END] };
        let parent_span_id = match (span_state.parent(), copied.head[HEAD_REMOTE_PARENT]) {
            (None, 0) => None,
            (None, remote) => Some(SpanId(remote)),
            (Some(location), _) => Some(SpanId(self.mixer.span_id(copied.address(location)))),
        };
        let mut span = Span {
            trace_id,
            span_id: SpanId(self.mixer.span_id(address)),
            parent_span_id,
            flags: 1,
            attributes: Vec::with_capacity(USUAL_ATTRIBUTES),
            start_ns: self.scale.unix_ns(words[START]),
            end_ns: self.scale.unix_ns(end.max(words[START])),
            ..Span::default()
        };
        let callsite = callsites::find(span_state.callsite());
        if let Some(callsite) = callsite {
            span.name = self.names.get(callsite.name());
            span.scope_name = self.names.get(callsite.target());
        }
        self.fields(
            callsite,
            &words[SPAN_WORDS..SPAN_WORDS + tag.words()],
            &mut FieldTarget::Span(&mut span),
        );
        if let (Some(file), Some(line)) = callsite.map_or((None, None), Callsite::source_location) {
            let file = Value::Str(self.names.get(relative_to_crate(file)));
            set(&mut span.attributes, self.names.get(FILE), file);
            set(&mut span.attributes, self.names.get(LINE), Value::Int(i64::from(line)));
        }

        let has_ended = PollState(words[POLL_STATE]).has(PollState::ENDED);
        let is_open = span_state.handles() > 0 && !has_ended;
        if is_open {
            set(&mut span.attributes, OPEN.into(), Value::Bool(true));
        }

        apply_special_fields(&mut span);
        polls::apply_failure(&mut span, words);
        let shows_drops = self.drops_seen.has(span_state.callsite());
        self.add_facts_for_chart(&mut span, (tag, words), shows_drops);
        (span, Polls::new(words, self.scale, is_open, shows_drops))
    }

    /// Says whether a span is one of a sample, and whether later calls may prove that it was cancelled.
    fn add_facts_for_chart(
        &mut self,
        span: &mut Span,
        (tag, words): (Tag, &[u64]),
        shows_drops: bool,
    ) {
        let Some(admission) = &self.admission else { return };
        let span_state = SpanState(words[SPAN_STATE]);
        let callsite = span_state.callsite();

        let fields = &words[SPAN_WORDS..SPAN_WORDS + tag.words()];
        if span_state.is_root() && admission.is_sample(callsite, fields) {
            set(&mut span.attributes, self.names.get(SAMPLED), Value::Bool(true));
        }
        if !shows_drops && PollState(words[POLL_STATE]).has(PollState::CANCELLED) {
            let key = self.names.get(UNPROVEN_CANCELLATION);
            set(&mut span.attributes, key, Value::Int(callsite.into()));
        }
    }

    fn fields(&mut self, callsite: Option<Callsite>, words: &[u64], into: &mut FieldTarget<'_>) {
        for (index, value) in read_fields::read(words) {
            let name = callsite.and_then(|callsite| callsite.field(index)).unwrap_or("?");
            let name = self.names.get(name);
            into.set(name, value);
        }
    }

    fn record(&mut self, span: &mut Span, tag: Tag, words: &[u64]) {
        let callsite = callsites::find(words[CALLSITE] as u32);
        let fields = &words[RECORD_WORDS..RECORD_WORDS + tag.words()];
        self.fields(callsite, fields, &mut FieldTarget::Span(span));
        apply_special_fields(span);
    }

    /// Decodes an event. An event after the span's last exit extends the span, unless its task
    /// `has_ended` it: the event is then of another task.
    fn event(&mut self, span: &mut Span, (tag, words): (Tag, &[u64]), has_ended: bool) {
        let callsite = callsites::find(words[CALLSITE] as u32);
        let time_ns = self.scale.unix_ns(words[EVENT_TIME]);
        let mut event =
            SpanEvent { time_ns, name: "".into(), attributes: Vec::new(), dropped_attributes: 0 };
        let fields = &words[EVENT_WORDS..EVENT_WORDS + tag.words()];
        self.fields(callsite, fields, &mut FieldTarget::Event(&mut event));
        name_event(&mut event, callsite.map_or("?", Callsite::name));
        if !has_ended || time_ns <= span.end_ns {
            if callsite.is_some_and(Callsite::is_error) {
                mark_failed(span, &event);
            }
            span.end_ns = span.end_ns.max(time_ns);
        }
        span.events.push(event);
    }

    fn link(&mut self, span: &mut Span, tag: Tag, words: &[u64]) {
        let trace_id = u128::from(words[LINK_TRACE_HIGH]) << 64 | u128::from(words[LINK_TRACE_LOW]);
        let fields = read_fields::read(&words[LINK_WORDS..LINK_WORDS + tag.words()]);
        let kind = fields.into_iter().find_map(|(_, value)| match value {
            read_fields::FieldValue::Text { text, .. } if !text.is_empty() => Some(text),
            _ => None,
        });
        let key = self.names.get(LINK_KIND);
        let attributes = kind.map(|kind| Attribute { key, value: Value::Str(kind.into()) });
        span.links.push(Link {
            trace_id: TraceId(trace_id),
            span_id: SpanId(words[LINK_SPAN]),
            trace_state: "".into(),
            attributes: attributes.into_iter().collect(),
            dropped_attributes: 0,
            flags: words[CALLSITE] as u32,
        });
    }
}

/// Whether a span had not ended when it was copied.
pub(crate) fn is_open(span: &Span) -> bool {
    span.attribute(OPEN) == Some(&Value::Bool(true))
}

/// Replaces the recorder's ids by those adopted from another tracer.
fn use_adopted_ids(spans: &mut [Span]) {
    let is_id = |link: &mut Link| {
        link.attributes.first().and_then(|kind| kind.value.as_str()) == Some(ADOPTED_ID)
    };
    if !spans.iter_mut().any(|span| span.links.iter_mut().any(is_id)) {
        return;
    }
    // The final ids of each span, by the recorder's span id.
    let mut final_ids = HashMap::new();
    // Parents first. In a block, a child may precede a parent that another thread wrote.
    let mut spans: Vec<&mut Span> = spans.iter_mut().collect();
    spans.sort_by_key(|span| span.start_ns);
    for span in spans {
        let own_id = span.span_id;
        let parent = span.parent_span_id.and_then(|parent| final_ids.get(&parent).copied());
        let adopted = span.links.extract_if(.., is_id).last();
        if let Some((trace_id, parent_id)) = parent {
            (span.trace_id, span.parent_span_id) = (trace_id, Some(parent_id));
        }
        if let Some(adopted) = adopted {
            // `set_parent` has moved the span to another trace, under a parent that is not known.
            if parent.is_some() && adopted.trace_id != span.trace_id {
                span.parent_span_id = None;
            }
            (span.trace_id, span.span_id) = (adopted.trace_id, adopted.span_id);
        }
        final_ids.insert(own_id, (span.trace_id, span.span_id));
    }
}

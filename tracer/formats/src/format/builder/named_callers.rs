//! Fields that may name a caller, under a name that no table lists or by something else than its id. One does if
//! a span of the same trace answers to what it says.

use std::collections::HashMap;

use super::notices::{Meaning, Notices};
use super::open_spans::Ids;
use crate::format::flat::{bare_id, is_other_id};
use crate::format::parse::ids::foreign_span_id;
use raftlens_model::sorting::Order as _;
use raftlens_model::{Span, SpanId, Value};

/// While no more than so many spans are there, more are waited for.
const MAX_HELD: usize = 4_096;

/// What a field may be to the span that has it.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Naming {
    /// It was taken for the id of the caller, and may be another name of that.
    Taken,
    /// It may name the caller.
    Caller,
    /// It names a span that this one called.
    Callee,
    /// Nothing in its name says what it is; it has the looks of an id.
    Mention,
}

/// A field that may name another span.
pub(crate) struct Named {
    /// The index of the span that has it.
    pub(crate) span: usize,
    pub(crate) field: String,
    pub(crate) text: String,
    pub(crate) naming: Naming,
}

/// The fields of an input that may name other spans.
#[derive(Default)]
pub(crate) struct NamedCallers {
    fields: Vec<Named>,
    /// Whether the input is of no format that says where callers stand, and has named none so far.
    lacks_callers: Option<bool>,
}

impl NamedCallers {
    /// Takes notice of a field.
    pub(crate) fn take(&mut self, named: Named) {
        self.fields.push(named);
    }

    /// Takes notice that callers may stand in a field that nobody knows.
    pub(crate) fn expect_callers(&mut self) {
        self.lacks_callers.get_or_insert(true);
    }

    /// Counts the spans that look as if another one had called them, as long as none names a caller.
    pub(crate) fn count_unnamed(&mut self, spans: &[Span], notices: &mut Notices) {
        if self.lacks_callers != Some(true) {
            return;
        }
        if spans.iter().any(|it| it.parent_span_id.is_some() || !it.links.is_empty()) {
            (self.lacks_callers, notices.without_callers) = (Some(false), 0);
            return;
        }
        let mut times: Vec<_> =
            spans.iter().map(|it| (it.trace_id, it.start_ns, u64::MAX - it.end_ns)).collect();
        times.order_by_key(|it| *it);
        for trace in times.chunk_by(|one, next| one.0 == next.0) {
            let mut last_end_ns = None;
            for end_ns in trace.iter().map(|it| Some(u64::MAX - it.2)) {
                notices.without_callers += usize::from(end_ns < last_end_ns);
                last_end_ns = last_end_ns.max(end_ns);
            }
        }
    }

    /// Whether the spans that are named may be still to come.
    pub(crate) fn wants_more(&self, spans: usize) -> bool {
        !self.fields.is_empty() && spans < MAX_HELD
    }

    /// Gives spans the callers that are there, and says by which fields.
    pub(crate) fn settle(&mut self, spans: &mut [Span], notices: &mut Notices) {
        if self.fields.is_empty() {
            return;
        }
        let known: HashMap<Ids, usize> =
            spans.iter().enumerate().map(|(at, it)| ((it.trace_id, it.span_id), at)).collect();
        let mut by_name = None;
        let (mut in_vain, mut mentions) = (Vec::new(), Vec::new());
        for Named { span: at, field, text, naming } in self.fields.drain(..) {
            let Some(span) = spans.get(at) else { continue };
            let ids = (span.trace_id, id_of(&text));
            if naming == Naming::Mention {
                mentions.extend(known.get(&ids).map(|other| (at, *other, field)));
                continue;
            }
            let found = match known.get(&ids) {
                Some(_) if naming == Naming::Taken => continue,
                Some(other) => Some(*other),
                None if naming == Naming::Callee => continue,
                None => {
                    let alike = by_name.get_or_insert_with(|| by_other_names(spans)).get(&ids);
                    alike.and_then(|alike| begun_last(alike, at, spans))
                }
            };
            let Some(other) = found.filter(|other| *other != at) else {
                in_vain.extend((naming == Naming::Caller).then_some(field));
                continue;
            };
            let (caller, callee) = if naming == Naming::Callee { (at, other) } else { (other, at) };
            let is_free = naming == Naming::Taken || spans[callee].parent_span_id.is_none();
            if is_free && spans[caller].parent_span_id != Some(spans[callee].span_id) {
                spans[callee].parent_span_id = Some(spans[caller].span_id);
                notices.took(&field, Meaning::Caller);
            }
        }
        for (at, other, field) in mentions {
            let is_its_callee = spans[other].parent_span_id == Some(spans[at].span_id);
            if at != other && spans[at].parent_span_id.is_none() && !is_its_callee {
                notices.passed_over(&field, Meaning::Caller);
            }
        }
        // Where callers are known, such a field is about something else.
        if spans.len() > 1 && spans.iter().all(|it| it.parent_span_id.is_none()) {
            for field in in_vain.iter().filter(|it| it.to_ascii_lowercase().contains("parent")) {
                notices.passed_over(field, Meaning::Caller);
            }
        }
    }
}

fn id_of(text: &str) -> SpanId {
    foreign_span_id(&bare_id(text))
}

/// The spans by their names, and by ids that they have besides; those of one name by their starts.
fn by_other_names(spans: &[Span]) -> HashMap<Ids, Vec<usize>> {
    let mut all: HashMap<Ids, Vec<usize>> = HashMap::new();
    for (at, span) in spans.iter().enumerate() {
        let others = span.attributes.iter().filter(|it| is_other_id(&it.key));
        let others = others.filter_map(|it| match &it.value {
            Value::Int(number) => Some(id_of(&number.to_string())),
            value => value.as_str().map(id_of),
        });
        for id in others.chain([id_of(&span.name)]) {
            all.entry((span.trace_id, id)).or_default().push(at);
        }
    }
    all.values_mut().for_each(|alike| alike.order_by_key(|at| spans[*at].start_ns));
    all
}

/// Of spans with one name, the last that began before the one at `callee`.
fn begun_last(alike: &[usize], callee: usize, spans: &[Span]) -> Option<usize> {
    let before = alike.partition_point(|at| spans[*at].start_ns <= spans[callee].start_ns);
    alike[..before].iter().rev().chain(alike).copied().find(|at| *at != callee)
}

//! Resolves parent references that use an unknown field name, or something other than the span id.
//! A field counts as a reference if its value matches a span of the same trace.

use std::collections::HashMap;

use raftlens_model::{Span, SpanId, Value};

use super::open_spans::Ids;
use crate::format::notice_collector::{Meaning, Notices};
use crate::format::parse::ids::{bare_id, foreign_span_id};
use crate::format::parse::keys::key_matches;

/// Maximum number of spans buffered while waiting for the referenced ones.
const MAX_BUFFERED: usize = 4_096;

/// The possible relation between a field and its span.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Relation {
    /// Read as the parent id, but may be an alias of the parent.
    UsedAsParent,
    /// May reference the parent.
    Parent,
    /// References a child.
    Child,
    /// Looks like an id, but its key does not indicate the relation.
    Mention,
}

/// A field that may reference another span.
pub struct Reference {
    /// Index of the span that has the field.
    pub span: usize,
    pub field: String,
    pub text: String,
    pub relation: Relation,
}

/// The candidate span references of an input.
#[derive(Default)]
pub struct ParentReferences {
    fields: Vec<Reference>,
    /// Whether the input's format has no known parent field, and no parent has been found so far.
    lacks_parents: Option<bool>,
}

impl ParentReferences {
    /// Records a candidate reference.
    pub fn add(&mut self, named: Reference) {
        self.fields.push(named);
    }

    /// Records that parents may be in an unknown field.
    pub fn expect_parents(&mut self) {
        self.lacks_parents.get_or_insert(true);
    }

    /// Counts the spans that look like children, as long as no span has a parent.
    pub(crate) fn count_unlinked(&mut self, spans: &[Span], notices: &mut Notices) {
        if self.lacks_parents != Some(true) {
            return;
        }
        if spans.iter().any(|span| span.parent_span_id.is_some() || !span.links.is_empty()) {
            (self.lacks_parents, notices.without_parents) = (Some(false), 0);
            return;
        }
        let mut times: Vec<_> = spans
            .iter()
            .map(|span| (span.trace_id, span.start_ns, u64::MAX - span.end_ns))
            .collect();
        times.sort_by_key(|times| *times);
        for trace in times.chunk_by(|one, next| one.0 == next.0) {
            let mut last_end_ns = None;
            for end_ns in trace.iter().map(|times| Some(u64::MAX - times.2)) {
                notices.without_parents += usize::from(end_ns < last_end_ns);
                last_end_ns = last_end_ns.max(end_ns);
            }
        }
    }

    /// Returns whether referenced spans may still arrive.
    pub(crate) fn needs_more_spans(&self, spans: usize) -> bool {
        !self.fields.is_empty() && spans < MAX_BUFFERED
    }

    /// Assigns the parents that were found, and reports the fields used.
    pub(crate) fn resolve_pending(&mut self, spans: &mut [Span], notices: &mut Notices) {
        if self.fields.is_empty() {
            return;
        }
        let known: HashMap<Ids, usize> = spans
            .iter()
            .enumerate()
            .map(|(at, span)| ((span.trace_id, span.span_id), at))
            .collect();
        let mut by_name = None;
        let (mut in_vain, mut mentions) = (Vec::new(), Vec::new());
        for Reference { span: at, field, text, relation } in self.fields.drain(..) {
            let Some(span) = spans.get(at) else { continue };
            let ids = (span.trace_id, id_of(&text));
            if relation == Relation::Mention {
                mentions.extend(known.get(&ids).map(|other| (at, *other, field)));
                continue;
            }
            let found = match known.get(&ids) {
                Some(_) if relation == Relation::UsedAsParent => continue,
                Some(other) => Some(*other),
                None if relation == Relation::Child => continue,
                None => {
                    let alike = by_name.get_or_insert_with(|| index_by_alias(spans)).get(&ids);
                    alike.and_then(|alike| latest_started(alike, at, spans))
                }
            };
            let Some(other) = found.filter(|other| *other != at) else {
                in_vain.extend((relation == Relation::Parent).then_some(field));
                continue;
            };
            let (parent, child) =
                if relation == Relation::Child { (at, other) } else { (other, at) };
            let is_free =
                relation == Relation::UsedAsParent || spans[child].parent_span_id.is_none();
            if is_free && spans[parent].parent_span_id != Some(spans[child].span_id) {
                spans[child].parent_span_id = Some(spans[parent].span_id);
                notices.guessed_field(&field, Meaning::Parent);
            }
        }
        for (at, other, field) in mentions {
            let is_its_child = spans[other].parent_span_id == Some(spans[at].span_id);
            if at != other && spans[at].parent_span_id.is_none() && !is_its_child {
                notices.ignored_field(&field, Meaning::Parent);
            }
        }
        // If parents are already known, such a field means something else.
        if spans.len() > 1 && spans.iter().all(|span| span.parent_span_id.is_none()) {
            for field in
                in_vain.iter().filter(|field| field.to_ascii_lowercase().contains("parent"))
            {
                notices.ignored_field(field, Meaning::Parent);
            }
        }
    }
}

fn id_of(text: &str) -> SpanId {
    foreign_span_id(&bare_id(text))
}

/// Indexes spans by name and by secondary ids. Spans with the same name are sorted by start time.
fn index_by_alias(spans: &[Span]) -> HashMap<Ids, Vec<usize>> {
    let mut all: HashMap<Ids, Vec<usize>> = HashMap::new();
    for (at, span) in spans.iter().enumerate() {
        let others = span.attributes.iter().filter(|attribute| is_other_id(&attribute.key));
        let others = others.filter_map(|attribute| match &attribute.value {
            Value::Int(number) => Some(id_of(&number.to_string())),
            value => value.as_str().map(id_of),
        });
        for id in others.chain([id_of(&span.name)]) {
            all.entry((span.trace_id, id)).or_default().push(at);
        }
    }
    all.values_mut().for_each(|alike| alike.sort_by_key(|at| spans[*at].start_ns));
    all
}

/// Returns the last of the same-named spans that started before the span at `child`.
fn latest_started(alike: &[usize], child: usize, spans: &[Span]) -> Option<usize> {
    let before = alike.partition_point(|at| spans[*at].start_ns <= spans[child].start_ns);
    alike[..before].iter().rev().chain(alike).copied().find(|at| *at != child)
}

/// Returns whether a key holds a secondary id, by which others may reference a span with a
/// generated id.
fn is_other_id(key: &str) -> bool {
    ["stepid", "callid", "nodeid", "taskid", "uuid", "spanuuid", "spankey", "key"]
        .iter()
        .any(|name| key_matches(key, name))
}

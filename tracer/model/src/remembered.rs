//! Verdicts that came along with reads. A file of slow reads alone says neither what is usual nor what went
//! on around them; but whoever wrote it from the whole record knew, and said so in the tags of each read.
//!
//! What was recorded of a read is taken out of what is shown of it (see
//! `enclosed`), and stays as it was recorded. So the verdicts travel beside
//! the spans: in a resource that no span is of, which writers pass over.

use std::collections::HashMap;

use foldhash::fast::RandomState;

use super::{Attribute, Resource, Span, SpanId, TraceId, TraceSet, Value, find};
use crate::sorting::Order as _;

/// The tags of a read that is shown: its cause as a word and as a sentence,
pub const CAUSE: &str = "cause";
pub const SENTENCE: &str = "cause.detail";
/// what it rests on, numbered,
pub const EVIDENCE: &str = "cause.evidence.";
/// and whether it was slow for one of its kind.
pub const IS_SLOW: &str = "slow";

/// The attribute of the resource that has them.
const VERDICTS: &str = "raftlens.verdicts";
const TRACE: &str = "trace";
const SPAN: &str = "span";

/// What was told of a read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Remembered {
    pub cause: String,
    pub sentence: String,
    pub evidence: Vec<String>,
    pub is_slow: bool,
}

/// By the span that the read is.
pub type Verdicts = HashMap<(TraceId, SpanId), Remembered, RandomState>;

/// What a span that is shown tells of its read, to be put beside what was recorded; none for older files.
pub fn told_by(shown: &Span) -> Option<Value> {
    shown.attribute(IS_SLOW)?;
    let text = |key: &'static str, value: String| Attribute {
        key: key.into(),
        value: Value::Str(value.into()),
    };
    let told = shown.attributes.iter().filter(|it| {
        [CAUSE, SENTENCE, IS_SLOW].contains(&&*it.key) || it.key.starts_with(EVIDENCE)
    });
    let ids = [text(TRACE, shown.trace_id.to_string()), text(SPAN, shown.span_id.to_string())];
    Some(Value::Map(Box::new(ids.into_iter().chain(told.cloned()).collect())))
}

/// The resource that has all of it.
pub fn resource_of(told: Vec<Value>) -> Resource {
    let value = Value::Array(Box::new(told));
    Resource { attributes: vec![Attribute { key: VERDICTS.into(), value }] }
}

/// Takes the verdicts that came along with spans.
pub fn take(traces: &mut TraceSet, into: &mut Verdicts) {
    let is_one = |it: &Resource| it.attributes.first().is_some_and(|it| &*it.key == VERDICTS);
    // It is the last one: so no other resource gets a new number.
    let Some(resource) = traces.resources.pop_if(|it| is_one(it)) else { return };
    let told = resource.attributes.into_iter().filter_map(|it| match it.value {
        Value::Array(told) => Some(told),
        _ => None,
    });
    into.extend(told.flat_map(|it| *it).filter_map(|it| match it {
        Value::Map(told) => read(&told),
        _ => None,
    }));
}

fn read(told: &[Attribute]) -> Option<((TraceId, SpanId), Remembered)> {
    let text = |key: &str| find(told, key).and_then(Value::as_str);
    let trace = u128::from_str_radix(text(TRACE)?, 16).ok()?;
    let span = u64::from_str_radix(text(SPAN)?, 16).ok()?;
    let is_slow = match find(told, IS_SLOW)? {
        Value::Bool(is_slow) => *is_slow,
        // Some storages keep nothing but text.
        other => other.as_str() == Some("true"),
    };
    let mut evidence: Vec<(&str, &str)> = told
        .iter()
        .filter_map(|it| Some((it.key.strip_prefix(EVIDENCE)?, it.value.as_str()?)))
        .collect();
    evidence.order();
    let remembered = Remembered {
        cause: text(CAUSE)?.to_owned(),
        sentence: text(SENTENCE)?.to_owned(),
        evidence: evidence.into_iter().map(|(_, line)| line.to_owned()).collect(),
        is_slow,
    };
    Some(((TraceId(trace), SpanId(span)), remembered))
}

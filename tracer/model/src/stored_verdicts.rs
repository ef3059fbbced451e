//! Verdicts stored in a trace file.
//!
//! A file that contains only slow reads has neither a baseline nor the concurrent activity. Its
//! writer had the full recording, and stored the verdict in the attributes of each read.
//!
//! On reading, the original spans are extracted unchanged from the displayed span (see `enclosed`).
//! The verdicts are therefore carried separately, in a resource that no span refers to and that
//! writers skip.

use std::collections::HashMap;

use foldhash::fast::RandomState;

use super::{Attribute, Resource, Span, SpanId, TraceId, TraceSet, Value, find};

/// Attribute of a displayed read: the label of its finding. [`DETAIL`] holds the description.
pub const CAUSE: &str = "cause";
pub const DETAIL: &str = "cause.detail";
/// Attribute: the label of the read's own verdict, if [`CAUSE`] has another or none.
pub const LABEL: &str = "raftlens.label";
/// Attribute: the places at fault, as a JSON array.
pub const AT_FAULT: &str = "cause.at_fault";
/// Prefix of the numbered attributes that hold the evidence.
pub const EVIDENCE: &str = "cause.evidence.";
/// Attribute: whether the report counts the read as slow, which a failed one is not.
pub const IS_SLOW: &str = "slow";

/// The resource attribute that holds the verdicts.
const VERDICTS: &str = "raftlens.verdicts";
const TRACE: &str = "trace";
const SPAN: &str = "span";

/// The stored verdict of a read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoredVerdict {
    /// The label of its cause; empty for a normal read.
    pub cause: String,
    /// The places at fault as a JSON array; `None` in the files of earlier releases.
    pub at_fault: Option<String>,
    pub sentence: String,
    pub evidence: Vec<String>,
    pub is_slow: bool,
    /// Whether its cause was only the ordinary latency tail; `None` if that was not stored.
    pub is_tail: Option<bool>,
}

/// Verdicts by the ids of the read's span.
pub type Verdicts = HashMap<(TraceId, SpanId), StoredVerdict, RandomState>;

/// Extracts the verdict from a displayed span. Returns `None` for older files, which have none.
pub fn extract(displayed: &Span) -> Option<Value> {
    displayed.attribute(IS_SLOW)?;
    let text = |key: &'static str, value: String| Attribute {
        key: key.into(),
        value: Value::Str(value.into()),
    };
    let stored = displayed.attributes.iter().filter(|attribute| {
        [CAUSE, LABEL, DETAIL, AT_FAULT, IS_SLOW].contains(&&*attribute.key)
            || attribute.key.starts_with(EVIDENCE)
    });
    let ids =
        [text(TRACE, displayed.trace_id.to_string()), text(SPAN, displayed.span_id.to_string())];
    Some(Value::Map(Box::new(ids.into_iter().chain(stored.cloned()).collect())))
}

/// Builds the resource that carries the verdicts.
pub fn to_resource(stored: Vec<Value>) -> Resource {
    let value = Value::Array(Box::new(stored));
    Resource { attributes: vec![Attribute { key: VERDICTS.into(), value }] }
}

/// Moves the stored verdicts out of `traces`.
pub fn take(traces: &mut TraceSet, into: &mut Verdicts) {
    let holds_verdicts = |resource: &Resource| {
        resource.attributes.first().is_some_and(|first| &*first.key == VERDICTS)
    };
    // No span refers to such a resource, but removing any but the last would change other indices.
    let last = traces.resources.pop_if(|last| holds_verdicts(last));
    let others = traces.resources.iter_mut().filter(|resource| holds_verdicts(resource));
    let attributes = others.map(std::mem::take).chain(last).flat_map(|it| it.attributes);
    let stored = attributes.filter_map(|attribute| match attribute.value {
        Value::Array(stored) => Some(stored),
        _ => None,
    });
    into.extend(stored.flat_map(|values| *values).filter_map(|value| match value {
        Value::Map(stored) => read(&stored),
        _ => None,
    }));
}

fn read(stored: &[Attribute]) -> Option<((TraceId, SpanId), StoredVerdict)> {
    let text = |key: &str| find(stored, key).and_then(Value::as_str);
    let trace = u128::from_str_radix(text(TRACE)?, 16).ok()?;
    let span = u64::from_str_radix(text(SPAN)?, 16).ok()?;
    let is_slow = match find(stored, IS_SLOW)? {
        Value::Bool(is_slow) => *is_slow,
        // Some backends store only strings.
        other => other.as_str() == Some("true"),
    };
    let mut evidence: Vec<(&str, &str)> = stored
        .iter()
        .filter_map(|attribute| {
            Some((attribute.key.strip_prefix(EVIDENCE)?, attribute.value.as_str()?))
        })
        .collect();
    evidence.sort();
    let verdict = StoredVerdict {
        cause: text(LABEL).or(text(CAUSE)).unwrap_or_default().to_owned(),
        at_fault: text(AT_FAULT).map(str::to_owned),
        sentence: text(DETAIL).unwrap_or_default().to_owned(),
        evidence: evidence.into_iter().map(|(_, line)| line.to_owned()).collect(),
        is_slow,
        is_tail: None,
    };
    Some(((TraceId(trace), SpanId(span)), verdict))
}

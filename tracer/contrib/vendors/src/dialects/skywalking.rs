//! Adapter for SkyWalking, whose spans are numbered within a segment (the work of one thread of
//! a service). Segment and number identify a span, and `refs` names the segment's parent.

use raftlens_formats::internal::format::{Record, integer, list, parse_kind};
use raftlens_model::{SpanKind, Value};

/// The fields of a span that are derived from its position in a segment.
pub(crate) struct Identity {
    pub(crate) span_id: String,
    pub(crate) parent_id: Option<String>,
    pub(crate) kind: SpanKind,
}

/// Returns the segment id in a span or its enclosing object.
pub(super) fn segment(record: &Record<'_>) -> Option<String> {
    record.text(&["segmentid", "tracesegmentid"])
}

/// Returns the identity of a span that is numbered within a segment, given the segment and the trace
/// of its enclosing objects; `None` for other spans.
pub(super) fn identity(
    record: &Record<'_>,
    enclosing_segment: Option<&str>,
    trace_id: Option<&str>,
) -> Option<Identity> {
    // Hand-written data may lack the segment; the trace is then a single segment.
    let inherited = || enclosing_segment.or_else(|| trace_id.filter(|_| record.has("spantype")));
    let segment = segment(record).or_else(|| inherited().map(str::to_owned))?;
    let number = record.first(&["spanid"], number)?;
    let id = |segment: &str, number: i64| format!("{segment}.{number}");
    let parent = record.first(&["parentspanid"], self::number);
    let parent = match parent.filter(|parent| *parent >= 0) {
        Some(parent) => Some(id(&segment, parent)),
        None => record.first(&["refs"], list).into_iter().flatten().find_map(|value| {
            let Value::Map(entries) = value else { return None };
            let parent = Record::new(entries);
            let segment = parent.text(&["parentsegmentid", "parenttracesegmentid"])?;
            Some(id(&segment, parent.first(&["parentspanid"], self::number)?))
        }),
    };
    let kind = record.first(&["type", "spantype"], parse_kind).unwrap_or_default();
    Some(Identity { span_id: id(&segment, number), parent_id: parent, kind })
}

/// Parses a span number. These are small; anything longer is an id.
fn number(value: &Value) -> Option<i64> {
    let number = integer(value)?;
    (-1..1_000_000).contains(&number).then_some(number)
}

//! Derives ids for SkyWalking spans, which are numbered within a segment (the work of one thread of
//! a service). Segment and number identify a span, and `refs` names the segment's parent.

use super::parts::list;
use super::record::Record;
use super::span::Enclosing;
use crate::format::parse::scalars::integer;
use raftlens_model::Value;

/// Keys of the segment id, in a span or its enclosing object.
pub(super) const SEGMENT: &[&str] = &["segmentid", "tracesegmentid"];

/// Returns the span id and parent id of a span that is numbered within a segment, or `None` for
/// other spans.
pub(super) fn id_in_segment(
    record: &Record<'_>,
    enclosing: &Enclosing,
) -> Option<(String, Option<String>)> {
    // Hand-written data may lack the segment; the trace is then a single segment.
    let of_trace = || enclosing.trace_id.clone().filter(|_| record.has("spantype"));
    let segment = record.text(SEGMENT).or_else(|| enclosing.segment.clone()).or_else(of_trace)?;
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
    Some((id(&segment, number), parent))
}

/// Parses a span number. These are small; anything longer is an id.
fn number(value: &Value) -> Option<i64> {
    let number = integer(value)?;
    (-1..1_000_000).contains(&number).then_some(number)
}

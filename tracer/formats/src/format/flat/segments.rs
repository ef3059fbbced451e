//! SkyWalking numbers the spans of each segment, which is what one thread of a service did. A span is
//! told by both, and says in `refs` who called its segment.

use super::parts::list;
use super::record::{Record, integer};
use super::span::Around;
use raftlens_model::Value;

/// Where a span, or the object around it, names its segment.
pub(super) const SEGMENT: &[&str] = &["segmentid", "tracesegmentid"];

/// The ids of a span that is numbered within a segment, and of its caller; `None` for all others.
pub(super) fn id_in_segment(
    record: &Record<'_>,
    around: &Around,
) -> Option<(String, Option<String>)> {
    // What is made by hand may lack the segment; the trace is one then.
    let of_trace = || around.trace_id.clone().filter(|_| record.has("spantype"));
    let segment = record.text(SEGMENT).or_else(|| around.segment.clone()).or_else(of_trace)?;
    let number = record.first(&["spanid"], number)?;
    let id = |segment: &str, number: i64| format!("{segment}.{number}");
    let parent = record.first(&["parentspanid"], self::number);
    let caller = match parent.filter(|parent| *parent >= 0) {
        Some(parent) => Some(id(&segment, parent)),
        None => record.first(&["refs"], list).into_iter().flatten().find_map(|value| {
            let Value::Map(entries) = value else { return None };
            let caller = Record::new(entries);
            let segment = caller.text(&["parentsegmentid", "parenttracesegmentid"])?;
            Some(id(&segment, caller.first(&["parentspanid"], self::number)?))
        }),
    };
    Some((id(&segment, number), caller))
}

/// Numbers of spans are small; what is longer is an id.
fn number(value: &Value) -> Option<i64> {
    let number = integer(value)?;
    (-1..1_000_000).contains(&number).then_some(number)
}

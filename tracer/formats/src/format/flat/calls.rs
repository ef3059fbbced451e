//! Trees of calls whose nodes have no ids, since each has those that it called inside: what Prompt flow writes
//! for a run, and many programs that measure themselves.

use super::callees::{holds_bare_steps, holds_callees, holds_further_down};
use super::durations::{names_duration, says_unit};
use super::names::{END, RUN_ID, SPAN_ID, START, TRACE_ID, names_time, unit_of_time};
use super::record::Record;
use super::request_names::{PLACES, is_logged, name_of, of_step};
use super::span::Around;
use super::span_times::{begins, plain_offset_times};
use super::times::moment;
use super::undated::undated_times;
use crate::format::builder::Builder;
use crate::format::parse::ids::fnv1a_128;
use raftlens_model::{Attribute, Value};

/// The ids that a call is given.
pub(super) struct MadeIds {
    /// That of the trace, if it is the first call.
    pub(super) trace_id: String,
    pub(super) span_id: String,
}

fn has_id(value: Option<&Value>) -> bool {
    let Some(Value::Map(entries)) = value else { return false };
    let record = Record::new(entries);
    SPAN_ID.iter().any(|path| record.has(path))
}

/// Whether an object says of itself all that its `children` do, but for an id.
fn is_root_of_tree(record: &Record<'_>) -> bool {
    ["children", "name", "starttime", "endtime"].iter().all(|path| record.has(path))
        && !TRACE_ID.iter().any(|path| record.has(path))
}

/// Ids for an object that has none, and the name, the times and the callees of a call.
pub(super) fn call_without_id(
    record: &Record<'_>,
    entries: &[Attribute],
    around: &Around,
    builder: &mut Builder,
) -> Option<MadeIds> {
    /// Nodes of other trees count letters or lines from one of these to the other, and no clock.
    const CLOCKS_BEGIN_NS: u64 = 1_000_000_000_000_000_000;
    // Most spans have ids, and need no more looks.
    if SPAN_ID.iter().any(|path| record.has(path)) {
        return None;
    }
    let has_callees = entries.iter().any(|it| match &it.value {
        Value::Array(_) if it.key.eq_ignore_ascii_case("children") => true,
        // Spans with ids say themselves who called them, and what holds them is no call.
        Value::Array(callees) => holds_callees(it) && !has_id(callees.first()),
        _ => false,
    });
    let holds_others = entries.iter().any(|it| {
        matches!(&it.value, Value::Array(spans) if holds_callees(it) && has_id(spans.first()))
            || holds_further_down(it)
    }) && !holds_bare_steps(entries)
        && !is_root_of_tree(record);
    let is_request = || record.has("method") && PLACES.iter().any(|path| record.has(path));
    // What stands in a call is one as well, and so is a part of a run, what has only the id of its trace, and a
    // request as servers and load generators log it.
    let is_call = has_callees
        || around.parent_id.is_some()
        || around.is_part
        || RUN_ID.iter().any(|path| record.has(path))
        || TRACE_ID.iter().any(|path| record.has(path)) && begins(record)
        || around.trace_id.is_some() && around.is_unwrapped && begins(record)
        || is_request();
    // So is a record by itself that says when, what, and how long in which unit.
    let is_timed = || {
        let is_of_trace = TRACE_ID.iter().any(|path| record.has(path));
        (is_of_trace || around.is_top && record.has_path(|path| names_time(path, START)))
            && says_unit(record)
            && !is_logged(record)
    };
    if holds_others || !is_call && !is_timed() {
        return None;
    }
    let is_time =
        |names: &'static [&'static str]| move |path: &str| names_time(path, names).then_some(());
    let start = record.of_path(is_time(START), |value, ()| moment(value));
    let has_duration = record.has_path(names_duration);
    let end = record.of_path(is_time(END), |value, ()| moment(value));
    let start = start.or(end.filter(|_| has_duration));
    // Rows of a table are no tree of something else, so what says its unit is a time.
    let is_counted = || {
        (around.is_part || around.first_start.is_some())
            && record.has_path(|path| unit_of_time(path, START).is_some())
            || plain_offset_times(record, around).is_some()
            || start.is_none()
                && says_unit(record)
                && undated_times(record, entries, around).is_some()
    };
    let (start_ns, _) =
        start.filter(|it| it.0 > CLOCKS_BEGIN_NS).or_else(|| is_counted().then_some((0, None)))?;
    let has_end = end.is_some() || record.has_path(|path| unit_of_time(path, END).is_some());
    let name = name_of(record)
        .or_else(|| of_step(record).filter(|_| says_unit(record) || around.parent_id.is_some()));
    let is_row_of_trace = || around.is_part && TRACE_ID.iter().any(|path| record.has(path));
    let is_alone = || start.is_some() && (around.is_top && says_unit(record) || is_row_of_trace());
    let name = name.or_else(|| (holds_bare_steps(entries) || is_alone()).then(String::new));
    let name = name.filter(|_| has_end || has_duration)?;
    // The same call may stand in one file twice.
    builder.made_ids += 1;
    let id = fnv1a_128(&format!("{name} {start_ns} {}", builder.made_ids));
    Some(MadeIds { trace_id: format!("{id:032x}"), span_id: format!("{:016x}", id as u64) })
}

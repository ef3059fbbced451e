//! Handles spans with a duration but no absolute start time: the start is missing or is a unitless
//! number.

use super::callees::holds_dated;
use super::durations::{counted, lasted, number, unit_of_any};
use super::names::{END, START, names_time};
use super::record::Record;
use super::span::Around;
use super::span_times::{Lasted, STARTS, Times};
use super::wrapped::{WRAPPERS, is_wrapper};
use crate::format::builder::plain_durations::Unit;
use raftlens_model::{Attribute, SpanId, Value};

/// The assumption made about a span's start.
pub(super) enum Undated {
    /// The start is missing, so the span follows its predecessor.
    InTurn,
    /// The start in this field has the unit of the duration.
    Counted(String, Unit),
}

/// Returns the fallback times of a span without a dated start.
pub(super) fn undated_times(
    record: &Record<'_>,
    entries: &[Attribute],
    around: &Around,
) -> Option<(Times, Undated)> {
    // An object around dated spans only summarizes them, and one in a wrapper may have its start
    // outside.
    if holds_dated(entries) || around.key.as_deref().is_some_and(is_wrapper) && !around.is_unwrapped
    {
        return None;
    }
    if record.sees(STARTS, |value| number(value).is_some()) {
        let unit = record.fields().iter().find_map(|field| unit_of_any(&field.path))?;
        let start_ns = record.first(STARTS, |value| counted(value, unit))?;
        let lasted = lasted(record, around, (0, None))
            .filter(|lasted| matches!(lasted, Lasted::Known(_)))?;
        let field = record.fields().iter().find(|field| STARTS.contains(&&*field.path))?;
        let how = Undated::Counted(record.spelling(field), unit);
        return Some((Times { start_ns, lasted, since: Some(SpanId(0)) }, how));
    }
    let is_time = |path: &str| {
        let inside = path.split_once('.').filter(|(around, _)| WRAPPERS.contains(around));
        let name = inside.map_or(path, |(_, name)| name);
        names_time(name, START) || names_time(name, END)
    };
    // An unparsable start is an error, but `completed: true` is not.
    let is_written = |value: &Value| {
        number(value).is_some() || value.as_str().is_some_and(|text| !text.is_empty())
    };
    if record.fields().iter().any(|field| is_written(field.value) && is_time(&field.path)) {
        return None;
    }
    let lasted = lasted(record, around, (0, None))?;
    let start_ns = around.start.map_or(0, |start| start.0);
    Some((Times { start_ns, lasted, since: None }, Undated::InTurn))
}

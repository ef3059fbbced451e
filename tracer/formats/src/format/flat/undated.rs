//! Spans whose duration is known and whose start is no date: it is missing, or a number that does not say what
//! it counts.

use super::callees::holds_dated;
use super::durations::{counted, lasted, number, unit_of_any};
use super::names::{END, START, names_time};
use super::record::Record;
use super::span::Around;
use super::span_times::{Lasted, STARTS, Times};
use super::wrapped::{WRAPPERS, is_wrapper};
use crate::format::builder::plain_durations::Unit;
use raftlens_model::{Attribute, SpanId, Value};

/// What was taken for granted of a start.
pub(super) enum Undated {
    /// There is none; the span is to begin after the one before it.
    InTurn,
    /// That in this field counts what the duration does.
    Counted(String, Unit),
}

/// The times of a span that has no others.
pub(super) fn undated_times(
    record: &Record<'_>,
    entries: &[Attribute],
    around: &Around,
) -> Option<(Times, Undated)> {
    // What is around spans with dates only sums them up, and what is in a wrapper may have its start outside.
    if holds_dated(entries) || around.key.as_deref().is_some_and(is_wrapper) && !around.is_unwrapped
    {
        return None;
    }
    if record.sees(STARTS, |value| number(value).is_some()) {
        let unit = record.fields().iter().find_map(|it| unit_of_any(&it.path))?;
        let start_ns = record.first(STARTS, |value| counted(value, unit))?;
        let lasted =
            lasted(record, around, (0, None)).filter(|it| matches!(it, Lasted::Known(_)))?;
        let field = record.fields().iter().find(|it| STARTS.contains(&&*it.path))?;
        let how = Undated::Counted(record.spelling(field), unit);
        return Some((Times { start_ns, lasted, since: Some(SpanId(0)) }, how));
    }
    let is_time = |path: &str| {
        let inside = path.split_once('.').filter(|(around, _)| WRAPPERS.contains(around));
        let name = inside.map_or(path, |(_, name)| name);
        names_time(name, START) || names_time(name, END)
    };
    // A start that cannot be read is a fault, and `completed: true` is none.
    let is_written =
        |value: &Value| number(value).is_some() || value.as_str().is_some_and(|it| !it.is_empty());
    if record.fields().iter().any(|it| is_written(it.value) && is_time(&it.path)) {
        return None;
    }
    let lasted = lasted(record, around, (0, None))?;
    let start_ns = around.start.map_or(0, |it| it.0);
    Some((Times { start_ns, lasted, since: None }, Undated::InTurn))
}

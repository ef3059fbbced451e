//! Handles spans with a duration but no absolute start time: the start is missing or is a unitless
//! number.

use raftlens_formats::internal::format::scalars::number;
use raftlens_formats::internal::format::{END, Record, START, Unit, counted, names_time};
use raftlens_model::{Attribute, SpanId, Value};

use super::children::holds_dated;
use super::durations::{duration, unit_of_any};
use super::span::Enclosing;
use super::span_times::{Extent, STARTS, Times};
use super::wrapped::{WRAPPERS, is_wrapper};

/// The assumption made about a span's start.
pub(super) enum Undated {
    /// The start is missing, so the span follows its predecessor.
    Sequential,
    /// The start in this field has the unit of the duration.
    Counted(String, Unit),
}

/// Returns the fallback times of a span without a dated start.
pub(super) fn undated_times(
    record: &Record<'_>,
    entries: &[Attribute],
    enclosing: &Enclosing,
) -> Option<(Times, Undated)> {
    // An object around dated spans only summarizes them, and one in a wrapper may have its start
    // outside.
    if holds_dated(entries)
        || enclosing.key.as_deref().is_some_and(is_wrapper) && !enclosing.is_unwrapped
    {
        return None;
    }
    if record.sees(STARTS, |value| number(value).is_some()) {
        let unit = record.fields().iter().find_map(|field| unit_of_any(&field.path))?;
        let start_ns = record.first(STARTS, |value| counted(value, unit))?;
        let duration = duration(record, enclosing, (0, None))
            .filter(|duration| matches!(duration, Extent::Known(_)))?;
        let field = record.fields().iter().find(|field| STARTS.contains(&&*field.path))?;
        let how = Undated::Counted(record.spelling(field), unit);
        return Some((Times { start_ns, duration, since: Some(SpanId(0)) }, how));
    }
    let is_time = |path: &str| {
        let inside = path.split_once('.').filter(|(enclosing, _)| WRAPPERS.contains(enclosing));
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
    let duration = duration(record, enclosing, (0, None))?;
    let start_ns = enclosing.start.map_or(0, |start| start.0);
    Some((Times { start_ns, duration, since: None }, Undated::Sequential))
}

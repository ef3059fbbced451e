//! Translates an inferred span row to the common field names.

use super::calls::{Call, Cell, Trace};
use super::lists::Row;
use super::roles::date_ns;
use crate::format::flat::durations::{names_duration, number};
use crate::format::flat::key_words::Words;
use crate::format::flat::names::{END, PARENT_ID, START, names_time};
use crate::format::flat::record::{plain, text_of};
use crate::format::parse::ids::fnv1a_128;
use raftlens_model::{Attribute, Value};

/// Returns a row's fields under the common span field names, followed by all other fields.
pub(super) fn in_common_words(
    at: usize,
    row: &Row<'_>,
    call: &Call<'_>,
    seed: u128,
) -> Vec<Attribute> {
    let id = |row: usize| fnv1a_128(&format!("{seed} {row}"));
    let text = |text: String| Value::Str(text.into());
    let span_id = |row: usize| text(format!("{:016x}", id(row) as u64));
    // Keep the reference to a missing parent, so that the orphan is reported.
    let parent_id = call.caller.map(span_id).or_else(|| call.roles.caller?.0.value_at(at).cloned());
    let trace_id = match &call.trace {
        Trace::Id(id) => id.clone(),
        Trace::Row(row) => format!("{:032x}", id(*row)),
    };
    let name = row.key.map(str::to_owned).or_else(|| text_of(call.name?.1));
    let with_unit = |name: &str, (column, value): Cell<'_>| {
        let is_counted =
            number(value).is_some() && (name == "duration" || date_ns(value).is_none());
        let unit = column.words.unit().filter(|_| is_counted).map_or("", |unit| unit.name());
        (format!("{name}{unit}"), value.clone())
    };
    // Related spans later decide the meaning of a timestamp that is not named as a start.
    let start = |cell: Cell<'_>| {
        with_unit(if cell.0.words.is_start() { "start" } else { "timestamp" }, cell)
    };
    let common = [
        Some(("trace_id".to_owned(), text(trace_id))),
        Some(("span_id".to_owned(), span_id(at))),
        parent_id.map(|id| ("parent_span_id".to_owned(), id)),
        Some(("name".to_owned(), text(name.unwrap_or_else(|| "request".to_owned())))),
        call.start.map(start),
        call.end.map(|cell| with_unit("end", cell)),
        call.duration.map(|cell| with_unit("duration", cell)),
    ];
    let taken = [call.name, call.start, call.end, call.duration];
    let is_left = |entry: &&Attribute| {
        let is_taken = taken.iter().flatten().any(|cell| std::ptr::eq(cell.1, &entry.value));
        !is_taken && !holds_rows(&entry.value)
    };
    let common =
        common.into_iter().flatten().map(|(key, value)| Attribute { key: key.into(), value });
    common.chain(row.entries.iter().filter(is_left).map(rename_unused)).collect()
}

/// Whether a value has objects with a duration, which are rows of their own.
fn holds_rows(value: &Value) -> bool {
    let is_timed = |value: &Value| {
        let is_time = |entry: &Attribute| {
            let words = Words::new(&entry.key);
            words.is_duration() || words.is_start()
        };
        matches!(value, Value::Map(entries) if entries.iter().any(is_time))
    };
    match value {
        Value::Array(values) => values.first().is_some_and(is_timed),
        Value::Map(entries) => {
            !entries.is_empty() && entries.iter().all(|entry| is_timed(&entry.value))
        }
        _ => false,
    }
}

/// Renames an unused field, so that it is not mistaken for a time or a parent later.
fn rename_unused(entry: &Attribute) -> Attribute {
    let key = plain(&entry.key);
    let is_known = names_time(&key, START)
        || names_time(&key, END)
        || names_duration(&key)
        || PARENT_ID.contains(&&*key)
        || key.starts_with("parent")
        || ["traceid", "spanid", "name"].contains(&&*key);
    let key = if is_known { format!("original.{}", entry.key).into() } else { entry.key.clone() };
    Attribute { key, value: entry.value.clone() }
}

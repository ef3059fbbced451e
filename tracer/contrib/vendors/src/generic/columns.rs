//! Reads JSON tables, which have the column names once and then arrays of values, as in database
//! responses (Azure Kusto, ClickHouse `JSONCompact`, Grafana data frames).

use std::collections::HashMap;

use raftlens_formats::internal::format::{
    END, NAME, PARENT_ID, RUN_ID, SPAN_ID, SPAN_ID_ALONE, START, TRACE_ID, URL_KEYS, names_time,
    normalize_key, unit_of_duration,
};
use raftlens_model::{ArcStr, Attribute, Value};

use super::durations::{names_duration, unit_of_any};
use crate::dialects;

/// Paths of the column names and of the rows, normalized by [`normalize_key`].
const ROWS: &[(&str, &str)] =
    &[("columns", "rows"), ("columns", "values"), ("columns", "data"), ("meta", "data")];

/// Converts a JSON table to one object per row; returns `None` if it is not a table.
pub(super) fn rows<'a>(entries: &'a [Attribute]) -> Option<Vec<Vec<Attribute>>> {
    let part = |name: &str| {
        entries.iter().find(|entry| normalize_key(&entry.key) == name).map(|entry| &entry.value)
    };
    for (names, rows) in ROWS {
        if let (Some(columns), Some(Value::Array(rows))) = (part(names), part(rows)) {
            let columns = names_of(columns)?;
            let values = |row: &Value| match row {
                Value::Array(row) => Some(zip(&columns, row.iter())),
                _ => None,
            };
            return rows.iter().map(values).collect();
        }
    }
    if let Some(rows) = pandas_rows(entries) {
        return Some(rows);
    }
    if let Some(Value::Array(fields)) = part("fields") {
        // Grafana's plugins store the values next to each column name.
        let values = |field: &'a Value| match field {
            Value::Map(entries) => raftlens_model::find(entries, "values"),
            _ => None,
        };
        let lists: Option<Vec<&Value>> = fields.iter().map(values).collect();
        return data_frame_rows(names_of(part("fields")?)?, &lists?);
    }
    let inside = |outer: &str, inner: &str| match part(outer)? {
        Value::Map(entries) => raftlens_model::find(entries, inner),
        _ => None,
    };
    let Value::Array(lists) = inside("data", "values")? else { return None };
    data_frame_rows(names_of(inside("schema", "fields")?)?, &lists.iter().collect::<Vec<_>>())
}

/// Transposes a Grafana data frame, which has one array per column.
fn data_frame_rows(mut columns: Vec<ArcStr>, lists: &[&Value]) -> Option<Vec<Vec<Attribute>>> {
    dialects::add_frame_units(&mut columns);
    let length =
        lists.iter().map(|list| if let Value::Array(list) = list { list.len() } else { 0 }).max();
    let row = |index| {
        let values = lists.iter().map(|list| match list {
            Value::Array(list) => list.get(index).unwrap_or(&EMPTY),
            _ => &EMPTY,
        });
        zip(&columns, values)
    };
    Some((0..length?).map(row).collect())
}

/// Transposes a pandas table, which has one object per column, keyed by row label.
fn pandas_rows(entries: &[Attribute]) -> Option<Vec<Vec<Attribute>>> {
    let column = |entry: &'_ Attribute| matches!(entry.value, Value::Map(_));
    if !entries.iter().all(column) || !can_be_spans(entries.iter().map(|entry| &*entry.key)) {
        return None;
    }
    let mut places: HashMap<&str, usize> = HashMap::new();
    let mut rows: Vec<Vec<Attribute>> = Vec::new();
    for column in entries {
        let Value::Map(values) = &column.value else { continue };
        for row in values.iter() {
            let place = *places.entry(&row.key).or_insert_with(|| {
                rows.push(Vec::new());
                rows.len() - 1
            });
            rows[place].push(Attribute { key: column.key.clone(), value: row.value.clone() });
        }
    }
    Some(rows)
}

/// Placeholder for a missing value.
static EMPTY: Value = Value::Bool(false);

fn zip<'a>(columns: &[ArcStr], values: impl Iterator<Item = &'a Value>) -> Vec<Attribute> {
    let named = columns.iter().zip(values);
    let is_there = |(_, value): &(&ArcStr, &Value)| !std::ptr::eq(*value, &EMPTY);
    named
        .filter(is_there)
        .map(|(key, value)| Attribute { key: key.clone(), value: value.clone() })
        .collect()
}

/// Returns the names in an array of strings or of named objects.
fn names_of(value: &Value) -> Option<Vec<ArcStr>> {
    let Value::Array(columns) = value else { return None };
    let name = |column: &Value| match column {
        Value::Str(name) => Some(name.clone()),
        Value::Map(entries) => {
            let is_name =
                |entry: &&Attribute| matches!(&*normalize_key(&entry.key), "name" | "columnname");
            match &entries.iter().find(is_name)?.value {
                Value::Str(name) => Some(name.clone()),
                _ => None,
            }
        }
        _ => None,
    };
    columns.iter().map(name).collect()
}

/// Whether columns of these names can describe spans.
pub(crate) fn can_be_spans<'a>(columns: impl Iterator<Item = &'a str>) -> bool {
    let columns: Vec<&str> = columns.collect();
    if dialects::has_known_columns(&columns) {
        return true;
    }
    let columns: Vec<String> = columns.into_iter().map(normalize_key).collect();
    let has = |names: &[&str]| columns.iter().any(|column| names.contains(&&**column));
    let has_start = columns.iter().any(|column| names_time(column, START));
    let has_duration = columns.iter().any(|column| names_duration(column));
    has(TRACE_ID) && has(SPAN_ID) && has_start
        || has(SPAN_ID_ALONE) && (has(TRACE_ID) || has(PARENT_ID)) && (has_start || has_duration)
}

/// Returns whether these columns can describe requests without ids (target, timestamp and
/// duration), as load generators write them.
pub(crate) fn can_be_requests<'a>(columns: impl Iterator<Item = &'a str>) -> bool {
    // Tables of measurements have averages.
    const DURATIONS: [&str; 4] = ["duration", "elapsed", "elapsedtime", "responsetime"];
    let columns: Vec<String> = columns.map(normalize_key).collect();
    let has = |predicate: &dyn Fn(&str) -> bool| columns.iter().any(|column| predicate(column));
    let is_duration = |column: &str| {
        DURATIONS.iter().any(|prefix| column.starts_with(prefix))
            && (DURATIONS.contains(&column) || unit_of_duration(column).is_some())
    };
    has(&|column| NAME.contains(&column) || URL_KEYS.contains(&column))
        && (has(&|column| names_time(column, START))
            && (has(&|column| names_time(column, END)) || has(&is_duration))
            || has(&|column| TRACE_ID.contains(&column) || RUN_ID.contains(&column))
                && has(&|column| unit_of_any(column).is_some()))
        || has(&|column| column == "traceid")
            && has(&|column| names_time(column, START))
            && has(&names_duration)
}

/// Returns whether these columns may hold spans, or their times, as embedded JSON.
pub(crate) fn can_hold_spans<'a>(columns: impl Iterator<Item = &'a str>) -> bool {
    let columns: Vec<String> = columns.map(normalize_key).collect();
    let has = |names: &[&str]| columns.iter().any(|column| names.contains(&&**column));
    has(TRACE_ID) && has(&["spans", "observations"])
        || has(SPAN_ID_ALONE) && has(NAME) && has(&["metrics", "timing", "timings"])
}

/// Returns whether a column holds ids or timestamps, which must not be rounded.
pub(crate) fn must_be_exact(column: &str) -> bool {
    names_id(column) || [START, END].iter().any(|names| names_time(&normalize_key(column), names))
}

/// Returns whether a column holds ids, which may look like decimals: `0.1`.
pub(crate) fn names_id(column: &str) -> bool {
    let column = normalize_key(column);
    column == "rpcid"
        || [TRACE_ID, SPAN_ID, PARENT_ID].iter().any(|names| names.contains(&&*column))
}

/// Finds the common prefix of the columns that describe the row's own span, and strips it:
/// `childId`, `childOperation` and `childDuration` next to a parent's columns. `can_be` must accept
/// the result.
pub(crate) fn without_prefix(
    columns: &[String],
    can_be: impl Fn(&[String]) -> bool,
) -> Option<(String, Vec<String>)> {
    /// A name and a duration together indicate a unit of work.
    const NAMES: [&str; 3] = ["name", "operation", "operationname"];
    const MAX_PREFIXES: usize = 8;
    let bare: Vec<String> = columns.iter().map(|column| normalize_key(column)).collect();
    let prefixes =
        bare.iter().filter_map(|column| NAMES.iter().find_map(|name| column.strip_suffix(name)));
    let has_duration = |prefix: &&str| {
        bare.iter().any(|column| column.strip_prefix(prefix).is_some_and(names_duration))
    };
    let prefixes = prefixes.filter(|name| !name.is_empty() && !name.starts_with("parent"));
    // With two candidate prefixes, it is ambiguous which one the row describes.
    let [prefix] = prefixes.take(MAX_PREFIXES).filter(has_duration).collect::<Vec<_>>()[..] else {
        return None;
    };
    let rename = |(column, bare): (&String, &String)| {
        bare.strip_prefix(prefix).filter(|name| !name.is_empty()).unwrap_or(column).to_owned()
    };
    let renamed: Vec<String> = columns.iter().zip(&bare).map(rename).collect();
    can_be(&renamed).then(|| (prefix.to_owned(), renamed))
}

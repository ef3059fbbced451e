//! Tables in JSON: the names of the columns once, then lists of values. Answers of databases have that
//! form (Azure's Kusto, ClickHouse's `JSONCompact`, Grafana's frames).

use std::collections::HashMap;

use super::durations::{names_duration, unit_of_any};
use super::names::{
    END, NAME, PARENT_ID, RUN_ID, SPAN_ID, SPAN_ID_ALONE, START, TRACE_ID, names_time,
    unit_of_duration,
};
use super::own_words::are_own_words;
use super::record::plain;
use super::request_names::PLACES;
use raftlens_model::{ArcStr, Attribute, Value};

/// Where the names and the rows stand, as [`plain`] writes the keys.
const ROWS: &[(&str, &str)] =
    &[("columns", "rows"), ("columns", "values"), ("columns", "data"), ("meta", "data")];

/// The rows of the table that an object is, each as the entries of an object; `None` if it is none.
pub(super) fn rows<'a>(entries: &'a [Attribute]) -> Option<Vec<Vec<Attribute>>> {
    let part = |name: &str| entries.iter().find(|it| plain(&it.key) == name).map(|it| &it.value);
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
    if let Some(rows) = of_pandas(entries) {
        return Some(rows);
    }
    if let Some(Value::Array(fields)) = part("fields") {
        // Grafana's plugins have the values beside each name.
        let values = |field: &'a Value| match field {
            Value::Map(entries) => raftlens_model::find(entries, "values"),
            _ => None,
        };
        let lists: Option<Vec<&Value>> = fields.iter().map(values).collect();
        return of_frame(names_of(part("fields")?)?, &lists?);
    }
    let inside = |outer: &str, inner: &str| match part(outer)? {
        Value::Map(entries) => raftlens_model::find(entries, inner),
        _ => None,
    };
    let Value::Array(lists) = inside("data", "values")? else { return None };
    of_frame(names_of(inside("schema", "fields")?)?, &lists.iter().collect::<Vec<_>>())
}

/// The rows of a frame of Grafana, which has a list for each column.
fn of_frame(mut columns: Vec<ArcStr>, lists: &[&Value]) -> Option<Vec<Vec<Attribute>>> {
    // Its frames of traces count milliseconds.
    if columns.iter().any(|it| &**it == "operationName") {
        columns
            .iter_mut()
            .filter(|it| &***it == "duration")
            .for_each(|it| *it = "duration_ms".into());
    }
    let length = lists.iter().map(|it| if let Value::Array(it) = it { it.len() } else { 0 }).max();
    let row = |index| {
        let values = lists.iter().map(|list| match list {
            Value::Array(list) => list.get(index).unwrap_or(&EMPTY),
            _ => &EMPTY,
        });
        zip(&columns, values)
    };
    Some((0..length?).map(row).collect())
}

/// The rows of a table as pandas writes it: an object for each column, with the values under the names of rows.
fn of_pandas(entries: &[Attribute]) -> Option<Vec<Vec<Attribute>>> {
    let column = |it: &'_ Attribute| matches!(it.value, Value::Map(_));
    if !entries.iter().all(column) || !can_be_spans(entries.iter().map(|it| &*it.key)) {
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

/// What stands for a value that is missing.
static EMPTY: Value = Value::Bool(false);

fn zip<'a>(columns: &[ArcStr], values: impl Iterator<Item = &'a Value>) -> Vec<Attribute> {
    let named = columns.iter().zip(values);
    let is_there = |(_, value): &(&ArcStr, &Value)| !std::ptr::eq(*value, &EMPTY);
    named
        .filter(is_there)
        .map(|(key, value)| Attribute { key: key.clone(), value: value.clone() })
        .collect()
}

/// The names in a list of texts, or of objects that have one.
fn names_of(value: &Value) -> Option<Vec<ArcStr>> {
    let Value::Array(columns) = value else { return None };
    let name = |column: &Value| match column {
        Value::Str(name) => Some(name.clone()),
        Value::Map(entries) => {
            let is_name = |it: &&Attribute| matches!(&*plain(&it.key), "name" | "columnname");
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
pub(in crate::format) fn can_be_spans<'a>(columns: impl Iterator<Item = &'a str>) -> bool {
    let columns: Vec<&str> = columns.collect();
    if are_own_words(columns.iter().copied()) {
        return true;
    }
    let columns: Vec<String> = columns.into_iter().map(plain).collect();
    let has = |names: &[&str]| columns.iter().any(|column| names.contains(&&**column));
    let has_start = columns.iter().any(|column| names_time(column, START));
    let has_duration = columns.iter().any(|column| names_duration(column));
    has(TRACE_ID) && has(SPAN_ID) && has_start
        || has(SPAN_ID_ALONE) && (has(TRACE_ID) || has(PARENT_ID)) && (has_start || has_duration)
}

/// Whether columns of these names can describe requests without ids: what was asked for, when, and how long it
/// took, as load generators write it.
pub(in crate::format) fn can_be_requests<'a>(columns: impl Iterator<Item = &'a str>) -> bool {
    // Tables of measurements have averages.
    const LASTED: [&str; 4] = ["duration", "elapsed", "elapsedtime", "responsetime"];
    let columns: Vec<String> = columns.map(plain).collect();
    let has = |is_it: &dyn Fn(&str) -> bool| columns.iter().any(|column| is_it(column));
    let is_duration = |column: &str| {
        LASTED.iter().any(|it| column.starts_with(it))
            && (LASTED.contains(&column) || unit_of_duration(column).is_some())
    };
    has(&|it| NAME.contains(&it) || PLACES.contains(&it))
        && (has(&|it| names_time(it, START))
            && (has(&|it| names_time(it, END)) || has(&is_duration))
            || has(&|it| TRACE_ID.contains(&it) || RUN_ID.contains(&it))
                && has(&|it| unit_of_any(it).is_some()))
        || has(&|it| it == "traceid") && has(&|it| names_time(it, START)) && has(&names_duration)
}

/// Whether cells of columns of these names may have spans, or their times, as JSON.
pub(in crate::format) fn can_hold_spans<'a>(columns: impl Iterator<Item = &'a str>) -> bool {
    let columns: Vec<String> = columns.map(plain).collect();
    let has = |names: &[&str]| columns.iter().any(|column| names.contains(&&**column));
    has(TRACE_ID) && has(&["spans", "observations"])
        || has(SPAN_ID_ALONE) && has(NAME) && has(&["metrics", "timing", "timings"])
}

/// Whether a column of this name has ids or times, of which each digit counts.
pub(in crate::format) fn must_be_exact(column: &str) -> bool {
    names_id(column) || [START, END].iter().any(|names| names_time(&plain(column), names))
}

/// Whether a column of this name has ids, which may look like fractions: `0.1`.
pub(in crate::format) fn names_id(column: &str) -> bool {
    let column = plain(column);
    column == "rpcid"
        || [TRACE_ID, SPAN_ID, PARENT_ID].iter().any(|names| names.contains(&&*column))
}

/// The word that columns begin with which describe what a row is, and the columns without it: `childId`,
/// `childOperation` and `childDuration` beside those of a parent. Only if `can_be` takes them so.
pub(in crate::format) fn without_prefix(
    columns: &[String],
    can_be: impl Fn(&[String]) -> bool,
) -> Option<(String, Vec<String>)> {
    /// What has a name and a duration is something that was done.
    const NAMES: [&str; 3] = ["name", "operation", "operationname"];
    const MAX_PREFIXES: usize = 8;
    let bare: Vec<String> = columns.iter().map(|it| plain(it)).collect();
    let prefixes = bare.iter().filter_map(|it| NAMES.iter().find_map(|name| it.strip_suffix(name)));
    let has_duration =
        |prefix: &&str| bare.iter().any(|it| it.strip_prefix(prefix).is_some_and(names_duration));
    let prefixes = prefixes.filter(|it| !it.is_empty() && !it.starts_with("parent"));
    // Of two such words nobody knows which one a row is about.
    let [prefix] = prefixes.take(MAX_PREFIXES).filter(has_duration).collect::<Vec<_>>()[..] else {
        return None;
    };
    let rename = |(column, bare): (&String, &String)| {
        bare.strip_prefix(prefix).filter(|it| !it.is_empty()).unwrap_or(column).to_owned()
    };
    let renamed: Vec<String> = columns.iter().zip(&bare).map(rename).collect();
    can_be(&renamed).then(|| (prefix.to_owned(), renamed))
}

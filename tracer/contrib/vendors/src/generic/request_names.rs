//! Derives names for spans that have no name field.

use raftlens_formats::internal::format::scalars::number;
use raftlens_formats::internal::format::{
    PARENT_ID, Record, SERVICE, SPAN_ID_ALONE, text_of, timestamp,
};
use raftlens_model::Value;

use super::durations::names_duration;
use super::key_words::Words;
use super::span_times::begins;

/// Returns whether a nameless record is a span. Dropping it would orphan its children.
pub(super) fn is_nameless_span(record: &Record<'_>) -> bool {
    let has_any = |paths: &[&str]| paths.iter().any(|path| record.has(path));
    let has_duration =
        || record.has_path(names_duration) && (has_any(PARENT_ID) || !is_logged(record));
    has_any(SPAN_ID_ALONE) && (begins(record) || has_duration())
}

/// The source of a span's name, for notices.
pub(super) enum Origin {
    Standard,
    /// An unlisted field.
    Field(String),
    Missing,
}

/// Returns the fallback name of a nameless span.
pub(super) fn fallback_name(record: &Record<'_>) -> (String, Origin) {
    let of_service = || SERVICE.iter().find_map(|path| text_of(record.peek(path)?));
    name_by_words(record)
        .or_else(|| Some((of_service()?, Origin::Standard)))
        .unwrap_or_else(|| ("span".to_owned(), Origin::Missing))
}

/// Finds the name in an unlisted field, such as `entity_name`.
pub(super) fn name_by_words(record: &Record<'_>) -> Option<(String, Origin)> {
    let names = record.entries().iter().filter(|entry| is_name(&entry.value));
    let ranked = names.filter_map(|entry| Some((Words::new(&entry.key).rank_as_name()?, entry)));
    let (_, found) = ranked.min_by_key(|ranked| ranked.0)?;
    Some((text_of(&found.value)?, Origin::Field(found.key.to_string())))
}

/// Whether a value can be a name: one line, and neither a number nor a date.
pub(crate) fn is_name(value: &Value) -> bool {
    const MAX_BYTES: usize = 200;
    let is_line = |text: &str| (1..=MAX_BYTES).contains(&text.len()) && !text.contains('\n');
    value.as_str().is_some_and(is_line) && number(value).is_none() && timestamp(value).is_none()
}

/// Returns the name of a step that only has a kind or an actor.
pub(super) fn step_name(record: &Record<'_>) -> Option<String> {
    const KINDS: &[&str] = &[
        "action",
        "tool",
        "node",
        "agent",
        "spantype",
        "steptype",
        "type",
        "event",
        "phase",
        "component",
        "nodeid",
        "stepid",
        "sql",
    ];
    let paths =
        KINDS.iter().chain(&["kind"]).filter(|kind| **kind != "kind" || !record.has("spanid"));
    // Do not mark these as used; they are also useful as attributes.
    paths
        .filter_map(|path| record.peek(path)?.as_str())
        .find(|name| !name.is_empty())
        .or_else(|| record.peek("query")?.as_str().filter(|text| is_statement(text)))
        .map(str::to_owned)
}

/// Returns whether a query is a database statement rather than a user's question.
fn is_statement(query: &str) -> bool {
    let verb = query.split_whitespace().next().unwrap_or_default();
    ["select", "insert", "update", "delete"].iter().any(|word| verb.eq_ignore_ascii_case(word))
}

/// Returns whether a record is a log line, which is written after the fact.
pub(super) fn is_logged(record: &Record<'_>) -> bool {
    let has_any = |paths: &[&str]| paths.iter().any(|path| record.has(path));
    has_any(&["level", "severity", "severitytext", "loglevel"])
        && has_any(&["msg", "message", "body"])
}

//! Names of requests that have none of their own: what was asked for, as `GET /cart`.

use super::durations::{names_duration, number};
use super::key_words::Words;
use super::names::{NAME, PARENT_ID, SERVICE, SPAN_ID_ALONE};
use super::record::{Record, text_of};
use super::span_times::begins;
use super::times::moment;
use raftlens_model::Value;

/// Fields with a place that can be asked for.
pub(super) const PLACES: &[&str] = &["route", "path", "endpoint", "uri", "url"];

/// What a record calls itself, or what it was asked for.
pub(super) fn name_of(record: &Record<'_>) -> Option<String> {
    let of_request = || {
        let place = record.text(PLACES)?;
        let method = record.text(&["method", "httpmethod"]);
        Some(method.map_or_else(String::new, |method| format!("{method} ")) + path_of(&place))
    };
    // InfluxDB calls each row by its table.
    let beside_table = || record.text(&NAME[1..]);
    let name = record.text(NAME);
    name.as_ref()
        .filter(|it| *it == "spans")
        .and_then(|_| beside_table())
        .or(name)
        .or_else(of_request)
}

/// Whether a record is a span though it has no name: without it, those that it called would lose their caller.
pub(super) fn is_nameless_span(record: &Record<'_>) -> bool {
    let has_any = |paths: &[&str]| paths.iter().any(|path| record.has(path));
    let has_lasted =
        || record.has_path(names_duration) && (has_any(PARENT_ID) || !is_logged(record));
    has_any(SPAN_ID_ALONE) && (begins(record) || has_lasted())
}

/// Where the name of a span is from, as far as that is said.
pub(super) enum Origin {
    Usual,
    /// A field that no table lists.
    Field(String),
    Missing,
}

/// What stands for the name of such a span.
pub(super) fn of_nameless(record: &Record<'_>) -> (String, Origin) {
    let of_service = || SERVICE.iter().find_map(|path| text_of(record.peek(path)?));
    name_by_words(record)
        .or_else(|| Some((of_service()?, Origin::Usual)))
        .unwrap_or_else(|| ("span".to_owned(), Origin::Missing))
}

/// The name in a field that no table lists, such as `entity_name`.
pub(super) fn name_by_words(record: &Record<'_>) -> Option<(String, Origin)> {
    let names = record.entries().iter().filter(|it| is_name(&it.value));
    let ranked = names.filter_map(|it| Some((Words::of(&it.key).rank_as_name()?, it)));
    let (_, found) = ranked.min_by_key(|it| it.0)?;
    Some((text_of(&found.value)?, Origin::Field(found.key.to_string())))
}

/// Whether a value can be a name: one line, and neither a number nor a date.
pub(super) fn is_name(value: &Value) -> bool {
    const MAX_BYTES: usize = 200;
    let is_line = |text: &str| (1..=MAX_BYTES).contains(&text.len()) && !text.contains('\n');
    value.as_str().is_some_and(is_line) && number(value).is_none() && moment(value).is_none()
}

/// What a step is called that only says of what kind it is, or who did it.
pub(super) fn of_step(record: &Record<'_>) -> Option<String> {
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
    let paths = KINDS.iter().chain(&["kind"]).filter(|it| **it != "kind" || !record.has("spanid"));
    // They stay, since they say other things as well.
    paths
        .filter_map(|path| record.peek(path)?.as_str())
        .find(|it| !it.is_empty())
        .or_else(|| record.peek("query")?.as_str().filter(|it| is_statement(it)))
        .map(str::to_owned)
}

/// Whether a query is one of a database, and not somebody's question.
fn is_statement(query: &str) -> bool {
    let verb = query.split_whitespace().next().unwrap_or_default();
    ["select", "insert", "update", "delete"].iter().any(|it| verb.eq_ignore_ascii_case(it))
}

/// Whether a record is a line of a log, which is written when something has happened.
pub(super) fn is_logged(record: &Record<'_>) -> bool {
    let has_any = |paths: &[&str]| paths.iter().any(|path| record.has(path));
    has_any(&["level", "severity", "severitytext", "loglevel"])
        && has_any(&["msg", "message", "body"])
}

/// The path in an address, without what was asked there.
pub(super) fn path_of(address: &str) -> &str {
    let place = address
        .split_once("://")
        .map_or(address, |(_, place)| place.find('/').map_or(place, |at| &place[at..]));
    place.split('?').next().unwrap_or(place)
}

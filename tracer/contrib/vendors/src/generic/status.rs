//! Extracts a span's status from known fields, falling back to any field that looks like a status.

use raftlens_formats::internal::format::outcome::Outcome;
use raftlens_formats::internal::format::{
    Interner, Meaning, Notices, Record, STATUS_MESSAGE, integer, outcome, text_of,
};
use raftlens_model::internal::view::ResponseCode;
use raftlens_model::{Span, SpanKind, Status, Value, find};

use super::unrecognized::unrecognized_failure;
use super::wrapped::WRAPPERS;
use crate::dialects::{DialectVendors, Rank};
use crate::mapping::rule::Field;

/// Returns a span's status from whichever fields it has.
pub(super) fn status(
    record: &Record<'_>,
    span: &Span,
    vendors: &DialectVendors,
    (interner, notices): (&mut Interner, &mut Notices),
) -> Status {
    report_numeric_status(record, notices);
    let hinted =
        |rank| vendors.hint((Field::Status, rank), record, |value, _| outcome::parse_status(value));
    let attribute = || find(&span.attributes, vendors.attribute(Field::Status, record)?);
    let as_word = |value: &Value| value.as_str().and_then(outcome::parse_status_word);
    let explicit = hinted(Rank::Preferred)
        .or_else(|| record.first(outcome::STATUS, outcome::parse_status))
        .or_else(|| attribute().and_then(outcome::parse_status))
        .or_else(|| record.first(outcome::RESULT, as_word))
        .or_else(|| hinted(Rank::Fallback));
    // Keep the error field as an attribute if it is more than a flag.
    let is_flag = |value: &Value| matches!(value, Value::Bool(_) | Value::Int(0 | 1));
    let is_flagged = |value: &Value| (is_flag(value) && outcome::is_fault(value)).then_some(());
    let has_failed = explicit == Some(Outcome::Failed)
        || record.first(outcome::FAULT, is_flagged).is_some()
        || record.sees(outcome::FAULT, outcome::is_fault)
        || record.sees(outcome::SUCCESS, outcome::is_false_flag)
        || record.sees(outcome::WORDS, outcome::is_failure_word);
    let from_attributes = outcome::from_attributes(&span.attributes);
    let has_failed = has_failed || from_attributes == Some(Outcome::Failed);

    // If the record has no status at all, a server error becomes its status.
    let is_server_error =
        |code| matches!(code, ResponseCode::Http(_)) && code.is_error_of(SpanKind::Server);
    let has_status = explicit.or(from_attributes).is_some();
    let has_failed = has_failed || (!has_status && ResponseCode::all_of(span).any(is_server_error));
    let other = match explicit.or(from_attributes) {
        _ if has_failed => None,
        Some(Outcome::Success) => return Status::Ok,
        Some(_) => return Status::Unset,
        None => match failure_in_unlisted_field(record, span, notices) {
            None => return Status::Unset,
            Some(value) => value.as_str().map(str::to_owned),
        },
    };
    let as_message = |value: &Value| text_of(value).filter(|text| !outcome::is_negative(text));
    let message = record.first(STATUS_MESSAGE, as_message);
    let from_attributes =
        ["error.message", "exception.message", "error.msg", "clickhouse.exception"]
            .iter()
            .find_map(|key| find(&span.attributes, key).and_then(text_of));
    let message = message.or(from_attributes).or(other).filter(|text| !is_bare(text));
    Status::Error(interner.text(&message.unwrap_or_default()))
}

/// Reports that a bare small number was read as an OpenTelemetry status code, since producers
/// number their states differently.
fn report_numeric_status(record: &Record<'_>, notices: &mut Notices) {
    match record.peek("status").and_then(integer) {
        Some(number @ 2..=16) => {
            notices.guessed_field(&format!("status: {number}"), Meaning::Failure)
        }
        Some(1) => notices.guessed_field("status: 1", Meaning::Success),
        Some(number @ (..=-1 | 17..=99 | 600..)) => {
            notices.ignored_field(&format!("status: {number}"), Meaning::Failure);
        }
        _ => {}
    }
}

/// Returns whether `text` is a bare failure flag without a message.
fn is_bare(text: &str) -> bool {
    ["true", "1", "yes", "t"].iter().any(|word| text.eq_ignore_ascii_case(word))
}

/// Returns the value of an unlisted field that looks like a failure. The guess is reported, and so
/// is a status with no known meaning.
fn failure_in_unlisted_field<'a>(
    record: &Record<'a>,
    span: &Span,
    notices: &mut Notices,
) -> Option<&'a Value> {
    const CONTAINERS: [&str; 8] =
        ["attributes", "attrs", "tags", "result", "status", "extra", "properties", "spandata"];
    if record.sees(outcome::SUCCESS, outcome::is_fault) {
        return None;
    }
    let is_enclosing = |name: &str| CONTAINERS.contains(&name) || WRAPPERS.contains(&name);
    let found = record.fields().iter().find(|field| {
        let inside = field.path.split_once('.').filter(|(enclosing, _)| is_enclosing(enclosing));
        indicates_failure(inside.map_or(&field.path, |(_, name)| name), field.value)
    });
    if let Some(field) = found {
        notices.guessed_field(&record.spelling(field), Meaning::Failure);
        return Some(field.value);
    }
    let is_exception = |event: &Value| matches!(event, Value::Map(fields) if find(fields, "name").and_then(Value::as_str) == Some("exception"));
    if let Some(events @ Value::Array(all)) = record.peek("events")
        && all.iter().any(is_exception)
    {
        notices.guessed_field("events: exception", Meaning::Failure);
        return Some(events);
    }
    let word =
        ["status", "status.code", "statuscode"].iter().find_map(|name| record.peek(name)?.as_str());
    if let Some(word) = word.filter(|word| !outcome::is_harmless(word)) {
        notices.ignored_field(&format!("status: {word}"), Meaning::Failure);
    } else if let Some(field) = unrecognized_failure(record.entries(), span) {
        notices.ignored_field(&field, Meaning::Failure);
    }
    None
}

/// Returns whether this key and value indicate a failure.
pub(super) fn indicates_failure(name: &str, value: &Value) -> bool {
    let is_word = || value.as_str().is_some_and(outcome::contains_failure_word);
    let is_server_error = || integer(value).is_some_and(|code| (500..=599).contains(&code));
    match name {
        "error" | "err" | "errors" | "errormsg" | "errmsg" | "errormessage" | "errortext"
        | "errorreason" | "errordetail" | "errordetails" | "errorkind" | "errortype"
        | "errorflag" | "errored" | "erroroccurred" | "iserror" | "haserror" | "failed"
        | "failure" | "timedout" | "exception" | "exceptiontype" | "exceptionmessage"
        | "exception.type" | "exception.message" | "exitcode" | "returncode" => {
            outcome::is_fault(value)
        }
        // Some producers put every response code here.
        "errorcode" | "errcode" => {
            outcome::is_fault(value)
                && integer(value).is_none_or(|code| !(200..400).contains(&code))
        }
        "ok" | "isok" | "success" | "succeeded" => outcome::is_false_flag(value),
        "status" => matches!(value, Value::Bool(false)) || is_word() || is_server_error(),
        "statuscode" | "code" | "http.status" | "http.statuscode" | "httpstatuscode"
        | "httpcode" | "resultcode" => is_word() || is_server_error(),
        "state" | "severity" | "severitytext" | "loglevel" | "type" | "event" | "eventtype" => {
            value.as_str().is_some_and(outcome::ends_with_failure)
        }
        "tags" => {
            matches!(value, Value::Array(tags) if tags.iter().any(|tag| tag.as_str() == Some("error")))
        }
        _ if name.contains('.') => false,
        _ if name.ends_with("status") || name.ends_with("outcome") => {
            is_word() || is_server_error()
        }
        // A number is a measurement, and `on_error` is a setting.
        _ => {
            name.ends_with("error")
                && !name.ends_with("onerror")
                && matches!(value, Value::Str(_) | Value::Map(_))
                && outcome::is_fault(value)
        }
    }
}

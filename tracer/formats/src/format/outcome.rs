//! Derives a span's error status from the field names and values that different producers use.
//!
//! A producer reports failure in one of three ways: a status field, an error field that is present
//! or true on failure, or a success flag. Field names are normalized as in [`fields`](super::fields):
//! lowercase, without separators.

use raftlens_model::{Attribute, Value};

/// A span's status as reported by its producer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// Neither success nor failure.
    Unset,
    Success,
    Failed,
}

/// Status fields, most reliable first.
pub const STATUS: &[&str] = &[
    "status.code",
    "status.statuscode",
    "statuscode",
    "statuscodestring",
    "responsecode",
    "spanstatus.code",
    "spanstatus",
    "span.statuscode",
    "otel.statuscode",
    "otelstatuscode",
    // Sentry's transactions
    "contexts.trace.status",
    "status.status",
    "status",
];

/// Fields that may hold the status as a word. Numeric values mean something else, such as log
/// severity.
pub const RESULT: &[&str] = &[
    "event.outcome",
    "outcome",
    "result",
    "conclusion",
    "state",
    "phase",
    "statename",
    "statetype",
    "phasestatus",
    "buildstatus",
    // Langfuse
    "level",
];

/// Fields that hold an error message or an error flag.
pub const FAULT: &[&str] = &[
    "error",
    "fault",
    "haserror",
    "haserrors",
    "failurereason",
    "iserror",
    "failed",
    "isfailed",
    "hasfailed",
    "request.isfailed",
    "err",
    "errorcount",
    "ec",
    "exception",
    "isexception",
    "hasexception",
    "error.class",
    "error.type",
    "errortype",
    "errormessage",
    "error.message",
    // Opik
    "errorinfo",
];

/// Fields with a status word, next to a status code that may be unset.
pub const WORDS: &[&str] =
    &["status.message", "status.description", "statusmessage", "statusdescription"];

/// Success flags.
pub const SUCCESS: &[&str] = &["success", "issuccess", "successful", "succeeded"];

/// Failure words from OpenTelemetry and CI systems, and the gRPC status codes, which Sentry also
/// uses.
const BAD: &[&str] = &[
    "error",
    "errored",
    "err",
    "fail",
    "failed",
    "failure",
    "fault",
    "faulted",
    "fatal",
    "critical",
    "exception",
    "crashed",
    "broken",
    "ko",
    "notok",
    "timeout",
    "timedout",
    "internal",
    "internalerror",
    "unknownerror",
    "invalidargument",
    "deadlineexceeded",
    "notfound",
    "alreadyexists",
    "permissiondenied",
    "resourceexhausted",
    "failedprecondition",
    "aborted",
    "outofrange",
    "unimplemented",
    "unavailable",
    "dataloss",
    "unauthenticated",
];

const GOOD: &[&str] = &["ok", "success", "succeeded", "successful", "passed"];

/// Status words for work that was scheduled but never started.
const NOT_STARTED: &[&str] = &[
    "notexecuted",
    "notbuilt",
    "notstarted",
    "skipped",
    "pending",
    "queued",
    "waiting",
    "blocked",
];

/// Returns whether a status means that the work never started.
pub fn was_not_started(value: &Value) -> bool {
    value.as_str().is_some_and(|text| {
        let characters = text
            .chars()
            .filter(|character| character.is_alphanumeric())
            .flat_map(char::to_lowercase);
        NOT_STARTED.contains(&&*characters.collect::<String>())
    })
}

/// Parses a status. Returns `None` for other values, such as an HTTP response status or a log
/// level.
pub fn parse_status(value: &Value) -> Option<Outcome> {
    match value {
        Value::Str(text) => match text.trim().parse::<f64>() {
            Ok(number) => parse_status_code(number),
            Err(_) => parse_status_word(text),
        },
        Value::Int(number) => parse_status_code(*number as f64),
        Value::Double(number) => parse_status_code(*number),
        _ => None,
    }
}

/// Parses a numeric status. OpenTelemetry has three codes, gRPC sixteen, and HTTP uses 100 to 599.
fn parse_status_code(number: f64) -> Option<Outcome> {
    match number as i64 {
        0 => Some(Outcome::Unset),
        1 => Some(Outcome::Success),
        2..=16 | 500..=599 => Some(Outcome::Failed),
        _ => None,
    }
}

/// Parses a status word: `STATUS_CODE_ERROR`, `StatusCode.ERROR`, `Error`, `deadline_exceeded`,
/// `HTTP 5xx`.
pub fn parse_status_word(text: &str) -> Option<Outcome> {
    let last = text.rsplit('.').next().unwrap_or(text);
    let word: String = last
        .chars()
        .filter(|character| character.is_alphanumeric())
        .flat_map(char::to_lowercase)
        .collect();
    let word = word.strip_prefix("spanstatus").unwrap_or(&word);
    let word = word.strip_prefix("statuscode").unwrap_or(word);
    match word {
        "unset" | "unknown" | "cancelled" | "canceled" => Some(Outcome::Unset),
        word if GOOD.contains(&word) => Some(Outcome::Success),
        word if BAD.contains(&word) || word.starts_with("http5") => Some(Outcome::Failed),
        _ => None,
    }
}

/// Splits `text` into lowercase words.
fn words(text: &str) -> Vec<String> {
    let words =
        text.split(|character: char| !character.is_alphanumeric()).filter(|word| !word.is_empty());
    words.map(str::to_lowercase).collect()
}

/// Returns whether a multi-word status indicates failure: `ERROR: no route`, `tool_failed`.
pub fn contains_failure_word(text: &str) -> bool {
    let begins = |first: &String| first != "internal" && BAD.contains(&&**first);
    parse_status_word(text) == Some(Outcome::Failed)
        || words(text).first().is_some_and(begins)
        || ends_with_failure(text)
}

/// Returns whether an event name ends with an unambiguous failure word: `error`, `llm.call.failed`.
pub fn ends_with_failure(text: &str) -> bool {
    const LAST: [&str; 6] = ["error", "failed", "failure", "fatal", "exception", "timeout"];
    // Fast path: most strings are rejected without splitting them into words.
    let bare = text.trim_end_matches(|character: char| !character.is_alphanumeric()).as_bytes();
    let ends_with = |word: &&str| {
        bare.len() >= word.len()
            && bare[bare.len() - word.len()..].eq_ignore_ascii_case(word.as_bytes())
    };
    if !LAST.iter().any(ends_with) {
        return false;
    }
    let words = words(text);
    words.last().is_some_and(|last| LAST.contains(&&**last))
        && !words.iter().any(|word| matches!(&**word, "no" | "not" | "without" | "on" | "set"))
}

/// Returns whether a neutral status is known not to be a failure.
pub fn is_harmless(text: &str) -> bool {
    const HARMLESS: &[&str] = &[
        "completed",
        "complete",
        "done",
        "finished",
        "ended",
        "closed",
        "running",
        "in",
        "started",
        "active",
        "warning",
        "warn",
        "info",
        "normal",
        "slow",
        "healthy",
        "pass",
        "created",
        "unspecified",
        "true",
        "http",
        "none",
        "null",
    ];
    words(text).first().is_none_or(|first| {
        first.starts_with(|character: char| character.is_ascii_digit())
            || [HARMLESS, GOOD, NOT_STARTED].iter().any(|known| known.contains(&&**first))
    })
}

/// Returns whether a [`FAULT`] field indicates an error: `true`, a count, or a message.
pub fn is_fault(value: &Value) -> bool {
    match value {
        Value::Bool(truth) => *truth,
        Value::Int(number) => *number != 0,
        Value::Double(number) => *number != 0.0,
        Value::Str(text) => !is_negative(text),
        Value::Array(values) => !values.is_empty(),
        Value::Map(entries) => entries.iter().any(|entry| is_fault(&entry.value)),
        Value::Bytes(_) => false,
    }
}

/// Returns whether a [`SUCCESS`] field indicates failure.
pub fn is_false_flag(value: &Value) -> bool {
    match value {
        Value::Bool(truth) => !truth,
        Value::Int(number) => *number == 0,
        Value::Str(text) => !text.trim().is_empty() && is_negative(text),
        _ => false,
    }
}

/// Returns whether a [`WORDS`] field holds a failure word rather than a free-form message.
pub fn is_failure_word(value: &Value) -> bool {
    value.as_str().and_then(parse_status_word) == Some(Outcome::Failed)
}

/// Returns whether `text` is a negative or empty value.
pub fn is_negative(text: &str) -> bool {
    const NO: &[&str] = &[
        "",
        "false",
        "f",
        "no",
        "n",
        "0",
        "0.0",
        "none",
        "null",
        "nil",
        "nan",
        "-",
        "ok",
        "{}",
        "[]",
        "n/a",
        "na",
        "<nil>",
        "undefined",
        "success",
        "no error",
        "no_error",
    ];
    NO.iter().any(|no| text.trim().eq_ignore_ascii_case(no))
}

/// Derives the status from the attributes, for a span without an explicit status.
pub fn from_attributes(attributes: &[Attribute]) -> Option<Outcome> {
    const OTEL_KEYS: [&str; 2] = ["otel.status_code", "status.code"];
    const FOREIGN_KEYS: [&str; 6] = [
        "error",
        "error.type",
        "error.class",
        "error.message",
        "exception",
        "clickhouse.exception",
    ];
    let status = attributes.iter().find(|attribute| OTEL_KEYS.contains(&&*attribute.key));
    let status = status.and_then(|attribute| parse_status(&attribute.value));
    let is_bad = |entry: &Attribute| {
        FOREIGN_KEYS.iter().any(|key| entry.key.trim().eq_ignore_ascii_case(key))
            && is_fault(&entry.value)
    };
    match attributes.iter().any(is_bad) {
        true => Some(Outcome::Failed),
        false => status,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn status_words_of_all_producers_are_recognized() {
        for (text, expected) in [
            ("STATUS_CODE_ERROR", Some(Outcome::Failed)),
            ("StatusCode.ERROR", Some(Outcome::Failed)),
            ("deadline_exceeded", Some(Outcome::Failed)),
            ("HTTP 5xx", Some(Outcome::Failed)),
            ("HTTP 2xx", None),
            ("503", Some(Outcome::Failed)),
            ("404", None),
            ("2", Some(Outcome::Failed)),
            ("Ok", Some(Outcome::Success)),
            ("STATUS_CODE_UNSET", Some(Outcome::Unset)),
            ("cancelled", Some(Outcome::Unset)),
            ("DEFAULT", None),
        ] {
            assert_eq!(parse_status(&Value::Str(text.into())), expected, "{text}");
        }
    }

    #[test]
    fn an_error_is_a_flag_a_count_or_a_message() {
        for value in [
            Value::Bool(true),
            Value::Int(1),
            Value::Str("True".into()),
            Value::Str("no route to host".into()),
            vec![Attribute { key: "message".into(), value: Value::Str("too heavy".into()) }].into(),
        ] {
            assert!(is_fault(&value), "{value:?}");
        }
        for value in [
            Value::Bool(false),
            Value::Int(0),
            Value::Str("False".into()),
            Value::Str("".into()),
            Vec::<Attribute>::new().into(),
        ] {
            assert!(!is_fault(&value), "{value:?}");
        }
        assert!(is_false_flag(&Value::Str("False".into())) && !is_false_flag(&Value::Int(1)));
    }
}

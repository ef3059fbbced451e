//! What means that a span failed, in the words of all programs.
//!
//! A program says it in one of three ways: by a status, by a field that is there or true when something
//! went wrong, or by one that is true when all went well. Fields are named as
//! [`Record`](super::flat) has them, in small letters without what stands between words.

use raftlens_model::{Attribute, Value};

/// How a span ended, as far as its program says.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Outcome {
    /// Neither good nor bad.
    Unset,
    Good,
    Failed,
}

/// Fields with a status, the surest first.
pub(super) const STATUS: &[&str] = &[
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

/// Fields that may say it in a word. A number in them counts something else, such as how severe a log is.
pub(super) const RESULT: &[&str] = &[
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

/// Fields that say what went wrong, or that something did.
pub(super) const FAULT: &[&str] = &[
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

/// Fields with a word for how it ended, beside a code that may not have been filled in.
pub(super) const WORDS: &[&str] =
    &["status.message", "status.description", "statusmessage", "statusdescription"];

/// Fields that say that all went well.
pub(super) const SUCCESS: &[&str] = &["success", "issuccess", "successful", "succeeded"];

/// Words for a failure: those of OpenTelemetry and of CI, and the codes of gRPC, which Sentry has, too.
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

/// Words for what was planned and never begun.
const NOT_BEGUN: &[&str] = &[
    "notexecuted",
    "notbuilt",
    "notstarted",
    "skipped",
    "pending",
    "queued",
    "waiting",
    "blocked",
];

/// Whether a status says that nothing was done.
pub(super) fn was_not_begun(value: &Value) -> bool {
    value.as_str().is_some_and(|text| {
        let letters = text.chars().filter(|it| it.is_alphanumeric()).flat_map(char::to_lowercase);
        NOT_BEGUN.contains(&&*letters.collect::<String>())
    })
}

/// What a status says; `None` if it is none, as the HTTP status of an answer or the level of a log.
pub(super) fn of_status(value: &Value) -> Option<Outcome> {
    match value {
        Value::Str(text) => match text.trim().parse::<f64>() {
            Ok(number) => of_number(number),
            Err(_) => of_word(text),
        },
        Value::Int(number) => of_number(*number as f64),
        Value::Double(number) => of_number(*number),
        _ => None,
    }
}

/// OpenTelemetry has three codes, gRPC sixteen, and HTTP those from 100 to 599.
fn of_number(number: f64) -> Option<Outcome> {
    match number as i64 {
        0 => Some(Outcome::Unset),
        1 => Some(Outcome::Good),
        2..=16 | 500..=599 => Some(Outcome::Failed),
        _ => None,
    }
}

/// `STATUS_CODE_ERROR`, `StatusCode.ERROR`, `Error`, `deadline_exceeded`, `HTTP 5xx`.
pub(super) fn of_word(text: &str) -> Option<Outcome> {
    let last = text.rsplit('.').next().unwrap_or(text);
    let word: String =
        last.chars().filter(|it| it.is_alphanumeric()).flat_map(char::to_lowercase).collect();
    let word = word.strip_prefix("spanstatus").unwrap_or(&word);
    let word = word.strip_prefix("statuscode").unwrap_or(word);
    match word {
        "unset" | "unknown" | "cancelled" | "canceled" => Some(Outcome::Unset),
        word if GOOD.contains(&word) => Some(Outcome::Good),
        word if BAD.contains(&word) || word.starts_with("http5") => Some(Outcome::Failed),
        _ => None,
    }
}

/// The words of a text, in small letters.
fn words(text: &str) -> Vec<String> {
    let words = text.split(|it: char| !it.is_alphanumeric()).filter(|it| !it.is_empty());
    words.map(str::to_lowercase).collect()
}

/// Whether a status of several words says a failure: `ERROR: no route`, `tool_failed`.
pub(super) fn has_word_for_failure(text: &str) -> bool {
    let begins = |first: &String| first != "internal" && BAD.contains(&&**first);
    of_word(text) == Some(Outcome::Failed)
        || words(text).first().is_some_and(begins)
        || ends_with_failure(text)
}

/// Whether the name of an event ends with a word that only failures have: `error`, `llm.call.failed`.
pub(super) fn ends_with_failure(text: &str) -> bool {
    const LAST: [&str; 6] = ["error", "failed", "failure", "fatal", "exception", "timeout"];
    // Most texts are told from these without being taken apart.
    let bare = text.trim_end_matches(|it: char| !it.is_alphanumeric()).as_bytes();
    let ends_with = |word: &&str| {
        bare.len() >= word.len()
            && bare[bare.len() - word.len()..].eq_ignore_ascii_case(word.as_bytes())
    };
    if !LAST.iter().any(ends_with) {
        return false;
    }
    let words = words(text);
    words.last().is_some_and(|last| LAST.contains(&&**last))
        && !words.iter().any(|it| matches!(&**it, "no" | "not" | "without" | "on" | "set"))
}

/// Whether a status that is neither good nor bad is known to be no failure.
pub(super) fn is_harmless(text: &str) -> bool {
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
        first.starts_with(|it: char| it.is_ascii_digit())
            || [HARMLESS, GOOD, NOT_BEGUN].iter().any(|known| known.contains(&&**first))
    })
}

/// Whether a field of [`FAULT`] says that something went wrong: with `true`, a count, or what it was.
pub(super) fn is_fault(value: &Value) -> bool {
    match value {
        Value::Bool(truth) => *truth,
        Value::Int(number) => *number != 0,
        Value::Double(number) => *number != 0.0,
        Value::Str(text) => !is_no(text),
        Value::Array(values) => !values.is_empty(),
        Value::Map(entries) => entries.iter().any(|it| is_fault(&it.value)),
        Value::Bytes(_) => false,
    }
}

/// Whether a field of [`SUCCESS`] says that it did not go well.
pub(super) fn is_no_success(value: &Value) -> bool {
    match value {
        Value::Bool(truth) => !truth,
        Value::Int(number) => *number == 0,
        Value::Str(text) => !text.trim().is_empty() && is_no(text),
        _ => false,
    }
}

/// Whether a field of [`WORDS`] has a word for a failure, and not a message of its own.
pub(super) fn is_word_for_failure(value: &Value) -> bool {
    value.as_str().and_then(of_word) == Some(Outcome::Failed)
}

/// Whether a text says no, or nothing.
pub(super) fn is_no(text: &str) -> bool {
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

/// Whether the attributes of a span say that it failed, where it has no status of its own.
pub(super) fn of_attributes(attributes: &[Attribute]) -> Option<Outcome> {
    const OF_OPENTELEMETRY: [&str; 2] = ["otel.status_code", "status.code"];
    const OF_OTHERS: [&str; 6] = [
        "error",
        "error.type",
        "error.class",
        "error.message",
        "exception",
        "clickhouse.exception",
    ];
    let status = attributes.iter().find(|it| OF_OPENTELEMETRY.contains(&&*it.key));
    let status = status.and_then(|it| of_status(&it.value));
    let is_bad = |it: &Attribute| {
        OF_OTHERS.iter().any(|key| it.key.trim().eq_ignore_ascii_case(key)) && is_fault(&it.value)
    };
    match attributes.iter().any(is_bad) {
        true => Some(Outcome::Failed),
        false => status,
    }
}

/// Whether a span had an answer that HTTP calls a fault of the server. It counts where its program says nothing
/// else of how it ended.
pub(super) fn of_answer(attributes: &[Attribute]) -> Option<Outcome> {
    const CODES: [&str; 3] = ["http.response.status_code", "http.status_code", "/http/status_code"];
    let code = attributes.iter().find(|it| CODES.contains(&&*it.key))?;
    let code = match &code.value {
        Value::Int(code) => *code,
        value => value.as_str()?.trim().parse().ok()?,
    };
    (500..=599).contains(&code).then_some(Outcome::Failed)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_program_has_its_own_words() {
        for (text, expected) in [
            ("STATUS_CODE_ERROR", Some(Outcome::Failed)),
            ("StatusCode.ERROR", Some(Outcome::Failed)),
            ("deadline_exceeded", Some(Outcome::Failed)),
            ("HTTP 5xx", Some(Outcome::Failed)),
            ("HTTP 2xx", None),
            ("503", Some(Outcome::Failed)),
            ("404", None),
            ("2", Some(Outcome::Failed)),
            ("Ok", Some(Outcome::Good)),
            ("STATUS_CODE_UNSET", Some(Outcome::Unset)),
            ("cancelled", Some(Outcome::Unset)),
            ("DEFAULT", None),
        ] {
            assert_eq!(of_status(&Value::Str(text.into())), expected, "{text}");
        }
    }

    #[test]
    fn a_fault_is_a_truth_a_count_or_a_reason() {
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
        assert!(is_no_success(&Value::Str("False".into())) && !is_no_success(&Value::Int(1)));
    }
}

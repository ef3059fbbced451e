//! Finds the warnings and errors among the log events of a span.

use super::SpanView as _;
use super::failure::mask_numbers;
use super::gaps::message_text;
use crate::{ArcStr, Span, SpanEvent, Value, find};

/// The attributes with the level of an event: those of `tracing` and OpenTracing, and of OpenTelemetry's
/// bridges for logs.
const LEVEL_KEYS: [&str; 3] = ["level", "log.severity", "log.level"];

/// A log event of the level WARN or above.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LoggedProblem {
    /// Whether the level is ERROR or FATAL.
    pub is_error: bool,
    /// What it says.
    pub message: ArcStr,
}

/// Returns an event as a warning or an error; `None` if it has a lower level, or none.
pub fn logged_problem(event: &SpanEvent) -> Option<LoggedProblem> {
    let text = |key: &str| find(&event.attributes, key).and_then(Value::as_str);
    let level = LEVEL_KEYS.into_iter().find_map(text)?;
    let is_any = |names: [&str; 2]| names.iter().any(|name| level.eq_ignore_ascii_case(name));

    let is_error = is_any(["error", "fatal"]);
    if !is_error && !is_any(["warn", "warning"]) {
        return None;
    }

    // An event that has only the field `error` is named `exception`.
    let exception = text("exception.message").filter(|_| &*event.name == "exception");
    let first_line = exception.and_then(|message| message.lines().next());
    let message = first_line.map_or_else(|| message_text(event), ArcStr::from);
    Some(LoggedProblem { is_error, message })
}

/// Iterates over the warnings of a span and, unless it failed, its errors. Numbers become `*`, so that they group.
pub fn masked_warnings(span: &Span) -> impl Iterator<Item = ArcStr> {
    let problems = span.events.iter().filter_map(logged_problem);
    let unreported = problems.filter(|problem| !(problem.is_error && span.has_failed()));
    unreported.map(|problem| mask_numbers(&problem.message).into())
}

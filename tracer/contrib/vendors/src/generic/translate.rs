//! Rewrites records with the common field names: those of vendors, and log lines that mark the start
//! or the end of a span.

use raftlens_formats::internal::format::{Builder, Interner, key_matches};
use raftlens_model::{Attribute, Value};

use super::span::Enclosing;

/// Returns a span's entries with the common field names, or `None` if they need no translation.
pub(super) fn translate(
    entries: &[Attribute],
    enclosing: &Enclosing,
    builder: &mut Builder,
) -> Option<Vec<Attribute>> {
    let log_line =
        || Some(with_named_time(entries, span_boundary(entries)?, &mut builder.interner));
    enclosing.vendors.translate(entries).or_else(log_line)
}

/// Whether a log line marks the start or the end of a span.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Boundary {
    Begin,
    End,
}

/// Classifies a line with a span id, one timestamp and an event such as `span_start`. Loggers write
/// the duration at the end, so an end that has one needs no id.
pub(super) fn span_boundary(entries: &[Attribute]) -> Option<Boundary> {
    const LEVELS: &[&str] = &["level", "severity", "severitytext", "loglevel"];
    let has = |names: &[&str]| {
        entries.iter().any(|entry| names.iter().any(|name| key_matches(&entry.key, name)))
    };
    let is_duration = |entry: &Attribute| {
        let key = entry.key.to_ascii_lowercase();
        ["duration", "elapsed", "latency", "took"].iter().any(|name| key.starts_with(name))
    };
    let is_logged = || has(LEVELS) && has(&["msg", "message"]) && entries.iter().any(is_duration);
    let part = entries.iter().find_map(event_boundary);
    let is_whole = part == Some(Boundary::End) && entries.iter().any(is_duration);
    let part = part.or_else(|| is_logged().then_some(Boundary::End))?;
    let names_time = |entry: &Attribute| {
        let key = entry.key.to_ascii_lowercase();
        ["start", "end", "finish", "begin"].iter().any(|prefix| key.starts_with(prefix))
    };
    ((is_whole || has(&["spanid"])) && has(TIMES) && !entries.iter().any(names_time))
        .then_some(part)
}

fn event_boundary(entry: &Attribute) -> Option<Boundary> {
    event_of(entry).map(|event| event.0)
}

/// Splits an event name into start or end, and its subject: `tool_start`, `end_search`.
pub(super) fn event_of(entry: &Attribute) -> Option<(Boundary, &str)> {
    const BETWEEN: [char; 6] = ['_', '-', '.', ':', '/', ' '];
    const EVENTS: [&str; 4] = ["event", "eventtype", "type", "phase"];
    let is_event = EVENTS.iter().any(|name| key_matches(&entry.key, name));
    let words = entry.value.as_str().filter(|_| is_event)?;
    let (what, last) = words.rsplit_once(BETWEEN).unwrap_or(("", words));
    match &*last.to_ascii_lowercase() {
        "start" | "started" | "begin" | "begun" | "enter" => Some((Boundary::Begin, what)),
        "end" | "ended" | "finish" | "finished" | "complete" | "completed" | "exit" | "close"
        | "stop" | "succeeded" | "failed" => Some((Boundary::End, what)),
        _ => match words.split_once(BETWEEN)? {
            ("start" | "begin", what) => Some((Boundary::Begin, what)),
            ("end", what) => Some((Boundary::End, what)),
            _ => None,
        },
    }
}

/// Names of the timestamp of such a line.
pub(super) const TIMES: &[&str] = &["timestamp", "time", "ts", "datetime"];

fn with_named_time(
    entries: &[Attribute],
    part: Boundary,
    interner: &mut Interner,
) -> Vec<Attribute> {
    let name = interner.text(if part == Boundary::Begin { "start_time" } else { "end_time" });
    let named = |entry: &Attribute| {
        let is_time = TIMES.iter().any(|time| key_matches(&entry.key, time));
        Attribute {
            key: if is_time { name.clone() } else { entry.key.clone() },
            value: entry.value.clone(),
        }
    };
    // A bare `stop` is not a name; use the message, or else the service.
    let is_bare = |entry: &Attribute| {
        event_boundary(entry).is_some()
            && entry.value.as_str().is_some_and(|word| word.chars().all(char::is_alphabetic))
    };
    let mut common: Vec<Attribute> = entries.iter().map(named).collect();
    let beside = |name: &str| entries.iter().find(|entry| key_matches(&entry.key, name));
    let message = beside("message").or_else(|| beside("service"));
    if let Some((event, message)) = common.iter_mut().find(|entry| is_bare(entry)).zip(message) {
        *event = entry("event_type", message.value.clone(), interner);
    }
    common
}

fn entry(key: &str, value: Value, interner: &mut Interner) -> Attribute {
    Attribute { key: interner.text(key), value }
}

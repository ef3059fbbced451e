//! Translates vendor-specific span fields to the common field names: with a mapping, or with an
//! adapter for the formats that need arithmetic or conditions.

use super::request_names::path_of;
use crate::format::builder::Builder;
use crate::format::mapping::built_in_rules;
use crate::format::mapping::resolve::Object;
use crate::format::parse::interner::Interner;
use crate::format::parse::keys::key_matches;
use crate::format::parse::scalars::{integer, text_of};
use crate::format::time::values::{duration_ns, timestamp};
use raftlens_model::{Attribute, Value, find};

/// Translates a span's entries to the common field names; returns `None` if they need no
/// translation. The caller's partial mapping takes the place of the built-in ones.
pub(super) fn translate(entries: &[Attribute], builder: &mut Builder) -> Option<Vec<Attribute>> {
    let rules = builder.mapping.as_ref().map_or_else(|| built_in_rules(), |mapping| &mapping.rules);
    let object = Object { entries, ..Object::default() };
    if let Some(rule) = rules.iter().find(|rule| rule.matches(&object)) {
        return Some(rule.resolve(object).translate());
    }
    let interner = &mut builder.interner;
    let has_all = |keys: &[&str]| keys.iter().all(|key| find(entries, key).is_some());
    let is_old = || has_all(&["tracerId", "timestamp"]);
    if has_all(&["local.app", "spanId"]) && (has_all(&["traceId", "time"]) || is_old()) {
        return from_sofa(entries, interner);
    }
    if let Some(part) = part_of_span(entries) {
        return Some(with_named_time(entries, part, interner));
    }
    // An external caller has no name.
    let is_of_alibaba = has_all(&["traceid", "dm", "rt"]) && find(entries, "interface").is_some()
        || has_all(&["traceid", "um", "dm", "rt"]);
    is_of_alibaba.then(|| from_alibaba(entries, interner))?
}

/// Whether a log line marks the start or the end of a span.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Part {
    Begin,
    End,
}

/// Classifies a line with a span id, one timestamp and an event such as `span_start`. Loggers write
/// the duration at the end, so an end that has one needs no id.
pub(super) fn part_of_span(entries: &[Attribute]) -> Option<Part> {
    const LEVELS: &[&str] = &["level", "severity", "severitytext", "loglevel"];
    let has = |names: &[&str]| {
        entries.iter().any(|entry| names.iter().any(|name| key_matches(&entry.key, name)))
    };
    let is_duration = |entry: &Attribute| {
        let key = entry.key.to_ascii_lowercase();
        ["duration", "elapsed", "latency", "took"].iter().any(|name| key.starts_with(name))
    };
    let is_logged = || has(LEVELS) && has(&["msg", "message"]) && entries.iter().any(is_duration);
    let part = entries.iter().find_map(part_of_event);
    let is_whole = part == Some(Part::End) && entries.iter().any(is_duration);
    let part = part.or_else(|| is_logged().then_some(Part::End))?;
    let names_time = |entry: &Attribute| {
        let key = entry.key.to_ascii_lowercase();
        ["start", "end", "finish", "begin"].iter().any(|prefix| key.starts_with(prefix))
    };
    ((is_whole || has(&["spanid"])) && has(TIMES) && !entries.iter().any(names_time))
        .then_some(part)
}

fn part_of_event(entry: &Attribute) -> Option<Part> {
    event_of(entry).map(|event| event.0)
}

/// Splits an event name into start or end, and its subject: `tool_start`, `end_search`.
pub(super) fn event_of(entry: &Attribute) -> Option<(Part, &str)> {
    const BETWEEN: [char; 6] = ['_', '-', '.', ':', '/', ' '];
    const EVENTS: [&str; 4] = ["event", "eventtype", "type", "phase"];
    let is_event = EVENTS.iter().any(|name| key_matches(&entry.key, name));
    let words = entry.value.as_str().filter(|_| is_event)?;
    let (what, last) = words.rsplit_once(BETWEEN).unwrap_or(("", words));
    match &*last.to_ascii_lowercase() {
        "start" | "started" | "begin" | "begun" | "enter" => Some((Part::Begin, what)),
        "end" | "ended" | "finish" | "finished" | "complete" | "completed" | "exit" | "close"
        | "stop" | "succeeded" | "failed" => Some((Part::End, what)),
        _ => match words.split_once(BETWEEN)? {
            ("start" | "begin", what) => Some((Part::Begin, what)),
            ("end", what) => Some((Part::End, what)),
            _ => None,
        },
    }
}

/// Names of the timestamp of such a line.
pub(super) const TIMES: &[&str] = &["timestamp", "time", "ts", "datetime"];

fn with_named_time(entries: &[Attribute], part: Part, interner: &mut Interner) -> Vec<Attribute> {
    let name = interner.text(if part == Part::Begin { "start_time" } else { "end_time" });
    let named = |entry: &Attribute| {
        let is_time = TIMES.iter().any(|time| key_matches(&entry.key, time));
        Attribute {
            key: if is_time { name.clone() } else { entry.key.clone() },
            value: entry.value.clone(),
        }
    };
    // A bare `stop` is not a name; use the message, or else the service.
    let is_bare = |entry: &Attribute| {
        part_of_event(entry).is_some()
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

/// Whether columns of these names are those of [`translate`].
pub(super) fn are_alibaba_columns<'a>(mut columns: impl Iterator<Item = &'a str>) -> bool {
    const OF_ALIBABA: u8 = 0b1_1111;
    let seen = columns.by_ref().fold(0, |seen, column| {
        seen | match column.trim() {
            "traceid" => 1,
            "um" => 2,
            "dm" => 4,
            "rt" => 8,
            "rpcid" | "rpc_id" => 16,
            _ => 0,
        }
    });
    seen == OF_ALIBABA
}

fn entry(key: &str, value: Value, interner: &mut Interner) -> Attribute {
    Attribute { key: interner.text(key), value }
}

/// Returns the value at a path of nested keys.
pub(crate) fn inside<'a>(value: Option<&'a Value>, path: &[&str]) -> Option<&'a Value> {
    path.iter().try_fold(value?, |value, key| match value {
        Value::Map(entries) => find(entries, key),
        _ => None,
    })
}

/// Translates a SOFATracer span, which is written at its end with that timestamp and its duration.
fn from_sofa(entries: &[Attribute], interner: &mut Interner) -> Option<Vec<Attribute>> {
    const COSTS: [&str; 2] = ["time.cost.milliseconds", "client.elapse.time"];
    let text = |key: &str| find(entries, key).and_then(text_of).filter(|text| !text.is_empty());
    // A call that failed before it was sent has zero duration.
    let cost = COSTS
        .iter()
        .find_map(|key| text(key))
        .or_else(|| find(entries, "error").map(|_| "0".into()))?;
    let cost_ns = match cost.parse::<u64>() {
        Ok(millis) => millis.saturating_mul(1_000_000),
        Err(_) => duration_ns(&cost)?,
    };
    let end_ns = timestamp(find(entries, "time").or_else(|| find(entries, "timestamp"))?)?.0;
    let place = text("request.url").map(|url| path_of(&url).to_owned());
    let place = place.or_else(|| text("service")).or_else(|| text("sql"));
    let name = [text("method"), place].into_iter().flatten().collect::<Vec<_>>().join(" ");
    let mut common: Vec<Attribute> = entries
        .iter()
        .filter(|entry| !matches!(&*entry.key, "time" | "timestamp" | "service" | "tracerId"))
        .cloned()
        .collect();
    common.extend(find(entries, "tracerId").map(|id| entry("trace_id", id.clone(), interner)));
    let times = [("start_time", end_ns.saturating_sub(cost_ns)), ("end_time", end_ns)];
    common.extend(times.map(|(key, time_ns)| entry(key, Value::Int(time_ns as i64), interner)));
    for (key, text) in [("name", Some(name)), ("service.name", text("local.app"))] {
        common.extend(text.map(|text| entry(key, Value::Str(text.into()), interner)));
    }
    Some(common)
}

/// Translates a row of Alibaba's published service call data. Caller and callee each record a call
/// under the same id, the callee with a negative duration. Times are relative to the first day.
fn from_alibaba(entries: &[Attribute], interner: &mut Interner) -> Option<Vec<Attribute>> {
    let text = |key: &str| {
        let text = find(entries, key).and_then(text_of)?;
        let is_none = matches!(&*text, "" | "(?)" | "UNKNOWN" | "UNAVAILABLE" | "NAN");
        (!is_none).then_some(text)
    };
    let duration_ms = match find(entries, "rt")? {
        Value::Double(number) => *number,
        value => integer(value)? as f64,
    };
    let kind = text("rpctype").unwrap_or_default();
    let key_matches = duration_ms < 0.0 || text("um").is_none();
    let (service, span_kind) = match &*kind {
        "mq" => (text("dm"), "consumer"),
        _ if key_matches => (text("dm"), "server"),
        _ => (text("um"), "client"),
    };
    let called = text("interface").or_else(|| text("dm")).unwrap_or_else(|| "call".to_owned());
    let mut common: Vec<Attribute> = Vec::with_capacity(entries.len() + 3);
    for it in entries {
        let key = match &*it.key {
            "traceid" => "trace_id",
            "rpcid" | "rpc_id" => "span_id",
            "timestamp" => "start_ms",
            "service" => "request_type",
            "rt" => "duration_ms",
            key => key,
        };
        let value =
            if key == "duration_ms" { Value::Double(duration_ms.abs()) } else { it.value.clone() };
        common.push(entry(key, value, interner));
    }
    let texts =
        [("name", Some(format!("{kind} {called}").trim().to_owned())), ("service.name", service)];
    for (key, text) in texts {
        common.extend(text.map(|text| entry(key, Value::Str(text.into()), interner)));
    }
    common.push(entry("span.kind", Value::Str(span_kind.into()), interner));
    Some(common)
}

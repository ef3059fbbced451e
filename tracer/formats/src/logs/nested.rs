//! Finds log lines nested in JSON: query responses of log stores (Elasticsearch, Loki, Grafana,
//! cloud logging) and collector output.
//!
//! The search is schema-independent. A string with a known message is a line, and so is an object
//! with such a message and record fields. The enclosing objects supply the timestamp and the
//! source.

use std::borrow::Cow;

use super::fields::{JsonFields, JsonItems};
use super::line::{Body, Line, is_message, unwrap};
use super::time::{LogTime, parse_timestamp};

/// Maximum nesting depth searched for lines.
const DEPTH_MAX: usize = 24;
/// Keys that name a line's source, best first. Separators are ignored.
const SOURCES: [&[&str]; 3] = [
    &["podname", "pod"],
    &["hostname", "host", "nodename", "node", "computer"],
    &["instance", "source"],
];

/// Ranks a field as the source of a line, by its key and its parent's key. Lower is better.
pub(super) fn source_rank(around: &str, name: &str) -> Option<usize> {
    let mut word = String::with_capacity(around.len() + name.len());
    let letters = around.chars().chain(name.chars()).filter(char::is_ascii_alphanumeric);
    word.extend(letters.map(|byte| byte.to_ascii_lowercase()));
    let known = |names: &&[&str]| names.iter().any(|known| word.ends_with(known));
    SOURCES.iter().position(known)
}

/// Returns whether a value can be a pod or host name.
pub(super) fn is_source(value: &str) -> bool {
    let is_letter =
        |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_' | b'.' | b':');
    !matches!(value, "" | "stdout" | "stderr" | "journal" | "etcd") && value.bytes().all(is_letter)
}

/// Returns whether a field is the line's timestamp.
pub(super) fn is_time(name: &str) -> bool {
    const NAMES: [&str; 9] = [
        "ts",
        "time",
        "timestamp",
        "@timestamp",
        "date",
        "timeUnixNano",
        "_time",
        "eventTime",
        "__REALTIME_TIMESTAMP",
    ];
    NAMES.contains(&name)
}

/// Context that an object supplies to the lines in it.
#[derive(Clone, Default)]
struct Context {
    log_time: Option<LogTime>,
    source: Option<(usize, String)>,
}

/// Searches JSON for nested log lines.
pub(super) struct NestedLines<'a> {
    /// Returns whether a string contains a known message.
    pub(super) has_known_message: &'a dyn Fn(&str) -> bool,
    /// The year for timestamps without one.
    pub(super) year: u64,
}

/// A line, with the offset of itself or of its container.
pub(super) type Found = (usize, Line<'static>);

/// A value's offset in the text, and the remaining nesting depth.
#[derive(Clone, Copy)]
struct Position {
    at: usize,
    depth: usize,
}

impl Position {
    /// Returns the position of a nested value, `bytes` further on.
    fn inside(self, bytes: usize) -> Position {
        Position { at: self.at + bytes, depth: self.depth - 1 }
    }
}

impl NestedLines<'_> {
    /// Collects the lines in concatenated JSON values, and returns the offset at which the JSON
    /// ends.
    pub(super) fn lines(&self, text: &str, found: &mut Vec<Found>) -> usize {
        let mut items = JsonItems::following(text);
        loop {
            let rest = text.get(items.read_bytes()..).unwrap_or_default();
            let is_json =
                rest.trim_start_matches([' ', '\t', '\r', '\n', ',']).starts_with(['{', '[']);
            if !is_json {
                return items.read_bytes();
            }
            let Some((at, value)) = items.next() else { return text.len() };
            self.value(&value, &Context::default(), Position { at, depth: DEPTH_MAX }, found);
        }
    }

    fn value(&self, text: &str, around: &Context, spot: Position, found: &mut Vec<Found>) {
        if spot.depth == 0 || !(self.has_known_message)(text) {
            return;
        }
        match text.as_bytes().first() {
            Some(b'{') => self.object(text, around, spot, found),
            Some(b'[') => self.list(text, around, spot, found),
            _ => {
                let mut line = unwrap(Cow::Borrowed(text), self).into_owned();
                if let Body::Nested(inner) = &line.body {
                    let around = Context {
                        log_time: line.log_time.or(around.log_time),
                        source: around.source.clone(),
                    };
                    return self.value(inner, &around, spot.inside(0), found);
                }
                line.log_time = line.log_time.or(around.log_time);
                let source = around.source.as_ref().map(|(_, source)| Cow::Owned(source.clone()));
                line.source = source.or(line.source);
                found.push((spot.at, line));
            }
        }
    }

    fn object(&self, text: &str, around: &Context, spot: Position, found: &mut Vec<Found>) {
        let fields: Vec<_> = JsonFields::new(text).collect();
        let mut around = around.clone();
        self.read_context("", &fields, &mut around, 3);
        let is_record = fields.iter().any(|(key, _)| matches!(&**key, "caller" | "msg"));
        if is_record && fields.iter().any(|(key, value)| is_message(key) && !value.starts_with('{'))
        {
            let owned = |(key, value): (Cow<'_, str>, Cow<'_, str>)| -> (Cow<'static, str>, Cow<'static, str>) {
                (Cow::Owned(key.into_owned()), Cow::Owned(value.into_owned()))
            };
            let body = Body::Fields(fields.into_iter().map(owned).collect());
            let source = around.source.map(|(_, source)| Cow::Owned(source));
            found.push((
                spot.at,
                Line { log_time: around.log_time, source, body, is_truncated: false },
            ));
            return;
        }
        // An object may hold the same line twice: raw, parsed, or with search highlights.
        let mut is_found = false;
        for (key, value) in &fields {
            let is_list = value.starts_with('[');
            if is_found && (!is_list || matches!(&**key, "highlight" | "fields")) {
                continue;
            }
            let before = found.len();
            let inside = match value {
                Cow::Borrowed(value) => offset(text, value),
                Cow::Owned(_) => 0,
            };
            self.value(value, &around, spot.inside(inside), found);
            is_found |= found.len() > before;
        }
    }

    fn list(&self, text: &str, around: &Context, spot: Position, found: &mut Vec<Found>) {
        let mut around = around.clone();
        for (inside, value) in JsonItems::new(text) {
            // Loki puts the timestamp before the line.
            let is_moment = value.len() >= 13 && value.bytes().all(|byte| byte.is_ascii_digit());
            if is_moment {
                around.log_time = parse_timestamp(value.as_bytes(), self.year).or(around.log_time);
                continue;
            }
            self.value(&value, &around, spot.inside(inside), found);
        }
    }

    /// Extracts the timestamp and the source from an object's fields.
    fn read_context(
        &self,
        name: &str,
        fields: &[(Cow<'_, str>, Cow<'_, str>)],
        around: &mut Context,
        depth: usize,
    ) {
        // `{"key":"k8s.pod.name","value":{"stringValue":"etcd-a"}}`
        let text =
            |name: &str| fields.iter().find(|(key, _)| key == name).map(|(_, value)| &**value);
        let pair = text("key").zip(text("value"));
        let of_pair = pair.map(|(key, value)| {
            let inner = JsonFields::new(value).next().filter(|_| value.starts_with('{'));
            (Cow::Borrowed(key), inner.map_or(Cow::Borrowed(value), |(_, value)| value))
        });
        for (key, value) in fields.iter().chain(&of_pair) {
            if name.is_empty() && is_time(key) {
                around.log_time = parse_timestamp(value.as_bytes(), self.year).or(around.log_time);
            }
            let value = value
                .strip_prefix("[\"")
                .and_then(|text| text.strip_suffix("\"]"))
                .unwrap_or(value);
            if value.starts_with('{') && depth > 0 && !(self.has_known_message)(value) {
                let inner: Vec<_> = JsonFields::new(value).collect();
                self.read_context(key, &inner, around, depth - 1);
            } else if value.starts_with('[') && depth > 0 && !(self.has_known_message)(value) {
                for (_, item) in JsonItems::new(value).filter(|(_, item)| item.starts_with('{')) {
                    let inner: Vec<_> = JsonFields::new(&item).collect();
                    self.read_context(key, &inner, around, depth - 1);
                }
            } else if let Some(rank) = source_rank(name, key).filter(|_| is_source(value))
                && around.source.as_ref().is_none_or(|(known, _)| rank < *known)
            {
                around.source = Some((rank, value.to_owned()));
            }
        }
    }
}

/// Returns the offset of `part` in `text`.
fn offset(text: &str, part: &str) -> usize {
    (part.as_ptr() as usize).saturating_sub(text.as_ptr() as usize).min(text.len())
}

#[cfg(test)]
mod tests {
    use super::*;

    const RECORD: &str = r#"{"level":"warn","ts":"2023-11-24T19:06:42.88814Z","msg":"slow fdatasync","took":"1.2s"}"#;
    const TEXT: &str = "2023-11-24 19:06:42.888140 W | wal: slow fdatasync";

    /// Returns the timestamp, source and content of each line.
    fn look(text: &str) -> Vec<(u64, String, String)> {
        let nested =
            NestedLines { has_known_message: &|text| text.contains("fdatasync"), year: 2023 };
        let mut found = Vec::new();
        nested.lines(text, &mut found);
        let told = found.into_iter().map(|(_, line)| {
            let message = match line.body {
                Body::Fields(fields) => {
                    fields.into_iter().find(|(key, _)| is_message(key)).unwrap().1.into_owned()
                }
                Body::Text(text) | Body::Nested(text) => text.into_owned(),
            };
            let source = line.source.map(Cow::into_owned).unwrap_or_default();
            (line.log_time.map_or(0, |log_time| log_time.ns / 1_000_000), source, message)
        });
        told.collect()
    }

    #[test]
    fn log_store_responses_yield_lines() {
        let record = serde_json::to_string(RECORD).unwrap();
        let text = serde_json::to_string(TEXT).unwrap();
        let at = 1_700_852_802_888;
        let slow = |source: &str| (at, source.to_owned(), "slow fdatasync".to_owned());
        let elastic = format!(
            r#"{{"took":4,"hits":{{"hits":[
                {{"_source":{{"message":{record},"kubernetes":{{"pod_name":"etcd-a","host":"cp1"}}}},
                  "highlight":{{"message":[{record}]}}}},
                {{"_source":{{"message":{record},"host":{{"name":"cp2"}}}}}}]}}}}"#
        );
        assert_eq!(look(&elastic), [slow("etcd-a"), slow("cp2")]);
        let loki = format!(
            r#"{{"status":"success","data":{{"result":[{{"stream":{{"container":"etcd","pod":"etcd-a"}},
                "values":[["1700852802888000000",{text}],["1700852802888000000",{record}]]}}]}}}}"#
        );
        assert_eq!(look(&loki), [(at, "etcd-a".into(), TEXT.into()), slow("etcd-a")]);
        let cloud = r#"[{"insertId":"x","jsonPayload":{"caller":"wal/wal.go:1","took":"1.2s","message":"slow fdatasync"},
            "resource":{"labels":{"pod_name":"etcd-a","project_id":"p"}},"timestamp":"2023-11-24T19:06:42.888Z"}]"#;
        assert_eq!(look(cloud), [slow("etcd-a")]);
        let collector = format!(
            r#"{{"resourceLogs":[{{"resource":{{"attributes":[{{"key":"k8s.pod.name","value":{{"stringValue":"etcd-a"}}}}]}},
                "scopeLogs":[{{"logRecords":[{{"timeUnixNano":"1700852802888000000","body":{{"stringValue":{record}}}}}]}}]}}]}}"#
        );
        assert_eq!(look(&collector), [slow("etcd-a")]);
        let grafana = format!(
            r#"[{{"line":{record},"timestamp":"1700852802888000000","date":"2023-11-24T19:06:42.888Z","fields":{{"pod":"etcd-a"}}}}]"#
        );
        assert_eq!(look(&grafana), [slow("etcd-a")]);
    }

    #[test]
    fn truncated_json_yields_its_complete_lines() {
        let text =
            format!(r#"[{{"body":{}}},{{"body":"sl"#, serde_json::to_string(RECORD).unwrap());
        assert_eq!(look(&text).len(), 1);
    }
}

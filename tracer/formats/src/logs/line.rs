//! Strips the envelope from a log line: prefixes added by journald, containerd, `kubectl` and
//! others, the JSON wrappers of Docker and journald, and table rows. `nested.rs` handles lines
//! nested deeper in JSON.

use std::borrow::Cow;

use super::fields::JsonFields;
use super::hclog;
use super::nested::{Found, NestedLines, is_source, is_time, source_rank};
use super::rows::{self, Columns};
use super::time::{LogTime, parse_timestamp};

/// Maximum nesting depth of envelopes.
const DEPTH_MAX: usize = 4;
/// Keys under which JSON envelopes store the line.
const NESTED_KEYS: [&str; 7] = ["log", "MESSAGE", "message", "line", "_raw", "body", "textPayload"];

/// Words that label a record, where `talosctl logs` has the node.
const NOT_NODES: [&str; 8] = ["log", "msg", "message", "data", "info", "warn", "warning", "error"];

/// A log line without its envelope.
#[derive(Debug, Default)]
pub(super) struct Line<'a> {
    /// The timestamp closest to the message.
    pub(super) log_time: Option<LogTime>,
    /// The pod, container or host named in the envelope.
    pub(super) source: Option<Cow<'a, str>>,
    /// The logged content.
    pub(super) body: Body<'a>,
    /// Whether it ends inside a JSON object.
    pub(super) is_truncated: bool,
}

/// The content of a log line.
#[derive(Debug)]
pub(super) enum Body<'a> {
    /// The fields of a JSON record.
    Fields(Vec<(Cow<'a, str>, Cow<'a, str>)>),
    /// Plain text, including any prefix before the message.
    Text(Cow<'a, str>),
    /// JSON with log lines nested inside.
    Nested(Cow<'a, str>),
}

impl Default for Body<'_> {
    fn default() -> Self {
        Body::Text(Cow::Borrowed(""))
    }
}

impl Line<'_> {
    /// Returns the message of a JSON record, or the whole text of any other line.
    pub(super) fn message(&self) -> Option<&str> {
        match &self.body {
            Body::Fields(fields) => Some(&fields.iter().find(|(key, _)| is_message(key))?.1),
            Body::Text(text) | Body::Nested(text) => Some(text),
        }
    }

    /// Returns the values of a JSON record, or the whole text of any other line.
    pub(super) fn texts(&self) -> impl Iterator<Item = &str> {
        let (fields, text) = match &self.body {
            Body::Fields(fields) => (&fields[..], None),
            Body::Text(text) | Body::Nested(text) => (&[][..], Some(&**text)),
        };
        fields.iter().map(|(_, value)| &**value).chain(text)
    }

    /// Returns whether the line contains `part`, or has the JSON field that it gives as `name=value`.
    pub(super) fn contains(&self, part: &str) -> bool {
        let is_field = |(key, value): &(Cow<'_, str>, Cow<'_, str>)| {
            part.split_once('=') == Some((key, value))
        };
        matches!(&self.body, Body::Fields(fields) if fields.iter().any(is_field))
            || self.texts().any(|text| text.contains(part))
    }

    /// Converts to an owned line.
    pub(super) fn into_owned(self) -> Line<'static> {
        let body = match self.body {
            Body::Fields(fields) => Body::Fields(
                fields.into_iter().map(|(key, value)| (owned(key), owned(value))).collect(),
            ),
            Body::Text(text) => Body::Text(owned(text)),
            Body::Nested(text) => Body::Nested(owned(text)),
        };
        Line {
            log_time: self.log_time,
            source: self.source.map(owned),
            body,
            is_truncated: self.is_truncated,
        }
    }
}

/// Returns whether a field is the record's message. Log shippers use different names for it.
pub(super) fn is_message(name: &str) -> bool {
    matches!(name, "msg" | "message")
}

/// Returns the log lines in one line of input; only JSON can hold several. `columns` is the header,
/// if the input is a table.
pub(super) fn lines<'a>(
    text: Cow<'a, str>,
    columns: Option<&Columns>,
    nested: &NestedLines<'_>,
) -> Vec<Line<'a>> {
    let cells = columns.map(|columns| columns.cells(&text)).or_else(|| rows::unnamed(&text));
    let has_known_message = |(_, cell): &(String, String)| (nested.has_known_message)(cell);
    let Some(at) = cells.as_ref().and_then(|cells| cells.iter().position(has_known_message)) else {
        return within(unwrap(text, nested), nested);
    };
    let mut cells = cells.unwrap_or_default();
    let (_, cell) = cells.swap_remove(at);
    let log_time = cells.iter().find_map(|(_, cell)| parse_timestamp(cell.as_bytes(), nested.year));
    let named = cells.into_iter().filter(|(_, cell)| is_source(cell));
    let ranked = named.filter_map(|(name, cell)| Some((source_rank("", &name)?, cell)));
    let source = ranked.min_by_key(|(rank, _)| *rank).map(|(_, cell)| cell);
    let mut found = within(unwrap(Cow::Owned(cell), nested), nested);
    for line in &mut found {
        line.log_time = line.log_time.or(log_time);
        line.source = line.source.take().or_else(|| source.clone().map(Cow::Owned));
    }
    found
}

/// Returns the line itself, or the lines nested in it.
fn within<'a>(line: Line<'a>, nested: &NestedLines<'_>) -> Vec<Line<'a>> {
    let Body::Nested(text) = &line.body else { return vec![line] };
    let mut found: Vec<Found> = Vec::new();
    nested.lines(text, &mut found);
    let inner = found.into_iter().map(|(_, mut inner)| {
        inner.log_time = inner.log_time.or(line.log_time);
        inner.is_truncated |= line.is_truncated;
        inner.source = inner.source.take().or_else(|| line.source.clone().map(owned));
        inner
    });
    inner.collect()
}

/// Strips the envelope from a line.
pub(super) fn unwrap<'a>(text: Cow<'a, str>, nested: &NestedLines<'_>) -> Line<'a> {
    let year = nested.year;
    let mut line = Line::default();
    let mut text = match restore_ascii_quotes(&text) {
        Some(plain) => Cow::Owned(plain),
        None => text,
    };
    for _ in 0..DEPTH_MAX {
        let Some(at) = text.find("{\"") else { break };
        let before = text.get(..at).unwrap_or_default();
        line.log_time = last_timestamp(before, year).or(line.log_time);
        let source = source_of(before).map(|source| Cow::Owned(source.to_owned()));
        line.source = line.source.or(source);
        let console = console_message(before).map(str::to_owned);
        let (mut inner, is_truncated) = match &text {
            Cow::Borrowed(text) => {
                JsonFields::new(text.get(at..).unwrap_or_default()).collect_intact()
            }
            Cow::Owned(text) => {
                let object = JsonFields::new(text.get(at..).unwrap_or_default());
                let (fields, is_truncated) = object.collect_intact();
                (
                    fields.into_iter().map(|(key, value)| (owned(key), owned(value))).collect(),
                    is_truncated,
                )
            }
        };
        line.is_truncated |= is_truncated;
        if let Some(message) = console {
            inner.push((Cow::Borrowed("msg"), Cow::Owned(message)));
            line.body = Body::Fields(inner);
            return line;
        }
        if let Some(record) = hclog::as_text(&inner) {
            text = Cow::Owned(record);
            break;
        }
        let mut best = usize::MAX;
        for (key, value) in &inner {
            if is_time(key) {
                line.log_time = parse_timestamp(value.as_bytes(), year).or(line.log_time);
            }
            if let Some(rank) = source_rank("", key).filter(|_| is_source(value))
                && rank < best
                && (line.source.is_none() || best < usize::MAX)
            {
                (best, line.source) = (rank, Some(value.clone()));
            }
        }
        let is_record = inner.iter().any(|(key, _)| matches!(&**key, "msg" | "caller"));
        let is_nested = |(key, value): &(Cow<'_, str>, Cow<'_, str>)| {
            NESTED_KEYS.contains(&&**key) && (nested.has_known_message)(value)
        };
        let place = inner.iter().position(is_nested);
        let mut others = inner.iter().enumerate().filter(|(at, _)| Some(*at) != place);
        let is_deep = others.any(|(_, (_, value))| value.starts_with(['{', '[']));
        match place {
            _ if is_record => {
                line.body = Body::Fields(inner);
                return line;
            }
            Some(at) if !is_deep => {
                text = inner.into_iter().nth(at).map(|(_, value)| value).unwrap_or_default()
            }
            _ if is_deep => {
                line.body = Body::Nested(match text {
                    Cow::Borrowed(text) => Cow::Borrowed(text.get(at..).unwrap_or_default()),
                    Cow::Owned(text) => Cow::Owned(text.get(at..).unwrap_or_default().to_owned()),
                });
                return line;
            }
            // Brackets in a line of text.
            _ => break,
        }
    }
    if line.source.is_none() {
        line.source = source_of(&text).map(|source| Cow::Owned(source.to_owned()));
    }
    line.body = Body::Text(text);
    line
}

/// Returns the message of a line whose fields follow as JSON:
/// `TIME  warn  wal/wal.go:805  slow fdatasync  {…}`.
fn console_message(before: &str) -> Option<&str> {
    let (_, behind) = before.rsplit_once(".go:")?;
    let message = behind.trim_start_matches(|character: char| character.is_ascii_digit());
    let is_apart = message.len() < behind.len() && message.starts_with([' ', '\t']);
    Some(message.trim()).filter(|message| is_apart && !message.is_empty())
}

fn owned<'b>(text: Cow<'_, str>) -> Cow<'b, str> {
    Cow::Owned(text.into_owned())
}

/// Restores the quotes that a web page replaced in `text`, if there are any.
fn restore_ascii_quotes(text: &str) -> Option<String> {
    const WRITTEN: [(&str, &str); 7] = [
        ("&quot;", "\""),
        ("&#34;", "\""),
        ("&lt;", "<"),
        ("&gt;", ">"),
        ("&amp;", "&"),
        ("\u{201c}", "\""),
        ("\u{201d}", "\""),
    ];
    let has = |(written, _): &(&str, &str)| text.contains(written);
    if !WRITTEN.iter().take(2).chain(&WRITTEN[5..]).any(has) {
        return None;
    }
    Some(WRITTEN.iter().fold(text.to_owned(), |text, (written, sign)| text.replace(written, sign)))
}

/// Returns the last timestamp in `text`. It comes from the innermost logger and is closest to the
/// message.
pub(super) fn last_timestamp(text: &str, year: u64) -> Option<LogTime> {
    let bytes = text.as_bytes();
    let is_start = |at: &usize| {
        let before = at.checked_sub(1).and_then(|before| bytes.get(before));
        bytes.get(*at).is_some_and(u8::is_ascii_alphanumeric)
            && before.is_none_or(|byte| {
                !byte.is_ascii_digit() && !matches!(byte, b'-' | b'/' | b':' | b'.')
            })
    };
    let log_time = |at: usize| parse_timestamp(bytes.get(at..)?, year);
    // Seconds since 1970 look like any number, such as a thread id or the digits inside a UUID.
    let is_number = |at: &usize| {
        let digits = bytes.iter().skip(*at).take_while(|byte| byte.is_ascii_digit());
        digits.count() > 4
    };
    let is_word = |at: &usize| {
        let next = bytes[*at..].iter().find(|byte| !byte.is_ascii_digit());
        let mut neighbours = bytes[..*at].last().into_iter().chain(next);
        neighbours.all(|byte| !byte.is_ascii_alphabetic() && !matches!(byte, b'-' | b'_'))
    };
    let starts = || (0..bytes.len()).rev().filter(is_start);
    let mut dates = starts().filter(|at| !is_number(at)).filter_map(log_time);
    dates.next().or_else(|| starts().filter(is_number).filter(is_word).find_map(log_time))
}

/// Number of leading bytes searched for a line's timestamp.
const TIME_BYTES_MAX: usize = 200;

/// Returns whether a line starts with a timestamp.
pub(super) fn starts_with_timestamp(line: &[u8], year: u64) -> bool {
    let begin = line.get(..line.len().min(TIME_BYTES_MAX)).unwrap_or_default();
    last_timestamp(&String::from_utf8_lossy(begin), year).is_some()
}

/// Returns the timestamp of the previous line, which some consoles print above the message.
pub(super) fn previous_line_timestamp(before: &[u8], year: u64) -> Option<LogTime> {
    last_timestamp(&String::from_utf8_lossy(start_of_last(before)), year)
}

/// Returns the part of the last line of `lines` that may hold its timestamp.
pub(super) fn start_of_last(lines: &[u8]) -> &[u8] {
    let lines = lines.strip_suffix(b"\n").unwrap_or(lines);
    let line = &lines[memchr::memrchr(b'\n', lines).map_or(0, |end| end + 1)..];
    &line[..line.len().min(TIME_BYTES_MAX)]
}

/// Extracts the source from a prefix: `[pod/NAME/CONTAINER]` of `kubectl --prefix`, `NAME |` of
/// Compose, `NODE: ` of `talosctl logs`, or the syslog host.
fn source_of(prefix: &str) -> Option<&str> {
    let prefix = prefix.trim_start();
    if let Some(pod) = prefix.strip_prefix("[pod/") {
        return pod.split(['/', ']']).next();
    }
    let is_name = |word: &str| {
        let mut letters = word.bytes();
        letters.any(|byte| byte.is_ascii_alphabetic())
            && word
                .bytes()
                .all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_' | b'.'))
    };
    // Talos names a node by its host name or its address, and its services log JSON.
    if let Some((node, record)) = prefix.split_once(": ")
        && (record.is_empty() || record.starts_with("{\""))
        && is_source(node)
        && !node.ends_with(".go")
        && !NOT_NODES.iter().any(|word| node.eq_ignore_ascii_case(word))
        && parse_timestamp(node.as_bytes(), 2000).is_none()
        && !is_clock(node)
    {
        return Some(node);
    }
    // `etcd1  | ` of Compose, and `10:53:19 etcd1 | ` of Foreman.
    if let Some((before, _)) = prefix.split_once('|') {
        let name = before.trim_end();
        let name =
            name.split_once(' ').filter(|(time, _)| is_clock(time)).map_or(name, |split| split.1);
        if is_name(name) && name.len() > 1 {
            return Some(name);
        }
    }
    // `POD CONTAINER ` of stern, before a time or before JSON, which is no part of the prefix.
    if let Some((pod, behind)) = prefix.split_once(' ')
        && let Some((container, line)) = behind.split_once(' ')
        && line.trim_start_matches('[').bytes().next().is_none_or(|byte| byte.is_ascii_digit())
        && [pod, container].into_iter().all(is_name)
        && pod.contains('-')
    {
        return Some(pod);
    }
    // `Nov 24 19:06:42 HOST PROGRAM[12]: ` and `2023-11-24T19:06:42+0000 HOST PROGRAM[12]: `.
    let (head, _) = prefix.split_once("]: ")?;
    let mut words = head.rsplit(' ');
    let program = words.next()?;
    let host = words.next().filter(|host| is_name(host) && program.contains('['))?;
    Some(host)
}

/// Returns whether a line begins with the name of a pod, a container or a host.
pub(super) fn has_source(line: &str) -> bool {
    let is_whole_prefix =
        |source: &str| line.starts_with(source) || line.get(..8).is_some_and(is_clock);
    // Two words before a number are also common inside of a message, so a time must follow.
    source_of(line).is_some_and(is_whole_prefix)
        && (line.contains(" | ")
            || line.contains(" {\"")
            || starts_with_timestamp(line.as_bytes(), 2000))
}

/// Returns whether `word` is a time of day, such as `10:53:19`.
fn is_clock(word: &str) -> bool {
    word.len() == 8 && word.bytes().all(|byte| byte.is_ascii_digit() || byte == b':')
}

#[cfg(test)]
mod tests {
    use super::*;

    const RECORD: &str = r#"{"level":"warn","ts":"2023-11-24T19:06:42.88814Z","msg":"slow fdatasync","took":"1.2s"}"#;
    const AT_NS: u64 = 1_700_852_802_888_140_000;

    fn look(text: &str) -> (Option<u64>, Option<String>, String) {
        let nested =
            NestedLines { has_known_message: &|text| text.contains("slow fdatasync"), year: 2023 };
        let [line] = &lines(Cow::Borrowed(text), None, &nested)[..] else { panic!("{text}") };
        let message = match &line.body {
            Body::Fields(fields) => {
                let message = fields.iter().find(|(key, _)| key == "msg");
                message.map(|(_, value)| value.to_string()).unwrap_or_default()
            }
            Body::Text(text) | Body::Nested(text) => text.to_string(),
        };
        (
            line.log_time.map(|log_time| log_time.ns),
            line.source.as_deref().map(str::to_owned),
            message,
        )
    }

    #[test]
    fn envelopes_are_stripped() {
        let escaped = RECORD.replace('"', "\\\"");
        let wrapped = [
            (RECORD.to_owned(), None),
            (format!("Nov 24 19:06:43 node01 k3s[820]: {RECORD}"), Some("node01")),
            (format!("2023-11-24T19:06:43+0000 node01 etcd[1]: {RECORD}"), Some("node01")),
            (format!("2023-11-24T20:06:43.111490788+01:00 stderr F {RECORD}"), None),
            (format!("2023-11-24T19:06:43.111490788Z {RECORD}"), None),
            (format!("[pod/etcd-cp1/etcd] {RECORD}"), Some("etcd-cp1")),
            (format!("etcd-1  | {RECORD}"), Some("etcd-1")),
            (format!("cp-1: {RECORD}"), Some("cp-1")),
            (format!("10.5.0.2: {RECORD}"), Some("10.5.0.2")),
            (format!("Error: {RECORD}"), None),
            (
                format!(
                    r#"{{"log":"{escaped}\n","stream":"stderr","time":"2023-11-24T19:06:43Z"}}"#
                ),
                None,
            ),
            (
                format!(
                    r#"{{"_HOSTNAME":"node01","__REALTIME_TIMESTAMP":"1700852803000000","MESSAGE":"{escaped}"}}"#
                ),
                Some("node01"),
            ),
            (RECORD.replace('"', "&quot;"), None),
            (format!("\"2023-11-24T19:06:43Z\",\"node01\",\"{}\"", RECORD.replace('"', "\"\"")), None),
            (
                "2023-11-24T19:06:42.88814Z\twarn\twal/wal.go:805\tslow fdatasync\t{\"took\": \"1.2s\"}"
                    .to_owned(),
                None,
            ),
            (
                format!(
                    r#"{{"log":"{escaped}\n","kubernetes":{{"pod_name":"etcd-cp1","host":"node01"}}}}"#
                ),
                Some("etcd-cp1"),
            ),
            (format!("> `{RECORD}`"), None),
        ];
        for (text, source) in wrapped {
            let expected = (Some(AT_NS), source.map(str::to_owned), "slow fdatasync".to_owned());
            assert_eq!(look(&text), expected, "{text}");
        }
    }

    #[test]
    fn text_keeps_its_own_timestamp() {
        let own = "2023-11-24 19:06:42.888140 W | wal: sync duration of 1.2s";
        assert_eq!(look(own), (None, None, own.to_owned()));
        assert_eq!(last_timestamp(&own[..30], 2023).map(|log_time| log_time.ns), Some(AT_NS));
        let journal = format!("Nov 24 19:06:43 node01 docker[22970]: {own}");
        assert_eq!(look(&journal).1.as_deref(), Some("node01"));
        assert_eq!(last_timestamp(&journal[..70], 2023).map(|log_time| log_time.ns), Some(AT_NS));
        // A thread id is not a timestamp.
        let cockroach = "W231124 19:06:42.888140 6899601491 kv/liveness.go:7";
        assert_eq!(last_timestamp(cockroach, 2023).map(|log_time| log_time.ns), Some(AT_NS));
    }
}

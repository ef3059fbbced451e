//! Parses a program's own line: the fields of a JSON record, or text, and its timestamp.

use std::borrow::Cow;

use raftlens_formats::internal::format::{LogTime, parse_time_field, parse_timestamp};

use super::brackets::Pair;
use super::json::JsonFields;
use super::{hclog, klog};

/// The keys of a JSON record's timestamp.
const TIME_KEYS: [&str; 5] = ["ts", "time", "timestamp", "@timestamp", "stageTimestamp"];

/// A parsed log line.
#[derive(Debug)]
pub(crate) struct Line<'a> {
    /// The timestamp of a JSON record. Text keeps its own.
    pub(crate) log_time: Option<LogTime>,
    /// The logged content.
    pub(crate) body: Body<'a>,
    /// Whether it ends inside a JSON object.
    pub(crate) is_truncated: bool,
}

/// The content of a log line.
#[derive(Debug)]
pub(crate) enum Body<'a> {
    /// The fields of a JSON record.
    Fields(Vec<Pair<'a>>),
    /// Plain text, including the header before the message.
    Text(Cow<'a, str>),
}

impl<'a> Line<'a> {
    /// Parses a line. `year` completes a timestamp without one.
    pub(crate) fn parse(text: &'a str, year: u64) -> Line<'a> {
        let as_text = |text| Line { log_time: None, body: Body::Text(text), is_truncated: false };
        let Some(brace) = text.find("{\"") else { return as_text(Cow::Borrowed(text)) };

        let (before, object) = text.split_at(brace);
        let (mut fields, is_truncated) = JsonFields::new(object).collect_intact();
        if let Some(message) = console_message(before) {
            fields.push((Cow::Borrowed("msg"), Cow::Borrowed(message)));
            let log_time = last_timestamp(before, year);
            return Line { log_time, body: Body::Fields(fields), is_truncated };
        }

        let log_time = time_of_fields(&fields, year).or_else(|| last_timestamp(before, year));
        let is_record = fields.iter().any(|(key, _)| matches!(&**key, "msg" | "caller"));
        let body = match hclog::as_text(&fields).or_else(|| klog::as_text(&fields)) {
            Some(text) => Body::Text(Cow::Owned(text)),
            None if is_record => Body::Fields(fields),
            // Otherwise the braces are a part of the text.
            None => Body::Text(bare_message(&fields).map_or(Cow::Borrowed(text), Cow::Owned)),
        };
        Line { log_time, body, is_truncated }
    }

    /// Returns the message of a JSON record, or the whole text of any other line.
    pub(crate) fn message(&self) -> Option<&str> {
        match &self.body {
            Body::Fields(fields) => Some(&fields.iter().find(|(key, _)| is_message(key))?.1),
            Body::Text(text) => Some(text),
        }
    }

    /// Returns the values of a JSON record, or the whole text of any other line.
    pub(crate) fn texts(&self) -> impl Iterator<Item = &str> {
        let (fields, text) = match &self.body {
            Body::Fields(fields) => (&fields[..], None),
            Body::Text(text) => (&[][..], Some(&**text)),
        };
        fields.iter().map(|(_, value)| &**value).chain(text)
    }

    /// Returns whether the line contains `part`, or has the JSON field that it gives as `name=value`.
    pub(crate) fn contains(&self, part: &str) -> bool {
        let is_field = |(key, value): &(Cow<'_, str>, Cow<'_, str>)| {
            part.split_once('=') == Some((key, value))
        };
        matches!(&self.body, Body::Fields(fields) if fields.iter().any(is_field))
            || self.texts().any(|text| text.contains(part))
    }
}

/// Returns whether a field is the record's message. Log shippers use different names for it.
pub(crate) fn is_message(name: &str) -> bool {
    matches!(name, "msg" | "message" | "_msg")
}

/// Returns the message of a JSON record of `tracing`, which may have it in an object of its own.
fn bare_message(fields: &[Pair<'_>]) -> Option<String> {
    fields.iter().find(|(key, _)| key == "level")?;
    fields.iter().find_map(|(key, value)| match &**key {
        "message" => Some(value.to_string()),
        "fields" => Some(JsonFields::new(value).find(|(key, _)| key == "message")?.1.into_owned()),
        _ => None,
    })
}

fn time_of_fields(fields: &[Pair<'_>], year: u64) -> Option<LogTime> {
    let mut times = fields.iter().filter(|(key, _)| TIME_KEYS.contains(&&**key));
    times.find_map(|(_, value)| parse_time_field(value, year))
}

/// Returns the time of a JSON record, without parsing the fields after it.
pub(crate) fn time_of_record(line: &str, year: u64) -> Option<LogTime> {
    let (_, time) = JsonFields::new(line).find(|(key, _)| TIME_KEYS.contains(&&**key))?;
    parse_time_field(&time, year)
}

/// Returns the message of a line whose fields follow as JSON:
/// `TIME  warn  wal/wal.go:805  slow fdatasync  {…}`.
fn console_message(before: &str) -> Option<&str> {
    let (_, behind) = before.rsplit_once(".go:")?;
    let message = behind.trim_start_matches(|character: char| character.is_ascii_digit());
    let is_apart = message.len() < behind.len() && message.starts_with([' ', '\t']);
    Some(message.trim()).filter(|message| is_apart && !message.is_empty())
}

/// Restores the quotes that a web page replaced in `text`, if there are any.
pub(crate) fn restore_ascii_quotes(text: &str) -> Option<String> {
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
pub(crate) fn last_timestamp(text: &str, year: u64) -> Option<LogTime> {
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
    // `Trace[812345678]` has an ID, and `etcd[812345678]` that of a process.
    let is_id =
        |at: &usize| matches!(bytes[..*at], [.., name, b'['] if name.is_ascii_alphanumeric());
    let starts = || (0..bytes.len()).rev().filter(is_start);
    let mut dates = starts().filter(|at| !is_number(at)).filter_map(log_time);
    dates.next().or_else(|| {
        starts().filter(|at| is_number(at) && is_word(at) && !is_id(at)).find_map(log_time)
    })
}

/// Number of leading bytes searched for a line's timestamp.
const TIME_BYTES_MAX: usize = 200;

/// Returns whether a line starts with a timestamp.
pub(crate) fn starts_with_timestamp(line: &[u8], year: u64) -> bool {
    let begin = line.get(..line.len().min(TIME_BYTES_MAX)).unwrap_or_default();
    last_timestamp(&String::from_utf8_lossy(begin), year).is_some()
}

/// Returns the timestamp of the previous line, which some consoles print above the message.
pub(crate) fn previous_line_timestamp(before: &[u8], year: u64) -> Option<LogTime> {
    let line = String::from_utf8_lossy(start_of_last(before));
    let of_record = line.starts_with('{').then(|| time_of_record(&line, year)).flatten();
    of_record.or_else(|| last_timestamp(&line, year))
}

/// Returns the timestamp of a message that began in the last lines of `before`.
pub(crate) fn timestamp_of_message(before: &[u8], year: u64) -> Option<LogTime> {
    /// gRPC spreads an address over eight lines, and few messages have more.
    const LINES_MAX: usize = 20;

    let lines = before.strip_suffix(b"\n").unwrap_or(before).rsplit(|byte| *byte == b'\n');
    lines.take(LINES_MAX).find_map(|line| previous_line_timestamp(line, year))
}

/// Returns the part of the last line of `lines` that may hold its timestamp.
pub(crate) fn start_of_last(lines: &[u8]) -> &[u8] {
    let lines = lines.strip_suffix(b"\n").unwrap_or(lines);
    let line = &lines[memchr::memrchr(b'\n', lines).map_or(0, |end| end + 1)..];
    &line[..line.len().min(TIME_BYTES_MAX)]
}

#[cfg(test)]
mod tests {
    use super::*;

    const AT_NS: u64 = 1_700_852_802_888_140_000;

    #[test]
    fn each_encoding_gives_the_message_and_the_time() {
        for text in [
            r#"{"level":"warn","ts":"2023-11-24T19:06:42.88814Z","msg":"slow fdatasync"}"#,
            r#"> `{"level":"warn","ts":"2023-11-24T19:06:42.88814Z","msg":"slow fdatasync"}`"#,
            "2023-11-24T19:06:42.88814Z\twarn\twal/wal.go:805\tslow fdatasync\t{\"took\": \"1.2s\"}",
            r#"{"timestamp":"2023-11-24T19:06:42.88814Z","level":"WARN","fields":{"message":"slow fdatasync"}}"#,
        ] {
            let line = Line::parse(text, 2023);
            let found = (line.log_time.map(|log_time| log_time.ns), line.message());
            assert_eq!(found, (Some(AT_NS), Some("slow fdatasync")), "{text}");
        }
    }

    #[test]
    fn the_last_timestamp_is_that_of_the_program() {
        let last = |text| last_timestamp(text, 2023).map(|log_time| log_time.ns);
        assert_eq!(
            last("Nov 24 19:06:43 node01 docker[22970]: 2023-11-24 19:06:42.888140 W | "),
            Some(AT_NS)
        );
        // A thread id is not a timestamp.
        assert_eq!(last("W231124 19:06:42.888140 6899601491 kv/liveness.go:7"), Some(AT_NS));
    }
}

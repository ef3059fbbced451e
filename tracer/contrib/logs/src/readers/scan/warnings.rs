//! Finds the warnings and errors that no message table has.

use std::sync::OnceLock;

use aho_corasick::AhoCorasick;
use raftlens_formats::internal::format::parse_timestamp;

use super::line_times::LineTimes;
use super::templates::{Templates, Warning};
use crate::readers::records::node::EventRecord;
use crate::readers::syntax::brackets::{self, Pair};
use crate::readers::syntax::line::{self, Body, Line};

/// The level of a warning or error in the formats of TiDB, hclog, NATS, zap, capnslog, `tracing`
/// and slog, and in those of Python, PostgreSQL, nginx and logfmt.
const LEVELS: &[&str] = &[
    "[WARN] ",
    "[ERROR] ",
    "[FATAL] ",
    "[WRN] ",
    "[ERR] ",
    r#""@level":"warn""#,
    r#""@level":"error""#,
    " WARN ",
    " ERROR ",
    " ERRO ",
    " CRIT ",
    r#""level":"warn""#,
    r#""level":"error""#,
    r#""level":"fatal""#,
    r#"\"level\":\"warn\""#,
    r#"\"level\":\"error\""#,
    "\twarn\t",
    "\terror\t",
    " W | ",
    " E | ",
    " C | ",
    ": [warning] ",
    ": [error] ",
    " WARNING ",
    " WARNING: ",
    " ERROR: ",
    " FATAL ",
    "[WARNING] ",
    "[Warning] ",
    "[warn] ",
    "level=warn ",
    "level=warning ",
    "level=error ",
    r#""level":"WARN""#,
    r#""level":"ERROR""#,
    r#""level":"warning""#,
];

fn levels() -> Option<&'static AhoCorasick> {
    static SEARCHER: OnceLock<Option<AhoCorasick>> = OnceLock::new();
    SEARCHER.get_or_init(|| AhoCorasick::new(LEVELS).ok()).as_ref()
}

/// The unrecognized warnings of one source, by template.
#[derive(Default)]
pub(crate) struct Warnings(Templates);

impl Warnings {
    /// Counts the warnings among `lines`, the first of which has the 1-based number `first_line`.
    pub(crate) fn scan(&mut self, lines: &[u8], first_line: u64, year: u64, times: &LineTimes) {
        let Some(levels) = levels() else { return };
        self.scan_klog(lines, first_line, year);

        let (mut rest, mut number) = (lines, first_line);
        while let Some(found) = levels.find(rest) {
            let start = memchr::memrchr(b'\n', &rest[..found.start()]).map_or(0, |end| end + 1);
            number += memchr::memchr_iter(b'\n', &rest[..start]).count() as u64;
            let end = memchr::memchr(b'\n', &rest[start..]).map_or(rest.len(), |end| start + end);
            let level = LEVELS[found.pattern().as_usize()].to_ascii_lowercase();
            let is_error = !["warn", "wrn", " w |"].iter().any(|word| level.contains(word));
            let text = String::from_utf8_lossy(&rest[start..end]);
            let mut line = Line::parse(&text, year);
            line.log_time = line.log_time.or_else(|| times.of(number));
            self.add(&line, is_error, number, year);
            rest = &rest[end..];
        }
    }

    /// Counts the lines such as `E0612 09:14:03.190482 1 status.go:71] message`, whose level is one letter.
    /// CockroachDB puts the year before the month.
    fn scan_klog(&mut self, lines: &[u8], first_line: u64, year: u64) {
        let starts = [0].into_iter().chain(memchr::memchr_iter(b'\n', lines).map(|end| end + 1));
        for (number, rest) in (first_line..).zip(starts.map(|start| &lines[start..])) {
            let [level @ (b'W' | b'E' | b'F'), b'0'..=b'2', ..] = rest else { continue };
            let text =
                String::from_utf8_lossy(&rest[..memchr::memchr(b'\n', rest).unwrap_or(rest.len())]);
            if let Some((time, (_, message))) =
                parse_timestamp(rest, year).zip(text.split_once("] "))
                && levels().is_none_or(|levels| !levels.is_match(&*text))
            {
                self.0.add(Warning {
                    message,
                    error: "",
                    is_error: *level != b'W',
                    line: number,
                    at_ns: time.ns,
                });
            }
        }
    }

    fn add(&mut self, line: &Line<'_>, is_error: bool, number: u64, year: u64) {
        let warning = Warning { message: "", error: "", is_error, line: number, at_ns: 0 };
        let text = match &line.body {
            Body::Text(text) => text,
            Body::Fields(fields) => {
                let (message, error) = (line.message().unwrap_or_default(), error_of(fields));
                let at_ns = line.log_time.map_or(0, |time| time.ns);
                return self.0.add(Warning { message, error, at_ns, ..warning });
            }
        };

        // A JSON record has its level in another field than its message.
        let level = levels().and_then(|levels| levels.find(&**text));
        let level = level.map_or(0..0, |level| level.range());
        let fields = brackets::fields(text).unwrap_or_default();
        let message = fields.first().map_or(&text[level.end..], |(_, message)| message);

        let time = line::last_timestamp(&text[..level.start], year).or(line.log_time);
        let at_ns = time.map_or(0, |time| time.ns);
        self.0.add(Warning { message, error: error_of(&fields), at_ns, ..warning });
    }

    /// Returns whether any warning has a date.
    pub(crate) fn is_dated(&self) -> bool {
        self.0.is_dated()
    }

    /// Removes the warnings, and returns them as events.
    pub(crate) fn take(&mut self) -> impl Iterator<Item = EventRecord> + use<> {
        std::mem::take(&mut self.0).into_events()
    }
}

/// Returns the error among the fields of a structured line; empty if it has none.
fn error_of<'a>(fields: &'a [Pair<'_>]) -> &'a str {
    let error = fields.iter().find(|(key, _)| matches!(&**key, "error" | "err"));
    error.map_or("", |(_, error)| error)
}

//! Groups the warnings and errors that no message table has by template.
//!
//! A template is the message with every word that contains a digit masked, which is the
//! preprocessing step of Drain (He et al., ICWS 2017). Structured logs need no more than that, since
//! their variable parts are in fields.

use std::collections::BTreeMap;
use std::sync::OnceLock;

use aho_corasick::AhoCorasick;

use super::line_times::LineTimes;
use crate::logs::messages::schema::EventKind;
use crate::logs::records::details::ERROR_LEVEL;
use crate::logs::records::node::NodeEvent;
use crate::logs::syntax::brackets;
use crate::logs::syntax::line::{self, Body, Line};
use crate::logs::syntax::time::parse_timestamp;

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
/// Maximum number of templates per source, which bounds memory. Further ones count as [`OTHERS`].
const TEMPLATES_MAX: usize = 200;
const OTHERS: &str = "(other messages)";
/// Maximum number of words of a template.
const WORDS_MAX: usize = 16;

fn levels() -> Option<&'static AhoCorasick> {
    static SEARCHER: OnceLock<Option<AhoCorasick>> = OnceLock::new();
    SEARCHER.get_or_init(|| AhoCorasick::new(LEVELS).ok()).as_ref()
}

/// The unrecognized warnings of one source, by template.
#[derive(Default)]
pub(crate) struct Warnings(BTreeMap<String, NodeEvent>);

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
    fn scan_klog(&mut self, lines: &[u8], first_line: u64, year: u64) {
        let starts = [0].into_iter().chain(memchr::memchr_iter(b'\n', lines).map(|end| end + 1));
        for (number, rest) in (first_line..).zip(starts.map(|start| &lines[start..])) {
            let [level @ (b'W' | b'E' | b'F'), b'0' | b'1', ..] = rest else { continue };
            let text =
                String::from_utf8_lossy(&rest[..memchr::memchr(b'\n', rest).unwrap_or(rest.len())]);
            if let Some((time, (_, message))) =
                parse_timestamp(rest, year).zip(text.split_once("] "))
                && levels().is_none_or(|levels| !levels.is_match(&*text))
            {
                self.count(template(message), *level != b'W', number, time.ns);
            }
        }
    }

    fn add(&mut self, line: &Line<'_>, is_error: bool, number: u64, year: u64) {
        let (template, log_time) = match &line.body {
            Body::Fields(_) => (template(line.message().unwrap_or_default()), line.log_time),
            Body::Text(text) => {
                // A JSON record has its level in another field than its message.
                let level = levels().and_then(|levels| levels.find(&**text));
                let level = level.map_or(0..0, |level| level.range());
                let fields = brackets::fields(text);
                let message = fields.as_ref().and_then(|fields| fields.first());
                let message = message.map_or(&text[level.end..], |(_, message)| message);
                (
                    template(message),
                    line::last_timestamp(&text[..level.start], year).or(line.log_time),
                )
            }
        };
        self.count(template, is_error, number, log_time.map_or(0, |log_time| log_time.ns));
    }

    fn count(&mut self, mut key: String, is_error: bool, number: u64, at_ns: u64) {
        if key.is_empty() || self.0.len() >= TEMPLATES_MAX && !self.0.contains_key(&key) {
            key = OTHERS.to_owned();
        }
        let group = self.0.entry(key).or_insert_with_key(|template| NodeEvent {
            count: 0,
            message: Some(template.clone()),
            ..NodeEvent::new(EventKind::WARNING, (at_ns, at_ns), number)
        });
        group.count += 1;
        group.tag = group.tag.or(is_error.then_some(ERROR_LEVEL));
        if at_ns > 0 {
            group.start_ns = if group.start_ns == 0 { at_ns } else { group.start_ns.min(at_ns) };
            group.end_ns = group.end_ns.max(at_ns);
        }
    }

    /// Returns whether any warning has a date.
    pub(crate) fn is_dated(&self) -> bool {
        self.0.values().any(|group| group.end_ns > 0)
    }

    /// Removes and returns the groups.
    pub(crate) fn take(&mut self) -> impl Iterator<Item = NodeEvent> + use<> {
        std::mem::take(&mut self.0).into_values()
    }
}

/// Returns the host of a URL. It names the peer at fault, and a cluster has few.
fn host_of(word: &str) -> Option<&str> {
    let authority = word.split_once("://")?.1.split(['/', '?']).next()?;
    let host = authority.rsplit('@').next()?.split(':').next()?;
    Some(host).filter(|host| {
        !host.is_empty()
            && host.bytes().all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'.' | b'-'))
    })
}

fn template(message: &str) -> String {
    let is_variable = |word: &str| word.len() > 60 || word.contains(|c: char| c.is_ascii_digit());
    let words = message.split_whitespace().take(WORDS_MAX);
    let mut words: Vec<&str> = words
        .map(|word| if is_variable(word) { host_of(word).unwrap_or("<*>") } else { word })
        .collect();
    words.dedup();
    words.join(" ").trim_end_matches(':').to_owned()
}

//! Reads the default text log of `tracing-subscriber` with span close events (`FmtSpan::CLOSE`):
//!
//! ```text
//! 2026-03-04T09:12:01.245Z  INFO serve{uri=/menu}:load{shop=7}: app: close time.busy=1ms time.idle=1.2s
//! ```
//!
//! These logs have no ids. A span's parent is the next span to close that has the logged names and
//! fields and started before it. Without timestamps, spans are laid out one after another.

use std::collections::HashMap;

use crate::fault::{Fault, Parsed};
use crate::format::builder::Builder;
use crate::format::builder::span_parts::new_span;
use crate::format::parse::chunk::Chunk;
use crate::format::parse::ids::{fnv1a_128, foreign_span_id};
use crate::format::probe::prefix::InputPrefix;
use crate::format::reader::Reader;
use crate::format::time::values::{date_ns, duration_ns};
use raftlens_model::{Attribute, Span, SpanKind, TraceId, Value};

const CLOSE: &str = " close time.busy=";
/// Words that may precede the span names: levels and common thread names.
const PREFIX_WORDS: [&str; 8] =
    ["TRACE", "DEBUG", "INFO", "WARN", "ERROR", "main", "tokio-runtime-worker", "tokio-rt-worker"];
/// Maximum number of closed spans examined as children of one span. It bounds CPU time on crafted
/// input.
const MAX_EXAMINED: usize = 10_000;

/// Returns whether the input has a close event in text form.
pub(crate) fn recognizes(input: &InputPrefix<'_>) -> bool {
    !input.is_json()
        && memchr::memmem::find(input.text, b"time.busy").is_some()
        && input.text.split(|byte| *byte == b'\n').any(|line| Close::parse(&plain(line)).is_some())
}

/// Returns a line without its ANSI colour sequences.
fn plain(line: &[u8]) -> String {
    let text = String::from_utf8_lossy(line);
    let mut parts = text.split("\x1b[");
    let first = parts.next().into_iter();
    first.chain(parts.map(|part| part.split_once('m').map_or(part, |(_, rest)| rest))).collect()
}

/// A close event.
struct Close<'a> {
    time_ns: Option<u64>,
    /// The name and fields of each span from the root to the one that closes.
    scope: Vec<(&'a str, &'a str)>,
    busy_ns: u64,
    idle_ns: u64,
}

impl<'a> Close<'a> {
    fn parse(line: &'a str) -> Option<Close<'a>> {
        let (mut head, times) = line.rsplit_once(CLOSE)?;
        let (busy, idle) = times.split_once(" time.idle=")?;
        let mut time_ns = None;
        while let Some((word, rest)) = head.trim_start().split_once(' ') {
            let is_time = word.starts_with(|first: char| first.is_ascii_digit());
            if is_time {
                time_ns = time_ns.or_else(|| date_ns(&Value::Str(word.into())));
            } else if !PREFIX_WORDS.contains(&word) && !word.starts_with("ThreadId(") {
                break;
            }
            head = rest;
        }
        Some(Close {
            time_ns,
            scope: scope(head.trim_start())?,
            busy_ns: duration_ns(busy)?,
            idle_ns: duration_ns(idle.split_whitespace().next()?)?,
        })
    }
}

/// Returns the offset of the first byte outside quotes and brackets that `is_end` accepts.
fn find_outside(text: &str, is_end: impl Fn(usize, u8) -> bool) -> Option<usize> {
    let (mut depth, mut is_quoted, mut is_escaped) = (0_usize, false, false);
    text.bytes().enumerate().position(|(at, byte)| {
        match byte {
            _ if std::mem::take(&mut is_escaped) => {}
            b'\\' if is_quoted => is_escaped = true,
            b'"' => is_quoted = !is_quoted,
            _ if is_quoted => {}
            _ if depth == 0 && is_end(at, byte) => return true,
            b'{' | b'[' | b'(' => depth += 1,
            b'}' | b']' | b')' => depth = depth.saturating_sub(1),
            _ => {}
        }
        false
    })
}

/// Parses `outer{a=1}:inner:`, up to the space before the target.
fn scope(mut text: &str) -> Option<Vec<(&str, &str)>> {
    let mut spans = Vec::new();
    loop {
        let is_colon = |at: usize| text.as_bytes().get(at) == Some(&b':');
        // A name may contain `::`.
        let is_separator =
            |at: usize, byte| byte == b':' && !is_colon(at + 1) && !is_colon(at.wrapping_sub(1));
        let (span, rest) = text.split_at(find_outside(text, is_separator)?);
        let (name, fields) = span.split_once('{').unwrap_or((span, ""));
        spans.push((name, fields.strip_suffix('}').unwrap_or(fields)));
        text = &rest[1..];
        if text.is_empty() || text.starts_with(' ') {
            return Some(spans);
        }
    }
}

/// Splits `a=1 b="x y" c=two words` into keys and values.
fn fields(text: &str) -> Vec<(&str, &str)> {
    let mut starts = vec![0];
    let mut at = 0;
    while let Some(space) = find_outside(&text[at..], |_, byte| byte == b' ') {
        at += space + 1;
        let is_key = |letter: char| letter.is_alphanumeric() || matches!(letter, '_' | '.');
        if text[at..].trim_start_matches(is_key).starts_with('=') {
            starts.push(at);
        }
    }
    starts.push(text.len());
    let pairs = starts.windows(2).filter_map(|range| text[range[0]..range[1]].split_once('='));
    pairs.map(|(key, value)| (key, value.trim_end().trim_matches('"'))).collect()
}

/// A closed span whose parent is still open.
struct Child {
    index: usize,
    /// The fields that its line showed for the parent, which may record more before it closes.
    parent_fields: String,
}

/// Line-by-line reader for close events.
#[derive(Default)]
pub(crate) struct SpanTextLog {
    /// By the names of their ancestors, in the order in which they closed.
    waiting: HashMap<String, Vec<Child>>,
    /// The parent of each span.
    parents: Vec<Option<usize>>,
    /// The end of the latest span without a timestamp, in nanoseconds.
    clock_ns: u64,
}

impl Reader for SpanTextLog {
    fn advance(
        &mut self,
        chunk: Chunk<'_>,
        builder: &mut Builder,
        _: usize,
    ) -> (usize, Parsed<()>) {
        let mut at = 0;
        while let Some(length) = memchr::memchr(b'\n', &chunk.bytes[at..]) {
            self.line(&chunk.bytes[at..at + length], builder);
            at += length + 1;
        }
        (at, Err(Fault::cut(chunk.bytes.len())))
    }

    fn end(&mut self, rest: Chunk<'_>, builder: &mut Builder) -> Parsed<()> {
        self.line(rest.bytes, builder);
        Ok(())
    }

    fn finish(&mut self, builder: &mut Builder) {
        let spans = &mut builder.traces.spans;
        // Parents close later, so they come after their children.
        for (index, parent) in std::mem::take(&mut self.parents).into_iter().enumerate().rev() {
            (spans[index].trace_id, spans[index].parent_span_id) = match parent {
                Some(parent) => (spans[parent].trace_id, Some(spans[parent].span_id)),
                None => (TraceId(fnv1a_128(&format!("trace of {}", spans[index].span_id))), None),
            };
        }
        self.waiting.clear();
    }

    /// A span's parent closes after it.
    fn may_pause(&self) -> bool {
        self.parents.is_empty()
    }
}

impl SpanTextLog {
    fn line(&mut self, line: &[u8], builder: &mut Builder) {
        let line = plain(line);
        let close = Close::parse(&line);
        let Some((close, ((name, own_fields), ancestors))) =
            close.as_ref().and_then(|close| Some((close, close.scope.split_last()?)))
        else {
            builder.notices.no_spans += usize::from(!line.trim().is_empty());
            return;
        };
        let index = builder.traces.spans.len();
        let length_ns = close.busy_ns.saturating_add(close.idle_ns);
        let path: String = ancestors.iter().flat_map(|(name, _)| [*name, "\n"]).collect();
        let start_ns = close.time_ns.map(|end_ns| end_ns.saturating_sub(length_ns));
        // Durations are logged with three significant digits.
        let earliest_ns = start_ns.unwrap_or(0).saturating_sub(length_ns / 100 + 1_000_000);
        let own_path = format!("{path}{name}\n");
        let first_child_ns =
            self.adopt(&own_path, own_fields, (index, earliest_ns), &builder.traces.spans);

        let mut span = new_span();
        // Next to dated spans, zero would mean a missing start.
        span.start_ns = start_ns.or(first_child_ns).unwrap_or(self.clock_ns.max(1));
        span.end_ns = span.start_ns.saturating_add(length_ns);
        if start_ns.is_none() {
            self.clock_ns = span.end_ns;
            builder.notices.sequential += 1;
        }
        span.name = builder.interner.text(name);
        span.kind = SpanKind::Internal;
        span.span_id = foreign_span_id(&format!("{index} {line}"));
        span.resource = builder.resource(Vec::new());
        for (key, text) in fields(own_fields) {
            let value =
                text.parse().map_or_else(|_| Value::Str(builder.interner.text(text)), Value::Int);
            span.attributes.push(Attribute { key: builder.interner.text(key), value });
        }
        for (key, ns) in [("busy_ns", close.busy_ns), ("idle_ns", close.idle_ns)] {
            let value = Value::Int(i64::try_from(ns).unwrap_or(i64::MAX));
            span.attributes.push(Attribute { key: builder.interner.text(key), value });
        }
        if let Some((_, parent_fields)) = ancestors.last() {
            let child = Child { index, parent_fields: (*parent_fields).to_owned() };
            self.waiting.entry(path).or_default().push(child);
        }
        self.parents.push(None);
        builder.traces.spans.push(span);
    }

    /// Gives `parent` the waiting spans that name it and started from `earliest_ns` on. Returns the
    /// earliest of their starts.
    fn adopt(
        &mut self,
        path: &str,
        fields: &str,
        (parent, earliest_ns): (usize, u64),
        spans: &[Span],
    ) -> Option<u64> {
        let waiting = self.waiting.get_mut(path)?;
        let recent = waiting.iter().rev().take(MAX_EXAMINED);
        let recent = recent.take_while(|child| spans[child.index].end_ns >= earliest_ns).count();
        let is_child = |child: &mut Child| {
            let later_fields = fields.strip_prefix(&child.parent_fields);
            spans[child.index].start_ns >= earliest_ns
                && later_fields.is_some_and(|rest| {
                    rest.is_empty() || rest.starts_with(' ') || child.parent_fields.is_empty()
                })
        };
        let children = waiting.extract_if(waiting.len() - recent.., is_child);
        let adopted = children.inspect(|child| self.parents[child.index] = Some(parent));
        adopted.map(|child| spans[child.index].start_ns).min()
    }
}

#[cfg(test)]
mod tests {
    use crate::format::read;

    /// Each span as `parent > name, duration in µs`.
    fn tree(log: &str) -> Vec<String> {
        let spans = read(log.as_bytes()).unwrap().traces.spans;
        let line = |span: &raftlens_model::Span| {
            let is_parent = |other: &&raftlens_model::Span| {
                (other.trace_id, Some(other.span_id)) == (span.trace_id, span.parent_span_id)
            };
            let parent = spans.iter().find(is_parent).and_then(|parent| parent.attribute("id"));
            let parent = parent.and_then(|id| id.as_int()).unwrap_or(0);
            format!("{parent} > {}, {}", span.name, span.duration_ns() / 1_000)
        };
        spans.iter().map(line).collect()
    }

    #[test]
    fn concurrent_requests_keep_their_own_children() {
        let log = "\
2026-05-01T10:00:00.000000Z  INFO app: listening
2026-05-01T10:00:00.030000Z  INFO http request{id=1}:Db::get{sql=\"a: {b\"}: app::db: close time.busy=1ms time.idle=9ms
2026-05-01T10:00:00.035000Z DEBUG ThreadId(02) http request{id=12}:cache: app: src/a.rs:3: close time.busy=5.00µs time.idle=0.00ns
2026-05-01T10:00:00.040000Z  INFO http request{id=12 status=200}: app: close time.busy=2ms time.idle=38ms
\x1b[2m2026-05-01T10:00:00.050000Z\x1b[0m \x1b[32m INFO\x1b[0m \x1b[1mhttp request\x1b[0m{id=1}: app: close \x1b[3mtime.busy\x1b[0m=2ms time.idle=38ms";
        let expected = [
            "1 > Db::get, 10000",
            "12 > cache, 5",
            "0 > http request, 40000",
            "0 > http request, 40000",
        ];
        assert_eq!(tree(log), expected);
    }

    #[test]
    fn spans_without_timestamps_follow_each_other() {
        let log = "\
job{id=1}:load: close time.busy=3ms time.idle=0ns
job{id=1}:save: close time.busy=4ms time.idle=0ns
job{id=1}: close time.busy=8ms time.idle=0ns
";
        assert_eq!(tree(log), ["1 > load, 3000", "1 > save, 4000", "0 > job, 8000"]);
        let spans = read(log.as_bytes()).unwrap().traces.spans;
        assert_eq!((spans[0].start_ns, spans[0].end_ns), (spans[2].start_ns, spans[1].start_ns));
    }

    #[test]
    fn values_may_contain_spaces_and_brackets() {
        let fields = super::fields("a=1 b=\"x y=2\" c=two words d=Key { k: 1 }");
        assert_eq!(fields, [("a", "1"), ("b", "x y=2"), ("c", "two words"), ("d", "Key { k: 1 }")]);
    }
}

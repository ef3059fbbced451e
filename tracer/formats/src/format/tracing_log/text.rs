//! Reads the text logs of `tracing-subscriber` with span close events (`FmtSpan::CLOSE`), in the
//! default, compact and pretty formats:
//!
//! ```text
//! 2026-03-04T09:12:01.245Z  INFO serve{uri=/menu}:load{shop=7}: app: close time.busy=1ms time.idle=1.2s
//!
//!   2026-03-04T09:12:01.245Z  INFO app: close, time.busy: 1ms, time.idle: 1.2s
//!     at src/app.rs:7
//!     in app::load with shop: 7
//!     in app::serve with uri: /menu
//! ```
//!
//! `spans.rs` turns the events into spans.

use std::collections::BTreeMap;
use std::sync::Arc;

use raftlens_model::internal::fault::Parsed;
use raftlens_model::{Attribute, SpanKind, Value};

use super::events::{Message, TracingLogEvent};
use super::line::{Line, Time, plain, split_process};
use super::scope::{Fields, MAX_ANCESTORS, Parent, Path, TracingLogScope};
use super::spans::{ClosedSpan, Location, LoggedSpans};
use super::unclosed::Unclosed;
use super::units::garbled_duration;
use crate::format::builder::Builder;
use crate::format::parse::chunk::Chunk;
use crate::format::probe::prefix::InputPrefix;
use crate::format::reader::{Reader, advance_by_lines};
use crate::format::time::values::duration_ns;

const CLOSE: &str = " close time.busy=";
const PRETTY_CLOSE: &str = " close, time.busy: ";
/// Common thread names, which may precede the span names.
const THREAD_NAMES: [&str; 3] = ["main", "tokio-runtime-worker", "tokio-rt-worker"];
/// Maximum length of an event whose span fields have several lines, in bytes. It is a hundred screen lines
/// for each of ten spans, and bounds what an unbalanced brace can hold back.
const MAX_JOINED_BYTES: usize = 128 << 10;

/// Returns whether the input has a close event in text form.
pub fn recognizes(input: &InputPrefix<'_>) -> bool {
    // A prefix or a timestamp may be in brackets.
    let is_json = input.is_json() && (input.lists == 0 || !input.keys.is_empty());
    let lines = || input.text.split(|byte| *byte == b'\n').map(plain);
    let is_pretty = || {
        lines().any(|line| PrettyClose::parse(&line).is_some())
            && lines().any(|line| split_process(&line).1.trim_start().starts_with("in "))
    };
    !is_json
        && memchr::memmem::find(input.text, b"time.busy").is_some()
        && (lines().any(|line| Close::parse(&line).is_some() || garbled_duration(&line).is_some())
            || is_pretty())
}

/// Returns whether the input has an event inside a span, as in `INFO serve:load: app::db: text`.
pub(crate) fn has_events_in_spans(input: &InputPrefix<'_>) -> bool {
    let is_in_span = |text: &String| {
        let line = Line::parse(text);
        let rest = line.after_level();
        let Some(end) =
            find_outside(rest, |_, byte| byte == b' ').filter(|_| rest.len() < line.rest.len())
        else {
            return false;
        };
        let next = rest[end + 1..].split(' ').next().unwrap_or_default();
        rest[..end].ends_with(':')
            && is_module(next)
            && (next.contains("::")
                || scope(rest).is_some_and(|spans| spans.len() > 1 || !spans[0].1.is_empty()))
    };
    input.text.split(|byte| *byte == b'\n').map(plain).any(|line| is_in_span(&line))
}

/// Whether a word is a module path with its closing colon.
fn is_module(word: &str) -> bool {
    word.ends_with(':')
        && word.bytes().all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b':'))
}

/// Returns the target in `serve:load: app::db: src/db.rs:7:`.
fn target(head: &str) -> &str {
    let after_spans =
        head.rsplit_once("}: ").or_else(|| head.split_once(": ")).map_or("", |(_, rest)| rest);
    after_spans
        .split(' ')
        .rfind(|word| is_module(word) && word.starts_with(char::is_alphabetic))
        .unwrap_or_default()
        .trim_end_matches(':')
}

/// Returns the location in the same text.
fn location(head: &str) -> Location<'_> {
    let Some((_, last)) = head.trim_end_matches(':').rsplit_once(": ") else {
        return Location::default();
    };
    Location::parse(last)
}

/// A close event.
struct Close<'a> {
    /// The service and the instance that logged it.
    process: (&'a str, &'a str),
    time: Option<Time>,
    /// The name and fields of each span from the root to the one that closes.
    scope: Vec<(&'a str, &'a str)>,
    /// The name of that span.
    name: &'a str,
    /// Its target, by default its module; empty if that is not logged.
    target: &'a str,
    location: Location<'a>,
    busy_ns: u64,
    idle_ns: u64,
}

impl<'a> Close<'a> {
    fn parse(line: &'a str) -> Option<Close<'a>> {
        let (head, times) = line.rsplit_once(CLOSE)?;
        let (busy, idle) = times.split_once(" time.idle=")?;
        let (busy_ns, idle_ns) =
            (duration_ns(busy)?, duration_ns(idle.split_whitespace().next()?)?);
        Some(Close { busy_ns, idle_ns, ..Close::of_head(head)? })
    }

    /// Parses what precedes the message of a span's own event.
    fn of_head(head: &'a str) -> Option<Close<'a>> {
        let line = Line::parse(head);
        let head = without_thread(line.after_level());
        let scope = scope(head)?;
        Some(Close {
            process: line.process,
            time: line.time,
            name: scope.last()?.0,
            target: target(head),
            location: location(head),
            scope,
            busy_ns: 0,
            idle_ns: 0,
        })
    }
}

/// Removes the name and the ID of a thread from the start of a text.
fn without_thread(mut text: &str) -> &str {
    while let Some((word, rest)) = text.split_once(' ')
        && (THREAD_NAMES.contains(&word) || word.starts_with("ThreadId("))
    {
        text = rest.trim_start();
    }
    text
}

/// A close event in the pretty format, whose spans follow on lines of their own.
struct PrettyClose {
    time: Option<Time>,
    target: String,
    /// The source location, which follows `at`.
    location: String,
    /// The path and the fields of each span, from the one that closes to the root.
    spans: Vec<(String, String)>,
    busy_ns: u64,
    idle_ns: u64,
}

impl PrettyClose {
    fn parse(line: &str) -> Option<PrettyClose> {
        let (head, times) = line.rsplit_once(PRETTY_CLOSE)?;
        let (busy, idle) = times.split_once(", time.idle: ")?;
        let line = Line::parse(head);
        Some(PrettyClose {
            time: line.time,
            target: format!("{}::", line.after_level().trim_end_matches(':')),
            location: String::new(),
            spans: Vec::new(),
            busy_ns: duration_ns(busy)?,
            idle_ns: duration_ns(idle)?,
        })
    }

    /// Reads a further line, and returns whether it belongs to the event.
    fn extend(&mut self, text: &str) -> bool {
        // `--timestamps` adds one to every line.
        let stamped = text.split_once(' ').filter(|(word, _)| word.ends_with('Z'));
        let text = stamped.map_or(text, |(_, rest)| rest.trim_start());
        if let Some(span) = text.strip_prefix("in ") {
            let (path, fields) = span.split_once(" with ").unwrap_or((span, ""));
            self.spans.push((path.to_owned(), with_equals_signs(fields)));
        }
        if let Some(place) = text.strip_prefix("at ") {
            place.split(" on ").next().unwrap_or(place).clone_into(&mut self.location);
        }
        ["in ", "at ", "on "].iter().any(|word| text.starts_with(word))
    }

    fn to_close<'a>(&'a self, process: (&'a str, &'a str)) -> Option<Close<'a>> {
        // Only the target of the span that closes is known, so ancestors match by their last segment.
        let last_segment = |path: &'a str| path.rsplit("::").next().unwrap_or(path);
        let scope = self.spans.iter().rev().map(|(path, fields)| (last_segment(path), &**fields));
        let path = &self.spans.first()?.0;
        let name = path.strip_prefix(&self.target).unwrap_or(path);
        let PrettyClose { time, busy_ns, idle_ns, .. } = *self;
        Some(Close {
            process,
            time,
            scope: scope.collect(),
            name,
            target: self.target.trim_end_matches(':'),
            location: Location::parse(&self.location),
            busy_ns,
            idle_ns,
        })
    }
}

/// Rewrites `a: 1, b: "x"` as `a=1 b="x"`.
fn with_equals_signs(mut text: &str) -> String {
    let mut rewritten = String::new();
    while !text.is_empty() {
        let end = find_outside(text, |_, byte| byte == b',').unwrap_or(text.len());
        let (part, is_first) = (&text[..end], rewritten.is_empty());
        match part.trim_start().split_once(": ").filter(|(key, _)| !key.contains(' ')) {
            Some((key, value)) => {
                rewritten.extend([if is_first { "" } else { " " }, key, "=", value])
            }
            None => rewritten.extend([if is_first { "" } else { "," }, part]),
        }
        text = text.get(end + 1..).unwrap_or_default();
    }
    rewritten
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

fn has_level(line: &str) -> bool {
    let line = Line::parse(line);
    line.after_level().len() < line.rest.trim_start().len()
}

/// Whether an event ends before the list of its spans does, as `INFO solve{matrix=` does.
fn ends_within_fields(event: &str) -> bool {
    let text = without_thread(Line::parse(event).after_level());
    let is_cut = find_outside(text, |_, byte| byte == b' ').is_none() && !text.ends_with(':');
    is_cut && text.contains('{') && has_level(event)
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

/// Returns the fields of a span as attributes.
fn attributes(text: &str, builder: &mut Builder) -> Vec<Attribute> {
    let attribute = |(key, text): (&str, &str)| {
        let value =
            text.parse().map_or_else(|_| Value::Str(builder.interner.text(text)), Value::Int);
        Attribute { key: builder.interner.text(key), value }
    };
    fields(text).into_iter().map(attribute).collect()
}

/// Line-by-line reader for close events.
#[derive(Default)]
pub struct SpanTextLog {
    spans: LoggedSpans,
    /// The unfinished pretty event of each instance, with its service.
    pretty: BTreeMap<String, (String, PrettyClose)>,
    /// The heads of the events `new` of open spans.
    unclosed: Unclosed<String>,
    /// The lines so far of an event that is still within the fields of a span.
    unfinished: Option<String>,
    /// The latest timestamp of any line, in nanoseconds.
    latest_ns: u64,
}

impl Reader for SpanTextLog {
    fn advance(
        &mut self,
        chunk: Chunk<'_>,
        builder: &mut Builder,
        _: usize,
    ) -> (usize, Parsed<()>) {
        advance_by_lines(chunk, builder, usize::MAX, |line, builder| self.line(line, builder))
    }

    fn end(&mut self, rest: Chunk<'_>, builder: &mut Builder) -> Parsed<()> {
        self.line(rest.bytes, builder);
        Ok(())
    }

    fn finish(&mut self, builder: &mut Builder) {
        self.end_event(builder);
        while let Some(instance) = self.pretty.keys().next().cloned() {
            self.end_pretty(&instance, builder);
        }

        // A span that never closed has lasted until the end of the log.
        let (hanging, others) = std::mem::take(&mut self.unclosed).finish();
        builder.notices.no_spans += others;
        builder.open_spans.never_ended += hanging.len();
        for (start_ns, head) in hanging {
            let Some(close) = Close::of_head(&head) else { continue };
            let (time, idle_ns) =
                (Some(Time::Elapsed(self.latest_ns)), self.latest_ns.saturating_sub(start_ns));
            self.add(&Close { time, idle_ns, ..close }, &head, builder);
        }
        std::mem::take(&mut self.spans).finish(builder);
    }

    /// A span's parent closes after it.
    fn may_pause(&self) -> bool {
        self.spans.count() == 0 && self.unfinished.is_none()
    }
}

impl SpanTextLog {
    /// Reads the text between two line feeds, in which a bare CR ends a line too.
    fn line(&mut self, text: &[u8], builder: &mut Builder) {
        for line in text.trim_ascii_end().split(|byte| *byte == b'\r') {
            self.join_line(plain(line), builder);
        }
    }

    /// Joins the lines of an event. The `Debug` text of a span's field may have line breaks.
    fn join_line(&mut self, line: String, builder: &mut Builder) {
        if !has_level(&line)
            && let Some(event) = self.unfinished.as_mut().filter(|it| it.len() < MAX_JOINED_BYTES)
        {
            event.extend([" ", split_process(&line).1.trim_start()]);

            // Only a closing brace can end the fields.
            if line.contains("}:") && !ends_within_fields(event) {
                self.end_event(builder);
            }
            return;
        }

        self.end_event(builder);
        if line.contains('{') && ends_within_fields(&line) {
            self.unfinished = Some(line);
        } else {
            self.add_line(&line, builder);
        }
    }

    fn end_event(&mut self, builder: &mut Builder) {
        if let Some(event) = self.unfinished.take() {
            self.add_line(&event, builder);
        }
    }

    fn add_line(&mut self, line: &str, builder: &mut Builder) {
        let ((service, instance), text) = split_process(line);
        if let Some(pretty) = self.pretty.get_mut(instance) {
            if pretty.1.extend(text.trim_start()) {
                return;
            }
            self.end_pretty(instance, builder);
        }
        if let Some(close) = Close::parse(line) {
            self.add(&close, line, builder);
        } else if let Some(pretty) = PrettyClose::parse(line) {
            self.pretty.insert(instance.to_owned(), (service.to_owned(), pretty));
        } else if let Some(duration) = garbled_duration(line) {
            builder.notices.garbled_duration.get_or_insert_with(|| duration.to_owned());
        } else if self.add_new(line).or_else(|| self.add_event(line, builder)).is_none() {
            builder.notices.no_spans += usize::from(!text.trim().is_empty());
        }
    }

    fn time_ns(&mut self, time: Time) -> u64 {
        let time_ns = self.spans.time_ns(time);
        self.latest_ns = self.latest_ns.max(time_ns);
        time_ns
    }

    /// Notes the event `new` of a span; returns `None` for any other line.
    fn add_new(&mut self, line: &str) -> Option<()> {
        let head = line.strip_suffix(" new").filter(|head| head.ends_with(':'))?;
        let Close { process, time, scope, .. } = Close::of_head(head)?;
        let start_ns = self.time_ns(time?);
        self.unclosed.open(
            path(process.1, &scope),
            start_ns,
            format!("{scope:?}"),
            head.to_owned(),
        );
        Some(())
    }

    /// Adds a line such as `INFO serve{uri=/menu}:load: app::db: text`; returns `None` for any other.
    fn add_event(&mut self, line: &str, builder: &mut Builder) -> Option<()> {
        let line = Line::parse(line);
        let time_ns = line.time.map(|time| self.time_ns(time));
        let text = without_thread(line.after_level());
        let spans = scope(text)?;
        let end = find_outside(text, |at, byte| byte == b':' && text[at..].starts_with(": "))?;

        // The target and the source location each end in a colon. So may a field: `error=io: reset`.
        let mut message = text[end + 1..].trim();
        while let Some((word, rest)) = message.split_once(' ')
            && word.ends_with(':')
            && !word.contains('=')
        {
            message = rest;
        }

        let ((_, own_fields), ancestors) = spans.split_last()?;
        let event = TracingLogEvent {
            message: Message::parse(message, line.level())?,
            path: path(line.process.1, &spans),
            fields: attributes(own_fields, builder),
            ancestry: ancestry(ancestors),
            time_ns,
            closed_before: self.spans.count(),
        };
        self.spans.add_event(event);
        Some(())
    }

    fn end_pretty(&mut self, instance: &str, builder: &mut Builder) {
        let Some((service, pretty)) = self.pretty.remove(instance) else { return };
        match pretty.to_close((&service, instance)) {
            Some(close) => self.add(&close, &format!("{instance} {:?}", pretty.time), builder),
            None => builder.notices.no_spans += 1,
        }
    }

    /// Adds the span of a close event. Its id is derived from `seed`.
    fn add(&mut self, close: &Close<'_>, seed: &str, builder: &mut Builder) {
        let Some(((name, own_fields), ancestors)) = close.scope.split_last() else { return };
        let closed = ClosedSpan {
            process: close.process,
            name: close.name,
            kind: SpanKind::Internal,
            target: close.target,
            location: close.location,
            attributes: attributes(own_fields, builder),
            end_ns: close.time.map(|time| self.time_ns(time)),
            busy_ns: close.busy_ns,
            idle_ns: close.idle_ns,
            seed,
        };
        let index = self.spans.push(closed, builder);

        let path = path(close.process.1, ancestors);
        let own =
            TracingLogScope { path: path.child(name), fields: Fields::Text((*own_fields).into()) };
        if !self.unclosed.is_empty() {
            let start_ns = builder.traces.spans[index].start_ns;
            self.unclosed.close(own.path, start_ns, &format!("{:?}", close.scope));
        }

        let parent =
            (!ancestors.is_empty()).then(|| Parent { path, ancestry: ancestry(ancestors) });
        self.spans.link(index, own, parent, builder);
    }
}

/// Returns the fields of `ancestors`, which are from the root down, the nearest first.
fn ancestry(ancestors: &[(&str, &str)]) -> Arc<[Fields]> {
    let upwards = ancestors.iter().rev().take(MAX_ANCESTORS);
    upwards.map(|&(_, fields)| Fields::Text(fields.into())).collect()
}

/// Returns the path of the last of `spans`, which are names and fields from the root down.
fn path(instance: &str, spans: &[(&str, &str)]) -> Path {
    spans.iter().fold(Path::of_process(instance), |path, (name, _)| path.child(name))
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
    fn processes_behind_a_prefix_keep_their_own_children() {
        let log = "\
[pod/a/shop] 23:59:59.990 INFO job{id=1}:load: close time.busy=3ms time.idle=0ns
[pod/b/shop] 23:59:59.995 INFO job{id=1}: close time.busy=9ms time.idle=0ns
[pod/a/shop] 00:00:00.005 INFO job{id=1}: close time.busy=20ms time.idle=0ns
";
        let traces = read(log.as_bytes()).unwrap().traces;
        assert_eq!(traces.spans[0].parent_span_id, Some(traces.spans[2].span_id));
        assert_eq!(traces.spans[2].end_ns - traces.spans[0].end_ns, 15_000_000);
        assert_eq!(traces.resources[0].service_name(), Some("shop"));
    }

    #[test]
    fn the_pretty_format_gives_the_same_tree() {
        let log = "  2026-05-01T10:00:00.010000Z  INFO app: listening, port: 80
    at src/main.rs:3

  2026-05-01T10:00:00.030000Z  INFO app::db: close, time.busy: 1ms, time.idle: 9ms
    at src/db.rs:9 on ThreadId(2)
    in app::db::Db::get with sql: \"a, b: c\", keys: [1, 2]
    in app::request with id: 1

  2026-05-01T10:00:00.040000Z  INFO app: close, time.busy: 2ms, time.idle: 38ms
    at src/main.rs:5
    in app::request with id: 1, status: 200";
        let prefixed: String = log.lines().map(|line| format!("shop-1  | {line}\n")).collect();
        for log in [log, &prefixed] {
            assert_eq!(tree(log), ["1 > Db::get, 10000", "0 > request, 40000"]);
            assert_eq!(read(log.as_bytes()).unwrap().traces.spans[0].text("sql"), Some("a, b: c"));
        }
    }

    #[test]
    fn values_may_contain_spaces_and_brackets() {
        let fields = super::fields("a=1 b=\"x y=2\" c=two words d=Key { k: 1 }");
        assert_eq!(fields, [("a", "1"), ("b", "x y=2"), ("c", "two words"), ("d", "Key { k: 1 }")]);
    }
}

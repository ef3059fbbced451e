//! Reads the trees that `tracing-forest` prints:
//!
//! ```text
//! INFO     checkout [ 12.0ms | 25.00% / 100.00% ] order: 7
//! INFO     ┝━ ｉ [info]: in stock
//! INFO     ┕━ pay [ 9.00ms | 75.00% ]
//! ```
//!
//! A duration is the time for which the span was entered, without the time that a future was idle.
//! Children are therefore laid out sequentially, from the start of their parent.

use super::line::{Line, Time, plain};
use super::units::garbled_duration;
use crate::format::builder::Builder;
use crate::format::builder::span_parts::new_span;
use crate::format::parse::ids::{fnv1a_128, foreign_span_id};
use crate::format::printed_lines::LineReader;
use crate::format::probe::prefix::InputPrefix;
use crate::format::time::values::duration_ns;
use raftlens_model::{Attribute, SpanId, SpanKind, TraceId, Value};

/// The width of the level column, and of one level of indentation, in characters.
const LEVEL_WIDTH: usize = 9;
const INDENT_WIDTH: usize = 3;

/// Returns whether the input has a span line of such a tree.
pub(crate) fn recognizes(input: &InputPrefix<'_>) -> bool {
    input.keys.is_empty()
        && memchr::memmem::find(input.text, b"100.00% ]").is_some()
        && input
            .text
            .split(|byte| *byte == b'\n')
            .map(plain)
            .any(|line| SpanLine::parse(&line).is_some() || garbled_duration(&line).is_some())
}

struct SpanLine<'a> {
    time: Option<Time>,
    depth: usize,
    name: &'a str,
    busy_ns: u64,
    /// `key: value | key: value`.
    fields: &'a str,
}

impl<'a> SpanLine<'a> {
    fn parse(line: &'a str) -> Option<SpanLine<'a>> {
        let (head, fields) = line.split_once("% ]")?;
        let (head, times) = head.rsplit_once(" [ ")?;
        let line = Line::parse(head);
        let (depth, name) = match line.rest.split_once("━ ") {
            Some((indent, name)) => {
                (indent.chars().count().checked_sub(LEVEL_WIDTH)? / INDENT_WIDTH + 1, name)
            }
            None => (0, line.after_level()),
        };
        let busy_ns = duration_ns(times.split_once(" | ")?.0)?;
        // An event, `ｉ [info]: message`, may quote a span line.
        (!name.contains("]: ")).then_some(SpanLine {
            time: line.time,
            depth,
            name,
            busy_ns,
            fields,
        })
    }
}

/// A span whose children may follow.
struct Ancestor {
    depth: usize,
    ids: (TraceId, SpanId),
    /// The start of its next child, in nanoseconds.
    next_ns: u64,
}

/// Line-by-line reader for the trees.
#[derive(Default)]
pub(crate) struct TracingForest {
    ancestors: Vec<Ancestor>,
    /// The end of the latest root span, in nanoseconds.
    clock_ns: u64,
    spans: u64,
}

impl LineReader for TracingForest {
    fn line(&mut self, text: &str, builder: &mut Builder) {
        let Some(line) = SpanLine::parse(text) else {
            if let Some(duration) = garbled_duration(text) {
                builder.notices.garbled_duration.get_or_insert_with(|| duration.to_owned());
            }
            builder.notices.no_spans += usize::from(!text.trim().is_empty());
            return;
        };
        while self.ancestors.pop_if(|ancestor| ancestor.depth >= line.depth).is_some() {}
        self.spans += 1;
        let seed = format!("{} {text}", self.spans);
        let mut span = new_span();
        span.span_id = foreign_span_id(&seed);
        let next_ns = match self.ancestors.last_mut() {
            Some(parent) => {
                (span.trace_id, span.parent_span_id) = (parent.ids.0, Some(parent.ids.1));
                &mut parent.next_ns
            }
            None => {
                span.trace_id = TraceId(fnv1a_128(&seed));
                if let Some(Time::Elapsed(start_ns)) = line.time {
                    self.clock_ns = start_ns;
                }
                &mut self.clock_ns
            }
        };
        // Zero would mean a missing start.
        span.start_ns = (*next_ns).max(1);
        span.end_ns = span.start_ns.saturating_add(line.busy_ns);
        *next_ns = span.end_ns;
        builder.notices.sequential += usize::from(line.depth > 0 || line.time.is_none());
        span.name = builder.interner.text(line.name);
        span.kind = SpanKind::Internal;
        span.resource = builder.resource(Vec::new());
        for (key, text) in
            line.fields.split(" | ").filter_map(|field| field.trim().split_once(": "))
        {
            let as_text = |_| Value::Str(builder.interner.text(text.trim_matches('"')));
            let value = text.parse().map_or_else(as_text, Value::Int);
            span.attributes.push(Attribute { key: builder.interner.text(key), value });
        }
        let ids = (span.trace_id, span.span_id);
        self.ancestors.push(Ancestor { depth: line.depth, ids, next_ns: span.start_ns });
        builder.traces.spans.push(span);
    }

    fn last_line(bytes: &[u8]) -> String {
        plain(bytes)
    }
}

#[cfg(test)]
mod tests {
    use crate::format::read;

    #[test]
    fn indentation_gives_the_parents() {
        let log = "\
INFO     checkout [ 12.0ms | 8.33% / 100.00% ] order: 7 | user: \"ada\"
DEBUG    ┝━ reserve [ 2.00ms | 0.00% / 16.67% ]
INFO     │  ┝━ ｉ [info]: was [ 1ms | 5.00% ]
INFO     │  ┕━ Db::get [ 2.00ms | 16.67% ]
INFO     ┕━ pay [ 9.00ms | 70.83% / 75.00% ]
WARN        ┕━ retry [ 500µs | 4.17% ]
INFO     ping [ 10.0µs | 100.00% ]";
        let dated: String =
            log.lines().map(|line| format!("2026-05-01T10:00:00.5+00:00   {line}\n")).collect();
        for log in [log, &dated] {
            let spans = read(log.as_bytes()).unwrap().traces.spans;
            let parent = |id| spans.iter().position(|span| Some(span.span_id) == id);
            let tree: Vec<_> =
                spans.iter().map(|span| (&*span.name, parent(span.parent_span_id))).collect();
            let children =
                [("reserve", Some(0)), ("Db::get", Some(1)), ("pay", Some(0)), ("retry", Some(3))];
            assert_eq!((&tree[1..5], tree[5]), (&children[..], ("ping", None)));
            assert_eq!((spans[3].start_ns, spans[3].duration_ns()), (spans[1].end_ns, 9_000_000));
            assert_eq!(spans[0].text("user"), Some("ada"));
        }
    }
}

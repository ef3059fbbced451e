//! Reads the output of fastrace's `ConsoleReporter`: one `SpanRecord { .. }` per span, in Rust's
//! `Debug` syntax, pretty-printed or not, among any other lines.

use std::borrow::Cow;

use raftlens_formats::internal::format::{Builder, Chunk, InputPrefix, Reader, new_span};
use raftlens_model::internal::fault::{Fault, Parsed};
use raftlens_model::{Attribute, Span, SpanEvent, SpanId, SpanKind, TraceId, Value};

const RECORD: &[u8] = b"SpanRecord {";

/// Returns whether the input has a span record.
pub(crate) fn recognizes(input: &InputPrefix<'_>) -> bool {
    let has = |text: &[u8]| memchr::memmem::find(input.text, text).is_some();
    !input.is_json() && has(RECORD) && has(b"begin_time_unix_ns:")
}

/// Reader for span records.
pub(crate) struct FastraceConsole;

impl Reader for FastraceConsole {
    fn advance(
        &mut self,
        chunk: Chunk<'_>,
        builder: &mut Builder,
        max_spans: usize,
    ) -> (usize, Parsed<()>) {
        let cut = Err(Fault::cut(chunk.bytes.len()));
        let mut at = 0;
        while builder.traces.spans.len() < max_spans {
            let rest = &chunk.bytes[at..];
            let start = memchr::memmem::find(rest, RECORD);
            // Consume only whole lines, since the last one may be the start of a record.
            let other = start.unwrap_or_else(|| memchr::memrchr(b'\n', rest).unwrap_or(0));
            let lines = rest[..other].split(|byte| *byte == b'\n');
            builder.notices.no_spans += lines.filter(|line| !line.trim_ascii().is_empty()).count();
            at += other;
            let Some((tokens, length)) = start.and_then(|_| tokenize(&chunk.bytes[at..])) else {
                return (at, cut);
            };
            at += length;
            match span(&tokens, builder) {
                Some(span) => builder.traces.spans.push(span),
                None => builder.notices.without_id += 1,
            }
        }
        (at, Ok(()))
    }

    fn end(&mut self, rest: Chunk<'_>, builder: &mut Builder) -> Parsed<()> {
        if rest.bytes.starts_with(RECORD) {
            return Err(Fault::cut(rest.bytes.len()));
        }
        builder.notices.no_spans += usize::from(!rest.bytes.trim_ascii().is_empty());
        Ok(())
    }
}

/// A word or string of a record, with its depth in braces.
enum Token<'a> {
    /// A field name.
    Key(usize, &'a [u8]),
    /// A number or a type name.
    Word(&'a [u8]),
    /// A string literal, still escaped.
    Text(&'a [u8]),
}

/// Splits the record at the start of `bytes`, and returns its length; `None` if it is incomplete.
fn tokenize(bytes: &[u8]) -> Option<(Vec<Token<'_>>, usize)> {
    let is_word = |byte: &u8| byte.is_ascii_alphanumeric() || *byte == b'_';
    let (mut tokens, mut depth, mut at) = (Vec::new(), 0_usize, 0);
    loop {
        let start = at;
        at += 1;
        match bytes.get(start)? {
            b'{' => depth += 1,
            b'}' if depth <= 1 => return Some((tokens, at)),
            b'}' => depth -= 1,
            b'"' => {
                while *bytes.get(at)? != b'"' {
                    at += 1 + usize::from(bytes[at] == b'\\');
                }
                tokens.push(Token::Text(&bytes[start + 1..at]));
                at += 1;
            }
            byte if is_word(byte) => {
                at += bytes[at..].iter().position(|byte| !is_word(byte))?;
                let word = &bytes[start..at];
                tokens.push(if bytes[at] == b':' {
                    Token::Key(depth, word)
                } else {
                    Token::Word(word)
                });
            }
            _ => {}
        }
    }
}

/// Undoes the common escapes of a `Debug` string.
fn unescape(bytes: &[u8]) -> Cow<'_, str> {
    let text = String::from_utf8_lossy(bytes);
    if !text.contains('\\') {
        return text;
    }
    let simple = |part: &str| part.replace("\\\"", "\"").replace("\\n", "\n").replace("\\t", "\t");
    text.split("\\\\").map(simple).collect::<Vec<_>>().join("\\").into()
}

/// Builds the span of a record; `None` if it has no ids.
fn span(tokens: &[Token<'_>], builder: &mut Builder) -> Option<Span> {
    let mut span = Span { kind: SpanKind::Internal, ..new_span() };
    let (mut duration_ns, mut field, mut property) = (0, (0, &b""[..]), None);
    for token in tokens {
        match token {
            Token::Key(depth, name) => field = (*depth, *name),
            Token::Word(b"EventRecord") => span.events.push(SpanEvent {
                time_ns: 0,
                name: "".into(),
                attributes: Vec::new(),
                dropped_attributes: 0,
            }),
            Token::Word(word) => {
                let Some(number) =
                    str::from_utf8(word).ok().and_then(|digits| digits.parse::<u128>().ok())
                else {
                    continue;
                };
                let small = u64::try_from(number).unwrap_or(u64::MAX);
                match (field, span.events.last_mut()) {
                    ((1, b"trace_id"), _) => span.trace_id = TraceId(number),
                    ((1, b"span_id"), _) => span.span_id = SpanId(small),
                    ((1, b"parent_id"), _) => {
                        span.parent_span_id = (small != 0).then_some(SpanId(small))
                    }
                    ((1, b"begin_time_unix_ns"), _) => span.start_ns = small,
                    ((1, b"duration_ns"), _) => duration_ns = small,
                    ((2, b"timestamp_unix_ns"), Some(event)) => event.time_ns = small,
                    _ => {}
                }
            }
            Token::Text(text) => {
                let text = builder.interner.text(&unescape(text));
                let (name, attributes) = match (field.0, span.events.last_mut()) {
                    (2, Some(event)) => (&mut event.name, &mut event.attributes),
                    _ => (&mut span.name, &mut span.attributes),
                };
                match (field.1, property.take()) {
                    (b"name", _) => *name = text,
                    (b"properties", None) => property = Some(text),
                    (b"properties", Some(key)) => {
                        attributes.push(Attribute { key, value: Value::Str(text) })
                    }
                    _ => {}
                }
            }
        }
    }
    span.end_ns = span.start_ns.saturating_add(duration_ns);
    span.resource = builder.resource(Vec::new());
    // fastrace accepts a trace id of zero, which is invalid elsewhere.
    span.trace_id.0 = span.trace_id.0.max(1);
    (span.span_id.0 != 0).then_some(span)
}

#[cfg(test)]
mod tests {
    use raftlens_formats::read;

    const OUTPUT: &str = r#"server started
SpanRecord { trace_id: TraceId(340282366920938463463374607431768211455), span_id: SpanId(18446744073709551615), parent_id: SpanId(7), begin_time_unix_ns: 1790000000000000100, duration_ns: 50, name: "a \"b\" }", properties: [("k", "v")], events: [EventRecord { name: "retry", timestamp_unix_ns: 1790000000000000120, properties: [("n", "2")] }] }
SpanRecord {
    trace_id: TraceId(
        340282366920938463463374607431768211455,
    ),
    span_id: SpanId(
        7,
    ),
    parent_id: SpanId(
        0,
    ),
    begin_time_unix_ns: 1790000000000000000,
    duration_ns: 900,
    name: "root",
    properties: [],
    events: [],
}
"#;

    #[test]
    fn records_become_one_tree() {
        let spans = read(OUTPUT.as_bytes()).unwrap().traces.spans;
        let [child, root] = &spans[..] else { panic!("{spans:?}") };
        assert_eq!((&*root.name, root.duration_ns(), root.parent_span_id), ("root", 900, None));
        assert_eq!((child.trace_id.0, child.span_id.0), (u128::MAX, u64::MAX));
        assert_eq!((&*child.name, child.parent_span_id), ("a \"b\" }", Some(root.span_id)));
        assert_eq!((child.attributes.len(), child.text("k")), (1, Some("v")));
        let [event] = &child.events[..] else { panic!("{child:?}") };
        assert_eq!((&*event.name, event.time_ns - child.start_ns), ("retry", 20));
        assert_eq!(&*event.attributes[0].key, "n");
    }

    #[test]
    fn a_truncated_record_is_an_error() {
        assert!(read(&OUTPUT.as_bytes()[..OUTPUT.len() - 20]).is_err());
    }
}

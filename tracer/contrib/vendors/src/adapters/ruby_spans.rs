//! Reads the output of the OpenTelemetry Ruby console exporter: structs in `inspect` format, with
//! ids as raw bytes.
//!
//! ```text
//! #<struct OpenTelemetry::SDK::Trace::SpanData
//!  name="GET /cart",
//!  kind=:server,
//!  parent_span_id="\x00\x00\x00\x00\x00\x00\x00\x00",
//!  start_timestamp=1790000000000000000,
//! ```

use memchr::memmem;
use raftlens_formats::internal::format::{Builder, Chunk, InputPrefix, LenientParser, Reader};
use raftlens_model::internal::fault::{Fault, Parsed};
use raftlens_model::{Attribute, Value};

use crate::generic::add_span;

/// Prefix of each span.
const SPAN: &[u8] = b"#<struct OpenTelemetry::SDK::Trace::SpanData";

/// Returns whether the input has a span in this format.
pub(crate) fn recognizes(input: &InputPrefix<'_>) -> bool {
    memmem::find(input.text, SPAN).is_some()
}

/// Reader for Ruby spans, which may be interleaved with other lines.
#[derive(Default)]
pub(crate) struct RubySpans;

impl Reader for RubySpans {
    fn advance(
        &mut self,
        chunk: Chunk<'_>,
        builder: &mut Builder,
        max_spans: usize,
    ) -> (usize, Parsed<()>) {
        let mut at = 0;
        while builder.traces.spans.len() < max_spans {
            let Some(next) = memmem::find(&chunk.bytes[at..], SPAN) else {
                // The chunk may end inside a span's prefix.
                let rest = chunk.bytes.len().saturating_sub(SPAN.len()).max(at);
                return (rest, Err(Fault::cut(chunk.bytes.len())));
            };
            at += next;
            let mut text = LenientParser::new(chunk.bytes, at, &mut builder.interner);
            match text.value() {
                Ok(value) => {
                    let end = text.at;
                    at = end;
                    let Some(Value::Map(entries)) = value else { continue };
                    let mut entries = entries.to_vec();
                    entries.iter_mut().for_each(normalize_entry);
                    builder.notices.no_spans += usize::from(!add_span(&entries, builder));
                }
                Err(fault) => return (at, Err(fault)),
            }
        }
        (at, Ok(()))
    }

    fn end(&mut self, rest: Chunk<'_>, _: &mut Builder) -> Parsed<()> {
        match memmem::find(rest.bytes, SPAN) {
            Some(_) => Err(Fault::cut(rest.bytes.len())),
            None => Ok(()),
        }
    }
}

/// Converts ids to digits, and the status to OpenTelemetry's numbering; Ruby's starts with "ok".
fn normalize_entry(entry: &mut Attribute) {
    match (&*entry.key, &entry.value) {
        ("trace_id" | "span_id" | "parent_span_id", Value::Str(bytes)) => {
            let digits: String = bytes.chars().map(|byte| format!("{:02x}", byte as u32)).collect();
            entry.value = Value::Str(digits.into());
        }
        ("links", Value::Array(links)) => {
            let mut links = links.to_vec();
            for link in &mut links {
                if let Value::Map(parts) = link {
                    parts.iter_mut().for_each(normalize_entry);
                }
            }
            entry.value = links.into();
        }
        ("span_context", Value::Map(context)) => {
            let mut context = context.to_vec();
            context.iter_mut().for_each(normalize_entry);
            entry.value = context.into();
        }
        ("status", Value::Map(status)) => {
            let mut status = status.to_vec();
            for part in status.iter_mut().filter(|entry| &*entry.key == "code") {
                part.value = match part.value {
                    Value::Int(0) => Value::Int(1),
                    Value::Int(1) => Value::Int(0),
                    _ => continue,
                };
            }
            entry.value = status.into();
        }
        _ => {}
    }
}

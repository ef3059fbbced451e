//! Reads human-readable span dumps with one field per line, from the collector's `debug` exporter,
//! the OpenTelemetry .NET console exporter and Rust's `opentelemetry-stdout`.
//!
//! ```text
//! Span #0
//!     Trace ID       : 5b8efff798038103d269b633813fc60c
//!     Parent ID      :
//!     ID             : eee19b7ec3c1b174
//!     Name           : GET /cart
//!     Start time     : 2026-09-21 14:13:20 +0000 UTC
//! Attributes:
//!      -> http.status: Int(200)
//! ```
//!
//! The lines of a span are converted to an object and passed to the [`flat`] reader.
//!
//! [`flat`]: crate::generic

use raftlens_formats::internal::format::{Builder, InputPrefix, LineReader};
use raftlens_model::{Attribute, Value};

use crate::generic::add_span;

/// Returns whether the input has a span in this format.
pub(crate) fn recognizes(input: &InputPrefix<'_>) -> bool {
    let has = |text: &str| memchr::memmem::find(input.text, text.as_bytes()).is_some();
    !input.is_json()
        && (has("Activity.TraceId:")
            || has("Span #")
                && (has("Trace ID ") || has("TraceId "))
                && (has("Start time") || has("StartTime")))
}

/// The section that the following lines belong to.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Part {
    #[default]
    Span,
    Attributes,
    Resource,
    /// Events and links, which have no fixed layout.
    Other,
}

/// Line-by-line reader for printed spans.
#[derive(Default)]
pub(crate) struct PrintedSpans {
    part: Part,
    /// Whether a span has begun.
    is_in_span: bool,
    fields: Vec<Attribute>,
    attributes: Vec<Attribute>,
    /// The resource, which precedes the spans or, in .NET, follows them.
    resource: Vec<Attribute>,
}

impl LineReader for PrintedSpans {
    fn line(&mut self, line: &str, builder: &mut Builder) {
        let text = line.trim();
        if text.is_empty() && self.part == Part::Other {
            self.part = Part::Span;
        }
        // The collector's logger ends each dump with an object. Its other log lines start with a
        // date.
        if text.is_empty()
            || text.starts_with('{')
            || line.starts_with(|character: char| character.is_ascii_digit())
        {
            return;
        }
        if text.starts_with("Span #") || text.starts_with("Activity.TraceId") {
            self.end_span(builder);
            (self.part, self.is_in_span) = (Part::Span, true);
        }
        let (key, value) = text.split_once(':').unwrap_or((text, ""));
        let (key, value) = (key.trim(), value.trim());
        let is_detail = text.starts_with("->") || text.starts_with("=>");
        // .NET prints attributes indented, without an arrow.
        let is_indented =
            self.part != Part::Span && line.starts_with("    ") && !text.contains(" : ");
        match key {
            _ if is_detail => self.detail(text[2..].trim(), builder),
            "Resource attributes"
            | "Resource labels"
            | "Resource"
            | "Resource associated with Activity" => {
                // The collector prints the resource before its spans, and .NET after each span.
                if key != "Resource associated with Activity" {
                    self.end_span(builder);
                }
                self.part = Part::Resource;
                self.resource.clear();
            }
            "Attributes" | "Activity.Tags" => self.part = Part::Attributes,
            "Events" | "Links" | "Activity.Events" | "Activity.Links" => self.part = Part::Other,
            _ if key.starts_with("Instrumentation") => self.part = Part::Other,
            _ if is_indented => self.detail(text, builder),
            _ if self.part == Part::Other
                && !key.starts_with("Activity")
                && !key.starts_with("Status") => {}
            _ => {
                self.part = Part::Span;
                let key = key.trim_start_matches("Activity.");
                let key = if key == "ID" { "Span ID" } else { key };
                if self.is_in_span && self.fields.iter().all(|entry| &*entry.key != key) {
                    let value = Value::Str(builder.interner.text(value.trim_matches('"')));
                    self.fields.push(Attribute { key: builder.interner.text(key), value });
                }
            }
        }
    }

    fn flush(&mut self, builder: &mut Builder) {
        self.end_span(builder);
    }
}

impl PrintedSpans {
    /// An attribute: `http.status: Int(200)`, `service.name=String(Static("shop"))`, `key: value`.
    fn detail(&mut self, text: &str, builder: &mut Builder) {
        let Some(at) = text.find([':', '=']) else { return };
        let (key, value) = (text[..at].trim(), text[at + 1..].trim());
        let attribute =
            Attribute { key: builder.interner.text(key), value: value_of(value, builder) };
        match self.part {
            Part::Resource => self.resource.push(attribute),
            Part::Attributes => self.attributes.push(attribute),
            Part::Span | Part::Other => {}
        }
    }

    fn end_span(&mut self, builder: &mut Builder) {
        let mut fields = std::mem::take(&mut self.fields);
        let attributes = std::mem::take(&mut self.attributes);
        if !std::mem::take(&mut self.is_in_span) {
            return;
        }
        for (key, list) in [("attributes", attributes), ("resource", self.resource.clone())] {
            fields.push(Attribute { key: builder.interner.text(key), value: list.into() });
        }
        builder.notices.no_spans += usize::from(!add_span(&fields, builder));
    }
}

/// The value in `Str(a)`, `Int(5)`, `String(Static("a"))`, or the text itself.
fn value_of(text: &str, builder: &mut Builder) -> Value {
    let typed = text.split_once('(').and_then(|(kind, rest)| Some((kind, rest.strip_suffix(')')?)));
    match typed {
        Some(("Str" | "String" | "STRING" | "Static" | "Owned", inner)) => value_of(inner, builder),
        Some(("Int" | "INT" | "I64", inner)) => {
            inner.parse().map_or_else(|_| Value::Str(inner.into()), Value::Int)
        }
        Some(("Double" | "DOUBLE" | "F64", inner)) => {
            inner.parse().map_or_else(|_| Value::Str(inner.into()), Value::Double)
        }
        Some(("Bool" | "BOOL", inner)) => Value::Bool(inner == "true"),
        _ => Value::Str(builder.interner.text(text.trim_matches('"'))),
    }
}

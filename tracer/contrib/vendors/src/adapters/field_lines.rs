//! Reads spans printed with one field per line, such as `span_id = 01` or `Span ID: 01`. A span
//! ends at a line without letters, or when one of its fields repeats.

use raftlens_formats::internal::format::{Builder, InputPrefix, LineReader, plain};
use raftlens_model::{Attribute, Value, find};

use crate::generic::add_span;

/// Upper bound on the fields of one span.
const MAX_FIELDS: usize = 256;

/// Returns whether a span in this format appears near the start of the input.
pub(crate) fn recognizes(input: &InputPrefix<'_>) -> bool {
    if input.is_json() {
        return false;
    }
    let (mut lines, mut builder) = (FieldLines::default(), Builder::default());
    for line in input.text.split(|byte| *byte == b'\n').take(MAX_FIELDS) {
        lines.line(&plain(line), &mut builder);
    }
    lines.flush(&mut builder);
    !builder.traces.spans.is_empty()
}

/// Reader for spans with one field per line.
#[derive(Default)]
pub(crate) struct FieldLines {
    fields: Vec<Attribute>,
}

impl LineReader for FieldLines {
    fn line(&mut self, line: &str, builder: &mut Builder) {
        if !line.contains(char::is_alphanumeric) {
            return self.flush(builder);
        }
        let Some((key, value)) = line.split_once(['=', ':']) else { return };
        let (key, value) = (key.trim(), value.trim());
        // Reject fragments of a broken document or of a screen with borders.
        if key.contains(['"', '\'']) || !key.is_ascii() || value.ends_with(',') {
            return;
        }
        if find(&self.fields, key).is_some() || self.fields.len() == MAX_FIELDS {
            self.flush(builder);
        }
        let value = Value::Str(builder.interner.text(value.trim_matches('"')));
        self.fields.push(Attribute { key: builder.interner.text(key), value });
    }

    fn flush(&mut self, builder: &mut Builder) {
        let is_missed = !self.fields.is_empty() && !add_span(&self.fields, builder);
        builder.notices.no_spans += usize::from(is_missed);
        self.fields.clear();
    }
}

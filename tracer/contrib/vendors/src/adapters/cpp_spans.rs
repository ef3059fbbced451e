//! Reads the output of the OpenTelemetry C++ console exporter and its imitators: aligned fields,
//! with multi-valued fields indented below.
//!
//! ```text
//! {
//!   name          : GET /cart
//!   trace_id      : 5b8efff798038103d269b633813fc60c
//!   attributes    :
//!     http.route: /cart
//! }
//! ```
//!
//! The output resembles JSON but is not. Each block is converted to an object and passed to the
//! [`flat`] reader.
//!
//! [`flat`]: crate::generic

use raftlens_formats::internal::format::{Builder, InputPrefix, Interner, LineReader};
use raftlens_model::{Attribute, Value};

use crate::generic::add_span;

/// Column of the colon after a field name.
const COLUMN: usize = 14;
/// The fields, each with its common name.
const FIELDS: [(&str, &str); 16] = [
    ("name", "name"),
    ("trace_id", "trace_id"),
    ("span_id", "span_id"),
    ("tracestate", "tracestate"),
    ("parent_span_id", "parent_span_id"),
    ("start", "start"),
    ("timestamp", "timestamp"),
    ("duration", "duration_ns"),
    ("description", "status_message"),
    ("span kind", "kind"),
    ("status", "status"),
    ("attributes", "attributes"),
    ("events", "events"),
    ("links", "links"),
    ("resources", "resource"),
    ("instr-lib", "scope_name"),
];
/// Fields with nested values.
const LISTS: [&str; 4] = ["attributes", "resource", "events", "links"];
/// Maximum nesting depth: a span, and an event in it.
const MAX_DEPTH: usize = 2;

/// Returns whether the input has a span in this format.
pub(crate) fn recognizes(input: &InputPrefix<'_>) -> bool {
    memchr::memmem::find(input.text, b" trace_id      :").is_some()
}

/// Line-by-line reader for C++ exporter output.
#[derive(Default)]
pub(crate) struct CppSpans {
    /// The span that is open, and an event or a link in it.
    open: Vec<Object>,
}

#[derive(Default)]
struct Object {
    fields: Vec<Attribute>,
    /// The field whose nested values are being read, if any.
    list: &'static str,
    entries: Vec<Attribute>,
    objects: Vec<Value>,
}

impl Object {
    fn field(&mut self, key: &str, value: Value, interner: &mut Interner) {
        self.fields.push(Attribute { key: interner.text(key), value });
    }

    fn end_list(&mut self, interner: &mut Interner) {
        let (entries, objects) =
            (std::mem::take(&mut self.entries), std::mem::take(&mut self.objects));
        match std::mem::take(&mut self.list) {
            "" => {}
            list @ ("events" | "links") => self.field(list, objects.into(), interner),
            list => self.field(list, entries.into(), interner),
        }
    }
}

impl LineReader for CppSpans {
    fn line(&mut self, line: &str, builder: &mut Builder) {
        let text = line.trim();
        if text == "{" && self.open.len() < MAX_DEPTH {
            self.open.push(Object::default());
            return;
        }
        let Some(object) = self.open.last_mut() else { return };
        let interner = &mut builder.interner;
        if text == "}" {
            object.end_list(interner);
            let Some(object) = self.open.pop() else { return };
            match self.open.last_mut() {
                Some(enclosing) => enclosing.objects.push(object.fields.into()),
                None => builder.notices.no_spans += usize::from(!add_span(&object.fields, builder)),
            }
            return;
        }
        let field = text.split_at_checked(COLUMN).and_then(|(name, rest)| {
            let (_, name) = FIELDS.iter().find(|(known, _)| *known == name.trim_end())?;
            Some((*name, rest.strip_prefix(':')?.trim()))
        });
        match field {
            Some((name, value)) => {
                object.end_list(interner);
                if LISTS.contains(&name) {
                    object.list = name;
                } else if !value.is_empty() {
                    let value = Value::Str(interner.text(value));
                    object.field(name, value, interner);
                }
            }
            None => {
                if let Some((key, value)) = text.split_once(':') {
                    let (key, value) = (interner.text(key), value_of(value.trim(), interner));
                    object.entries.push(Attribute { key, value });
                }
            }
        }
    }
}

/// Infers a value's type, since numbers and strings are printed alike.
fn value_of(text: &str, interner: &mut Interner) -> Value {
    let number = text.parse::<i64>().ok().filter(|number| number.to_string() == text);
    number.map_or_else(|| Value::Str(interner.text(text)), Value::Int)
}

//! Reads OTLP in the protobuf text format: `resource_spans { resource { … } }`.
//!
//! The text is converted to JSON with the same field names and passed to the JSON reader.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use raftlens_model::internal::fault::{Fault, Parsed};

use super::json_read::document;
use crate::format::builder::Builder;
use crate::format::parse::chunk::Chunk;
use crate::format::probe::prefix::InputPrefix;
use crate::format::reader::Reader;

/// Repeated fields, which become JSON arrays.
const REPEATED: [&str; 8] = [
    "resource_spans",
    "scope_spans",
    "instrumentation_library_spans",
    "spans",
    "attributes",
    "events",
    "links",
    "values",
];

/// Returns whether the input is OTLP in text format.
pub(crate) fn recognizes(input: &InputPrefix<'_>) -> bool {
    let mut text = FormatText { bytes: input.text, at: 0 };
    text.word() == REPEATED[0] && {
        text.take(b":");
        text.take(b"{<")
    }
}

/// Reader for the text format; not incremental.
pub(crate) struct OtlpText;

impl Reader for OtlpText {
    fn advance(&mut self, chunk: Chunk<'_>, _: &mut Builder, _: usize) -> (usize, Parsed<()>) {
        (0, Err(Fault::cut(chunk.bytes.len())))
    }

    fn end(&mut self, rest: Chunk<'_>, builder: &mut Builder) -> Parsed<()> {
        let mut json = String::from("{");
        let converted = FormatText { bytes: rest.bytes, at: 0 }.write_json(&mut json);
        // Keep the complete spans before a fault. An offset into the JSON would be meaningless to
        // the user.
        let read = document(json.as_bytes(), builder);
        converted.and(read.map_err(|fault| Box::new(Fault { at: 0, ..*fault })))
    }
}

struct FormatText<'a> {
    bytes: &'a [u8],
    at: usize,
}

impl<'a> FormatText<'a> {
    /// Writes all fields into an open JSON object and closes it.
    fn write_json(&mut self, json: &mut String) -> Parsed<()> {
        // The last field of the current message and of each enclosing one.
        let (mut last, mut enclosing) = ("", Vec::new());
        loop {
            let is_closed = self.take(b"}>");
            if is_closed || self.at == self.bytes.len() {
                if is_closed == enclosing.is_empty() {
                    return Err(self.unexpected("the name of a field"));
                }
                json.push_str(if REPEATED.contains(&last) { "]}" } else { "}" });
                let Some(outer) = enclosing.pop() else { return Ok(()) };
                last = outer;
                continue;
            }
            let name = self.word();
            if name.is_empty() {
                return Err(self.unexpected("the name of a field"));
            }
            write_name(json, std::mem::replace(&mut last, name), name);
            self.take(b":");
            if self.take(b"{<") {
                json.push('{');
                enclosing.push(std::mem::take(&mut last));
            } else {
                json.push_str(&self.value(name)?);
            }
        }
    }

    /// Converts a field's value to JSON, where numbers and enum names may be strings.
    fn value(&mut self, name: &str) -> Parsed<String> {
        if !self.take(b"\"") {
            return match self.word() {
                "" => Err(self.unexpected("a value")),
                truth @ ("true" | "false") => Ok(truth.to_owned()),
                word => Ok(format!("\"{word}\"")),
            };
        }
        let bytes = self.quoted().ok_or_else(|| Fault::cut(self.bytes.len()))?;
        let text: String = match name {
            "trace_id" | "span_id" | "parent_span_id" | "bytes_value" => STANDARD.encode(bytes),
            _ => String::from_utf8_lossy(&bytes).into_owned(),
        };
        Ok(serde_json::Value::from(text).to_string())
    }

    /// Parses the rest of a quoted string with C escapes; returns `None` if it is unterminated.
    fn quoted(&mut self) -> Option<Vec<u8>> {
        let mut bytes = Vec::new();
        loop {
            let byte = match self.next()? {
                b'"' => return Some(bytes),
                b'\\' => match self.next()? {
                    b'n' => b'\n',
                    b'r' => b'\r',
                    b't' => b'\t',
                    b'x' => self.byte(0, 16),
                    first @ b'0'..=b'7' => self.byte(first - b'0', 8),
                    other => other,
                },
                byte => byte,
            };
            bytes.push(byte);
        }
    }

    /// Completes a numeric escape with up to two more digits.
    fn byte(&mut self, mut byte: u8, base: u8) -> u8 {
        for _ in 0..2 {
            let digit =
                self.bytes.get(self.at).and_then(|byte| char::from(*byte).to_digit(base.into()));
            let Some(digit) = digit else { break };
            byte = byte.wrapping_mul(base).wrapping_add(digit as u8);
            self.at += 1;
        }
        byte
    }

    fn next(&mut self) -> Option<u8> {
        self.bytes.get(self.at).copied().inspect(|_| self.at += 1)
    }

    fn pass(&mut self, is_passed: fn(&u8) -> bool) -> &'a [u8] {
        let rest = &self.bytes[self.at..];
        let passed = &rest[..rest.iter().take_while(|byte| is_passed(byte)).count()];
        self.at += passed.len();
        passed
    }

    /// Consumes the next byte if it is one of `any`.
    fn take(&mut self, any: &[u8]) -> bool {
        self.pass(u8::is_ascii_whitespace);
        self.bytes.get(self.at).is_some_and(|byte| any.contains(byte)) && self.next().is_some()
    }

    /// Consumes a name or a number; returns an empty string if there is none.
    fn word(&mut self) -> &'a str {
        self.pass(u8::is_ascii_whitespace);
        let word = self.pass(|byte| byte.is_ascii_alphanumeric() || b"_.+-".contains(byte));
        str::from_utf8(word).unwrap_or_default()
    }

    fn unexpected(&self, expected: &str) -> Box<Fault> {
        match self.at < self.bytes.len() {
            true => Fault::syntax(self.at, format!("expected {expected}")),
            false => Fault::cut(self.at),
        }
    }
}

/// Writes the punctuation and key between the value of the `last` field and the next value.
fn write_name(json: &mut String, last: &str, name: &str) {
    let is_list = REPEATED.contains(&name);
    if is_list && name == last {
        return json.push(',');
    }
    json.push_str(match last {
        "" => "",
        _ if REPEATED.contains(&last) => "],",
        _ => ",",
    });
    json.push_str(&format!("\"{name}\":{}", if is_list { "[" } else { "" }));
}

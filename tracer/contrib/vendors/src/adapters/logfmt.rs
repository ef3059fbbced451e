//! Reads logfmt with one span per line, as Go programs write it:
//! `trace_id=0a span_id=01 duration=5ms`. Other lines may be interleaved.

use raftlens_formats::internal::format::{
    Builder, Chunk, InputPrefix, Interner, Reader, advance_by_lines,
};
use raftlens_model::internal::fault::Parsed;
use raftlens_model::{Attribute, Value};

use crate::generic::{names_id, take_line};

/// Returns whether a line near the start of the input is a span.
pub(crate) fn recognizes(input: &InputPrefix<'_>) -> bool {
    /// Number of lines searched, since programs log other things before their first span.
    const MAX_LINES: usize = 256;
    let mut builder = Builder::default();
    let lines = input.text.split(|byte| *byte == b'\n').take(MAX_LINES);
    !input.is_json() && lines.into_iter().any(|line| take(line, &mut builder))
}

/// Reader for logfmt lines.
#[derive(Default)]
pub(crate) struct Logfmt;

impl Reader for Logfmt {
    fn advance(
        &mut self,
        chunk: Chunk<'_>,
        builder: &mut Builder,
        max_spans: usize,
    ) -> (usize, Parsed<()>) {
        advance_by_lines(chunk, builder, max_spans, |line, builder| {
            take(line, builder);
        })
    }

    fn end(&mut self, rest: Chunk<'_>, builder: &mut Builder) -> Parsed<()> {
        take(rest.bytes, builder);
        Ok(())
    }
}

/// Adds the span in a line; returns whether there was one.
fn take(line: &[u8], builder: &mut Builder) -> bool {
    let names_span = || {
        let marks = [&b"span"[..], b"Span"];
        marks.iter().any(|mark| memchr::memmem::find(line, mark).is_some())
    };
    if !names_span() {
        return false;
    }
    let line = String::from_utf8_lossy(line);
    let entries = entries(&line, &mut builder.interner);
    entries.len() > 2 && take_line(&entries, builder)
}

/// Parses the key-value pairs of a line, ignoring bare words.
fn entries(line: &str, interner: &mut Interner) -> Vec<Attribute> {
    let mut entries = Vec::new();
    let mut rest = line.trim();
    while !rest.is_empty() {
        let end = rest.find([' ', '\t', '=']).unwrap_or(rest.len());
        let (key, tail) = rest.split_at(end);
        let Some(tail) = tail.strip_prefix('=') else {
            rest = tail.trim_start();
            continue;
        };
        let (value, tail) = value(tail);
        rest = tail.trim_start();
        let is_key = |character: char| {
            character.is_alphanumeric() || matches!(character, '_' | '-' | '.' | '@')
        };
        if !key.is_empty() && key.chars().all(is_key) && !value.is_empty() {
            let number = value.parse().ok().filter(|_| !names_id(key));
            let value = number.map_or_else(|| Value::Str(interner.text(&value)), Value::Int);
            entries.push(Attribute { key: interner.text(key), value });
        }
    }
    entries
}

/// Splits `text` into its leading value and the remainder.
fn value(text: &str) -> (String, &str) {
    let Some(quoted) = text.strip_prefix('"') else {
        let end = text.find([' ', '\t']).unwrap_or(text.len());
        return (text[..end].trim_end_matches(',').to_owned(), &text[end..]);
    };
    let mut value = String::new();
    let mut characters = quoted.char_indices();
    while let Some((at, character)) = characters.next() {
        match character {
            '"' => return (value, &quoted[at + 1..]),
            '\\' => value.extend(characters.next().map(|(_, character)| match character {
                'n' => '\n',
                't' => '\t',
                character => character,
            })),
            character => value.push(character),
        }
    }
    (value, "")
}

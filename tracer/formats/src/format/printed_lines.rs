//! The reader of any format that a program prints line by line, as terminals and web pages show it.

use std::borrow::Cow;

use raftlens_model::internal::fault::{Fault, Parsed};

use crate::format::builder::Builder;
use crate::format::parse::chunk::Chunk;
use crate::format::reader::Reader;

/// A [`Reader`] that takes one line at a time.
pub trait LineReader: Send {
    fn line(&mut self, line: &str, builder: &mut Builder);

    /// Restores the text of a last line, which lacks its line end.
    fn last_line(bytes: &[u8]) -> String {
        plain(bytes)
    }

    /// Adds the span whose lines were read so far.
    fn flush(&mut self, _builder: &mut Builder) {}
}

impl<T: LineReader> Reader for T {
    fn advance(
        &mut self,
        chunk: Chunk<'_>,
        builder: &mut Builder,
        max_spans: usize,
    ) -> (usize, Parsed<()>) {
        let mut at = 0;
        while builder.traces.spans.len() < max_spans {
            // A single `\r` ends a line, too; the last byte may be one half of `\r\n`.
            let rest = &chunk.bytes[at..];
            let end = memchr::memchr2(b'\n', b'\r', rest).filter(|end| !rest[*end..].eq(b"\r"));
            let Some(end) = end else { return (at, Err(Fault::cut(chunk.bytes.len()))) };
            let next = end + if rest[end..].starts_with(b"\r\n") { 2 } else { 1 };
            self.line(&plain(&rest[..end]), builder);
            at += next;
        }
        (at, Ok(()))
    }

    fn end(&mut self, rest: Chunk<'_>, builder: &mut Builder) -> Parsed<()> {
        self.line(&T::last_line(rest.bytes), builder);
        Ok(())
    }

    fn finish(&mut self, builder: &mut Builder) {
        self.flush(builder);
    }
}

/// Restores a line to the text that the program printed.
pub fn plain(line: &[u8]) -> String {
    // Text copied from a web page may have non-breaking spaces.
    let line = String::from_utf8_lossy(line).replace('\u{a0}', " ");
    after_prefix(&strip_ansi(&line)).to_owned()
}

/// Strips ANSI colour codes: `\x1b[32mSpan #0\x1b[0m`.
fn strip_ansi(line: &str) -> Cow<'_, str> {
    let Some((first, rest)) = line.split_once("\x1b[") else { return Cow::Borrowed(line) };
    let mut plain = first.to_owned();
    for part in rest.split("\x1b[") {
        let code = part.find(|character: char| character.is_ascii_alphabetic());
        plain.push_str(code.map_or("", |end| &part[end + 1..]));
    }
    Cow::Owned(plain)
}

/// Strips the container name that `docker compose logs` adds: `shop-1  | Span #0`.
fn after_prefix(line: &str) -> &str {
    match line.split_once('|') {
        Some((name, rest)) if name.ends_with(' ') && !name.trim_end().contains([' ', '\t']) => {
            rest.strip_prefix(' ').unwrap_or(rest)
        }
        _ => line,
    }
}

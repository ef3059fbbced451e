//! Normalizes logs that passed through a terminal, an editor or a web page. Line endings, ANSI
//! colour codes and non-breaking spaces are cleaned up, so readers see the text that the store
//! wrote.

use std::borrow::Cow;

use memchr::{memchr_iter, memchr3_iter};

use crate::fault::Parsed;
use crate::format::builder::Builder;
use crate::format::parse::chunk::Chunk;
use crate::format::reader::Reader;
use crate::logs::{count_truncated, truncation_width};
use raftlens_model::TraceSet;

/// Wraps a reader and passes it normalized text.
pub(crate) struct NormalizedLog {
    inner: Box<dyn Reader>,
    returns_end_lines: bool,
    /// The width in characters at which the lines were cut, if they were.
    truncation_width: Option<usize>,
}

impl NormalizedLog {
    /// Wraps the reader that `inner` creates for the input that starts with `prefix`.
    pub(crate) fn enclosing(prefix: &[u8], inner: fn(&[u8]) -> Box<dyn Reader>) -> Box<dyn Reader> {
        let returns_end_lines = returns_end_lines(prefix);
        let prefix = normalized(prefix);
        let truncation_width = truncation_width(&prefix);
        Box::new(NormalizedLog { inner: inner(&prefix), returns_end_lines, truncation_width })
    }

    fn count_truncated(&self, lines: &[u8], builder: &mut Builder) {
        if let Some(width) = self.truncation_width {
            builder.notices.full_width_lines += count_truncated(lines, width);
        }
    }
}

impl Reader for NormalizedLog {
    fn advance(
        &mut self,
        chunk: Chunk<'_>,
        builder: &mut Builder,
        max_spans: usize,
    ) -> (usize, Parsed<()>) {
        // The last byte may be one half of `\r\n`.
        let bytes = chunk.bytes.strip_suffix(b"\r").unwrap_or(chunk.bytes);
        let text = Text::new(bytes, self.returns_end_lines);
        let (taken, outcome) =
            self.inner.advance(Chunk { bytes: &text.bytes, ..chunk }, builder, max_spans);
        self.count_truncated(text.bytes.get(..taken).unwrap_or_default(), builder);
        (text.place_before(taken), outcome)
    }

    fn end(&mut self, rest: Chunk<'_>, builder: &mut Builder) -> Parsed<()> {
        let text = Text::new(rest.bytes, self.returns_end_lines);
        self.count_truncated(&text.bytes, builder);
        let (taken, _) =
            self.inner.advance(Chunk { bytes: &text.bytes, ..rest }, builder, usize::MAX);
        let bytes = text.bytes.get(taken..).unwrap_or_default();
        self.inner.end(Chunk { bytes, ..rest }, builder)
    }

    fn take_batch(&mut self, builder: &mut Builder) -> TraceSet {
        self.inner.take_batch(builder)
    }
}

/// Returns the normalized prefix of an input.
pub(crate) fn normalized(prefix: &[u8]) -> Cow<'_, [u8]> {
    Text::new(prefix, returns_end_lines(prefix)).bytes
}

/// Returns whether a bare `\r` is the line ending. Otherwise it may occur inside a line, in a
/// statement.
fn returns_end_lines(prefix: &[u8]) -> bool {
    let alone = memchr_iter(b'\r', prefix).filter(|at| prefix.get(at + 1) != Some(&b'\n'));
    alone.count() > memchr_iter(b'\n', prefix).count()
}

struct Text<'a> {
    bytes: Cow<'a, [u8]>,
    /// For each replacement, the offset after it in this text and in the input.
    places: Vec<(usize, usize)>,
}

impl<'a> Text<'a> {
    fn new(input: &'a [u8], returns_end_lines: bool) -> Self {
        let (mut bytes, mut places, mut copied) = (Vec::new(), Vec::new(), 0);
        // `memchr` takes three bytes at most, and the fourth is rare.
        let mut starts: Vec<usize> = memchr3_iter(b'\r', 0xc2, 0x1b, input).collect();
        starts.extend(memchr_iter(0xe2, input));
        starts.sort_unstable();
        for at in starts {
            let (length, instead): (usize, &[u8]) = match &input[at..] {
                [b'\r', b'\n', ..] => (2, b"\n"),
                [b'\r', ..] if returns_end_lines => (1, b"\n"),
                [0xc2, 0xa0, ..] => (2, b" "),
                // The figure space and the narrow no-break space.
                [0xe2, 0x80, 0x87 | 0xaf, ..] => (3, b" "),
                [0x1b, b'[', code @ ..] => {
                    let digits = code.iter().take_while(|byte| matches!(byte, b'0'..=b'9' | b';'));
                    let digits = digits.count();
                    if !matches!(code.get(digits), Some(b'm' | b'K')) {
                        continue;
                    }
                    (digits + 3, b"")
                }
                _ => continue,
            };
            bytes.extend_from_slice(&input[copied..at]);
            bytes.extend_from_slice(instead);
            copied = at + length;
            places.push((bytes.len(), copied));
        }
        if places.is_empty() {
            return Text { bytes: Cow::Borrowed(input), places };
        }
        bytes.extend_from_slice(&input[copied..]);
        Text { bytes: Cow::Owned(bytes), places }
    }

    /// Maps an offset in this text to the offset in the input.
    fn place_before(&self, place: usize) -> usize {
        let changes =
            &self.places[..self.places.partition_point(|place_pair| place_pair.0 <= place)];
        changes.last().map_or(place, |(here, before)| before + (place - here))
    }
}

//! Normalizes logs that passed through a terminal, an editor or a web page. Line endings, ANSI
//! colour codes and non-breaking spaces are cleaned up, so readers see the text that the store
//! wrote.

use std::borrow::Cow;

use memchr::{memchr_iter, memchr3, memchr3_iter};

/// Normalizes a message that an envelope had escaped.
pub fn of_message(text: &str) -> Cow<'_, str> {
    if memchr3(b'\r', 0xc2, 0x1b, text.as_bytes()).is_none() {
        return Cow::Borrowed(text);
    }
    Cow::Owned(
        String::from_utf8_lossy(&NormalizedText::new(text.as_bytes(), false).bytes).into_owned(),
    )
}

/// Returns the normalized prefix of an input.
pub fn normalized(prefix: &[u8]) -> Cow<'_, [u8]> {
    NormalizedText::new(prefix, returns_end_lines(prefix)).bytes
}

/// Returns whether a bare `\r` is the line ending. Otherwise it may occur inside a line, in a
/// statement.
pub(crate) fn returns_end_lines(prefix: &[u8]) -> bool {
    let alone = memchr_iter(b'\r', prefix).filter(|at| prefix.get(at + 1) != Some(&b'\n'));
    alone.count() > memchr_iter(b'\n', prefix).count()
}

/// Normalized text.
pub(crate) struct NormalizedText<'a> {
    pub(crate) bytes: Cow<'a, [u8]>,
    /// For each replacement, the offset after it in this text and in the input.
    places: Vec<(usize, usize)>,
}

impl<'a> NormalizedText<'a> {
    pub(crate) fn new(input: &'a [u8], returns_end_lines: bool) -> Self {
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
            return NormalizedText { bytes: Cow::Borrowed(input), places };
        }
        bytes.extend_from_slice(&input[copied..]);
        NormalizedText { bytes: Cow::Owned(bytes), places }
    }

    /// Maps an offset in this text to the offset in the input.
    pub(crate) fn place_before(&self, place: usize) -> usize {
        let changes =
            &self.places[..self.places.partition_point(|place_pair| place_pair.0 <= place)];
        changes.last().map_or(place, |(here, before)| before + (place - here))
    }
}

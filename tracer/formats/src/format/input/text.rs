//! Turns bytes into text, with encoding_rs.
//!
//! A byte order mark selects the encoding, and anything else is UTF-8. Invalid bytes become U+FFFD.
//! The mark of a further file that was appended is dropped.

use encoding_rs::{Decoder, Encoding, UTF_8};
use memchr::{memchr, memchr_iter, memmem, memrchr};

use crate::format::notice::TextFaults;

const BYTE_ORDER_MARK: &[u8] = "\u{feff}".as_bytes();
/// UTF-16 has no such run of printable ASCII bytes: even Japanese text has other bytes every few words.
const MIN_ASCII_RUN_BYTES: usize = 64;

/// Returns whether `prefix` begins with a byte order mark.
pub fn has_byte_order_mark(prefix: &[u8]) -> bool {
    Encoding::for_bom(prefix).is_some()
}

/// Decodes a file, whole or in parts.
pub struct TextDecoder {
    decoder: Decoder,
    pub faults: TextFaults,
    /// Whether the text so far ends with a line break.
    is_at_line_start: bool,
}

impl Default for TextDecoder {
    fn default() -> Self {
        TextDecoder {
            decoder: UTF_8.new_decoder(),
            faults: TextFaults::default(),
            is_at_line_start: true,
        }
    }
}

impl TextDecoder {
    /// Decodes the next bytes into `buffer` at `offset`, and returns the end of their UTF-8. The buffer grows
    /// as needed. Nothing may follow the last part.
    pub fn decode(
        &mut self,
        bytes: &[u8],
        is_last: bool,
        buffer: &mut Vec<u8>,
        offset: usize,
    ) -> usize {
        let (mut rest, mut end) = (bytes, offset);
        loop {
            // Valid UTF-8 needs only its own length, and room for a character that an earlier part began.
            buffer.resize(buffer.len().max(end + rest.len() + 2 * size_of::<char>()), 0);

            let (result, read, written, has_replaced) =
                self.decoder.decode_to_utf8(rest, &mut buffer[end..], is_last);
            self.faults.has_replaced |= has_replaced;
            (rest, end) = (&rest[read..], end + written);
            if result == encoding_rs::CoderResult::InputEmpty {
                break;
            }
        }

        self.faults.is_mixed |=
            if self.encoding() == UTF_8 { has_utf16(bytes) } else { has_ascii_run(bytes) };
        offset + self.remove_marks(&mut buffer[offset..end])
    }

    /// Removes the byte order marks that begin a line, and returns the remaining length.
    fn remove_marks(&mut self, text: &mut [u8]) -> usize {
        let begins_line = |at: &usize| {
            at.checked_sub(1).map_or(self.is_at_line_start, |last| text[last] == b'\n')
        };
        let marks = Vec::from_iter(memmem::find_iter(text, BYTE_ORDER_MARK).filter(begins_line));
        self.is_at_line_start = text.last().map_or(self.is_at_line_start, |last| *last == b'\n');

        let mut length = marks.first().copied().unwrap_or(text.len());
        for (index, mark) in marks.iter().enumerate() {
            let kept =
                mark + BYTE_ORDER_MARK.len()..marks.get(index + 1).copied().unwrap_or(text.len());
            text.copy_within(kept.clone(), length);
            length += kept.len();
        }
        length
    }

    /// Decodes a whole file.
    pub fn decode_all(&mut self, bytes: &[u8]) -> String {
        let mut text = Vec::new();
        let end = self.decode(bytes, true, &mut text, 0);
        text.truncate(end);
        String::from_utf8(text).unwrap_or_default()
    }

    /// Returns the encoding that the first bytes have selected.
    pub fn encoding(&self) -> &'static Encoding {
        self.decoder.encoding()
    }
}

/// Returns whether `prefix` has lines of UTF-8 and then UTF-16, which makes it look binary.
pub(crate) fn changes_to_utf16(prefix: &[u8]) -> bool {
    let Some(first_nul) = memchr(0, prefix) else { return false };
    let Some(line_end) = memrchr(b'\n', &prefix[..first_nul]) else { return false };
    str::from_utf8(&prefix[..line_end]).is_ok() && has_utf16(&prefix[line_end..])
}

/// Whether every other byte is NUL somewhere, as in ASCII text that was saved as UTF-16.
fn has_utf16(bytes: &[u8]) -> bool {
    let is_text = |byte: &u8| (b' '..=b'~').contains(byte);
    memchr_iter(0, bytes).any(|at| {
        matches!(&bytes[at..], [0, a, 0, b, 0, c, 0, ..] if is_text(a) && is_text(b) && is_text(c))
    })
}

fn has_ascii_run(bytes: &[u8]) -> bool {
    let is_other = |byte: &u8| !(b' '..=b'~').contains(byte) && !b"\r\n".contains(byte);
    bytes.split(is_other).any(|run| run.len() >= MIN_ASCII_RUN_BYTES)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_marked_encoding_gives_the_text_in_parts_of_any_size() {
        let text = "{ \"a\": \"ä€🦀\" }".repeat(30);
        let marked = format!("\u{feff}{text}");
        let utf16 = |unit: fn(u16) -> [u8; 2]| Vec::from_iter(marked.encode_utf16().flat_map(unit));

        for bytes in [
            text.clone().into(),
            marked.clone().into(),
            utf16(u16::to_le_bytes),
            utf16(u16::to_be_bytes),
        ] {
            for size in [1, 2, 7, 1_000] {
                let (mut decoder, mut buffer, mut end) = (TextDecoder::default(), Vec::new(), 0);
                for part in bytes.chunks(size) {
                    end = decoder.decode(part, false, &mut buffer, end);
                }
                end = decoder.decode(&[], true, &mut buffer, end);
                assert_eq!((&buffer[..end], decoder.faults.has_replaced), (text.as_bytes(), false));
            }
        }
    }

    #[test]
    fn the_marks_of_joined_files_are_dropped() {
        let joined = "\u{feff}a\n\u{feff}b \u{feff}\n\u{feff}c\n";
        for size in [1, 2, 100] {
            let (mut decoder, mut buffer, mut end) = (TextDecoder::default(), Vec::new(), 0);
            for part in joined.as_bytes().chunks(size) {
                end = decoder.decode(part, false, &mut buffer, end);
            }
            assert_eq!(&buffer[..end], "a\nb \u{feff}\nc\n".as_bytes());
        }
    }

    #[test]
    fn invalid_bytes_are_replaced() {
        let mut decoder = TextDecoder::default();
        assert_eq!(decoder.decode_all(&[0xff; 40]), "\u{fffd}".repeat(40));
        assert!(decoder.faults.has_replaced);
    }
}

//! Turns bytes into text, with encoding_rs.
//!
//! A byte order mark selects the encoding, and anything else is UTF-8. Invalid bytes become U+FFFD.

use encoding_rs::{Decoder, Encoding, UTF_8};

/// Returns whether `prefix` begins with a byte order mark.
pub fn has_byte_order_mark(prefix: &[u8]) -> bool {
    Encoding::for_bom(prefix).is_some()
}

/// Decodes a file, whole or in parts.
pub struct TextDecoder {
    decoder: Decoder,
    /// Whether it has replaced invalid bytes.
    pub has_replaced: bool,
}

impl Default for TextDecoder {
    fn default() -> Self {
        TextDecoder { decoder: UTF_8.new_decoder(), has_replaced: false }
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
            self.has_replaced |= has_replaced;
            (rest, end) = (&rest[read..], end + written);
            if result == encoding_rs::CoderResult::InputEmpty {
                return end;
            }
        }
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
                assert_eq!((&buffer[..end], decoder.has_replaced), (text.as_bytes(), false));
            }
        }
    }

    #[test]
    fn invalid_bytes_are_replaced() {
        let mut decoder = TextDecoder::default();
        assert_eq!(decoder.decode_all(&[0xff; 40]), "\u{fffd}".repeat(40));
        assert!(decoder.has_replaced);
    }
}

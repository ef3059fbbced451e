//! Transcodes UTF-16, which Windows PowerShell writes with `>` and `Out-File`, to UTF-8.

use std::io::{self, Read};

/// Byte order of UTF-16 code units.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Order {
    LowFirst,
    HighFirst,
}

/// Detects UTF-16 and its byte order in `prefix`; `None` for other encodings. Without a byte-order
/// mark, it relies on the first characters of a trace being ASCII.
pub(super) fn order_of(prefix: &[u8]) -> Option<Order> {
    /// Number of bytes checked, which is enough to rule out a protobuf length prefix.
    const DETECT_BYTES: usize = 8;
    let is_letter = |byte: u8| matches!(byte, b' '..=b'~' | b'\t' | b'\r' | b'\n');
    let first = &prefix[..prefix.len().min(DETECT_BYTES)];
    let are = |is_unit: fn(&[u8]) -> Option<u8>| {
        first.len() >= 4 && first.chunks_exact(2).all(|pair| is_unit(pair).is_some_and(is_letter))
    };
    match prefix {
        [0xff, 0xfe, ..] => Some(Order::LowFirst),
        [0xfe, 0xff, ..] => Some(Order::HighFirst),
        _ if are(|pair| (pair[1] == 0).then_some(pair[0])) => Some(Order::LowFirst),
        _ if are(|pair| (pair[0] == 0).then_some(pair[1])) => Some(Order::HighFirst),
        _ => None,
    }
}

/// Reads UTF-16 as UTF-8.
pub(crate) struct Utf16<R> {
    input: R,
    order: Order,
    /// Undecoded bytes: fewer than two code units.
    rest: Vec<u8>,
    /// Decoded UTF-8, of which the bytes from `given` on are still to be returned.
    text: Vec<u8>,
    given: usize,
    has_ended: bool,
}

impl<R: Read> Utf16<R> {
    pub(super) fn new(input: R, order: Order) -> Self {
        Utf16 { input, order, rest: Vec::new(), text: Vec::new(), given: 0, has_ended: false }
    }

    fn decode_more(&mut self) -> io::Result<()> {
        const CHUNK_BYTES: usize = 32 << 10;
        let before = self.rest.len();
        self.rest.resize(before + CHUNK_BYTES, 0);
        let read = self.input.read(&mut self.rest[before..]);
        self.rest.truncate(before + read.as_ref().map_or(0, |read| *read));
        self.has_ended = read? == 0;
        let unit = |pair: &[u8]| match self.order {
            Order::LowFirst => u16::from_le_bytes([pair[0], pair[1]]),
            Order::HighFirst => u16::from_be_bytes([pair[0], pair[1]]),
        };
        let mut units: Vec<u16> = self.rest.chunks_exact(2).map(unit).collect();
        // The second half of a surrogate pair may be in the next read.
        let is_half = units.last().is_some_and(|last| (0xd800..0xdc00).contains(last));
        if is_half && !self.has_ended {
            units.pop();
        }
        self.rest.drain(..2 * units.len());
        self.text.clear();
        self.given = 0;
        for character in char::decode_utf16(units) {
            let character = character.unwrap_or(char::REPLACEMENT_CHARACTER);
            self.text.extend_from_slice(character.encode_utf8(&mut [0; 4]).as_bytes());
        }
        Ok(())
    }
}

impl<R: Read> Read for Utf16<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.given == self.text.len() && !self.has_ended {
            self.decode_more()?;
        }
        let bytes = (&self.text[self.given..]).read(buffer)?;
        self.given += bytes;
        Ok(bytes)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns a few bytes per read, splitting characters.
    struct Chunks<'a>(&'a [u8]);

    impl Read for Chunks<'_> {
        fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
            let bytes = buffer.len().min(7);
            self.0.read(&mut buffer[..bytes])
        }
    }

    #[test]
    fn any_order_and_any_chunks_give_the_text() {
        let text = "\u{feff}{ \"a\": \"ä€🦀\" }".repeat(3000);
        for (order, bytes) in [
            (Order::LowFirst, text.encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<u8>>()),
            (Order::HighFirst, text.encode_utf16().flat_map(u16::to_be_bytes).collect()),
        ] {
            assert_eq!(order_of(&bytes), Some(order));
            assert_eq!(order_of(&bytes[2..]), Some(order), "without a mark");
            let mut decoded = String::new();
            Utf16::new(Chunks(&bytes), order)
                .read_to_string(&mut decoded)
                .expect("reads from memory");
            assert_eq!(decoded, text);
        }
        assert_eq!(order_of("{\"a\"".as_bytes()), None);
    }
}

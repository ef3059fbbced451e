//! A sliding window over the input, which bounds a parser's memory for files of any size.
//!
//! A parser consumes items from the front of the window. If an item is cut off by the end of the
//! window, the window is refilled and the item is parsed again. That is rare, because items are
//! small relative to the window.
//!
//! Once the input is known to be text, the window holds its UTF-8.

use std::io::{self, Read};

use memchr::{memchr_iter, memrchr};

use super::text::{TextDecoder, has_byte_order_mark};
use crate::format::notice::TextFaults;

/// Read size in bytes: small enough for the L2 cache, large enough that few items cross a chunk
/// boundary.
pub(crate) const CHUNK_BYTES: usize = 128 << 10;
/// Size of the first read in bytes, since most inputs are small.
const FIRST_BYTES: usize = 8 << 10;

/// The part of the input that is in memory.
pub(crate) struct Window<R> {
    input: R,
    /// Present for text, with the bytes of the latest read.
    decoder: Option<TextDecoder>,
    undecoded: Vec<u8>,
    buffer: Vec<u8>,
    /// Offsets of the first unconsumed byte and of the end of the available data.
    start: usize,
    end: usize,
    has_ended: bool,
    error: Option<io::Error>,
    /// Maximum window size and minimum fill size, in bytes.
    max_bytes: usize,
    min_bytes: usize,
    /// Bytes and line breaks of the input before the buffer, and where the last line begins.
    bytes_before: usize,
    lines_before: usize,
    line_start: usize,
    is_unpacked: bool,
    /// Whether lines are counted.
    is_text: bool,
}

/// The result of refilling the window.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Filled {
    More,
    /// The input has ended.
    End,
    /// The window has reached its size limit.
    Full,
    /// Reading failed; [`Window::take_error`] returns the error.
    Failed,
}

impl<R: Read> Window<R> {
    /// Creates a window of at most `max_bytes` over `input`, but no smaller than one chunk.
    pub(crate) fn new(input: R, max_bytes: usize, is_unpacked: bool) -> Self {
        Window {
            input,
            decoder: None,
            undecoded: Vec::new(),
            buffer: Vec::new(),
            start: 0,
            end: 0,
            has_ended: false,
            error: None,
            max_bytes: max_bytes.max(CHUNK_BYTES),
            min_bytes: 1,
            bytes_before: 0,
            lines_before: 0,
            line_start: 0,
            is_unpacked,
            is_text: true,
        }
    }

    /// Sets the fill size to `bytes`, within the size limit.
    pub(crate) fn fill_with(&mut self, bytes: usize) {
        self.min_bytes = bytes.clamp(1, self.max_bytes);
    }

    /// Marks the input as binary, which disables line counting.
    pub(crate) fn set_binary(&mut self) {
        self.is_text = false;
    }

    /// Decodes the input as text, from the first unconsumed byte on.
    pub(crate) fn decode_as_text(&mut self) {
        if self.decoder.is_some() {
            return;
        }
        let bytes = self.rest().to_vec();
        self.is_unpacked |= has_byte_order_mark(&bytes);

        let decoder = self.decoder.insert(TextDecoder::default());
        self.end = decoder.decode(&bytes, self.has_ended, &mut self.buffer, self.start);
    }

    /// Returns what went wrong when the text was decoded.
    pub(crate) fn text_faults(&self) -> TextFaults {
        self.decoder.as_ref().map(|decoder| decoder.faults).unwrap_or_default()
    }

    /// Returns the unconsumed bytes.
    pub(crate) fn rest(&self) -> &[u8] {
        &self.buffer[self.start..self.end]
    }

    /// Returns the number of unconsumed bytes.
    pub(crate) fn rest_bytes(&self) -> usize {
        self.end - self.start
    }

    /// Returns the number of input bytes consumed.
    pub(crate) fn taken(&self) -> usize {
        self.bytes_before + self.start
    }

    /// Consumes `bytes` bytes.
    pub(crate) fn take(&mut self, bytes: usize) {
        self.start = (self.start + bytes).min(self.end);
    }

    /// Reads until the unconsumed data has at least doubled. With constant increments, reparsing a
    /// long item would take quadratic time.
    pub(crate) fn fill(&mut self) -> Filled {
        self.fill_after(0)
    }

    /// Like [`fill`](Self::fill), but doubles only the data after the first `complete` unconsumed
    /// bytes. Whatever is read too early has to be moved.
    pub(crate) fn fill_after(&mut self, complete: usize) -> Filled {
        if self.error.is_some() {
            return Filled::Failed;
        }
        if self.has_ended {
            return Filled::End;
        }
        if self.rest_bytes() >= self.max_bytes {
            return Filled::Full;
        }
        self.move_to_front();
        let more = self.end.saturating_sub(complete).max(1);
        let wanted = (self.end + more).clamp(self.min_bytes, self.max_bytes);
        let room = (2 * self.buffer.len()).clamp(FIRST_BYTES, CHUNK_BYTES).max(wanted);
        if self.buffer.len() < room {
            self.buffer.resize(room, 0);
        }
        let before = self.end;
        while self.end < wanted && !self.has_ended && self.error.is_none() {
            // Do not fill a previously enlarged buffer completely: the data should stay in the CPU
            // cache.
            let until = self.buffer.len().min(wanted.max(self.end + CHUNK_BYTES));
            match self.read_until(until) {
                Ok(()) => {}
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => self.error = Some(error),
            }
        }
        // Data read before an error is still usable.
        if self.end > before {
            return Filled::More;
        }
        if self.error.is_some() { Filled::Failed } else { Filled::End }
    }

    /// Reads once, at most as many bytes as fit before the offset `until`.
    fn read_until(&mut self, until: usize) -> io::Result<()> {
        let Some(decoder) = &mut self.decoder else {
            let bytes = self.input.read(&mut self.buffer[self.end..until])?;
            (self.end, self.has_ended) = (self.end + bytes, bytes == 0);
            return Ok(());
        };

        let wanted = (until - self.end).min(CHUNK_BYTES);
        self.undecoded.resize(self.undecoded.len().max(wanted), 0);
        let bytes = self.input.read(&mut self.undecoded[..wanted])?;
        self.has_ended = bytes == 0;
        self.end =
            decoder.decode(&self.undecoded[..bytes], self.has_ended, &mut self.buffer, self.end);
        Ok(())
    }

    /// Returns the error that stopped reading.
    pub(crate) fn take_error(&mut self) -> Option<io::Error> {
        self.error.take()
    }

    /// Discards the consumed bytes, to make room at the end of the buffer.
    fn move_to_front(&mut self) {
        let start = self.start;
        if self.is_text && start > 0 {
            let gone = &self.buffer[..start];
            let (breaks, last) = (memchr_iter(b'\n', gone).count(), memrchr(b'\n', gone));
            self.lines_before += breaks;
            self.line_start = last.map_or(self.line_start, |last| self.bytes_before + last + 1);
        }
        if start > 0 {
            self.buffer.copy_within(start..self.end, 0);
        }
        self.bytes_before += start;
        self.end -= start;
        self.start = 0;
    }

    /// Returns the input position of the unconsumed byte at `offset`.
    pub(crate) fn position(&self, offset: usize) -> Position {
        let end = (self.start + offset).min(self.end);
        let (byte, is_unpacked) =
            (self.bytes_before + end, self.is_unpacked || self.text_faults().has_replaced);
        if !self.is_text {
            return Position { byte, line: 0, column: 0, is_unpacked };
        }
        let passed = &self.buffer[..end];
        let (breaks, last) = (memchr_iter(b'\n', passed).count(), memrchr(b'\n', passed));
        let line_start = last.map_or(self.line_start, |last| self.bytes_before + last + 1);
        let line = 1 + self.lines_before + breaks;
        Position { byte, line, column: 1 + byte - line_start, is_unpacked }
    }
}

/// Reads the rest of an input, from the first unconsumed byte of its window.
pub(crate) struct Rest<'a, R>(pub(crate) &'a mut Window<R>);

impl<R: Read> Read for Rest<'_, R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let Rest(window) = self;
        if window.rest_bytes() == 0 && window.fill() == Filled::Failed {
            return Err(window.take_error().unwrap_or(io::ErrorKind::Other.into()));
        }

        let bytes = window.rest().read(buffer)?;
        window.take(bytes);
        Ok(bytes)
    }
}

/// A position in the input, relative to its start. For a compressed input, it refers to the
/// decompressed data, and for text to its UTF-8.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Position {
    /// The 0-based byte offset at which reading stopped.
    pub byte: usize,
    /// The 1-based line number; 0 in a binary format.
    pub line: usize,
    /// The 1-based column in bytes; 0 in a binary format.
    pub column: usize,
    /// Whether the input was compressed, or decoding has changed it, so that its offsets differ.
    pub is_unpacked: bool,
}

impl std::fmt::Display for Position {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "byte {}", self.byte)?;
        if self.is_unpacked {
            f.write_str(" of the decoded content")?;
        }
        match self.line {
            0 => Ok(()),
            line => write!(f, " (line {line}, column {})", self.column),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns one byte per read, like a slow pipe.
    struct OneByOne<'a>(&'a [u8]);

    impl Read for OneByOne<'_> {
        fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
            let bytes = buffer.len().min(1);
            (&self.0[..]).read(&mut buffer[..bytes]).inspect(|read| self.0 = &self.0[*read..])
        }
    }

    #[test]
    fn a_window_doubles_and_ends() {
        let mut window = Window::new(OneByOne(b"abcdefg"), 1 << 20, false);
        let mut lengths = Vec::new();
        while window.fill() == Filled::More {
            lengths.push(window.rest_bytes());
        }
        assert_eq!(lengths, [1, 2, 4, 7]);
        window.take(3);
        assert_eq!(window.taken(), 3);
        assert_eq!(window.rest(), b"defg");
    }

    #[test]
    fn positions_count_from_the_beginning_of_the_input() {
        let text = b"ab\ncde\nf".repeat(1000);
        let mut window = Window::new(&text[..], 1 << 20, false);
        for _ in 0..2000 {
            if window.rest_bytes() < 4 {
                window.fill();
            }
            window.take(4);
        }
        let place = window.position(0);
        assert_eq!((place.byte, place.line, place.column), (8000, 2001, 2));
    }

    #[test]
    fn a_window_is_full_at_its_limit() {
        let text = vec![b'x'; 3 * CHUNK_BYTES];
        let mut window = Window::new(&text[..], 0, false);
        while window.fill() == Filled::More {}
        assert_eq!(window.rest_bytes(), CHUNK_BYTES);
        assert_eq!(window.fill(), Filled::Full);
        window.take(1);
        assert_eq!(window.fill(), Filled::More);
    }
}

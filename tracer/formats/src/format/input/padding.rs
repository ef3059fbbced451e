//! Refuses a compressed input that expands to a long run of padding, as a decompression bomb does.
//!
//! A stream has no size limit, and parsing a gigabyte of empty lines takes minutes. Decompressing them is
//! fast, so a run of padding is read ahead, and refused before any parser sees it. A limit on the
//! compression ratio would also refuse real traces, whose repeated attributes zstd reduces as much.

use std::io::{self, Cursor, Read};

use memchr::memmem;

use super::tar::is_tar;

/// The longest run of padding: the default size limit of a document.
const MAX_PADDING_BYTES: usize = 64 << 20;
/// Padding is recognized in blocks of this size, which fit the L2 cache.
const BLOCK_BYTES: usize = 64 << 10;
/// The longest text whose repetition is padding: a long line.
const MAX_PERIOD_BYTES: usize = 1 << 10;

/// Decompressed data that ends with an error at too much padding.
pub(crate) struct PaddingLimit<R> {
    input: R,
    ahead: Cursor<Vec<u8>>,
    /// The error that follows the bytes in `ahead`.
    error: Option<io::Error>,
    /// Whether the data is a tar archive, which has a limit of its own and may hold preallocated files.
    /// `None` before the first block.
    is_archive: Option<bool>,
}

impl<R: Read> PaddingLimit<R> {
    pub(super) fn new(input: R) -> Self {
        PaddingLimit { input, ahead: Cursor::default(), error: None, is_archive: None }
    }

    /// Reads up to the end of the next block that is not padding.
    fn read_ahead(&mut self) -> io::Result<()> {
        self.ahead.set_position(0);
        let ahead = self.ahead.get_mut();
        ahead.clear();
        ahead.shrink_to(2 * BLOCK_BYTES);

        while ahead.len() <= MAX_PADDING_BYTES {
            let start = ahead.len();
            self.input.by_ref().take(BLOCK_BYTES as u64).read_to_end(ahead)?;

            let block = &ahead[start..];
            if *self.is_archive.get_or_insert_with(|| is_tar(block)) || !is_padding(block) {
                return Ok(());
            }
        }

        ahead.clear();
        let reason = "it expands to more than the limit of 64 MiB of blank or repeated bytes in a \
                      row; if that is intended, decompress the file first";
        Err(io::Error::new(io::ErrorKind::FileTooLarge, reason))
    }
}

impl<R: Read> Read for PaddingLimit<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let is_used_up = self.ahead.position() == self.ahead.get_ref().len() as u64;
        if is_used_up && self.error.is_none() {
            self.error = self.read_ahead().err();
        }

        match self.ahead.read(buffer)? {
            0 if !buffer.is_empty() => self.error.take().map_or(Ok(0), Err),
            bytes => Ok(bytes),
        }
    }
}

/// Whether a whole block repeats a short text, or is blank.
fn is_padding(block: &[u8]) -> bool {
    if block.len() < BLOCK_BYTES {
        return false;
    }

    let start = &block[..MAX_PERIOD_BYTES];
    let period = memmem::find(&block[1..2 * MAX_PERIOD_BYTES], start).map(|offset| offset + 1);
    period.is_some_and(|period| block[period..] == block[..block.len() - period])
        || block.trim_ascii_start().is_empty()
}

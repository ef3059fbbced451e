//! Decompresses gzip and zstd, detected by their magic numbers.
//! Concatenated members or frames, as in appended files, are supported.
//!
//! Decompression is lazy, so memory use does not depend on the decompressed size.

use std::fmt;
use std::io::{self, BufRead, Chain, Cursor, Read};

use flate2::bufread::MultiGzDecoder;
use ruzstd::decoding::BlockDecodingStrategy;
use ruzstd::decoding::FrameDecoder;

use super::padding::PaddingLimit;

/// Maximum zstd window size in bytes, which the decoder must buffer. `zstd --long` needs this much.
const MAX_ZSTD_WINDOW_BYTES: u64 = 128 << 20;
const GZIP: [u8; 2] = [0x1f, 0x8b];
const ZSTD: [u8; 4] = [0x28, 0xb5, 0x2f, 0xfd];
/// Magic number of skippable frames; its first nibble may have any value.
const ZSTD_SKIPPED: [u8; 3] = [0x2a, 0x4d, 0x18];

/// Number of bytes inspected to detect compression.
const MAGIC_BYTES: usize = 8;

/// The compression format of an input.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Compression {
    /// gzip, RFC 1952.
    Gzip,
    /// Zstandard, RFC 8878.
    Zstd,
}

impl fmt::Display for Compression {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Compression::Gzip => "gzip",
            Compression::Zstd => "zstd",
        })
    }
}

/// Detects the compression format from `prefix`.
pub(crate) fn detect_compression(prefix: &[u8]) -> Option<Compression> {
    if prefix.starts_with(&GZIP) {
        Some(Compression::Gzip)
    } else if prefix.starts_with(&ZSTD) || is_skipped_frame(prefix) {
        Some(Compression::Zstd)
    } else {
        None
    }
}

/// Returns whether each frame has a four-byte big-endian length prefix. The OpenTelemetry
/// collector's file exporter writes one such frame per request.
fn has_lengths(prefix: &[u8]) -> bool {
    prefix.get(4..).is_some_and(|frame| frame.starts_with(&ZSTD))
}

fn is_skipped_frame(prefix: &[u8]) -> bool {
    prefix.first().is_some_and(|first| first >> 4 == 5) && prefix[1..].starts_with(&ZSTD_SKIPPED)
}

/// An input with the bytes consumed for detection chained in front.
type Whole<R> = Chain<Cursor<Vec<u8>>, R>;

/// An input that is transparently decompressed.
pub(crate) enum Decompressed<R> {
    Plain(Whole<R>),
    Gzip(Box<PaddingLimit<MultiGzDecoder<Whole<R>>>>),
    Zstd(Box<PaddingLimit<ZstdFrames<Whole<R>>>>),
}

impl<R: BufRead> Decompressed<R> {
    /// Detects the compression of `input`.
    pub(crate) fn new(mut input: R) -> io::Result<Self> {
        let mut prefix = Vec::new();
        input.by_ref().take(MAGIC_BYTES as u64).read_to_end(&mut prefix)?;
        let (compression, has_lengths) = (detect_compression(&prefix), has_lengths(&prefix));

        let whole = Cursor::new(prefix).chain(input);
        Ok(match compression {
            Some(Compression::Gzip) => {
                Decompressed::Gzip(Box::new(PaddingLimit::new(MultiGzDecoder::new(whole))))
            }
            Some(Compression::Zstd) => {
                Decompressed::Zstd(Box::new(PaddingLimit::new(ZstdFrames::new(whole, false))))
            }
            None if has_lengths => {
                Decompressed::Zstd(Box::new(PaddingLimit::new(ZstdFrames::new(whole, true))))
            }
            None => Decompressed::Plain(whole),
        })
    }

    /// Returns the compression format.
    pub(crate) fn packing(&self) -> Option<Compression> {
        match self {
            Decompressed::Plain(_) => None,
            Decompressed::Gzip(_) => Some(Compression::Gzip),
            Decompressed::Zstd(_) => Some(Compression::Zstd),
        }
    }
}

impl<R: BufRead> Read for Decompressed<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        match self {
            Decompressed::Plain(input) => input.read(buffer),
            Decompressed::Gzip(input) => input.read(buffer),
            Decompressed::Zstd(input) => input.read(buffer),
        }
    }
}

/// Decoder for concatenated zstd frames.
pub(crate) struct ZstdFrames<R> {
    input: R,
    decoder: FrameDecoder,
    is_in_frame: bool,
    /// Whether each frame has a length prefix.
    has_lengths: bool,
}

impl<R: BufRead> ZstdFrames<R> {
    fn new(input: R, has_lengths: bool) -> Self {
        let mut decoder = FrameDecoder::new();
        decoder.set_max_window_size(MAX_ZSTD_WINDOW_BYTES);
        ZstdFrames { input, decoder, is_in_frame: false, has_lengths }
    }

    /// Advances to the next data frame; returns `false` at the end of the input.
    fn next_frame(&mut self) -> io::Result<bool> {
        loop {
            if self.has_lengths {
                let mut length = Vec::new();
                self.input.by_ref().take(4).read_to_end(&mut length)?;
                if !matches!(length.len(), 0 | 4) {
                    return Err(io::ErrorKind::UnexpectedEof.into());
                }
            }
            let mut magic = Vec::new();
            self.input.by_ref().take(ZSTD.len() as u64).read_to_end(&mut magic)?;
            if magic.is_empty() {
                return Ok(false);
            }
            if is_skipped_frame(&magic) {
                let mut length = [0; 4];
                self.input.read_exact(&mut length)?;
                let length = u64::from(u32::from_le_bytes(length));
                if io::copy(&mut self.input.by_ref().take(length), &mut io::sink())? < length {
                    return Err(io::ErrorKind::UnexpectedEof.into());
                }
                continue;
            }
            let header = Cursor::new(magic).chain(&mut self.input);
            self.decoder.init(header).map_err(io::Error::other)?;
            self.is_in_frame = true;
            return Ok(true);
        }
    }

    /// Verifies the frame's checksum, if it has one.
    fn check(&self) -> io::Result<()> {
        let stated = self.decoder.get_checksum_from_data();
        if stated.is_some() && stated != self.decoder.get_calculated_checksum() {
            return Err(io::Error::new(io::ErrorKind::InvalidData, "checksum mismatch"));
        }
        Ok(())
    }
}

impl<R: BufRead> Read for ZstdFrames<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if buffer.is_empty() {
            return Ok(0);
        }
        while self.is_in_frame || self.next_frame()? {
            if self.decoder.can_collect() == 0 && !self.decoder.is_finished() {
                self.decoder
                    .decode_blocks(&mut self.input, BlockDecodingStrategy::UptoBlocks(1))
                    .map_err(io::Error::other)?;
            }
            let bytes = self.decoder.read(buffer)?;
            if bytes > 0 {
                return Ok(bytes);
            }
            if self.decoder.is_finished() && self.decoder.can_collect() == 0 {
                self.check()?;
                self.is_in_frame = false;
            }
        }
        Ok(0)
    }
}

/// Returns whether decompression failed because the input is truncated.
pub(crate) fn is_truncated(error: &io::Error) -> bool {
    if error.kind() == io::ErrorKind::UnexpectedEof {
        return true;
    }
    // The zstd decoder wraps the reader's error in its own.
    let mut cause: Option<&(dyn std::error::Error + 'static)> =
        error.get_ref().map(|inner| inner as &(dyn std::error::Error + 'static));
    while let Some(error) = cause {
        let inner = error.downcast_ref::<io::Error>();
        if inner.is_some_and(|inner| inner.kind() == io::ErrorKind::UnexpectedEof) {
            return true;
        }
        cause = error.source();
    }
    false
}

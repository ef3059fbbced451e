//! Reads a text file other than a trace, and encodes an edit of it as its author has saved it.

use std::path::{Path, PathBuf};
use std::{fs, io};

use encoding_rs::{UTF_16BE, UTF_16LE, mem};
use raftlens_formats::internal::format::{TextDecoder, has_byte_order_mark};
use raftlens_import::internal::declares_latin1;
use raftlens_model::internal::text::with_line_feeds;
use thiserror::Error;

use crate::output::note;

const BYTE_ORDER_MARK: char = '\u{feff}';

/// How a text is saved. The default is plain UTF-8.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct TextFormat {
    charset: Charset,
    has_byte_order_mark: bool,
    /// Whether its lines end with a carriage return alone. The decoded text has line feeds instead.
    has_bare_returns: bool,
    /// Whether the decoded text does not give the same bytes again.
    pub(crate) is_lossy: bool,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Charset {
    #[default]
    Utf8,
    Utf16Le,
    Utf16Be,
    Latin1,
}

/// Why a file cannot be edited without a loss.
#[derive(Debug, Error)]
pub(crate) enum EditError {
    #[error(
        "{0}: not edited, because it has invalid bytes or line ends, which would change; save it as UTF-8"
    )]
    Lossy(PathBuf),
    #[error("{0}: not edited, because Latin-1 lacks a character of the new text; save it as UTF-8")]
    BeyondLatin1(PathBuf),
}

/// Reads the text of a file, as [`decode`] does.
pub(crate) fn read(path: &Path) -> io::Result<String> {
    Ok(decode(&fs::read(path)?, path).0)
}

/// Returns the text of the file `path`, and warns if it has invalid bytes. DOT may declare Latin-1.
pub(crate) fn decode(bytes: &[u8], path: &Path) -> (String, TextFormat) {
    let mut decoder = TextDecoder::default();
    let text = decoder.decode_all(bytes);
    let (encoding, has_byte_order_mark) = (decoder.encoding(), has_byte_order_mark(bytes));

    let (text, charset) = if encoding == UTF_16LE {
        (text, Charset::Utf16Le)
    } else if encoding == UTF_16BE {
        (text, Charset::Utf16Be)
    } else if decoder.faults.has_replaced && !has_byte_order_mark && declares_latin1(bytes) {
        (mem::decode_latin1(bytes).into_owned(), Charset::Latin1)
    } else {
        (text, Charset::Utf8)
    };

    if let Some(notice) = decoder.faults.notice(None).filter(|_| charset != Charset::Latin1) {
        note!("{}: {notice}", path.display());
    }

    let lines = with_line_feeds(text.clone());
    let has_bare_returns = lines != text;
    let mut format = TextFormat { charset, has_byte_order_mark, has_bare_returns, is_lossy: false };
    format.is_lossy = format.to_bytes(&lines).is_none_or(|again| again != bytes);
    (lines, format)
}

impl TextFormat {
    /// Returns the new content of the file `path`, which was saved in this format.
    pub(crate) fn encode(self, text: &str, path: &Path) -> Result<Vec<u8>, EditError> {
        if self.is_lossy {
            return Err(EditError::Lossy(path.to_owned()));
        }
        self.to_bytes(text).ok_or_else(|| EditError::BeyondLatin1(path.to_owned()))
    }

    fn to_bytes(self, text: &str) -> Option<Vec<u8>> {
        let mut text =
            if self.has_bare_returns { text.replace('\n', "\r") } else { text.to_owned() };
        if self.has_byte_order_mark {
            text.insert(0, BYTE_ORDER_MARK);
        }

        // encoding_rs has no encoder for UTF-16, and takes Latin-1 for Windows-1252.
        match self.charset {
            Charset::Utf8 => Some(text.into_bytes()),
            Charset::Utf16Le => Some(text.encode_utf16().flat_map(u16::to_le_bytes).collect()),
            Charset::Utf16Be => Some(text.encode_utf16().flat_map(u16::to_be_bytes).collect()),
            Charset::Latin1 => text.chars().map(|it| u8::try_from(it).ok()).collect(),
        }
    }
}

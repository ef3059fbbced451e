//! Reads OTLP JSON lines one request at a time, holding only one line in memory.

use std::io::{BufRead, Read};

use crate::format::builder::Builder;
use crate::format::error::FormatError;
use crate::format::file_format::Format;
use crate::format::input::decompress::without_byte_order_mark;
use crate::format::input::window::Position;
use raftlens_model::TraceSet;

/// Default line length limit in bytes, above any request that an exporter sends.
const DEFAULT_MAX_LINE_BYTES: usize = 256 << 20;

/// An iterator over the requests of a JSON lines file, each with its own resources.
///
/// It yields one [`TraceSet`] per line and ends after the first error. A trace may be split across
/// lines.
pub struct OtlpLines<R> {
    input: R,
    line: Vec<u8>,
    /// Bytes and lines before the current line.
    bytes_before: usize,
    lines_before: usize,
    builder: Builder,
    finished: bool,
    most_line_bytes: usize,
}

impl<R: BufRead> OtlpLines<R> {
    /// Reads from `input`, which should be JSON lines (see [`detect`](crate::format::detect)).
    pub fn new(input: R) -> Self {
        OtlpLines {
            input,
            line: Vec::new(),
            bytes_before: 0,
            lines_before: 0,
            builder: Builder::default(),
            finished: false,
            most_line_bytes: DEFAULT_MAX_LINE_BYTES,
        }
    }

    /// Sets the maximum line length to `bytes`, including the line break; 256 MB by default. This
    /// bounds memory use on untrusted files.
    pub fn most_line_bytes(mut self, bytes: usize) -> Self {
        self.most_line_bytes = bytes;
        self
    }

    /// Reads the next non-blank line into the builder; returns `None` at the end.
    fn read_line(&mut self) -> Option<Result<(), FormatError>> {
        while !self.finished {
            self.line.clear();
            let mut limited = self.input.by_ref().take(self.most_line_bytes as u64 + 1);
            let outcome = match limited.read_until(b'\n', &mut self.line) {
                Err(error) => Err(FormatError::Io(error)),
                Ok(0) => {
                    self.finished = true;
                    break;
                }
                Ok(length) if length > self.most_line_bytes => Err(FormatError::LineTooLong {
                    line: self.lines_before + 1,
                    limit: self.most_line_bytes,
                    whole_spans: self.builder.whole_spans(),
                }),
                Ok(_) if self.line.trim_ascii().is_empty() => {
                    self.step();
                    continue;
                }
                Ok(_) => self.parse(),
            };
            self.finished = outcome.is_err();
            self.step();
            return Some(outcome);
        }
        None
    }

    fn parse(&mut self) -> Result<(), FormatError> {
        let request = without_byte_order_mark(&self.line);
        let skipped = self.line.len() - request.len();
        super::json_read::document(request, &mut self.builder).map_err(|fault| {
            // Strip the line break, so that it does not become part of a truncated value.
            let text = request.strip_suffix(b"\n").unwrap_or(request);
            let text = text.strip_suffix(b"\r").unwrap_or(text);
            let byte = fault.at.min(text.len());
            let position = Position { byte, line: 1, column: byte + 1, is_unpacked: false };
            let position = position.moved(self.bytes_before + skipped, self.lines_before);
            let whole_spans = self.builder.whole_spans();
            FormatError::from_fault(Format::OtlpJsonLines, *fault, position, whole_spans)
        })
    }

    fn step(&mut self) {
        self.bytes_before += self.line.len();
        self.lines_before += 1;
    }
}

impl<R: BufRead> Iterator for OtlpLines<R> {
    type Item = Result<TraceSet, FormatError>;

    fn next(&mut self) -> Option<Self::Item> {
        let outcome = self.read_line()?;
        Some(outcome.map(|()| self.builder.take_batch()))
    }
}

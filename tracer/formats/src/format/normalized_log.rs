//! Passes a reader the text of a log without colour codes, carriage returns and non-breaking spaces.

use raftlens_model::TraceSet;
use raftlens_model::internal::fault::Parsed;

use crate::extensions::EXTENSIONS;
use crate::format::builder::Builder;
use crate::format::parse::chunk::Chunk;
use crate::format::parse::normalize::{NormalizedText, normalized, returns_end_lines};
use crate::format::reader::Reader;

/// Wraps a reader and passes it normalized text.
pub struct NormalizedLog {
    inner: Box<dyn Reader>,
    returns_end_lines: bool,
    /// The width in characters at which the lines were cut, if they were.
    truncation_width: Option<usize>,
}

impl NormalizedLog {
    /// Wraps the reader that `inner` creates for the input that starts with `prefix`.
    pub fn enclosing(prefix: &[u8], inner: fn(&[u8]) -> Box<dyn Reader>) -> Box<dyn Reader> {
        let returns_end_lines = returns_end_lines(prefix);
        let prefix = normalized(prefix);
        let truncation_width =
            EXTENSIONS.iter().find_map(|extension| extension.truncation_width(&prefix));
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
        let text = NormalizedText::new(bytes, self.returns_end_lines);
        let (taken, outcome) =
            self.inner.advance(Chunk { bytes: &text.bytes, ..chunk }, builder, max_spans);
        self.count_truncated(text.bytes.get(..taken).unwrap_or_default(), builder);
        (text.place_before(taken), outcome)
    }

    fn end(&mut self, rest: Chunk<'_>, builder: &mut Builder) -> Parsed<()> {
        let text = NormalizedText::new(rest.bytes, self.returns_end_lines);
        self.count_truncated(&text.bytes, builder);
        let (taken, _) =
            self.inner.advance(Chunk { bytes: &text.bytes, ..rest }, builder, usize::MAX);
        let bytes = text.bytes.get(taken..).unwrap_or_default();
        self.inner.end(Chunk { bytes, ..rest }, builder)
    }

    fn finish(&mut self, builder: &mut Builder) {
        self.inner.finish(builder);
    }

    fn may_pause(&self) -> bool {
        self.inner.may_pause()
    }

    fn allow_deferred(&mut self) {
        self.inner.allow_deferred();
    }

    fn has_deferred(&self) -> bool {
        self.inner.has_deferred()
    }

    fn build_deferred(&mut self, builder: &mut Builder) -> Parsed<()> {
        self.inner.build_deferred(builder)
    }

    fn take_batch(&mut self, builder: &mut Builder) -> TraceSet {
        self.inner.take_batch(builder)
    }
}

/// Counts the lines of `text` that are exactly `line_width` characters wide.
fn count_truncated(text: &[u8], line_width: usize) -> usize {
    let lines = text.split(|byte| *byte == b'\n').filter(|line| line.len() >= line_width);
    lines.filter(|line| String::from_utf8_lossy(line).chars().count() == line_width).count()
}

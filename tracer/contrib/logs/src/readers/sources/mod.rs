//! Reads logs, bundles and log exports: an input with the records of any number of processes.
//!
//! ```text
//! bytes -> unwrap -> records (labels, time, text) -> identify -> sources -> parse
//! ```
//!
//! [`envelope`](crate::readers::envelope) unwraps the records and knows no program. `registry.rs` sorts
//! them into sources by their labels, and `source.rs` identifies the program of each. `parser.rs`
//! passes the text of a source to the reader of its format, which sees what the program wrote and
//! knows no envelope. `queue.rs` restores the order of an export.

mod parser;
mod queue;
mod registry;
mod source;

use std::time::{SystemTime, UNIX_EPOCH};

use raftlens_formats::internal::format::{
    Builder, Chunk, LineCounts, Reader, SkipCounts, year_after,
};
use raftlens_model::TraceSet;
use raftlens_model::internal::fault::{Fault, Parsed};

use crate::readers::envelope::paths::container_of;
use crate::readers::envelope::{
    EnvelopeRecord, Framing, Sink, Unwrapper, Wrapping, begins_record, has_structure,
};
use crate::readers::{LogReader, Program, own_time};
use registry::Registry;

pub(super) use source::{SpanReader, has_span_sign};

/// The number of spans that are built at a time from records that were held until the end.
const DEFERRED_SPANS: usize = 512;

/// The most that detection unwraps, in bytes: thousands of records.
const SAMPLE_BYTES: usize = 1 << 20;
/// Any leap year serves detection for timestamps without a year.
const YEAR: u64 = 2000;

/// Reader for the records of all sources of an input.
pub(crate) struct Sources {
    /// The line wrapping of the input, and the rejoined text that was not read yet.
    wrapping: Option<(Wrapping, Vec<u8>)>,
    unwrapper: Unwrapper,
    registry: Registry,
    /// The counts of the notices before this input, once reading has begun.
    earlier_counts: Option<LineCounts>,
    /// Whether the caller asks for the last spans in batches.
    is_deferred: bool,
    has_ended: bool,
}

impl Sources {
    /// Creates a reader for the input that starts with `prefix`. `now` supplies the year of
    /// timestamps without one, and `span_reader` the readers of the sources that log spans.
    pub(crate) fn new(prefix: &[u8], now: SystemTime, span_reader: SpanReader) -> Sources {
        let days = now.duration_since(UNIX_EPOCH).map_or(0, |since| since.as_secs() / 86_400);
        let wrapping = (!has_structure(prefix)).then(|| Wrapping::detect(prefix, used_lines));
        Sources {
            wrapping: wrapping.flatten().map(|wrapping| (wrapping, Vec::new())),
            unwrapper: Unwrapper::new(prefix, year_after(days)),
            registry: Registry::new(days, span_reader),
            earlier_counts: None,
            is_deferred: false,
            has_ended: false,
        }
    }

    /// Passes the complete records of `bytes` to their sources, and returns the bytes consumed.
    fn unwrap(&mut self, bytes: &[u8], is_end: bool, builder: &mut Builder) -> usize {
        if self.earlier_counts.is_none() {
            self.earlier_counts = Some(builder.notices.line_counts());
            self.registry.container = container_of(&builder.path);
        }

        let taken = match &mut self.wrapping {
            None => self.unwrapper.read(bytes, is_end, &mut self.registry),
            Some((wrapping, rejoined)) => {
                let (lines, taken, joined) = wrapping.unwrap(bytes, is_end);
                builder
                    .notices
                    .add_skipped(SkipCounts { rejoined: joined, ..SkipCounts::default() });
                rejoined.extend_from_slice(lines.as_bytes());
                let read = self.unwrapper.read(rejoined, is_end, &mut self.registry);
                rejoined.drain(..read);
                taken
            }
        };
        builder.notices.add_skipped(self.unwrapper.take_skipped());
        taken
    }
}

impl Reader for Sources {
    fn advance(
        &mut self,
        chunk: Chunk<'_>,
        builder: &mut Builder,
        max_spans: usize,
    ) -> (usize, Parsed<()>) {
        if !self.registry.parse(builder, max_spans) {
            return (0, Ok(()));
        }

        let taken = self.unwrap(chunk.bytes, false, builder);
        let is_done = self.registry.parse(builder, max_spans);
        (taken, if is_done { Err(Fault::cut(taken)) } else { Ok(()) })
    }

    fn end(&mut self, rest: Chunk<'_>, builder: &mut Builder) -> Parsed<()> {
        self.unwrap(rest.bytes, true, builder);
        Ok(())
    }

    /// Reads what the sources hold, which is of use after an error too.
    fn finish(&mut self, builder: &mut Builder) {
        self.has_ended = true;
        self.registry.end(builder);

        // In a bundle, the damage in a file that is ignored is of no interest.
        let is_alone = container_of(&builder.path).is_empty() && self.registry.has_work();
        let is_ignored = !self.registry.has_known_source() && !is_alone;
        if let Some(counts) = self.earlier_counts.filter(|_| is_ignored) {
            builder.notices.restore_line_counts(counts);
        }
        self.registry.parse(builder, if self.is_deferred { DEFERRED_SPANS } else { usize::MAX });
    }

    fn allow_deferred(&mut self) {
        self.is_deferred = true;
    }

    fn has_deferred(&self) -> bool {
        self.has_ended && self.registry.has_work()
    }

    fn build_deferred(&mut self, builder: &mut Builder) -> Parsed<()> {
        self.registry.parse(builder, DEFERRED_SPANS);
        Ok(())
    }
}

/// The text of the records at the start of an input, and how they were saved.
#[derive(Default)]
pub(super) struct Sample {
    pub(super) text: Vec<u8>,
    /// Whether any record has an envelope.
    pub(super) has_envelope: bool,
    /// Whether any record or envelope has a date.
    pub(super) has_dates: bool,
    /// Whether an envelope names the pod or the container of a record.
    pub(super) has_containers: bool,
}

impl Sample {
    /// Unwraps the records of `prefix`.
    pub(super) fn of(prefix: &[u8]) -> Sample {
        let prefix = &prefix[..prefix.len().min(SAMPLE_BYTES)];
        let mut sample = Sample::default();
        Unwrapper::new(prefix, YEAR).read(prefix, true, &mut sample);
        sample
    }
}

impl Sink for Sample {
    fn record(&mut self, record: EnvelopeRecord<'_>) {
        let labels = &record.context.labels;
        let is_named = !(labels.pod.is_empty() && labels.container.is_empty());
        self.has_containers |= is_named && begins_record(record.text);
        self.has_dates |= record.context.time.is_some() || own_time(record.text, YEAR).is_some();
        self.has_envelope |= record.context.framing > Framing::Plain;

        self.text.extend_from_slice(record.text.as_bytes());
        self.text.push(b'\n');
    }
}

/// Counts the lines of `prefix` that are understood if it is rejoined as `wrapping` says.
fn used_lines(wrapping: Wrapping, prefix: &[u8]) -> usize {
    let text = Sample::of(wrapping.unwrap(prefix, true).0.as_bytes()).text;
    let (mut reader, mut traces) = (LogReader::new(0, year_after(0), true), TraceSet::default());
    reader.set_program(Program::of(&text, "").unwrap_or_default(), year_after(0));

    let taken = reader.advance(&text, &mut traces);
    reader.finish(&text[taken..], &mut traces);
    reader.take_skipped();
    reader.used_lines()
}

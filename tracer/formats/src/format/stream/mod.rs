//! Streams inputs of any size in batches, holding only a window of the input and one batch of spans
//! in memory.

pub(crate) mod enclosed;
mod members;
mod open;
mod pending;
mod sections;
mod whole;

use std::io::{self, BufRead};
use std::vec;

use crate::threads::Threads;
use raftlens_model::TraceSet;

use super::builder::Builder;
use super::builder::report::{self, Warning};
use super::complete::{complete, split_shared_ids};
use super::detect::{self, InputFormat, Kind};
use super::error::FormatError;
use super::file_format::Format;
use super::input::decompress::{self, Compression, Decompressed};
use super::input::window::{Filled, Position, Window};
use super::notice::Notice;
use super::parse::ahead::READ_AHEAD_BYTES;
use super::parse::chunk::Chunk;
use super::reader::Reader;
use crate::format::log_source::LogSource;
use members::Members;
use pending::PendingSpans;
use sections::{BatchSink, Sections};

/// A batch ends early after this many input bytes.
const BATCH_BYTES: usize = 8 << 20;

/// Batch size and size limits for reading.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReadOptions {
    /// Approximate number of spans per [`SpanStream`] batch. The default of 512 keeps a batch in
    /// the CPU cache until it is consumed. A Jaeger trace is never split.
    pub batch_spans: usize,
    /// Maximum size in bytes of an item that must be buffered whole: a span, a skipped non-span
    /// value, a Jaeger JSON trace or, when streaming, a document of a format without an incremental
    /// reader. Defaults to 64 MB; values below 128 KB are raised to that.
    pub most_item_bytes: usize,
    /// Maximum decompressed size in bytes for non-streaming reads; 1 GB by default. It does not
    /// apply to a stream, which does not retain what it has read.
    pub most_unpacked_bytes: u64,
}

impl Default for ReadOptions {
    fn default() -> Self {
        ReadOptions { batch_spans: 512, most_item_bytes: 64 << 20, most_unpacked_bytes: 1 << 30 }
    }
}

/// Reads `input` in batches, detecting its format and compression.
///
/// # Errors
///
/// Returns [`FormatError`] if the format is not supported. Later errors are yielded by the stream.
///
/// # Examples
///
/// ```
/// # mod raftlens_tracer { pub use raftlens_formats::{self as format, internal}; }
/// use raftlens_tracer::format;
/// # let text = r#"{"resourceSpans":[{"scopeSpans":[{"spans":[{"traceId":
/// #   "00000000000000000000000000000001","spanId":"0000000000000001","endTimeUnixNano":"7"}]}]}]}"#;
/// # let file = text.as_bytes();
/// let mut total_ns = 0;
/// for batch in format::stream(file)? {
///     total_ns += batch?.spans.iter().map(|span| span.duration_ns()).sum::<u64>();
/// }
/// assert_eq!(total_ns, 7);
/// # Ok::<(), format::FormatError>(())
/// ```
pub fn stream<R: BufRead>(input: R) -> Result<SpanStream<R>, FormatError> {
    stream_with(input, ReadOptions::default())
}

/// Like [`stream`], with custom limits.
///
/// # Errors
///
/// See [`stream`].
pub fn stream_with<R: BufRead>(
    input: R,
    options: ReadOptions,
) -> Result<SpanStream<R>, FormatError> {
    stream_as(input, &InputFormat::default(), options)
}

/// Like [`stream_with`], in the given format or with a mapping.
///
/// # Errors
///
/// See [`stream`].
pub fn stream_as<R: BufRead>(
    input: R,
    format: &InputFormat,
    options: ReadOptions,
) -> Result<SpanStream<R>, FormatError> {
    SpanStream::open(input, format, options)
}

/// An iterator over batches of spans, each with its own resources. It ends after the first error.
///
/// A trace may be split across batches, except in Jaeger JSON. Complete spans before an error are
/// yielded before the error. Chrome trace events from other producers can only be assembled at the
/// end of the document, so all of them are buffered until then, in a compact encoding if there are
/// many.
pub struct SpanStream<R> {
    window: Window<Decompressed<R>>,
    packing: Option<Compression>,
    kind: &'static Kind,
    format: Format,
    reader: Box<dyn Reader>,
    builder: Builder,
    options: ReadOptions,
    /// Spans that were read but not yet emitted.
    pending_spans: PendingSpans,
    /// The parallel reader, while the input allows it, and the batches that it has produced.
    sections: Option<Sections>,
    section_batches: vec::IntoIter<TraceSet>,
    /// Thread budget for parsing ahead.
    threads: Threads,
    /// Maximum number of bytes to read.
    max_bytes: u64,
    /// Number of spans at the last successful memory check.
    spans_at_last_check: usize,
    has_ended: bool,
    error: Option<FormatError>,
    /// The error of detection, which applies unless the search of the whole input finds a log.
    rejection: Option<FormatError>,
    /// The members of an archive, which are read in place of the window.
    members: Option<Box<Members>>,
}

impl<R: BufRead> SpanStream<R> {
    /// Gives the path of the input, which may say what program wrote a log.
    #[must_use]
    pub fn with_path(mut self, path: &str) -> Self {
        path.clone_into(&mut self.builder.path);
        self
    }

    /// Returns the sources of a log that have ended, with what was read of each.
    pub fn sources(&self) -> &[LogSource] {
        &self.builder.notices.sources
    }

    /// Returns whether the format is unknown and the spans were inferred from field names and
    /// values. Such an input may not be a trace at all.
    pub fn is_inferred(&self) -> bool {
        self.kind.id == detect::INFER
    }

    /// Returns whether the input is a pod's access log: its lines have durations, but no trace IDs. In
    /// a bundle, that is an unrelated program. Call it before the first batch.
    pub fn is_access_log(&mut self) -> bool {
        detect::is_access_log(self.kind, self.window.rest())
    }

    /// Returns whether the input is recognized without inference. Call it before the first batch.
    fn has_known_kind(&mut self) -> bool {
        let is_known = !self.is_inferred() || detect::known_kind(self.window.rest()).is_ok();
        is_known && !self.is_access_log()
    }

    /// Parses OTLP JSON lines, Jaeger and Zipkin lists and Chrome events in parallel, with up to 64
    /// MB of read-ahead. The batches do not depend on the number of threads.
    #[must_use]
    pub fn with_threads(mut self, threads: Threads) -> Self {
        let has_items =
            matches!(self.format, Format::OtlpJsonLines | Format::OtlpJson | Format::JaegerJson);
        self.sections = has_items.then(|| Sections::new(self.kind, threads.clone()));
        if matches!(self.format, Format::ZipkinJson | Format::ChromeJson) {
            self.window.fill_with(READ_AHEAD_BYTES);
        }
        self.threads = threads;
        self
    }

    /// Returns whether [`feed`](Self::feed) can read on. Otherwise, call `next`.
    pub fn can_feed(&self) -> bool {
        self.sections.is_some()
            && self.section_batches.as_slice().is_empty()
            && self.members.is_none()
            && !self.has_ended
            && self.window.taken() as u64 <= self.max_bytes
            && self.reader.is_between_items()
    }

    /// Passes the next few batches, if any, to `prepare` in parallel and then to `consume` in order.
    /// Most batches stay on the thread that parsed them, because moving spans between cores is slow.
    pub fn feed(
        &mut self,
        prepare: &(dyn Fn(&mut TraceSet) + Sync),
        consume: &mut (dyn FnMut(TraceSet) + Send),
    ) {
        let prepare = &|batch: &mut TraceSet, builder: &mut Builder| {
            builder.emitted += batch.spans.len();
            builder.notices.without_start += complete(batch, false);
            *batch = enclosed::open(std::mem::take(batch));
            prepare(batch);
        };
        let consume = &mut |batch: TraceSet| {
            if !batch.spans.is_empty() {
                consume(batch);
            }
        };
        self.read_sections(self.options.batch_spans.max(1), BatchSink { prepare, consume });
    }

    /// Passes the batches of the next sections to `sink`, if parallel reading is possible here.
    fn read_sections(&mut self, batch_spans: usize, sink: BatchSink<'_>) {
        let Some(sections) = self.sections.as_ref().filter(|_| self.can_feed()) else { return };
        if !sections.read(&mut self.window, &*self.reader, &mut self.builder, batch_spans, sink) {
            self.sections = None;
        }
    }

    /// Returns the next batch of the parallel reader, if that can read on.
    fn next_of_sections(&mut self) -> Option<TraceSet> {
        while self.can_feed() {
            let mut batches = Vec::new();
            self.feed(&|_| {}, &mut |batch| batches.push(batch));
            self.section_batches = batches.into_iter();
        }
        self.section_batches.next()
    }

    /// Returns the detected format.
    pub fn format(&self) -> Format {
        self.format
    }

    /// Returns the compression format, if the input is compressed.
    pub fn compression(&self) -> Option<Compression> {
        self.packing
    }

    /// Returns the number of bytes read so far, after decompression.
    pub fn bytes_read(&self) -> usize {
        self.members.as_ref().map_or(self.window.taken(), |members| members.bytes_read())
    }

    /// Returns a description of the input that is more specific than [`format`](Self::format), such
    /// as `console output of OpenTelemetry for Python`.
    pub fn kind(&self) -> &'static str {
        self.kind.name
    }

    /// Returns the notices about skipped data and assumptions so far, in addition to the
    /// [warnings](Self::warnings).
    pub fn notices(&self) -> Vec<Notice> {
        self.builder.all_notices()
    }

    /// Returns the reader's warnings so far. For those that can be derived from the spans, see
    /// [`anomalies`](super::anomalies).
    pub fn warnings(&self) -> Vec<Warning> {
        report::reader_warnings(&self.builder)
    }

    /// Reads until the batch has `max_spans` spans or reaches its approximate byte limit. Returns
    /// whether the input has ended.
    fn fill_batch(&mut self, max_spans: usize, max_bytes: usize) -> Result<bool, FormatError> {
        let outcome = self.read_more(max_spans, max_bytes);
        self.builder.text_faults = self.window.text_faults();
        if !matches!(outcome, Ok(false)) || self.builder.notices.garbled_duration.is_some() {
            self.reader.finish(&mut self.builder);
        }
        if let Some(duration) = self.builder.notices.garbled_duration.take() {
            return Err(FormatError::garbled_duration(&duration));
        }

        let whole_spans = self.builder.whole_spans();
        match outcome {
            Ok(true) if whole_spans == 0 && !self.reader.has_deferred() => {
                self.reason_for_no_spans().map_or(Ok(true), Err)
            }
            Ok(has_ended) => Ok(has_ended),
            Err(error) if self.builder.text_faults.is_mixed => {
                Err(error.in_mixed_encodings().with_whole_spans(whole_spans))
            }
            Err(error) => Err(error.with_whole_spans(whole_spans)),
        }
    }

    /// Returns the error of an input that has ended without spans, unless it is merely empty.
    fn reason_for_no_spans(&mut self) -> Option<FormatError> {
        let notices = &mut self.builder.notices;
        if let Some(message) = notices.reply_error.take() {
            return Some(FormatError::Unknown { found: format!("an error response: {message}") });
        }

        if std::mem::take(&mut notices.without_current_span) > 0 {
            return Some(FormatError::WITHOUT_CURRENT_SPAN);
        }

        if self.builder.text_faults.is_mixed {
            return Some(FormatError::mixed_encodings());
        }

        let is_bundle = std::mem::take(&mut notices.has_only_other_programs);
        match self.rejection.take() {
            None | Some(FormatError::Unknown { .. }) if is_bundle => {
                Some(FormatError::OTHER_PROGRAMS)
            }
            rejection => rejection,
        }
    }

    fn read_more(&mut self, max_spans: usize, max_bytes: usize) -> Result<bool, FormatError> {
        let first_byte = self.window.taken();
        loop {
            let before = self.window.taken();
            let chunk = Chunk { bytes: self.window.rest(), before };
            self.reader.parse_ahead(chunk, &self.threads);
            let (taken, outcome) = self.reader.advance(chunk, &mut self.builder, max_spans);
            match outcome {
                Ok(()) => {
                    self.window.take(taken);
                    return Ok(false);
                }
                Err(fault) if fault.is_truncated() => self.window.take(taken),
                Err(mut fault) => {
                    let position = self.window.position(fault.at);
                    fault.name_kind(self.kind.name, self.format);
                    return Err(FormatError::from_fault(self.format, *fault, position, 0));
                }
            }
            if max_spans == usize::MAX {
                self.check_memory()?;
            }
            let has_enough = self.window.taken() - first_byte >= max_bytes;
            if has_enough && self.reader.may_pause() && !self.builder.traces.spans.is_empty() {
                return Ok(false);
            }
            if self.fill()? == Filled::End {
                return self.end().map(|()| true);
            }
        }
    }

    /// Refills the window, within the size limits.
    fn fill(&mut self) -> Result<Filled, FormatError> {
        let whole_spans = self.builder.whole_spans();
        let read = (self.window.taken() + self.window.rest_bytes()) as u64;
        if let Some(packing) = self.packing
            && read > self.max_bytes
        {
            let limit = self.max_bytes;
            return Err(FormatError::UnpacksToTooMuch { packing, limit, whole_spans });
        }
        match self.window.fill() {
            Filled::Failed => {
                let position = self.window.position(self.window.rest_bytes());
                let error = self.window.take_error().unwrap_or(io::ErrorKind::Other.into());
                if self.packing.is_some() && decompress::is_truncated(&error) {
                    return Err(FormatError::Cut { format: self.format, position, whole_spans });
                }
                Err(failure(error, self.packing, position, whole_spans))
            }
            Filled::Full => Err(FormatError::TooLarge {
                format: self.format,
                position: self.window.position(0),
                limit: self.options.most_item_bytes,
                whole_spans,
            }),
            filled => Ok(filled),
        }
    }

    /// Checks that the input may end where it does.
    fn end(&mut self) -> Result<(), FormatError> {
        let before = self.window.taken();
        let rest = Chunk { bytes: self.window.rest(), before };
        let Err(mut fault) = self.reader.end(rest, &mut self.builder) else { return Ok(()) };
        fault.name_kind(self.kind.name, self.format);
        let at = if fault.is_truncated() { self.window.rest_bytes() } else { fault.at };
        let position = self.window.position(at);
        Err(FormatError::from_fault(self.format, *fault, position, 0))
    }

    /// Returns the reader's next batch, which may be empty.
    fn read_batch(&mut self, batch_spans: usize) -> TraceSet {
        self.reader.allow_deferred();
        if self.reader.has_deferred() {
            return self.deferred_batch();
        }
        let mut max_spans = batch_spans;
        loop {
            let filled = self.fill_batch(max_spans, BATCH_BYTES);
            self.has_ended = !matches!(filled, Ok(false));
            self.error = filled.err();
            if self.has_ended || !self.builder.needs_more_spans() {
                return self.reader.take_batch(&mut self.builder);
            }
            max_spans = self.builder.traces.spans.len() + batch_spans;
        }
    }

    /// Returns the next batch of deferred spans.
    fn deferred_batch(&mut self) -> TraceSet {
        if let Err(fault) = self.reader.build_deferred(&mut self.builder) {
            let position = self.window.position(0);
            self.error = Some(FormatError::from_fault(self.format, *fault, position, 0));
            self.has_ended = true;
        }
        let whole_spans = self.builder.whole_spans();
        self.error = self.error.take().map(|error| error.with_whole_spans(whole_spans));
        self.reader.take_batch(&mut self.builder)
    }
}

/// Builds the error for an input that cannot be read further.
fn failure(
    error: io::Error,
    packing: Option<Compression>,
    position: Position,
    whole_spans: usize,
) -> FormatError {
    match packing {
        // Neither an OS error nor a limit indicates corrupt data.
        Some(packing)
            if error.raw_os_error().is_none() && error.kind() != io::ErrorKind::FileTooLarge =>
        {
            FormatError::Damaged { packing, position, whole_spans, reason: error.to_string() }
        }
        _ => FormatError::Io(error),
    }
}

impl<R: BufRead> Iterator for SpanStream<R> {
    type Item = Result<TraceSet, FormatError>;

    fn next(&mut self) -> Option<Self::Item> {
        if let Some(members) = &mut self.members {
            return members.next(&mut self.builder);
        }
        let batch_spans = self.options.batch_spans.max(1);
        if let Some(batch) = self.pending_spans.next(batch_spans) {
            return Some(Ok(batch));
        }
        while !self.has_ended || self.reader.has_deferred() {
            if let Some(batch) = self.next_of_sections() {
                return Some(Ok(batch));
            }
            let is_zipkin = self.format == Format::ZipkinJson;
            let mut batch = self.read_batch(batch_spans);
            self.builder.notices.without_start += complete(&mut batch, is_zipkin);
            if is_zipkin {
                self.builder.shared_ids += split_shared_ids(&mut batch);
            }
            let batch = enclosed::open(batch);
            let is_split = is_zipkin || self.format == Format::ChromeJson;
            if is_split && batch.spans.len() > 2 * batch_spans {
                self.pending_spans = PendingSpans::new(batch);
                return self.pending_spans.next(batch_spans).map(Ok);
            }
            if !batch.spans.is_empty() {
                return Some(Ok(batch));
            }
        }
        self.error.take().map(Err)
    }
}

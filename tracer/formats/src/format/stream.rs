//! Reads traces of any size in batches: memory holds a window of the input and one batch of spans.

mod members;
mod whole;

use std::io::{self, BufRead};
use std::vec;

use super::builder::Builder;
use super::builder::notices::Notice;
use super::builder::report::{self, Warning};
use super::detect::{self, Kind};
use super::handing_out::HandingOut;
use super::input::unpack::{self, Packing, Unpacked, without_byte_order_mark};
use super::input::window::{Filled, Window};
use super::parse::ahead::PIECE_BYTES;
use super::reader::{Piece, Reader};
use super::sections::Sections;
use super::together::{complete, part_shared_ids};
use super::{Format, FormatError, Position};
use crate::format::enclosed;
use members::Members;
use raftlens_model::TraceSet;
use raftlens_model::threads::Threads;

/// How many bytes are looked at to tell the format.
const DETECT_BYTES: usize = 64 * 1024;
/// A batch ends early when so much text went into it.
const BATCH_BYTES: usize = 8 << 20;
/// How far a reader looks ahead for the number or date format of a column: a quarter of the default
/// window, and about 100,000 rows.
const LOOKAHEAD_BYTES: usize = 16 << 20;

/// Bounds for reading.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReadOptions {
    /// How many spans [`SpanStream`] hands out at a time, about; 512, which are still near the
    /// processor when they are used. A Jaeger trace is never split.
    pub batch_spans: usize,
    /// The most bytes that a thing which must be in memory as a whole may have: a span, a value
    /// beside spans that is passed over, a trace of Jaeger JSON, or in a stream a whole document of
    /// a format that is not read in pieces. 64 MB. No less than 128 KB is taken.
    pub most_item_bytes: usize,
    /// The most bytes that a packed input may unpack to when it is read as a whole; 1 GB. A stream
    /// has no such bound, since it does not keep what it has read.
    pub most_unpacked_bytes: u64,
}

impl Default for ReadOptions {
    fn default() -> Self {
        ReadOptions { batch_spans: 512, most_item_bytes: 64 << 20, most_unpacked_bytes: 1 << 30 }
    }
}

/// Reads the trace in `input` in batches, whatever its format and packing.
///
/// # Errors
///
/// [`FormatError`] when the format is not one that is read; faults further on come from the stream.
///
/// # Examples
///
/// ```
/// # use raftlens_formats as raftlens_tracer;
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

/// As [`stream`], with bounds of your own.
///
/// # Errors
///
/// As [`stream`].
pub fn stream_with<R: BufRead>(
    input: R,
    options: ReadOptions,
) -> Result<SpanStream<R>, FormatError> {
    SpanStream::open(input, None, options)
}

/// Batches of spans, each with its own resources; ends after the first fault.
///
/// The spans of one trace may stand in several batches, except in Jaeger JSON. What is whole before
/// a fault is handed out before the fault is. Chrome trace events of other programs tell what belongs
/// together only at their end, so all of them are in memory by then, packed if they are many.
pub struct SpanStream<R> {
    window: Window<Unpacked<R>>,
    packing: Option<Packing>,
    kind: &'static Kind,
    format: Format,
    reader: Box<dyn Reader>,
    builder: Builder,
    options: ReadOptions,
    /// What was read and not handed out.
    handing_out: HandingOut,
    /// As long as the input can be read in sections, and the batches of those that were.
    sections: Option<Sections>,
    of_sections: vec::IntoIter<TraceSet>,
    /// Where the reader parses ahead.
    threads: Threads,
    /// How many bytes are read at most.
    most_bytes: u64,
    /// With so many spans there was room for more.
    had_room: usize,
    has_ended: bool,
    error: Option<FormatError>,
    /// The members of a ZIP archive, which are read in place of the window.
    members: Option<Box<Members>>,
}

impl<R: BufRead> SpanStream<R> {
    /// Looks at the beginning of `input`, in `format` or in the one that it turns out to be in.
    pub(super) fn open(
        input: R,
        format: Option<Format>,
        options: ReadOptions,
    ) -> Result<Self, FormatError> {
        let (unpacked, archive) = Unpacked::new(input).map_err(FormatError::Io)?;
        let packing = unpacked.packing();
        let mut window = Window::new(unpacked, options.most_item_bytes, packing.is_some());
        while window.rest_bytes() < DETECT_BYTES && window.fill() == Filled::More {}
        if window.rest_bytes() == 0
            && let Some(error) = window.take_error()
        {
            return Err(failure(error, packing, window.position(0), 0));
        }
        let mut builder = Builder::default();
        let (kind, members) = match (archive, format) {
            (Some(archive), _) => {
                let (members, kind) = Members::open(&archive, format, options, &mut builder)?;
                (kind, Some(Box::new(members)))
            }
            (None, Some(format)) => (detect::kind_of(format), None),
            (None, None) => (Self::detect(&mut window, &options)?, None),
        };
        let format = format.unwrap_or(kind.format);
        // A reader that another one feeds with single documents cannot wait for more.
        if matches!(kind.name, detect::FLAT | detect::TABLE) {
            builder.lookahead_bytes = LOOKAHEAD_BYTES.min(options.most_item_bytes / 2);
        }
        if format == Format::OtlpProtobuf {
            window.set_binary();
        } else {
            let mark = window.rest_bytes() - without_byte_order_mark(window.rest()).len();
            window.take(mark);
        }
        let reader = (kind.reader)(window.rest());
        Ok(SpanStream {
            window,
            packing,
            kind,
            format,
            reader,
            builder,
            options,
            handing_out: HandingOut::default(),
            sections: None,
            of_sections: vec::IntoIter::default(),
            threads: Threads::default(),
            most_bytes: u64::MAX,
            had_room: 0,
            has_ended: false,
            error: None,
            members,
        })
    }

    /// Looks at more and more of the input until it says what it is: some files begin with megabytes
    /// of other things.
    fn detect(
        window: &mut Window<Unpacked<R>>,
        options: &ReadOptions,
    ) -> Result<&'static Kind, FormatError> {
        loop {
            let unknown = match detect::kind(window.rest()) {
                Err(error @ FormatError::Unknown { .. }) => error,
                known => return known,
            };
            let may_tell_later = detect::is_open(window.rest());
            let is_full = window.rest_bytes() >= options.most_item_bytes;
            if !may_tell_later || is_full || window.fill() != Filled::More {
                return Err(unknown);
            }
        }
    }

    /// Whether the input is of no known format, and its spans were made out by the words and values of its fields.
    /// It may then be no trace at all.
    pub fn is_inferred(&self) -> bool {
        std::ptr::eq(self.kind, &detect::INFERRED)
    }

    /// Returns whether the input is recognized without inference. Call it before the first batch.
    fn has_known_kind(&mut self) -> bool {
        !self.is_inferred() || detect::known_kind(self.window.rest()).is_ok()
    }

    /// Reads OTLP JSON lines, Jaeger's and Zipkin's lists and Chrome's events on several threads. The batches
    /// are the same for any number of them; up to 64 MB of the input are read ahead.
    #[must_use]
    pub fn with_threads(mut self, threads: Threads) -> Self {
        let has_items =
            matches!(self.format, Format::OtlpJsonLines | Format::OtlpJson | Format::JaegerJson);
        self.sections = has_items.then(|| Sections::new(self.kind, threads.clone()));
        if matches!(self.format, Format::ZipkinJson | Format::ChromeJson) {
            self.window.fill_with(PIECE_BYTES);
        }
        self.threads = threads;
        self
    }

    /// The batches of the next sections, if the input can be read so here.
    fn read_sections(&mut self, batch_spans: usize) -> Option<Vec<TraceSet>> {
        let is_allowed = self.window.taken() as u64 <= self.most_bytes;
        let sections =
            self.sections.as_ref().filter(|_| is_allowed && self.reader.is_between_items())?;
        let batches =
            sections.read(&mut self.window, &*self.reader, &mut self.builder, batch_spans);
        if batches.is_none() {
            self.sections = None;
        }
        batches
    }

    /// The format that was found.
    pub fn format(&self) -> Format {
        self.format
    }

    /// How the input is packed, if it is.
    pub fn packing(&self) -> Option<Packing> {
        self.packing
    }

    /// How many bytes were read so far, after unpacking.
    pub fn bytes_read(&self) -> usize {
        self.members.as_ref().map_or(self.window.taken(), |members| members.bytes_read())
    }

    /// What the input is, in words: `console output of OpenTelemetry for Python` is more than
    /// [`format`](Self::format) can say.
    pub fn kind(&self) -> &'static str {
        self.kind.name
    }

    /// What was left out or taken for granted so far, beyond the [warnings](Self::warnings).
    pub fn notices(&self) -> Vec<Notice> {
        self.builder.told()
    }

    /// What is odd about the input so far, beyond what its spans show: for those see
    /// [`oddities`](super::oddities).
    pub fn warnings(&self) -> Vec<Warning> {
        report::noticed(&self.builder)
    }

    /// Reads until there are `most_spans` spans, or about as many bytes as belong into a batch;
    /// whether the input has ended.
    fn fill_batch(&mut self, most_spans: usize, most_bytes: usize) -> Result<bool, FormatError> {
        let outcome = self.read_on(most_spans, most_bytes);
        if !matches!(outcome, Ok(false)) {
            self.reader.finish(&mut self.builder);
        }
        let whole_spans = self.builder.whole_spans();
        match outcome {
            Ok(true) if whole_spans == 0 => match self.builder.notices.reply_error.take() {
                Some(said) => Err(FormatError::Unknown { found: format!("it says: {said}") }),
                None => Ok(true),
            },
            Ok(has_ended) => Ok(has_ended),
            Err(error) => Err(error.with_whole_spans(whole_spans)),
        }
    }

    fn read_on(&mut self, most_spans: usize, most_bytes: usize) -> Result<bool, FormatError> {
        let first_byte = self.window.taken();
        loop {
            let before = self.window.taken();
            let piece = Piece { bytes: self.window.rest(), before };
            self.reader.parse_ahead(piece, &self.threads);
            let (taken, outcome) = self.reader.advance(piece, &mut self.builder, most_spans);
            match outcome {
                Ok(()) => {
                    self.window.take(taken);
                    return Ok(false);
                }
                Err(fault) if fault.is_cut() => self.window.take(taken),
                Err(mut fault) => {
                    if self.format != Format::OtlpProtobuf {
                        fault.name_encoding(self.window.rest());
                    }
                    let position = self.window.position(fault.at);
                    fault.name_kind(self.kind.name, self.format);
                    return Err(FormatError::from_fault(self.format, *fault, position, 0));
                }
            }
            if most_spans == usize::MAX {
                self.need_room()?;
                self.make_room();
            }
            let has_enough = self.window.taken() - first_byte >= most_bytes;
            if has_enough && self.reader.may_pause() && !self.builder.traces.spans.is_empty() {
                return Ok(false);
            }
            if self.fill()? == Filled::End {
                return self.end().map(|()| true);
            }
        }
    }

    /// Fills the window further, within the bounds.
    fn fill(&mut self) -> Result<Filled, FormatError> {
        let whole_spans = self.builder.whole_spans();
        let read = (self.window.taken() + self.window.rest_bytes()) as u64;
        if let Some(packing) = self.packing
            && read > self.most_bytes
        {
            let limit = self.most_bytes;
            return Err(FormatError::UnpacksToTooMuch { packing, limit, whole_spans });
        }
        match self.window.fill() {
            Filled::Failed => {
                let position = self.window.position(self.window.rest_bytes());
                let error = self.window.take_error().unwrap_or(io::ErrorKind::Other.into());
                if self.packing.is_some() && unpack::is_cut(&error) {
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
        let rest = Piece { bytes: self.window.rest(), before };
        let Err(mut fault) = self.reader.end(rest, &mut self.builder) else { return Ok(()) };
        fault.name_kind(self.kind.name, self.format);
        let at = if fault.is_cut() { self.window.rest_bytes() } else { fault.at };
        let position = self.window.position(at);
        Err(FormatError::from_fault(self.format, *fault, position, 0))
    }

    /// The next batch as its reader gives it, which may be empty.
    fn read_batch(&mut self, usual_spans: usize) -> TraceSet {
        if self.of_sections.as_slice().is_empty() {
            self.of_sections = self.read_sections(usual_spans).unwrap_or_default().into_iter();
        }
        if let Some(batch) = self.of_sections.next() {
            self.builder.handed_out += batch.spans.len();
            return batch;
        }
        self.reader.allow_later();
        if self.reader.has_later() {
            return self.later_batch();
        }
        let mut most_spans = usual_spans;
        loop {
            let filled = self.fill_batch(most_spans, BATCH_BYTES);
            self.has_ended = !matches!(filled, Ok(false));
            self.error = filled.err();
            if self.has_ended || !self.builder.wants_more() {
                return self.reader.take_batch(&mut self.builder);
            }
            most_spans = self.builder.traces.spans.len() + usual_spans;
        }
    }

    /// The next of the spans that the reader has left for later.
    fn later_batch(&mut self) -> TraceSet {
        if let Err(fault) = self.reader.make_later(&mut self.builder) {
            let position = self.window.position(0);
            self.error = Some(FormatError::from_fault(self.format, *fault, position, 0));
            self.has_ended = true;
        }
        let whole_spans = self.builder.whole_spans();
        self.error = self.error.take().map(|it| it.with_whole_spans(whole_spans));
        self.reader.take_batch(&mut self.builder)
    }
}

/// The fault of an input that cannot be read on.
fn failure(
    error: io::Error,
    packing: Option<Packing>,
    position: Position,
    whole_spans: usize,
) -> FormatError {
    match packing {
        // What the system says is no damage.
        Some(packing) if error.raw_os_error().is_none() => {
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
        let usual_spans = self.options.batch_spans.max(1);
        if let Some(batch) = self.handing_out.next(usual_spans) {
            return Some(Ok(batch));
        }
        while !self.has_ended || self.reader.has_later() {
            let is_zipkin = self.format == Format::ZipkinJson;
            let mut batch = self.read_batch(usual_spans);
            self.builder.notices.without_start += complete(&mut batch, is_zipkin);
            if is_zipkin {
                self.builder.shared_ids += part_shared_ids(&mut batch);
            }
            let batch = enclosed::open(batch);
            let is_split = is_zipkin || self.format == Format::ChromeJson;
            if is_split && batch.spans.len() > 2 * usual_spans {
                self.handing_out = HandingOut::new(batch);
                return self.handing_out.next(usual_spans).map(Ok);
            }
            if !batch.spans.is_empty() {
                return Some(Ok(batch));
            }
        }
        self.error.take().map(Err)
    }
}

//! Readers and writers for trace file formats. All of them convert to or from the span model, so no
//! reader depends on a writer.
//!
//! - [`read`] reads a whole input or fails. [`read_partial`] also returns the complete spans before
//!   an error, so a truncated file is still usable.
//! - [`stream`] yields the spans of an input of any size in batches, in bounded memory.
//!   [`OtlpLines`] does the same for JSON lines, one request at a time.
//! - [`write()`] writes to any writer; [`write_file`] writes a file atomically.
//!
//! - [`losses`] counts what a trace set would lose in a format, before it is written.
//!
//! # What each format cannot hold
//!
//! Every writable format preserves all parts of the model that this table does not list. `own tags`
//! means that only raftlens reads the detail back: it is stored in tags named `raftlens.*` in
//! Jaeger JSON, and in `args` in Chrome trace events.
//!
//! | detail | `otlp-jsonl` | `otlp-json` | `otlp-proto` | `jaeger` | `chrome` |
//! |---|---|---|---|---|---|
//! | resources without spans | lost | lost | lost | lost | lost |
//! | spans without an id | lost | lost | lost | lost | lost |
//! | links without an id | kept | kept | kept | own tags | own tags |
//! | empty service names | kept | kept | kept | lost | kept |
//! | times finer than a microsecond | kept | kept | kept | own tags | kept |
//! | spans that end before they start | kept | kept | kept | own tags | own tags |
//! | links with details of their own | kept | kept | kept | own tags | own tags |
//! | links to spans elsewhere | kept | kept | kept | kept | own tags |
//! | attributes that are lists or maps | kept | kept | kept | own tags | kept |
//!
//! OTLP readers reject spans without an id; in the other two formats, our readers assign one. The
//! order of spans and attributes may change, and duplicate resources are merged. Data lost while
//! reading is reported as a [`Warning`] instead: scope attributes, and Chrome's counters and
//! samples.
//!
//! Zipkin is read-only.
//!
//! # Supported OTLP variants
//!
//! | variant | also accepted |
//! |---|---|
//! | JSON, one document or several, JSON lines, a list of requests | upper-case ids, 64-bit integers as numbers or strings, `null` for absent |
//! | Jaeger's api_v3: `{"result":{...}}`, one or several | |
//! | Tempo's JSON: `batches`, `{"trace":{...}}` | ids in base64, names for enums |
//! | protobuf, one request or several | length prefixes, as a varint or four bytes |
//! | files from before 2022 | `instrumentationLibrarySpans` |
//!
//! Any input may be compressed with gzip or zstd. Format and compression are detected from the
//! content.
//!
//! # Limits
//!
//! Values may nest at most 128 levels deep. A stream holds a window of the input, one batch, and a
//! few thousand interned strings; no span may be larger than [`ReadOptions::most_item_bytes`]. A
//! non-streaming read stops when a compressed input expands to more than
//! [`ReadOptions::most_unpacked_bytes`]. An uncompressed input is bounded only by its file size.
//!
//! # Unsupported formats
//!
//! These are recognized and rejected with advice: Jaeger's protobuf and Thrift, Zipkin's protobuf,
//! Perfetto's protobuf, profiles, and archives other than ZIP.

mod among_text;
mod app_map;
mod below_names;
#[doc(hidden)]
pub mod builder;
mod builds;
mod chrome;
mod cpp_spans;
pub(crate) mod detect;
pub mod enclosed;
mod error;
mod field_lines;
mod flat;
mod foreign_documents;
mod giving_back;
mod graphql_tracing;
mod handing_out;
mod har;
mod input;
mod jaeger;
mod logfmt;
mod losses;
mod otlp;
mod outcome;
pub(crate) mod parse;
mod playwright;
mod printed_spans;
pub(crate) mod reader;
mod ruby_spans;
mod sections;
mod slow_log;
mod span_log;
mod store_log;
mod stream;
pub(super) mod table;
mod table_objects;
mod tidb_trace;
mod tidb_trace_rows;
mod tidied;
mod together;
mod whole_file;
mod yaml;
mod zipkin;

use std::fmt;
use std::io::{self, BufRead, BufWriter, Write};
use std::path::Path;
use std::str::FromStr;

use raftlens_model::TraceSet;
use raftlens_model::threads::Threads;

pub use builder::notices::Notice;
pub use builder::report::{ReadReport, Warning, oddities, remove_copies};
pub use detect::detect;
pub use error::{FormatError, WriteFileError};
pub use input::unpack::Packing;
pub use input::window::Position;
pub use losses::{Detail, Fate, Loss, Losses, losses};
pub use otlp::json_lines::OtlpLines;
pub use parse::ids::foreign_trace_id;
pub use stream::{ReadOptions, SpanStream, stream, stream_with};
pub use together::part_shared_ids;
pub use whole_file::write_whole;

#[doc(hidden)]
pub use builder::Interner;
#[doc(hidden)]
pub use otlp::proto_count::count_spans;

/// A trace file format.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum Format {
    /// The OpenTelemetry file format: one JSON `ExportTraceServiceRequest` per line.
    OtlpJsonLines,
    /// One `ExportTraceServiceRequest` as a JSON document.
    OtlpJson,
    /// One `ExportTraceServiceRequest` as protobuf, or several concatenated ones.
    OtlpProtobuf,
    /// The JSON that Jaeger's UI uploads and downloads, and that its `/api/traces` returns.
    JaegerJson,
    /// Chrome's trace events, which Perfetto opens.
    ChromeJson,
    /// Zipkin's version 2 span list; read-only.
    ZipkinJson,
}

impl Format {
    /// All formats, in the order in which help texts list them.
    pub const ALL: [Format; 6] = [
        Format::OtlpJsonLines,
        Format::OtlpJson,
        Format::OtlpProtobuf,
        Format::JaegerJson,
        Format::ChromeJson,
        Format::ZipkinJson,
    ];

    /// Returns the name that [`FromStr`] accepts: `otlp-jsonl`, `otlp-json`, `otlp-proto`,
    /// `jaeger`, `chrome` or `zipkin`.
    pub fn name(self) -> &'static str {
        match self {
            Format::OtlpJsonLines => "otlp-jsonl",
            Format::OtlpJson => "otlp-json",
            Format::OtlpProtobuf => "otlp-proto",
            Format::JaegerJson => "jaeger",
            Format::ChromeJson => "chrome",
            Format::ZipkinJson => "zipkin",
        }
    }

    /// Returns the conventional file extension without the leading dot, such as `otlp.jsonl`.
    pub fn extension(self) -> &'static str {
        match self {
            Format::OtlpJsonLines => "otlp.jsonl",
            Format::OtlpJson => "otlp.json",
            Format::OtlpProtobuf => "otlp.pb",
            Format::JaegerJson => "jaeger.json",
            Format::ChromeJson => "chrome.json",
            Format::ZipkinJson => "zipkin.json",
        }
    }

    /// Infers the format from a file extension: [`Format::extension`], or `.jsonl`, `.pb` and
    /// similar. Returns `None` for plain `.json`, which four formats use.
    pub fn of_path(path: &Path) -> Option<Format> {
        const OTHERS: [(&str, Format); 6] = [
            (".jsonl", Format::OtlpJsonLines),
            (".ndjson", Format::OtlpJsonLines),
            (".pb", Format::OtlpProtobuf),
            (".binpb", Format::OtlpProtobuf),
            (".otlp", Format::OtlpProtobuf),
            (".perfetto.json", Format::ChromeJson),
        ];
        let name = path.file_name()?.to_string_lossy().to_ascii_lowercase();
        let usual = Format::ALL.into_iter().find(|format| {
            name.strip_suffix(format.extension()).is_some_and(|stem| stem.ends_with('.'))
        });
        let other = || OTHERS.iter().find(|(ending, _)| name.ends_with(ending));
        usual.or_else(|| other().map(|(_, format)| *format))
    }

    /// Returns whether [`write()`] supports this format.
    pub fn is_written(self) -> bool {
        self != Format::ZipkinJson
    }
}

impl fmt::Display for Format {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Format::OtlpJsonLines => "OTLP JSON lines",
            Format::OtlpJson => "OTLP JSON",
            Format::OtlpProtobuf => "OTLP protobuf",
            Format::JaegerJson => "Jaeger JSON",
            Format::ChromeJson => "Chrome trace events",
            Format::ZipkinJson => "Zipkin JSON",
        })
    }
}

/// The error for an unknown format name.
#[derive(Debug, thiserror::Error)]
#[error(
    "there is no trace format {0:?}; take one of otlp-jsonl, otlp-json, otlp-proto, jaeger, chrome, zipkin"
)]
pub struct UnknownFormat(pub String);

impl FromStr for Format {
    type Err = UnknownFormat;

    fn from_str(name: &str) -> Result<Self, UnknownFormat> {
        Format::ALL
            .into_iter()
            .find(|format| format.name() == name)
            .ok_or_else(|| UnknownFormat(name.to_owned()))
    }
}

/// Reads a whole input, detecting its format.
///
/// # Errors
///
/// Returns [`FormatError`] if the input is in no supported format, is truncated, or cannot be read.
/// The error has the position and the number of complete spans; [`read_partial`] returns those
/// spans.
pub fn read(input: impl BufRead) -> Result<ReadReport, FormatError> {
    let mut report = read_partial(input);
    match report.error.take() {
        Some(error) => Err(error),
        None => Ok(report),
    }
}

/// Reads all complete spans up to the first error, which is stored in [`ReadReport::error`]. Never
/// fails.
pub fn read_partial(input: impl BufRead) -> ReadReport {
    read_with(input, ReadOptions::default())
}

/// Like [`read_partial`], with custom limits.
pub fn read_with(input: impl BufRead, options: ReadOptions) -> ReadReport {
    read_with_notices(input, options).0
}

/// Like [`read_with`], and also returns notices about skipped data and assumptions.
pub fn read_with_notices(input: impl BufRead, options: ReadOptions) -> (ReadReport, Vec<Notice>) {
    match SpanStream::open(input, None, options) {
        Ok(stream) => opened(stream.read_whole()),
        Err(error) => (ReadReport::failed(error), Vec::new()),
    }
}

/// Like [`read_with_notices`], but in parallel where the format allows; see
/// [`SpanStream::with_threads`].
pub fn read_with_threads(
    input: impl BufRead,
    options: ReadOptions,
    threads: Threads,
) -> (ReadReport, Vec<Notice>) {
    match SpanStream::open(input, None, options) {
        Ok(stream) => opened(stream.with_threads(threads).read_whole()),
        Err(error) => (ReadReport::failed(error), Vec::new()),
    }
}

/// Reads all complete spans up to the first error, in the given format.
pub fn read_as(input: impl BufRead, format: Format) -> ReadReport {
    read_as_with_notices(input, format).0
}

/// Like [`read_as`], and also returns notices about skipped data.
#[doc(hidden)]
pub fn read_as_with_notices(input: impl BufRead, format: Format) -> (ReadReport, Vec<Notice>) {
    match SpanStream::open(input, Some(format), ReadOptions::default()) {
        Ok(stream) => opened(stream.read_whole()),
        Err(error) => (ReadReport::failed(error), Vec::new()),
    }
}

/// Like [`read_as`], but returns the display spans instead of the recorded spans embedded in them;
/// see `reader_view`.
pub fn read_shown_as(input: impl BufRead, format: Format) -> ReadReport {
    match SpanStream::open(input, Some(format), ReadOptions::default()) {
        Ok(stream) => stream.read_whole().0,
        Err(error) => ReadReport::failed(error),
    }
}

/// Replaces display spans with the recorded spans; see [`enclosed`].
fn opened((mut report, notices): (ReadReport, Vec<Notice>)) -> (ReadReport, Vec<Notice>) {
    let shown = report.traces.spans.len();
    report.traces = enclosed::open(report.traces);
    let recorded = report.traces.spans.len();
    if recorded != shown {
        report.error = report.error.map(|error| error.with_whole_spans(recorded));
    }
    (report, notices)
}

/// Writes `traces` in `format`.
///
/// # Errors
///
/// Returns the I/O errors of `output`. Serializing the model itself cannot fail.
pub fn write(traces: &TraceSet, mut output: impl Write, format: Format) -> io::Result<()> {
    write_to(traces, &mut output, format)
}

/// Non-generic to avoid compiling the serializers once per writer type. The internal buffer makes
/// dynamic dispatch cheap.
fn write_to(traces: &TraceSet, output: &mut dyn Write, format: Format) -> io::Result<()> {
    let mut room = BufWriter::with_capacity(1 << 14, output);
    let output = &mut room;
    let written = match format {
        Format::OtlpJsonLines => otlp::json_write::lines(traces, output),
        Format::OtlpJson => otlp::json_write::document(traces, output),
        Format::OtlpProtobuf => otlp::proto_write::document(traces, output),
        Format::JaegerJson => jaeger::write::document(traces, output),
        Format::ChromeJson => chrome::write(traces, output),
        Format::ZipkinJson => {
            Err(io::Error::new(io::ErrorKind::Unsupported, format!("{format} is not written")))
        }
    };
    let written = written.and_then(|()| room.flush());
    // Discard the buffer, so that a failed write is not retried on drop.
    let _ = room.into_parts();
    written
}

/// Writes `traces` to `path` atomically: a temporary file in the same directory is renamed on
/// success and removed on failure.
///
/// # Errors
///
/// Returns [`WriteFileError`], which names the file.
pub fn write_file(traces: &TraceSet, path: &Path, format: Format) -> Result<(), WriteFileError> {
    write_whole(path, |output| write(traces, output, format))
        .map_err(|source| WriteFileError { path: path.to_owned(), source })
}

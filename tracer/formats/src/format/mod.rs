//! Readers and writers for trace file formats. All of them convert to or from the span model, so no
//! reader depends on a writer.
//!
//! - [`read`] reads a whole input or fails. [`read_partial`] also returns the complete spans before
//!   an error, so a truncated file is still usable.
//! - [`stream`] yields the spans of an input of any size in batches, in bounded memory.
//! - [`stream_as`] overrides detection with an [`InputFormat`], or reads a new format with a
//!   mapping.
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
//! [`ReadOptions::most_unpacked_bytes`], and any read at 64 MiB of compressed padding in a row.
//! An uncompressed input is bounded only by its file size.
//!
//! # Unsupported formats
//!
//! These are recognized and rejected with advice: Jaeger's protobuf and Thrift, Zipkin's protobuf,
//! Perfetto's protobuf, profiles, and archives other than tar and ZIP.

pub(crate) mod builder;
mod chrome;
mod complete;
pub mod detect;
pub(crate) mod error;
pub(crate) mod extension;
pub(crate) mod fields;
pub(crate) mod file_format;
pub(crate) mod files;
mod foreign_documents;
pub(crate) mod input;
mod jaeger;
pub(crate) mod log_source;
mod losses;
pub(crate) mod node_spans;
pub(crate) mod normalized_log;
pub(crate) mod notice;
pub(crate) mod notice_collector;
pub(crate) mod otlp;
pub(crate) mod outcome;
pub(crate) mod parse;
pub(crate) mod printed_lines;
pub(crate) mod probe;
pub(crate) mod reader;
mod shrink;
mod stream;
pub(crate) mod time;
pub(crate) mod tracing_log;
mod write;
mod zipkin;

use std::io::BufRead;

use crate::threads::Threads;

pub use builder::report::{ReadReport, Warning, anomalies, remove_duplicates};
pub use complete::split_shared_ids;
pub use detect::{InputFormat, detect};
pub use error::FormatError;
pub use file_format::Format;
pub use input::decompress::Compression;
pub use losses::{Detail, Loss, Losses, Preservation, losses};
pub use notice::Notice;
pub use parse::ids::foreign_trace_id;
pub(crate) use stream::enclosed;
pub use stream::{ReadOptions, SpanStream, stream, stream_as, stream_with};
pub use write::{ChunkWriter, write, write_file};

pub use log_source::LogSource;
pub use node_spans::{name_after_node, tell_nodes_apart};
pub use otlp::proto_request::{count_spans, read_request};
pub use parse::interner::Interner;
pub use time::dates::date_ns;
pub use time::timestamps::moment_ns;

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
    match stream_with(input, options) {
        Ok(stream) => stream.read_to_end(),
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
    match stream_with(input, options) {
        Ok(stream) => stream.with_threads(threads).read_to_end(),
        Err(error) => (ReadReport::failed(error), Vec::new()),
    }
}

/// Reads all complete spans up to the first error, in the given format.
pub fn read_as(input: impl BufRead, format: Format) -> ReadReport {
    read_as_with_notices(input, format).0
}

/// Like [`read_as`], and also returns notices about skipped data.
pub fn read_as_with_notices(input: impl BufRead, format: Format) -> (ReadReport, Vec<Notice>) {
    match stream_as(input, &format.into(), ReadOptions::default()) {
        Ok(stream) => stream.read_to_end(),
        Err(error) => (ReadReport::failed(error), Vec::new()),
    }
}

/// Like [`read_as`], but returns the display spans instead of the recorded spans embedded in them;
/// see `jaeger_export`.
pub fn read_shown_as(input: impl BufRead, format: Format) -> ReadReport {
    match stream_as(input, &format.into(), ReadOptions::default()) {
        Ok(stream) => stream.read_whole().0,
        Err(error) => ReadReport::failed(error),
    }
}

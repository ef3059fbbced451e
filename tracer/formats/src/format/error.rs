//! Errors of reading and writing trace files, with their position and a suggested fix.

use std::io;

use raftlens_model::internal::fault::{Fault, FaultKind};

use super::file_format::Format;
use super::input::decompress::Compression;
use super::input::window::Position;
use super::notice::MIXED_ENCODINGS;
use super::notice_collector::abbreviate;
use super::time::advice_for;

/// An error that prevented reading a trace file, or reading it to the end.
#[derive(Debug, thiserror::Error)]
pub enum FormatError {
    /// An I/O error occurred while reading the input.
    #[error("the trace could not be read: {0}")]
    Io(#[source] io::Error),

    /// The input is empty.
    #[error("the input is empty: expected traces or logs")]
    Empty,

    /// The input is in no known format.
    #[error(
        "not a trace or log in a known format ({found}); for other JSON or CSV, write a mapping \
         (--mapping FILE){}",
        crate::extensions::missing_features()
    )]
    Unknown {
        /// A description of the start of the input.
        found: String,
    },

    /// The format was recognized but is not supported.
    #[error("{dialect} is not read; {advice}")]
    Unsupported {
        /// The format's name.
        dialect: &'static str,
        /// Advice on how to obtain a supported format.
        advice: &'static str,
    },

    /// The input is truncated.
    #[error(
        "{} ends at {position} before it is complete; {whole_spans} spans before it are intact \
         (`raftlens convert --partial` extracts them); copy the file again, or wait until it is written",
        subject(.format)
    )]
    Cut {
        /// The format of the input.
        format: Format,
        /// The position at which the input ends.
        position: Position,
        /// Number of complete spans before the error.
        whole_spans: usize,
    },

    /// The input is not well-formed JSON or protobuf.
    #[error(
        "{} is not well-formed at {position}: {reason}; {whole_spans} spans before it are \
         intact; repair or remove that part",
        subject(.format)
    )]
    Syntax {
        /// The format of the input.
        format: Format,
        /// The position of the syntax error.
        position: Position,
        /// Number of complete spans before the error.
        whole_spans: usize,
        /// A description of the error and of the expected input.
        reason: String,
    },

    /// The input is well-formed, but a value violates the format's schema.
    #[error(
        "{} has an invalid value before {position}: {reason}; {whole_spans} spans before it are \
         intact; correct the program that wrote it, or remove the span",
        subject(.format)
    )]
    Invalid {
        /// The format of the input.
        format: Format,
        /// The position at which reading stopped: right after the value or its enclosing object.
        position: Position,
        /// Number of complete spans before the error.
        whole_spans: usize,
        /// A description of the error and of the expected value.
        reason: String,
    },

    /// An item that must be buffered whole exceeds the size limit.
    #[error(
        "{} has a document, trace or span at {position} that exceeds the limit of {}; \
         {whole_spans} spans before it are intact; split it, or write JSON with one span per line \
         (jq -c '.KEY[]' FILE, where KEY is the list of spans)",
        subject(.format),
        size(*.limit as u64)
    )]
    TooLarge {
        /// The format of the input.
        format: Format,
        /// The position at which the item starts.
        position: Position,
        /// The size limit in bytes.
        limit: usize,
        /// Number of complete spans before the error.
        whole_spans: usize,
    },

    /// A compressed input exceeds the decompressed size limit for non-streaming reads.
    #[error(
        "the {packing} input decompresses to more than the limit of {}; {whole_spans} spans \
         within it are intact; decompress the file first",
        size(*.limit)
    )]
    UnpacksToTooMuch {
        /// The compression format.
        packing: Compression,
        /// The decompressed size limit in bytes.
        limit: u64,
        /// Number of complete spans before the error.
        whole_spans: usize,
    },

    /// A compressed input is corrupt.
    #[error(
        "the {packing} input is damaged: {reason}; what comes before {position} was \
         decompressed, with {whole_spans} intact spans; copy the file again"
    )]
    Damaged {
        /// The compression format.
        packing: Compression,
        /// The position up to which decompression succeeded.
        position: Position,
        /// Number of complete spans before the error.
        whole_spans: usize,
        /// The decompressor's error message.
        reason: String,
    },

    /// A line of OTLP JSON lines exceeds the length limit.
    #[error(
        "line {line} of the OTLP JSON lines is longer than {limit} bytes; {whole_spans} spans \
         before it are intact; split the request that it holds"
    )]
    LineTooLong {
        /// The 1-based line number.
        line: usize,
        /// The line length limit in bytes.
        limit: usize,
        /// Number of complete spans before the error.
        whole_spans: usize,
    },
}

/// Returns the subject of an error message. Many inputs have no format of their own and are classed
/// as OTLP JSON; their errors name the actual kind.
fn subject(format: &Format) -> String {
    match format {
        Format::OtlpJson => "the trace".to_owned(),
        format => format!("the {format}"),
    }
}

/// Writes a size limit in MiB if it is a whole number of them, and otherwise in bytes.
fn size(bytes: u64) -> String {
    const MIB: u64 = 1 << 20;
    if bytes.is_multiple_of(MIB) {
        format!("{} MiB", bytes / MIB)
    } else {
        format!("{bytes} bytes")
    }
}

/// The dialect of a `tracing` log that has no close events.
pub const UNCLOSED_SPANS: &str = "a log of tracing-subscriber without ended spans";

/// The dialect of an archive inside an archive.
pub(super) const NESTED_ARCHIVE: &str = "a nested archive";

/// The dialect of `kubectl get -o json`.
pub(super) const RESOURCES: &str = "a list of Kubernetes resources";
/// The dialect of a bundle or an export whose programs are all unknown.
const OTHER_PROGRAMS: &str = "a log bundle or export without a line of a known store";

impl FormatError {
    /// The error for a bundle or an export whose programs are all unknown.
    pub(super) const OTHER_PROGRAMS: FormatError = FormatError::Unsupported {
        dialect: OTHER_PROGRAMS,
        advice: "pass the logs of etcd, kube-apiserver, TiKV or another store, such as those of \
                 kubectl -n kube-system logs -l component=etcd --prefix --tail=-1",
    };

    /// The error for a JSON log of `tracing` whose close events do not name their span.
    pub(super) const WITHOUT_CURRENT_SPAN: FormatError = FormatError::Unsupported {
        dialect: "a JSON log of tracing-subscriber without the names of its spans",
        advice: "remove .with_current_span(false) from the subscriber",
    };

    /// Whether the input may be an ordinary file or log that was never meant to have spans.
    pub fn is_unrelated(&self) -> bool {
        matches!(
            self,
            FormatError::Empty
                | FormatError::Unknown { .. }
                | FormatError::Unsupported {
                    dialect: UNCLOSED_SPANS | RESOURCES | OTHER_PROGRAMS,
                    ..
                }
        )
    }

    /// Whether the input has or may have spans that could not be read.
    #[doc(hidden)]
    pub fn is_loss(&self) -> bool {
        match self {
            FormatError::Unsupported { dialect, .. } => *dialect == NESTED_ARCHIVE,
            error => !error.is_unrelated(),
        }
    }

    /// Returns the number of complete spans before the error.
    pub fn whole_spans(&self) -> usize {
        match self {
            FormatError::Io(_)
            | FormatError::Empty
            | FormatError::Unknown { .. }
            | FormatError::Unsupported { .. } => 0,
            FormatError::Cut { whole_spans, .. }
            | FormatError::Syntax { whole_spans, .. }
            | FormatError::Invalid { whole_spans, .. }
            | FormatError::TooLarge { whole_spans, .. }
            | FormatError::UnpacksToTooMuch { whole_spans, .. }
            | FormatError::Damaged { whole_spans, .. }
            | FormatError::LineTooLong { whole_spans, .. } => *whole_spans,
        }
    }

    /// Returns this error with the number of complete spans set to `count`.
    pub(super) fn with_whole_spans(mut self, count: usize) -> Self {
        match &mut self {
            FormatError::Io(_)
            | FormatError::Empty
            | FormatError::Unknown { .. }
            | FormatError::Unsupported { .. } => {}
            FormatError::Cut { whole_spans, .. }
            | FormatError::Syntax { whole_spans, .. }
            | FormatError::Invalid { whole_spans, .. }
            | FormatError::TooLarge { whole_spans, .. }
            | FormatError::UnpacksToTooMuch { whole_spans, .. }
            | FormatError::Damaged { whole_spans, .. }
            | FormatError::LineTooLong { whole_spans, .. } => *whole_spans = count,
        }
        self
    }

    /// Returns the error for a text whose encoding changes, and of which nothing could be read.
    pub(super) fn mixed_encodings() -> Self {
        FormatError::Io(io::Error::new(io::ErrorKind::InvalidData, MIXED_ENCODINGS))
    }

    /// Names the cause of a parser's error in a text whose encoding changes.
    pub(super) fn in_mixed_encodings(self) -> Self {
        match self {
            FormatError::Cut { format, position, whole_spans }
            | FormatError::Syntax { format, position, whole_spans, .. }
            | FormatError::Invalid { format, position, whole_spans, .. } => {
                let reason = MIXED_ENCODINGS.to_owned();
                FormatError::Syntax { format, position, whole_spans, reason }
            }
            error => error,
        }
    }

    /// Returns the error for a duration with an unknown unit.
    pub(super) fn garbled_duration(duration: &str) -> Self {
        let reason = format!(
            "the duration {:?} has an unknown unit; {}",
            abbreviate(duration),
            advice_for(duration)
        );
        FormatError::Io(io::Error::new(io::ErrorKind::InvalidData, reason))
    }

    /// Converts a parser fault to an error with its position in the input.
    pub(super) fn from_fault(
        format: Format,
        fault: Fault,
        position: Position,
        whole_spans: usize,
    ) -> Self {
        match fault.kind {
            FaultKind::Cut => FormatError::Cut { format, position, whole_spans },
            FaultKind::Syntax(reason) => {
                FormatError::Syntax { format, position, whole_spans, reason: reason.into_owned() }
            }
            FaultKind::Invalid(reason) => {
                FormatError::Invalid { format, position, whole_spans, reason: reason.into_owned() }
            }
            FaultKind::OutOfMemory(reason) => {
                FormatError::Io(io::Error::new(io::ErrorKind::OutOfMemory, reason))
            }
        }
    }
}

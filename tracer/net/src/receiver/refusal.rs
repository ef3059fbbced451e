//! Rejection reasons and their gRPC and HTTP status codes.

use std::fmt;

use hyper::StatusCode;
use tonic::{Code, Status};

/// The reason a request was rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum Reason {
    /// The body is not a valid trace export request.
    Malformed,
    /// Its content type is neither protobuf nor JSON.
    ContentType,
    /// Its compression is unsupported.
    Encoding,
    /// It exceeds the size limit.
    TooLarge,
    /// It is not for traces. Metrics, logs and profiles are acknowledged and discarded, because an
    /// SDK would otherwise log an error for each export.
    NotTraces,
    /// The body timed out, or the client disconnected.
    Incomplete,
    /// No capacity became available in time.
    Overloaded,
    /// The file could not be written.
    NotWritten,
}

impl Reason {
    /// All reasons, in reporting order.
    pub const ALL: [Reason; 8] = [
        Reason::Malformed,
        Reason::ContentType,
        Reason::Encoding,
        Reason::TooLarge,
        Reason::NotTraces,
        Reason::Incomplete,
        Reason::Overloaded,
        Reason::NotWritten,
    ];

    /// Machine-readable name in snake case.
    pub fn name(self) -> &'static str {
        match self {
            Reason::Malformed => "malformed",
            Reason::ContentType => "content_type",
            Reason::Encoding => "encoding",
            Reason::TooLarge => "too_large",
            Reason::NotTraces => "not_traces",
            Reason::Incomplete => "incomplete",
            Reason::Overloaded => "overloaded",
            Reason::NotWritten => "not_written",
        }
    }

    /// Whether the same request may be accepted later.
    pub(super) fn is_retryable(self) -> bool {
        matches!(self, Reason::Overloaded | Reason::NotWritten)
    }

    pub(super) fn code(self) -> Code {
        match self {
            Reason::Malformed | Reason::ContentType => Code::InvalidArgument,
            Reason::Encoding | Reason::NotTraces => Code::Unimplemented,
            Reason::Incomplete => Code::DeadlineExceeded,
            // OTLP clients retry this code only with retry info, so oversized requests do not loop.
            Reason::TooLarge | Reason::Overloaded => Code::ResourceExhausted,
            Reason::NotWritten => Code::Unavailable,
        }
    }

    /// Maps a gRPC status, ours or tonic's, to a reason.
    pub(super) fn from_status(status: &Status) -> Reason {
        match status.code() {
            Code::OutOfRange => Reason::TooLarge,
            // Tonic returns this for a message too large after decompression; ours has retry info.
            Code::ResourceExhausted if status.details().is_empty() => Reason::TooLarge,
            Code::ResourceExhausted => Reason::Overloaded,
            Code::Unimplemented => Reason::NotTraces,
            Code::Cancelled | Code::DeadlineExceeded => Reason::Incomplete,
            Code::Unavailable => Reason::NotWritten,
            _ => Reason::Malformed,
        }
    }

    pub(super) fn status(self) -> StatusCode {
        match self {
            Reason::Malformed => StatusCode::BAD_REQUEST,
            Reason::ContentType | Reason::Encoding => StatusCode::UNSUPPORTED_MEDIA_TYPE,
            Reason::TooLarge => StatusCode::PAYLOAD_TOO_LARGE,
            Reason::NotTraces => StatusCode::NOT_FOUND,
            // One of the status codes that exporters retry.
            Reason::Incomplete => StatusCode::GATEWAY_TIMEOUT,
            Reason::Overloaded | Reason::NotWritten => StatusCode::SERVICE_UNAVAILABLE,
        }
    }
}

impl fmt::Display for Reason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Reason::Malformed => "malformed",
            Reason::ContentType => "neither protobuf nor JSON",
            Reason::Encoding => "unsupported compression",
            Reason::TooLarge => "too large",
            Reason::NotTraces => "not for traces",
            Reason::Incomplete => "incomplete",
            Reason::Overloaded => "overloaded",
            Reason::NotWritten => "could not be written",
        })
    }
}

/// A rejected request.
#[derive(Debug)]
pub(super) struct Refusal {
    pub(super) reason: Reason,
    /// Message for the client: the problem and what is expected.
    pub(super) message: String,
}

impl Refusal {
    pub(super) fn new(reason: Reason, message: impl Into<String>) -> Self {
        Refusal { reason, message: message.into() }
    }
}

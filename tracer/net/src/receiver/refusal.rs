//! Rejection reasons and their gRPC and HTTP status codes.

use std::fmt;

use hyper::StatusCode;
use tonic::{Code, Status};

raftlens_model::enum_table! {
    /// The reason a request was rejected.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
    pub enum Reason {
        /// The body is not a valid trace export request.
        Malformed = ["malformed", "malformed"],
        /// Its content type is neither protobuf nor JSON.
        ContentType = ["content_type", "neither protobuf nor JSON"],
        /// Its compression is unsupported.
        Encoding = ["encoding", "unsupported compression"],
        /// It exceeds the size limit.
        TooLarge = ["too_large", "too large"],
        /// It is not for traces. Metrics, logs and profiles are acknowledged and discarded, because an
        /// SDK would otherwise log an error for each export.
        NotTraces = ["not_traces", "not for traces"],
        /// The body timed out, or the client disconnected.
        Incomplete = ["incomplete", "incomplete"],
        /// No capacity became available in time.
        Overloaded = ["overloaded", "overloaded"],
        /// The file could not be written.
        NotWritten = ["not_written", "could not be written"],
    }

    /// All reasons, in reporting order.
    pub const ALL;
    /// Machine-readable name in snake case.
    pub fn name = 0;
    /// Returns it in words.
    fn description = 1;
}

impl Reason {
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
        f.write_str(self.description())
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

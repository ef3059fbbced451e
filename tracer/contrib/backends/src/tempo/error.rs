//! Tempo errors, with suggested fixes.

use raftlens_formats::FormatError;

use super::VARIABLES;

/// A failed Tempo query.
#[derive(Debug, thiserror::Error)]
pub enum TempoError {
    /// The URL or one of its parameters is invalid.
    #[error("{0}; expected tempo:http://HOST:3200?service=NAME&minDuration=500ms")]
    Address(String),
    /// The headers environment variable is malformed.
    #[error("{VARIABLES}HEADERS: expected name=value,name=value")]
    Headers,
    /// The server is unreachable or timed out.
    #[error("Tempo at {address} cannot be reached: {reason}")]
    Unreachable {
        /// The server's address.
        address: String,
        /// The connection error.
        reason: String,
    },
    /// Tempo returned an error status.
    #[error("Tempo returned {status}: {body}")]
    Status {
        /// The HTTP status code.
        status: u16,
        /// The start of the body.
        body: String,
    },
    /// Nothing matches.
    #[error("Tempo has no trace for {0}; widen the query, for instance with a longer lookback")]
    NoTraces(String),
    /// The response is malformed.
    #[error("invalid response from Tempo: {0}")]
    Format(#[from] FormatError),
}

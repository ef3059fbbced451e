//! Why a running Tempo gave no traces, and what to do about it.

use super::HEADERS;
use raftlens_formats::format::FormatError;

/// Traces could not be read from a running Tempo.
#[derive(Debug, thiserror::Error)]
pub enum TempoError {
    /// The address or one of its parameters makes no sense.
    #[error("{0}; expected tempo:http://HOST:3200?service=NAME&minDuration=500ms")]
    Address(String),
    /// The variable with headers cannot be read.
    #[error("{HEADERS} is not a list of name=value, separated by commas")]
    Headers,
    /// Nobody answers, or not in time.
    #[error("Tempo at {address} cannot be reached: {reason}")]
    Unreachable {
        /// Where.
        address: String,
        /// What the connection said.
        reason: String,
    },
    /// Tempo refused.
    #[error("Tempo answered {status}: {body}")]
    Status {
        /// The status of HTTP.
        status: u16,
        /// How the body begins.
        body: String,
    },
    /// Nothing matches.
    #[error("Tempo has no trace for {0}; widen the query, for instance with a longer lookback")]
    NoTraces(String),
    /// The answer is damaged.
    #[error("Tempo's answer: {0}")]
    Format(#[from] FormatError),
}

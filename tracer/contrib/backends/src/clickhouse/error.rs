//! ClickHouse errors, with suggested fixes.

use std::time::Duration;

/// A failed ClickHouse query.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ClickHouseError {
    /// The URL or one of its parameters is invalid.
    #[error("{0}; expected clickhouse:http://HOST:8123/DATABASE?service=NAME&since=1h")]
    Address(String),
    /// An environment variable is invalid.
    #[error("{0}")]
    Variable(String),
    /// The server is unreachable.
    #[error(
        "ClickHouse at {address} cannot be reached: {reason}; use its HTTP interface, usually on port \
         8123, or 8443 with https"
    )]
    Unreachable {
        /// The server's address.
        address: String,
        /// The connection error.
        reason: String,
    },
    /// No response, not even an error, arrived in time.
    #[error("ClickHouse at {address} did not respond within {waited:?}; {REDUCE}")]
    Timeout {
        /// The server's address.
        address: String,
        /// The timeout that expired.
        waited: Duration,
    },
    /// ClickHouse returned an error.
    #[error("ClickHouse: {message}{}", advice(*.code))]
    Refused {
        /// ClickHouse error code; zero if there was none.
        code: u32,
        /// The error message, truncated.
        message: String,
    },
    /// The response has an unexpected format.
    #[error("unexpected response from ClickHouse: {0}")]
    Answer(String),
    /// No spans match.
    #[error("ClickHouse has {0}; try a longer range, such as since=1d")]
    NoSpans(String),
}

/// Advice for a query that exceeds its resource limits.
const REDUCE: &str = "narrow the query (since=15m, service=NAME) or raise its limits (timeout=, maxRows=, maxMemory=)";

impl ClickHouseError {
    /// The ClickHouse error code, if any.
    pub(crate) fn code(&self) -> Option<u32> {
        match self {
            ClickHouseError::Refused { code, .. } => Some(*code),
            _ => None,
        }
    }

    /// Whether the user may not change settings, or not to these values.
    pub(super) fn is_about_settings(&self) -> bool {
        matches!(self.code(), Some(READONLY | SETTING_CONSTRAINT))
    }

    /// Whether a table is missing or access to it is denied.
    pub(super) fn is_about_table(&self) -> bool {
        matches!(self.code(), Some(UNKNOWN_TABLE | ACCESS_DENIED))
    }
}

const UNKNOWN_TABLE: u32 = 60;
const READONLY: u32 = 164;
const SETTING_CONSTRAINT: u32 = 452;
const ACCESS_DENIED: u32 = 497;

/// Suggested fix for an error code.
fn advice(code: u32) -> String {
    let advice = match code {
        UNKNOWN_TABLE => "set table=NAME: spans for Jaeger, distributed_signoz_index_v3 for SigNoz",
        81 => "the path selects the database, as in http://HOST:8123/otel",
        158 | 159 | 241 | 307 => REDUCE,
        192 | 193 | 194 | 516 => "set CLICKHOUSE_USER and CLICKHOUSE_PASSWORD",
        ACCESS_DENIED => "the user needs SELECT on the span table",
        _ => return String::new(),
    };
    format!("; {advice}")
}

/// Parses a ClickHouse error message: `Code: 60. DB::Exception: ...`.
pub(super) fn server_error(text: &str) -> ClickHouseError {
    /// Characters shown: the message starts with the error and continues with the query.
    const SHOWN: usize = 300;
    let start = text.find("Code: ").unwrap_or(0);
    let rest = &text[start..];
    let digits = rest.strip_prefix("Code: ").unwrap_or_default();
    let end = digits.find(|character: char| !character.is_ascii_digit()).unwrap_or(digits.len());
    let code = digits[..end].parse().unwrap_or(0);
    let rest = rest.split_once("DB::Exception: ").map_or(rest, |(_, rest)| rest);
    let words: Vec<&str> = rest.split_whitespace().collect();
    let message: String = words.join(" ").chars().take(SHOWN).collect();
    let message = if message.is_empty() { "empty response".to_owned() } else { message };
    ClickHouseError::Refused { code, message }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn server_error_suggests_a_fix() {
        let text = "Code: 516. DB::Exception: ann: Authentication failed: password is incorrect. \
                    (AUTHENTICATION_FAILED)";
        let error = server_error(text);
        assert_eq!(error.code(), Some(516));
        assert!(error.to_string().contains("CLICKHOUSE_PASSWORD"), "{error}");
        assert!(server_error("Code: 164. DB::Exception: Cannot modify").is_about_settings());
        assert_eq!(server_error("<html>\n no").to_string(), "ClickHouse: <html> no");
    }
}

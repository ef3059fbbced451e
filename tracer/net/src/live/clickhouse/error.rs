//! Why ClickHouse gave no answer, and what to do about it.

use std::time::Duration;

/// An answer could not be had from ClickHouse.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ClickHouseError {
    /// The address or one of its parameters makes no sense.
    #[error("{0}; expected clickhouse:http://HOST:8123/DATABASE?service=NAME&since=1h")]
    Address(String),
    /// A variable cannot be read.
    #[error("{0}")]
    Variable(String),
    /// Nobody answers.
    #[error(
        "ClickHouse at {address} cannot be reached: {reason}; it answers over HTTP, usually at port 8123, \
         or 8443 with https"
    )]
    Unreachable {
        /// Where.
        address: String,
        /// What the connection said.
        reason: String,
    },
    /// No answer came in time, not even that there will be none.
    #[error("ClickHouse at {address} did not answer within {waited:?}; {LESS}")]
    Timeout {
        /// Where.
        address: String,
        /// How long was waited.
        waited: Duration,
    },
    /// ClickHouse refused.
    #[error("ClickHouse: {message}{}", advice(*.code))]
    Refused {
        /// ClickHouse's own number for the reason; zero if there was none.
        code: u32,
        /// What it said, shortened.
        message: String,
    },
    /// The answer has another form than what was asked for.
    #[error("ClickHouse's answer cannot be read: {0}")]
    Answer(String),
    /// There are no spans like that.
    #[error("ClickHouse has {0}; look further back with since=, such as since=1d")]
    NoSpans(String),
}

/// How a question costs less, or may cost more.
const LESS: &str =
    "ask about less (since=15m, service=NAME) or allow more (timeout=, maxRows=, maxMemory=)";

impl ClickHouseError {
    /// ClickHouse's own number for a reason.
    pub(crate) fn code(&self) -> Option<u32> {
        match self {
            ClickHouseError::Refused { code, .. } => Some(*code),
            _ => None,
        }
    }

    /// Whether the server lets this user change no settings, or not this far.
    pub(super) fn is_about_settings(&self) -> bool {
        matches!(self.code(), Some(READONLY | SETTING_CONSTRAINT))
    }

    /// Whether a table is not there, or not for this user.
    pub(super) fn is_about_table(&self) -> bool {
        matches!(self.code(), Some(UNKNOWN_TABLE | ACCESS_DENIED))
    }
}

const UNKNOWN_TABLE: u32 = 60;
const READONLY: u32 = 164;
const SETTING_CONSTRAINT: u32 = 452;
const ACCESS_DENIED: u32 = 497;

/// What mends a refusal, by its number.
fn advice(code: u32) -> String {
    let advice = match code {
        UNKNOWN_TABLE => "the table is named by table=NAME",
        81 => "the database is named by the path, as in http://HOST:8123/otel",
        158 | 159 | 241 | 307 => LESS,
        192 | 193 | 194 | 516 => "set CLICKHOUSE_USER and CLICKHOUSE_PASSWORD",
        ACCESS_DENIED => "the user needs SELECT on the table of spans",
        _ => return String::new(),
    };
    format!("; {advice}")
}

/// The refusal that a text is, as ClickHouse writes it: `Code: 60. DB::Exception: ...`.
pub(super) fn refusal(text: &str) -> ClickHouseError {
    /// How much of it is shown: the beginning says what it is, and the query comes after it.
    const SHOWN: usize = 300;
    let begin = text.find("Code: ").unwrap_or(0);
    let said = &text[begin..];
    let digits = said.strip_prefix("Code: ").unwrap_or_default();
    let end = digits.find(|it: char| !it.is_ascii_digit()).unwrap_or(digits.len());
    let code = digits[..end].parse().unwrap_or(0);
    let said = said.split_once("DB::Exception: ").map_or(said, |(_, said)| said);
    let words: Vec<&str> = said.split_whitespace().collect();
    let message: String = words.join(" ").chars().take(SHOWN).collect();
    let message = if message.is_empty() { "an empty answer".to_owned() } else { message };
    ClickHouseError::Refused { code, message }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refusal_says_what_mends_it() {
        let text = "Code: 516. DB::Exception: ann: Authentication failed: password is incorrect. \
                    (AUTHENTICATION_FAILED)";
        let error = refusal(text);
        assert_eq!(error.code(), Some(516));
        assert!(error.to_string().contains("CLICKHOUSE_PASSWORD"), "{error}");
        assert!(refusal("Code: 164. DB::Exception: Cannot modify").is_about_settings());
        assert_eq!(refusal("<html>\n no").to_string(), "ClickHouse: <html> no");
    }
}

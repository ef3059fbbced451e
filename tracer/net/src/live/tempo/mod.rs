//! Reads traces from a running Grafana Tempo. Tempo selects, by TraceQL; what it selected is fetched
//! trace by trace.
//!
//! ```no_run
//! use raftlens_tracer::live::TempoQuery;
//!
//! # fn main() -> Result<(), raftlens_tracer::live::TempoError> {
//! let query: TempoQuery = "tempo:http://127.0.0.1:3200?service=shop&minDuration=500ms".parse()?;
//! println!("{} spans", query.fetch()?.traces.spans.len());
//! # Ok(())
//! # }
//! ```
//!
//! | parameter | meaning | default |
//! |---|---|---|
//! | `service` | the service of a span in the trace | any |
//! | `minDuration`, `maxDuration` | how long the trace took, e.g. `500ms` | any |
//! | `q` | a query of TraceQL, instead of these three | |
//! | `lookback` | how far back, e.g. `15m`, `3d` | `1h` |
//! | `limit` | at most so many traces | 200 |
//! | `traceID` | this trace and no search; may be repeated | |
//! | `timeout` | how long an answer may take | `60s` |
//!
//! Headers, for a tenant or a token, are taken from the variable `RAFTLENS_TEMPO_HEADERS`, such as
//! `X-Scope-OrgID=team-a,Authorization=Bearer%20...`; they are never printed.
//!
//! Tempo searches no more than a week at a time, or whatever its operator has set; a longer `lookback`
//! becomes several searches, the latest first.
//!
//! This follows Tempo's documented interface, and was tried against its documented answers, not against
//! a running Tempo.

mod address;
mod connection;
mod error;
#[cfg(feature = "clickhouse")]
pub(crate) mod metrics;
#[cfg(test)]
mod tests;

use std::time::{SystemTime, UNIX_EPOCH};

use connection::Connection;
use raftlens_formats::format::ReadReport;

pub use address::TempoQuery;
pub use error::TempoError;

/// What an input begins with that is a running Tempo and not a file.
pub const TEMPO_SCHEME: &str = "tempo:";
/// Headers that go with each request.
const HEADERS: &str = "RAFTLENS_TEMPO_HEADERS";

/// The clock of whoever made the spans may be ahead of this one.
const CLOCK_TOLERANCE_S: u64 = 60;

/// What Tempo gave.
#[derive(Debug)]
#[non_exhaustive]
pub struct TempoFetched {
    /// The spans, and what is odd about them. Its `error` is empty.
    pub report: ReadReport,
    /// The ids of traces that were asked for, or selected, and are not there.
    pub missing: Vec<String>,
    /// Whether there are as many traces as were asked for, so that there may be more.
    pub is_limit_reached: bool,
}

impl TempoQuery {
    /// Fetches the traces.
    ///
    /// # Errors
    ///
    /// [`TempoError`], also when there are no traces.
    pub fn fetch(&self) -> Result<ReadReport, TempoError> {
        self.fetch_told().map(|fetched| fetched.report)
    }

    /// Fetches the traces, and says what of them is not there.
    ///
    /// # Errors
    ///
    /// [`TempoError`], also when there are no traces.
    pub fn fetch_told(&self) -> Result<TempoFetched, TempoError> {
        let connection = Connection::new(self)?;
        let now_s = now_s();
        let period_s = now_s.saturating_sub(self.lookback.as_secs())..now_s + CLOCK_TOLERANCE_S;
        let ids = match self.trace_ids.is_empty() {
            true => connection.search(&self.trace_ql(), period_s, self.limit)?,
            false => self.trace_ids.iter().map(ToString::to_string).collect(),
        };
        let (Some(report), missing) = connection.traces(&ids)? else {
            let named = self.trace_ids.iter().map(|id| format!("traceID={id}"));
            let asked = if self.trace_ids.is_empty() {
                self.trace_ql()
            } else {
                named.collect::<Vec<_>>().join("&")
            };
            return Err(TempoError::NoTraces(asked));
        };
        let is_limit_reached = self.trace_ids.is_empty() && ids.len() >= self.limit;
        Ok(TempoFetched { report, missing, is_limit_reached })
    }
}

fn now_s() -> u64 {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_secs()
}

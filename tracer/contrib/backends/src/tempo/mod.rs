//! Reads traces from Grafana Tempo: runs a TraceQL search, then fetches each trace by ID.
//!
//! ```no_run
//! use raftlens_backends::tempo::TempoQuery;
//!
//! # fn main() -> Result<(), raftlens_backends::tempo::TempoError> {
//! let query: TempoQuery = "tempo:http://127.0.0.1:3200?service=shop&minDuration=500ms".parse()?;
//! println!("{} spans", query.fetch()?.traces.spans.len());
//! # Ok(())
//! # }
//! ```
//!
//! | parameter | meaning | default |
//! |---|---|---|
//! | `service` | the service of a span in the trace; may be repeated | any |
//! | `minDuration`, `maxDuration` | how long the trace took, e.g. `500ms` | any |
//! | `q` | a TraceQL query, instead of these three | |
//! | `lookback` | how far back, e.g. `15m`, `3d` | `1h` |
//! | `limit` | maximum number of traces | 200 |
//! | `traceID` | this trace and no search; may be repeated | |
//! | `timeout` | response timeout | `60s` |
//!
//! Headers for a tenant or token come from `RAFTLENS_TEMPO_HEADERS`, such as
//! `X-Scope-OrgID=team-a,Authorization=Bearer%20...`; they are never printed. `https://` uses the
//! system trust store, or `RAFTLENS_TEMPO_CERTIFICATE`.
//!
//! Tempo limits a search to one week, or to its configured maximum. A longer `lookback` is split
//! into several searches, newest first.
//!
//! The client follows Tempo's documented API. It was tested against the documented responses, not
//! against a running Tempo.

mod address;
mod backend;
mod connection;
mod error;
pub(crate) mod metrics;
#[cfg(test)]
mod tests;

use std::time::{SystemTime, UNIX_EPOCH};

use raftlens_formats::ReadReport;

use connection::TempoConnection;
pub use raftlens_net::internal::live::TEMPO_SCHEME;
use raftlens_net::internal::live::time::SECOND_NS;

pub use address::TempoQuery;
pub use error::TempoError;

/// Prefix of the variables for headers and certificates.
const VARIABLES: &str = "RAFTLENS_TEMPO_";

/// Traces fetched from Tempo.
#[derive(Debug)]
#[non_exhaustive]
pub struct TempoFetched {
    /// The spans and any warnings. Its `error` is `None`.
    pub report: ReadReport,
    /// IDs of traces that were requested or matched by the search, but not found.
    pub missing: Vec<String>,
    /// IDs of traces that Tempo refused to return because they exceed `max_bytes_per_trace`.
    pub oversized: Vec<String>,
    /// Whether the trace limit was reached, so that more traces may exist.
    pub is_limit_reached: bool,
}

impl TempoQuery {
    /// Fetches the traces.
    ///
    /// # Errors
    ///
    /// [`TempoError`], including when there are no traces.
    pub fn fetch(&self) -> Result<ReadReport, TempoError> {
        self.fetch_with_details().map(|fetched| fetched.report)
    }

    /// Fetches the traces and reports which are missing.
    ///
    /// # Errors
    ///
    /// [`TempoError`], including when there are no traces.
    pub fn fetch_with_details(&self) -> Result<TempoFetched, TempoError> {
        let connection = TempoConnection::new(self)?;
        let period_ns = self.period_ns(now_s().saturating_mul(SECOND_NS));
        let period_s = period_ns.start / SECOND_NS..period_ns.end.div_ceil(SECOND_NS);
        let ids = match self.trace_ids.is_empty() {
            true => connection.search_newest(&self.trace_ql(), period_s.clone(), self.limit)?,
            false => self.trace_ids.iter().map(ToString::to_string).collect(),
        };
        // An explicit ID may be older than the lookback.
        let period_s = self.trace_ids.is_empty().then_some(&period_s);
        let (report, missing) = connection.traces(&ids, period_s)?;
        let oversized = connection.oversized.take();
        let report = report.ok_or_else(|| self.no_traces())?;
        let is_limit_reached = self.trace_ids.is_empty() && ids.len() >= self.limit;
        Ok(TempoFetched { report, missing, oversized, is_limit_reached })
    }

    /// Builds the error for an empty result.
    pub(super) fn no_traces(&self) -> TempoError {
        let named: Vec<String> = self.trace_ids.iter().map(|id| format!("traceID={id}")).collect();
        TempoError::NoTraces(if named.is_empty() { self.trace_ql() } else { named.join("&") })
    }
}

fn now_s() -> u64 {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_secs()
}

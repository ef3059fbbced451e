//! Reads traces from ClickHouse, in the schema of the OpenTelemetry Collector's exporter, Jaeger v2
//! or SigNoz.
//!
//! ```no_run
//! use raftlens_backends::clickhouse::ClickHouseQuery;
//!
//! # fn main() -> Result<(), raftlens_backends::clickhouse::ClickHouseError> {
//! let query: ClickHouseQuery = "clickhouse:http://127.0.0.1:8123/otel?service=cart&since=1h".parse()?;
//! println!("{} spans", query.fetch()?.report.traces.spans.len());
//! # Ok(())
//! # }
//! ```
//!
//! | parameter | meaning | default |
//! |---|---|---|
//! | the path | the database | `default` |
//! | `service` | requests to this service; without it, root spans; may be repeated | all |
//! | `operation` | the name of their root span | any |
//! | `since`, `until` | range of start times: `15m` ago, or `2026-03-01T14:02:10Z` | `1h`, now |
//! | `limit` | number of requests fetched, from twelve time windows | 1500 |
//! | `maxSpans` | maximum number of spans per fetch | 150000 |
//! | `traceID` | this trace and no search; may be repeated | |
//! | `table` | the table of spans, also in another database: `shop.spans` | `otel_traces` |
//! | `timeout`, `maxRows`, `maxMemory` | resource limits per query | `60s`, 20 billion, 8 GiB |
//!
//! User, password, headers and certificates are taken from the environment and never printed:
//! `CLICKHOUSE_USER`, `CLICKHOUSE_PASSWORD`, `RAFTLENS_CLICKHOUSE_HEADERS`, `RAFTLENS_CLICKHOUSE_CERTIFICATE`.
//!
//! `source` sends queries through a `Database` (`statement.rs`), which is either a `connection`
//! or a dry run. `spans.rs` converts the rows to spans.
//!
//! The client is blocking; do not call it from an async runtime thread.

pub(crate) mod address;
mod backend;
pub(crate) mod connection;
pub(crate) mod durations;
mod error;
mod roots;
mod schemas;
pub(crate) mod source;
mod spans;
pub(crate) mod sql;
pub(crate) mod statement;
mod subtrees;
pub(crate) mod survey;
pub(crate) mod table;
pub(crate) mod weights;

use std::time::{SystemTime, UNIX_EPOCH};

use raftlens_formats::ReadReport;
use raftlens_formats::internal::format::anomalies;

use connection::Connection;
use source::Source;
use statement::{Database, DryRun};

pub(crate) use spans::number;

pub use address::ClickHouseQuery;
pub use error::ClickHouseError;
pub use raftlens_net::internal::live::CLICKHOUSE_SCHEME;

/// Traces fetched from ClickHouse.
#[derive(Debug)]
#[non_exhaustive]
pub struct ClickHouseFetched {
    /// The spans and any warnings. Its `error` is `None`.
    pub report: ReadReport,
    /// Total number of requests, if these traces are a sample.
    pub of_requests: Option<u64>,
    /// Reasons why the result may be incomplete, each naming the setting responsible.
    pub caveats: Vec<String>,
}

impl ClickHouseQuery {
    /// Fetches all traces if there are few, otherwise a sample from several time windows.
    ///
    /// # Errors
    ///
    /// [`ClickHouseError`], including when there are no traces.
    pub fn fetch(&self) -> Result<ClickHouseFetched, ClickHouseError> {
        let connection = Connection::new(self)?;
        let mut source = Source::open(&connection, self, now_ns())?;
        let fetched = source.fetch()?;
        if fetched.traces.spans.is_empty() {
            return Err(ClickHouseError::NoSpans(format!("no such trace ({self})")));
        }
        let warnings = anomalies(&fetched.traces);
        let report = ReadReport { traces: fetched.traces, format: None, warnings, error: None };
        let of_requests = fetched.of.map(|survey| survey.stored());
        Ok(ClickHouseFetched { report, of_requests, caveats: source.caveats.take() })
    }

    /// Records the queries that `run` would send.
    pub(crate) fn dry_run(
        &self,
        run: impl FnOnce(&dyn Database) -> Result<(), ClickHouseError>,
    ) -> Result<Vec<String>, ClickHouseError> {
        let recorder = DryRun::default();
        match run(&recorder) {
            // A dry run returns no spans.
            Ok(()) | Err(ClickHouseError::NoSpans(_)) => {}
            Err(error) => return Err(error),
        }
        let written = |sql: statement::SqlQuery| {
            format!("-- {}\n{}\n{};", sql.purpose, sql.sql, self.bounds.settings())
        };
        Ok(recorder.statements().into_iter().map(written).collect())
    }
}

pub(crate) fn now_ns() -> u64 {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    u64::try_from(now.as_nanos()).unwrap_or(u64::MAX)
}

//! Reads traces from a ClickHouse, as the OpenTelemetry Collector's exporter stores them there.
//!
//! ```no_run
//! use raftlens_tracer::live::ClickHouseQuery;
//!
//! # fn main() -> Result<(), raftlens_tracer::live::ClickHouseError> {
//! let query: ClickHouseQuery = "clickhouse:http://127.0.0.1:8123/otel?service=cart&since=1h".parse()?;
//! println!("{} spans", query.fetch()?.report.traces.spans.len());
//! # Ok(())
//! # }
//! ```
//!
//! | parameter | meaning | default |
//! |---|---|---|
//! | the path | the database | `default` |
//! | `service` | requests to this service; without it, those that nobody of the table called | all |
//! | `operation` | the name of their first span | any |
//! | `since`, `until` | when they began: `15m` ago, or `2026-03-01T14:02:10Z` | `1h`, now |
//! | `limit` | so many requests are fetched, from twelve parts of the period | 1500 |
//! | `traceID` | this trace and no search; may be repeated | |
//! | `table` | the table of spans, also in another database: `shop.spans` | `otel_traces` |
//! | `timeout`, `maxRows`, `maxMemory` | what each query may cost | `60s`, 20 billion, 8 GiB |
//!
//! User, password, headers and certificates are taken from the environment and never printed:
//! `CLICKHOUSE_USER`, `CLICKHOUSE_PASSWORD`, `RAFTLENS_CLICKHOUSE_HEADERS`, `RAFTLENS_CLICKHOUSE_CERTIFICATE`.
//!
//! The way of an answer: [`source`] asks through whoever is a `Database` (`question.rs`), which is a
//! [`connection`] or, for a dry run, nobody; `spans.rs` makes spans of rows.
//!
//! The client blocks, so it must not be used on a thread that drives an asynchronous runtime.

mod address;
mod below;
mod body;
pub(crate) mod connection;
pub(crate) mod durations;
mod error;
pub(crate) mod question;
pub(crate) mod source;
mod spans;
pub(crate) mod sql;
pub(crate) mod survey;
pub(crate) mod table;

use std::time::{SystemTime, UNIX_EPOCH};

use connection::Connection;
use question::{Database, DryRun};
use raftlens_formats::format::{ReadReport, oddities};
use source::Source;

pub(crate) use spans::number;

pub use address::{CLICKHOUSE_SCHEME, ClickHouseQuery};
pub use error::ClickHouseError;

/// What ClickHouse gave.
#[derive(Debug)]
#[non_exhaustive]
pub struct ClickHouseFetched {
    /// The spans, and what is odd about them. Its `error` is empty.
    pub report: ReadReport,
    /// How many requests there are, if these are the traces of some of them.
    pub of_requests: Option<u64>,
}

impl ClickHouseQuery {
    /// Fetches the traces: all, if there are few, else those of some parts of the period.
    ///
    /// # Errors
    ///
    /// [`ClickHouseError`], also when there are no traces.
    pub fn fetch(&self) -> Result<ClickHouseFetched, ClickHouseError> {
        let connection = Connection::new(self)?;
        let fetched = Source::open(&connection, self, now_ns())?.fetch()?;
        if fetched.traces.spans.is_empty() {
            return Err(ClickHouseError::NoSpans(format!("no such trace ({self})")));
        }
        let warnings = oddities(&fetched.traces);
        let report = ReadReport { traces: fetched.traces, format: None, warnings, error: None };
        Ok(ClickHouseFetched { report, of_requests: fetched.of.map(|it| it.requests()) })
    }

    /// The queries that [`fetch`](Self::fetch) sends, with made-up values where one depends on the answer to
    /// another. Nothing is sent.
    ///
    /// # Errors
    ///
    /// None that the address alone does not have.
    pub fn queries(&self) -> Result<Vec<String>, ClickHouseError> {
        self.dry_run(|database| Source::open(database, self, now_ns())?.fetch().map(drop))
    }

    /// The queries that `asks` would send.
    pub(crate) fn dry_run(
        &self,
        asks: impl FnOnce(&dyn Database) -> Result<(), ClickHouseError>,
    ) -> Result<Vec<String>, ClickHouseError> {
        let nobody = DryRun::default();
        match asks(&nobody) {
            // Nobody has spans.
            Ok(()) | Err(ClickHouseError::NoSpans(_)) => {}
            Err(error) => return Err(error),
        }
        let written = |it: question::Question| {
            format!("-- {}\n{}\n{};", it.what, it.sql, self.bounds.settings())
        };
        Ok(nobody.asked().into_iter().map(written).collect())
    }
}

pub(crate) fn now_ns() -> u64 {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    u64::try_from(now.as_nanos()).unwrap_or(u64::MAX)
}

//! Latency analysis on a backend that holds too many traces to fetch. A sample is analysed like a
//! file, and the backend counts each finding over all requests.
//!
//! ```no_run
//! use raftlens_analysis::Options;
//! use raftlens_backends::clickhouse::ClickHouseQuery;
//!
//! # fn main() -> Result<(), raftlens_backends::clickhouse::ClickHouseError> {
//! let query: ClickHouseQuery = "clickhouse:http://127.0.0.1:8123/otel?since=1d".parse()?;
//! let found = raftlens_backends::database::explain(&query, &Options::embedded())?;
//! for finding in found.explained.paths.reasons().current() {
//!     println!("{}", finding.sentence());
//! }
//! # Ok(())
//! # }
//! ```
//!
//! The analysis has six steps. From step 4 on it is in `analysis.rs`, for which `clickhouse/` and
//! `tempo/` each implement `Counter`:
//!
//! 1. All requests are counted by root operation, time and duration (`survey.rs`). If there are
//!    few, all are fetched and analysed like a file.
//! 2. Twelve short time windows are sampled. ClickHouse returns them in full, so the sample
//!    includes concurrent requests.
//! 3. `thresholds.rs` computes latency thresholds. If few requests are slow, additional ones are
//!    fetched.
//! 4. The [analysis](raftlens_analysis::internal::analysis) produces findings.
//! 5. `contrast.rs` searches all slow requests for attribute values too rare for the sample.
//! 6. `predicates.rs` turns each finding into a predicate, the backend counts all matching requests, and
//!    `findings.rs` adds the counts and the onset time (`onset.rs`) to the findings. Findings that the
//!    counts refute are dropped.

mod analysis;
mod clickhouse;
mod onset;
mod predicates;
mod tempo;
mod thresholds;

use raftlens_analysis::Finding;
use raftlens_analysis::Options;
use raftlens_analysis::internal::detect::Totals;

use crate::clickhouse::connection::Connection;
use crate::clickhouse::{ClickHouseError, ClickHouseQuery};
use clickhouse::run;

pub use tempo::explain_tempo;

/// The result of a backend analysis, and the data it is based on.
#[derive(Debug)]
#[non_exhaustive]
pub struct Asked {
    /// Analysis of the fetched requests; its findings carry counts over all requests.
    pub explained: Totals,
    /// Total number of requests.
    pub requests: u64,
    /// Number of requests fetched.
    pub fetched: u64,
    /// Heatmap of all requests by start time and duration, if only a sample was fetched.
    pub cells: Vec<Cell>,
    /// Bytes received over the network.
    pub received_bytes: u64,
    /// Whether the server accepted the URL's query limits; otherwise its own limits apply.
    pub is_bounded: bool,
    /// Whether the findings were counted over all requests, as opposed to the fetched ones only.
    pub is_counted: bool,
    /// Reasons why the result may be incomplete, each naming the setting responsible if there is one.
    pub caveats: Vec<String>,
}

/// A heatmap cell: the requests in one time bucket and one duration bucket.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Cell {
    /// Start of the time bucket, in nanoseconds since the Unix epoch.
    pub start_ns: u64,
    /// Approximate request duration, in nanoseconds.
    pub took_ns: u64,
    /// Number of requests.
    pub requests: u64,
}

/// A preliminary result from the sample, available long before all requests are counted.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct PreliminaryResult<'a> {
    /// The sample's strongest finding. It may not hold over all requests.
    pub finding: &'a Finding,
    /// Number of requests in the sample.
    pub fetched: u64,
    /// Total number of requests.
    pub requests: u64,
}

/// Explains slow requests in ClickHouse, with the same settings as for a file.
///
/// # Errors
///
/// [`ClickHouseError`], including when there are no requests.
pub fn explain(query: &ClickHouseQuery, settings: &Options) -> Result<Asked, ClickHouseError> {
    explain_with_preliminary(query, settings, &mut |_| {})
}

/// Like [`explain`], but passes a preliminary result to `on_preliminary` as soon as there is one.
///
/// # Errors
///
/// Same as [`explain`].
pub fn explain_with_preliminary(
    query: &ClickHouseQuery,
    settings: &Options,
    on_preliminary: &mut dyn FnMut(PreliminaryResult<'_>),
) -> Result<Asked, ClickHouseError> {
    let connection = Connection::new(query)?;
    let result = run(&connection, query, settings, on_preliminary)?;
    Ok(Asked {
        received_bytes: connection.received_bytes(),
        is_bounded: connection.has_limits(),
        ..result
    })
}

/// Dry run: returns the queries that [`explain`] would send, with placeholder values where one
/// depends on the result of another.
///
/// # Errors
///
/// Only errors caused by the URL itself.
pub fn queries(
    query: &ClickHouseQuery,
    settings: &Options,
) -> Result<Vec<String>, ClickHouseError> {
    query.dry_run(|database| run(database, query, settings, &mut |_| {}).map(drop))
}

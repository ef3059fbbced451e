//! Why requests are slow, asked of a database that holds more traces than anybody fetches: it counts, and what
//! is in a sample is explained by the code that explains files.
//!
//! ```no_run
//! use raftlens_tracer::explain::Settings;
//! use raftlens_tracer::live::ClickHouseQuery;
//!
//! # fn main() -> Result<(), raftlens_tracer::live::ClickHouseError> {
//! let query: ClickHouseQuery = "clickhouse:http://127.0.0.1:8123/otel?since=1d".parse()?;
//! let found = raftlens_tracer::database::explain(&query, &Settings::default())?;
//! for reason in &found.explained.paths.reasons().reasons {
//!     println!("{}", reason.sentence);
//! }
//! # Ok(())
//! # }
//! ```
//!
//! The way of an answer; from step 4 on it is `answer.rs`, to which `clickhouse/` and `tempo/` are each a `Counter`:
//!
//! 1. All requests are counted by their first operation, by time and by duration (`survey.rs`).
//!    If there are few, all are fetched, and the rest is as with a file.
//! 2. Twelve short periods are fetched, from ClickHouse whole: a sample in which also what happened at the same time is seen.
//! 3. `limits.rs` says who is slow. Where few are, some are fetched beside the sample.
//! 4. [`Explainer`](raftlens_analysis::explain::Explainer) says why.
//! 5. `contrast.rs` looks among all slow requests for values that the sample cannot have.
//! 6. `marks.rs` makes a condition of each reason, the database counts all requests by them, and `tell.rs` puts
//!    the counts into the reasons, with since when (`since.rs`). A reason that does not hold there is left out.

mod answer;
mod clickhouse;
mod limits;
mod marks;
mod since;
mod tell;
mod tempo;

use crate::live::clickhouse::connection::Connection;
use crate::live::{ClickHouseError, ClickHouseQuery};
use raftlens_analysis::explain::{Explained, Reason, Settings};

use clickhouse::ask;
pub use tempo::explain_tempo;

/// What was found, and what it rests on.
#[derive(Debug)]
#[non_exhaustive]
pub struct Asked {
    /// The requests that were fetched, with the counts of all requests in their reasons.
    pub explained: Explained,
    /// How many requests there are.
    pub requests: u64,
    /// How many were fetched.
    pub fetched: u64,
    /// All requests by when they began and how long they took, if not all were fetched.
    pub cells: Vec<Cell>,
    /// How many bytes came over the network.
    pub received_bytes: u64,
    /// Whether the server allowed the limits that the address has; else its own hold.
    pub is_bounded: bool,
}

/// Requests that began within one part of the period and took about as long.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Cell {
    /// When that part begins, in nanoseconds since the Unix epoch.
    pub start_ns: u64,
    /// About how long they took, in nanoseconds.
    pub took_ns: u64,
    /// How many there are.
    pub requests: u64,
}

/// What a sample says before all requests are counted, which takes much longer.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct FirstLook<'a> {
    /// Its strongest reason. Not all that sets few requests apart holds for all.
    pub reason: &'a Reason,
    /// How many requests it has.
    pub fetched: u64,
    /// How many there are.
    pub requests: u64,
}

/// Says why requests are slow; the settings are those for a file.
///
/// # Errors
///
/// [`ClickHouseError`], also when there are no requests.
pub fn explain(query: &ClickHouseQuery, settings: &Settings) -> Result<Asked, ClickHouseError> {
    explain_and_tell(query, settings, &mut |_| {})
}

/// The same, and tells what a sample says as soon as that is known.
///
/// # Errors
///
/// Those of [`explain`].
pub fn explain_and_tell(
    query: &ClickHouseQuery,
    settings: &Settings,
    tell: &mut dyn FnMut(FirstLook<'_>),
) -> Result<Asked, ClickHouseError> {
    let connection = Connection::new(query)?;
    let asked = ask(&connection, query, settings, tell)?;
    Ok(Asked {
        received_bytes: connection.received_bytes(),
        is_bounded: connection.has_settings(),
        ..asked
    })
}

/// The queries that [`explain`] sends, with made-up values where one depends on the answer to another. Nothing
/// is sent.
///
/// # Errors
///
/// None that the address alone does not have.
pub fn queries(
    query: &ClickHouseQuery,
    settings: &Settings,
) -> Result<Vec<String>, ClickHouseError> {
    query.dry_run(|database| ask(database, query, settings, &mut |_| {}).map(drop))
}

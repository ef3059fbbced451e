//! The interface of a trace backend. Every derived query keeps the server of the user's.

use std::collections::BTreeSet;
use std::ops::Range;

use raftlens_formats::ReadReport;
use raftlens_formats::internal::format::anomalies;
use raftlens_model::{TraceId, TraceSet};

use crate::live::Api;

/// A search that every backend can run: for the whole traces in which one span meets all criteria.
#[derive(Clone, Default)]
pub struct Search<'a> {
    pub service: &'a str,
    pub operation: Option<&'a str>,
    pub min_duration_ns: Option<u64>,
    /// The start times, in nanoseconds since the Unix epoch.
    pub period_ns: Range<u64>,
    /// Maximum number of traces.
    pub limit: usize,
}

/// The result of one query, which may be empty.
#[derive(Default)]
pub struct Page {
    pub traces: TraceSet,
    /// Whether the limit of the query was reached.
    pub is_full: bool,
    /// Whether the backend has refused that limit, and taken a lower one.
    pub has_lower_limit: bool,
    /// The time before which traces may be missing although it was not, in nanoseconds since the
    /// Unix epoch.
    pub cut_at_ns: Option<u64>,
    /// The services of display spans, under which a backend has the stores of an export.
    pub displayed: BTreeSet<String>,
    /// The API of a Jaeger that lacks the one that was tried first.
    pub only_api: Option<Api>,
    pub notes: Vec<String>,
    /// What matched but was not returned, one line each.
    pub missing: Vec<String>,
}

impl Page {
    /// Takes the spans of a response.
    pub fn new(report: ReadReport, is_full: bool) -> Page {
        // The anomalies of the spans are reported once, for all pages.
        let of_spans = anomalies(&report.traces);
        let warnings = report.warnings.iter().filter(|warning| !of_spans.contains(warning));
        let notes = warnings.map(ToString::to_string).collect();
        Page { traces: report.traces, is_full, notes, ..Page::default() }
    }
}

/// A query to a trace backend.
pub trait Backend: Clone {
    /// A failed query.
    type Error: std::error::Error;

    /// Returns the traces that the query names.
    fn trace_ids(&self) -> &[TraceId];

    /// Whether the query covers a period, as opposed to naming traces.
    fn is_search(&self) -> bool {
        self.trace_ids().is_empty()
    }

    /// Whether a search has conditions that may favour slow requests.
    fn has_conditions(&self) -> bool;

    /// Whether the query may favour slow requests.
    fn is_selective(&self) -> bool {
        !self.is_search() || self.has_conditions()
    }

    /// Whether the query can find more than a [`lookup`](Self::lookup) has.
    fn adds_to_lookup(&self) -> bool;

    /// Returns the number of searches or lookups that the query consists of.
    fn cost(&self) -> usize {
        1
    }

    /// Returns the maximum number of traces of the query.
    fn max_traces(&self) -> usize;

    /// Returns the maximum number of traces of a search for context: ten seconds of a store of the Go example.
    fn context_limit(&self) -> usize {
        5_000
    }

    /// Returns its period, in nanoseconds since the Unix epoch.
    fn period(&self, now_ns: u64) -> Range<u64>;

    /// Returns the query for another period.
    #[must_use]
    fn during(&self, period_ns: Range<u64>) -> Self;

    /// Selects the API that an earlier page has found.
    #[must_use]
    fn with_api(self, _api: Option<Api>) -> Self {
        self
    }

    /// Returns the query for the traces that `minDuration` excludes.
    fn faster_traces(&self) -> Option<Self>;

    /// Returns the query for the trace to explain, if the backend can find that directly.
    fn lookup(&self, digits: Option<&str>) -> Option<Self>;

    /// Returns the query that runs `search` on the same server.
    #[must_use]
    fn for_search(&self, search: &Search<'_>) -> Self;

    /// Prepares the user's query, and returns whether a full page is followed by further ones. It adds any
    /// requests that it sends to `queries`.
    fn start_paging(&mut self, _queries: &mut usize) -> Result<bool, Self::Error> {
        Ok(false)
    }

    /// Runs the query.
    fn fetch_page(&self) -> Result<Page, Self::Error>;

    /// Builds the error for a query without results.
    fn empty_error(&self) -> Self::Error;

    /// Describes an error without the URL of a search, which would fill several lines of a report.
    fn brief(error: &Self::Error) -> String {
        error.to_string()
    }
}

/// Why the traces of a query were not fetched.
#[derive(Debug, thiserror::Error)]
pub enum GatherError<E> {
    /// The query failed.
    #[error(transparent)]
    Backend(#[from] E),
    /// `--since` is after `--until`.
    #[error("the period starts at {start}, after its end at {end}; check --since and --until")]
    EmptyPeriod { start: String, end: String },
}

/// Returns the ID that hexadecimal digits spell, unless they are so few that they may be a prefix.
pub fn whole_id(digits: &str, may_be_prefix: bool) -> Option<TraceId> {
    /// The digits of a 64-bit ID.
    const MIN_ID_DIGITS: usize = 16;

    if may_be_prefix && digits.len() < MIN_ID_DIGITS {
        return None;
    }
    u128::from_str_radix(digits, 16).ok().map(TraceId)
}

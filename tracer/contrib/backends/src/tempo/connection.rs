//! Tempo HTTP client: searches for trace IDs and fetches their spans.

use std::cell::{Cell, RefCell};
use std::collections::HashSet;
use std::io::Read as _;
use std::ops::Range;

use raftlens_formats::{FormatError, ReadReport, read_partial};
use raftlens_net::internal::live::http::{self, Http};
use serde::Deserialize;
use serde_json::Value;

use super::{TempoError, TempoQuery, VARIABLES};

/// Tempo's default maximum search range, one week, in seconds.
const MAX_SEARCH_RANGE_S: u64 = 168 * 3_600;
/// Path prefix for fetching a trace by ID.
const TRACES: &str = "/api/traces/";
/// Margin around the time range of a lookup by ID, in seconds: a trace may extend beyond it.
const TRACE_MARGIN_S: u64 = 3_600;

/// A connection to a Tempo server.
pub(crate) struct TempoConnection<'a> {
    http: Http,
    query: &'a TempoQuery,
    pub(crate) received_bytes: Cell<u64>,
    /// IDs of the traces skipped so far for their size.
    pub(crate) oversized: RefCell<Vec<String>>,
}

/// A search response. It omits `traces` if there are none.
#[derive(Deserialize)]
struct SearchResponse {
    traces: Option<Vec<SearchResult>>,
}

#[derive(Deserialize)]
struct SearchResult {
    #[serde(rename = "traceID")]
    id: String,
}

impl<'a> TempoConnection<'a> {
    pub(super) fn new(query: &'a TempoQuery) -> Result<Self, TempoError> {
        let headers = http::headers(VARIABLES).map_err(|_| TempoError::Headers)?;
        let http = Http::new(&query.base, VARIABLES, headers, query.timeout)
            .map_err(|error| query.unreachable(&error))?;
        Ok(TempoConnection {
            http,
            query,
            received_bytes: Cell::new(0),
            oversized: RefCell::default(),
        })
    }

    /// Fetches traces by ID. Returns their spans, if any were found, and the missing IDs. With
    /// `period_s`, Tempo searches only the blocks around that time range instead of all of them.
    pub(crate) fn traces(
        &self,
        ids: &[String],
        period_s: Option<&Range<u64>>,
    ) -> Result<(Option<ReadReport>, Vec<String>), TempoError> {
        let range = period_s.map(|Range { start, end }| {
            let (start, end) = (start.saturating_sub(TRACE_MARGIN_S), end + TRACE_MARGIN_S);
            [("start", start.to_string()), ("end", end.to_string())]
        });
        let (mut bytes, mut missing, mut size_error) = (Vec::new(), Vec::new(), None);
        for id in ids {
            match self.get(&format!("{TRACES}{id}"), range.as_ref().map_or(&[], |range| range)) {
                Ok(trace) => {
                    bytes.extend(trace);
                    bytes.push(b'\n');
                }
                // The trace may have expired since the search.
                Err(TempoError::Status { status: 404, .. }) => missing.push(id.clone()),
                Err(error) if is_oversized(&error) => {
                    self.oversized.borrow_mut().push(id.clone());
                    size_error = Some(error);
                }
                Err(error) => return Err(error),
            }
        }
        if bytes.is_empty() {
            return size_error.map_or(Ok((None, missing)), Err);
        }
        let mut report = read_partial(&bytes[..]);
        match report.error.take() {
            Some(error) => Err(error.into()),
            None => Ok((Some(report), missing)),
        }
    }

    /// Searches for the newest traces. Without the hint Tempo returns those that it finds first.
    pub(super) fn search_newest(
        &self,
        trace_ql: &str,
        period_s: Range<u64>,
        limit: usize,
    ) -> Result<Vec<String>, TempoError> {
        match self.search(&format!("{trace_ql} with (most_recent=true)"), period_s.clone(), limit) {
            // The server predates query hints, or the query has its own.
            Err(TempoError::Status { status: 400, .. }) => self.search(trace_ql, period_s, limit),
            result => result,
        }
    }

    /// Searches for trace IDs. A range above Tempo's maximum is searched in parts, newest first.
    pub(crate) fn search(
        &self,
        trace_ql: &str,
        period_s: Range<u64>,
        limit: usize,
    ) -> Result<Vec<String>, TempoError> {
        let Range { start: first_s, end: mut end_s } = period_s;
        let mut max_range_s = MAX_SEARCH_RANGE_S;
        let (mut ids, mut seen) = (Vec::new(), HashSet::new());
        while end_s > first_s && ids.len() < limit {
            let start_s = first_s.max(end_s.saturating_sub(max_range_s));
            let parameters = [
                ("q", trace_ql.to_owned()),
                ("start", start_s.to_string()),
                ("end", end_s.to_string()),
                ("limit", (limit - ids.len()).to_string()),
            ];
            let body = match self.get("/api/search", &parameters) {
                Err(TempoError::Status { status: 400, body }) => {
                    // The operator may have set a lower maximum, which the error states.
                    let allowed = max_allowed_s(&body).filter(|allowed| *allowed < max_range_s);
                    max_range_s = allowed.ok_or(TempoError::Status { status: 400, body })?;
                    continue;
                }
                result => result?,
            };
            let response: SearchResponse = serde_json::from_slice(&body)
                .map_err(|error| FormatError::Io(std::io::Error::other(error)))?;
            let found = response.traces.into_iter().flatten().map(|trace| trace.id);
            ids.extend(found.filter(|id| seen.insert(id.clone())));
            end_s = start_s;
        }
        Ok(ids)
    }

    /// Sends a GET request and returns the body.
    pub(super) fn get(
        &self,
        path: &str,
        parameters: &[(&str, String)],
    ) -> Result<Vec<u8>, TempoError> {
        let mut url = self.query.base.clone();
        url.set_path(&format!("{}{path}", self.query.base.path().trim_end_matches('/')));
        if !parameters.is_empty() {
            url.query_pairs_mut().extend_pairs(parameters);
        }
        let response = self.http.get(&url).map_err(|error| self.query.unreachable(&error))?;
        let (status, mut body) = (response.status().as_u16(), response.into_body());
        let failure = |text: String| TempoError::Status { status, body: format!("{text:.200}") };
        if status != 200 {
            return Err(failure(self.http.error_text(body)));
        }
        let mut bytes = Vec::new();
        body.read_to_end(&mut bytes).map_err(|error| self.query.unreachable(&error))?;
        self.received_bytes.set(self.received_bytes.get() + bytes.len() as u64);
        must_be_json(&bytes)?;
        match embedded_error(&bytes) {
            Some(message) => Err(failure(self.http.error_text(message.as_bytes()))),
            None => Ok(bytes),
        }
    }
}

/// Whether Tempo refused a trace for its size: with status 422, or with a message that says so.
fn is_oversized(error: &TempoError) -> bool {
    let TempoError::Status { status, body } = error else { return false };
    matches!(status, 413 | 422) || body.contains("exceeds max size") || body.contains("larger than")
}

/// The message of an error that a gateway sent with status 200.
fn embedded_error(body: &[u8]) -> Option<String> {
    /// A larger body is data, and is not parsed twice.
    const MAX_BYTES: usize = 8 << 10;
    let json: Value =
        serde_json::from_slice(Some(body).filter(|body| body.len() < MAX_BYTES)?).ok()?;
    let message = json.get("message").filter(|_| json["status"] == "error");
    match json.get("error").or(message)? {
        Value::Null => None,
        Value::String(text) => Some(text.clone()).filter(|text| !text.is_empty()),
        other => Some(other.to_string()),
    }
}

impl TempoQuery {
    fn unreachable(&self, error: &dyn std::error::Error) -> TempoError {
        // Omit the full URL, which may contain a password.
        let host = self.base.host_str().unwrap_or_default();
        let address = format!("{host}:{}", self.base.port_or_known_default().unwrap_or_default());
        TempoError::Unreachable { address, reason: error.to_string() }
    }
}

/// Rejects a body that is not a JSON object, such as a login page, regardless of its status.
fn must_be_json(body: &[u8]) -> Result<(), TempoError> {
    match body.trim_ascii_start().first() {
        Some(b'{') | None => Ok(()),
        _ => Err(TempoError::Format(FormatError::Unsupported {
            dialect: "a web page",
            advice: "the URL may need a login (RAFTLENS_TEMPO_HEADERS), or be that of Grafana; Tempo \
                     listens on port 3200",
        })),
    }
}

/// Parses the limit, in seconds, from `range specified by start and end exceeds 24h0m0s. received
/// ...`.
fn max_allowed_s(message: &str) -> Option<u64> {
    let (_, rest) = message.split_once("exceeds ")?;
    let mut sum_s = 0;
    let mut number = 0_u64;
    for letter in rest.chars() {
        match letter {
            '0'..='9' => number = number.checked_mul(10)? + u64::from(letter) - u64::from('0'),
            'h' => sum_s += std::mem::take(&mut number).checked_mul(3_600)?,
            'm' => sum_s += std::mem::take(&mut number).checked_mul(60)?,
            's' => sum_s += std::mem::take(&mut number),
            _ => break,
        }
    }
    Some(sum_s).filter(|sum_s| *sum_s > 0)
}

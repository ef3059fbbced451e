//! Tempo HTTP client: searches for trace IDs and fetches their spans.

use std::cell::Cell;
use std::ops::Range;

use reqwest::blocking::Client;
use reqwest::header::{ACCEPT, HeaderMap, HeaderValue};
use serde_json::Value;

use super::{HEADERS, TempoError, TempoQuery};
use crate::live::headers::headers;
use raftlens_formats::format::{FormatError, ReadReport, read_partial};
use raftlens_model::duration::write_duration;
use raftlens_model::redact::mask_echoes;

/// Tempo's default maximum search range, one week, in seconds.
const MAX_SEARCH_RANGE_S: u64 = 168 * 3_600;
/// Path prefix for fetching a trace by ID.
const TRACES: &str = "/api/traces/";

/// A connection to a Tempo server.
pub(crate) struct Connection<'a> {
    client: Client,
    headers: HeaderMap,
    query: &'a TempoQuery,
    pub(crate) received_bytes: Cell<u64>,
}

impl<'a> Connection<'a> {
    pub(super) fn new(query: &'a TempoQuery) -> Result<Self, TempoError> {
        let headers =
            headers(std::env::var(HEADERS).ok().as_deref()).map_err(|_| TempoError::Headers)?;
        let client =
            Client::builder().no_proxy().timeout(query.timeout).default_headers(headers.clone());
        let client = client.build().map_err(|error| query.unreachable(&error))?;
        Ok(Connection { client, headers, query, received_bytes: Cell::new(0) })
    }

    /// Fetches traces by ID. Returns their spans, if any were found, and the missing IDs.
    pub(crate) fn traces(
        &self,
        ids: &[String],
    ) -> Result<(Option<ReadReport>, Vec<String>), TempoError> {
        let (mut bytes, mut missing) = (Vec::new(), Vec::new());
        for id in ids {
            match self.get(&format!("{TRACES}{id}"), &[])? {
                Some(answer) => {
                    bytes.extend(answer);
                    bytes.push(b'\n');
                }
                // The trace may have expired since the search.
                None => missing.push(id.clone()),
            }
        }
        if missing.len() == ids.len() {
            return Ok((None, missing));
        }
        let mut report = read_partial(&bytes[..]);
        match report.error.take() {
            Some(error) => Err(error.into()),
            None => Ok((Some(report), missing)),
        }
    }

    /// Searches for trace IDs, newest first.
    pub(crate) fn search(
        &self,
        trace_ql: &str,
        period_s: Range<u64>,
        limit: usize,
    ) -> Result<Vec<String>, TempoError> {
        let Range { start: first_s, end: mut end_s } = period_s;
        let mut most_s = MAX_SEARCH_RANGE_S;
        let mut ids: Vec<String> = Vec::new();
        while end_s > first_s && ids.len() < limit {
            let start_s = first_s.max(end_s.saturating_sub(most_s));
            let parameters = [
                ("q", trace_ql.to_owned()),
                ("start", start_s.to_string()),
                ("end", end_s.to_string()),
                ("limit", (limit - ids.len()).to_string()),
            ];
            let text = match self.get("/api/search", &parameters) {
                Ok(answer) => answer.unwrap_or_default(),
                Err(TempoError::Status { status: 400, body }) => {
                    // The operator may have set a lower maximum, which the error states.
                    match max_allowed_s(&body).filter(|allowed| *allowed < most_s) {
                        Some(allowed) => {
                            most_s = allowed;
                            continue;
                        }
                        None => return Err(TempoError::Status { status: 400, body }),
                    }
                }
                Err(error) => return Err(error),
            };
            let found: Value = serde_json::from_slice(&text).unwrap_or_default();
            let traces = found.get("traces").and_then(Value::as_array).into_iter().flatten();
            for id in traces.filter_map(|trace| trace.get("traceID")?.as_str()) {
                if !ids.iter().any(|known| known == id) {
                    ids.push(id.to_owned());
                }
            }
            end_s = start_s;
        }
        Ok(ids)
    }

    /// Sends a GET request and returns the body; `None` if the trace is not found.
    pub(super) fn get(
        &self,
        path: &str,
        parameters: &[(&str, String)],
    ) -> Result<Option<Vec<u8>>, TempoError> {
        let mut url = self.query.base.clone();
        url.set_path(&format!("{}{path}", self.query.base.path().trim_end_matches('/')));
        if !parameters.is_empty() {
            url.query_pairs_mut().extend_pairs(parameters);
        }
        let request = self.client.get(url).header(ACCEPT, "application/json");
        let response = request.send().map_err(|error| self.query.unreachable(&error))?;
        let status = response.status().as_u16();
        if status == 404 && path.starts_with(TRACES) {
            return Ok(None);
        }
        if status != 200 {
            let mut body = Vec::from(response.bytes().unwrap_or_default());
            mask_echoes(&mut body, self.headers.values().map(HeaderValue::as_bytes));
            let body = String::from_utf8_lossy(&body).chars().take(200).collect();
            return Err(TempoError::Status { status, body });
        }
        let answer = response.bytes().map_err(|error| self.query.unreachable(&error))?;
        self.received_bytes.set(self.received_bytes.get() + answer.len() as u64);
        must_be_json(&answer)?;
        Ok(Some(answer.into()))
    }
}

impl TempoQuery {
    fn unreachable(&self, error: &reqwest::Error) -> TempoError {
        // Omit the full URL, which may contain a password.
        let host = self.base.host_str().unwrap_or_default();
        let address = format!("{host}:{}", self.base.port_or_known_default().unwrap_or_default());
        let reason = match error.is_timeout() {
            true => format!("no answer within {}", write_duration(self.timeout.as_nanos() as u64)),
            false => "the connection failed".to_owned(),
        };
        TempoError::Unreachable { address, reason }
    }
}

/// Rejects a body that is not a JSON object, such as a login page, regardless of its status.
fn must_be_json(answer: &[u8]) -> Result<(), TempoError> {
    match answer.trim_ascii_start().first() {
        Some(b'{') | None => Ok(()),
        _ => Err(TempoError::Format(FormatError::Unsupported {
            dialect: "a web page, and no answer of Tempo,",
            advice: "the address may ask for a login (RAFTLENS_TEMPO_HEADERS), or be that of Grafana, \
                     whose Tempo has port 3200",
        })),
    }
}

/// Parses the limit, in seconds, from `range specified by start and end exceeds 24h0m0s. received
/// ...`.
fn max_allowed_s(refusal: &str) -> Option<u64> {
    let (_, rest) = refusal.split_once("exceeds ")?;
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

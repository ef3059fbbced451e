//! TraceQL metrics client: series of span counts over one time range.

use std::cell::RefCell;
use std::collections::HashMap;
use std::ops::Range;

use raftlens_model::Value;
use serde::Deserialize;
use serde_json::Value as Json;

use super::{TempoConnection, TempoError, TempoQuery, now_s};
use crate::clickhouse::number;

/// Seconds by which the range ends before now. Tempo omits the latest spans, so counts for a later
/// range would grow between queries.
const RECENT_S: u64 = 30;
/// Number of steps in the time range.
const STEPS: u64 = 120;

/// A failed TraceQL metrics query. Fetching traces may still work.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum TempoMetricsError {
    /// The server has no metrics endpoint.
    #[error("Tempo has no TraceQL metrics")]
    Absent,
    /// The time range exceeds the configured maximum, given here as Tempo reported it.
    #[error("Tempo limits metrics queries to {0} (query_frontend.metrics.max_duration)")]
    TooLong(String),
    /// Tempo returned only some of the series.
    #[error("Tempo returned only some series (query_frontend.metrics.max_response_series)")]
    Partial,
    /// Tempo counts no spans although it has matching traces, or vice versa.
    #[error("Tempo's metrics do not match its traces")]
    Mismatch,
    /// Tempo has traces that are older than its metrics, which cover only this many minutes.
    #[error(
        "Tempo's metrics cover only the last {0} minutes (set flush_to_storage: true for the \
         local_blocks processor)"
    )]
    RecentOnly(u64),
    /// Tempo's metrics omit client and internal spans.
    #[error(
        "Tempo's metrics cover only server and root spans (set filter_server_spans: false for the \
         local_blocks processor)"
    )]
    ServerSpansOnly,
    /// Some traces have no root span, and TraceQL cannot identify their requests.
    #[error("TraceQL cannot count requests whose parent span was exported elsewhere")]
    RemoteParents,
    /// The response has an unexpected format.
    #[error("Tempo's metrics cannot be read ({0})")]
    Answer(#[from] serde_json::Error),
    /// The request was rejected or got no response.
    #[error("TraceQL metrics failed ({})", .0.to_string().lines().next().unwrap_or_default())]
    Failed(#[from] TempoError),
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Response {
    series: Vec<Series>,
    status: Json,
}

/// The counts for one label set. Responses omit zero values.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(crate) struct Series {
    labels: Vec<Label>,
    value: Json,
    samples: Vec<MetricSample>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Label {
    key: String,
    value: Json,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct MetricSample {
    #[serde(deserialize_with = "number")]
    timestamp_ms: i64,
    value: Json,
}

/// Converts a value to a count: `"NaN"` is zero, and the cap keeps sums from overflowing.
fn as_count(value: &Json) -> u64 {
    value.as_f64().map_or(0, |count| count.round().min(1e12) as u64)
}

impl Series {
    pub(crate) fn count(&self) -> u64 {
        as_count(&self.value)
    }

    /// The labels with scalar values.
    pub(crate) fn labels(&self) -> impl Iterator<Item = (&str, Value)> {
        self.labels.iter().filter_map(|label| {
            let (kind, value) = label.value.as_object()?.iter().next()?;
            let value = match kind.as_str() {
                "stringValue" => Value::Str(value.as_str()?.into()),
                "intValue" => Value::Int(number(value).ok()?),
                "doubleValue" => Value::Double(value.as_f64()?),
                "boolValue" => Value::Bool(value.as_bool()?),
                _ => return None,
            };
            Some((&*label.key, value))
        })
    }

    pub(crate) fn label(&self, key: &str) -> Option<Value> {
        self.labels().find(|(it, _)| *it == key).map(|(_, value)| value)
    }

    /// String value of a label; empty if absent.
    pub(crate) fn text(&self, key: &str) -> String {
        self.label(key).as_ref().and_then(Value::as_str).unwrap_or_default().to_owned()
    }
}

/// A metrics client for one time range.
pub(crate) struct Metrics<'a> {
    pub(crate) connection: TempoConnection<'a>,
    /// In seconds since the Unix epoch.
    pub(crate) period_s: Range<u64>,
    step_s: u64,
    /// Cached counts, because every query scans the complete time range.
    cache: RefCell<HashMap<String, u64>>,
}

impl<'a> Metrics<'a> {
    /// Returns `None` if the URL has its own trace filter and so does not cover all requests.
    pub(crate) fn open(query: &'a TempoQuery) -> Result<Option<Self>, TempoError> {
        if query.query.is_some()
            || query.max_duration.is_some()
            || !query.trace_ids.is_empty()
            || query.services.len() > 1
        {
            return Ok(None);
        }
        let end_s = now_s().saturating_sub(RECENT_S);
        let start_s = end_s.saturating_sub(query.lookback.as_secs());
        Ok(Some(Metrics {
            connection: TempoConnection::new(query)?,
            period_s: start_s..end_s,
            step_s: (end_s - start_s).div_ceil(STEPS).max(1),
            cache: RefCell::default(),
        }))
    }

    /// Runs an instant query and returns all series.
    pub(crate) fn series(&self, query: &str) -> Result<Vec<Series>, TempoMetricsError> {
        self.send("query", query, &self.period_s, &[])?.complete()
    }

    /// Runs an instant query, accepting a partial result.
    pub(crate) fn partial_series(&self, query: &str) -> Result<Vec<Series>, TempoMetricsError> {
        Ok(self.send("query", query, &self.period_s, &[])?.series)
    }

    /// Counts the matching spans.
    pub(crate) fn count(&self, spans: &str) -> Result<u64, TempoMetricsError> {
        if let Some(count) = self.cache.borrow().get(spans) {
            return Ok(*count);
        }
        let all = self.series(&format!("{spans} | count_over_time()"))?;
        let count = all.iter().map(Series::count).sum();
        self.cache.borrow_mut().insert(spans.to_owned(), count);
        Ok(count)
    }

    /// Counts the matching spans that start in each step.
    pub(crate) fn by_step(&self, spans: &str) -> Result<Vec<u64>, TempoMetricsError> {
        let query = format!("{spans} | count_over_time()");
        let Range { start, end } = self.period_s;
        match self.steps(&query, start..end) {
            // Tempo 2.9 to 3.0.3 widen the range to complete steps before they check its length.
            Err(TempoMetricsError::TooLong(_)) => {
                let middle = start.midpoint(end) / self.step_s * self.step_s;
                let first = self.steps(&query, start..middle)?;
                // Both halves may report the steps at their common boundary.
                let second = self.steps(&query, middle..end)?;
                Ok(first.into_iter().zip(second).map(|(a, b)| a.max(b)).collect())
            }
            result => result,
        }
    }

    fn steps(&self, query: &str, period_s: Range<u64>) -> Result<Vec<u64>, TempoMetricsError> {
        let more = [("step", format!("{}s", self.step_s))];
        let all = self.send("query_range", query, &period_s, &more)?.complete()?;
        // Tempo aligns the range to multiples of the step.
        let mut steps = vec![0; STEPS as usize + 2];
        for sample in all.iter().flat_map(|series| &series.samples) {
            let at_s = u64::try_from(sample.timestamp_ms / 1_000).unwrap_or(0);
            let step = (at_s / self.step_s).saturating_sub(self.period_s.start / self.step_s);
            steps[step.min(STEPS + 1) as usize] += as_count(&sample.value);
        }
        Ok(steps)
    }

    /// Number of steps in the time range.
    pub(crate) fn step_count(&self) -> usize {
        (self.period_s.end - self.period_s.start).div_ceil(self.step_s) as usize + 1
    }

    /// Time range of the steps, in seconds. It is wide enough whether a sample's timestamp marks
    /// the start or the end of its step.
    pub(crate) fn time_s(&self, steps: Range<usize>) -> Range<u64> {
        let Range { start, end } = self.period_s;
        let at_s = |step: usize| (start / self.step_s + step as u64) * self.step_s;
        at_s(steps.start).saturating_sub(self.step_s).max(start)..at_s(steps.end).min(end)
    }

    fn send(
        &self,
        path: &str,
        query: &str,
        Range { start, end }: &Range<u64>,
        more: &[(&str, String)],
    ) -> Result<Response, TempoMetricsError> {
        let always =
            [("q", query.to_owned()), ("start", start.to_string()), ("end", end.to_string())];
        let body = self.connection.get(&format!("/api/metrics/{path}"), &[&always, more].concat());
        Ok(serde_json::from_slice(&body.map_err(classify)?)?)
    }
}

impl Response {
    fn complete(self) -> Result<Vec<Series>, TempoMetricsError> {
        let is_partial = self.status == "PARTIAL" || self.status == 1;
        if is_partial { Err(TempoMetricsError::Partial) } else { Ok(self.series) }
    }
}

fn classify(error: TempoError) -> TempoMetricsError {
    match &error {
        TempoError::Status { status: 404 | 501, .. } => TempoMetricsError::Absent,
        TempoError::Status { status: 400, body } if body.contains("range") => {
            let (_, rest) = body.split_once("exceeds ").unwrap_or_default();
            let mut words = rest.split([' ', '.', '\n']);
            match words.find(|word| word.starts_with(|first: char| first.is_ascii_digit())) {
                Some(allowed) => TempoMetricsError::TooLong(allowed.to_owned()),
                None => error.into(),
            }
        }
        _ => error.into(),
    }
}

//! Tempo's own aggregation, TraceQL metrics: series of counts over one period.

use std::cell::RefCell;
use std::collections::HashMap;
use std::ops::Range;

use serde::Deserialize;
use serde_json::Value as Json;

use super::{Connection, TempoError, TempoQuery, now_s};
use crate::live::clickhouse::number;
use raftlens_model::Value;

/// Tempo leaves out the latest spans, so a period that ends later grows from one query to the next.
const RECENT_S: u64 = 30;
/// Into so many steps the period is divided.
const STEPS: u64 = 120;

/// Tempo did not count the requests. Its traces may be fetched all the same.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum TempoMetricsError {
    /// It does not know the path.
    #[error("Tempo has no TraceQL metrics")]
    Absent,
    /// The period is longer than its operator allows, which is this, in Tempo's words.
    #[error("Tempo counts over no longer a lookback than {0}")]
    TooLong(String),
    /// It gave a part of the series.
    #[error("Tempo has more series than it answers with")]
    Partial,
    /// It counts none of what it has traces of, or the other way round.
    #[error("Tempo's metrics do not match its traces")]
    Mismatch,
    /// The answer has another form.
    #[error("Tempo's metrics cannot be read ({0})")]
    Answer(#[from] serde_json::Error),
    /// It refused, or did not answer.
    #[error("TraceQL metrics failed ({})", .0.to_string().lines().next().unwrap_or_default())]
    Failed(#[from] TempoError),
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Answer {
    series: Vec<Series>,
    status: Json,
}

/// The spans with the same labels. What is zero is left out of an answer.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(crate) struct Series {
    labels: Vec<Label>,
    value: Json,
    samples: Vec<Sample>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Label {
    key: String,
    value: Json,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Sample {
    #[serde(deserialize_with = "number")]
    timestamp_ms: i64,
    value: Json,
}

/// `"NaN"` stands for none. Sums of counts have to fit, whatever is answered.
fn as_count(value: &Json) -> u64 {
    value.as_f64().map_or(0, |it| it.round().min(1e12) as u64)
}

impl Series {
    pub(crate) fn count(&self) -> u64 {
        as_count(&self.value)
    }

    /// Its labels that have a plain value.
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

    /// The text of a label; empty if there is none.
    pub(crate) fn text(&self, key: &str) -> String {
        self.label(key).as_ref().and_then(Value::as_str).unwrap_or_default().to_owned()
    }
}

/// A Tempo that is asked about one period.
pub(crate) struct Metrics<'a> {
    pub(crate) connection: Connection<'a>,
    /// In seconds since the Unix epoch.
    pub(crate) period_s: Range<u64>,
    step_s: u64,
    /// Each query reads the whole period, so none is sent twice.
    counted: RefCell<HashMap<String, u64>>,
}

impl<'a> Metrics<'a> {
    /// None if the address selects traces in a way of its own, so that it is not about all requests.
    pub(crate) fn open(query: &'a TempoQuery) -> Result<Option<Self>, TempoError> {
        if query.query.is_some() || query.max_duration.is_some() || !query.trace_ids.is_empty() {
            return Ok(None);
        }
        let end_s = now_s().saturating_sub(RECENT_S);
        let start_s = end_s.saturating_sub(query.lookback.as_secs());
        Ok(Some(Metrics {
            connection: Connection::new(query)?,
            period_s: start_s..end_s,
            step_s: (end_s - start_s).div_ceil(STEPS).max(1),
            counted: RefCell::default(),
        }))
    }

    /// All series of a query, each with one value.
    pub(crate) fn series(&self, query: &str) -> Result<Vec<Series>, TempoMetricsError> {
        self.ask("query", query, &[])?.whole()
    }

    /// As many of them as Tempo gives.
    pub(crate) fn some_series(&self, query: &str) -> Result<Vec<Series>, TempoMetricsError> {
        Ok(self.ask("query", query, &[])?.series)
    }

    /// How many such spans there are.
    pub(crate) fn count(&self, spans: &str) -> Result<u64, TempoMetricsError> {
        if let Some(count) = self.counted.borrow().get(spans) {
            return Ok(*count);
        }
        let all = self.series(&format!("{spans} | count_over_time()"))?;
        let count = all.iter().map(Series::count).sum();
        self.counted.borrow_mut().insert(spans.to_owned(), count);
        Ok(count)
    }

    /// How many began in each step of the period.
    pub(crate) fn by_step(&self, spans: &str) -> Result<Vec<u64>, TempoMetricsError> {
        let more = [("step", format!("{}s", self.step_s))];
        let all =
            self.ask("query_range", &format!("{spans} | count_over_time()"), &more)?.whole()?;
        // Tempo widens the period to multiples of the step.
        let mut steps = vec![0; STEPS as usize + 2];
        for sample in all.iter().flat_map(|it| &it.samples) {
            let at_s = u64::try_from(sample.timestamp_ms / 1_000).unwrap_or(0);
            let step = (at_s / self.step_s).saturating_sub(self.period_s.start / self.step_s);
            steps[step.min(STEPS + 1) as usize] += as_count(&sample.value);
        }
        Ok(steps)
    }

    /// When these steps were, whether the time of a sample is the beginning of its step or the end.
    pub(crate) fn time_s(&self, steps: Range<usize>) -> Range<u64> {
        let Range { start, end } = self.period_s;
        let at_s = |step: usize| (start / self.step_s + step as u64) * self.step_s;
        at_s(steps.start).saturating_sub(self.step_s).max(start)..at_s(steps.end).min(end)
    }

    fn ask(
        &self,
        path: &str,
        query: &str,
        more: &[(&str, String)],
    ) -> Result<Answer, TempoMetricsError> {
        let Range { start, end } = self.period_s;
        let always =
            [("q", query.to_owned()), ("start", start.to_string()), ("end", end.to_string())];
        let answer =
            self.connection.get(&format!("/api/metrics/{path}"), &[&always, more].concat());
        Ok(serde_json::from_slice(&answer.map_err(refusal)?.unwrap_or_default())?)
    }
}

impl Answer {
    fn whole(self) -> Result<Vec<Series>, TempoMetricsError> {
        let is_partial = self.status == "PARTIAL" || self.status == 1;
        if is_partial { Err(TempoMetricsError::Partial) } else { Ok(self.series) }
    }
}

fn refusal(error: TempoError) -> TempoMetricsError {
    match &error {
        TempoError::Status { status: 404 | 501, .. } => TempoMetricsError::Absent,
        TempoError::Status { status: 400, body } if body.contains("range") => {
            let (_, rest) = body.split_once("exceeds ").unwrap_or_default();
            let mut words = rest.split([' ', '.', '\n']);
            match words.find(|it| it.starts_with(|first: char| first.is_ascii_digit())) {
                Some(allowed) => TempoMetricsError::TooLong(allowed.to_owned()),
                None => error.into(),
            }
        }
        _ => error.into(),
    }
}

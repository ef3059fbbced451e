//! Reads inputs that are Jaeger, Tempo or ClickHouse URLs.

use std::collections::HashSet;

use anyhow::Result;
use raftlens_tracer::format::ReadReport;
use raftlens_tracer::live::{
    self, ClickHouseError, ClickHouseQuery, JaegerQuery, LiveError, TempoError, TempoQuery,
};
use raftlens_tracer::model::{TraceId, TraceSet};

use crate::input_names::{backend, source_name};
use crate::output::note;
use crate::usage::Usage;

/// Whether an input is a backend URL instead of a file.
pub(crate) fn is_live(input: &str) -> bool {
    backend(input).is_some()
}

/// Whether an input is a ClickHouse URL, which supports backend-side counting.
pub(crate) fn is_database(input: &str) -> bool {
    input.starts_with(live::CLICKHOUSE_SCHEME)
}

/// Parses an input as a Tempo query; `None` unless it is a valid one.
pub(crate) fn tempo(input: &str) -> Option<TempoQuery> {
    input.strip_prefix(live::TEMPO_SCHEME)?.parse().ok()
}

/// Fetches a trace that Tempo's search did not return: `slow` cites traces from the whole time
/// range.
pub(crate) fn with_trace(mut traces: TraceSet, input: &str, id: Option<&str>) -> Result<TraceSet> {
    let id = id.filter(|hex| hex.len() >= 16).and_then(|hex| u128::from_str_radix(hex, 16).ok());
    if let (Some(query), Some(id)) = (tempo(input), id.map(TraceId))
        && !traces.spans.iter().any(|span| span.trace_id == id)
    {
        match query.with_trace_id(id).fetch() {
            // The digits may be an ID prefix.
            Err(TempoError::NoTraces(_)) => {}
            fetched => traces.append(fetched?.traces),
        }
    }
    Ok(traces)
}

/// Parses a ClickHouse URL; an invalid one is a usage error.
pub(crate) fn clickhouse(input: &str) -> Result<ClickHouseQuery> {
    input.parse().map_err(clickhouse_error)
}

/// Maps URL and environment errors to usage errors, which have their own exit status.
pub(crate) fn clickhouse_error(error: ClickHouseError) -> anyhow::Error {
    match error {
        ClickHouseError::Address(_) | ClickHouseError::Variable(_) => {
            Usage(error.to_string()).into()
        }
        other => other.into(),
    }
}

/// Fetches traces from a backend, and reports sampling, limits and missing traces.
pub(crate) fn read_live(input: &str) -> Result<ReadReport> {
    if is_database(input) {
        let fetched = clickhouse(input)?.fetch().map_err(clickhouse_error)?;
        if let Some(requests) = fetched.of_requests {
            let ids = fetched.report.traces.spans.iter().map(|span| span.trace_id);
            let traces = ids.collect::<HashSet<_>>().len();
            note!("ClickHouse: sampled {traces} traces of {requests} requests (limit=)");
        }
        fetched.caveats.iter().for_each(|caveat| note!("ClickHouse: {caveat}"));
        return Ok(fetched.report);
    }
    if input.starts_with(live::PROMETHEUS_SCHEME) {
        let fetch = |query: live::PrometheusQuery| query.fetch(std::time::SystemTime::now());
        return input.parse().and_then(fetch).map_err(|error| match error {
            live::PrometheusError::Address(_) => Usage(error.to_string()).into(),
            other => other.into(),
        });
    }
    if input.starts_with(live::TEMPO_SCHEME) {
        let usage = |error: TempoError| match error {
            TempoError::Address(_) | TempoError::Headers => Usage(error.to_string()).into(),
            other => anyhow::Error::new(other),
        };
        let query: TempoQuery = input.parse().map_err(usage)?;
        let fetched = query.fetch_with_details().map_err(usage)?;
        for id in &fetched.missing {
            note!("Tempo: trace {id} not found");
        }
        for id in &fetched.oversized {
            note!("Tempo: skipped trace {id}, which exceeds max_bytes_per_trace");
        }
        report_limit("Tempo", fetched.is_limit_reached, query.limit() as u64);
        return Ok(fetched.report);
    }
    let query: JaegerQuery = input.parse().map_err(usage)?;
    let fetched = query.fetch().map_err(usage)?;
    for id in query.trace_ids() {
        if !fetched.report.traces.spans.iter().any(|span| span.trace_id == *id) {
            note!("Jaeger: trace {id} not found");
        }
    }
    report_limit("Jaeger", fetched.is_limit_reached, query.limit().into());
    Ok(fetched.report)
}

fn report_limit(name: &str, limit_reached: bool, limit: u64) {
    if limit_reached {
        let more = limit.saturating_mul(10);
        note!("{name}: reached the limit of {limit} traces; there may be more: add limit={more}");
    }
}

/// Fetches faster traces as a baseline when `input` selects only slow ones, which cannot be
/// explained without it. Traces in `selected` are excluded.
pub(crate) fn fetch_baseline(input: &str, selected: &TraceSet) -> Option<TraceSet> {
    if is_database(input) || input.starts_with(live::PROMETHEUS_SCHEME) {
        // These queries have no duration filter.
        return None;
    }
    let mut faster = if input.starts_with(live::TEMPO_SCHEME) {
        let query: TempoQuery = input.parse().ok()?;
        query.faster()?.fetch().ok()?.traces
    } else {
        let query: JaegerQuery = input.parse().ok()?;
        query.faster()?.fetch().ok()?.report.traces
    };
    let selected: HashSet<TraceId> = selected.spans.iter().map(|span| span.trace_id).collect();
    faster.spans.retain(|span| !selected.contains(&span.trace_id));
    let ids: HashSet<TraceId> = faster.spans.iter().map(|span| span.trace_id).collect();
    if !ids.is_empty() {
        let (name, count) = (source_name(input), ids.len());
        note!("{name}: compared with {count} traces that were faster than minDuration");
    }
    Some(faster).filter(|faster| !faster.spans.is_empty())
}

/// Maps invalid queries to usage errors, which have their own exit status.
fn usage(error: LiveError) -> anyhow::Error {
    match error {
        LiveError::Address { .. }
        | LiveError::UnknownParameter { .. }
        | LiveError::BadParameter { .. }
        | LiveError::NoService { .. } => Usage(error.to_string()).into(),
        other => other.into(),
    }
}

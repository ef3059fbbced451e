//! Inputs that are a running Jaeger, Tempo or ClickHouse, and not a file.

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

/// Whether an input is a running backend, and not a file.
pub(crate) fn is_live(input: &str) -> bool {
    backend(input).is_some()
}

/// Whether an input is a database that can count.
pub(crate) fn is_database(input: &str) -> bool {
    input.starts_with(live::CLICKHOUSE_SCHEME)
}

/// The question to a Tempo that an input is, if it is one that makes sense.
pub(crate) fn tempo(input: &str) -> Option<TempoQuery> {
    input.strip_prefix(live::TEMPO_SCHEME)?.parse().ok()
}

/// Adds a trace that Tempo has and its search did not give: `slow` names traces of the whole period.
pub(crate) fn with_trace(mut traces: TraceSet, input: &str, id: Option<&str>) -> Result<TraceSet> {
    let id = id.filter(|it| it.len() >= 16).and_then(|it| u128::from_str_radix(it, 16).ok());
    if let (Some(query), Some(id)) = (tempo(input), id.map(TraceId))
        && !traces.spans.iter().any(|span| span.trace_id == id)
    {
        match query.of_trace(id).fetch() {
            // The digits may be the beginning of an id.
            Err(TempoError::NoTraces(_)) => {}
            fetched => traces.append(fetched?.traces),
        }
    }
    Ok(traces)
}

/// The questions to a ClickHouse that an address has; one that makes no sense is a wrong call.
pub(crate) fn clickhouse(input: &str) -> Result<ClickHouseQuery> {
    input.parse().map_err(of_clickhouse)
}

/// What is wrong with the call itself has its own exit code.
pub(crate) fn of_clickhouse(error: ClickHouseError) -> anyhow::Error {
    match error {
        ClickHouseError::Address(_) | ClickHouseError::Variable(_) => {
            Usage(error.to_string()).into()
        }
        other => other.into(),
    }
}

/// Reads what a running backend answers, and says what it left out.
pub(crate) fn read_live(input: &str) -> Result<ReadReport> {
    if is_database(input) {
        let fetched = clickhouse(input)?.fetch().map_err(of_clickhouse)?;
        if let Some(requests) = fetched.of_requests {
            let roots = fetched.report.traces.spans.iter().filter(|it| it.parent_span_id.is_none());
            let some = roots.count();
            note!("ClickHouse: {some} of {requests} requests, from twelve parts of the period");
        }
        return Ok(fetched.report);
    }
    if input.starts_with(live::TEMPO_SCHEME) {
        let usage = |error: TempoError| match error {
            TempoError::Address(_) | TempoError::Headers => Usage(error.to_string()).into(),
            other => anyhow::Error::new(other),
        };
        let query: TempoQuery = input.parse().map_err(usage)?;
        let fetched = query.fetch_told().map_err(usage)?;
        for id in &fetched.missing {
            note!("Tempo: there is no trace {id}");
        }
        tell_limit("Tempo", fetched.is_limit_reached, query.limit() as u64);
        return Ok(fetched.report);
    }
    let query: JaegerQuery = input.parse().map_err(usage)?;
    let fetched = query.fetch().map_err(usage)?;
    for id in query.trace_ids() {
        if !fetched.report.traces.spans.iter().any(|span| span.trace_id == *id) {
            note!("Jaeger: there is no trace {id}");
        }
    }
    tell_limit("Jaeger", fetched.is_limit_reached, query.limit().into());
    Ok(fetched.report)
}

fn tell_limit(name: &str, is_reached: bool, limit: u64) {
    if is_reached {
        let more = limit.saturating_mul(10);
        note!("{name}: {limit} traces, as many as asked for; there may be more: add limit={more}");
    }
}

/// What was fast where `input` asks a running backend for what was slow: nothing says why something is
/// slow but the comparison with what is not. Traces that were selected are not among them.
pub(crate) fn read_faster(input: &str, selected: &TraceSet) -> Option<TraceSet> {
    if is_database(input) {
        // It selects no slow ones.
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

/// What is wrong with the call itself has its own exit code.
fn usage(error: LiveError) -> anyhow::Error {
    match error {
        LiveError::Address { .. }
        | LiveError::UnknownParameter { .. }
        | LiveError::BadParameter { .. }
        | LiveError::NoService { .. } => Usage(error.to_string()).into(),
        other => other.into(),
    }
}

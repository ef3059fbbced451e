//! Reads inputs that are the URL of Tempo or ClickHouse.

use std::collections::HashSet;

use anyhow::Result;
use raftlens_backends::clickhouse::{ClickHouseError, ClickHouseQuery};
use raftlens_backends::tempo::{TempoError, TempoQuery};
use raftlens_net::internal::live;
use raftlens_net::internal::live::gather::{Gathered, Purpose};
use raftlens_tracer::analysis::Options;
use raftlens_tracer::format::ReadReport;

use crate::args::usage::Usage;
use crate::input::backend::{gather_from, is_database, report_limit};
use crate::output::note;

/// Fetches the traces of a query with their context.
pub(super) fn gather(input: &str, purpose: Purpose<'_>, options: &mut Options) -> Result<Gathered> {
    if is_database(input) {
        return gather_from(clickhouse(input)?, clickhouse_error, input, purpose, options);
    }
    let query: TempoQuery = input.parse().map_err(tempo_error)?;
    gather_from(query, tempo_error, input, purpose, options)
}

/// Fetches only the traces of a query.
pub(super) fn read(input: &str) -> Result<ReadReport> {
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

    let query: TempoQuery = input.parse().map_err(tempo_error)?;
    let fetched = query.fetch_with_details().map_err(tempo_error)?;
    for id in &fetched.missing {
        note!("Tempo: trace {id} not found");
    }
    for id in &fetched.oversized {
        note!("Tempo: skipped trace {id}, which exceeds max_bytes_per_trace");
    }
    report_limit("Tempo", fetched.is_limit_reached, query.limit() as u64);
    Ok(fetched.report)
}

/// Parses an input as a Tempo query; `None` unless it is a valid one.
pub(crate) fn tempo(input: &str) -> Option<TempoQuery> {
    input.strip_prefix(live::TEMPO_SCHEME)?.parse().ok()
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

fn tempo_error(error: TempoError) -> anyhow::Error {
    match error {
        TempoError::Address(_) | TempoError::Headers => Usage(error.to_string()).into(),
        other => other.into(),
    }
}

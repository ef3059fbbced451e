//! Reads inputs that are the URL of a backend.

use std::collections::HashSet;
use std::time::SystemTime;

use anyhow::Result;
use raftlens_tracer::analysis::Options;
use raftlens_tracer::format::ReadReport;
use raftlens_tracer::live::gather::{self, Backend, BackendError, Gathered, Purpose};
use raftlens_tracer::live::{
    self, ClickHouseError, ClickHouseQuery, JaegerQuery, LiveError, TempoError, TempoQuery,
};

use crate::args::usage::Usage;
use crate::input::prometheus;
use crate::output::input_names::{backend, source_name};
use crate::output::note;
use crate::output::progress;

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

/// Parses an input as a Jaeger query; `None` unless it is a valid one.
pub(crate) fn jaeger(input: &str) -> Option<JaegerQuery> {
    input.parse().ok().filter(|_| !prometheus::is_prometheus(input))
}

/// Returns the address of a trace up to its ID, if all inputs are queries to one Jaeger.
pub(crate) fn trace_url<T: AsRef<str>>(inputs: &[T]) -> Option<String> {
    let mut urls = inputs.iter().map(|input| Some(jaeger(input.as_ref())?.trace_url()));
    let first = urls.next()??;
    urls.all(|url| url.as_ref() == Some(&first)).then_some(first)
}

/// Whether an input is the URL of a backend with traces.
pub(crate) fn has_traces(input: &str) -> bool {
    is_live(input) && !prometheus::is_prometheus(input)
}

/// Fetches the traces of a query with their context, and adds how that went to `options`.
pub(crate) fn gather(input: &str, purpose: Purpose<'_>, options: &mut Options) -> Result<Gathered> {
    let backend = if is_database(input) {
        Backend::ClickHouse(clickhouse(input)?)
    } else if input.starts_with(live::TEMPO_SCHEME) {
        Backend::Tempo(input.parse().map_err(tempo_error)?)
    } else {
        Backend::Jaeger(input.parse().map_err(jaeger_error)?)
    };

    let name = source_name(input);

    let result =
        gather::gather(backend, purpose, options, SystemTime::now(), &mut |query, spans| {
            progress::set_activity(Some(format!("query {query}, {spans} spans")));
        });
    progress::set_activity(None);

    let gathered = result.map_err(|error| match error {
        BackendError::Jaeger(error) => jaeger_error(error),
        BackendError::Tempo(error) => tempo_error(error),
        BackendError::ClickHouse(error) => clickhouse_error(error),
        BackendError::EmptyPeriod { .. } => Usage(error.to_string()).into(),
    })?;
    for line in gathered.notes.iter().chain(&gathered.origin.missing) {
        note!("{name}: {line}");
    }

    let (all, own) = (&mut options.origin, &gathered.origin);
    all.missing.extend_from_slice(&own.missing);
    all.context_spans += own.context_spans;
    all.is_selection |= own.is_selection;
    if let Some(periods) = &own.complete_ns {
        all.complete_ns.get_or_insert_default().extend_from_slice(periods);
    }
    Ok(gathered)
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

/// Fetches only the traces of a query, and reports sampling, limits and missing traces.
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
    if prometheus::is_prometheus(input) {
        return prometheus::read(input, &mut Options::default());
    }
    if input.starts_with(live::TEMPO_SCHEME) {
        let query: TempoQuery = input.parse().map_err(tempo_error)?;
        let fetched = query.fetch_with_details().map_err(tempo_error)?;
        for id in &fetched.missing {
            note!("Tempo: trace {id} not found");
        }
        for id in &fetched.oversized {
            note!("Tempo: skipped trace {id}, which exceeds max_bytes_per_trace");
        }
        report_limit("Tempo", fetched.is_limit_reached, query.limit() as u64);
        return Ok(fetched.report);
    }
    let query: JaegerQuery = input.parse().map_err(jaeger_error)?;
    let fetched = query.fetch().map_err(jaeger_error)?;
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

fn tempo_error(error: TempoError) -> anyhow::Error {
    match error {
        TempoError::Address(_) | TempoError::Headers => Usage(error.to_string()).into(),
        other => other.into(),
    }
}

/// Maps invalid queries to usage errors, which have their own exit status.
fn jaeger_error(error: LiveError) -> anyhow::Error {
    match error {
        LiveError::Address { .. }
        | LiveError::UnknownParameter { .. }
        | LiveError::BadParameter { .. }
        | LiveError::NoService { .. } => Usage(error.to_string()).into(),
        other => other.into(),
    }
}

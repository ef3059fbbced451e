//! Reads inputs that are the URL of a backend.

use std::path::Path;
use std::time::{SystemTime, UNIX_EPOCH};

use anyhow::Result;
use raftlens_net::internal::live;
use raftlens_net::internal::live::gather::{Backend, GatherError, Gathered, Purpose};
use raftlens_net::internal::live::{JaegerQuery, LiveError, gather};
use raftlens_tracer::analysis::Options;
use raftlens_tracer::format::ReadReport;

use crate::args::usage::Usage;
use crate::input::{databases, prometheus};
use crate::output::input_names::{backend, source_name};
use crate::output::{note, progress};

/// Whether an input is a backend URL instead of a file.
pub(crate) fn is_live(input: &str) -> bool {
    backend(input).is_some()
}

/// Whether an input is a ClickHouse URL, which supports backend-side counting.
pub(crate) fn is_database(input: &str) -> bool {
    input.starts_with(live::CLICKHOUSE_SCHEME)
}

fn is_tempo_or_clickhouse(input: &str) -> bool {
    is_database(input) || input.starts_with(live::TEMPO_SCHEME)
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
    if is_tempo_or_clickhouse(input) {
        return databases::gather(input, purpose, options);
    }
    let query: JaegerQuery = input.parse().map_err(jaeger_error)?;
    gather_from(query, jaeger_error, input, purpose, options)
}

/// The same for a parsed query. `convert` gives an error of its backend an exit status.
pub(super) fn gather_from<B: Backend>(
    backend: B,
    convert: fn(B::Error) -> anyhow::Error,
    input: &str,
    purpose: Purpose<'_>,
    options: &mut Options,
) -> Result<Gathered> {
    let name = source_name(input);
    let result =
        gather::gather(backend, purpose, options, SystemTime::now(), &mut |query, spans| {
            progress::set_activity(Some(format!("query {query}, {spans} spans")));
        });
    progress::set_activity(None);

    let gathered = result.map_err(|error| match error {
        GatherError::Backend(error) => convert(error),
        GatherError::EmptyPeriod { .. } => Usage(error.to_string()).into(),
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

/// Fetches only the traces of a query, and reports sampling, limits and missing traces.
pub(crate) fn read_live(input: &str) -> Result<ReadReport> {
    if is_tempo_or_clickhouse(input) {
        return databases::read(input);
    }
    if prometheus::is_prometheus(input) {
        return prometheus::read(input, &mut Options::default());
    }
    let query: JaegerQuery = input.parse().map_err(jaeger_error)?;
    let fetched = query.fetch().map_err(jaeger_error)?;
    for id in query.trace_ids() {
        if !fetched.report.traces.spans.iter().any(|span| span.trace_id == *id) {
            note!("Jaeger: trace {id} not found");
        }
    }
    if fetched.is_limit_reached && fetched.limit < query.limit() {
        let most = fetched.limit;
        note!(
            "Jaeger: a search returns at most {most} traces; there may be more: search a shorter period"
        );
    } else {
        report_limit("Jaeger", fetched.is_limit_reached, query.limit().into());
    }
    Ok(fetched.report)
}

pub(super) fn report_limit(name: &str, limit_reached: bool, limit: u64) {
    if limit_reached {
        let more = limit.saturating_mul(10);
        note!("{name}: reached the limit of {limit} traces; there may be more: add limit={more}");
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

/// Adds `http://` to an input such as `prometheus:9090` or `10.0.0.1:2381/metrics`, unless it is a file.
pub(crate) fn with_scheme(input: &str) -> Result<String, std::convert::Infallible> {
    let authority = input.split(['/', '?']).next().unwrap_or_default();
    let has_port = authority
        .rsplit_once(':')
        .is_some_and(|(host, port)| !host.is_empty() && port.parse::<u16>().is_ok());
    Ok(if has_port && !Path::new(input).exists() {
        format!("http://{input}")
    } else {
        input.to_owned()
    })
}

/// Returns the current time in nanoseconds since the Unix epoch.
pub(crate) fn now_ns() -> u64 {
    let elapsed = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    u64::try_from(elapsed.as_nanos()).unwrap_or(u64::MAX)
}

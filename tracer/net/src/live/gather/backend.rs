//! One interface to Jaeger, Tempo and ClickHouse. Every derived query keeps the server of the user's.

use std::collections::BTreeSet;
use std::ops::Range;
use std::time::Duration;

use raftlens_formats::format::{ReadReport, anomalies, enclosed};
use raftlens_model::{Resource, Span, TraceId, TraceSet};
use serde_json::Value;

use crate::live::clickhouse::address::Selection;
use crate::live::clickhouse::sql;
use crate::live::client::{Found, trace_ids};
use crate::live::{
    Api, ClickHouseError, ClickHouseQuery, JaegerQuery, LiveError, TempoError, TempoQuery,
};

/// Fewer hexadecimal digits than those of a 64-bit ID are taken for a prefix.
const MIN_ID_DIGITS: usize = 16;

/// A query to a trace backend.
#[derive(Clone, Debug)]
pub enum Backend {
    Jaeger(JaegerQuery),
    Tempo(TempoQuery),
    ClickHouse(ClickHouseQuery),
}

/// A failed query to a trace backend.
#[derive(Debug, thiserror::Error)]
pub enum BackendError {
    #[error(transparent)]
    Jaeger(#[from] LiveError),
    #[error(transparent)]
    Tempo(#[from] TempoError),
    #[error(transparent)]
    ClickHouse(#[from] ClickHouseError),
    #[error("the period starts at {start}, after its end at {end}; check --since and --until")]
    EmptyPeriod { start: String, end: String },
}

impl BackendError {
    /// Describes the error without the URL of a search, which would fill several lines of a report.
    pub(super) fn brief(&self) -> String {
        match self {
            BackendError::Jaeger(LiveError::Status { status, body, .. }) => {
                format!("status {status}: {body}")
            }
            BackendError::Jaeger(LiveError::Unreachable { reason, .. }) => reason.clone(),
            BackendError::Jaeger(LiveError::Format { source, .. }) => source.to_string(),
            other => other.to_string(),
        }
    }
}

/// A search that every backend can run: for the whole traces in which one span meets all criteria.
#[derive(Clone, Default)]
pub(super) struct Search<'a> {
    pub(super) service: &'a str,
    pub(super) operation: Option<&'a str>,
    pub(super) min_duration_ns: Option<u64>,
    /// The start times, in nanoseconds since the Unix epoch.
    pub(super) period_ns: Range<u64>,
    /// Maximum number of traces.
    pub(super) limit: usize,
}

/// The result of one query, which may be empty.
#[derive(Default)]
pub(super) struct Page {
    pub(super) traces: TraceSet,
    /// Whether the limit of the query was reached.
    pub(super) is_full: bool,
    /// Whether the backend has refused that limit, and taken a lower one.
    pub(super) has_lower_limit: bool,
    /// The time before which traces may be missing although it was not, in nanoseconds since the
    /// Unix epoch.
    pub(super) cut_at_ns: Option<u64>,
    /// The services of display spans, under which a backend has the stores of an export.
    pub(super) displayed: BTreeSet<String>,
    /// The API of a Jaeger that lacks the one that was tried first.
    pub(super) only_api: Option<Api>,
    pub(super) notes: Vec<String>,
    /// What matched but was not returned, one line each.
    pub(super) missing: Vec<String>,
}

impl Page {
    fn new(report: ReadReport, is_full: bool) -> Page {
        // The anomalies of the spans are reported once, for all pages.
        let of_spans = anomalies(&report.traces);
        let warnings = report.warnings.iter().filter(|warning| !of_spans.contains(warning));
        let notes = warnings.map(ToString::to_string).collect();
        Page { traces: report.traces, is_full, notes, ..Page::default() }
    }
}

impl Backend {
    pub(super) fn trace_ids(&self) -> &[TraceId] {
        match self {
            Backend::Jaeger(query) => &query.trace_ids,
            Backend::Tempo(query) => &query.trace_ids,
            Backend::ClickHouse(ClickHouseQuery { wanted: Selection::Traces(ids), .. }) => ids,
            Backend::ClickHouse(_) => &[],
        }
    }

    /// Whether the query covers a period, as opposed to naming traces.
    pub(super) fn is_search(&self) -> bool {
        match self {
            Backend::ClickHouse(ClickHouseQuery { wanted: Selection::Prefix(_), .. }) => false,
            _ => self.trace_ids().is_empty(),
        }
    }

    /// Whether the query may favour slow requests.
    pub(super) fn is_selective(&self) -> bool {
        match self {
            _ if !self.is_search() => true,
            Backend::Jaeger(query) => query.min_duration.is_some() || !query.tags.is_empty(),
            Backend::Tempo(query) => {
                let has_conditions =
                    query.query.iter().any(|text| text.contains(char::is_alphabetic));
                query.min_duration.is_some() || has_conditions
            }
            Backend::ClickHouse(query) => query.wanted != Selection::Some,
        }
    }

    /// Whether the query can find more than a [`lookup`](Self::lookup) has.
    pub(super) fn adds_to_lookup(&self) -> bool {
        match self {
            Backend::Jaeger(query) => !query.services.is_empty() || !query.trace_ids.is_empty(),
            Backend::Tempo(_) => true,
            Backend::ClickHouse(_) => false,
        }
    }

    /// Returns the number of searches or lookups that the query consists of.
    pub(super) fn cost(&self) -> usize {
        match self {
            Backend::Jaeger(query) if self.is_search() => query.services.len(),
            _ => 1,
        }
    }

    /// Returns the maximum number of traces of the query.
    pub(super) fn limit(&self) -> usize {
        match self {
            Backend::Jaeger(query) => query.limit() as usize,
            Backend::Tempo(query) => query.limit,
            Backend::ClickHouse(query) => query.limit,
        }
    }

    /// Returns the maximum number of traces of a search for context: ten seconds of a store of the
    /// Go example. Tempo gets fewer, because each trace takes a request of its own.
    pub(super) fn context_limit(&self) -> usize {
        if matches!(self, Backend::Tempo(_)) { 200 } else { 5_000 }
    }

    pub(super) fn period_ns(&self, now_ns: u64) -> Range<u64> {
        match self {
            Backend::Jaeger(query) => query.period_ns(now_ns),
            Backend::Tempo(query) => query.period_ns(now_ns),
            Backend::ClickHouse(query) => query.period_ns(now_ns),
        }
    }

    pub(super) fn set_period(&mut self, period_ns: Range<u64>) {
        match self {
            Backend::Jaeger(query) => {
                (query.start_ns, query.end_ns) = (Some(period_ns.start), Some(period_ns.end))
            }
            Backend::Tempo(query) => query.fixed_period_ns = Some(period_ns),
            Backend::ClickHouse(query) => query.set_period(period_ns),
        }
    }

    pub(super) fn during(&self, period_ns: Range<u64>) -> Backend {
        let mut query = self.clone();
        query.set_period(period_ns);
        query
    }

    pub(super) fn with_api(mut self, api: Option<Api>) -> Backend {
        if let Backend::Jaeger(query) = &mut self {
            query.api = query.api.or(api);
        }
        self
    }

    /// Returns the query for the traces that `minDuration` excludes.
    pub(super) fn faster(&self) -> Option<Backend> {
        match self {
            Backend::Jaeger(query) => query.faster().map(Backend::Jaeger),
            Backend::Tempo(query) => query.faster().map(Backend::Tempo),
            Backend::ClickHouse(_) => None,
        }
    }

    /// Returns the query for the trace to explain, if the backend can find that directly.
    pub(super) fn lookup(&self, digits: Option<&str>) -> Option<Backend> {
        let whole = digits.filter(|digits| digits.len() >= MIN_ID_DIGITS || !self.adds_to_lookup());
        let id = whole.and_then(|digits| u128::from_str_radix(digits, 16).ok()).map(TraceId);

        Some(match (self, digits) {
            (Backend::Jaeger(query), _) => Backend::Jaeger(JaegerQuery {
                trace_ids: vec![id?],
                tags: Vec::new(),
                ..query.clone()
            }),
            (Backend::Tempo(query), _) => Backend::Tempo(query.with_trace_id(id?)),
            (Backend::ClickHouse(query), Some(digits)) => {
                Backend::ClickHouse(query.with_id_prefix(digits))
            }
            (Backend::ClickHouse(query), None) => Backend::ClickHouse(query.slowest()),
        })
    }

    /// Returns the query that runs `search` on the same server.
    pub(super) fn for_search(&self, search: &Search<'_>) -> Backend {
        let mut derived = self.during(search.period_ns.clone());
        match &mut derived {
            Backend::Jaeger(query) => {
                query.services = vec![search.service.to_owned()];
                query.operation = search.operation.map(str::to_owned);
                query.min_duration = search.min_duration_ns.map(Duration::from_nanos);
                query.limit = u32::try_from(search.limit).ok();
                (query.max_duration, query.tags, query.trace_ids) = Default::default();
            }
            Backend::Tempo(query) => {
                (query.query, query.limit) = (Some(search.trace_ql()), search.limit);
                query.trace_ids.clear();
            }
            Backend::ClickHouse(query) => {
                (query.wanted, query.limit) = (Selection::Matching(search.sql()), search.limit);
            }
        }
        derived
    }

    pub(super) fn fetch_page(&self) -> Result<Page, BackendError> {
        match self {
            Backend::Jaeger(query) => Ok(jaeger_page(query)?),
            Backend::Tempo(query) => Ok(tempo_page(query)?),
            Backend::ClickHouse(query) => Ok(clickhouse_page(query)?),
        }
    }

    /// Builds the error for a query without results.
    pub(super) fn why_empty(&self) -> BackendError {
        match self {
            Backend::Jaeger(query) => query.why_empty().into(),
            Backend::Tempo(query) => query.no_traces().into(),
            Backend::ClickHouse(query) => {
                ClickHouseError::NoSpans(format!("no such trace ({query})")).into()
            }
        }
    }
}

impl Search<'_> {
    fn trace_ql(&self) -> String {
        // TraceQL strings use JSON escaping.
        let mut all = vec![format!("resource.service.name = {}", Value::from(self.service))];
        all.extend(self.operation.map(|name| format!("name = {}", Value::from(name))));
        all.extend(self.min_duration_ns.map(|ns| format!("duration >= {ns}ns")));
        format!("{{ {} }}", all.join(" && "))
    }

    fn sql(&self) -> String {
        let mut all = vec![format!("ServiceName = {}", sql::text(self.service))];
        all.extend(self.operation.map(|name| format!("SpanName = {}", sql::text(name))));
        all.extend(self.min_duration_ns.map(|ns| format!("Duration >= {ns}")));
        all.join(" AND ")
    }
}

fn jaeger_page(query: &JaegerQuery) -> Result<Page, LiveError> {
    let Some(Found { fetched, displayed, has_lower_limit }) = query.find()? else {
        return Ok(Page::default());
    };
    let found = trace_ids(&fetched.report.traces);
    let absent = query.trace_ids.iter().filter(|id| !found.contains(id));

    Ok(Page {
        displayed,
        has_lower_limit,
        cut_at_ns: last_index_row_ns(query, &fetched.report.traces),
        only_api: Some(fetched.api).filter(|api| Some(api) != query.apis().first()),
        missing: absent.map(|id| format!("trace {id} not found")).collect(),
        ..Page::new(fetched.report, fetched.is_limit_reached)
    })
}

/// Returns the start of the oldest span that Jaeger on Cassandra can have seen, if a page has as many.
///
/// That storage reads the newest rows of an index with one row per span, and so returns fewer traces
/// than the limit although more exist (`limitMultiple` in its `spanstore/reader.go`).
fn last_index_row_ns(query: &JaegerQuery, page: &TraceSet) -> Option<u64> {
    const ROWS_PER_TRACE: usize = 3;

    let is_indexed = |span: &&Span| {
        let service = page.resources.get(span.resource as usize).and_then(Resource::service_name);
        query.services.iter().any(|name| Some(&**name) == service)
            && query.operation.as_ref().is_none_or(|name| **name == *span.name)
    };
    let mut starts: Vec<u64> =
        page.spans.iter().filter(is_indexed).map(|span| span.start_ns).collect();
    let oldest = starts.len().checked_sub(ROWS_PER_TRACE * query.limit().max(1) as usize)?;
    Some(*starts.select_nth_unstable(oldest).1)
}

fn tempo_page(query: &TempoQuery) -> Result<Page, TempoError> {
    let fetched = match query.fetch_with_details() {
        Err(TempoError::NoTraces(_)) => return Ok(Page::default()),
        result => result?,
    };

    let mut page = Page::new(fetched.report, fetched.is_limit_reached);
    for id in &fetched.missing {
        page.notes.push(format!("trace {id} not found"));
    }
    for id in &fetched.oversized {
        page.notes.push(format!("skipped trace {id}, which exceeds max_bytes_per_trace"));
    }
    if !fetched.missing.is_empty() || !fetched.oversized.is_empty() {
        page.missing.push("Tempo did not return some of the traces".to_owned());
    }
    Ok(page)
}

fn clickhouse_page(query: &ClickHouseQuery) -> Result<Page, ClickHouseError> {
    let is_context = matches!(query.wanted, Selection::Matching(_));
    let fetched = match query.fetch() {
        Err(ClickHouseError::NoSpans(_)) if is_context => return Ok(Page::default()),
        result => result?,
    };

    let traces = trace_ids(&fetched.report.traces).len();
    let mut page = Page::new(fetched.report, is_context && traces >= query.limit);
    if let Some(requests) = fetched.of_requests {
        page.notes.push(format!("sampled {traces} traces of {requests} requests (limit=)"));
    }
    Ok(Page { traces: enclosed::open(page.traces), missing: fetched.caveats, ..page })
}

#[cfg(test)]
mod tests {
    use super::*;
    use raftlens_model::{Attribute, Value};

    #[test]
    fn a_page_with_three_spans_for_each_allowed_trace_may_be_cut() {
        let query: JaegerQuery =
            "jaeger:http://127.0.0.1:1?service=library&limit=2".parse().unwrap();
        let service = Attribute { key: "service.name".into(), value: Value::Str("library".into()) };
        let page = |spans: u64| TraceSet {
            resources: vec![Resource { attributes: vec![service.clone()] }],
            spans: (1..=spans).map(|start_ns| Span { start_ns, ..Span::default() }).collect(),
        };

        assert_eq!(last_index_row_ns(&query, &page(5)), None);
        assert_eq!(last_index_row_ns(&query, &page(8)), Some(3));
    }
}

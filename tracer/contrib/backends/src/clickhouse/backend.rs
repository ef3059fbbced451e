//! ClickHouse as a [`Backend`].

use std::ops::Range;

use raftlens_formats::internal::format::enclosed;
use raftlens_model::TraceId;
use raftlens_net::internal::live::gather::{Backend, Page, Search};
use raftlens_net::internal::live::trace_ids;

use super::address::Selection;
use super::{ClickHouseError, ClickHouseQuery, sql};

impl Backend for ClickHouseQuery {
    type Error = ClickHouseError;

    fn trace_ids(&self) -> &[TraceId] {
        match &self.wanted {
            Selection::Traces(ids) => ids,
            _ => &[],
        }
    }

    fn is_search(&self) -> bool {
        !matches!(self.wanted, Selection::Prefix(_)) && self.trace_ids().is_empty()
    }

    fn has_conditions(&self) -> bool {
        self.wanted != Selection::Some
    }

    fn adds_to_lookup(&self) -> bool {
        false
    }

    fn max_traces(&self) -> usize {
        self.limit
    }

    fn period(&self, now_ns: u64) -> Range<u64> {
        self.period_ns(now_ns)
    }

    fn during(&self, period_ns: Range<u64>) -> Self {
        let mut query = self.clone();
        query.set_period(period_ns);
        query
    }

    fn faster_traces(&self) -> Option<Self> {
        None
    }

    fn lookup(&self, digits: Option<&str>) -> Option<Self> {
        Some(digits.map_or_else(|| self.slowest(), |digits| self.with_id_prefix(digits)))
    }

    fn for_search(&self, search: &Search<'_>) -> Self {
        let mut query = self.during(search.period_ns.clone());
        (query.wanted, query.limit) = (Selection::Matching(condition(search)), search.limit);
        query
    }

    fn fetch_page(&self) -> Result<Page, ClickHouseError> {
        clickhouse_page(self)
    }

    fn empty_error(&self) -> ClickHouseError {
        ClickHouseError::NoSpans(format!("no such trace ({self})"))
    }
}

fn condition(search: &Search<'_>) -> String {
    let mut all = vec![format!("ServiceName = {}", sql::text(search.service))];
    all.extend(search.operation.map(|name| format!("SpanName = {}", sql::text(name))));
    all.extend(search.min_duration_ns.map(|ns| format!("Duration >= {ns}")));
    all.join(" AND ")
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

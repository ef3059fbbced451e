//! Jaeger as a [`Backend`].

use std::ops::Range;
use std::time::Duration;

use raftlens_model::{Resource, Span, TraceId, TraceSet};

use super::backend::{Backend, Page, Search, whole_id};
use crate::live::client::{Found, trace_ids};
use crate::live::{Api, JaegerQuery, LiveError};

/// The traces per page: about 10 MB of JSON for the Raft examples.
const PAGE: u32 = 2_000;

impl Backend for JaegerQuery {
    type Error = LiveError;

    fn trace_ids(&self) -> &[TraceId] {
        &self.trace_ids
    }

    fn has_conditions(&self) -> bool {
        self.min_duration.is_some() || !self.tags.is_empty()
    }

    fn adds_to_lookup(&self) -> bool {
        !self.services.is_empty() || !self.trace_ids.is_empty()
    }

    fn cost(&self) -> usize {
        if self.trace_ids.is_empty() { self.services.len() } else { 1 }
    }

    fn max_traces(&self) -> usize {
        self.limit() as usize
    }

    fn period(&self, now_ns: u64) -> Range<u64> {
        self.period_ns(now_ns)
    }

    fn during(&self, period_ns: Range<u64>) -> Self {
        JaegerQuery { start_ns: Some(period_ns.start), end_ns: Some(period_ns.end), ..self.clone() }
    }

    fn with_api(self, api: Option<Api>) -> Self {
        JaegerQuery { api: self.api.or(api), ..self }
    }

    fn faster_traces(&self) -> Option<Self> {
        self.faster()
    }

    fn lookup(&self, digits: Option<&str>) -> Option<Self> {
        let id = whole_id(digits?, self.adds_to_lookup())?;
        Some(JaegerQuery { trace_ids: vec![id], tags: Vec::new(), ..self.clone() })
    }

    fn for_search(&self, search: &Search<'_>) -> Self {
        JaegerQuery {
            services: vec![search.service.to_owned()],
            operation: search.operation.map(str::to_owned),
            min_duration: search.min_duration_ns.map(Duration::from_nanos),
            max_duration: None,
            limit: u32::try_from(search.limit).ok(),
            tags: Vec::new(),
            trace_ids: Vec::new(),
            ..self.during(search.period_ns.clone())
        }
    }

    fn start_paging(&mut self, queries: &mut usize) -> Result<bool, LiveError> {
        // An explicit `limit` is the most that the user wants.
        let is_paged = self.limit.is_none();
        self.limit.get_or_insert(PAGE);

        // The traces of one service would hide a typo in the name of another.
        if self.services.len() > 1 {
            *queries += 1;
            self.check_services()?;
        }

        // The number of pages depends on that of the services.
        self.resolve_services()?;
        Ok(is_paged)
    }

    fn fetch_page(&self) -> Result<Page, LiveError> {
        jaeger_page(self)
    }

    fn empty_error(&self) -> LiveError {
        self.why_empty()
    }

    fn brief(error: &LiveError) -> String {
        match error {
            LiveError::Status { status, body, .. } => format!("status {status}: {body}"),
            LiveError::Unreachable { reason, .. } => reason.clone(),
            LiveError::Format { source, .. } => source.to_string(),
            other => other.to_string(),
        }
    }
}

fn jaeger_page(query: &JaegerQuery) -> Result<Page, LiveError> {
    let Some(Found { fetched, displayed }) = query.find()? else {
        return Ok(Page::default());
    };
    let found = trace_ids(&fetched.report.traces);
    let absent = query.trace_ids.iter().filter(|id| !found.contains(id));

    Ok(Page {
        displayed,
        has_lower_limit: fetched.limit < query.limit(),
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

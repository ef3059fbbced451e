//! Tempo as a [`Backend`].

use std::ops::Range;

use raftlens_model::TraceId;
use raftlens_net::internal::live::gather::{Backend, Page, Search, whole_id};
use serde_json::Value;

use super::{TempoError, TempoQuery};

impl Backend for TempoQuery {
    type Error = TempoError;

    fn trace_ids(&self) -> &[TraceId] {
        &self.trace_ids
    }

    fn has_conditions(&self) -> bool {
        self.min_duration.is_some()
            || self.query.iter().any(|text| text.contains(char::is_alphabetic))
    }

    fn adds_to_lookup(&self) -> bool {
        true
    }

    fn max_traces(&self) -> usize {
        self.limit
    }

    /// Each trace takes a request of its own.
    fn context_limit(&self) -> usize {
        200
    }

    fn period(&self, now_ns: u64) -> Range<u64> {
        self.period_ns(now_ns)
    }

    fn during(&self, period_ns: Range<u64>) -> Self {
        TempoQuery { fixed_period_ns: Some(period_ns), ..self.clone() }
    }

    fn faster_traces(&self) -> Option<Self> {
        self.faster()
    }

    fn lookup(&self, digits: Option<&str>) -> Option<Self> {
        Some(self.with_trace_id(whole_id(digits?, true)?))
    }

    fn for_search(&self, search: &Search<'_>) -> Self {
        TempoQuery {
            query: Some(trace_ql(search)),
            limit: search.limit,
            trace_ids: Vec::new(),
            ..self.during(search.period_ns.clone())
        }
    }

    fn fetch_page(&self) -> Result<Page, TempoError> {
        tempo_page(self)
    }

    fn empty_error(&self) -> TempoError {
        self.no_traces()
    }
}

fn trace_ql(search: &Search<'_>) -> String {
    // TraceQL strings use JSON escaping.
    let mut all = vec![format!("resource.service.name = {}", Value::from(search.service))];
    all.extend(search.operation.map(|name| format!("name = {}", Value::from(name))));
    all.extend(search.min_duration_ns.map(|ns| format!("duration >= {ns}ns")));
    format!("{{ {} }}", all.join(" && "))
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

//! Filters traces by latency, trace id or service.

use std::collections::{BTreeMap, BTreeSet, HashSet};

use foldhash::fast::RandomState;
use raftlens_analysis::internal::stats::span_hash;
use raftlens_analysis::{Analysis, Options, Request};
use raftlens_model::internal::view::{Key, SpanView as _};
use raftlens_model::{Span, SpanId, TraceId, TraceSet};

pub(crate) use super::export::Annotator;

/// The number of normal requests among which the typical ones are chosen. It is less than an analysis
/// retains of a large input, so the choice does not depend on the window.
const TYPICAL_SAMPLE: usize = 2_048;

/// The threshold for a slow request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Slow {
    /// The requests that `raftlens slow` counts as slow.
    Usual,
    /// A fixed, inclusive threshold in nanoseconds.
    FromNs(u64),
}

/// A trace filter. A trace must match every criterion that is set.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Selection {
    /// Selects traces with a slow or failed request. Also selects those that shared a slow read's
    /// quorum round or were queued ahead of it, because they explain its latency.
    pub slow: Option<Slow>,
    /// Selects traces with one of these ids.
    pub trace_ids: Vec<TraceId>,
    /// Selects traces with a span of one of these services. `store-2` also matches store 2 of any
    /// service.
    pub services: Vec<String>,
}

/// The traces that were selected.
#[derive(Clone, Debug, Default)]
pub struct Selected {
    /// The selected trace ids.
    pub traces: HashSet<TraceId, RandomState>,
    /// The number of traces included only because a slow read waited with them.
    pub waited_with: usize,
}

impl Selection {
    /// Whether everything is selected.
    pub fn is_all(&self) -> bool {
        *self == Selection::default()
    }

    /// Returns the options of the analysis that decides what is slow.
    pub fn options(&self) -> Options {
        let mut options = Options::embedded();
        options.threshold_ns = match self.slow {
            Some(Slow::FromNs(ns)) => Some(ns),
            _ => None,
        };
        options
    }

    /// Applies the filter. If it selects slow requests, also stores the `analysis` of all `traces` in
    /// their attributes, so that an export of them gives the same report. `extra` traces are selected too.
    pub fn for_export(
        &self,
        traces: &mut TraceSet,
        analysis: Option<&Analysis>,
        extra: &[TraceId],
    ) -> Selected {
        let mut selected = self.apply(traces, analysis);
        let (Some(_), Some(analysis)) = (self.slow, analysis) else { return selected };
        selected.traces.extend(extra);

        // Findings in logs quote their lines, which are not exported.
        if analysis.logged_requests() == 0 {
            self.annotator(&selected, analysis).annotate(traces);
        }
        selected
    }

    /// Returns what stores `analysis` in the `selected` traces.
    pub fn annotator<'a>(&self, selected: &'a Selected, analysis: &'a Analysis) -> Annotator<'a> {
        let cites_logs = analysis.report().findings.iter().any(|finding| finding.basis.is_logged());
        let has_report = self.trace_ids.is_empty() && self.services.is_empty() && !cites_logs;
        Annotator::new(&selected.traces, analysis, has_report)
    }

    pub fn apply(&self, traces: &TraceSet, analysis: Option<&Analysis>) -> Selected {
        let among = self.by_id_and_service(traces);
        match self.slow.and(analysis) {
            Some(analysis) => slow_traces(analysis, &|trace| among.contains(trace)),
            None => Selected { traces: among, waited_with: 0 },
        }
    }

    fn by_id_and_service(&self, traces: &TraceSet) -> HashSet<TraceId, RandomState> {
        let mut all: HashSet<TraceId, RandomState> =
            traces.spans.iter().map(|span| span.trace_id).collect();
        if !self.trace_ids.is_empty() {
            all.retain(|trace| self.trace_ids.contains(trace));
        }
        if !self.services.is_empty() {
            let of_service = traces.spans.iter().filter(|span| self.is_of_service(traces, span));
            let of_service: HashSet<TraceId, RandomState> =
                of_service.map(|span| span.trace_id).collect();
            all.retain(|trace| of_service.contains(trace));
        }
        all
    }

    fn is_of_service(&self, traces: &TraceSet, span: &Span) -> bool {
        let resource = traces.resources.get(span.resource as usize);
        let name = resource.and_then(|resource| resource.service_name()).unwrap_or_default();
        let store = span.number(Key::Store);
        self.services.iter().any(|wanted| {
            let is_store = |id: i64| wanted.strip_prefix("store-") == Some(&*id.to_string());
            wanted == name || store.is_some_and(is_store)
        })
    }
}

impl Selected {
    /// Selects all slow and failed requests of an analysis, and those that they waited with.
    pub fn slow(analysis: &Analysis) -> Selected {
        slow_traces(analysis, &|_| true)
    }

    /// Removes all spans but those of the selected traces.
    pub fn only(&self, mut traces: TraceSet) -> TraceSet {
        traces.spans.retain(|span| self.traces.contains(&span.trace_id));
        traces
    }
}

/// Returns the traces of normal reads and writes to compare the slow ones with: for each store and read mode
/// that has a slow request, the one of median latency. Jaeger's comparison matches spans by service and name.
pub fn typical_traces(analysis: &Analysis) -> Vec<TraceId> {
    let kind = |request: &Request| {
        let facts = &request.waits()?.facts;
        Some((facts.is_write(), facts.store, facts.mode.clone()))
    };
    let (slow, mut normal): (Vec<&Request>, Vec<&Request>) =
        analysis.requests().iter().partition(|request| request.is_harmed());
    let slow_kinds: BTreeSet<_> = slow.into_iter().filter_map(kind).collect();

    normal.sort_by_cached_key(|request| span_hash(request.trace_id, SpanId::default()));
    normal.truncate(TYPICAL_SAMPLE);
    normal.sort_by_key(|request| request.duration_ns);

    let mut by_kind: BTreeMap<_, Vec<TraceId>> = BTreeMap::new();
    for request in normal {
        if let Some(kind) = kind(request).filter(|kind| slow_kinds.contains(kind)) {
            by_kind.entry(kind).or_default().push(request.trace_id);
        }
    }
    by_kind.into_values().map(|traces| traces[traces.len() / 2]).collect()
}

/// Selects the slow and failed requests among some traces, and those they waited with.
fn slow_traces(analysis: &Analysis, is_among: &dyn Fn(&TraceId) -> bool) -> Selected {
    let slow = analysis
        .requests()
        .iter()
        .filter(|request| request.is_harmed() && is_among(&request.trace_id));
    let mut traces: HashSet<TraceId, RandomState> =
        slow.clone().map(|request| request.trace_id).collect();

    // A finding on services may delay requests that are not slow.
    let with_rows =
        analysis.report().findings.iter().filter(|it| it.impact.row.is_some() && !it.is_on_store());
    traces.extend(with_rows.flat_map(|finding| &finding.requests).filter(|trace| is_among(trace)));
    let count = traces.len();

    traces.extend(slow.flat_map(Request::waited_with));
    Selected { waited_with: traces.len() - count, traces }
}

#[cfg(test)]
mod tests {
    use raftlens_model::Status;

    use super::*;

    #[test]
    fn a_fast_failed_request_is_selected() {
        let request = |id: u128| Span { trace_id: TraceId(id), end_ns: 1_000, ..Span::default() };
        let failed = Span { status: Status::Error("refused".into()), ..request(3) };
        let traces =
            TraceSet { spans: vec![request(1), request(2), failed], ..TraceSet::default() };
        let selected = Selection { slow: Some(Slow::Usual), ..Selection::default() };
        let analysis = Analysis::from_traces(traces.clone(), &selected.options());
        let selected = selected.apply(&traces, Some(&analysis));
        assert_eq!(Vec::from_iter(selected.traces), [TraceId(3)]);
    }
}

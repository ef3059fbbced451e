//! Filters traces by latency, trace id or service.

use std::collections::HashSet;

use foldhash::fast::RandomState;
use raftlens_model::assemble::Assembly;
use raftlens_model::redact::Redaction;
use raftlens_model::view::{Key, SpanView as _};
use raftlens_model::{Span, TraceId, TraceSet};

use crate::account::raft::attribution::{attribute, is_store_work, reads_and_writes};
use crate::analysis::pipeline::{Explainer, Settings};
use crate::detect::totals::Explained;
use crate::report::stored;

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

    /// Applies the filter to `traces`.
    pub fn of(&self, traces: &TraceSet) -> Selected {
        let among = self.by_id_and_service(traces);
        match self.slow {
            None => Selected { traces: among, waited_with: 0 },
            Some(slow) => slow_traces(&analyze(traces, slow), &among),
        }
    }

    /// Applies the filter, and stores the analysis of all `traces` in the attributes of the slow
    /// ones, so that an export of those gives the same report. `extra` traces are selected too.
    #[doc(hidden)]
    pub fn for_export(
        &self,
        traces: &mut TraceSet,
        extra: &[TraceId],
        redaction: Redaction,
    ) -> Selected {
        let Some(slow) = self.slow else { return self.of(traces) };
        let explained = analyze(traces, slow);
        let mut selected = slow_traces(&explained, &self.by_id_and_service(traces));
        selected.traces.extend(extra);
        // The report on logs quotes their lines, which are not exported.
        if !explained.has_logs() {
            let has_all_slow = self.trace_ids.is_empty() && self.services.is_empty();
            stored::store(traces, &selected.traces, &explained, has_all_slow.then_some(redaction));
        }
        selected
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
        let store = span.attribute(Key::Store.as_str()).and_then(|value| value.as_int());
        self.services.iter().any(|wanted| {
            let is_store = |id: i64| wanted.strip_prefix("store-") == Some(&*id.to_string());
            wanted == name || store.is_some_and(is_store)
        })
    }
}

impl Selected {
    /// Removes all spans but those of the selected traces.
    pub fn only(&self, mut traces: TraceSet) -> TraceSet {
        traces.spans.retain(|span| self.traces.contains(&span.trace_id));
        traces
    }
}

/// Analyzes the traces as `raftlens slow` does.
fn analyze(traces: &TraceSet, slow: Slow) -> Explained {
    let threshold_ns = match slow {
        Slow::Usual => None,
        Slow::FromNs(ns) => Some(ns),
    };
    let mut explainer = Explainer::in_memory(Settings { threshold_ns, ..Settings::default() });
    explainer.add(traces.clone());
    explainer.finish()
}

/// Selects the slow and failed requests `among` the analyzed traces, and those they waited with.
fn slow_traces(explained: &Explained, among: &HashSet<TraceId, RandomState>) -> Selected {
    let Some(traces) = &explained.whole else { return Selected::default() };
    let (assembly, verdicts) = (Assembly::new(traces), explained.verdicts());
    let has_reads = explained.reads.count() + explained.writes.count() > 0;
    let requests = assembly.roots().filter(|root| !(has_reads && is_store_work(&assembly, *root)));
    let failed =
        requests.filter_map(|root| traces.spans.get(root)).filter(|span| span.has_failed());
    let slow = explained.paths.reasons().slow_requests.iter().copied().chain(verdicts.traces());
    let found = slow.chain(failed.map(|span| span.trace_id));
    let mut found: HashSet<TraceId, RandomState> = found.filter(|id| among.contains(id)).collect();
    let is_selected = |read: &usize| {
        let span = traces.spans.get(*read);
        span.is_some_and(|span| found.contains(&span.trace_id) && verdicts.get(span).is_some())
    };
    let slow_reads = reads_and_writes(&assembly).into_iter().filter(is_selected);
    let others = slow_reads
        .filter_map(|read| attribute(&assembly, read))
        .flat_map(|read| read.facts.carrier.into_iter().chain(read.facts.in_front));
    let beside: HashSet<TraceId, RandomState> =
        others.map(|(trace, _)| trace).filter(|trace| !found.contains(trace)).collect();
    let waited_with = beside.len();
    found.extend(beside);
    Selected { traces: found, waited_with }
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
        let selected = Selection { slow: Some(Slow::Usual), ..Selection::default() }.of(&traces);
        assert_eq!(Vec::from_iter(selected.traces), [TraceId(3)]);
    }
}

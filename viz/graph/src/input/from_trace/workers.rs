//! Attributes worker-thread activity to one long run, such as a build. Profilers record no parent
//! for it, so each action would look like a separate request and the run would look idle.

use std::cmp::Reverse;

use foldhash::{HashMap, HashSet};
use raftlens_model::sorting::Order as _;
use raftlens_model::{Span, SpanId, SpanKind, TraceId, TraceSet};

use super::RootOperation;

/// Minimum number of concurrent traces to treat as workers; fewer are independent requests.
const MIN_ACTIONS: usize = 20;
/// A phase lasts at least 1/N of its run, and there are at most N phases.
const MAX_PHASES: usize = 100;

impl RootOperation {
    /// If this is a single run and most other traces are work by the same service during it,
    /// returns its trace with each of those reparented under the shortest phase that contains it,
    /// and their number.
    #[deprecated = "`FlowGraph::call_flow` and the analysis attach the workers of a profile themselves"]
    pub fn with_workers(&self, traces: &TraceSet) -> Option<(TraceSet, usize)> {
        let run = *self.traces.iter().next().filter(|_| self.traces.len() == 1)?;
        let is_long =
            |span: &Span| u128::from(span.duration_ns()) * MAX_PHASES as u128 >= self.total_ns;
        let mut phases: Vec<&Span> =
            traces.spans.iter().filter(|span| span.trace_id == run && is_long(span)).collect();
        phases.order_by_key(|phase| (Reverse(phase.duration_ns()), phase.span_id));
        phases.truncate(MAX_PHASES);
        let phase_of = |action: &Span| {
            let service =
                traces.resources.get(action.resource as usize)?.service_name().unwrap_or("");
            let is_work = matches!(action.kind, SpanKind::Internal | SpanKind::Unspecified);
            let phase = phases.iter().rfind(|phase| {
                phase.start_ns <= action.start_ns && action.end_ns <= phase.end_ns
            })?;
            (is_work && service == self.service).then_some((action.trace_id, phase.span_id))
        };
        let others = traces
            .spans
            .iter()
            .filter(|span| span.trace_id != run && span.parent_span_id.is_none());
        let actions: HashMap<TraceId, SpanId> = others.clone().filter_map(phase_of).collect();
        if actions.len() < MIN_ACTIONS.max(others.count() / 2) {
            return None;
        }
        let in_run = |span: &Span| match actions.get(&span.trace_id) {
            Some(phase) => Some(Span {
                trace_id: run,
                parent_span_id: span.parent_span_id.or(Some(*phase)),
                links: Vec::new(),
                ..span.clone()
            }),
            None => (span.trace_id == run).then(|| span.clone()),
        };
        let spans: Vec<Span> = traces.spans.iter().filter_map(in_run).collect();
        // IDs only need to be unique within a trace.
        let ids: HashSet<SpanId> = spans.iter().map(|span| span.span_id).collect();
        (ids.len() == spans.len())
            .then(|| (TraceSet { resources: traces.resources.clone(), spans }, actions.len()))
    }
}

#[cfg(test)]
mod tests {
    use raftlens_model::Resource;

    use super::super::root_operations;
    use super::*;

    #[test]
    #[allow(deprecated, reason = "it is released")]
    fn worker_traces_are_reparented_under_their_phase_but_requests_are_not() {
        let span = |id: u64, name: &str, start_ns, end_ns| Span {
            trace_id: TraceId(id.into()),
            span_id: SpanId(id),
            name: name.into(),
            start_ns,
            end_ns,
            ..Span::default()
        };
        let phase = Span {
            trace_id: TraceId(1),
            parent_span_id: Some(SpanId(1)),
            ..span(2, "execute", 100, 900)
        };
        let mut spans = vec![span(1, "build", 0, 1_000), phase, span(3, "clean up", 990, 1_010)];
        spans.extend((10..40).map(|id| span(id, "compile", id * 20, id * 20 + 10)));
        let mut traces = TraceSet { resources: vec![Resource::default()], spans };
        let build = &root_operations(&traces)[0];
        let (run, actions) = build.with_workers(&traces).unwrap();
        assert_eq!((actions, run.spans.len()), (30, 32));
        assert!(run.spans[2..].iter().all(|span| span.parent_span_id == Some(SpanId(2))));
        traces.spans.iter_mut().for_each(|span| span.kind = SpanKind::Server);
        assert!(build.with_workers(&traces).is_none());
    }
}

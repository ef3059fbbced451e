//! The findings on one request: those of `raftlens slow` that it is part of, and its own patterns.

use raftlens_tracer::Threads;
use raftlens_tracer::assemble::Assembly;
use raftlens_tracer::explain::{Explainer, ReasonKind, Reasons, Settings, time_reasons};
use raftlens_tracer::model::TraceSet;

use crate::report::Report;

/// The analysis of the whole input. One trace cannot show a regression, a stall or a lock holder.
#[derive(Default)]
pub(super) struct Context {
    found: Reasons,
}

impl Context {
    /// Analyzes `traces` as `raftlens slow` does.
    pub(super) fn new(traces: TraceSet) -> Context {
        let settings = Settings { window_bytes: usize::MAX / 2, ..Settings::default() };
        let mut explainer = Explainer::new(settings).with_threads(Threads::available());
        explainer.keep_requests();
        explainer.add(traces);
        Context { found: explainer.finish().paths.reasons().clone() }
    }

    /// The median duration of a root operation, if it has other requests.
    pub(super) fn p50_ns(&self, operation: &str) -> Option<u64> {
        let limit = self.found.limits.iter().find(|limit| limit.operation == operation)?;
        (limit.requests > 1).then_some(limit.median_ns)
    }

    /// Adds the findings on the request with this root span, and returns their advice.
    pub(super) fn render(
        &self,
        report: &mut Report,
        assembly: &Assembly<'_>,
        root: usize,
    ) -> Vec<String> {
        let Some(span) = assembly.traces().spans.get(root) else { return Vec::new() };
        let id = span.trace_id;
        let shared = self.found.reasons.iter().find(|reason| {
            reason.requests.contains(&id) || reason.traces.contains(&id.to_string())
        });
        if let Some(reason) = shared {
            report.finding(reason.kind.as_str(), &reason.sentence);
        }
        for reason in time_reasons(assembly, root) {
            let label = if reason.kind == ReasonKind::SlowOperation {
                "self time"
            } else {
                reason.kind.as_str()
            };
            report.finding(label, reason.sentence);
            for line in reason.evidence {
                report.detail(line);
            }
        }
        Vec::new()
    }
}

//! Aggregates critical paths: request latencies, and each operation's critical-path time and slack.

use std::collections::{HashMap, HashSet};

use foldhash::fast::RandomState;
use raftlens_model::TraceId;
use raftlens_model::internal::assemble::Assembly;
use raftlens_model::internal::view::{SpanSet, SpanView};
use raftlens_model::sketch::Sketch;

use crate::attribution::path_breakdown::PathBreakdown;
use crate::attribution::slack::{Times, add_up, headroom_ns};
use crate::attribution::what_if::{WhatIf, WhatIfOutcome};
use crate::detect::paths::walked::WalkedRequest;
use crate::results::tables::Operation;
use crate::stats::regression_gate::RegressionGateOutcomes;

/// The aggregates over critical paths, other than the per-operation totals.
#[derive(Debug, Default)]
pub(super) struct OnPaths {
    /// The latency in nanoseconds below which a request enters only `begun` and `all`.
    threshold_ns: Option<u64>,
    /// The latencies and failures by the operation of the request.
    pub(super) begun: HashMap<u32, RegressionGateOutcomes, RandomState>,
    /// The longest request.
    pub(super) longest: Option<Longest>,
    /// The latencies of all requests; `durations` has those that reach the threshold.
    pub(super) all: Sketch,
    pub(super) durations: Sketch,
    pub(super) outcomes: Vec<WhatIfOutcome>,
    /// The number of requests whose root span has a missing parent.
    pub(super) without_root: usize,
    /// The number of requests with async work after their path, and its total in nanoseconds.
    pub(super) outlasted: (u64, u64),
}

/// The longest request so far. Of equally long ones it is the one with the highest trace ID, whatever
/// their order in the input.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Longest {
    pub(super) duration_ns: u64,
    pub(super) trace_id: TraceId,
    pub(super) operation: u32,
}

/// The critical-path time and span count of one operation in one request.
#[derive(Clone, Copy, Default)]
struct OnPathPart {
    ns: u64,
    spans: usize,
}

impl OnPaths {
    pub(super) fn new(threshold_ns: Option<u64>, what_if: &[WhatIf]) -> Self {
        let outcomes = what_if.iter().map(WhatIfOutcome::new).collect();
        OnPaths { threshold_ns, outcomes, ..OnPaths::default() }
    }

    /// Whether a request reaches the latency threshold.
    pub(super) fn counts(&self, walked: &WalkedRequest) -> bool {
        walked.breakdown.duration_ns >= self.threshold_ns.unwrap_or(0)
    }

    /// Adds a request whose operation ids are indices into `operations`.
    pub(super) fn add<S: SpanSet>(
        &mut self,
        assembly: &Assembly<'_, S>,
        walked: &WalkedRequest,
        operations: &mut [Operation],
    ) {
        let WalkedRequest { breakdown, times, slacks, count, .. } = walked;
        let PathBreakdown { path, outlasted_ns, .. } = breakdown;
        let Some(span) = assembly.traces().view(path.root) else { return };
        let duration_ns = path.duration_ns();
        let operation = breakdown.operation();
        let outcomes = self.begun.entry(operation).or_default();
        outcomes.durations.add_many(duration_ns, *count);
        outcomes.failed += u64::from(span.has_failed()) * count;
        self.longest =
            self.longest.max(Some(Longest { duration_ns, trace_id: span.trace_id(), operation }));

        self.all.add_many(duration_ns, *count);
        if !self.counts(walked) {
            return;
        }
        self.durations.add_many(duration_ns, *count);
        self.without_root += usize::from(span.parent_span_id().is_some());
        if *outlasted_ns > 0 {
            let (requests, ns) = self.outlasted;
            self.outlasted = (requests + 1, ns.saturating_add(*outlasted_ns));
        }
        let id =
            |span: usize| Some(breakdown.spans.get(breakdown.place(span)?)?.operation as usize);
        let parts =
            times.iter().filter_map(|(at, ns)| Some((id(*at)?, OnPathPart { ns: *ns, spans: 1 })));
        let mut parts: Vec<(usize, OnPathPart)> = parts.collect();
        add_up(&mut parts, |sum, part| {
            *sum = OnPathPart { ns: sum.ns + part.ns, spans: sum.spans + part.spans }
        });
        for (id, part) in &parts {
            if let Some(operation) = operations.get_mut(*id) {
                operation.on_path.add_many(part.ns, *count);
                operation.spans += part.spans;
            }
        }
        for (at, slack_ns) in slacks {
            if let Some(operation) = id(*at).and_then(|id| operations.get_mut(id)) {
                operation.slack.add(*slack_ns);
            }
        }
        if !self.outcomes.is_empty() {
            // A span with slack only fills gaps of the path, and its speed changes nothing.
            let parallel: HashSet<usize> =
                slacks.iter().filter(|(_, ns)| *ns > 0).map(|(at, _)| *at).collect();
            let critical = times.iter().filter(|(at, _)| !parallel.contains(at));
            self.ask(assembly, duration_ns, &critical.copied().collect());
        }
    }

    /// Evaluates the what-if scenarios for a request.
    fn ask<S: SpanSet>(&mut self, assembly: &Assembly<'_, S>, duration_ns: u64, times: &Times) {
        let spans = assembly.traces();
        for outcome in &mut self.outcomes {
            let of_it = times.iter().filter(|(at, _)| {
                spans.view(*at).is_some_and(|span| outcome.what_if.is_of(span.name()))
            });
            let (mut change, mut is_with) = (0, false);
            for (at, ns) in of_it {
                let room = i128::from(headroom_ns(assembly, *at));
                change += outcome.what_if.change_ns(*ns).max(-room);
                is_with = true;
            }
            outcome.add(duration_ns, change, is_with);
        }
    }
}

//! Recognizes the other spans of a Raft store, such as its start-up and its maintenance.
//!
//! They are roots like any request, but no client waits for them. One that blocks the Raft loop is
//! found from the requests that it delayed, in `attribution/timeline/blockers.rs`.

use std::collections::{BTreeMap, BTreeSet};

use raftlens_model::internal::assemble::Assembly;
use raftlens_model::internal::view::{SpanSet, SpanView};
use raftlens_model::{ArcStr, SpanKind, TraceId};

use crate::attribution::raft::attribution::is_store_span;
use crate::prepare::processes::Processes;
use crate::results::finding::Finding;

/// Maximum number of traces that are remembered (4 MiB), and of names.
const MAX_TRACES: usize = 1 << 18;
const MAX_NAMES: usize = 1_000;

/// The roots that are the background work of stores.
#[derive(Debug, Default)]
pub(crate) struct Background {
    traces: BTreeSet<TraceId>,
    /// The longest duration of each name, in nanoseconds.
    pub(crate) longest_ns: BTreeMap<ArcStr, u64>,
    /// Whether any root is a real request.
    pub(crate) has_requests: bool,
}

impl Background {
    /// Classifies a root span of an input with Raft requests.
    pub(crate) fn add<S: SpanSet>(
        &mut self,
        assembly: &Assembly<'_, S>,
        root: usize,
        processes: &Processes,
    ) {
        let spans = assembly.traces();
        let Some(span) = spans.view(root) else { return };

        // A server span has a client, and a span around a read or write is its caller.
        let is_background = matches!(span.kind(), SpanKind::Internal | SpanKind::Unspecified)
            && processes.stores(processes.id(span.resource())).next().is_some()
            && !assembly
                .descendants(root)
                .into_iter()
                .filter_map(|at| spans.view(at))
                .any(is_store_span);
        if !is_background {
            self.has_requests = true;
            return;
        }

        if self.traces.len() < MAX_TRACES {
            self.traces.insert(span.trace_id());
        }
        if self.longest_ns.len() < MAX_NAMES || self.longest_ns.contains_key(span.name()) {
            let longest_ns = self.longest_ns.entry(span.name().clone()).or_default();
            *longest_ns = span.duration_ns().max(*longest_ns);
        }
    }

    /// Whether a finding is only about such roots.
    pub(crate) fn has(&self, finding: &Finding) -> bool {
        let is_all = !self.has_requests && !self.traces.is_empty();
        is_all
            || !finding.examples.is_empty()
                && finding.examples.iter().all(|id| self.traces.contains(id))
    }
}

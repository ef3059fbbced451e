//! The Raft reads and writes of an input with their baselines, for outputs that show single requests.

use raftlens_model::assemble::Assembly;

use crate::account::raft::attribution::{Attribution, attribute, reads_and_writes};
use crate::detect::logs::cluster::Logs;
use crate::detect::raft::verdict::ReadBaseline;

/// The attributed reads and writes of traces that are in memory.
#[derive(Debug, Default)]
pub struct RaftRequests {
    /// The reads and logged requests, then the traced writes.
    pub all: Vec<Attribution>,
    reads: ReadBaseline,
    writes: ReadBaseline,
}

impl RaftRequests {
    /// Attributes the requests of traces whose clocks are corrected.
    pub fn new(assembly: &Assembly<'_>) -> RaftRequests {
        let roots = reads_and_writes(assembly).into_iter();
        let (traced_writes, mut all): (Vec<_>, Vec<_>) =
            roots.filter_map(|root| attribute(assembly, root)).partition(is_traced_write);
        let logs = Logs::from_traces(assembly.traces());
        let reads = ReadBaseline::from_reads(&all).with_spans(assembly).with_logs(logs);
        let mut writes = ReadBaseline::from_reads(&traced_writes);
        if !traced_writes.is_empty() {
            writes = writes.with_spans(assembly);
        }
        all.extend(traced_writes.into_iter().map(|write| writes.split_write(write)));
        RaftRequests { all, reads, writes }
    }

    /// Returns the baseline that `request` is judged against.
    pub fn baseline(&self, request: &Attribution) -> &ReadBaseline {
        if is_traced_write(request) { &self.writes } else { &self.reads }
    }

    /// Returns the median latency of the requests of the same kind, in nanoseconds. A tail-sampled
    /// input has none, because its median is that of the slow requests.
    pub fn p50_ns(&self, request: &Attribution) -> Option<u64> {
        let baseline = self.baseline(request);
        let is_sampled = baseline.around.spans.selection(request).is_some();
        baseline.answered_ns.get(&request.facts.asked).copied().filter(|_| !is_sampled)
    }

    /// Returns the events in the nodes' logs.
    pub(super) fn logs(&self) -> &Logs {
        &self.reads.around.logs
    }
}

fn is_traced_write(request: &Attribution) -> bool {
    request.facts.is_write() && request.facts.logged.is_none()
}

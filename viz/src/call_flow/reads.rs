//! Chooses the picture of Raft reads: their map or, if an option names or limits steps, the chart of their calls.

use raftlens_tracer::analysis::Finding;
use raftlens_tracer::analysis::spans::Attribution;
use raftlens_tracer::assemble::Assembly;

use super::read_calls::{ReadCalls, StateTimes, state_times};
use super::read_map::ReadMap;
use super::{CallFlow, CallFlowError, CallFlowOptions, Drawn, IsNormal, Waits, draws_reads};

/// Builds the picture of Raft reads from chunks of complete traces.
pub(super) enum ReadFlow<'a> {
    Map(Box<ReadMap<'a>>),
    Calls(Box<ReadCalls<'a>>),
}

/// Returns the waits of the reads or writes at some spans, unless the chart is about other requests.
pub(super) fn attributed(
    assembly: &Assembly<'_>,
    roots: &[usize],
    waits: Waits<'_>,
    finding: Option<&Finding>,
    options: &CallFlowOptions,
) -> Option<Vec<Attribution>> {
    let reads = Vec::from_iter(roots.iter().filter_map(|root| waits(assembly, *root)));
    draws_reads(assembly, &reads, finding, options).then_some(reads)
}

impl<'a> ReadFlow<'a> {
    /// Adds the reads or writes at some spans of a whole input. Returns `None` if the chart is about other
    /// requests.
    pub(super) fn of(
        assembly: &Assembly<'_>,
        roots: &[usize],
        waits: Waits<'_>,
        is_normal: IsNormal<'_>,
        finding: Option<&'a Finding>,
        options: &CallFlowOptions,
    ) -> Option<Self> {
        let reads = attributed(assembly, roots, waits, finding, options)?;
        let mut flow = ReadFlow::new(&state_times(reads.iter()), &reads, finding, options);
        flow.add(assembly, &reads, is_normal);
        Some(flow)
    }

    /// Prepares for reads with these total times. `known` has at least those that `finding` affects.
    pub(super) fn new(
        totals_ns: &StateTimes,
        known: &[Attribution],
        finding: Option<&'a Finding>,
        options: &CallFlowOptions,
    ) -> Self {
        match options.asks_for_calls() {
            true => ReadFlow::Calls(Box::new(ReadCalls::new(totals_ns, known, finding, options))),
            false => ReadFlow::Map(Box::new(ReadMap::new(finding))),
        }
    }

    pub(super) fn add(
        &mut self,
        assembly: &Assembly<'_>,
        reads: &[Attribution],
        is_normal: IsNormal<'_>,
    ) {
        match self {
            ReadFlow::Map(map) => map.add(assembly, reads, is_normal),
            ReadFlow::Calls(calls) => calls.add(assembly, reads),
        }
    }

    /// Returns the picture. A diagnosis names its input, and its finding or its largest wait.
    pub(super) fn finish(
        self,
        options: &CallFlowOptions,
        is_diagnosis: bool,
    ) -> Result<CallFlow, CallFlowError> {
        match self {
            ReadFlow::Map(map) => {
                let graph = map.finish(options, is_diagnosis);
                Ok(CallFlow { full_node_count: graph.node_count(), graph, drawn: Drawn::Reads })
            }
            ReadFlow::Calls(calls) => calls.finish(options, is_diagnosis),
        }
    }
}

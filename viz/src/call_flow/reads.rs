//! Decides whether the picture of an input is the map of its Raft reads, and then builds that.

use raftlens_analysis::internal::attribution::Attribution;
use raftlens_model::internal::assemble::Assembly;
use raftlens_tracer::analysis::Finding;

use super::read_map::ReadMap;
use super::{CallFlow, CallFlowOptions, Drawn, IsNormal, Waits, draws_reads};

/// Returns the waits of the reads or writes at some spans, unless the picture is no map.
pub(super) fn attributed(
    assembly: &Assembly<'_>,
    roots: &[usize],
    waits: Waits<'_>,
    finding: Option<&Finding>,
    options: &CallFlowOptions,
) -> Option<Vec<Attribution>> {
    if options.asks_for_calls() {
        return None;
    }

    let reads = Vec::from_iter(roots.iter().filter_map(|root| waits(assembly, *root)));
    let roots = Vec::from_iter(reads.iter().map(|read| read.root));
    draws_reads(assembly, &roots, finding, options).then_some(reads)
}

impl<'a> ReadMap<'a> {
    /// Adds the reads or writes at some spans of a whole input. Returns `None` if the picture is no map.
    pub(super) fn of(
        assembly: &Assembly<'_>,
        roots: &[usize],
        waits: Waits<'_>,
        is_normal: IsNormal<'_>,
        finding: Option<&'a Finding>,
        options: &CallFlowOptions,
    ) -> Option<Self> {
        let reads = attributed(assembly, roots, waits, finding, options)?;
        let mut map = ReadMap::new(finding);
        if options.lists_traces {
            map.list_traces();
        }
        map.add(assembly, &reads, is_normal);
        Some(map)
    }
}

impl CallFlow {
    /// Returns the picture of a map. A diagnosis names its input, and its finding or its largest wait.
    pub(super) fn of_map(
        map: ReadMap<'_>,
        options: &CallFlowOptions,
        is_diagnosis: bool,
    ) -> CallFlow {
        let graph = map.finish(options, is_diagnosis);
        CallFlow {
            full_node_count: graph.node_count(),
            graph,
            drawn: Drawn::Reads,
            traces: map.traces(),
        }
    }
}

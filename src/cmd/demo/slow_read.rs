//! Chooses the read of the demo's sequence diagram: a slow one with all five stages and Raft messages.

use std::cmp::Reverse;

use raftlens_tracer::analysis::{Analysis, Population, Request};
use raftlens_tracer::assemble::Assembly;
use raftlens_tracer::model::read_stages::StageRole::{self, ApplyReads, Inspect, Propose, Route};
use raftlens_tracer::sorting::Order as _;
use raftlens_viz::sequence::Sequence;

use super::faults::Fault;

/// Returns the diagram of a slow read that names every stage and has Raft messages, or else the
/// default one.
///
/// A read that failed, or that the local reader served, skips some stages.
pub(super) fn diagram(analysis: &Analysis, faults: &[Fault]) -> Option<Sequence> {
    let is_slow_read = |request: &&Request| {
        request.population == Population::Reads && request.is_slow() && !request.findings.is_empty()
    };
    let is_injected = |read: &Request| {
        let cause = read.explanation().map(|explanation| explanation.id);
        cause.is_some_and(|cause| faults.iter().any(|fault| fault.explains(read.start_ns, cause)))
    };

    // An injected fault makes a clearer picture than a stall of this machine.
    let mut reads: Vec<&Request> = analysis.requests().iter().filter(is_slow_read).collect();
    reads.order_by_key(|read| {
        (!is_injected(read), read.findings.first().copied(), Reverse(read.duration_ns))
    });

    let (assembly, work) = (Assembly::new(analysis.traces()?), analysis.node_work());
    let mut diagrams = reads
        .iter()
        .filter_map(|read| Sequence::from_spans(analysis, &assembly, read.trace_id, &work));
    diagrams
        .find(|diagram| names_all_stages(diagram) && has_heartbeat(diagram))
        .or_else(|| Sequence::new(analysis, None))
}

fn has_heartbeat(diagram: &Sequence) -> bool {
    diagram.messages.iter().any(|message| message.label.text.to_lowercase().contains("heartbeat"))
}

fn names_all_stages(diagram: &Sequence) -> bool {
    let of_bars = diagram.activations.iter().map(|bar| &bar.label);
    let labels = of_bars.chain(diagram.messages.iter().map(|message| &message.label));
    let lines: Vec<&String> =
        labels.flat_map(|label| [&label.text].into_iter().chain(&label.details)).collect();

    let roles = [StageRole::Request, Route, Propose, Inspect, ApplyReads];
    roles.iter().all(|role| lines.iter().any(|line| line.starts_with(role.name())))
}

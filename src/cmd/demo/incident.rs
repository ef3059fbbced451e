//! The incident of the demo's page: the finding of the slow disk, its map, and one of its reads.

use std::cmp::Reverse;
use std::collections::HashSet;
use std::ops::Range;

use anyhow::{Context as _, Result};
use raftlens_analysis::Cause;
use raftlens_model::internal::assemble::Assembly;
use raftlens_model::read_stages::StageRole;
use raftlens_model::read_stages::StageRole::{ApplyReads, Inspect, Propose, Route};
use raftlens_tracer::analysis::{Analysis, Finding, Population, Request};
use raftlens_tracer::model::{Span, Status, TraceId, TraceSet};
use raftlens_viz::sequence::Sequence;
use raftlens_viz::{CallFlow, CallFlowOptions};

use super::faults::Fault;

/// The cause that the analysis must find for the incident's fault.
pub(super) const CAUSE: Cause = Cause::DiskSync;

/// What the analysis found of the incident.
pub(super) struct Incident<'a> {
    pub(super) finding: &'a Finding,
    /// A read of that finding, and its sequence diagram.
    pub(super) read: &'a Request,
    pub(super) diagram: Sequence,
    /// The period of the fault, in nanoseconds since the Unix epoch.
    pub(super) active_ns: Range<u64>,
}

impl<'a> Incident<'a> {
    /// Returns `None` if no read has the fault's cause, with all five stages and a heartbeat.
    pub(super) fn find(analysis: &'a Analysis, faults: &[Fault]) -> Option<Incident<'a>> {
        let fault = faults.iter().find(|fault| fault.causes.contains(&CAUSE))?;

        let mut reads = Vec::new();
        for read in analysis.requests() {
            let finding = read.findings.first().and_then(|at| analysis.report().findings.get(*at));
            let Some(finding) = finding.filter(|finding| finding.label == CAUSE.as_str()) else {
                continue;
            };
            if read.population == Population::Reads && fault.active_ns.contains(&read.start_ns) {
                reads.push((read, finding));
            }
        }

        // The clearest example has the least time outside its longest wait.
        reads.sort_by_key(|(read, _)| Reverse(percent_in_longest_wait(read)));

        let (assembly, work) = (Assembly::new(analysis.traces()?), analysis.node_work());
        for (read, finding) in reads {
            let diagram = Sequence::from_spans(analysis, &assembly, read.trace_id, &work);
            let Some(diagram) = diagram else { continue };
            if names_all_stages(&diagram) && has_heartbeat(&diagram) {
                return Some(Incident {
                    finding,
                    read,
                    diagram,
                    active_ns: fault.active_ns.clone(),
                });
            }
        }
        None
    }

    /// Returns the map of the quorum reads up to the incident's end: its own, beside the healthy ones.
    pub(super) fn map(&self, analysis: &Analysis, traces: &TraceSet) -> Result<CallFlow> {
        let is_compared = |span: &&Span| {
            &*span.name == StageRole::Request.name()
                && span.start_ns < self.active_ns.end
                && matches!(span.text("read.mode"), Some("read_quorum" | "read_index_batched"))
                && span.attribute("read.index_only").is_none()
                && !matches!(span.status, Status::Error(_))
        };
        let compared: HashSet<TraceId> =
            traces.spans.iter().filter(is_compared).map(|span| span.trace_id).collect();

        let mut selected = traces.clone();
        selected.spans.retain(|span| compared.contains(&span.trace_id));

        let mut options = CallFlowOptions::default();
        options.title = Some("Where the delayed reads waited".to_owned());
        CallFlow::from_spans(analysis, &selected, std::slice::from_ref(self.finding), &options)
            .context("cannot build the map of the incident")
    }
}

fn percent_in_longest_wait(read: &Request) -> u64 {
    let longest_ns = read.waits().and_then(|waits| waits.largest()).map_or(0, |(_, ns)| ns);
    longest_ns.saturating_mul(100) / read.duration_ns.max(1)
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

//! Sequence diagrams: one request, with a lifeline for each store or service.
//!
//! A diagram shows what a waterfall cannot: the messages between nodes, and the work of other traces
//! that blocked this one. It renders a verdict or a finding and decides none itself. This module
//! builds the content; `raftlens_viz::sequence` writes it as SVG or Mermaid.
//!
//! | input | files |
//! |---|---|
//! | a Raft read or write with spans | `raft.rs` its waits, `stages.rs` its callers and stages, `messages.rs` its messages, `blockers.rs` the cause |
//! | a request in a store's log | the detector for logs |
//! | a request of any service | `calls.rs` finds its calls, `focus.rs` the cause, `request.rs` draws both, with `self_time.rs` and `culprits.rs` |

pub(super) mod blockers;
mod calls;
mod chain;
mod culprits;
mod focus;
mod messages;
pub mod model;

pub mod raft;
mod request;
mod self_time;
mod stages;
pub mod wording;

use raftlens_model::TraceId;
use raftlens_model::internal::assemble::Assembly;

use crate::analysis::Analysis;
use crate::analysis::one_trace::MainRequest;
use crate::attribution::path_breakdown::repair::assemble;
use crate::extensions;

pub use crate::attribution::timeline::node_work::NodeWork;
pub(crate) use focus::locate;
pub use model::{
    Activation, ActivationKind, Emphasis, Label, Lifeline, Loop, Message, MessageKind, Sequence,
};

/// Maximum number of lifelines; more leave no room for labels on a screen.
pub const MAX_LIFELINES: usize = 7;

impl Sequence {
    /// Returns the diagram of a trace. Without one, draws the same as `raftlens explain`: usually the
    /// example of the first finding, or else the slowest request.
    ///
    /// Returns `None` unless the analysis retained that request and its spans.
    pub fn new(analysis: &Analysis, trace: Option<TraceId>) -> Option<Sequence> {
        let (assembly, work) = (assemble(analysis.traces()?), analysis.node_work());

        if let Some(trace) = trace {
            return Sequence::from_spans(analysis, &assembly, analysis.joined_trace(trace), &work);
        }

        let traces = analysis.summaries(&assembly);
        let Some(chosen) = analysis.choose_trace(&traces) else {
            let finding =
                analysis.report().first_finding().filter(|first| first.basis.is_logged())?;
            return extensions::logs().draw_finding(analysis, finding);
        };

        let mut sequence = Sequence::from_spans(analysis, &assembly, chosen.id, &work)?;
        sequence.note_choice(chosen.why.describe(traces.len()));
        Some(sequence)
    }

    /// Says why its trace was chosen, if there was a choice.
    pub fn note_choice(&mut self, why: Option<String>) {
        self.notes.splice(..0, why.map(|why| format!("This is {why}.")));
    }

    /// Returns the diagram of a trace, given its spans and those that it links to.
    pub fn from_spans(
        analysis: &Analysis,
        assembly: &Assembly<'_>,
        trace: TraceId,
        work: &NodeWork,
    ) -> Option<Sequence> {
        match analysis.main_request(assembly, trace)? {
            MainRequest::InStore(request) if request.is_logged() => {
                extensions::logs().draw_request(analysis, assembly, request)
            }
            MainRequest::InStore(request) => raft::draw(analysis, assembly, request, work),
            MainRequest::Root(root) => Some(request::draw(
                assembly,
                root,
                &analysis.reasons(assembly, root),
                &analysis.breakdown().input.clocks,
            )),
        }
    }
}

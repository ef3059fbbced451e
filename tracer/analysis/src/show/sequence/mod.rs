//! Sequence diagrams: one request, with a lifeline for each store or service.
//!
//! A diagram shows what a waterfall cannot: the messages between nodes, and the work of other traces
//! that blocked this one. It renders a verdict or a finding and decides none itself. This module
//! builds the content; `raftlens_viz::sequence` writes it as SVG or Mermaid.
//!
//! | input | files |
//! |---|---|
//! | a Raft read with spans | `raft.rs` its waits, `messages.rs` its messages, `blockers.rs` the cause |
//! | a request in a store's log | `logged.rs` |
//! | a request of any service | `calls.rs` finds its calls, `focus.rs` the cause, `request.rs` draws both |

mod blockers;
mod calls;
mod focus;
mod logged;
mod messages;
mod model;
mod raft;
mod request;
mod wording;

use crate::explain::logged::Logs;
use crate::explain::verdict::ReadBaseline;
use crate::explain::{
    Attribution, Explainer, Finding, Settings, Verdict, attribute, clocks, judge, reads,
    request_path,
};
use raftlens_model::assemble::Assembly;
use raftlens_model::{TraceId, TraceSet};

#[doc(hidden)]
pub use blockers::NodeWork;
pub use model::{
    Activation, ActivationKind, Emphasis, Label, Lifeline, Loop, Message, MessageKind, Sequence,
};

/// Maximum number of lifelines; more leave no room for labels on a screen.
const MAX_LIFELINES: usize = 7;

impl Sequence {
    /// Analyzes `traces` and returns the diagram of one of them; `None` if there is no such trace.
    ///
    /// The other traces supply the baseline, the findings and the work that blocked this one.
    pub fn from_trace(traces: &TraceSet, id: TraceId) -> Option<Sequence> {
        let mut traces = traces.clone();
        clocks::correct(&mut traces);
        let assembly = Assembly::new(&traces);
        let all: Vec<Attribution> =
            reads(&assembly).into_iter().filter_map(|root| attribute(&assembly, root)).collect();
        let baseline = ReadBaseline::from_reads(&all)
            .with_spans(&assembly)
            .with_logs(Logs::from_traces(&traces));
        let is_own = |root: &usize| traces.spans.get(*root).is_some_and(|span| span.trace_id == id);
        let requests = assembly.roots().filter(is_own);
        let request =
            requests.map(|root| (request_path(&assembly, root).0.duration_ns(), root)).max();
        let read =
            all.iter().filter(|read| read.trace_id == id).max_by_key(|read| read.duration_ns);
        let request_ns = request.map_or(0, |(ns, _)| ns);
        if let Some(read) = read.filter(|read| Sequence::is_about_read(read, request_ns)) {
            let (verdict, work) = (judge(read, &baseline), NodeWork::new(&traces));
            return Some(Sequence::from_read(&assembly, (read, &verdict), &baseline, &work));
        }
        let (_, root) = request?;
        let mut explainer =
            Explainer::new(Settings { window_bytes: usize::MAX / 2, ..Settings::default() });
        explainer.keep_requests();
        explainer.add(traces.clone());
        let explained = explainer.finish();
        let mut findings = explained.paths.reasons().findings.iter();
        let finding = findings.find(|it| it.examples.contains(&id) || it.requests.contains(&id));
        Some(Sequence::from_request(&assembly, root, finding))
    }

    /// Whether a trace whose request took `request_ns` is best shown by the read within it: the read
    /// failed, or took at least a third of that time.
    #[doc(hidden)]
    pub fn is_about_read(read: &Attribution, request_ns: u64) -> bool {
        read.facts.error.is_some() || read.duration_ns >= request_ns / 3
    }

    /// Returns the diagram of a Raft read or a logged request.
    #[doc(hidden)]
    pub fn from_read(
        assembly: &Assembly<'_>,
        (read, verdict): (&Attribution, &Verdict),
        baseline: &ReadBaseline,
        work: &NodeWork,
    ) -> Sequence {
        match &read.facts.logged {
            Some(entry) => logged::draw(assembly, (read, verdict), entry, baseline, work),
            None => raft::draw(assembly, (read, verdict), baseline, work),
        }
    }

    /// Returns the diagram of the request with the root span `root`, which is part of `finding`.
    #[doc(hidden)]
    pub fn from_request(
        assembly: &Assembly<'_>,
        root: usize,
        finding: Option<&Finding>,
    ) -> Sequence {
        request::draw(assembly, root, finding)
    }
}

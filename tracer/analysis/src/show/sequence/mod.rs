//! Sequence diagrams: one request, with a lifeline for each store or service.
//!
//! A diagram shows what a waterfall cannot: the messages between nodes, and the work of other traces
//! that blocked this one. It renders a verdict or a finding and decides none itself. This module
//! builds the content; `raftlens_viz::sequence` writes it as SVG or Mermaid.
//!
//! | input | files |
//! |---|---|
//! | a Raft read or write with spans | `raft.rs` its waits, `messages.rs` its messages, `blockers.rs` the cause |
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
pub(crate) mod wording;

use blockers::NodeWork;
use raftlens_model::assemble::Assembly;
use raftlens_model::view::{Key, SpanView as _};
use raftlens_model::{TraceId, TraceSet};

use crate::account::critical_path::request_path;
use crate::account::raft::attribution::{attribute, reads_and_writes};
use crate::detect::logs::diagnosis::Diagnosis;
use crate::detect::logs::report::LogReport;
use crate::detect::raft::verdict::judge;
use crate::detect::totals::Explained;
use crate::prepare::clocks;
use crate::report::verdicts::ReadVerdicts;
use crate::results::finding::Finding;
use crate::results::report::Report;

#[doc(hidden)]
pub use super::raft_requests::RaftRequests;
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
        analyze(traces, Some(id))
    }

    /// Analyzes `traces` and returns the diagram of the example of the first finding, or else of the
    /// slowest request; `None` if there is no request.
    pub fn from_first_finding(traces: &TraceSet) -> Option<Sequence> {
        analyze(traces, None)
    }
}

fn analyze(traces: &TraceSet, id: Option<TraceId>) -> Option<Sequence> {
    let explained = Explained::from_traces(traces.clone());
    let (report, verdicts) = (explained.report(), explained.verdicts());
    let mut traces = traces.clone();
    crate::prepare::defects::repair_by_trace(&mut traces);
    clocks::correct(&mut traces);
    let assembly = Assembly::new(&traces);
    let background = Background::new(&assembly);
    let id = match id.map(Example::Trace).or_else(|| Example::first(&explained, &report)) {
        Some(Example::Trace(id)) => id,
        Some(Example::Events(diagnosis)) => return Some(background.draw_events(&diagnosis)),
        None => {
            let roots = assembly.tops().iter().map(|root| &traces.spans[*root]);
            let roots = roots.filter(|span| !span.has(Key::LogEvent));
            let raft = background.requests.all.iter().map(|read| (read.duration_ns, read.trace_id));
            roots.map(|span| (span.duration_ns(), span.trace_id)).chain(raft).max()?.1
        }
    };
    background.draw(&assembly, id, &report.findings, &verdicts)
}

/// The best example of a finding.
#[doc(hidden)]
#[derive(Clone, Debug)]
pub enum Example {
    /// A request.
    Trace(TraceId),
    /// The events of nodes, if their logs have no slow request.
    Events(Box<Diagnosis>),
}

impl Example {
    /// Returns the example of the first finding of `report`, which is that of `explained`.
    pub fn first(explained: &Explained, report: &Report) -> Option<Example> {
        let finding = report.first_finding()?;
        let logged = || {
            let found = LogReport::new(explained.reads.logs(), explained.writes.logs()).findings;
            let found =
                found.into_iter().find(|logged| Some(logged.diagnosis.cause) == finding.cause)?;
            let example = found.example.map(|example| Example::Trace(example.trace_id));
            Some(example.unwrap_or(Example::Events(Box::new(found.diagnosis))))
        };
        finding.examples.first().copied().map(Example::Trace).or_else(logged)
    }
}

/// The data that the diagrams of an input need from its other traces. It is built once for all of them.
#[doc(hidden)]
#[derive(Debug, Default)]
pub struct Background {
    /// The Raft requests of the input.
    pub requests: RaftRequests,
    work: NodeWork,
}

impl Background {
    /// Collects it from traces whose clocks are corrected.
    pub fn new(assembly: &Assembly<'_>) -> Background {
        Background { requests: RaftRequests::new(assembly), work: NodeWork::new(assembly.traces()) }
    }

    /// Returns the diagram of the longest request of a trace, with the first of `findings` that it is
    /// part of. A Raft read or write within it is drawn instead if it failed or took a third of the time.
    pub fn draw(
        &self,
        assembly: &Assembly<'_>,
        id: TraceId,
        findings: &[Finding],
        verdicts: &ReadVerdicts,
    ) -> Option<Sequence> {
        let is_own = |at: &usize| assembly.traces().spans[*at].trace_id == id;
        let timed = |root: usize| (request_path(assembly, root).0.duration_ns(), root);
        let request = assembly.roots().filter(is_own).map(timed).max();
        // A root span that links to the work which answered it counts as handed over.
        let request =
            request.or_else(|| assembly.tops().iter().copied().filter(is_own).map(timed).max());
        let own = reads_and_writes(assembly).into_iter().filter(is_own);
        let read =
            own.filter_map(|root| attribute(assembly, root)).max_by_key(|read| read.duration_ns);
        let least_ns = request.map_or(0, |(ns, _)| ns / 3);
        if let Some(read) =
            read.filter(|read| read.facts.error.is_some() || read.duration_ns >= least_ns)
        {
            let judged = verdicts.get(&assembly.traces().spans[read.root]);
            let verdict = judged.map_or_else(
                || judge(&read, self.requests.baseline(&read)),
                |judged| judged.verdict.clone(),
            );
            return Some(match &read.facts.logged {
                Some(entry) => logged::draw(assembly, (&read, &verdict), entry, self),
                None => raft::draw(assembly, (&read, &verdict), self),
            });
        }
        let finding = findings
            .iter()
            .find(|finding| finding.examples.contains(&id) || finding.requests.contains(&id));
        Some(request::draw(assembly, request?.1, finding))
    }

    /// Returns the diagram of a finding that rests on logged events, without a slow request.
    pub fn draw_events(&self, diagnosis: &Diagnosis) -> Sequence {
        logged::draw_diagnosis(diagnosis, self)
    }
}

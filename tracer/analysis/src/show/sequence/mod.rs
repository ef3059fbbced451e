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
mod wording;

use crate::explain::logged::{Diagnosis, Logs};
use crate::explain::verdict::ReadBaseline;
use crate::explain::{
    Attribution, Explainer, Finding, Settings, Verdict, attribute, clocks, judge, reads_and_writes,
    request_path,
};
use blockers::NodeWork;
use raftlens_model::assemble::Assembly;
use raftlens_model::{TraceId, TraceSet};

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
        let mut explainer =
            Explainer::new(Settings { window_bytes: usize::MAX / 2, ..Settings::default() });
        explainer.keep_requests();
        explainer.add(traces.clone());
        let explained = explainer.finish();
        let mut traces = traces.clone();
        clocks::correct(&mut traces);
        let assembly = Assembly::new(&traces);
        let findings = &explained.paths.reasons().findings;
        Background::new(&assembly).draw(&assembly, id, findings, |_| None)
    }
}

/// What the diagrams of an input need from its other traces. It is built once for all of them.
#[doc(hidden)]
#[derive(Debug, Default)]
pub struct Background {
    baseline: ReadBaseline,
    work: NodeWork,
}

impl Background {
    /// Collects it from traces whose clocks are corrected.
    pub fn new(assembly: &Assembly<'_>) -> Background {
        let all: Vec<Attribution> = reads_and_writes(assembly)
            .into_iter()
            .filter_map(|root| attribute(assembly, root))
            .collect();
        let logs = Logs::from_traces(assembly.traces());
        let baseline = ReadBaseline::from_reads(&all).with_spans(assembly).with_logs(logs);
        Background::with_baseline(assembly.traces(), baseline)
    }

    /// Like [`Background::new`], if the baseline of the reads is already known.
    pub fn with_baseline(traces: &TraceSet, baseline: ReadBaseline) -> Background {
        Background { baseline, work: NodeWork::new(traces) }
    }

    /// Returns the diagram of the longest request of a trace, with the first of `findings` that it is
    /// part of. A Raft read or write within it is drawn instead if it failed or took a third of the time;
    /// `verdict_of` returns the report's verdict on that.
    pub fn draw(
        &self,
        assembly: &Assembly<'_>,
        id: TraceId,
        findings: &[Finding],
        verdict_of: impl Fn(&Attribution) -> Option<Verdict>,
    ) -> Option<Sequence> {
        let is_own = |at: &usize| assembly.traces().spans[*at].trace_id == id;
        let timed = |root: usize| (request_path(assembly, root).0.duration_ns(), root);
        let request = assembly.roots().filter(is_own).map(timed).max();
        // A root span that links to the work which answered it counts as handed over.
        let request =
            request.or_else(|| assembly.tops().iter().copied().filter(is_own).map(timed).max());
        let own = reads_and_writes(assembly).into_iter().filter(is_own);
        let read = own.filter_map(|root| attribute(assembly, root)).max_by_key(|it| it.duration_ns);
        let least_ns = request.map_or(0, |(ns, _)| ns / 3);
        if let Some(read) = read.filter(|it| it.facts.error.is_some() || it.duration_ns >= least_ns)
        {
            let verdict = verdict_of(&read).unwrap_or_else(|| judge(&read, &self.baseline));
            return Some(match &read.facts.logged {
                Some(entry) => logged::draw(assembly, (&read, &verdict), entry, self),
                None => raft::draw(assembly, (&read, &verdict), self),
            });
        }
        let finding =
            findings.iter().find(|it| it.examples.contains(&id) || it.requests.contains(&id));
        Some(request::draw(assembly, request?.1, finding))
    }

    /// Returns the diagram of a finding that rests on logged events, without a slow request.
    pub fn draw_events(&self, diagnosis: &Diagnosis) -> Sequence {
        logged::draw_diagnosis(diagnosis, self)
    }
}

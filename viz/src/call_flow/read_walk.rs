//! Follows one read through its spans, and adds its stages and messages to the graph of all reads.
//!
//! Spans are visited by start time, so that a stage precedes what follows from it. Each visit asks
//! whether the span is drawn, what leads to it, and what follows from it.

use std::collections::BTreeSet;

use foldhash::{HashMap, HashSet};
use raftlens_graph::{EdgeKind, NodeId, NodeKind};
use raftlens_tracer::analysis::spans::Attribution;
use raftlens_tracer::assemble::Assembly;
use raftlens_tracer::model::Span;
use raftlens_tracer::model::read_stages::StageRole::{self, *};
use raftlens_tracer::view::{Key, SpanView as _};

use super::read_stages::{
    AFTER_STAGES, BEFORE_PROPOSE, Builder, FOR_READ_INDEX, LEASE_VALID, UndrawnWaits,
};

/// The drawn stages of one read.
#[derive(Default)]
pub(super) struct Stages {
    pub(super) nodes: HashMap<StageRole, NodeId>,
    /// The stage that started last, with its start in nanoseconds.
    pub(super) last: Option<(u64, NodeId)>,
    /// The last `inspect`, until the stage that it chose is drawn.
    pub(super) decision: Option<NodeId>,
    /// The `inspect` of the Raft thread.
    peer_decision: Option<NodeId>,
    /// The number of stages and messages so far.
    count: usize,
}

impl Stages {
    /// Returns the stage that asked for the read index. A recording of only the stages has no span for
    /// the policy that `inspect` chose.
    fn requester(&self) -> Option<NodeId> {
        let policy = self.nodes.get(&ReadIndex).or(self.nodes.get(&ReadLocal));
        policy.or(self.peer_decision.as_ref()).or(self.nodes.get(&Propose)).copied()
    }
}

/// A span to visit, with the way that led to it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Visit {
    start_ns: u64,
    /// The index of the span.
    at: usize,
    /// The nearest stage or message, other than a call within one.
    stage: NodeId,
    /// The nearest drawn node, and the kind of the edge from there.
    from: NodeId,
    kind: EdgeKind,
}

/// The walk through the spans of one read.
pub(super) struct Walk<'a> {
    pub(super) builder: &'a mut Builder,
    pub(super) assembly: &'a Assembly<'a>,
    pub(super) read: &'a Attribution,
    /// The node of the read's root span.
    pub(super) root: NodeId,
    /// The walk removes the waits that lie between two stages.
    pub(super) waits: &'a mut UndrawnWaits,
    pub(super) stages: Stages,
}

impl Walk<'_> {
    /// Adds the stages and messages that the read caused, each below the nearest one that led to it.
    pub(super) fn run(mut self) -> Stages {
        let (at, stage) = (self.read.root, self.root);
        let first = Visit { start_ns: 0, at, stage, from: stage, kind: EdgeKind::Call };
        let mut open = BTreeSet::from([first]);
        let mut seen = HashSet::from_iter([at]);

        while let Some(mut visit) = open.pop_first() {
            if visit.at != self.read.root {
                visit = self.draw(visit);
            }
            open.extend(self.successors(visit).filter(|next| seen.insert(next.at)));
        }
        self.stages
    }

    /// Draws a span if it has a node, and returns the way from it to its successors.
    fn draw(&mut self, visit: Visit) -> Visit {
        let span = &self.assembly.traces().spans[visit.at];
        let role = StageRole::of(&span.name).filter(|role| self.is_drawn(*role, span, visit));
        let is_message = matches!(&*span.name, "step" | "raft.step") && span.has(Key::MessageType);

        let stage = match role {
            Some(Call) => None,
            Some(role) => Some(self.add_stage(role, span, visit)),
            None => is_message.then(|| self.add_message(span, visit)),
        };
        if let Some(stage) = stage {
            self.stages.count += 1;
            return Visit { stage, from: stage, kind: EdgeKind::Call, ..visit };
        }

        // A call is no step of the read's way, which goes on from the stage around it.
        let call = match role {
            Some(_) => Some(self.builder.add_span(self.assembly, span)),
            None => self.builder.add_function(self.assembly, span),
        };
        let Some(call) = call else { return visit };
        self.builder.connect(visit.from, call, visit.kind, self.stages.count);
        Visit { from: call, kind: EdgeKind::Call, ..visit }
    }

    /// Whether a span with the name of a stage is that stage. Functions of raft-rs, of the lease and of
    /// a whole batch have such names too.
    fn is_drawn(&self, role: StageRole, span: &Span, visit: Visit) -> bool {
        match role {
            Request => false,
            Inspect | ReadIndex | ReadLocal => {
                self.is_in_propose(visit) || visit.stage == self.root
            }
            ApplyReads => span.has(Key::AppliedIndex),
            // Between the stages of TiKV, each wait is a node already.
            ApplyWait => !self.stages.nodes.contains_key(&Propose),
            Route | Propose | Call | Attempt | StorageRead => true,
        }
    }

    fn is_in_propose(&self, visit: Visit) -> bool {
        self.stages.nodes.get(&Propose) == Some(&visit.stage)
    }

    /// Adds a stage, after the waits or the decision that lead to it.
    fn add_stage(&mut self, role: StageRole, span: &Span, visit: Visit) -> NodeId {
        let id = self.builder.add_span(self.assembly, span);
        let (from, waits) = match role {
            Propose => (visit.from, &BEFORE_PROPOSE[..]),
            ApplyReads => (self.stages.requester().unwrap_or(visit.from), &FOR_READ_INDEX[..]),
            _ => (visit.from, &[][..]),
        };
        let mut from = self.builder.add_chain(from, waits, self.read, self.waits);

        // The stage that an `inspect` chose follows that, and not their common caller.
        let mut condition = None;
        if let Some(decision) = self.stages.decision.take()
            && matches!(role, Route | ReadIndex | ReadLocal)
        {
            from = decision;
            condition = Some(self.condition(role));
        }
        let edge = self.builder.connect(from, id, visit.kind, self.stages.count);
        if let Some(condition) = condition {
            self.builder.add_condition(edge, condition);
        }

        if role == Inspect {
            self.builder.graph.node_mut(id).kind = NodeKind::Case;
            self.stages.decision = Some(id);
            self.stages.peer_decision = self.is_in_propose(visit).then_some(id);
        }
        self.stages.nodes.insert(role, id);
        if self.stages.last.is_none_or(|(last_ns, _)| last_ns <= span.start_ns) {
            self.stages.last = Some((span.start_ns, id));
        }
        id
    }

    /// Returns the condition on which `inspect` sent the read to a stage.
    fn condition(&self, role: StageRole) -> String {
        match self.read.facts.reject.as_deref() {
            _ if role == ReadLocal => LEASE_VALID.to_owned(),
            Some("replica_read") => "follower read".to_owned(),
            Some("read_quorum") => "quorum read".to_owned(),
            Some("suspect") => "lease suspect".to_owned(),
            Some("lease_expire") => "lease expired".to_owned(),
            Some(other) if role == Route => other.replace('_', " "),
            _ => "no valid lease".to_owned(),
        }
    }

    /// Adds the step of a Raft message, after the waits that it ends.
    fn add_message(&mut self, span: &Span, visit: Visit) -> NodeId {
        let id = self.builder.add_span(self.assembly, span);
        let sender = if self.is_in_propose(visit) { self.stages.requester() } else { None };
        let position = AFTER_STAGES + self.stages.count;
        self.builder.connect(sender.unwrap_or(visit.from), id, EdgeKind::Data, position);
        id
    }

    /// Iterates over the children of a span and over the spans that link to it, within the read's trace.
    fn successors(&self, visit: Visit) -> impl Iterator<Item = Visit> {
        let spans = &self.assembly.traces().spans;
        let children = self.assembly.children(visit.at).iter().map(move |at| (*at, visit.kind));
        let links = self.assembly.followers(visit.at).iter().map(|link| (link.to, EdgeKind::Data));

        let own = children.chain(links).filter(|(at, _)| spans[*at].trace_id == self.read.trace_id);
        own.map(move |(at, kind)| {
            // Clock skew must not put a message before the stage that sent it.
            let earliest_ns = if kind == EdgeKind::Data { spans[visit.at].end_ns } else { 0 };
            Visit { start_ns: spans[at].start_ns.max(earliest_ns), at, kind, ..visit }
        })
    }
}

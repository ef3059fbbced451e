//! Adds Raft reads to a graph: their stages, the waits between the stages, and their messages.
//!
//! Functions between two stages are contracted span by span, so the counts on edges are exact. Waits
//! come from the same attribution as the report's budget. A wait that lies between two stages is
//! passed by every read that takes that hand-off, also by one that lost no time there, so a
//! hand-off is one chain of nodes with one count. The reads of all stores share their nodes.

use std::collections::BTreeMap;

use foldhash::{HashMap, HashSet};
use raftlens_graph::internal::{Mark, span_to_node, units};
use raftlens_graph::{EdgeId, EdgeKind, FlowEdge, FlowGraph, FlowNode, NodeId, NodeKind};
use raftlens_tracer::analysis::WaitState;
use raftlens_tracer::analysis::spans::{Attribution, SharedRounds, is_read};
use raftlens_tracer::assemble::Assembly;
use raftlens_tracer::model::Span;
use raftlens_tracer::model::read_stages::StageRole::{self, *};
use raftlens_tracer::sorting::Order as _;
use raftlens_tracer::view::{Key, SpanView as _};

use super::read_calls::StateTimes;
use super::read_walk::{Stages, Walk};

/// The position of waits and messages among the callees of a node. It is the number of stages below the
/// root span, without calls, so that those come first.
pub(super) const AFTER_STAGES: usize = 9;
/// The waits that are drawn whenever they occur.
const MAIN_WAITS: [WaitState; 3] = [WaitState::Mailbox, WaitState::Quorum, WaitState::ApplyLag];
/// Any other wait is drawn from this share of the time, from which a node prints its share.
const MIN_WAIT_SHARE: f64 = 0.05;
/// The waits before `propose`.
pub(super) const BEFORE_PROPOSE: [WaitState; 2] = [WaitState::Mailbox, WaitState::PollBatch];
/// The waits for a confirmed and applied read index, in their order.
pub(super) const FOR_READ_INDEX: [WaitState; 7] = [
    WaitState::AskLeader,
    WaitState::HopMailbox,
    WaitState::Quorum,
    WaitState::LeaderAnswer,
    WaitState::ApplyLag,
    WaitState::Install,
    WaitState::HeadOfLine,
];
pub(super) const LEASE_VALID: &str = "lease valid";
/// Maximum number of conditions on one edge: the four that a healthy store has.
const MAX_CONDITIONS: usize = 4;
/// The cluster of the steps.
const MESSAGES: &str = "Raft messages (time in the handler)";
/// The identity of the node in which all reads end.
const RESPONSE: &str = "response of a read";
/// An edge is rare if it brings less than 1/N of the steps of a message, or of the responses.
const RARE_DIVISOR: u64 = 20;
/// Maximum number of distinct messages and logged operations; a faulty input may have any number.
const MAX_KINDS: usize = 8;

/// Whether a span is a read or one of its stages.
pub(super) fn is_stage(span: &Span) -> bool {
    is_read(span) || StageRole::of(&span.name).is_some()
}

/// Whether the leader's lease confirmed a read that went to the Raft thread.
fn is_served_by_lease(read: &Attribution) -> bool {
    matches!(read.facts.mode.as_deref(), Some("read_local" | "replica_lease"))
}

/// The time of one read in each wait state that has no node yet, in nanoseconds.
pub(super) type UndrawnWaits = BTreeMap<WaitState, u64>;

/// What a node stands for.
enum Step {
    Stage(StageRole),
    Wait(WaitState),
    /// The recorded type of a message.
    Message(String),
}

impl Step {
    /// Whether the next step shares its column. The twelve of a ReadIndex read would not fit a screen.
    fn is_stacked_on(&self, next: &Step) -> bool {
        match (self, next) {
            (Step::Stage(Request | Propose), Step::Stage(Inspect))
            | (Step::Stage(Route), Step::Wait(WaitState::Mailbox))
            | (Step::Wait(WaitState::AskLeader), Step::Wait(WaitState::HopMailbox))
            | (Step::Wait(WaitState::ApplyLag), Step::Stage(ApplyReads)) => true,
            (Step::Message(first), Step::Message(next)) => matches!(
                (first.as_str(), next.as_str()),
                ("MsgReadIndex", "MsgHeartbeat") | ("MsgHeartbeatResponse", "MsgReadIndexResp")
            ),
            _ => false,
        }
    }
}

/// The name of a stage or wait, and the type of a message.
type NodeName<'a> = (&'a str, Option<&'a str>);

/// Nodes by their name, which a lookup only borrows.
#[derive(Default)]
struct NamedNodes(HashMap<String, Vec<(Option<String>, NodeId)>>);

impl NamedNodes {
    fn get(&self, (name, message): NodeName<'_>) -> Option<NodeId> {
        self.0.get(name)?.iter().find(|(known, _)| known.as_deref() == message).map(|(_, id)| *id)
    }

    fn get_or_add(
        &mut self,
        (name, message): NodeName<'_>,
        add: impl FnOnce() -> NodeId,
    ) -> NodeId {
        self.get((name, message)).unwrap_or_else(|| {
            let id = add();
            self.0.entry(name.to_owned()).or_default().push((message.map(str::to_owned), id));
            id
        })
    }
}

/// The graph of the reads so far.
#[derive(Default)]
pub(super) struct Builder {
    pub(super) graph: FlowGraph,
    steps: HashMap<NodeId, Step>,
    /// The wait states that get a node.
    pub(super) drawn: HashSet<WaitState>,
    /// The node that holds the time of each wait state.
    state_nodes: BTreeMap<WaitState, NodeId>,
    /// The time of the wait states without a node, in nanoseconds.
    undrawn_ns: u128,
    /// The time in which leaders answered follower reads from their lease, in nanoseconds. The report
    /// counts it as quorum wait, although those reads waited for no quorum.
    lease_answers_ns: u64,
    shared_rounds: SharedRounds,
    /// Stages, messages and logged operations, by name.
    named: NamedNodes,
    /// The number of messages and logged operations among them.
    kinds: usize,
    /// How often each condition led along an edge from `inspect`.
    conditions: HashMap<EdgeId, BTreeMap<String, u64>>,
    /// The nodes of the spans that are no stages, by name, if those are drawn too.
    functions: Option<HashMap<String, NodeId>>,
}

impl Builder {
    pub(super) fn new(totals_ns: &StateTimes, marked: Option<WaitState>) -> Self {
        let total_ns: u128 = totals_ns.values().sum();

        let is_drawn = |(state, ns): &(WaitState, u128)| {
            MAIN_WAITS.contains(state)
                || marked == Some(*state)
                || *ns as f64 >= total_ns as f64 * MIN_WAIT_SHARE
        };
        let drawn =
            totals_ns.clone().into_iter().filter(is_drawn).map(|(state, _)| state).collect();
        Builder { drawn, ..Builder::default() }
    }

    /// Also draws the functions around the stages. They have no share, so all figures stay the same.
    pub(super) fn with_functions(self) -> Self {
        Builder { functions: Some(HashMap::default()), ..self }
    }

    /// Returns the graph, and the node that holds the time of each wait state.
    pub(super) fn finish(mut self) -> (FlowGraph, BTreeMap<WaitState, NodeId>) {
        if let Some(functions) = &self.functions {
            let functions: HashSet<NodeId> = functions.values().copied().collect();
            let stages: Vec<NodeId> =
                self.graph.nodes().map(|(id, _)| id).filter(|id| !functions.contains(id)).collect();
            self.graph.emphasis.pinned.extend(stages);
        }

        self.finish_quorum_wait();
        self.add_legend();
        self.label_conditions();
        self.drop_rare_edges();
        self.stack_steps();
        (self.graph, self.state_nodes)
    }

    fn finish_quorum_wait(&mut self) {
        let Some(&id) = self.state_nodes.get(&WaitState::Quorum) else {
            self.undrawn_ns += u128::from(self.lease_answers_ns);
            return;
        };

        self.add_time(id, WaitState::Quorum, self.lease_answers_ns);
        if let Some(shared) = self.shared_rounds.describe() {
            self.graph.node_mut(id).add_note(shared);
        }
    }

    pub(super) fn add_read(&mut self, assembly: &Assembly<'_>, read: &Attribution) {
        let spans = &assembly.traces().spans;
        let root = self.add_span(assembly, &spans[read.root]);
        let mut left: UndrawnWaits = read.by_state().filter(|(_, ns)| *ns > 0).collect();
        self.graph.annotations.total_ns += left.values().map(|ns| u128::from(*ns)).sum::<u128>();

        self.shared_rounds.add(&read.facts);
        if is_served_by_lease(read) {
            let ns = left.remove(&WaitState::Quorum).unwrap_or(0);
            self.lease_answers_ns = self.lease_answers_ns.saturating_add(ns);
        }

        // A logged request has only waits.
        let mut stages = Stages::default();
        if read.facts.logged.is_none() {
            stages = Walk { builder: self, assembly, read, root, waits: &mut left, stages }.run();
        }
        let stage = |role| stages.nodes.get(&role).copied();
        let mut last = stages.last.map_or(root, |(_, id)| id);

        // The stages of TiKV follow each other, and those of the span convention are calls of the root.
        let is_chain =
            StageRole::of(&spans[read.root].name) == Some(Request) && read.facts.logged.is_none();
        if let Some(attempt) = stage(Attempt) {
            let states = [&[WaitState::Mailbox], &FOR_READ_INDEX[..4]].concat();
            self.add_chain(attempt, &states, read, &mut left);
        }

        let mut states: Vec<WaitState> = left.keys().copied().collect();
        states.order_by_key(|state| read.shares.iter().position(|share| share.state == *state));
        for state in states {
            let ns = left[&state];
            let own = match state {
                WaitState::LocalReader => Some(root),
                WaitState::Propose => stage(Propose),
                WaitState::Answer => stage(ApplyReads).or(stage(Attempt)),
                WaitState::ApplyLag => stage(ApplyWait),
                WaitState::EngineRead => stage(StorageRead),
                _ => None,
            };
            match own {
                Some(id) => self.add_time(id, state, ns),
                None if self.drawn.contains(&state) => {
                    let is_of_root = matches!(
                        state,
                        WaitState::Unattributed | WaitState::Backoff | WaitState::Wake
                    );
                    let from = stage(Attempt).unwrap_or(last);
                    let wait = self.add_wait(read, state, ns, Vec::new());
                    let position = read.shares.iter().position(|share| share.state == state);
                    let position = AFTER_STAGES + position.unwrap_or(0);
                    self.connect(
                        if is_of_root && !is_chain { root } else { from },
                        wait,
                        EdgeKind::Data,
                        position,
                    );
                    if is_chain {
                        last = wait;
                    }
                }
                None => self.undrawn_ns += u128::from(ns),
            }
        }

        if is_chain {
            self.add_response(read, last, stages.decision == Some(last));
        }
    }

    /// Ends the way of a read, which comes from the node `last`.
    fn add_response(&mut self, read: &Attribution, last: NodeId, is_decision: bool) {
        let id = self.named.get_or_add(("response", Some("")), || {
            self.graph.add_node(FlowNode {
                identity: RESPONSE.to_owned(),
                title: "response".to_owned(),
                kind: NodeKind::Variable,
                ..FlowNode::default()
            })
        });
        let failures = u64::from(read.facts.error.is_some());
        self.graph.node_mut(id).calls += 1;
        self.graph.add_failures(id, failures);

        let edge = self.connect(last, id, EdgeKind::Data, 2 * AFTER_STAGES);
        self.graph.add_edge_failures(edge, failures);
        if is_decision && failures == 0 {
            self.add_condition(edge, LEASE_VALID.to_owned());
        }
    }

    pub(super) fn add_condition(&mut self, edge: EdgeId, condition: String) {
        *self.conditions.entry(edge).or_default().entry(condition).or_default() += 1;
    }

    /// Labels each edge from `inspect` with its most frequent conditions.
    fn label_conditions(&mut self) {
        for (edge, counts) in self.conditions.drain() {
            let mut counts = Vec::from_iter(counts);
            counts.order_by_key(|(_, count)| std::cmp::Reverse(*count));
            self.graph.edge_mut(edge).words =
                counts.into_iter().take(MAX_CONDITIONS).map(|(condition, _)| condition).collect();
        }
    }

    /// Adds the drawn ones of `states` after `from`, and returns the last node of that chain.
    pub(super) fn add_chain(
        &mut self,
        mut from: NodeId,
        states: &[WaitState],
        read: &Attribution,
        left: &mut UndrawnWaits,
    ) -> NodeId {
        let first = from;
        for &state in states {
            let is_passed = match state {
                WaitState::AskLeader | WaitState::HopMailbox | WaitState::LeaderAnswer => {
                    read.facts.asked_leader()
                }
                WaitState::Quorum => read.facts.error.is_none() && !is_served_by_lease(read),
                _ => true,
            };
            if self.drawn.contains(&state) && (is_passed || left.contains_key(&state)) {
                let is_owned = !BEFORE_PROPOSE.contains(&state);
                let owner =
                    if is_owned { self.graph.node(first).owner.clone() } else { Vec::new() };
                let wait = self.add_wait(read, state, left.remove(&state).unwrap_or(0), owner);
                self.connect(from, wait, EdgeKind::Data, AFTER_STAGES);
                from = wait;
            }
        }
        from
    }

    /// Counts a read, a stage or a message in its node.
    pub(super) fn add_span(&mut self, assembly: &Assembly<'_>, span: &Span) -> NodeId {
        let function = span.text(raftlens_tracer::conventions::FUNCTION);
        let message = span.text(Key::MessageType.as_str()).filter(|_| !is_stage(span));
        let is_varied = message.is_some() || span.has(Key::LogRequest);
        let mut key = (function.unwrap_or(&span.name), message);
        if is_varied && self.named.get(key).is_none() {
            self.kinds += 1;
            if self.kinds > MAX_KINDS {
                key = message.map_or(("other requests", None), |_| (key.0, Some("other messages")));
            }
        }
        let id = self.named.get_or_add(key, || {
            let mut node = span_to_node(assembly.traces(), span, key.0, None);
            if span.attribute(raftlens_tracer::conventions::OWNER).is_none() {
                node.owner.clear();
            }
            if function.is_some() {
                node.title = span.name.to_string();
            }
            if let Some(message) = key.1 {
                (node.identity, node.title) = (format!("{} {message}", key.0), message.to_owned());
                node.owner = vec![MESSAGES.to_owned()];
            }

            let id = self.graph.add_node(node);
            let message = key.1.map(|message| Step::Message(message.to_owned()));
            let step = message.or(StageRole::of(&span.name).map(Step::Stage));
            self.steps.extend(step.map(|step| (id, step)));
            id
        });
        self.count_span(id, span);
        id
    }

    fn count_span(&mut self, id: NodeId, span: &Span) {
        let node = self.graph.node_mut(id);
        node.calls += 1;
        node.latency.record(span.duration_ns());
        self.graph.add_failures(id, u64::from(span.has_failed()));
    }

    /// Counts a span that is no stage in the node of its function, if functions are drawn.
    pub(super) fn add_function(&mut self, assembly: &Assembly<'_>, span: &Span) -> Option<NodeId> {
        let functions = self.functions.as_mut()?;
        let name = span.text(raftlens_tracer::conventions::FUNCTION).unwrap_or(&span.name);

        let id = functions.get(name).copied().unwrap_or_else(|| {
            let mut node = span_to_node(assembly.traces(), span, name, None);
            // A stage keeps its figures when its function also runs for something else.
            if is_stage(span) {
                node.identity.push_str(", other calls");
            }
            *functions.entry(name.to_owned()).or_insert(self.graph.add_node(node))
        });
        self.count_span(id, span);
        Some(id)
    }

    /// Counts a wait of `ns` nanoseconds in the node of its state.
    fn add_wait(
        &mut self,
        read: &Attribution,
        state: WaitState,
        ns: u64,
        owner: Vec<String>,
    ) -> NodeId {
        let title = read.facts.wait_label(state);
        let id = self.named.get_or_add((title, Some("")), || {
            let identity = format!("{title} of a read");
            self.graph.annotations.marks.insert(identity.clone(), Mark::Wait);
            let node = FlowNode { identity, title: title.to_owned(), owner, ..FlowNode::default() };
            let id = self.graph.add_node(node);
            self.steps.insert(id, Step::Wait(state));
            id
        });
        let node = self.graph.node_mut(id);
        node.calls += 1;
        node.latency.record(ns);
        self.add_time(id, state, ns);
        id
    }

    fn add_time(&mut self, id: NodeId, state: WaitState, ns: u64) {
        self.state_nodes.entry(state).or_insert(id);
        *self.graph.timings.path_ns.entry(id).or_default() += u128::from(ns);
    }

    /// Counts one traversal of an edge whose head is at `position` in the order of the read.
    pub(super) fn connect(
        &mut self,
        from: NodeId,
        to: NodeId,
        kind: EdgeKind,
        position: usize,
    ) -> EdgeId {
        let id = self.graph.add_edge(from, to, FlowEdge { count: 1, ..FlowEdge::new(kind) });
        *self.graph.timings.call_positions.entry(id).or_default() += position as u128;
        id
    }

    /// Removes the edges that bring few of a message's steps, such as retries, and the shortcuts that
    /// few reads took to their response. They would tangle the paths that nearly every read has, so
    /// only the legend has them.
    fn drop_rare_edges(&mut self) {
        let all = &self.graph;
        let mut graph = all.empty_copy();
        for (id, node) in all.nodes() {
            let new_id = graph.add_node(node.clone());
            graph.merge_node_data(new_id, all, id);
        }

        let (mut messages, mut shortcuts) = (0, 0);
        for (id, from, to, edge) in all.edges() {
            let head = all.node(to);
            let is_rare = edge.count * RARE_DIVISOR < head.calls;
            // A stage keeps the only edge that leaves it, so that no path is a dead end.
            let has_other_way = || all.edges().any(|(_, tail, next, _)| tail == from && next != to);

            if is_rare && head.owner == [MESSAGES] {
                messages += edge.count;
            } else if is_rare && head.identity == RESPONSE && has_other_way() {
                shortcuts += edge.count;
            } else {
                let new_id = graph.add_parallel_edge(from, to, edge.clone());
                graph.merge_edge_data(new_id, all, id);
            }
        }

        for (what, count) in [("rare message edges", messages), ("early responses", shortcuts)] {
            if count > 0 {
                graph
                    .annotations
                    .legend
                    .push(format!("not drawn: {what}, {}×", units::count(count)));
            }
        }
        self.graph = graph;
    }

    fn stack_steps(&mut self) {
        let edges = self.graph.edges().filter(|(_, from, to, _)| {
            let steps = self.steps.get(from).zip(self.steps.get(to));
            steps.is_some_and(|(step, next)| step.is_stacked_on(next))
        });
        for edge in edges.map(|(id, ..)| id).collect::<Vec<_>>() {
            self.graph.emphasis.keep_in_rank(edge);
        }
    }

    /// Says how much time has no node.
    fn add_legend(&mut self) {
        let percent =
            self.undrawn_ns as f64 / self.graph.annotations.total_ns.max(1) as f64 * 100.0;
        if percent >= 0.5 {
            self.graph
                .annotations
                .legend
                .push(format!("not drawn: other waits {percent:.0}% of the time"));
        }
    }
}

//! Builds a sequence diagram from a run's story: one column per node, events in time order from top
//! to bottom, and edges for causality.

use std::collections::{BTreeMap, BTreeSet};

use raftlens_core::LeaseState;
use raftlens_render::internal::{ChartKind, Tone};
use raftlens_store_sim::{Asked, Message, NodeEvent, OpId, Scene, Story};
use raftlens_viz::{EdgeKind, FlowEdge, FlowGraph, FlowNode, NodeId, NodeKind};

use super::labels;

/// An event in the diagram.
#[derive(Clone, Debug)]
struct Moment {
    at_ns: u64,
    /// Position in the story, which orders simultaneous events.
    rank: usize,
    column: String,
    title: String,
    note: Option<String>,
    kind: NodeKind,
    tone: Tone,
}

/// Index of an event in its diagram.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct MomentId(usize);

/// A sequence diagram builder.
#[derive(Debug)]
pub(crate) struct Picture<'a> {
    story: &'a Story,
    /// Origin of the displayed times, in nanoseconds.
    zero_ns: u64,
    moments: Vec<Moment>,
    arrows: Vec<(MomentId, MomentId, FlowEdge)>,
    calls: BTreeMap<OpId, MomentId>,
    answers: BTreeMap<OpId, MomentId>,
    /// Number of operations assigned a letter.
    letters: usize,
    /// Whether events are labelled with their region.
    has_regions: bool,
}

impl<'a> Picture<'a> {
    pub(crate) fn new(story: &'a Story, zero_ns: u64) -> Self {
        let (moments, arrows) = (Vec::new(), Vec::new());
        let (calls, answers) = (BTreeMap::new(), BTreeMap::new());
        Picture { story, zero_ns, moments, arrows, calls, answers, letters: 0, has_regions: false }
    }

    /// Labels events with their region, for diagrams with more than one.
    pub(crate) fn show_regions(&mut self) {
        self.has_regions = true;
    }

    /// Adds an event to a node's column.
    pub(crate) fn add(&mut self, at_ns: u64, node: u64, title: String, kind: NodeKind) -> MomentId {
        let column = if node == 0 { "network".to_owned() } else { format!("n{node}") };
        self.add_in(&column, at_ns, title, kind)
    }

    /// Adds an event to a named column.
    pub(crate) fn add_in(
        &mut self,
        column: &str,
        at_ns: u64,
        title: String,
        kind: NodeKind,
    ) -> MomentId {
        let (column, tone, rank) = (column.to_owned(), Tone::Plain, usize::MAX);
        self.moments.push(Moment { at_ns, rank, column, title, note: None, kind, tone });
        MomentId(self.moments.len() - 1)
    }

    /// Orders an event among simultaneous ones by its scene's position.
    fn rank(&mut self, id: MomentId, scene: &Scene) {
        let is_lease = matches!(scene.what, NodeEvent::Lease { .. });
        let place = self.story.scenes.iter().position(|other| {
            // The simulator observes a lease after a step, but within the step the lease changes
            // before any message is sent (rule L6).
            let is_same_step = (other.at_ns, other.node) == (scene.at_ns, scene.node)
                && matches!(other.what, NodeEvent::Sent(_));
            std::ptr::eq(other, scene) || (is_lease && is_same_step)
        });
        self.moments[id.0].rank = place.unwrap_or(usize::MAX);
    }

    /// Sets the note on an event's second line.
    pub(crate) fn note(&mut self, id: MomentId, note: String) {
        self.moments[id.0].note = Some(note);
    }

    /// Highlights an event in red.
    pub(crate) fn mark(&mut self, id: MomentId) {
        self.moments[id.0].tone = Tone::Wrong;
    }

    pub(crate) fn call_of(&self, op: OpId) -> Option<MomentId> {
        self.calls.get(&op).or_else(|| self.answers.get(&op)).copied()
    }

    pub(crate) fn answer_of(&self, op: OpId) -> Option<MomentId> {
        self.answers.get(&op).copied()
    }

    /// Adds an edge between two events.
    pub(crate) fn arrow(&mut self, from: MomentId, to: MomentId, words: &[&str]) {
        let words = words.iter().map(|line| (*line).to_owned()).collect();
        self.arrows.push((from, to, FlowEdge { words, ..FlowEdge::new(EdgeKind::Data) }));
    }

    /// Adds the red edge that shows the violation.
    pub(crate) fn wrong(&mut self, from: MomentId, to: MomentId, words: Vec<String>) {
        let arrow = FlowEdge { words, tone: Tone::Wrong, ..FlowEdge::new(EdgeKind::Data) };
        self.arrows.push((from, to, arrow));
        self.mark(to);
    }

    /// Adds a scene as an event; `None` for calls and responses, which are added per operation.
    pub(crate) fn scene(&mut self, scene: &Scene) -> Option<MomentId> {
        let (at_ns, node) = (scene.at_ns, scene.node.unwrap_or(0));
        let (title, kind) = match &scene.what {
            NodeEvent::Leads { term } => (format!("leads in term {term}"), NodeKind::Case),
            NodeEvent::StepsDown { term } => {
                (format!("steps down: there is term {term}"), NodeKind::Case)
            }
            NodeEvent::Lease { state, left_ns, by } => {
                (lease(*state, *left_ns, by.as_str()), NodeKind::Case)
            }
            NodeEvent::Fault(words) => (words.clone(), NodeKind::Variable),
            NodeEvent::Remark(words) => (words.clone(), NodeKind::Variable),
            NodeEvent::Crashed => ("crashes".to_owned(), NodeKind::Variable),
            NodeEvent::Started => ("starts again".to_owned(), NodeKind::Variable),
            NodeEvent::Applied { index } => (format!("has applied up to {index}"), NodeKind::Case),
            NodeEvent::Sent(message) => {
                (format!("sends {}", message.kind.as_str()), NodeKind::Function)
            }
            NodeEvent::Received(message) => {
                (format!("receives {}", message.kind.as_str()), NodeKind::Function)
            }
            NodeEvent::Called(_) | NodeEvent::Answered(..) => return None,
        };
        let title = match self.has_regions && scene.region != 0 {
            true => format!("region {}: {title}", scene.region),
            false => title,
        };
        let id = self.add(at_ns, node, title, kind);
        self.rank(id, scene);
        Some(id)
    }

    /// Adds an operation's call and response, as a single event if they are simultaneous.
    pub(crate) fn operation(&mut self, op: OpId) {
        let story = self.story;
        let Some(operation) = story.operations.get(&op) else { return };
        let is_order = matches!(operation.asked, Asked::Transfer(_) | Asked::Change(_));
        let who = match is_order {
            true => "somebody".to_owned(),
            false => labels::who(operation.client, self.letters),
        };
        self.letters += usize::from(!is_order);
        let (asked, result) = (labels::asked(operation), labels::result(&operation.result));
        let of_op = |scene: &&Scene| match &scene.what {
            NodeEvent::Called(called) => *called == op,
            // Omit the response to a transfer or change: its effects appear as other events.
            NodeEvent::Answered(answered, _) => *answered == op && !is_order,
            _ => false,
        };
        let scenes: Vec<&Scene> = story.scenes.iter().filter(of_op).collect();
        let is_at_once = matches!(&scenes[..], [call, answer] if call.at_ns == answer.at_ns);
        for scene in scenes {
            let node = scene.node.unwrap_or(operation.node);
            match &scene.what {
                NodeEvent::Answered(_, state) => {
                    let title = match is_at_once {
                        true => format!("{who} {asked}: {result}"),
                        false => format!("{who}: {result}"),
                    };
                    let id = self.add(scene.at_ns, node, title, NodeKind::Function);
                    self.rank(id, scene);
                    self.note(id, labels::state(state));
                    self.answers.insert(op, id);
                }
                _ if is_at_once => {}
                _ => {
                    let title = format!("{who} {asked}");
                    let id = self.add(scene.at_ns, node, title, NodeKind::Function);
                    self.rank(id, scene);
                    self.calls.insert(op, id);
                }
            }
        }
    }

    /// Draws the messages selected by `wanted` as edges from send to receive. Simultaneous messages
    /// of one type on one node share an event.
    pub(crate) fn messages(&mut self, wanted: impl Fn(&Message) -> bool) {
        let story = self.story;
        let received: BTreeSet<u64> = story
            .scenes
            .iter()
            .filter_map(|scene| match &scene.what {
                NodeEvent::Received(message) => Some(message.number),
                _ => None,
            })
            .collect();
        let mut sent = BTreeMap::new();
        let mut boxes: BTreeMap<(u64, u64, String), MomentId> = BTreeMap::new();
        for scene in &story.scenes {
            match &scene.what {
                NodeEvent::Sent(message) if wanted(message) => {
                    let lost = match received.contains(&message.number) {
                        true => "",
                        false => ", where it never arrives",
                    };
                    let title = format!("sends {} to", said(message));
                    let other = format!("n{}{lost}", message.to);
                    let id = self.message_box(&mut boxes, scene, message.from, title, other);
                    sent.insert(message.number, id);
                }
                NodeEvent::Received(message) if wanted(message) => {
                    let Some(from) = sent.get(&message.number).copied() else { continue };
                    let title = format!("hears {} of", said(message));
                    let other = format!("n{}", message.from);
                    let id = self.message_box(&mut boxes, scene, message.to, title, other);
                    self.arrow(from, id, &[]);
                }
                _ => {}
            }
        }
    }

    /// The event for a message, shared with messages that differ only in the peer.
    fn message_box(
        &mut self,
        boxes: &mut BTreeMap<(u64, u64, String), MomentId>,
        scene: &Scene,
        node: u64,
        title: String,
        other: String,
    ) -> MomentId {
        let key = (scene.at_ns, node, title.clone());
        if let Some(id) = boxes.get(&key) {
            self.moments[id.0].title.push_str(&format!(", {other}"));
            return *id;
        }
        let id = self.add(scene.at_ns, node, format!("{title} {other}"), NodeKind::Function);
        self.rank(id, scene);
        boxes.insert(key, id);
        id
    }

    /// Converts the diagram to a flow graph.
    pub(crate) fn graph(mut self, title: impl Into<String>) -> FlowGraph {
        let mut graph = FlowGraph::new(title);
        graph.reading = ChartKind::Time;
        graph.first_owners = (1..=18).map(|node| format!("n{node}")).collect();
        let mut order: Vec<usize> = (0..self.moments.len()).collect();
        order.sort_by_key(|place| {
            let moment = &self.moments[*place];
            let is_change = moment.kind == NodeKind::Case;
            (moment.at_ns, moment.rank, !is_change, *place)
        });
        let mut boxes: BTreeMap<usize, NodeId> = BTreeMap::new();
        let mut last: BTreeMap<String, NodeId> = BTreeMap::new();
        for (row, place) in order.into_iter().enumerate() {
            let moment = &self.moments[place];
            let time = labels::ms(moment.at_ns as i64 - self.zero_ns as i64);
            let note = match &moment.note {
                Some(note) => format!("{time} · {note}"),
                None => time,
            };
            let id = graph.add_node(FlowNode {
                identity: format!("{row}: {}", moment.title),
                title: moment.title.clone(),
                kind: moment.kind.clone(),
                tone: moment.tone,
                note: Some(note),
                owner: vec![moment.column.clone()],
                ..FlowNode::default()
            });
            boxes.insert(place, id);
            if let Some(before) = last.insert(moment.column.clone(), id) {
                graph.add_edge(before, id, FlowEdge::new(EdgeKind::Call));
            }
        }
        // Add red edges last, so that they are drawn on top.
        self.arrows.sort_by_key(|(.., arrow)| arrow.tone == Tone::Wrong);
        for (from, to, arrow) in self.arrows {
            if let (Some(from), Some(to)) = (boxes.get(&from.0), boxes.get(&to.0)) {
                graph.add_edge(*from, *to, arrow);
            }
        }
        graph
    }
}

/// Describes a lease state.
pub(crate) fn lease(state: LeaseState, left_ns: i64, by: &str) -> String {
    match state {
        LeaseState::Valid => format!("lease renewed by {by}, for {}", labels::ms(left_ns)),
        LeaseState::Suspect => "lease is suspect: there may be another leader soon".to_owned(),
        LeaseState::Expired => "lease is over".to_owned(),
    }
}

/// Describes a message.
fn said(message: &Message) -> String {
    let kind = message.kind.as_str();
    match kind {
        "MsgReadIndexResp" => format!("{kind} with index {}", message.index),
        _ if message.rejects => format!("{kind}: no"),
        _ => kind.to_owned(),
    }
}

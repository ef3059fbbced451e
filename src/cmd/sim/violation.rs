//! Sequence diagram of a violation: the operations that prove it and the events that led to it,
//! with the offending edge in red.

use std::collections::BTreeSet;
use std::ops::Range;

use raftlens_core::LeaseState;
use raftlens_store_sim::history::Op;
use raftlens_store_sim::{
    AskRead, Asked, Invariant, NodeEvent, OpId, OpResult, Operation, Scene, Story, Violation,
};
use raftlens_viz::{FlowGraph, NodeKind};

use super::picture::{MomentId, Picture};
use super::proof::proof;

/// Lookback in nanoseconds: an election timeout, the leader's last messages before it, and a
/// margin.
const BEFORE_NS: u64 = 400_000_000;
/// Lookback for an operation without a response, in nanoseconds: longer than any deadline.
const UNANSWERED_NS: u64 = 2_500_000_000;
/// Time included after the violation, in nanoseconds.
const AFTER_NS: u64 = 1_000_000;
/// Maximum number of a read's messages in a diagram; `FAULTS_MAX` limits the faults.
const MESSAGES_MAX: usize = 5;
const FAULTS_MAX: usize = 3;

/// The time range that explains a violation, in nanoseconds.
pub(crate) fn span(violation: &Violation) -> Range<u64> {
    let answers = violation.operations.iter().filter_map(|op| op.returned_ns);
    let end = match proof(&violation.operations) {
        Some(proof) => proof.stale.returned_ns.unwrap_or(violation.at_ns),
        None => answers.max().unwrap_or(violation.at_ns),
    };
    let calls = violation.operations.iter().map(|op| op.invoked_ns);
    let first = calls.min().unwrap_or(end).saturating_sub(AFTER_NS);
    // An operation without a response waits for longer than a lease.
    let before =
        if violation.invariant == Invariant::OneAnswer { UNANSWERED_NS } else { BEFORE_NS };
    let start = first.max(end.saturating_sub(before)).min(end.saturating_sub(BEFORE_NS / 2));

    // The red edge of a stale read starts at the operation that saw the newer value.
    let newer_ns = proof(&violation.operations).and_then(|proof| proof.newer.returned_ns);
    start.min(newer_ns.unwrap_or(start))..end + AFTER_NS
}

/// Draws a violation. `ids` identifies its operations in the story.
pub(crate) fn draw(story: &Story, violation: &Violation, ids: &[OpId], title: &str) -> FlowGraph {
    let end_ns = span(violation).end - AFTER_NS;
    let mut picture = Picture::new(story, end_ns);
    let regions = regions_of(story, violation, ids, end_ns);
    if regions.len() > 1 {
        picture.show_regions();
    }
    let mut shown: Vec<OpId> = ids.to_vec();
    shown.extend(writes_of(story, violation));
    shown.sort_unstable();
    shown.dedup();
    for op in &shown {
        picture.operation(*op);
    }
    let proved = proof(&violation.operations).and_then(|proof| {
        let id_of = |wanted: &Op| {
            let place = violation.operations.iter().position(|op| op == wanted)?;
            ids.get(place).copied()
        };
        Some((proof, id_of(proof.newer)?, id_of(proof.stale)?))
    });
    let accused = match &proved {
        Some((_, _, stale)) => story.operations.get(stale).map(|operation| operation.node),
        None => ids.first().and_then(|op| story.operations.get(op)).map(|operation| operation.node),
    };
    let context = Context { story, regions, end_ns };
    match proved {
        Some((proof, newer, stale)) => {
            context.leaders(&mut picture, accused);
            context.read_of(&mut picture, stale);
            if let (Some(from), Some(to)) = (picture.answer_of(newer), picture.answer_of(stale)) {
                picture.wrong(from, to, proof.lines());
            }
        }
        None if violation.needs_no_witness() => {
            context.without_witness(&mut picture, violation, ids.first().copied());
        }
        None if ids.is_empty() => context.two_leases(&mut picture, violation),
        None => {
            context.leaders(&mut picture, accused);
            let node = accused.unwrap_or(0);
            if let Some(op) = ids.first() {
                context.read_of(&mut picture, *op);
            }
            let words = first_sentence(&violation.words);
            let to = picture.add(violation.at_ns, node, words, NodeKind::Function);
            match ids.first().and_then(|op| picture.call_of(*op)) {
                Some(from) => picture.wrong(from, to, vec!["no answer came".to_owned()]),
                None => picture.mark(to),
            }
        }
    }
    picture.graph(title)
}

fn first_sentence(words: &str) -> String {
    words.chars().take(120).collect()
}

/// The writes of the two contradictory values, which a proof does not always include.
fn writes_of(story: &Story, violation: &Violation) -> Vec<OpId> {
    let Some(proof) = proof(&violation.operations) else { return Vec::new() };
    let is_one = |operation: &Operation| match &operation.asked {
        Asked::Write(value) => {
            operation.key == proof.stale.key
                && [proof.newer.value(), proof.stale.value()].contains(&Some(value))
        }
        Asked::Read(_) | Asked::Transfer(_) | Asked::Change(_) => false,
    };
    let writes = story.operations.iter().filter(|(_, operation)| is_one(operation));
    writes.map(|(op, _)| *op).collect()
}

/// The regions involved in a violation; several if it spans a split or merge.
fn regions_of(story: &Story, violation: &Violation, ids: &[OpId], end_ns: u64) -> BTreeSet<u64> {
    let operations = ids.iter().filter_map(|op| story.operations.get(op));
    let of_ops: BTreeSet<u64> = operations.map(|operation| operation.region).collect();
    if !of_ops.is_empty() {
        return of_ops;
    }
    let known: BTreeSet<u64> = story.scenes.iter().map(|scene| scene.region).collect();
    let contested: Vec<u64> = known
        .into_iter()
        .filter(|region| *region != 0 && leaders(story, *region, end_ns).len() > 1)
        .collect();
    let is_named = |region: &&u64| violation.words.contains(&format!("region {region} "));
    if violation.needs_no_witness() {
        // No second leader exists yet, so only the description names the regions.
        let words = violation.words.split("; ").next().unwrap_or_default();
        let named = words.split("region ").skip(1);
        return named.filter_map(|rest| rest.split([' ', ',']).next()?.parse().ok()).collect();
    }
    let found = contested.iter().find(is_named).or(contested.first());
    BTreeSet::from([found.copied().unwrap_or(1)])
}

/// The nodes that consider themselves leader of a region at a given time.
fn leaders(story: &Story, region: u64, at_ns: u64) -> Vec<(u64, Scene)> {
    let mut leading: Vec<(u64, Scene)> = Vec::new();
    let scenes = story.scenes.iter().filter(|scene| scene.at_ns <= at_ns);
    for scene in scenes {
        let Some(node) = scene.node else { continue };
        match &scene.what {
            NodeEvent::Leads { .. } if scene.region == region => {
                leading.push((node, scene.clone()))
            }
            NodeEvent::StepsDown { .. } if scene.region == region => {
                leading.retain(|(other, _)| *other != node);
            }
            NodeEvent::Crashed => leading.retain(|(other, _)| *other != node),
            _ => {}
        }
    }
    leading
}

/// Selects the context events shown around the operations.
struct Context<'a> {
    story: &'a Story,
    regions: BTreeSet<u64>,
    end_ns: u64,
}

impl Context<'_> {
    fn scenes(&self) -> impl Iterator<Item = &Scene> {
        let in_region = |scene: &&Scene| scene.region == 0 || self.regions.contains(&scene.region);
        self.story.scenes.iter().filter(|scene| scene.at_ns <= self.end_ns).filter(in_region)
    }

    /// Adds the leader changes, their causes, and the lease of the offending node.
    fn leaders(&self, picture: &mut Picture<'_>, accused: Option<u64>) {
        for scene in self.scenes() {
            match &scene.what {
                NodeEvent::Leads { term } => {
                    let leads = picture.scene(scene);
                    if let (Some(leads), Some(node)) = (leads, scene.node) {
                        self.votes(picture, leads, node, *term, accused);
                    }
                }
                NodeEvent::StepsDown { .. } | NodeEvent::Started | NodeEvent::Crashed => {
                    picture.scene(scene);
                }
                _ => {}
            }
        }
        self.orders(picture);
        self.faults(picture);
        if let Some(node) = accused {
            self.lease(picture, node);
        }
    }

    /// Adds the vote that elected a leader, and when the voter last heard from the offending node.
    fn votes(
        &self,
        picture: &mut Picture<'_>,
        leads: MomentId,
        node: u64,
        term: u64,
        accused: Option<u64>,
    ) {
        let mut elected = None;
        for scene in self.scenes().filter(|scene| scene.node == Some(node)) {
            let NodeEvent::Received(message) = &scene.what else { continue };
            let is_vote = message.kind.as_str() == "MsgRequestVoteResponse";
            if is_vote && message.term == term && !message.rejects {
                elected = Some(message.clone());
                break;
            }
        }
        let Some(vote) = elected else { return };
        let title = format!("votes for n{node} in term {term}");
        let voted = picture.add(vote.sent_ns, vote.from, title, NodeKind::Function);
        picture.arrow(voted, leads, &[]);
        let Some(old) = accused.filter(|old| *old != vote.from && *old != node) else { return };
        let heard = self.scenes().filter(|scene| scene.at_ns <= vote.sent_ns).filter(|scene| {
            scene.node == Some(vote.from)
                && matches!(&scene.what, NodeEvent::Received(message) if message.from == old)
        });
        if let Some(scene) = heard.last() {
            let title = format!("hears n{old} for the last time");
            picture.add(scene.at_ns, vote.from, title, NodeKind::Function);
        }
    }

    /// Adds leader transfers and region changes, and their effects.
    fn orders(&self, picture: &mut Picture<'_>) {
        let asked = self.scenes().filter_map(|scene| match &scene.what {
            NodeEvent::Called(op) => Some((op, self.story.operations.get(op)?)),
            _ => None,
        });
        let orders: Vec<OpId> = asked
            .filter(|(_, operation)| {
                matches!(operation.asked, Asked::Transfer(_) | Asked::Change(_))
            })
            .map(|(op, _)| *op)
            .collect();
        orders.iter().for_each(|op| picture.operation(*op));
        let end_ns = self.end_ns;
        picture.messages(|message| {
            message.kind.as_str() == "MsgTimeoutNow" && message.sent_ns <= end_ns
        });
    }

    fn faults(&self, picture: &mut Picture<'_>) {
        let begun = self.scenes().filter(|scene| match &scene.what {
            // A transfer is an operation.
            NodeEvent::Fault(words) => scene.node.is_some() && !words.starts_with("transfer"),
            _ => false,
        });
        let begun: Vec<&Scene> = begun.collect();
        for scene in &begun[begun.len().saturating_sub(FAULTS_MAX)..] {
            picture.scene(scene);
        }
    }

    /// Adds a node's last lease renewal, and each time its lease became suspect.
    fn lease(&self, picture: &mut Picture<'_>, node: u64) {
        let of_node = self.scenes().filter(|scene| scene.node == Some(node));
        let leases = of_node.filter_map(|scene| match &scene.what {
            NodeEvent::Lease { state, .. } => Some((*state, scene)),
            _ => None,
        });
        let (mut renewed, mut suspected) = (None, Vec::new());
        for (state, scene) in leases {
            match state {
                LeaseState::Valid => renewed = Some(scene),
                LeaseState::Suspect => suspected.push(scene),
                LeaseState::Expired => {}
            }
        }
        for scene in renewed.into_iter().chain(suspected) {
            picture.scene(scene);
        }
    }

    /// Adds the messages exchanged for a read before its response.
    fn read_of(&self, picture: &mut Picture<'_>, op: OpId) {
        let Some(operation) = self.story.operations.get(&op) else { return };
        let is_of_op = |scene: &&Scene| matches!(scene.what, NodeEvent::Called(it) if it == op);
        let Some(called_ns) = self.scenes().find(is_of_op).map(|scene| scene.at_ns) else { return };
        let is_replica = match (&operation.result, &operation.asked) {
            (OpResult::Value { mode, .. }, _) => mode.as_str().starts_with("replica"),
            (_, Asked::Read(AskRead::Replica | AskRead::Index { .. })) => true,
            (_, _) => false,
        };
        let node = operation.node;
        let end_ns = self.end_ns;
        let mut shown = Vec::new();
        for scene in self.scenes() {
            let NodeEvent::Sent(message) = &scene.what else { continue };
            let is_read_index = message.kind.as_str().starts_with("MsgReadIndex");
            if message.is_for_read
                && (message.from == node || message.to == node)
                && message.sent_ns >= called_ns
                && is_replica == is_read_index
            {
                shown.push(message.number);
            }
        }
        shown.truncate(MESSAGES_MAX);
        picture.messages(|message| message.sent_ns <= end_ns && shown.contains(&message.number));
    }

    /// Draws a violation that was found in the state of the nodes. Its description has the form
    /// `KIND: n1 CLAIM, but n2 CONTRADICTION`, and each half becomes a box on its node.
    fn without_witness(
        &self,
        picture: &mut Picture<'_>,
        violation: &Violation,
        read: Option<OpId>,
    ) {
        let words = violation.words.split("; ").next().unwrap_or_default();
        let halves = words.split_once(": ").and_then(|(_, rest)| rest.split_once(", but "));
        let (claim, contradiction) = halves.unwrap_or((words, words));
        let accused = first_node(claim);

        self.leaders(picture, accused);

        // The missed write was applied by the time that the read began.
        let began_ns = violation.operations.first().map_or(violation.at_ns, |op| op.invoked_ns);
        let witness = first_node(contradiction).unwrap_or(0);
        let from =
            picture.add(began_ns, witness, first_sentence(contradiction), NodeKind::Function);

        let (title, label) = match read {
            Some(_) => (claim.to_owned(), "the read misses this write"),
            None => (
                claim.replacen(" of region", " holds the lease of region", 1),
                "nothing protects this lease",
            ),
        };
        let to = picture.add(violation.at_ns, accused.unwrap_or(0), title, NodeKind::Function);
        picture.wrong(from, to, vec![label.to_owned()]);
    }

    /// Draws two nodes that hold a valid lease at the same time.
    fn two_leases(&self, picture: &mut Picture<'_>, violation: &Violation) {
        let region = self.regions.first().copied().unwrap_or(1);
        let leading = leaders(self.story, region, self.end_ns);
        let (old, new) = match (&leading[..], holders(&violation.words)) {
            ([(old, _), .., (new, _)], _) => (*old, *new),
            // Two regions with overlapping key ranges: a split or merge is in progress.
            (_, Some(holders)) => holders,
            (_, None) => {
                let words = first_sentence(&violation.words);
                let id = picture.add(violation.at_ns, 0, words, NodeKind::Function);
                return picture.mark(id);
            }
        };
        self.leaders(picture, Some(old));
        let name = |node: u64| format!("n{node} ");
        let claim = |node: u64| {
            let rest = violation.words.split(&name(node)).nth(1).unwrap_or("");
            rest.split(',').next().unwrap_or("").trim().to_owned()
        };
        let title = format!("may answer reads {}", claim(new));
        let from = picture.add(violation.at_ns, new, title, NodeKind::Function);
        let title = format!("may still answer reads {}", claim(old));
        let to = picture.add(violation.at_ns, old, title, NodeKind::Function);
        let words = ["two leases at one moment:", "what the new leader writes, the old one misses"];
        picture.wrong(from, to, words.map(str::to_owned).to_vec());
    }
}

/// The node that a text begins with, as in `n1 returned v1` or `n2, n3 would elect`.
fn first_node(text: &str) -> Option<u64> {
    text.strip_prefix('n')?.split([' ', ',']).next()?.parse().ok()
}

/// Parses the lease holders from a violation message: `...: n1 of region 2 ..., n3 of ...`.
fn holders(words: &str) -> Option<(u64, u64)> {
    let (_, named) = words.split_once(": ")?;
    let mut nodes = named.split(", ").map(first_node);
    Some((nodes.next()??, nodes.next()??))
}

//! The questions that the read path charts leave open, each answered by a simulated run and its
//! diagram. The text is in `dot/QUESTIONS.md`.
//!
//! Each is a script in this directory, whose first line is the diagram's title. Where a rule is
//! disabled or an assumption broken, the offending edge is red.

use anyhow::{Context as _, Result, bail, ensure};
use raftlens_core::Tracer;
use raftlens_render::internal::Latency;
use raftlens_replay::internal::{RecordedPropagator, SERVICE};
use raftlens_store_sim::script::play_with;
use raftlens_store_sim::{Asked, NodeEvent, OpId, Watch, World};
use raftlens_tracer::model::TraceSet;
use raftlens_tracer::simulated::Recorder;
use raftlens_viz::{FlowEdge, FlowGraph, FlowNode, NodeId, NodeKind, Options};

use super::labels;
use super::picture::Picture;
use super::script_diagram::{Shown, diagram};
use crate::args::usage::Usage;

/// A question, named after its diagram.
#[derive(Clone, Copy)]
pub(crate) struct Question {
    pub(crate) name: &'static str,
    script: &'static str,
    shows: Shows,
}

/// The kind of diagram drawn for a run.
#[derive(Clone, Copy)]
enum Shows {
    /// A sequence diagram that includes messages of these types.
    Messages(Shown<'static>),
    /// Call counts of the reads through these functions and branches.
    Calls(&'static [&'static str]),
    /// Lease renewals by writes, and when readers saw them.
    Renewals,
}

macro_rules! questions {
    ($($name:literal: $shows:expr,)*) => {
        &[$(Question { name: $name, script: include_str!($name), shows: $shows },)*]
    };
}

const ASKING: Shows = Shows::Messages(&["MsgReadIndex", "MsgReadIndexResp"]);

/// All questions, in the order of the document.
pub(crate) const QUESTIONS: &[Question] = questions! {
    "lease_check_of_the_reader": Shows::Calls(&[
        "LocalReader::propose_raft_command",
        "LocalReader::pre_propose_raft_command",
        "ReadDelegate::is_in_leader_lease",
        "ReadDelegate::execute",
        "LocalReader::redirect",
    ]),
    "in_lease_and_read_local": Shows::Calls(&[
        "LocalReader::propose_raft_command",
        "ReadDelegate::is_in_leader_lease",
        "ReadDelegate::execute",
        "LocalReader::redirect",
        "RaftRouter::send",
        "Peer::propose",
        "Peer::inspect",
        "Peer::inspect_lease",
        "LeaseState::Valid",
        "LeaseState::Expired",
        "RequestPolicy::ReadLocal",
        "RequestPolicy::ReadIndex",
    ]),
    "read_joins_a_young_carrier": Shows::Messages(&["MsgHeartbeat", "MsgHeartbeatResponse"]),
    "read_joins_an_old_carrier": Shows::Messages(&[]),
    "max_drift": Shows::Renewals,
    "suspect_is_not_expired": Shows::Messages(&["MsgTimeoutNow"]),
    "no_joining_while_suspect": Shows::Messages(&["MsgTimeoutNow"]),
    "monotonic_raw": Shows::Messages(&[]),
    "commit_index_of_a_new_leader": Shows::Messages(&["MsgTimeoutNow"]),
    "leader_waits_for_the_term_only": Shows::Messages(&[]),
    "mixed_reads": ASKING,
    "replica_asks_again": ASKING,
    "role_change_clears_reads": Shows::Messages(&["MsgHeartbeat", "MsgTimeoutNow"]),
    "retry_pitfalls": ASKING,
    "one_snapshot_for_a_batch": Shows::Messages(&[]),
    "follower_read_by_lease": ASKING,
    "follower_read_by_quorum": Shows::Messages(&[
        "MsgReadIndex", "MsgReadIndexResp", "MsgHeartbeat", "MsgHeartbeatResponse",
    ]),
};

impl Question {
    /// Runs the script and draws its diagram.
    pub(crate) fn draw(&self) -> Result<FlowGraph> {
        let watch = Watch::default();
        let time = watch.time.clone();
        let recorder = Recorder::new(move || time.now_ns(), 0..u64::MAX);
        let played = recorder.record(|| {
            play_with(self.script, &[], |config| {
                config.tracer = Tracer::new(RecordedPropagator);
                config.watch = Some(watch.clone());
            })
        })?;
        ensure!(played.text == self.script, "the run came out otherwise:\n{}", played.text);
        let world = played.world.context("the script has no command")?;
        let title = self.script.lines().next().unwrap_or_default().trim_start_matches("# ");
        match self.shows {
            Shows::Messages(shown) => Ok(diagram(&world, &world.story(), shown).graph(title)),
            Shows::Calls(boxes) => calls(title, boxes, &reads(&world, recorder.take(SERVICE))),
            Shows::Renewals => Ok(renewals(title, &world)),
        }
    }
}

/// Looks up one question by name, or `all`.
pub(crate) fn find(name: &str) -> Result<Vec<Question>> {
    let all = QUESTIONS.iter().copied();
    let found: Vec<Question> =
        all.filter(|question| name == "all" || question.name == name).collect();
    if found.is_empty() {
        let known: Vec<&str> = QUESTIONS.iter().map(|question| question.name).collect();
        bail!(Usage(format!(
            "--question {name}: unknown question; expected `all` or one of {}",
            known.join(", ")
        )));
    }
    Ok(found)
}

/// The traces of the story's reads.
fn reads(world: &World, traces: TraceSet) -> TraceSet {
    let story = world.story();
    let called = story.scenes.iter().filter_map(|scene| match &scene.what {
        NodeEvent::Called(op) => Some(*op),
        _ => None,
    });
    let is_read = |op: &OpId| matches!(story.operations[op].asked, Asked::Read(_));
    crate::cmd::sim::explain::traces_of(traces, &called.filter(is_read).collect())
}

/// Draws call counts for these functions and branches. Latency is omitted, because simulated
/// functions take no time.
fn calls(title: &str, boxes: &[&str], traces: &TraceSet) -> Result<FlowGraph> {
    let options = Options {
        title: title.to_owned(),
        boxes: Some(boxes.iter().map(|name| (*name).to_owned()).collect()),
        ..Options::default()
    };
    let timed = FlowGraph::from_trace(traces, &options)?;
    let mut graph = FlowGraph::new(title);
    // Omit line numbers, so that committed diagrams do not change when code moves.
    let ids: Vec<NodeId> = timed
        .nodes()
        .map(|(_, it)| FlowNode { latency: Latency::new(), line: None, ..it.clone() })
        .map(|flow_box| graph.add_node(flow_box))
        .collect();
    for (_, from, to, arrow) in timed.edges() {
        let arrow = FlowEdge { latency: Latency::new(), ..arrow.clone() };
        graph.add_edge(ids[from.index()], ids[to.index()], arrow);
    }
    Ok(graph)
}

/// Draws the writes that renew the lease, and the renewals published to readers.
fn renewals(title: &str, world: &World) -> FlowGraph {
    let (story, from_ns) = (world.story(), world.story_began_ns());
    let mut picture = Picture::new(&story, from_ns);
    let mut readers_until = 0;
    for scene in &story.scenes {
        let NodeEvent::Answered(_, state) = &scene.what else { continue };
        let until = |left: Option<i64>| left.unwrap_or(0) + (scene.at_ns - from_ns) as i64;
        let (own, published) = (until(state.lease_left_ns), until(state.reader_lease_left_ns));
        let title = format!("a write renews the lease, until {}", labels::ms(own));
        let renewed = picture.add_in("raft thread", scene.at_ns, title, NodeKind::Function);
        if published != readers_until {
            readers_until = published;
            let title = format!("lease published: until {}", labels::ms(published));
            let readers = picture.add_in("reader threads", scene.at_ns, title, NodeKind::Case);
            picture.arrow(renewed, readers, &["more than max_drift", "behind: refreshed"]);
        }
    }
    picture.graph(title)
}

#[cfg(test)]
mod tests {
    use raftlens_store_sim::script::play;
    use raftlens_test_support::snapshot::assert_snapshot;

    use super::*;

    #[test]
    fn every_script_plays_as_it_is_written() {
        for question in QUESTIONS {
            let played = play(question.script, &[]).unwrap();
            assert_snapshot(format!("src/cmd/sim/questions/{}", question.name), &played.text);
        }
    }
}

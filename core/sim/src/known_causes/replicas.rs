//! Causes in a region's followers and in apply.

use std::ops::Range;
use std::time::Duration;

use rand::RngExt;

use crate::command::{Burden, Command, Edges, Part};
use crate::known_causes::clients::{Behaviour, Kind};
use crate::known_causes::plan::{Plan, messages};

/// The delay between a write and the reads that must see it. It is committed by then.
const WRITTEN: Duration = Duration::from_millis(8);
/// More writes than a short log retains for a follower that is down.
const WRITES: u32 = 60;

pub(super) fn quorum_voter(plan: &mut Plan<'_>) {
    plan.strength = plan.random_ms(4..30);
    let (voter, span) = (plan.follower(), plan.span.clone());
    for away in plan.others(plan.leader).into_iter().filter(|other| *other != voter) {
        plan.throughout(Command::Crash { nodes: vec![away] });
        plan.behaviour(&span, Behaviour::AvoidNode { node: away });
    }
    plan.node = voter;
    let burden = Burden::Rounds { region: plan.region.id, each: plan.strength };
    plan.throughout(Command::Burden { nodes: vec![voter], burden });
    plan.behaviour(&span, Behaviour::AvoidNode { node: voter });
}

/// Pauses a node's apply worker repeatedly, with a write at the start of each pause.
fn pause_apply(plan: &mut Plan<'_>, node: u64) -> Vec<Range<Duration>> {
    plan.node = node;
    let pauses = plan.episodes(25..100, 30..120);
    for pause in &pauses {
        plan.during(pause, Command::Pause { part: Part::Apply, nodes: vec![node] });
        plan.ask(pause.start, Kind::Write, 1);
    }
    pauses
}

/// Replica reads on this node would also lag, so they are sent elsewhere.
pub(super) fn apply_lag_leader(plan: &mut Plan<'_>) {
    plan.behaviour(&plan.span.clone(), Behaviour::AvoidNode { node: plan.leader });
    for pause in pause_apply(plan, plan.leader) {
        for at in plan.moments(pause.start + WRITTEN..pause.end, 4..15) {
            plan.ask(at, Kind::Leader, 1);
        }
    }
}

pub(super) fn apply_lag_replica(plan: &mut Plan<'_>) {
    let replica = plan.follower();
    plan.behaviour(&plan.span.clone(), Behaviour::PreferNode { node: replica });
    for pause in pause_apply(plan, replica) {
        for at in plan.moments(pause.start + WRITTEN..pause.end, 8..25) {
            plan.ask_node(at, Kind::Replica, replica);
        }
    }
}

/// A read that waits for apply, followed by reads that would not have to.
pub(super) fn head_of_line(plan: &mut Plan<'_>) {
    let replica = plan.follower();
    plan.behaviour(&plan.span.clone(), Behaviour::AvoidNode { node: replica });
    for pause in pause_apply(plan, replica) {
        let first = pause.start + WRITTEN;
        plan.ask_node(first, Kind::Replica, replica);
        for at in plan.moments(first + Duration::from_millis(4)..pause.end, 1..4) {
            plan.ask_node(at, Kind::Index, replica);
        }
    }
}

pub(super) fn read_index_late(plan: &mut Plan<'_>) {
    let (leader, replica) = (plan.leader, plan.follower());
    plan.node = replica;
    plan.behaviour(&plan.span.clone(), Behaviour::PreferNode { node: replica });
    let (kind, edges) = match plan.rng.random() {
        true => ("MsgReadIndex", Edges::one(replica, leader)),
        false => ("MsgReadIndexResp", Edges::one(leader, replica)),
    };
    let (pattern, is_lost) = (messages(kind, &plan.region), plan.rng.random());
    for held in plan.episodes(15..100, 30..120) {
        plan.at(held.start, Command::Hold { pattern, edges: edges.clone() });
        for _ in 0..plan.rng.random_range(1..4) {
            let at = plan.random_times(held.end - held.start, 0.0..0.9);
            plan.ask_node(held.start + at, Kind::Replica, replica);
        }
        let edges = edges.clone();
        let end = match is_lost {
            true => Command::Drop { pattern, edges },
            false => Command::Release { pattern, edges },
        };
        plan.at(held.end, end);
    }
}

/// A follower is down during many writes and gets many reads as soon as it is back.
pub(super) fn snapshot_install(plan: &mut Plan<'_>) {
    let (start, replica) = (plan.span.start, plan.follower());
    plan.node = replica;
    let away = start..start + Duration::from_millis(330);
    plan.behaviour(&away, Behaviour::AvoidNode { node: replica });
    plan.cut_off(&away, replica);
    let bytes = plan.rng.random_range(10_000..40_000);
    for count in 0..WRITES {
        let at = away.start + Duration::from_millis(10) + Duration::from_millis(5) * count;
        plan.write_large(at, bytes);
    }
    let reads = away.end..away.end + plan.random_ms(60..120);
    for at in plan.moments(reads, 1..3) {
        plan.ask_node(at, Kind::Replica, replica);
    }
}

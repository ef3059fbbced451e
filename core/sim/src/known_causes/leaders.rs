//! Causes in leadership, region changes and the network between a leader and its voters.

use std::time::Duration;

use rand::RngExt;

use crate::command::{Command, Edges, SplitAt};
use crate::known_causes::clients::{Behaviour, Kind, key_after};
use crate::known_causes::plan::{Plan, messages};

/// The region is idle for longer than a lease, then gets several reads.
pub(super) fn lease_expired(plan: &mut Plan<'_>) {
    let lease_ms = plan.pace.lease.as_millis() as u64;
    // The last request may still renew the lease one network delay later.
    for quiet in plan.episodes(lease_ms + 40..lease_ms + 140, 5..40) {
        plan.behaviour(&quiet, Behaviour::AvoidRegion { region: plan.region.id });
        let count = plan.rng.random_range(2..9);
        plan.ask(quiet.end, Kind::Leader, count);
    }
}

/// The `MsgTimeoutNow` of a transfer is lost, so the lease stays suspect for an election timeout.
pub(super) fn lease_suspect(plan: &mut Plan<'_>) {
    let (region, leader, to) = (plan.region.id, plan.leader, plan.follower());
    let (pattern, edges) = (messages("MsgTimeoutNow", &plan.region), Edges::one(leader, to));
    let election_ms = plan.pace.election.as_millis() as u64;
    for held in plan.episodes(election_ms / 2..election_ms, election_ms / 3..election_ms) {
        plan.at(held.start, Command::Hold { pattern, edges: edges.clone() });
        plan.at(held.start, Command::Transfer { region, to });
        plan.at(held.end, Command::Drop { pattern, edges: edges.clone() });
    }
}

/// Leadership rotates, and each leader's first entry is delayed.
pub(super) fn new_leader(plan: &mut Plan<'_>) {
    let mut leader = plan.leader;
    for held in plan.episodes(35..110, 80..150) {
        leader = leader % plan.nodes + 1;
        let (pattern, edges) = (messages("MsgAppend", &plan.region), plan.from(leader));
        plan.during(&held, Command::Hold { pattern, edges });
        plan.at(held.start, Command::Transfer { region: plan.region.id, to: leader });
    }
}

/// Clients learn of the new leader after a delay.
pub(super) fn leader_change(plan: &mut Plan<'_>) {
    let (start, election) = (plan.span.start, plan.pace.election);
    let until = (start + plan.random_times(election, 2.8..4.5)).min(plan.span.end);
    plan.cut_off(&(start..until), plan.leader);
    let heard = start + plan.random_times(election, 1.8..2.6);
    plan.behaviour(
        &(start..heard),
        Behaviour::BelieveLeader { region: plan.region.id, leader: plan.leader },
    );
}

pub(super) fn no_leader(plan: &mut Plan<'_>) {
    let all: Vec<u64> = (1..=plan.nodes).collect();
    plan.throughout(Command::Cut { edges: Edges::new(all.clone(), all) });
}

/// Adds latency in one direction or both.
pub(super) fn quorum_network(plan: &mut Plan<'_>) {
    plan.strength = plan.random_ms(4..40);
    let (there, back) = (plan.from(plan.leader), plan.to(plan.leader));
    let ways = match plan.rng.random_range(0..3) {
        0 => vec![there],
        1 => vec![back],
        _ => vec![there, back],
    };
    for edges in ways {
        plan.throughout(Command::Slow { edges, extra: plan.strength });
    }
}

/// The region is merged, and the target commits the merge late.
pub(super) fn split_or_merge(plan: &mut Plan<'_>) {
    let source_region = plan.region.clone();
    let source = source_region.id;
    let mut others = plan.regions.iter();
    let Some(target) = others.find(|other| source_region.touches(other)).cloned() else { return };
    let (start, all) = (plan.span.start, (1..=plan.nodes).collect::<Vec<u64>>());
    let held = start..start + plan.random_ms(60..250);
    let edges = Edges::new(all.clone(), all);
    plan.during(&held, Command::Hold { pattern: messages("MsgAppend", &target), edges });
    plan.at(start, Command::Merge { source, target: target.id });
    for at in plan.moments(held, 5..20) {
        plan.ask(at, Kind::Quorum, 1);
    }
}

/// The region is split, and clients keep the old epoch for a while.
pub(super) fn epoch_change(plan: &mut Plan<'_>) {
    let (start, region) = (plan.span.start, plan.region.clone());
    let until = start + plan.random_ms(80..350);
    let split = SplitAt { region: region.id, key: key_after(&region), ..SplitAt::default() };
    plan.behaviour(&(start..until), Behaviour::RememberRegion(region));
    plan.at(start, Command::Split(split));
}

/// A round trip takes at least twice the one-way latency.
pub(super) fn deadline(plan: &mut Plan<'_>) {
    plan.strength = plan.random_times(plan.pace.hop, 0.5..1.0).max(Duration::from_micros(1));
    plan.behaviour(&plan.span.clone(), Behaviour::GiveUpAfter(plan.strength));
}

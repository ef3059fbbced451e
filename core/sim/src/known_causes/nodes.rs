//! Causes within one node: its engine, disk, mailboxes and threads.

use std::time::Duration;

use rand::RngExt;

use crate::command::{Burden, Command, Part};
use crate::known_causes::clients::Kind;
use crate::known_causes::plan::Plan;

fn burden(plan: &mut Plan<'_>, burden: Burden) {
    plan.throughout(Command::Burden { nodes: vec![plan.leader], burden });
}

pub(super) fn engine_snapshot(plan: &mut Plan<'_>) {
    plan.strength = plan.random_ms(3..20);
    burden(plan, Burden::Snapshots { each: plan.strength });
}

/// Ranges from a few blocks on a slow disk to many on a fast one.
pub(super) fn engine_blocks(plan: &mut Plan<'_>) {
    plan.strength = plan.random_ms(3..20);
    let count = plan.rng.random_range(1..60);
    burden(plan, Burden::Blocks { count, each: plan.strength / count });
}

pub(super) fn engine_tombstones(plan: &mut Plan<'_>) {
    plan.strength = plan.random_ms(3..20);
    let count = plan.rng.random_range(30_000..120_000);
    burden(plan, Burden::Tombstones { count, each: plan.strength / count });
}

pub(super) fn poller_busy(plan: &mut Plan<'_>) {
    plan.strength = plan.random_ms(5..25);
    let other = plan.regions.iter().find(|other| other.id != plan.region.id);
    let region = other.unwrap_or(&plan.region).id;
    burden(plan, Burden::Rounds { region, each: plan.strength });
}

pub(super) fn mailbox_full(plan: &mut Plan<'_>) {
    for burst in plan.episodes(30..150, 1..2) {
        let count = plan.rng.random_range(45..120);
        plan.ask(burst.start, Kind::Quorum, count);
    }
}

pub(super) fn disk_sync(plan: &mut Plan<'_>) {
    plan.strength = plan.random_ms(4..40);
    let is_leaders = plan.rng.random();
    let nodes = if is_leaders { vec![plan.leader] } else { plan.others(plan.leader) };
    plan.node = nodes[0];
    for node in nodes {
        plan.throughout(Command::StallDisk { nodes: vec![node], extra: plan.strength });
    }
}

/// The time between a request and the stall of its store.
const JUST_BEFORE: Duration = Duration::from_micros(100);

/// A stall affects only in-flight requests, since a stalled store accepts no new ones.
pub(super) fn runtime_stall(plan: &mut Plan<'_>) {
    for stall in plan.episodes(10..60, 30..120) {
        let count = plan.rng.random_range(3..9);
        plan.ask(stall.start.saturating_sub(JUST_BEFORE), Kind::Quorum, count);
        plan.during(&stall, Command::Pause { part: Part::All, nodes: vec![plan.leader] });
    }
}

//! Scenarios for reads that share a ReadIndex request or a snapshot.

use raftlens_core::Rule;
use raftlens_store_sim::{AskRead, World};

use super::{KEY, MS, Scenario, as_it_is, leads, messages, read, transfer, write};

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario {
        rule: Rule::T11,
        pair: Some(Rule::B2),
        shows: "a deposed leader serves a leader read as a replica read",
        setup: as_it_is,
        play: t11,
    },
    Scenario {
        rule: Rule::T16,
        pair: None,
        shows: "a read that joins a pending request gets an index from before its arrival",
        setup: as_it_is,
        play: t16,
    },
    Scenario {
        rule: Rule::S2b,
        pair: None,
        shows: "a snapshot is kept from one request to the next",
        setup: as_it_is,
        play: s2b,
    },
];

/// Starts a quorum read whose acknowledgements are held.
fn start_pending_read(world: &mut World, node: u64) {
    for voter in [1, 2, 3] {
        if voter != node {
            world.hold(messages("MsgHeartbeatResponse"), voter, node);
        }
    }
    world.run_for(MS);
    world.start_read(node, KEY, AskRead::Quorum);
    world.run_for(2 * MS);
    assert!(world.held().iter().any(|message| message.contains("read=")), "{:?}", world.held());
}

fn release_acknowledgements(world: &mut World, node: u64) {
    for voter in [1, 2, 3] {
        if voter != node {
            world.release(messages("MsgHeartbeatResponse"), voter, node);
        }
    }
    world.run_for(5 * MS);
}

/// The new leader has not applied an entry of its term, so confirmed reads wait.
fn t11(world: &mut World) {
    world.pause_apply(2);
    transfer(world, 2);
    world.run_for(5 * MS);
    start_pending_read(world, 2);
    for other in [1, 3] {
        world.hold(messages("*"), other, 2);
    }
    transfer(world, 3);
    write(world, 3, b"v2");
    assert!(leads(world, 2));
    world.start_read(2, KEY, AskRead::Quorum);
    world.run_for(MS);
    release_acknowledgements(world, 2);
    // It learns that it is deposed, but not of the new writes.
    assert!(world.release(messages("MsgRequestVote"), 3, 2) > 0);
    assert!(world.run_while(5 * MS, |world| !leads(world, 2)));
    world.resume_apply(2);
    world.run_for(10 * MS);
}

/// The index is for n3, which learns the commit index only with the next heartbeat.
fn t16(world: &mut World) {
    for voter in [2, 3] {
        world.hold(messages("MsgHeartbeatResponse"), voter, 1);
    }
    world.run_for(MS);
    world.start_read(1, KEY, AskRead::Index { consumer: 3 });
    world.run_for(2 * MS);
    world.hold(messages("MsgHeartbeat"), 1, 3);
    write(world, 1, b"v2");
    let late = world.start_read(1, KEY, AskRead::Index { consumer: 3 });
    world.run_for(MS);
    release_acknowledgements(world, 1);
    world.release(messages("MsgHeartbeat"), 1, 3);
    world.wait(late, 60 * MS);
}

fn s2b(world: &mut World) {
    let batch = world.begin_batch(1);
    let of_batch = world.start_batch_read(1, KEY, &batch, true);
    world.wait(of_batch, 5 * MS);
    write(world, 1, b"v2");
    read(world, 1, AskRead::Leader);
}

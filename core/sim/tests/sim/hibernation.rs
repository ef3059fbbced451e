//! Hibernation: when it is allowed (rule Hb1), what ends it, and that it deposes no leader (rule
//! Hb2). Node 1 starts as the leader, and `k` is `v1` everywhere.

use std::time::Duration;

use raftlens_core::{Error, ReadMode};
use raftlens_store_sim::{AskRead, OpResult, SimConfig, World};

use crate::assert_sound;
use crate::rules::{KEY, MS, messages};

/// Ten ticks of 10 ms.
const ELECTION: Duration = Duration::from_millis(100);

/// A world whose regions hibernate after five idle ticks.
fn world() -> World {
    let mut config = SimConfig::scripted(7);
    config.core.hibernate_after_ticks = Some(5);
    let mut world = World::new(config).expect("a world");
    world.keep_log();
    world.elect(1, 1).expect("n1 leads");
    let op = world.start_write(1, KEY, b"v1");
    assert_eq!(world.wait(op, 20 * MS), OpResult::Written);
    world
}

fn asleep(world: &World) -> Vec<u64> {
    let sleeps = |node: &u64| world.replica(*node, 1).is_some_and(|peer| peer.is_asleep);
    (1..=world.nodes()).filter(sleeps).collect()
}

fn sleeping_world() -> World {
    let mut world = world();
    assert!(world.run_while(1000 * MS, |world| asleep(world) == [1, 2, 3]), "{world:?}");
    world
}

fn sent(world: &World, node: u64, kind: &str) -> bool {
    let (from, kind) = (format!(" n{node}@"), format!(" {kind} "));
    world.log().any(|line| line.contains(&from) && line.contains(&kind))
}

#[test]
fn a_quiet_region_sends_nothing_and_keeps_its_leader() {
    let mut world = sleeping_world();
    let (sent, term) = (world.network_counts().sent, world.replica(1, 1).unwrap().term);
    world.run_for(10_000 * MS);
    assert_eq!(world.network_counts().sent, sent, "a region that sleeps sends nothing");
    assert_eq!(asleep(&world), [1, 2, 3]);
    assert_eq!(world.leader(1), Some(1));
    // Lease renewals did not keep it awake, so the lease has expired.
    assert!(world.lease_left_ns(1, 1).is_none_or(|left_ns| left_ns < 0));

    // The first read uses ReadIndex and renews the lease for the second.
    for mode in [ReadMode::ReadIndex, ReadMode::LeaseLocal] {
        let op = world.start_read(1, KEY, AskRead::Leader);
        let result = world.wait(op, 20 * MS);
        assert!(matches!(&result, OpResult::Value { mode: by, .. } if *by == mode), "{result:?}");
    }
    assert_eq!(world.replica(1, 1).unwrap().term, term);
    assert!(world.run_while(1000 * MS, |world| asleep(world) == [1, 2, 3]), "asleep again");
    assert_eq!(world.elections(), 1);
    assert_sound(&mut world);
}

#[test]
fn hb1_no_hibernation_during_replica_read() {
    let mut world = world();
    world.hold(messages("MsgReadIndexResp"), 1, 2);
    let op = world.start_read(2, KEY, AskRead::Replica);
    world.run_for(500 * MS);
    assert!(!asleep(&world).contains(&1) && !asleep(&world).contains(&2), "{:?}", asleep(&world));
    world.release(messages("MsgReadIndexResp"), 1, 2);
    assert!(matches!(world.wait(op, 20 * MS), OpResult::Value { .. }));
    assert!(world.run_while(1000 * MS, |world| asleep(world) == [1, 2, 3]));
    assert_sound(&mut world);
}

#[test]
fn hb1_no_hibernation_with_lagging_follower() {
    let mut world = world();
    world.hold(messages("MsgAppend"), 1, 3);
    let op = world.start_write(1, KEY, b"v2");
    assert_eq!(world.wait(op, 20 * MS), OpResult::Written);
    world.run_for(1000 * MS);
    assert!(!asleep(&world).contains(&1));
    world.release(messages("MsgAppend"), 1, 3);
    assert!(world.run_while(1000 * MS, |world| asleep(world) == [1, 2, 3]));
    assert_sound(&mut world);
}

#[test]
fn hb1_no_hibernation_during_read_index() {
    let mut world = world();
    world.hold(messages("MsgHeartbeatResponse"), 2, 1);
    world.hold(messages("MsgHeartbeatResponse"), 3, 1);
    world.start_read(1, KEY, AskRead::Quorum);
    // Less than the two election timeouts after which it would step down.
    world.run_for(90 * MS);
    assert_eq!(world.leader(1), Some(1));
    assert!(!asleep(&world).contains(&1));
    world.heal();
    assert_sound(&mut world);
}

#[test]
fn hb2_waking_follower_does_not_depose_leader() {
    for node in [2, 3] {
        let mut world = sleeping_world();
        world.run_for(5000 * MS);
        let op = world.start_read(node, KEY, AskRead::Replica);
        let result = world.wait(op, 20 * MS);
        assert!(matches!(result, OpResult::Value { .. }), "{result:?}");
        world.run_for(1000 * MS);
        assert_eq!((world.leader(1), world.elections()), (Some(1), 1));
        assert!(!sent(&world, node, "MsgRequestPreVote"));
        assert_sound(&mut world);
    }
}

#[test]
fn hb2_dead_leader_is_detected_on_next_request() {
    let mut world = sleeping_world();
    world.crash(1);
    world.run_for(5000 * MS);
    assert_eq!((asleep(&world).len(), world.leader(1)), (2, None));
    // The contacted follower redirects its client to the old leader and wakes up.
    let op = world.start_write(2, KEY, b"v2");
    let refused = world.wait(op, 20 * MS);
    assert!(
        matches!(&refused, OpResult::Failed(Error::NotLeader { leader: Some(leader), .. })
        if leader.store_id == 1),
        "{refused:?}"
    );
    assert!(world.run_while(4 * ELECTION, |world| world.leader(1).is_some()), "no election");
    world.restart(1);
    assert!(world.run_while(2000 * MS, |world| asleep(world) == [1, 2, 3]));
    assert_sound(&mut world);
}

#[test]
fn partitioned_hibernating_leader_steps_down_on_request() {
    let mut world = sleeping_world();
    world.isolate(1);
    let op = world.start_write(2, KEY, b"v2");
    world.wait(op, 20 * MS);
    let leads = |world: &World| world.leader(1).filter(|leader| *leader != 1);
    assert!(world.run_while(5 * ELECTION, |world| leads(world).is_some()));
    let leader = leads(&world).unwrap();
    world.run_for(20 * MS);
    let op = world.start_write(leader, KEY, b"v3");
    assert_eq!(world.wait(op, 20 * MS), OpResult::Written);
    // It still considers itself the leader, but has no lease.
    assert!(world.replica(1, 1).unwrap().is_leader);
    let stale = world.start_read(1, KEY, AskRead::Leader);
    assert_eq!(world.wait(stale, 50 * MS), OpResult::Pending);
    world.run_for(3 * ELECTION);
    assert!(matches!(world.result(stale), OpResult::Failed(_)), "{:?}", world.result(stale));
    assert!(!world.replica(1, 1).unwrap().is_leader, "its quorum is gone");
    world.heal();
    world.run_for(3 * ELECTION);
    assert_eq!(world.leader(1), Some(leader));
    assert_sound(&mut world);
}

/// Scenario 16, `test_replica_read_on_hibernate`.
#[test]
fn a_replica_whose_leader_does_not_wake_keeps_ticking_and_campaigns() {
    let mut world = sleeping_world();
    for kind in ["MsgReadIndex", "RegionWakeUp"] {
        world.hold(messages(kind), 2, 1);
        // Keep the other follower from waking the leader too.
        world.hold(messages(kind), 3, 1);
    }
    world.start_read(2, KEY, AskRead::Replica);
    let campaigns = |world: &World| sent(world, 2, "MsgRequestPreVote");
    world.run_for(5 * MS);
    assert!(!asleep(&world).contains(&2) && asleep(&world).contains(&1));
    assert!(world.run_while(3 * ELECTION, campaigns), "it waits for ever");
    assert_sound(&mut world);
}

/// Scenario 17, `test_read_hibernated_region`.
#[test]
fn replica_without_leader_wakes_it_on_request() {
    let mut world = sleeping_world();
    world.crash(2);
    world.restart(2);
    let op = world.start_read(2, KEY, AskRead::Replica);
    let first = world.wait(op, 20 * MS);
    assert!(
        matches!(first, OpResult::Failed(Error::NotLeader { leader: None, .. })),
        "it knows no leader yet: {first:?}"
    );
    let woken = |world: &World| world.log().any(|line| line.contains("n2 -> n1 RegionWakeUp"));
    assert!(world.run_while(20 * MS, woken), "rule P7");
    world.run_for(20 * MS);
    let op = world.start_read(2, KEY, AskRead::Replica);
    let second = world.wait(op, 20 * MS);
    assert!(matches!(second, OpResult::Value { .. }), "{second:?}");
    assert_eq!(world.elections(), 1);
    assert_sound(&mut world);
}

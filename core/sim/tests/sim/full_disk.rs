//! A full disk loses no acknowledged write, fails others with a typed error, and the store restarts
//! once space is free. Node 1 starts as the leader, and `k` is `v1` everywhere.

use raftlens_core::Error;
use raftlens_store_sim::script::play;
use raftlens_store_sim::{AskRead, OpResult, Room, SimConfig, World};

use crate::assert_sound;
use crate::rules::{KEY, MS};

fn world() -> World {
    let mut world = World::new(SimConfig::scripted(7)).expect("a world");
    world.elect(1, 1).expect("n1 leads");
    let op = world.start_write(1, KEY, b"v1");
    assert_eq!(world.wait(op, 20 * MS), OpResult::Written);
    world.run_for(50 * MS);
    world
}

fn value(world: &mut World, node: u64, ask: AskRead) -> OpResult {
    let op = world.start_read(node, KEY, ask);
    world.wait(op, 50 * MS)
}

fn is_disk_full(result: &OpResult) -> bool {
    matches!(result, OpResult::Failed(Error::DiskFull(_)))
}

#[test]
fn a_full_disk_stops_the_leaders_store_and_loses_nothing_that_was_acknowledged() {
    let mut world = world();
    world.set_disk_room(1, Room::None);
    // Between two disk checks, the write is proposed but cannot be persisted.
    let op = world.start_write(1, KEY, b"v2");
    let result = world.wait(op, 20 * MS);
    assert!(matches!(result, OpResult::Failed(Error::Stopped(_))), "{result:?}");
    assert!(!world.is_running(1));
    let leads = |world: &World| world.leader(1).is_some();
    assert!(world.run_while(400 * MS, leads), "the others go on");
    world.run_for(20 * MS);
    let leader = world.leader(1).unwrap();
    let op = world.start_write(leader, KEY, b"v3");
    assert_eq!(world.wait(op, 20 * MS), OpResult::Written);

    // The store fails again while the disk is full, and recovers once it is not.
    world.restart(1);
    world.run_for(100 * MS);
    assert!(!world.is_running(1));
    world.set_disk_room(1, Room::Enough);
    world.restart(1);
    world.run_for(200 * MS);
    let seen = value(&mut world, 1, AskRead::Replica);
    assert!(matches!(&seen, OpResult::Value { value: Some(value), .. } if value == b"v3"));
    assert_sound(&mut world);
}

#[test]
fn p11_a_follower_whose_disk_is_nearly_full_refuses_replica_reads_and_keeps_the_quorum() {
    let mut world = world();
    world.set_disk_room(2, Room::Low);
    // Free space is sampled on every tick.
    world.run_for(20 * MS);
    let refused = value(&mut world, 2, AskRead::Replica);
    assert!(is_disk_full(&refused), "{refused:?}");
    // It still appends other nodes' entries: with n3 down, nothing commits without it.
    world.crash(3);
    let op = world.start_write(1, KEY, b"v2");
    assert_eq!(world.wait(op, 20 * MS), OpResult::Written);
    world.set_disk_room(2, Room::Enough);
    world.run_for(20 * MS);
    let seen = value(&mut world, 2, AskRead::Replica);
    assert!(matches!(&seen, OpResult::Value { value: Some(value), .. } if value == b"v2"));
    assert_sound(&mut world);
}

#[test]
fn a_leader_whose_disk_is_nearly_full_refuses_writes_and_still_reads() {
    let mut world = world();
    world.set_disk_room(1, Room::Low);
    world.run_for(20 * MS);
    let op = world.start_write(1, KEY, b"v2");
    let refused = world.wait(op, 20 * MS);
    assert!(is_disk_full(&refused), "{refused:?}");
    for ask in [AskRead::Leader, AskRead::Quorum] {
        let seen = value(&mut world, 1, ask);
        assert!(matches!(&seen, OpResult::Value { value: Some(value), .. } if value == b"v1"));
    }
    assert!(world.is_running(1));
    assert_sound(&mut world);
}

#[test]
fn settle_frees_a_full_disk() {
    let script = "world\nelect n1\ndisk n2 full\nwrite n1 k v\nrun 10ms\nsettle\ncheck\n";
    let played = play(script, &[]).unwrap();
    assert_eq!(played.violations, [], "{}", played.text);
}

//! Tests of the methods with which a program controls a simulated world.

use std::time::Duration;

use raftlens_core::{PeerRole, Rules};
use raftlens_store_sim::OpResult;

use crate::rules::{as_it_is, world};

const MS: Duration = Duration::from_millis(1);

#[test]
fn put_replica_adds_a_peer_on_a_spare_node() {
    let mut world = world(Rules::ALL_ON, |config| config.spares = 1);
    assert!(!world.has_replica(4, 1));
    world.put_replica(1, 4, PeerRole::Learner);
    assert!(world.run_while(1000 * MS, |world| world.has_replica(4, 1)), "{world:?}");
}

#[test]
fn a_node_is_persisting_while_its_disk_stalls() {
    let mut world = world(Rules::ALL_ON, as_it_is);
    world.stall_disk(1, 20 * MS);
    let write = world.start_write(1, b"key", b"value");
    world.run_for(10 * MS);
    assert!(world.is_persisting(1) && !world.is_persisting(2), "{world:?}");
    assert_eq!(world.wait(write, 200 * MS), OpResult::Written);
}

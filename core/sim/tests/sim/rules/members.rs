//! Scenarios in which a removed peer's data is deleted while reads are in flight.

use raftlens_core::Rule;
use raftlens_store_sim::{AskRead, World};

use super::{KEY, MS, Scenario, as_it_is, write};

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario {
        rule: Rule::S4,
        pair: Some(Rule::M4),
        shows: "a leader that was removed reads where its data was",
        setup: as_it_is,
        play: s4,
    },
    Scenario {
        rule: Rule::S1,
        pair: None,
        shows: "a reader is paused after its lease check until the data is deleted",
        setup: as_it_is,
        play: s1,
    },
];

fn s4(world: &mut World) {
    let old = world.region_on(1, 1).expect("a replica");
    write(world, 1, b"v2");
    world.remove_replica(1, 1);
    assert!(world.run_while(20 * MS, |world| !world.has_replica(1, 1)), "{world:?}");
    world.run_for(5 * MS);
    let op = world.start_read_of(1, &old, KEY, AskRead::Leader);
    world.wait(op, 15 * MS);
}

/// TiKV's scenario 41: n1 transfers leadership and is removed while its reader is paused mid-read.
fn s1(world: &mut World) {
    write(world, 1, b"v2");
    let stopped = world.start_read_and_stop(1, KEY).expect("n1 runs");
    let transfer = world.transfer(1, 2);
    world.wait(transfer, 20 * MS);
    let n2_leads = |world: &World| world.replica(2, 1).is_some_and(|peer| peer.is_leader);
    assert!(world.run_while(100 * MS, n2_leads), "{world:?}");
    world.run_for(20 * MS);
    world.remove_replica(1, 1);
    assert!(world.run_while(100 * MS, |world| !world.has_replica(1, 1)), "{world:?}");
    world.run_for(5 * MS);
    let op = world.go_on_with(stopped);
    world.wait(op, 15 * MS);
}

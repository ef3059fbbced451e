//! What asynchronous writes of the log need beyond their scenarios.

use std::time::Duration;

use raftlens_store_sim::{OpResult, SimConfig, World};

use crate::assert_sound;
use crate::rules::{KEY, MS};

#[test]
fn w6_entries_beyond_the_size_of_the_cache_stay_readable_until_they_are_durable() {
    let mut config = SimConfig::scripted(7);
    config.core.store_io_pool_size = 1;
    let mut world = World::new(config).expect("a world");
    world.elect(1, 1).expect("n1 leads");

    // The leader must later read all 3 MB for n3, while its own writer still has them.
    world.cut(1, 3);
    world.stall_disk(1, 200 * MS);
    let writes =
        Vec::from_iter((0..10).map(|byte| world.start_write(1, KEY, &vec![byte; 300_000])));
    world.run_for(10 * MS);
    world.mend(1, 3);
    world.run_for(60 * MS);

    let last_index = |node| world.replica(node, 1).expect("a peer").last;
    assert_eq!(last_index(3), last_index(1));
    assert_eq!(*world.result(writes[0]), OpResult::Pending);

    world.run_for(Duration::from_millis(500));
    assert!(writes.iter().all(|write| *world.result(*write) == OpResult::Written));
    assert_sound(&mut world);
}

#[test]
fn a_full_disk_stops_the_store_of_a_log_writer() {
    let script = "world store-io-pool-size=1\nelect n1\ndisk n2 full\nwrite n1 k v\nrun 5ms";
    let world =
        raftlens_store_sim::script::play(script, &[]).expect("a script").world.expect("a world");

    assert_eq!([1, 2, 3].map(|node| world.is_running(node)), [true, false, true]);
    assert!(world.violations().is_empty(), "{:?}", world.violations());
}

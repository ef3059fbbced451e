//! The words of an operator in scripts: many regions, zones, waiting clients and faults with a duration.

use std::collections::BTreeSet;
use std::time::Duration;

use expect_test::expect;
use raftlens_store_sim::script::play;
use raftlens_store_sim::{OpResult, World};

fn output(script: &str) -> String {
    play(&script.replace("; ", "\n"), &[])
        .map_or_else(|error| error.to_string(), |played| played.text)
}

fn world(script: &str) -> World {
    let played = play(&script.replace("; ", "\n"), &[]).expect("a script");
    assert_eq!(played.violations, []);
    played.world.expect("a world")
}

/// Returns the durations of all requests that have succeeded, in nanoseconds.
fn durations_ns(world: &World) -> Vec<u64> {
    world.history().ops.iter().filter_map(|op| Some(op.returned_ns? - op.invoked_ns)).collect()
}

#[test]
fn many_regions_begin_with_balanced_leaders() {
    let world = world("world tikv regions=99");
    let leaders = Vec::from_iter((1..=99).map(|region| world.leader(region)));

    for node in 1..=3 {
        assert_eq!(leaders.iter().filter(|leader| **leader == Some(node)).count(), 33);
    }
}

#[test]
fn a_load_is_spread_over_all_regions_or_hits_one() {
    let regions_of = |option: &str| {
        let world = world(&format!(
            "world tikv regions=40; repeat 1ms for 400ms write leader k {option}; check"
        ));
        BTreeSet::from_iter(world.history().ops.iter().map(|op| world.region_for(&op.key)))
    };

    assert_eq!(regions_of("regions=all"), BTreeSet::from_iter(1..=40));
    assert_eq!(regions_of("regions=r7"), BTreeSet::from([7]));
    assert_eq!(regions_of(""), BTreeSet::from([1]));
}

#[test]
fn the_oracles_still_watch_a_world_with_many_regions() {
    let script =
        "world regions=50 rules-off=L13; write n1 k v; isolate n1; campaign n2 r1; run 300ms";
    let played = play(&script.replace("; ", "\n"), &[]).expect("a script");
    assert!(!played.violations.is_empty());
}

#[test]
fn a_command_on_one_of_many_regions_says_which() {
    expect![[r#"
        world regions=3
        transfer n2
          -> only r1, of 3 regions
        transfer n1 r2
        run 10ms
        show leader
          -> n2
          -> only r1, of 3 regions
    "#]]
    .assert_eq(&output("world regions=3; transfer n2; transfer n1 r2; run 10ms; show leader"));
}

#[test]
fn messages_between_zones_take_their_latency_and_jitter() {
    let reads = "elect n1; repeat 50ms for 1s read n1 k quorum";
    let across = durations_ns(&world(&format!(
        "world zones=3 zone-latency=2ms zone-jitter=1ms; {reads}; heal"
    )));
    assert!(across.iter().all(|ns| (4_000_000..6_100_000).contains(ns)), "{across:?}");
    assert!(BTreeSet::from_iter(&across).len() > 10, "{across:?}");

    // n1 and n3 are a quorum within their zone.
    let within = durations_ns(&world(&format!("world zones=2 zone-latency=2ms; {reads}")));
    assert!(within.iter().all(|ns| *ns < 300_000), "{within:?}");
}

#[test]
fn clients_that_wait_send_fewer_requests_to_a_slow_store() {
    let requests = |fault: &str| {
        let load = "repeat 10ms for 1s read n1 k quorum clients=3";
        world(&format!("world; elect n1; {fault}; {load}")).history().ops.len()
    };

    assert_eq!(requests("heal"), 300);
    assert!((100..=120).contains(&requests("slow n1->* 25ms")));
}

#[test]
fn a_load_of_waiting_clients_ends_without_any_response() {
    expect![[r#"
        world
        elect n1
        pause raft n1
        w: repeat 10ms for 1s write n1 k clients=2
          -> 2 times no answer yet
    "#]]
    .assert_eq(&output(
        "world; elect n1; pause raft n1; w: repeat 10ms for 1s write n1 k clients=2",
    ));
}

#[test]
fn a_fault_with_a_duration_ends_by_itself() {
    let faults = [
        "stall disk n2,n3 5s",
        "stall apply n1 5s",
        "pause all n1",
        "crash n2,n3",
        "isolate n1",
        "cut n1->*",
        "slow * 5s",
        "lose * 100%",
        "network drops 100%",
        "hold MsgAppend *",
        "disk n1 low",
        "burden n1 rounds 5s",
    ];

    for fault in faults {
        // Whether n1 takes a write during the fault, and a minute later.
        let takes_writes = |duration: &str| {
            let mut world =
                world(&format!("world tikv; elect n1; run 1s; {fault}{duration}; run 1s"));
            [b"v1", b"v2"].map(|value| {
                let write = world.start_write(1, b"k", value);
                let is_written = world.wait(write, Duration::from_millis(50)) == OpResult::Written;

                world.run_for(Duration::from_secs(60));
                world.transfer(1, 1);
                world.run_for(Duration::from_secs(1));
                is_written
            })
        };
        assert_eq!(takes_writes(" for 15s"), [false, true], "{fault}");
        assert_eq!(takes_writes(""), [false, false], "{fault}");
    }
}

#[test]
fn the_end_of_a_fault_leaves_the_others_in_force() {
    // The milliseconds of a write after 1, 3 and 5 seconds.
    let writes_ms = |faults: &str| {
        let writes = [1, 3, 5].map(|at| format!("at {at}s; write n1 k v{at} 500ms")).join("; ");
        let world = world(&format!("world tikv; elect n1; {faults}; {writes}"));
        Vec::from_iter(durations_ns(&world).iter().map(|ns| ns / 1_000_000))
    };

    for (faults, expected) in [
        ("stall disk n1 30ms for 4s; stall disk n1 10ms for 2s", [10, 30, 0]),
        ("stall disk n1 30ms for 2s; stall disk n1 10ms for 4s", [10, 10, 0]),
        ("stall disk n1 30ms for 2s; stall disk n1 10ms", [10, 10, 10]),
        ("slow * 5ms; slow n1->* 20ms for 2s", [25, 10, 10]),
        ("slow * 5ms; heal; slow n1->* 20ms for 2s", [20, 0, 0]),
        ("stall disk * 30ms; stall disk n1,n2 0ms; stall disk n1 10ms for 2s", [10, 0, 0]),
    ] {
        assert_eq!(writes_ms(faults), expected, "{faults}");
    }
}

#[test]
fn regions_that_hibernate_are_hardly_polled_and_still_wake() {
    let mut world = world("world tikv regions=120; run 30s");
    let before = world.polled_regions();
    world.run_for(Duration::from_secs(60));

    // Each of the three peers of a region gets one tick in a minute.
    let polls = world.polled_regions() - before;
    assert!((300..=400).contains(&polls), "{polls}");

    expect![[r#"
        world tikv regions=2
        run 5m
        crash n1
        read leader k
          -> nothing, by lease_local, after stopped on n1
        read n3 z replica
          -> nothing, by replica_quorum
    "#]]
    .assert_eq(&output("world tikv regions=2; run 5m; crash n1; read leader k; read n3 z replica"));
}

#[test]
fn mistakes_name_what_is_wrong() {
    let scripts = [
        "world regions=0",
        "world regions=10001",
        "world zones=4",
        "world jitter=1ms",
        "world busy-threshold=1s",
        "world; transfer n2 for 1s",
        "world; crash n2 for",
        "world regions=2; repeat 1ms for 1s read n1 k regions=r3",
        "world; repeat 1ms for 1s read n1 k clients=0",
        "world; repeat 1ms for 10m read n1 k clients=100",
    ];
    expect![[r#"
        line 1, `world regions=0`: "0" is not a number of regions from 1 to 10000
        line 1, `world regions=10001`: "10001" is not a number of regions from 1 to 10000
        line 1, `world zones=4`: zones is 4, but it must be from 1 to the number of nodes
        line 1, `world jitter=1ms`: unknown option "jitter"; did you mean "zone-jitter"?
        line 1, `world busy-threshold=1s`: expected `pool=4 backoff=on` or `tikv` beside `busy-threshold=`
        line 2, `transfer n2 for 1s`: only a fault that lasts can have `for`; remove it
        line 2, `crash n2 for`: expected the duration of the fault, such as 15s
        line 2, `repeat 1ms for 1s read n1 k regions=r3`: there is no region r3: the world has had r1 to r2
        line 2, `repeat 1ms for 1s read n1 k clients=0`: "0" is not a number of clients from 1 to 10000 (example: `repeat 10ms for 1s read n1 k`)
        line 2, `repeat 1ms for 10m read n1 k clients=100`: "60000000 requests" is not within the limit of 1,000,000 repeated requests in a script; use a longer interval or a shorter duration (example: `repeat 10ms for 1s read n1 k`)
    "#]].assert_eq(&scripts.map(|script| output(script) + "\n").concat());
}

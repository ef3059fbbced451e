//! Scenarios in which a split or merge moves a key while reads are in flight. Region 1 starts with
//! all keys, and `k` is in its right half.

use raftlens_core::{Region, Rule};
use raftlens_store_sim::{AskRead, MessagePattern, OpResult, World};

use super::{KEY, MS, Scenario, as_it_is, write};

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario {
        rule: Rule::L11,
        pair: None,
        shows: "a region that is being split renews its lease",
        setup: as_it_is,
        play: l11,
    },
    // A reader paused between its checks and its snapshot needs no rule: its read began before the
    // region changed, so its result was valid then. It only must not reuse its stale delegate.
    Scenario {
        rule: Rule::M4,
        pair: Some(Rule::S3),
        shows: "a reader that knows the region of once is let through by the lease of today",
        setup: as_it_is,
        play: reader_of_a_split_region,
    },
    Scenario {
        rule: Rule::L10,
        pair: Some(Rule::S3),
        shows: "a lease that has ended for readers is revived",
        setup: as_it_is,
        play: reader_of_a_split_region,
    },
    Scenario {
        rule: Rule::S3,
        pair: Some(Rule::M4),
        shows: "a reader does not notice that the region has changed",
        setup: as_it_is,
        play: reader_of_a_split_region,
    },
    Scenario {
        rule: Rule::P2,
        pair: Some(Rule::M3),
        shows: "a replica of a region that is ready to be merged reads",
        setup: as_it_is,
        play: p2,
    },
    Scenario {
        rule: Rule::T15,
        pair: Some(Rule::S5),
        shows: "a replica has waited for a split, and reads what is no longer its region's",
        setup: as_it_is,
        play: t15,
    },
    Scenario {
        rule: Rule::S5,
        pair: Some(Rule::T15),
        shows: "a replica has waited for a split, and reads beyond its region's end",
        setup: as_it_is,
        play: t15,
    },
];

pub(crate) fn leads(world: &World, node: u64, region: u64) -> bool {
    world.replica(node, region).is_some_and(|replica| replica.is_leader)
}

/// Splits before `k` and waits until both halves have a leader.
fn split(world: &mut World) -> u64 {
    let (new, op) = world.split(1, b"g");
    world.wait(op, 20 * MS);
    settle(world, new, 3);
    assert_eq!(world.region_for(KEY), new);
    new
}

/// Waits until the first `nodes` nodes have caught up in a new region. A node that hears of it before
/// applying the split may first be offered a snapshot, which it rejects.
pub(crate) fn settle(world: &mut World, region: u64, nodes: u64) {
    let has_all = |world: &World| {
        let commit = |node| world.replica(node, region).map(|replica| replica.commit);
        let leader = world.leader(region).and_then(commit);
        leader.is_some_and(|index| index > 5 && (1..=nodes).all(|node| commit(node) == leader))
    };
    assert!(world.run_while(1_000 * MS, has_all), "{world:?}");
    world.run_for(20 * MS);
}

/// n1 has not applied a split that the others have. The right half is led and written elsewhere.
fn while_a_split_is_unapplied(world: &mut World) -> Region {
    let old = world.region_on(1, 1).expect("a replica");
    world.pause_apply(1);
    let (new, _) = world.split(1, b"g");
    world.run_for(5 * MS);
    let leader = |world: &World| [2, 3].into_iter().find(|node| leads(world, *node, new));
    world.run_while(1_000 * MS, |world| leader(world).is_some());
    let other = leader(world).expect("a leader of the right half");
    world.run_while(50 * MS, |world| world.region_for(KEY) == new);
    world.run_for(5 * MS);
    assert!(leads(world, 1, 1), "n1 still leads the left one");
    write(world, other, b"v2");
    old
}

fn read_of(world: &mut World, node: u64, region: &Region, ask: AskRead) {
    let op = world.start_read_of(node, region, KEY, ask);
    world.run_for(40 * MS);
    if world.answer(op).is_none() {
        world.resume_apply(node);
        world.wait(op, 50 * MS);
    }
}

fn l11(world: &mut World) {
    let old = while_a_split_is_unapplied(world);
    // A write of the left half would renew the lease.
    for number in 0..3_u8 {
        world.start_write(1, b"a", &[b'0' + number]);
        world.run_for(5 * MS);
    }
    read_of(world, 1, &old, AskRead::Leader);
}

/// The source's leader n1 has not applied its `PrepareMerge`. n2 leads the target and commits the
/// merge.
fn merged_away_from_n1(world: &mut World, before_merge: impl FnOnce(&mut World)) -> u64 {
    let source = split(world);
    let transfer = world.transfer(1, 2);
    world.wait(transfer, 20 * MS);
    assert!(world.run_while(100 * MS, |world| leads(world, 2, 1)));
    world.run_for(30 * MS);
    write(world, 1, b"v1.1");
    world.pause_apply(1);
    before_merge(world);
    world.merge(source, 1);
    let taken = |world: &World| world.region_on(2, 1).is_some_and(|region| region.contains(KEY));
    assert!(world.run_while(60 * MS, taken), "{world:?}");
    world.run_while(20 * MS, |world| world.region_for(KEY) == 1);
    write(world, 2, b"v2");
    source
}

fn p2(world: &mut World) {
    let source = merged_away_from_n1(world, |world| {
        // n3 gets no messages from the target, so it keeps the source.
        for from in [1, 2] {
            world.hold(MessagePattern::ANY.in_region(1), from, 3);
        }
    });
    let ready = world.region_on(3, source).expect("n3 keeps the source");
    assert!(leads(world, 1, source));
    let op = world.start_read_of(3, &ready, KEY, AskRead::Replica);
    world.wait(op, 60 * MS);
}

/// n1's reader has the delegate from before a split, and n2 leads and writes the right half.
fn reader_of_a_split_region(world: &mut World) {
    super::read(world, 1, AskRead::Leader);
    let old = world.region_on(1, 1).expect("a replica");
    let new = split(world);
    move_to_n2(world, new);
    write(world, 2, b"v2");
    // Renew the left half's lease several times, since small renewals are not published.
    for number in 0..3_u8 {
        super::write_to(world, 1, b"a", &[b'0' + number]);
        world.run_for(30 * MS);
    }
    let op = world.start_read_of(1, &old, KEY, AskRead::Leader);
    world.wait(op, 15 * MS);
}

/// Makes n2 the leader and hides its writes from n1.
fn move_to_n2(world: &mut World, region: u64) {
    world.transfer(region, 2);
    assert!(world.run_while(100 * MS, |world| leads(world, 2, region)));
    world.run_for(20 * MS);
    world.hold(MessagePattern::ANY.in_region(region), 2, 1);
}

/// Neither n3 nor its client knows of the split.
fn t15(world: &mut World) {
    let old = world.region_on(3, 1).expect("a replica");
    world.pause_apply(3);
    let (new, _) = world.split(1, b"g");
    for from in [1, 2] {
        world.hold(MessagePattern::ANY.in_region(new), from, 3);
    }
    settle(world, new, 2);
    world.run_while(50 * MS, |world| world.region_for(KEY) == new);
    world.run_for(5 * MS);
    let leader = world.leader(new).expect("a leader");
    write(world, leader, b"v2");
    read_of(world, 3, &old, AskRead::Replica);
}

/// Pauses a read before its snapshot while its key is split away, and returns the result.
pub(crate) fn paused_read(world: &mut World) -> OpResult {
    let stopped = world.start_read_and_stop(1, KEY).expect("n1 runs");
    let new = split(world);
    move_to_n2(world, new);
    write(world, 2, b"v2");
    for number in 0..3_u8 {
        super::write_to(world, 1, b"a", &[b'0' + number]);
        world.run_for(30 * MS);
    }
    let op = world.go_on_with(stopped);
    world.wait(op, 15 * MS)
}

//! Scenarios that scripts cannot express, such as nanosecond timing. Node 1 is the leader, and `k`
//! is `v1` everywhere.

use raftlens_core::{LeaseState, ReadMode};
use raftlens_store_sim::{AskRead, OpResult, SimConfig, World};

use crate::assert_sound;
use crate::rules::{KEY, MS, messages};

const LEASE_NS: u64 = 86_000_000;
/// The delay between a request and the poll round that proposes it.
const POLL_NS: u64 = 10_000;

/// A seed in which the election timeouts of n2 and n3 leave n1 some time as a deposed leader.
const SEED: u64 = 7;

/// A world without automatic lease renewal.
fn world() -> World {
    let mut config = SimConfig::scripted(SEED);
    config.core.renew_lease_by_tick = false;
    let mut world = World::new(config).expect("a world");
    world.elect(1, 1).expect("n1 leads");
    write(&mut world, 1, b"v1");
    // Let heartbeats propagate the commit index.
    world.run_for(25 * MS);
    world
}

fn write(world: &mut World, node: u64, value: &[u8]) {
    let op = world.start_write(node, KEY, value);
    assert_eq!(world.wait(op, 20 * MS), OpResult::Written, "{world:?}");
}

/// A read's value and mode; `None` if it failed or is pending.
fn seen(result: &OpResult) -> Option<(&[u8], ReadMode)> {
    match result {
        OpResult::Value { value, mode, .. } => Some((value.as_deref().unwrap_or(b""), *mode)),
        OpResult::Pending | OpResult::Written | OpResult::Failed(_) | OpResult::GivenUp => None,
    }
}

fn read(world: &mut World, node: u64, ask: AskRead) -> Option<(Vec<u8>, ReadMode)> {
    let op = world.start_read(node, KEY, ask);
    let result = world.wait(op, 50 * MS);
    seen(&result).map(|(value, mode)| (value.to_vec(), mode))
}

#[test]
fn l1_a_lease_ends_one_lease_after_its_message_was_sent_however_late_the_acknowledgement() {
    for ack_after_ms in [1, 30, 60] {
        let mut world = world();
        for voter in [2, 3] {
            world.hold(messages("MsgAppendResponse"), voter, 1);
        }
        let op = world.start_write(1, KEY, b"v2");
        let proposed_ns = world.now_ns() + POLL_NS;
        world.run_for(ack_after_ms * MS);
        assert_eq!(*world.result(op), OpResult::Pending);
        for voter in [2, 3] {
            assert!(world.release(messages("MsgAppendResponse"), voter, 1) > 0);
        }
        assert_eq!(world.wait(op, 5 * MS), OpResult::Written);
        let left_ns = world.lease_left_ns(1, 1).unwrap();
        assert_eq!(world.now_ns() as i64 + left_ns, (proposed_ns + LEASE_NS) as i64);

        world.isolate(1);
        world.run_until(proposed_ns + LEASE_NS - 2 * POLL_NS);
        // The remote lease may be shorter, but the Raft thread has the full bound.
        let last = read(&mut world, 1, AskRead::Leader);
        assert_eq!(last.map(|(value, _)| value), Some(b"v2".to_vec()));
        world.run_until(proposed_ns + LEASE_NS - 1);
        assert_eq!(world.lease_state(1, 1), Some(LeaseState::Valid));
        world.run_until(proposed_ns + LEASE_NS);
        assert_eq!(world.lease_state(1, 1), Some(LeaseState::Expired));
        assert_eq!(read(&mut world, 1, AskRead::Leader), None, "there is no quorum to ask");
        assert_sound(&mut world);
    }
}

#[test]
fn l13_voters_that_are_told_to_campaign_keep_their_promise_to_the_leader() {
    let mut world = world();
    write(&mut world, 1, b"v2");
    world.isolate(1);
    for candidate in [2, 3, 2, 3] {
        world.campaign(candidate, 1);
        world.run_for(2 * MS);
    }
    assert_eq!(world.lease_state(1, 1), Some(LeaseState::Valid));
    assert_eq!(world.leader(1), Some(1), "nobody else, as long as its lease lasts");
    assert_sound(&mut world);
}

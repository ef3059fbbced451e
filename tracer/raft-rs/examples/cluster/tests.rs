//! The expected verdict of each fault. The openraft examples run these tests too.

use raftlens_tracer::analysis::Cause;

use crate::fault::Fault;
use crate::scoring::{assert_no_finding, assert_verdict};

#[test]
#[ignore = "the other tests run it in their child processes"]
fn process() {
    crate::main().unwrap();
}

#[test]
fn no_fault() {
    assert_no_finding();
}

#[test]
fn slow_link() {
    assert_verdict(Fault::SlowLink, Cause::QuorumNetwork, "store 1 -> store 2");
}

#[test]
#[ignore = "long: runs a real cluster"]
fn slow_disk_long_test() {
    assert_verdict(Fault::SlowDisk, Cause::DiskSync, "store 2");
}

#[test]
#[ignore = "long: runs a real cluster"]
fn slow_leader_disk_long_test() {
    assert_verdict(Fault::SlowLeaderDisk, Cause::DiskSync, "store 1");
}

#[test]
#[ignore = "long: runs a real cluster"]
fn stall_long_test() {
    assert_verdict(Fault::Stall, Cause::RuntimeStall, "store 1 stalled");
}

#[test]
#[ignore = "long: runs a real cluster"]
fn slow_apply_long_test() {
    assert_verdict(Fault::SlowApply, Cause::ApplyLagLeader, "store 1");
}

#[test]
#[ignore = "long: runs a real cluster"]
fn blocked_leader_long_test() {
    let sentence = "store 1 blocked by `expire_sessions`";
    assert_verdict(Fault::BlockedLeader, Cause::RuntimeStall, sentence);
}

#[test]
#[ignore = "long: runs a real cluster"]
fn blocked_voter_long_test() {
    let sentence = "store 2 blocked by `expire_sessions`";
    assert_verdict(Fault::BlockedVoter, Cause::RuntimeStall, sentence);
}

#[test]
fn election() {
    // The fault drops the leader's messages. Only the raft-rs adapter records that silence.
    if env!("CARGO_PKG_NAME") == "raftlens-raft-rs" {
        assert_verdict(Fault::Election, Cause::QuorumNetwork, "partition from store 1 to");
    } else {
        assert_verdict(Fault::Election, Cause::LeaderChange, "leader");
    }
}

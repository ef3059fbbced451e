//! A RocksDB cluster under faults of the operating system, whose report must agree with its client's log.
//!
//! `make test-faults` runs the cases one at a time. Each runs itself again as a child process, which has the
//! cluster and its load. A case touches only that process and its own files, and needs no root.

#![cfg(unix)]
#![allow(clippy::unwrap_used, reason = "a panic in a helper fails its test")]

mod client_log;
mod cpu;
mod expected;
mod lab;
mod load;

use std::thread::sleep;
use std::time::Duration;

use crate::expected::Expected;
use crate::lab::{Call, Lab};
use crate::load::Load;

/// The duration of a fault. It must dwarf the stalls of a busy host, which reach a few hundred milliseconds.
const FAULT: Duration = Duration::from_secs(2);
/// The delay of each slow call: far above the noise, and below the election timeout of 1 s.
const SLOW_CALL: Duration = Duration::from_millis(400);
/// The most that the recording of a killed process may lose.
const MAX_LOSS: Duration = Duration::from_secs(3);

/// Linux's error numbers.
const EIO: i32 = 5;
const ENOSPC: i32 = 28;

#[test]
#[ignore = "run by `make test-faults`"]
fn no_fault() {
    let Some(lab) = Lab::start(Load::Mixed) else { return };
    sleep(FAULT);

    lab.stop().check(Expected::no_fault());
}

#[test]
#[ignore = "run by `make test-faults`"]
fn a_stopped_process() {
    let Some(lab) = Lab::start(Load::Mixed) else { return };
    lab.signal("STOP");
    sleep(FAULT);
    lab.signal("CONT");

    lab.stop().check(Expected::of_process(&["runtime_stall"]).saying("process pause"));
}

#[test]
#[ignore = "run by `make test-faults`"]
fn blocked_tokio_workers() {
    let Some(mut lab) = Lab::start(Load::Mixed) else { return };
    lab.run(load::BLOCK_WORKERS, FAULT);

    lab.stop().check(Expected::of_process(&["runtime_stall"]).saying("runtime was blocked"));
}

#[test]
#[ignore = "run by `make test-faults`"]
fn raft_threads_without_a_cpu() {
    let Some(lab) = Lab::start(Load::Mixed) else { return };
    let follower = lab.follower();
    if let Err(reason) = cpu::starve(lab.process_id(), &format!("raft-{follower}"), FAULT) {
        return lab::skip(&reason);
    }

    lab.stop().check(Expected::on_store(follower, &["runtime_stall"]).saying("CPU starvation"));
}

#[test]
#[ignore = "run by `make test-faults`"]
fn slow_fsyncs_of_the_leader() {
    let Some(lab) = Lab::start(Load::Mixed) else { return };
    let leader = lab.leader();
    slow_fsyncs(&lab, leader);

    lab.stop().check(Expected::on_store(leader, &["disk_sync"]));
}

#[test]
#[ignore = "run by `make test-faults`"]
fn slow_fsyncs_of_a_follower() {
    let Some(lab) = Lab::start(Load::Mixed) else { return };
    let follower = lab.follower();
    slow_fsyncs(&lab, follower);

    lab.stop().check(Expected::on_store(follower, &["disk_sync"]));
}

#[test]
#[ignore = "run by `make test-faults`"]
fn an_fsync_that_fails_with_eio() {
    let Some(lab) = Lab::start(Load::Mixed) else { return };
    let follower = lab.follower();
    lab.fail(Call::Sync, (follower, "*.log"), EIO);
    sleep(FAULT);
    lab.heal();

    lab.stop().check(Expected::on_store(follower, &["member_down"]).saying("storage error"));
}

#[test]
#[ignore = "run by `make test-faults`"]
fn writes_that_fail_with_enospc() {
    let Some(lab) = Lab::start(Load::Mixed) else { return };
    let leader = lab.leader();
    lab.fail(Call::Write, (leader, "*"), ENOSPC);
    sleep(FAULT);
    lab.heal();

    lab.stop().check(Expected::on_store(leader, &["out_of_space"]));
}

#[test]
#[ignore = "run by `make test-faults`"]
fn slow_reads_of_table_files() {
    let Some(lab) = Lab::start(Load::ColdGets) else { return };
    let leader = lab.leader();
    lab.delay(Call::Read, (leader, "*.sst"), SLOW_CALL / 2);
    sleep(FAULT);
    lab.heal();

    lab.stop().check(Expected::on_store(leader, &["engine_blocks", "engine"]));
}

#[test]
#[ignore = "run by `make test-faults`"]
fn a_write_stall_behind_slow_flushes() {
    let Some(mut lab) = Lab::start(Load::Mixed) else { return };
    let leader = lab.leader();
    lab.delay(Call::Write, (leader, "*.sst"), SLOW_CALL);

    // RocksDB stalls once a second memtable is full while the first is still being flushed.
    lab.run(load::FILL_MEMTABLES, FAULT);
    lab.heal();

    // The stores share RocksDB's flush thread, so the others may stall too.
    let run = lab.stop();
    let has_stalled = |store: &u64| run.rocksdb_log(*store).contains("Stopping writes");
    let stalled = Vec::from_iter((1..=3).filter(has_stalled));
    assert!(stalled.contains(&leader), "RocksDB did not stall");

    run.check(Expected::on_store(leader, &["write_stall"]).or_also_on(stalled));
}

#[test]
#[ignore = "run by `make test-faults`"]
fn sigkill_after_a_fault() {
    let Some(lab) = Lab::start(Load::Mixed) else { return };
    let leader = lab.leader();
    slow_fsyncs(&lab, leader);

    // The last slow fsync may have just begun.
    sleep(SLOW_CALL + MAX_LOSS);
    lab.kill(MAX_LOSS).check(Expected::on_store(leader, &["disk_sync"]));
}

fn slow_fsyncs(lab: &Lab, store: u64) {
    lab.delay(Call::Sync, (store, "*.log"), SLOW_CALL);
    sleep(FAULT);
    lab.heal();
}

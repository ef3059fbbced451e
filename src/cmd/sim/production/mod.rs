//! Simulates a raft-rs store under production conditions: `raftlens sim --conditions`.
//!
//! The store of `core/` records what its threads did in every span, so sampling and clock skew cannot
//! mislead its verdicts. This one is traced like a user's store instead: real raft-rs, adapter and
//! flight recorders, in virtual time. Disks, CPU costs and TCP connections are models.
//!
//! `scenario.rs` draws a cluster and a fault from the seed, `cluster.rs` runs its clients and its
//! network, `store.rs` is a Raft thread, and `recording.rs` loses what a real pipeline would lose.

mod cluster;
mod recording;
pub(crate) mod scenario;
mod store;

use anyhow::Result;
use serde_json::json;

use self::cluster::Cluster;
use self::recording::Recording;
use self::scenario::{Choice, Scenario};
use super::injection::Run;

const MS: u64 = 1_000_000;
const SECOND: u64 = 1_000 * MS;

/// Runs a seed, and again without its fault for the p99 that a fix would give.
pub(crate) fn simulate(seed: u64, choice: &Choice) -> Result<Run> {
    let scenario = Scenario::draw(seed, choice);
    let mut recording = Recording::new(&scenario);
    let p99_ns = Cluster::run(&scenario, &mut recording)?;

    let healthy = Scenario { fault: None, ..scenario.clone() };
    let p99_without_fault_ns = Cluster::run(&healthy, &mut Recording::default())?;

    let conditions: Vec<&str> =
        scenario.conditions.iter().map(|condition| condition.as_str()).collect();
    let details = json!({
        "conditions": conditions,
        "fault": scenario.fault.as_ref().map(|fault| fault.kind.as_str()),
        "at_fault": scenario.fault.as_ref().map_or(&[][..], |fault| &fault.stores),
        "p99_ns": p99_ns,
        "p99_without_fault_ns": p99_without_fault_ns,
    });
    Ok(Run {
        planted: Vec::from_iter(scenario.planted()),
        traces: recording.take(&scenario),
        details,
    })
}

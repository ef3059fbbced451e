//! Simulates a raft-rs store under production conditions: `raftlens sim --conditions`.
//!
//! The store of `core/` records what its threads did in every span, so sampling and clock skew cannot
//! mislead its verdicts. This one is traced like a user's store instead: real raft-rs, adapter and
//! flight recorders, in virtual time. Disks, CPU costs and TCP connections are models.
//!
//! ```
//! let healthy = raftlens_raft_rs_sim::Choice { conditions: Some(Vec::new()), faults: vec![None] };
//! let run = raftlens_raft_rs_sim::simulate(1, &healthy)?;
//! assert!(run.fault.is_none() && !run.traces.spans.is_empty());
//! # Ok::<(), raft::Error>(())
//! ```
//!
//! `scenario.rs` draws a cluster and a fault from the seed, `cluster.rs` runs its clients and its
//! network, `store.rs` is a Raft thread, and `recording.rs` loses what a real pipeline would lose.

mod cluster;
mod recording;
mod scenario;
mod store;

use raftlens_model::TraceSet;

use self::cluster::Cluster;
use self::recording::Recording;
use self::scenario::Scenario;
pub use self::scenario::{Choice, Condition, Fault, FaultKind, LOADED_NS, UnknownCondition};

const MS: u64 = 1_000_000;
const SECOND: u64 = 1_000 * MS;

/// The traces of one seed, and their ground truth.
#[derive(Debug)]
pub struct Run {
    /// The spans of all stores, as an exporter or a dump would have them.
    pub traces: TraceSet,
    /// The conditions of the run.
    pub conditions: Vec<Condition>,
    /// The injected fault, if any.
    pub fault: Option<Fault>,
    /// The p99 of the reads, in nanoseconds.
    pub p99_ns: u64,
    /// The p99 of the same reads without the fault, in nanoseconds: what a fix would give.
    pub p99_without_fault_ns: u64,
}

/// Runs a seed with its fault, and again without it.
///
/// # Errors
///
/// Fails if raft-rs rejects a proposal or a message of a simulated store.
pub fn simulate(seed: u64, choice: &Choice) -> raft::Result<Run> {
    let scenario = Scenario::draw(seed, choice);
    let mut recording = Recording::new(&scenario);
    let p99_ns = Cluster::run(&scenario, &mut recording)?;

    let healthy = Scenario { fault: None, ..scenario.clone() };
    let p99_without_fault_ns = Cluster::run(&healthy, &mut Recording::default())?;

    Ok(Run {
        traces: recording.take(&scenario),
        conditions: scenario.conditions,
        fault: scenario.fault,
        p99_ns,
        p99_without_fault_ns,
    })
}

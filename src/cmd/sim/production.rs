//! `raftlens sim --conditions`: chooses the faults of `raftlens-raft-rs-sim` by cause, and states the ground
//! truth of its runs.

use anyhow::Result;
use raftlens_raft_rs_sim::{Choice, Condition, Fault, FaultKind, LOADED_NS, UnknownCondition};
use raftlens_store_sim::known_causes::{Cause, Plant, Planted};
use serde_json::json;

use super::injection::InjectionRun;

/// An invalid combination of `--conditions` and `--inject`.
#[derive(Debug, thiserror::Error)]
pub(super) enum ChoiceError {
    #[error("--conditions: {0}")]
    Condition(#[from] UnknownCondition),
    #[error(
        "--inject: with --conditions, use random, none, or one of disk_sync, runtime_stall, \
         apply_lag_leader, quorum_network and poller_busy"
    )]
    Cause,
}

/// Combines the values of `--conditions` and `--inject`.
pub(super) fn choice(conditions: &str, plant: &Plant) -> Result<Choice, ChoiceError> {
    let conditions = match conditions {
        "random" => None,
        "none" => Some(Vec::new()),
        list => Some(list.split(',').map(str::parse::<Condition>).collect::<Result<_, _>>()?),
    };

    let kinds = FaultKind::ALL.into_iter();
    let faults: Vec<Option<FaultKind>> = match plant {
        // Two runs in eleven are healthy.
        Plant::Random => kinds.map(Some).chain([None; 2]).collect(),
        Plant::These(causes) if causes.is_empty() => vec![None],
        Plant::These(causes) => kinds.filter(|kind| *causes == [cause(*kind)]).map(Some).collect(),
    };
    if faults.is_empty() {
        return Err(ChoiceError::Cause);
    }

    Ok(Choice { conditions, faults })
}

/// Runs a seed.
pub(super) fn simulate(seed: u64, choice: &Choice) -> Result<InjectionRun> {
    let run = raftlens_raft_rs_sim::simulate(seed, choice)?;

    let fault = run.fault.as_ref();
    let conditions: Vec<&str> = run.conditions.iter().map(|condition| condition.as_str()).collect();
    let details = json!({
        "conditions": conditions,
        "fault": fault.map(|fault| fault.kind.as_str()),
        "at_fault": fault.map_or(&[][..], |fault| &fault.stores),
        "p99_ns": run.p99_ns,
        "p99_without_fault_ns": run.p99_without_fault_ns,
    });

    Ok(InjectionRun {
        planted: Vec::from_iter(fault.and_then(planted)),
        traces: run.traces,
        details,
    })
}

/// The cause that a report should give for a kind of fault.
fn cause(kind: FaultKind) -> Cause {
    match kind {
        FaultKind::LeaderDisk | FaultKind::VoterDisks => Cause::DiskSync,
        FaultKind::Stall => Cause::RuntimeStall,
        FaultKind::Apply => Cause::ApplyLagLeader,
        FaultKind::Latency | FaultKind::PacketLoss | FaultKind::LargeEntries => {
            Cause::QuorumNetwork
        }
        FaultKind::HotGroup | FaultKind::Overload => Cause::PollerBusy,
    }
}

/// A fault as `truth.json` states it.
fn planted(fault: &Fault) -> Option<Planted> {
    Some(Planted {
        ailment: cause(fault.kind),
        node: *fault.stores.first()?,
        region: 1,
        span_ns: LOADED_NS,
        strength_ns: fault.delay_ns,
    })
}

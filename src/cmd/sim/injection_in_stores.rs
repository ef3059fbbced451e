//! Fault injection in real in-process stores, for `raftlens sim --inject CAUSE --real`.

use anyhow::{Context as _, Result, ensure};
use raftlens_store_sim::known_causes::{Cause, Plant, run_planted_in_stores};
use raftlens_tracer::{Guard, init};
use tracing::level_filters::LevelFilter;

use crate::cmd::sim::injection::InjectionRun;

/// Span capacity per run: a few thousand requests with their heartbeat rounds and messages.
const SPANS_MAX: usize = 1_000_000;

/// The requested fault cannot be injected into real stores.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "{0} cannot be injected into a real cluster: with --real name random, none, or one of {possible}; \
     without it, runs are simulated and any cause can be injected",
    possible = possible()
)]
pub(crate) struct NotForStores(String);

fn possible() -> String {
    let possible = Cause::ALL.iter().filter(|cause| cause.is_for_stores());
    possible.map(|cause| cause.as_str()).collect::<Vec<_>>().join(", ")
}

/// Rejects faults that only the simulator supports.
pub(crate) fn check(plant: &Plant) -> Result<(), NotForStores> {
    match plant {
        Plant::These(causes) if causes.len() > 1 => {
            Err(NotForStores("more than one cause at once".to_owned()))
        }
        Plant::These(causes) => match causes.iter().find(|cause| !cause.is_for_stores()) {
            Some(cause) => Err(NotForStores(cause.as_str().to_owned())),
            None => Ok(()),
        },
        Plant::Random => Ok(()),
    }
}

/// Installs the recorder that the sequential runs share.
///
/// # Errors
/// If tracing is already set up in this process.
pub(crate) fn record() -> Result<Guard> {
    let recording = init().service_name("raftlens").level(LevelFilter::INFO).max_spans(SPANS_MAX);
    recording.memory().install().context("cannot set up tracing")
}

/// Runs a seed. Nothing else may record spans concurrently.
pub(crate) fn run(seed: u64, plant: &Plant, recording: &Guard) -> Result<InjectionRun> {
    let data = tempfile::tempdir().context("cannot create a temporary directory")?;
    let (memory, tracer) = (recording.memory(), raftlens_cluster::tracer());
    let mut on_start = || drop(memory.take());
    let ran = run_planted_in_stores(seed, plant, data.path(), tracer, &mut on_start)?;
    let lost = memory.dropped();
    ensure!(lost == 0, "the limit of {SPANS_MAX} spans was exceeded by {lost}");
    Ok(InjectionRun {
        planted: ran.planted,
        traces: memory.take(),
        details: serde_json::json!({ "driver": "real", "hop_ns": ran.longest_way.as_nanos() as u64 }),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unsupported_fault_error_lists_supported_ones() {
        let check = |text| check(&Plant::parse(text).unwrap());
        for possible in ["random", "none", "deadline"] {
            assert_eq!(check(possible), Ok(()));
        }
        for refused in ["engine_snapshot", "quorum_voter", "deadline,new_leader"] {
            let error = check(refused).unwrap_err().to_string();
            assert!(error.contains("read_index_late"), "{error}");
        }
    }
}

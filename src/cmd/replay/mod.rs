//! Replays a recording of Raft reads in the simulator, to say what a change would have done.
//!
//! | step | where |
//! |---|---|
//! | collect the settings, requests, delays and states that the spans have | `recording.rs` |
//! | fit regular loads to the requests, and levels to the delays | `fit.rs` |
//! | make a scenario of those | `scenario.rs` |
//! | change it | `change.rs` |
//! | write it as a script | `script.rs` |
//! | run the scripts, and compare the unchanged one with the recording | `predict.rs`, `outcome.rs` |

mod change;
mod fit;
mod outcome;
mod predict;
mod recording;
mod scenario;
mod script;

use std::ops::{ControlFlow, Range};

use anyhow::Result;
use raftlens_analysis::internal::analysis::PassEnd;
use raftlens_tracer::analysis::Retain;
use raftlens_tracer::model::TraceSet;

use crate::input::input_options::InputOptions;
use crate::input::{self, backend, large_input};
use recording::Recording;

pub(crate) use change::Change;
pub(crate) use outcome::Outcome;
pub(crate) use predict::{Expected, Prediction, Replay, predict};
pub(crate) use scenario::Scenario;

/// The number of spans after which a trace is taken for complete: some seconds of a busy store.
const MAX_DISTANCE: u64 = 100_000;

/// Why a recording gives no prediction.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
pub(crate) enum NoReplay {
    #[error(
        "the input has no reads with the stages of the reference store, which the simulator runs"
    )]
    NoReads,
    #[error("the recording is a sample, or its recorder dropped traces, so its load is unknown")]
    Sample,
    #[error(
        "the recording lacks the settings of its stores; a cluster and `sim --script` record them, \
         but not `sim --seeds` or a version before 0.2.0"
    )]
    NoSettings,
    #[error("the recording has no message between stores, so the time of a round trip is unknown")]
    NoMessages,
    #[error("a read pool and stale reads are not replayed")]
    PoolOrStaleReads,
    #[error(
        "the simulator runs at most 1,000,000 requests and 86,400 s; select the period until {0} \
         with `raftlens slow --until`"
    )]
    TooLong(String),
    #[error("the simulator refuses the recorded scenario: {0}")]
    Refused(String),
    #[error("the unchanged replay does not match the recording: {0}")]
    Unfaithful(String),
}

/// Reads the scenario of a recording, with its requests in `period_ns`, which is in nanoseconds since the Unix epoch.
pub(crate) fn read_scenario(
    inputs: &[String],
    period_ns: Range<u64>,
    options: &InputOptions,
) -> Result<Result<Scenario, NoReplay>> {
    // A backend returns only the traces of a query.
    if inputs.iter().any(|input| backend::is_live(input)) {
        return Ok(Err(NoReplay::Sample));
    }

    let analysis = options.analysis(Retain::Report);
    if large_input::is_large(inputs, &analysis)? {
        let mut recording = Recording::new(period_ns.clone());
        let end = large_input::read_once(inputs, &analysis, MAX_DISTANCE, &mut |chunk| {
            recording.add(&chunk);
            ControlFlow::Continue(())
        })?;
        if end == Some(PassEnd::Complete) {
            return Ok(Scenario::of(recording));
        }
    }

    Ok(scenario_of(&input::read_all(inputs, options)?, period_ns))
}

/// The same for spans in memory.
pub(crate) fn scenario_of(traces: &TraceSet, period_ns: Range<u64>) -> Result<Scenario, NoReplay> {
    let mut recording = Recording::new(period_ns);
    recording.add(traces);
    Scenario::of(recording)
}

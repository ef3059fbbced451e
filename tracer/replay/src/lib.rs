//! Replays a recording of Raft reads in the simulator, to say what a change would have done.
//!
//! ```no_run
//! use raftlens_replay::{Change, Expected, predict, scenario_of};
//! # mod raftlens_tracer { pub use raftlens_formats as format; }
//!
//! let spans = raftlens_tracer::format::read(&std::fs::read("traces.otlp.jsonl")?[..])?.traces;
//! let scenario = scenario_of(&spans, 0..u64::MAX)?;
//!
//! let change = Change::parse("lease=86ms")?.ok_or("that is no setting, read mode or cause")?;
//! let (keeps_spans, on_progress) = (false, &|_, _| {});
//! let replay = predict(&scenario, Expected::default(), &[change], keeps_spans, on_progress)?;
//!
//! println!("p99: {} ns", replay.unchanged.outcome.p99_ns());
//! for prediction in &replay.predictions {
//!     match &prediction.run {
//!         Ok(run) => println!("with the change: {} ns", run.outcome.p99_ns()),
//!         Err(reason) => println!("no prediction: {reason}"),
//!     }
//! }
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! | step | where |
//! |---|---|
//! | collect the settings, requests, delays and states that the spans have | `recording.rs` |
//! | fit regular loads to the requests, and levels to the delays | `fit.rs` |
//! | make a scenario of those | `scenario.rs` |
//! | change it | `change.rs` |
//! | write it as a script | `script.rs` |
//! | run the scripts, and compare the unchanged one with the recording | `predict.rs`, `script_run.rs`, `outcome.rs` |

#![forbid(unsafe_code)]

mod change;
mod export;
mod fit;
#[doc(hidden)]
pub mod internal;
mod outcome;
mod predict;
mod propagation;
mod recording;
mod scenario;
mod script;
mod script_run;

use std::ops::Range;

use raftlens_model::TraceSet;

pub use change::{Change, ChangeError};
pub use outcome::Outcome;
pub use predict::{Expected, OnProgress, PredictError, Prediction, Replay, Run, predict};
pub use recording::Recording;
pub use scenario::Scenario;

/// Why a recording gives no prediction.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
#[non_exhaustive]
pub enum NoReplay {
    /// It has no reads of the reference store.
    #[error(
        "the input has no reads with the stages of the reference store, which the simulator runs"
    )]
    NoReads,
    /// Its load is unknown.
    #[error("the recording is a sample, or its recorder dropped traces, so its load is unknown")]
    Sample,
    /// Its settings are unknown.
    #[error(
        "the recording lacks the settings of its stores; a cluster and `sim --script` record them, \
         but not `sim --seeds` or a version before 0.2.0"
    )]
    NoSettings,
    /// The times of its links are unknown.
    #[error("the recording has no message between stores, so the time of a round trip is unknown")]
    NoMessages,
    /// It has reads that are not replayed.
    #[error("a read pool and stale reads are not replayed")]
    PoolOrStaleReads,
    /// It is too long; this is the latest end of a period that is not.
    #[error(
        "the simulator runs at most 1,000,000 requests and 86,400 s; select the period until {0} \
         with `raftlens slow --until`"
    )]
    TooLong(String),
    /// Its script is invalid, for this reason.
    #[error("the simulator refuses the recorded scenario: {0}")]
    Refused(String),
    /// The unchanged replay differs in these figures.
    #[error("the unchanged replay does not match the recording: {0}")]
    Unfaithful(String),
}

/// Returns the scenario of a recording, with its requests in `period_ns`, which is in nanoseconds since the Unix
/// epoch. For spans that do not fit in memory, use a [`Recording`].
///
/// # Errors
/// Fails if the recording lacks something that the simulator needs.
pub fn scenario_of(traces: &TraceSet, period_ns: Range<u64>) -> Result<Scenario, NoReplay> {
    let mut recording = Recording::new(period_ns);
    recording.add(traces);
    Scenario::of(recording)
}

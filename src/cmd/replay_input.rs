//! Reads the scenario of a recording from the inputs of a command, and replays it with a progress line.

use std::ops::{ControlFlow, Range};

use anyhow::Result;
use raftlens_analysis::internal::analysis::PassEnd;
use raftlens_analysis::internal::results::figures::share;
use raftlens_tracer::analysis::Retain;

use crate::cmd::Usage;
use crate::input::input_options::InputOptions;
use crate::input::{self, backend, large_input};
use crate::output::progress;
use raftlens_replay::{
    Change, Expected, NoReplay, PredictError, Recording, Replay, Scenario, scenario_of,
};

/// The number of spans after which a trace is taken for complete: some seconds of a busy store.
const MAX_DISTANCE: u64 = 100_000;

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

/// Replays a scenario with each change, and shows how far it is.
pub(crate) fn predict(
    scenario: &Scenario,
    expected: Expected,
    changes: &[Change],
    keeps_spans: bool,
) -> Result<Replay, PredictError> {
    let show = |done, all| progress::set_activity(Some(format!("replayed {}", share(done, all))));
    let replay = raftlens_replay::predict(scenario, expected, changes, keeps_spans, &show);
    progress::set_activity(None);
    replay
}

/// Returns why a recording has no prediction, which a report states. Any other error ends the command.
pub(crate) fn refusal(error: PredictError) -> Result<NoReplay> {
    match error {
        PredictError::NoReplay(reason) => Ok(reason),
        PredictError::Setting { change, why } => {
            Err(Usage(format!("--what-if {change}: {why}")).into())
        }
        PredictError::ChangedRun { change, source } => {
            Err(anyhow::Error::new(source).context(format!("--what-if {change}")))
        }
        other => Err(other.into()),
    }
}

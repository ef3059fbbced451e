//! Runs a scenario unchanged and with each change, and predicts only if the first run matches the recording.

use std::io::{self, BufWriter, Write as _};
use std::sync::atomic::{AtomicU64, Ordering};

use raftlens_analysis::internal::results::figures::share;
use raftlens_analysis::{Cause, InputError, Options, analyze};
use raftlens_formats::{self as format, Format};
use raftlens_model::internal::duration::write_duration as duration;
use raftlens_store_sim::script::{Keep, PlayError, play};
use tempfile::NamedTempFile;

use super::change::{Change, ChangeError, Mechanism};
use super::outcome::{Outcome, READ};
use super::script_run::Script;
use super::{NoReplay, Scenario};

/// Takes the number of the reads that were replayed so far, and of those in all runs.
pub type OnProgress<'a> = &'a (dyn Fn(u64, u64) + Sync);

/// Why [`predict`] has no result.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum PredictError {
    /// The recording cannot be replayed, whatever the change.
    #[error(transparent)]
    NoReplay(#[from] NoReplay),
    /// A change has an unknown or unsafe setting.
    #[error("{change}: {why}")]
    Setting {
        /// The text of the change.
        change: String,
        /// What the simulator says about it.
        why: String,
    },
    /// The run with a change failed.
    #[error("the replay with {change} failed")]
    ChangedRun {
        /// The text of the change.
        change: String,
        /// An error of its script, or of its temporary file.
        source: io::Error,
    },
    /// The spans of the unchanged run could not be written.
    #[error("cannot write the spans of the replay to a temporary file")]
    Write(#[source] io::Error),
    /// They could not be read again.
    #[error(transparent)]
    Read(#[from] InputError),
}

/// One simulated run.
pub struct Run {
    /// Its reads.
    pub outcome: Outcome,
    /// Its spans as OTLP protobuf, if they were asked for.
    pub spans: Option<NamedTempFile>,
}

/// The run with one change, or why that change cannot be made.
pub struct Prediction {
    /// The change.
    pub change: Change,
    /// Its run.
    pub run: Result<Run, ChangeError>,
}

/// A faithful replay, and the runs with changes.
pub struct Replay {
    /// The reads of the recording.
    pub recorded: Outcome,
    /// The run without a change.
    pub unchanged: Run,
    /// One for each change, in their order.
    pub predictions: Vec<Prediction>,
}

/// What the unchanged replay must find again.
#[derive(Clone, Copy, Debug, Default)]
pub struct Expected {
    /// The cause of the first finding in the recording. Without one, only the reads and their latencies must match.
    pub cause: Option<Cause>,
    /// The latency from which the analysis of the recording has called a read slow, if the user gave one.
    pub threshold_ns: Option<u64>,
}

impl Replay {
    /// The headings of its table.
    pub const COLUMNS: [&str; 5] = ["run", "lease reads", "mean", "p99", "failed reads"];

    /// Iterates over the changes that have a prediction.
    pub fn changed(&self) -> impl Iterator<Item = (&str, &Outcome)> {
        let predictions = self.predictions.iter();
        predictions.filter_map(|it| Some((it.change.text.as_str(), &it.run.as_ref().ok()?.outcome)))
    }

    /// Returns the rows of its table: the recording, the unchanged replay, and each change that has a prediction.
    pub fn rows(&self) -> Vec<[String; 5]> {
        let row = |(name, outcome): (&str, &Outcome)| {
            [
                name.to_owned(),
                share(outcome.by_lease, outcome.times.count()),
                duration(outcome.mean_ns()),
                duration(outcome.p99_ns()),
                outcome.failed.to_string(),
            ]
        };
        let known = [("recording", &self.recorded), ("replay", &self.unchanged.outcome)];
        known.into_iter().chain(self.changed()).map(row).collect()
    }
}

/// Replays a scenario with each change. With `keeps_spans`, those runs have their spans too.
///
/// # Errors
/// Fails if the unchanged replay does not match the recording, a setting is unknown or unsafe, or a temporary
/// file cannot be written.
pub fn predict(
    scenario: &Scenario,
    expected: Expected,
    changes: &[Change],
    keeps_spans: bool,
    on_progress: OnProgress<'_>,
) -> Result<Replay, PredictError> {
    let script = scenario.script();
    if let Err(error) = check_world(&script) {
        return Err(NoReplay::Refused(error.to_string()).into());
    }

    let mut scripts = Vec::new();
    for change in changes {
        let changed = change.applied_to(scenario).map(|it| it.script());
        if let Some(error) = changed.as_ref().ok().and_then(|script| check_world(script).err()) {
            return Err(PredictError::Setting {
                change: change.text.clone(),
                why: error.why.to_string(),
            });
        }
        scripts.push(changed);
    }

    let runs = 1 + scripts.iter().flatten().count() as u64;
    let progress = Progress {
        done: AtomicU64::new(0),
        all: runs * scenario.recorded.times.count(),
        on_progress,
    };
    let (unchanged, changed) = std::thread::scope(|scope| {
        let progress = &progress;
        let start = |script: String| scope.spawn(move || run(&script, keeps_spans, progress));
        let threads = Vec::from_iter(scripts.into_iter().map(|script| script.map(start)));

        let unchanged = faithful_run(&script, scenario, expected, progress);
        let join = |thread: std::thread::ScopedJoinHandle<'_, _>| {
            thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
        };
        (unchanged, Vec::from_iter(threads.into_iter().map(|thread| thread.map(join))))
    });

    let unchanged = unchanged?;
    let mut predictions = Vec::new();
    for (change, run) in changes.iter().cloned().zip(changed) {
        let run = match run {
            Ok(run) => Ok(run.map_err(|source| PredictError::ChangedRun {
                change: change.text.clone(),
                source,
            })?),
            Err(error) => Err(error),
        };
        let needs_links =
            run.as_ref().is_ok_and(|it| it.outcome.by_lease < unchanged.outcome.by_lease);
        let run = if needs_links && !scenario.has_current_links {
            Err(ChangeError::UnknownLinks)
        } else {
            run
        };
        predictions.push(Prediction { change, run });
    }
    Ok(Replay { recorded: scenario.recorded.clone(), unchanged, predictions })
}

/// Creates only the world of a script, which checks its settings.
fn check_world(script: &str) -> Result<(), PlayError> {
    let world = script.lines().find(|line| line.starts_with("world"));
    play(world.unwrap_or_default(), &[]).map(drop)
}

/// Runs the unchanged script, and compares its reads and its causes with those of the recording.
fn faithful_run(
    script: &str,
    scenario: &Scenario,
    expected: Expected,
    progress: &Progress<'_>,
) -> Result<Run, PredictError> {
    let unchanged = match run(script, true, progress) {
        Err(error) if error.get_ref().is_some_and(|it| it.is::<PlayError>()) => {
            return Err(NoReplay::Refused(error.to_string()).into());
        }
        result => result.map_err(PredictError::Write)?,
    };

    let mut differences = scenario.recorded.differences(&unchanged.outcome);
    if let Some((cause, file)) =
        expected.cause.zip(unchanged.spans.as_ref()).filter(|_| differences.is_empty())
    {
        let mut options = Options::default();
        options.threshold_ns = expected.threshold_ns;
        let replayed = analyze([file.path()], &options)?;

        let mut causes = replayed.report().findings.iter().filter_map(|finding| finding.cause);
        if !causes.any(|other| is_same_fault(cause, other)) {
            differences.push(format!("it has no finding of the cause {}", cause.as_str()));
        }
    }

    if differences.is_empty() {
        return Ok(unchanged);
    }
    Err(NoReplay::Unfaithful(differences.join("; ")).into())
}

/// The simulator has one way to stop a thread, whatever stopped the recorded one.
fn is_same_fault(one: Cause, other: Cause) -> bool {
    one.nearest() == other.nearest()
        || Mechanism::of(one).is_some_and(|it| Some(it) == Mechanism::of(other))
}

/// The reads of all runs.
struct Progress<'a> {
    done: AtomicU64,
    all: u64,
    on_progress: OnProgress<'a>,
}

fn run(script: &str, keeps_spans: bool, progress: &Progress<'_>) -> io::Result<Run> {
    let mut spans = keeps_spans.then(NamedTempFile::new).transpose()?;
    let mut output = spans.as_mut().map(BufWriter::new);
    let mut outcome = Outcome::default();

    let script = Script { text: script.to_owned(), rules_off: &[], is_large: true };
    script.stream(Keep::Diagram(&[]), &mut |batch| {
        let before = outcome.times.count();
        batch.spans.iter().filter(|span| span.name == READ).for_each(|read| outcome.add(read));

        let added = outcome.times.count() - before;
        let done = progress.done.fetch_add(added, Ordering::Relaxed) + added;
        (progress.on_progress)(done, progress.all.max(done));
        output.as_mut().map_or(Ok(()), |output| format::write(&batch, output, Format::OtlpProtobuf))
    })?;

    output.map_or(Ok(()), |mut output| output.flush())?;
    Ok(Run { outcome, spans })
}

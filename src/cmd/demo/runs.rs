//! Records and analyzes a run of the cluster, and repeats it if a real stall spoiled a fault.
//!
//! On a busy machine, a thread that waits for a CPU can delay a read more than an injected fault does.
//! The analysis then rightly blames the stall. A repeated run holds each fault for longer. Runs are
//! never merged, so the demo reports what one recording shows.

use std::path::Path;
use std::pin::{Pin, pin};
use std::time::Duration;

use anyhow::{Context as _, Result, anyhow};
use raftlens_analysis::internal::results::figures;
use raftlens_tracer::analysis::{Analysis, Options, Retain};
use raftlens_tracer::init;
use raftlens_tracer::model::TraceSet;
use raftlens_views::internal::jaeger_export::JaegerExport;
use tokio::runtime::Builder;
use tracing::level_filters::LevelFilter;

use super::drive::{DriveOutcome, Driver, Plan};
use super::faults::{self, Fault, Found};
use super::progress::Progress;
use crate::cmd::interrupt::Interrupt;
use crate::output::note;

/// Span capacity: enough for a few thousand reads traced per function, not just per stage.
const MAX_SPANS: usize = 400_000;

/// Maximum number of runs. The last holds its faults eight times as long as the first.
const MAX_RUNS: u32 = 4;

/// One recording, and what the analysis found in it.
pub(super) struct Run {
    pub(super) traces: TraceSet,
    pub(super) faults: Vec<Fault>,
    pub(super) analysis: Analysis,
    pub(super) view: JaegerExport,
}

impl Run {
    fn analyze(traces: TraceSet, faults: Vec<Fault>) -> Run {
        let mut options = Options::default();
        options.retain = Retain::Requests;
        let analysis = Analysis::from_traces(traces.clone(), &options);
        let view = JaegerExport::new(&traces, &analysis);
        Run { traces, faults, analysis, view }
    }

    /// Returns the injected faults that the analysis did not find.
    fn missed(&self) -> Vec<&'static str> {
        faults::missed(&self.found())
    }

    /// Returns what the report has of each injected fault.
    pub(super) fn found(&self) -> Vec<Found> {
        self.faults.iter().map(|fault| fault.find(&self.analysis)).collect()
    }
}

/// Returns the first run in which every fault was found, or else the latest that finished. Returns
/// `None` if the user interrupted it. Without `data`, each run has a temporary directory.
pub(super) fn record(data: Option<&Path>, seed: u64, progress: &Progress) -> Result<Option<Run>> {
    // Each run has its own runtime, so the signals need one that outlives them. Their handler is
    // installed before anything is created that needs cleanup.
    let signals = Builder::new_multi_thread().worker_threads(1).enable_all().build();
    let signals = signals.context("cannot start threads")?;
    let interrupt =
        signals.block_on(async { Interrupt::listen() }).context("cannot handle signals")?;
    let mut interrupted = pin!(interrupt.wait());

    let recording = init().service_name("raftlens").level(LevelFilter::TRACE).max_spans(MAX_SPANS);
    let guard = recording.memory().local_only().install().context("cannot set up tracing")?;

    let mut latest = Err(anyhow!("the demo did not run"));
    for number in 1..=MAX_RUNS {
        let plan = Plan { seed, stretch: 1 << (number - 1) };
        let outcome = drive(data, plan, progress, interrupted.as_mut())?;
        let traces = guard.memory().take();

        let reason = match outcome {
            DriveOutcome::Interrupted => return Ok(None),
            DriveOutcome::Spoiled(error) => {
                let reason = format!("run {number} went wrong: {error:#}");
                latest = latest.or(Err(error));
                reason
            }
            DriveOutcome::Finished(faults) => {
                progress.step("analyzing");
                let run = Run::analyze(traces, faults);
                let missed = run.missed();
                latest = Ok(run);
                if missed.is_empty() {
                    break;
                }
                format!("run {number} did not find this fault: {}", missed.join("; "))
            }
        };
        if number < MAX_RUNS {
            progress.suspend(|| {
                note!(
                    "{reason}. The machine may be busy, so the demo runs again with longer faults"
                );
            });
        }
    }

    // The in-memory sink cannot fail.
    let counts = guard.shutdown()?;
    if counts.dropped > 0 {
        note!("dropped {}: the buffer was full", figures::count(counts.dropped, "span"));
    }
    latest.map(Some)
}

/// Runs the cluster once, and stops all its tasks so that they record no more spans.
fn drive(
    data: Option<&Path>,
    plan: Plan,
    progress: &Progress,
    interrupted: Pin<&mut impl Future<Output = ()>>,
) -> Result<DriveOutcome> {
    let temporary;
    let data = match data {
        Some(data) => data,
        None => {
            temporary = tempfile::tempdir().context("cannot create a temporary directory")?;
            temporary.path()
        }
    };

    let runtime = Builder::new_multi_thread().enable_all().build();
    let runtime = runtime.context("cannot start threads")?;
    let outcome = runtime.block_on(Driver::run(data, plan, progress, interrupted));
    runtime.shutdown_timeout(Duration::from_secs(5));
    outcome
}

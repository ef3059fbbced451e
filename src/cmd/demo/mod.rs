//! `raftlens demo`: injects faults into a real cluster, finds them in its traces, and draws charts.

mod charts;
mod conditions;
mod drive;
mod faults;
mod progress;
mod report;
mod results;

use std::path::PathBuf;
use std::process::ExitCode;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result};
use clap::Args;
use raftlens_core::engine::IS_ON_DISK;
use raftlens_tracer::analysis::{Analysis, Options, Retain};
use raftlens_tracer::document::figures;
use raftlens_tracer::model::TraceSet;
use raftlens_tracer::reader_view::ReaderView;
use raftlens_tracer::{Destination, init};
use tokio::runtime::Runtime;
use tracing::level_filters::LevelFilter;

use crate::args::help;
use crate::cmd::demo::drive::Driver;
use crate::cmd::demo::faults::Fault;
use crate::cmd::demo::progress::Progress;
use crate::cmd::interrupt::Interrupt;
use crate::cmd::report_args::ReportArgs;
use crate::cmd::{NEEDS_ROCKSDB, Usage};
use crate::output::note;
use crate::output::picture::LayoutArg;

/// Arguments of `raftlens demo`.
#[derive(Debug, Args)]
pub(crate) struct DemoArgs {
    /// Directory for the page, charts and traces.
    #[arg(short, long = "output", alias = "out", value_name = "DIR", default_value = "out", help_heading = help::OUTPUT)]
    out: PathBuf,
    /// Keep the stores' data in this directory, and reuse what is there.
    #[arg(long, value_name = "DIR")]
    data: Option<PathBuf>,
    /// Also send the traces to a running Jaeger, e.g. http://127.0.0.1:4318.
    #[arg(long, value_name = "URL")]
    jaeger: Option<String>,
    /// Layout engine for the charts.
    #[arg(long, default_value = "embedded", help_heading = help::APPEARANCE)]
    layout: LayoutArg,
    /// Print the results as JSON.
    #[arg(long, help_heading = help::OUTPUT)]
    json: bool,
    #[command(flatten)]
    report: ReportArgs,
    /// Seed for election timeouts and read IDs.
    #[arg(long, default_value_t = 1)]
    seed: u64,
}

/// Span capacity: enough for a few thousand reads traced per function, not just per stage.
const MAX_SPANS: usize = 400_000;

pub(crate) fn run(args: &DemoArgs) -> Result<ExitCode> {
    if args.data.is_some() && !IS_ON_DISK {
        return Err(Usage(format!("--data is not available: {NEEDS_ROCKSDB}")).into());
    }
    let started = Instant::now();
    let progress = Progress::start(!args.json);
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .enable_all()
        .build()
        .context("cannot start threads")?;
    // Install the signal handler before creating anything that needs cleanup.
    let interrupt =
        runtime.block_on(async { Interrupt::listen() }).context("cannot handle signals")?;
    let temporary = match args.data {
        Some(_) => None,
        None => Some(tempfile::tempdir().context("cannot create a temporary directory")?),
    };
    let data = match (&args.data, &temporary) {
        (Some(data), _) => data.clone(),
        (None, Some(dir)) => dir.path().to_owned(),
        (None, None) => unreachable!("either --data or a temporary directory is set"),
    };
    for dir in [&data, &args.out] {
        std::fs::create_dir_all(dir).with_context(|| format!("cannot create {}", dir.display()))?;
    }
    // Fail fast on an invalid URL.
    let jaeger = Destination::find(args.jaeger.as_deref()).context("cannot set up tracing")?;
    let Some((traces, faults)) = run_scenarios(args, data, runtime, interrupt, &progress)? else {
        progress.finish();
        note!("interrupted; nothing was written");
        return Ok(ExitCode::from(130));
    };
    drop(temporary);
    progress.step("drawing");
    let mut options = Options::default();
    options.retain = Retain::Requests;
    let analysis = Analysis::from_traces(traces.clone(), &options);
    let view = ReaderView::new(&traces, &analysis);
    let written = results::write(&traces, analysis, &view, &args.out, args.layout.into())?;
    progress.finish();
    let table = report::Table::from_traces(&traces);
    if args.json {
        let mut json = table.json(&written, started.elapsed());
        json["faults"] = faults::json(&faults, &view.traces);
        crate::output::json(json);
    } else {
        crate::output::document(&table.report(
            &faults,
            &view.traces,
            &args.out,
            &written,
            args.report.options(false),
        ));
        if !IS_ON_DISK {
            note!("the stores ran in memory: {NEEDS_ROCKSDB}");
        }
    }
    // Export last: the local results are useful even if it fails.
    if let Some(jaeger) = jaeger {
        jaeger.send(&view.without_background().traces).context("cannot export the traces")?;
    }
    Ok(ExitCode::SUCCESS)
}

/// Runs the cluster and its reads; `None` when the user interrupted it.
fn run_scenarios(
    args: &DemoArgs,
    data: PathBuf,
    runtime: Runtime,
    interrupt: Interrupt,
    progress: &Progress,
) -> Result<Option<(TraceSet, Vec<Fault>)>> {
    let recording = init()
        .service_name("raftlens")
        .level(LevelFilter::TRACE)
        .max_spans(MAX_SPANS)
        .memory()
        .local_only();
    let guard = recording.install().context("cannot set up tracing")?;
    let finished = runtime.block_on(Driver::run(data, args.seed, progress, interrupt));
    // Stop all tasks so that no more spans are recorded.
    runtime.shutdown_timeout(Duration::from_secs(5));
    let Some(faults) = finished? else { return Ok(None) };
    let traces = guard.memory().snapshot();
    // The in-memory sink cannot fail.
    let counts = guard.shutdown()?;
    if counts.dropped > 0 {
        note!("dropped {}: the buffer was full", figures::count(counts.dropped, "span"));
    }
    Ok(Some((traces, faults)))
}

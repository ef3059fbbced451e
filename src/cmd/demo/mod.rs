//! `raftlens demo`: injects faults into a real cluster, finds them in its traces, and draws charts.

mod charts;
mod conditions;
mod drive;
mod faults;
mod incident;
mod index;
mod jaeger_rows;
mod manifest;
mod progress;
mod report;
mod results;
mod runs;
#[cfg(feature = "sim")]
mod what_if;

use std::path::PathBuf;
use std::process::ExitCode;
use std::time::{Instant, SystemTime};

use anyhow::{Context as _, Result};
use clap::Args;
use raftlens_analysis::internal::results::figures;
use raftlens_core::engine::IS_ON_DISK;
use raftlens_net::internal::live::OtlpSender;
use raftlens_tracer::Destination;
use raftlens_views::internal::jaeger_export::JaegerExport;

use crate::args::help;
use crate::cmd::demo::progress::Progress;
use crate::cmd::demo::runs::Run;
use crate::cmd::report_args::ReportArgs;
use crate::cmd::send::JaegerSender;
use crate::cmd::{NEEDS_ROCKSDB, Usage};
use crate::output::note;
use crate::output::picture::LayoutArg;

/// Arguments of `raftlens demo`.
#[derive(Debug, Args)]
pub(crate) struct DemoArgs {
    /// Directory for the page, charts and traces.
    #[arg(short, long = "output", value_name = "DIR", default_value = "out", help_heading = help::OUTPUT)]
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

pub(crate) fn run(args: &DemoArgs) -> Result<ExitCode> {
    if args.data.is_some() && !IS_ON_DISK {
        return Err(Usage(format!("--data is not available: {NEEDS_ROCKSDB}")).into());
    }
    let started = Instant::now();
    for dir in args.data.iter().chain([&args.out]) {
        std::fs::create_dir_all(dir).with_context(|| format!("cannot create {}", dir.display()))?;
    }
    // Fail fast on a file that is in the way, and on an invalid URL.
    let names = results::names()?;
    manifest::check(&args.out, &names)?;
    let endpoint = Destination::endpoint(args.jaeger.as_deref())?;
    let jaeger = endpoint.map(OtlpSender::as_exporter).transpose()?;

    let progress = Progress::start(!args.json);
    let Some(run) = runs::record(args.data.as_deref(), args.seed, &progress)? else {
        progress.finish();
        note!("interrupted; nothing was written");
        return Ok(ExitCode::from(130));
    };

    progress.step("drawing");
    let found = run.found();
    let Run { traces, faults, analysis, view } = run;
    let unplanned = faults::unplanned(&faults, &analysis);
    let written = manifest::record(&args.out, &names, || {
        results::write(&traces, analysis, &view, &faults, &args.out, args.layout.into())
    })?;
    progress.finish();

    let table = report::Table::from_traces(&traces);
    if args.json {
        let mut json = table.json(&written, started.elapsed());
        json["faults"] = serde_json::json!(found);
        json["not_injected"] = serde_json::json!(unplanned);
        crate::output::json(json);
    } else {
        crate::output::document(&table.report(
            (&found, &unplanned),
            &args.out,
            &written,
            args.report.options(false),
        ));
        if !IS_ON_DISK && args.report.verbose {
            note!("the stores ran in memory: {NEEDS_ROCKSDB}");
        }
    }
    // Export last: the local results are useful even if it fails.
    if let Some(jaeger) = jaeger {
        send(jaeger, view).context("cannot export the traces")?;
    }
    Ok(ExitCode::SUCCESS)
}

/// Sends the requests of a run as `convert --jaeger` does.
fn send(client: OtlpSender, view: JaegerExport) -> Result<()> {
    let JaegerExport { traces, reads, requests, .. } = view.without_background();
    let mut sender = JaegerSender::new(client, Some(traces.spans.len()))?;
    crate::output::progress::start("sending");
    sender.send(traces)?;

    let (reads, others) =
        (figures::count(reads, "read"), figures::count(requests, "other request"));
    sender.finish(&format!("{reads} and {others}"), SystemTime::now())?;
    Ok(())
}

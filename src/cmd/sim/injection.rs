//! Generates runs with injected faults: their traces and ground truth, for
//! `raftlens slow DIR --score DIR/truth.json`.

use std::ops::RangeInclusive;
use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Mutex, PoisonError, mpsc};

use anyhow::{Context as _, Result};
use raftlens_core::Tracer;
use raftlens_replay::internal::{Export, RecordedPropagator};
use raftlens_store_sim::Watch;
use raftlens_store_sim::known_causes::{Plant, Planted, RECORDED_NS, run_planted};
use raftlens_tracer::format::Format;
use raftlens_tracer::model::TraceSet;
use raftlens_tracer::simulated::Recorder;
use serde_json::{Value, json};
use tracing::level_filters::LevelFilter;

use crate::output;

/// One run: its injected faults and its traces.
pub(crate) struct InjectionRun {
    pub(crate) planted: Vec<Planted>,
    pub(crate) traces: TraceSet,
    /// An object with further fields of its ground truth.
    pub(crate) details: Value,
}

/// Runs a seed in a simulated cluster.
pub(crate) fn simulate(seed: u64, plant: &Plant) -> Result<InjectionRun> {
    let watch = Watch::default();
    let time = watch.time.clone();
    let recorder = Recorder::with_level(move || time.now_ns(), RECORDED_NS, LevelFilter::INFO);
    let tracer = Tracer::new(RecordedPropagator);
    let planted = recorder.record(|| run_planted(seed, plant, tracer, watch))?;
    Ok(InjectionRun { planted, traces: recorder.take("raftlens sim"), details: json!({}) })
}

/// The seeds to run, with concurrency, cancellation and progress reporting.
pub(crate) struct Seeds<'a> {
    pub(crate) seeds: &'a [RangeInclusive<u64>],
    /// Number of parallel runs.
    pub(crate) jobs: usize,
    /// No new seed starts once this is set.
    pub(crate) stop: &'a AtomicBool,
    /// Called with the number of completed runs.
    pub(crate) done: &'a dyn Fn(u64),
}

/// Runs the seeds and writes their traces and `truth.json` into `directory`. Returns the number of
/// runs.
pub(crate) fn write(
    seeds: &Seeds<'_>,
    directory: &Path,
    run: &(dyn Fn(u64) -> Result<InjectionRun> + Sync),
) -> Result<u64> {
    std::fs::create_dir_all(directory)
        .with_context(|| format!("cannot create {}", directory.display()))?;
    let (next, stop) = (Mutex::new(seeds.seeds.iter().cloned().flatten()), seeds.stop);
    let take = || {
        let mut seeds = next.lock().unwrap_or_else(PoisonError::into_inner);
        if stop.load(Ordering::Relaxed) { None } else { seeds.next() }
    };
    let write_run = |seed| {
        let mut run = run(seed).with_context(|| format!("seed {seed}"))?;
        let name = format!("seed-{seed}.otlp.jsonl");
        let truth = truth(seed, &run, &name);

        run.traces = Export::new(&truth.to_string()).prepare(run.traces);
        output::file::write_traces(&directory.join(&name), &run.traces, Format::OtlpJsonLines)?;
        Ok::<_, anyhow::Error>((seed, truth))
    };
    let count = AtomicU64::new(0);
    let (sender, written) = mpsc::channel();
    let mut truths = std::thread::scope(|scope| {
        for _ in 0..seeds.jobs {
            let sender = sender.clone();
            scope.spawn(|| {
                let sender = sender;
                while let Some(seed) = take() {
                    // The receiver is dropped after a failed run.
                    if sender.send(write_run(seed)).is_err() {
                        return;
                    }
                }
            });
        }
        drop(sender);
        let mut truths = Vec::new();
        for truth in &written {
            truths.push(truth?);
            (seeds.done)(count.fetch_add(1, Ordering::Relaxed) + 1);
        }
        Ok::<_, anyhow::Error>(truths)
    })?;
    truths.sort_by_key(|(seed, _)| *seed);
    let runs: Vec<Value> = truths.into_iter().map(|(_, truth)| truth).collect();
    let truth = serde_json::to_string_pretty(&json!({ "runs": runs }))?;
    output::file::write(&directory.join("truth.json"), truth)?;
    Ok(count.into_inner())
}

/// The ground truth of a run whose traces are in the file `name`.
fn truth(seed: u64, run: &InjectionRun, name: &str) -> Value {
    let planted = |fault: &Planted| {
        json!({
            "cause": fault.ailment.as_str(), "store": fault.node, "region": fault.region,
            "from_ns": fault.span_ns.start, "to_ns": fault.span_ns.end, "strength_ns": fault.strength_ns,
        })
    };
    let causes: Vec<_> = run.planted.iter().map(|fault| fault.ailment.as_str()).collect();
    let planted: Vec<_> = run.planted.iter().map(planted).collect();
    let mut truth = json!({ "trace": name, "seed": seed, "causes": causes, "planted": planted });
    for (key, value) in run.details.as_object().into_iter().flatten() {
        truth[key] = value.clone();
    }
    truth
}

//! Replays a seed and writes the artifacts that explain its violation.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};

use anyhow::{Context as _, Result, bail};
use raftlens_core::{HandOver, Propagator, TraceContext, Tracer};
use raftlens_replay::internal::{Export, RecordedPropagator};
use raftlens_store_sim::script::shrink;
use raftlens_store_sim::{NodeEvent, OpId, Report, RunPath, Story, Violation, World};
use raftlens_tracer::format;
use raftlens_tracer::model::{TraceId, TraceSet};
use raftlens_tracer::simulated::Recorder;
use raftlens_viz::{DrawOptions, FlowGraph, Options};
use tracing::Span;

use super::violation;
use crate::cmd::sim::search::Workload;
use crate::output;
use crate::output::picture::write_dot_and_svg;

use raftlens_replay::internal::SERVICE;

/// For a violation without operations, requests this many nanoseconds before it are traced.
const AROUND_NS: u64 = 20_000_000;

/// The recording of a replayed run.
#[derive(Debug)]
pub(crate) struct Watched {
    pub(crate) story: Story,
    /// IDs of the violation's operations.
    pub(crate) operations: Vec<OpId>,
    pub(crate) log: String,
    pub(crate) traces: TraceSet,
}

/// Like [`RecordedPropagator`], but a crash loses no span. The proof of a violation needs all of them.
pub(crate) struct LosslessPropagator;

impl Propagator for LosslessPropagator {
    fn context_of(&self, span: &Span) -> Option<TraceContext> {
        RecordedPropagator.context_of(span)
    }

    fn link(&self, span: &Span, from: TraceContext, kind: HandOver) {
        RecordedPropagator.link(span, from, kind);
    }

    fn follow(&self, span: &Span, from: TraceContext, kind: HandOver) {
        RecordedPropagator.follow(span, from, kind);
    }
}

/// The violation that is easiest to follow: one that clients saw, then one with two leases, and
/// only then one that was found in the state of the nodes.
pub(crate) fn clearest(violations: &[Violation]) -> Option<&Violation> {
    violations.iter().min_by_key(|found| (found.needs_no_witness(), found.operations.is_empty()))
}

/// Replays the run of `report`, recording the time range relevant to `violation`.
pub(crate) fn watch(
    path: &RunPath,
    report: &Report,
    workload: &Workload,
    violation: &Violation,
) -> Result<Watched> {
    let span = violation::span(violation);
    let mut world = workload.prepare(path, Tracer::new(LosslessPropagator))?;
    world.keep_story(span.clone());
    world.keep_log_of(span.clone());
    let time = world.true_time();
    let recorder = Recorder::new(move || time.now_ns(), span);
    let again = recorder.record(|| workload.run_in(path, &mut world));
    if again.hash != report.hash {
        bail!("seed {} did not reproduce", report.seed);
    }
    Ok(watched(&world, recorder.take(SERVICE), violation))
}

/// Shrinks a run to the shortest reproducing script found before `stop` is set; `None` if no script
/// reproduces the violation.
pub(crate) fn script(
    path: &RunPath,
    workload: &Workload,
    stop: &AtomicBool,
) -> Result<Option<String>> {
    let mut world = workload.prepare(path, Tracer::default())?;
    world.record_script();
    workload.run_in(path, &mut world);
    let script = world.recorded_script().unwrap_or_default();
    // Shrinking budget, in replays. Operator runs are short and can afford more.
    let replays = match workload {
        Workload::Faults(_) => 40,
        Workload::Operators(_) => 400,
    };
    Ok(shrink(&script, &[], replays, &|| !stop.load(Ordering::Relaxed)))
}

/// Collects the recording of a finished run.
pub(crate) fn watched(world: &World, traces: TraceSet, violation: &Violation) -> Watched {
    let story = world.story();
    let operations: Vec<OpId> = violation
        .operations
        .iter()
        .filter_map(|op| world.operation_ids(std::slice::from_ref(op)).first().copied())
        .collect();
    let mut log = String::new();
    for line in world.log() {
        log.push_str(line);
        log.push('\n');
    }
    let mut traced: BTreeSet<OpId> = operations.iter().copied().collect();
    if traced.is_empty() {
        let since_ns = violation.at_ns.saturating_sub(AROUND_NS);
        let recent = story.scenes.iter().filter(|scene| scene.at_ns >= since_ns);
        traced.extend(recent.filter_map(|scene| match &scene.what {
            NodeEvent::Called(op) => Some(*op),
            _ => None,
        }));
    }
    let traces = traces_of(traces, &traced);
    Watched { story, operations, log, traces }
}

/// The traces of the given operations, and the traces they link to.
pub(crate) fn traces_of(mut all: TraceSet, operations: &BTreeSet<OpId>) -> TraceSet {
    let mut wanted: BTreeSet<TraceId> = BTreeSet::new();
    for span in all.spans.iter().filter(|span| &*span.name == "operation") {
        let number = span.attribute("sim.op").and_then(|value| value.as_int());
        let op = number.and_then(|number| u64::try_from(number).ok());
        if op.is_some_and(|op| operations.contains(&OpId(op))) {
            wanted.insert(span.trace_id);
        }
    }
    // Follow one hop: to a read's batch leader, and the heartbeat round that confirmed it.
    let linked: Vec<TraceId> = all
        .spans
        .iter()
        .filter(|span| wanted.contains(&span.trace_id))
        .flat_map(|span| span.links.iter().map(|link| link.trace_id))
        .collect();
    wanted.extend(linked);
    all.spans.retain(|span| wanted.contains(&span.trace_id));
    all
}

/// Writes a violation's artifacts into `directory`, and returns the paths in order.
pub(crate) fn write(
    directory: &Path,
    watched: &Watched,
    violation: &Violation,
    title: &str,
) -> Result<Vec<PathBuf>> {
    std::fs::create_dir_all(directory)
        .with_context(|| format!("cannot create {}", directory.display()))?;
    let mut written = Vec::new();
    let graph = violation::draw(&watched.story, violation, &watched.operations, title);
    let drawing = DrawOptions::default();
    written.extend(write_dot_and_svg(&graph, &drawing, &directory.join("violation"))?);
    let path = directory.join("log.txt");
    output::file::write(&path, &watched.log)?;
    written.push(path);
    let path = directory.join("trace.otlp.jsonl");
    let exported = Export::new(&watched.log).prepare(watched.traces.clone());
    output::file::write_traces(&path, &exported, format::Format::OtlpJsonLines)?;
    written.push(path);
    // There are no spans if all operations precede the recorded time range.
    if !exported.spans.is_empty() {
        let title = "What the operations of the violation went through".to_owned();
        let options = Options { title, ..Options::default() };
        let graph = FlowGraph::from_trace(&exported, &options).context("the read path")?;
        written.extend(write_dot_and_svg(&graph, &drawing, &directory.join("read_path"))?);
    }
    Ok(written)
}

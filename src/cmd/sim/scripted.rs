//! Runs a script, and writes its traces and its picture.
//!
//! A few operations get a sequence diagram, with leader changes, suspect leases, script remarks and selected
//! message types. Many get a call-flow chart.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result};
use raftlens_core::sim::script::{Played, play_with};
use raftlens_core::sim::{Happening, OpId, Scene, Story, Watch, World};
use raftlens_core::{LeaseState, RuleId, Tracer};
use raftlens_tracer::analysis::{Analysis, Options};
use raftlens_tracer::format::{self, Format};
use raftlens_tracer::model::{Span, TraceSet};
use raftlens_tracer::reader_view::ReaderView;
use raftlens_tracer::simulated::Recorder;
use raftlens_viz::{CallFlow, CallFlowOptions, FlowGraph, Heat};

use super::picture::Picture;
use super::propagation::RecordedPropagator;
use super::{explain, labels, proof};

/// The message types that a diagram shows.
pub(crate) type Shown<'a> = &'a [&'a str];

/// The message types shown for scripts.
const OF_SCRIPTS: Shown<'_> = &["MsgTimeoutNow", "MsgReadIndex", "MsgReadIndexResp"];

/// The largest number of operations in a sequence diagram. Each takes about 100 px, so this is three screens.
const MAX_DIAGRAM_OPERATIONS: usize = 24;

/// Builds the diagram of a story. If clients observed a stale read, its edge is red.
pub(crate) fn diagram<'a>(world: &World, story: &'a Story, shown: Shown<'_>) -> Picture<'a> {
    let mut picture = Picture::new(story, world.story_began_ns());
    let regions: BTreeSet<u64> = story.scenes.iter().map(|scene| scene.region).collect();
    // Region 0 means no region.
    if regions.into_iter().filter(|region| *region != 0).count() > 1 {
        picture.show_regions();
    }
    for scene in &story.scenes {
        let is_shown = match &scene.what {
            Happening::Leads { .. } | Happening::StepsDown { .. } => true,
            Happening::Lease { state, .. } => *state == LeaseState::Suspect,
            Happening::Remark(_) | Happening::Crashed => true,
            _ => false,
        };
        if is_shown {
            picture.scene(scene);
        }
    }
    let asked = story.scenes.iter().filter_map(called);
    asked.for_each(|op| picture.operation(op));
    picture.messages(|message| {
        let kind = message.kind.as_str();
        // Show only heartbeats sent for a read, not the periodic ones.
        let is_idle = kind.starts_with("MsgHeartbeat") && !message.is_for_read;
        shown.contains(&kind) && !is_idle
    });
    for violation in world.violations() {
        let Some(proof) = proof::proof(&violation.operations) else { continue };
        let id = |op| world.operation_ids(std::slice::from_ref(op)).first().copied();
        if let (Some(newer), Some(stale)) = (id(proof.newer), id(proof.stale))
            && let (Some(from), Some(to)) = (picture.answer_of(newer), picture.answer_of(stale))
        {
            picture.wrong(from, to, proof.lines());
        }
    }
    picture
}

fn called(scene: &Scene) -> Option<OpId> {
    match &scene.what {
        Happening::Called(op) => Some(*op),
        _ => None,
    }
}

/// Runs a script file and writes its picture and traces into `directory`. For a violation it also
/// writes that violation's trace, log and diagram.
pub(crate) fn run(
    path: &Path,
    rules_off: &[RuleId],
    directory: &Path,
) -> Result<(Played, Vec<PathBuf>)> {
    let name = path.display().to_string();
    let text = std::fs::read_to_string(path).with_context(|| format!("cannot read {name}"))?;
    let watch = Watch { story: 0..u64::MAX, ..Watch::default() };
    let time = watch.time.clone();
    let recorder = Recorder::new(move || time.now_ns(), 0..u64::MAX);
    let played = recorder.record(|| {
        play_with(&text, &[], |config| {
            config.rules = rules_off.iter().fold(config.rules, |on, rule| on.without_id(*rule));
            config.tracer = Tracer::new(RecordedPropagator);
            config.watch = Some(watch.clone());
        })
    });
    let played = played.map_err(|error| crate::args::usage::Usage(format!("{name}: {error}")))?;
    if played.world.is_none() {
        let words = format!("{name}: the script has no command: its first one is `world`");
        return Err(crate::args::usage::Usage(words).into());
    }
    let mut written = Vec::new();
    if let Some(world) = &played.world {
        std::fs::create_dir_all(directory)
            .with_context(|| format!("cannot create {}", directory.display()))?;
        let story = world.story();
        let title = path.file_name().map(|name| name.to_string_lossy().replace('_', " "));
        let title = labels::titled(&title.unwrap_or_default(), rules_off);
        let traces = recorder.take(explain::SERVICE);

        let exported = with_distinct_ids(traces.clone(), &played.text);
        let of_stores = without_clients(exported.clone());
        let analysis = Analysis::from_traces(of_stores.clone(), &Options::default());
        let (graph, heat) = match chart(&story, &analysis, &title) {
            Some(chart) => (chart, Heat::Share),
            None => (diagram(world, &story, OF_SCRIPTS).graph(&title), Heat::default()),
        };
        explain::write_graph_with(&directory.join("script"), &graph, heat, &mut written)?;

        let view = ReaderView::new(&of_stores, &analysis).without_background().traces;
        for (name, traces, format) in [
            ("script.otlp.jsonl", &exported, Format::OtlpJsonLines),
            ("script.jaeger.json", &view, Format::JaegerJson),
        ] {
            let path = directory.join(name);
            format::write_file(traces, &path, format)?;
            written.push(path);
        }

        if let Some(violation) = explain::clearest(&played.violations) {
            let watched = explain::watched(world, traces, violation);
            written.extend(explain::write(directory, &watched, violation, &title)?);
        }
    }
    Ok((played, written))
}

/// Returns the call flow of a story that is too long for a sequence diagram.
fn chart(story: &Story, analysis: &Analysis, title: &str) -> Option<FlowGraph> {
    if story.scenes.iter().filter_map(called).count() <= MAX_DIAGRAM_OPERATIONS {
        return None;
    }

    let mut options = CallFlowOptions::default();
    options.spans.title = title.to_owned();

    // Requests to a node that is down leave no span to draw.
    let mut graph = CallFlow::from_analysis(analysis, &options).ok()?.graph;

    // `slow -o` draws the latency over time. Lease reads take no simulated time, and would leave it empty.
    if let Some(report) = &mut graph.annotations.report {
        report.distribution = None;
    }
    Some(graph)
}

/// Puts a hash of the script (FNV-1a) into the upper half of each trace ID. Every run counts its traces from
/// 1, so Jaeger would otherwise merge the reads of two scripts.
fn with_distinct_ids(mut traces: TraceSet, script: &str) -> TraceSet {
    let hash = script.bytes().fold(0xcbf2_9ce4_8422_2325, |hash: u64, byte| {
        (hash ^ u64::from(byte)).wrapping_mul(0x0000_0100_0000_01b3)
    });

    for span in &mut traces.spans {
        let of_links = span.links.iter_mut().map(|link| &mut link.trace_id);
        for id in of_links.chain([&mut span.trace_id]) {
            // Viewers show only the first digits, so those depend on the trace too.
            id.0 |= u128::from(hash.wrapping_mul(id.0 as u64)) << 64;
        }
    }
    traces
}

/// Removes the simulator's own span around each request, after which Jaeger would name all traces alike.
fn without_clients(mut traces: TraceSet) -> TraceSet {
    let is_client = |span: &Span| span.attribute("sim.op").is_some();
    let clients: BTreeSet<_> =
        traces.spans.iter().filter(|span| is_client(span)).map(|span| span.span_id).collect();

    traces.spans.retain(|span| !is_client(span));
    for span in &mut traces.spans {
        span.parent_span_id.take_if(|parent| clients.contains(parent));
    }
    traces
}

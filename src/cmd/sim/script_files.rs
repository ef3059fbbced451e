//! Writes the picture of a script and its file for Jaeger, from its recorded spans and in bounded memory.

use std::fs::File;
use std::io::BufReader;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};

use anyhow::Result;
use raftlens_analysis::internal::analysis::Replayed;
use raftlens_analysis::internal::prepare::{TraceIds, Wanted};
use raftlens_store_sim::World;
use raftlens_tracer::analysis::{Analysis, Class, Options, analyze};
use raftlens_tracer::format::{self, Format};
use raftlens_tracer::model::TraceSet;
use raftlens_views::internal::jaeger_export::JaegerExport;
use raftlens_viz::{CallFlow, CallFlowOptions, DrawOptions, FlowGraph, Heat};

use super::script_diagram::{Shown, called, diagram};
use crate::output::picture::write_dot_and_svg;
use crate::output::{file, note};

/// The message types in the sequence diagram.
pub(super) const MESSAGES: Shown<'static> = &["MsgTimeoutNow", "MsgReadIndex", "MsgReadIndexResp"];

/// The largest number of operations in a sequence diagram. Each takes about 100 px, so this is three screens.
const MAX_DIAGRAM_OPERATIONS: usize = 24;

/// A large script exports this many slow requests, and as many normal ones. Together they are below the
/// 1,500 results that a search in Jaeger may have.
const SAMPLED_REQUESTS: usize = 500;

/// A script that has run.
pub(super) struct ScriptRun<'a> {
    pub(super) world: &'a World,
    /// The file with its spans.
    pub(super) spans: &'a Path,
    pub(super) title: &'a str,
    /// Whether its spans may not fit in memory.
    pub(super) is_large: bool,
}

/// Returns the paths of all files of the run.
pub(super) fn write(run: &ScriptRun<'_>, directory: &Path) -> Result<Vec<PathBuf>> {
    let (analysis, exported) =
        if run.is_large { analyze_large(run.spans)? } else { analyze_whole(run.spans)? };

    let (graph, heat) = picture(run, &analysis);
    let options = DrawOptions { heat, ..DrawOptions::default() };
    let mut written = write_dot_and_svg(&graph, &options, &directory.join("script"))?;

    let path = directory.join("script.jaeger.json");
    let view = JaegerExport::new(&exported, &analysis).without_background();
    file::write_traces(&path, &view.traces, Format::JaegerJson)?;
    if run.is_large {
        note!(
            "{} has a sample of {} slow and normal requests; `raftlens convert --slow` exports all slow ones",
            path.display(),
            view.reads + view.requests
        );
    }

    written.extend([run.spans.to_owned(), path]);
    Ok(written)
}

fn read(path: &Path) -> Result<TraceSet> {
    Ok(format::read(BufReader::new(File::open(path)?))?.traces)
}

/// Returns the analysis of a file, and all of its spans.
fn analyze_whole(path: &Path) -> Result<(Analysis, TraceSet)> {
    let traces = read(path)?;
    Ok((Analysis::from_traces(traces.clone(), &Options::default()), traces))
}

/// Returns the analysis of a file of any size, and as many of its traces as a browser can load.
fn analyze_large(path: &Path) -> Result<(Analysis, TraceSet)> {
    let mut options = Options::default();
    options.wanted = Some(Wanted { trace: None, all_slow: true });
    let analysis = analyze([path], &options)?;
    let sample = sample(&analysis);
    if !analysis.is_streamed() {
        let mut traces = read(path)?;
        traces.spans.retain(|span| sample.contains(&span.trace_id));
        return Ok((analysis, traces));
    }

    let mut traces = TraceSet::default();
    let replayed = Replayed { traces: Some(&sample), is_verbatim: true };
    analysis.replay(vec![path.into()], replayed, &mut |chunk| {
        traces.append(chunk);
        ControlFlow::Continue(())
    })?;
    Ok((analysis, traces))
}

/// Returns the examples of the findings, and evenly spaced slow and normal requests.
fn sample(analysis: &Analysis) -> TraceIds {
    let (slow, normal): (Vec<_>, Vec<_>) =
        analysis.requests().iter().partition(|request| request.class >= Class::Slow);

    let mut traces = analysis.examples();
    for requests in [slow, normal] {
        let step = requests.len().div_ceil(SAMPLED_REQUESTS).max(1);
        traces.extend(requests.iter().step_by(step).map(|request| request.trace_id));
    }
    traces
}

/// Returns the sequence diagram of a few requests, or else their call flow.
fn picture(run: &ScriptRun<'_>, analysis: &Analysis) -> (FlowGraph, Heat) {
    let has_many = run.is_large
        || run.world.story().scenes.iter().filter_map(called).count() > MAX_DIAGRAM_OPERATIONS;

    // Writes to a node that is down leave no span to draw.
    if has_many && let Some(chart) = chart(run, analysis) {
        let heat = chart.default_heat();
        return (chart, heat);
    }
    (diagram(run.world, &run.world.story(), MESSAGES).graph(run.title), Heat::default())
}

fn chart(run: &ScriptRun<'_>, analysis: &Analysis) -> Option<FlowGraph> {
    let mut options = CallFlowOptions::default();
    options.spans.title = run.title.to_owned();

    let flow = if analysis.is_streamed() {
        CallFlow::from_stream(analysis, &|| Ok(vec![run.spans.into()]), &options)
    } else {
        CallFlow::from_analysis(analysis, &options)
    };

    // `slow -o` draws the latency over time. Lease reads take no simulated time, and would leave it empty.
    let mut graph = flow.ok()?.graph;
    if let Some(report) = &mut graph.annotations.report {
        report.distribution = None;
    }
    Some(graph)
}

//! The demo's charts: one per stage of the read path, and an overview that links to them.

use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result};
use raftlens_model::read_stages::STAGES;
use raftlens_tracer::analysis::Analysis;
use raftlens_tracer::model::TraceSet;
use raftlens_viz::{
    CallFlow, CallFlowError, CallFlowOptions, DrawOptions, Engine, FlowGraph, NodeId, draw,
};

use super::incident::Incident;
use crate::input::generated_charts::{self, GeneratedChart};
use crate::output::paths;
use crate::output::picture::write_dot_and_svg;

/// The name of the overview's files.
const OVERVIEW: &str = "read_path";

/// Returns the charts of the stages of a read.
fn stage_charts() -> Result<Vec<GeneratedChart>> {
    let mut charts = generated_charts::all()?;
    charts.retain(|chart| STAGES.iter().any(|stage| stage.chart == chart.name));
    Ok(charts)
}

/// Returns the names of the files of all charts.
pub(crate) fn names() -> Result<Vec<String>> {
    let stems = stage_charts()?.into_iter().map(|chart| chart.name).chain([OVERVIEW.to_owned()]);
    Ok(stems.flat_map(|stem| [format!("{stem}.dot"), format!("{stem}.svg")]).collect())
}

/// Writes all charts into `out` as DOT and SVG, and returns their paths. Also returns the SVG of the
/// incident's map, or without one of the overview.
pub(crate) fn write(
    traces: &TraceSet,
    analysis: &Analysis,
    incident: Option<&Incident<'_>>,
    out: &Path,
    engine: Engine,
) -> Result<(Vec<PathBuf>, String)> {
    // A chart shows a link that equals its file as a source path, and follows only other links.
    let source_url = Some("./{file}".to_owned());
    let mut options = DrawOptions { engine, source_url, ..DrawOptions::default() };

    let mut written = Vec::new();
    for chart in stage_charts()? {
        let path = out.join(&chart.name);
        let graph = stage(chart, traces);

        let mut graph = graph.with_context(|| format!("cannot build {}", path.display()))?;
        link_source(&mut graph, out);
        written.extend(write_dot_and_svg(&graph, &options, &path)?);
    }

    let overview = overview(traces, analysis, out)?;
    options.heat = overview.default_heat();
    written.extend(write_dot_and_svg(&overview, &options, &out.join(OVERVIEW))?);

    let first = match incident {
        Some(incident) => linked(incident.map(analysis, traces)?, out),
        None => overview,
    };
    options.heat = first.default_heat();
    Ok((written, draw(&first, &options)?))
}

/// Returns the chart of a stage, with a link to the overview.
fn stage(chart: GeneratedChart, traces: &TraceSet) -> Result<FlowGraph, CallFlowError> {
    let mut graph = chart.draw(traces)?;
    graph.annotations.overview = Some("./read_path.svg".to_owned());
    if let Some(report) = &mut graph.annotations.report {
        let sentences = [report.subtitle.as_str(), "Back to the overview"];
        report.subtitle =
            Vec::from_iter(sentences.into_iter().filter(|it| !it.is_empty())).join(". ");
    }
    Ok(graph)
}

/// Makes the source path of each node relative to `out`. Spans name it relative to the repository, so
/// outside a clone there is nothing to link to.
fn link_source(graph: &mut FlowGraph, out: &Path) {
    // Every link begins with `./`, so an absolute path must first climb to the root.
    let to_root = vec![".."; paths::real(out).iter().count().saturating_sub(1)].join("/");
    let from_out = |file: PathBuf| match paths::relative(&file, out) {
        absolute if absolute.starts_with('/') => format!("{to_root}{absolute}"),
        relative => relative,
    };

    let ids: Vec<NodeId> = graph.nodes().map(|(id, _)| id).collect();
    for id in ids {
        let node = graph.node_mut(id);
        let source = node.file.take().map(PathBuf::from).filter(|file| file.is_file());
        node.file = source.map(from_out);
    }
}

/// Returns the map of the reads, with each stage linked to its chart.
fn overview(traces: &TraceSet, analysis: &Analysis, out: &Path) -> Result<FlowGraph> {
    let mut options = CallFlowOptions::default();
    options.title = Some("The read path: click a stage for its chart".to_owned());

    let flow = CallFlow::from_spans(analysis, traces, &[], &options)
        .context("cannot build the map of the reads")?;
    Ok(linked(flow, out))
}

/// Links each stage of a map to its chart.
fn linked(mut flow: CallFlow, out: &Path) -> FlowGraph {
    link_source(&mut flow.graph, out);
    for stage in STAGES {
        flow.link(stage.function, format!("{}.svg", stage.chart));
    }
    flow.link("LocalReader::inspect", "async_snapshot.svg".to_owned());
    flow.graph
}

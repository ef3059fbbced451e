//! The demo's charts: one per stage of the read path, and an overview that links to them.

use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result};
use raftlens_tracer::analysis::Analysis;
use raftlens_tracer::model::TraceSet;
use raftlens_viz::{
    CallFlow, CallFlowOptions, Chart, DotOptions, DrawOptions, Engine, FlowGraph, Format, Heat,
    Options, draw, interactive,
};

use crate::input::charts;
use crate::output;

/// The functions of the overview: identity, the chart that it links to, and a note.
const STAGES: [(&str, &str, &str); 7] = [
    ("RaftKv::async_snapshot", "async_snapshot", "Accepts the read."),
    ("RaftRouter::send", "router_send", "To the region's mailbox."),
    ("Peer::propose", "inspect", "On the Raft thread."),
    ("Peer::inspect", "inspect", "Lease or ReadIndex?"),
    ("Peer::read_local", "read_local", "Serves under the lease."),
    ("Peer::read_index", "read_index", "Confirms leadership."),
    ("Peer::apply_reads", "apply_reads", "Serves the read."),
];

/// Writes all charts into `out` as DOT and SVG, and returns their paths.
pub(crate) fn write(
    traces: &TraceSet,
    analysis: &Analysis,
    out: &Path,
    engine: Engine,
) -> Result<Vec<PathBuf>> {
    let options = DrawOptions { engine, ..DrawOptions::default() };
    let mut written = Vec::new();
    for (name, text) in charts::REFERENCES {
        let context = || format!("cannot build the chart {name}");
        let title = Chart::parse(text).with_context(context)?.title;
        let reference = FlowGraph::from_dot(text.as_bytes(), &DotOptions::default())?;
        let graph = FlowGraph::from_documented(
            traces,
            &reference,
            &Options { title, ..Options::default() },
        );
        let graph = graph.with_context(context)?;
        written.extend(write_chart(&graph.with_phases(&reference), &options, &out.join(name))?);
    }
    // With a template, a browser follows the links instead of showing them as source paths.
    let options =
        DrawOptions { source_url: Some("./{file}".to_owned()), heat: Heat::Share, ..options };
    written.extend(write_chart(&overview(traces, analysis)?, &options, &out.join("read_path"))?);
    Ok(written)
}

/// Returns the call flow of the reads, with each stage linked to its chart.
fn overview(traces: &TraceSet, analysis: &Analysis) -> Result<FlowGraph> {
    let mut options = CallFlowOptions::default();
    options.title =
        Some("A read, from request to response: click a stage for its chart".to_owned());
    options.stage_notes =
        STAGES.map(|(identity, _, note)| (identity.to_owned(), note.to_owned())).into();

    let mut flow = CallFlow::from_spans(analysis, traces, &[], &options)
        .context("cannot build the overview chart")?;
    for (identity, chart, _) in STAGES {
        flow.link(identity, format!("{chart}.svg"), "");
    }

    // The page has the latency over time. Here, it would make all text smaller.
    if let Some(report) = &mut flow.graph.annotations.report {
        report.distribution = None;
    }
    Ok(flow.graph)
}

/// Writes a graph as DOT and as SVG.
fn write_chart(graph: &FlowGraph, options: &DrawOptions, path: &Path) -> Result<Vec<PathBuf>> {
    let mut written = Vec::new();
    for (extension, format) in [("dot", Format::Dot), ("svg", Format::Svg)] {
        let path = path.with_extension(extension);
        let text = draw(graph, &DrawOptions { format, ..options.clone() })?;
        // These files are opened directly in a browser.
        let text = if format == Format::Svg { interactive(&text) } else { text };
        output::write_file(&path, &text)?;
        written.push(path);
    }
    Ok(written)
}

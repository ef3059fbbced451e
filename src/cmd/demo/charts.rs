//! The demo's charts: one per stage of the read path, and an overview that links to them.

use std::collections::HashSet;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result};
use raftlens_tracer::analysis::Analysis;
use raftlens_tracer::model::read_stages::STAGES;
use raftlens_tracer::model::{TraceId, TraceSet};
use raftlens_viz::{
    CallFlow, CallFlowOptions, Chart, DotOptions, DrawOptions, Engine, FlowGraph, Format, Heat,
    NodeId, Options, draw, interactive,
};

use crate::input::charts;
use crate::output::{self, paths};

/// Why the chart of `apply_reads` has another count for it than the overview.
const APPLY_READS_COUNT: &str = "counts calls, one per Ready; the overview counts reads";

/// Writes all charts into `out` as DOT and SVG, and returns their paths.
pub(crate) fn write(
    traces: &TraceSet,
    analysis: &Analysis,
    out: &Path,
    engine: Engine,
) -> Result<Vec<PathBuf>> {
    // A chart shows a link that equals its file as a source path, and follows only other links.
    let source_url = Some("./{file}".to_owned());
    let options = DrawOptions { engine, source_url, ..DrawOptions::default() };

    let reads = without_writes(traces);
    let mut written = Vec::new();
    for (name, text) in charts::REFERENCES {
        let context = || format!("cannot build the chart {name}");
        let title = Chart::parse(text).with_context(context)?.title;
        let reference = FlowGraph::from_dot(text.as_bytes(), &DotOptions::default())?;
        let graph = FlowGraph::from_documented(
            &reads,
            &reference,
            &Options { title, ..Options::default() },
        );

        let mut graph = graph.with_context(context)?.with_phases(&reference);
        if name == "apply_reads" {
            graph.annotations.legend.push(APPLY_READS_COUNT.to_owned());
        }
        link_source(&mut graph, out);
        written.extend(write_chart(&graph, &options, &out.join(name))?);
    }

    let options = DrawOptions { heat: Heat::Share, ..options };
    let overview = overview(traces, analysis, out)?;
    written.extend(write_chart(&overview, &options, &out.join("read_path"))?);
    Ok(written)
}

/// Returns the traces other than writes. Those pass `route` and `propose` too, and would make the
/// counts of a stage differ from the overview's.
fn without_writes(traces: &TraceSet) -> TraceSet {
    let writes = traces.spans.iter().filter(|span| &*span.name == "async_write");
    let writes: HashSet<TraceId> = writes.map(|span| span.trace_id).collect();

    let others = traces.spans.iter().filter(|span| !writes.contains(&span.trace_id));
    TraceSet { resources: traces.resources.clone(), spans: others.cloned().collect() }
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

/// Returns the call flow of the reads, with each stage linked to its chart.
fn overview(traces: &TraceSet, analysis: &Analysis, out: &Path) -> Result<FlowGraph> {
    let mut options = CallFlowOptions::default();
    options.title =
        Some("A read, from request to response: click a stage for its chart".to_owned());
    for stage in STAGES {
        options.stage_notes.push((stage.function.to_owned(), stage.note.to_owned()));
    }

    let mut flow = CallFlow::from_spans(analysis, traces, &[], &options)
        .context("cannot build the overview chart")?;
    link_source(&mut flow.graph, out);
    for stage in STAGES {
        flow.link(stage.function, format!("{}.svg", stage.chart));
    }
    flow.link("LocalReader::inspect", "async_snapshot.svg".to_owned());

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

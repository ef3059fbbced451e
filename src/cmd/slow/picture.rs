//! `raftlens slow -o why.svg`: the incident timeline or the call flow of the first finding.

use std::borrow::Cow;
use std::path::Path;

use anyhow::Result;
use raftlens_analysis::internal::prepare::TraceIds;
use raftlens_model::internal::view::{Key, SpanView as _};
use raftlens_tracer::analysis::{Analysis, Finding, Pattern};
use raftlens_tracer::model::TraceSet;
use raftlens_views::internal::incident::Incident;
use raftlens_viz::internal::read_budget_chart;
use raftlens_viz::{CallFlow, CallFlowOptions, Heat};

use crate::args::usage::Usage;
use crate::output::input_names::short_name;
use crate::output::picture::PictureArgs;

/// Whether the path is a diagram file instead of a directory.
pub(crate) fn is_picture(path: &Path) -> bool {
    let extension = path.extension().and_then(|extension| extension.to_str()).unwrap_or_default();
    !path.is_dir() && ["svg", "png", "pdf", "dot", "mmd"].contains(&extension)
}

/// The pictures of a finding.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Kind {
    /// Request latency over time, above one lane per member, instance or operation.
    Timeline,
    /// The code that the requests ran through.
    CallFlow,
}

/// Draws the first finding. By default a cluster, or a finding about time, gets its timeline, unless
/// the format is a graph's.
pub(crate) fn draw(
    path: &Path,
    kind: Option<Kind>,
    analysis: &mut Analysis,
    inputs: &[&str],
) -> Result<()> {
    let first = analysis.report().findings.iter().position(Finding::is_current);
    let is_graph =
        path.extension().is_some_and(|extension| extension == "dot" || extension == "mmd");
    let is_cluster = Incident::is_of_cluster(analysis, analysis.report().first_finding());
    if is_cluster && kind.map_or(!is_graph, |kind| kind == Kind::Timeline) {
        return write_timeline(path, &Incident::new(analysis, None, first));
    }

    if write_read_budget(path, analysis.report().first_finding())? {
        return Ok(());
    }

    // The same command must work on a day without an incident.
    if is_cluster && !is_graph && first.is_none() && analysis.report().budgets.is_empty() {
        crate::output::diagnostic(format_args!(
            "no incident has a call flow, so the picture is the timeline"
        ));
        return write_timeline(path, &Incident::new(analysis, None, first));
    }

    let has_window = analysis.report().first_finding().is_some_and(is_about_time);
    let kind = kind.or((has_window && !is_graph).then_some(Kind::Timeline));

    let drawn = Drawn::new(analysis, inputs, TraceIds::default())?;
    let (analysis, findings) = (drawn.analysis, &drawn.analysis.report().findings);
    match kind {
        Some(Kind::Timeline) => {
            write_timeline(path, &Incident::new(analysis, Some(drawn.traces()?), first))
        }
        _ => drawn.write(path, drawn.traces()?, findings, &drawn.name),
    }
}

/// Whether a finding is about certain moments. A stall hits whatever code runs, so a call flow cannot
/// show it.
fn is_about_time(finding: &Finding) -> bool {
    finding.service().window.is_some() || finding.service().pattern == Some(Pattern::Standstill)
}

pub(super) fn write_timeline(path: &Path, incident: &Incident) -> Result<()> {
    PictureArgs::to(&path.to_string_lossy()).write_timeline(incident)
}

/// Draws the stages of TiKV's reads, if a finding in its metrics has them. Returns whether it did.
pub(super) fn write_read_budget(path: &Path, finding: Option<&Finding>) -> Result<bool> {
    let Some(graph) = finding.and_then(read_budget_chart) else { return Ok(false) };
    PictureArgs::to(&path.to_string_lossy()).write(&graph, Heat::None, None)?;
    Ok(true)
}

/// The requests that charts show.
pub(super) struct Drawn<'a> {
    pub(super) analysis: &'a Analysis,
    /// All spans, or a random sample if the input exceeded the window.
    spans: Option<Cow<'a, TraceSet>>,
    /// The name of the input, for titles.
    pub(super) name: String,
}

impl<'a> Drawn<'a> {
    /// An input that exceeded the window is read again, for the traces `wanted` and a uniform sample
    /// of the others.
    pub(super) fn new(
        analysis: &'a mut Analysis,
        inputs: &[&str],
        mut wanted: TraceIds,
    ) -> Result<Self> {
        let name = match inputs {
            [first, _, _, _, ..] => format!("{} and {} more", short_name(first), inputs.len() - 1),
            few => few.iter().map(|input| short_name(input)).collect::<Vec<_>>().join(", "),
        };
        let name = if analysis.is_streamed() { format!("a sample of {name}") } else { name };

        wanted.extend(analysis.random_sample());
        crate::input::large_input::load(analysis, inputs, wanted)?;
        let spans = analysis.traces().map(|loaded| analysis.representative(loaded));
        Ok(Drawn { analysis, spans, name })
    }

    /// Returns the spans, unless they are only events and metrics.
    pub(super) fn traces(&self) -> Result<&TraceSet> {
        match self.spans.as_deref() {
            Some(traces) if !traces.spans.iter().all(|span| span.has(Key::LogEvent)) => Ok(traces),
            _ => Err(Usage(format!(
                "-o: {}; their timeline is written as .svg, .png or .pdf",
                raftlens_viz::CallFlowError::NoRequests
            ))
            .into()),
        }
    }

    /// Writes the call flow of some of the spans.
    pub(super) fn write(
        &self,
        path: &Path,
        traces: &TraceSet,
        findings: &[Finding],
        title: &str,
    ) -> Result<()> {
        let mut options = CallFlowOptions::default();
        title.clone_into(&mut options.spans.title);
        let flow = CallFlow::from_spans(self.analysis, traces, findings, &options)?;
        PictureArgs::to(&path.to_string_lossy()).write(&flow.graph, flow.graph.default_heat(), None)
    }
}

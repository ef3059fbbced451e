//! `raftlens slow -o why.svg`: the incident timeline or the call flow of the first finding.

use std::collections::HashSet;
use std::path::Path;

use anyhow::Result;
use raftlens_tracer::analysis::{Analysis, Finding, Options};
use raftlens_tracer::incident::Incident;
use raftlens_tracer::model::{TraceId, TraceSet};
use raftlens_tracer::view::{Key, SpanView as _};
use raftlens_viz::{CallFlow, CallFlowOptions, Heat};

use crate::input_names::short_name;
use crate::output::note;
use crate::picture::PictureArgs;
use crate::usage::Usage;

/// Maximum number of spans that are read again from an input that exceeded the window.
const MAX_SPANS: u64 = 200_000;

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

/// Draws the first finding. By default a cluster gets its timeline, unless the format is a graph's.
pub(crate) fn draw(
    path: &Path,
    kind: Option<Kind>,
    analysis: &Analysis,
    inputs: &[&str],
) -> Result<()> {
    let findings = &analysis.report().findings;
    let first = findings.iter().position(Finding::is_current);
    let is_graph =
        path.extension().is_some_and(|extension| extension == "dot" || extension == "mmd");
    let is_cluster = Incident::is_of_cluster(analysis, analysis.report().first_finding());
    if is_cluster && kind.map_or(!is_graph, |kind| kind == Kind::Timeline) {
        return write_timeline(path, &Incident::new(analysis, None, first));
    }

    let examples =
        findings.iter().flat_map(|finding| finding.examples.iter().chain(&finding.culprits));
    let drawn = Drawn::new(analysis, inputs, &examples.copied().collect())?;
    match kind {
        Some(Kind::Timeline) => {
            write_timeline(path, &Incident::new(analysis, Some(drawn.traces()?), first))
        }
        _ => drawn.write(path, drawn.traces()?, findings, &drawn.name),
    }
}

pub(super) fn write_timeline(path: &Path, incident: &Incident) -> Result<()> {
    PictureArgs::to(&path.to_string_lossy()).write_timeline(incident)
}

/// The requests that charts show.
pub(super) struct Drawn<'a> {
    analysis: &'a Analysis,
    /// The spans and waits of a sample, if the input exceeded the window. Its findings are not used.
    sample: Option<Analysis>,
    /// The name of the input, for titles.
    pub(super) name: String,
}

impl<'a> Drawn<'a> {
    /// An input that exceeded the window is read again, for the traces `wanted` and a uniform sample
    /// of the others.
    pub(super) fn new(
        analysis: &'a Analysis,
        inputs: &[&str],
        wanted: &HashSet<TraceId>,
    ) -> Result<Self> {
        let name = match inputs {
            [first, _, _, _, ..] => format!("{} and {} more", short_name(first), inputs.len() - 1),
            few => few.iter().map(|input| short_name(input)).collect::<Vec<_>>().join(", "),
        };
        if analysis.traces().is_some() {
            return Ok(Drawn { analysis, sample: None, name });
        }

        let one_in = analysis.totals().spans.div_ceil(MAX_SPANS).max(1);
        let sample = Analysis::from_traces(
            read_again(inputs, wanted, one_in, analysis.options())?,
            analysis.options(),
        );
        Ok(Drawn { analysis, sample: Some(sample), name: format!("a sample of {name}") })
    }

    fn retained(&self) -> &Analysis {
        self.sample.as_ref().unwrap_or(self.analysis)
    }

    /// Returns the spans, unless they are only events and metrics.
    pub(super) fn traces(&self) -> Result<&TraceSet> {
        match self.retained().traces() {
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
        let flow = CallFlow::from_spans(self.retained(), traces, findings, &options)?;
        PictureArgs::to(&path.to_string_lossy()).write(&flow.graph, Heat::Share, None)
    }
}

/// Rereads the inputs for the traces `wanted`, and for one in `one_in` of the others.
fn read_again(
    inputs: &[&str],
    wanted: &HashSet<TraceId>,
    one_in: u64,
    options: &Options,
) -> Result<TraceSet> {
    if inputs.contains(&"-") {
        let reason = "an input larger than --window is read twice, so it must be a file";
        return Err(Usage(format!("-o: {reason}")).into());
    }
    // Fibonacci hashing, since some tracers number their traces.
    let hash =
        |id: TraceId| ((id.0 ^ (id.0 >> 64)) as u64).wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 32;
    let mut kept = TraceSet::default();
    let inputs = crate::input::open_all(inputs, &mut options.clone())?;
    let mut open = options.open(inputs)?;
    while let Some(mut batch) = open.next_batch()? {
        batch.spans.retain(|span| {
            wanted.contains(&span.trace_id) || hash(span.trace_id).is_multiple_of(one_in)
        });
        if !batch.spans.is_empty() {
            kept.append(batch);
        }
        if kept.spans.len() as u64 > 2 * MAX_SPANS {
            note!("-o: only the first {} spans are drawn", kept.spans.len());
            break;
        }
    }

    Ok(kept)
}

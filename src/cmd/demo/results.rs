//! Writes the demo's output: a start page, an HTML report, charts, the raw traces, their Jaeger export, and the
//! Jaeger export of only the slow reads.

use std::cmp::Reverse;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result};
use raftlens_tracer::analysis::{Analysis, Population};
use raftlens_tracer::format;
use raftlens_tracer::model::{TraceId, TraceSet};
use raftlens_views::internal::jaeger_export::JaegerExport;
use raftlens_views::internal::selection::{Selected, Selection, Slow, typical_traces};
use raftlens_viz::Engine;
use raftlens_viz::page::Page;
use raftlens_viz::sequence::{self, Sequence};

use super::faults::Fault;
use super::incident::Incident;
use super::index::Index;
use crate::output::{self, MAX_PAGE_BYTES};

/// File name of the page that links to all other files.
pub(crate) const INDEX: &str = "index.html";
/// File name of the HTML report.
pub(crate) const PAGE: &str = "report.html";
/// File name of the sequence diagram of a slow read.
pub(crate) const SLOW_READ: &str = "slow_read.svg";
/// File name of the recorded spans.
pub(crate) const TRACES: &str = "traces.otlp.jsonl";
/// File name of all requests, in the Jaeger export.
const REQUESTS: &str = "traces.jaeger.json";
/// File name of the slow reads, in the Jaeger export.
pub(crate) const SLOW_READS: &str = "slow_reads.jaeger.json";
/// Number of slowest reads that are always included.
const SLOWEST_READS: usize = 50;

/// Returns the names of all files that a demo may write.
pub(crate) fn names() -> Result<Vec<String>> {
    let mut names = super::charts::names()?;
    names.extend([INDEX, PAGE, SLOW_READ, TRACES, REQUESTS, SLOW_READS].map(str::to_owned));
    Ok(names)
}

/// Writes each file atomically into `out`, and returns the paths in order. `view` is the reader
/// view of `traces`.
pub(crate) fn write(
    traces: &TraceSet,
    analysis: Analysis,
    view: &JaegerExport,
    faults: &[Fault],
    out: &Path,
    engine: Engine,
) -> Result<Vec<PathBuf>> {
    let mut written = vec![out.join(INDEX), out.join(PAGE)];
    let incident = Incident::find(&analysis, faults);
    let incident = incident.as_ref();
    let (charts, map) = super::charts::write(traces, &analysis, incident, out, engine)?;

    let diagram = match incident {
        Some(incident) => Some(incident.diagram.clone()),
        None => Sequence::new(&analysis, None),
    };
    let has_diagram = diagram.is_some();
    #[cfg(feature = "sim")]
    let what_if = super::what_if::html(incident, traces)?;
    #[cfg(not(feature = "sim"))]
    let what_if = String::new();
    let index =
        Index { analysis: &analysis, view, faults, incident, what_if, map: &map, has_diagram };
    output::file::write(&out.join(INDEX), index.html())?;
    if let Some(diagram) = diagram {
        let path = out.join(SLOW_READ);
        output::file::write(&path, sequence::svg(&diagram))?;
        written.push(path);
    }
    written.extend(charts);
    let selection = Selection { slow: Some(Slow::Usual), ..Selection::default() };
    // If a whole class of reads was slow, the slowest are not outliers, but users still want them.
    let mut selected = Selected::slow(&analysis);
    selected.traces.extend(slowest_reads(&analysis).chain(typical_traces(&analysis)));
    for write in analysis.requests().iter().filter(|it| it.population == Population::Writes) {
        selected.traces.remove(&write.trace_id);
    }
    selected.traces.extend(incident.map(|incident| incident.read.trace_id));

    let mut exported = traces.clone();
    selection.annotator(&selected, &analysis).annotate(&mut exported);
    let mut slow = selected.only(JaegerExport::new(&exported, &analysis).traces);
    for span in &mut slow.spans {
        span.links.retain(|link| selected.traces.contains(&link.trace_id));
    }
    let requests = view.clone().without_background().traces;
    for (name, traces, form) in [
        (TRACES, traces, format::Format::OtlpJsonLines),
        (REQUESTS, &requests, format::Format::JaegerJson),
        (SLOW_READS, &slow, format::Format::JaegerJson),
    ] {
        let path = out.join(name);
        output::file::write_traces(&path, traces, form)?;
        written.push(path);
    }

    let mut page = Page::new("raftlens demo");
    page.show(analysis);
    output::file::write(
        &out.join(PAGE),
        &page.file(MAX_PAGE_BYTES).context("cannot export the page")?,
    )?;
    Ok(written)
}

/// Trace IDs of the slowest reads.
fn slowest_reads(analysis: &Analysis) -> impl Iterator<Item = TraceId> {
    let mut reads: Vec<_> = analysis
        .requests()
        .iter()
        .filter(|request| request.population == Population::Reads)
        .collect();
    reads.sort_by_key(|read| Reverse(read.duration_ns));
    reads.into_iter().take(SLOWEST_READS).map(|read| read.trace_id)
}

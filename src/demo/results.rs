//! What a demonstration leaves behind: a page of its requests, the charts of what ran, and its traces: as
//! they were recorded, as people want to open them, and of the latter the slow reads alone.

use std::cmp::Reverse;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result};
use raftlens_tracer::format;
use raftlens_tracer::model::{Span, TraceId, TraceSet};
use raftlens_tracer::reader_view::ReaderView;
use raftlens_tracer::selection::{Selection, Slow};
use raftlens_tracer::sorting::Order as _;
use raftlens_viz::Engine;
use raftlens_viz::page::Page;

use crate::output;
use crate::view::MAX_PAGE_BYTES;

/// All requests on one page, for a browser.
pub(crate) const PAGE: &str = "report.html";
/// The slow reads, as people want to open them.
pub(crate) const SLOW_READS: &str = "slow_reads.jaeger.json";
/// So many of them are there in any case.
const SLOWEST_READS: usize = 50;

/// Writes everything into `out`, each file whole or not at all; the paths in the order of writing.
/// `view` is the reader's view of `traces`.
pub(crate) fn write(
    traces: &TraceSet,
    view: &ReaderView,
    out: &Path,
    engine: Engine,
) -> Result<Vec<PathBuf>> {
    let mut page = Page::new("raftlens demo");
    page.add(traces.clone());
    let path = out.join(PAGE);
    output::write_file(&path, &page.file(MAX_PAGE_BYTES).context("the page")?)?;
    let mut written = vec![path];
    written.extend(super::charts::write(traces, out, engine)?);
    let selection = Selection { slow: Some(Slow::Usual), ..Selection::default() };
    let mut selected = selection.of(traces);
    // Where whole kinds of reads were slow, the slowest are nothing unusual, and still what people look for.
    selected.traces.extend(slowest_reads(&view.traces));
    let mut slow = selected.only(view.traces.clone());
    for span in &mut slow.spans {
        span.links.retain(|link| selected.traces.contains(&link.trace_id));
    }
    let requests = view.clone().without_background().traces;
    for (name, traces, form) in [
        ("traces.otlp.jsonl", traces, format::Format::OtlpJsonLines),
        ("traces.jaeger.json", &requests, format::Format::JaegerJson),
        (SLOW_READS, &slow, format::Format::JaegerJson),
    ] {
        let path = out.join(name);
        format::write_file(traces, &path, form)?;
        written.push(path);
    }
    Ok(written)
}

/// The traces of the slowest reads whose cause is told.
fn slowest_reads(view: &TraceSet) -> impl Iterator<Item = TraceId> {
    let mut reads: Vec<&Span> =
        view.spans.iter().filter(|span| span.text("cause").is_some()).collect();
    reads.order_by_key(|span| Reverse(span.duration_ns()));
    reads.into_iter().take(SLOWEST_READS).map(|span| span.trace_id)
}

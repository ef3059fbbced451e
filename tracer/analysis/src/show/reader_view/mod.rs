//! The reader's view: traces redrawn to show where each request waited.
//!
//! A read is recorded as function spans of a few microseconds each, with no span for its waits.
//! This view replaces them with the result of [`explain`](crate::explain):
//!
//! - a root span named after the read mode, with the verdict and evidence as attributes;
//! - a bar (a synthetic span) for each interval, including waits, so that the bars cover the read;
//! - under a wait, its details: the voters of a quorum, or the concurrent work of a Raft thread;
//! - a service for each store, so that viewers can colour and filter by store.
//!
//! Other store requests, such as writes, become the stages of their critical path. Spans of other
//! programs are unchanged.
//!
//! The conversion is lossless. The recorded spans are embedded in the root span (see
//! [`enclosed`](crate::show::viewer::enclosed)), and every reader in
//! [`format`](mod@raftlens_formats::format) extracts them. A file in this view therefore gives the
//! same charts and verdicts as the recording.
//!
//! `read.rs` draws a read, `round.rs` its heartbeat round, and `request.rs` other requests.
//! `owners.rs` assigns spans to requests, `builder.rs` builds the output spans, `names.rs` names
//! them, and `background.rs` hides background work.

mod background;
mod builder;
mod names;
mod owners;
mod read;
mod request;
mod round;

use std::collections::HashMap;
use std::path::Path;

use builder::{Services, TraceBuilder, US};
use foldhash::fast::RandomState;
use owners::Owners;
use raftlens_formats::format::{self, Format, WriteFileError};
use raftlens_model::assemble::Assembly;
use raftlens_model::{Span, SpanId, TraceId, TraceSet};
use read::ReadVerdict;

use crate::detect::raft::verdict::judge;
use crate::prepare::clocks;
use crate::report::verdicts::ReadVerdicts;
use crate::show::raft_requests::RaftRequests;
use crate::show::viewer::enclosed::{SCOPE, enclose};

pub use names::{cause_label, wait_label};

/// Minimum duration of a read that gets a verdict: the lowest threshold of `raftlens slow`.
const VERDICT_MIN_NS: u64 = 1_000_000;

/// Traces redrawn for a viewer; see the [module](self).
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ReaderView {
    /// The spans to display.
    pub traces: TraceSet,
    /// The number of reads drawn.
    pub reads: usize,
    /// The number of other store requests drawn.
    pub requests: usize,
    /// The number of recorded spans that the drawn spans replace and embed.
    pub recorded_spans: usize,
}

impl ReaderView {
    /// Hides the background work of Raft threads, whose traces would bury the requests in a
    /// viewer's list. Its recorded spans are embedded in the preceding request.
    #[must_use]
    pub fn without_background(mut self) -> ReaderView {
        let hidden = background::hide(&mut self.traces);
        self.requests = self.requests.saturating_sub(hidden);
        self
    }
}

/// Builds the reader's view of recorded traces.
///
/// ```
/// # let file = include_bytes!("../../../../fuzz/seeds/otlp_lines/three.jsonl");
/// # mod raftlens_tracer { pub use {raftlens_analysis::show::*, raftlens_formats::format}; }
/// use raftlens_tracer::{format, reader_view::reader_view, viewer};
///
/// let recorded = format::read(&file[..])?.traces;
/// let view = reader_view(&recorded);
/// for fault in viewer::check(&view.traces) {
///     eprintln!("span {}: a viewer could not show it", fault.span_id);
/// }
/// format::write(&view.traces, std::io::sink(), format::Format::JaegerJson)?;
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
pub fn reader_view(recorded: &TraceSet) -> ReaderView {
    let mut corrected = recorded.clone();
    clocks::correct(&mut corrected);
    let assembly = Assembly::new(&corrected);
    let requests = RaftRequests::new(&assembly);
    let all = &requests.all;
    let roots: Vec<usize> = all.iter().map(|read| read.root).collect();
    let owners = Owners::new(&assembly, &roots);
    if all.is_empty() && owners.others.is_empty() {
        return ReaderView { traces: recorded.clone(), ..ReaderView::default() };
    }
    let verdicts = ReadVerdicts::new(recorded.clone());
    let of_requests = owners.spans(&recorded.spans);
    let mut view = ReaderView::default();
    let mut services = Services::new(&recorded.resources);
    for read in all {
        let usual = requests.baseline(read);
        let span = corrected.spans.get(read.root);
        let (Some(span), Some(spans)) = (span, of_requests.get(&read.root)) else { continue };
        // Viewers show whole microseconds, so the read may appear up to 1 µs longer.
        let shown_ns = read.duration_ns.saturating_add(US - 1);
        let needs_verdict = shown_ns >= VERDICT_MIN_NS || read.facts.error.is_some();
        let verdict = match verdicts.get(span) {
            Some(judged) => Some((judged.verdict.clone(), judged.is_slow)),
            None => needs_verdict.then(|| (judge(read, usual), read.facts.logged.is_some())),
        };
        // Use the end time, because viewers sort events by timestamp.
        let events = enclose(recorded, spans, span.end_ns);
        let verdict = verdict.map(|(verdict, is_slow)| ReadVerdict { verdict, is_slow });
        let timed_out = read::with_leader(read, verdict.as_ref(), usual);
        let read = timed_out.as_ref().unwrap_or(read);
        let root = read::root(span, read, verdict.as_ref(), events);
        let cause = verdict.map(|judged| judged.verdict.cause);
        read::draw(&mut TraceBuilder::begin(&mut services, root, read.facts.store), read, cause);
        match read.facts.is_write() && read.facts.logged.is_none() {
            true => view.requests += 1,
            false => view.reads += 1,
        }
        view.recorded_spans += spans.len();
    }
    for root in &owners.others {
        let span = corrected.spans.get(*root);
        let (Some(span), Some(spans)) = (span, of_requests.get(root)) else { continue };
        let events = enclose(recorded, spans, span.end_ns);
        request::draw(&mut services, &assembly, (*root, span), events);
        view.requests += 1;
        view.recorded_spans += spans.len();
    }
    for (at, (span, corrected)) in recorded.spans.iter().zip(&corrected.spans).enumerate() {
        if owners.owner(at).is_none() {
            services.keep(recorded, span, corrected);
        }
    }
    view.traces = services.traces;
    redirect_links(&mut view.traces, recorded, &owners);
    view
}

/// Redirects links from recorded spans to the root span of the request that replaced them.
fn redirect_links(view: &mut TraceSet, recorded: &TraceSet, owners: &Owners) {
    let links = || view.spans.iter().filter(|span| is_drawn(span)).flat_map(|span| &span.links);
    let mut shown: HashMap<(TraceId, SpanId), Option<SpanId>, RandomState> =
        links().map(|link| ((link.trace_id, link.span_id), None)).collect();
    for (at, span) in recorded.spans.iter().enumerate() {
        if let Some(place) = shown.get_mut(&(span.trace_id, span.span_id)) {
            let root = owners.owner(at).and_then(|root| recorded.spans.get(root));
            *place = Some(root.unwrap_or(span).span_id);
        }
    }
    for span in view.spans.iter_mut().filter(|span| is_drawn(span)) {
        span.links.retain_mut(|link| {
            let root = shown.get(&(link.trace_id, link.span_id)).copied().flatten();
            link.span_id = root.unwrap_or(link.span_id);
            root.is_some()
        });
    }
}

fn is_drawn(span: &Span) -> bool {
    *span.scope_name == *SCOPE
}

/// Writes a trace file like [`format::write_file`]. Jaeger JSON gets the reader's view; other
/// formats get the recorded spans.
///
/// # Errors
///
/// [`WriteFileError`], which names the file.
pub fn write_file(recorded: &TraceSet, path: &Path, format: Format) -> Result<(), WriteFileError> {
    match format {
        Format::JaegerJson => {
            let view = reader_view(recorded).without_background();
            format::write_file(&view.traces, path, format)
        }
        _ => format::write_file(recorded, path, format),
    }
}

//! The reader's view: a trace as people want to open it.
//!
//! A read is recorded as the functions that ran for it, each some microseconds long, and nothing has a
//! bar for what the read waited for. Here that becomes what [`explain`](crate::explain) says of it:
//!
//! - a root whose name says how it was served, with the verdict and its evidence in its tags;
//! - a bar for each stretch of its time, waits among them, which together cover it;
//! - below a wait what it was about: the voters of a quorum, what a raft thread did meanwhile;
//! - a service for each store, so that viewers give it a colour and can filter by it.
//!
//! Other requests of a store, such as writes, become the stages of their critical path. Spans of other
//! programs stay as they are.
//!
//! Nothing is lost: what was recorded is packed into the root (see
//! [`enclosed`](crate::show::viewer::enclosed)), and every reader of [`format`](mod@raftlens_formats::format) takes it out
//! again. So a file of this view gives the same charts and verdicts as the record.
//!
//! `read.rs` draws a read, `round.rs` its quorum, `request.rs` other requests; `owners.rs` says which spans belong to which;
//! `sheet.rs` is what they draw on, `words.rs` what things are called. `background.rs` takes what nobody
//! asked for out of sight.

mod background;
mod owners;
mod read;
mod request;
mod round;
mod sheet;
mod words;

use std::collections::HashMap;
use std::path::Path;

use foldhash::fast::RandomState;

use crate::explain::logged::Logs;
use crate::explain::verdict::Usual;
use crate::explain::{Attribution, attribute, clocks, judge, reads, slow_from_ns};
use crate::show::viewer::enclosed::{SCOPE, enclose};
use raftlens_formats::format::{self, Format, WriteFileError};
use raftlens_model::assemble::Assembly;
use raftlens_model::{Span, SpanId, TraceId, TraceSet};

use owners::Owners;
use read::Told;
use sheet::{Services, Sheet, US};

/// From this duration on a read is told why it took so long; the least that `raftlens slow` calls slow.
const TOLD_FROM_NS: u64 = 1_000_000;

/// Traces as people want to open them; see the [module](self).
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ReaderView {
    /// The spans to be shown.
    pub traces: TraceSet,
    /// How many reads were drawn.
    pub reads: usize,
    /// How many other requests of a store were.
    pub requests: usize,
    /// How many recorded spans the drawn ones stand for, and have packed in them.
    pub recorded_spans: usize,
}

impl ReaderView {
    /// Takes the work that raft threads did for nobody in particular out of sight: viewers list it trace
    /// by trace, and bury the requests in it. Its record goes into the request that began before it.
    #[must_use]
    pub fn without_background(mut self) -> ReaderView {
        let hidden = background::hide(&mut self.traces);
        self.requests = self.requests.saturating_sub(hidden);
        self
    }
}

/// Draws what was recorded as people want to open it.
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
    let all: Vec<Attribution> =
        reads(&assembly).into_iter().filter_map(|root| attribute(&assembly, root)).collect();
    let usual = Usual::of(&all).with_logs(Logs::of(&corrected));
    let limits = slow_from_ns(&all);
    let roots: Vec<usize> = all.iter().map(|read| read.root).collect();
    let owners = Owners::new(&assembly, &roots);
    if all.is_empty() && owners.others.is_empty() {
        return ReaderView { traces: recorded.clone(), ..ReaderView::default() };
    }
    let of_requests = owners.spans(&recorded.spans);
    let mut view = ReaderView::default();
    let mut services = Services::new(&recorded.resources);
    for read in &all {
        let span = corrected.spans.get(read.root);
        let (Some(span), Some(spans)) = (span, of_requests.get(&read.root)) else { continue };
        // It is shown in whole microseconds, and may look that much longer.
        let shown_ns = read.duration_ns.saturating_add(US - 1);
        let is_told = shown_ns >= TOLD_FROM_NS || read.facts.error.is_some();
        let verdict = is_told.then(|| judge(read, &usual));
        // At the end, since viewers list events by their times.
        let events = enclose(recorded, spans, span.end_ns);
        let is_slow = read.facts.logged.is_some()
            || limits.get(&read.facts.asked).is_some_and(|limit| read.duration_ns >= *limit);
        let verdict = verdict.map(|verdict| Told { verdict, is_slow });
        let root = read::root(span, read, verdict.as_ref(), events);
        let cause = verdict.map(|told| told.verdict.cause);
        read::draw(&mut Sheet::begin(&mut services, root, read.facts.store), read, cause);
        view.reads += 1;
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
        if owners.of(at).is_none() {
            services.keep(recorded, span, corrected);
        }
    }
    view.traces = services.traces;
    lead_to_what_is_shown(&mut view.traces, recorded, &owners);
    view
}

/// Links lead to recorded spans; what is shown of those is the request that they were for.
fn lead_to_what_is_shown(view: &mut TraceSet, recorded: &TraceSet, owners: &Owners) {
    let links = || view.spans.iter().filter(|span| is_drawn(span)).flat_map(|span| &span.links);
    let mut shown: HashMap<(TraceId, SpanId), Option<SpanId>, RandomState> =
        links().map(|link| ((link.trace_id, link.span_id), None)).collect();
    for (at, span) in recorded.spans.iter().enumerate() {
        if let Some(place) = shown.get_mut(&(span.trace_id, span.span_id)) {
            let root = owners.of(at).and_then(|root| recorded.spans.get(root));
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

/// Writes a trace file as [`format::write_file`] does, and for people where people look: Jaeger JSON
/// has the reader's view, other formats what was recorded.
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

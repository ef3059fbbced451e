//! The Jaeger export: traces redrawn to show where each request waited.
//!
//! A read is recorded as function spans of a few microseconds each, with no span for its waits.
//! This view keeps its five stages, and adds the result of the analysis:
//!
//! - the root span, `async_snapshot`, has the read mode and the verdict on a slow read as tags;
//! - the first row of a slow or failed read names its cause;
//! - `route`, `propose`, `inspect` and `apply_reads` follow, as far as the read passed them;
//! - a bar (a synthetic span) for each wait between them, so that the bars cover the read;
//! - under a wait, its details: the voters of a quorum, or the concurrent work of a Raft thread;
//! - a service for each store, so that viewers can colour and filter by store.
//!
//! Other store requests, such as writes, become the stages of their critical path. Spans of other
//! programs are unchanged.
//!
//! The conversion loses nothing but secrets. The recorded spans are embedded in the root span (see
//! [`enclosed`](crate::viewer::enclosed)), and every reader in
//! [`format`](mod@raftlens_formats::internal::format) extracts them. A file in this view therefore gives the
//! same charts and verdicts as the recording.
//!
//! `attempts.rs` draws a request, `read.rs` each attempt, `stages.rs` its stages, `round.rs` its heartbeat round, `verdict.rs` its
//! cause, and `request.rs` other requests.
//! `owners.rs` assigns spans to requests, `builder.rs` builds the output spans, `names.rs` names
//! them, `resolution.rs` fits them to whole microseconds, and `background.rs` hides background work.

mod attempts;
mod background;
mod bar_facts;
mod builder;
mod client_side;
mod names;
mod owners;
mod read;
mod request;
mod resolution;
mod round;
mod stages;
mod verdict;

use std::collections::{BTreeMap, HashMap};
use std::path::Path;

use foldhash::fast::RandomState;
use raftlens_analysis::internal::attribution::{
    Attribution, Timelines, is_read, is_store_span, is_write,
};
use raftlens_analysis::{Analysis, Finding, Options, Request, Retain};
use raftlens_formats::internal::format;
use raftlens_formats::internal::format::enclosed::{Embedding, SCOPE};
use raftlens_formats::{Format, WriteFileError};
use raftlens_model::internal::assemble::Assembly;
use raftlens_model::redact::Redaction;
use raftlens_model::{Span, SpanId, Status, TraceId, TraceSet};

use crate::attempts::ShownAttempt;
use builder::{Services, TraceBuilder};
use owners::Owners;

pub(crate) use bar_facts::{AckOrder, BarFacts, BarKind};
pub(crate) use round::queued_from;

/// The attribute of a slow request that has the row of its cause in the table of `raftlens slow`.
const ROW: &str = "cause.in_all";

/// Traces redrawn for a viewer; see its module.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct JaegerExport {
    /// The spans to display.
    pub traces: TraceSet,
    /// The number of reads drawn.
    pub reads: usize,
    /// The number of other store requests drawn.
    pub requests: usize,
    /// The number of recorded spans that the drawn spans replace and embed.
    pub recorded_spans: usize,
}

impl JaegerExport {
    /// Draws recorded spans by their analysis.
    pub fn new(recorded: &TraceSet, analysis: &Analysis) -> JaegerExport {
        JaegerExport::with_embedding(recorded, analysis, Embedding::COMPACT)
    }

    /// The same, with another way to embed the recorded spans.
    pub fn with_embedding(
        recorded: &TraceSet,
        analysis: &Analysis,
        embedding: Embedding<'_>,
    ) -> JaegerExport {
        let corrected = on_corrected_clocks(recorded, analysis);
        draw(recorded, &corrected, analysis, Audience::Viewer, embedding)
    }

    /// Draws any part of the spans that an analysis retained, for an output that states the causes itself.
    pub fn from_retained(traces: &TraceSet, analysis: &Analysis) -> JaegerExport {
        draw(traces, traces, analysis, Audience::Report, Embedding::COMPACT)
    }

    /// Hides the background work of Raft threads, whose traces would bury the requests in a
    /// viewer's list. Its recorded spans are embedded in the preceding request.
    #[must_use]
    pub fn without_background(mut self) -> JaegerExport {
        let hidden = background::hide(&mut self.traces);
        self.requests = self.requests.saturating_sub(hidden);
        self
    }
}

/// Analyzes recorded traces, and builds their Jaeger export. Its secrets are redacted, also in the
/// embedded spans.
///
/// ```
/// # let file = include_bytes!("../../../../tests/fuzz/seeds/otlp_lines/three.jsonl");
/// use raftlens_formats as format;
/// use raftlens_views::internal::{jaeger_export::jaeger_export, viewer};
///
/// let recorded = format::read(&file[..])?.traces;
/// let view = jaeger_export(&recorded);
/// for fault in viewer::check(&view.traces) {
///     eprintln!("span {}: a viewer could not show it", fault.span_id);
/// }
/// format::write(&view.traces, std::io::sink(), format::Format::JaegerJson)?;
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
pub fn jaeger_export(recorded: &TraceSet) -> JaegerExport {
    let recorded = &*Redaction::SECRETS.applied_to(recorded);
    if !recorded.spans.iter().any(is_store_span) {
        return unchanged(recorded);
    }

    let mut options = Options::embedded();
    options.retain = Retain::Chart;
    JaegerExport::new(recorded, &Analysis::from_traces(recorded.clone(), &options))
}

fn unchanged(recorded: &TraceSet) -> JaegerExport {
    JaegerExport { traces: recorded.clone(), ..JaegerExport::default() }
}

/// Moves recorded spans as the clock correction of their analysis did. Its repairs change durations,
/// and are not applied: a viewer should show what the instrumentation does.
fn on_corrected_clocks(recorded: &TraceSet, analysis: &Analysis) -> TraceSet {
    let mut corrected = recorded.clone();
    if analysis.is_streamed() {
        analysis.correct_clocks(&mut corrected);
        return corrected;
    }

    let analyzed = analysis.traces().into_iter().flat_map(|traces| &traces.spans);
    let analyzed: HashMap<_, &Span, RandomState> =
        analyzed.map(|span| ((span.trace_id, span.span_id, span.duration_ns()), span)).collect();

    for span in corrected.spans.iter_mut().filter(|span| span.start_ns <= span.end_ns) {
        if let Some(moved) = analyzed.get(&(span.trace_id, span.span_id, span.duration_ns())) {
            (span.start_ns, span.end_ns) = (moved.start_ns, moved.end_ns);
            span.events.clone_from(&moved.events);
        }
    }
    corrected
}

/// Who shows the view.
#[derive(Clone, Copy, PartialEq)]
enum Audience {
    /// A trace viewer, which has only the spans to tell a cause or a failure by.
    Viewer,
    /// An output of raftlens, which states those itself.
    Report,
    /// The sequence diagram, which takes every bar with its facts.
    Lifelines,
}

/// The stages and waits of one read or write.
pub(crate) struct WaitSpans {
    /// Its bars. The root span comes first.
    pub(crate) traces: TraceSet,
    pub(crate) facts: HashMap<SpanId, BarFacts, RandomState>,
}

impl WaitSpans {
    /// Draws a request whose waits are `read`, and whose recorded spans are in `assembly`.
    pub(crate) fn new(assembly: &Assembly<'_>, request: &Request, read: &Attribution) -> WaitSpans {
        let recorded = assembly.traces();
        let root = read::root(&recorded.spans[read.root], request, None, read, Vec::new());

        let mut services = Services::new(&recorded.resources, Audience::Lifelines);
        let mut builder = TraceBuilder::begin(&mut services, root, read.facts.store);
        attempts::draw(&mut builder, assembly, read, request);
        WaitSpans { traces: services.traces, facts: services.facts }
    }

    /// Draws one attempt of a retried request, as if it were the whole.
    pub(crate) fn of_attempt(
        assembly: &Assembly<'_>,
        request: &Request,
        attempt: &ShownAttempt<'_>,
    ) -> WaitSpans {
        let (recorded, read) = (assembly.traces(), attempt.waits);
        let root = read::root(&recorded.spans[read.root], request, None, read, Vec::new());

        let mut services = Services::new(&recorded.resources, Audience::Lifelines);
        let mut builder = TraceBuilder::begin(&mut services, root, read.facts.store);
        let (root, context) = (builder.root(), attempts::context(attempt, request));
        read::draw(&mut builder, root, read, &stages::find(assembly, read.root), context);
        WaitSpans { traces: services.traces, facts: services.facts }
    }
}

/// Draws the requests of `recorded`. `corrected` has the same spans on corrected clocks.
fn draw(
    recorded: &TraceSet,
    corrected: &TraceSet,
    analysis: &Analysis,
    audience: Audience,
    embedding: Embedding<'_>,
) -> JaegerExport {
    let assembly = Assembly::new(corrected);
    let unretained = unretained_requests(analysis, &assembly);
    let in_store =
        corrected.spans.iter().enumerate().filter(|(_, span)| is_read(*span) || is_write(*span));
    let mut in_store: Vec<(usize, &Request)> = in_store
        .filter_map(|(at, span)| Some((at, analysis.store_request(span).or(unretained.get(&at))?)))
        .collect();
    in_store.sort_by_key(|(at, _)| is_write(&corrected.spans[*at]));

    let roots: Vec<usize> = in_store.iter().map(|(at, _)| *at).collect();
    let owners = Owners::new(&assembly, &roots);
    if roots.is_empty() && owners.others.is_empty() {
        return unchanged(recorded);
    }

    // Compression is the slowest step. Viewers sort events by timestamp, so these get the end time.
    let of_requests = owners.spans(&recorded.spans);
    let enclosed = analysis.options().threads.map(&roots, |at| {
        let spans = of_requests.get(at).map_or(&[][..], Vec::as_slice);
        embedding.enclose(recorded, spans, corrected.spans[*at].end_ns)
    });

    // Reads and writes become their stages and waits.
    let mut view = JaegerExport::default();
    let mut services = Services::new(&recorded.resources, audience);
    for ((at, request), events) in in_store.into_iter().zip(enclosed) {
        let span = &corrected.spans[at];
        let (Some(waits), Some(spans)) =
            (read::waits(request, &assembly, span), of_requests.get(&at))
        else {
            continue;
        };

        // A search for a label must find what the report counts under it, so the ordinary tail has none.
        let finding = request.findings.first().and_then(|at| analysis.report().findings.get(*at));
        let explanation = read::explanation(request).filter(|_| !request.is_tail());
        let label = explanation.map(|own| finding.map_or(own.label, |finding| finding.label));

        let mut root = read::root(span, request, label, &waits, events);
        root.attributes
            .extend(finding.and_then(Finding::size).map(|size| builder::text(ROW, size)));

        // Viewers mark a failure by the status, which a store may not have set.
        if let Some(error) = waits.facts.error.clone()
            && root.status == Status::Unset
            && audience == Audience::Viewer
        {
            root.status = Status::Error(error);
        }
        let mut builder = TraceBuilder::begin(&mut services, root, waits.facts.store);

        if audience == Audience::Viewer {
            if let Some(missed) = request.missed_write() {
                verdict::draw_missed_write(&mut builder, missed);
            }
            if let Some((cause, label)) = explanation.zip(label) {
                verdict::draw(&mut builder, cause, label, waits.facts.store);
            }
        }
        attempts::draw(&mut builder, &assembly, &waits, request);
        builder.finish();

        if is_write(span) {
            view.requests += 1;
        } else {
            view.reads += 1;
        }
        view.recorded_spans += spans.len();
    }

    // The other work of stores becomes its stages, and the spans of other programs stay.
    for root in &owners.others {
        let span = corrected.spans.get(*root);
        let (Some(span), Some(spans)) = (span, of_requests.get(root)) else { continue };
        let events = embedding.enclose(recorded, spans, span.end_ns);
        request::draw(&mut services, &assembly, (*root, span), events);
        view.requests += 1;
        view.recorded_spans += spans.len();
    }
    for (at, (span, corrected)) in recorded.spans.iter().zip(&corrected.spans).enumerate() {
        if owners.owner(at).is_none() {
            services.keep(recorded, span, corrected, embedding);
        }
    }
    view.traces = services.traces;
    redirect_links(&mut view.traces, recorded, &owners);
    view
}

/// Returns the reads and writes that a streamed analysis did not retain, by the index of their span.
fn unretained_requests(analysis: &Analysis, assembly: &Assembly<'_>) -> BTreeMap<usize, Request> {
    let mut requests = analysis.unretained_requests(assembly);
    if requests.is_empty() {
        return requests;
    }

    // The names of their acks depend on the recorded quorum.
    let mut timelines = Timelines::default();
    timelines.observe(std::slice::from_ref(assembly));
    for request in requests.values_mut().filter_map(|request| request.in_store.as_mut()) {
        request.quorums = timelines.quorums_of(&request.waits);
    }
    requests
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

/// Writes a trace file like [`format::write_file`]. Jaeger JSON gets the Jaeger export, which is
/// redacted; other formats get the recorded spans.
///
/// # Errors
///
/// [`WriteFileError`], which names the file.
pub fn write_file(recorded: &TraceSet, path: &Path, format: Format) -> Result<(), WriteFileError> {
    match format {
        Format::JaegerJson => {
            let view = jaeger_export(recorded).without_background();
            format::write_file(&view.traces, path, format)
        }
        _ => format::write_file(recorded, path, format),
    }
}

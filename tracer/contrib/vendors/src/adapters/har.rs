//! Reads HAR files from browsers and proxies: the requests of each page, with their timing phases.
//! Each page is a trace, and so is each request that no page issued or waited for.

use raftlens_formats::internal::format::{
    Builder, Chunk, InputPrefix, LenientParser, Reader, Unit, fnv1a_128, foreign_span_id, new_span,
    timestamp,
};
use raftlens_model::conventions::SERVICE_NAME;
use raftlens_model::internal::fault::{Fault, Parsed};
use raftlens_model::{Attribute, Span, SpanId, TraceId, Value, find};

use super::playwright::requests::{request, without_query};

/// The sequential phases of a request; `ssl` is part of `connect`.
const PHASES: [&str; 6] = ["blocked", "dns", "connect", "send", "wait", "receive"];

/// The HTTP status of a WebSocket upgrade.
const SWITCHING_PROTOCOLS: f64 = 101.0;

/// Without a load event, a page counts as loaded after this many nanoseconds of network inactivity.
/// Later requests come from clicks or timers.
const QUIET_NS: u64 = 2_000_000_000;

/// After the load event, scripts fetch more resources sequentially. Pauses that total this many
/// nanoseconds indicate a timer.
const IDLE_NS: u64 = 500_000_000;

/// Nanoseconds of script execution between two requests that do not count as a pause.
const SCRIPT_NS: u64 = 50_000_000;

/// Returns whether the input is a HAR file with at least one request.
pub(crate) fn recognizes(input: &InputPrefix<'_>) -> bool {
    /// The first request may have its initiator's whole stack trace before its time.
    const ENTRIES: &[u8] = b"\"entries\"";
    let has_request = || {
        let at = memchr::memmem::find(input.text, ENTRIES)? + ENTRIES.len();
        let list = input.text[at..].trim_ascii_start().strip_prefix(b":")?.trim_ascii_start();
        Some(list.strip_prefix(b"[")?.trim_ascii_start().starts_with(b"{"))
    };
    input.has_inside("log", &["entries", "creator", "version"]) && has_request() == Some(true)
}

/// Reads the file as a whole.
pub(crate) struct HarFile;

impl Reader for HarFile {
    fn advance(&mut self, chunk: Chunk<'_>, _: &mut Builder, _: usize) -> (usize, Parsed<()>) {
        (0, Err(Fault::cut(chunk.bytes.len())))
    }

    fn end(&mut self, rest: Chunk<'_>, builder: &mut Builder) -> Parsed<()> {
        let file = LenientParser::new(rest.bytes, 0, &mut builder.interner).value()?;
        let Some(Value::Map(file)) = file else { return Ok(()) };
        let log = map(find(&file, "log"));
        let client =
            ["browser", "creator"].iter().find_map(|name| find(map(find(log, name)), "name"));
        let service = client.cloned().into_iter();
        let service =
            service.map(|value| Attribute { key: builder.interner.text(SERVICE_NAME), value });
        let service = service.collect();
        let resource = builder.resource(service);
        let mut pages: Vec<Page> = list(find(log, "pages"))
            .iter()
            .filter_map(|value| page(map(Some(value)), builder))
            .collect();
        let mut requests: Vec<Span> = Vec::new();
        let mut entries: Vec<&[Attribute]> =
            list(find(log, "entries")).iter().map(|element| map(Some(element))).collect();
        entries.sort_by_key(|request| {
            find(request, "startedDateTime").and_then(timestamp).map(|timestamp| timestamp.0)
        });
        for entry in entries {
            let Some(mut span) = request(entry, None, &mut builder.interner) else {
                builder.notices.no_spans += 1;
                continue;
            };
            // The same request may be sent twice at one time.
            let at = requests.len();
            span.span_id = foreign_span_id(&format!("{} {} {at}", span.name, span.start_ns));
            span.trace_id = TraceId(fnv1a_128(&format!("{at} {}", span.start_ns)));
            let id = find(entry, "pageref").and_then(Value::as_str).unwrap_or_default();
            // A WebSocket's time is the lifetime of the connection, which no page waits for.
            let status = number(find(map(find(entry, "response")), "status"));
            let is_socket = status == Some(SWITCHING_PROTOCOLS);
            let idle_ns = |candidate: &Page| span.start_ns.saturating_sub(candidate.span.end_ns);
            let is_loading = |candidate: &&mut Page| idle_ns(candidate) < candidate.max_idle_ns;
            let page = pages.iter_mut().find(|page| page.id == id && !is_socket);
            if let Some(page) = page.filter(is_loading) {
                if page.has_loaded && idle_ns(page) > SCRIPT_NS {
                    page.max_idle_ns -= idle_ns(page);
                }
                page.span.end_ns = page.span.end_ns.max(span.end_ns);
                page.span.start_ns = page.span.start_ns.min(span.start_ns);
                (span.trace_id, span.parent_span_id) =
                    (page.span.trace_id, Some(page.span.span_id));
                page.has_requests = true;
            }
            phases(entry, &span, builder, &mut requests);
            requests.push(span);
        }
        let spans = pages
            .into_iter()
            .filter(|page| page.has_requests)
            .map(|page| page.span)
            .chain(requests);
        builder.traces.spans.extend(spans.map(|span| Span { resource, ..span }));
        Ok(())
    }
}

/// A page that was loaded.
struct Page {
    id: String,
    span: Span,
    /// Whether the span lasts at least until the load event.
    has_loaded: bool,
    /// The allowed idle time before its next request, in nanoseconds.
    max_idle_ns: u64,
    has_requests: bool,
}

fn page(page: &[Attribute], builder: &mut Builder) -> Option<Page> {
    let id = find(page, "id").and_then(Value::as_str)?.to_owned();
    let title = find(page, "title").and_then(Value::as_str).filter(|title| !title.is_empty());
    let mut span = new_span();
    span.start_ns = find(page, "startedDateTime").and_then(timestamp)?.0;
    let loaded_ms = number(find(map(find(page, "pageTimings")), "onLoad")).unwrap_or(0.0);
    span.end_ns = span.start_ns.saturating_add(Unit::Millis.to_ns(loaded_ms.max(0.0)));
    // Chrome uses the URL as the title.
    let title = title.map(|title| if title.contains("://") { without_query(title) } else { title });
    span.name = builder.interner.text(title.unwrap_or(&id));
    span.trace_id = TraceId(fnv1a_128(&format!("{id} {}", span.start_ns)));
    span.span_id = foreign_span_id(&format!("{id} {}", span.start_ns));
    let has_loaded = loaded_ms > 0.0;
    let max_idle_ns = if has_loaded { IDLE_NS } else { QUIET_NS };
    Some(Page { id, span, has_loaded, max_idle_ns, has_requests: false })
}

/// Adds a span for each timing phase of a request.
fn phases(entry: &[Attribute], request: &Span, builder: &mut Builder, spans: &mut Vec<Span>) {
    let timings = map(find(entry, "timings"));
    let mut start_ns = request.start_ns;
    for phase in PHASES {
        // A phase that did not occur is -1.
        let Some(duration_ms) = number(find(timings, phase)).filter(|duration| *duration > 0.0)
        else {
            continue;
        };
        let end_ns = start_ns.saturating_add(Unit::Millis.to_ns(duration_ms)).min(request.end_ns);
        spans.push(Span {
            trace_id: request.trace_id,
            span_id: part_id(request.span_id, phase),
            parent_span_id: Some(request.span_id),
            name: builder.interner.text(phase),
            start_ns,
            end_ns,
            ..new_span()
        });
        start_ns = end_ns;
    }
}

fn part_id(request: SpanId, phase: &str) -> SpanId {
    foreign_span_id(&format!("{request} {phase}"))
}

fn map(value: Option<&Value>) -> &[Attribute] {
    if let Some(Value::Map(entries)) = value { entries } else { &[] }
}

fn list(value: Option<&Value>) -> &[Value] {
    if let Some(Value::Array(values)) = value { values } else { &[] }
}

fn number(value: Option<&Value>) -> Option<f64> {
    match value? {
        Value::Int(number) => Some(*number as f64),
        Value::Double(number) => Some(*number),
        _ => None,
    }
}

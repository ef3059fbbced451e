//! Waterfall bars for the spans of one request, parents before children, with its critical path and
//! incoming links.

use foldhash::{HashMap, HashSet, HashSetExt as _};
use raftlens_analysis::internal::attribution::request_path;
use raftlens_analysis::internal::results::wait_label;
use raftlens_model::internal::assemble::Assembly;
use raftlens_model::internal::view::SpanView as _;
use raftlens_tracer::analysis::WaitState;
use raftlens_tracer::model::{Span, SpanEvent, Status, TraceSet};

use super::document::{OtherSpan, TimelineEvent, TimelineLink, TimelineSpan, Waterfall};
use super::requests::Request;
use super::values::{texts, truncate};

/// Maximum events shown per span.
const MAX_EVENTS: usize = 100;
/// Maximum name length.
const MAX_NAME: usize = 300;

/// A span that another span follows from.
pub(super) struct LinkSource<'a> {
    /// The hand-off kind.
    pub(super) kind: String,
    pub(super) traces: &'a TraceSet,
    /// Its index in `traces`.
    pub(super) span: usize,
}

/// Returns the bars of `request` under the span `root`, limited to the longest `max_spans`.
/// `follows` gives the hand-offs that led to a span.
pub(super) fn waterfall<'a>(
    assembly: &Assembly<'_>,
    request: &Request,
    root: usize,
    max_spans: usize,
    follows: &impl Fn(usize) -> Vec<LinkSource<'a>>,
) -> Waterfall {
    let traces = assembly.traces();
    let order = preorder(assembly, request, root);
    let (order, omitted) = keep_longest(assembly, order, max_spans);
    let rows: HashMap<usize, usize> =
        order.iter().enumerate().map(|(number, span)| (*span, number)).collect();
    let since = |ns: u64| ns as i64 - request.start_ns as i64;
    let mut processes: Vec<u32> = Vec::new();
    let mut to_bar = |at: &usize| {
        let span = traces.spans.get(*at)?;
        let parent = assembly.parent(*at).and_then(|index| rows.get(&index));
        let process = processes.iter().position(|resource| *resource == span.resource);
        if process.is_none() {
            processes.push(span.resource);
        }
        Some(TimelineSpan {
            id: span.span_id.to_string(),
            parent: parent.map_or(-1, |number| *number as i64),
            process: process.unwrap_or(processes.len() - 1),
            service: service(traces, span),
            name: truncate(&span.operation(), MAX_NAME),
            at: since(span.start_ns),
            took: span.duration_ns(),
            failed: span.has_failed(),
            is_cause: request.reason.as_ref().is_some_and(|it| it.span == Some(span.span_id)),
            wait: wait(span),
            attributes: attributes(span, assembly.has_inferred_parent(*at)),
            events: span
                .events
                .iter()
                .take(MAX_EVENTS)
                .map(|span_event| event(span_event, &since))
                .collect(),
        })
    };
    let path = request_path(assembly, root).0.steps.into_iter();
    let path = path.filter_map(|segment| {
        Some((*rows.get(&segment.span)?, since(segment.from_ns), since(segment.to_ns)))
    });
    let spans = order.iter().filter_map(&mut to_bar).collect();
    let process_attributes = |at: &u32| {
        let process = traces.resources.get(*at as usize);
        process.map(|process| texts(&process.attributes)).unwrap_or_default()
    };
    Waterfall {
        spans,
        processes: processes.iter().map(process_attributes).collect(),
        left_out: omitted,
        path: path.collect(),
        links: links(traces, request, &order, &rows, follows),
    }
}

/// Returns the request's spans, root first and parents before children.
fn preorder(assembly: &Assembly<'_>, request: &Request, root: usize) -> Vec<usize> {
    let spans = &assembly.traces().spans;
    let is_own = |at: &usize| spans.get(*at).is_some_and(|span| span.trace_id == request.trace_id);
    let roots = assembly.tops().iter().copied().filter(|top| is_own(top) && *top != root);
    let mut stack: Vec<usize> = roots.collect();
    stack.reverse();
    stack.push(root);
    let mut order = Vec::new();
    let mut seen = HashSet::new();
    while let Some(at) = stack.pop() {
        if seen.insert(at) {
            order.push(at);
            stack.extend(assembly.children(at).iter().rev());
        }
    }
    order
}

/// Keeps the longest spans and their ancestors; also returns the number omitted.
fn keep_longest(
    assembly: &Assembly<'_>,
    order: Vec<usize>,
    max_spans: usize,
) -> (Vec<usize>, usize) {
    if order.len() <= max_spans {
        return (order, 0);
    }
    let spans = &assembly.traces().spans;
    let mut by_time = order.clone();
    by_time.sort_by_key(|index| std::cmp::Reverse(spans.get(*index).map_or(0, Span::duration_ns)));
    let mut kept: HashSet<usize> = order.first().copied().into_iter().collect();
    for span in by_time {
        let mut next = Some(span);
        while let Some(at) = next.filter(|index| kept.len() < max_spans && kept.insert(*index)) {
            next = assembly.parent(at);
        }
    }
    let all = order.len();
    let shown: Vec<usize> = order.into_iter().filter(|index| kept.contains(index)).collect();
    let omitted = all - shown.len();
    (shown, omitted)
}

/// The wait state that a drawn or logged span stands for.
fn wait(span: &Span) -> Option<&'static str> {
    let name = span.text("wait.state")?;
    WaitState::ALL.iter().copied().find(|state| state.as_str() == name).map(wait_label)
}

/// Returns the service and the name of a span, as its bar has them.
pub(super) fn span_label(traces: &TraceSet, span: &Span) -> String {
    let label = format!("{} {}", service(traces, span), truncate(&span.operation(), MAX_NAME));
    label.trim().to_owned()
}

fn service(traces: &TraceSet, span: &Span) -> String {
    let resource = traces.resources.get(span.resource as usize);
    truncate(resource.and_then(|resource| resource.service_name()).unwrap_or(""), MAX_NAME)
}

fn attributes(span: &Span, has_inferred_parent: bool) -> Vec<(String, String)> {
    let mut attributes = texts(&span.attributes);
    if has_inferred_parent {
        attributes.insert(0, ("parent".to_owned(), "inferred from the times".to_owned()));
    }
    if let Status::Error(message) = &span.status
        && !message.is_empty()
    {
        attributes.insert(0, ("error".to_owned(), truncate(message, 4_000)));
    }
    attributes
}

fn event(event: &SpanEvent, since: &impl Fn(u64) -> i64) -> TimelineEvent {
    TimelineEvent {
        at: since(event.time_ns),
        name: truncate(&event.name, MAX_NAME),
        attributes: texts(&event.attributes),
    }
}

fn links<'a>(
    traces: &TraceSet,
    request: &Request,
    order: &[usize],
    rows: &HashMap<usize, usize>,
    follows: &impl Fn(usize) -> Vec<LinkSource<'a>>,
) -> Vec<TimelineLink> {
    let mut links = Vec::new();
    for (to, at) in order.iter().enumerate() {
        for source in follows(*at) {
            let Some(followed) = source.traces.spans.get(source.span) else { continue };
            let is_own = followed.trace_id == request.trace_id;
            let from =
                rows.get(&source.span).filter(|_| is_own && std::ptr::eq(source.traces, traces));
            let other = || OtherSpan {
                trace: followed.trace_id.to_string(),
                service: service(source.traces, followed),
                name: truncate(&followed.operation(), MAX_NAME),
                at: followed.start_ns as i64 - request.start_ns as i64,
                took: followed.duration_ns(),
            };
            let other = (!is_own).then(other);
            if from.is_some() || other.is_some() {
                let from = from.map_or(-1, |number| *number as i64);
                links.push(TimelineLink { to, kind: source.kind, from, other });
            }
        }
    }
    links
}

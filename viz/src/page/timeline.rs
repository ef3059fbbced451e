//! Timeline of one request: its waits, incoming links from other traces, and the cause of its
//! latency.
//!
//! A Raft read is recorded as the functions that ran for it, a few microseconds each, with no spans
//! for waits. It is therefore shown in the reader's view, with one bar per wait, and the recorded
//! spans are available alongside.

use foldhash::{HashMap, HashSet};
use raftlens_tracer::assemble::{Assembly, HandOver};
use raftlens_tracer::conventions::LINK_KIND;
use raftlens_tracer::explain::{ReasonKind, WaitState, attribute, time_reasons};
use raftlens_tracer::model::{Link, Span, TraceId, TraceSet, Value};
use raftlens_tracer::reader_view::{reader_view, wait_label};

use super::Page;
use super::document::{Diagram, Timeline, Verdict, Waterfall};
use super::lanes::lanes;
use super::requests::{Batch, Request};
use super::waterfall::{LinkSource, waterfall};
use crate::sequence;

/// Maximum spans of a request sent to the browser at once.
pub(super) const MAX_SPANS: usize = 50_000;

/// Returns the timeline of `request` with its longest `max_spans` spans; `None` if its spans were
/// not retained.
pub(super) fn timeline<'a>(
    page: &'a Page,
    request: &'a Request,
    max_spans: usize,
    has_lanes: bool,
) -> Option<Timeline<'a>> {
    let batch = page.batch(request.batch).filter(|_| request.is_kept)?;
    let (traces, root) = with_linked(batch, request, [])?;
    let assembly = Assembly::new(&traces);
    let follows = |at: usize| {
        let hand_overs = assembly.follows(at).iter();
        let followed = |hand_off: &HandOver<'_>| LinkSource {
            kind: hand_off.kind.unwrap_or("").to_owned(),
            traces: &traces,
            span: hand_off.from,
        };
        hand_overs.map(followed).collect()
    };
    let recorded = waterfall(&assembly, request, root, max_spans, &follows);
    let read = attribute(&assembly, root);
    // A request taken from a log already consists of waits.
    let is_logged = read.as_ref().is_some_and(|read| read.facts.logged.is_some());
    let reader_view_traces =
        if is_logged { None } else { wait_waterfall(&assembly, request, root) };
    let (shown, recorded) = match reader_view_traces {
        Some(reader_view_traces) => (reader_view_traces, Some(recorded)),
        None => (recorded, None),
    };
    let since = |ns: u64| ns as i64 - request.start_ns as i64;
    let mut shares = read.map(|read| read.shares).unwrap_or_default();
    // These wait states do not apply to requests other than reads.
    if shares.iter().all(|share| share.state == WaitState::Unattributed) {
        shares.clear();
    }
    // A read has a more informative verdict.
    let patterns = if shares.is_empty() { patterns(&assembly, root) } else { Vec::new() };
    let verdict = request.reason.as_deref().map(|reason| Verdict {
        cause: &reason.cause,
        sentence: &reason.sentence,
        evidence: reason.evidence.iter().cloned().chain(patterns).collect(),
        next: &reason.next,
    });
    Some(Timeline {
        id: request.trace_id.to_string(),
        start_ns: request.start_ns.to_string(),
        took: request.duration_ns,
        shown,
        recorded,
        waits: shares
            .iter()
            .map(|wait| (wait_label(wait.state), since(wait.from_ns), since(wait.to_ns)))
            .collect(),
        verdict,
        lanes: if has_lanes { lanes(page, request) } else { Vec::new() },
        sequence: None,
    })
}

/// Returns the sequence diagram of `request`; `None` if its spans were not retained.
pub(super) fn diagram(page: &Page, request: &Request) -> Option<Diagram> {
    let batch = page.batch(request.batch).filter(|_| request.is_kept)?;
    let (id, findings) = (request.trace_id, page.findings.as_deref().unwrap_or_default());
    let culprits = findings.iter().flat_map(|found| found.examples.iter().zip(&found.culprits));
    let culprit = culprits.filter(|(example, _)| **example == id).map(|(_, culprit)| *culprit);
    let (traces, _) = with_linked(batch, request, culprit)?;
    let drawn = batch.background().draw(&Assembly::new(&traces), id, findings, &batch.verdicts)?;
    let (svg, mermaid) = (sequence::svg(&drawn), sequence::mermaid(&drawn));
    Some(Diagram { title: drawn.title, svg, mermaid })
}

/// Returns the time attributable to call patterns, such as N+1 calls.
fn patterns(assembly: &Assembly<'_>, root: usize) -> Vec<String> {
    let reasons = time_reasons(assembly, root).into_iter();
    let patterns = reasons.filter(|reason| matches!(reason.kind, ReasonKind::Pattern(_)));
    patterns.map(|reason| reason.sentence).collect()
}

/// Returns the request in the reader's view; `None` if that equals the recorded form.
fn wait_waterfall(recorded: &Assembly<'_>, request: &Request, root: usize) -> Option<Waterfall> {
    let traces = recorded.traces();
    let view = reader_view(traces);
    if view.reads + view.requests == 0 {
        return None;
    }
    let recorded_root = traces.spans.get(root)?;
    let id = (recorded_root.trace_id, recorded_root.span_id);
    let mut reader_view_traces = view.traces;
    for span in reader_view_traces.spans.iter_mut().filter(|span| span.trace_id == request.trace_id)
    {
        // The verdict is shown above, and the recorded spans alongside.
        span.attributes.retain(|attribute| !attribute.key.starts_with("cause"));
        span.events.clear();
    }
    let assembly = Assembly::new(&reader_view_traces);
    let root = assembly.find(id.0, id.1)?;
    let follows = |at: usize| {
        let links = reader_view_traces.spans.get(at).map_or(&[][..], |span| &span.links);
        let followed = |link: &Link| {
            let kind = link.attributes.iter().find(|attribute| *attribute.key == *LINK_KIND);
            let kind =
                kind.and_then(|attribute| Value::as_str(&attribute.value)).unwrap_or("").to_owned();
            Some(LinkSource { kind, traces, span: recorded.find(link.trace_id, link.span_id)? })
        };
        links.iter().filter_map(followed).collect()
    };
    Some(waterfall(&assembly, request, root, MAX_SPANS, &follows))
}

/// Returns the spans of a request and of its linked and `other` traces, and the index of its root.
fn with_linked(
    batch: &Batch,
    request: &Request,
    other: impl IntoIterator<Item = TraceId>,
) -> Option<(TraceSet, usize)> {
    let mut wanted = vec![request.trace_id];
    wanted.extend(other.into_iter().find(|id| *id != request.trace_id));
    let mut seen: HashSet<_> = wanted.iter().copied().collect();
    for link in batch.spans_of(request.trace_id).flat_map(|span| &span.links) {
        if seen.insert(link.trace_id) {
            wanted.push(link.trace_id);
        }
    }
    let root = batch.traces.spans.get(request.root)?;
    let (mut spans, mut index) = (Vec::new(), None);
    // Copying all resources for each request would take quadratic time with many services.
    let (mut resources, mut copied) = (Vec::new(), HashMap::default());
    for span in wanted.iter().flat_map(|trace_id| batch.spans_of(*trace_id)) {
        if std::ptr::eq(span, root) {
            index = Some(spans.len());
        }
        let resource = *copied.entry(span.resource).or_insert_with(|| {
            let resource = batch.traces.resources.get(span.resource as usize);
            resources.push(resource.cloned().unwrap_or_default());
            resources.len() as u32 - 1
        });
        spans.push(Span { resource, ..span.clone() });
    }
    Some((TraceSet { resources, spans }, index?))
}

//! Timeline of one request: its waits, incoming links from other traces, and the cause of its
//! latency.
//!
//! A Raft read is recorded as the functions that ran for it, a few microseconds each, with no spans
//! for waits. It is therefore shown in the Jaeger export, with one bar per wait, and the recorded
//! spans are available alongside.

use raftlens_analysis::internal::attribution::{RequestSteps, assemble};
use raftlens_model::internal::assemble::{Assembly, HandOver};
use raftlens_tracer::analysis::{Analysis, WaitState};
use raftlens_tracer::conventions::LINK_KIND;
use raftlens_tracer::model::{Link, Value};
use raftlens_views::internal::jaeger_export::JaegerExport;
use raftlens_views::internal::request_view::RequestView;

use super::content::Content;
use super::document::{Diagram, Timeline, Verdict, Waterfall};
use super::lanes::lanes;
use super::requests::Request;
use super::waterfall::{LinkSource, span_label, waterfall};
use crate::sequence;

/// Maximum spans of a request sent to the browser at once.
pub(super) const MAX_SPANS: usize = 50_000;

/// Returns the timeline of `request` with its longest `max_spans` spans; `None` if its spans were
/// not retained.
pub(super) fn timeline<'a>(
    page: &'a Content,
    request: &'a Request,
    max_spans: usize,
    has_lanes: bool,
) -> Option<Timeline<'a>> {
    let batch = page.batch(request.batch).filter(|_| request.is_kept)?;
    let span = batch.traces.spans.get(request.root)?;
    let traces = batch.with_linked(request.trace_id, None);
    let assembly = assemble(&traces);
    let root = assembly.find(span.trace_id, span.span_id)?;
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
    let read = batch.analysis.request(span).and_then(|request| request.waits());
    // A request taken from a log already consists of waits.

    let jaeger_export_traces = if request.is_logged {
        None
    } else {
        wait_waterfall(&batch.analysis, &assembly, request, root)
    };
    let (shown, recorded) = match jaeger_export_traces {
        Some(jaeger_export_traces) => (jaeger_export_traces, Some(recorded)),
        None => (recorded, None),
    };
    let since = |ns: u64| ns as i64 - request.start_ns as i64;
    let mut waits = Vec::new();
    if let Some(read) = read
        && read.shares.iter().any(|share| share.state != WaitState::Unattributed)
    {
        for share in &read.shares {
            let name = read.facts.wait_label(share.state).to_owned();
            waits.push((name, since(share.from_ns), since(share.to_ns)));
        }
    } else {
        for (step, wait) in RequestSteps::new(&assembly, root).iter() {
            let name = span_label(&traces, &traces.spans[step.span]);
            let name = wait.map_or_else(|| name.clone(), |wait| format!("{name}, {wait}"));
            waits.push((name, since(step.from_ns), since(step.to_ns)));
        }
    }

    let verdict = request.reason.as_deref().map(|reason| Verdict {
        cause: &reason.cause,
        sentence: &reason.sentence,
        evidence: reason.evidence.clone(),
        next: &reason.next,
    });
    Some(Timeline {
        id: request.trace_id.to_string(),
        start_ns: request.start_ns.to_string(),
        took: request.duration_ns,
        shown,
        recorded,
        waits,
        verdict,
        lanes: if has_lanes { lanes(page, request) } else { Vec::new() },
        sequence: None,
    })
}

/// Returns the sequence diagram of `request`; `None` if its spans were not retained.
pub(super) fn diagram(page: &Content, request: &Request) -> Option<Diagram> {
    let batch = page.batch(request.batch).filter(|_| request.is_kept)?;
    let (id, findings) = (request.trace_id, &page.findings);
    let mut culprits =
        findings.iter().flat_map(|found| found.examples.iter().zip(&found.service().culprits));
    let culprit = culprits.find(|(example, _)| **example == id).map(|(_, culprit)| *culprit);
    let traces = batch.with_linked(id, culprit);
    let drawn = RequestView::from_spans(&batch.analysis, &assemble(&traces), id, &batch.work)?;
    let (svg, mermaid) = (sequence::svg(&drawn), sequence::mermaid(&drawn));

    // The diagram may begin at the application's request around this one.
    let shown = batch
        .analysis
        .requests_in(id)
        .iter()
        .min_by_key(|request| request.duration_ns.abs_diff(drawn.duration_ns()));
    let strip = sequence::strip(
        &drawn,
        shown.and_then(|request| request.p50_ns),
        super::incident::FRAME.width,
    );
    Some(Diagram { title: drawn.title, svg, mermaid, strip })
}

/// Returns the request in the Jaeger export; `None` if that equals the recorded form.
fn wait_waterfall(
    analysis: &Analysis,
    recorded: &Assembly<'_>,
    request: &Request,
    root: usize,
) -> Option<Waterfall> {
    let traces = recorded.traces();
    let view = JaegerExport::from_retained(traces, analysis);
    if view.reads + view.requests == 0 {
        return None;
    }
    let recorded_root = traces.spans.get(root)?;
    let id = (recorded_root.trace_id, recorded_root.span_id);
    let mut jaeger_export_traces = view.traces;
    for span in
        jaeger_export_traces.spans.iter_mut().filter(|span| span.trace_id == request.trace_id)
    {
        // The verdict is shown above, and the recorded spans alongside.
        span.attributes.retain(|attribute| !attribute.key.starts_with("cause"));
        span.events.clear();
    }
    let assembly = Assembly::new(&jaeger_export_traces);
    let root = assembly.find(id.0, id.1)?;
    let follows = |at: usize| {
        let links = jaeger_export_traces.spans.get(at).map_or(&[][..], |span| &span.links);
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

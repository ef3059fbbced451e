//! The text of the cause in the row of a slow or failed request.

use raftlens_analysis::internal::attribution::{RequestSteps, Step, assemble};
use raftlens_model::internal::duration::write_duration;
use raftlens_model::internal::operation_names::shape;
use raftlens_model::internal::view::SpanView as _;
use raftlens_tracer::analysis::{Class, Place, Request};
use raftlens_tracer::model::{Span, SpanId, Status};
use raftlens_views::internal::one_request::{Lead, TimeReason, first_failure, request_reasons};

use super::requests::Batch;
use super::waterfall::span_label;

/// The cause of a slow or failed request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Reason {
    /// Its stable identifier.
    pub(super) cause: String,
    /// Its human-readable title.
    pub(super) title: String,
    pub(super) sentence: String,
    pub(super) evidence: Vec<String>,
    pub(super) next: String,
    pub(super) at_fault: Vec<Place>,
    /// The span that it is about, on a service.
    pub(super) span: Option<SpanId>,
    /// Whether the requests with this cause are only the ordinary latency tail.
    pub(super) is_tail: bool,
}

/// Returns the reason of a request with this root span, if it was slow or failed.
pub(super) fn reason(batch: &Batch, request: &Request, root: &Span) -> Option<Reason> {
    match (request.class, request.explanation()) {
        (Class::Slow | Class::Failed, Some(explanation)) => Some(Reason {
            cause: explanation.label.to_owned(),
            title: if request.is_tail() {
                "Latency tail".to_owned()
            } else {
                title(explanation.cause.name())
            },
            sentence: explanation.headline.clone(),
            evidence: explanation.evidence.clone(),
            next: explanation.help.to_owned(),
            at_fault: explanation.at_fault.clone(),
            span: None,
            is_tail: request.is_tail(),
        }),
        (Class::Failed, None) => Some(failure_reason(batch, root)),
        (Class::Slow, None) => Some(latency_reason(batch, request, root)),
        _ => None,
    }
}

/// Returns the service and the operation of a span.
fn operation(batch: &Batch, span: &Span) -> String {
    let process = batch.traces.resources.get(span.resource as usize);
    let service = process.and_then(|process| process.service_name()).unwrap_or("");
    format!("{service} {}", span.operation()).trim().to_owned()
}

fn failure_reason(batch: &Batch, root: &Span) -> Reason {
    let first = first_failure(batch.spans_of(root.trace_id)).unwrap_or(root);
    let title = format!("{} failed", operation(batch, first));
    let is_propagated = first.operation() != root.operation();
    Reason {
        cause: format!("failed {}", first.operation()),
        sentence: match &first.status {
            Status::Error(message) if !message.is_empty() => format!("{title}: {message}"),
            _ => title.clone(),
        },
        title,
        evidence: Vec::from_iter(
            is_propagated.then(|| format!("the error propagated to {}", root.operation())),
        ),
        next: "see the failed span's attributes and events".to_owned(),
        at_fault: Vec::new(),
        span: Some(first.span_id),
        is_tail: false,
    }
}

/// Returns what `raftlens explain` says about the time of a request: its own instance of its finding,
/// or else its largest reason. The page shows the finding itself beside that.
fn latency_reason(batch: &Batch, request: &Request, root: &Span) -> Reason {
    let traces = batch.with_linked(request.trace_id, None);
    let assembly = assemble(&traces);
    let at = assembly.find(request.trace_id, request.span_id);

    // A request may be slow by a wait after its response, which its critical path lacks.
    let late_waits = at.map(|at| RequestSteps::new(&assembly, at).late_waits).unwrap_or_default();
    if let Some(wait) = late_waits.iter().max_by_key(|wait| wait.duration_ns())
        && wait.duration_ns() > request.duration_ns
    {
        let consumer = &traces.spans[wait.span];
        return late_wait_reason(request, span_label(&traces, consumer), consumer, wait);
    }

    let reasons = at.map(|at| request_reasons(&batch.analysis, &assembly, at));
    let own = reasons.as_ref().and_then(|reasons| match reasons.lead()? {
        Lead::Own(own) => Some(own),
        Lead::Finding(_) => reasons.most_specific(),
    });

    let what = own.map_or_else(|| operation(batch, root), |own| own.what.clone());
    let shaped = shape(&what).unwrap_or_else(|| what.clone());
    let others = reasons
        .iter()
        .flat_map(|reasons| &reasons.own)
        .filter(|other| own.is_none_or(|own| !std::ptr::eq(own, *other)));
    let evidence =
        own.into_iter().flat_map(|own| &own.evidence).chain(others.map(|other| &other.sentence));
    Reason {
        cause: format!("slow {shaped}"),
        sentence: own.map_or_else(|| format!("{what} took no time"), |own| own.sentence.clone()),
        evidence: evidence.cloned().collect(),
        next: own.and_then(TimeReason::help).map_or_else(
            || format!("check the attributes, events and process of {shaped}"),
            str::to_owned,
        ),
        title: shaped,
        at_fault: Vec::new(),
        span: own.map(|own| traces.spans[own.span].span_id),
        is_tail: request.is_tail(),
    }
}

fn late_wait_reason(request: &Request, name: String, consumer: &Span, wait: &Step) -> Reason {
    let time = write_duration(wait.duration_ns());
    Reason {
        cause: format!("queue wait {name}"),
        title: "Queue wait".to_owned(),
        sentence: format!("its message waited {time} for {name}, after the response"),
        evidence: Vec::new(),
        next: "check the consumer lag and the number of consumers".to_owned(),
        at_fault: Vec::new(),
        span: Some(consumer.span_id),
        is_tail: request.is_tail(),
    }
}

/// Converts the name of a cause to a title.
fn title(name: &str) -> String {
    let mut title = name.to_owned();
    if let Some(first) = title.get_mut(..1) {
        first.make_ascii_uppercase();
    }
    title
}

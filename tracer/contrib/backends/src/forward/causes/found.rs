//! Turns an analysis into what the forwarder needs: the class and cause of each request, and the
//! findings that are still active.

use std::collections::HashSet;
use std::sync::Arc;

use foldhash::fast::RandomState;
use raftlens_analysis::internal::attribution::assemble;
use raftlens_analysis::{Analysis, Class, Explanation, Finding, Place, Population, Request};
use raftlens_model::internal::view::SpanView as _;
use raftlens_model::{Span, Status, TraceId, TraceSet};
use raftlens_views::internal::one_request::{RequestReasons, first_failure, request_reasons};

use super::analysis::{
    ByTrace, Cause, Classified, Found, RESOLVED_AFTER_NS, Verdict, operation_of, service_of,
};
use crate::forward::counts::Ongoing;

/// Minimum number of reads and writes for a cause to count as ongoing.
const MIN_ONGOING_READS: usize = 3;

pub(super) fn found(analysis: &Analysis) -> Found {
    let Some(traces) = analysis.traces() else { return Found::default() };
    let assembly = assemble(traces);
    let mut failed: ByTrace<Vec<&Span>> = ByTrace::default();
    for span in traces.spans.iter().filter(|span| span.has_failed()) {
        failed.entry(span.trace_id).or_default().push(span);
    }

    // A trace has the name of its first request, and callers come before their reads.
    let mut found = Found { ongoing: ongoing(analysis), ..Found::default() };
    let (in_store, others): (Vec<&Request>, Vec<&Request>) =
        analysis.requests().iter().partition(|request| request.waits().is_some());
    for request in others.into_iter().chain(in_store) {
        let Some(root) = assembly.find(request.trace_id, request.span_id) else { continue };
        let span = &traces.spans[root];
        let (verdict, operation) = (verdict(request), name(request, traces, span));
        classify(&mut found, span, verdict, &operation);

        let cause = match (verdict, request.explanation()) {
            (Verdict::Normal, _) => None,
            (_, Some(explanation)) => {
                Some(store_cause(request, explanation, service_of(traces, span)))
            }
            (Verdict::Slow, None) => {
                latency_cause(traces, &request_reasons(analysis, &assembly, root))
            }
            (Verdict::Failed, None) => {
                let spans = failed.get(&span.trace_id).into_iter().flatten().copied();
                first_failure(spans).map(|first| failure_cause(traces, first))
            }
        };
        if let Some(cause) = cause {
            found.causes.insert(
                span.span_id,
                Arc::new(Cause { verdict: verdict.as_str(), operation, ..cause }),
            );
        }
    }

    // The background work of Raft threads is no request, but is sampled like one.
    for span in assembly.roots().map(|root| &traces.spans[root]) {
        if !found.requests.contains_key(&span.trace_id) {
            let verdict = if span.has_failed() { Verdict::Failed } else { Verdict::Normal };
            classify(&mut found, span, verdict, &operation_of(traces, span));
        }
    }
    found
}

fn verdict(request: &Request) -> Verdict {
    match request.class {
        Class::Failed => Verdict::Failed,
        Class::Slow => Verdict::Slow,
        _ => Verdict::Normal,
    }
}

/// Returns the service and the operation of a request, or its read mode.
fn name(request: &Request, traces: &TraceSet, span: &Span) -> String {
    let Some(waits) = request.waits() else { return operation_of(traces, span) };
    let service = service_of(traces, span);
    let name = match request.population {
        Population::Writes => format!("{service} write"),
        _ => format!("{service} {} read", waits.facts.asked.as_str()),
    };
    name.trim_start().to_owned()
}

/// Gives a trace the worst verdict of its requests.
fn classify(found: &mut Found, span: &Span, verdict: Verdict, operation: &str) {
    let known = found.requests.entry(span.trace_id).or_insert_with(|| Classified {
        verdict,
        operation: operation.into(),
        trace_state: span.trace_state.clone(),
    });
    known.verdict = known.verdict.max(verdict);
}

fn store_cause(request: &Request, explanation: &Explanation, service: &str) -> Cause {
    Cause {
        what: explanation.label.to_owned(),
        kind: if request.population == Population::Writes { "write" } else { "read" },
        sentence: explanation.headline.clone(),
        evidence: explanation.evidence.clone(),
        service: service.to_owned(),
        ..Cause::default()
    }
}

/// Returns the finding that a slow request shares with others, or else its own largest reason.
fn latency_cause(traces: &TraceSet, reasons: &RequestReasons<'_>) -> Option<Cause> {
    let own = reasons.most_specific();
    let own_service =
        own.and_then(|own| traces.spans.get(own.span)).map_or("", |span| service_of(traces, span));
    let Some(finding) = reasons.findings.first() else {
        let own = own?.clone();
        return Some(Cause {
            what: own.what,
            kind: own.kind.as_str(),
            sentence: own.sentence,
            evidence: own.evidence,
            service: own_service.to_owned(),
            ..Cause::default()
        });
    };

    // A link or a backend is no service, and is seen from the span that waited for it.
    let service = match finding.at_fault.first() {
        Some(Place::Service(name))
            if traces.resources.iter().any(|resource| resource.service_name() == Some(name)) =>
        {
            name
        }
        _ => own_service,
    };
    let mut evidence = finding.lines();
    evidence.extend(own.map(|own| format!("this request: {}", own.sentence)));
    Some(Cause {
        what: finding.subject(),
        kind: finding.kind.as_str(),
        sentence: finding.sentence(),
        evidence,
        service: service.to_owned(),
        ..Cause::default()
    })
}

fn failure_cause(traces: &TraceSet, first: &Span) -> Cause {
    let what = operation_of(traces, first);
    let sentence = match &first.status {
        Status::Error(message) if !message.is_empty() => format!("{what} failed: {message}"),
        _ => format!("{what} failed"),
    };
    Cause {
        what,
        kind: "failure",
        sentence,
        service: service_of(traces, first).to_owned(),
        ..Cause::default()
    }
}

/// Returns the findings that are still active as of the latest request, in the order of the report.
fn ongoing(analysis: &Analysis) -> Vec<Ongoing> {
    let now_ns = analysis.requests().iter().map(|request| request.start_ns).max().unwrap_or(0);
    let mut covered: HashSet<TraceId, RandomState> = HashSet::default();
    let mut ongoing = Vec::new();

    for (index, finding) in analysis.report().findings.iter().enumerate() {
        let requests = analysis.requests().iter().filter(|request| {
            request.findings.contains(&index) && (request.is_slow() || finding.is_on_store())
        });
        let requests: Vec<&Request> = requests.collect();
        let starts = requests.iter().map(|request| request.start_ns);
        let Some((first_ns, last_ns)) = starts.clone().min().zip(starts.max()) else { continue };

        // One incident is one notification, although several findings may describe it.
        let is_known =
            requests.iter().filter(|request| covered.contains(&request.trace_id)).count() * 2
                > requests.len();
        let is_rare = finding.is_on_store() && requests.len() < MIN_ONGOING_READS;
        if is_known || is_rare || now_ns.saturating_sub(last_ns) > RESOLVED_AFTER_NS {
            continue;
        }

        covered.extend(requests.iter().map(|request| request.trace_id));
        ongoing.push(to_ongoing(finding, first_ns));
    }
    ongoing
}

fn to_ongoing(finding: &Finding, first_ns: u64) -> Ongoing {
    Ongoing {
        cause: if finding.is_on_store() { finding.label.to_owned() } else { finding.subject() },
        sentence: format!("{}: {}", finding.label, finding.headline),
        since_ns: finding.service().window.map_or(first_ns, |window| window.since_ns),
    }
}

#[cfg(test)]
mod tests {
    use super::super::analysis::analyse;
    use raftlens_model::{Resource, Span, SpanId, TraceId, TraceSet};

    const MS: u64 = 1_000_000;

    /// Store reads, every tenth of which takes 40 ms, and one request to a shop service.
    fn batch() -> TraceSet {
        let span = |name: &str, id: u64, resource: u32| Span {
            trace_id: TraceId(id.into()),
            span_id: SpanId(id),
            name: name.into(),
            start_ns: id * 100 * MS,
            end_ns: id * 100 * MS + if id.is_multiple_of(10) { 40 * MS } else { MS / 10 },
            resource,
            ..Span::default()
        };
        let reads = (1..=60).map(|id| span("async_snapshot", id, 1));
        let name = |name: &str| raftlens_model::Attribute {
            key: "service.name".into(),
            value: raftlens_model::Value::Str(name.into()),
        };
        let resources =
            ["shop", "store"].map(|service| Resource { attributes: vec![name(service)] });
        TraceSet {
            resources: resources.into(),
            spans: reads.chain([span("GET /", 61, 0)]).collect(),
        }
    }

    #[test]
    fn an_ordinary_request_in_the_process_of_a_store_stays_with_the_others() {
        let mut batch = batch();
        batch.spans.iter_mut().for_each(|span| span.resource = 1);
        let found = analyse(vec![batch]);
        assert_eq!(&*found.requests[&TraceId(61)].operation, "store GET /");
        assert_eq!(&*found.requests[&TraceId(60)].operation, "store leader read");
    }

    #[test]
    fn slow_reads_have_causes_and_other_requests_stay_apart() {
        let found = analyse(vec![batch(), batch()]);
        let mut slow: Vec<u64> = found.causes.keys().map(|id| id.0).collect();
        slow.sort_unstable();
        assert_eq!(slow, [10, 20, 30, 40, 50, 60]);
        let cause = &found.causes[&SpanId(10)];
        assert_eq!((cause.verdict, cause.kind, &*cause.service), ("slow", "read", "store"));
        assert_eq!(cause.operation, "store leader read");
        assert_eq!((found.requests.len(), found.ongoing.len()), (61, 1));
    }
}

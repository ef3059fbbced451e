//! The lanes of services: the operations of a finding on each instance, and others for comparison.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use raftlens_analysis::internal::attribution::assemble;
use raftlens_analysis::internal::results::figures::count;
use raftlens_analysis::internal::results::resource_text;
use raftlens_analysis::internal::stats::periods::{Period, hull, length};
use raftlens_analysis::internal::stats::{Peaks, RequestsByOutcome};
use raftlens_analysis::{
    Analysis, Class, ComponentPart, Finding, Pattern, Place, Population, ReasonKind, Request,
};
use raftlens_model::internal::assemble::Assembly;
use raftlens_model::internal::operation::operation_of;
use raftlens_model::internal::operation_names::shape;
use raftlens_model::internal::view::SpanView as _;
use raftlens_model::{Span, Status, TraceId, TraceSet};

use super::measure::{call_time_ns, plotted_part};
use super::model::{Incident, Lane, Mark, MarkKind, Requests};
use super::zoom;
use crate::request_view::{Emphasis, locate};

/// The number of requests of a finding in which its operations are located.
const MAX_LOCATED: usize = 50;
/// Maximum number of operations of a finding, and of those that are drawn for comparison.
const MAX_OPERATIONS: usize = 3;
/// Maximum number of operations of a general slowdown: those that fit a window of 800 pixels.
const MAX_SERVICES: usize = 6;
/// Maximum number of healthy instances of one operation: enough to show what is normal.
const MAX_HEALTHY_INSTANCES: usize = 3;
/// Resource attributes that tell the instances of a service apart, the most readable first.
const INSTANCE_KEYS: [&str; 3] = ["k8s.pod.name", "service.instance.id", "host.name"];

/// A service, and an operation without the IDs in its name.
type Operation = (String, String);

/// The calls of one operation on one instance.
#[derive(Default)]
struct OperationCalls {
    /// The one of [`INSTANCE_KEYS`] that names the instance.
    instance_key: &'static str,
    affected: Peaks,
    others: Peaks,
    failed: Peaks,
    /// The period and the number of the calls of each affected trace.
    by_trace: BTreeMap<TraceId, (Period, usize)>,
    /// The ends of the calls of which only a part is measured, by their trace and start.
    ends_ns: BTreeMap<(TraceId, u64), u64>,
}

impl OperationCalls {
    /// Returns a bar that is as wide as a call, and as high as its measured part.
    fn bar(&self, trace: TraceId, measured: Period) -> Mark {
        let Some(end_ns) = self.ends_ns.get(&(trace, measured.start)) else {
            return Mark::new(measured, MarkKind::Bar);
        };
        Mark {
            part_ns: Some(length(&measured)),
            ..Mark::new(measured.start..*end_ns, MarkKind::Bar)
        }
    }
}

pub(super) fn draw(
    analysis: &Analysis,
    traces: Option<&TraceSet>,
    index: Option<usize>,
) -> Incident {
    let finding = index.and_then(|index| Some((index, analysis.report().findings.get(index)?)));
    let assembly = traces.map(assemble);
    let requests = requests(analysis, assembly.as_ref(), index);

    let mut incident = Incident { requests, measure: "call", ..Incident::default() };
    if let Some(assembly) = assembly {
        let drawing = OperationDrawing { analysis, assembly, finding };
        incident.lanes = drawing.lanes();
        if matches!(drawing.part(), ComponentPart::SelfTime | ComponentPart::Transit) {
            incident.measure = "self time";
        }
        limit_instances(&mut incident);
        if finding.is_some_and(|(_, finding)| finding.component.part == ComponentPart::Queue) {
            incident.notes.push(
                "A queue wait after the response is not part of the request latency.".to_owned(),
            );
        }
    }
    if traces.is_none_or(|traces| {
        (traces.spans.len() as u64) < analysis.breakdown().input.spans / 10 * 9
    }) {
        let shown =
            if analysis.is_streamed() { "Dots, lanes and their counts" } else { "The lanes" };
        incident.notes.push(format!("{shown} have only a part of the spans."));
    }

    // Work that a request started may end long after it.
    let marks = incident.lanes.iter().flat_map(|lane| &lane.marks).filter(|mark| mark.is_cause);
    incident.set_period(
        marks.map(|mark| mark.time_ns.clone()).chain(incident.request_period()).reduce(hull),
    );

    if finding.is_some_and(|(_, finding)| zoom::to_finding(&mut incident, finding)) {
        let Period { start, end } = incident.time_ns;
        for lane in &mut incident.lanes {
            lane.marks.retain(|mark| mark.time_ns.start <= end && start <= mark.time_ns.end);
        }
    }
    incident
}

/// Whether a finding is about a period in which all services were slower, and none stands out.
fn is_general(finding: &Finding) -> bool {
    finding.at_fault.is_empty()
        && finding.kind != ReasonKind::Attribute
        && finding.service().window.is_some()
        && !finding.is_counted()
        && finding.service().parts.len() > 1
}

/// Keeps the instances with a fault or with failures, and a few healthy ones of each operation.
fn limit_instances(incident: &mut Incident) {
    let (all, mut healthy) = (incident.lanes.len(), BTreeMap::new());
    incident.lanes.retain(|lane| {
        if lane.is_at_fault() || !lane.details.is_empty() {
            return true;
        }
        let seen = healthy.entry((lane.place.clone(), lane.operation.clone())).or_insert(0);
        *seen += 1;
        *seen <= MAX_HEALTHY_INSTANCES
    });

    if let omitted @ 1.. = all - incident.lanes.len() {
        incident
            .notes
            .push(format!("Not drawn: {} without a fault.", count(omitted, "more instance")));
    }
}

/// If a request failed, returns the `error.type` or the status message of its root span. The name is
/// empty if the span has neither, or is not loaded.
fn error_name<'a>(request: &Request, assembly: Option<&Assembly<'a>>) -> Option<&'a str> {
    if request.class != Class::Failed {
        return None;
    }

    let Some(assembly) = assembly else { return Some("") };
    let Some(root) = assembly.find(request.trace_id, request.span_id) else { return Some("") };
    let root = &assembly.traces().spans[root];
    match (root.attribute("error.type").and_then(|value| value.as_str()), &root.status) {
        (Some(name), _) => Some(name),
        (None, Status::Error(message)) => Some(message),
        _ => Some(""),
    }
}

fn requests(
    analysis: &Analysis,
    assembly: Option<&Assembly<'_>>,
    index: Option<usize>,
) -> Vec<Requests> {
    let [mut own, mut other, mut rest] = <[RequestsByOutcome; 3]>::default();
    let has_services = analysis.report().budget(Population::Requests).is_some();

    for request in analysis
        .requests()
        .iter()
        .filter(|request| !has_services || request.population == Population::Requests)
    {
        let series = match index {
            Some(index) if request.findings.contains(&index) => &mut own,
            _ if !request.findings.is_empty() => &mut other,
            _ => &mut rest,
        };
        series.add(
            &(request.start_ns..request.start_ns.saturating_add(request.duration_ns)),
            request.trace_id,
            error_name(request, assembly),
        );
    }
    let mut series = Requests::series([own, other, rest]);
    if let [only] = &mut series[..]
        && only.emphasis == Emphasis::Context
        && analysis.is_streamed()
    {
        only.name = "sample";
    }
    series
}

struct OperationDrawing<'a> {
    analysis: &'a Analysis,
    assembly: Assembly<'a>,
    /// The finding, with its index in the report.
    finding: Option<(usize, &'a Finding)>,
}

impl OperationDrawing<'_> {
    fn lanes(&self) -> Vec<Lane> {
        let is_general = self.finding.is_some_and(|(_, finding)| is_general(finding));
        let mut operations = match is_general {
            true => self.largest_operations(&[], MAX_SERVICES),
            false => self.faulty_operations(),
        };
        let faulty = operations.len();
        if !is_general {
            operations.extend(self.possible_blocker(&operations));
            let room = MAX_OPERATIONS - (operations.len() - faulty);
            operations.extend(self.largest_operations(&operations, room));
        }

        let calls = self.calls(&operations, faulty);
        let most = calls.values().map(|calls| calls.affected.lengths.sum_ns()).max().unwrap_or(0);
        let mut lanes = Vec::new();
        for ((at, instance), own) in &calls {
            let (service, operation) = &operations[*at];
            let has_instances =
                calls.range((*at, String::new())..(at + 1, String::new())).nth(1).is_some();
            let mut lane = Lane {
                name: if has_instances { format!("{service} {instance}") } else { service.clone() },
                role: operation.clone(),
                place: Some(Place::Service(service.clone())),
                operation: Some(operation.clone()),
                instance: has_instances.then(|| (own.instance_key, instance.clone())),
                ..Lane::default()
            };

            // An affected request may also call a healthy instance.
            if own.affected.lengths.count() > 0
                && (is_general || own.affected.lengths.sum_ns() >= most / 10)
            {
                self.add_fault(&mut lane, !lanes.iter().any(Lane::is_at_fault));
                lane.marks = self.series(own);
            }
            for (peaks, is_cause) in [(&own.others, false), (&own.affected, lane.is_at_fault())] {
                lane.lengths.merge(&peaks.lengths);
                lane.marks.extend(
                    peaks
                        .iter()
                        .map(|peak| Mark { is_cause, ..own.bar(peak.trace_id, peak.period()) }),
                );
            }
            if let failed @ 1.. = own.failed.lengths.count() {
                lane.details.push(format!("{failed} of {} calls failed", lane.lengths.count()));
                lane.marks.extend(
                    own.failed.iter().map(|peak| Mark::new(peak.period(), MarkKind::Failure)),
                );
            }
            lanes.push(lane);
        }
        lanes
    }

    /// For a stall, returns the largest other operation of a stalled service. It may be what blocked the
    /// `faulty` ones, and is not among them because it is always slow.
    fn possible_blocker(&self, faulty: &[Operation]) -> Option<Operation> {
        self.finding
            .filter(|(_, finding)| finding.service().pattern == Some(Pattern::Standstill))?;

        let rows = &self.analysis.report().budget(Population::Requests)?.rows;
        rows.iter()
            .map(|row| (row.component.service.clone(), row.component.operation.clone()))
            .find(|own| !faulty.contains(own) && faulty.iter().any(|stalled| stalled.0 == own.0))
    }

    /// Returns up to `limit` operations of the budget besides `drawn`. The largest of each service comes
    /// before the second of any, so that the lanes show how far a fault reaches.
    fn largest_operations(&self, drawn: &[Operation], limit: usize) -> Vec<Operation> {
        let budget = self.analysis.report().budget(Population::Requests);
        let rows = budget.into_iter().flat_map(|budget| &budget.rows);

        let mut known = drawn.to_vec();
        let mut ranked = Vec::new();
        for row in rows {
            let operation = (row.component.service.clone(), row.component.operation.clone());
            if !known.contains(&operation) {
                let of_service =
                    known.iter().filter(|(service, _)| *service == operation.0).count();
                known.push(operation.clone());
                ranked.push((of_service, ranked.len(), operation));
            }
        }
        ranked.sort();
        ranked.into_iter().take(limit).map(|(.., operation)| operation).collect()
    }

    /// Where each call is fast, and their number or their queue is the cause, returns one mark per
    /// request: from the end of its previous work to the end of the last call.
    fn series(&self, calls: &OperationCalls) -> Vec<Mark> {
        let pattern = self.finding.and_then(|(_, finding)| finding.service().pattern);
        if !matches!(
            pattern,
            Some(Pattern::RepeatedCalls | Pattern::Retries | Pattern::ConcurrencyLimit)
        ) {
            return Vec::new();
        }

        let mut ready_ns: BTreeMap<TraceId, u64> = BTreeMap::new();
        for span in &self.assembly.traces().spans {
            if calls
                .by_trace
                .get(&span.trace_id)
                .is_some_and(|(period, _)| span.end_ns <= period.start)
            {
                let latest_ns = ready_ns.entry(span.trace_id).or_default();
                *latest_ns = span.end_ns.max(*latest_ns);
            }
        }

        let mut all = Peaks::default();
        for (trace, (period, _)) in calls.by_trace.iter().filter(|(_, (_, count))| *count > 1) {
            all.add(&(ready_ns.get(trace).copied().unwrap_or(period.start)..period.end), *trace);
        }
        all.iter()
            .map(|peak| Mark {
                is_cause: true,
                is_inferred: true,
                ..Mark::new(peak.period(), MarkKind::Series)
            })
            .collect()
    }

    /// Names the finding on a lane. The first one also has its figures.
    fn add_fault(&self, lane: &mut Lane, is_first: bool) {
        let Some((_, finding)) = self.finding else { return };
        let place =
            finding.at_fault.first().map(|place| format!(" at {place}")).unwrap_or_default();
        let predicate = finding
            .service()
            .predicate
            .as_ref()
            .map(|predicate| format!(", for {predicate}"))
            .unwrap_or_default();

        lane.fault = format!("{}{place}{predicate}", finding.label);
        lane.details.extend(is_first.then(|| finding.headline.clone()));
        if finding.component.part == ComponentPart::Queue {
            lane.role = format!("queued for {}", lane.role);
        }
    }

    /// Returns the operations that sequence diagrams would mark, the most frequent first.
    fn faulty_operations(&self) -> Vec<Operation> {
        let Some((index, finding)) = self.finding else { return Vec::new() };
        let affected =
            self.analysis.requests().iter().filter(|request| request.findings.contains(&index));
        let roots =
            affected.filter_map(|request| self.assembly.find(request.trace_id, request.span_id));

        let mut counts: BTreeMap<Operation, usize> = BTreeMap::new();
        for span in roots.take(MAX_LOCATED).filter_map(|root| locate(&self.assembly, root, finding))
        {
            *counts.entry((self.service(span).to_owned(), self.operation(span))).or_default() += 1;
        }

        let mut operations: Vec<_> = counts.into_iter().collect();
        operations.sort_by_key(|(_, count)| Reverse(*count));
        operations.into_iter().take(MAX_OPERATIONS).map(|(operation, _)| operation).collect()
    }

    /// Collects the calls by the index of their operation and, for the first `faulty`, by instance.
    fn calls(
        &self,
        operations: &[Operation],
        faulty: usize,
    ) -> BTreeMap<(usize, String), OperationCalls> {
        let traces = self.assembly.traces();
        let mut all: BTreeMap<(usize, String), OperationCalls> = BTreeMap::new();

        for (at, span) in traces.spans.iter().enumerate() {
            let service = self.service(at);
            if operations.iter().all(|(known, _)| known != service) {
                continue;
            }
            let name = self.operation(at);
            let Some(index) =
                operations.iter().position(|known| known.0 == service && known.1 == name)
            else {
                continue;
            };

            let resource = traces.resources.get(span.resource as usize);
            let mut names = INSTANCE_KEYS.iter().map(|key| (*key, resource_text(resource, key)));
            let is_split = index < faulty || self.is_about_an_instance();
            let (instance_key, instance) =
                names.find(|(_, name)| is_split && !name.is_empty()).unwrap_or_default();
            let calls = all
                .entry((index, instance.to_string()))
                .or_insert_with(|| OperationCalls { instance_key, ..OperationCalls::default() });

            let period = self.period(at, index < faulty);
            if period.start == span.start_ns
                && period.end < span.end_ns
                && self.part() != ComponentPart::Queue
            {
                calls.ends_ns.insert((span.trace_id, span.start_ns), span.end_ns);
            }
            if span.has_failed() {
                calls.failed.add(&(span.end_ns..span.end_ns), span.trace_id);
            }
            if index >= faulty || !self.is_affected(span) {
                calls.others.add(&period, span.trace_id);
                continue;
            }

            calls.affected.add(&period, span.trace_id);
            let (all, count) = calls.by_trace.entry(span.trace_id).or_insert((period.clone(), 0));
            (*all, *count) = (hull(all.clone(), period), *count + 1);
        }
        all
    }

    fn is_about_an_instance(&self) -> bool {
        let predicate = self.finding.and_then(|(_, finding)| finding.service().predicate.as_ref());
        predicate.is_some_and(|predicate| INSTANCE_KEYS.contains(&&*predicate.key))
    }

    fn is_affected(&self, span: &Span) -> bool {
        let Some((index, _)) = self.finding else { return false };
        self.analysis
            .requests_in(span.trace_id)
            .iter()
            .any(|request| request.findings.contains(&index))
    }

    /// Returns the time of a call that its bar shows. A lane for comparison has no queue of its own.
    fn period(&self, at: usize, is_faulty: bool) -> Period {
        let part = match self.part() {
            ComponentPart::Queue | ComponentPart::Pause if !is_faulty => ComponentPart::Request,
            part => part,
        };
        call_time_ns(&self.assembly, at, part)
    }

    /// Returns the time that the bars show. Where all services are slower, that is their self time:
    /// with its children, a caller would always look worst.
    fn part(&self) -> ComponentPart {
        match self.finding {
            Some((_, finding)) if is_general(finding) => ComponentPart::SelfTime,
            Some((_, finding)) => plotted_part(finding),
            None => ComponentPart::Request,
        }
    }

    fn service(&self, at: usize) -> &str {
        let traces = self.assembly.traces();
        let resource = traces.resources.get(traces.spans[at].resource as usize);
        resource.and_then(|resource| resource.service_name()).unwrap_or_default()
    }

    fn operation(&self, at: usize) -> String {
        let name = operation_of(&self.assembly, at);
        shape(&name).unwrap_or_else(|| name.to_string())
    }
}

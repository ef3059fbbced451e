//! Answers the questions about one trace that every output must answer alike: which of its requests
//! matters, and what to say about that first.
//!
//! The answers need the spans of that trace only, which the caller passes as an [`Assembly`].

use std::cmp::Reverse;

use raftlens_analysis::internal::attribution::{assemble, request_path};
use raftlens_analysis::{Analysis, Basis, Class, Finding, Population, ReasonKind, Request};
use raftlens_model::internal::assemble::Assembly;
use raftlens_model::internal::operation_names::is_name_of;
use raftlens_model::internal::view::SpanView as _;
use raftlens_model::{Span, TraceId, TraceSet};

use crate::one_request::extensions::services;
use crate::one_request::problems::failure;
use crate::one_request::results::{Comparison, TimeReason, TimeRow, most_specific};
use crate::one_request::rows::TimeTable;

/// A read or write stands for its caller's request from 1/N of that request's time on.
const MAIN_REQUEST_DIVISOR: u64 = 3;

/// A finding explains much of a request from 1/N of its time above the median: the share of a pattern.
const MUCH_DIVISOR: u64 = 5;

/// The request by which a trace is explained.
#[derive(Clone, Copy, Debug)]
pub enum MainRequest<'a> {
    /// A Raft read or write.
    InStore(&'a Request),
    /// Any other request, by the index of its root span.
    Root(usize),
}

/// What is known about the time of one request of a service.
#[derive(Debug)]
pub struct RequestReasons<'a> {
    /// Where its time went, up to the response.
    pub time: TimeTable,
    /// The time for which work continued after the response, in nanoseconds.
    pub outlasted_ns: u64,
    /// The findings of the report that explain much of it, in their order.
    pub findings: Vec<&'a Finding>,
    /// Its largest row, and then its patterns and other large rows by their time.
    pub own: Vec<TimeReason>,
    /// If it failed, the span where that began, with its status and message.
    pub failure: Option<String>,
}

/// The first thing to say about a request.
#[derive(Clone, Copy, Debug)]
pub enum Lead<'a> {
    /// A finding that takes other requests to see.
    Finding(&'a Finding),
    /// What its own spans show.
    Own(&'a TimeReason),
}

impl RequestReasons<'_> {
    /// Returns the pattern behind its largest row, or else that row.
    pub fn most_specific(&self) -> Option<&TimeReason> {
        most_specific(&self.own)
    }

    /// Returns its first finding, or else its most specific reason. A pattern that the request shows by
    /// itself is stated with its own figures.
    pub fn lead(&self) -> Option<Lead<'_>> {
        let Some(finding) = self.findings.first() else {
            return self.most_specific().map(Lead::Own);
        };
        Some(self.instance_of(finding).map_or(Lead::Finding(finding), Lead::Own))
    }

    /// Returns the request's own instance of the pattern that a finding is about.
    pub fn instance_of(&self, finding: &Finding) -> Option<&TimeReason> {
        self.own
            .iter()
            .find(|own| own.kind == finding.kind && matches!(own.kind, ReasonKind::Pattern(_)))
    }
}

/// Returns the worst read or write of a trace if that failed or took much of the time, and
/// otherwise the longest request.
pub fn main_request<'a>(
    analysis: &'a Analysis,
    assembly: &Assembly<'_>,
    trace: TraceId,
) -> Option<MainRequest<'a>> {
    // A root span that links to the work which answered it counts as handed over.
    let spans = &assembly.traces().spans;
    let mut roots: Vec<usize> =
        assembly.roots().filter(|at| spans[*at].trace_id == trace).collect();
    if roots.is_empty() {
        roots.extend(assembly.tops().iter().filter(|at| spans[**at].trace_id == trace));
    }
    let longest =
        roots.into_iter().map(|root| (request_path(assembly, root).0.duration_ns(), root)).max();

    let in_store = analysis.requests_in(trace).iter().filter(|request| request.waits().is_some());
    let worst = in_store.max_by_key(|request| (request.class, request.duration_ns));
    let (Some(worst), Some((root_ns, root))) = (worst, longest) else {
        return worst
            .map(MainRequest::InStore)
            .or(longest.map(|(_, root)| MainRequest::Root(root)));
    };

    // A normal read does not explain a slow caller.
    let caller =
        analysis.request(&spans[root]).filter(|caller| caller.population == Population::Requests);
    let is_innocent =
        worst.class == Class::Normal && caller.is_some_and(|caller| caller.class >= Class::Slow);
    let is_large = worst.duration_ns >= root_ns / MAIN_REQUEST_DIVISOR;
    let is_main = caller.is_none() || worst.class == Class::Failed || is_large && !is_innocent;
    Some(if is_main { MainRequest::InStore(worst) } else { MainRequest::Root(root) })
}

/// Returns the findings and the own reasons of the request with this root span.
///
/// The own reasons are computed on demand, because the spans of a large input are only loaded for
/// the requests that are shown. They depend on nothing but those spans.
pub fn request_reasons<'a>(
    analysis: &'a Analysis,
    assembly: &Assembly<'_>,
    root: usize,
) -> RequestReasons<'a> {
    let request = assembly.traces().spans.get(root).and_then(|span| analysis.request(span));
    let findings = request
        .iter()
        .flat_map(|request| &request.findings)
        .filter_map(|at| analysis.report().findings.get(*at));

    let explained = services().explain(assembly, root);
    let mut reasons = RequestReasons {
        time: explained.time,
        outlasted_ns: explained.outlasted_ns,
        findings: Vec::new(),
        own: explained.reasons,
        failure: failure(assembly, root),
    };

    // The findings on one trace alone are its own reasons again.
    let p50_ns = request.and_then(|request| request.p50_ns);
    let findings = findings.filter(|finding| finding.basis != Basis::OneTrace);
    reasons.findings =
        findings.filter(|finding| explains_much(finding, &reasons, p50_ns)).collect();
    reasons
}

/// Compares the longest request of a later input with an earlier one's, or their longest spans named
/// `root`. Returns `None` unless each input has exactly one trace.
pub fn compare_only_requests(
    earlier: &Analysis,
    later: &Analysis,
    root: Option<&str>,
) -> Option<Comparison> {
    let (before, before_root) = only_request(earlier.traces()?, root)?;
    let (after, after_root) = only_request(later.traces()?, root)?;
    services().compare((&before, before_root), (&after, after_root))
}

/// Whether a finding about many requests accounts for much of one of them, whose operation has this p50.
fn explains_much(finding: &Finding, reasons: &RequestReasons<'_>, p50_ns: Option<u64>) -> bool {
    if finding.is_counted() || finding.is_on_store() || reasons.instance_of(finding).is_some() {
        return true;
    }

    // Only the time above the median needs a cause.
    let duration_ns = reasons.time.path.duration_ns();
    let least_ns = duration_ns.saturating_sub(p50_ns.unwrap_or(0)) / MUCH_DIVISOR;

    // This request may have lost far more in the finding's operation than the typical one did.
    let component = &finding.component;
    let is_named = |row: &&TimeRow| {
        row.service == component.service && is_name_of(&component.operation, &row.operation)
    };
    let named_ns: u64 = reasons.time.rows.iter().filter(is_named).map(|row| row.ns).sum();
    named_ns.max(finding.impact.excess_ns / finding.impact.affected.max(1)) >= least_ns
}

fn only_request<'a>(traces: &'a TraceSet, name: Option<&str>) -> Option<(Assembly<'a>, usize)> {
    let spans = &traces.spans;
    let trace = spans.first()?.trace_id;
    if spans.iter().any(|span| span.trace_id != trace) {
        return None;
    }

    let assembly = assemble(traces);
    let candidates: Vec<usize> = match name {
        Some(name) => (0..spans.len()).filter(|at| *spans[*at].name == *name).collect(),
        None => assembly.roots().collect(),
    };
    let root = candidates.into_iter().max_by_key(|at| spans[*at].duration_ns())?;
    Some((assembly, root))
}

/// Returns the span of a trace whose failure caused the others: the one that ended first, and of
/// those the innermost.
pub fn first_failure<'a>(spans: impl Iterator<Item = &'a Span>) -> Option<&'a Span> {
    spans.filter(|span| span.has_failed()).min_by_key(|span| (span.end_ns, Reverse(span.start_ns)))
}

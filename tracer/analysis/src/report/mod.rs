//! Stage 4: makes one report of what the detectors propose.
//!
//! It gets their totals and findings. It decides the order of the findings (`rank.rs`), which budget
//! rows and requests each one belongs to (`causes.rs`), and what an export can still claim (`exports.rs`).
//!
//! Every source of evidence adds to the report, and none replaces another. Choosing the "best" source
//! would be simpler, but one healthy log line could then hide the fault in a million spans.

pub(crate) mod catalog;
mod causes;
pub(crate) mod exports;
pub(crate) mod extensions;
mod rank;

use std::cmp::Reverse;
use std::collections::BTreeSet;

use raftlens_model::TraceId;

use crate::detect::store;
use crate::detect::totals::Totals;
use crate::report::extensions::LoggedFindings;
use crate::requests::explanation::Explanation;
use crate::requests::request::{Class, Request};
use crate::results::budget::Population;
use crate::results::cause::Cause;
use crate::results::cause_table::{CauseRow, CauseTable, LargestStep, Section};
use crate::results::confidence::Confidence;
use crate::results::finding::{Basis, Finding};
use crate::results::gap::{Gap, GapKind};
use crate::results::parts::joined_rows;
use crate::results::report::{Report, Scope};
use crate::stats::bursts::period_ns;

impl Totals {
    /// Returns the report of these totals alone.
    pub fn report(&self) -> Report {
        build(self, extensions::logs().findings(self).as_ref())
    }
}

/// Builds the report. `logged` has the findings in the logs and metrics of `totals`, if it has any.
pub(crate) fn build(totals: &Totals, logged: Option<&LoggedFindings>) -> Report {
    let Totals { reads, writes, paths, .. } = totals;
    if let Some(report) = &paths.source_report {
        let mut report = report.clone();
        causes::restore(&mut report);
        return report;
    }

    let mut on_requests = paths.reasons().findings.clone();
    for finding in &mut on_requests {
        finding.impact.is_minor |= paths.background.has(finding);
    }

    let mut findings = rank::rank([
        store::findings::findings(reads, writes),
        logged.map(|merged| merged.findings.clone()).unwrap_or_default(),
        on_requests,
    ]);

    // A wrong result is worse than any delay.
    findings.splice(..0, reads.missed_writes.finding(&totals.clocks));

    for finding in &mut findings {
        finding.impact.period_ns = period_ns(&finding.windows_ns);

        // The catalog's advice for services would fit any program, and in logs each store has its own.
        if finding.help.is_empty() && finding.is_on_store() && !finding.basis.is_logged() {
            finding.help.extend(general_advice(finding.label));
        }
    }

    let mut budgets =
        vec![reads.budget(Population::Reads), writes.budget(Population::Writes), paths.budget()];
    budgets.retain(|budget| budget.requests > 0);
    for budget in &mut budgets {
        budget.link(&findings);

        // An export of slow requests lacks most lease reads.
        budget.lease_misses = budget.lease_misses.take().filter(|_| !paths.is_export);
    }

    let is_selection = paths.is_export || budgets.iter().any(|budget| budget.is_tail_sampled);
    // An export leaves spans out on purpose, and stalls and flushes matter only where a cause is in doubt.
    let is_in_doubt = findings
        .iter()
        .any(|finding| finding.is_on_store() && finding.confidence == Confidence::Possible);
    let mut gaps = reads.gaps.clone();
    gaps.retain(|gap| {
        !paths.is_export
            && (is_in_doubt || !matches!(gap.kind, GapKind::NoStalls | GapKind::ShortFsyncs))
    });

    // The section on other requests names the same losses among its defects.
    if reads.request_count() + writes.request_count() > 0 {
        gaps.extend(Gap::dropped(reads.dropped));
    }

    let scope = if is_selection { Scope::Selection } else { Scope::All };
    let mut report = Report { budgets, findings, causes: Vec::new(), gaps, scope };
    add_cause_tables(&mut report, totals, logged);
    report
}

/// Returns the catalog's advice for a label, for a finding whose detector has none.
fn general_advice(label: &str) -> Option<String> {
    let advice = catalog::find(label)?.advice();
    advice.iter().find(|step| step.store.is_none()).map(|step| step.text.to_owned())
}

fn add_cause_tables(report: &mut Report, totals: &Totals, logged: Option<&LoggedFindings>) {
    let Totals { reads, writes, paths, .. } = totals;
    let total_of = |report: &Report, populations: &[Population]| {
        let budgets = populations.iter().filter_map(|population| report.budget(*population));
        budgets.fold(CauseRow::default(), |sum, budget| sum.plus(&causes::divided(budget)))
    };
    let table = CauseTable::new;

    // The budgets of a store with traces have its logged requests too.
    if reads.request_count() + writes.request_count() > reads.logged + writes.logged {
        let total = total_of(report, &[Population::Reads, Population::Writes]);
        let has_findings = report.findings.iter().any(|it| it.is_on_store() && causes::has_row(it));

        // Without a finding, the text lists the rows of the budgets, and so the largest is one of those.
        let (largest, shared_requests) = match has_findings {
            true => store::findings::unexplained(reads, writes),
            false => (largest_row(report, total.lost_ns), 0),
        };
        let total = CauseRow { shared_requests, ..total };
        causes::add_table(report, table(Section::Store, total, largest), &Finding::is_on_store);
    } else if let Some(logged) = logged {
        let total = logged.total;
        let is_logged = |finding: &Finding| finding.basis.is_logged();
        causes::add_table(report, table(Section::Logs, total, None), &is_logged);
    }

    let shared_requests = paths.reasons().shared_unexplained;
    let total = CauseRow { shared_requests, ..total_of(report, &[Population::Requests]) };
    let largest = paths.reasons().largest_unexplained.clone();
    let is_on_requests = |finding: &Finding| Section::of(finding) == Section::Requests;
    causes::add_table(report, table(Section::Requests, total, largest), &is_on_requests);
}

/// Returns the wait in which the reads and writes lost most of `lost_ns` nanoseconds.
fn largest_row(report: &Report, lost_ns: u64) -> Option<LargestStep> {
    let budgets = [Population::Reads, Population::Writes].map(|it| report.budget(it));
    let rows = joined_rows(&Vec::from_iter(budgets.into_iter().flatten()));

    let row = rows.into_iter().filter(|row| row.excess_ns > 0).max_by_key(|row| row.excess_ns)?;
    Some(LargestStep { has_most: row.excess_ns > lost_ns / 2, name: row.name })
}

/// Returns the index of the finding on a logged request.
fn finding_in_logs(findings: &[Finding], explanation: &Explanation) -> Option<usize> {
    let has_cause = |finding: &Finding| {
        finding.cause.is_some()
            && finding.label == explanation.label
            && finding.basis == Basis::LoggedRequests
    };

    // Metrics tell two faults with one cause apart.
    let is_same_place = |finding: &Finding| {
        has_cause(finding)
            && finding.store().measured.is_some()
            && finding.at_fault == explanation.at_fault
    };
    findings.iter().position(is_same_place).or_else(|| findings.iter().position(has_cause))
}

/// Returns the index of the finding on a traced request. `listed` has the traces of each finding, by its index.
fn finding_in_traces(
    findings: &[Finding],
    listed: &BTreeSet<(TraceId, usize)>,
    request: &Request,
) -> Option<usize> {
    let explanation = request.explanation()?;
    let end_ns = request.start_ns.saturating_add(request.duration_ns);

    // A stored report lists no traces, so its places and episodes decide.
    let mut best = None;
    for (index, finding) in findings.iter().enumerate() {
        let kind = finding.cause_id().map(Cause::fault_kind);
        // An outage has no requests, and may have the label of a finding that does.
        if kind != Some(explanation.cause.fault_kind())
            || finding.basis != Basis::Traces
            || finding.impact.affected == 0
        {
            continue;
        }

        let is_listed = listed.contains(&(request.trace_id, index));
        let has_label = finding.label == explanation.label;
        let has_place = explanation.at_fault.iter().any(|place| finding.at_fault.contains(place));
        let has_time =
            finding.windows_ns.iter().any(|it| it.start <= end_ns && request.start_ns <= it.end);
        if is_listed || finding.requests.is_empty() && has_time && (has_label || has_place) {
            best = best.max(Some((is_listed, has_time, has_place, has_label, Reverse(index))));
        }
    }
    best.map(|(.., Reverse(index))| index)
}

/// Gives each read that missed a write those facts, and their finding after any other.
pub(crate) fn link_missed_writes(report: &Report, totals: &Totals, requests: &mut [Request]) {
    let is_violation = |finding: &Finding| finding.cause == Some(Cause::LinearizabilityViolation);
    let Some(index) = report.findings.iter().position(is_violation) else { return };

    for missed in totals.reads.missed_writes.decided(&totals.clocks) {
        let key = (missed.trace_id, missed.span_id);
        if let Ok(at) = requests.binary_search_by_key(&key, Request::key)
            && let Some(in_store) = &mut requests[at].in_store
        {
            in_store.waits.facts.has_missed_write = true;
            in_store.missed_write = Some(Box::new(missed.clone()));
            requests[at].findings.push(index);
        }
    }
}

/// Points each request at its findings. `requests` are sorted by trace.
pub(crate) fn link_requests(report: &mut Report, requests: &mut [Request]) {
    let mut listed = BTreeSet::new();
    for (index, finding) in report.findings.iter().enumerate().filter(|(_, it)| it.is_on_store()) {
        listed.extend(finding.requests.iter().map(|trace| (*trace, index)));
    }

    // A request of a store has the finding of its fault, if that is more than the ordinary tail.
    for request in requests.iter_mut().filter(|request| request.class >= Class::Slow) {
        let Some(explanation) = request.explanation() else { continue };
        let own = if request.is_logged() {
            finding_in_logs(&report.findings, explanation)
        } else {
            finding_in_traces(&report.findings, &listed, request)
        };
        let Some(index) = own else { continue };

        // One request can be more or less clear than all of them, but its fault has one confidence and label.
        if let Some(explanation) = &mut request.explanation {
            explanation.confidence = report.findings[index].confidence;
            explanation.label = report.findings[index].label;
        }
        request.findings.push(index);
        if request.is_logged() {
            report.findings[index].requests.push(request.trace_id);
        }
    }

    // The other findings list their traces, and so does one that slows the application.
    for (index, finding) in report
        .findings
        .iter()
        .enumerate()
        .filter(|(_, finding)| !finding.is_on_store() || !finding.store().callers.is_empty())
    {
        let traces: BTreeSet<&TraceId> = finding.requests.iter().chain(&finding.examples).collect();
        for trace in traces {
            let first = requests.partition_point(|request| request.trace_id < *trace);
            for request in
                requests[first..].iter_mut().take_while(|request| request.trace_id == *trace)
            {
                if request.population == Population::Requests
                    && (!finding.is_on_store() || request.class >= Class::Slow)
                {
                    request.findings.push(index);
                }
            }
        }
    }
}

//! Decides how much of the findings stored in exports applies to the requests at hand.
//!
//! An unchanged export has the report of its source. One that was cut, merged or mixed with other
//! input is counted by what it holds, and keeps each finding that still has a request in it. Its
//! findings cannot be computed again: without normal requests, slow ones would be compared with each
//! other. Reads and writes need none of this, because each has its own stored verdict.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use raftlens_model::TraceId;

use crate::detect::paths::path_totals::PathTotals;
use crate::prepare::stored::{Export, Stored, StoredReport, migrate_places};
use crate::report::causes::propose_counted_row;
use crate::requests::reasons::Reasons;
use crate::results::finding::{Details, Finding};
use crate::results::report::{Report, Scope};
use crate::stats::significance::Counts;

/// Applies what the exports in an input have stored.
pub(crate) fn restore(stored: &Stored, paths: &mut PathTotals) {
    let mut slow = BTreeSet::new();
    let mut findings = Vec::new();
    for export in stored.exports.values() {
        slow.extend(export.traces.iter().filter(|(_, trace)| trace.is_slow).map(|(id, _)| *id));
        let Some(StoredReport { traces, mut report }) = export.report() else {
            findings.extend(carried(export).filter_map(held_part));
            continue;
        };
        complete(&mut report, export);

        let on_requests = report.findings.iter().filter(|finding| !finding.is_on_store()).cloned();
        let is_unchanged =
            traces == export.traces.len() && stored.exports.len() == 1 && !stored.has_others;
        if !is_unchanged {
            findings.extend(on_requests.filter_map(held_part));
            continue;
        }

        findings.extend(on_requests);
        if report.scope == Scope::All {
            report.scope = Scope::Source;
        }
        paths.source_report = Some(report);
    }
    if slow.is_empty() && findings.is_empty() {
        return;
    }

    // Requests from no export have their own normal ones, and so their own findings.
    let is_unchanged = paths.source_report.is_some();
    let reasons = paths.reasons_mut();
    if stored.has_others {
        findings.extend(
            reasons
                .findings
                .drain(..)
                .filter(|own| !own.examples.iter().any(|trace| stored.has_trace(*trace))),
        );
    }

    slow.extend(reasons.slow_requests.drain(..).filter(|trace| !stored.has_trace(*trace)));
    (reasons.slow, reasons.budget.delayed) = (slow.len() as u64, 0);
    reasons.slow_requests = slow.into_iter().collect();
    if !is_unchanged {
        findings = recounted(findings, reasons);
        // Without normal requests, the input cannot show what its other requests lost.
        (reasons.largest_unexplained, reasons.shared_unexplained) = (None, 0);
    }
    reasons.findings = findings;
}

/// Returns the findings that the traces of an export carry themselves, with their requests.
fn carried(export: &Export) -> impl Iterator<Item = Finding> {
    let mut findings = export.findings.clone();
    for (id, trace) in &export.traces {
        for index in &trace.findings {
            findings.entry(*index).and_modify(|finding| finding.requests.push(*id));
        }
    }
    findings.into_values()
}

/// Gives the findings of a stored report their requests, and the places that earlier releases omitted.
fn complete(report: &mut Report, export: &Export) {
    for (id, trace) in &export.traces {
        for index in &trace.findings {
            if let Some(finding) = report.findings.get_mut(*index) {
                finding.requests.push(*id);
            }
        }
    }

    // Those releases stored no time windows either.
    for finding in report.findings.iter_mut().filter(|finding| finding.windows_ns.is_empty()) {
        finding.at_fault = match finding.cause {
            Some(cause) => migrate_places(&finding.headline, cause),
            None => Vec::from_iter(finding.component.place()),
        };
    }
}

/// Reduces a finding to the requests that the input has; `None` without any.
fn held_part(mut finding: Finding) -> Option<Finding> {
    let first = *finding.requests.first()?;
    let held = finding.requests.len() as u64;
    let fraction = (held as f64 / finding.impact.affected.max(1) as f64).min(1.0);

    finding.evidence.push("its latencies were measured in the source of the export".to_owned());
    finding.impact.excess_ns = (finding.impact.excess_ns as f64 * fraction) as u64;
    finding.impact.affected = held;
    finding.impact.counts = Counts { slow_with: held, ..Counts::default() };
    if !finding.examples.iter().all(|example| finding.requests.contains(example)) {
        finding.examples = vec![first];
        if let Details::Service(details) = &mut finding.details {
            details.culprits.clear();
        }
    }
    Some(finding)
}

/// Merges the findings that several exports share, and counts them among the requests at hand.
fn recounted(findings: Vec<Finding>, all: &Reasons) -> Vec<Finding> {
    let mut merged: Vec<Finding> = Vec::new();
    for finding in findings {
        let same = merged.iter_mut().find(|known| {
            (known.kind, &known.component, &known.service().predicate)
                == (finding.kind, &finding.component, &finding.service().predicate)
        });
        let Some(known) = same else {
            merged.push(finding);
            continue;
        };

        let each_ns = finding.impact.excess_ns / finding.impact.affected.max(1);
        let held: BTreeSet<TraceId> = known.requests.drain(..).chain(finding.requests).collect();
        let added = (held.len() as u64).saturating_sub(known.impact.affected);
        known.impact.excess_ns =
            known.impact.excess_ns.saturating_add(each_ns.saturating_mul(added));
        known.impact.affected += added;
        known.impact.counts.slow_with += added;
        known.requests = held.into_iter().collect();
        known.windows_ns.extend(finding.windows_ns);
    }

    for finding in &mut merged {
        let group = if finding.is_counted() { all.failed } else { all.slow };
        finding.impact.counts.slow = group.max(finding.impact.counts.slow_with);
        finding.impact.counts.others = all.requests.saturating_sub(finding.impact.counts.slow);
        propose_counted_row(finding);
    }
    merged.sort_by_key(|finding| Reverse((finding.is_counted(), finding.impact.excess_ns)));
    merged
}

//! Stage 4: makes one report of what the detectors propose.
//!
//! It gets their totals and findings. It decides the order of the findings (`rank.rs`), which budget
//! rows and requests each one belongs to, and what an export can still claim (`exports.rs`).
//!
//! Every source of evidence adds to the report, and none replaces another. Choosing the "best" source
//! would be simpler, but one healthy log line could then hide the fault in a million spans.

pub(crate) mod exports;
mod rank;

use std::collections::BTreeSet;

use raftlens_model::TraceId;

use crate::detect::logs::report::LogReport;
use crate::detect::request::{Class, Request};
use crate::detect::totals::Totals;
use crate::detect::{logs, store};
use crate::results::budget::Population;
use crate::results::finding::Basis;
use crate::results::report::{Report, Scope};

/// Builds the report. `logged` has the findings in the logs and metrics of `totals`, if it has any.
pub(crate) fn build(totals: &Totals, logged: Option<&LogReport>) -> Report {
    let Totals { reads, writes, paths, .. } = totals;
    if let Some(report) = &paths.source_report {
        return report.clone();
    }

    let findings = rank::rank([
        store::findings::findings(reads, writes),
        logged.map(logs::findings::findings).unwrap_or_default(),
        paths.reasons().findings.clone(),
    ]);

    let mut budgets =
        vec![reads.budget(Population::Reads), writes.budget(Population::Writes), paths.budget()];
    budgets.retain(|budget| budget.requests > 0);
    for budget in &mut budgets {
        budget.link(&findings);
    }

    let is_selection = paths.is_export || budgets.iter().any(|budget| budget.is_tail_sampled);
    Report { budgets, findings, scope: if is_selection { Scope::Selection } else { Scope::All } }
}

/// Points each request at its findings. `requests` are sorted by trace.
pub(crate) fn link_requests(report: &mut Report, requests: &mut [Request]) {
    // A request of a store has the finding of its cause, if that is more than the ordinary tail.
    for request in requests.iter_mut().filter(|request| request.class >= Class::Slow) {
        let Some(explanation) = request.explanation() else { continue };
        let basis = if request.is_logged() { Basis::LoggedRequests } else { Basis::Traces };
        let own = report.findings.iter().position(|finding| {
            finding.cause.is_some() && finding.label == explanation.label && finding.basis == basis
        });
        let Some(index) = own else { continue };

        request.findings.push(index);
        if request.is_logged() {
            report.findings[index].requests.push(request.trace_id);
        }
    }

    // The other findings list their traces.
    for (index, finding) in
        report.findings.iter().enumerate().filter(|(_, finding)| !finding.is_on_store())
    {
        let traces: BTreeSet<&TraceId> = finding.requests.iter().chain(&finding.examples).collect();
        for trace in traces {
            let first = requests.partition_point(|request| request.trace_id < *trace);
            for request in
                requests[first..].iter_mut().take_while(|request| request.trace_id == *trace)
            {
                if request.population == Population::Requests {
                    request.findings.push(index);
                }
            }
        }
    }
}

//! Proposes one finding for the incidents of each cluster, cause and place.

use std::cmp::Reverse;
use std::sync::Arc;

use raftlens_analysis::internal::results::{MeasuredCluster, MeasuredIncident};
use raftlens_analysis::{Basis, Details, Finding, ReasonKind, StoreDetails};

/// Returns the findings, the most urgent first. Each tells its most urgent incident.
pub fn findings(clusters: &[MeasuredCluster]) -> Vec<Finding> {
    let mut incidents: Vec<&Arc<MeasuredIncident>> =
        clusters.iter().flat_map(|cluster| &cluster.incidents).collect();
    incidents.sort_by_key(|incident| Reverse((!incident.is_guideline, incident.urgency())));

    let mut findings: Vec<Finding> = Vec::new();
    for incident in incidents {
        let is_own = |finding: &&mut Finding| {
            finding.store().measured.as_ref().is_some_and(|first| first.finding == incident.finding)
        };
        let Some(finding) = findings.iter_mut().find(is_own) else {
            findings.push(finding(incident));
            continue;
        };

        finding.impact.excess_ns = finding.impact.excess_ns.saturating_add(incident.excess_ns);
        finding.windows_ns.extend(incident.period_ns.clone());
        finding.windows_ns.sort_by_key(|window_ns| window_ns.start);
    }
    findings
}

fn finding(incident: &Arc<MeasuredIncident>) -> Finding {
    let MeasuredIncident { id, confidence, members, .. } = &**incident;
    let mut finding = Finding::from_cause(*id, incident.headline.clone(), *confidence);
    finding.kind = id.metric_cause().map_or(finding.kind, ReasonKind::Cause);

    // Where, when and how much.
    finding.at_fault.clone_from(&incident.at_fault);
    finding.component.service = members.first().map(ToString::to_string).unwrap_or_default();
    finding.windows_ns.extend(incident.period_ns.clone());
    finding.impact.excess_ns = incident.excess_ns;

    // What shows it.
    finding.basis = Basis::Metrics;
    finding.evidence.extend(incident.evidence.iter().map(ToString::to_string));
    finding.evidence.extend_from_slice(&incident.notes);
    finding.help.clone_from(&incident.help);
    finding.details = Details::Store(StoreDetails {
        cited: incident.evidence.clone(),
        changes: incident.changes.clone(),
        measured: Some(Arc::clone(incident)),
        ..StoreDetails::on_members(members)
    });
    finding
}

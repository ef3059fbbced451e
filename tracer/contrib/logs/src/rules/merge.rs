//! Makes one list of the findings in logs and those in metrics.
//!
//! One fault is one finding: what logs show within an incident is a part of it. The metrics lead that
//! finding if they name what changed, and the logs if the metrics have only a symptom or a guideline.

use std::collections::BTreeSet;
use std::sync::Arc;

use raftlens_analysis::internal::detect::Totals;
use raftlens_analysis::internal::report::LoggedFindings;
use raftlens_analysis::internal::results::{
    Diagnosis, ETCD, LogFinding, LogReport, MeasuredIncident, Recency, is_near,
};
use raftlens_analysis::internal::stats::periods::Period;
use raftlens_analysis::{Details, Finding};
use raftlens_metrics::rules as metrics;

use crate::rules as logs;
use crate::rules::cluster::Logs;
use crate::rules::diagnosis::DiagnosisExt as _;
use crate::rules::report::{LogFindingExt as _, LogReportExt as _};

/// A finding with its details.
struct MergeEntry {
    finding: Finding,
    details: LogFinding,
}

/// The methods that this crate adds to [`LogReport`].
pub trait MergeLogReportExt: Sized {
    /// Builds the report from the [`Logs`] of an analysis's reads and of its writes.
    fn new(reads: &Logs, writes: &Logs) -> Self;
}

impl MergeLogReportExt for LogReport {
    fn new(reads: &Logs, writes: &Logs) -> Self {
        merge(reads, writes).details
    }
}

/// Collects the findings in logs and metrics; `None` if the input has neither.
pub(super) fn findings(totals: &Totals) -> Option<LoggedFindings> {
    let Totals { reads, writes, .. } = totals;
    let has_logs = !Logs::of(&reads.logs).is_empty() || reads.logged + writes.logged > 0;
    has_logs.then(|| merge(Logs::of(&reads.logs), Logs::of(&writes.logs)))
}

fn merge(reads: &Logs, writes: &Logs) -> LoggedFindings {
    let mut report = LogReport::of_logs(reads, writes);
    let to_entry =
        |details| MergeEntry { finding: logs::findings::finding(&details, &report), details };
    let mut entries: Vec<MergeEntry> = report.findings.clone().into_iter().map(to_entry).collect();

    let mut measured = Vec::new();
    for finding in metrics::findings(reads.measured()) {
        let Some(incident) = finding.store().measured.clone() else { continue };
        let parts: Vec<MergeEntry> =
            entries.extract_if(.., |entry| is_part(entry, &finding, &incident)).collect();

        if attach(&mut entries, &finding, &incident, &parts, &report) {
            continue;
        }
        // The figure itself is in the line on the metrics of its node.
        if parts.is_empty() && is_disputed(&incident, &entries, &report) {
            continue;
        }
        measured.push(joined(finding, &incident, parts, &report));
    }

    // Each stays before those that its detector ranked below it.
    let mut limit = entries.len();
    for entry in measured.into_iter().rev() {
        limit = entries[..limit].iter().position(|other| precedes(&entry, other)).unwrap_or(limit);
        entries.insert(limit, entry);
    }

    let (mut findings, details): (Vec<Finding>, _) =
        entries.into_iter().map(|entry| (entry.finding, entry.details)).unzip();
    let total_ns: f64 = findings.iter().map(|finding| finding.impact.excess_ns as f64).sum();
    for finding in &mut findings {
        finding.impact.share = finding.impact.excess_ns as f64 / total_ns.max(1.0);
    }

    report.findings = details;
    report.limits.splice(..0, report.input_limits());
    LoggedFindings { findings, total: logs::findings::total(&report), details: report }
}

/// Returns whether a finding in logs is a part of one in metrics: its requests have that cause, or it
/// has only events, all of which came during those incidents.
fn is_part(entry: &MergeEntry, measured: &Finding, incident: &MeasuredIncident) -> bool {
    if let Some(own) = &entry.details.diagnosis.incident {
        return own.finding == incident.finding;
    }
    if !incident.is_root_cause() || entry.details.example.is_some() {
        return false;
    }

    let windows_ns = &entry.finding.windows_ns;
    match incident.period_ns {
        Some(_) => {
            !windows_ns.is_empty() && windows_ns.iter().all(|own_ns| is_during(measured, own_ns))
        }
        None => entry.details.diagnosis.cause == incident.id.nearest(),
    }
}

fn is_during(measured: &Finding, logged_ns: &Period) -> bool {
    measured.windows_ns.iter().any(|incident_ns| is_near(incident_ns, logged_ns))
}

/// Adds an incident with its `parts` to the finding in logs that explains it, if there is one: the
/// first of its time for a symptom, and the first with its cause for a dump.
fn attach(
    entries: &mut [MergeEntry],
    measured: &Finding,
    incident: &Arc<MeasuredIncident>,
    parts: &[MergeEntry],
    report: &LogReport,
) -> bool {
    let explains = |entry: &&mut MergeEntry| {
        let MergeEntry { finding, details } = entry;
        let is_timed = incident.period_ns.is_some();
        let is_concurrent =
            !is_timed || finding.windows_ns.iter().any(|own_ns| is_during(measured, own_ns));
        let is_same_cause = !is_timed && finding.cause == Some(incident.id.nearest());

        // A symptom that explains requests yields only to a cause that is as sure.
        let is_related = match parts.is_empty() {
            true => incident.is_symptom || is_same_cause,
            false if incident.is_guideline => is_same_cause,
            false => {
                incident.is_symptom
                    && !details.diagnosis.cause.is_coarse()
                    && finding.confidence >= incident.confidence
            }
        };
        is_concurrent
            && is_related
            && finding.store().measured.is_none()
            && details.diagnosis.incident.is_none()
    };
    let Some(MergeEntry { finding, details }) = entries.iter_mut().find(explains) else {
        return false;
    };

    parts.iter().for_each(|part| details.absorb(&part.details));
    if incident.changes.is_empty() {
        details.diagnosis.evidence.extend_from_slice(&incident.evidence);
    }
    *finding = logs::findings::finding(details, report);
    if let Details::Store(details) = &mut finding.details {
        details.measured = Some(Arc::clone(incident));
        details.changes.clone_from(&incident.changes);
    }
    true
}

/// Returns whether logs overrule a guideline. They do with a cause of their own, and etcd's do by
/// their silence too, since it logs every slow request.
fn is_disputed(incident: &MeasuredIncident, entries: &[MergeEntry], report: &LogReport) -> bool {
    let has_cause = entries.iter().any(|entry| !entry.details.diagnosis.cause.is_coarse());
    let has_etcd_log = *incident.store == *ETCD && report.nodes.contains_key(ETCD);
    incident.is_guideline && (has_cause || has_etcd_log)
}

/// Returns a finding in metrics with the logged requests and events that are its parts.
fn joined(
    mut finding: Finding,
    incident: &Arc<MeasuredIncident>,
    parts: Vec<MergeEntry>,
    report: &LogReport,
) -> MergeEntry {
    let mut details = LogFinding::new(Diagnosis::of_incident(incident), 0, 0);
    let (requests, events): (Vec<LogFinding>, Vec<LogFinding>) = parts
        .into_iter()
        .map(|part| part.details)
        .partition(|part| part.diagnosis.incident.is_some());

    // The slowest request may be from another of its incidents, and its log may be surer.
    if let Some(own) = requests.into_iter().next() {
        let Diagnosis { evidence, longest_wait, confidence, .. } = own.diagnosis.clone();
        let lines = evidence.into_iter().filter(|cited| cited.has_line());
        details.diagnosis.evidence.splice(..0, lines);
        let diagnosis = Diagnosis {
            longest_wait,
            confidence: confidence.max(incident.confidence),
            ..details.diagnosis
        };
        details = LogFinding { diagnosis, ..own };
    }
    events.into_iter().for_each(|part| details.merge(part));

    let mut seen = BTreeSet::new();
    details
        .diagnosis
        .members
        .retain(|member| incident.members.contains(member) && seen.insert(member.clone()));
    details.time_ns = details.time_ns.max(finding.impact.excess_ns);

    let logged = logs::findings::finding(&details, report);
    (finding.basis, finding.confidence, finding.impact.excess_ns) =
        (logged.basis, logged.confidence, logged.impact.excess_ns);
    (finding.impact.affected, finding.impact.counts, finding.examples) =
        (logged.impact.affected, logged.impact.counts, logged.examples);
    (finding.impact.row, finding.evidence) = (logged.impact.row, logged.evidence);
    if let (Details::Store(own), Details::Store(logged)) = (&mut finding.details, logged.details) {
        (own.wait_state, own.waits, own.cited) = (logged.wait_state, logged.waits, logged.cited);
    }
    if finding.windows_ns.is_empty() {
        finding.windows_ns = logged.windows_ns;
    }
    MergeEntry { finding, details }
}

/// Returns whether a finding from metrics ranks before another one.
fn precedes(measured: &MergeEntry, other: &MergeEntry) -> bool {
    let (own, other) = (&measured.finding, &other.finding);
    let Some(incident) = &own.store().measured else { return false };
    let recency = |finding: &Finding| {
        finding
            .store()
            .measured
            .as_ref()
            .map_or((false, Recency::Past), |own| (own.is_selected, own.recency))
    };
    if recency(own) != recency(other) {
        return recency(own) > recency(other);
    }

    // Dumps do not say which of the logged requests they explain, so their times cannot be compared.
    if incident.period_ns.is_none()
        && incident.is_root_cause()
        && own.confidence >= other.confidence
    {
        return true;
    }
    let time_ns = match incident.period_ns {
        Some(_) => own.impact.excess_ns.max(incident.harm_ns),
        None => measured.details.requests_ns(),
    };
    own.confidence.discount(time_ns) > other.confidence.discount(other.impact.excess_ns)
}

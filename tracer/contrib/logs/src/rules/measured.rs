//! Explains a logged request by an incident in the metrics.

use std::sync::Arc;

use raftlens_analysis::Confidence;
use raftlens_analysis::internal::attribution::{Attribution, Logged};
use raftlens_analysis::internal::results::{Diagnosis, ETCD, MeasuredIncident, PD};
use raftlens_analysis::internal::stats::periods::length;

use super::cluster::Logs;
use crate::rules::attribution::{is_api_server, runs_etcd};
use crate::rules::diagnosis::DiagnosisExt as _;

impl Logs {
    /// Returns the incidents that were going on during a request, and are large enough for it.
    pub(super) fn incidents_during<'a>(
        &'a self,
        request: &'a Attribution,
    ) -> impl Iterator<Item = &'a Arc<MeasuredIncident>> {
        self.measured_incidents().filter(|incident| {
            incident.is_near(&(request.start_ns..request.end_ns()))
                && request.duration_ns <= incident.reach_ns
        })
    }

    /// Returns the cause that metrics measured at the time of a request, with the lines that its `own`
    /// diagnosis cites as symptoms. The logs decide where they know more.
    pub(super) fn with_measured_cause(
        &self,
        request: &Attribution,
        logged: &Logged,
        own: Diagnosis,
    ) -> Diagnosis {
        // Of two faults at once, a request has that of its member, or else the one within the other.
        let distance = |incident: &&Arc<MeasuredIncident>| {
            (!incident.members.contains(&logged.node.name), incident.period_ns.as_ref().map(length))
        };
        let candidates =
            self.incidents_during(request).filter(|incident| replaces(incident, &own, logged));
        let Some(incident) = candidates.min_by_key(distance) else { return own };

        let mut diagnosis = Diagnosis::of_incident(incident);
        if own.cause == incident.id.nearest() {
            diagnosis.confidence = diagnosis.confidence.max(own.confidence);
        }
        let measured = std::mem::replace(&mut diagnosis.evidence, own.evidence);
        diagnosis.evidence.retain(|cited| cited.has_line());
        Diagnosis { longest_wait: own.longest_wait, ..diagnosis.cite(measured) }
    }
}

/// Returns whether an incident says more about a request than its `own` diagnosis.
fn replaces(incident: &MeasuredIncident, own: &Diagnosis, logged: &Logged) -> bool {
    if incident.id.is_coarse() {
        return false;
    }
    let is_own_store =
        incident.store == logged.store || runs_etcd(&incident.store) && *logged.store == *PD;
    let is_weak = own.cause.is_coarse() || own.is_not_shown();

    // Time series tie a request to their incident by its time, whatever the store.
    if incident.period_ns.is_some() {
        let is_surer =
            own.confidence == Confidence::Confirmed && incident.confidence < own.confidence;
        return match is_own_store && !incident.is_symptom {
            true => !is_surer || own.cause == incident.id.nearest(),
            false => is_weak,
        };
    }

    // Without a time, a change outweighs any wait, and a guideline only one without a name.
    let is_needed = is_own_store || is_api_server(&logged.store) && *incident.store == *ETCD;
    match incident.is_root_cause() {
        true => is_needed && (is_weak || own.cause == incident.id.nearest()),
        false => is_needed && own.cause.is_coarse() && !own.is_ordinary(),
    }
}

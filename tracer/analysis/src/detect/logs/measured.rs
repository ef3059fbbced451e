//! Explains a logged request by an incident in the metrics, and answers the rules' questions on them.

use std::sync::Arc;

use super::cluster::Logs;
use super::dumps::Dump;
use super::node_log::NodeLog;
use crate::account::logs::{ETCD, Logged, PD, is_api_server, runs_etcd};
use crate::account::raft::attribution::Attribution;
use crate::results::cause::Cause;
use crate::results::confidence::Confidence;
use crate::results::logs::Diagnosis;
use crate::results::measured::{MeasuredCluster, MeasuredIncident};
use crate::stats::periods::{length, overlap};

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
        let Some(incident) = candidates.min_by_key(distance) else {
            return self.without_checks(own, logged);
        };

        let mut diagnosis = Diagnosis::of_incident(incident);
        if own.cause == incident.id.nearest() {
            diagnosis.confidence = diagnosis.confidence.max(own.confidence);
        }
        let measured = std::mem::replace(&mut diagnosis.evidence, own.evidence);
        diagnosis.evidence.retain(|cited| cited.has_line());
        Diagnosis { longest_wait: own.longest_wait, ..diagnosis.cite(measured) }
    }

    /// Removes the alternatives that the time series of the store would have shown.
    fn without_checks(&self, mut diagnosis: Diagnosis, logged: &Logged) -> Diagnosis {
        let mut clusters = self.measured().iter();
        if clusters
            .any(|cluster| cluster.store == logged.store && cluster.has_more_than_guidelines())
        {
            diagnosis.alternatives.retain(|other| other.cause != Cause::DiskSync);
        }
        diagnosis
    }

    /// Returns whether the metrics rule out a node's own disk.
    pub(super) fn has_fast_own_disk(&self, node: &NodeLog) -> bool {
        let member = self.dump_of(node).and_then(|dump| self.measured_member(dump));
        member.is_some_and(|member| member.has_slow_disk == Some(false))
    }

    /// Returns whether the metrics rule out the disks that a node's requests wait for: its own was
    /// measured, and that of no member is slow.
    pub(super) fn has_fast_disk(&self, node: &NodeLog) -> bool {
        let position = self.dump_of(node).and_then(|dump| dump.position);
        let Some(MeasuredCluster { members, .. }) =
            position.and_then(|(cluster, _)| self.measured().get(cluster))
        else {
            return false;
        };

        self.has_fast_own_disk(node)
            && members.iter().all(|other| other.has_slow_disk != Some(true))
    }

    /// Returns the number of fsyncs that certainly took over `ns`, if fsyncs were measured.
    pub(super) fn fsyncs_over(&self, dump: &Dump, ns: u64) -> Option<u64> {
        let (member, period_ns) = self.series_of(dump)?;
        let fsyncs = member.histogram("fsync", &|_| true, &|own| overlap(own, &period_ns) > 0);
        (fsyncs.count() > 0).then(|| fsyncs.count_above(ns).map_or(0, |(_, count)| count))
    }

    /// Returns the mean of a timer in nanoseconds, if it has enough observations.
    pub(super) fn mean_ns(&self, dump: &Dump, key: &str) -> Option<u64> {
        /// A mean of fewer observations rules out nothing.
        const OBSERVATIONS_MIN: u64 = 10;

        let (member, period_ns) = self.series_of(dump)?;
        let count = member.total(key, "", &period_ns);
        let sum_ns = member.total(&format!("{key}_sum_us"), "", &period_ns).saturating_mul(1_000);
        (count >= OBSERVATIONS_MIN).then(|| sum_ns / count)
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

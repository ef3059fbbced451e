//! Passes the metrics of all nodes to their detector, and applies its causes to logged requests.

use std::sync::Arc;

use raftlens_model::ArcStr;

use super::cluster::Logs;
use super::dumps::Dump;
use super::metrics::Metrics;
use super::tables;
use crate::account::logs::{ETCD, Logged};
use crate::account::raft::attribution::Attribution;
use crate::detect::metrics::member::{Cluster, Member};
use crate::detect::metrics::{self, join};
use crate::results::cause::Cause;
use crate::results::confidence::Confidence;
use crate::results::logs::Diagnosis;
use crate::results::measured::{MeasuredCluster, MeasuredIncident};
use crate::results::place::Place;
use crate::stats::periods::{Period, intersection, overlap, widened};

/// A logged line belongs to an episode within this many nanoseconds of it. A request is counted when
/// it ends, and etcd gives up on it after 7 s.
const NEAR_NS: u64 = 7_000_000_000;

impl Logs {
    fn selected_ns(&self) -> Period {
        self.period.map_or(0..u64::MAX, |period| period.from_ns..period.to_ns)
    }

    /// Joins the time series to members. Their totals in the selected period become dumps.
    pub(super) fn join_series(&mut self) {
        if self.scraped.is_empty() {
            return;
        }
        let logged_name = |id: &str| Some(self.member(id)?.name.name.clone());
        self.clusters = join::clusters(&self.scraped, &logged_name);

        let mut dumps = Vec::new();
        for cluster in &self.clusters {
            let period_ns = intersection(&cluster.range_ns, &self.selected_ns());
            dumps.extend(cluster.members.iter().map(|member| Dump {
                name: member.name.clone(),
                store: cluster.store.clone(),
                member: member.id.as_str().into(),
                stem: member.name.name.clone(),
                metrics: Metrics::of_period(member, &period_ns),
                is_timed: true,
            }));
        }
        self.dumps.replace_timed(dumps);
    }

    /// Returns what the metrics of each cluster show.
    pub(super) fn measured(&self) -> &[MeasuredCluster] {
        self.measured.get(|| {
            let mut judged = metrics::judge(&self.clusters, &self.selected_ns());
            judged.extend(metrics::judge(self.pairs_of_dumps().as_slice(), &self.selected_ns()));
            judged
        })
    }

    /// Returns the members of etcd that have two dumps, as a cluster.
    fn pairs_of_dumps(&self) -> Option<Cluster> {
        let member = |dump: &Dump| {
            let series = dump.metrics.as_series().filter(|_| *dump.store == *ETCD)?;
            Some(Member {
                name: dump.name.clone(),
                id: dump.member.to_string(),
                series,
                ..Member::default()
            })
        };
        let members: Vec<Member> = self.dumps().iter().filter_map(member).collect();
        (!members.is_empty()).then(|| Cluster::of_dumps(ETCD.into(), members))
    }

    pub(super) fn measured_incidents(&self) -> impl Iterator<Item = &Arc<MeasuredIncident>> {
        self.measured().iter().flat_map(|cluster| &cluster.incidents)
    }

    /// Returns the cluster of a dump, if the detector has compared it with a baseline.
    pub(super) fn measured_cluster(&self, dump: &Dump) -> Option<&MeasuredCluster> {
        let has_member = |cluster: &&MeasuredCluster| {
            cluster.store == dump.store && cluster.members.contains(&dump.name.name)
        };
        self.measured().iter().find(has_member)
    }

    /// Returns the cause that metrics measured at the time of a request, with the lines that its `own`
    /// diagnosis cites as symptoms. The logs decide where they know more.
    pub(super) fn with_measured_cause(
        &self,
        request: &Attribution,
        logged: &Logged,
        own: Diagnosis,
    ) -> Diagnosis {
        let period_ns = request.start_ns..request.end_ns().saturating_add(1);
        let is_explained = |incident: &&Arc<MeasuredIncident>| {
            let is_weak = own.cause.is_coarse() || own.confidence == Confidence::Possible;
            let is_surer =
                own.confidence == Confidence::Confirmed && incident.confidence < own.confidence;

            match incident.store == logged.store {
                _ if incident.cause.is_coarse() => false,
                true if !incident.is_symptom => !is_surer || own.cause == incident.cause,
                _ => is_weak,
            }
        };

        let mut concurrent =
            self.measured_incidents().filter(|incident| is_near(incident, &period_ns));
        let Some(incident) = concurrent.find(is_explained).filter(|_| own.incident.is_none())
        else {
            return self.without_checks(own, logged);
        };

        let mut diagnosis = self.diagnosis_of(incident);
        let measured = std::mem::replace(&mut diagnosis.evidence, own.evidence);
        diagnosis.evidence.retain(|cited| cited.line > 0);
        Diagnosis { longest_wait: own.longest_wait, ..diagnosis.cite(measured) }
    }

    /// Removes the alternatives that the time series of the store would have shown.
    fn without_checks(&self, mut diagnosis: Diagnosis, logged: &Logged) -> Diagnosis {
        if self
            .measured()
            .iter()
            .any(|cluster| cluster.store == logged.store && cluster.has_more_than_guidelines())
        {
            diagnosis.alternatives.retain(|other| other.cause != Cause::DiskSync);
        }
        diagnosis
    }

    /// Converts an incident, with the advice that fits the input.
    pub(super) fn diagnosis_of(&self, incident: &Arc<MeasuredIncident>) -> Diagnosis {
        let mut help = incident.help.clone();
        if help.is_empty() {
            let of_store = tables::help(&incident.store, "", incident.cause.as_str());
            help.extend(of_store.iter().flat_map(|help| help.lines.iter().cloned()));
        }

        // All advice that asks for logs begins like this.
        if self.all().any(|node| node.store == incident.store) {
            help.retain(|line| !line.starts_with("pass the"));
        }

        let members = incident.at_fault.iter().flat_map(Place::ends);
        Diagnosis {
            evidence: incident.evidence.clone(),
            notes: incident.notes.clone(),
            help,
            members: members.map(|place| ArcStr::from(place.to_string())).collect(),
            incident: Some(Arc::clone(incident)),
            ..Diagnosis::new(incident.cause, incident.confidence, incident.headline.clone())
        }
    }
}

/// Returns whether a period is in or near an episode of an incident.
pub(super) fn is_near(incident: &MeasuredIncident, period_ns: &Period) -> bool {
    incident
        .windows_ns
        .iter()
        .any(|window| overlap(&widened(window, NEAR_NS), &widened(period_ns, 1)) > 0)
}

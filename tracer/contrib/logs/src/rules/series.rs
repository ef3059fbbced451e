//! Passes the time series and the dumps of all nodes to the detector of metrics, and keeps its results.

use std::collections::BTreeMap;
use std::sync::Arc;

use raftlens_analysis::internal::results::{MeasuredCluster, MeasuredIncident, ReadBranch};
use raftlens_analysis::internal::stats::periods::Period;
use raftlens_metrics::rules as metrics;
use raftlens_metrics::rules::join;
use raftlens_metrics::rules::member::{Cluster, Member};
use raftlens_metrics::rules::snapshots::Snapshots;
use raftlens_model::ArcStr;

use super::cluster::Logs;
use super::dumps::Dump;
use super::tables;

/// Dumps are judged in groups of at most this many members, since each is compared with the others.
const DUMPS_MAX: usize = 200;

impl Logs {
    fn selected_ns(&self) -> Period {
        self.period.map_or(0..u64::MAX, |period| period.from_ns..period.to_ns.saturating_add(1))
    }

    /// Joins the time series to members and clusters.
    pub(super) fn join_series(&mut self) {
        let logged_name = |id: &str| Some(self.member(id)?.name.name.clone());
        self.clusters = join::clusters(&self.scraped, &self.selected_ns(), &logged_name);
        if self.clusters.is_empty() {
            return;
        }

        let mut dumps = Vec::new();
        for (number, cluster) in self.clusters.iter().enumerate() {
            dumps.extend(cluster.members.iter().enumerate().map(|(index, member)| Dump {
                name: member.name.clone(),
                store: cluster.store.clone(),
                member: member.id.as_str().into(),
                stem: member.name.name.clone(),
                snapshots: None,
                position: Some((number, index)),
            }));
        }
        self.dumps.replace_timed(dumps);
    }

    /// Adds a cluster for the dumps of each store. Call it once they have their names.
    pub(super) fn join_dumps(&mut self) {
        let mut by_store: BTreeMap<ArcStr, Vec<(usize, Member)>> = BTreeMap::new();
        for (at, dump) in self.dumps().iter().enumerate() {
            let is_member = |own: &&Snapshots| !own.is_empty() && !own.is_of_library();
            let Some(snapshots) = dump.snapshots.as_ref().filter(is_member) else { continue };

            let member = Member {
                name: dump.name.clone(),
                id: dump.member.to_string(),
                ..snapshots.to_member()
            };
            by_store.entry(dump.store.clone()).or_default().push((at, member));
        }

        for (store, mut all) in by_store {
            let is_partial = all.len() > DUMPS_MAX;
            while !all.is_empty() {
                let (dumps, members): (Vec<usize>, Vec<Member>) =
                    all.drain(..all.len().min(DUMPS_MAX)).unzip();
                for (index, at) in dumps.into_iter().enumerate() {
                    self.dumps.place(at, (self.clusters.len(), index));
                }
                let cluster =
                    Cluster::of_dumps(store.clone(), members, &|id| self.member_name(&id.into()));
                self.clusters.push(Cluster { is_partial, ..cluster });
            }
        }
    }

    /// Returns what the metrics of each cluster show.
    pub(crate) fn measured(&self) -> &[MeasuredCluster] {
        self.measured.get(|| {
            let judge = || metrics::judge(&self.clusters, &self.selected_ns());
            let mut judged = self.judged.get(judge).clone();
            for incident in judged.iter_mut().flat_map(|cluster| &mut cluster.incidents) {
                add_advice(Arc::make_mut(incident));
            }
            for cluster in &mut judged {
                let end_ns = cluster.period_ns.as_ref().map_or(0, |period_ns| period_ns.end);
                if let Some(at) = self.at {
                    metrics::select(cluster, at.last_until(end_ns));
                }
            }
            judged
        })
    }

    pub(super) fn measured_incidents(&self) -> impl Iterator<Item = &Arc<MeasuredIncident>> {
        self.measured().iter().flat_map(|cluster| &cluster.incidents)
    }

    /// Returns the latencies, the tails and the counters of trouble in a dump, each as text.
    pub(super) fn facts_of(&self, dump: &Dump) -> &[String] {
        let Some((cluster, member)) = dump.position else { return &[] };
        let member = self.measured().get(cluster).and_then(|cluster| cluster.members.get(member));
        member.map_or(&[], |member| &member.facts)
    }

    /// Summarizes the metrics of each node in a line.
    pub fn measured_lines(&self) -> Vec<String> {
        let line = |dump: &Dump| {
            let text = match (&dump.snapshots, self.facts_of(dump)) {
                (Some(own), _) if own.is_empty() => {
                    "has none of the Raft metrics that raftlens uses".to_owned()
                }
                (Some(own), _) if own.is_of_library() => {
                    "not an etcd member; the program only links etcd".to_owned()
                }
                (_, []) => "no disk, network or read path latencies".to_owned(),
                (_, facts) => facts.join("; "),
            };
            format!("{}: {text}", dump.name.name)
        };
        self.dumps().iter().map(line).collect()
    }

    /// Returns the branches of the read path that TiKV's metrics cover.
    pub fn read_branches(&self) -> Vec<ReadBranch> {
        metrics::read_branches(&self.clusters, &self.selected_ns())
    }
}

/// Gives an incident the advice of its store, unless its rule has its own or it has no cause.
fn add_advice(incident: &mut MeasuredIncident) {
    if !incident.help.is_empty() || incident.id.is_coarse() {
        return;
    }

    let topic = incident.topic.unwrap_or(incident.id.counted_as().as_str());
    if let Some(help) = tables::help(&incident.store, "", topic) {
        incident.help.extend_from_slice(&help.lines);
    }
}

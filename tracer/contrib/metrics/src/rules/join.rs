//! Joins the targets of Prometheus to members, and the members to clusters.
//!
//! A store's own series say which members there are. The series of a container belong to the member
//! with its pod or on its host, and those of a host to every member on it. No job name is needed.

use std::collections::{BTreeMap, BTreeSet};

use raftlens_analysis::internal::results::{ETCD, PD};
use raftlens_analysis::internal::stats::periods::{Period, hull, intersection};
use raftlens_model::ArcStr;

use super::member::{Cluster, Member, PEER_KEYS};
use super::{blind, membership, restarts, signals};
use crate::readers::{
    CONTAINER, HOST, PANEL, PROCESS, Target, TargetSeries, known_containers, known_metrics,
};

/// The series of one target, with the file that has them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Scraped {
    pub file: ArcStr,
    pub series: TargetSeries,
}

/// A member, and what its targets say about its cluster.
struct Joined<'a> {
    store: &'a str,
    member: Member,
    /// The names of its machine.
    hosts: BTreeSet<&'a str>,
    range_ns: Period,
    /// The period of its own samples.
    sampled_ns: Period,
    warnings: BTreeSet<String>,
}

/// Returns the clusters, without their samples after `selected_ns`. `logged_name` gives the name of the member with an id, if its log was read.
pub fn clusters(
    scraped: &[Scraped],
    selected_ns: &Period,
    logged_name: &dyn Fn(&str) -> Option<ArcStr>,
) -> Vec<Cluster> {
    let mut scraped: Vec<&Scraped> = scraped.iter().collect();
    scraped.sort_by_key(|Scraped { series, .. }| (series.times_ms.first(), &series.target));

    let mut members = members(&scraped);
    let of_kind = |kind: &str| -> Vec<&TargetSeries> {
        scraped.iter().map(|scraped| &scraped.series).filter(|series| series.kind == kind).collect()
    };
    let (processes, containers, hosts) = (of_kind(PROCESS), of_kind(CONTAINER), of_kind(HOST));
    for joined in &mut members {
        joined.add_process(&processes);
        joined.separate_processes();
        joined.add_container(&containers);
        joined.add_host(&hosts);
        joined.end_with(selected_ns);
    }

    let mut by_store: BTreeMap<&str, Vec<Joined<'_>>> = BTreeMap::new();
    for joined in members {
        let others = by_store.entry(joined.store).or_default();
        match others.iter_mut().find(|other| other.is_same_process(&joined)) {
            Some(other) if other.member.series.len() < joined.member.series.len() => {
                *other = joined
            }
            Some(_) => {}
            None => others.push(joined),
        }
    }
    let mut clusters = Vec::new();
    for mut members in by_store.into_values() {
        name_members(&mut members, logged_name);
        clusters.extend(split(members));
    }

    for cluster in &mut clusters {
        membership::apply(cluster);
        blind::apply(cluster);
    }
    clusters
}

/// Returns the members with the series of their store.
fn members<'a>(scraped: &[&'a Scraped]) -> Vec<Joined<'a>> {
    let mut members: Vec<Joined<'a>> = Vec::new();
    let mut index: BTreeMap<(&str, [&str; 4]), usize> = BTreeMap::new();

    for Scraped { file, series } in scraped {
        let store = match &*series.kind {
            PROCESS | CONTAINER | HOST => continue,
            PANEL => signals::store_of_panel(series.series.iter().map(|series| &*series.label)),
            ETCD if is_pd(&series.target.job) => PD,
            store => store,
        };
        let sampled_ns = series.sampled_ns();

        // Test clusters that are set up alike have the same member ids, so an id joins nothing here.
        let Target { job, instance, pod, namespace, cluster, .. } = &series.target;
        let key = [&**cluster, namespace, job, if pod.is_empty() { instance } else { pod }];
        let at = *index.entry((store, key)).or_insert(members.len());
        if at == members.len() {
            let (member, hosts, warnings) = Default::default();
            members.push(Joined {
                store,
                member,
                hosts,
                warnings,
                range_ns: series.period_ns(),
                sampled_ns: sampled_ns.clone(),
            });
            members[at].member.name.file = file.clone();
        }

        let joined = &mut members[at];
        joined.member.add(series);
        joined.member.targets.insert(series.target.clone());
        joined.hosts.extend(series.target.hosts());
        joined.warnings.extend(series.warnings.iter().cloned());
        joined.range_ns = hull(joined.range_ns.clone(), series.period_ns());
        joined.sampled_ns = hull(joined.sampled_ns.clone(), sampled_ns);
        if !series.member_id.is_empty() {
            joined.member.id.clone_from(&series.member_id);
        }
    }
    members
}

/// Returns whether a job is that of PD, as TiUP and tidb-operator name it. Nothing else tells the etcd
/// that it embeds from any other.
fn is_pd(job: &str) -> bool {
    job == "pd" || job.ends_with("-pd")
}

impl<'a> Joined<'a> {
    fn any_target(&self, test: impl Fn(&Target) -> bool) -> bool {
        self.member.targets.iter().any(test)
    }

    fn is_in_cluster_of(&self, other: &Target) -> bool {
        other.cluster.is_empty()
            || self.any_target(|own| own.cluster.is_empty() || own.cluster == other.cluster)
    }

    fn is_on_host_of(&self, other: &Target) -> bool {
        self.is_in_cluster_of(other) && other.hosts().any(|host| self.hosts.contains(host))
    }

    fn add_process(&mut self, processes: &[&TargetSeries]) {
        for process in processes {
            let Target { job, instance, cluster, .. } = &process.target;
            if self.any_target(|own| {
                (&own.job, &own.instance, &own.cluster) == (job, instance, cluster)
            }) {
                self.member.add(process);
                self.range_ns.end = self.range_ns.end.max(process.period_ns().end);
                self.sampled_ns = self.member.sampled_ns().unwrap_or(self.sampled_ns.clone());
            }
        }
    }

    /// Discards the increases between samples of different processes behind one address.
    fn separate_processes(&mut self) {
        let switches_ns = restarts::switches_ns(&self.member);
        if switches_ns.is_empty() {
            return;
        }

        let is_counter =
            |key: &str| known_metrics().iter().any(|metric| metric.key == key && !metric.is_gauge);
        for (_, points) in
            self.member.series.iter_mut().filter(|(series, _)| is_counter(&series.key))
        {
            let switched =
                points.iter_mut().filter(|(ns, _)| switches_ns.binary_search(ns).is_ok());
            switched.for_each(|(_, increase)| *increase = 0);
        }

        self.member.is_load_balanced = true;
        let address = self.member.targets.first().map_or("", |target| &target.instance);
        self.warnings.insert(format!(
            "several servers answer at {address}, so its rates are unknown and its counts are too low; \
             scrape each server at its own address"
        ));
    }

    /// Returns whether two jobs scrape one process, as on the two ports of k3s. Members of a test
    /// cluster share a host and a start time too, so a store's must have the same id.
    fn is_same_process(&self, other: &Joined<'_>) -> bool {
        let Some(target) = other.member.targets.first() else { return false };
        let [own_start, start] =
            [self, other].map(|joined| joined.member.gauge_at("start_time", u64::MAX));
        let is_identified =
            !self.member.id.is_empty() || signals::table(self.store).calls.is_some();

        is_identified
            && self.member.id == other.member.id
            && own_start.is_some()
            && own_start == start
            && self.is_on_host_of(target)
            && !self.any_target(|own| own.job == target.job)
    }

    /// Forgets what came after the range, so that the answer is the one that its end would have had.
    fn end_with(&mut self, selected_ns: &Period) {
        let period_ns = intersection(&self.range_ns, selected_ns);
        if period_ns.is_empty() {
            return;
        }

        self.range_ns.end = period_ns.end;
        self.member.end_with(&period_ns);
        let last_ns = self.member.sampled_ns().map_or(0, |sampled_ns| sampled_ns.end);
        self.sampled_ns.end = last_ns.min(self.sampled_ns.end).max(self.sampled_ns.start);
    }

    /// Adds the container that runs the store, and not its sidecars.
    fn add_container(&mut self, containers: &[&'a TargetSeries]) {
        let table = signals::table(self.store);
        let has_pod = self.any_target(|own| !own.pod.is_empty());

        // tidb-operator puts the name of the pod into `instance`.
        let is_in_pod = |other: &Target| {
            let is_same = |own: &Target| {
                (if has_pod { &own.pod } else { &own.instance }) == &other.pod
                    && !other.pod.is_empty()
                    && (own.namespace.is_empty() || own.namespace == other.namespace)
            };
            self.is_in_cluster_of(other) && self.any_target(is_same)
        };
        let runs_store = |other: &Target| {
            table
                .containers
                .iter()
                .any(|name| other.container.contains(name) || other.pod.contains(name))
        };
        let is_own = |other: &Target| {
            is_in_pod(other) || !has_pod && self.is_on_host_of(other) && runs_store(other)
        };

        // A sidecar's name is longer: `etcd-metrics`.
        let own = containers.iter().filter(|container| is_own(&container.target));
        let is_known = |name: &str| known_containers().iter().any(|known| name.contains(known));
        let main =
            own.min_by_key(|own| (!is_known(&own.target.container), own.target.container.len()));
        let Some(main) = main else { return };

        self.member.add(main);
        self.hosts.extend(main.target.hosts());

        // The kubelet knows the node of a member whose own series do not.
        let is_named_by_pod = !has_pod && self.any_target(|own| own.instance == main.target.pod);
        if !self.any_target(|own| !own.node.is_empty())
            && !main.target.node.is_empty()
            && !is_named_by_pod
        {
            let with_node = |own: &Target| Target { node: main.target.node.clone(), ..own.clone() };
            self.member.targets = self.member.targets.iter().map(with_node).collect();
        }
    }

    fn add_host(&mut self, hosts: &[&TargetSeries]) {
        let own: Vec<_> = hosts.iter().filter(|host| self.is_on_host_of(&host.target)).collect();
        for host in own {
            self.member.add(host);
        }
    }
}

/// Names the members of one store by the first label that tells all of them apart.
fn name_members(members: &mut [Joined<'_>], logged_name: &dyn Fn(&str) -> Option<ArcStr>) {
    let labels: [fn(&Target) -> String; 4] = [
        |target| target.node.clone(),
        |target| target.pod.clone(),
        |target| target.instance.clone(),
        |target| {
            let own = if target.pod.is_empty() { &target.instance } else { &target.pod };
            let parts = [&target.cluster, &target.namespace, &target.job, own];
            parts
                .map(String::as_str)
                .into_iter()
                .filter(|part| !part.is_empty())
                .collect::<Vec<_>>()
                .join("/")
        },
    ];
    let names = |label: fn(&Target) -> String| -> Vec<String> {
        members
            .iter()
            .map(|joined| joined.member.targets.last().map(label).unwrap_or_default())
            .collect()
    };
    let are_distinct = |names: &Vec<String>| {
        names.iter().filter(|name| !name.is_empty()).collect::<BTreeSet<_>>().len() == names.len()
    };
    let names =
        labels.into_iter().map(names).find(are_distinct).unwrap_or_else(|| names(labels[3]));

    for (Joined { member, .. }, name) in members.iter_mut().zip(names) {
        let logged = Some(&*member.id).filter(|id| !id.is_empty()).and_then(logged_name);
        let name = if name.is_empty() { "the member" } else { &name };
        member.name.name = logged.unwrap_or_else(|| name.into());
    }
}

/// Splits the members of one store into clusters. Members that name each other as peers are in one,
/// whatever their jobs. The others are grouped by their labels.
fn split(members: Vec<Joined<'_>>) -> Vec<Cluster> {
    let mut groups: Vec<(Peers, Vec<Joined<'_>>)> = Vec::new();
    let has_peer_metrics =
        members.iter().any(|joined| !Peers::of(&joined.member, false).ids.is_empty());
    for joined in members {
        let mut peers = Peers::of(&joined.member, has_peer_metrics);
        let mut own = vec![joined];
        let related: Vec<_> = groups.extract_if(.., |(other, _)| other.is_with(&peers)).collect();
        for (other, mut members) in related {
            peers.ids.extend(other.ids);
            own.append(&mut members);
        }
        groups.push((peers, own));
    }

    let has_several = groups.len() > 1;
    let mut clusters: Vec<Cluster> =
        groups.into_iter().filter_map(|(_, members)| to_cluster(members)).collect();
    clusters.sort_by_key(|cluster| cluster.members.first().map(|member| member.name.clone()));
    if has_several {
        name_clusters(&mut clusters);
    }
    clusters
}

/// What a member says about its cluster.
struct Peers {
    cluster: String,
    namespace: String,
    /// The job without a number at its end; static configurations often have one job per member.
    job: String,
    /// Its own id and those of its peers; empty if it names no peer.
    ids: BTreeSet<String>,
}

impl Peers {
    /// If the input `has_peer_metrics`, a leader without them is a cluster of one.
    fn of(member: &Member, has_peer_metrics: bool) -> Peers {
        let Target { cluster, namespace, job, .. } =
            member.targets.first().cloned().unwrap_or_default();
        let peers = PEER_KEYS.iter().flat_map(|key| member.all(key));
        let mut ids: BTreeSet<String> = peers.map(|(series, _)| series.label.clone()).collect();

        let has_led =
            member.all("is_leader").flat_map(|(_, points)| points).any(|(_, value)| *value > 0);
        ids.extend((!ids.is_empty() || has_peer_metrics && has_led).then(|| member.id.clone()));
        ids.remove("");
        Peers {
            cluster,
            namespace,
            job: job.trim_end_matches(|last: char| last.is_ascii_digit()).to_owned(),
            ids,
        }
    }

    fn is_with(&self, other: &Peers) -> bool {
        let is_by_label = self.ids.is_empty() || other.ids.is_empty();
        (&self.cluster, &self.namespace) == (&other.cluster, &other.namespace)
            && if is_by_label { self.job == other.job } else { !self.ids.is_disjoint(&other.ids) }
    }
}

fn to_cluster(mut members: Vec<Joined<'_>>) -> Option<Cluster> {
    members.sort_by_key(|joined| joined.member.name.clone());

    // Peers know a member by its id, and probes by its host.
    let names = members.iter().flat_map(|Joined { member, hosts, .. }| {
        let keys = hosts.iter().map(|host| (*host).to_owned()).chain([member.id.clone()]);
        keys.map(|key| (key, member.name.name.clone()))
    });
    Some(Cluster {
        is_partial: false,
        store: members.first()?.store.into(),
        name: String::new(),
        names: names.collect(),
        is_timed: true,
        blind_ns: Vec::new(),
        range_ns: members.iter().map(|joined| joined.range_ns.clone()).reduce(hull)?,
        sampled_ns: members.iter().map(|joined| joined.sampled_ns.clone()).reduce(hull)?,
        warnings: members.iter().flat_map(|joined| joined.warnings.clone()).collect(),
        members: members.into_iter().map(|joined| joined.member).collect(),
    })
}

/// Names clusters by the first label that tells them apart, or else by their first members.
fn name_clusters(clusters: &mut [Cluster]) {
    let labels: [fn(&Target) -> &String; 3] =
        [|target| &target.cluster, |target| &target.namespace, |target| &target.job];
    let names = |label: fn(&Target) -> &String| -> Vec<String> {
        let target =
            |cluster: &Cluster| Some(label(cluster.members.first()?.targets.first()?).clone());
        clusters.iter().filter_map(target).filter(|name| !name.is_empty()).collect()
    };
    let are_distinct =
        |names: &Vec<String>| names.iter().collect::<BTreeSet<_>>().len() == clusters.len();
    let mut names =
        labels.into_iter().map(names).find(are_distinct).unwrap_or_default().into_iter();

    for cluster in clusters {
        let first = cluster.members.first().map(|member| format!("of {}", member.name.name));
        cluster.name = names.next().or(first).unwrap_or_default();
    }
}

//! The logs and metrics of all nodes: their events, the leader at any time, and clock offsets.

use std::collections::BTreeSet;
use std::ops::Range;

use raftlens_analysis::Moment;
use raftlens_analysis::internal::attribution::Attribution;
use raftlens_analysis::internal::results::figures::count;
use raftlens_analysis::internal::results::{
    ETCD, Evidence, HASHICORP, KUBERNETES, LIBRARIES, MeasuredCluster, NodeName,
};
use raftlens_metrics::rules::join::Scraped;
use raftlens_metrics::rules::member::Cluster;
use raftlens_model::internal::duration::write_duration;
use raftlens_model::sketch::Sketch;
use raftlens_model::{ArcStr, NodeEvent, Resource, find};

use super::dumps::{By, Dump, Dumps, directory};
use super::events::{Event, Window};
use super::facts::requests::SlowRequests;
use super::hashicorp::{self, Problem};
use super::members::Members;
use super::memo::Memo;
use super::node_log::NodeLog;
use super::node_records::{NodeIdentity, NodeRecord};
use super::nodes::Nodes;
use super::summary::Summary;
use super::trial::SlowTimes;
use super::verdict::only_heartbeat_sender;
use crate::readers::details::YEAR_ASSUMED;
use crate::readers::{EventKind, rank};
use crate::rules::attribution::details::Details;

/// Smaller clock offsets are ignored: elections, by which they are measured, are no more precise.
const MIN_CLOCK_OFFSET_NS: u64 = 1_500_000_000;

/// The logs and metrics of all nodes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Logs {
    nodes: Nodes,
    pub(super) dumps: Dumps,
    /// The time series of each target, and the clusters that they and the dumps were joined to.
    pub(super) scraped: Vec<Scraped>,
    pub(super) clusters: Vec<Cluster>,
    pub(super) measured: Memo<Vec<MeasuredCluster>>,
    /// The part of `measured` that depends only on `clusters`, and takes nearly all its time.
    pub(super) judged: Memo<Vec<MeasuredCluster>>,
    /// The details of the requests that are not judged yet.
    pub(crate) details: Details,
    /// The slow requests of all kinds, before they are judged, and their times.
    pub(crate) requests: SlowRequests,
    pub(super) slow_times: SlowTimes,
    /// The number of etcd members that have a log, or that one names.
    pub(super) etcd_members: usize,
    /// The requests that were judged.
    pub(super) summary: Summary,
    /// The time to report on, if it is restricted. Events outside of it remain evidence.
    pub(super) period: Option<Window>,
    /// The time whose incident in the metrics comes first.
    pub(crate) at: Option<Moment>,
    /// The user's latency threshold, in nanoseconds.
    pub(crate) threshold_ns: Option<u64>,
    /// The durations of all server spans of etcd.
    pub(crate) traced: Sketch,
    /// The number of requests that could not be compared with their second record.
    pub(crate) unjoined: u64,
    /// The names of logs that describe the same process as another log.
    pub(crate) aliases: BTreeSet<ArcStr>,
    /// The files whose timestamps have no year.
    pub(super) yearless_files: BTreeSet<ArcStr>,
    members: Members,
    pub(super) problems: Memo<Vec<Problem>>,
}

impl Logs {
    /// Reports only on a period, in nanoseconds since the Unix epoch.
    pub(crate) fn explain_only(&mut self, period_ns: &Range<u64>) {
        self.period =
            Some(Window { from_ns: period_ns.start, to_ns: period_ns.end.saturating_sub(1) });
        self.judged = Memo::default();
    }

    /// Returns whether an event touches the period, and has no duration below the threshold.
    pub(super) fn is_selected(&self, event: Window, took_ns: Option<u64>) -> bool {
        self.period
            .is_none_or(|period| period.from_ns <= event.to_ns && event.from_ns <= period.to_ns)
            && took_ns.zip(self.threshold_ns).is_none_or(|(ns, threshold_ns)| ns >= threshold_ns)
    }

    pub(super) fn add(&mut self, record: NodeRecord) {
        match record {
            NodeRecord::Event(identity, kind, event) => self.add_event(identity, kind, event),
            NodeRecord::Series(series) => self.scraped.push(*series),
            NodeRecord::Dump(dump) => self.dumps.add(*dump),
        }
    }

    fn add_event(&mut self, identity: NodeIdentity, kind: EventKind, event: Event) {
        let node = self.nodes.entry(identity.name.name.clone(), || NodeLog::new(identity.clone()));
        node.complete_identity(&identity);

        // Where the API server and its data store share a file, the store decides the rules.
        if rank(&identity.store) > rank(&node.store) {
            node.store = identity.store;
        }
        node.add(kind, event);
    }

    /// Returns the interval of the event in a cited line.
    pub(super) fn event_time(&self, cited: &Evidence) -> Option<Range<u64>> {
        self.node(&cited.node)?.event_time(&cited.node.file, cited.line)
    }

    /// Notes the files whose timestamps have no year.
    pub(crate) fn note_assumed_years(&mut self, resources: &[Resource]) {
        for resource in resources {
            if find(&resource.attributes, YEAR_ASSUMED).is_some() {
                self.yearless_files.insert(NodeName::from_resource(Some(resource)).file);
            }
        }
    }

    /// Returns whether a request is from a log, and slow.
    pub(super) fn is_slow(&self, request: &Attribution) -> bool {
        let Some(logged) = &request.facts.logged else { return false };
        logged.is_slow(request.duration_ns, self.threshold_ns)
    }

    /// Counts a logged request if it was slow or failed. Call it before the request is judged.
    /// `operation` is its span name.
    pub(crate) fn count_request(&mut self, request: &Attribution, operation: &str) {
        let Some(logged) = request.facts.logged.as_deref() else { return };
        let is_slow = self.is_slow(request);
        if !is_slow && request.facts.error.is_none() {
            return;
        }

        self.requests.has_fast_failure |= !is_slow;
        self.requests.add_request(request, logged, operation);
        self.slow_times.add(&logged.node.name, request.start_ns..request.end_ns());
    }

    /// Returns whether the log of any etcd member covers a part of this time.
    pub(super) fn covers_etcd(&self, from_ns: u64, to_ns: u64) -> bool {
        let members = self.all().filter(|node| *node.store == *ETCD);
        let mut logs = members.flat_map(|node| node.all(NodeEvent::Log));
        logs.any(|log| log.start_ns <= to_ns && log.end_ns >= from_ns)
    }

    pub(super) fn dumps(&self) -> &[Dump] {
        self.dumps.all()
    }

    /// Returns a node's metrics with their index: the dump has its member ID, or its name in the file name.
    fn find_dump(&self, node: &NodeLog) -> Option<(usize, &Dump)> {
        let mut named = self
            .dumps
            .find(By::Member, node.member())
            .chain(self.dumps.find(By::Word, &node.name.name));
        if let Some(found) = named.next() {
            return Some(found);
        }

        // `n1/vault.log` and `n1/metrics.txt`.
        let own = directory(&node.name.name).filter(|_| self.nodes.all().len() > 1)?;
        let beside = self
            .dumps
            .find(By::Directory, own)
            .find(|(_, dump)| dump.member.is_empty() && dump.store == node.store)?;
        let mut neighbours = self.all().filter(|other| directory(&other.name.name) == Some(own));
        neighbours.nth(1).is_none().then_some(beside)
    }

    /// Returns whether neither a log nor metrics were read.
    pub fn is_empty(&self) -> bool {
        self.nodes.all().is_empty() && self.dumps().is_empty() && self.scraped.is_empty()
    }

    pub(super) fn all(&self) -> impl Iterator<Item = &NodeLog> + Clone {
        self.nodes.all().iter()
    }

    /// Iterates over the nodes that the report is about. Beside a server, clients and unknown
    /// programs are only context.
    pub(super) fn subjects(&self) -> impl Iterator<Item = &NodeLog> + Clone {
        let best = self.all().map(|node| rank(&node.store)).max().unwrap_or(0);
        self.all().filter(move |node| rank(&node.store) >= best.min(rank(KUBERNETES)))
    }

    /// Returns the nodes that have an event of this kind. A rule that runs for each request uses
    /// this instead of [`Logs::all`], whose length may be the number of files.
    pub(super) fn with(
        &self,
        kind: impl Into<EventKind>,
    ) -> impl Iterator<Item = &NodeLog> + Clone {
        self.nodes.with(kind.into())
    }

    /// Returns the nodes whose logs were read.
    pub fn nodes(&self) -> impl Iterator<Item = &NodeName> {
        self.all().map(|node| &node.name)
    }

    /// Gives each dump the name of its member.
    fn name_dumps(&mut self) {
        let mut owners = vec![None; self.dumps().len()];
        for node in self.all() {
            if let Some((at, _)) = self.find_dump(node) {
                owners[at].get_or_insert_with(|| node.name.name.clone());
            }
        }
        for (at, node) in owners.into_iter().enumerate() {
            let dump = &self.dumps()[at];
            // Vault's dump has the id by which its peers call it.
            let by_id = (*dump.store == *HASHICORP && !dump.member.is_empty())
                .then(|| self.members.name(&dump.member));
            if let Some(name) = node.or(by_id).filter(|_| dump.snapshots.is_some()) {
                self.dumps.rename(at, name);
            }
        }
    }

    /// Returns the one name of the member with this id or address.
    pub(super) fn member_name(&self, id: &ArcStr) -> ArcStr {
        let logged = self.member(id).map(|node| &node.name);
        let name = logged.or_else(|| Some(&self.dumps.find(By::Member, id).next()?.1.name));
        name.map(|name| name.name.clone())
            .filter(|name| !name.is_empty())
            .unwrap_or_else(|| self.members.name(id))
    }

    /// Sorts the events, names the members and estimates the clock offsets. Call it before any verdict.
    pub(crate) fn settle(&mut self) {
        self.nodes.all_mut().iter_mut().for_each(NodeLog::settle);
        NodeLog::drop_warnings_of_late_starts(self.nodes.all_mut());
        hashicorp::drop_startup_events(self.nodes.all_mut());
        let has_aliases =
            |node: &&mut NodeLog| *node.store == *HASHICORP || LIBRARIES.contains(&&*node.store);
        self.members
            .rename(&mut self.nodes.all_mut().iter_mut().filter(has_aliases).collect::<Vec<_>>());
        self.nodes.reindex();

        let earlier = std::mem::take(&mut self.clusters);
        self.join_series();
        self.name_dumps();
        self.join_dumps();
        if self.clusters != earlier {
            self.judged = Memo::default();
        }

        self.measured = Memo::default();
        self.problems = Memo::default();
        self.estimate_clock_offsets();
        self.etcd_members = count_members(self.all().filter(|node| node.runs_etcd()));

        let nodes = &self.nodes;
        self.slow_times.settle(|name| nodes.named(name).map_or(0, |node| node.ahead_ns));
    }

    fn estimate_clock_offsets(&mut self) {
        let Some((first, others)) = self.nodes.all_mut().split_first_mut() else { return };
        for node in others {
            let ahead_ns = node.ahead_of(first, MIN_CLOCK_OFFSET_NS).unwrap_or(0);
            node.ahead_ns =
                if ahead_ns.unsigned_abs() >= MIN_CLOCK_OFFSET_NS { ahead_ns } else { 0 };
        }
    }

    pub(crate) fn node(&self, name: &NodeName) -> Option<&NodeLog> {
        self.nodes.named(&name.name)
    }

    /// Returns the log of the member with this id.
    pub(super) fn member(&self, id: &str) -> Option<&NodeLog> {
        self.nodes.member(id)
    }

    /// Returns the nodes, except one, that have an event of this kind.
    pub(super) fn others_with<'a>(
        &'a self,
        kind: impl Into<EventKind>,
        name: &'a NodeName,
    ) -> impl Iterator<Item = &'a NodeLog> {
        self.nodes.with(kind.into()).filter(move |node| node.name.name != name.name)
    }

    /// Returns the member id of the leader at a time on the clock of `clock`, by all logs.
    pub(super) fn leader_at(&self, clock: &NodeLog, at_ns: u64) -> Option<&ArcStr> {
        let elections = self.with(NodeEvent::NewLeader).filter_map(|node| {
            let at_ns = clock.on_clock_of(at_ns, node);
            let event = node.events(NodeEvent::NewLeader).highest_term_by(at_ns)?;
            Some((node.on_clock_of(event.end_ns, clock), event))
        });
        let (_, last) = elections.max_by_key(|(then_ns, event)| (event.term_number(), *then_ns))?;
        last.peer.as_ref()
    }

    /// Returns the leader at the start of a logged request, if its log was read.
    pub(crate) fn leader_of(&self, request: &Attribution) -> Option<&NodeName> {
        let node = self.node(&request.facts.logged.as_ref()?.node)?;
        let elected = self.leader_at(node, request.start_ns).and_then(|id| self.member(id));
        let sender = || only_heartbeat_sender(self, request.start_ns).filter(|_| node.runs_etcd());
        Some(&elected.or_else(sender)?.name)
    }

    /// Returns a warning for each part of the input that exceeds a limit.
    pub fn warnings(&self) -> Vec<String> {
        let unjoined = (self.unjoined > 0).then(|| {
            format!("{} requests may be missing or counted twice; select a shorter period with --since and --until", self.unjoined)
        });
        let overflows = self.all().filter_map(NodeLog::overflow_warning);
        overflows.chain(unjoined).chain(self.assumed_year_warning()).collect()
    }

    fn assumed_year_warning(&self) -> Option<String> {
        let mut files = self.yearless_files.first()?.to_string();
        if let more @ 1.. = self.yearless_files.len() - 1 {
            files += &format!(" and {}", count(more, "more file"));
        }
        Some(format!(
            "{files}: the timestamps have no year; the current one is assumed for --since, JSON, \
             and comparisons with other inputs"
        ))
    }

    /// Describes each clock offset that was corrected.
    pub fn clock_lines(&self) -> Vec<String> {
        let Some(first) = self.all().next() else { return Vec::new() };
        let line = |node: &NodeLog| {
            let offset = write_duration(node.ahead_ns.unsigned_abs());
            let side = if node.ahead_ns < 0 { "behind" } else { "ahead of" };
            let (node, first) = (&node.name.name, &first.name.name);
            format!(
                "clock skew corrected: {node} is {offset} {side} {first}, by the times of elections"
            )
        };
        self.all().filter(|node| node.ahead_ns != 0).map(line).collect()
    }
}

/// Counts the members that have one of these logs, or that one names.
fn count_members<'a>(nodes: impl Iterator<Item = &'a NodeLog> + Clone) -> usize {
    // A log without an ID may be that of a peer which another names.
    let named = nodes.clone().filter(|node| node.has_peers()).flat_map(NodeLog::peers);
    let ids: BTreeSet<&str> =
        named.map(|id| &**id).chain(nodes.clone().map(NodeLog::member)).collect();
    ids.iter().filter(|id| !id.is_empty()).count().max(nodes.count())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_host_matches_as_a_whole_word() {
        let has =
            |file: &str, address| NodeName { name: "".into(), file: file.into() }.has_host(address);
        assert!(has("tikv-10.7.1.4.log", "10.7.1.4:20160") && has("kv1/tikv.log", "kv1:20160"));
        assert!(!has("tikv-10.7.1.41.log", "10.7.1.4:20160"));
        assert!(!has("tikv-110.7.1.4.log", "10.7.1.4:20160") && !has("kv10.log", "kv1:20160"));
    }
}

//! The events of one node by kind, with queries by time on any node's clock.

use std::collections::BTreeMap;
use std::ops::Range;

use raftlens_analysis::internal::results::{Diagnosis, Evidence, HASHICORP, LIBRARIES, NodeName};
use raftlens_model::{ArcStr, NodeEvent};

use super::events::{Event, Events, Window};
use super::memo::Memo;
use super::node_records::NodeIdentity;
use crate::readers::EventKind;
use crate::rules::attribution::runs_etcd;

/// Limit for the events of one kind and node, which take about 130 bytes each.
const KEPT_MAX: usize = 500_000;
/// The time in nanoseconds that a starting node may take to find its leader and peers: ten default
/// election timeouts of etcd.
const STARTUP_NS: u64 = 10_000_000_000;
/// Text logs round the time of Raft's messages down to the second.
pub(super) const ROUNDING_NS: u64 = 1_000_000_000;
/// The Raft term of a new cluster's first election.
const BOOTSTRAP_TERM: u64 = 2;

/// The log of one node.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct NodeLog {
    pub(super) name: NodeName,
    /// The service name of its store.
    pub(super) store: ArcStr,
    member: ArcStr,
    version: ArcStr,
    events: BTreeMap<EventKind, Events>,
    /// The number of events beyond [`KEPT_MAX`].
    dropped_events: usize,
    has_peers: bool,
    times_by_line: Memo<BTreeMap<(ArcStr, i64), Window>>,
    /// The diagnosis of its events where no request was logged, which is the same for all of them.
    pub(super) event_diagnosis: Memo<Diagnosis>,
    /// The offset of its clock from that of the first node, in nanoseconds.
    pub(super) ahead_ns: i64,
}

impl NodeLog {
    pub(super) fn new(identity: NodeIdentity) -> NodeLog {
        let NodeIdentity { name, store, member, version } = identity;
        NodeLog { name, store, member, version, ..NodeLog::default() }
    }

    /// Takes the member id and the version from a further file of the node; only some state them.
    pub(super) fn complete_identity(&mut self, identity: &NodeIdentity) {
        if self.member.is_empty() {
            self.member = identity.member.clone();
        }
        if self.version.is_empty() {
            self.version = identity.version.clone();
        }
    }

    /// Returns the interval of the event in a line of one of its files.
    pub(super) fn event_time(&self, file: &ArcStr, line: i64) -> Option<Range<u64>> {
        let by_line = self.times_by_line.get(|| {
            // The extent of the whole log has the number of a line too.
            let logged = self.events.iter().filter(|(kind, _)| **kind != NodeEvent::Log);
            let events = logged.flat_map(|(_, events)| events.all());
            events.map(|event| ((event.file.clone(), event.line), event.window())).collect()
        });

        let window = by_line.get(&(file.clone(), line))?;
        Some(window.from_ns..window.to_ns.max(window.from_ns))
    }

    pub(super) fn add(&mut self, kind: EventKind, mut event: Event) {
        self.has_peers |= event.peer.as_ref().is_some_and(|peer| *peer != self.member);
        let events = self.events.entry(kind).or_default();
        match events.all().last() {
            _ if events.all().len() >= KEPT_MAX => return self.dropped_events += 1,
            // Repeated messages share their memory.
            Some(last) if last.message == event.message => event.message.clone_from(&last.message),
            _ => {}
        }
        events.push(event);
    }

    /// Sorts the events, and drops those that are a normal part of starting up.
    pub(super) fn settle(&mut self) {
        self.events.values_mut().for_each(Events::settle);
        self.event_diagnosis = Memo::default();
        self.times_by_line = Memo::default();
        if LIBRARIES.contains(&&*self.store) {
            // Followers do not log who won, so a start ends after a fixed time.
            let starts = self.all(EventKind::STARTUP).iter();
            let startups: Vec<Window> =
                starts.map(|start| Window::new(start.start_ns, STARTUP_NS)).collect();
            let kinds = [NodeEvent::NoLeader, NodeEvent::LostPeer, NodeEvent::Election]
                .map(EventKind::from);
            for kind in kinds.into_iter().chain([EventKind::Named("RPC failed")]) {
                self.drop_within(kind, &startups);
            }
            self.retain(NodeEvent::Election, |event| {
                event.term.is_none() || event.term_number() >= BOOTSTRAP_TERM
            });
        } else if *self.store != *HASHICORP {
            let startups = self.startups();
            for kind in [NodeEvent::NoLeader, NodeEvent::LostPeer, NodeEvent::FullBuffer] {
                self.drop_within(kind.into(), &startups);
            }
        }
    }

    /// Drops the warning of having no leader from NATS servers that started after the election. They
    /// never log its result, so it is taken from the other logs.
    pub(super) fn drop_warnings_of_late_starts(all: &mut [NodeLog]) {
        let is_nats = |node: &NodeLog| *node.store == *"NATS";
        let elections = all.iter().filter(|node| is_nats(node)).flat_map(NodeLog::first_leader);
        let Some(elected_ns) = elections.map(|event| event.end_ns).min() else { return };
        for node in all.iter_mut().filter(|node| is_nats(node) && node.first_leader().is_none()) {
            let start = node.period().map(|log| Window::new(log.from_ns, STARTUP_NS));
            let start = start.filter(|start| elected_ns <= start.to_ns);
            node.drop_within(NodeEvent::NoLeader.into(), start.as_slice());
        }
    }

    /// Returns the first event that names a leader, or makes this node one.
    fn first_leader(&self) -> Option<&Event> {
        let first =
            [NodeEvent::NewLeader, NodeEvent::RoleChange].map(|kind| self.all(kind).first());
        first.into_iter().flatten().min_by_key(|event| event.start_ns)
    }

    /// Drops the events of a kind that lie within one of `periods`, which are sorted by start.
    pub(super) fn drop_within(&mut self, kind: EventKind, periods: &[Window]) {
        if !periods.is_empty() {
            self.retain(kind, |event| {
                let earlier = periods.partition_point(|period| period.from_ns <= event.start_ns);
                !periods[..earlier].last().is_some_and(|period| period.contains(event))
            });
        }
    }

    pub(super) fn retain(&mut self, kind: impl Into<EventKind>, keep: impl FnMut(&Event) -> bool) {
        if let Some(events) = self.events.get_mut(&kind.into()) {
            events.retain(keep);
        }
    }

    /// Iterates over the kinds of which it has an event.
    pub(super) fn kinds(&self) -> impl Iterator<Item = EventKind> {
        self.events.iter().filter(|(_, events)| !events.all().is_empty()).map(|(kind, _)| *kind)
    }

    /// Iterates over the peers that its events refer to.
    pub(super) fn peers(&self) -> impl Iterator<Item = &ArcStr> {
        self.events.values().flat_map(Events::all).filter_map(|event| event.peer.as_ref())
    }

    /// Makes its name its member id, and replaces the peers of its events.
    pub(super) fn rename_members(&mut self, name: impl Fn(&ArcStr) -> ArcStr) {
        self.member = self.name.name.clone();
        let events = self.events.iter_mut().filter(|(kind, _)| **kind != EventKind::ALIAS);
        events.for_each(|(_, events)| events.rename_peers(&name));
    }

    /// Returns the periods from each process start until the node had a leader and, shortly after,
    /// its peers. A start that found no leader in time has none.
    fn startups(&self) -> Vec<Window> {
        let leaders = self.events(NodeEvent::NewLeader);
        let logged = self.all(EventKind::STARTUP).iter().filter_map(|start| {
            let from_ns = start.start_ns.saturating_sub(ROUNDING_NS);
            let led_ns = leaders.first_ending_from(from_ns)?.end_ns;
            let connected_ns =
                self.events(NodeEvent::PeerActive).overlapping(Window::new(from_ns, STARTUP_NS));
            let to_ns = connected_ns.map(|event| event.end_ns).fold(led_ns, u64::max);
            (led_ns - from_ns <= STARTUP_NS).then_some(Window { from_ns, to_ns })
        });
        // NATS warns of having no leader at every start, and an excerpt may lack the start.
        let first = self
            .first_leader()
            .filter(|event| *self.store == *"NATS" || event.term_number() == BOOTSTRAP_TERM);
        let implied = first.map(|event| Window::new(event.start_ns, 0).wider(STARTUP_NS, 0));
        let mut startups: Vec<Window> = logged.collect();
        if startups.is_empty() {
            startups.extend(implied);
        }
        startups
    }

    pub(super) fn overflow_warning(&self) -> Option<String> {
        (self.dropped_events > 0).then(|| {
            format!(
                "{}: {} events beyond the first {KEPT_MAX} of their kind were ignored, so later \
                 requests may get the wrong cause; pass a shorter period of the log",
                self.name.name, self.dropped_events
            )
        })
    }

    /// Cites the line of an event.
    pub(super) fn cite(&self, event: &Event, text: impl Into<String>) -> Evidence {
        Evidence {
            node: NodeName { name: self.name.name.clone(), file: event.file.clone() },
            line: event.line,
            time_ns: event.logged_ns(),
            text: text.into(),
            quote: event.message.clone(),
        }
    }

    pub(super) fn runs_etcd(&self) -> bool {
        runs_etcd(&self.store)
    }

    /// Returns its member id; empty if unknown.
    pub(super) fn member(&self) -> &str {
        &self.member
    }

    /// Returns the version of its store; empty if unknown.
    pub(super) fn version(&self) -> &str {
        &self.version
    }

    /// Returns whether any event refers to another member.
    pub(super) fn has_peers(&self) -> bool {
        self.has_peers
    }

    /// Returns the time from its first known line to its last line.
    pub(super) fn period(&self) -> Option<Window> {
        let from_ns = self.all(NodeEvent::Log).first()?.start_ns;
        let from_ns = self
            .all(EventKind::STARTUP)
            .first()
            .map_or(from_ns, |start| from_ns.min(start.start_ns));
        let ends = self.all(NodeEvent::Log).iter().chain(self.all(EventKind::LAST_LINE));
        Some(Window { from_ns, to_ns: ends.map(|event| event.end_ns).max()? })
    }

    /// Returns whether the log begins before and ends after a window of `clock`'s time.
    pub(super) fn covers(&self, clock: &NodeLog, window: Window) -> bool {
        let window = window.moved(self.ahead_ns - clock.ahead_ns);
        self.period().is_some_and(|log| log.from_ns <= window.to_ns && log.to_ns >= window.to_ns)
    }

    /// Returns the events of one kind, earliest first.
    pub(super) fn all(&self, kind: impl Into<EventKind>) -> &[Event] {
        self.events(kind).all()
    }

    /// Returns the events of one kind with their indexes.
    pub(super) fn events(&self, kind: impl Into<EventKind>) -> &Events {
        static NONE: Events = Events::new();
        self.events.get(&kind.into()).unwrap_or(&NONE)
    }

    /// Returns the event in which the node found the leader that it had lost, in the same term.
    pub(super) fn find_same_event(&self, lost: &Event) -> Option<&Event> {
        let next = self.events(NodeEvent::NewLeader).first_ending_from(lost.end_ns)?;
        let is_same = next.peer.is_some() && next.peer == lost.peer && next.term == lost.term;
        is_same.then_some(next)
    }

    /// Returns the events of one kind in a window of `clock`'s time.
    pub(super) fn during<'a, K: Into<EventKind>>(
        &'a self,
        kind: K,
        clock: &NodeLog,
        window: Window,
    ) -> impl Iterator<Item = &'a Event> + use<'a, K> {
        self.events(kind).overlapping(window.moved(self.ahead_ns - clock.ahead_ns))
    }

    /// Returns the event of one kind that overlaps the window longest, and the total overlap of all.
    pub(super) fn longest(
        &self,
        kind: impl Into<EventKind>,
        clock: &NodeLog,
        window: Window,
    ) -> Option<(&Event, u64)> {
        let kind = kind.into();
        let own = window.moved(self.ahead_ns - clock.ahead_ns);
        let events = || self.events(kind).overlapping(own);
        let total_ns = events().map(|event| own.overlap_ns(event)).fold(0, u64::saturating_add);
        Some((events().max_by_key(|event| own.overlap_ns(event))?, total_ns))
    }

    /// Converts a time on its clock to that of another node.
    pub(super) fn on_clock_of(&self, at_ns: u64, clock: &NodeLog) -> u64 {
        at_ns.saturating_add_signed(clock.ahead_ns - self.ahead_ns)
    }

    /// Estimates its clock offset from `other` by when both logged the same elections, which may
    /// disagree by `tolerance_ns`.
    pub(super) fn ahead_of(&self, other: &NodeLog, tolerance_ns: u64) -> Option<i64> {
        let elections = self.all(NodeEvent::NewLeader).iter().filter(|event| event.term.is_some());
        let offsets = elections.filter_map(|own| {
            let mut same_term = other.events(NodeEvent::NewLeader).with_term(own.term.as_ref());
            let theirs = same_term.find(|event| event.peer == own.peer)?;
            let is_witnessed = (self.was_running(own) || other.has_met(self, theirs))
                && (other.was_running(theirs) || self.has_met(other, own));
            Some(((own.end_ns as i64).wrapping_sub(theirs.end_ns as i64), is_witnessed))
        });
        let offsets: Vec<(i64, bool)> = offsets.collect();

        // A stalled node logs an election late, so the smallest difference is the best estimate.
        let least_ns = offsets.iter().map(|(ns, _)| *ns).min_by_key(|ns| ns.unsigned_abs())?;

        // A member that joins or restarts logs the last election however long ago that was.
        let is_proven = offsets
            .iter()
            .any(|(ns, is_witnessed)| *is_witnessed && ns.abs_diff(least_ns) <= tolerance_ns);
        is_proven.then_some(least_ns)
    }

    /// Returns whether the node connected to `peer` just before an election, as all do at a common start.
    fn has_met(&self, peer: &NodeLog, election: &Event) -> bool {
        let before = election.window().wider(STARTUP_NS, ROUNDING_NS);
        let mut connections = self.events(NodeEvent::PeerActive).overlapping(before);
        connections.any(|event| event.peer.as_ref() == Some(&peer.member))
    }

    /// Returns whether the node knew an earlier leader since its start, or its log has no start.
    fn was_running(&self, election: &Event) -> bool {
        let start = self
            .events(EventKind::STARTUP)
            .last_ending_by(election.end_ns.saturating_add(ROUNDING_NS));
        let first = start.and_then(|start| {
            self.events(NodeEvent::NewLeader)
                .first_ending_from(start.end_ns.saturating_sub(ROUNDING_NS))
        });
        first != Some(election)
    }
}

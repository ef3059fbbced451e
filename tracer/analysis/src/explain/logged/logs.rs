//! What the logs of all nodes say of one time: what happened to whom, who led, and how far the clocks of
//! the nodes are apart.

use std::collections::BTreeMap;

use super::KUBERNETES;
use super::events::Events;
use super::measured::Measured;
use super::memo::Memo;
use super::waits_of_node::WaitsOfNodes;
use crate::explain::Verdict;
use raftlens_model::Happening;
use raftlens_model::duration::write_duration;
use raftlens_model::sorting::Order as _;
use raftlens_model::view::{Key, SpanView};
use raftlens_model::{ArcStr, Resource, TraceSet, Value, find};

/// Limit for the events of one kind and node, which take about 100 bytes each.
const KEPT_MAX: usize = 500_000;
/// Clocks that differ by less are taken for one: that is how exactly elections tell it.
const SAME_CLOCK_NS: u64 = 1_500_000_000;

/// The node that a span of a log is of.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct NodeName {
    /// What it is called.
    pub name: ArcStr,
    /// The file that its log was in; empty if nobody said.
    pub file: ArcStr,
}

impl NodeName {
    /// What a resource says.
    pub(crate) fn of(resource: Option<&Resource>) -> NodeName {
        let text = |key: &str| match resource.and_then(|it| find(&it.attributes, key)) {
            Some(Value::Str(text)) => ArcStr::clone(text),
            _ => ArcStr::default(),
        };
        let name = [text("service.instance.id"), text("raft.member_id"), text("service.name")];
        let name = name.into_iter().find(|name| !name.is_empty()).unwrap_or_default();
        NodeName { name, file: text("log.file.name") }
    }

    /// A line of its log, as evidence names it.
    pub(super) fn line(&self, line: i64) -> String {
        match self.file.is_empty() {
            true => format!("{}, line {line}", self.name),
            false => format!("{}:{line}", self.file),
        }
    }
}

/// Something that happened, in the time of the node's own clock.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Event {
    pub(super) start_ns: u64,
    pub(super) end_ns: u64,
    /// The file of that line: a log may be in several, one after the other.
    pub(super) file: ArcStr,
    pub(super) line: i64,
    /// How long it was late, or took.
    pub(super) took_ns: Option<u64>,
    /// The member that it is about.
    pub(super) peer: Option<ArcStr>,
    pub(super) term: Option<ArcStr>,
    /// The region that it is about.
    pub(super) region: Option<i64>,
}

/// What is known of one node.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct NodeLog {
    pub(super) name: NodeName,
    /// What kind of store it is a node of.
    pub(super) store: ArcStr,
    member: ArcStr,
    /// The version of the store that it runs, if it said so.
    version: ArcStr,
    events: BTreeMap<Happening, Events>,
    /// The number of events beyond [`KEPT_MAX`].
    dropped_events: usize,
    has_peers: bool,
    /// The verdict on its events where no request was logged, which is the same for all of them.
    pub(super) event_verdict: Memo<Verdict>,
    /// How far its clock is ahead of that of the first node.
    ahead_ns: i64,
}

/// What a node has counted of itself.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Counted {
    /// What the dump is called, which says whose it is if nothing in it does.
    pub(super) name: NodeName,
    member: ArcStr,
    pub(super) measured: Measured,
}

/// The logs of all nodes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Logs {
    nodes: Vec<NodeLog>,
    counted: Vec<Counted>,
    /// How long the reads of each node waited.
    pub(in crate::explain) waits: WaitsOfNodes,
    /// Whether verdicts on statements come without evidence: that of most nobody would see.
    pub(in crate::explain) is_brief: bool,
}

/// A span of time on the clock of one node, with room on both sides.
#[derive(Clone, Copy, Debug)]
pub(super) struct Window {
    pub(super) from_ns: u64,
    pub(super) to_ns: u64,
}

impl Window {
    /// The same with more time before and after it.
    pub(super) fn wider(self, before_ns: u64, after_ns: u64) -> Window {
        let from_ns = self.from_ns.saturating_sub(before_ns);
        Window { from_ns, to_ns: self.to_ns.saturating_add(after_ns) }
    }

    fn moved(self, ns: i64) -> Window {
        Window {
            from_ns: self.from_ns.saturating_add_signed(ns),
            to_ns: self.to_ns.saturating_add_signed(ns),
        }
    }

    /// How long an event lasted in it.
    pub(super) fn overlap_ns(self, event: &Event) -> u64 {
        event.end_ns.min(self.to_ns).saturating_sub(event.start_ns.max(self.from_ns))
    }
}

impl Logs {
    /// What the spans of a set say that happened.
    pub fn of(traces: &TraceSet) -> Logs {
        let mut logs = Logs::default();
        traces.spans.iter().for_each(|span| logs.add(span, &traces.resources));
        logs.settle();
        logs
    }

    /// Takes what a span says that happened; others say nothing.
    pub(crate) fn add<'a>(&mut self, span: impl SpanView<'a>, resources: &[Resource]) {
        let Some(what) = span.text(Key::LogEvent).and_then(|it| Happening::of(it)) else { return };
        let resource = resources.get(span.resource() as usize);
        let name = NodeName::of(resource);
        if what == Happening::Measured {
            let said = resource.and_then(|it| find(&it.attributes, "raft.member_id"));
            let member = said.and_then(Value::as_str).unwrap_or_default().into();
            let text = span.text(Key::LogMetrics).map_or("", |text| text);
            return self.count(Counted { name, member, measured: Measured::parse(text) });
        }
        let file = ArcStr::clone(&name.file);
        let at =
            self.nodes.iter().position(|node| node.name.name == name.name).unwrap_or_else(|| {
                let said =
                    |key| resource.and_then(|it| find(&it.attributes, key)).and_then(Value::as_str);
                let member = said("raft.member_id").unwrap_or_default().into();
                let version = said("service.version").unwrap_or_default().into();
                let store = resource.and_then(|it| it.service_name()).unwrap_or_default().into();
                self.nodes.push(NodeLog { name, store, member, version, ..NodeLog::default() });
                self.nodes.len() - 1
            });
        let store = resource.and_then(|it| it.service_name()).unwrap_or_default();
        let node = &mut self.nodes[at];
        // Where both log into one file, what holds the data says more.
        if *node.store == *KUBERNETES && *store != *KUBERNETES {
            node.store = store.into();
        }
        node.has_peers |= span.text(Key::LogPeer).is_some_and(|peer| *peer != node.member);
        let events = node.events.entry(what).or_default();
        if events.all().len() >= KEPT_MAX {
            node.dropped_events += 1;
        } else {
            events.push(Event {
                start_ns: span.start_ns(),
                end_ns: span.end_ns(),
                file,
                line: span.number(Key::LogLine).unwrap_or(0),
                took_ns: span.nanoseconds(Key::LogTook),
                peer: span.text(Key::LogPeer).cloned(),
                term: span.text(Key::LogTerm).cloned(),
                region: span.number(Key::Region),
            });
        }
        if store == "NATS" {
            node.forget_first_election();
        }
    }

    /// Takes a dump; of two of one node, what was counted in between.
    fn count(&mut self, new: Counted) {
        let is_same = |it: &&mut Counted| {
            if new.member.is_empty() {
                it.name.name == new.name.name
            } else {
                it.member == new.member
            }
        };
        match self.counted.iter_mut().find(is_same) {
            Some(earlier) => {
                let before = std::mem::take(&mut earlier.measured);
                earlier.measured = before.between(new.measured);
            }
            None => self.counted.push(new),
        }
    }

    /// Whether the log of any node was read.
    pub(super) fn has_nodes(&self) -> bool {
        !self.nodes.is_empty()
    }

    /// Whether the log of any member of etcd has that time in it.
    pub(super) fn covers_etcd(&self, from_ns: u64, to_ns: u64) -> bool {
        let members = self.nodes.iter().filter(|node| *node.store == *"etcd");
        let mut logs = members.flat_map(|node| node.of(Happening::Log));
        logs.any(|log| log.start_ns <= to_ns && log.end_ns >= from_ns)
    }

    /// What all nodes have counted.
    pub(super) fn counted(&self) -> &[Counted] {
        &self.counted
    }

    /// What a node has counted: the dump has its id, or its name in its own.
    pub(super) fn counted_of(&self, node: &NodeLog) -> Option<&Counted> {
        let is_member = |it: &&Counted| !it.member.is_empty() && it.member == node.member;
        let is_named = |it: &&Counted| {
            let mut words = it.name.name.split(|it: char| !it.is_alphanumeric() && it != '-');
            let own = it.name.name.strip_prefix("metrics-").unwrap_or(&it.name.name);
            own == &*node.name.name || words.any(|word| *word == *node.name.name)
        };
        let mut counted = self.counted.iter();
        counted.find(is_member).or_else(|| self.counted.iter().find(is_named))
    }

    /// What each dump says, in a line.
    pub fn measured_lines(&self) -> Vec<String> {
        let name = |it: &Counted| {
            let node = self.nodes.iter().find(|node| self.counted_of(node) == Some(it));
            node.map_or_else(|| it.name.name.to_string(), |node| node.name.name.to_string())
        };
        self.counted.iter().map(|it| format!("{}: {}", name(it), it.measured.words())).collect()
    }

    /// Whether no log was read.
    pub fn is_empty(&self) -> bool {
        self.nodes.is_empty() && self.counted.is_empty()
    }

    /// The logs of all nodes.
    pub(super) fn all(&self) -> impl Iterator<Item = &NodeLog> {
        self.nodes.iter()
    }

    /// The names of the nodes whose logs were read.
    pub fn nodes(&self) -> impl Iterator<Item = &NodeName> {
        self.nodes.iter().map(|node| &node.name)
    }

    /// After the last span: puts all in order, and compares the clocks.
    pub(crate) fn settle(&mut self) {
        for node in &mut self.nodes {
            node.events.values_mut().for_each(Events::sort);
            node.event_verdict = Memo::default();
        }
        let Some((first, others)) = self.nodes.split_first_mut() else { return };
        for node in others {
            let ahead_ns = node.ahead_of(first).unwrap_or(0);
            let is_other = ahead_ns.unsigned_abs() >= SAME_CLOCK_NS;
            node.ahead_ns = if is_other { ahead_ns } else { 0 };
        }
    }

    /// The log of a node.
    pub(super) fn node(&self, name: &NodeName) -> Option<&NodeLog> {
        self.nodes.iter().find(|node| node.name.name == name.name)
    }

    /// The log of a member, by its id.
    pub(super) fn member(&self, id: &str) -> Option<&NodeLog> {
        self.nodes.iter().find(|node| !node.member.is_empty() && *node.member == *id)
    }

    /// The logs of all nodes but one.
    pub(super) fn others<'a>(&'a self, name: &'a NodeName) -> impl Iterator<Item = &'a NodeLog> {
        self.nodes.iter().filter(move |node| node.name.name != name.name)
    }

    /// Who led at a moment of one node's clock, by what all nodes say: the member's id.
    pub(super) fn leader_at(&self, of: &NodeLog, at_ns: u64) -> Option<&ArcStr> {
        let before = self.nodes.iter().filter_map(|node| {
            let event =
                node.events(Happening::NewLeader).highest_term_by(of.on_clock_of(at_ns, node))?;
            Some((node.on_clock_of(event.end_ns, of), event))
        });
        let last = before.max_by_key(|(then_ns, event)| (event.term_number(), *then_ns))?;
        last.1.peer.as_ref()
    }

    /// Returns a warning for each node that logged more events than are kept.
    pub fn warnings(&self) -> Vec<String> {
        let nodes = self.nodes.iter().filter(|node| node.dropped_events > 0);
        let warning = |node: &NodeLog| {
            format!(
                "{}: {} events beyond the first {KEPT_MAX} of their kind were ignored, so later \
                 requests may get the wrong cause; pass a shorter period of the log",
                node.name.name, node.dropped_events
            )
        };
        nodes.map(warning).collect()
    }

    /// What is worth saying of the clocks: nothing where they agree.
    pub fn clock_lines(&self) -> Vec<String> {
        let Some(first) = self.nodes.first() else { return Vec::new() };
        let told = self.nodes.iter().filter(|node| node.ahead_ns != 0).map(|node| {
            let (by, side) = (write_duration(node.ahead_ns.unsigned_abs()), node.ahead_ns < 0);
            let side = if side { "behind" } else { "ahead of" };
            format!(
                "the clock of {} is {by} {side} that of {}, by when they noticed elections: corrected",
                node.name.name, first.name.name
            )
        });
        told.collect()
    }
}

impl Event {
    /// Returns its term, or the revision of a compaction, as a number; 0 if it has none.
    pub(super) fn term_number(&self) -> u64 {
        self.term.as_deref().and_then(|term| term.parse().ok()).unwrap_or(0)
    }
}

impl NodeLog {
    /// A server that warns of having no leader at every start is in no trouble if it soon has its first one.
    fn forget_first_election(&mut self) {
        const ELECTION_NS: u64 = 10_000_000_000;
        let led = [Happening::NewLeader, Happening::RoleChange].map(|it| self.of(it).first());
        let Some(led_ns) = led.into_iter().flatten().map(|it| it.start_ns).min() else { return };
        let electing = led_ns.saturating_sub(ELECTION_NS)..=led_ns;
        if let Some(events) = self.events.get_mut(&Happening::NoLeader)
            && events.all().first().is_some_and(|it| electing.contains(&it.start_ns))
        {
            events.retain(|it| it.end_ns > led_ns);
        }
    }

    /// The line that tells of an event, as evidence names it.
    pub(super) fn line(&self, event: &Event) -> String {
        NodeName { name: ArcStr::clone(&self.name.name), file: ArcStr::clone(&event.file) }
            .line(event.line)
    }

    /// Its id as a member; empty if nobody said.
    pub(super) fn member(&self) -> &str {
        &self.member
    }

    /// The version of the store that it runs; empty if nobody said.
    pub(super) fn version(&self) -> &str {
        &self.version
    }

    /// Whether anything was said of another member.
    pub(super) fn has_peers(&self) -> bool {
        self.has_peers
    }

    /// A moment of another node's clock on its own.
    pub(super) fn on_own_clock(&self, other: &NodeLog, at_ns: u64) -> u64 {
        other.on_clock_of(at_ns, self)
    }

    /// What happened of one kind, earliest first.
    pub(super) fn of(&self, what: Happening) -> &[Event] {
        self.events(what).all()
    }

    /// Returns the events of one kind with their indexes.
    pub(super) fn events(&self, what: Happening) -> &Events {
        static NONE: Events = Events::new();
        self.events.get(&what).unwrap_or(&NONE)
    }

    /// When the node had the leader again that it had lost, if nobody else was elected meanwhile.
    pub(super) fn found_again(&self, lost: &Event) -> Option<&Event> {
        let next = self.events(Happening::NewLeader).first_ending_from(lost.end_ns)?;
        let is_same = next.peer.is_some() && next.peer == lost.peer && next.term == lost.term;
        is_same.then_some(next)
    }

    /// What happened of one kind in a window of `clock`'s time, with how long it lasted in it.
    pub(super) fn during<'a>(
        &'a self,
        what: Happening,
        clock: &NodeLog,
        window: Window,
    ) -> impl Iterator<Item = (&'a Event, u64)> {
        let window = window.moved(self.ahead_ns - clock.ahead_ns);
        self.events(what).overlapping(window).map(move |event| (event, window.overlap_ns(event)))
    }

    /// The longest event of one kind in a window.
    pub(super) fn longest<'a>(
        &'a self,
        what: Happening,
        clock: &NodeLog,
        window: Window,
    ) -> Option<(&'a Event, u64)> {
        self.during(what, clock, window).max_by_key(|(_, overlap_ns)| *overlap_ns)
    }

    /// A moment of its clock on that of another node.
    pub(super) fn on_clock_of(&self, at_ns: u64, clock: &NodeLog) -> u64 {
        at_ns.saturating_add_signed(clock.ahead_ns - self.ahead_ns)
    }

    /// How far its clock is ahead of another one: they noticed the same elections at about the same
    /// time.
    fn ahead_of(&self, other: &NodeLog) -> Option<i64> {
        let mut differences = Vec::new();
        for mine in self.of(Happening::NewLeader).iter().filter(|it| it.term.is_some()) {
            let mut same_term = other.events(Happening::NewLeader).with_term(mine.term.as_ref());
            let theirs = same_term.find(|event| event.peer == mine.peer);
            differences.extend(theirs.map(|it| mine.end_ns as i64 - it.end_ns as i64));
        }
        differences.order_by_key(|it| it.unsigned_abs());
        // Who did not run noticed late: the nearest pair says most.
        differences.first().copied()
    }
}

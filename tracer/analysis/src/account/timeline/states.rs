//! The states that stores recorded about themselves, indexed by store and time.
//!
//! Nothing here is inferred from requests. Those add only four measurements: when a Raft thread ran,
//! when a client found a store down, how long a message was in transit, and how long the engine took.

use std::collections::BTreeMap;

use raftlens_model::TraceId;
use raftlens_model::assemble::Assembly;
use raftlens_model::sorting::Order as _;
use raftlens_model::view::store_facts::{FactKind, FactReason};
use raftlens_model::view::{Key, SpanSet, SpanView};

use super::engine_work::{EngineCall, EngineWork};
use super::store::LONG_NS;
use super::{MAX_ENTRIES, MAX_KEYS, MAX_STORES, keep_latest};
use crate::account::raft::errors::STORE_DOWN;
use crate::account::raft::route::LinkId;
use crate::account::raft::stages::sender;
use crate::prepare::roles::{MessageKind, Role};
use crate::stats::periods::{Period, length, overlap};

/// Maximum number of states of one series, or of messages on one link, that are compared with a wait.
const MAX_COMPARED: usize = 256;

/// One state of a store. Times are in nanoseconds since the Unix epoch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct State {
    pub(crate) kind: FactKind,
    /// Whether its span has `raft.elapsed_ns`.
    pub(crate) is_fact: bool,
    pub(crate) store: i64,
    pub(crate) region: Option<i64>,
    /// The other store: the silent one, the lost leader, the last voter, or the receiver of a snapshot.
    pub(crate) peer: Option<i64>,
    pub(crate) period: Period,
    /// When the store noticed it. A follower keeps its leader until then.
    pub(crate) noticed_ns: u64,
    pub(crate) reason: FactReason,
    /// The leader that ended an election.
    pub(crate) leader: Option<i64>,
    pub(crate) voters: Option<u64>,
    pub(crate) role: PeerRole,
    /// Whether a silence ended with a message from the silent store.
    pub(crate) is_answered: bool,
}

/// The Raft role of the peer that recorded a state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum PeerRole {
    Leader,
    Follower,
    Candidate,
}

impl State {
    /// Reads a fact, or a long fsync or stall of a store that records all of those.
    fn new<'a>(span: impl SpanView<'a>, role: Role, store: i64) -> Option<State> {
        let fact = span.store_fact();
        let (kind, elapsed_ns) = match (fact, role) {
            (Some(fact), _) => (fact.kind, fact.elapsed_ns),
            (None, Role::Persist) => (FactKind::Persist, 0),
            (None, Role::Stall) => (FactKind::Stall, span.nanoseconds(Key::Mailbox)?),
            _ => return None,
        };
        let period = span.start_ns().saturating_sub(elapsed_ns)..span.end_ns().max(span.start_ns());
        if fact.is_none() && length(&period) < LONG_NS {
            return None;
        }

        Some(State {
            kind,
            is_fact: fact.is_some(),
            store,
            region: span.number(Key::Region),
            peer: span.number(Key::MessageFrom),
            period,
            noticed_ns: span.start_ns(),
            reason: fact.map(|fact| fact.reason).unwrap_or_default(),
            leader: fact.and_then(|fact| fact.leader),
            voters: fact.and_then(|fact| fact.voters),
            is_answered: span.has(Key::MessageType),
            role: match span.text(Key::Role).map(|role| &**role) {
                Some("leader") => PeerRole::Leader,
                Some("follower") => PeerRole::Follower,
                _ => PeerRole::Candidate,
            },
        })
    }

    fn series(&self) -> Series {
        let (region, peer) = match self.kind {
            FactKind::Silence | FactKind::Snapshot => (self.region, self.peer),
            FactKind::Election | FactKind::LeaseRenewal => (self.region, None),
            _ => (None, None),
        };
        Series { kind: self.kind, region, store: self.store, peer }
    }

    /// Takes in a later span of the same state, and returns whether it is one.
    fn absorb(&mut self, later: &State) -> bool {
        let has_same_start = later.period.start <= self.period.start + length(&self.period) / 2;
        let is_inside = later.period.end <= self.period.end;

        // A leader offers a snapshot again if the last offer times out.
        let pause = self.period.end..later.period.start;
        let is_resumed =
            self.kind == FactKind::Snapshot && length(&pause) < length(&self.period) / 2;
        if self.reason != later.reason || !(has_same_start || is_inside || is_resumed) {
            return false;
        }

        self.period.end = self.period.end.max(later.period.end);
        self.noticed_ns = self.noticed_ns.min(later.noticed_ns);
        self.leader = self.leader.or(later.leader);
        self.peer = self.peer.or(later.peer);
        self.is_answered |= later.is_answered;
        true
    }
}

/// The time in which one store led a Raft group. That of the first leader starts at zero.
pub(super) struct Term {
    pub(super) leader: i64,
    pub(super) period: Period,
}

/// States that follow one another, and so can be searched by time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Series {
    kind: FactKind,
    region: Option<i64>,
    store: i64,
    peer: Option<i64>,
}

/// The sorted times at which a store was seen to be up or down.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Liveness {
    up_ns: Vec<u64>,
    down_ns: Vec<u64>,
    /// The times at which a Raft thread took a request or a message from its mailbox.
    dequeued_ns: Vec<u64>,
}

/// The transit times on one link.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Transits {
    /// The shortest one in nanoseconds, which is the distance and any clock offset.
    min_ns: u64,
    /// The arrival and the departure of each message that took [`LONG_NS`] or more.
    long: Vec<(u64, u64)>,
}

/// The recorded states of all stores.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct States {
    series: BTreeMap<Series, Vec<State>>,
    liveness: BTreeMap<i64, Liveness>,
    transits: BTreeMap<LinkId, Transits>,
    engine_work: BTreeMap<i64, EngineWork>,
    /// The start and the trace of each apply wait that began before the entry was in the log.
    unreplicated: Vec<(u64, TraceId)>,
    /// Whether any store recorded a fact.
    pub(crate) has_facts: bool,
}

impl States {
    /// Adds a span of a store.
    pub(super) fn add<'a>(&mut self, span: impl SpanView<'a>, role: Role, store: i64) {
        if self.liveness.len() >= MAX_STORES && !self.liveness.contains_key(&store) {
            return;
        }

        self.has_facts |= role == Role::Fact;
        let liveness = self.liveness.entry(store).or_default();
        liveness
            .dequeued_ns
            .extend(matches!(role, Role::Propose | Role::Step).then_some(span.start_ns()));
        match role {
            Role::Propose | Role::Step | Role::Persist => liveness.up_ns.push(span.start_ns()),
            Role::Fact => liveness.up_ns.extend([span.start_ns(), span.end_ns()]),
            Role::ApplyWait
                if span.text(Key::WaitState).is_some_and(|it| *it == *"replication") =>
            {
                self.unreplicated.push((span.start_ns(), span.trace_id()));
            }
            Role::Read | Role::RetryAttempt
                if span.text(Key::ErrorType).is_some_and(|error| *error == *STORE_DOWN) =>
            {
                liveness.down_ns.push(span.end_ns());
            }
            Role::Read => self.engine_work.entry(store).or_default().add(span),
            _ => {}
        }

        let Some(state) = State::new(span, role, store) else { return };
        if state.reason == FactReason::Restart {
            liveness.down_ns.push(state.period.start.saturating_sub(1));
        }
        if self.series.len() < MAX_KEYS || self.series.contains_key(&state.series()) {
            self.series.entry(state.series()).or_default().push(state);
        }
    }

    /// Adds the transit time of a handled message, if both of its ends were measured.
    pub(super) fn add_step<S: SpanSet>(
        &mut self,
        assembly: &Assembly<'_, S>,
        at: usize,
        link: LinkId,
    ) {
        let Some(transit) = transit(assembly, at) else { return };
        if self.transits.len() >= MAX_KEYS && !self.transits.contains_key(&link) {
            return;
        }

        let transits =
            self.transits.entry(link).or_insert(Transits { min_ns: u64::MAX, long: Vec::new() });
        transits.min_ns = transits.min_ns.min(length(&transit));
        if length(&transit) >= LONG_NS {
            transits.long.push((transit.end, transit.start));
        }
    }

    /// Sorts the entries, joins the spans of each state, and forgets the oldest.
    pub(super) fn settle(&mut self) {
        // A state takes the memory of 16 timestamps.
        let limit = (MAX_ENTRIES / 16 / self.series.len().max(1)).max(4);
        for states in self.series.values_mut() {
            states.order_by_key(|state| (state.period.start, state.period.end, state.reason));
            states.dedup_by(|later, earlier| earlier.absorb(later));
            states.drain(..states.len().saturating_sub(limit));
        }

        keep_latest(&mut self.unreplicated, MAX_KEYS);

        let limit = MAX_ENTRIES / self.liveness.len().max(1);
        for liveness in self.liveness.values_mut() {
            keep_latest(&mut liveness.up_ns, limit);
            keep_latest(&mut liveness.down_ns, limit);
            keep_latest(&mut liveness.dequeued_ns, limit);
        }

        // A call takes the memory of three timestamps.
        self.engine_work.values_mut().for_each(|work| work.settle(limit / 3));

        let limit = MAX_ENTRIES / 4 / self.transits.len().max(1);
        for transits in self.transits.values_mut() {
            keep_latest(&mut transits.long, limit);
        }
    }

    /// Iterates over all states of one kind.
    pub(crate) fn all(&self, kind: FactKind) -> impl Iterator<Item = &State> {
        self.series.iter().filter(move |(series, _)| series.kind == kind).flat_map(|(_, all)| all)
    }

    /// Returns the states of a Raft group that touch a period, on any store and the latest first.
    pub(crate) fn in_group(
        &self,
        kind: FactKind,
        region: Option<i64>,
        period: &Period,
    ) -> Vec<&State> {
        let first = Series { kind, region, store: i64::MIN, peer: None };
        let last = Series { store: i64::MAX, peer: Some(i64::MAX), ..first };

        let mut found = Vec::new();
        for (_, states) in self.series.range(first..=last) {
            found.extend(touching(states, period));
        }
        found.order_by_key(|state| std::cmp::Reverse(state.period.start));
        found
    }

    /// Iterates over the states of a store's threads that touch a period, the latest first.
    pub(crate) fn on_store(
        &self,
        kind: FactKind,
        store: i64,
        period: &Period,
    ) -> impl Iterator<Item = &State> + use<'_> {
        let states = self.series.get(&Series { kind, region: None, store, peer: None });
        touching(states.map_or(&[], Vec::as_slice), period)
    }

    /// Returns the last election that a peer had noticed by `at_ns`, and its next one.
    pub(crate) fn elections_around(
        &self,
        store: i64,
        region: Option<i64>,
        at_ns: u64,
    ) -> [Option<&State>; 2] {
        let series = Series { kind: FactKind::Election, region, store, peer: None };
        let all = self.series.get(&series).map_or(&[][..], Vec::as_slice);
        let (before, after) = all.split_at(all.partition_point(|it| it.noticed_ns <= at_ns));
        [before.last(), after.first()]
    }

    /// Returns the leader that a peer followed at a time, or had lost last.
    pub(crate) fn leader_at(&self, store: i64, region: Option<i64>, at_ns: u64) -> Option<i64> {
        match self.elections_around(store, region, at_ns) {
            [Some(last), _] if last.period.end <= at_ns => last.leader.or(last.peer),
            [last, next] => last.or(next)?.peer,
        }
    }

    /// Returns the terms of each Raft group that has a recorded election.
    pub(super) fn leaders(&self) -> BTreeMap<Option<i64>, Vec<Term>> {
        let mut elections: Vec<&State> = self.all(FactKind::Election).collect();
        elections.order_by_key(|election| election.period.end);

        let mut groups: BTreeMap<Option<i64>, Vec<Term>> = BTreeMap::new();
        for election in elections {
            let Some(first) = election.peer.or(election.leader) else { continue };
            let terms = groups.entry(election.region).or_default();
            let is_known = !terms.is_empty() || election.peer.is_some();
            if terms.is_empty() {
                terms.push(self.term(first, election.region, 0, election.period.start));
            }
            if election.leader == Some(election.store) {
                let won_ns = election.period.end;
                let start_ns = if is_known { won_ns } else { 0 };
                if let Some(last) = terms.last_mut() {
                    last.period.end = last.period.end.min(start_ns);
                }
                terms.push(self.term(election.store, election.region, start_ns, won_ns));
                terms.retain(|term| !term.period.is_empty());
            }
        }
        groups
    }

    /// Returns the term of a store that led at `at_ns`. It lasts until that store steps down or goes down.
    fn term(&self, leader: i64, region: Option<i64>, start_ns: u64, at_ns: u64) -> Term {
        let end_ns = match self.elections_around(leader, region, at_ns) {
            [Some(own), _] if own.peer == Some(leader) && own.period.end > at_ns => own.noticed_ns,
            [_, next] => next.map_or(u64::MAX, |next| next.noticed_ns),
        };
        let down_ns = self.liveness.get(&leader).and_then(|seen| first_from(&seen.down_ns, at_ns));
        Term { leader, period: start_ns..end_ns.min(down_ns.unwrap_or(u64::MAX)) }
    }

    /// Whether a read began to wait for apply within a period, while its store lacked the entry.
    pub(crate) fn lacked_entry(&self, trace: TraceId, period: &Period) -> bool {
        let first = self.unreplicated.partition_point(|(at_ns, _)| *at_ns < period.start);
        let mut waits = self.unreplicated[first..].iter().take(MAX_COMPARED);
        waits.any(|(at_ns, id)| *id == trace && *at_ns <= period.end)
    }

    /// Returns the engine calls that took most of a poll round.
    pub(crate) fn engine_calls_in(&self, poll: &State) -> Option<EngineCall> {
        self.engine_work.get(&poll.store)?.filling(&poll.period)
    }

    /// Whether a Raft thread ran well within a recorded stall. To the store, a jump of its clock looks like one.
    pub(crate) fn is_refuted(&self, state: &State) -> bool {
        let (Some(seen), FactKind::Stall) = (self.liveness.get(&state.store), state.kind) else {
            return false;
        };
        let margin_ns = length(&state.period) / 200;
        let next_ns = first_from(&seen.dequeued_ns, state.period.start + margin_ns);
        next_ns.is_some_and(|at_ns| at_ns < state.period.end - margin_ns)
    }

    /// Whether a store has a span that shows it to be up within a period.
    pub(crate) fn was_up(&self, store: i64, period: &Period) -> bool {
        let next_ns =
            self.liveness.get(&store).and_then(|seen| first_from(&seen.up_ns, period.start));
        next_ns.is_some_and(|at_ns| at_ns <= period.end)
    }

    /// Returns the gap between a store's spans around `at_ns`, if a client found it down in that gap, or it
    /// restarted at the end. The store went down at some time in the gap.
    pub(crate) fn down_around(&self, store: i64, at_ns: u64) -> Option<Period> {
        let Liveness { up_ns, down_ns, .. } = self.liveness.get(&store)?;
        let (before, after) = up_ns.split_at(up_ns.partition_point(|seen_ns| *seen_ns <= at_ns));
        let gap = before.last().copied().unwrap_or(0)..after.first().copied().unwrap_or(u64::MAX);

        gap.contains(&first_from(down_ns, gap.start)?).then_some(gap)
    }

    /// Returns the transit of the late message on a link that overlaps most of a period.
    pub(crate) fn late_message(&self, link: LinkId, period: &Period) -> Option<Period> {
        let Transits { min_ns, long } = self.transits.get(&link)?;
        let later = &long[long.partition_point(|(arrived_ns, _)| *arrived_ns < period.start)..];
        let transits =
            later.iter().take(MAX_COMPARED).map(|(arrived_ns, sent_ns)| *sent_ns..*arrived_ns);

        // If no message was faster, it may be distance. But none is so long that a peer misses it.
        transits
            .filter(|transit| length(transit) - min_ns >= LONG_NS || self.is_missed(link, transit))
            .filter(|transit| overlap(transit, period) > 0)
            .max_by_key(|transit| overlap(transit, period))
    }

    /// Whether the receiver of a message recorded a silence of its sender meanwhile.
    fn is_missed(&self, (sender, receiver): LinkId, transit: &Period) -> bool {
        let first = Series { kind: FactKind::Silence, region: None, store: i64::MIN, peer: None };
        self.series.range(first..).take(MAX_COMPARED).any(|(series, states)| {
            (series.kind, series.store, series.peer) == (FactKind::Silence, receiver, Some(sender))
                && touching(states, transit).any(|it| length(transit) >= length(&it.period) / 2)
        })
    }
}

/// Returns the time from the departure of a message to its arrival.
fn transit<S: SpanSet>(assembly: &Assembly<'_, S>, at: usize) -> Option<Period> {
    let step = assembly.traces().view(at)?;
    let (kept_ns, queued_ns) =
        (step.nanoseconds(Key::MessageKept)?, step.nanoseconds(Key::Mailbox)?);

    // A repeated ReadIndex request follows the span that sent the first one.
    if MessageKind::from_span(step)? == MessageKind::ReadIndex {
        return None;
    }
    let cause = assembly.traces().view(sender(assembly, at)?)?;
    Some(cause.start_ns().saturating_add(kept_ns)..step.start_ns().saturating_sub(queued_ns))
}

/// Iterates backwards over the states of one series that touch a period.
fn touching<'a>(states: &'a [State], period: &Period) -> impl Iterator<Item = &'a State> + use<'a> {
    let begun = &states[..states.partition_point(|state| state.period.start <= period.end)];
    let start_ns = period.start;
    begun.iter().rev().take_while(move |state| state.period.end >= start_ns).take(MAX_COMPARED)
}

fn first_from(sorted_ns: &[u64], from_ns: u64) -> Option<u64> {
    sorted_ns.get(sorted_ns.partition_point(|at_ns| *at_ns < from_ns)).copied()
}

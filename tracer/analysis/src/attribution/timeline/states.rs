//! The states of all stores, indexed by store and time.
//!
//! Most are recorded. Elections and restarts that a store does not record are inferred, and marked so.
//! Requests add one measurement: how long the engine took.

use std::collections::{BTreeMap, BTreeSet};

use raftlens_model::internal::view::store_facts::{FactKind, FactReason, ThreadTimes};
use raftlens_model::internal::view::{Key, SpanView};
use raftlens_model::{ArcStr, TraceId};

use super::engine_work::{EngineCall, EngineWork};
use super::leaders::Sightings;
use super::liveness::Liveness;
use super::store::{LONG_NS, OUTAGE_NS};
use super::{MAX_ENTRIES, MAX_KEYS, MAX_STORES, keep_latest};
use crate::attribution::raft::route::LinkId;
use crate::prepare::roles::Role;
use crate::stats::periods::{Period, length, overlap};

/// Maximum number of states of one series that are compared with a wait.
const MAX_COMPARED: usize = 256;

/// One state of a store. Times are in nanoseconds since the Unix epoch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct State {
    pub(crate) kind: FactKind,
    /// Whether its span has `raft.elapsed_ns`.
    pub(crate) is_recorded: bool,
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
    /// Whether the silent store has no vote.
    pub(crate) is_of_learner: bool,
    /// Whether a silence ended with a message from the silent store.
    pub(crate) is_answered: bool,
    /// How its thread spent it.
    pub(crate) times: Option<ThreadTimes>,
    /// The error of a stop.
    pub(crate) error: Option<Box<StopError>>,
}

/// The error that stopped a store.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct StopError {
    /// Its `error.type`.
    pub(crate) code: ArcStr,
    pub(crate) message: Option<ArcStr>,
}

/// The Raft role of the peer that recorded a state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum PeerRole {
    Leader,
    Follower,
    Candidate,
}

impl State {
    /// Returns a state that no span with `raft.elapsed_ns` records.
    pub(crate) fn inferred(kind: FactKind, store: i64, period: Period) -> State {
        State {
            kind,
            is_recorded: false,
            store,
            region: None,
            peer: None,
            noticed_ns: period.start,
            period,
            reason: FactReason::Other,
            leader: None,
            voters: None,
            role: PeerRole::Candidate,
            is_of_learner: false,
            is_answered: false,
            times: None,
            error: None,
        }
    }

    /// Reads a fact, or a plain `raft.election`.
    fn new<'a>(span: impl SpanView<'a>, role: Role, store: i64) -> Option<State> {
        let period = span.start_ns()..span.end_ns().max(span.start_ns());
        let (region, peer) = (span.number(Key::Region), span.number(Key::MessageFrom));
        if role == Role::Election {
            return Some(State {
                region,
                peer,
                ..State::inferred(FactKind::Election, store, period)
            });
        }

        let fact = span.store_fact()?;
        let error = span.text(Key::ErrorType).filter(|_| fact.kind == FactKind::Stop).map(|code| {
            Box::new(StopError { code: code.clone(), message: span.text(Key::Error).cloned() })
        });
        Some(State {
            kind: fact.kind,
            is_recorded: true,
            store,
            region,
            peer,
            noticed_ns: period.start,
            period: period.start.saturating_sub(fact.elapsed_ns)..period.end,
            reason: fact.reason,
            leader: fact.leader,
            voters: fact.voters,
            is_of_learner: fact.is_learner,
            is_answered: span.has(Key::MessageType),
            times: fact.times,
            error,
            role: match span.text(Key::Role).map(|role| &**role) {
                Some("leader") => PeerRole::Leader,
                Some("follower") => PeerRole::Follower,
                _ => PeerRole::Candidate,
            },
        })
    }

    /// Whether its thread waited for a CPU for most of it.
    pub(crate) fn has_waited_for_cpu(&self) -> bool {
        let run_queue_ns = self.times.and_then(|times| times.run_queue_ns);
        run_queue_ns.is_some_and(|ns| ns > length(&self.period) / 2)
    }

    /// Returns the part of a silence in which a message was overdue: from about one tick before it was
    /// noticed, until just before the message that ended it was sent.
    pub(crate) fn overdue(&self) -> Period {
        let onset = self.period.start..self.noticed_ns;
        let margin_ns = length(&onset) / 10;
        onset.end - 3 * margin_ns..self.period.end - margin_ns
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
        self.times = self.times.into_iter().chain(later.times).reduce(ThreadTimes::max);
        true
    }
}

/// States that follow one another, and so can be searched by time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Series {
    kind: FactKind,
    region: Option<i64>,
    store: i64,
    peer: Option<i64>,
}

/// The states of all stores.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct States {
    series: BTreeMap<Series, Vec<State>>,
    engine_work: BTreeMap<i64, EngineWork>,
    /// The start and the trace of each apply wait that began before the entry was in the log.
    unreplicated: Vec<(u64, TraceId)>,
    /// When a message from each peer, by region and store, was first handled.
    first_heard_ns: BTreeMap<(Option<i64>, i64), u64>,
    /// Whether any store recorded a fact.
    pub(crate) has_facts: bool,
    /// Whether any store records its elections.
    has_elections: bool,
    /// A leader that committed while it recorded a majority as silent, so that no silence counts.
    pub(super) unseen_acks_on: Option<i64>,
}

impl States {
    /// Adds a span of a store.
    pub(super) fn add<'a>(&mut self, span: impl SpanView<'a>, role: Role, store: i64) {
        self.has_facts |= role == Role::Fact;
        match role {
            Role::ApplyWait
                if span.text(Key::WaitState).is_some_and(|it| *it == *"replication") =>
            {
                self.unreplicated.push((span.start_ns(), span.trace_id()));
            }
            Role::Read if self.engine_work.len() < MAX_STORES => {
                self.engine_work.entry(store).or_default().add(span);
            }
            Role::Fact | Role::Election => {
                let Some(state) = State::new(span, role, store) else { return };

                // Recorded elections replace those that were inferred before the first one.
                if state.kind == FactKind::Election && !self.has_elections {
                    self.has_elections = true;
                    self.series.retain(|series, _| series.kind != FactKind::Election);
                }
                self.insert(state);
            }
            _ => {}
        }
    }

    fn insert(&mut self, state: State) {
        if self.series.len() < MAX_KEYS || self.series.contains_key(&state.series()) {
            self.series.entry(state.series()).or_default().push(state);
        }
    }

    /// Adds the sender of a handled message.
    pub(super) fn add_sender<'a>(&mut self, step: impl SpanView<'a>, sender: i64) {
        if self.first_heard_ns.len() < MAX_KEYS {
            let peer = (step.number(Key::Region), sender);
            let first_ns = self.first_heard_ns.entry(peer).or_insert(u64::MAX);
            *first_ns = step.start_ns().min(*first_ns);
        }
    }

    /// Sorts the entries, joins the spans of each state, and forgets the oldest.
    pub(super) fn settle(&mut self) {
        // A state takes the memory of 24 timestamps.
        let limit = (MAX_ENTRIES / 24 / self.series.len().max(1)).max(4);
        for states in self.series.values_mut() {
            states.sort_by_key(|state| (state.period.start, state.period.end, state.reason));
            states.dedup_by(|later, earlier| earlier.absorb(later));
            states.drain(..states.len().saturating_sub(limit));
        }

        keep_latest(&mut self.unreplicated, MAX_KEYS);

        let limit = MAX_ENTRIES / self.engine_work.len().max(1);

        // A call takes the memory of three timestamps.
        self.engine_work.values_mut().for_each(|work| work.settle(limit / 3));
    }

    /// Removes all silences if a leader has committed any of `commits`, each with its store, during those of a
    /// majority. Its messages then bypass whatever records silences, and all stores run the same code.
    pub(super) fn refute_silences<'a>(&mut self, commits: Vec<(i64, impl SpanView<'a>)>) {
        if self.unseen_acks_on.is_none() && self.all(FactKind::Silence).next().is_some() {
            let mut commits = commits.into_iter();
            let refuting =
                commits.find(|(store, commit)| self.lacks_quorum_throughout(*store, *commit));
            self.unseen_acks_on = refuting.map(|(store, _)| store);
        }
        if self.unseen_acks_on.is_some() {
            self.series.retain(|series, _| series.kind != FactKind::Silence);
        }
    }

    /// Whether a leader recorded too many voters as silent, from before a `raft.commit` until well after it.
    fn lacks_quorum_throughout<'a>(&self, leader: i64, commit: impl SpanView<'a>) -> bool {
        // A commit that was still open at a dump ends with the silences.
        let period = commit.start_ns()..commit.end_ns().saturating_add(LONG_NS);
        let mut silences = self.in_group(FactKind::Silence, commit.number(Key::Region), &period);
        silences.retain(|silence| {
            let is_of_voter = silence.store == leader
                && silence.role == PeerRole::Leader
                && !silence.is_of_learner;
            is_of_voter
                && !silence.is_answered
                && silence.noticed_ns < period.start
                && period.end < silence.period.end
        });

        let Some(voters) = silences.first().and_then(|silence| silence.voters) else {
            return false;
        };
        let silent = BTreeSet::from_iter(silences.iter().map(|silence| silence.peer));
        silent.len() as u64 >= voters.div_ceil(2)
    }

    /// Adds the restarts of stores that do not record their start, and notes all restarts in `liveness`.
    /// A peer restarted if it is created although it has sent messages before, and its store had just
    /// been quiet.
    pub(super) fn add_restarts(&mut self, liveness: &mut Liveness) {
        let has_starts = self.all(FactKind::Start).any(|start| start.is_recorded);
        let mut restarts = Vec::new();
        for election in self.all(FactKind::Election).filter(|it| it.reason == FactReason::Start) {
            let (store, at_ns) = (election.store, election.period.start);
            let just_before = at_ns.saturating_sub(LONG_NS)..at_ns.saturating_sub(1);
            let first_ns = self.first_heard_ns.get(&(election.region, store));
            if !has_starts
                && first_ns.is_some_and(|first_ns| *first_ns < just_before.start)
                && !liveness.was_up(store, &just_before)
            {
                let start = State::inferred(FactKind::Start, store, at_ns..at_ns);
                restarts.push(State { reason: FactReason::Restart, ..start });
            }
        }
        restarts.into_iter().for_each(|restart| self.insert(restart));
        self.settle();

        for start in self.all(FactKind::Start).filter(|it| it.reason == FactReason::Restart) {
            liveness.add_restart(start.store, start.period.start);
        }
    }

    /// Infers a pause wherever the Raft threads of all `stores` were held up together, and resumed together.
    /// It is for stalls without the times of their thread, whose stores record no pauses either.
    pub(super) fn add_shared_stalls(&mut self, stores: &[i64]) {
        let mut pauses = Vec::new();
        for stall in self.all(FactKind::Stall) {
            let period = &stall.period;
            if stall.times.is_some() || length(period) < OUTAGE_NS {
                continue;
            }

            let ends_with_it = |kind, store: i64| {
                self.on_store(kind, store, period).any(|other| {
                    other.period.end.abs_diff(period.end) <= LONG_NS.max(length(period) / 20)
                        && overlap(&other.period, period) > length(period) / 2
                })
            };
            let is_held_up = |store: &i64| {
                let kinds = [FactKind::Stall, FactKind::Persist, FactKind::Poll];
                kinds.into_iter().any(|kind| ends_with_it(kind, *store))
            };
            let stalled = stores.iter().filter(|store| ends_with_it(FactKind::Stall, **store));
            if stores.iter().all(is_held_up) && stalled.count() >= 2 {
                let pause = |store: &i64| State::inferred(FactKind::Pause, *store, period.clone());
                pauses.extend(stores.iter().map(pause));
            }
        }
        pauses.into_iter().for_each(|pause| self.insert(pause));
    }

    /// Returns the time from a stop until the next start of its store.
    pub(crate) fn downtime(&self, stop: &State) -> Period {
        let afterwards = stop.period.end..u64::MAX;
        let restart = self.on_store(FactKind::Start, stop.store, &afterwards).last();
        stop.period.start..restart.map_or(u64::MAX, |start| start.period.start)
    }

    /// Completes the elections from the leaders that were seen: all of them if no store records any, and
    /// otherwise the successor in a plain `raft.election`.
    pub(super) fn infer_elections(&mut self, seen: &Sightings) {
        if !self.has_elections {
            self.series.retain(|series, _| series.kind != FactKind::Election);
            seen.elections().into_iter().for_each(|election| self.insert(election));
            return;
        }

        let elections = self.series.iter_mut().filter(|(it, _)| it.kind == FactKind::Election);
        for election in elections.flat_map(|(_, all)| all).filter(|it| !it.is_recorded) {
            election.leader = seen.next(election.region, election.period.end);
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
        let mut last = Series { store: i64::MAX, peer: Some(i64::MAX), ..first };

        // A request that never reached its Raft group does not name it, and may have met any election.
        if region.is_none() && kind == FactKind::Election {
            last.region = Some(i64::MAX);
        }

        let mut found = Vec::new();
        for (_, states) in self.series.range(first..=last).take(MAX_COMPARED) {
            found.extend(touching(states, period));
        }
        found.sort_by_key(|state| std::cmp::Reverse(state.period.start));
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

    /// Returns the last recorded election that a peer had noticed by `at_ns`, and its next one.
    pub(crate) fn elections_around(
        &self,
        store: i64,
        region: Option<i64>,
        at_ns: u64,
    ) -> [Option<&State>; 2] {
        let series = Series { kind: FactKind::Election, region, store, peer: None };
        let all = self.series.get(&series).map_or(&[][..], Vec::as_slice);
        let (before, after) = all.split_at(all.partition_point(|it| it.noticed_ns <= at_ns));
        [before.last(), after.first()].map(|election| election.filter(|it| it.is_recorded))
    }

    /// Whether a read began to wait for apply within a period, while its store lacked the entry.
    pub(crate) fn lacked_entry(&self, trace: TraceId, period: &Period) -> bool {
        let first = self.unreplicated.partition_point(|(at_ns, _)| *at_ns < period.start);
        let mut waits = self.unreplicated[first..].iter().take(MAX_COMPARED);
        waits.any(|(at_ns, id)| *id == trace && *at_ns <= period.end)
    }

    /// Returns the engine calls that took most of a poll round.
    pub(crate) fn engine_calls_in(&self, poll: &State) -> Option<EngineCall> {
        self.engine_work.get(&poll.store)?.on_raft_threads.filling(&poll.period)
    }

    /// Returns the store and the kind of the engine reads that kept callers' threads for most of a period.
    pub(crate) fn caller_reads_in(
        &self,
        stores: &[i64],
        period: &Period,
    ) -> Option<(i64, EngineCall)> {
        let mut parts = Vec::new();
        for store in stores {
            let Some(work) = self.engine_work.get(store) else { continue };
            for call in [EngineCall::BlockReads, EngineCall::Scan] {
                parts.push((work.on_callers.time_in(call, period), *store, call));
            }
        }

        let (ns, store, call) = parts.into_iter().max()?;
        (ns > length(period) / 2).then_some((store, call))
    }

    /// Iterates over the silences of all Raft groups that a store recorded or caused, and that touch a period.
    pub(crate) fn silences_of(&self, store: i64, period: &Period) -> impl Iterator<Item = &State> {
        let first = Series { kind: FactKind::Silence, region: None, store: i64::MIN, peer: None };
        let all = self.series.range(first..).take(MAX_COMPARED);

        all.take_while(|(series, _)| series.kind == FactKind::Silence)
            .filter(move |(series, _)| series.store == store || series.peer == Some(store))
            .flat_map(|(_, states)| touching(states, period))
    }

    /// Whether the receiver of a message recorded a silence of its sender meanwhile.
    pub(super) fn is_missed(&self, (sender, receiver): LinkId, transit: &Period) -> bool {
        self.silences_of(receiver, transit).any(|silence| {
            (silence.store, silence.peer) == (receiver, Some(sender))
                && length(transit) >= length(&silence.period) / 2
        })
    }

    /// Returns the election in which a silent leader had stepped down before its follower missed it.
    pub(crate) fn step_down_before(&self, silence: &State) -> Option<&State> {
        let [election, _] =
            self.elections_around(silence.peer?, silence.region, silence.noticed_ns);
        election.filter(|it| it.leader != silence.peer || it.period.end > silence.noticed_ns)
    }
}

/// Iterates backwards over the states of one series that touch a period.
fn touching<'a>(states: &'a [State], period: &Period) -> impl Iterator<Item = &'a State> + use<'a> {
    let begun = &states[..states.partition_point(|state| state.period.start <= period.end)];
    let start_ns = period.start;
    begun.iter().rev().take_while(move |state| state.period.end >= start_ns).take(MAX_COMPARED)
}

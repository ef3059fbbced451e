//! The whole input at the resolution of a picture: its requests, and what each member did meanwhile.
//!
//! Timelines are exact, but forget what verdicts no longer need. The history is thinned instead, so
//! that an input of any length can be drawn without reading it again. Traces and logs both fill it.

use std::collections::BTreeMap;

use raftlens_model::internal::assemble::Assembly;
use raftlens_model::internal::view::store_facts::{FactKind, FactReason};
use raftlens_model::internal::view::{Key, SpanSet, SpanView};
use raftlens_model::{ArcStr, TraceId};

use super::Timelines;
use super::leaders::Term;
use super::states::{PeerRole, State};
use super::store::OUTAGE_NS;
use crate::attribution::raft::attribution::Attribution;
use crate::attribution::raft::quorum::Quorum;
use crate::prepare::processes::Processes;
use crate::prepare::roles::Role;
use crate::results::cause::Cause;
use crate::results::place::Place;
use crate::stats::outcomes::RequestsByOutcome;
use crate::stats::peaks::Peaks;
use crate::stats::periods::{Period, hull, length, overlap, widened};

/// Maximum number of members, and of links; each takes up to about 200 kB.
const MAX_PLACES: usize = 500;

/// The requests of one finding on a store: its label, and whether logs were the evidence.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Judged {
    pub(crate) label: &'static str,
    pub is_logged: bool,
}

impl Judged {
    /// The labels that one traced fault can get are one finding.
    pub fn new(label: &'static str, is_logged: bool) -> Judged {
        let kind = Cause::parse(label).filter(|_| !is_logged).map(Cause::fault_kind);
        Judged { label: kind.map_or(label, Cause::as_str), is_logged }
    }
}

/// What the intervals of a track are.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Track {
    Fsync,
    Apply,
    Stall,
    /// From a heartbeat or an append to its ack, or from a follower's ReadIndex to a response from the lease.
    RoundTrip,
    /// A peer missed the messages of the member, which showed no other sign of life.
    Silence,
    /// The member became the leader.
    Elected,
    /// Other log lines of this kind.
    Event(&'static str),
    /// The waits of requests that blame the place.
    Blamed(Judged),
}

/// One member or link.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PlaceHistory {
    pub tracks: BTreeMap<Track, Peaks>,
    /// The merged periods in which it recorded anything; `None` if silence means nothing.
    pub observed: Option<Vec<Period>>,
    /// The periods in which it served traced requests, in the order of the input.
    pub served: Vec<Period>,
    /// The periods in which it led a Raft group.
    pub terms: Vec<Period>,
    /// Whether the store recorded its elections itself.
    pub has_elections: bool,
    /// Whether it is known to have had no vote.
    pub is_learner: bool,
    /// The product that wrote its log, such as `etcd`; empty for traces.
    pub product: ArcStr,
    /// A summary of its metrics.
    pub metrics: Vec<String>,
}

impl PlaceHistory {
    pub fn add(&mut self, track: Track, period: &Period) {
        self.tracks.entry(track).or_default().add(period, TraceId::default());
    }
}

/// The history of the Raft stores of an input.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct History {
    /// The reads and writes by their cause; normal ones have none.
    pub requests: BTreeMap<Option<Judged>, RequestsByOutcome>,
    /// The members, and the links in their [undirected](Place::undirected) form.
    pub places: BTreeMap<Place, PlaceHistory>,
    /// The numbers of members and of links.
    counts: [usize; 2],
    /// Whether there were more than `MAX_PLACES`.
    pub is_truncated: bool,
    /// Whether a store recorded only its slow fsyncs, applies and stalls.
    pub has_only_slow_work: bool,
}

impl History {
    /// Returns the history of a place, unless there are too many.
    pub fn place(&mut self, place: &Place) -> Option<&mut PlaceHistory> {
        let place = place.undirected();
        if !self.places.contains_key(&place) {
            let count = &mut self.counts[usize::from(matches!(place, Place::Link(_)))];
            if *count >= MAX_PLACES {
                self.is_truncated = true;
                return None;
            }
            *count += 1;
        }
        Some(self.places.entry(place).or_default())
    }

    pub(crate) fn add(&mut self, place: &Place, track: Track, period: &Period) {
        if let Some(history) = self.place(place) {
            history.add(track, period);
        }
    }

    /// Adds a read or write; `error` is `None` if it succeeded.
    pub fn add_request(
        &mut self,
        judged: Option<Judged>,
        period: &Period,
        trace: TraceId,
        error: Option<&str>,
    ) {
        self.requests.entry(judged).or_default().add(period, trace, error);
    }

    /// Notes that a member served a request, and so was neither quiet nor down.
    pub fn add_served(&mut self, place: &Place, period: Period) {
        /// Requests that are closer than this many nanoseconds are one period.
        const GAP_NS: u64 = 5_000_000_000;
        /// From this many periods on, the last one grows instead.
        const MAX_PERIODS: usize = 10_000;

        let Some(PlaceHistory { served, .. }) = self.place(place) else { return };
        let is_full = served.len() >= MAX_PERIODS;
        match served
            .last_mut()
            .filter(|last| is_full || overlap(last, &widened(&period, GAP_NS)) > 0)
        {
            Some(last) => *last = hull(last.clone(), period),
            None => served.push(period),
        }
    }

    /// Adds the round trips of a request: that to its leader, and its round unless it shares that of another.
    pub(crate) fn add_round(&mut self, request: &Attribution, quorum: Option<&Quorum>) {
        if let Some((leader, follower)) = request.facts.leader.zip(request.facts.store)
            && let Some(period) = request.lease_round_trip()
        {
            self.add_round_trip(leader, follower, &period);
        }

        let Some((leader, start_ns)) = request.own_round() else { return };
        for ack in request.first_acks(start_ns) {
            self.add_round_trip(leader, ack.store, &(start_ns..ack.at_ns));
            if quorum.is_some_and(|quorum| quorum.is_learner(ack.store)) {
                self.add_learner(ack.store);
            }
        }
    }

    fn add_learner(&mut self, store: i64) {
        if let Some(member) = self.place(&Place::Store(store)) {
            member.is_learner = true;
        }
    }

    /// Adds a silence to the store that was missed.
    fn add_silence(&mut self, silence: &State, timelines: &Timelines) {
        let Some(silent) = silence.peer else { return };
        if silence.is_of_learner {
            self.add_learner(silent);
        }

        let is_due = match silence.role {
            PeerRole::Leader => true,
            PeerRole::Follower => timelines.states.step_down_before(silence).is_none(),
            // A voter that has a leader ignores a candidate.
            PeerRole::Candidate => false,
        };

        // The silence of a store that ran meanwhile is a matter of its links, and so may a short one be.
        let is_outage = length(&silence.period) >= OUTAGE_NS
            && !timelines.liveness.was_heard(silent, &silence.overdue());
        if is_due && is_outage {
            self.add(&Place::Store(silent), Track::Silence, &silence.period);
        }
    }

    fn add_round_trip(&mut self, leader: i64, voter: i64, period: &Period) {
        if leader != voter {
            self.add(
                &Place::link(Place::Store(leader), Place::Store(voter)),
                Track::RoundTrip,
                period,
            );
        }
    }

    /// Adds the fsyncs, applies, stalls and heartbeat RPCs among the spans that `is_new` accepts.
    pub(crate) fn observe<S: SpanSet>(
        &mut self,
        parts: &[Assembly<'_, S>],
        is_new: impl Fn(&S, usize) -> bool,
    ) {
        let processes = Processes::new(parts);
        for spans in parts.iter().map(Assembly::traces) {
            for (at, span) in spans.views().enumerate() {
                let Some(role) = Role::from_span(span).filter(|_| is_new(spans, at)) else {
                    continue;
                };
                if let Some(store) =
                    span.number(Key::Store).or_else(|| processes.only_store(span.resource()))
                {
                    self.add_span(span, role, store);
                }
            }
        }
    }

    fn add_span<'a>(&mut self, span: impl SpanView<'a>, role: Role, store: i64) {
        let (place, period) = (Place::Store(store), span.start_ns()..span.end_ns());
        match (role, span.nanoseconds(Key::Mailbox), span.number(Key::MessageFrom)) {
            (Role::Persist, ..) => self.add(&place, Track::Fsync, &period),
            (Role::Apply, ..) => self.add(&place, Track::Apply, &period),
            (Role::Stall, Some(lag_ns @ 1..), _) => {
                self.add(
                    &place,
                    Track::Stall,
                    &(period.start.saturating_sub(lag_ns)..period.start),
                );
            }
            (Role::Heartbeat, _, Some(voter)) if !span.has(Key::ErrorType) => {
                self.add_round_trip(store, voter, &period)
            }
            _ => {}
        }
    }

    fn add_state(&mut self, state: &State) {
        let track = match (state.kind, state.reason) {
            (FactKind::Persist | FactKind::AsyncPersist, _) => Track::Fsync,
            (FactKind::Apply, _) => Track::Apply,
            (FactKind::Stall | FactKind::Pause, _) => Track::Stall,
            (FactKind::Start, FactReason::Restart) => Track::Event("restart"),
            _ => return,
        };
        self.has_only_slow_work |= state.kind != FactKind::Start;
        self.add(&Place::Store(state.store), track, &state.period);
    }

    /// Adds the coverage and the leaders of the traced stores, at the end of the input.
    pub(crate) fn add_stores(&mut self, timelines: &Timelines) {
        for store in timelines.stores.keys().chain(&timelines.senders) {
            if let Some(member) = self.place(&Place::Store(*store)) {
                member.observed = timelines.recorded(*store);
            }
        }

        // Only now are the spans of each lasting state joined.
        use FactKind::{Apply, Pause, Persist, Stall, Start};
        for kind in [Persist, Apply, Stall, Pause, Start] {
            for state in timelines.states.all(kind).filter(|state| !timelines.is_refuted(state)) {
                self.add_state(state);
            }
        }

        for silence in timelines.states.all(FactKind::Silence) {
            self.add_silence(silence, timelines);
        }

        for Term { leader, period, is_recorded } in timelines.terms() {
            let Some(member) = self.place(&Place::Store(leader)) else { continue };
            if period.start > 0 {
                member.add(Track::Elected, &(period.start..period.start));
            }
            member.terms.push(period);
            member.has_elections |= is_recorded;
        }
    }

    /// Adds the terms of one Raft group, from the sorted times at which each leader was seen.
    pub fn add_leaders(&mut self, mut seen: Vec<(u64, Place)>) {
        seen.dedup_by(|(_, next), (_, last)| next == last);

        for (at, (from_ns, leader)) in seen.iter().enumerate() {
            let Some(member) = self.place(leader) else { continue };
            member.terms.push(*from_ns..seen.get(at + 1).map_or(u64::MAX, |(to_ns, _)| *to_ns));
            if *from_ns > 0 {
                member.add(Track::Elected, &(*from_ns..*from_ns));
            }
        }
    }
}

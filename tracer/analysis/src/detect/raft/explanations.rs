//! The steps from which the rules build an [`Explanation`]: its cause, its places, and the words for those.

use std::collections::BTreeSet;

use super::evidence::on_store;
use crate::attribution::raft::attribution::Attribution;
use crate::attribution::raft::errors::KnownError;
use crate::attribution::raft::route::LinkId;
use crate::attribution::timeline::Timelines;
use crate::attribution::timeline::store::ActivityKind;
use crate::requests::explanation::{Explanation, Subject};
use crate::requests::holdup::Holdup;
use crate::results::cause::Cause;
use crate::results::confidence::Confidence;
use crate::results::links::LinkSet;
use crate::results::place::Place;
use crate::stats::periods::Period;

impl Explanation {
    /// A recorded holdup of some stores. Without any, it is on all, and none of them is at fault.
    pub(super) fn held_up(cause: Cause, holdup: Holdup, stores: &[i64]) -> Explanation {
        Explanation {
            at_fault: stores.iter().copied().map(Place::Store).collect(),
            subject: Some(Subject::Holdup(holdup)),
            confidence: Confidence::Confirmed,
            help: holdup.advice(),
            ..Explanation::new(cause, holdup.headline(stores))
        }
    }

    /// A fault of the network on some links, whose words follow `what`.
    pub(super) fn of_links(what: &str, links: BTreeSet<LinkId>) -> Explanation {
        let mut blame = Explanation::new(Cause::QuorumNetwork, what);
        blame.set_links(links);
        blame.headline = format!("{what} {}", LinkSet::new(&blame.at_fault).describe());
        blame
    }

    /// A slow round trip, which shows no direction.
    pub(super) fn of_round_trip(what: &str, (one, other): LinkId) -> Explanation {
        Explanation::of_links(what, BTreeSet::from([(one, other), (other, one)]))
    }

    pub(super) fn of_late_message(what: &str, link: LinkId, delay: &Period) -> Explanation {
        let blame = Explanation::of_links(what, BTreeSet::from([link]));
        Explanation { late_message: Some((link, delay.clone())), ..blame }
    }

    /// Replaces the links at fault, also in the sentence.
    pub(super) fn move_to_links(&mut self, links: BTreeSet<LinkId>) {
        let before = LinkSet::new(&self.at_fault).describe();
        self.set_links(links);
        self.headline =
            self.headline.replacen(&before, &LinkSet::new(&self.at_fault).describe(), 1);
    }

    fn set_links(&mut self, links: BTreeSet<LinkId>) {
        let places =
            links.into_iter().map(|(from, to)| Place::link(Place::Store(from), Place::Store(to)));
        self.at_fault = places.collect();
    }

    /// Returns the most suspect place.
    pub(super) fn main_place(&self) -> Option<&Place> {
        self.at_fault.first()
    }

    /// Replaces the most suspect place.
    fn at(mut self, place: Option<Place>) -> Explanation {
        self.at_fault.splice(..self.at_fault.len().min(1), place);
        self
    }

    /// The cause that an error of a request on `store` names.
    pub(super) fn of_error(error: KnownError, store: Option<i64>) -> Explanation {
        if !error.is_of_store() {
            return Explanation::new(error.cause, error.sentence);
        }

        let blame = Explanation::new(error.cause, format!("{}{}", error.sentence, on_store(store)));
        match error.cause {
            // The usual advice is for a read that is merely slow.
            Cause::Engine => blame.on(store).advising("check that store's disk for I/O errors"),
            _ => blame.on(store),
        }
    }

    pub(super) fn slow_fsync(store: impl Into<Option<i64>>) -> Explanation {
        let store = store.into();
        Explanation::new(Cause::DiskSync, format!("slow Raft log fsync{}", on_store(store)))
            .on(store)
    }

    /// Blames the applies of the store that served a request.
    pub(super) fn apply_lag(request: &Attribution, timelines: &Timelines) -> Explanation {
        let facts = &request.facts;
        let is_replica = match facts.role {
            Some(_) if facts.is_stale_read() => facts.store.is_some_and(|store| {
                timelines.leader_at(store, facts.region, request.start_ns) != Some(store)
            }),
            Some(_) => facts.asked_leader(),
            // A request has no role if it never left the mailbox, or if the store's own RPC forwards it.
            None => facts.store.is_some() && timelines.leader_of(request) != facts.store,
        };
        let cause = if is_replica { Cause::ApplyLagReplica } else { Cause::ApplyLagLeader };
        Explanation::new(cause, format!("apply lag{}", on_store(facts.store))).on(facts.store)
    }

    /// Whether it is a wait for a thread that no activity explains. A busy machine adds a little of
    /// that to every step of every request.
    pub(super) fn is_scheduling(&self) -> bool {
        matches!(self.cause, Cause::RuntimeStall | Cause::PollerBusy | Cause::QuorumVoter)
            && self.evidence.is_empty()
    }

    /// Whether a recorded stall held up the request.
    pub(super) fn is_stall(&self) -> bool {
        self.blocker.as_ref().is_some_and(|activity| activity.kind == ActivityKind::Stall)
    }

    /// Whether both have one cause, place and subject.
    pub(super) fn is_same(&self, other: &Explanation) -> bool {
        (self.cause, self.main_place(), &self.subject)
            == (other.cause, other.main_place(), &other.subject)
    }

    /// Whether a store is at fault, or is an end of a link at fault.
    pub(super) fn names(&self, store: i64) -> bool {
        let mut ends = self.at_fault.iter().flat_map(Place::ends);
        ends.any(|end| *end == Place::Store(store))
    }

    /// Also blames the store of `other`, if that has the same kind of fault.
    pub(super) fn share_with(&mut self, other: &Explanation) {
        if let Some(place @ Place::Store(_)) = other.main_place()
            && other.cause.fault_kind() == self.cause.fault_kind()
            && other.main_place() != self.main_place()
        {
            self.at_fault.push(place.clone());
        }
    }

    pub(super) fn at_most(self, limit: Confidence) -> Explanation {
        Explanation { confidence: self.confidence.min(limit), ..self }
    }

    pub(super) fn citing(mut self, line: impl Into<String>) -> Explanation {
        self.evidence.push(line.into());
        self
    }

    pub(super) fn advising(self, help: &'static str) -> Explanation {
        Explanation { help, ..self }
    }

    /// Blames a store, if its ID is known.
    pub(super) fn on(self, store: impl Into<Option<i64>>) -> Explanation {
        self.at(store.into().map(Place::Store))
    }

    /// Blames the link from one store to another, if both are known.
    pub(super) fn on_link(self, link: impl Into<Option<(i64, i64)>>) -> Explanation {
        self.at(link.into().map(|(from, to)| Place::link(Place::Store(from), Place::Store(to))))
    }

    /// Names a store that took part, without blaming it.
    pub(super) fn naming(self, store: impl Into<Option<i64>>) -> Explanation {
        Explanation { subject: store.into().map(Subject::Store), ..self }
    }

    pub(super) fn about(self, subject: Subject) -> Explanation {
        Explanation { subject: Some(subject), ..self }
    }
}

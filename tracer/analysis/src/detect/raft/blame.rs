//! The result of a rule: a cause, the place at fault, and the sentence that says so.

use std::collections::BTreeSet;

use super::evidence::on_store;
use crate::attribution::raft::attribution::Attribution;
use crate::attribution::raft::errors::KnownError;
use crate::attribution::raft::route::LinkId;
use crate::attribution::timeline::Timelines;
use crate::attribution::timeline::store::{Activity, ActivityKind};
use crate::requests::chain::Chain;
use crate::requests::explanation::{Subject, confidence};
use crate::requests::holdup::Holdup;
use crate::results::cause::Cause;
use crate::results::confidence::Confidence;
use crate::results::links::LinkSet;
use crate::results::place::Place;
use crate::stats::periods::Period;

/// What one rule concludes. Requests are grouped by its typed fields; the sentence is only printed.
#[derive(Clone)]
pub(crate) struct Blame {
    pub(super) cause: Cause,
    pub(super) at_fault: Option<Place>,
    pub(super) subject: Option<Subject>,
    pub(super) sentence: String,
    pub(super) confidence: Confidence,
    /// Other voters that were late for the same cause.
    pub(super) also_at_fault: Vec<Place>,
    pub(super) evidence: Vec<String>,
    /// Advice that is more specific than that of the cause.
    pub(super) help: Option<&'static str>,
    /// The activity that held up the request.
    pub(super) blocker: Option<Activity>,
    /// The recorded facts that lead from the cause to the request.
    pub(super) chain: Option<Box<Chain>>,
    /// The voters that kept a quorum waiting too, for another or an unknown reason.
    pub(super) awaited: Vec<i64>,
    /// The link and the delay of the message that showed a slow network. The table of links has the others.
    pub(super) late_message: Option<(LinkId, Period)>,
    /// Whether it stands for time without spans, whose normal value is unknown.
    pub(super) is_remainder: bool,
}

impl Blame {
    /// A cause without a place.
    pub(super) fn new(cause: Cause, sentence: impl Into<String>) -> Blame {
        Blame {
            cause,
            at_fault: None,
            subject: None,
            sentence: sentence.into(),
            confidence: confidence(cause),
            also_at_fault: Vec::new(),
            evidence: Vec::new(),
            help: None,
            blocker: None,
            chain: None,
            awaited: Vec::new(),
            late_message: None,
            is_remainder: false,
        }
    }

    /// A recorded holdup of some stores. Without any, it is on all, and none of them is at fault.
    pub(super) fn held_up(cause: Cause, holdup: Holdup, stores: &[i64]) -> Blame {
        let mut places = stores.iter().copied().map(Place::Store);
        Blame {
            at_fault: places.next(),
            also_at_fault: places.collect(),
            subject: Some(Subject::Holdup(holdup)),
            confidence: Confidence::Confirmed,
            help: Some(holdup.advice()),
            ..Blame::new(cause, holdup.headline(stores))
        }
    }

    /// A fault of the network on some links, whose words follow `what`.
    pub(super) fn of_links(what: &str, links: BTreeSet<LinkId>) -> Blame {
        let mut blame = Blame::new(Cause::QuorumNetwork, what);
        blame.set_links(links);
        blame.sentence = format!("{what} {}", LinkSet::new(&blame.places()).describe());
        blame
    }

    /// A slow round trip, which shows no direction.
    pub(super) fn of_round_trip(what: &str, (one, other): LinkId) -> Blame {
        Blame::of_links(what, BTreeSet::from([(one, other), (other, one)]))
    }

    pub(super) fn of_late_message(what: &str, link: LinkId, delay: &Period) -> Blame {
        let blame = Blame::of_links(what, BTreeSet::from([link]));
        Blame { late_message: Some((link, delay.clone())), ..blame }
    }

    /// Replaces the links at fault, also in the sentence.
    pub(super) fn move_to_links(&mut self, links: BTreeSet<LinkId>) {
        let before = LinkSet::new(&self.places()).describe();
        self.set_links(links);
        self.sentence =
            self.sentence.replacen(&before, &LinkSet::new(&self.places()).describe(), 1);
    }

    fn set_links(&mut self, links: BTreeSet<LinkId>) {
        let mut places =
            links.into_iter().map(|(from, to)| Place::link(Place::Store(from), Place::Store(to)));
        self.at_fault = places.next();
        self.also_at_fault = places.collect();
    }

    /// Returns all places at fault.
    pub(super) fn places(&self) -> Vec<Place> {
        self.at_fault.iter().chain(&self.also_at_fault).cloned().collect()
    }

    /// The cause that an error of a request on `store` names.
    pub(super) fn of_error(error: KnownError, store: Option<i64>) -> Blame {
        if !error.is_of_store() {
            return Blame::new(error.cause, error.sentence);
        }

        let blame = Blame::new(error.cause, format!("{}{}", error.sentence, on_store(store)));
        match error.cause {
            // The usual advice is for a read that is merely slow.
            Cause::Engine => blame.on(store).advising("check that store's disk for I/O errors"),
            _ => blame.on(store),
        }
    }

    pub(super) fn slow_fsync(store: impl Into<Option<i64>>) -> Blame {
        let store = store.into();
        Blame::new(Cause::DiskSync, format!("slow Raft log fsync{}", on_store(store))).on(store)
    }

    /// Blames the applies of the store that served a request.
    pub(super) fn apply_lag(request: &Attribution, timelines: &Timelines) -> Blame {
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
        Blame::new(cause, format!("apply lag{}", on_store(facts.store))).on(facts.store)
    }

    /// Whether it is a wait for a thread that no activity explains. A busy machine adds a little of
    /// that to every step of every request.
    pub(super) fn is_scheduling(&self) -> bool {
        matches!(self.cause, Cause::RuntimeStall | Cause::PollerBusy | Cause::QuorumVoter)
            && self.evidence.is_empty()
    }

    pub(super) fn holdup(&self) -> Option<Holdup> {
        self.subject.as_ref()?.holdup()
    }

    /// Whether a recorded stall held up the request.
    pub(super) fn is_stall(&self) -> bool {
        self.blocker.as_ref().is_some_and(|activity| activity.kind == ActivityKind::Stall)
    }

    /// Whether both have one cause, place and subject.
    pub(super) fn is_same(&self, other: &Blame) -> bool {
        (self.cause, &self.at_fault, &self.subject)
            == (other.cause, &other.at_fault, &other.subject)
    }

    /// Whether a store is at fault, or is an end of a link at fault.
    pub(super) fn names(&self, store: i64) -> bool {
        let mut ends = self.at_fault.iter().chain(&self.also_at_fault).flat_map(Place::ends);
        ends.any(|end| *end == Place::Store(store))
    }

    /// Also blames the store of `other`, if that has the same kind of fault.
    pub(super) fn share_with(&mut self, other: &Blame) {
        if let Some(place @ Place::Store(_)) = &other.at_fault
            && other.cause.fault_kind() == self.cause.fault_kind()
            && other.at_fault != self.at_fault
        {
            self.also_at_fault.push(place.clone());
        }
    }

    pub(super) fn at_most(self, limit: Confidence) -> Blame {
        Blame { confidence: self.confidence.min(limit), ..self }
    }

    pub(super) fn citing(mut self, line: impl Into<String>) -> Blame {
        self.evidence.push(line.into());
        self
    }

    pub(super) fn advising(self, help: &'static str) -> Blame {
        Blame { help: Some(help), ..self }
    }

    /// Blames a store, if its ID is known.
    pub(super) fn on(self, store: impl Into<Option<i64>>) -> Blame {
        Blame { at_fault: store.into().map(Place::Store), ..self }
    }

    /// Blames the link from one store to another, if both are known.
    pub(super) fn on_link(self, link: impl Into<Option<(i64, i64)>>) -> Blame {
        let at_fault =
            link.into().map(|(from, to)| Place::link(Place::Store(from), Place::Store(to)));
        Blame { at_fault, ..self }
    }

    /// Names a store that took part, without blaming it.
    pub(super) fn naming(self, store: impl Into<Option<i64>>) -> Blame {
        Blame { subject: store.into().map(Subject::Store), ..self }
    }

    pub(super) fn about(self, subject: Subject) -> Blame {
        Blame { subject: Some(subject), ..self }
    }
}

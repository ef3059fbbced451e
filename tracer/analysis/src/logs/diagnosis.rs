//! The structured verdict on a logged request: cause, confidence, cited lines and advice.

use std::fmt;
use std::sync::Arc;

use raftlens_formats::logs::details::UNIDENTIFIED_MEMBER;

use super::ground::Ground;
use super::tables;
use crate::account::raft::facts::Facts;
use crate::requests::explanation::Explanation;
use crate::results::cause::{Cause, CauseId};
use crate::results::confidence::Confidence;
use crate::results::evidence::Evidence;
use crate::results::logs::{Alternative, Diagnosis, DiagnosisKind};
use crate::results::measured::MeasuredIncident;
use crate::results::place::Place;

/// The words for members whose names the logs do not give. They are no places.
pub(super) const UNNAMED_MEMBER: &str = "the serving member";
pub(super) const UNNAMED_PEER: &str = "a peer";

impl fmt::Display for Alternative {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "also possible: {}", self.cause.as_str())?;
        self.check.iter().try_for_each(|check| write!(f, "; check {check}"))
    }
}

impl Diagnosis {
    fn bare(id: CauseId, confidence: Confidence, summary: impl Into<String>) -> Self {
        Diagnosis {
            cause: id.nearest(),
            id,
            kind: DiagnosisKind::Cause,
            confidence,
            summary: summary.into(),
            evidence: Vec::new(),
            notes: Vec::new(),
            alternatives: Vec::new(),
            help: Vec::new(),
            members: Vec::new(),
            hub: None,
            topic: None,
            size: None,
            longest_wait: None,
            incident: None,
            outcomes: None,
            rejected: Vec::new(),
        }
    }

    /// A cause. It is `confirmed`, unless one of its tests could not be checked.
    pub(super) fn new(
        ground: Ground,
        cause: impl Into<CauseId>,
        summary: impl Into<String>,
    ) -> Self {
        let diagnosis = Diagnosis::bare(cause.into(), Confidence::Confirmed, summary);
        match ground {
            Ground::Step(_) => diagnosis,
            Ground::Stated(line) => diagnosis.cite(line.0),
            Ground::Tested(passed) => {
                let outcomes = Box::new(passed.0);
                Diagnosis {
                    confidence: outcomes.confidence(),
                    outcomes: Some(outcomes),
                    ..diagnosis
                }
            }
        }
    }

    /// A cause whose ground is indirect.
    pub(super) fn likely(
        ground: Ground,
        cause: impl Into<CauseId>,
        summary: impl Into<String>,
    ) -> Self {
        Diagnosis::new(ground, cause, summary).at_most_likely()
    }

    /// A read that was slow because of its size, such as `9,000 keys`.
    pub(super) fn large(ground: Ground, what: &str, size: String) -> Self {
        let plain = Diagnosis::new(ground, Cause::LargeRange, format!("{what}: {size}"));
        Diagnosis { size: Some(size), ..plain }
    }

    /// An incident as the verdict on a request. The metrics detector has tested its cause.
    pub(crate) fn of_incident(incident: &Arc<MeasuredIncident>) -> Diagnosis {
        Diagnosis {
            evidence: incident.evidence.clone(),
            notes: incident.notes.clone(),
            help: incident.help.clone(),
            members: incident.members.clone(),
            incident: Some(Arc::clone(incident)),
            ..Diagnosis::bare(incident.id, incident.confidence, incident.headline.clone())
        }
    }

    /// No cause: `wait` is where the request waited, or [`Cause::Unknown`], and `fact` says that in words.
    pub(super) fn not_shown(wait: Cause, fact: &str) -> Self {
        Diagnosis::of_fact(wait, format!("{fact}, and the log does not show why"))
    }

    /// No cause: `fact` is what a line states. Its quotation may well have the reason.
    pub(super) fn of_fact(wait: Cause, fact: String) -> Self {
        let bare = Diagnosis::bare(wait.into(), Confidence::Possible, fact);
        Diagnosis { kind: DiagnosisKind::NotShown, ..bare }
    }

    /// No cause: the request is part of the latency tail of a healthy cluster.
    pub(super) fn ordinary(reason: &str) -> Self {
        let bare = Diagnosis::bare(CauseId::Unknown, Confidence::Possible, reason);
        Diagnosis { kind: DiagnosisKind::Ordinary, ..bare }
    }

    pub(super) fn is_ordinary(&self) -> bool {
        self.kind == DiagnosisKind::Ordinary
    }

    /// Adds a member at fault, unless its name is unknown.
    pub(super) fn on(mut self, member: &str) -> Self {
        let is_named = !["", UNNAMED_MEMBER, UNNAMED_PEER, UNIDENTIFIED_MEMBER].contains(&member);
        if is_named && self.members.iter().all(|known| **known != *member) {
            self.members.push(member.into());
        }
        self
    }

    /// Adds lines that are not cited yet.
    pub(super) fn cite(mut self, lines: impl IntoIterator<Item = Evidence>) -> Self {
        for new in lines {
            let is_same = |old: &Evidence| {
                old.node == new.node
                    && old.is_same_record(&new)
                    && (new.has_line() || old.text == new.text)
            };
            if !self.evidence.iter().any(is_same) {
                self.evidence.push(new);
            }
        }
        self
    }

    /// Cites some lines before all others.
    pub(super) fn cite_first(mut self, lines: impl IntoIterator<Item = Evidence>) -> Self {
        let others = std::mem::take(&mut self.evidence);
        self.cite(lines).cite(others)
    }

    pub(super) fn note(mut self, note: impl Into<String>) -> Self {
        self.notes.push(note.into());
        self
    }

    pub(super) fn with_topic(self, topic: &'static str) -> Self {
        Diagnosis { topic: Some(topic), ..self }
    }

    pub(super) fn at_most_likely(self) -> Self {
        Diagnosis { confidence: self.confidence.min(Confidence::Likely), ..self }
    }

    /// Adds the store's advice for its topic or its cause, if the store has any. A wait has none.
    pub(super) fn with_advice(mut self, store: &str, version: &str) -> Self {
        if self.incident.is_some() {
            return self;
        }

        let mut names = Vec::from_iter(self.topic);
        if !self.is_not_shown() {
            names.extend([self.id.as_str(), self.id.counted_as().as_str()]);
        }
        if let Some(help) = names.into_iter().find_map(|name| tables::help(store, version, name)) {
            self.help.extend_from_slice(&help.lines);
        }
        self
    }

    /// Returns whether it names only a wait, and no cause.
    pub(crate) fn is_not_shown(&self) -> bool {
        self.kind != DiagnosisKind::Cause
    }

    /// Says how its cause fared in the tests, and why other candidates were rejected.
    pub(crate) fn tests(&self) -> impl Iterator<Item = String> {
        let own = self
            .outcomes
            .iter()
            .map(|outcomes| format!("tests of {}: {outcomes}", self.id.as_str()));
        own.chain(self.rejected.iter().map(ToString::to_string))
    }

    /// Returns the places at fault. Of a network fault, the first two members are the ends of a link.
    pub(super) fn places(&self) -> Vec<Place> {
        if let Some(incident) = &self.incident {
            return incident.at_fault.clone();
        }

        let mut nodes = self.members.iter().map(|name| Place::Node(name.to_string()));
        if let Some(hub) = self.hub.as_ref().map(|name| Place::Node(name.to_string())) {
            return nodes
                .filter(|node| *node != hub)
                .map(|node| Place::link(hub.clone(), node))
                .collect();
        }

        let is_link =
            matches!(self.cause, Cause::QuorumNetwork | Cause::Network) && nodes.len() > 1;
        if is_link && let Some((from, to)) = nodes.next().zip(nodes.next()) {
            return [Place::link(from, to)].into_iter().chain(nodes).collect();
        }
        nodes.collect()
    }

    /// Returns the cited lines and the notes as text.
    pub(super) fn lines(&self) -> Vec<String> {
        self.evidence.iter().map(Evidence::to_string).chain(self.notes.iter().cloned()).collect()
    }

    /// Returns it as the explanation of the request with these facts.
    pub(crate) fn to_explanation(&self, facts: &Facts) -> Explanation {
        Explanation {
            cause: self.cause,
            label: self.id.as_str(),
            id: self.id,
            confidence: self.confidence,
            at_fault: self.places(),
            wait_state: self.longest_wait.map(|(state, _)| state),
            wait_ns: self.longest_wait.map_or(0, |(_, ns)| ns),
            headline: self.summary.clone(),
            evidence: self.lines(),
            cited: self.evidence.clone(),
            help: facts.advice(self.id),
            subject: None,
            blocker: None,
            chain: None,
            awaited: Vec::new(),
            silent_voters: Vec::new(),
        }
    }
}

/// Chooses among the causes that independent rules support.
///
/// The most direct evidence wins, and of equals the earliest candidate, so callers list causes before
/// their symptoms. Of equally supported causes, none counts as confirmed.
pub(super) fn weigh(mut candidates: Vec<Diagnosis>) -> Option<Diagnosis> {
    let confidence = candidates.iter().map(|candidate| candidate.confidence).max()?;
    let best = candidates
        .remove(candidates.iter().position(|candidate| candidate.confidence == confidence)?);
    let has_rival =
        candidates.iter().any(|other| other.confidence == confidence && other.cause != best.cause);
    Some(if has_rival { best.at_most_likely() } else { best })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::results::evidence::NodeName;

    fn stated(cause: Cause) -> Diagnosis {
        let node = NodeName { name: "n1".into(), file: "n1.log".into() };
        let line = Evidence { node, line: 1, time_ns: 0, text: String::new(), quote: None };
        Diagnosis::new(super::super::ground::of_event(line), cause, "")
    }

    #[test]
    fn a_cause_outweighs_an_earlier_wait() {
        let wait = Diagnosis::not_shown(Cause::QuorumSlow, "");
        let found = weigh(vec![wait, stated(Cause::RuntimeStall).at_most_likely()]).unwrap();
        assert_eq!(found.cause, Cause::RuntimeStall);
    }

    #[test]
    fn of_two_confirmed_causes_neither_is_confirmed() {
        let found = weigh([Cause::Defragmentation, Cause::DiskSync].map(stated).to_vec()).unwrap();
        assert_eq!((found.cause, found.confidence), (Cause::Defragmentation, Confidence::Likely));
    }
}

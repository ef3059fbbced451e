//! The structured verdict on a logged request: cause, confidence, cited lines and advice.

use std::sync::Arc;

use raftlens_analysis::internal::attribution::Facts;
use raftlens_analysis::internal::results::{Diagnosis, DiagnosisKind, Evidence, MeasuredIncident};
use raftlens_analysis::internal::show::causes::NOT_LOGGED;
use raftlens_analysis::{Cause, Confidence, Explanation, Place};

use super::evidence_kind::EvidenceKind;
use super::tables;
use crate::readers::details::UNIDENTIFIED_MEMBER;

/// The words for members whose names the logs do not give. They are no places.
pub(super) const UNNAMED_MEMBER: &str = "the serving member";
pub(super) const UNNAMED_PEER: &str = "a peer";

/// The methods that this crate adds to [`Diagnosis`].
pub(crate) trait DiagnosisExt: Sized {
    fn bare(id: Cause, confidence: Confidence, summary: impl Into<String>) -> Self;

    /// A cause. It is `confirmed`, unless one of its tests could not be checked.
    fn new(
        evidence_kind: EvidenceKind,
        cause: impl Into<Cause>,
        summary: impl Into<String>,
    ) -> Self;

    /// A cause whose kind of evidence is indirect.
    fn likely(
        evidence_kind: EvidenceKind,
        cause: impl Into<Cause>,
        summary: impl Into<String>,
    ) -> Self;

    /// A read that was slow because of its size, such as `9,000 keys`.
    fn large(evidence_kind: EvidenceKind, what: &str, size: String) -> Self;

    /// An incident as the verdict on a request. The metrics detector has tested its cause.
    fn of_incident(incident: &Arc<MeasuredIncident>) -> Diagnosis;

    /// No cause: `wait` is where the request waited, or [`Cause::Unknown`], and `fact` says that in words.
    fn not_shown(wait: Cause, fact: &str) -> Self;

    /// No cause: `fact` is what a line states. Its quotation may well have the reason.
    fn of_fact(wait: Cause, fact: String) -> Self;

    /// No cause: the request is part of the latency tail of a healthy cluster.
    fn ordinary(reason: &str) -> Self;

    fn is_ordinary(&self) -> bool;

    /// Adds a member at fault, unless its name is unknown.
    fn on(self, member: &str) -> Self;

    /// Adds lines that are not cited yet.
    fn cite(self, lines: impl IntoIterator<Item = Evidence>) -> Self;

    /// Cites some lines before all others.
    fn cite_first(self, lines: impl IntoIterator<Item = Evidence>) -> Self;

    fn note(self, note: impl Into<String>) -> Self;

    fn with_topic(self, topic: &'static str) -> Self;

    fn at_most_likely(self) -> Self;

    /// Adds the store's advice for its topic or its cause, if the store has any. A wait has none.
    fn with_advice(self, store: &str, version: &str) -> Self;

    /// Returns whether it names only a wait, and no cause.
    fn is_not_shown(&self) -> bool;

    /// Says how its cause fared in the tests, and why other candidates were rejected.
    fn tests(&self) -> impl Iterator<Item = String>;

    /// Returns the places at fault. Of a network fault, the first two members are the ends of a link.
    fn places(&self) -> Vec<Place>;

    /// Returns the cited lines and the notes as text.
    fn lines(&self) -> Vec<String>;

    /// Returns it as the explanation of the request with these facts.
    fn to_explanation(&self, facts: &Facts) -> Explanation;
}

impl DiagnosisExt for Diagnosis {
    fn bare(id: Cause, confidence: Confidence, summary: impl Into<String>) -> Self {
        Diagnosis {
            cause: id.nearest(),
            id,
            kind: DiagnosisKind::Cause,
            confidence,
            summary: summary.into(),
            evidence: Vec::new(),
            notes: Vec::new(),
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

    fn new(
        evidence_kind: EvidenceKind,
        cause: impl Into<Cause>,
        summary: impl Into<String>,
    ) -> Self {
        let diagnosis = Diagnosis::bare(cause.into(), Confidence::Confirmed, summary);
        match evidence_kind {
            EvidenceKind::Step(_) => diagnosis,
            EvidenceKind::Stated(line) => diagnosis.cite(line.0),
            EvidenceKind::Tested(passed) => {
                let outcomes = Box::new(passed.0);
                Diagnosis {
                    confidence: outcomes.confidence(),
                    outcomes: Some(outcomes),
                    ..diagnosis
                }
            }
        }
    }

    fn likely(
        evidence_kind: EvidenceKind,
        cause: impl Into<Cause>,
        summary: impl Into<String>,
    ) -> Self {
        Diagnosis::new(evidence_kind, cause, summary).at_most_likely()
    }

    fn large(evidence_kind: EvidenceKind, what: &str, size: String) -> Self {
        let plain = Diagnosis::new(evidence_kind, Cause::LargeRange, format!("{what}: {size}"));
        Diagnosis { size: Some(size), ..plain }
    }

    fn of_incident(incident: &Arc<MeasuredIncident>) -> Diagnosis {
        Diagnosis {
            evidence: incident.evidence.clone(),
            notes: incident.notes.clone(),
            help: incident.help.clone(),
            members: incident.members.clone(),
            incident: Some(Arc::clone(incident)),
            ..Diagnosis::bare(incident.id, incident.confidence, incident.headline.clone())
        }
    }

    fn not_shown(wait: Cause, fact: &str) -> Self {
        Diagnosis::of_fact(wait, format!("{fact}{NOT_LOGGED}"))
    }

    fn of_fact(wait: Cause, fact: String) -> Self {
        let bare = Diagnosis::bare(wait, Confidence::Possible, fact);
        Diagnosis { kind: DiagnosisKind::NotShown, ..bare }
    }

    fn ordinary(reason: &str) -> Self {
        let bare = Diagnosis::bare(Cause::Unknown, Confidence::Possible, reason);
        Diagnosis { kind: DiagnosisKind::Ordinary, ..bare }
    }

    fn is_ordinary(&self) -> bool {
        self.kind == DiagnosisKind::Ordinary
    }

    fn on(mut self, member: &str) -> Self {
        let is_named = !["", UNNAMED_MEMBER, UNNAMED_PEER, UNIDENTIFIED_MEMBER].contains(&member);
        if is_named && self.members.iter().all(|known| **known != *member) {
            self.members.push(member.into());
        }
        self
    }

    fn cite(mut self, lines: impl IntoIterator<Item = Evidence>) -> Self {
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

    fn cite_first(mut self, lines: impl IntoIterator<Item = Evidence>) -> Self {
        let others = std::mem::take(&mut self.evidence);
        self.cite(lines).cite(others)
    }

    fn note(mut self, note: impl Into<String>) -> Self {
        self.notes.push(note.into());
        self
    }

    fn with_topic(self, topic: &'static str) -> Self {
        Diagnosis { topic: Some(topic), ..self }
    }

    fn at_most_likely(self) -> Self {
        Diagnosis { confidence: self.confidence.min(Confidence::Likely), ..self }
    }

    fn with_advice(mut self, store: &str, version: &str) -> Self {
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

    fn is_not_shown(&self) -> bool {
        self.kind != DiagnosisKind::Cause
    }

    fn tests(&self) -> impl Iterator<Item = String> {
        let own = self
            .outcomes
            .iter()
            .map(|outcomes| format!("tests of {}: {outcomes}", self.id.as_str()));
        own.chain(self.rejected.iter().map(ToString::to_string))
    }

    fn places(&self) -> Vec<Place> {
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

    fn lines(&self) -> Vec<String> {
        self.evidence.iter().map(Evidence::to_string).chain(self.notes.iter().cloned()).collect()
    }

    fn to_explanation(&self, facts: &Facts) -> Explanation {
        let mut explanation = Explanation::new(self.id, &self.summary);
        explanation.confidence = self.confidence;
        explanation.at_fault = self.places();
        explanation.wait_state = self.longest_wait.map(|(state, _)| state);
        explanation.wait_ns = self.longest_wait.map_or(0, |(_, ns)| ns);
        explanation.evidence = self.lines();
        explanation.cited.clone_from(&self.evidence);
        explanation.help = facts.advice(self.id);
        explanation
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
    use raftlens_analysis::internal::results::NodeName;

    fn stated(cause: Cause) -> Diagnosis {
        let node = NodeName { name: "n1".into(), file: "n1.log".into() };
        let line = Evidence { node, line: 1, time_ns: 0, text: String::new(), quote: None };
        Diagnosis::new(super::super::evidence_kind::of_event(line), cause, "")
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

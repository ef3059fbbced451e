//! The result of a rule: a cause, the place at fault, and the sentence that says so.

use crate::detect::explanation::Subject;
use crate::results::cause::Cause;
use crate::results::place::Place;

/// What one rule concludes. Requests are grouped by its typed fields; the sentence is only printed.
pub(crate) struct Blame {
    pub(super) cause: Cause,
    pub(super) at_fault: Option<Place>,
    pub(super) subject: Option<Subject>,
    pub(super) sentence: String,
}

impl Blame {
    /// A cause without a place.
    pub(super) fn new(cause: Cause, sentence: impl Into<String>) -> Blame {
        Blame { cause, at_fault: None, subject: None, sentence: sentence.into() }
    }

    /// A slow link from the first store to the second.
    pub(super) fn network_delay(link: (i64, i64)) -> Blame {
        let (from, to) = link;
        let sentence = format!("network delay store {from} -> store {to}");
        Blame::new(Cause::QuorumNetwork, sentence).on_link(link)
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

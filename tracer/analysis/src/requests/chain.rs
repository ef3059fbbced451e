//! The chain of recorded facts from a fault to a slow or failed request.

use crate::results::cause::Cause;
use crate::stats::periods::Period;

/// The [`ChainLink::name`] of a leader transfer.
pub(crate) const LEADER_TRANSFER: &str = "leader transfer";

/// A fault, and what it led to before it harmed a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Chain {
    pub fault: ChainLink,
    /// In the order in which they followed.
    pub effects: Vec<ChainLink>,
    /// The causes that the request itself showed, such as that of its error.
    pub(crate) symptoms: Vec<Cause>,
}

/// One recorded state in a chain.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ChainLink {
    pub cause: Cause,
    /// Its words in the chain, such as `fsync of 600 ms on store 1`.
    pub(crate) text: String,
    /// Its name on the lifeline of its store, such as `fsync`.
    pub name: &'static str,
    pub store: i64,
    pub period: Period,
}

impl Chain {
    pub fn links(&self) -> impl Iterator<Item = &ChainLink> {
        std::iter::once(&self.fault).chain(&self.effects)
    }

    /// Iterates over all causes, the fault first.
    pub(crate) fn causes(&self) -> impl Iterator<Item = Cause> {
        self.links().map(|link| link.cause).chain(self.symptoms.iter().copied())
    }

    /// Returns it in one line, which ends with the `harm`.
    pub(crate) fn describe(&self, harm: &str) -> String {
        let texts: Vec<&str> = self.links().map(|link| &*link.text).chain([harm]).collect();
        texts.join(", then ")
    }
}

//! The verdict on one Raft read or write.

use raftlens_model::WaitState;
use raftlens_model::stored_verdicts::StoredVerdict;

use crate::detect::raft::failures::CANCELLED;
use crate::results::cause::Cause;

/// The verdict on one read or write.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Verdict {
    /// The cause.
    pub cause: Cause,
    /// The dominant wait state; `None` if the read took no time.
    pub state: Option<WaitState>,
    /// Time in that state, in nanoseconds.
    pub state_ns: u64,
    /// The cause in words.
    pub sentence: String,
    /// The recorded evidence; empty only for [`Cause::Unknown`].
    pub evidence: Vec<String>,
}

impl Verdict {
    /// Returns the label for reports: that of the cause, or `cancelled` if the client went away.
    pub fn label(&self) -> &'static str {
        if self.sentence == CANCELLED { "cancelled" } else { self.cause.as_str() }
    }

    /// Replaces the verdict with one that was stored when more context was available.
    pub(crate) fn replaced_by(self, stored: StoredVerdict) -> Verdict {
        let StoredVerdict { cause, sentence, evidence, .. } = stored;
        match Cause::ALL.iter().find(|known| known.as_str() == cause) {
            Some(cause) => Verdict { cause: *cause, sentence, evidence, ..self },
            // A later version wrote it.
            None => self,
        }
    }
}

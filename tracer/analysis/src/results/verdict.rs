//! The verdict on one Raft read or write.

use raftlens_model::WaitState;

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

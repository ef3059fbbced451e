//! What a bar of a read or write stands for. A viewer knows a bar only by its name and its rounded times,
//! but the view of a request needs these facts to put it on a lifeline.

use raftlens_analysis::internal::attribution::ThreadActivity;
use raftlens_analysis::internal::stats::periods::Period;
use raftlens_model::WaitState;

/// The facts of one bar.
#[derive(Clone, Debug)]
pub(crate) struct BarFacts {
    pub(crate) kind: BarKind,
    pub(crate) store: Option<i64>,
    /// Its exact times, in nanoseconds since the Unix epoch.
    pub(crate) time_ns: Period,
}

/// The kinds of bars that have a place on a lifeline.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum BarKind {
    /// A recorded stage, or a check that took no time.
    Stage,
    /// An interval in one wait state.
    Interval(WaitState),
    /// A voter's ack. The bar lasts from the start of the quorum wait until the leader handled the ack.
    Ack(AckOrder),
    /// A voter that had not acked when the request gave up.
    NoAck,
    /// A Raft message that its sender had not yet sent.
    AtSender,
    /// A Raft message in the mailbox of its receiver.
    InMailbox,
    /// What the Raft thread did for a part of a wait. The store recorded how long, but not when.
    Thread { activity: ThreadActivity, region: Option<i64> },
}

/// The place of an ack among those of its round.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum AckOrder {
    /// It completed the recorded quorum.
    Completing,
    /// It was the last during the wait, and no quorum was recorded.
    Last,
    /// It came after the recorded quorum.
    AfterQuorum,
    /// The request did not wait for it.
    Other,
    /// No ack ended the wait.
    Undecided,
}

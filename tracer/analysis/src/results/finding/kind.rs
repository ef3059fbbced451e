//! The categories of findings, and the patterns by which services lose time.

use serde::{Deserialize, Serialize, Serializer};

use crate::results::cause::Cause;

/// The category of a finding.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ReasonKind {
    /// Requests or calls with an attribute value, or a number in a range, are slow.
    Attribute,
    /// Time is lost to a pattern.
    Pattern(Pattern),
    /// The excess time is the self time of one operation.
    SlowOperation,
    /// Slow requests call an operation that others do not call. Only in stored reports.
    OtherCalls,
    /// Requests or calls fail.
    Failures,
    /// A regression against a baseline, or since a change point.
    Changed,
    /// The request mix or the load changed. Only in stored reports.
    Traffic,
    /// A cause in a Raft store. From metrics, it may be more specific than the finding's `cause`.
    Cause(Cause),
    /// The time passes between spans.
    Pause,
}

impl ReasonKind {
    /// Returns the name used in JSON.
    pub fn as_str(self) -> &'static str {
        match self {
            ReasonKind::Attribute => "attribute",
            ReasonKind::Pattern(pattern) => pattern.as_str(),
            ReasonKind::SlowOperation => "slow_operation",
            ReasonKind::OtherCalls => "other_calls",
            ReasonKind::Failures => "failures",
            ReasonKind::Changed => "changed",
            ReasonKind::Traffic => "traffic",
            ReasonKind::Pause => "pause",
            ReasonKind::Cause(cause) => cause.as_str(),
        }
    }
}

impl Serialize for ReasonKind {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.as_str())
    }
}

raftlens_model::enum_table! {
    /// A way of losing time that the shape of traces shows.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
    #[serde(rename_all = "snake_case")]
    pub enum Pattern {
        /// N+1: the same call many times in sequence.
        RepeatedCalls = ["repeated_calls", "N+1"],
        /// Failed calls that were retried.
        Retries = ["retries", "retries"],
        /// A straggler among parallel calls.
        OneSlowOfMany = ["one_slow_of_many", "straggler"],
        /// Calls in sequence that could run in parallel.
        CallsInSequence = ["calls_in_sequence", "sequential calls"],
        /// Transit time between two services.
        OnTheWay = ["on_the_way", "transit time"],
        /// A message that waited for its consumer.
        Queue = ["queue", "queue wait"],
        /// A slow first call, which opens a connection or fills a cache.
        FirstCall = ["first_call", "cold start"],
        /// A gap between two log events of a span.
        BetweenMessages = ["between_messages", "wait"],
        /// A gap before the first query, typically a connection-pool wait.
        BeforeFirstCall = ["before_first_call", "pool wait"],
        /// A stall of a whole process, such as a GC pause.
        Standstill = ["standstill", "stall"],
        /// A database call that waited for another request's lock.
        HeldLock = ["held_lock", "lock wait"],
        /// A TCP delayed ACK, which interacts with Nagle's algorithm.
        DelayedAcknowledgement = ["delayed_acknowledgement", "delayed ACK"],
        /// A wait for one of a limited number of slots: a mutex, a worker pool or a connection pool.
        ConcurrencyLimit = ["concurrency_limit", "concurrency limit"],
    }

    /// Every pattern.
    pub(crate) const ALL;
    /// Returns the name used in JSON.
    pub fn as_str = 0;
    /// Returns the term used in reports.
    pub fn label = 1;
}

impl Pattern {
    /// Whether only the reports in exports of earlier versions have it.
    pub(crate) fn is_only_stored(self) -> bool {
        matches!(self, Pattern::CallsInSequence | Pattern::FirstCall)
    }

    /// Whether the detector has evidence besides a long duration. The other patterns only describe
    /// time that a comparison has found to be excess, unless they dominate all requests.
    pub fn is_structural(self) -> bool {
        use Pattern::{CallsInSequence, FirstCall, HeldLock, RepeatedCalls, Retries, Standstill};
        self == Pattern::ConcurrencyLimit
            || matches!(
                self,
                RepeatedCalls | Retries | CallsInSequence | FirstCall | Standstill | HeldLock
            )
    }
}

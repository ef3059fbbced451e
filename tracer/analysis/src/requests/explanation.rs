//! Why one Raft read or write, traced or logged, was slow or failed.

use raftlens_model::internal::stored_verdicts::StoredVerdict;
use raftlens_model::{ArcStr, WaitState};

use crate::attribution::raft::attribution::Attribution;
use crate::attribution::raft::facts::Facts;
use crate::attribution::raft::route::LinkId;
use crate::attribution::timeline::store::Activity;
use crate::prepare::stored::stored_places;
use crate::requests::chain::Chain;
use crate::requests::holdup::Holdup;
use crate::results::cause::Cause;
use crate::results::cause_row::Flag;
use crate::results::confidence::Confidence;
use crate::results::evidence::Evidence;
use crate::results::place::Place;
use crate::stats::periods::Period;

/// The first words of the evidence that names the read which filled a pool.
pub(crate) const LONGEST_READ: &str = "the longest read ahead";

/// The cause of one slow or failed request of a store, with its evidence.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Explanation {
    /// The cause. It may refine another, which is its [`nearest`](Cause::nearest).
    pub cause: Cause,
    /// The label in reports: that of the cause, unless metrics show a more specific one.
    pub label: &'static str,
    /// The strength of the evidence.
    pub confidence: Confidence,
    /// The places at fault, the most suspect first; empty if the input does not show any.
    pub at_fault: Vec<Place>,
    /// The dominant wait state; `None` if the request took no time.
    pub wait_state: Option<WaitState>,
    /// The time in that state, in nanoseconds.
    pub wait_ns: u64,
    /// The cause in one line.
    pub headline: String,
    /// Supporting facts, one line each.
    pub evidence: Vec<String>,
    /// The lines of logs and metrics among them.
    pub cited: Vec<Evidence>,
    /// What to check next.
    pub help: &'static str,
    /// The further faults that the request met, by descending time. The rest of its lost time is this one's.
    pub others: Vec<OtherCause>,
    /// Whether it is among the `others` of another.
    pub(crate) is_secondary: bool,
    /// Its part of a wait that lasted through several faults.
    pub(crate) period: Option<Period>,
    /// The index of the attempt that it is about.
    pub attempt: usize,
    /// The region whose reads filled the pool that it waited in, if the input has several.
    pub(crate) hot_region: Option<i64>,
    pub subject: Option<Subject>,
    /// The work of a node that blocked the request.
    pub blocker: Option<Activity>,
    /// The recorded facts that lead from the cause to the request.
    pub chain: Option<Box<Chain>>,
    /// The voters that kept its quorum waiting too, besides the places at fault.
    pub awaited: Vec<i64>,
    /// Those of them that showed no sign of life during the request.
    pub absent: Vec<i64>,
    /// The voters that its leader missed, if it never got its quorum.
    pub silent_voters: Vec<i64>,
    /// The link and the delay of the message that showed a slow network. The table of links has the others.
    pub(crate) late_message: Option<(LinkId, Period)>,
    /// Whether it stands for time without spans, whose normal value is unknown.
    pub(crate) is_remainder: bool,
}

/// A fault that had a part of the lost time of a request, but not the largest.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct OtherCause {
    /// The fault.
    pub explanation: Explanation,
    /// Its part, in nanoseconds.
    pub lost_ns: u64,
}

/// What a headline names besides the places at fault.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Subject {
    /// A store that took part, such as the new leader.
    Store(i64),
    Region(i64),
    /// The name of a span that blocked a worker, or that was still open.
    Span(ArcStr),
    /// The caller's thread, as opposed to the Raft thread.
    Caller,
    /// Messages of a measured size that held up a link.
    LargeMessages,
    /// The recorded reason why a state was long.
    Holdup(Holdup),
    /// The `error.type` of a request, or of a store that stopped.
    Error(ArcStr),
}

impl Subject {
    pub(crate) fn holdup(&self) -> Option<Holdup> {
        match self {
            Subject::Holdup(holdup) => Some(*holdup),
            _ => None,
        }
    }
}

impl Explanation {
    /// Creates one without a place, evidence or advice. Its confidence is that of its cause in traces.
    pub fn new(cause: Cause, headline: impl Into<String>) -> Explanation {
        Explanation {
            cause,
            label: cause.as_str(),
            confidence: confidence(cause),
            at_fault: Vec::new(),
            wait_state: None,
            wait_ns: 0,
            headline: headline.into(),
            evidence: Vec::new(),
            cited: Vec::new(),
            help: "",
            others: Vec::new(),
            is_secondary: false,
            period: None,
            attempt: 0,
            hot_region: None,
            subject: None,
            blocker: None,
            chain: None,
            awaited: Vec::new(),
            absent: Vec::new(),
            silent_voters: Vec::new(),
            late_message: None,
            is_remainder: false,
        }
    }

    /// Returns what tells its fault from others with the same cause and place: the error of a refusal, or
    /// the recorded reason of a holdup.
    pub(crate) fn mechanism(&self) -> Option<Subject> {
        self.subject.clone().filter(|it| matches!(it, Subject::Error(_) | Subject::Holdup(_)))
    }

    /// Whether its request met no other fault.
    pub(crate) fn is_only_cause(&self) -> bool {
        self.others.is_empty() && !self.is_secondary
    }

    /// Returns the attempt of a request that has its wait. A backoff is a wait of the whole request.
    #[doc(hidden)]
    pub fn attempt_in<'a>(&self, request: &'a Attribution) -> &'a Attribution {
        let attempt = request.retried.get(self.attempt);
        attempt.filter(|_| self.wait_state != Some(WaitState::Backoff)).unwrap_or(request)
    }

    /// Returns the longest interval of its wait in a request.
    pub(crate) fn wait_in(&self, request: &Attribution) -> Period {
        let attempt = self.attempt_in(request);
        let wait = self.period.clone().or_else(|| attempt.longest_interval(self.wait_state?));
        wait.unwrap_or(attempt.start_ns..attempt.end_ns())
    }

    /// Returns the time of a request that belongs to its fault: all of it, unless it met another one too.
    pub(crate) fn period_in(&self, request: &Attribution) -> Period {
        if self.is_only_cause() {
            request.start_ns..request.end_ns()
        } else {
            self.wait_in(request)
        }
    }

    /// Returns the IDs of the stores that it names, those at fault first.
    #[doc(hidden)]
    pub fn stores(&self) -> Vec<i64> {
        let ends = self.at_fault.iter().flat_map(Place::ends);
        let mut stores: Vec<i64> = ends.filter_map(Place::store_id).collect();
        if let Some(Subject::Store(store)) = self.subject {
            stores.push(store);
        }
        stores
    }

    /// Returns the recorded reason why a thread or a process held up the request.
    #[doc(hidden)]
    pub fn holdup(&self) -> Option<Holdup> {
        self.subject.as_ref()?.holdup()
    }

    /// Replaces it with the verdict that an export stored, which was made with more context.
    pub(crate) fn replaced_by(self, stored: StoredVerdict, facts: &Facts) -> Explanation {
        // A later version may have written a cause that this one does not know.
        let Some(cause) = Cause::parse(&stored.cause).map(Cause::counted_as) else {
            return self;
        };

        // The facts behind a chain are still in the input, so its label and its advice hold too.
        let is_same = cause == self.cause.counted_as();
        if is_same && self.chain.is_some() && self.headline == stored.sentence {
            return Explanation { evidence: stored.evidence, ..self };
        }

        let id = match Cause::parse(&stored.cause) {
            Some(label) if label.is_traced_outage() && facts.logged.is_none() => label,
            _ => facts.specific_cause(cause),
        };
        Explanation {
            label: id.as_str(),
            cause: id,
            confidence: if is_same { self.confidence } else { confidence(id) },
            at_fault: stored_places(&stored, id.nearest()),
            help: if is_same && self.headline == stored.sentence {
                self.help
            } else {
                facts.advice(id)
            },
            chain: None,
            others: if is_same { self.others } else { Vec::new() },
            subject: if is_same { self.subject } else { None },
            headline: stored.sentence,
            evidence: stored.evidence,
            ..self
        }
    }
}

impl Facts {
    /// Tells a cancellation from other refused requests.
    pub(crate) fn specific_cause(&self, cause: Cause) -> Cause {
        if cause == Cause::Refused && self.is_cancelled() { Cause::Cancelled } else { cause }
    }
}

/// Returns the confidence of a cause in traces.
pub(crate) fn confidence(cause: Cause) -> Confidence {
    match cause {
        _ if cause.is_coarse() => Confidence::Possible,
        _ if cause.has(Flag::Inferred) => Confidence::Likely,
        _ => Confidence::Confirmed,
    }
}

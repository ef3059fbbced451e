//! Why one Raft read or write, traced or logged, was slow or failed.

use raftlens_model::internal::stored_verdicts::StoredVerdict;
use raftlens_model::{ArcStr, WaitState};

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

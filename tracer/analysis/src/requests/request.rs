//! One retained request, with its class and what explains it.

use raftlens_model::internal::assemble::Assembly;
use raftlens_model::{ArcStr, SpanId, TraceId};
use serde::Serialize;

use crate::attribution::SpanKey;
use crate::attribution::raft::attribution::Attribution;
use crate::attribution::raft::quorum::Quorum;
use crate::attribution::timeline::states::State;
use crate::requests::explanation::Explanation;
use crate::requests::missed_write::MissedWrite;
use crate::results::budget::Population;
use crate::stats::periods::Period;

/// The outcome of a request. Variants are ordered from best to worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Class {
    /// It was below the slow threshold of its kind, and has no cause.
    Normal,
    /// The input has too few requests of its kind to tell. It is not counted as slow.
    Unclassified,
    /// It reached the slow threshold.
    Slow,
    /// It failed, however long it took.
    Failed,
}

/// One request. It exists once, however many inputs have a record of it.
#[derive(Clone, Debug)]
pub struct Request {
    /// Its trace, which may have other requests too.
    pub trace_id: TraceId,
    /// Its outermost span.
    pub span_id: SpanId,
    /// The requests that it is counted with.
    pub population: Population,
    /// Its start, in nanoseconds since the Unix epoch.
    pub start_ns: u64,
    /// Its latency, in nanoseconds.
    pub duration_ns: u64,
    /// The median latency of its read mode or root operation in nanoseconds, if the input shows it.
    pub p50_ns: Option<u64>,
    /// Its outcome.
    pub class: Class,
    /// Its findings, as indices into [`Report::findings`](crate::analysis::Report::findings). A slow
    /// request without any is part of the ordinary latency tail.
    pub findings: Vec<usize>,
    /// Whether it reached the slow threshold, even if it failed.
    #[doc(hidden)]
    pub reaches_threshold: bool,
    pub(crate) explanation: Option<Box<Explanation>>,
    pub in_store: Option<Box<InStore>>,
}

/// What is known of a request of a store beyond its latency.
#[derive(Clone, Debug)]
pub struct InStore {
    pub waits: Attribution,
    /// The leaders of its region around its end, by the other traces.
    pub(crate) leaders: Option<Leaders>,
    /// The quorums that a leader recorded, each with the index of its attempt.
    pub quorums: Vec<(usize, Quorum)>,
    /// If an attempt failed, the elections that were won during the request.
    pub elections: Vec<Election>,
    /// The acknowledged write that a read has missed.
    pub missed_write: Option<Box<MissedWrite>>,
    /// The leader at its start, by the logs.
    pub logged_leader: Option<ArcStr>,
}

/// An election that a store has won.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Election {
    /// The new leader.
    pub winner: i64,
    /// The leader that it had lost.
    pub lost: Option<i64>,
    /// When it last heard that leader, in nanoseconds since the Unix epoch.
    pub silent_from_ns: u64,
    /// The time from its election timeout until it had won.
    pub period: Period,
}

impl From<&State> for Election {
    fn from(state: &State) -> Election {
        let period = state.noticed_ns..state.period.end;
        Election {
            winner: state.store,
            lost: state.peer,
            silent_from_ns: state.period.start,
            period,
        }
    }
}

/// The leaders of a region around one moment, inferred from the reads that they served.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Leaders {
    /// The store that served the last read before it.
    pub before: Option<i64>,
    /// The store that served the first read after it.
    pub after: Option<i64>,
    /// The time between those reads, in nanoseconds; `u64::MAX` if none followed.
    pub gap_ns: u64,
    /// Whether the gap is longer than an election.
    pub was_long: bool,
}

impl Request {
    /// Creates a normal request.
    pub fn new(key: SpanKey, population: Population, start_ns: u64, duration_ns: u64) -> Request {
        Request {
            trace_id: key.0,
            span_id: key.1,
            population,
            start_ns,
            duration_ns,
            p50_ns: None,
            class: Class::Normal,
            findings: Vec::new(),
            reaches_threshold: false,
            explanation: None,
            in_store: None,
        }
    }

    /// Returns the cause of a Raft read or write, unless it was normal.
    pub fn explanation(&self) -> Option<&Explanation> {
        self.explanation.as_deref()
    }

    /// Whether its budget counts it as slow. A store counts a failed request as failed only.
    pub fn is_slow(&self) -> bool {
        self.class == Class::Slow
            || self.population == Population::Requests && self.reaches_threshold
    }

    /// Whether it was slow, failed, or missed a write.
    #[doc(hidden)]
    pub fn is_harmed(&self) -> bool {
        self.class >= Class::Slow || self.missed_write().is_some()
    }

    /// Returns the waits and facts of a Raft read or write. Their `root` is not a valid index.
    pub fn waits(&self) -> Option<&Attribution> {
        self.in_store.as_ref().map(|known| &known.waits)
    }

    /// Returns the same with the index of its span in `assembly`, if that has it.
    pub fn waits_in(&self, assembly: &Assembly<'_>) -> Option<Attribution> {
        let waits = self.waits()?;
        let root = assembly.find(self.trace_id, self.span_id)?;
        let mut waits = Attribution { root, ..waits.clone() };
        for attempt in &mut waits.retried {
            attempt.root = assembly.find(self.trace_id, attempt.facts.span_id).unwrap_or(root);
        }
        Some(waits)
    }

    /// Whether it was judged by the logs.
    pub fn is_logged(&self) -> bool {
        self.waits().is_some_and(|waits| waits.facts.logged.is_some())
    }

    /// Whether it was slow, but only as part of the ordinary latency tail.
    pub fn is_tail(&self) -> bool {
        self.class == Class::Slow
            && self.findings.len() == usize::from(self.missed_write().is_some())
    }

    /// Returns the traces of the read whose quorum round it shared, of the one queued ahead of it, and of
    /// the write that it missed.
    #[doc(hidden)]
    pub fn waited_with(&self) -> impl Iterator<Item = TraceId> {
        let attempts = self.waits().into_iter().flat_map(Attribution::attempts);
        let others = attempts.flat_map(|it| [it.facts.batch_leader, it.facts.in_front]);
        let write = self.missed_write().map(|missed| missed.write.trace_id);
        others.flatten().map(|(trace, _)| trace).chain(write)
    }

    #[doc(hidden)]
    pub fn leaders(&self) -> Option<Leaders> {
        self.in_store.as_ref()?.leaders
    }

    #[doc(hidden)]
    pub fn quorum(&self, attempt: usize) -> Option<&Quorum> {
        let mut quorums = self.in_store.as_ref()?.quorums.iter();
        quorums.find(|(at, _)| *at == attempt).map(|(_, quorum)| quorum)
    }

    #[doc(hidden)]
    pub fn elections(&self) -> &[Election] {
        self.in_store.as_ref().map_or(&[], |known| &known.elections)
    }

    /// Returns the acknowledged write that this read has missed, which violates linearizability.
    pub fn missed_write(&self) -> Option<&MissedWrite> {
        self.in_store.as_ref()?.missed_write.as_deref()
    }

    pub(crate) fn key(&self) -> SpanKey {
        (self.trace_id, self.span_id)
    }
}

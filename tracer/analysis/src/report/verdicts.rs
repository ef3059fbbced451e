//! The verdicts on the slow and failed Raft reads and writes of an input, for outputs that show
//! single requests. They come from the same classifier as the report.

use std::collections::HashMap;

use foldhash::fast::RandomState;
use raftlens_model::{Span, SpanId, TraceId, TraceSet};

use crate::detect::totals::Explained;
use crate::results::verdict::Verdict;

/// The classification of a slow or failed read or write.
#[doc(hidden)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReadVerdict {
    /// The cause, with its evidence.
    pub verdict: Verdict,
    /// Whether it was slow; otherwise it only failed.
    pub is_slow: bool,
    /// Whether its cause is only the ordinary latency tail, and so no finding.
    pub is_tail: bool,
}

/// The verdicts by the ids of the span of each read or write. Any other request is normal.
#[doc(hidden)]
#[derive(Clone, Debug, Default)]
pub struct ReadVerdicts(pub(crate) HashMap<(TraceId, SpanId), ReadVerdict, RandomState>);

impl ReadVerdicts {
    /// Analyzes `traces` for their verdicts alone.
    pub fn new(traces: TraceSet) -> ReadVerdicts {
        Explained::from_traces(traces).verdicts()
    }

    /// Returns the verdict on the read or write that `span` stands for, if it was slow or failed.
    pub fn get(&self, span: &Span) -> Option<&ReadVerdict> {
        self.0.get(&(span.trace_id, span.span_id))
    }

    /// Iterates over the traces that have a verdict.
    pub fn traces(&self) -> impl Iterator<Item = TraceId> {
        self.0.keys().map(|(trace, _)| *trace)
    }
}

impl Explained {
    /// Returns the verdicts. They are empty without
    /// [`Explainer::keep_requests`](crate::explain::Explainer::keep_requests).
    #[doc(hidden)]
    pub fn verdicts(&self) -> ReadVerdicts {
        let all = [&self.reads, &self.writes].into_iter().flat_map(|totals| &totals.verdicts);
        let verdicts = all.map(|(id, verdict, is_slow)| {
            let is_finding = [&self.reads, &self.writes]
                .into_iter()
                .filter_map(|totals| totals.causes.get(&(verdict.cause, verdict.label())))
                .any(|cause| cause.stands_out());
            (*id, ReadVerdict { verdict: verdict.clone(), is_slow: *is_slow, is_tail: !is_finding })
        });
        ReadVerdicts(verdicts.collect())
    }
}

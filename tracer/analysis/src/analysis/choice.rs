//! Chooses the trace that text, JSON and pictures show when the user names none.

use std::cmp::Reverse;

use raftlens_model::internal::duration::write_duration;
use raftlens_model::{Span, SpanKind, TraceId};
use serde::Serialize;

use crate::analysis::Analysis;
use crate::analysis::index::TraceSummary;
use crate::requests::request::{Class, Request};
use crate::results::budget::Population;
use crate::results::finding::{Basis, Finding};

/// A trace, and why it stands for its input.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ChosenTrace {
    /// The trace.
    pub id: TraceId,
    /// The reason for the choice.
    pub why: WhyChosen,
}

/// The reason for which a trace was chosen.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case", tag = "reason")]
pub enum WhyChosen {
    /// The input has no other.
    Only,
    /// No other took longer.
    Slowest,
    /// It is the example of the first finding.
    Example,
    /// It alone lost more time than all requests of the first finding.
    Outlier {
        /// Its time above the median, in nanoseconds.
        lost_ns: u64,
        /// The excess time of that finding, in nanoseconds.
        finding_ns: u64,
    },
}

impl WhyChosen {
    /// Describes the chosen one of `traces` traces as a noun phrase; `None` if there was no choice.
    pub fn describe(self, traces: usize) -> Option<String> {
        match self {
            WhyChosen::Only => None,
            WhyChosen::Slowest => Some(format!("the slowest of {traces} traces")),
            WhyChosen::Example => Some("an example of the first finding".to_owned()),
            WhyChosen::Outlier { lost_ns, finding_ns } => Some(format!(
                "a request that alone lost more time ({}) than the whole first finding ({})",
                write_duration(lost_ns),
                write_duration(finding_ns)
            )),
        }
    }
}

#[doc(hidden)]
impl Analysis {
    /// Chooses among `traces`, which are [summaries](Self::summaries), the slowest first.
    ///
    /// Returns `None` if there are none, or if the first finding rests on events or metrics alone.
    pub fn choose_trace(&self, traces: &[TraceSummary]) -> Option<ChosenTrace> {
        let finding = self.report.first_finding();
        if finding.is_some_and(|finding| finding.basis.is_logged() && finding.examples.is_empty()) {
            return None;
        }

        let slowest = traces.first()?.id;
        if traces.len() == 1 {
            return Some(ChosenTrace { id: slowest, why: WhyChosen::Only });
        }

        // A finding on one trace has nothing to compare, and so is about the slowest.
        let is_listed = |id: &TraceId| traces.iter().any(|trace| trace.id == *id);
        let finding = finding.filter(|finding| finding.basis != Basis::OneTrace);
        let example =
            finding.and_then(|finding| finding.examples.first().copied()).filter(is_listed);
        let (Some(finding), Some(example)) = (finding, example) else {
            return Some(ChosenTrace { id: slowest, why: WhyChosen::Slowest });
        };

        if self.is_fragments(example) && !self.is_fragments(slowest) {
            return Some(ChosenTrace { id: slowest, why: WhyChosen::Slowest });
        }

        let outlier =
            self.outlier(finding).filter(|chosen| chosen.id != example && is_listed(&chosen.id));
        outlier.or(Some(ChosenTrace { id: example, why: WhyChosen::Example }))
    }

    /// Whether a trace is only several steps of a job whose root span is missing, as while it still runs.
    fn is_fragments(&self, id: TraceId) -> bool {
        let Some(traces) = self.traces() else { return false };
        let is_request = |span: &Span| {
            span.parent_span_id.is_none()
                || matches!(span.kind, SpanKind::Server | SpanKind::Consumer)
        };

        self.requests_in(id).len() > 1
            && !traces.spans.iter().any(|span| span.trace_id == id && is_request(span))
    }

    /// Returns the request that lost the most time, if that is more than all requests of a finding lost.
    pub(super) fn outlier(&self, finding: &Finding) -> Option<ChosenTrace> {
        // Nobody waits for the background work of a store.
        let is_background = !self.breakdown().requests.store_background_ns.is_empty();
        let candidates = self.requests.iter().filter(|request| {
            request.class != Class::Normal
                && !(is_background && request.population == Population::Requests)
        });
        let worst =
            candidates.max_by_key(|request| (self.lost_ns(request), Reverse(request.trace_id)))?;

        // A finding without measured time, such as an election, cannot be compared.
        let (lost_ns, finding_ns) = (self.lost_ns(worst), finding.impact.excess_ns);
        let why = WhyChosen::Outlier { lost_ns, finding_ns };
        (finding_ns > 0 && lost_ns > finding_ns).then_some(ChosenTrace { id: worst.trace_id, why })
    }

    /// Returns the time of a request above the median of its operation or else of all, in nanoseconds.
    fn lost_ns(&self, request: &Request) -> u64 {
        let p50_ns = request.p50_ns.or_else(|| self.report.budget(request.population)?.p50_ns);
        request.duration_ns.saturating_sub(p50_ns.unwrap_or(0))
    }
}

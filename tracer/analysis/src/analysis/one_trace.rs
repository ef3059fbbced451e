//! Looks up what the analysis has retained about one trace.

use std::collections::HashSet;

use foldhash::fast::RandomState;
use raftlens_model::{TraceId, TraceSet};

use crate::analysis::Analysis;
use crate::prepare::defects::{Defect, Defects};
use crate::requests::request::Request;
use crate::results::cause::Cause;
use crate::results::confidence::Confidence;

#[doc(hidden)]
impl Analysis {
    /// Returns the label of the cause of a read or write as reports print it, such as `cause[disk_sync]`.
    /// It has none if it is within the ordinary latency tail, or if the input does not show why.
    pub fn cause_tag(&self, request: &Request) -> Option<String> {
        let verdict = request.explanation().filter(|_| !request.is_tail())?;
        match request.findings.first().and_then(|at| self.report.findings.get(*at)) {
            Some(finding) => finding.tag(),
            // Too few requests make no finding, but each still has its verdict.
            None if request.is_logged() && verdict.confidence == Confidence::Possible => None,
            None => (verdict.cause != Cause::Unknown).then(|| format!("cause[{}]", verdict.label)),
        }
    }

    /// Copies the retained spans of a trace, and of the traces that are linked with it.
    pub fn spans_around(&self, trace: TraceId) -> TraceSet {
        let Some(all) = self.traces() else { return TraceSet::default() };
        let mut wanted: HashSet<TraceId, RandomState> = HashSet::from_iter([trace]);
        for span in &all.spans {
            for link in
                span.links.iter().filter(|link| span.trace_id == trace || link.trace_id == trace)
            {
                wanted.extend([span.trace_id, link.trace_id]);
            }
        }

        let missed = self.requests_in(trace).iter().filter_map(Request::missed_write);
        wanted.extend(missed.map(|missed| missed.write.trace_id));

        let spans = all.spans.iter().filter(|span| wanted.contains(&span.trace_id));
        TraceSet { resources: all.resources.clone(), spans: spans.cloned().collect() }
    }

    /// Returns the trace under which a request is counted, if `trace` is only a second record of it.
    pub fn joined_trace(&self, trace: TraceId) -> TraceId {
        let pair = self.totals.reads.joined.iter().find(|[copy, _]| copy.0 == trace);
        match pair {
            Some([_, counted]) if self.requests_in(trace).is_empty() => counted.0,
            _ => trace,
        }
    }

    /// Returns the instrumentation defects that were repaired in a retained trace.
    pub fn defects_in(&self, trace: TraceId) -> Vec<Defect> {
        self.totals
            .paths
            .defects_by_trace
            .get(&trace)
            .cloned()
            .map(Defects::into_list)
            .unwrap_or_default()
    }
}

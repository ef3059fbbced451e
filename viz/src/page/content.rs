//! What a page shows: the reports of its analyses, and a row for each of their traces.

use std::collections::VecDeque;
use std::sync::Arc;

use foldhash::HashSet;
use raftlens_tracer::Threads;
use raftlens_tracer::analysis::{Analysis, Budget, Finding, Population};
use raftlens_tracer::model::TraceId;

use super::document::{BaselineLatency, DocumentReads, Live, Threshold};
use super::operations::Operations;
use super::requests::{self, Batch, Request};
use super::{CountedRequests, findings};

/// Maximum requests retained from a stream; the oldest normal ones are evicted first.
pub(super) const MAX_LIVE_REQUESTS: usize = 40_000;
/// Maximum spans retained from a stream.
const MAX_LIVE_SPANS: usize = 600_000;
/// One in N normal requests keeps its spans after it has left the window.
const LIVE_SAMPLE: usize = 16;

/// Where a finding is from: the number of its batch, and its index in the report of that.
#[derive(Clone, Copy, Debug)]
pub(super) struct Origin {
    pub(super) batch: usize,
    pub(super) index: usize,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Content {
    pub(super) title: String,
    pub(super) notes: Vec<String>,
    /// Only while the page is live.
    pub(super) live: Option<Live>,
    pub(super) version: u64,
    pub(super) spans: u64,
    pub(super) requests: Vec<Request>,
    /// The span batches in arrival order; each request stores its batch number.
    pub(super) batches: VecDeque<Arc<Batch>>,
    /// The number of the first of them.
    first_batch: usize,
    pub(super) operations: Operations,
    /// The findings of the report that a baseline lacks, and the origin of each.
    pub(super) findings: Vec<Finding>,
    pub(super) origins: Vec<Origin>,
    pub(super) budgets: Vec<Budget>,
    /// The slow thresholds, as in `raftlens slow`.
    pub(super) thresholds: Vec<Threshold>,
    /// URL template for a request's logs.
    pub(super) log_url: Option<String>,
    /// The address of a trace in Jaeger, up to its ID.
    pub(super) trace_url: Option<String>,
    pub(super) baseline_latency: Option<BaselineLatency>,
    /// The number of traces with a request in a streamed input.
    pub(super) indexed_requests: Option<usize>,
    /// The counts of all requests, if the page holds only a sample.
    pub(super) request_counts: Vec<CountedRequests>,
}

impl Content {
    /// Adds the report and the rows of an analysis.
    pub(super) fn show(&mut self, analysis: Analysis) {
        let (report, batch) = (analysis.report(), self.first_batch + self.batches.len());
        for (index, finding) in
            report.findings.iter().enumerate().filter(|(_, finding)| finding.is_current())
        {
            self.findings.push(finding.clone());
            self.origins.push(Origin { batch, index });
        }

        self.budgets.extend_from_slice(&report.budgets);
        self.thresholds = findings::thresholds(&analysis);
        self.baseline_latency = analysis.options().baseline.as_deref().and_then(findings::latency);
        self.notes.extend(findings::notes(&analysis));

        let spans = analysis.breakdown().input.spans;
        let batch = self.add_rows(analysis);
        if batch.analysis.is_streamed() {
            self.describe_sample(&batch.analysis, spans);
        }
        self.batches.push_back(Arc::new(batch));
    }

    /// Adds the totals of a streamed input of this many `spans`, and says which requests have a row.
    fn describe_sample(&mut self, analysis: &Analysis, spans: u64) {
        self.spans = spans;
        self.request_counts = super::counted::count(analysis.indexed_traces());
        self.indexed_requests = Some(analysis.indexed_traces().len());

        let slow = self.requests.iter().filter(|request| request.reason.is_some()).count();
        self.notes.push(format!(
        "The counts in the header, the findings, the time budget and the heatmap cover all requests. \
         Lists, filters and waterfalls have {slow} slow or failed ones (the examples, the longest and a \
         sample of each finding) and a random sample of {} others. A larger --window holds more, and \
         `raftlens explain` shows any request.",
        self.requests.len() - slow
    ));
    }

    /// Adds the rows of traces that have left the window of a stream, and samples their spans.
    pub(super) fn archive(&mut self, analysis: Analysis) {
        let first = self.requests.len();
        let mut batch = self.add_rows(analysis);

        let new = &mut self.requests[first..];
        for (number, request) in
            new.iter_mut().filter(|request| request.reason.is_none()).enumerate()
        {
            request.is_kept = number % LIVE_SAMPLE == 0;
        }
        let indices = batch.retain_traces(
            new.iter().filter(|request| request.is_kept).map(|request| request.trace_id),
        );
        for request in new {
            request.root = indices.get(&request.root).copied().unwrap_or_default();
        }

        self.batches.push_back(Arc::new(batch));
        self.evict();
    }

    /// Adds and counts the requests of an analysis, and returns what must become the next batch.
    fn add_rows(&mut self, analysis: Analysis) -> Batch {
        self.spans += analysis.traces().map_or(0, |traces| traces.spans.len() as u64);
        if let Some(live) = &mut self.live {
            for budget in &analysis.report().budgets {
                live.requests += budget.requests;
                live.slow += budget.slow;
                live.failed += budget.failed;
            }
        }

        let batch = Batch::new(analysis);
        self.requests.extend(requests::find(
            &batch,
            self.first_batch + self.batches.len(),
            &mut self.operations,
        ));
        batch
    }

    /// Removes the rows of some traces.
    pub(super) fn remove(&mut self, traces: &HashSet<TraceId>) {
        for request in self.requests.extract_if(.., |request| traces.contains(&request.trace_id)) {
            self.spans = self.spans.saturating_sub(request.spans.into());
            if let Some(live) = &mut self.live {
                live.requests = live.requests.saturating_sub(1);
                live.slow = live.slow.saturating_sub(request.is_slow.into());
                live.failed = live.failed.saturating_sub(request.has_failed.into());
            }
        }
    }

    /// Evicts old requests above the limit. Normal ones go first, as long as half of the remainder
    /// is normal, because slow requests are only recognizable against them.
    pub(super) fn evict(&mut self) {
        let before = self.requests.len();
        if before > MAX_LIVE_REQUESTS {
            let capacity = MAX_LIVE_REQUESTS * 9 / 10;
            let slow = self.requests.iter().filter(|request| request.reason.is_some()).count();
            let normal = before - slow;
            let slow_retained = slow.min(capacity.saturating_sub(normal).max(capacity / 2));
            let (mut slow_to_evict, mut normal_to_evict) =
                (slow - slow_retained, normal.saturating_sub(capacity - slow_retained));
            self.requests.retain(|request| {
                let quota = if request.reason.is_some() {
                    &mut slow_to_evict
                } else {
                    &mut normal_to_evict
                };
                let is_evicted = *quota > 0;
                *quota -= usize::from(is_evicted);
                !is_evicted
            });
        }
        let mut spans: usize = self.batches.iter().map(|batch| batch.traces.spans.len()).sum();
        while spans > MAX_LIVE_SPANS
            && let Some(batch) = self.batches.pop_front()
        {
            spans -= batch.traces.spans.len();
            self.first_batch += 1;
        }
        for request in &mut self.requests {
            request.is_kept &= request.batch >= self.first_batch;
        }
        if let Some(live) = &mut self.live {
            live.let_go += (before - self.requests.len()) as u64;
        }
    }

    /// Returns the counts of the reads, if the page has traced ones.
    pub(super) fn reads(&self) -> Option<DocumentReads> {
        let budgets = self.budgets.iter().filter(|budget| budget.population == Population::Reads);
        let requests = budgets.clone().map(|budget| budget.requests as usize).sum();
        let slow = budgets.map(|budget| budget.slow as usize).sum();
        let is_traced = self.requests.iter().any(|request| !request.is_logged && request.is_raft);
        (requests > 0 && is_traced).then_some(DocumentReads { requests, slow })
    }

    /// Returns the thread budget of the newest analysis.
    pub(super) fn threads(&self) -> Threads {
        self.batches
            .back()
            .map(|batch| batch.analysis.options().threads.clone())
            .unwrap_or_default()
    }

    pub(super) fn find(&self, id: &str) -> Option<&Request> {
        let id = id.to_lowercase();
        let is_match = |trace: TraceId| {
            let known = trace.to_string();
            !id.is_empty() && known.starts_with(&id)
        };
        self.requests.iter().rev().find(|request| is_match(request.trace_id))
    }

    pub(super) fn batch(&self, number: usize) -> Option<&Batch> {
        self.batches.get(number.checked_sub(self.first_batch)?).map(Arc::as_ref)
    }
}

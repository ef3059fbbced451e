//! Causes of slow or failed requests: the `explain` result for reads, and otherwise the operation
//! that exceeded its baseline.

use std::sync::Arc;

use foldhash::{HashMap, HashSet};
use raftlens_tracer::assemble::Assembly;
use raftlens_tracer::explain::{
    Cause, ReadVerdict, ReadVerdicts, Sketch, attribute, reads_and_writes,
};
use raftlens_tracer::model::{Span, Status, TraceId};
use raftlens_tracer::reader_view::cause_label;
use raftlens_tracer::sorting::Order as _;
use raftlens_tracer::view::SpanView as _;
use raftlens_tracer::write_duration;

use super::document::Threshold;
use super::operations::{Operation, Operations};
use super::requests::{Batch, Request};

/// A request is slow if it took this multiple of its kind's baseline, and at least [`MIN_NS`].
const SLOW_FACTOR: u64 = 3;
/// Minimum duration of a slow request, in nanoseconds.
const MIN_NS: u64 = 1_000_000;
/// Minimum number of requests of a kind for a baseline.
const MIN_BASELINE_SAMPLES: u64 = 8;
/// Maximum number of request kinds whose thresholds are reported.
const MAX_LIMITS: usize = 50;

/// The cause of a slow or failed request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Reason {
    /// Its stable identifier.
    pub(super) cause: String,
    /// Its human-readable title.
    pub(super) title: String,
    pub(super) sentence: String,
    pub(super) evidence: Vec<String>,
    pub(super) next: String,
    /// Whether the requests with this cause are only the ordinary latency tail.
    pub(super) is_tail: bool,
}

/// The baseline over all requests so far.
#[derive(Clone, Debug, Default)]
pub(super) struct Baseline {
    /// Request durations per operation.
    durations: HashMap<u32, Sketch>,
    /// Critical-path nanoseconds in normal requests, by root operation and callee.
    work: HashMap<(u32, u32), u64>,
    /// Number of those normal requests.
    normal: HashMap<u32, u64>,
    /// The slow requests according to `raftlens slow`, if it analyzed all of them, so that the page
    /// agrees.
    pub(super) slow: Option<HashSet<TraceId>>,
    /// Whether it analyzed the requests, as it does for a file but not for a stream.
    pub(super) is_analyzed: bool,
}

/// Finds the causes for new requests; `verdicts` has those of Raft reads and writes.
pub(super) fn classify(
    batch: &Batch,
    verdicts: &ReadVerdicts,
    requests: &mut [Request],
    operations: &Operations,
    baseline: &mut Baseline,
) {
    let mut verdicts = verdicts_of_reads(batch, verdicts);
    for request in requests.iter_mut() {
        request.is_raft = verdicts.contains_key(&request.root);
        if !request.is_raft {
            baseline.durations.entry(request.operation).or_default().add(request.duration_ns);
        }
    }
    for request in requests.iter_mut() {
        request.is_slow = !request.is_raft && baseline.is_slow(request);
        if request.is_slow {
            continue;
        }
        *baseline.normal.entry(request.operation).or_default() += 1;
        for work in &request.work {
            *baseline.work.entry((request.operation, work.operation)).or_default() += work.ns;
        }
    }
    for request in requests {
        request.reason = match verdicts.remove(&request.root) {
            Some(verdict) => {
                request.is_slow = verdict.is_some() && !request.has_failed;
                verdict
            }
            None if request.has_failed => {
                Some(Arc::new(failure_reason(batch, request, operations)))
            }
            None if request.is_slow => baseline.reason(request, operations).map(Arc::new),
            None => None,
        };
    }
}

/// Returns the cause of each slow or failed read or write, and `None` for the others, by span index.
fn verdicts_of_reads(
    batch: &Batch,
    verdicts: &ReadVerdicts,
) -> HashMap<usize, Option<Arc<Reason>>> {
    let assembly = Assembly::new(&batch.traces);
    let reason = |root: usize| {
        let ReadVerdict { verdict, is_tail, .. } = verdicts.get(batch.traces.spans.get(root)?)?;
        Some(Arc::new(Reason {
            cause: verdict.label().to_owned(),
            title: title(verdict.cause),
            sentence: verdict.sentence.clone(),
            evidence: verdict.evidence.clone(),
            next: attribute(&assembly, root)?.facts.next_step(verdict.cause).to_owned(),
            is_tail: *is_tail,
        }))
    };
    reads_and_writes(&assembly).into_iter().map(|root| (root, reason(root))).collect()
}

/// Converts a cause such as `lease_expired` to a title.
fn title(cause: Cause) -> String {
    let mut title = cause_label(cause);
    if let Some(first) = title.get_mut(..1) {
        first.make_ascii_uppercase();
    }
    title
}

/// Derives the cause from the request's deepest failed span.
fn failure_reason(batch: &Batch, request: &Request, operations: &Operations) -> Reason {
    let message = |span: &Span| match &span.status {
        Status::Error(message) => {
            let process = batch.traces.resources.get(span.resource as usize);
            let service = process.and_then(|process| process.service_name()).unwrap_or("");
            let name = span.operation();
            let what = format!("{service} {name}").trim().to_owned();
            Some((name, what, message.clone()))
        }
        Status::Unset | Status::Ok => None,
    };
    let spans = batch.spans_of(request.trace_id);
    let failed = spans.filter(|span| matches!(span.status, Status::Error(_)));
    // The first failure caused the others.
    let first = failed.min_by_key(|span| (span.end_ns, u64::MAX - span.start_ns)).and_then(message);
    let (name, what, message) = first.unwrap_or_default();
    let operation = operations.list.get(request.operation as usize);
    let root = operation.map_or("", |operation| &*operation.name);
    let detail = if message.is_empty() { String::new() } else { format!(": {message}") };
    Reason {
        is_tail: false,
        cause: format!("failed {name}"),
        title: format!("{what} failed"),
        sentence: format!("{what} failed{detail}"),
        evidence: if *name == *root {
            Vec::new()
        } else {
            vec![format!("the error propagated to {root}")]
        },
        next: "see the failed span's attributes and events".to_owned(),
    }
}

/// Returns the slow threshold for these durations, if there are enough of them.
fn threshold_ns(durations: &Sketch) -> Option<u64> {
    let median_ns =
        durations.quantile_ns(0.5).filter(|_| durations.count() >= MIN_BASELINE_SAMPLES)?;
    Some(median_ns.saturating_mul(SLOW_FACTOR).max(MIN_NS))
}

impl Baseline {
    fn is_slow(&self, request: &Request) -> bool {
        if let Some(slow) = &self.slow {
            return slow.contains(&request.trace_id);
        }
        let threshold = self.durations.get(&request.operation).and_then(threshold_ns);
        threshold.is_some_and(|limit| request.duration_ns >= limit)
    }

    /// Whether so few requests of its kind have arrived that it may still turn out to be slow.
    pub(super) fn is_warming_up(&self, request: &Request) -> bool {
        self.durations
            .get(&request.operation)
            .is_some_and(|sketch| sketch.count() < 4 * MIN_BASELINE_SAMPLES)
    }

    /// Reclassifies a stream's requests against the current baseline; returns how many became slow.
    pub(super) fn reclassify(&self, requests: &mut [Request], operations: &Operations) -> u64 {
        let limits = self
            .durations
            .iter()
            .filter_map(|(operation, sketch)| Some((*operation, threshold_ns(sketch)?)));
        let limits_ns: HashMap<u32, u64> = limits.collect();
        let mut count = 0;
        for request in requests.iter_mut().filter(|request| !request.is_slow && !request.is_raft) {
            if limits_ns.get(&request.operation).is_some_and(|limit| request.duration_ns >= *limit)
            {
                count += 1;
                request.is_slow = true;
                if !request.has_failed {
                    request.reason = self.reason(request, operations).map(Arc::new);
                }
            }
        }
        count
    }

    /// Returns the slow thresholds by root operation, most frequent first.
    pub(super) fn thresholds(&self, operations: &Operations) -> Vec<Threshold> {
        let limit = |(number, durations): (&u32, &Sketch)| {
            let Operation { service, name, .. } = operations.list.get(*number as usize)?;
            let median = durations.quantile_ns(0.5)?;
            Some(Threshold {
                what: format!("{service} {name}").trim().to_owned(),
                from: threshold_ns(durations)?,
                median: Some(median),
                slow: None,
                requests: durations.count(),
            })
        };
        let mut limits: Vec<Threshold> = self.durations.iter().filter_map(limit).collect();
        limits.order_by(|a, b| b.requests.cmp(&a.requests).then_with(|| a.what.cmp(&b.what)));
        limits.truncate(MAX_LIMITS);
        limits
    }

    /// Finds the operation that most exceeded its baseline.
    fn reason(&self, request: &Request, operations: &Operations) -> Option<Reason> {
        let normal = self.normal.get(&request.operation).copied().unwrap_or(0).max(1);
        let baseline_ns = |operation: u32| {
            self.work.get(&(request.operation, operation)).copied().unwrap_or(0) / normal
        };
        let excess_ns = |work: &super::requests::OperationTime| {
            work.ns.saturating_sub(baseline_ns(work.operation))
        };
        let dominant = request.work.iter().max_by_key(|work| excess_ns(work))?;
        let operation = operations.list.get(dominant.operation as usize)?;
        let Operation { service, name, .. } = operation;
        // The same name as in `raftlens slow`.
        let what = format!("{service} {name}").trim().to_owned();
        let [took, baseline, whole] =
            [dominant.ns, baseline_ns(dominant.operation), request.duration_ns].map(write_duration);
        // The sentence already implies a single call.
        let calls = (dominant.calls > 1)
            .then(|| format!("{} calls of {name}, {took} on the critical path", dominant.calls));
        Some(Reason {
            // In a file, `raftlens slow` has a finding for anything but the tail.
            is_tail: self.is_analyzed,
            cause: format!("slow {service} {name}"),
            title: what.clone(),
            sentence: format!("{what}: {took} self time of {whole} (baseline {baseline})"),
            evidence: calls.into_iter().collect(),
            next: format!("check the attributes, events and process of {name}"),
        })
    }
}

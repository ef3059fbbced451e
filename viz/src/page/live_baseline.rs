//! Tells the slow requests of a service on a live page, by a running median of each root operation.

use std::sync::Arc;

use foldhash::HashMap;
use raftlens_tracer::analysis::details::Sketch;
use raftlens_tracer::sorting::Order as _;
use raftlens_tracer::write_duration;

use super::operations::{Operation, Operations};
use super::reasons::Reason;
use super::requests::Request;
use crate::page::document::Threshold;

/// A request is slow if it took this multiple of its kind's baseline, and at least [`MIN_NS`].
const SLOW_FACTOR: u64 = 3;

/// Minimum duration of a slow request, in nanoseconds.
const MIN_NS: u64 = 1_000_000;

/// Minimum number of requests of a kind for a baseline.
const MIN_BASELINE_SAMPLES: u64 = 8;

/// Maximum number of request kinds whose thresholds are reported.
const MAX_LIMITS: usize = 50;

/// The baseline over all requests so far.
#[derive(Clone, Debug, Default)]
pub(super) struct LiveBaseline {
    /// Request durations per operation.
    durations: HashMap<u32, Sketch>,
    /// Critical-path nanoseconds in normal requests, by root operation and callee.
    work: HashMap<(u32, u32), u64>,
    /// Number of those normal requests.
    normal: HashMap<u32, u64>,
}

/// Returns the slow threshold for these durations, if there are enough of them.
fn threshold_ns(durations: &Sketch) -> Option<u64> {
    let median_ns =
        durations.quantile_ns(0.5).filter(|_| durations.count() >= MIN_BASELINE_SAMPLES)?;
    Some(median_ns.saturating_mul(SLOW_FACTOR).max(MIN_NS))
}

impl LiveBaseline {
    /// Adds new requests, and classifies those other than Raft reads and writes.
    pub(super) fn classify(&mut self, requests: &mut [Request], operations: &Operations) {
        for request in requests.iter().filter(|request| !request.is_raft) {
            self.durations.entry(request.operation).or_default().add(request.duration_ns);
        }

        for request in requests.iter_mut().filter(|request| !request.is_raft) {
            let threshold_ns = self.durations.get(&request.operation).and_then(threshold_ns);
            request.is_slow = threshold_ns.is_some_and(|ns| request.duration_ns >= ns);
            if request.is_slow {
                continue;
            }
            *self.normal.entry(request.operation).or_default() += 1;
            for work in &request.work {
                *self.work.entry((request.operation, work.operation)).or_default() += work.ns;
            }
        }

        for request in requests.iter_mut().filter(|request| !request.is_raft && !request.has_failed)
        {
            request.reason =
                if request.is_slow { self.reason(request, operations).map(Arc::new) } else { None };
        }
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
            is_tail: false,
            at_fault: Vec::new(),
            cause: format!("slow {service} {name}"),
            title: what.clone(),
            sentence: format!("{what}: {took} self time of {whole} (baseline {baseline})"),
            evidence: calls.into_iter().collect(),
            next: format!("check the attributes, events and process of {name}"),
        })
    }
}

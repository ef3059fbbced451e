//! Thread-safe forwarding statistics.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use raftlens_net::internal::receiver::Signal;

use super::causes::Cause;

/// Cardinality limit for causes; any further ones share a single counter.
const MAX_CAUSES: usize = 500;
/// Consecutive rejections that make the forwarder unhealthy; one invalid request does not.
const UNHEALTHY_REJECTIONS: u64 = 3;
/// Rejections stop counting against health after this long. A readiness probe cuts off the traffic
/// that could otherwise show a recovery.
const UNHEALTHY_FOR: Duration = Duration::from_secs(60);

/// A snapshot of the forwarding statistics.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct ForwardCounts {
    /// Statistics per signal.
    pub signals: BTreeMap<Signal, SignalCounts>,
    /// Slow and failed requests by cause, if [`Forwarding::explains`] is set.
    ///
    /// [`Forwarding::explains`]: super::Forwarding::explains
    pub causes: Vec<CauseCount>,
    /// Current findings about slow requests, strongest first; enabled by the same setting.
    pub ongoing: Vec<Ongoing>,
    /// Requests dropped by sampling, per operation, if [`Forwarding::keep`] is set.
    ///
    /// [`Forwarding::keep`]: super::Forwarding::keep
    pub let_go: Vec<DroppedCount>,
}

/// A currently active cause of slow requests.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Ongoing {
    /// Stable identifier of the cause: an operation, or an attribute with its value.
    pub cause: String,
    /// One-sentence description, with counts.
    pub sentence: String,
    /// Start of the first affected request, in nanoseconds since the Unix epoch.
    pub since_ns: u64,
}

/// Requests of one operation that sampling dropped.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub struct DroppedCount {
    /// Service and span name.
    pub operation: String,
    /// Number of requests.
    pub requests: u64,
}

/// Requests with the same cause.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub struct CauseCount {
    /// `slow` or `failed`.
    pub verdict: &'static str,
    /// Service and name of the root span.
    pub operation: String,
    /// The cause: an operation, or an attribute with its value.
    pub cause: String,
    /// Number of requests.
    pub requests: u64,
}

/// Forwarding statistics of one signal.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct SignalCounts {
    /// Export requests that the backend accepted.
    pub requests: u64,
    /// Spans in accepted requests.
    pub spans: u64,
    /// Spans that the backend rejected in partial success responses.
    pub rejected_spans: u64,
    /// Export requests that the backend rejected permanently.
    pub refused_requests: u64,
    /// Spans in permanently rejected requests.
    pub refused_spans: u64,
    /// Number of retries.
    pub retries: u64,
    /// Spans queued on disk.
    pub waiting_spans: u64,
    /// Bytes queued on disk.
    pub waiting_bytes: u64,
    /// Queued bytes lost to corruption.
    pub damaged_bytes: u64,
    /// The error that currently blocks forwarding, if any.
    pub stopped_by: Option<String>,
    /// Message of the latest rejection or partial success.
    pub last_refusal: Option<String>,
    /// Exports rejected as a whole since the backend last accepted data.
    pub consecutive_rejections: u64,
    /// Whether the sender has panicked, which is a bug. Requests stay queued until a restart.
    pub has_crashed: bool,
    pub(super) rejected_at: Option<Instant>,
}

impl SignalCounts {
    /// Whether the backend accepted the latest export.
    pub fn is_backend_up(&self) -> bool {
        self.stopped_by.is_none() && self.consecutive_rejections == 0
    }

    /// Whether data is being lost because the backend rejects every export.
    pub(super) fn rejects_everything(&self, now: Instant) -> bool {
        let never_accepted = self.spans == 0;
        self.consecutive_rejections >= if never_accepted { 1 } else { UNHEALTHY_REJECTIONS }
            && self.rejected_at.is_some_and(|at| now.duration_since(at) < UNHEALTHY_FOR)
    }
}

/// Live counters of one signal.
#[derive(Debug, Default)]
pub(super) struct SignalCounters(Mutex<SignalCounts>);

impl SignalCounters {
    pub(super) fn lock(&self) -> MutexGuard<'_, SignalCounts> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Counts an accepted export. `spans` is 0 for other signals, whose `rejected` counts items.
    pub(super) fn accept(&self, requests: u64, spans: u64, rejected: u64, message: String) {
        let rejected = if spans > 0 { rejected.min(spans) } else { rejected };
        let mut counts = self.lock();
        counts.requests += requests;
        counts.spans += spans.saturating_sub(rejected);
        counts.rejected_spans = counts.rejected_spans.saturating_add(rejected);
        counts.stopped_by = None;
        if spans > 0 && rejected == spans {
            counts.consecutive_rejections += 1;
            counts.rejected_at = Some(Instant::now());
        } else {
            counts.consecutive_rejections = 0;
        }
        if !message.is_empty() {
            counts.last_refusal = Some(message);
        }
    }

    /// Counts a permanently rejected export.
    pub(super) fn reject(&self, spans: u64, message: String) {
        let mut counts = self.lock();
        counts.refused_requests += 1;
        counts.refused_spans += spans;
        counts.consecutive_rejections += 1;
        counts.rejected_at = Some(Instant::now());
        counts.last_refusal = Some(message);
        counts.stopped_by = None;
    }

    /// Counts a failure that will be retried.
    pub(super) fn retry(&self, message: String) {
        let mut counts = self.lock();
        counts.retries += 1;
        counts.stopped_by = Some(message);
    }
}

/// Live request counters per cause.
#[derive(Debug, Default)]
pub(super) struct CauseCounts(Mutex<BTreeMap<(&'static str, String, String), u64>>);

impl CauseCounts {
    fn counts(&self) -> MutexGuard<'_, BTreeMap<(&'static str, String, String), u64>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn count(&self, cause: &Cause) {
        let mut counts = self.counts();
        let mut key = (cause.verdict, cause.operation.clone(), cause.what.clone());
        if counts.len() >= MAX_CAUSES && !counts.contains_key(&key) {
            key = (cause.verdict, "others".to_owned(), "others".to_owned());
        }
        *counts.entry(key).or_default() += 1;
    }

    pub(super) fn all(&self) -> Vec<CauseCount> {
        let counts = self.counts();
        let count =
            |((verdict, operation, cause), requests): (&(&'static str, String, String), &u64)| {
                let (operation, cause) = (operation.clone(), cause.clone());
                CauseCount { verdict, operation, cause, requests: *requests }
            };
        counts.iter().map(count).collect()
    }
}

/// Live counters of requests dropped by sampling.
#[derive(Debug, Default)]
pub(super) struct DroppedCounters(Mutex<BTreeMap<String, u64>>);

impl DroppedCounters {
    fn counts(&self) -> MutexGuard<'_, BTreeMap<String, u64>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn count(&self, operation: &str) {
        let mut counts = self.counts();
        let is_known = counts.contains_key(operation) || counts.len() < MAX_CAUSES;
        let operation = if is_known { operation } else { "others" };
        match counts.get_mut(operation) {
            Some(count) => *count += 1,
            None => drop(counts.insert(operation.to_owned(), 1)),
        }
    }

    pub(super) fn all(&self) -> Vec<DroppedCount> {
        let count = |(operation, requests): (&String, &u64)| DroppedCount {
            operation: operation.clone(),
            requests: *requests,
        };
        self.counts().iter().map(count).collect()
    }
}

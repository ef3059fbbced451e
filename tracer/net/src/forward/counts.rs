//! Thread-safe forwarding statistics.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use super::causes::Cause;
use crate::receiver::Signal;

/// Cardinality limit for causes; any further ones share a single counter.
const MAX_CAUSES: usize = 500;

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
    pub let_go: Vec<LetGoCount>,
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
pub struct LetGoCount {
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
}

/// Live counters of one signal.
#[derive(Debug, Default)]
pub(super) struct SignalCounters(Mutex<SignalCounts>);

impl SignalCounters {
    pub(super) fn now(&self) -> MutexGuard<'_, SignalCounts> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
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

    pub(super) fn all(&self) -> Vec<LetGoCount> {
        let count = |(operation, requests): (&String, &u64)| LetGoCount {
            operation: operation.clone(),
            requests: *requests,
        };
        self.counts().iter().map(count).collect()
    }
}

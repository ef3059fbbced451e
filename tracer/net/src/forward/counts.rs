//! What became of the requests that were to go on, counted from any thread.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use super::causes::Cause;
use crate::receiver::Signal;

/// Causes that are counted by themselves; further ones are counted together.
const MAX_CAUSES: usize = 500;

/// How forwarding goes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct ForwardCounts {
    /// What became of each signal that came.
    pub signals: BTreeMap<Signal, SignalCounts>,
    /// Requests that were slow or failed, by their causes, if [`Forwarding::explains`] asks for them.
    ///
    /// [`Forwarding::explains`]: super::Forwarding::explains
    pub causes: Vec<CauseCount>,
    /// What slow requests have in common at the moment, the strongest reason first; asked for in the same
    /// way.
    pub ongoing: Vec<Ongoing>,
    /// Requests that were let go, by what was asked for, if [`Forwarding::keep`] says so.
    ///
    /// [`Forwarding::keep`]: super::Forwarding::keep
    pub let_go: Vec<LetGoCount>,
}

/// A reason why requests are slow at the moment.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Ongoing {
    /// What it is, in words that stay the same: an operation, or an attribute with its value.
    pub cause: String,
    /// The reason in a sentence, with counts.
    pub sentence: String,
    /// When the first of these requests began, in nanoseconds since 1970.
    pub since_ns: u64,
}

/// Requests for the same thing that were let go.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub struct LetGoCount {
    /// A service, and the name of its span.
    pub operation: String,
    /// How many requests.
    pub requests: u64,
}

/// Requests with the same cause.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub struct CauseCount {
    /// `slow` or `failed`.
    pub verdict: &'static str,
    /// What was asked for: a service, and the name of its span.
    pub operation: String,
    /// What made it so: an operation, or an attribute with its value.
    pub cause: String,
    /// How many requests.
    pub requests: u64,
}

/// What became of one signal.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct SignalCounts {
    /// Requests that the backend has taken.
    pub requests: u64,
    /// Spans in them.
    pub spans: u64,
    /// Spans that the backend left out of requests that it took.
    pub rejected_spans: u64,
    /// Requests that the backend refused for good.
    pub refused_requests: u64,
    /// Spans in them.
    pub refused_spans: u64,
    /// Requests that were sent again.
    pub retries: u64,
    /// Spans that wait on disk.
    pub waiting_spans: u64,
    /// What waits on disk, in bytes.
    pub waiting_bytes: u64,
    /// Bytes on disk that could not be read any more.
    pub damaged_bytes: u64,
    /// Why the backend takes nothing at the moment, if that is so.
    pub stopped_by: Option<String>,
    /// What was said of the last request that was refused, or taken in part.
    pub last_refusal: Option<String>,
}

/// The counts of one signal while they grow.
#[derive(Debug, Default)]
pub(super) struct Counting(Mutex<SignalCounts>);

impl Counting {
    pub(super) fn now(&self) -> MutexGuard<'_, SignalCounts> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Requests by their causes, while they grow.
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

/// Requests that were let go, while they grow.
#[derive(Debug, Default)]
pub(super) struct LetGoCounts(Mutex<BTreeMap<String, u64>>);

impl LetGoCounts {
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

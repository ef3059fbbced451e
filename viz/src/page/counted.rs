//! The counts of all requests of a database or a large file, of which the page holds a sample. The
//! heatmap and the counts per cause cover all requests.

use std::collections::BTreeMap;

use raftlens_analysis::internal::analysis::TraceSummary;
use raftlens_tracer::analysis::Analysis;

use super::Page;
use super::content::Content;
use super::document::RequestCounts;

/// A heatmap bucket: requests with similar start time and duration.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CountedRequests {
    /// Start time, in nanoseconds since the Unix epoch.
    pub start_ns: u64,
    /// Duration, in nanoseconds.
    pub took_ns: u64,
    /// Number of requests.
    pub requests: u64,
}

impl Page {
    /// Shows the analysis of a sample of the requests counted in `all`.
    pub fn show_counted(&mut self, sample: Analysis, all: Vec<CountedRequests>) {
        self.change().request_counts = all;
        self.show(sample);
    }
}

/// The number of buckets along the time axis, and per doubling of the duration. Both are finer than the
/// cells of the heatmap on a laptop.
const TIME_BUCKETS: u64 = 1_000;
const BUCKETS_PER_OCTAVE: f64 = 6.0;

/// Counts traces by their start and duration. The first of each bucket stands for the others.
pub(super) fn count(traces: &[TraceSummary]) -> Vec<CountedRequests> {
    let starts = || traces.iter().map(|trace| trace.start_ns);
    let Some((first_ns, last_ns)) = starts().min().zip(starts().max()) else { return Vec::new() };
    let width_ns = (last_ns - first_ns) / TIME_BUCKETS + 1;

    let mut buckets = BTreeMap::new();
    for trace in traces {
        let row = ((trace.duration_ns as f64).log2() * BUCKETS_PER_OCTAVE) as u32;
        let empty =
            CountedRequests { start_ns: trace.start_ns, took_ns: trace.duration_ns, requests: 0 };
        buckets.entry(((trace.start_ns - first_ns) / width_ns, row)).or_insert(empty).requests += 1;
    }
    buckets.into_values().collect()
}

impl Content {
    /// Returns the counts of all requests, with times relative to `base_ns`.
    pub(super) fn counted(&self, base_ns: u64) -> Option<RequestCounts> {
        let mut counted = RequestCounts::default();
        for bucket in &self.request_counts {
            counted.at.push(bucket.start_ns.saturating_sub(base_ns));
            counted.took.push(bucket.took_ns);
            counted.requests.push(bucket.requests);
        }
        (!self.request_counts.is_empty()).then_some(counted)
    }
}

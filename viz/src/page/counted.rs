//! Request counts aggregated by a database, of which the page holds a sample. The heatmap and the
//! counts per cause cover all requests.

use raftlens_tracer::analysis::details::Totals;
use raftlens_tracer::analysis::{Analysis, Options};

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
    /// Adds analyzed traces that are a sample of the requests counted in `all`.
    pub fn add_counted(&mut self, explained: Totals, all: Vec<CountedRequests>) {
        self.change().request_counts = all;
        self.show(Analysis::from_totals(explained, &Options::embedded()));
    }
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

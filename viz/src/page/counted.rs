//! Request counts aggregated by a database, of which the page holds a sample. The heatmap and the
//! counts per cause cover all requests.

use raftlens_tracer::explain::Explained;

use super::document::Counted;
use super::{Page, answers};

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
    pub fn add_counted(&mut self, mut explained: Explained, all: Vec<CountedRequests>) {
        let traces = explained.whole.take().unwrap_or_default();
        self.answer(answers::of(&explained));
        self.all = all;
        self.show(traces, true);
    }

    /// Returns the counts of all requests, with times relative to `base_ns`.
    pub(super) fn counted(&self, base_ns: u64) -> Option<Counted> {
        let mut counted = Counted::default();
        for it in &self.all {
            counted.at.push(it.start_ns.saturating_sub(base_ns));
            counted.took.push(it.took_ns);
            counted.requests.push(it.requests);
        }
        (!self.all.is_empty()).then_some(counted)
    }
}

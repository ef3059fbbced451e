//! The duration of every request, which makes the number of slow ones exact beside a sample.

use std::collections::BTreeMap;

use raftlens_analysis::internal::detect::OperationName;

/// Maximum number of durations: 16 MiB. Beyond it, the count is estimated from the sample.
const MAX_REQUESTS: usize = 1 << 21;

/// Durations in nanoseconds, by the [identity](OperationName::identity) of their root operation.
pub(crate) type Durations = BTreeMap<(String, String), Vec<u64>>;

/// The durations so far, by the ID of their root operation.
#[derive(Debug, Default)]
pub(crate) struct ExtractedCensus {
    durations_ns: BTreeMap<u32, Vec<u64>>,
    count: usize,
    is_incomplete: bool,
}

impl ExtractedCensus {
    /// Adds a request that stands for `weight` requests.
    pub(crate) fn add(&mut self, root: u32, duration_ns: u64, weight: f64) {
        self.count += 1;
        self.is_incomplete |= self.count > MAX_REQUESTS || weight != 1.0;
        if self.is_incomplete {
            return self.durations_ns.clear();
        }
        self.durations_ns.entry(root).or_default().push(duration_ns);
    }

    /// Returns all durations, or none. IDs are indices into `operations`.
    pub(crate) fn finish(self, operations: &[OperationName]) -> Durations {
        let mut all = Durations::new();
        for (root, mut durations_ns) in self.durations_ns {
            if let Some(operation) = operations.get(root as usize) {
                all.entry(operation.identity()).or_default().append(&mut durations_ns);
            }
        }
        all
    }
}

//! Finds the first request of each operation in each process, which a cold start makes slow.

use std::collections::HashMap;

use foldhash::fast::RandomState;

use super::row::Row;

/// Maximum number of pairs of a process and an operation: about 2 MiB.
const MAX_PAIRS: usize = 1 << 16;

/// The earliest start, in nanoseconds since the Unix epoch, by process fingerprint and operation id.
#[derive(Debug, Default)]
pub(crate) struct FirstRequests(HashMap<(u64, u32), u64, RandomState>);

impl FirstRequests {
    /// Adds a request. It needs every one: the first of a sample is not the first.
    pub(crate) fn add(&mut self, process: u64, operation: u32, start_ns: u64) {
        if let Some(first_ns) = self.0.get_mut(&(process, operation)) {
            *first_ns = start_ns.min(*first_ns);
        } else if self.0.len() < MAX_PAIRS {
            self.0.insert((process, operation), start_ns);
        }
    }

    /// Whether a row, whose operations have not been renumbered, is such a first request.
    pub(crate) fn has(&self, row: &Row) -> bool {
        let Some(root) = row.calls.first() else { return false };
        self.0.get(&(row.process_of(root), row.root)) == Some(&row.start_ns)
    }
}

//! Appends received export requests to the forwarding queues, within their shared size limit.

use std::collections::BTreeMap;
use std::io::{self, ErrorKind};
use std::sync::Arc;

use raftlens_net::internal::receiver::{ForwardSink, Request, Signal};

use super::queue::{Queue, disk_bytes};

/// Write side of the queues; committed requests are on disk.
#[derive(Debug)]
pub(super) struct QueueInput {
    /// The queue of each signal, and the requests staged for the next commit.
    queues: BTreeMap<Signal, (Arc<Queue>, Vec<Request>)>,
    staged_bytes: usize,
    /// Limit on the total size of all segment files, in bytes.
    max_bytes: u64,
    /// Whether to fsync each write before it is acknowledged.
    is_synced: bool,
}

impl QueueInput {
    pub(super) fn new(
        queues: impl IntoIterator<Item = (Signal, Arc<Queue>)>,
        max_bytes: u64,
        is_synced: bool,
    ) -> Self {
        let queues = queues.into_iter().map(|(signal, queue)| (signal, (queue, Vec::new())));
        QueueInput { queues: queues.collect(), staged_bytes: 0, max_bytes, is_synced }
    }

    /// A quarter of the limit is reserved for traces, so that a stalled backend for logs or metrics
    /// does not block them.
    fn fits(&self) -> bool {
        let (mut total, mut others, mut has_others) = (0, 0, false);
        for (signal, (queue, staged)) in &self.queues {
            let mut bytes = queue.file_bytes();
            for request in staged {
                bytes += disk_bytes(request);
            }
            total += bytes;
            if *signal != Signal::Traces {
                others += bytes;
                has_others |= !staged.is_empty();
            }
        }
        total <= self.max_bytes && (!has_others || others <= self.max_bytes / 4 * 3)
    }

    /// Frees the disk space of queues that are fully delivered.
    fn reclaim(&self) {
        for (queue, _) in self.queues.values() {
            // A failure shows as the full queue or disk that led here.
            let _ = queue.reclaim();
        }
    }
}

impl ForwardSink for QueueInput {
    /// Drops requests for a signal that has no destination.
    fn stage(&mut self, signal: Signal, request: Request) {
        if let Some((_, staged)) = self.queues.get_mut(&signal) {
            self.staged_bytes += request.body.len();
            staged.push(request);
        }
    }

    fn staged_bytes(&self) -> usize {
        self.staged_bytes
    }

    fn has_capacity(&self) -> bool {
        self.fits() || {
            self.reclaim();
            self.fits()
        }
    }

    fn clear(&mut self) {
        self.queues.values_mut().for_each(|(_, staged)| staged.clear());
        self.staged_bytes = 0;
    }

    fn commit(&mut self) -> io::Result<()> {
        let append = |(queue, staged): &(Arc<Queue>, Vec<Request>)| {
            queue.append(staged, self.is_synced).or_else(|error| {
                if !matches!(error.kind(), ErrorKind::StorageFull | ErrorKind::QuotaExceeded) {
                    return Err(error);
                }
                self.reclaim();
                queue.append(staged, self.is_synced)
            })
        };
        let result =
            self.queues.values().filter(|(_, staged)| !staged.is_empty()).try_for_each(append);
        self.clear();
        result
    }
}

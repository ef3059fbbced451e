//! A ring buffer of the slow activity of a store's Raft threads, used to attribute mailbox waits.
//!
//! A poller records each slow region poll and each slow disk write. When a command or message is
//! dequeued, its wait is split by these intervals into disk I/O, polling, and a remainder in which
//! no thread was scheduled. The spans `propose` and `step` record the split as `wait.disk_ns`,
//! `wait.poller_ns` and `poller.region_id`.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use crate::clock::Instant;
use crate::ids::RegionId;

/// Shorter intervals cannot explain a slow read and are not recorded.
const MIN_LENGTH: Duration = Duration::from_micros(20);
/// Capacity of the ring buffer, in intervals.
const CAPACITY: usize = 256;

/// The activity of a Raft thread.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Work {
    /// Handling a region's messages.
    Region(RegionId),
    /// The rest of a round: collecting Readies, and sending their messages.
    Round,
    /// Waiting for a disk write.
    Disk,
}

#[derive(Clone, Copy, Debug)]
struct Interval {
    work: Work,
    from: Instant,
    to: Instant,
}

/// The recorded intervals of all Raft threads of one store, shared by its clones.
#[derive(Clone, Debug, Default)]
pub struct ThreadLog(Arc<Mutex<VecDeque<Interval>>>);

/// The breakdown of a wait for a Raft thread. The remainder is time in which none was running.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct WaitParts {
    /// Time that the threads waited for the disk.
    pub(crate) disk: Duration,
    /// Time that the threads spent polling regions.
    pub(crate) poller: Duration,
    /// The region with the largest share of `poller`.
    pub(crate) region: Option<RegionId>,
}

impl ThreadLog {
    /// Records an interval of activity.
    pub(crate) fn note(&self, work: Work, from: Instant, to: Instant) {
        if to.saturating_since(from) < MIN_LENGTH {
            return;
        }
        // A panic cannot leave a partial entry.
        let mut intervals = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if intervals.len() == CAPACITY {
            intervals.pop_front();
        }
        intervals.push_back(Interval { work, from, to });
    }

    /// Attributes a wait. Where intervals overlap, the one that started first gets the time.
    pub(crate) fn split(&self, from: Instant, to: Instant) -> WaitParts {
        let mut parts = WaitParts::default();
        if to.saturating_since(from) < MIN_LENGTH {
            return parts;
        }
        let mut met: Vec<Interval> = {
            let intervals = self.0.lock().unwrap_or_else(PoisonError::into_inner);
            intervals.iter().filter(|note| note.to > from && note.from < to).copied().collect()
        };
        met.sort_by_key(|note| note.from);
        let (mut at, mut longest) = (from, Duration::ZERO);
        for note in met {
            let taken = note.to.min(to).saturating_since(note.from.max(at));
            at = at.max(note.to.min(to));
            match note.work {
                Work::Disk => parts.disk += taken,
                Work::Round => parts.poller += taken,
                Work::Region(region) => {
                    parts.poller += taken;
                    if taken > longest {
                        (longest, parts.region) = (taken, Some(region));
                    }
                }
            }
        }
        parts
    }
}

impl WaitParts {
    /// Records the breakdown on the span of a dequeued command or message.
    pub(crate) fn record(&self, span: &tracing::Span) {
        if span.is_disabled() {
            return;
        }
        span.record("wait.disk_ns", self.disk.as_nanos() as i64);
        span.record("wait.poller_ns", self.poller.as_nanos() as i64);
        if let Some(region) = self.region {
            span.record("poller.region_id", region.0 as i64);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(us: u64) -> Instant {
        Instant::from_ns(us * 1000)
    }

    fn us(count: u64) -> Duration {
        Duration::from_micros(count)
    }

    #[test]
    fn wait_is_split_by_concurrent_activity() {
        let log = ThreadLog::default();
        log.note(Work::Region(RegionId(1)), at(0), at(100));
        log.note(Work::Disk, at(150), at(400));
        log.note(Work::Region(RegionId(2)), at(380), at(500));
        log.note(Work::Region(RegionId(3)), at(500), at(510));
        let parts = log.split(at(50), at(1000));
        assert_eq!((parts.poller, parts.disk), (us(50 + 100), us(250)));
        assert_eq!(parts.region, Some(RegionId(2)));
    }

    #[test]
    fn nothing_is_counted_twice_or_beyond_the_wait() {
        let log = ThreadLog::default();
        for _ in 0..3 {
            log.note(Work::Disk, at(0), at(1000));
        }
        assert_eq!(log.split(at(100), at(300)).disk, us(200));
        assert_eq!(log.split(at(1000), at(3000)), WaitParts::default());
        assert_eq!(log.split(at(300), at(100)), WaitParts::default());
    }

    #[test]
    fn only_the_latest_intervals_are_kept() {
        let log = ThreadLog::default();
        for count in 0..CAPACITY as u64 + 1 {
            log.note(Work::Disk, at(count * 100), at(count * 100 + 50));
        }
        assert_eq!(log.split(at(0), at(100)).disk, Duration::ZERO);
        assert_eq!(log.split(at(100), at(200)).disk, us(50));
    }
}

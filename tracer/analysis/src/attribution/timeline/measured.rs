//! The measured gaps between the calls of a Raft loop, for a store that sees only those calls.
//!
//! Such a store sees a message, or the end of an fsync on another thread, only when its loop takes that. A loop that
//! polls on a timer takes each up to one interval late. Its requests show the interval, since their start is known.

use raftlens_model::internal::view::store_facts::ThreadTimes;
use raftlens_model::internal::view::{Key, SpanView};
use raftlens_model::sketch::Sketch;

use super::keep_latest;
use super::store::MIN_SLOW_NS;
use crate::prepare::roles::Role;
use crate::stats::periods::{Period, length, overlap};

/// Maximum number of stalls that are compared with an activity. One gap has a stall for each dump.
const MAX_COMPARED: usize = 8;

/// Minimum number of requests whose median wait shows a poll interval.
const MIN_REQUESTS: u64 = 10;

/// The gaps of one store. Times are in nanoseconds since the Unix epoch.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Measured {
    stalls: Vec<MeasuredStall>,
    steps: Vec<Unseen>,
    /// The fsyncs and applies that ran on other threads.
    reports: Vec<Unseen>,
    /// The times for which a Raft loop that did nothing else left a request waiting.
    pub(super) idle_waits: Sketch,
    /// The times from a call of Raft until the response of another store.
    round_trips: Sketch,
}

/// A stall with the times of its thread. Sorts by its end.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct MeasuredStall {
    end_ns: u64,
    start_ns: u64,
    cpu_ns: u64,
    run_queue_ns: Option<u64>,
}

/// The time in which the Raft loop took no input, before it took one. Sorts by its end.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Unseen {
    end_ns: u64,
    length_ns: u64,
}

impl Measured {
    /// Adds a span of the store.
    pub(super) fn add<'a>(&mut self, span: impl SpanView<'a>, role: Role) {
        let at_ns = span.start_ns();
        if let Some(length_ns) = span.unseen_ns() {
            let list = if role == Role::Step { &mut self.steps } else { &mut self.reports };
            list.push(Unseen { end_ns: span.end_ns(), length_ns });
        }

        // A leader names the voter of its last ack, and a follower always asks its leader.
        let is_follower = || span.text(Key::Role).is_some_and(|role| *role == *"follower");
        if role.is_attempt()
            && let Some(queued_ns) = span.nanoseconds(Key::Mailbox)
            && (span.has(Key::MessageFrom) || is_follower())
        {
            self.round_trips.add(span.duration_ns().saturating_sub(queued_ns));
        }

        if role == Role::Stall
            && let Some(ThreadTimes { cpu_ns, run_queue_ns, .. }) = span.thread_times()
        {
            let start_ns = at_ns.saturating_sub(span.nanoseconds(Key::Mailbox).unwrap_or(0));
            self.stalls.push(MeasuredStall { end_ns: at_ns, start_ns, cpu_ns, run_queue_ns });
        }
    }

    /// Sorts the entries, and keeps at most `limit` of each kind.
    pub(super) fn settle(&mut self, limit: usize) {
        keep_latest(&mut self.stalls, limit);
        keep_latest(&mut self.steps, limit);
        keep_latest(&mut self.reports, limit);
    }

    /// Whether the store takes its messages out of a queue that it does not see.
    pub(super) fn has_unseen_queue(&self) -> bool {
        !self.steps.is_empty()
    }

    /// Returns the interval at which the loop polls its queue, in nanoseconds; `None` if too few show it.
    pub(super) fn poll_interval_ns(&self) -> Option<u64> {
        if self.idle_waits.count() < MIN_REQUESTS {
            return None;
        }
        let of_requests_ns = self.idle_waits.quantile_ns(0.5)?.saturating_mul(2);

        // A loop that takes a response sooner does not poll, and has held those requests for a batch.
        Some(of_requests_ns.min(self.round_trips.quantile_ns(0.5).unwrap_or(u64::MAX)))
    }

    /// Returns for how many nanoseconds the report of the work that ended at `end_ns` can have waited.
    pub(super) fn unseen_report_ns(&self, end_ns: u64) -> Option<u64> {
        let position = self.reports.binary_search_by_key(&end_ns, |report| report.end_ns).ok()?;
        Some(self.reports[position].length_ns)
    }

    /// Returns the stall that covers most of a period, with the times of its thread.
    pub(crate) fn stall(&self, period: &Period) -> Option<(Period, ThreadTimes)> {
        let middle_ns = period.start + length(period) / 2;
        let later = &self.stalls[self.stalls.partition_point(|stall| stall.end_ns <= middle_ns)..];
        let covers =
            |it: &&MeasuredStall| overlap(&(it.start_ns..it.end_ns), period) > length(period) / 2;

        let MeasuredStall { end_ns, start_ns, cpu_ns, run_queue_ns } =
            *later.iter().take(MAX_COMPARED).find(covers)?;
        Some((start_ns..end_ns, ThreadTimes { cpu_ns, run_queue_ns, ..ThreadTimes::default() }))
    }

    /// Returns the nanoseconds of a message's `delay` that passed before the loop's previous input. In the rest, it
    /// may have waited in a queue of the store.
    pub(super) fn in_transit_ns(&self, delay: &Period) -> u64 {
        // A response counts as arrived when its request is confirmed, just after its step.
        let before = &self.steps[..self.steps.partition_point(|step| step.end_ns <= delay.end)];
        let step = before.last().filter(|step| delay.end - step.end_ns < MIN_SLOW_NS);
        length(delay).saturating_sub(step.map_or(0, |step| step.length_ns))
    }
}

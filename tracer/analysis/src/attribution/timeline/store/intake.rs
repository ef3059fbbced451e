//! Decides what the waits of requests and the reports of other threads say about the Raft loop of a store.

use super::{Activity, ActivityKind, MIN_BUSY_INPUTS, MIN_SLOW_NS, Timeline, ending_in, inner};
use crate::attribution::timeline::keep_latest;
use crate::stats::periods::{self, Period, length};

impl Timeline {
    /// Makes activities of the applies that the drop-in `RawNode` has recorded as stalls too. Those ran on the Raft
    /// loop, whatever that did next.
    pub(super) fn add_applies_on_loop(&mut self, limit: usize) {
        if !self.measured.has_unseen_queue() {
            return;
        }

        let is_stall_too = |apply: &&Activity| {
            let is_near =
                |one_ns: u64, other_ns: u64| one_ns.abs_diff(other_ns) <= apply.length_ns() / 20;
            ending_in(&self.activities, &apply.period()).any(|activity| {
                activity.kind == ActivityKind::Stall
                    && is_near(activity.start_ns, apply.start_ns)
                    && is_near(activity.end_ns, apply.end_ns)
            })
        };
        let on_loop = Vec::from_iter(self.applies.iter().filter(is_stall_too).cloned());

        self.activities.extend(on_loop);
        keep_latest(&mut self.activities, limit);
    }

    /// Decides what the waits of requests say about the Raft thread.
    ///
    /// A store may hold a request for a batch, or poll its mailbox on a timer. If it records its stalls, a wait is
    /// therefore no sign of one. It can only show a thread that was busy with the queue before it. A batch is taken
    /// at once.
    pub(super) fn sort_request_waits(&mut self) {
        let mut waits = std::mem::take(&mut self.request_waits);
        if !self.seen.has_stalls() {
            return self.backlogs.append(&mut waits);
        }

        // In the mailbox of a single Raft group, no request overtakes another.
        let has_one_mailbox = self.regions.is_none_or(|(lowest, highest)| lowest == highest);
        waits.sort_unstable_by_key(|wait| wait.end);
        for wait in &waits {
            self.add_idle_wait(wait);

            let during = inner(wait);
            let taken_before = |at_ns| waits.partition_point(|other| other.end < at_ns);
            let ahead = taken_before(during.end) - taken_before(during.start);
            let is_overtaken = has_one_mailbox && self.has_prompt_request(&during);
            if ahead >= MIN_BUSY_INPUTS && !is_overtaken {
                self.queues.push(wait.clone());
            }
        }
    }

    /// Counts the wait of a request towards the poll interval of the store.
    fn add_idle_wait(&mut self, wait: &Period) {
        if !self.measured.has_unseen_queue() {
            return;
        }

        // A loop that was at work shows no interval.
        let mut work = ending_in(&self.activities, wait).chain(ending_in(&self.applies, wait));
        let is_on_loop = |it: &Activity| self.measured.unseen_report_ns(it.end_ns).is_none();
        if work.any(|activity| {
            is_on_loop(activity) && periods::overlap(&activity.period(), wait) > length(wait) / 2
        }) {
            return;
        }

        // Nor does one that took other inputs meanwhile.
        let idle_ns = if self.handled_count(wait) > 0 { 0 } else { length(wait) };
        self.measured.idle_waits.add(idle_ns);
    }

    /// Removes the fsyncs and applies of other threads that only lasted until the loop's next poll.
    pub(in crate::attribution::timeline) fn forget_unpolled_work(&mut self, poll_interval_ns: u64) {
        // The interval is an estimate, and timers fire late.
        let max_unseen_ns = poll_interval_ns.saturating_add(poll_interval_ns / 2);
        let has_lasted = |work: &Activity| {
            let unseen_ns = self.measured.unseen_report_ns(work.end_ns).unwrap_or(0);
            work.length_ns() >= unseen_ns.min(max_unseen_ns).saturating_add(MIN_SLOW_NS)
        };
        self.activities
            .retain(|activity| activity.kind == ActivityKind::Stall || has_lasted(activity));
        self.applies.retain(has_lasted);
    }

    /// Whether the Raft thread took a request at once during a period.
    pub(in crate::attribution::timeline) fn has_prompt_request(&self, period: &Period) -> bool {
        let next = self.prompt_ns.partition_point(|at_ns| *at_ns < period.start);
        self.prompt_ns.get(next).is_some_and(|at_ns| *at_ns < period.end)
    }
}

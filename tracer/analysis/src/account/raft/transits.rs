//! The slow messages between stores, from the `raft.step` spans of all traces.
//!
//! A write without spans for its own messages used the same links as the reads and heartbeats around
//! it, so their transit times stand in for its own. So does a read that the ack of an append confirmed.

use std::collections::BTreeSet;
use std::ops::Range;

use raftlens_model::SpanKind;
use raftlens_model::assemble::Assembly;
use raftlens_model::view::{Key, SpanSet, SpanView};

use crate::account::raft::node_activity::excess_ns;
use crate::account::raft::stages::sender;
use crate::prepare::roles::{Role, neutral_role};

/// Minimum transit time that is evidence of a slow link, in nanoseconds.
pub(crate) const MIN_SLOW_TRANSIT_NS: u64 = 1_000_000;
/// Maximum number of transits retained; the oldest are evicted.
const MAX_RETAINED: usize = 100_000;
/// Maximum number of transits compared with one wait.
const MAX_COMPARED: usize = 1_000;

/// Slow messages: arrival time, send time, sender and receiver.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Transits(BTreeSet<(u64, u64, i64, i64)>);

impl Transits {
    /// Adds the message that the `raft.step` at index `at` handled, and its response if it was an RPC.
    pub(crate) fn add_step<S: SpanSet>(&mut self, assembly: &Assembly<'_, S>, at: usize) {
        let view = |at| assembly.traces().view(at);
        let (Some(step), Some(cause)) = (view(at), sender(assembly, at).and_then(view)) else {
            return;
        };
        let Some((from, to)) = cause.number(Key::Store).zip(step.number(Key::Store)) else {
            return;
        };
        let ns = |span: S::View<'_>, key| span.nanoseconds(key).unwrap_or(0);
        let caused_ns = match neutral_role(cause.name()) {
            Some(Role::Step) if cause.kind() == SpanKind::Server => cause.end_ns(),
            Some(Role::Step) => cause.start_ns(),
            Some(Role::ReadIndex | Role::Commit) => {
                cause.start_ns().saturating_add(ns(cause, Key::Mailbox))
            }
            Some(Role::Heartbeat) => {
                if !cause.has(Key::ErrorType) {
                    self.add((to, from), step.end_ns()..cause.end_ns());
                }
                cause.start_ns()
            }
            _ => return,
        };
        let sent_ns = caused_ns.saturating_add(ns(step, Key::MessageKept));
        self.add((from, to), sent_ns..step.start_ns().saturating_sub(ns(step, Key::Mailbox)));
    }

    fn add(&mut self, (from, to): (i64, i64), transit: Range<u64>) {
        if from != to && transit.end.saturating_sub(transit.start) >= MIN_SLOW_TRANSIT_NS {
            self.0.insert((transit.end, transit.start, from, to));
            if self.0.len() > MAX_RETAINED {
                self.0.pop_first();
            }
        }
    }

    /// Returns the direction in which slow messages between two stores were in transit for most of the
    /// excess of `wait`, and when the first of them arrived. Only messages that took a quarter of it
    /// count: a write may wait for the previous append and then for its own, a round trip each.
    pub(crate) fn slow_link(
        &self,
        leader: i64,
        follower: i64,
        wait: &Range<u64>,
        typical_ns: u64,
    ) -> Option<((i64, i64), u64)> {
        let length = excess_ns(wait, typical_ns);
        let arrivals = (wait.start, 0, 0, 0)..(wait.end.saturating_add(length), 0, 0, 0);
        let covered = |link: (i64, i64)| {
            let transits = self.0.range(arrivals.clone()).take(MAX_COMPARED);
            let slow = transits.filter(|(arrived_ns, sent_ns, from, to)| {
                (*from, *to) == link && *sent_ns < wait.end && arrived_ns - sent_ns >= length / 4
            });
            let (mut sum_ns, mut until_ns, mut first_ns) = (0, wait.start, None);
            for (arrived_ns, sent_ns, ..) in slow {
                let end_ns = wait.end.min(*arrived_ns);
                sum_ns += end_ns.saturating_sub(until_ns.max(*sent_ns));
                until_ns = end_ns;
                first_ns.get_or_insert(*arrived_ns);
            }
            Some((sum_ns, link, first_ns?))
        };
        let directions = [(leader, follower), (follower, leader)].into_iter().filter_map(covered);
        let (sum_ns, link, arrived_ns) = directions.max()?;
        (sum_ns > length / 2).then_some((link, arrived_ns))
    }
}

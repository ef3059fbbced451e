//! Follows proposals from the core's queue to their response, and matches them with finished writes.
//!
//! A write that returns takes the earliest answered proposal that was dequeued after the write began. If
//! that belongs to another write, the other one began early enough to take this one's in exchange. So
//! every successful write finds a proposal, and two are swapped only if they also return together.

use std::collections::{BTreeMap, VecDeque};

use raftlens_record::internal::Timestamp;

use super::convention::Outcome;
use super::groups::{Group, GroupKey, Groups};

/// Maximum number of proposals in each list; the oldest is dropped first. Those of `client_write_ff` and
/// of membership changes are never taken. A write whose proposal was dropped has no breakdown.
const MAX_PROPOSALS: usize = 16_384;

/// The writes of all groups.
#[derive(Debug, Default)]
pub(super) struct Writes {
    logs: BTreeMap<GroupKey, Log>,
    /// The proposals whose response is on its way, by the time of their dequeuing and a serial number.
    answered: BTreeMap<(Timestamp, u64), Outcome>,
    serial: u64,
}

/// The unanswered writes of one group.
#[derive(Debug, Default)]
struct Log {
    /// In the order of the log.
    proposals: VecDeque<Proposal>,
    /// How many of the first proposals are committed.
    committed: usize,
    /// When the core last dequeued a write, unless it has accepted that.
    undecided: Option<Timestamp>,
    /// When it dequeued the last write before that one which it did not accept.
    refused: Option<Timestamp>,
}

#[derive(Debug)]
struct Proposal {
    dequeued: Timestamp,
    /// openraft 0.9 reports it only after the leader's flush.
    index: Option<u64>,
    outcome: Outcome,
}

impl Log {
    fn pop_front(&mut self) -> Option<Proposal> {
        self.committed = self.committed.saturating_sub(1);
        self.proposals.pop_front()
    }
}

impl Writes {
    pub(super) fn on_dequeued(&mut self, key: GroupKey, now: Timestamp) {
        let log = self.logs.entry(key).or_default();
        log.refused = log.undecided.replace(now).or(log.refused);
    }

    pub(super) fn on_accepted(
        &mut self,
        (key, group): (GroupKey, &Group),
        dequeued: Timestamp,
        index: Option<u64>,
    ) {
        let log = self.logs.entry(key).or_default();
        log.undecided = None;
        if log.proposals.len() == MAX_PROPOSALS {
            log.pop_front();
        }

        let outcome =
            Outcome { place: group.place, dequeued: Some(dequeued), ..Outcome::default() };
        log.proposals.push_back(Proposal { dequeued, index, outcome });
    }

    /// Gives the latest proposals their index. openraft 0.9 flushes each one before it takes the next.
    pub(super) fn on_flushed(&mut self, key: GroupKey, index: u64) {
        let Some(log) = self.logs.get_mut(&key) else { return };

        let latest = log.proposals.iter_mut().rev();
        for proposal in latest.take_while(|proposal| proposal.index.is_none()) {
            proposal.index = Some(index);
        }
    }

    pub(super) fn on_committed(
        &mut self,
        (key, group): (GroupKey, &Group),
        index: u64,
        now: Timestamp,
    ) {
        let Some(log) = self.logs.get_mut(&key) else { return };

        let uncommitted = log.proposals.iter_mut().skip(log.committed);
        for proposal in uncommitted.take_while(|it| it.index.is_some_and(|own| own <= index)) {
            proposal.outcome.agreed = Some(now);
            proposal.outcome.voter = group.followers.voter_since(proposal.dequeued);
            log.committed += 1;
        }
    }

    /// Makes the proposals up to `index` available to the writes that return.
    pub(super) fn on_answerable(&mut self, key: GroupKey, index: u64) {
        let Some(log) = self.logs.get_mut(&key) else { return };

        while log.committed > 0
            && log.proposals.front().is_some_and(|first| first.index <= Some(index))
            && let Some(Proposal { dequeued, outcome, .. }) = log.pop_front()
        {
            self.serial += 1;
            self.answered.insert((dequeued, self.serial), outcome);
            if self.answered.len() > MAX_PROPOSALS {
                self.answered.pop_first();
            }
        }
    }

    /// Drops the proposals from `index` on, and returns whether there were any.
    pub(super) fn on_truncated(&mut self, key: GroupKey, index: u64) -> bool {
        let Some(log) = self.logs.get_mut(&key) else { return false };

        let before = log.proposals.len();
        log.proposals.retain(|proposal| proposal.index.is_some_and(|own| own < index));
        log.committed = log.committed.min(log.proposals.len());
        log.proposals.len() < before
    }

    pub(super) fn remove_group(&mut self, key: GroupKey) {
        self.logs.remove(&key);
    }

    /// Whether a group has proposals that await their response.
    pub(super) fn has_proposals(&self, key: GroupKey) -> bool {
        self.logs.get(&key).is_some_and(|log| !log.proposals.is_empty())
    }

    /// Returns the outcome of a write that began at `start` and got a response.
    pub(super) fn take_answered(&mut self, start: Timestamp, groups: &Groups) -> Option<Outcome> {
        let first = self.answered.range((start, 0)..).next().map(|(key, _)| *key);
        match first {
            Some(key) => self.answered.remove(&key),
            None => self.failure(start, groups),
        }
    }

    /// Explains a response without a proposal by the latest refusal or loss of leadership since `start`.
    fn failure(&self, start: Timestamp, groups: &Groups) -> Option<Outcome> {
        let failures = groups.iter().flat_map(|(key, group)| {
            let refused = self.logs.get(&key).and_then(|log| log.undecided.or(log.refused));
            let error_type = Some("leader_changed");
            let deposed = Outcome { place: group.place, error_type, ..Outcome::default() };
            [refused.map(|at| (at, group.refusal(at))), group.deposed.map(|at| (at, deposed))]
        });

        let since_start = failures.flatten().filter(|(at, _)| *at >= start);
        since_start.max_by_key(|(at, _)| *at).map(|(_, outcome)| outcome)
    }

    /// Returns how far a write got that began at `start` and ended without a response.
    pub(super) fn take_abandoned(&mut self, start: Timestamp) -> Option<Outcome> {
        let candidates = self.logs.values_mut().filter_map(|log| {
            let at = log.proposals.partition_point(|proposal| proposal.dequeued < start);
            Some((log.proposals.get(at)?.dequeued, at, log))
        });
        let unanswered = candidates.min_by_key(|(dequeued, ..)| *dequeued);

        // The earlier of an answered and an unanswered proposal is the better match.
        let answered = self.answered.range((start, 0)..).next().map(|(key, _)| *key);
        let is_earlier = |dequeued| answered.is_none_or(|(other, _)| dequeued < other);
        let Some((_, at, log)) = unanswered.filter(|(dequeued, ..)| is_earlier(*dequeued)) else {
            return self.answered.remove(&answered?);
        };

        log.committed -= usize::from(at < log.committed);
        log.proposals.remove(at).map(|proposal| proposal.outcome)
    }
}

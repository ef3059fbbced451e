//! Follows each read's confirmation of the leadership, and matches it with a finished read.
//!
//! The matching is that of [`writes`](super::writes): a read takes the earliest confirmed round that was
//! dequeued after it began. openraft does not log the result of a round, so it is inferred from the
//! responses of the voters.

use std::collections::BTreeMap;

use raftlens_record::internal::Timestamp;

use super::convention::{Outcome, RoundTrip};
use super::groups::{Group, GroupKey, Groups};

/// Maximum number of rounds; the oldest is dropped first. A read whose round was dropped has no breakdown.
const MAX_ROUNDS: usize = 16_384;
/// Maximum number of rounds that one read examines, which bounds the time under the lock.
const MAX_EXAMINED: usize = 256;

/// Identifies a round by the time of its dequeuing, and a serial number.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct RoundKey(Timestamp, u64);

/// The confirmation of one read.
#[derive(Debug)]
pub(super) struct Round {
    group: GroupKey,
    pub(super) is_refused: bool,
    /// 0.10: whether it waits for the group's heartbeats. A lease read does not.
    pub(super) awaits_heartbeat: bool,
    /// 0.9: the number of its own heartbeat RPCs, one for each other voter.
    pub(super) probes_sent: usize,
    /// 0.9: those that have ended, in that order.
    pub(super) probes: Vec<RoundTrip>,
}

/// What is known of a round's result. A read that got a response matches the earlier variants first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Status {
    Confirmed,
    Failed,
    Waiting,
}

impl Round {
    /// Returns the probe that completed the quorum, which includes the leader.
    fn completing_probe(&self) -> Option<&RoundTrip> {
        let needed = self.probes_sent.div_ceil(2);
        self.probes.iter().filter(|probe| probe.has_response).nth(needed.checked_sub(1)?)
    }

    fn status(&self, dequeued: Timestamp, group: &Group) -> Status {
        if self.is_refused {
            return Status::Failed;
        }
        if self.awaits_heartbeat {
            return group
                .followers
                .voter_since(dequeued)
                .map_or(Status::Waiting, |_| Status::Confirmed);
        }
        if self.probes_sent == 0 || self.completing_probe().is_some() {
            return Status::Confirmed;
        }
        if self.probes.len() == self.probes_sent { Status::Failed } else { Status::Waiting }
    }

    fn outcome(&self, dequeued: Timestamp, group: &Group) -> Outcome {
        if self.is_refused {
            return group.refusal(dequeued);
        }

        let error_type = match self.status(dequeued, group) {
            Status::Confirmed => None,
            _ if group.deposed >= Some(dequeued) => Some("leader_changed"),
            _ => Some("deadline_exceeded"),
        };
        let voter = match self.awaits_heartbeat {
            true => group.followers.voter_since(dequeued),
            false => self.completing_probe().map(|probe| probe.voter),
        };
        Outcome { place: group.place, dequeued: Some(dequeued), agreed: None, voter, error_type }
    }
}

/// The rounds of all groups that no read has taken yet.
#[derive(Debug, Default)]
pub(super) struct Reads {
    rounds: BTreeMap<RoundKey, Round>,
    serial: u64,
}

impl Reads {
    pub(super) fn on_dequeued(&mut self, group: GroupKey, now: Timestamp) -> RoundKey {
        if self.rounds.len() == MAX_ROUNDS {
            self.rounds.pop_first();
        }

        self.serial += 1;
        let key = RoundKey(now, self.serial);
        let round = Round {
            group,
            is_refused: false,
            awaits_heartbeat: false,
            probes_sent: 0,
            probes: Vec::new(),
        };
        self.rounds.insert(key, round);
        key
    }

    /// Changes a round, unless its read has already taken it.
    pub(super) fn update(&mut self, key: RoundKey, change: impl FnOnce(&mut Round)) {
        self.rounds.get_mut(&key).map(change);
    }

    /// Returns the outcome and the probes of a read that began at `start`.
    pub(super) fn take(
        &mut self,
        start: Timestamp,
        has_response: bool,
        groups: &Groups,
    ) -> Option<(Outcome, Vec<RoundTrip>)> {
        let mut best: Option<(Status, RoundKey, &Group)> = None;

        for (key, round) in self.rounds.range(RoundKey(start, 0)..).take(MAX_EXAMINED) {
            let Some(group) = groups.get(round.group) else { continue };
            let status = round.status(key.0, group);
            if best.is_none_or(|(other, ..)| status < other) {
                best = Some((status, *key, group));
            }

            // A read without a response can have been in any state, so the earliest round is its own.
            if status == Status::Confirmed || !has_response {
                break;
            }
        }

        let (_, key, group) = best?;
        let round = self.rounds.remove(&key)?;
        Some((round.outcome(key.0, group), round.probes))
    }
}

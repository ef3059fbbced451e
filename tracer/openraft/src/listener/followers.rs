//! What a leader has sent to each follower, and when that follower last responded.
//!
//! openraft 0.10 has no span for an RPC, so round trips are put together from its events. It runs two
//! streams to each follower: one that replicates, and one for heartbeats.

use std::collections::{BTreeMap, VecDeque};

use raftlens_record::internal::Timestamp;

use super::convention::RoundTrip;

/// Maximum number of pipelined requests that are timed per follower. Their responses come in order.
const MAX_PIPELINED: usize = 4096;

/// The followers of one leader, by store id.
#[derive(Debug, Default)]
pub(super) struct Followers(BTreeMap<i64, Follower>);

#[derive(Debug, Default)]
struct Follower {
    /// The last response to a request of the replication task.
    replicated: Option<Timestamp>,
    /// 0.10: when the unanswered requests of that task were sent, oldest first.
    requests: VecDeque<Timestamp>,
    /// 0.10: how many further ones there are beyond [`MAX_PIPELINED`].
    untimed: usize,
    /// 0.10: the last response to a heartbeat.
    confirmed: Option<Timestamp>,
    /// 0.10: when the heartbeat that a read has asked for was sent.
    heartbeat_sent: Option<Timestamp>,
    /// 0.10: when the current heartbeat ended. It counts as a response until it is reported as failed.
    heartbeat_ended: Option<Timestamp>,
    /// 0.10: whether a read has asked for another heartbeat meanwhile.
    is_heartbeat_due: bool,
}

impl Followers {
    /// Returns the follower that responded last, and when.
    pub(super) fn last_response(&self) -> Option<(i64, Timestamp)> {
        let responses = self.0.iter().filter_map(|(voter, follower)| {
            let at = follower.replicated.max(follower.confirmed).max(follower.heartbeat_ended)?;
            Some((*voter, at))
        });
        responses.max_by_key(|(_, at)| *at)
    }

    /// Returns the follower that responded last, if it did at or after `since`.
    pub(super) fn voter_since(&self, since: Timestamp) -> Option<i64> {
        self.last_response().filter(|(_, at)| *at >= since).map(|(voter, _)| voter)
    }

    /// Forgets the requests of a replication stream that has ended.
    pub(super) fn on_new_stream(&mut self, voter: i64) {
        let follower = self.0.entry(voter).or_default();
        follower.requests.clear();
        follower.untimed = 0;
    }

    pub(super) fn on_request(&mut self, voter: i64, now: Timestamp) {
        let follower = self.0.entry(voter).or_default();
        if follower.untimed > 0 || follower.requests.len() == MAX_PIPELINED {
            follower.untimed += 1;
            return;
        }
        follower.requests.push_back(now);
    }

    /// Returns the round trip that a response or an RPC error ends, if its request was timed.
    pub(super) fn on_response(
        &mut self,
        voter: i64,
        has_response: bool,
        now: Timestamp,
    ) -> Option<RoundTrip> {
        let follower = self.0.entry(voter).or_default();
        if has_response {
            follower.replicated = Some(now);
        }

        let Some(sent) = follower.requests.pop_front() else {
            follower.untimed = follower.untimed.saturating_sub(1);
            return None;
        };
        Some(RoundTrip { voter, period: sent..now, has_response })
    }

    /// Notes that a read asks for heartbeats. Periodic ones are not timed, because openraft may skip them.
    pub(super) fn on_heartbeat_round(&mut self, now: Timestamp) {
        for follower in self.0.values_mut() {
            follower.is_heartbeat_due = follower.heartbeat_sent.is_some();
            follower.heartbeat_sent.get_or_insert(now);
        }
    }

    pub(super) fn on_heartbeat_ended(&mut self, voter: i64, now: Timestamp) {
        self.0.entry(voter).or_default().heartbeat_ended = Some(now);
    }

    pub(super) fn on_heartbeat_failed(&mut self, voter: i64) {
        self.0.entry(voter).or_default().heartbeat_ended = None;
    }

    /// Returns the round trip of the last heartbeat, when its task is ready for the next.
    pub(super) fn on_heartbeat_idle(&mut self, voter: i64, now: Timestamp) -> Option<RoundTrip> {
        let follower = self.0.entry(voter).or_default();
        let responded = follower.heartbeat_ended.take();
        follower.confirmed = responded.or(follower.confirmed);

        let next = std::mem::take(&mut follower.is_heartbeat_due).then_some(now);
        let sent = std::mem::replace(&mut follower.heartbeat_sent, next)?;
        let period = sent..responded.unwrap_or(now);
        Some(RoundTrip { voter, period, has_response: responded.is_some() })
    }
}

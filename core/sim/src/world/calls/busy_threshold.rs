//! Load-based replica reads: a client takes a read to a follower if the read pool of its leader is busy.
//!
//! A store refuses a read whose estimated wait exceeds the threshold in the request, as in TiKV's
//! `check_busy_threshold`. The client remembers that estimate, which shrinks with time. It tries the followers
//! that it does not believe busy. If none is left, it returns to the leader without a threshold, as in client-go's
//! `nextForReplicaReadLeader`.

use std::collections::{BTreeMap, BTreeSet};

use rand::seq::IndexedRandom as _;

use super::backoff::BackoffKind;
use super::client::Call;
use crate::clock::whole_ns;
use crate::world::World;
use crate::world::requests::{AskRead, OpId, RequestBody};

/// The figures of TiKV's `TimeSliceInspector`: the interval of its updates, the least time of the tasks in one, both
/// in nanoseconds, and the weight of their mean.
const UPDATE_INTERVAL_NS: u64 = 200_000_000;
const MIN_SAMPLE_NS: u64 = 100_000_000;
const WEIGHT: f64 = 0.3;

/// The exponentially weighted moving average (EWMA) of the time of a pool's tasks.
#[derive(Debug, Default)]
pub(super) struct TaskTime {
    average_ns: f64,
    /// The tasks since the last update, and their time.
    tasks: u64,
    sum_ns: u64,
    next_update_ns: u64,
}

impl TaskTime {
    /// Adds a task that begins now.
    pub(super) fn add(&mut self, length_ns: u64, now_ns: u64) {
        self.update(now_ns);
        self.tasks += 1;
        self.sum_ns = self.sum_ns.saturating_add(length_ns);
    }

    /// Returns the average, in nanoseconds.
    pub(super) fn average_ns(&mut self, now_ns: u64) -> u64 {
        self.update(now_ns);
        self.average_ns as u64
    }

    fn update(&mut self, now_ns: u64) {
        if now_ns < self.next_update_ns {
            return;
        }
        self.next_update_ns = (now_ns + 1).next_multiple_of(UPDATE_INTERVAL_NS);

        if self.sum_ns >= MIN_SAMPLE_NS {
            let mean_ns = self.sum_ns as f64 / self.tasks as f64;
            self.average_ns = WEIGHT * mean_ns + (1.0 - WEIGHT) * self.average_ns;
            (self.tasks, self.sum_ns) = (0, 0);
        }
    }
}

/// The true time at which the client expects the read pool of each node to be idle, in nanoseconds.
pub(super) type BusyUntil = BTreeMap<u64, u64>;

/// The state of a call whose attempts carry the threshold.
#[derive(Debug)]
pub(super) struct BusyThreshold {
    threshold_ns: u64,
    leader: u64,
    /// The nodes that have refused or failed it.
    refused: BTreeSet<u64>,
}

impl World {
    /// Gives a read for the leader its threshold, if the world has one, and chooses its first node.
    pub(super) fn start_with_threshold(&mut self, op: OpId) -> Option<BusyThreshold> {
        let (config, request) = (self.calls.config, self.request(op));
        let is_plain = matches!(request.what, RequestBody::Read(AskRead::Leader | AskRead::Scan));
        let is_for_leader = request.call.as_ref()?.is_for_leader && request.read_ts().is_none();
        if !is_plain || !is_for_leader || config.busy_threshold.is_zero() {
            return None;
        }

        let (threshold_ns, leader) = (whole_ns(config.busy_threshold), request.node);
        let threshold = BusyThreshold { threshold_ns, leader, refused: BTreeSet::new() };
        if !self.seems_busy(leader, &threshold) {
            return Some(threshold);
        }
        self.move_to_idle_follower(op, &threshold).then_some(threshold)
    }

    /// Returns whether the store of an attempt refuses it for its estimated wait, which the client then learns.
    pub(super) fn exceeds_busy_threshold(&mut self, op: OpId) -> bool {
        let threshold = self.calls.open.get(&op).and_then(|call| call.busy_threshold.as_ref());
        let Some((threshold, size)) = threshold.zip(self.calls.config.pool) else { return false };
        let (threshold_ns, node, now_ns) =
            (threshold.threshold_ns, self.request(op).node, self.now_ns());
        let Some(running) = &mut self.node_mut(node).running else { return false };

        let wait_ns = running.read_pool.estimated_wait_ns(size, now_ns);
        if wait_ns > threshold_ns {
            self.calls.busy_until.insert(node, now_ns.saturating_add(wait_ns));
        }
        wait_ns > threshold_ns
    }

    /// Chooses the next node after a busy leader has refused an attempt, or a follower in its place has failed it.
    /// Returns the sleep before that.
    pub(super) fn avoid_busy_store(&mut self, op: OpId, call: &mut Call) -> Option<BackoffKind> {
        let mut threshold = call.busy_threshold.take()?;
        threshold.refused.insert(self.request(op).node);
        if self.move_to_idle_follower(op, &threshold) {
            call.busy_threshold = Some(threshold);
            return None;
        }

        // The client sleeps for a refusal only when it returns to that store.
        self.address(op, threshold.leader, false);
        threshold.refused.contains(&threshold.leader).then_some(BackoffKind::ServerBusy)
    }

    fn seems_busy(&self, node: u64, threshold: &BusyThreshold) -> bool {
        let until_ns = self.calls.busy_until.get(&node).copied().unwrap_or(0);
        until_ns.saturating_sub(self.now_ns()) > threshold.threshold_ns
            || threshold.refused.contains(&node)
    }

    /// Addresses a read to a random follower that does not seem busy. Returns false if there is none.
    fn move_to_idle_follower(&mut self, op: OpId, threshold: &BusyThreshold) -> bool {
        let peers = self.request(op).as_known.iter().flat_map(|region| &region.peers);
        let followers = peers.map(|peer| peer.store_id).filter(|node| *node != threshold.leader);
        let idle = Vec::from_iter(followers.filter(|node| !self.seems_busy(*node, threshold)));

        let Some(&node) = idle.choose(&mut self.calls.rng) else { return false };
        self.address(op, node, true);
        true
    }

    fn address(&mut self, op: OpId, node: u64, avoids_leader: bool) {
        let request = self.request_mut(op);
        request.node = node;
        if let Some(call) = &mut request.call {
            call.avoids_leader = avoids_leader;
        }
    }
}

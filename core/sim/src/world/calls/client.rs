//! The client of a call: where each attempt goes, and how long the client sleeps before it.
//!
//! It follows the replica selector of client-go. An error that names a leader redirects the read at once.
//! Otherwise the client tries the peers in turn. When none is left, it sleeps and asks PD again.

use std::collections::BTreeSet;
use std::sync::Arc;

use raftlens_core::internal::reason;
use raftlens_core::{Error, Region};

use super::CallEvent;
use super::attempt::{Phase, Served};
use super::backoff::{BackoffKind, Backoffer};
use super::busy_threshold::BusyThreshold;
use super::spans::CallSpans;
use crate::clock::whole_ns;
use crate::world::World;
use crate::world::requests::{OpId, OpResult};

/// The round trip from a client to any node but that of its first attempt, in nanoseconds, in a world
/// without zones: a usual one between two of them.
const REMOTE_ROUND_TRIP_NS: u64 = 2_000_000;

/// An entry of the client's region cache.
#[derive(Clone, Debug)]
pub(super) struct Route {
    region: Arc<Region>,
    leader: u64,
}

/// A call that has not ended.
#[derive(Debug)]
pub(super) struct Call {
    pub(super) spans: CallSpans,
    pub(super) phase: Phase,
    /// The number of attempts that have failed.
    pub(super) attempt: usize,
    /// The node of the first attempt, beside which the client runs.
    home: u64,
    /// The nodes that have failed it since the client last asked PD.
    tried: BTreeSet<u64>,
    /// The nodes that it found down. The client skips them until they are up.
    unreachable: BTreeSet<u64>,
    backoffer: Backoffer,
    /// Set while a busy store refuses its attempts.
    pub(super) busy_threshold: Option<BusyThreshold>,
}

/// Where the next attempt goes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Target {
    Same,
    Node(u64),
    /// A peer that has not been tried.
    Other,
    /// The one that PD names after the sleep.
    Reloaded,
}

impl World {
    /// Starts the first attempt of a call.
    pub(crate) fn start_call(&mut self, op: OpId) {
        let Some(call) = self.request(op).call.as_deref() else { return };
        let (staleness, is_for_leader) = (call.options.staleness, call.is_for_leader);
        if is_for_leader && self.calls.config.has_backoff {
            self.use_cached_route(op);
        }

        // A stale read must be linearizable as a read that took place at its timestamp.
        if let Some(staleness) = staleness {
            let read_ts = self.now_ns().saturating_sub(whole_ns(staleness));
            self.update_record(op, |record| record.read_ts = Some(read_ts));
            let slot = self.request(op).history;
            if let Some(operation) = slot.and_then(|slot| self.history[slot].as_mut()) {
                operation.invoked_ns = read_ts;
            }
        }

        let busy_threshold = self.start_with_threshold(op);
        self.note_request(op);
        let call = Call {
            spans: CallSpans::start(op, self.request(op)),
            phase: Phase::AtClient,
            attempt: 0,
            home: self.request(op).node,
            tried: BTreeSet::new(),
            unreachable: BTreeSet::new(),
            backoffer: Backoffer::default(),
            busy_threshold,
        };
        self.calls.open.insert(op, call);
        self.arrive(op);
    }

    /// Ends an attempt, and with it the call unless the client retries.
    pub(super) fn end_attempt(&mut self, op: OpId, result: Result<Served, Error>) {
        let Some(mut call) = self.calls.open.remove(&op) else { return };
        self.leave_queue(op, &mut call);
        let error = match result {
            Ok(served) => return self.succeed(op, call, served),
            Err(error) => error,
        };

        let node = self.request(op).node;
        self.update_record(op, |record| record.errors.push((node, error.code())));
        let Some((target, backoff)) = self.plan_retry(op, &mut call, &error) else {
            return self.fail(op, call, error);
        };

        let mut sleep_ns = 0;
        if let Some(kind) = backoff {
            let Some(next_ns) = call.backoffer.next_sleep_ns(kind, &mut self.calls.rng) else {
                return self.fail(op, call, error);
            };
            sleep_ns = next_ns;
        }

        call.spans.retry(&error, backoff);
        call.attempt += 1;
        match target {
            Target::Node(next) => self.request_mut(op).node = next,
            Target::Reloaded => call.tried.clear(),
            Target::Same | Target::Other => {}
        }
        call.phase = if target == Target::Reloaded { Phase::AsksPd } else { Phase::AtClient };

        self.update_record(op, |record| record.slept_ns += sleep_ns);
        self.calls.open.insert(op, call);
        self.schedule_call(sleep_ns, CallEvent::WakeUp { op });
    }

    /// Sends the next attempt.
    pub(super) fn wake_up(&mut self, op: OpId) {
        let Some(mut call) = self.calls.open.remove(&op) else { return };
        call.spans.end_sleep();
        if matches!(call.phase, Phase::AsksPd) {
            self.reload_route(op, &call);
        }

        let (home, node) = (call.home, self.request(op).node);
        let mut round_trip_ns = 0;
        if node != home {
            let there_ns = self.network.edge(home, node).extra_ns;
            let back_ns = self.network.edge(node, home).extra_ns;
            round_trip_ns = self
                .usual_round_trip_ns(home, node)
                .saturating_add(there_ns)
                .saturating_add(back_ns);
        }
        self.update_record(op, |record| record.transit_ns += round_trip_ns);
        self.calls.open.insert(op, call);
        self.schedule_call(round_trip_ns, CallEvent::Arrive { op });
    }

    /// Draws the round trip from a client beside `home` to another node, in nanoseconds.
    fn usual_round_trip_ns(&mut self, home: u64, node: u64) -> u64 {
        let zones = self.config.zones;
        if zones.count == 1 {
            return REMOTE_ROUND_TRIP_NS;
        }

        let within_zone_ns = self.config.latency_ns.start;
        let mut one_way_ns =
            || zones.transit_ns(home, node, &mut self.calls.rng).unwrap_or(within_zone_ns);
        one_way_ns() + one_way_ns()
    }

    fn succeed(&mut self, op: OpId, call: Call, served: Served) {
        call.spans.succeed(&self.config.tracer, &served);
        if !served.is_stale && !self.is_replica_read(op) {
            self.cache_leader(op, self.request(op).node);
        }

        let Served { mut value, mode, term, .. } = served;
        if let (Some(read_ts), Some(versions)) = (self.request(op).read_ts(), &self.calls.versions)
        {
            value = versions.value_at(&self.request(op).key, value, read_ts);
        }
        self.finish(op, OpResult::Value { value, mode, term });
    }

    fn fail(&mut self, op: OpId, call: Call, error: Error) {
        call.spans.fail(&error);
        self.finish(op, OpResult::Failed(error));
    }

    /// Returns the target of the next attempt and the sleep before it; `None` if the error is final.
    fn plan_retry(
        &mut self,
        op: OpId,
        call: &mut Call,
        error: &Error,
    ) -> Option<(Target, Option<BackoffKind>)> {
        let node = self.request(op).node;
        let is_stale = call.attempt == 0 && self.request(op).read_ts().is_some();
        let is_not_ready = is_stale && matches!(error, Error::DataIsNotReady { .. });
        if !self.calls.config.has_backoff && !is_not_ready {
            return None;
        }

        let (mut target, mut backoff) = reaction(error)?;
        let is_busy = matches!(error, Error::ServerIsBusy { reason: reason::READ_POOL_BUSY, .. });
        if call.busy_threshold.is_some() && (is_busy || self.is_replica_read(op)) {
            let backoff = self.avoid_busy_store(op, call);
            return Some((Target::Node(self.request(op).node), backoff));
        }

        // The leader is in doubt, and the client first finds that again.
        call.busy_threshold = None;
        if matches!(error, Error::Stopped(_)) {
            call.unreachable.insert(node);
        }

        // The second attempt of a stale read is an ordinary read on the leader.
        if is_stale {
            self.use_cached_route(op);
            let leader = self.request(op).node;
            let is_busy_elsewhere = backoff == Some(BackoffKind::ServerBusy) && leader != node;
            return Some((Target::Node(leader), backoff.filter(|_| !is_busy_elsewhere)));
        }

        // Any peer can serve a follower read, so it waits for no busy one while another is left.
        if target == Target::Same && self.is_replica_read(op) {
            call.tried.insert(node);
            if let Some(other) = self.untried_peer(op, call) {
                let backoff = backoff.filter(|kind| *kind != BackoffKind::ServerBusy);
                return Some((Target::Node(other), backoff));
            }
            return Some((Target::Reloaded, backoff));
        }

        // The error of a store with a newer epoch has the new regions.
        if matches!(error, Error::EpochNotMatch { .. }) && self.has_former_view(op) {
            backoff = None;
        }

        if target != Target::Same {
            call.tried.insert(node);
        }
        if let Target::Node(leader) = target {
            self.cache_leader(op, leader);
            if !self.may_try(call, leader) {
                target = Target::Other;
            }
        }
        if target != Target::Other {
            return Some((target, backoff));
        }
        Some(match self.untried_peer(op, call) {
            Some(other) => (Target::Node(other), backoff),
            None => (Target::Reloaded, backoff.or(Some(BackoffKind::RegionMiss))),
        })
    }

    pub(super) fn is_replica_read(&self, op: OpId) -> bool {
        self.request(op).is_replica_read()
    }

    fn may_try(&self, call: &Call, node: u64) -> bool {
        !call.tried.contains(&node) && (!call.unreachable.contains(&node) || self.is_running(node))
    }

    fn untried_peer(&self, op: OpId, call: &Call) -> Option<u64> {
        let peers = &self.request(op).as_known.as_ref()?.peers;
        peers.iter().map(|peer| peer.store_id).find(|node| self.may_try(call, *node))
    }

    /// Whether PD knows a later epoch of the key's region than the request has.
    fn has_former_view(&self, op: OpId) -> bool {
        let request = self.request(op);
        let views = request.as_known.as_ref().zip(self.pd.region_for(&request.key));
        views.is_some_and(|(own, (current, _))| own.epoch.version < current.epoch.version)
    }

    /// Addresses a request to the cached leader of its key. A cache miss finds the true leader.
    fn use_cached_route(&mut self, op: OpId) {
        let request = self.request(op);
        let cached = self.calls.routes.iter().find(|route| route.region.contains(&request.key));
        let Some(Route { region, leader }) = cached.cloned() else {
            let leader = self.presumed_leader(request.region);
            self.request_mut(op).node = leader;
            return self.cache_leader(op, leader);
        };

        // A script may have chosen a former view of the region.
        let request = self.request_mut(op);
        request.node = leader;
        if request.old_version.is_none() {
            (request.region, request.as_known) = (region.id, Some(region));
        }
    }

    /// Replaces the cached route of a request's key by its view of the region, with this leader.
    fn cache_leader(&mut self, op: OpId, leader: u64) {
        let request = &self.requests[op.0 as usize - 1];
        let Some(region) = request.as_known.clone().filter(|_| request.old_version.is_none())
        else {
            return;
        };

        let routes = &mut self.calls.routes;
        routes.retain(|route| route.region.id != region.id && !route.region.contains(&request.key));
        routes.push(Route { region, leader });
    }

    /// Addresses a request to the region and the leader that PD knows now.
    fn reload_route(&mut self, op: OpId, call: &Call) {
        let Some((region, leader)) = self.pd.region_for(&self.request(op).key) else { return };
        let request = self.request_mut(op);
        (request.region, request.as_known, request.old_version) = (region.id, Some(region), None);

        let leader = leader.map(|peer| peer.store_id);
        self.cache_leader(op, leader.unwrap_or(call.home));

        let has_peer = |node: &u64| self.peer_meta(self.request(op).region, *node).is_some();
        let own = Some(call.home).filter(|home| self.is_replica_read(op) && has_peer(home));
        let preferred = own.or(leader).filter(|node| self.may_try(call, *node));
        if let Some(node) = preferred.or_else(|| self.untried_peer(op, call)) {
            self.request_mut(op).node = node;
        }
    }
}

/// Returns what client-go does about an error of a leader read; `None` if it gives up.
fn reaction(error: &Error) -> Option<(Target, Option<BackoffKind>)> {
    use BackoffKind::{DiskFull, RegionMiss, RegionScheduling, Rpc, ServerBusy};

    Some(match error {
        Error::NotLeader { leader: Some(leader), .. } => (Target::Node(leader.store_id), None),
        Error::NotLeader { leader: None, .. } => (Target::Other, Some(RegionScheduling)),
        Error::StaleCommand { .. } | Error::DataIsNotReady { .. } => (Target::Other, None),
        // raft-rs drops the ReadIndex of a new leader, and TiKV then responds with `StaleCommand`.
        Error::ReadIndexNotReady { reason: reason::NEW_LEADER, .. } => (Target::Other, None),
        Error::Stopped(_) | Error::DeadlineExceeded { .. } => (Target::Other, Some(Rpc)),

        Error::ServerIsBusy { .. } => (Target::Same, Some(ServerBusy)),
        Error::DiskFull(_) => (Target::Same, Some(DiskFull)),
        Error::ReadIndexNotReady { .. } | Error::RegionMerging { .. } => {
            (Target::Same, Some(RegionScheduling))
        }

        Error::EpochNotMatch { .. }
        | Error::RegionNotFound(_)
        | Error::PeerNotMatch { .. }
        | Error::StoreNotMatch { .. }
        | Error::KeyNotInRegion { .. }
        | Error::NoRegionForKey { .. } => (Target::Reloaded, Some(RegionMiss)),
        _ => return None,
    })
}

//! Finds the times in which a leader served nothing, because it had vanished or stalled.
//!
//! Its own spans cannot show what that cost: a killed process loses them, and a stalled one starts the
//! span of a request only when it reads the socket again.

use std::collections::BTreeMap;

use raftlens_model::duration::write_duration;
use raftlens_model::view::store_facts::{FactKind, FactReason};

use super::store::{Activity, ActivityKind};
use super::{LEADER_BUCKET_BITS, Timelines};
use crate::stats::periods::{Period, length, overlap};

/// A store has vanished if it is silent for this many nanoseconds after its successor began, or until the
/// input ends: more than the interval of the empty stalls, which even an idle store records.
const SILENCE_NS: u64 = 12_000_000_000;
/// The last nanoseconds of an input, which show nothing: an RPC that was open then looks like a success.
const EDGE_NS: u64 = 1_000_000_000;
/// Minimum length of a stall that matters without a slow request, in nanoseconds: one period of Linux's
/// CPU bandwidth control, as in the tail test.
const MIN_STALL_NS: u64 = 100_000_000;

/// A leader that was replaced, and of which the input then shows nothing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct VanishedLeader {
    pub(crate) store: i64,
    pub(crate) successor: Option<i64>,
    /// From the last sign of its leadership to the first of its successor's.
    pub(crate) leaderless: Period,
}

impl VanishedLeader {
    /// The advice for its finding.
    pub(crate) const HELP: &str = "check why that process ended or was cut off: its log, the OOM killer, or a restart of its host";

    /// Returns the headline of its finding.
    pub(crate) fn describe(&self) -> String {
        let successor =
            self.successor.map_or("another".to_owned(), |store| format!("store {store}"));
        let gap = write_duration(length(&self.leaderless));
        format!(
            "the leader, store {}, vanished; {successor} was first seen to lead {gap} later",
            self.store
        )
    }
}

/// The outages in an input.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Outages {
    /// For each vanished store, the Raft group that was longest without a leader.
    pub(crate) vanished: Vec<VanishedLeader>,
    /// The long stalls of stores that served requests as leader just before and after.
    pub(crate) stalls: Vec<Activity>,
}

impl Outages {
    /// Drops those outside a period.
    pub(crate) fn keep_within(&mut self, period: &Period) {
        self.vanished.retain(|leader| overlap(&leader.leaderless, period) > 0);
        self.stalls.retain(|stall| overlap(&stall.period(), period) > 0);
    }
}

impl Timelines {
    /// Returns the outages so far.
    pub(crate) fn outages(&self) -> Outages {
        let activities = self.stores().flat_map(|timeline| &timeline.activities);
        let stalls = activities.filter(|activity| self.is_stall_of_serving_leader(activity));
        Outages { vanished: self.vanished.clone(), stalls: stalls.cloned().collect() }
    }

    pub(super) fn vanished_leaders(&self) -> Vec<VanishedLeader> {
        // A recorded election is exact, so the changes of leader only stand in for it.
        let all = if self.states.all(FactKind::Election).next().is_some() {
            self.timed_out_leaders()
        } else if self.elections.is_empty() {
            self.leader_changes()
        } else {
            self.recorded_elections()
        };

        let mut by_store: BTreeMap<i64, VanishedLeader> = BTreeMap::new();
        for leader in all.into_iter().filter(|leader| !leader.leaderless.is_empty()) {
            let known = by_store.get(&leader.store);
            let is_longest =
                known.is_none_or(|known| length(&known.leaderless) < length(&leader.leaderless));
            if is_longest && self.is_silent_after(leader.store, &leader.leaderless) {
                by_store.insert(leader.store, leader);
            }
        }
        by_store.into_values().collect()
    }

    /// Returns the lost leader and the period of a recorded election at a time, or as shortly before it as
    /// the election lasted.
    pub(crate) fn election_at(&self, region: Option<i64>, at_ns: u64) -> Option<(i64, Period)> {
        let own = self.elections.iter().filter(|(_, of, ..)| *of == region);
        let mut periods =
            own.map(|&(lost, _, start_ns, end_ns)| (lost, start_ns..end_ns.max(start_ns)));
        periods.find(|(_, period)| {
            (period.start..period.end.saturating_add(length(period))).contains(&at_ns)
        })
    }

    /// Returns the leaders whose successor campaigned because it had not heard from them.
    fn timed_out_leaders(&self) -> Vec<VanishedLeader> {
        let mut leaders = Vec::new();
        for election in self.states.all(FactKind::Election) {
            if let Some(store) = election.peer
                && election.reason == FactReason::Timeout
                && election.leader == Some(election.store)
            {
                let leaderless = election.period.clone();
                leaders.push(VanishedLeader { store, successor: election.leader, leaderless });
            }
        }
        leaders
    }

    fn recorded_elections(&self) -> Vec<VanishedLeader> {
        let candidate = |&(store, region, start_ns, end_ns): &(i64, Option<i64>, u64, u64)| {
            let mut later =
                self.leaders.range((region, end_ns >> LEADER_BUCKET_BITS)..=(region, u64::MAX));
            let successor =
                later.next().map(|(_, leader)| *leader).filter(|leader| *leader != store);
            VanishedLeader { store, successor, leaderless: start_ns..end_ns }
        };
        self.elections.iter().map(candidate).collect()
    }

    fn leader_changes(&self) -> Vec<VanishedLeader> {
        let pairs = self.leaders.iter().zip(self.leaders.iter().skip(1));
        let changes = pairs.filter(|(((region, _), store), ((next_region, _), successor))| {
            region == next_region && store != successor
        });

        let candidates =
            changes.map(|(((_, last), store), ((_, first), successor))| VanishedLeader {
                store: *store,
                successor: Some(*successor),
                leaderless: (last + 1) << LEADER_BUCKET_BITS..first << LEADER_BUCKET_BITS,
            });
        candidates.collect()
    }

    /// Whether the other stores go on after a period without a sign of life from `store`.
    fn is_silent_after(&self, store: i64, period: &Period) -> bool {
        let Some(((first, _), (last, _))) = self.heard.first().zip(self.heard.last()) else {
            return false;
        };
        let end_ns = (last << LEADER_BUCKET_BITS).saturating_sub(EDGE_NS);
        let until_ns = end_ns.min(period.end.saturating_add(SILENCE_NS));
        if until_ns <= period.end || period.end < first << LEADER_BUCKET_BITS {
            return false;
        }

        // Its own spans count up to the very end.
        let silence = period.end..period.end.saturating_add(SILENCE_NS);
        if self.last_span_ns.get(&store).is_some_and(|ns| silence.contains(ns)) {
            return false;
        }

        let [from, until] = [period.end, until_ns].map(|ns| (ns >> LEADER_BUCKET_BITS, i64::MIN));
        self.heard.range(from..until).all(|(_, heard)| *heard != store)
    }

    fn is_stall_of_serving_leader(&self, stall: &Activity) -> bool {
        if stall.kind != ActivityKind::Stall || stall.length_ns() < MIN_STALL_NS {
            return false;
        }

        // Requests on both sides, no farther away than it is long, show that more were due in between.
        let Some(timeline) = self.store(stall.store) else { return false };
        let before = stall.start_ns.saturating_sub(stall.length_ns())..stall.start_ns;
        let after = stall.end_ns..stall.end_ns.saturating_add(stall.length_ns());
        if !timeline.has_led(&before) || !timeline.has_led(&after) {
            return false;
        }

        // A blocking fsync and a busy thread are recorded as stalls too.
        let parts = timeline.account(&stall.period(), None, &mut vec![stall.period()]);
        let unexplained = parts.iter().filter(|part| part.activity.kind == ActivityKind::Stall);
        unexplained.map(|part| part.ns).sum::<u64>() > stall.length_ns() / 2
    }
}

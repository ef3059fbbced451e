//! Explains a round trip that has no spans in the request's own trace.
//!
//! The request used the same stores and links as those around it, so their timelines stand in. That
//! covers batched reads, writes without child spans, forwarded proposals, and dropped spans.

use raftlens_model::WaitState;

use super::charges::{Charge, Charges};
use super::evidence::{on_store, store_or};
use super::waits::RaftWait;
use super::{network, threads};
use crate::attribution::raft::route::Transit;
use crate::attribution::timeline::coverage::Observed;
use crate::attribution::timeline::links::MAX_FOLLOWERS;
use crate::requests::explanation::Explanation;
use crate::results::cause::Cause;
use crate::stats::periods::{self, length};

impl RaftWait<'_> {
    /// Charges a wait for `leader` and its quorum. The ack of `voter` ended it, if that is known.
    pub(super) fn charge_untraced(
        &self,
        leader: Option<i64>,
        voter: Option<i64>,
        charges: &mut Charges,
    ) {
        let facts = &self.request.facts;
        let follower = facts
            .store
            .filter(|store| Some(*store) != leader && facts.read_index_requests_ns.is_empty());

        let links = &self.timelines.links;
        let distance_ns = leader.and_then(|leader| {
            let hop_ns =
                follower.map_or(Some(0), |follower| links.normal_rtt_ns(leader, follower))?;
            Some(links.normal_quorum_ns(leader, facts.region)?.saturating_add(hop_ns))
        });
        let typical_ns =
            self.context.typical_ns(self.request, self.state).min(length(&self.period) / 2);
        let mut rest_ns =
            length(&self.period).saturating_sub(self.normal(distance_ns.max(Some(typical_ns))));

        // The stores that every such request needs come first.
        for store in leader.into_iter().chain(follower) {
            self.charge_store(store, &self.period, &mut rest_ns, charges);
        }
        if let Some((leader, follower)) = leader.zip(follower) {
            self.charge_links(leader, follower, &mut rest_ns, charges);
        }

        match (leader, voter) {
            _ if !self.matters(rest_ns) => return,
            (Some(leader), Some(voter)) => {
                self.charge_store(voter, &self.period, &mut rest_ns, charges);
                self.charge_links(leader, voter, &mut rest_ns, charges);
            }
            _ => {
                if let Some(Charge { blame, ns, .. }) = self.late_follower(leader, rest_ns) {
                    charges.add(blame, self.state, ns);
                    rest_ns -= ns;
                }
            }
        }
        if self.matters(rest_ns) {
            charges.add(
                Explanation { is_remainder: true, ..self.remainder(leader, voter) },
                self.state,
                rest_ns,
            );
        }
    }

    /// Charges up to `rest_ns` to other messages between two stores that were late meanwhile.
    fn charge_links(&self, leader: i64, follower: i64, rest_ns: &mut u64, charges: &mut Charges) {
        // A write may wait for the previous append and then for its own, a round trip each.
        let min_ns = *rest_ns / 4;
        let mut open = vec![self.period.clone()];
        let mut is_explained = false;

        for id in [(leader, follower), (follower, leader)] {
            let Some(link) = self.timelines.links.get(id).filter(|_| self.matters(*rest_ns)) else {
                continue;
            };
            let delays: Vec<_> = link.delays(&self.period, min_ns).collect();
            let Some(delay) =
                delays.iter().max_by_key(|delay| periods::overlap(delay, &self.period))
            else {
                continue;
            };

            // That message may have waited for a store as well.
            let period = delay.start - link.normal_ns..delay.end;
            let transit = Transit {
                link: id,
                period: period.clone(),
                has_send_time: false,
                has_arrival_time: false,
            };
            let mut its_own = Charges::default();
            RaftWait { period, ..self.clone() }.charge_transit(&transit, &mut its_own);
            let Some(Charge { blame, .. }) = its_own.largest() else { continue };

            let mut covered_ns: u64 =
                delays.iter().map(|delay| periods::subtract(&mut open, delay)).sum();

            // A slow link delays every message alike, however little they overlap.
            if blame.cause == Cause::QuorumNetwork {
                covered_ns = covered_ns.max(length(delay));
            }
            charges.add(blame, self.state, covered_ns.min(*rest_ns));
            *rest_ns = rest_ns.saturating_sub(covered_ns);
            is_explained = true;
        }

        if !is_explained && let Some(blame) = self.slow_rpc(leader, follower) {
            charges.add(blame, self.state, std::mem::take(rest_ns));
        }
    }

    /// Blames a link by a heartbeat RPC that ended with this wait, and took twice its normal time.
    fn slow_rpc(&self, leader: i64, voter: i64) -> Option<Explanation> {
        let links = &self.timelines.links;
        let rpc = links.get((leader, voter))?.rpc_that_ended(&self.period)?;
        if length(&rpc) / 2 < self.normal(links.normal_rtt_ns(leader, voter))
            || self.lacks_fsyncs(voter, &rpc)
        {
            return None;
        }

        let blame = Explanation::of_round_trip("slow heartbeat RTT", (leader, voter));
        Some(match self.timelines.stalls_observed(voter, &rpc) {
            Observed::Complete => blame,
            _ => network::or_starvation(blame),
        })
    }

    /// Returns what delayed the ack of `follower` for most of `excess_ns`.
    pub(super) fn delay_of(
        &self,
        leader: Option<i64>,
        follower: i64,
        excess_ns: u64,
    ) -> Option<Charge> {
        let (mut charges, mut rest_ns) = (Charges::default(), excess_ns);
        self.charge_store(follower, &self.period, &mut rest_ns, &mut charges);

        if let Some(activity) =
            self.timelines.store(follower).and_then(|timeline| timeline.outlasting(&self.period))
        {
            charges.add(
                threads::activity_cause(self, activity),
                self.state,
                std::mem::take(&mut rest_ns),
            );
        }
        if let Some(leader) = leader {
            self.charge_links(leader, follower, &mut rest_ns, &mut charges);
        }
        charges.largest().filter(|charge| charge.ns > excess_ns / 2)
    }

    /// Explains `excess_ns` of a quorum wait whose last voter is unknown.
    ///
    /// A slow follower delays nothing while the others make a quorum in the normal time. So it is
    /// blamed only if too few of them were left, or if its activity ended just before the wait did.
    fn late_follower(&self, leader: Option<i64>, excess_ns: u64) -> Option<Charge> {
        let (links, region) = (&self.timelines.links, self.request.facts.region);
        let mut followers: Vec<i64> =
            leader.iter().flat_map(|leader| links.followers(*leader, region)).collect();
        if followers.len() < 2 {
            let stores = self.timelines.stores().map(|timeline| timeline.store);
            followers = stores.filter(|store| Some(*store) != leader).take(MAX_FOLLOWERS).collect();
        }

        let (mut delays, mut prompt) = (Vec::new(), 0);
        for follower in &followers {
            let rtt_ns =
                leader.and_then(|leader| links.normal_rtt_ns(leader, *follower)).unwrap_or(0);
            match self.delay_of(leader, *follower, excess_ns) {
                Some(charge) => delays.push(charge),
                None => prompt += usize::from(rtt_ns < length(&self.period) - excess_ns / 2),
            }
        }

        let ended_ns = |charge: &Charge| {
            charge.blame.blocker.as_ref().map_or(u64::MAX, |activity| activity.end_ns)
        };
        if prompt >= followers.len().div_ceil(2) || followers.len() < 2 {
            delays.retain(|charge| {
                ended_ns(charge).abs_diff(self.period.end) <= length(&self.period) / 10
            });
        }

        // The one that recovered first completed the quorum.
        let mut first = delays.iter().min_by_key(|charge| ended_ns(charge))?.clone();
        delays.iter().for_each(|other| first.blame.share_with(&other.blame));
        Some(first)
    }

    /// Says where a wait was that no timeline explains.
    fn remainder(&self, leader: Option<i64>, voter: Option<i64>) -> Explanation {
        let facts = &self.request.facts;
        let is_absent =
            |store: &i64| self.timelines.fsyncs_observed(*store, &self.period) == Observed::NoSpans;
        if let Some(store) = leader.into_iter().chain(voter).find(is_absent)
            && self.timelines.stores().next().is_some()
        {
            return threads::unobserved(self, store, &self.period, network::ANY_CAUSE);
        }

        let (on, follower) = (on_store(leader), store_or(facts.store, "a follower"));
        let timeline = leader.and_then(|leader| self.timelines.store(leader));
        let is_measured =
            timeline.is_some_and(|it| it.fsync_lengths.count() > 0 && it.apply_lengths.count() > 0);

        let sentence = match (facts.is_write(), voter) {
            (true, _) if facts.asked_leader() => {
                format!("slow proposal forwarded by {follower} (link, leader or quorum)")
            }
            (true, _) if self.state == WaitState::Quorum || is_measured => {
                format!("slow replication{on} (link, follower or CPU)")
            }
            (true, _) => {
                let sentence = format!(
                    "no recorded span accounts for the slow write{}",
                    on_store(facts.store)
                );
                return Explanation::new(Cause::Unknown, sentence).naming(facts.store);
            }
            (false, Some(voter)) => {
                format!("slow quorum, which ended with the ack of store {voter}")
            }
            (false, None) if facts.asked_leader() => {
                format!("slow ReadIndex on {follower} (link or quorum)")
            }
            (false, None) => format!("slow quorum{on} (the slow voter is unknown)"),
        };
        Explanation::new(Cause::QuorumSlow, sentence)
            .naming(voter.filter(|_| !facts.is_write()).or(facts.store))
    }
}

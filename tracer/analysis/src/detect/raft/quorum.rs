//! Follows a wait for a quorum to the voters that deviated.
//!
//! The ack that completes a quorum need not be the one at fault. If a near voter is late, a far one
//! completes it in its normal time, and the difference is charged to the near one. If the completing
//! voter was late itself, so were all that had not acked yet, and those with the same cause share it.

use std::collections::BTreeSet;

use raftlens_model::WaitState;
use raftlens_model::internal::view::store_facts::FactKind;

use super::charges::{Charge, Charges};
use super::verdict::ReadBaseline;
use super::waits::RaftWait;
use super::{network, threads};
use crate::attribution::raft::attribution::Attribution;
use crate::attribution::raft::facts::Ack;
use crate::attribution::raft::route::Transit;
use crate::attribution::timeline::Timelines;
use crate::attribution::timeline::states::PeerRole;
use crate::attribution::timeline::store::ActivityKind;
use crate::requests::explanation::Explanation;
use crate::results::cause::Cause;
use crate::results::confidence::Confidence;
use crate::results::place::{Place, list_stores};
use crate::stats::periods::{Period, length};

/// A wait above this multiple of the median is slow, as whole reads are by default.
pub(super) const SLOW_RATIO: u64 = 3;

pub(crate) const HIBERNATION_HELP: &str = "a hibernating leader does not renew its lease: accept one ReadIndex after an idle period, or turn hibernation off (TiKV: `raftstore.hibernate-regions`)";

/// Returns the times at which an ack can have ended `wait`: in its second half, and not after its end,
/// give or take 5%. Any other ack is from a voter that the quorum did not depend on.
fn ack_window(wait: &Period) -> Period {
    wait.start + length(wait) / 2..wait.end.saturating_add(length(wait) / 20 + 1)
}

/// Returns the ack that ended a `wait` of a request, if its trace has it: that of the recorded quorum, or
/// else the one that arrived as the wait ended.
pub(super) fn ending_ack<'a>(
    request: &'a Attribution,
    timelines: &Timelines,
    wait: &Period,
) -> Option<&'a Ack> {
    let mut acks = request.facts.acks.iter().filter(|ack| ack_window(wait).contains(&ack.at_ns));
    if let Some(quorum) = timelines.quorum_of(request) {
        return acks.find(|ack| ack.store == quorum.completed_by);
    }

    let last_tenth_ns = wait.end - length(wait) / 10;
    acks.clone().find(|ack| ack.at_ns >= last_tenth_ns).or_else(|| acks.next())
}

/// Adds the voters that had not acked when a slow quorum was completed. Any of them could have ended the
/// wait sooner, unless the leader itself held it up.
pub(super) fn name_missing_voters(
    request: &Attribution,
    timelines: &Timelines,
    blame: &mut Explanation,
) {
    let Some(quorum) = timelines.quorum_of(request) else { return };
    let is_on_voters = match blame.main_place() {
        Some(place) => place.store_id() != timelines.leader_of(request),
        None => blame.cause == Cause::QuorumSlow,
    };
    let missing: Vec<i64> = quorum.missing().collect();
    if !is_on_voters || missing.is_empty() {
        return;
    }

    blame.evidence.push(format!(
        "store {} completed the quorum; {} had not acked",
        quorum.completed_by,
        list_stores(&missing)
    ));
    let unnamed: Vec<i64> = missing.into_iter().filter(|voter| !blame.names(*voter)).collect();
    blame.awaited.extend(unnamed);
}

/// Returns those of some voters that their leader had missed since before a request, and that have no span
/// from then until its end.
pub(super) fn absent_voters(
    request: &Attribution,
    timelines: &Timelines,
    voters: &[i64],
) -> Vec<i64> {
    if voters.is_empty() {
        return Vec::new();
    }

    let period = request.start_ns..request.end_ns();
    let silences = timelines.states.in_group(FactKind::Silence, request.facts.region, &period);
    let mut absent = voters.to_vec();
    absent.retain(|voter| {
        silences.iter().any(|silence| {
            (silence.role, silence.peer) == (PeerRole::Leader, Some(*voter))
                && silence.noticed_ns <= period.start
                && period.end <= silence.period.end
                && !timelines.liveness.was_up(*voter, &(silence.noticed_ns..period.end))
        })
    });
    absent
}

/// Returns the voters that a leader recorded as silent while a request waited in vain for their acks.
pub(super) fn silent_voters(request: &Attribution, timelines: &Timelines) -> Vec<i64> {
    let facts = &request.facts;
    let (Some(wait), Some(leader)) =
        (request.longest_interval(WaitState::Quorum), timelines.leader_of(request))
    else {
        return Vec::new();
    };
    if facts.is_answered() || timelines.quorum_of(request).is_some() {
        return Vec::new();
    }

    let mut voters = BTreeSet::new();
    for silence in timelines.states.in_group(FactKind::Silence, facts.region, &wait) {
        if silence.store == leader && silence.role == PeerRole::Leader && !silence.is_of_learner {
            voters.extend(silence.peer);
        }
    }
    voters.retain(|voter| {
        !facts.acks.iter().any(|ack| ack.store == *voter && wait.contains(&ack.at_ns))
    });
    voters.into_iter().collect()
}

/// Explains a quorum wait that the read should not have needed.
pub(super) fn needless_quorum(read: &Attribution, context: &ReadBaseline) -> Option<Explanation> {
    let (reject, lease) = (read.facts.reject.as_deref(), read.facts.lease.as_deref());
    let wait_ns = read.in_state_ns(WaitState::Quorum);
    let is_slow =
        context.quorum_ns.is_some_and(|p50_ns| wait_ns > p50_ns.saturating_mul(SLOW_RATIO));

    if !is_slow && (reject == Some("suspect") || lease == Some("suspect")) {
        return Some(Explanation::new(
            Cause::LeaseSuspect,
            "lease suspect, fell back to ReadIndex",
        ));
    }
    if !is_slow && matches!(reject, Some("lease_expire" | "no_lease")) {
        if read.facts.has_hibernated {
            let sentence = "lease expired because the region hibernated";
            return Some(
                Explanation::new(Cause::LeaseExpired, sentence).advising(HIBERNATION_HELP),
            );
        }
        return Some(Explanation::new(
            Cause::LeaseExpired,
            "lease expired, fell back to ReadIndex",
        ));
    }
    (reject == Some("applied_term")).then(|| {
        Explanation::new(
            Cause::NewLeader,
            "the new leader had not yet applied an entry of its term",
        )
    })
}

/// One round of heartbeats or appends.
struct QuorumRound {
    leader: i64,
    period: Period,
}

impl RaftWait<'_> {
    /// Charges a wait for a quorum, which may include the way to the leader and back.
    pub(super) fn charge_quorum(&self, charges: &mut Charges) {
        let request = self.request;
        let leader = self.timelines.leader_of(request);
        if leader.is_none()
            && let Some(ack) = ending_ack(request, self.timelines, &self.period)
                .filter(|ack| ack.asked_ns.is_some())
        {
            return self.charge_without_leader(ack, charges);
        }
        let (Some(leader), Some(start_ns)) = (leader, request.round_start_ns()) else {
            return self.charge_untraced(leader, None, charges);
        };

        // The fsyncs of a write divide its round into several waits.
        let last = request.shares.iter().rfind(|share| share.state == self.state);
        let mut round = QuorumRound {
            leader,
            period: start_ns..last.map_or(0, |share| share.to_ns).max(start_ns),
        };
        let is_answered = request.in_state_ns(WaitState::LeaderAnswer) > 0;
        let Some(follower) = request.facts.store.filter(|store| *store != leader && !is_answered)
        else {
            return self.charge_round(&round, charges);
        };

        let period = self.period.start..start_ns;
        self.charge_transit(
            &Transit {
                link: (follower, leader),
                period,
                has_send_time: false,
                has_arrival_time: false,
            },
            charges,
        );

        let majority =
            self.timelines.links.followers(leader, request.facts.region).count().div_ceil(2);
        if let Some(ack) = request.first_acks(start_ns).nth(majority.saturating_sub(1)) {
            round.period.end = round.period.end.min(ack.at_ns);
        }
        self.during(&round.period).charge_round(&round, charges);

        // The way back has no span.
        let back = self.during(&(round.period.end..u64::MAX));
        back.charge_untraced(Some(leader), Some(follower), charges);
    }

    /// Charges the round trip of a request without `raft.store_id`, whose links have no timeline.
    fn charge_without_leader(&self, ack: &Ack, charges: &mut Charges) {
        let mut rest_ns = length(&self.period);
        for queued in ack.stays() {
            charges.add(
                threads::recorded_cause(self, Some(queued)),
                self.state,
                queued.wait_ns.min(rest_ns),
            );
            rest_ns = rest_ns.saturating_sub(queued.wait_ns);
        }
        self.charge_store(ack.store, &self.period, &mut rest_ns, charges);

        let late = Explanation::new(
            Cause::QuorumVoter,
            format!("late ack from store {} (link or voter)", ack.store),
        );
        charges.add(late.on(ack.store).at_most(Confidence::Possible), self.state, rest_ns);
    }

    fn charge_round(&self, round: &QuorumRound, charges: &mut Charges) {
        let Some(ack) = ending_ack(self.request, self.timelines, &round.period) else {
            let recorded = self.timelines.quorum_of(self.request).map(|quorum| quorum.completed_by);
            let voter = recorded
                .filter(|voter| *voter != round.leader)
                .or_else(|| self.timelines.links.voter_by_rpc(round.leader, &round.period));
            return self.charge_untraced(Some(round.leader), voter, charges);
        };

        let mut own = Charges::default();
        let detour = self.detour(round, ack);
        let rest = self.during(
            &(self.period.start.saturating_add(detour.as_ref().map_or(0, |charge| charge.ns))
                ..u64::MAX),
        );
        if ack.asked_ns.is_some() { self } else { &rest }.charge_ack(round, ack, &mut own);

        // All late members of the majority are at fault.
        let on_voter = own
            .all
            .iter_mut()
            .filter(|charge| charge.blame.main_place() == Some(&Place::Store(ack.store)));
        if let Some(main) = on_voter.max_by_key(|charge| charge.ns) {
            for other in
                self.late_voters(round, ack).filter_map(|voter| self.lateness(round, voter))
            {
                main.blame.share_with(&other.blame);
            }
        }

        charges.append(own);
        if let Some(Charge { blame, state, ns }) = detour {
            charges.add(blame, state, ns);
        }
    }

    /// Charges the round trip of one ack.
    fn charge_ack(&self, round: &QuorumRound, ack: &Ack, charges: &mut Charges) {
        let Some(legs) = ack.legs(round.leader, round.period.start) else {
            let arrived_ns = ack.at_ns.saturating_sub(ack.at_leader.map_or(0, |wait| wait.wait_ns));
            self.charge_queue(&(arrived_ns..ack.at_ns), ack.at_leader.as_ref(), charges);
            return self.during(&(0..arrived_ns)).charge_untraced(
                Some(round.leader),
                Some(ack.store),
                charges,
            );
        };

        for leg in legs {
            let in_transit = &leg.transit.period;
            self.charge_queue(
                &(leg.period.start..in_transit.start.min(leg.period.end)),
                leg.on_sender.as_ref(),
                charges,
            );
            self.charge_transit(&leg.transit, charges);
            self.charge_queue(&(in_transit.end..leg.period.end), leg.in_mailbox.as_ref(), charges);
        }
    }

    /// Iterates over the other voters that had not acked in the first half of the round.
    fn late_voters(&self, round: &QuorumRound, completing: &Ack) -> impl Iterator<Item = i64> {
        let followers = self.timelines.links.followers(round.leader, self.request.facts.region);
        let quorum = self.timelines.quorum_of(self.request);
        followers.filter(move |voter| {
            let ack = self.request.first_acks(round.period.start).find(|ack| ack.store == *voter);
            *voter != completing.store
                && !quorum.is_some_and(|quorum| quorum.is_learner(*voter))
                && ack.is_none_or(|ack| ack.at_ns >= ack_window(&round.period).start)
        })
    }

    /// Returns the main cause of a late voter.
    fn lateness(&self, round: &QuorumRound, voter: i64) -> Option<Charge> {
        let ack = self
            .request
            .first_acks(round.period.start)
            .find(|ack| ack.store == voter && ack.asked_ns.is_some());
        let Some(ack) = ack else {
            return self.delay_of(Some(round.leader), voter, length(&self.period));
        };

        let mut charges = Charges::default();
        self.charge_ack(round, ack, &mut charges);
        charges.largest().filter(|charge| charge.ns > length(&self.period) / 4)
    }

    /// Returns the time that a far voter added by completing the quorum, and why no nearer one did.
    fn detour(&self, round: &QuorumRound, completing: &Ack) -> Option<Charge> {
        let links = &self.timelines.links;
        let rtt_ns = |voter| self.normal(links.normal_rtt_ns(round.leader, voter));
        let usual_ns = links.normal_quorum_ns(round.leader, self.request.facts.region)?;
        let ns = rtt_ns(completing.store).min(length(&self.period)).saturating_sub(usual_ns);
        if ns < length(&self.period) / 10 || !self.matters(ns) {
            return None;
        }

        let near: Vec<i64> = self
            .late_voters(round, completing)
            .filter(|voter| rtt_ns(*voter) <= usual_ns)
            .collect();

        // The leader is the nearest voter of a write.
        let own = self
            .timelines
            .store(round.leader)
            .and_then(|timeline| timeline.outlasting(&self.period));
        if let Some(fsync) = own.filter(|found| found.kind == ActivityKind::Persist)
            && near.is_empty()
            && self.request.facts.is_write()
        {
            return Some(Charge {
                blame: threads::activity_cause(self, fsync),
                state: self.state,
                ns,
            });
        }

        let mut causes = near.iter().filter_map(|voter| self.lateness(round, *voter));
        let mut blame = match (causes.next(), *near.first()?) {
            (Some(charge), _) => charge.blame,
            (None, voter) if self.lacks_fsyncs(voter, &self.period) => {
                threads::unobserved(self, voter, &self.period, network::ANY_CAUSE)
            }
            (None, voter) => {
                let sentence =
                    format!("no timely ack from store {voter}, which usually completes the quorum");
                Explanation::new(Cause::QuorumVoter, sentence)
                    .on(voter)
                    .at_most(Confidence::Possible)
            }
        };
        causes.for_each(|other| blame.share_with(&other.blame));

        let line =
            format!("the wait ended with the ack of a farther voter, store {}", completing.store);
        Some(Charge { blame: blame.citing(line), state: self.state, ns })
    }
}

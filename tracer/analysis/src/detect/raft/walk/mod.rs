//! Follows a slow or failed request back through the states of the stores, to the fault.
//!
//! ```text
//! the read failed: not_leader             its outcome
//!   it waited 137 ms for a read index     its wait                 this file
//!   store 2 won an election meanwhile     what it waited for       elections.rs
//!   store 1 had been silent for 100 ms    why that happened        silences.rs
//!   store 1 was in one fsync of 600 ms    the fault                long_states.rs, process.rs, stops.rs
//! ```
//!
//! An election, an expired lease and a deadline are consequences. They remain the verdict only if nothing
//! recorded explains them. Each step needs a state, which a store has recorded or the timelines
//! have inferred. Where one is missing the walk stops, and the request keeps the smaller claim that its
//! own trace supports.

mod elections;
mod faults;
mod long_states;
pub(crate) mod outages;
mod process;
mod refusals;
mod safe_ts;
mod silences;
mod slices;
mod stops;

use raftlens_model::WaitState;
use raftlens_model::internal::view::store_facts::FactKind;

use self::faults::WalkFault;
use super::attempts::Attempt;
use super::links::is_refuted;
use super::quorum::ending_ack;
use super::verdict::ReadBaseline;
use crate::attribution::raft::attribution::Attribution;
use crate::attribution::raft::errors::known_error;
use crate::attribution::timeline::Timelines;
use crate::attribution::timeline::states::{PeerRole, State, States};
use crate::attribution::timeline::store::{LONG_NS, MIN_SLOW_NS};
use crate::requests::explanation::Explanation;
use crate::requests::holdup::Holdup;
use crate::results::cause::Cause;
use crate::results::confidence::Confidence;
use crate::results::place::Place;
use crate::stats::periods::{Period, length, overlap};

/// The walk of one request.
#[derive(Clone, Copy)]
struct Walk<'a> {
    attempt: Attempt<'a>,
    /// The waits and facts of that attempt.
    request: &'a Attribution,
    context: &'a ReadBaseline,
    timelines: &'a Timelines,
    states: &'a States,
    region: Option<i64>,
    /// The number of elections that may still be followed. Clock skew can make two explain each other.
    elections_left: usize,
}

/// Returns the fault behind the `symptom` that a request's own trace shows, which is about the wait `state`.
pub(super) fn walk_back(
    attempt: Attempt<'_>,
    context: &ReadBaseline,
    symptom: &Explanation,
    state: Option<WaitState>,
) -> Option<Explanation> {
    let (walk, request) = (Walk::new(attempt, context), attempt.own);
    let error = request.facts.first_error().and_then(|error| known_error(Some(error), ""));
    let error = if request.facts.has_stale_term() { None } else { error.map(|it| it.cause) };

    let of_wait = state.and_then(|state| walk.of_symptom(symptom, state));

    // A fault of the process is wider than any of those, and the span that was open is no symptom of it.
    let of_process = walk.of_own_process(state);
    let own_symptom = if of_process.is_some() { None } else { Some(symptom.cause) };
    let of_wait = of_process.or(of_wait).or_else(|| walk.of_failed_store());

    let fault = match error {
        Some(cause @ (Cause::LeaderChange | Cause::NoLeader | Cause::NewLeader)) => {
            walk.of_leader_error(cause, of_wait)
        }
        Some(cause) => of_wait.or_else(|| walk.of_error(cause)),
        None => of_wait,
    };
    let Some(mut fault) = fault.or_else(|| walk.of_time_without_leader(symptom)) else {
        return walk.doubt_engine(symptom, state);
    };

    // A transfer takes one round trip, so it is too small to explain a leader that cannot commit.
    if fault.blame.cause == Cause::LeaderChange && symptom.cause == Cause::NewLeader {
        fault.blame = symptom.clone();
    }

    // The request's own waits may show the mechanism of the same fault, such as packet loss.
    if fault.blame.cause == symptom.cause
        && fault.blame.main_place() == symptom.main_place()
        && !symptom.help.is_empty()
        && fault.blame.holdup().is_none()
    {
        fault.blame = symptom.clone();
    }

    // An error such as `leader_changed` also comes from a store that merely lost its leader.
    let mut symptoms = Vec::from_iter(own_symptom.into_iter().chain(error));
    symptoms.retain(|cause| *cause != Cause::LeaderChange);
    Some(fault.into_blame(symptoms))
}

/// Returns the fault behind the `symptom` of a smaller wait, which is not why the attempt failed.
pub(super) fn walk_back_from_wait(
    attempt: Attempt<'_>,
    context: &ReadBaseline,
    symptom: &Explanation,
    state: WaitState,
) -> Option<Explanation> {
    let fault = Walk::new(attempt, context).of_symptom(symptom, state)?;
    Some(fault.into_blame(vec![symptom.cause]))
}

/// Returns the faults that followed each other during a wait in `state`, each with its period. A period before
/// the first recorded one has `None`.
pub(super) fn divide_wait(
    attempt: Attempt<'_>,
    context: &ReadBaseline,
    symptom: &Explanation,
    state: WaitState,
) -> Vec<(Option<Explanation>, Period)> {
    // Only a store that records its own states has exact ends of them.
    let walk = Walk::new(attempt, context);
    let wait = attempt.own.longest_interval(state).filter(|wait| length(wait) >= 2 * LONG_NS);
    let Some(wait) = wait.filter(|_| walk.timelines.is_self_accounting) else { return Vec::new() };

    // The spans of a message that arrived have divided its round trip already.
    let is_divided = match state {
        WaitState::AskLeader | WaitState::LeaderAnswer => true,
        WaitState::Quorum => {
            let is_exact = !symptom.cause.is_coarse() && !is_refuted(walk.timelines, symptom);
            attempt.own.facts.is_answered() && is_exact
        }
        WaitState::NoAnswer => {
            attempt.own.facts.is_answered() && walk.is_measured_transit(symptom, state)
        }
        _ => false,
    };
    if is_divided {
        return Vec::new();
    }

    let slices = walk.slices(symptom, state, &wait).into_iter();
    slices
        .map(|it| (it.fault.map(|fault| fault.into_blame(vec![symptom.cause])), it.period))
        .collect()
}

/// Returns the fault behind the error of an attempt that found no leader, whatever it waited for before that.
pub(super) fn walk_back_from_rejection(
    attempt: Attempt<'_>,
    context: &ReadBaseline,
) -> Option<Explanation> {
    let error = known_error(Some(attempt.own.facts.first_error()?), "")?;
    if !matches!(error.cause, Cause::LeaderChange | Cause::NoLeader | Cause::NewLeader) {
        return None;
    }
    let fault = Walk::new(attempt, context).of_leader_error(error.cause, None)?;
    Some(
        fault.into_blame(Vec::from_iter(Some(error.cause).filter(|it| *it != Cause::LeaderChange))),
    )
}

impl<'a> Walk<'a> {
    fn new(attempt: Attempt<'a>, context: &'a ReadBaseline) -> Walk<'a> {
        let (request, timelines) = (attempt.own, &context.around.spans.timelines);
        let (states, region) = (&timelines.states, request.facts.region);
        Walk {
            attempt,
            request,
            context,
            timelines,
            states,
            region,
            elections_left: elections::MAX_FOLLOWED,
        }
    }

    /// Follows a wait, unless its `symptom` is more exact than the fault.
    fn of_symptom(&self, symptom: &Explanation, state: WaitState) -> Option<WalkFault> {
        let fault = self.of_wait(symptom, state)?;
        if !self.request.facts.is_answered() || is_refuted(self.timelines, symptom) {
            return Some(fault);
        }

        // The waits of an answered request have been divided among the activities already, and more exactly.
        if symptom.confidence > Confidence::Possible && fault.blame.blocker != symptom.blocker {
            return None;
        }

        // Where the stores measure each wait for a thread, a message in transit met none.
        let is_thread =
            matches!(fault.blame.cause, Cause::DiskSync | Cause::PollerBusy | Cause::RuntimeStall)
                && fault.blame.holdup() != Some(Holdup::ProcessPause);
        if is_thread && self.is_measured_transit(symptom, state) {
            return None;
        }

        // A message of its own that did arrive shows the direction of a slow link, which a silence does not.
        (symptom.cause != Cause::QuorumNetwork || !fault.is_loss_or_delay()).then_some(fault)
    }

    /// Whether a symptom is a message that was late or lost between two stores which both have spans of the request.
    fn is_measured_transit(&self, symptom: &Explanation, state: WaitState) -> bool {
        // A blocked leader would have handled the first ReadIndex later, unless it was replaced meanwhile.
        let (facts, start_ns) = (&self.request.facts, self.request.start_ns);
        let first_leader =
            facts.store.and_then(|it| self.timelines.leader_at(it, self.region, start_ns));
        let is_message = match state {
            WaitState::AskLeader | WaitState::LeaderAnswer | WaitState::Quorum => true,
            WaitState::NoAnswer => {
                facts.leader.is_some() && facts.leader == first_leader && !self.met_election()
            }
            _ => false,
        };
        self.timelines.is_self_accounting
            && is_message
            && symptom.cause.fault_kind() == Cause::QuorumNetwork
    }

    /// Whether the leader of the request lost its office meanwhile, even if it won it back.
    fn met_election(&self) -> bool {
        let period = self.request.start_ns..self.request.end_ns();
        let elections = self.states.in_group(FactKind::Election, self.region, &period);
        elections.iter().any(|election| Some(election.store) == self.request.facts.leader)
    }

    /// Follows the longest wait of the request in one state.
    fn of_wait(&self, symptom: &Explanation, state: WaitState) -> Option<WalkFault> {
        use WaitState::*;

        // The symptom may be the activity that held up the wait.
        if let Some(activity) = &symptom.blocker {
            return (activity.length_ns() >= LONG_NS)
                .then(|| self.of_activity(symptom.clone(), activity));
        }

        // A request that failed after a shorter wait was simply rejected.
        let store = self.request.facts.store?;
        let wait = self.request.longest_interval(state)?;
        if length(&wait) < MIN_SLOW_NS && self.request.facts.first_error().is_some() {
            return None;
        }

        if matches!(state, WriterQueue | WriterFsync) {
            return self.slow_writer(store, &wait);
        }

        // The trace itself may have measured on which store it waited.
        let is_on_thread = matches!(
            symptom.cause,
            Cause::DiskSync | Cause::PollerBusy | Cause::RuntimeStall | Cause::QuorumVoter
        );
        if let (true, Some(Place::Store(busy))) = (is_on_thread, symptom.main_place())
            && let Some(mut fault) = self.blocked(*busy, &wait)
        {
            match (symptom.cause, fault.blame.cause) {
                // A busy voter has a label of its own, at any size.
                (Cause::QuorumVoter, Cause::PollerBusy) => {
                    fault.blame = symptom.clone();
                    fault.blame.at_fault.truncate(1);
                }
                (Cause::DiskSync, Cause::DiskSync) => {
                    fault.blame.at_fault.truncate(1);
                    fault.blame.at_fault.extend_from_slice(&symptom.at_fault[1..]);
                }
                _ => {}
            }
            return Some(fault);
        }
        if symptom.cause == Cause::DiskSync {
            return None;
        }
        self.of_period(symptom, state, &wait)
    }

    /// Follows a period that the request spent in one state.
    fn of_period(
        &self,
        symptom: &Explanation,
        state: WaitState,
        wait: &Period,
    ) -> Option<WalkFault> {
        use WaitState::*;

        let store = self.request.facts.store?;
        match state {
            Mailbox | PollBatch | Propose | RaftLog => self.blocked(store, wait),
            Unattributed if !self.request.facts.is_write() => self.blocked(store, wait),
            ApplyLag | Applying | HeadOfLine | Install | Answer => self.of_apply_wait(store, wait),
            NoAnswer | Unattributed if self.request.facts.is_write() => self
                .slow_writer(store, wait)
                .or_else(|| self.of_round(store, wait, symptom))
                .or_else(|| self.slow_apply(store, wait)),
            AskLeader | HopMailbox | Quorum | LeaderAnswer | NoAnswer => {
                self.of_round(store, wait, symptom)
            }
            _ => None,
        }
    }

    /// Explains a request without a response by the error that had stopped its store.
    fn of_failed_store(&self) -> Option<WalkFault> {
        let facts = &self.request.facts;
        if facts.is_answered() {
            return None;
        }
        Some(self.with_successor(self.failed_store(facts.store?, self.request.failed_ns())?))
    }

    /// Follows the error of a request that did not wait for a fault itself.
    fn of_error(&self, cause: Cause) -> Option<WalkFault> {
        let failed_ns = self.request.failed_ns();
        let moment = failed_ns.saturating_sub(1)..failed_ns;
        let store = self.request.facts.store?;
        match cause {
            Cause::MemberDown => Some(self.with_successor(self.down(store, failed_ns))),
            Cause::MailboxFull => self.blocked(store, &moment),
            Cause::Refused | Cause::EpochChange => self.of_stale_store(store, failed_ns),
            Cause::SafeTsLag => self.of_safe_ts(store),
            Cause::SplitOrMerge => self.slow_apply(store, &moment),
            Cause::ApplyLagReplica | Cause::SnapshotInstall => self.of_apply_wait(store, &moment),
            _ => None,
        }
    }

    /// Explains why a store did not apply an entry: it could not, or it did not have it.
    fn of_apply_wait(&self, store: i64, wait: &Period) -> Option<WalkFault> {
        let snapshots = self.states.in_group(FactKind::Snapshot, self.region, wait);
        let snapshot = snapshots.into_iter().find(|snapshot| {
            // A short snapshot ends many a long wait for lost appends.
            snapshot.peer == Some(store) && overlap(&snapshot.period, wait) * 2 >= length(wait)
        });

        self.slow_apply(store, wait)
            .or_else(|| self.blocked(store, wait))
            .or_else(|| self.slow_writer(store, wait))
            .or_else(|| Some(WalkFault::snapshot(snapshot?, store)))
            .or_else(|| self.of_way_to_leader(store, wait))
            .or_else(|| self.of_missing_entry(store, wait))
    }

    /// Explains a wait for the leader, or for its quorum.
    fn of_round(&self, store: i64, wait: &Period, symptom: &Explanation) -> Option<WalkFault> {
        let leader = self.leader(store, wait);
        let recorded = self.timelines.quorum_of(self.request).map(|quorum| quorum.completed_by);
        let voter =
            recorded.or_else(|| Some(ending_ack(self.request, self.timelines, wait)?.store));

        // A thread that kept polling explains the wait only if nothing else does.
        let fault = self
            .blocked(store, wait)
            .filter(|_| !self.has_kept_polling(store, wait))
            .or_else(|| self.of_way_to_leader(store, wait))
            .or_else(|| self.of_quorum(leader?, wait))
            .or_else(|| self.blocked(store, wait))
            .or_else(|| self.of_transfer(store, wait));
        match (fault, symptom.cause) {
            (Some(fault), _) => Some(fault),
            (None, Cause::LeaseSuspect | Cause::Deadline) => None,
            (None, Cause::LeaseExpired) => {
                self.of_missed_renewal(store).or_else(|| self.of_renewal(store, wait))
            }
            (None, _) => voter
                .filter(|voter| Some(*voter) != leader)
                .and_then(|voter| self.of_round_trip(leader?, voter, wait))
                .or_else(|| self.of_renewal(store, wait))
                .or_else(|| self.of_deposed_leader(leader.filter(|it| *it != store)?, wait)),
        }
    }

    /// Returns the leader that a store relied on when a wait began.
    fn leader(&self, store: i64, wait: &Period) -> Option<i64> {
        let followed = self.timelines.leader_at(store, self.region, wait.start);
        followed.or_else(|| self.timelines.leader_of(self.request))
    }

    /// Explains the wait of a follower by its leader, or by the link between them.
    fn of_way_to_leader(&self, store: i64, wait: &Period) -> Option<WalkFault> {
        let leader = self.leader(store, wait).filter(|leader| *leader != store)?;
        self.of_round_trip(store, leader, wait)
    }

    /// Explains why one store waited for the response of another.
    fn of_round_trip(&self, store: i64, other: i64, wait: &Period) -> Option<WalkFault> {
        let blocked = self.blocked(other, wait);
        if blocked.is_some() && !self.has_kept_polling(other, wait) {
            return blocked;
        }

        // A paused process does not read its socket, which looks like a slow link.
        let shows_threads = [store, other].iter().all(|it| self.timelines.shows_thread(*it, wait));
        if shows_threads && let Some(fault) = self.slow_link(store, other, wait) {
            return Some(fault);
        }

        // A follower counts a silence from the last heartbeat, which may be well before the fault.
        let mut silences = self.silences_between(store, other, wait);
        if self.request.facts.is_answered() {
            silences.retain(|it| it.role == PeerRole::Leader || it.noticed_ns <= wait.end);
        }

        let mut relevant = silences.into_iter().filter(|silence| holds_up(silence, wait));
        relevant.find_map(|silence| self.of_silence(silence, wait)).or(blocked)
    }

    /// Explains a follower that got the read index before the entry at that index.
    fn of_missing_entry(&self, store: i64, wait: &Period) -> Option<WalkFault> {
        if !self.states.lacked_entry(self.request.trace_id, &(self.request.start_ns..wait.end)) {
            return None;
        }
        if let Some(fault) = self.of_catching_up(store, wait) {
            return Some(fault);
        }

        // A new leader first probes for the end of each log, and so does any leader for a new peer.
        let before = wait.start.saturating_sub(length(wait).max(LONG_NS))..wait.end;
        if let [Some(election), _] = self.states.elections_around(store, self.region, wait.end)
            && election.period.end >= before.start
        {
            return self.of_election(election);
        }
        Some(WalkFault::late_append((self.leader(store, wait)?, store), wait))
    }

    /// Explains a follower that lacks entries by the gap in its replication that has just ended. A leader
    /// finds such a gap with its next heartbeat, and a silence is longer than that interval.
    fn of_catching_up(&self, store: i64, wait: &Period) -> Option<WalkFault> {
        let leader = self.leader(store, wait)?;
        let silences = self.silences_between(store, leader, &(0..wait.end));
        let last = silences.into_iter().max_by_key(|silence| silence.period.end)?;

        let interval_ns = last.noticed_ns - last.period.start;
        if wait.end > last.period.end.saturating_add(interval_ns.saturating_mul(2)) {
            return None;
        }
        self.of_silence(last, &last.period)
    }

    /// Explains a read without a lease by the slow round that should have renewed that.
    fn of_renewal(&self, store: i64, wait: &Period) -> Option<WalkFault> {
        let renewals = self.states.in_group(FactKind::LeaseRenewal, self.region, &(0..wait.end));
        let renewal = renewals.into_iter().find(|renewal| renewal.store == store)?;

        // Once a round trip outlasts the lease, reads make all the rounds, and no renewal follows.
        let round = &renewal.period;
        let is_as_slow = length(wait) >= length(round) / 2;
        if length(round) < LONG_NS || overlap(round, wait) == 0 && !is_as_slow {
            return None;
        }

        let voter = renewal.peer?;
        let fault = self.of_round_trip(store, voter, round).or_else(|| self.blocked(store, round));
        Some(
            fault
                .unwrap_or_else(|| WalkFault::slow_round_trip(renewal, voter))
                .then_renewal(renewal),
        )
    }
}

/// Whether a silence can have held up a wait: it covers half of it, or the message that began it.
fn holds_up(silence: &State, wait: &Period) -> bool {
    silence.period.contains(&wait.start) || overlap(&silence.period, wait) >= length(wait) / 2
}

//! The ends of a walk: the faults, with their headlines and advice.

use std::collections::BTreeSet;

use raftlens_model::WaitState;
use raftlens_model::internal::duration::write_duration;
use raftlens_model::internal::view::store_facts::FactKind;

use super::Walk;
use crate::attribution::raft::attribution::Share;
use crate::attribution::raft::route::LinkId;
use crate::attribution::timeline::link_table::LateMessage;
use crate::attribution::timeline::states::State;
use crate::attribution::timeline::store::{Activity, ActivityKind};
use crate::detect::raft::threads::activity_cause;
use crate::detect::raft::waits::RaftWait;
use crate::requests::chain::{Chain, ChainLink, LEADER_TRANSFER};
use crate::requests::explanation::Explanation;
use crate::results::cause::Cause;
use crate::results::confidence::Confidence;
use crate::results::links::LinkSet;
use crate::results::place::list_stores;
use crate::stats::periods::{Period, length, overlap};

/// A state explains a wait if it covers 1/N of it. A round trip has three parts: two messages, and the
/// store between them.
pub(super) const COVERED_DIVISOR: u64 = 3;

/// The name of a silence between two running stores.
const NO_ROUND_TRIP: &str = "no round trip";

/// The advice for a store that has no spans after some time.
const GONE_HELP: &str = "check why that process ended or was cut off: its log, the OOM killer, or a restart of its host";

/// A fault, and its consequences so far.
pub(super) struct WalkFault {
    pub(super) blame: Explanation,
    pub(super) chain: Chain,
}

impl WalkFault {
    pub(super) fn new(
        blame: Explanation,
        name: &'static str,
        text: String,
        store: i64,
        period: &Period,
    ) -> WalkFault {
        let fault = ChainLink { cause: blame.cause, text, name, store, period: period.clone() };
        WalkFault { blame, chain: Chain { fault, effects: Vec::new(), symptoms: Vec::new() } }
    }

    /// A fault that one span of a store measured.
    pub(super) fn measured(blame: Explanation, name: &'static str, state: &State) -> WalkFault {
        let State { store, period, .. } = state;
        let text = format!("{name} of {} on store {store}", write_duration(length(period)));
        WalkFault::new(blame.on(*store), name, text, *store, period)
    }

    /// An activity in the timeline of a store that records all of its work.
    pub(super) fn activity(blame: Explanation, activity: &Activity) -> WalkFault {
        let name = match activity.kind {
            ActivityKind::Persist => "fsync",
            ActivityKind::Apply => "apply",
            ActivityKind::Blocked(_) => "blocking call",
            ActivityKind::Busy | ActivityKind::Backlog => "backlog",
            ActivityKind::Stall => "Raft thread stall",
        };

        // The span of an apply or a call is recorded, and only that it blocked the thread is inferred.
        let (store, length) = (activity.store, write_duration(activity.length_ns()));
        let mark = if activity.is_inferred && activity.kind == ActivityKind::Stall {
            " (inferred)"
        } else {
            ""
        };
        let text = format!("{name} of {length} on store {store}{mark}");
        WalkFault::new(blame, name, text, store, &activity.period())
    }

    /// A leader that another one replaced, for a reason that no state shows.
    pub(super) fn lost_leader(election: &State, lost: i64, has_vanished: bool) -> WalkFault {
        let gap = write_duration(length(&election.period));
        let successor =
            election.leader.map_or("another".to_owned(), |store| format!("store {store}"));
        let blame = if has_vanished {
            Explanation::new(Cause::LeaderChange, format!("the leader, store {lost}, vanished"))
                .citing(format!("{successor} was first seen to lead {gap} later"))
                .at_most(Confidence::Likely)
                .advising(GONE_HELP)
        } else {
            let sentence = format!("leader election: {successor} took over from store {lost}");
            Explanation::new(Cause::LeaderChange, sentence).naming(election.leader)
        };

        let text = match election.is_recorded {
            true => format!("{gap} without a leader after store {lost}"),
            false => format!("no leader seen for {gap} after store {lost}"),
        };
        WalkFault::new(blame.on(lost), "no leader", text, lost, &election.period)
    }

    pub(super) fn snapshot(snapshot: &State, store: i64) -> WalkFault {
        let sentence = format!("store {store} waited for a snapshot");
        let blame = Explanation::new(Cause::SnapshotInstall, sentence);
        WalkFault::measured(blame, "snapshot wait", &State { store, ..snapshot.clone() })
    }

    pub(super) fn transfer(election: &State) -> WalkFault {
        let from = election.peer.map(|store| format!(" from store {store}")).unwrap_or_default();
        let to = election.leader.map(|store| format!(" to store {store}")).unwrap_or_default();
        let text = match election.leader == election.peer {
            true => format!("failed leader transfer{from}"),
            false => format!("leader transfer{from}{to}"),
        };

        let blame = Explanation::new(Cause::LeaderChange, &text).naming(election.leader).advising(
            "retry on the new leader; if transfers are frequent, check what requests them",
        );
        WalkFault::new(blame, LEADER_TRANSFER, text, election.store, &election.period)
    }

    /// A store that was silent, and of which the input has no span from that time.
    pub(super) fn unreachable(store: i64, silence: &State) -> WalkFault {
        let sentence =
            format!("store {store} stopped responding (down, or cut off and not recorded)");
        let blame = Explanation::new(Cause::StoreUnreachable, sentence)
            .on(store)
            .at_most(Confidence::Likely)
            .advising(GONE_HELP);
        WalkFault::new(
            blame,
            "silent",
            format!("store {store} went silent"),
            store,
            &silence.period,
        )
    }

    /// Messages between running stores that did not arrive in time.
    pub(super) fn lost_messages(
        store: i64,
        others: &[i64],
        links: BTreeSet<LinkId>,
        period: &Period,
    ) -> WalkFault {
        let between = format!("between store {store} and {}", list_stores(others));
        let text =
            format!("{} without a heartbeat round trip {between}", write_duration(length(period)));
        WalkFault::new(
            Explanation::of_links("network loss or delay", links),
            NO_ROUND_TRIP,
            text,
            store,
            period,
        )
    }

    /// The same, for so long that a store lost its leader or its quorum.
    pub(super) fn into_partition(mut self) -> WalkFault {
        (self.blame.cause, self.chain.fault.cause) = (Cause::Partition, Cause::Partition);
        self.blame.headline =
            LinkSet::new(&self.blame.at_fault).describe_partition(Some(self.chain.fault.store));
        self
    }

    fn late_message(
        (from, to): LinkId,
        LateMessage { transit, overdue }: &LateMessage,
    ) -> WalkFault {
        let blame = Explanation::of_late_message("network delay", (from, to), overdue);
        let text = format!(
            "{} in transit from store {from} to store {to}",
            write_duration(length(transit))
        );
        WalkFault::new(blame, "message in transit", text, from, transit)
    }

    /// An append that had not reached a follower when a later message of its leader did.
    pub(super) fn late_append((leader, follower): LinkId, wait: &Period) -> WalkFault {
        let sentence = format!("append from store {leader} to store {follower} lost or late");
        let blame = Explanation::new(Cause::QuorumNetwork, sentence).on_link((leader, follower));
        let text = format!("a committed entry missing in the log of store {follower}");
        WalkFault::new(blame, "replication lag", text, follower, wait)
    }

    /// A slow heartbeat round between two stores, neither of which recorded a busy thread.
    pub(super) fn slow_round_trip(round: &State, voter: i64) -> WalkFault {
        let between = format!("between store {} and store {voter}", round.store);
        let blame = Explanation::of_round_trip("network delay", (round.store, voter));
        let text = format!("heartbeat RTT of {} {between}", write_duration(length(&round.period)));
        WalkFault::new(blame, "heartbeat round", text, round.store, &round.period)
    }

    /// Whether it only says that messages were lost or late, for too short a time to be a partition.
    pub(super) fn is_loss_or_delay(&self) -> bool {
        self.blame.cause == Cause::QuorumNetwork && self.chain.fault.name == NO_ROUND_TRIP
    }

    /// Adds a consequence, unless the chain has one of its kind.
    pub(super) fn then(mut self, effect: ChainLink) -> WalkFault {
        if self.chain.links().all(|link| link.cause != effect.cause) {
            self.chain.effects.push(effect);
        }
        self
    }

    pub(super) fn then_renewal(self, renewal: &State) -> WalkFault {
        self.then(ChainLink {
            cause: Cause::LeaseExpired,
            text: "a late lease renewal".to_owned(),
            name: "lease renewal",
            store: renewal.store,
            period: renewal.period.clone(),
        })
    }

    pub(super) fn into_blame(self, symptoms: Vec<Cause>) -> Explanation {
        Explanation { chain: Some(Box::new(Chain { symptoms, ..self.chain })), ..self.blame }
    }
}

impl Walk<'_> {
    /// Returns the main state of one kind on a store, and the nanoseconds of a wait that all such cover.
    pub(super) fn covering(
        &self,
        kind: FactKind,
        store: i64,
        wait: &Period,
    ) -> Option<(&State, u64)> {
        let states =
            || self.states.on_store(kind, store, wait).filter(|it| !self.timelines.is_refuted(it));
        let covered_ns =
            states().map(|state| overlap(&state.period, wait)).fold(0, u64::saturating_add);
        let main = states().max_by_key(|state| overlap(&state.period, wait))?;
        (covered_ns > length(wait) / COVERED_DIVISOR).then_some((main, covered_ns))
    }

    /// Returns what kept a store from handling messages during a wait, or from answering them.
    pub(super) fn blocked(&self, store: i64, wait: &Period) -> Option<WalkFault> {
        self.recorded_blocker(store, wait)
            .or_else(|| self.blocking_activity(store, wait))
            .or_else(|| self.held_messages(store, wait))
    }

    /// Returns the write for which a store held its messages. A leader holds none.
    fn held_messages(&self, store: i64, wait: &Period) -> Option<WalkFault> {
        let fault = self.slow_writer(store, wait)?;
        (self.leader(store, wait) != Some(store)).then_some(fault)
    }

    /// Looks for that among the fsyncs, applies and stalls of a store that records all of them.
    fn blocking_activity(&self, store: i64, wait: &Period) -> Option<WalkFault> {
        // An fsync on another thread holds up writes, and reads only through what is not answered before it.
        let (timeline, facts) = (self.timelines.store(store)?, &self.request.facts);
        let needs_thread = facts.is_answered() && !facts.is_write();
        let (activity, covered_ns) =
            timeline.blocker(wait, |activity| needs_thread && timeline.is_parallel(activity))?;
        if covered_ns <= length(wait) / COVERED_DIVISOR {
            return None;
        }

        let share = Share { state: WaitState::Mailbox, from_ns: wait.start, to_ns: wait.end };
        let blame = activity_cause(&RaftWait::new(self.request, self.context, &share), &activity);
        Some(self.of_activity(blame, &activity))
    }

    /// Returns the link between two stores on which a message was late during a wait.
    pub(super) fn slow_link(&self, one: i64, other: i64, wait: &Period) -> Option<WalkFault> {
        let links = [(one, other), (other, one)].into_iter();
        let late = links
            .filter_map(|link| Some((link, self.timelines.link_table.late_message(link, wait)?)));
        let (link, message) = late.max_by_key(|(_, it)| overlap(&it.transit, wait))?;
        let transit = &message.transit;

        // The message may not have left yet.
        let sender = self.timelines.store(link.0).filter(|_| !self.timelines.is_self_accounting);
        if sender.is_some_and(|it| it.fsync_before_arrival(transit, self.region).is_some()) {
            return None;
        }

        // A slow link delays every message alike, however little they overlap.
        (length(transit) > length(wait) / COVERED_DIVISOR)
            .then(|| WalkFault::late_message(link, message))
    }
}

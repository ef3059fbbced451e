//! Follows each wait of a request to the timeline that it waited for.
//!
//! A request waits in mailboxes, and for messages that are themselves queued or in transit. Each such
//! part is reduced by its normal time, and the rest is charged to what the store at either end was
//! doing. The network gets only what is left, and only if both ends were observed and idle. The
//! cause with the most time in all parts is the verdict.
//!
//! Judging the longest wait alone would be simpler. But one slow disk delays a follower read up to
//! four times, each of which may be shorter than its normal round trip.

use raftlens_model::WaitState;

use super::charges::Charges;
use super::verdict::{ReadBaseline, explain_traced};
use super::{client_side, network, threads};
use crate::attribution::raft::attribution::{Attribution, Share};
use crate::attribution::raft::facts::MailboxWait;
use crate::attribution::raft::route::Transit;
use crate::attribution::timeline::Timelines;
use crate::attribution::timeline::coverage::Observed;
use crate::attribution::timeline::store::{ActivityKind, LONG_NS};
use crate::requests::explanation::Explanation;
use crate::results::cause::Cause;
use crate::stats::periods::{Period, intersection, length, overlap};

/// A part of less than 1/N of a request is not followed.
const MIN_PART_DIVISOR: u64 = 100;

/// What a wait is compared with.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Reference {
    /// The normal time of each link and voter.
    Normal,
    /// Nothing, for a request that is slow although nothing deviated.
    Zero,
}

/// One interval of a request, and the context in which it is followed.
#[derive(Clone)]
pub(super) struct RaftWait<'a> {
    pub(super) request: &'a Attribution,
    pub(super) context: &'a ReadBaseline,
    pub(super) timelines: &'a Timelines,
    pub(super) reference: Reference,
    pub(super) state: WaitState,
    pub(super) period: Period,
}

/// Whether a state is a wait for a Raft thread, a disk or a link.
pub(super) fn is_followed(state: WaitState) -> bool {
    use WaitState::{
        Agreement, AskLeader, HopMailbox, LeaderAnswer, Mailbox, Queue, Quorum, RaftLog,
        WriterFsync, WriterQueue,
    };
    matches!(
        state,
        Queue
            | Mailbox
            | AskLeader
            | HopMailbox
            | Quorum
            | Agreement
            | RaftLog
            | LeaderAnswer
            | WriterQueue
            | WriterFsync
    )
}

/// Charges the waits of a request for Raft threads, disks and links.
pub(super) fn follow(
    request: &Attribution,
    context: &ReadBaseline,
    reference: Reference,
) -> Charges {
    let mut charges = Charges::default();
    for share in request.shares.iter().filter(|share| is_followed(share.state)) {
        let wait = RaftWait { reference, ..RaftWait::new(request, context, share) };
        if wait.matters(length(&wait.period)) {
            wait.charge(&mut charges);
        }
    }
    charges
}

/// The parts of a request's latency that do not come and go, in nanoseconds.
pub(crate) struct SteadyCost {
    /// The normal round trips to the leader and to its quorum.
    pub(crate) distance_ns: u64,
    /// The time that a disk, a thread or a link was measured to add.
    pub(crate) avoidable_ns: u64,
}

impl SteadyCost {
    pub(crate) fn new(request: &Attribution, context: &ReadBaseline) -> SteadyCost {
        let distance_ns = distance_ns(request, &context.around.spans.timelines);
        let charges = follow(request, context, Reference::Normal);

        // Without pipelining, a message waits for the round trip before it.
        let is_link = |blame: &Explanation| {
            matches!(blame.cause, Cause::QuorumNetwork | Cause::ReadIndexLate)
        };
        let in_transit_ns =
            Some(charges.sum_ns(is_link)).filter(|ns| *ns > distance_ns).unwrap_or(0);
        let on_stores_ns = charges.sum_ns(|blame| {
            !blame.at_fault.is_empty()
                && !is_link(blame)
                && !blame.is_remainder
                && !blame.is_scheduling()
        });
        let apply_ns =
            request.in_state_ns(WaitState::ApplyLag) + request.in_state_ns(WaitState::Applying);

        // A get needs a few blocks at most, whereas a scan may be slow by its size.
        let misses =
            request.facts.engine.filter(|used| used.block_reads > 0 && used.keys.is_none());
        let misses_ns = misses.map_or(0, |used| used.took_ns);

        let least_ns = LONG_NS.max(context.around.spans.timelines.polling_ns());
        let parts_ns = [in_transit_ns, on_stores_ns, apply_ns, misses_ns]
            .into_iter()
            .filter(|ns| *ns >= least_ns);
        SteadyCost { distance_ns, avoidable_ns: parts_ns.fold(0, u64::saturating_add) }
    }
}

/// Whether a request waited long for a fault of a store that records its state. That is never normal,
/// however many do.
pub(crate) fn is_in_recorded_fault(request: &Attribution, context: &ReadBaseline) -> bool {
    // Without recorded waits, the fault of an answered request is an inference, and may be a small part.
    let timelines = &context.around.spans.timelines;
    client_side::is_held_up_outside(request)
        || timelines.states.has_facts
            && (timelines.is_self_accounting || !request.facts.is_answered())
            && request.duration_ns >= LONG_NS
            && explain_traced(request, context).chain.is_some()
}

/// Returns the normal time of the round trips that a request needed, in nanoseconds.
fn distance_ns(request: &Attribution, timelines: &Timelines) -> u64 {
    let (Some(store), Some(leader)) = (request.facts.store, timelines.leader_of(request)) else {
        return 0;
    };
    let hop_ns = timelines.links.normal_rtt_ns(leader, store).unwrap_or(0);
    let quorum_ns = timelines.links.normal_quorum_ns(leader, request.facts.region).unwrap_or(0);

    let [hop_ns, quorum_ns] = [hop_ns, quorum_ns].map(|rtt_ns| timelines.distance_ns(rtt_ns));
    hop_ns.saturating_add(quorum_ns).min(request.duration_ns)
}

impl<'a> RaftWait<'a> {
    pub(super) fn new(
        request: &'a Attribution,
        context: &'a ReadBaseline,
        share: &Share,
    ) -> RaftWait<'a> {
        let timelines = &context.around.spans.timelines;
        let period = share.from_ns..share.to_ns;
        RaftWait {
            request,
            context,
            timelines,
            reference: Reference::Normal,
            state: share.state,
            period,
        }
    }

    /// Returns a part of this wait.
    pub(super) fn during(&self, period: &Period) -> RaftWait<'a> {
        RaftWait { period: intersection(&self.period, period), ..self.clone() }
    }

    pub(super) fn matters(&self, ns: u64) -> bool {
        ns > self.request.duration_ns / MIN_PART_DIVISOR
    }

    /// Returns a normal time as far as it counts, in nanoseconds.
    pub(super) fn normal(&self, ns: Option<u64>) -> u64 {
        ns.filter(|_| self.reference == Reference::Normal).unwrap_or(0)
    }

    fn charge(&self, charges: &mut Charges) {
        let (facts, ns) = (&self.request.facts, length(&self.period));
        match self.state {
            WaitState::RaftLog | WaitState::WriterQueue | WaitState::WriterFsync => {
                charges.add(Explanation::slow_fsync(facts.store), self.state, ns);
            }
            WaitState::Quorum | WaitState::Agreement => self.charge_quorum(charges),
            WaitState::AskLeader | WaitState::LeaderAnswer => {
                match self.request.hop(self.state, self.period.clone()) {
                    Some(transit) => self.charge_transit(&transit, charges),
                    None => charges.add(network::late_read_index(self), self.state, ns),
                }
            }
            WaitState::HopMailbox => {
                let recorded = facts.hop_stays.iter().min_by_key(|wait| wait.wait_ns.abs_diff(ns));
                self.charge_queue(&self.period, recorded, charges);
            }
            WaitState::Queue if facts.has_read_pool() => {
                charges.add(client_side::read_pool_cause(facts), self.state, ns);
            }
            WaitState::Mailbox => self.charge_queue(&self.period, facts.stay.as_ref(), charges),
            _ => self.charge_queue(&self.period, None, charges),
        }
    }

    /// Charges the time in which the request or one of its messages was `queued` on a store.
    pub(super) fn charge_queue(
        &self,
        queued: &Period,
        recorded: Option<&MailboxWait>,
        charges: &mut Charges,
    ) {
        let mut rest_ns = overlap(queued, &self.period);
        if !self.matters(rest_ns) {
            return;
        }

        let is_accounted = recorded
            .map_or(self.is_self_accounting() && self.state != WaitState::Queue, |wait| {
                wait.poller_ns.is_some()
            });
        let store = recorded.and_then(|wait| wait.store).or(self.request.facts.store);
        let Some(store) = store.filter(|_| !is_accounted) else {
            return charges.add(threads::recorded_cause(self, recorded), self.state, rest_ns);
        };

        self.charge_store(store, queued, &mut rest_ns, charges);
        if !self.matters(rest_ns) {
            return;
        }

        let blame = match self.state {
            WaitState::Mailbox => threads::not_taken(self, store, queued),
            _ => threads::queued(self, store, queued),
        };
        charges.add(blame, self.state, rest_ns);
    }

    /// Charges up to `rest_ns` of a period to the activities of a store, and subtracts them.
    pub(super) fn charge_store(
        &self,
        store: i64,
        period: &Period,
        rest_ns: &mut u64,
        charges: &mut Charges,
    ) {
        let Some(timeline) = self.timelines.store(store) else { return };

        let group = self.request.facts.region;
        for part in timeline.account(period, group, &mut vec![intersection(period, &self.period)]) {
            // A read waits for no fsync on another thread, unless it plainly ended with one.
            let activity = &part.activity;
            let is_parallel = activity.kind == ActivityKind::Persist
                && timeline.has_async_fsync(group)
                && activity.end_ns.abs_diff(period.end) > activity.length_ns() / 200;
            if is_parallel && !self.request.facts.is_write() && self.state != WaitState::ApplyLag {
                continue;
            }

            let ns = part.ns.min(*rest_ns);
            *rest_ns -= ns;
            if ns > 0 {
                charges.add(threads::activity_cause(self, &part.activity), self.state, ns);
            }
        }
    }

    /// Charges the time by which a message was late: to its receiver, its sender, or the link.
    pub(super) fn charge_transit(&self, transit: &Transit, charges: &mut Charges) {
        let ((sender, receiver), Period { start, end }) = (transit.link, transit.period.clone());
        let normal_ns =
            self.normal(self.timelines.links.get(transit.link).map(|link| link.normal_ns));

        // Each end is looked up on its own clock, so an offset between them does not matter.
        let overdue = start.saturating_add(normal_ns)..end;
        let unsent = start..end.saturating_sub(normal_ns);
        let mut rest_ns = overlap(&overdue, &self.period);
        if !self.matters(rest_ns) {
            return;
        }

        self.charge_store(receiver, &overdue, &mut rest_ns, charges);
        if !transit.has_send_time || self.was_blocked_throughout(sender, &unsent) {
            self.charge_store(sender, &unsent, &mut rest_ns, charges);
        }
        if self.matters(rest_ns) {
            charges.add(network::by_exclusion(self, transit, &overdue), self.state, rest_ns);
        }
    }

    /// Whether one activity blocked the thread of a store from the start of a period to its end. A message that the
    /// store handed to its transport just before can wait behind that, if the transport runs on the same thread.
    fn was_blocked_throughout(&self, store: i64, period: &Period) -> bool {
        /// Both ends match within 1/N of the period, which leaves a few milliseconds of a stall for the wake-up.
        const MATCH_DIVISOR: u64 = 20;

        let group = self.request.facts.region;
        let timeline = self.timelines.store(store).filter(|_| !self.is_self_accounting());
        let Some(timeline) = timeline.filter(|it| !it.has_async_fsync(group)) else { return false };

        let is_near = |one_ns: u64, other_ns: u64| {
            one_ns.abs_diff(other_ns) <= period.end.saturating_sub(period.start) / MATCH_DIVISOR
        };
        let parts = timeline.account(period, group, &mut vec![period.clone()]);
        parts.into_iter().any(|part| {
            is_near(part.activity.start_ns, period.start)
                && is_near(part.activity.end_ns, period.end)
        })
    }

    /// Whether the stores record what their Raft threads did during each wait.
    pub(super) fn is_self_accounting(&self) -> bool {
        self.timelines.is_self_accounting
            || self.request.facts.stay.is_some_and(|wait| wait.poller_ns.is_some())
    }

    /// Whether the input is known to lack fsyncs of a store in a period.
    pub(super) fn lacks_fsyncs(&self, store: i64, period: &Period) -> bool {
        let observed = self.timelines.fsyncs_observed(store, period);
        !self.is_self_accounting()
            && self.timelines.stores().next().is_some()
            && matches!(observed, Observed::Sampled | Observed::Missing | Observed::NoSpans)
    }
}

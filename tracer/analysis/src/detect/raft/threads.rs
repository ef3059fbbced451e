//! Names the cause of a wait for the Raft thread of a store, or says what is missing to name it.

use raftlens_model::WaitState;
use raftlens_model::internal::duration::write_duration;

use super::evidence::on_store;
use super::waits::RaftWait;
use crate::attribution::raft::errors::NEW_LEADER;
use crate::attribution::raft::facts::{MailboxWait, ThreadActivity};
use crate::attribution::timeline::coverage::Observed;
use crate::attribution::timeline::store::{Activity, ActivityKind};
use crate::requests::explanation::{Explanation, Subject};
use crate::results::cause::Cause;
use crate::results::confidence::Confidence;
use crate::results::gap::GapKind;
use crate::stats::periods::{self, Period};

/// A store that is known to have been blocked is compared with its sampled activities within this
/// many nanoseconds: a minute, for faults that recur.
const BLOCKED_REACH_NS: u64 = 60_000_000_000;

/// Explains a mailbox wait by what the Raft thread did during it.
pub(super) fn mailbox_cause(wait: Option<&MailboxWait>) -> Explanation {
    let Some(wait) = wait else {
        return Explanation::new(Cause::Unknown, "not taken from the Raft mailbox in time");
    };
    let on = on_store(wait.store);
    let blame = match (wait.largest().0, wait.region) {
        (ThreadActivity::Disk, _) => Explanation::slow_fsync(wait.store),
        (ThreadActivity::Poller, Some(region)) => Explanation::new(
            Cause::PollerBusy,
            format!("Raft thread{on} busy with region {region}"),
        )
        .about(Subject::Region(region)),
        (ThreadActivity::Poller, None) => {
            Explanation::new(Cause::PollerBusy, format!("Raft thread{on} busy polling regions"))
        }
        // An idle thread holds a message for a reason of the protocol, which its span does not have.
        (ThreadActivity::Nobody, _) if wait.with_sender => {
            let sentence = format!("a Raft message was held{on}, whose Raft thread was idle");
            return Explanation::new(Cause::QuorumSlow, sentence).naming(wait.store);
        }
        (ThreadActivity::Nobody, _) => {
            Explanation::new(Cause::RuntimeStall, format!("Raft thread{on} off-CPU"))
        }
        (ThreadActivity::Unknown, _) => {
            Explanation::new(Cause::PollerBusy, format!("queued for the Raft thread{on}"))
                .at_most(Confidence::Possible)
        }
    };
    blame.on(wait.store)
}

/// Explains a wait on a store that records what its Raft thread did meanwhile.
pub(super) fn recorded_cause(wait: &RaftWait<'_>, recorded: Option<&MailboxWait>) -> Explanation {
    let blame = mailbox_cause(recorded);
    let Some(store) = recorded.and_then(|recorded| recorded.store) else { return blame };

    if blame.cause == Cause::QuorumSlow
        && !wait.request.facts.is_write()
        && wait.timelines.is_new_leader(store, wait.request.facts.region, &wait.period)
    {
        let line =
            format!("store {store} held the ReadIndex, and had served no read since its election");
        return Explanation::new(Cause::NewLeader, NEW_LEADER)
            .at_most(Confidence::Likely)
            .citing(line);
    }
    if blame.cause != Cause::DiskSync && is_voter(wait, store) {
        return slow_voter(store);
    }
    blame
}

/// Whether a wait is for the ack of `store`.
fn is_voter(wait: &RaftWait<'_>, store: i64) -> bool {
    wait.state == WaitState::Quorum && wait.request.facts.acks.iter().any(|ack| ack.store == store)
}

fn slow_voter(voter: i64) -> Explanation {
    Explanation::new(Cause::QuorumVoter, format!("Raft thread on store {voter} slow to ack"))
        .on(voter)
}

/// Explains a wait during an activity.
pub(super) fn activity_cause(wait: &RaftWait<'_>, activity: &Activity) -> Explanation {
    let (store, period) = (activity.store, activity.period());

    // The backlog after a pause is a part of that fault, and of whatever blocked the thread then.
    // A request that took much longer than the pause met a thread that cannot keep up.
    if matches!(activity.kind, ActivityKind::Busy | ActivityKind::Backlog)
        && let Some(timeline) = wait.timelines.store(store)
        && let Some(stall) = timeline.stall_before(&period)
        && wait.request.duration_ns / 2 <= periods::length(&stall)
        && let Some((blocker, _)) = timeline.blocker(&stall, |it| timeline.is_parallel(it))
    {
        return activity_cause(wait, &blocker).citing("it waited in the backlog that followed");
    }

    // A blocking fsync is a stall too.
    if activity.kind == ActivityKind::Backlog
        || activity.kind == ActivityKind::Stall && wait.lacks_fsyncs(store, &period)
    {
        return queued(wait, store, &period);
    }
    Explanation { blocker: Some(activity.clone()), ..describe(wait, activity) }
}

fn describe(wait: &RaftWait<'_>, activity: &Activity) -> Explanation {
    let (store, length) = (activity.store, write_duration(activity.length_ns()));
    let facts = &wait.request.facts;

    match &activity.kind {
        ActivityKind::Persist => Explanation::slow_fsync(store).citing(format!(
            "an fsync (raft.persist) on store {store} took {length} during the wait"
        )),
        ActivityKind::Apply => {
            let cause = if facts.store == Some(store) {
                Explanation::apply_lag(wait.request, wait.timelines).cause
            } else if wait.timelines.leader_at(store, facts.region, activity.start_ns)
                == Some(store)
            {
                Cause::ApplyLagLeader
            } else {
                Cause::QuorumVoter
            };
            Explanation::new(cause, format!("slow apply blocked the Raft thread on store {store}"))
                .on(store)
                .citing(format!(
                    "raft.apply took {length}; store {store} handled no Raft message meanwhile"
                ))
        }
        ActivityKind::Blocked(span) => Explanation::new(
            Cause::RuntimeStall,
            format!("worker on store {store} blocked by `{span}`"),
        )
        .on(store)
        .about(Subject::Span(span.clone()))
        .advising("move that work off the async workers (spawn_blocking)")
        .citing(format!(
            "`{span}` ran for {length}; store {store} handled no Raft message meanwhile"
        )),
        ActivityKind::Busy => overloaded(wait, activity),
        ActivityKind::Stall | ActivityKind::Backlog => {
            let sentence =
                format!("store {store} stalled (blocked worker, GC pause or CPU starvation)");
            let blame = Explanation::new(Cause::RuntimeStall, sentence)
                .on(store)
                .citing(format!("the Raft loop of store {store} was held up for {length}"));

            match wait.timelines.fsyncs_observed(store, &activity.period()) {
                Observed::Unknown => blame
                    .at_most(Confidence::Possible)
                    .citing("no raft.persist spans: a slow fsync looks like a stall"),
                _ if !wait.timelines.shows_work(store) => {
                    blame.at_most(Confidence::Possible).citing(
                        "no wait.mailbox_ns on requests: a busy thread looks like a stalled one",
                    )
                }
                _ => blame,
            }
        }
    }
}

/// Explains a busy thread by the Raft group that occupied it, or else as overload.
fn overloaded(wait: &RaftWait<'_>, activity: &Activity) -> Explanation {
    let (store, period) = (activity.store, activity.period());
    let timeline = wait.timelines.store(store);
    let handled = timeline.map_or(0, |timeline| timeline.handled_count(&period));
    let busy = |reason: &str| {
        let length = write_duration(activity.length_ns());
        Explanation::new(Cause::PollerBusy, format!("Raft thread on store {store} {reason}"))
            .on(store)
            .at_most(Confidence::Likely)
            .citing(format!(
                "it handled {handled} traced requests and messages in {length}, without a break"
            ))
    };

    if let Some(region) = timeline.and_then(|timeline| timeline.hot_region(&period)) {
        return busy(&format!("busy with region {region}"))
            .about(Subject::Region(region))
            .advising("split or move that region, or throttle its clients");
    }

    let mut blame = busy("overloaded");
    if wait.lacks_fsyncs(store, &period) {
        blame = blame.at_most(Confidence::Possible);
    }
    blame.advising(
        "batch ReadIndex requests, spread the leaders over more threads or stores, or shed load",
    )
}

/// Describes the time until the Raft thread took a request, as far as no activity accounts for it.
pub(super) fn not_taken(wait: &RaftWait<'_>, store: i64, period: &Period) -> Explanation {
    if wait.timelines.stalls_observed(store, period) != Observed::Complete {
        return queued(wait, store, period);
    }

    // No stall was recorded, and a store may collect a batch, or poll its mailbox on a timer.
    Explanation::new(Cause::Unknown, format!("waited until store {store} passed it to Raft"))
        .naming(store)
}

/// Explains a wait in the queue of a store that no activity accounts for.
pub(super) fn queued(wait: &RaftWait<'_>, store: i64, period: &Period) -> Explanation {
    if wait.lacks_fsyncs(store, period) {
        let inferred = like_sampled(wait, store, period, BLOCKED_REACH_NS);
        return inferred.unwrap_or_else(|| unobserved(wait, store, period, "disk or CPU"));
    }

    if is_voter(wait, store) {
        return slow_voter(store).at_most(Confidence::Possible);
    }
    Explanation::new(Cause::PollerBusy, format!("queued for the Raft thread on store {store}"))
        .on(store)
        .at_most(Confidence::Possible)
}

/// Explains a wait for a store with sampled spans by those that were kept within `reach_ns`.
pub(super) fn like_sampled(
    wait: &RaftWait<'_>,
    store: i64,
    period: &Period,
    reach_ns: u64,
) -> Option<Explanation> {
    if wait.timelines.fsyncs_observed(store, period) != Observed::Sampled {
        return None;
    }
    let activity = wait.timelines.store(store)?.sampled_blocker(period, reach_ns)?;

    let length = write_duration(activity.length_ns());
    let line = format!(
        "inferred: the spans of store {store} are sampled, and a nearby one shows this for {length}"
    );
    Some(
        Explanation { evidence: vec![line], ..describe(wait, &activity) }
            .at_most(Confidence::Likely),
    )
}

/// Says that a request waited for a store that the input does not show, and which causes remain.
pub(super) fn unobserved(
    wait: &RaftWait<'_>,
    store: i64,
    period: &Period,
    causes: &str,
) -> Explanation {
    let (missing, gap) = match wait.timelines.fsyncs_observed(store, period) {
        Observed::NoSpans => ("spans are not in the input", GapKind::NoSpans),
        Observed::Sampled => ("fsyncs are sampled", GapKind::Sampled),
        _ => ("fsyncs are not in the input", GapKind::NoFsyncs),
    };

    Explanation::new(
        Cause::QuorumSlow,
        format!("waited for store {store}, whose {missing}: {causes}"),
    )
    .on(store)
    .advising(gap.help())
}

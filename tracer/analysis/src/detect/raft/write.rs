//! The wait states of a Raft write, and the verdict on it.
//!
//! | wait | [`WaitState`] | from |
//! |---|---|---|
//! | proposal queue | `Mailbox` | `wait.mailbox_ns` of `raft.commit` |
//! | the leader's fsync | `RaftLog` | its `raft.persist` spans |
//! | replication to a quorum | `Quorum` | the rest of `raft.commit` |
//! | committed, and queued for apply | `ApplyLag` | `raft.apply_wait` |
//! | apply | `Applying` | the leader's `raft.apply` spans |
//! | any of these, in a write without child spans | `Agreement` | the rest of `raft.write` |
//!
//! One fsync or apply serves a batch of writes, so its span is in none of their traces. A write is
//! therefore attributed in two steps: from its own trace like a read, and then by [`split_write`],
//! which matches the spans of its store by time. The stages of `raftlens-core` (`propose`,
//! `on_persisted` and `answer_write`) carry all of these waits as attributes.

use std::ops::Range;

use raftlens_model::WaitState;

use super::blame::Blame;
use crate::account::raft::attribution::{Attribution, Share};
use crate::account::raft::node_activity::{Activity, excess_ns};
use crate::detect::raft::evidence::on_store;
use crate::detect::raft::surroundings::SpanContext;
use crate::detect::raft::verdict::ReadBaseline;
use crate::results::cause::Cause;

/// Gives the time that `write` spent in its store's fsyncs and applies to those wait states.
/// Splitting it again changes nothing.
pub(super) fn split_write(write: &mut Attribution, spans: &SpanContext) {
    write.facts.store = write.facts.store.or_else(|| spans.activity.store_of(write));
    let is_queued = |share: &&Share| matches!(share.state, WaitState::Queue | WaitState::Mailbox);
    let proposed = write.shares.iter().find(|share| !is_queued(share));
    let (Some(store), Some(proposed)) = (write.facts.store, proposed) else { return };
    let time = proposed.from_ns..write.end_ns();
    // An fsync that outlasts the commit ran in parallel, and the followers made the quorum.
    let committed = write.shares.iter().find(|share| is_apply(share.state));
    let committed_ns = committed
        .filter(|_| write.in_state_ns(WaitState::Agreement) == 0 && write.facts.role.is_some())
        .map_or(time.end, |share| share.from_ns);
    for fsync in spans.activity.fsyncs(store, &(time.start..committed_ns)) {
        let states = [WaitState::Quorum, WaitState::Agreement];
        reassign(&mut write.shares, &fsync, &states, WaitState::RaftLog);
    }
    for (apply, is_significant) in spans.activity.applies(store, &time) {
        reassign(&mut write.shares, &apply, &[WaitState::ApplyLag], WaitState::Applying);
        if is_significant {
            reassign(&mut write.shares, &apply, &[WaitState::Agreement], WaitState::Applying);
        }
    }
}

fn is_apply(state: WaitState) -> bool {
    matches!(state, WaitState::ApplyLag | WaitState::Applying)
}

/// Moves the time that `shares` spend in one of the states `from` during `period` to the state `to`.
fn reassign(shares: &mut Vec<Share>, period: &Range<u64>, from: &[WaitState], to: WaitState) {
    let split = |share: Share| {
        let clamp = |ns: u64| ns.max(share.from_ns).min(share.to_ns);
        let (start, end) = match (clamp(period.start), clamp(period.end)) {
            (start, end) if start < end && from.contains(&share.state) => (start, end),
            _ => (share.to_ns, share.to_ns),
        };
        let inside = Share { state: to, from_ns: start, to_ns: end };
        [Share { to_ns: start, ..share }, inside, Share { from_ns: end, ..share }]
    };
    *shares = shares.drain(..).flat_map(split).filter(|part| part.from_ns < part.to_ns).collect();
}

/// Returns the wait state that made a write slow, with its nanoseconds. Replication competes with its
/// excess time. Queueing for apply and applying have one cause, so they compete together.
pub(super) fn dominant_state(
    write: &Attribution,
    context: &ReadBaseline,
) -> Option<(WaitState, u64)> {
    let apply_ns = write.in_state_ns(WaitState::ApplyLag) + write.in_state_ns(WaitState::Applying);
    write.by_state().filter(|(_, ns)| *ns > 0).max_by_key(|&(state, ns)| match is_apply(state) {
        true => (apply_ns, ns),
        false => (excess_ns(&(0..ns), context.typical_ns(write, state)), ns),
    })
}

/// What delayed the ack of a follower.
pub(super) enum FollowerDelay<'a> {
    Activity(&'a Activity),
    /// The link from the first store to the second.
    Link((i64, i64)),
}

/// Explains a replication `wait` on `leader` for which no ack was recorded.
///
/// A slow follower delays nothing while the others make a quorum. So it is blamed only if its fsync or
/// stall ended just before the wait did, or if so many followers were delayed that no quorum was left.
/// Then the one that recovered first completed the quorum.
pub(super) fn follower_delay<'a>(
    leader: i64,
    wait: &Range<u64>,
    typical_ns: u64,
    spans: &'a SpanContext,
) -> Option<FollowerDelay<'a>> {
    let length = wait.end.saturating_sub(wait.start);
    let followers = || spans.activity.stores().filter(|store| *store != leader);
    let delay = |follower: i64| match spans
        .activity
        .explain_excess(wait, typical_ns, |store| store == follower)
    {
        Some(activity) => Some((activity.end_ns, FollowerDelay::Activity(activity))),
        None => {
            let (link, arrived_ns) =
                spans.transits.slow_link(leader, follower, wait, typical_ns)?;
            Some((arrived_ns, FollowerDelay::Link(link)))
        }
    };
    let mut delays: Vec<_> = followers().filter_map(delay).collect();
    delays.retain(|(end_ns, _)| *end_ns <= wait.end.saturating_add(length / 20));
    let is_delayed =
        |follower: &i64| delay(*follower).is_some() || spans.activity.is_busy(*follower, wait);
    let prompt = followers().filter(|follower| !is_delayed(follower)).count();
    if prompt >= followers().count().div_ceil(2) {
        delays.retain(|(end_ns, delay)| {
            matches!(delay, FollowerDelay::Activity(_)) && *end_ns >= wait.end - length / 10
        });
    }
    // A link carries other slow messages all the time; an fsync or a stall was measured.
    let rank = |(end_ns, delay): &(u64, _)| (matches!(delay, FollowerDelay::Link(_)), *end_ns);
    delays.into_iter().min_by_key(rank).map(|(_, delay)| delay)
}

/// Explains a write whose own trace does not say which follower it waited for in `state`.
pub(super) fn replication_cause(
    write: &Attribution,
    state: WaitState,
    context: &ReadBaseline,
) -> Blame {
    let (spans, typical_ns) = (&context.around.spans, context.typical_ns(write, state));
    let (store, wait) = (write.facts.store, write.longest_interval(state).unwrap_or_default());
    if let Some(FollowerDelay::Link(link)) =
        store.and_then(|leader| follower_delay(leader, &wait, typical_ns, spans))
    {
        return Blame::network_delay(link);
    }
    let on = on_store(store);
    if state == WaitState::Quorum || store.is_some_and(|store| spans.activity.is_measured(store)) {
        return Blame::new(
            Cause::QuorumSlow,
            format!("slow replication{on} (link, follower or CPU)"),
        )
        .naming(store);
    }
    Blame::new(Cause::Unknown, format!("slow write{on}; no recorded span accounts for the time"))
        .naming(store)
}

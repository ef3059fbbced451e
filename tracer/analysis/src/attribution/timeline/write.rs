//! The wait states of a Raft write.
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

use crate::attribution::raft::attribution::{Attribution, Share};
use crate::attribution::timeline::Timelines;

/// Gives the time that `write` spent in its store's fsyncs and applies to those wait states.
/// Splitting it again changes nothing.
pub(crate) fn split_write(write: &mut Attribution, timelines: &Timelines) {
    let is_queued = |share: &&Share| matches!(share.state, WaitState::Queue | WaitState::Mailbox);
    let proposed = write.shares.iter().find(|share| !is_queued(share));
    let timeline = write.facts.store.and_then(|store| timelines.store(store));
    let (Some(timeline), Some(proposed)) = (timeline, proposed) else { return };

    let time = proposed.from_ns..write.end_ns();
    // An fsync that outlasts the commit ran in parallel, and the followers made the quorum.
    let committed = write.shares.iter().find(|share| is_apply(share.state));
    let committed_ns = committed
        .filter(|_| write.in_state_ns(WaitState::Agreement) == 0 && write.facts.role.is_some())
        .map_or(time.end, |share| share.from_ns);
    for fsync in timeline.fsyncs(&(time.start..committed_ns)) {
        let states = [WaitState::Quorum, WaitState::Agreement];
        reassign(&mut write.shares, &fsync, &states, WaitState::RaftLog);
    }

    // The apply waits of reads include the time in the queue, so they cannot split a measured wait.
    let has_only_waits = timelines.states.has_facts && timeline.apply_lengths.count() == 0;
    if has_only_waits && write.in_state_ns(WaitState::Agreement) == 0 {
        return;
    }
    for (apply, is_significant) in timeline.applies(&time) {
        reassign(&mut write.shares, &apply, &[WaitState::ApplyLag], WaitState::Applying);
        if is_significant {
            reassign(&mut write.shares, &apply, &[WaitState::Agreement], WaitState::Applying);
        }
    }
}

pub(crate) fn is_apply(state: WaitState) -> bool {
    matches!(state, WaitState::ApplyLag | WaitState::Applying)
}

/// Moves the time that `shares` spend in one of the states `from` during `period` to the state `to`.
pub(crate) fn reassign(
    shares: &mut Vec<Share>,
    period: &Range<u64>,
    from: &[WaitState],
    to: WaitState,
) {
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

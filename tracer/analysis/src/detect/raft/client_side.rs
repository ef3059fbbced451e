//! The verdicts on the outer half of a read: a busy read pool, a lagging safe-ts, and the client's sleeps.

use raftlens_model::WaitState;
use raftlens_model::internal::duration::write_duration;

use super::evidence::on_store;
use crate::attribution::raft::attribution::Attribution;
use crate::attribution::raft::client_side::{
    BACKOFF, PoolTask, READ_POOL, READ_POOL_BUSY, READ_POOL_FULL, SAFE_TS,
};
use crate::attribution::raft::facts::Facts;
use crate::attribution::timeline::store::MIN_SLOW_NS;
use crate::requests::explanation::{Explanation, LONGEST_READ, Subject};
use crate::results::cause::Cause;

/// Explains a wait in a read pool, or a refusal, by the work that its threads had.
pub(super) fn read_pool_cause(facts: &Facts) -> Explanation {
    let longest = facts.client_side_steps(READ_POOL).max_by_key(|wait| wait.ns);
    let (work, help) = match longest.map_or("", |wait| &wait.says) {
        "scans" => ("scans", "find the largest scans, and limit their size or their concurrency"),
        "tombstones" => ("scans over tombstones", Cause::EngineTombstones.next_step()),
        "cache_misses" => ("block cache misses", Cause::EngineBlocks.next_step()),
        "snapshots" => ("slow engine snapshots", Cause::EngineSnapshot.next_step()),
        "gets" => {
            ("point reads", "spread the hot regions over more stores, or add threads to the pool")
        }
        _ => ("", Cause::StoreQueue.next_step()),
    };

    let on = on_store(facts.store);
    let sentence = match work {
        "" => format!("read pool wait{on}"),
        work => format!("read pool{on} busy with {work}"),
    };
    let mut blame = Explanation::new(Cause::StoreQueue, sentence).on(facts.store).advising(help);
    if let Some(task) = &facts.pool_task {
        blame.hot_region = task.region;
        blame = blame.citing(describe_task(task));
    }
    match facts.first_error() {
        Some(READ_POOL_FULL) => blame.citing("its queue was full, so the store refused the read"),
        Some(READ_POOL_BUSY) => {
            blame.citing("its estimated wait exceeded the threshold, so the store refused the read")
        }
        _ => blame,
    }
}

fn describe_task(task: &PoolTask) -> String {
    let region = task.region.map(|region| format!(" of region {region}")).unwrap_or_default();
    let trace = task.trace_id.map(|trace| format!(": trace {trace}")).unwrap_or_default();
    let length = write_duration(task.length_ns);
    format!("{LONGEST_READ} was one{region} that kept its thread for {length}{trace}")
}

/// Explains the attempt that a read pool or a safe-ts has refused.
pub(super) fn refusal_cause(facts: &Facts) -> Option<Explanation> {
    if matches!(facts.first_error(), Some(READ_POOL_FULL | READ_POOL_BUSY)) {
        return Some(read_pool_cause(facts));
    }

    let lag = facts.client_side_steps(SAFE_TS).next().filter(|_| facts.is_above_safe_ts())?;
    let (refused, took) =
        (format!("stale reads refused{}", on_store(facts.store)), write_duration(lag.ns));
    let blame = |cause, why: &str| {
        Explanation::new(cause, format!("{refused}: {why}")).about(Subject::Error(lag.says.clone()))
    };

    let blame = match &*lag.says {
        "apply" => blame(Cause::ApplyLagReplica, "its safe-ts waits for apply")
            .citing(format!("a newer safe-ts had waited {took} for apply")),
        "replication" => blame(Cause::SafeTsLag, "its safe-ts waits for log entries")
            .citing(format!("a newer safe-ts had waited {took} for entries of the leader")),
        "interval" => blame(Cause::SafeTsLag, "the safe-ts advances too seldom")
            .citing(format!("the last safe-ts was {took} old, and the next was not late"))
            .advising("read older data, or shorten the interval (TiKV: `resolved-ts.advance-ts-interval`)"),
        _ => blame(Cause::SafeTsLag, "no new safe-ts from its leader")
            .citing(format!("the last safe-ts was {took} old, and the next was overdue")),
    };
    Some(blame.on(facts.store))
}

/// Whether a fault that the walk has found replaces the verdict of a read. A wait in a read pool has
/// nothing to do with Raft, so only a pause of the whole process does.
pub(super) fn is_replaced_by(verdict: &Explanation, fault: &Explanation) -> bool {
    verdict.cause != Cause::StoreQueue || fault.cause == Cause::RuntimeStall
}

/// Whether a read was refused, or spent most of its time in the queue of a pool. That is never normal.
pub(super) fn is_held_up_outside(read: &Attribution) -> bool {
    if !read.facts.has_client_side_steps() {
        return false;
    }

    let queued_ns = read.in_state_ns(WaitState::Queue);
    read.facts.is_retried() || queued_ns >= MIN_SLOW_NS && queued_ns > read.duration_ns / 2
}

/// Lists the sleeps of a read's client by their kind.
pub(super) fn describe_sleeps(facts: &Facts) -> Option<String> {
    let mut kinds: Vec<(&str, u64)> = Vec::new();
    for sleep in facts.client_side_steps(BACKOFF) {
        match kinds.iter_mut().find(|(kind, _)| *kind == &*sleep.says) {
            Some((_, ns)) => *ns = ns.saturating_add(sleep.ns),
            None => kinds.push((&sleep.says, sleep.ns)),
        }
    }

    let parts = kinds.into_iter().map(|(kind, ns)| format!("{kind} {}", write_duration(ns)));
    let sleeps = Vec::from_iter(parts).join(", ");
    (!sleeps.is_empty()).then(|| format!("the client backed off: {sleeps}"))
}

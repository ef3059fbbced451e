//! A linearizability checker for registers with unique written values, using the zone algorithm of
//! Gibbons and Korach ("Testing Shared Memories", 1997).
//!
//! A write and the reads that returned its value form a cluster. Let *first* be the earliest return
//! and *last* the latest invocation in the cluster.
//!
//! - If first < last, the key must have the value throughout `[first, last]`: a *forward* zone.
//!   Forward zones must not overlap.
//! - Otherwise all operations are concurrent during `[last, first]` and can be linearized at any
//!   one instant in it: a *backward* zone. It must not lie inside a forward zone.
//!
//! In addition, no read may return a value that was never written, or return before its write is
//! invoked. With unique values these conditions are necessary and sufficient. The check takes O(n
//! log n), whereas a search over orderings can take exponential time.
//!
//! Equal timestamps imply no order: an operation precedes another only if it returns strictly
//! before the other is invoked.

// The hash maps are never iterated, so their order cannot affect the result.
#![allow(clippy::disallowed_types)]

use std::collections::HashMap;

use super::{History, Op, OpKind, explain};

/// The result of [`check()`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// Some sequential order of the operations explains every result.
    Linearizable,
    /// No such order exists.
    Violation {
        /// The key with the violation.
        key: Vec<u8>,
        /// The violated condition.
        kind: ViolationKind,
        /// Up to four distinct operations that prove the violation.
        witness: Vec<Op>,
        /// A human-readable proof.
        explanation: String,
    },
    /// The history cannot be checked: a value was written twice to one key, or an operation
    /// returned before it was invoked.
    Malformed {
        /// The key.
        key: Vec<u8>,
        /// The offending operations.
        witness: Vec<Op>,
        /// A description of the problem.
        explanation: String,
    },
}

/// The linearizability condition that a history violates.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ViolationKind {
    /// A read returned a value that was never written.
    NeverWritten,
    /// A read returned a value before its write was invoked.
    FromTheFuture,
    /// Two values must both have been current throughout overlapping intervals.
    TwoAtOnce,
    /// A value must have been current at some instant of an interval in which another one was
    /// current throughout.
    NoRoom,
}

/// A timestamp: 0 precedes everything, [`NEVER`] follows everything, and nanosecond `n` is `n + 1`.
type Timestamp = u64;
const BEFORE_ALL: Timestamp = 0;
const NEVER: Timestamp = u64::MAX;

/// The operations on one value of one key.
#[derive(Clone, Copy, Default)]
pub(super) struct CheckCluster<'a> {
    /// The write; `None` for the initial, absent value.
    pub(super) write: Option<&'a Op>,
    /// When the write was invoked.
    written: Timestamp,
    /// The earliest return, and its operation.
    first: Timestamp,
    pub(super) first_op: Option<&'a Op>,
    /// The latest invocation, and its operation.
    last: Timestamp,
    pub(super) last_op: Option<&'a Op>,
}

/// A violated condition and the operations involved.
pub(super) enum Finding<'a> {
    NeverWritten(&'a Op),
    FromTheFuture { read: &'a Op, write: &'a Op },
    TwoAtOnce(CheckCluster<'a>, CheckCluster<'a>),
    NoRoom { inner: CheckCluster<'a>, outer: CheckCluster<'a> },
    WrittenTwice(&'a Op, &'a Op),
    Backwards(&'a Op),
}

/// Checks that a history is linearizable, treating each key as an initially empty register.
///
/// The result is deterministic: of several violations, it reports one on the smallest key.
pub fn check(history: &History) -> Verdict {
    // Never iterated, so the order of the map cannot affect the result.
    let mut indexes: HashMap<&[u8], usize> = HashMap::new();
    let mut by_key: Vec<(&[u8], Vec<&Op>)> = Vec::new();
    for op in &history.ops {
        let index = *indexes.entry(&op.key).or_insert(by_key.len());
        if index == by_key.len() {
            by_key.push((&op.key, Vec::new()));
        }
        by_key[index].1.push(op);
    }
    by_key.sort_by_key(|(key, _)| *key);
    for (key, ops) in by_key {
        if let Err(finding) = check_key(&ops) {
            return explain::verdict(key, &finding);
        }
    }
    Verdict::Linearizable
}

fn check_key<'a>(ops: &[&'a Op]) -> Result<(), Finding<'a>> {
    let mut clusters = writes(ops)?;
    add_reads(ops, &mut clusters)?;
    // A write that neither returned nor was read may not have happened. Its zone is unbounded, so
    // nothing encloses it and it needs no special case.
    let (mut forward, backward): (Vec<_>, Vec<_>) =
        clusters.list.into_iter().partition(|cluster| cluster.first < cluster.last);
    forward.sort_by_key(|zone| (zone.first, zone.last));
    for pair in forward.windows(2) {
        if pair[1].first < pair[0].last {
            return Err(Finding::TwoAtOnce(pair[0], pair[1]));
        }
    }
    for inner in backward {
        // Forward zones are disjoint here, so only the last one that starts earlier can enclose
        // this zone.
        let after = forward.partition_point(|outer| outer.first < inner.last);
        if let Some(outer) = after.checked_sub(1).map(|index| forward[index])
            && inner.first < outer.last
        {
            return Err(Finding::NoRoom { inner, outer });
        }
    }
    Ok(())
}

/// The clusters of a key, indexed by value.
struct Clusters<'a> {
    list: Vec<CheckCluster<'a>>,
    indexes: HashMap<&'a [u8], usize>,
}

/// The index of the cluster of the initial, absent value.
const MISSING: usize = 0;

/// Creates a cluster for each write and one for the initial value.
fn writes<'a>(ops: &[&'a Op]) -> Result<Clusters<'a>, Finding<'a>> {
    let missing = CheckCluster {
        first: BEFORE_ALL,
        last: BEFORE_ALL,
        written: BEFORE_ALL,
        ..CheckCluster::default()
    };
    let mut clusters = Clusters { list: vec![missing], indexes: HashMap::new() };
    for &op in ops {
        let (called, returned) = timestamps(op)?;
        let OpKind::Write(value) = &op.kind else { continue };
        let index = clusters.list.len();
        if let Some(earlier) = clusters.indexes.insert(value, index) {
            let twice = clusters.list[earlier].write.unwrap_or(op);
            return Err(Finding::WrittenTwice(twice, op));
        }
        clusters.list.push(CheckCluster {
            write: Some(op),
            written: called,
            first: returned,
            first_op: Some(op),
            last: called,
            last_op: Some(op),
        });
    }
    Ok(clusters)
}

/// Adds each completed read to the cluster of its value.
fn add_reads<'a>(ops: &[&'a Op], clusters: &mut Clusters<'a>) -> Result<(), Finding<'a>> {
    for &op in ops {
        let OpKind::Read(value) = &op.kind else { continue };
        let (called, returned) = timestamps(op)?;
        if returned == NEVER {
            continue;
        }
        let index = match value {
            None => MISSING,
            Some(value) => {
                *clusters.indexes.get(value.as_slice()).ok_or(Finding::NeverWritten(op))?
            }
        };
        let cluster = &mut clusters.list[index];
        if let Some(write) = cluster.write
            && returned < cluster.written
        {
            return Err(Finding::FromTheFuture { read: op, write });
        }
        if returned < cluster.first {
            (cluster.first, cluster.first_op) = (returned, Some(op));
        }
        if called > cluster.last {
            (cluster.last, cluster.last_op) = (called, Some(op));
        }
    }
    Ok(())
}

/// The invocation and return times of an operation.
fn timestamps<'a>(op: &'a Op) -> Result<(Timestamp, Timestamp), Finding<'a>> {
    // Saturates at the end of the clock's 584-year range.
    let timestamp = |ns: u64| ns.saturating_add(1).min(NEVER - 1);
    let called = timestamp(op.invoked_ns);
    let returned = op.returned_ns.map_or(NEVER, timestamp);
    if returned < called {
        return Err(Finding::Backwards(op));
    }
    Ok((called, returned))
}

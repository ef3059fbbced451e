//! Detects lock waits. A database does not report them, but if long statements keep ending just
//! when another request's transaction ends that has written to the same database, that transaction
//! held the lock. A binomial test rules out coincidence.

use std::collections::{BTreeMap, HashMap};

use foldhash::fast::RandomState;
use raftlens_analysis::Pattern;
use raftlens_analysis::internal::attribution::PathBreakdown;
use raftlens_analysis::internal::prepare::{AttributeIds, CalledSystem};
use raftlens_analysis::internal::stats::ln_binomial_tail;
use raftlens_analysis::internal::tuning::TUNING;
use raftlens_model::internal::view::{SpanSet, SpanView};
use raftlens_model::{SpanKind, TraceId};

use super::Detector;
use crate::extract::row::{Detail, Label, Row};
use crate::tuning::SERVICE_TUNING;

/// Most statements and most transactions in memory. A longer input is searched period by period.
const ENTRIES_MAX: usize = 1 << 17;
/// SQL statements that hold a lock until their transaction ends.
const WRITES: [&str; 8] =
    ["UPDATE", "INSERT", "DELETE", "MERGE", "REPLACE", "ALTER", "LOCK", "TRUNCATE"];

/// A call to a database.
#[derive(Clone, Copy, Debug)]
struct Statement {
    system: CalledSystem,
    operation: u32,
    from_ns: u64,
    to_ns: u64,
    trace_id: TraceId,
}

/// A write, and the parent span that stands for its transaction.
#[derive(Clone, Copy, Debug)]
struct Transaction {
    write: Statement,
    operation: u32,
    end_ns: u64,
}

/// The detector of lock waits.
#[derive(Debug, Default)]
pub(crate) struct Locks {
    /// Long statements and long transactions of the current period.
    waits: Vec<Statement>,
    transactions: Vec<Transaction>,
    /// The trace and operation of the holder, by the trace and start of each blocked statement.
    holders: HashMap<(TraceId, u64), (TraceId, u32), RandomState>,
}

impl Locks {
    /// Records the database calls of a request.
    pub(crate) fn add<S: SpanSet>(
        &mut self,
        spans: &S,
        request: &PathBreakdown,
        attributes: &AttributeIds,
    ) {
        if self.waits.len().max(self.transactions.len()) >= ENTRIES_MAX {
            self.end_period();
        }
        for (at, node) in request.spans.iter().enumerate() {
            let Some(call) = spans.view(node.span) else { continue };
            if call.kind() != SpanKind::Client || !request.children(at).is_empty() {
                continue;
            }
            let (from_ns, to_ns, trace_id) = (call.start_ns(), call.end_ns(), call.trace_id());
            let is_long =
                |end_ns: u64| end_ns >= from_ns.saturating_add(SERVICE_TUNING.min_lock_wait_ns);
            let parent = request.parent(at).filter(|_| is_write(call.name())).and_then(|parent| {
                let parent = &request.spans[parent];
                Some((parent.operation, spans.view(parent.span)?.end_ns()))
            });
            let parent = parent.filter(|(_, end_ns)| is_long(*end_ns));
            if parent.is_none() && !is_long(to_ns) {
                continue;
            }
            let Some(system) = CalledSystem::new(call.attribute_ids(), attributes) else {
                continue;
            };
            let write = Statement { system, operation: node.operation, from_ns, to_ns, trace_id };
            self.waits.extend(is_long(to_ns).then_some(write));
            let transaction = |(operation, end_ns)| Transaction { write, operation, end_ns };
            self.transactions.extend(parent.map(transaction));
        }
    }

    /// Finds the period's lock waits, and forgets its statements.
    pub(crate) fn end_period(&mut self) {
        let mut waits = std::mem::take(&mut self.waits);
        let mut transactions = std::mem::take(&mut self.transactions);
        transactions
            .sort_unstable_by_key(|transaction| (transaction.end_ns, transaction.write.from_ns));
        waits.sort_unstable_by_key(|wait| (wait.operation, wait.from_ns));
        for waits in waits.chunk_by(|a, b| a.operation == b.operation) {
            let blocked = blocked(waits, &transactions).unwrap_or_default();
            let space = ENTRIES_MAX.saturating_sub(self.holders.len());
            self.holders.extend(blocked.into_iter().take(space).map(|(wait, holder)| {
                ((wait.trace_id, wait.from_ns), (holder.write.trace_id, holder.operation))
            }));
        }
    }
}

impl Detector for Locks {
    fn detect(&self, row: &Row, labels: &mut Vec<Label>) {
        for (at, call) in row.calls.iter().enumerate() {
            if call.duration_ns >= SERVICE_TUNING.min_lock_wait_ns
                && call.children.is_empty()
                && let Some((trace_id, operation)) =
                    self.holders.get(&(row.trace_id, call.start_ns))
            {
                let detail = Detail::Lock(*trace_id, *operation);
                labels.push(Label { detail, ..Label::new(Pattern::HeldLock, at, call.path_ns) });
            }
        }
    }
}

/// Returns the waits of one operation that one other operation blocked, if it explains most of them.
fn blocked<'a>(
    waits: &'a [Statement],
    transactions: &'a [Transaction],
) -> Option<Vec<(&'a Statement, &'a Transaction)>> {
    let mut by_holder: BTreeMap<u32, Vec<(&Statement, &Transaction)>> = BTreeMap::new();
    let mut tolerances_ns = 0.0;
    for wait in waits {
        let tolerance_ns =
            ((wait.to_ns - wait.from_ns) as f64 * SERVICE_TUNING.release_fraction) as u64;
        let tolerance_ns = tolerance_ns.max(SERVICE_TUNING.simultaneous_ns);
        tolerances_ns += 2.0 * tolerance_ns as f64;
        let first = transactions.partition_point(|transaction| {
            transaction.end_ns.saturating_add(tolerance_ns) < wait.to_ns
        });
        let ending = transactions[first..].iter();
        let ending = ending.take_while(|transaction| {
            transaction.end_ns <= wait.to_ns.saturating_add(tolerance_ns)
        });
        let others = ending.filter(|transaction| {
            transaction.write.system == wait.system && transaction.write.trace_id != wait.trace_id
        });
        if let Some(holder) = holder_of(wait, others) {
            by_holder.entry(holder.operation).or_default().push((wait, holder));
        }
    }
    let (holder, blocked) = by_holder.into_iter().max_by_key(|(_, blocked)| blocked.len())?;
    // By coincidence, the holder's transactions end as a Poisson process.
    let commits =
        transactions.iter().filter(|transaction| transaction.operation == holder).count() as f64;
    let period_ns = (transactions.last()?.end_ns - transactions.first()?.end_ns).max(1) as f64;
    let coincidence = 1.0 - (-commits * tolerances_ns / waits.len() as f64 / period_ns).exp();
    let length_ns = |wait: &Statement| (wait.to_ns - wait.from_ns) as f64;
    let blocked_ns: f64 = blocked.iter().map(|(wait, _)| length_ns(wait)).sum();
    let is_lock = blocked.len() >= SERVICE_TUNING.min_peers
        && blocked_ns >= waits.iter().map(length_ns).sum::<f64>() * SERVICE_TUNING.blocked_share
        && ln_binomial_tail(blocked.len() as u64, waits.len() as u64, coincidence)
            < TUNING.alpha.ln();
    is_lock.then_some(blocked)
}

/// Picks the holder among the transactions that end with a wait. Other waiters end then too, so it is
/// one whose write had long completed, or else the one that asked first.
fn holder_of<'a>(
    wait: &Statement,
    ending: impl Iterator<Item = &'a Transaction>,
) -> Option<&'a Transaction> {
    let had_written = |transaction: &Transaction| {
        transaction.write.to_ns.saturating_add(SERVICE_TUNING.min_lock_wait_ns) <= wait.to_ns
    };
    let candidates = ending.filter(|transaction| {
        had_written(transaction) || transaction.write.from_ns <= wait.from_ns
    });
    candidates.min_by_key(|transaction| (!had_written(transaction), transaction.write.from_ns))
}

/// Whether a span name, such as `UPDATE products`, is that of a write.
fn is_write(name: &str) -> bool {
    let verb = name.split([' ', '.']).next().unwrap_or_default();
    WRITES.iter().any(|write| verb.eq_ignore_ascii_case(write))
}

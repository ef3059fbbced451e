//! Who held what others waited for. A database says nowhere that a statement waited for a lock; but each
//! time such a wait ends as the same operation of another request does, which had changed data there
//! before, that one held it.

use std::collections::BTreeMap;

use raftlens_model::TraceId;
use raftlens_model::assemble::Assembly;
use raftlens_model::view::{SpanSet, SpanView};
use raftlens_model::{ArcStr, SpanKind};

use super::attributes::AttributeIds;
use super::called_systems::CalledSystem;
use super::chance::ln_at_least;
use super::request::Request;

/// Shorter waits, and transactions that were open for less, are usual.
const LEAST_NS: u64 = 10_000_000;
/// So many of each are remembered: a long input is looked through period by period.
const REMEMBERED_MAX: usize = 1 << 17;
/// What changes data and so holds a lock until its transaction ends.
const CHANGES: [&str; 8] =
    ["UPDATE", "INSERT", "DELETE", "MERGE", "REPLACE", "ALTER", "LOCK", "TRUNCATE"];
/// A wait ends with a transaction if so much lies between the two, or this part of the wait.
const TOGETHER_NS: u64 = 5_000_000;
const TOGETHER_PARTS: u64 = 20;
/// So many waits, and this part of the time that an operation waits, must end so.
const WAITS_MIN: usize = 4;
const HELD_MIN: f64 = 0.6;
/// Chance alone may say it of this part of inputs.
const CHANCE: f64 = 0.001;

/// A call of a system that took long.
#[derive(Clone, Copy, Debug)]
struct Wait {
    system: CalledSystem,
    operation: u32,
    from_ns: u64,
    to_ns: u64,
    trace_id: TraceId,
}

/// Data was changed, and the operation that did it went on.
#[derive(Clone, Copy, Debug)]
struct Change {
    system: CalledSystem,
    /// Whose transaction it was.
    by: u32,
    /// From when to when that took, and when the transaction was over.
    from_ns: u64,
    changed_ns: u64,
    to_ns: u64,
    trace_id: TraceId,
}

/// What may have waited for a lock, and what may have held one.
#[derive(Debug, Default)]
pub(crate) struct Locks {
    waits: Vec<Wait>,
    changes: Vec<Change>,
    /// Of the periods before these.
    found: Vec<HeldLock>,
}

/// An operation that waited for locks of another one.
#[derive(Clone, Debug)]
pub(crate) struct HeldLock {
    pub(crate) operation: u32,
    pub(crate) holder: u32,
    /// How long was waited together.
    pub(crate) ns: u64,
    /// Long calls of the operation; those that the holder explains, and the first of their requests.
    pub(crate) waits: usize,
    pub(crate) held: usize,
    pub(crate) traces: Vec<TraceId>,
}

impl Locks {
    /// Takes down the calls of databases in a request.
    pub(crate) fn add<S: SpanSet>(
        &mut self,
        assembly: &Assembly<'_, S>,
        request: &Request,
        attributes: &AttributeIds,
    ) {
        if self.waits.len().max(self.changes.len()) >= REMEMBERED_MAX {
            self.end_period();
        }
        let spans = assembly.traces();
        for (at, below) in request.spans.iter().enumerate() {
            let Some(call) = spans.view(below.span) else { continue };
            if call.kind() != SpanKind::Client || request.called(at).next().is_some() {
                continue;
            }
            let (from_ns, to_ns, trace_id) = (call.start_ns(), call.end_ns(), call.trace_id());
            let holder = request.caller(at).and_then(|it| request.spans.get(it));
            let holder = holder.filter(|_| changes_data(call.name()));
            let ends_ns = holder.and_then(|it| spans.view(it.span)).map_or(0, |it| it.end_ns());
            let is_open = ends_ns >= from_ns.saturating_add(LEAST_NS);
            let is_long = to_ns >= from_ns.saturating_add(LEAST_NS);
            if !is_open && !is_long {
                continue;
            }
            let Some(system) = CalledSystem::of(call.attribute_ids(), attributes) else { continue };
            if is_long {
                let operation = below.operation;
                self.waits.push(Wait { system, operation, from_ns, to_ns, trace_id });
            }
            if let Some(holder) = holder.filter(|_| is_open) {
                let by = holder.operation;
                let changed_ns = to_ns;
                let to_ns = ends_ns;
                self.changes.push(Change { system, by, from_ns, changed_ns, to_ns, trace_id });
            }
        }
    }

    /// The operation that waited longest for locks of another one.
    pub(crate) fn held(&mut self) -> Option<HeldLock> {
        self.end_period();
        self.found.iter().max_by_key(|it| it.ns).cloned()
    }

    /// Counts the lock that was waited for longest in what is remembered, and forgets that.
    fn end_period(&mut self) {
        self.changes.sort_unstable_by_key(|it| it.to_ns);
        self.waits.sort_unstable_by_key(|it| (it.operation, it.from_ns));
        let of_operations = self.waits.chunk_by(|one, other| one.operation == other.operation);
        let most = of_operations.filter_map(|waits| self.held_of(waits)).max_by_key(|it| it.ns);
        self.waits.clear();
        self.changes.clear();
        let Some(new) = most else { return };
        let is_same = |it: &&mut HeldLock| (it.operation, it.holder) == (new.operation, new.holder);
        let Some(known) = self.found.iter_mut().find(is_same) else { return self.found.push(new) };
        known.ns = known.ns.saturating_add(new.ns);
        known.waits += new.waits;
        known.held += new.held;
        known.traces.extend(new.traces);
        known.traces.truncate(REMEMBERED_MAX);
    }

    /// Who held what the waits of one operation were for.
    fn held_of(&self, waits: &[Wait]) -> Option<HeldLock> {
        let mut held: BTreeMap<u32, HeldLock> = BTreeMap::new();
        let mut near_ns = 0;
        for wait in waits {
            let together_ns = TOGETHER_NS.max((wait.to_ns - wait.from_ns) / TOGETHER_PARTS);
            near_ns += 2 * together_ns;
            let first = self
                .changes
                .partition_point(|it| it.to_ns.saturating_add(together_ns) < wait.to_ns);
            let near = self.changes[first..].iter();
            let near = near.take_while(|it| it.to_ns <= wait.to_ns.saturating_add(together_ns));
            let others = near.filter(|it| it.system == wait.system && it.trace_id != wait.trace_id);
            let Some(holder) = holder_of(wait, others) else { continue };
            let (operation, waits) = (wait.operation, waits.len());
            let (ns, traces) = (0, Vec::new());
            let of_holder = held.entry(holder).or_insert_with(|| HeldLock {
                operation,
                holder,
                ns,
                waits,
                held: 0,
                traces,
            });
            of_holder.ns += wait.to_ns - wait.from_ns;
            of_holder.held += 1;
            of_holder.traces.push(wait.trace_id);
        }
        let most = held.into_values().max_by_key(|it| (it.traces.len(), it.ns))?;
        let ends = self.changes.iter().filter(|it| it.by == most.holder).count() as f64;
        let [first, last] = [self.changes.first()?, self.changes.last()?];
        let all_ns = (last.to_ns - first.to_ns).max(1) as f64;
        let by_chance = 1.0 - (-ends * near_ns as f64 / waits.len() as f64 / all_ns).exp();
        let all_waits_ns: u64 = waits.iter().map(|it| it.to_ns - it.from_ns).sum();
        let count = (most.traces.len() as u64, waits.len() as u64);
        let is_clear = most.traces.len() >= WAITS_MIN
            && most.ns as f64 >= all_waits_ns as f64 * HELD_MIN
            && ln_at_least(count, by_chance) < CHANCE.ln();
        is_clear.then_some(most)
    }
}

/// Of the transactions that end with a wait, the one that it was for. Others may have waited as well, and
/// go on at the same moment: who had made its change before held the lock, else who asked first.
fn holder_of<'a>(wait: &Wait, ending: impl Iterator<Item = &'a Change>) -> Option<u32> {
    let had_changed = |it: &Change| it.changed_ns.saturating_add(LEAST_NS) <= wait.to_ns;
    let may_be = ending.filter(|it| had_changed(it) || it.from_ns <= wait.from_ns);
    may_be.min_by_key(|it| (!had_changed(it), it.from_ns)).map(|it| it.by)
}

/// Whether a call of this name changes data: `UPDATE products`.
fn changes_data(name: &ArcStr) -> bool {
    let verb = name.split([' ', '.']).next().unwrap_or_default();
    CHANGES.iter().any(|it| verb.eq_ignore_ascii_case(it))
}

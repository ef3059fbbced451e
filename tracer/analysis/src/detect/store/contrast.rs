//! Finds the wait states and attribute values that correlate with slow reads.
//!
//! The excess latency is the mean latency of slow reads minus that of normal reads. The differences
//! of the wait states sum to exactly that. The share of an attribute value is how much more
//! frequent it is among slow reads: `(slow with it / slow - normal with it / normal)`. Both can be
//! checked by hand from the reported counts.
//!
//! Each side needs only its [`Sums`], so reads can be counted one at a time and dropped.

use std::collections::HashMap;

use foldhash::fast::RandomState;
use raftlens_model::{ArcStr, WaitState};

use crate::attribution::raft::attribution::Attribution;
pub(crate) use crate::results::tables::Difference;
use crate::results::wait_labels::wait_label;

/// Maximum number of distinct attribute values per side. Further values are not counted.
const MAX_VALUES: usize = 10_000;
/// The labels of the counted attributes, in the order in which [`Sums::add`] reads the facts.
const NUMBERS: [&str; 2] = ["region", "store"];
const TEXTS: [&str; 4] = ["mode", "rejected for", "role", "lease"];
const FLAGS: [&str; 3] = [BATCHED, "fetched blocks", "passed deleted keys"];
/// Released values of [`Difference::what`], which reports show under other names.
const BATCHED: &str = "joined a carrier";
const UNBATCHED: &str = "alone in its round";
/// The number of power-of-two buckets for batch sizes.
const BATCHES: usize = 32;

impl Difference {
    /// Returns the name in reports. It may change between releases; [`what`](Self::what) does not.
    pub fn label(&self) -> String {
        let state = WaitState::ALL.iter().find(|state| self.what == wait_name(**state));
        match (state, &*self.what) {
            (Some(state), _) => wait_label(*state),
            (None, BATCHED) => "batched with an earlier ReadIndex",
            (None, UNBATCHED) => "batch size 1",
            (None, what) => what,
        }
        .to_owned()
    }
}

/// Returns the value of [`Difference::what`] for a wait state.
fn wait_name(state: WaitState) -> String {
    format!("wait {state}")
}

/// The total time in one wait state in nanoseconds, and the number of reads that entered it.
#[derive(Clone, Copy, Debug, Default)]
struct InState {
    ns: u128,
    reads: usize,
}

/// The wait times and attribute counts of a set of reads.
#[derive(Clone, Debug, Default)]
pub(crate) struct Sums {
    count: usize,
    duration_ns: u128,
    /// The totals per wait state, in the order of `WaitState::ALL`.
    states: Vec<InState>,
    numbers: [HashMap<i64, usize, RandomState>; NUMBERS.len()],
    texts: [HashMap<ArcStr, usize, RandomState>; TEXTS.len()],
    flags: [usize; FLAGS.len()],
    /// The number of reads per power-of-two bucket of ReadIndex batch size.
    batches: [usize; BATCHES],
    /// The number of distinct attribute values counted.
    values: usize,
}

impl Sums {
    /// Counts a read.
    pub(crate) fn add(&mut self, read: &Attribution) {
        self.count += 1;
        self.duration_ns += u128::from(read.duration_ns);
        self.states.resize(WaitState::ALL.len(), InState::default());
        for ((_, ns), sum) in read.by_state().zip(&mut self.states) {
            sum.ns += u128::from(ns);
            sum.reads += usize::from(ns > 0);
        }
        let facts = &read.facts;
        for (counts, value) in self.numbers.iter_mut().zip([facts.region, facts.store]) {
            let Some(value) = value else { continue };
            if let Some(count) = counts.get_mut(&value) {
                *count += 1;
            } else if self.values < MAX_VALUES {
                self.values += 1;
                counts.insert(value, 1);
            }
        }
        let texts = [&facts.mode, &facts.reject, &facts.role, &facts.lease];
        for (counts, value) in self.texts.iter_mut().zip(texts) {
            let Some(value) = value else { continue };
            if let Some(count) = counts.get_mut(value) {
                *count += 1;
            } else if self.values < MAX_VALUES {
                self.values += 1;
                counts.insert(ArcStr::clone(value), 1);
            }
        }
        let engine = facts.engine.unwrap_or_default();
        let flags = [facts.batch_leader.is_some(), engine.block_reads > 0, engine.tombstones > 0];
        for (count, is_set) in self.flags.iter_mut().zip(flags) {
            *count += usize::from(is_set);
        }
        let power = facts.batch.checked_ilog2().map(|log| log as usize);
        if let Some(count) = power.and_then(|index| self.batches.get_mut(index)) {
            *count += 1;
        }
    }

    /// Returns the label of each counted value, with its read counts here and in `others`.
    fn values(&self, others: &Sums) -> Vec<(String, usize, usize)> {
        let mut found = Vec::with_capacity(self.values + 1);
        for ((name, mine), theirs) in NUMBERS.iter().zip(&self.numbers).zip(&others.numbers) {
            for (value, with) in mine {
                found.push((format!("{name} {value}"), *with, count_or_zero(theirs.get(value))));
            }
        }
        for ((name, mine), theirs) in TEXTS.iter().zip(&self.texts).zip(&others.texts) {
            for (value, with) in mine {
                found.push((format!("{name} {value}"), *with, count_or_zero(theirs.get(value))));
            }
        }
        let flags = FLAGS.iter().zip(self.flags).zip(others.flags);
        found.extend(flags.map(|((name, with), theirs)| ((*name).to_owned(), with, theirs)));
        let batches = self.batches.iter().zip(others.batches).enumerate();
        found.extend(batches.map(|(power, (with, theirs))| (batch_of(power), *with, theirs)));
        found.retain(|(_, with, _)| *with > 0);
        found
    }

    /// Returns the number of reads.
    pub(crate) fn count(&self) -> usize {
        self.count
    }

    fn mean(&self, sum: u128) -> f64 {
        sum as f64 / self.count.max(1) as f64
    }
}

/// Returns the label of the batch size bucket that starts at 2^`power`.
fn batch_of(power: usize) -> String {
    match power {
        0 => UNBATCHED.to_owned(),
        _ => format!("in a round of {} to {} reads", 1_u64 << power, (2_u64 << power) - 1),
    }
}

fn count_or_zero(count: Option<&usize>) -> usize {
    count.copied().unwrap_or(0)
}

/// Returns the differences between `slow` and `normal` reads, largest share first. The result is
/// empty if either set is empty or the slow reads are no slower on average.
pub fn contrast(slow: &[&Attribution], normal: &[&Attribution]) -> Vec<Difference> {
    let sums = |reads: &[&Attribution]| {
        let mut sums = Sums::default();
        reads.iter().for_each(|read| sums.add(read));
        sums
    };
    contrast_sums(&sums(slow), &sums(normal))
}

/// Returns the differences between slow and normal reads from their sums, largest share first.
pub(crate) fn contrast_sums(slow: &Sums, normal: &Sums) -> Vec<Difference> {
    let extra = slow.mean(slow.duration_ns) - normal.mean(normal.duration_ns);
    if slow.count == 0 || normal.count == 0 || extra <= 0.0 {
        return Vec::new();
    }
    let of_state = |(at, state): (usize, &WaitState)| {
        let in_it = |sums: &Sums| sums.states.get(at).copied().unwrap_or_default();
        let (of_slow, of_normal) = (in_it(slow), in_it(normal));
        Difference {
            what: wait_name(*state),
            share: (slow.mean(of_slow.ns) - normal.mean(of_normal.ns)) / extra,
            slow_with: of_slow.reads,
            slow: slow.count,
            normal_with: of_normal.reads,
            normal: normal.count,
        }
    };
    let mut found: Vec<Difference> = WaitState::ALL.iter().enumerate().map(of_state).collect();

    // Slow reads may skip a wait that normal ones have. The shares are of the waits that they add.
    let added: f64 = found.iter().map(|difference| difference.share.max(0.0)).sum();
    found.iter_mut().for_each(|difference| difference.share /= added.max(1.0));

    for (what, slow_with, normal_with) in slow.values(normal) {
        let part = |with: usize, all: usize| with as f64 / all as f64;
        found.push(Difference {
            what,
            share: part(slow_with, slow.count) - part(normal_with, normal.count),
            slow_with,
            slow: slow.count,
            normal_with,
            normal: normal.count,
        });
    }
    found.retain(|difference| difference.share > 0.0);
    found.sort_by(|a, b| b.share.total_cmp(&a.share).then_with(|| a.what.cmp(&b.what)));
    found
}

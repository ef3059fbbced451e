//! Judges the reads of a stream: which were slow, and why.
//!
//! Reads come one by one and are kept whole in blocks of a bounded size. At the end of a block it is
//! known, of all reads so far, what is usual for each kind; the reads of the block are judged by
//! that, counted, and forgotten but for the slowest of each group. An input of a single block, some
//! ten thousand reads, is so judged exactly, by its own medians; of a longer one the first block is
//! judged by its medians, the second by those of both, and so on. [`Limit`] says by how much that
//! moved.

use std::collections::{BTreeMap, HashMap};
use std::mem;

use foldhash::fast::RandomState;

use crate::explain::logged::Logs;
use crate::explain::read::attribution::{Attribution, Share};
use crate::explain::read::facts::Asked;
use crate::explain::read::verdict::{Gathered, Usual, judge, median};
use crate::explain::totals::histogram::Sketch;
use crate::explain::totals::read_totals::{Limit, ReadTotals, Told};
use raftlens_model::Resource;
use raftlens_model::remembered::Remembered;
use raftlens_model::view::SpanView;

/// How many bytes of reads are kept whole.
const BLOCK_BYTES: usize = 32 << 20;
/// A read is slow if it took so many times the median of its kind, and at least [`MIN_NS`].
const SLOW: u64 = 3;
/// Below this nobody calls a read slow who has not said what slow is.
const MIN_NS: u64 = 1_000_000;

/// The reads of a stream, on their way to a verdict.
#[derive(Debug)]
pub(crate) struct JudgeReads {
    threshold_ns: Option<u64>,
    totals: ReadTotals,
    block: Vec<Attribution>,
    block_bytes: usize,
    /// What was said of reads of the block by whoever knew more of them, by their places in it.
    told: HashMap<usize, Remembered, RandomState>,
    /// Of the reads of the block.
    gathered: Gathered,
    usual: Option<Usual>,
    /// How long the reads of each kind took.
    kinds: BTreeMap<Asked, Sketch>,
}

impl JudgeReads {
    /// Counts them in `totals`.
    pub(crate) fn new(threshold_ns: Option<u64>, totals: ReadTotals) -> Self {
        JudgeReads {
            threshold_ns,
            totals,
            block: Vec::new(),
            block_bytes: 0,
            told: HashMap::default(),
            gathered: Gathered::default(),
            usual: None,
            kinds: BTreeMap::new(),
        }
    }

    /// How many have come.
    pub(crate) fn count(&self) -> usize {
        self.totals.count()
    }

    /// What the logs of the nodes say so far.
    pub(crate) fn logs(&self) -> &Logs {
        &self.totals.logs
    }

    /// Takes what a span says that happened to a node whose log was read.
    pub(crate) fn add_happening<'a>(&mut self, span: impl SpanView<'a>, resources: &[Resource]) {
        self.totals.logs.add(span, resources);
    }

    /// Takes a read of which somebody may have said why it took its time, and whether that was long.
    pub(crate) fn add_told(&mut self, read: Attribution, told: Option<Remembered>) {
        if let Some(told) = told {
            self.told.insert(self.block.len(), told);
        }
        self.add(read);
    }

    pub(crate) fn add(&mut self, read: Attribution) {
        self.totals.add(&read);
        self.kinds.entry(read.facts.asked).or_default().add(read.duration_ns);
        self.block_bytes += bytes_of(&read);
        self.gathered.add(&read);
        self.block.push(read);
        if self.block_bytes >= BLOCK_BYTES {
            self.judge_block();
        }
    }

    /// Judges the rest.
    pub(crate) fn finish(mut self) -> ReadTotals {
        self.judge_block();
        self.totals
    }

    /// Judges what was kept.
    fn judge_block(&mut self) {
        let mut block = mem::take(&mut self.block);
        let mut told = mem::take(&mut self.told);
        let gathered = mem::take(&mut self.gathered);
        let is_full = mem::take(&mut self.block_bytes) >= BLOCK_BYTES;
        // What little comes last says less of what is usual than what came before, but all that can be
        // said of its own time.
        let mut usual = match self.usual.take().filter(|_| !is_full) {
            Some(usual) => Usual { around: gathered.around(), ..usual },
            None => gathered.usual(),
        };
        self.totals.logs.settle();
        usual.around.take_logs(mem::take(&mut self.totals.logs));
        self.set_limits(&block);
        let first = self.totals.count() - block.len();
        for (place, read) in block.drain(..).enumerate() {
            let limit_ns =
                self.totals.limits.get(&read.facts.asked).map_or(MIN_NS, |it| it.last_ns);
            // A store logs a request because it was slow.
            let is_logged = read.facts.logged.is_some() && self.threshold_ns.is_none();
            let told = told.remove(&place);
            let is_slow = match &told {
                Some(told) if self.threshold_ns.is_none() => told.is_slow,
                _ => is_logged || read.duration_ns >= limit_ns,
            };
            if is_slow || read.facts.error.is_some() {
                let has_steps = read.facts.waits.is_some();
                usual.around.logs.is_brief = has_steps;
                let mut judged = judge(&read, &usual);
                if has_steps && self.totals.is_among_slowest(&read, &judged) {
                    usual.around.logs.is_brief = false;
                    judged = judge(&read, &usual);
                }
                let verdict = match told {
                    Some(told) => judged.told_as(told),
                    None => judged,
                };
                self.totals.add_slow(first + place, Told { read, verdict });
            } else {
                self.totals.add_ordinary(&read);
            }
        }
        usual.around.logs.is_brief = false;
        self.totals.logs = mem::take(&mut usual.around.logs);
        self.usual = Some(usual);
        // Its room serves the next one.
        self.block = block;
    }

    fn set_limits(&mut self, block: &[Attribution]) {
        let is_first = self.totals.limits.is_empty();
        let exact = if is_first { exact_medians(block) } else { BTreeMap::new() };
        for (asked, times) in &self.kinds {
            let sketched = || times.quantile_ns(0.5).unwrap_or(0);
            let median = exact.get(asked).copied().unwrap_or_else(sketched);
            let last_ns = self.threshold_ns.unwrap_or(usual_limit_ns(median));
            let new = Limit { asked: *asked, reads: 0, first_ns: last_ns, last_ns };
            let limit = self.totals.limits.entry(*asked).or_insert(new);
            (limit.last_ns, limit.reads) = (last_ns, times.count());
        }
    }
}

/// From when on a request is slow, by the median of its kind.
pub(crate) fn usual_limit_ns(median: u64) -> u64 {
    median.saturating_mul(SLOW).max(MIN_NS)
}

/// From when on a read of each kind is slow.
#[doc(hidden)]
pub fn slow_from_ns(reads: &[Attribution]) -> BTreeMap<Asked, u64> {
    exact_medians(reads).into_iter().map(|(asked, it)| (asked, usual_limit_ns(it))).collect()
}

/// The median duration of the reads of each kind.
fn exact_medians(reads: &[Attribution]) -> BTreeMap<Asked, u64> {
    let mut durations: BTreeMap<Asked, Vec<u64>> = BTreeMap::new();
    for read in reads {
        durations.entry(read.facts.asked).or_default().push(read.duration_ns);
    }
    durations.into_iter().filter_map(|(asked, all)| Some((asked, median(all)?))).collect()
}

/// About how many bytes a read takes in memory, with room for its texts.
fn bytes_of(read: &Attribution) -> usize {
    const TEXTS: usize = 200;
    let shares = read.shares.capacity() * size_of::<Share>();
    let facts = &read.facts;
    let lists = size_of_val(&facts.acks[..])
        + size_of_val(&facts.questions_ns[..])
        + size_of_val(&facts.hop_stays[..]);
    size_of::<Attribution>() + TEXTS + shares + lists
}

//! The tail sampling decision: a finished trace is counted, then kept, parked until another trace
//! is decided, or freed.
//!
//! This runs on the thread that closed the last span, which owns the trace exclusively. It never
//! blocks. Only in the chart of a test, which has no thread, does it run the collector.

use crate::recorder::admission::Overload;
use crate::recorder::collect::backlog::{CELLS_PER_TRACE, Size};
use crate::recorder::memory::address::{GENERATION_MASK, SpanRef};
use crate::recorder::memory::block::{
    CELL_WORDS, CELLS, FIRST_CELL, HEAD_ATTACHED, HEAD_FLAGS, HEAD_FOLLOWS, HEAD_KEPT, HEAD_LIST,
    HEAD_ROOT, HEAD_TRACE_LOW, HEAD_USED, State,
};
use crate::recorder::memory::entry::{
    END, EntryKind, LINK_SPAN, SPAN_STATE, START, SpanState, Tag,
};
use crate::recorder::memory::pool::TraceEndHandler;
use crate::recorder::memory::sync::Ordering;
use crate::recorder::memory::thread;
use crate::recorder::recording::Recording;
use crate::recorder::rules::class::TraceClass;
use crate::recorder::rules::parked::BLOCKS_PER_SLOT;
use crate::recorder::rules::reasons::{ATTACHED_SHIFT, OVER_QUOTA, Reason, Reasons, SHARED};

/// Maximum link depth followed from a kept trace: to the ReadIndex round that a read waited for,
/// and to that round's own dependency.
const MAX_LINK_DEPTH: u32 = 2;
/// Maximum number of finished traces attached to an open one, which holds their blocks until it ends.
/// A worker loop that hands off jobs never does, so further ones are decided on their own.
const MAX_ATTACHED: u64 = 256;
/// The number of cells from which a test adds up its spans, which then takes some milliseconds.
const TEST_BATCH_CELLS: u64 = 4_096;

impl TraceEndHandler for Recording {
    #[inline]
    fn ended(&self, root: u32, state: State) {
        self.collector_thread.restart_after_fork();
        let block = self.pool.block(root);
        block.set(HEAD_USED, state.next().min(CELLS) as u64);
        let number = thread::with(thread::Thread::number);
        let mut reasons = self.count_and_evaluate(root, state.generation(), number);
        let follows = SpanRef(block.get(HEAD_FOLLOWS));
        if follows.0 != 0 {
            if self.attach(root, follows, reasons) {
                return;
            }
            if self.was_kept(follows) {
                reasons.add(Reason::Linked);
            }
        }

        let is_batch_due = self.admission.overload == Overload::Collect
            && self.backlog.cells() >= TEST_BATCH_CELLS.min(self.pool.len() as u64);
        self.decide(SpanRef(block.get(HEAD_ROOT)), reasons, number);
        if is_batch_due {
            self.collector_thread.poll_here();
        }
    }
}

impl Recording {
    /// Returns about the size of a finished trace, with those attached to it.
    fn size(&self, root: u32) -> Size {
        let root_span = self.pool.block(root).get(FIRST_CELL * CELL_WORDS + SPAN_STATE);
        let mut size = Size { callsite: SpanState(root_span).callsite(), blocks: 0, cells: 0 };

        for first in std::iter::once(root).chain(self.pool.attached(root)) {
            let blocks = self.pool.chain(first).count() as u64;
            let first_cells = self.pool.block(first).get(HEAD_USED);
            size.blocks += blocks;
            size.cells += first_cells + (blocks - 1) * CELLS as u64 + CELLS_PER_TRACE;
        }
        size
    }

    /// Takes a trace that the collector has copied out of the backlog of a chart, and returns its cells.
    pub(super) fn leave_backlog(&self, root: u32) -> u64 {
        let size = self.size(root);
        self.backlog.remove(size);

        for first in std::iter::once(root).chain(self.pool.attached(root)) {
            self.pool.block(first).set(HEAD_USED, 0);
        }
        size.cells
    }

    /// Adds every span to the histograms, and returns the reasons to keep the trace.
    #[inline]
    fn count_and_evaluate(&self, root: u32, generation: u64, number: usize) -> Reasons {
        let sequence = self.counters.count_trace(number);
        let flags = self.pool.block(root).get(HEAD_FLAGS);
        let mut reasons = Reasons::from_flags(flags);
        if self.counters.keeps_all(|| self.timer.clock.now()) {
            reasons.add(Reason::Manual);
        }

        // A chart takes every trace, and has histograms of its own.
        if self.rules.is_for_chart {
            return reasons;
        }

        let histograms = self.histograms.for_thread(number);
        for block_number in self.pool.chain(root) {
            let block = self.pool.block(block_number);
            self.each_entry(block_number, root, generation, |at, tag| {
                if tag.kind() != Some(EntryKind::Span) {
                    return;
                }
                let ticks = block.get(at + END).saturating_sub(block.get(at + START));
                let span_state = SpanState(block.get(at + SPAN_STATE));
                let callsite = span_state.callsite();
                histograms.count(callsite, ticks);
                if span_state.is_root() {
                    let (is_slow, exceeds_percentile) = self.limits.root_is_slow(callsite, ticks);
                    if is_slow {
                        reasons.add(Reason::Slow);
                    }
                    if exceeds_percentile {
                        reasons.add(Reason::Percentile);
                    }
                    if self.limits.baseline.is_sample(callsite, sequence) {
                        reasons.add(Reason::Baseline);
                    }
                } else if self.limits.stage_is_slow(callsite, ticks) {
                    reasons.add(Reason::Stage);
                }
            });
        }
        if self.counters.is_baseline_sample(number) {
            reasons.add(Reason::Baseline);
        }
        reasons
    }

    /// Calls `act` with the word offset and tag of each entry in a block of a finished trace.
    #[inline(always)]
    pub(super) fn each_entry(
        &self,
        number: u32,
        root: u32,
        generation: u64,
        mut act: impl FnMut(usize, Tag),
    ) {
        let block = self.pool.block(number);
        let (generation, used) = if number == root {
            (generation, block.get(HEAD_USED) as usize)
        } else {
            let state = block.state();
            (state.generation(), state.next().min(CELLS))
        };
        let mut cell = FIRST_CELL;
        while cell < used {
            let tag = Tag(block.get(cell * CELL_WORDS));
            if tag.generation() != generation || tag.cells() == 0 {
                break;
            }
            act(cell * CELL_WORDS, tag);
            cell += tag.cells();
        }
    }

    /// Attaches a finished trace to the one that handed it off, if that is still live, so that both
    /// are kept or neither.
    fn attach(&self, root: u32, follows: SpanRef, reasons: Reasons) -> bool {
        thread::with(|thread| {
            let Ok(place) = self.pool.claim(follows, 0, thread, self) else { return false };
            let other = self.pool.block(place.root);
            if other.get(HEAD_FLAGS) >> ATTACHED_SHIFT >= MAX_ATTACHED {
                self.pool.release(place.root, thread, self);
                return false;
            }
            other.word(HEAD_FLAGS).fetch_add(1 << ATTACHED_SHIFT, Ordering::Relaxed);
            if !reasons.is_empty() {
                other.word(HEAD_FLAGS).fetch_or(reasons.bits(), Ordering::Relaxed);
            }
            let head = other.word(HEAD_ATTACHED);
            let mut old = head.load(Ordering::Relaxed);
            loop {
                self.pool.block(root).set(HEAD_LIST, old);
                let new = u64::from(root + 1);
                match head.compare_exchange_weak(old, new, Ordering::AcqRel, Ordering::Relaxed) {
                    Ok(_) => break,
                    Err(now) => old = now,
                }
            }
            self.pool.release(place.root, thread, self);
            true
        })
    }

    /// Whether the finished trace that began at `root` was kept.
    fn was_kept(&self, root: SpanRef) -> bool {
        let block = self.pool.blocks().get(root.block() as usize);
        block.is_some_and(|block| block.get(HEAD_KEPT) == root.generation() + 1)
    }

    #[inline]
    fn decide(&self, root: SpanRef, reasons: Reasons, list: usize) {
        let admitted = self.quotas.admit(reasons, || self.class_of(root.block()));
        let block = self.pool.block(root.block());
        if !admitted.is_empty() {
            return self.keep(root, admitted, MAX_LINK_DEPTH, list);
        }

        // The quota of normal traces is their sampling rate. Any other refusal is a loss.
        if !reasons.is_empty() && reasons != Reasons::only(Reason::Baseline) {
            block.word(HEAD_FLAGS).fetch_or(OVER_QUOTA, Ordering::Relaxed);
            self.counters.over_quota.add();
        }

        self.counters.note_sampled_out();
        if block.get(HEAD_FLAGS) & SHARED != 0 || block.get(HEAD_TRACE_LOW) != 0 {
            self.park(root, list);
        } else {
            self.pool.recycle(root.block(), list);
        }
    }

    /// Parks a finished trace, and frees those that it evicts.
    fn park(&self, root: SpanRef, list: usize) {
        let roots = std::iter::once(root.block()).chain(self.pool.attached(root.block()));
        let blocks: usize = roots.map(|root| self.pool.chain(root).count()).sum();
        let first = self.parked.put(&self.pool, root);
        let further =
            (1..blocks.div_ceil(BLOCKS_PER_SLOT)).map(|_| self.parked.advance(&self.pool, 0));
        for evicted in std::iter::once(first).chain(further).flatten() {
            self.pool.recycle(evicted, list);
        }
    }

    /// Hands a finished trace to the collector, and keeps what it links to.
    #[cold]
    fn keep(&self, root: SpanRef, reasons: Reasons, steps: u32, list: usize) {
        let block = self.pool.block(root.block());
        // The collector reads the reasons from the flags word.
        block.set(HEAD_FLAGS, reasons.bits());
        self.mark_kept(root.block(), root.generation());
        if steps > 0 {
            self.keep_linked(root.block(), root.generation(), steps - 1, list);
        }

        // The blocks are another thread's once the trace is queued.
        if self.rules.is_for_chart {
            self.backlog.add(self.size(root.block()));
        }
        if !self.kept.push(&self.pool, root.block()) {
            self.counters.kept_without_room.add();
            self.pool.recycle(root.block(), list);
        }
    }

    /// Keeps the parked fragments of the traces that this process or another one has kept.
    pub(super) fn keep_parked_fragments(&self) {
        if self.kept_ids.is_empty() {
            return;
        }
        let with_id = |root: SpanRef| (self.trace_id(self.pool.block(root.block()), root), root);
        let mut fragments: Vec<_> = self.parked.roots(&self.pool).map(with_id).collect();
        self.kept_ids.retain_kept(&mut fragments);
        let list = thread::with(thread::Thread::number);
        for (_, root) in fragments {
            self.keep_parked(root, MAX_LINK_DEPTH, list);
        }
    }

    /// Keeps the trace that contains `span` if it is parked, and returns whether it was.
    fn keep_parked(&self, span: SpanRef, steps: u32, list: usize) -> bool {
        let Some(block) = self.parked.take_trace_of(&self.pool, span) else { return false };
        let admitted = self.quotas.admit(Reasons::only(Reason::Linked), || TraceClass::ANY);
        let is_counted = self.pool.block(block).get(HEAD_FLAGS) & OVER_QUOTA != 0;

        if admitted.is_empty() {
            self.counters.over_quota.add_many(u64::from(!is_counted));
            self.pool.recycle(block, list);
        } else {
            self.counters.kept_after_all.add_many(u64::from(is_counted));
            self.keep(SpanRef(self.pool.block(block).get(HEAD_ROOT)), admitted, steps, list);
        }
        true
    }

    fn mark_kept(&self, root: u32, generation: u64) {
        self.pool.block(root).set(HEAD_KEPT, generation + 1);
        for number in self.pool.attached(root) {
            // Closing a root block advanced its generation by one.
            let block = self.pool.block(number);
            let generation = block.state().generation().wrapping_sub(1) & GENERATION_MASK;
            block.set(HEAD_KEPT, generation + 1);
        }
    }

    /// Keeps the traces that this one, and those attached to it, link to.
    fn keep_linked(&self, root: u32, generation: u64, steps: u32, list: usize) {
        self.each_linked_span_id(root, generation, |linked| {
            let span = self.mixer().address(linked);
            if !self.keep_parked(span, steps, list) {
                self.keep_when_it_ends(span, Reason::Linked);
            }
        });
    }

    /// Calls `act` with the target of each link of a finished trace, and of those attached to it. The
    /// caller still owns them, so their blocks do not change while `act` keeps other traces.
    fn each_linked_span_id(&self, root: u32, generation: u64, mut act: impl FnMut(u64)) {
        let attached = self.pool.attached(root).map(|number| {
            let after = self.pool.block(number).state().generation();
            (number, after.wrapping_sub(1) & GENERATION_MASK)
        });
        for (root, generation) in std::iter::once((root, generation)).chain(attached) {
            for number in self.pool.chain(root) {
                let block = self.pool.block(number);
                self.each_entry(number, root, generation, |at, tag| {
                    if tag.kind() == Some(EntryKind::Link) {
                        act(block.get(at + LINK_SPAN));
                    }
                });
            }
        }
    }
}

//! The models of the flight recorder's block protocol, with tiny blocks.

use loom::sync::Arc;
use loom::sync::atomic::{AtomicU64, AtomicUsize as LoomUsize, Ordering};
use loom::thread;

use super::memory::address::SpanRef;
use super::memory::block::{Block, CELL_WORDS, Cells, HEAD_ROOT, HEAD_STATE, State};
use super::memory::claim::{Claim, ClaimError};
use super::memory::copy::{BlockCopy, TraceCopy, copy, copy_open};
use super::memory::entry::{EntryKind, Tag};
use super::memory::pool::{Pool, TraceEndHandler};
use super::memory::thread::Thread;
use super::rules::parked::Parked;
use crate::runner::{Expected, Model};

pub(crate) const MODELS: [Model; 12] = [
    ("a trace ends once, with all its entries", Expected::Holds, child_against_end),
    ("  with a non-atomic release", Expected::Fails, non_atomic_release),
    ("a late writer never writes to another trace", Expected::Holds, late_writer_against_reuse),
    ("  without the generation recheck", Expected::Fails, late_writer_without_recheck),
    ("two threads get different cells", Expected::Holds, two_claims),
    ("racing writers add one continuation block", Expected::Holds, concurrent_continuation),
    ("a lease keeps the trace alive, and is returned", Expected::Holds, lease_against_end),
    ("a free block is allocated once", Expected::Holds, concurrent_allocation),
    ("a finished trace is kept or evicted, not both", Expected::Holds, parked_once),
    ("a copy of an open trace is never torn", Expected::Holds, copied_until_it_ends),
    ("  without validation after the copy", Expected::Fails, copied_unchecked),
    ("a copy has only complete entries", Expected::Holds, copied_while_it_grows),
];

/// The payload of the entries of a trace, and of the next trace in its block.
const VALUE: u64 = 7;
const LATER_VALUE: u64 = 9;

/// Counts finished traces, checks their entries, and frees their blocks.
struct EndChecker<'a> {
    pool: &'a Pool,
    ended: LoomUsize,
    /// Entries that were complete when their trace ended.
    entries: LoomUsize,
}

impl<'a> EndChecker<'a> {
    fn new(pool: &'a Pool) -> Self {
        EndChecker { pool, ended: LoomUsize::new(0), entries: LoomUsize::new(0) }
    }
}

impl TraceEndHandler for EndChecker<'_> {
    fn ended(&self, root: u32, state: State) {
        self.ended.fetch_add(1, Ordering::Relaxed);
        let mut blocks = 0;
        for number in self.pool.chain(root) {
            blocks += 1;
            let block = self.pool.block(number);
            let (generation, used) = match number == root {
                true => (state.generation(), state.next()),
                false => (block.state().generation(), block.state().next()),
            };
            let mut cell = super::memory::block::FIRST_CELL;
            while cell < used.min(super::memory::block::CELLS) {
                let tag = Tag(block.get(cell * CELL_WORDS));
                assert_eq!(tag.generation(), generation, "an unwritten cell");
                if tag.kind() == Some(EntryKind::Span) {
                    assert_eq!(block.get(cell * CELL_WORDS + 1), VALUE, "a tag before its entry");
                    self.entries.fetch_add(1, Ordering::Relaxed);
                }
                cell += tag.cells();
            }
        }
        assert!(blocks <= 2);
        self.pool.recycle(root, 0);
    }
}

/// Everything that the threads of a model share.
struct World {
    pool: Pool,
}

fn world(blocks: usize) -> Arc<World> {
    Arc::new(World { pool: Pool::new(0, blocks, 2) })
}

fn write(pool: &Pool, block: u32, cell: usize) {
    write_value(pool, block, cell, VALUE);
}

fn write_value(pool: &Pool, block: u32, cell: usize, value: u64) {
    let block = pool.block(block);
    block.set(cell * CELL_WORDS + 1, value);
    let tag = Tag::new(block.state().generation(), EntryKind::Span, 1, 0);
    block.word(cell * CELL_WORDS).store(tag.0, Ordering::Release);
}

fn open(pool: &Pool) -> SpanRef {
    let root = pool.open(0, 1).expect("a block is free");
    write(pool, root.block(), root.cell());
    root
}

/// Adds an entry under `within`. Returns whether the trace was still live.
fn child(pool: &Pool, within: SpanRef, thread: &Thread, ends: &EndChecker<'_>) -> bool {
    match pool.claim(within, 1, thread, ends) {
        Ok(Claim { root, at }) => {
            write(pool, at.block(), at.cell());
            pool.release(root, thread, ends);
            true
        }
        Err(ClaimError::Finished) => false,
        Err(reason) => panic!("{reason:?}"),
    }
}

/// Like `child`, but writes in place, before the leased cell is taken.
fn child_in_place(pool: &Pool, within: SpanRef, thread: &Thread, ends: &EndChecker<'_>) -> bool {
    if pool.lease(within, thread, ends).is_err() {
        return false;
    }
    let leased =
        thread.lease.leased_cells(pool, within).expect("a lease has cells, and is of this trace");
    leased.words_after(1)[0].store(VALUE, Ordering::Relaxed);
    let at = thread.lease.take(&leased, 1);
    let tag = Tag::new(at.generation(), EntryKind::Span, 1, 0);
    leased.block.cell(at.cell())[0].store(tag.0, Ordering::Release);
    thread.lease.give_back();
    true
}

/// Spawns a thread that adds one entry. It returns whether the trace was still live, and the numbers of
/// traces and entries that it finished.
fn late_child(world: &Arc<World>, root: SpanRef) -> thread::JoinHandle<(bool, usize, usize)> {
    let world = Arc::clone(world);
    thread::spawn(move || {
        let ends = EndChecker::new(&world.pool);
        let was_live = child(&world.pool, root, &Thread::new(), &ends);
        (was_live, ends.ended.load(Ordering::Relaxed), ends.entries.load(Ordering::Relaxed))
    })
}

fn child_against_end() {
    let world = world(1);
    let root = open(&world.pool);
    let late = late_child(&world, root);
    let ends = EndChecker::new(&world.pool);
    world.pool.release(root.block(), &Thread::new(), &ends);
    let (was_live, ended, entries) = late.join().expect("no panic");
    assert_eq!(ends.ended.load(Ordering::Relaxed) + ended, 1, "a trace ends once");
    let entries = ends.entries.load(Ordering::Relaxed) + entries;
    assert_eq!(entries, 1 + usize::from(was_live), "no entry is lost");
    assert_eq!(world.pool.in_use(), 0);
}

/// As above, with a check-then-act release.
fn non_atomic_release() {
    let world = world(1);
    let root = open(&world.pool);
    let release = move |pool: &Pool| {
        let state = pool.block(root.block()).state();
        if state.live() == 1 {
            return true;
        }
        assert!(pool.block(root.block()).release(1, Cells::NONE).is_none());
        false
    };
    let other = Arc::clone(&world);
    let claimed = world.pool.block(root.block()).claim(root.generation(), 1, 1, 1);
    assert!(claimed.is_ok());
    let late = thread::spawn(move || release(&other.pool));
    let ended = release(&world.pool);
    let other_ended = late.join().expect("no panic");
    assert!(ended != other_ended, "a trace ends once");
}

fn late_writer_against_reuse() {
    let world = world(1);
    let root = open(&world.pool);
    let late = late_child(&world, root);
    let ends = EndChecker::new(&world.pool);
    let thread = Thread::new();
    world.pool.release(root.block(), &thread, &ends);
    // The late writer may still hold the only block.
    let next = world.pool.open(0, 1);
    if let Some(next) = next {
        assert_ne!(next, root);
        write(&world.pool, next.block(), next.cell());
        world.pool.release(next.block(), &thread, &ends);
    }
    let (was_live, ended, entries) = late.join().expect("no panic");
    let traces = 1 + usize::from(next.is_some());
    assert_eq!(ends.ended.load(Ordering::Relaxed) + ended, traces);
    let entries = ends.entries.load(Ordering::Relaxed) + entries;
    assert_eq!(entries, traces + usize::from(was_live), "nothing of one trace is in the other");
    assert_eq!(world.pool.in_use(), 0);
}

/// As above, with a claim that checks the generation only before its increment.
fn late_writer_without_recheck() {
    let world = world(1);
    let root = open(&world.pool);
    let other = Arc::clone(&world);
    let late = thread::spawn(move || {
        let block = other.pool.block(root.block());
        if block.state().generation() == root.generation() {
            let cells = block.claim_more(1, 1);
            if cells != Cells::NONE {
                block.set(cells.first * CELL_WORDS + 1, 7);
                let tag = Tag::new(root.generation(), EntryKind::Span, 1, 0);
                block.word(cells.first * CELL_WORDS).store(tag.0, Ordering::Release);
            }
        }
    });
    let ends = EndChecker::new(&world.pool);
    let thread = Thread::new();
    world.pool.release(root.block(), &thread, &ends);
    if let Some(next) = world.pool.open(0, 1) {
        write(&world.pool, next.block(), next.cell());
        world.pool.release(next.block(), &thread, &ends);
    }
    late.join().expect("no panic");
}

fn two_claims() {
    let world = world(2);
    let root = open(&world.pool);
    let other = Arc::clone(&world);
    let first = thread::spawn(move || {
        let ends = EndChecker::new(&other.pool);
        let place = other.pool.claim(root, 1, &Thread::new(), &ends).expect("the trace is alive");
        (place.at.block(), place.at.cell())
    });
    let ends = EndChecker::new(&world.pool);
    let place = world.pool.claim(root, 1, &Thread::new(), &ends).expect("the trace is alive");
    let other_place = first.join().expect("no panic");
    assert_ne!((place.at.block(), place.at.cell()), other_place);
}

/// The root block has one free cell, and two threads add three entries.
fn concurrent_continuation() {
    let world = world(3);
    let root = open(&world.pool);
    let other = Arc::clone(&world);
    let work = move |world: &World| {
        let ends = EndChecker::new(&world.pool);
        assert!(child(&world.pool, root, &Thread::new(), &ends));
        assert!(child(&world.pool, root, &Thread::new(), &ends));
        assert_eq!(ends.ended.load(Ordering::Relaxed), 0);
    };
    let first = thread::spawn(move || work(&other));
    // One entry fits in the root block, and two in the continuation block.
    let ends = EndChecker::new(&world.pool);
    assert!(child(&world.pool, root, &Thread::new(), &ends));
    first.join().expect("no panic");
    world.pool.release(root.block(), &Thread::new(), &ends);
    assert_eq!(ends.entries.load(Ordering::Relaxed), 4);
    assert_eq!(world.pool.in_use(), 0);
}

fn lease_against_end() {
    let world = world(2);
    let root = open(&world.pool);
    let other = Arc::clone(&world);
    // Another handle to the root, dropped elsewhere while this thread is inside.
    let released = thread::spawn(move || {
        let ends = EndChecker::new(&other.pool);
        other.pool.release(root.block(), &Thread::new(), &ends);
        (ends.ended.load(Ordering::Relaxed), ends.entries.load(Ordering::Relaxed))
    });
    let ends = EndChecker::new(&world.pool);
    let thread = Thread::new();
    thread.enter(0, root);
    let was_live = child_in_place(&world.pool, root, &thread, &ends);
    let second_was_live = was_live && child(&world.pool, root, &thread, &ends);
    assert_eq!(second_was_live, was_live, "a lease keeps the trace alive");
    assert!(thread.exit(0, root).is_some());
    if thread.lease.is_over(&world.pool, thread.depth()) {
        world.pool.end_lease(&thread, &ends);
    }
    let (ended, entries) = released.join().expect("no panic");
    assert_eq!(ends.ended.load(Ordering::Relaxed) + ended, 1, "a trace ends once");
    let entries = ends.entries.load(Ordering::Relaxed) + entries;
    assert_eq!(entries, if was_live { 3 } else { 1 });
    assert_eq!(world.pool.in_use(), 0);
}

fn concurrent_allocation() {
    let world = world(2);
    let other = Arc::clone(&world);
    let allocate_and_free = |pool: &Pool, taken: &AtomicU64| {
        if let Some(number) = pool.take(0) {
            let bit = 1 << number;
            assert_eq!(taken.fetch_or(bit, Ordering::AcqRel) & bit, 0, "taken twice");
            taken.fetch_and(!bit, Ordering::AcqRel);
            pool.give_back(number, 0);
        }
    };
    let taken = Arc::new(AtomicU64::new(0));
    let shared = Arc::clone(&taken);
    let first = thread::spawn(move || {
        allocate_and_free(&other.pool, &shared);
    });
    allocate_and_free(&world.pool, &taken);
    allocate_and_free(&world.pool, &taken);
    first.join().expect("no panic");
    assert_eq!(world.pool.in_use(), 0);
}

fn parked_once() {
    let world = world(2);
    let parked = Arc::new(Parked::new(1));
    let root = open(&world.pool);
    assert!(world.pool.block(root.block()).release(1, Cells::NONE).is_some());
    assert_eq!(parked.put(&world.pool, root), None);
    let (other, shared) = (Arc::clone(&world), Arc::clone(&parked));
    // A kept read takes the parked round, while the next finished trace evicts it.
    let reader = thread::spawn(move || shared.take_trace_of(&other.pool, root));
    let next = open(&world.pool);
    assert!(world.pool.block(next.block()).release(1, Cells::NONE).is_some());
    let left = parked.put(&world.pool, next);
    let kept = reader.join().expect("no panic");
    assert!(kept.is_some() != left.is_some(), "{kept:?} and {left:?}");
}

/// A trace ends, and the next one gets its block. Of the head, which a copy reads word by word, only
/// what tells the traces apart is written, or there are too many interleavings.
fn end_and_reuse(pool: &Pool, root: SpanRef) {
    let block = pool.block(root.block());
    assert!(block.release(1, Cells::NONE).is_some(), "nothing else keeps the trace alive");
    let generation = block.open(1);
    let next = SpanRef::new(generation, root.block(), root.cell());
    block.set(HEAD_ROOT, next.0);
    write_value(pool, next.block(), next.cell(), LATER_VALUE);
}

fn copied_until_it_ends() {
    let world = world(1);
    let root = open(&world.pool);
    let reader = reader(&world, move |pool| copy_open(pool, root.block()), root);
    end_and_reuse(&world.pool, root);
    reader.join().expect("no panic");
}

/// As above, without checking the generation after the copy.
fn copied_unchecked() {
    let world = world(1);
    let root = open(&world.pool);
    let copy = move |pool: &Pool| {
        let before = pool.block(root.block()).state();
        let matches = before.is_open() && before.generation() == root.generation();
        matches.then(|| copy(pool, root, before.next()))
    };
    let reader = reader(&world, copy, root);
    end_and_reuse(&world.pool, root);
    reader.join().expect("no panic");
}

fn copied_while_it_grows() {
    let world = world(1);
    let root = open(&world.pool);
    let reader = reader(&world, move |pool| copy_open(pool, root.block()), root);
    let was_live = child(&world.pool, root, &Thread::new(), &EndChecker::new(&world.pool));
    let entries = reader.join().expect("no panic");
    assert!(was_live && entries.is_some_and(|entries| entries >= 1), "the trace is still open");
}

/// Spawns a thread that copies the trace, checks the entries and returns their number. The writer is the
/// main thread, so that loom starts its search with a write.
fn reader(
    world: &Arc<World>,
    copy: impl FnOnce(&Pool) -> Option<TraceCopy> + Send + 'static,
    root: SpanRef,
) -> thread::JoinHandle<Option<usize>> {
    let world = Arc::clone(world);
    thread::spawn(move || {
        let copied = copy(&world.pool)?;
        // Every entry belongs to the trace that it is a copy of, which began at `root` or later.
        let value = if copied.root == root { VALUE } else { LATER_VALUE };
        let entries = copied.blocks.iter().flat_map(BlockCopy::entries);
        let right = entries.inspect(|(.., words)| {
            assert_eq!(words[1], value, "an entry of another trace, or one that is not written");
        });
        Some(right.count())
    })
}

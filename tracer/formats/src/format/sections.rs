//! Reads sections of one input side by side, where its format has items that need nothing of each other.
//!
//! Where a section ends is a guess ([`Reader::item_end`]), which is proved by reading it: it must end with
//! an item. From a section on that does not, or has a fault, the input's own reader goes on and says what is
//! wrong. Sections depend on the bytes alone, so any number of threads gives the same batches.

use std::mem;
use std::ops::Range;
use std::sync::Mutex;

use super::builder::{Builder, Interner};
use super::detect::Kind;
use super::input::window::{Filled, Input, Window};
use super::reader::{Piece, Reader};
use raftlens_model::threads::{Threads, lock};
use raftlens_model::{Span, TraceSet};

/// A section ends with the first item behind so many bytes,
const SECTION_BYTES: usize = 128 << 10;
/// and has no more than so many; nor are more sections begun behind them.
const BYTES_MAX: usize = 16 << 20;
/// So many sections make starting a thread worth it.
const SECTIONS_A_THREAD: usize = 8;

/// What a section has.
struct Section {
    batches: Vec<TraceSet>,
    /// With what was noticed.
    builder: Builder,
}

/// Reads an input in sections.
pub(super) struct Sections {
    kind: &'static Kind,
    threads: Threads,
    /// The texts that earlier sections had.
    interners: Mutex<Vec<Interner>>,
}

impl Sections {
    pub(super) fn new(kind: &'static Kind, threads: Threads) -> Self {
        Sections { kind, threads, interners: Mutex::default() }
    }

    /// Takes the next sections out of the window, as batches of about `batch_spans`, and tells `builder` what
    /// was noticed. None if `reader` has to go on by itself.
    pub(super) fn read<R: Input>(
        &self,
        window: &mut Window<R>,
        reader: &dyn Reader,
        builder: &mut Builder,
        batch_spans: usize,
    ) -> Option<Vec<TraceSet>> {
        let count = self.threads.items_at_once(SECTIONS_A_THREAD);
        let ranges = ranges(window, reader, count, self.threads.section_bytes(SECTION_BYTES));
        let sections = self.read_all(window.rest(), &ranges, batch_spans);
        let taken = ranges.get(sections.len().checked_sub(1)?)?.end;
        window.take(taken);
        let mut batches = Vec::new();
        for section in sections {
            builder.lost_scope_attributes += section.builder.lost_scope_attributes;
            builder.notices.without_id += section.builder.notices.without_id;
            builder.notices.no_spans += section.builder.notices.no_spans;
            builder.notices.other_signals += section.builder.notices.other_signals;
            batches.extend(section.batches);
        }
        Some(batches)
    }

    /// The sections up to the first that cannot be read by itself.
    fn read_all(&self, bytes: &[u8], ranges: &[Range<usize>], batch_spans: usize) -> Vec<Section> {
        let read = |range: &Range<usize>| self.read_one(bytes.get(range.clone())?, batch_spans);
        self.threads.map(ranges, read).into_iter().map_while(|it| it).collect()
    }

    fn read_one(&self, mut bytes: &[u8], batch_spans: usize) -> Option<Section> {
        let mut reader = (self.kind.reader)(bytes);
        let mut builder = Builder::default();
        if let Some(interner) = lock(&self.interners).pop() {
            builder.interner = interner;
        }
        builder.traces.spans.reserve(batch_spans.min(bytes.len() / size_of::<Span>()));
        let mut batches = Vec::new();
        loop {
            let (taken, outcome) =
                reader.advance(Piece { bytes, before: 0 }, &mut builder, batch_spans);
            bytes = bytes.get(taken..)?;
            match outcome {
                Ok(()) => batches.push(reader.take_batch(&mut builder)),
                Err(fault) if fault.is_cut() => break,
                Err(_) => return None,
            }
        }
        reader.end(Piece { bytes, before: 0 }, &mut builder).ok()?;
        batches.push(mem::take(&mut builder.traces));
        lock(&self.interners).push(mem::take(&mut builder.interner));
        Some(Section { batches, builder })
    }
}

/// Where the next sections lie in the window, which is filled for `count` of them at most.
fn ranges<R: Input>(
    window: &mut Window<R>,
    reader: &dyn Reader,
    count: usize,
    section_bytes: usize,
) -> Vec<Range<usize>> {
    let (mut ranges, mut start) = (Vec::new(), 0);
    while ranges.len() < count && start < BYTES_MAX {
        let (least, most) = (start + section_bytes, start + BYTES_MAX);
        let seen = window.rest_bytes().min(most);
        match window.rest().get(least..seen).and_then(|it| reader.item_end(it)) {
            Some(end) => {
                ranges.push(start..least + end);
                start = least + end;
            }
            None if seen < most && window.fill() == Filled::More => {}
            None => break,
        }
    }
    ranges
}

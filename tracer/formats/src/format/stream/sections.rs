//! Parses sections of one input in parallel, for formats whose items are independent.
//!
//! Section boundaries are speculative ([`Reader::item_end`]) and are validated by parsing: a
//! section must end exactly at the end of an item. From the first section that does not, or that
//! has an error, the sequential reader takes over and reports the error. Boundaries depend only on
//! the bytes, so the batches are the same for any number of threads.

use std::io::Read;
use std::mem;
use std::ops::Range;
use std::sync::Mutex;

use crate::threads::Threads;
use raftlens_model::internal::mutex::lock;
use raftlens_model::{Span, TraceSet};

use crate::format::builder::Builder;
use crate::format::detect::Kind;
use crate::format::input::window::{Filled, Window};
use crate::format::parse::chunk::Chunk;
use crate::format::parse::interner::Interner;
use crate::format::reader::Reader;

/// Target section size in bytes. A section ends at the first item boundary after it.
const SECTION_BYTES: usize = 128 << 10;
/// Maximum section size in bytes, and the offset beyond which no new section starts.
const BYTES_MAX: usize = 16 << 20;
/// Number of sections that justifies starting a thread. The gain of 32 was within the noise.
const SECTIONS_PER_THREAD: usize = 16;

/// The result of parsing one section.
struct Section {
    batches: Vec<TraceSet>,
    /// Holds the section's warnings and notices.
    builder: Builder,
}

/// Where batches go. Both functions run on the threads that parse.
pub(super) struct BatchSink<'a> {
    /// Runs in parallel, with the builder of the section for its counts. The batch may then be
    /// discarded and parsed again.
    pub(super) prepare: &'a (dyn Fn(&mut TraceSet, &mut Builder) + Sync),
    /// Runs in input order.
    pub(super) consume: &'a mut (dyn FnMut(TraceSet) + Send),
}

/// Parallel reader for the sections of an input.
pub(super) struct Sections {
    kind: &'static Kind,
    threads: Threads,
    /// Interners reused from earlier sections.
    interners: Mutex<Vec<Interner>>,
}

impl Sections {
    pub(super) fn new(kind: &'static Kind, threads: Threads) -> Self {
        Sections { kind, threads, interners: Mutex::default() }
    }

    /// Consumes the next sections from the window, passes them to `sink` as batches of about
    /// `batch_spans`, and adds their notices to `builder`. Returns false if `reader` must continue
    /// sequentially.
    pub(super) fn read<R: Read>(
        &self,
        window: &mut Window<R>,
        reader: &dyn Reader,
        builder: &mut Builder,
        batch_spans: usize,
        BatchSink { prepare, consume }: BatchSink<'_>,
    ) -> bool {
        let count = self.threads.items_at_once(SECTIONS_PER_THREAD);
        let ranges = ranges(window, reader, count, self.threads.section_bytes(SECTION_BYTES));
        let (bytes, mut taken) = (window.rest(), 0);
        let parse = |range: &Range<usize>| {
            let mut section = self.read_one(bytes.get(range.clone())?, batch_spans)?;
            section.builder.emitted = 0;
            section.batches.iter_mut().for_each(|batch| prepare(batch, &mut section.builder));
            Some((section, range.end))
        };
        self.threads.map_into(&ranges, parse, |parsed| {
            let Some((section, end)) = parsed else { return false };
            taken = end;
            builder.emitted += section.builder.emitted;
            builder.lost_scope_attributes += section.builder.lost_scope_attributes;
            builder.notices.without_id += section.builder.notices.without_id;
            builder.notices.without_start += section.builder.notices.without_start;
            builder.notices.no_spans += section.builder.notices.no_spans;
            builder.notices.other_signals += section.builder.notices.other_signals;
            section.batches.into_iter().for_each(&mut *consume);
            true
        });
        window.take(taken);
        taken > 0
    }

    /// Parses a section; `None` if it is not self-contained.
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
                reader.advance(Chunk { bytes, before: 0 }, &mut builder, batch_spans);
            bytes = bytes.get(taken..)?;
            match outcome {
                Ok(()) => batches.push(reader.take_batch(&mut builder)),
                Err(fault) if fault.is_truncated() => break,
                Err(_) => return None,
            }
        }
        reader.end(Chunk { bytes, before: 0 }, &mut builder).ok()?;
        batches.push(mem::take(&mut builder.traces));
        lock(&self.interners).push(mem::take(&mut builder.interner));
        Some(Section { batches, builder })
    }
}

/// Fills the window for at most `count` sections and returns their byte ranges.
fn ranges<R: Read>(
    window: &mut Window<R>,
    reader: &dyn Reader,
    count: usize,
    section_bytes: usize,
) -> Vec<Range<usize>> {
    let (mut ranges, mut start) = (Vec::new(), 0);
    while ranges.len() < count && start < BYTES_MAX {
        let (least, limit) = (start + section_bytes, start + BYTES_MAX);
        let seen = window.rest_bytes().min(limit);
        match window.rest().get(least..seen).and_then(|bytes| reader.item_end(bytes)) {
            Some(end) => {
                ranges.push(start..least + end);
                start = least + end;
            }
            None if seen < limit && window.fill_after(start) == Filled::More => {}
            None => break,
        }
    }
    ranges
}

//! Classifies a finished trace by its operation and its errors, so that the quotas and the store can share
//! their room. It reads the blocks in place, and does not allocate.

use std::hash::{BuildHasher as _, Hash};
use std::sync::atomic::AtomicU64;

use foldhash::quality::FixedState;
use tracing::Level;

use crate::recorder::callsites::{self, Callsite};
use crate::recorder::memory::address::SpanRef;
use crate::recorder::memory::block::{Block, CELL_WORDS, HEAD_ROOT};
use crate::recorder::memory::entry::{
    CALLSITE, EVENT_WORDS, EntryKind, RECORD_WORDS, SPAN, SPAN_STATE, SPAN_WORDS, SpanState, Tag,
};
use crate::recorder::memory::read_fields;
use crate::recorder::recording::Recording;

/// The number of levels of a [`TraceClass`].
pub(crate) const LEVELS: usize = 3;

/// Hashes of what a trace is an example of, from coarse to fine. Each covers those before it.
///
/// 1. The callsite of its root span, and the callsites and `error.type` of its errors.
/// 2. The `otel.name` of its root span, which tells the routes of a web service apart.
/// 3. The messages of its errors.
///
/// A name or a message may contain an ID, and so differ in each trace of a flood. The coarser levels then still
/// tell that flood from other traces.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct TraceClass(pub(crate) [u64; LEVELS]);

impl TraceClass {
    /// The class of the traces that are not told apart.
    pub(crate) const ANY: TraceClass = TraceClass([1, 2, 3]);
}

/// The hashes of the three levels, each on its own.
#[derive(Default)]
struct Parts {
    sites: u64,
    name: u64,
    messages: u64,
}

/// A span, an event or a `record` call of a finished trace.
struct Entry<'a> {
    callsite: u32,
    is_of_root: bool,
    is_event: bool,
    fields: &'a [AtomicU64],
}

impl Recording {
    /// Returns the class of the finished trace in the block `root`, which the caller must own.
    #[cold]
    pub(crate) fn class_of(&self, root: u32) -> TraceClass {
        let mut parts = Parts::default();

        for first in std::iter::once(root).chain(self.pool.attached(root)) {
            let root_span = SpanRef(self.pool.block(first).get(HEAD_ROOT));
            for number in self.pool.chain(first) {
                self.each_entry(number, first, root_span.generation(), |at, tag| {
                    if let Some(entry) = Entry::read(self.pool.block(number), at, tag, root_span) {
                        parts.add(&entry);
                    }
                });
            }
        }

        let operation = hash((parts.sites, parts.name));
        TraceClass([parts.sites, operation, hash((operation, parts.messages))])
    }
}

impl<'a> Entry<'a> {
    /// Reads the entry at the word `at`; `None` if it has no fields.
    fn read(block: &'a Block, at: usize, tag: Tag, root: SpanRef) -> Option<Entry<'a>> {
        let kind = tag.kind()?;
        let (callsite, is_of_root, fixed_words) = match kind {
            EntryKind::Span => {
                let state = SpanState(block.get(at + SPAN_STATE));
                (state.callsite(), state.is_root(), SPAN_WORDS)
            }
            EntryKind::Record => {
                (block.get(at + CALLSITE) as u32, block.get(at + SPAN) == root.0, RECORD_WORDS)
            }
            EntryKind::Event => (block.get(at + CALLSITE) as u32, false, EVENT_WORDS),
            EntryKind::Link | EntryKind::Hole => return None,
        };

        let cells = block.words(at + fixed_words, at / CELL_WORDS + tag.cells());
        let fields = cells.get(..tag.words())?;
        Some(Entry { callsite, is_of_root, is_event: kind == EntryKind::Event, fields })
    }
}

impl Parts {
    fn add(&mut self, entry: &Entry<'_>) {
        let Some(callsite) = callsites::find(entry.callsite) else { return };
        let is_error_event = entry.is_event
            && matches!(callsite, Callsite::Tracing(metadata) if *metadata.level() == Level::ERROR);
        if entry.is_of_root || is_error_event {
            self.sites = hash((self.sites, entry.callsite));
        }

        for field in read_fields::in_place(entry.fields) {
            match callsite.field(field.index()).unwrap_or_default() {
                "otel.name" if entry.is_of_root => self.name = hash((self.name, &field)),
                "error.type" => self.sites = hash((self.sites, entry.callsite, &field)),
                "otel.status_code" if !field.is_text_other_than("error") => {
                    self.sites = hash((self.sites, entry.callsite));
                }
                "error" if !field.is_false() => {
                    self.sites = hash((self.sites, entry.callsite));
                    self.messages = hash((self.messages, &field));
                }
                "message" if is_error_event => self.messages = hash((self.messages, &field)),
                "otel.status_description" | "otel.status_message" => {
                    self.messages = hash((self.messages, &field));
                }
                _ => {}
            }
        }
    }
}

/// Returns a hash that is the same in every run, so that a simulation keeps the same traces.
pub(super) fn hash(value: impl Hash) -> u64 {
    FixedState::default().hash_one(value)
}

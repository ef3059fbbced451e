//! The trace set that readers build, with interned strings and deduplicated resources.
//!
//! Keys, names and most values repeat in every span, so a large trace only fits in memory if they
//! are shared.

mod logged_times;
pub(crate) mod named_callers;
pub(crate) mod notices;
pub(crate) mod open_spans;
pub(crate) mod own_clocks;
pub(crate) mod plain_durations;
mod relative_starts;
pub(super) mod report;
mod short_texts;
pub(super) mod span_parts;
mod starts_in_turn;

use std::collections::HashMap;
use std::hash::{BuildHasher, Hasher};
use std::str;

use foldhash::fast::{FixedState, RandomState};

use logged_times::LoggedTimes;
use named_callers::NamedCallers;
use notices::{Notice, Notices};
use open_spans::OpenSpans;
use own_clocks::OwnClocks;
use plain_durations::{PlainDurations, Settled, Unit};
use raftlens_model::resource_numbers::ResourceNumbers;
use raftlens_model::static_texts::lasting;
use raftlens_model::{ArcStr, Attribute, Resource, Span, TraceSet};
use relative_starts::RelativeStarts;
use report::Warning;
use starts_in_turn::StartsInTurn;

/// Maximum length of an interned string in bytes. Longer ones rarely repeat.
const MAX_SHARED_BYTES: usize = 128;
/// Log2 of the cache capacities. Names fit into the L1 cache, and values fit into the L2 cache
/// together with the input chunk.
const NAME_SLOTS_LOG2: u32 = 9;
const VALUE_SLOTS_LOG2: u32 = 11;
/// Log2 of the initial capacity, which is low because most inputs are small and each needs its own
/// cache.
const INITIAL_SLOTS_LOG2: u32 = 6;
/// Associativity of the cache: the number of slots per set.
const SLOTS_PER_SET: usize = 2;

/// A string interner. Strings that occur twice are made [permanent](lasting).
pub struct Interner {
    names: StringCache,
    values: StringCache,
}

impl Default for Interner {
    fn default() -> Self {
        Interner {
            names: StringCache::new(NAME_SLOTS_LOG2),
            values: StringCache::new(VALUE_SLOTS_LOG2),
        }
    }
}

impl Interner {
    /// Interns `text`, sharing it with earlier equal strings where that pays off.
    pub fn text(&mut self, text: &str) -> ArcStr {
        // A `str` is UTF-8.
        self.value(text.as_bytes()).unwrap_or_default()
    }

    /// Interns a low-cardinality string, such as a key or a span name. Returns `None` for invalid
    /// UTF-8.
    #[inline]
    pub(crate) fn name(&mut self, bytes: &[u8]) -> Option<ArcStr> {
        self.names.text(bytes)
    }

    /// Interns a string that may have high cardinality. Returns `None` for invalid UTF-8.
    #[inline]
    pub(crate) fn value(&mut self, bytes: &[u8]) -> Option<ArcStr> {
        self.values.text(bytes)
    }
}

/// A set-associative string cache.
///
/// A string is admitted on its second occurrence and evicts an older one. Strings that occur once,
/// such as ids in values, leave only a hash fingerprint, so they use no memory, do not grow the
/// table and evict nothing.
struct StringCache {
    sets: Box<[CacheSet]>,
    /// A fixed seed is safe: crafted collisions only reduce sharing.
    hasher: FixedState,
    shift: u32,
    /// Number of cache misses, and the maximum capacity.
    added: usize,
    most_places_log2: u32,
}

/// One set of the cache, half a CPU cache line in size.
#[derive(Default)]
#[repr(align(32))]
struct CacheSet {
    /// Hash fingerprint of each string.
    hashes: [u32; SLOTS_PER_SET],
    /// Fingerprint of the most recent miss.
    seen_once: u32,
    /// The cached strings, initially empty.
    texts: [ArcStr; SLOTS_PER_SET],
}

impl StringCache {
    fn new(most_places_log2: u32) -> Self {
        let mut known = StringCache {
            sets: Box::default(),
            hasher: FixedState::default(),
            shift: 0,
            added: 0,
            most_places_log2,
        };
        known.resize_cache(INITIAL_SLOTS_LOG2.min(most_places_log2));
        known
    }

    /// Resizes and clears the cache. This is rare, so losing the entries costs little.
    fn resize_cache(&mut self, slots_log2: u32) {
        let sets_log2 = slots_log2 - SLOTS_PER_SET.ilog2();
        self.sets = (0..1 << sets_log2).map(|_| CacheSet::default()).collect();
        self.shift = u64::BITS - sets_log2;
        self.added = 0;
    }

    /// Interns `bytes`. A cache hit skips UTF-8 validation.
    fn text(&mut self, bytes: &[u8]) -> Option<ArcStr> {
        match bytes.len() {
            8..=16 => self.intern_words(bytes, short_texts::load_8_to_16),
            17..=32 => self.intern_words(bytes, short_texts::load_16_to_32),
            4..8 => self.intern_words(bytes, short_texts::load_4_to_8),
            0..4 => self.intern_words(bytes, short_texts::load_0_to_4),
            _ => self.long_text(bytes),
        }
    }

    /// Interns a short string, comparing it as the machine words that `words` loads.
    #[inline(always)]
    fn intern_words<const N: usize>(
        &mut self,
        bytes: &[u8],
        words: impl Fn(&[u8]) -> [u64; N],
    ) -> Option<ArcStr> {
        let found = words(bytes);
        let hash = short_texts::hash(found, bytes.len());
        // The high bits select the set; the low bits are the fingerprint.
        let Some(places) = self.sets.get((hash >> self.shift) as usize) else {
            return self.add(bytes, hash);
        };
        for (known, text) in places.hashes.iter().zip(&places.texts) {
            if *known == hash as u32
                && text.len() == bytes.len()
                && let Some(same_length) = text.as_bytes().get(..bytes.len())
                && short_texts::are_equal(words(same_length), found)
            {
                return Some(ArcStr::clone(text));
            }
        }
        self.add(bytes, hash)
    }

    #[inline(never)]
    fn long_text(&mut self, bytes: &[u8]) -> Option<ArcStr> {
        if bytes.len() > MAX_SHARED_BYTES {
            return str::from_utf8(bytes).ok().map(ArcStr::from);
        }
        let mut hasher = self.hasher.build_hasher();
        hasher.write(bytes);
        let hash = hasher.finish();
        let places = &self.sets[(hash >> self.shift) as usize];
        for (known, text) in places.hashes.iter().zip(&places.texts) {
            if *known == hash as u32 && text.as_bytes() == bytes {
                return Some(ArcStr::clone(text));
            }
        }
        self.add(bytes, hash)
    }

    #[inline(never)]
    fn add(&mut self, bytes: &[u8], hash: u64) -> Option<ArcStr> {
        let places = self.sets.len() * SLOTS_PER_SET;
        if self.added >= places && places < 1 << self.most_places_log2 {
            self.resize_cache((places.ilog2() + 2).min(self.most_places_log2));
        }
        self.added += 1;
        self.sets[(hash >> self.shift) as usize].add(bytes, hash as u32)
    }
}

impl CacheSet {
    fn add(&mut self, bytes: &[u8], hash: u32) -> Option<ArcStr> {
        let text = ArcStr::from(str::from_utf8(bytes).ok()?);
        if std::mem::replace(&mut self.seen_once, hash) != hash {
            return Some(text);
        }
        let text = lasting(text);
        // Insert at the front and shift the older entries back.
        self.hashes.rotate_right(1);
        self.texts.rotate_right(1);
        self.hashes[0] = hash;
        self.texts[0] = text.clone();
        Some(text)
    }
}

/// Shared state for parsing attribute values.
pub(crate) struct Values<'a> {
    pub(crate) interner: &'a mut Interner,
    /// Collects a list's attributes until its length is known, so that each list takes one
    /// exact-size allocation. Nested lists use it as a stack.
    pub(crate) scratch: &'a mut Vec<Attribute>,
}

/// A trace set under construction.
#[derive(Default)]
pub struct Builder {
    pub traces: TraceSet,
    pub interner: Interner,
    /// Scratch stack for attribute lists of unknown length.
    scratch: Vec<Attribute>,
    /// Resource indices by content hash; files repeat resources for every batch, trace or span.
    resources: HashMap<u64, u32, RandomState>,
    numbers: ResourceNumbers,
    /// Number of dropped scope attributes, which the model cannot hold.
    pub(crate) lost_scope_attributes: usize,
    /// Number of server spans that shared their client's id.
    pub(super) shared_ids: usize,
    /// Number of spans emitted in earlier batches.
    pub(super) handed_out: usize,
    /// Warnings raised by the reader.
    pub(crate) noticed: Vec<Warning>,
    /// Skipped data and assumptions.
    pub(crate) notices: Notices,
    /// Durations without a unit.
    pub(crate) plain_durations: PlainDurations,
    /// Timestamps that may be end times.
    pub(crate) logged_times: LoggedTimes,
    /// Start times relative to another span.
    pub(crate) relative_starts: RelativeStarts,
    /// Timestamps with an unknown origin and unit.
    pub(crate) own_clocks: OwnClocks,
    /// Trace id and span id of the last span whose id normally means "none", since some producers
    /// count from zero.
    pub(crate) odd_root: Option<(String, String)>,
    /// Spans without a start.
    pub(crate) starts_in_turn: StartsInTurn,
    /// Fields that may reference parents.
    pub(crate) named_callers: NamedCallers,
    /// Spans without an end.
    pub(crate) open_spans: OpenSpans,
    /// Number of spans that were given generated ids.
    pub(crate) made_ids: u64,
    /// Number of bytes that a reader may buffer while it infers the format of a column.
    pub(crate) lookahead_bytes: usize,
}

impl Builder {
    /// Returns the state for parsing the next item.
    #[inline]
    pub(crate) fn values(&mut self) -> Values<'_> {
        self.tidy();
        Values { interner: &mut self.interner, scratch: &mut self.scratch }
    }

    /// Returns the set, and the state for parsing the next item into it.
    #[inline]
    pub(crate) fn traces_and_values(&mut self) -> (&mut TraceSet, Values<'_>) {
        self.tidy();
        let values = Values { interner: &mut self.interner, scratch: &mut self.scratch };
        (&mut self.traces, values)
    }

    /// Discards the scratch data left by a fault.
    #[inline]
    fn tidy(&mut self) {
        if !self.scratch.is_empty() {
            self.scratch.clear();
        }
    }

    /// Returns the number of complete spans read so far.
    pub(crate) fn whole_spans(&self) -> usize {
        self.handed_out + self.traces.spans.len()
    }

    /// Adds the warnings that occurred.
    pub(crate) fn notice(&mut self, warnings: impl IntoIterator<Item = Warning>) {
        self.noticed.extend(warnings.into_iter().filter(|warning| warning.count() > 0));
    }

    /// Returns the index of the resource with these attributes, adding it if necessary.
    pub fn resource(&mut self, attributes: Vec<Attribute>) -> u32 {
        let resources = &self.traces.resources;
        if resources.last().is_some_and(|last| last.attributes == attributes) {
            return resources.len() as u32 - 1;
        }
        let next = self.traces.resources.len() as u32;
        let index = *self.resources.entry(self.numbers.of_attributes(&attributes)).or_insert(next);
        if index == next {
            self.traces.resources.push(Resource { attributes });
        }
        index
    }

    /// Appends the spans of another builder.
    pub(super) fn append(&mut self, TraceSet { resources, mut spans }: TraceSet) {
        let here: Vec<u32> =
            resources.into_iter().map(|resource| self.resource(resource.attributes)).collect();
        for span in &mut spans {
            span.resource = here.get(span.resource as usize).copied().unwrap_or_default();
        }
        self.traces.spans.append(&mut spans);
    }

    /// Returns the notices about skipped data and assumptions.
    pub(crate) fn told(&self) -> Vec<Notice> {
        self.notices.list().into_iter().chain(self.settled_units()).collect()
    }

    /// Adds the warnings and the guessed units of a builder that has read a member of an archive.
    pub(super) fn add_reports_of(&mut self, member: &Builder) {
        self.noticed.extend(report::noticed(member));
        member.settled_units().for_each(|notice| self.notices.add(notice));
    }

    /// Returns a notice for each unit that was guessed.
    fn settled_units(&self) -> impl Iterator<Item = Notice> {
        let own = self
            .own_clocks
            .settled()
            .map(|Settled { unit, count }| Notice::UnitSettled { spans: count, unit: unit.name() });
        // If both inferred a unit, the one inferred from the clock wins.
        let has_own = own.is_some();
        let durations = self.plain_durations.settled().filter(move |_| !has_own);
        let settled = durations.map(|Settled { unit, count }| match unit {
            Unit::Nanos => Notice::WithoutUnit(count),
            unit => Notice::UnitSettled { spans: count, unit: unit.name() },
        });
        settled.chain(own)
    }

    /// Returns whether more spans may supply data that the buffered ones lack.
    pub(super) fn wants_more(&self) -> bool {
        self.plain_durations.is_open()
            || self.logged_times.wants_more(self.traces.spans.len())
            || self.own_clocks.is_open()
            || self.relative_starts.is_open()
            || self.starts_in_turn.wants_more(self.traces.spans.len())
            || self.named_callers.wants_more(self.traces.spans.len())
            || self.open_spans.wants_more(self.traces.spans.len())
    }

    /// Resolves the times that depend on other spans.
    pub(super) fn settle(&mut self) {
        self.relative_starts.settle(&mut self.traces.spans);
        self.named_callers.settle(&mut self.traces.spans, &mut self.notices);
        self.logged_times.settle(
            &mut self.traces.spans,
            &mut self.plain_durations,
            &mut self.notices,
        );
        self.own_clocks.settle(&mut self.traces.spans);
        self.notices.in_turn +=
            self.starts_in_turn.settle(&mut self.traces.spans, &mut self.open_spans);
        self.open_spans.settle(&mut self.traces.spans);
        self.named_callers.count_unnamed(&self.traces.spans, &mut self.notices);
    }

    /// Returns the current batch and starts a new one, keeping the interned strings.
    pub(crate) fn take_batch(&mut self) -> TraceSet {
        self.settle();
        self.handed_out += self.traces.spans.len();
        self.resources.clear();
        // The next batch is likely to be as large.
        let spans = Vec::with_capacity(self.traces.spans.len());
        std::mem::replace(&mut self.traces, TraceSet { resources: Vec::new(), spans })
    }

    /// Like `take_batch`, but keeps the spans that match `stays` for the next batch.
    pub(crate) fn take_batch_without(&mut self, stays: impl Fn(&Span) -> bool) -> TraceSet {
        let mut batch = self.take_batch();
        self.traces.spans.extend(batch.spans.extract_if(.., |span| stays(span)));
        self.handed_out -= self.traces.spans.len();
        self.traces.resources.clone_from(&batch.resources);
        let numbers = self.traces.resources.iter().map(|resource| self.numbers.of(resource));
        self.resources.extend(numbers.zip(0..));
        batch
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn repeated_strings_are_shared() {
        let mut interner = Interner::default();
        let first = interner.text("store-1");
        let second = interner.text("store-1");
        let third = interner.text("store-1");
        assert_eq!((&*first, &*second), ("store-1", "store-1"));
        assert!(ArcStr::ptr_eq(&second, &third), "known from the second time on");
    }

    #[test]
    fn unique_strings_evict_nothing() {
        let mut interner = Interner::default();
        // Enough strings to grow the cache to its maximum size.
        for number in 0..100_000 {
            interner.text(&format!("/api/orders/{number}"));
        }
        interner.text("GET");
        let known = interner.text("GET");
        for number in 0..100_000 {
            interner.text(&format!("/api/carts/{number}"));
        }
        assert!(ArcStr::ptr_eq(&known, &interner.text("GET")));
    }

    #[test]
    fn invalid_utf8_is_always_rejected() {
        let mut interner = Interner::default();
        for _ in 0..3 {
            assert!(interner.value(b"\xff").is_none());
            assert!(interner.name(&[0xc3; 200]).is_none());
            assert_eq!(&*interner.name(b"").unwrap(), "");
        }
    }

    #[test]
    fn strings_of_any_length_are_distinguished() {
        let mut interner = Interner::default();
        for length in 0..140 {
            let text = vec![b'a'; length];
            for at in 0..length {
                let mut other = text.clone();
                other[at] = b'b';
                for text in [&text, &other, &text, &other, &text, &other] {
                    assert_eq!(interner.value(text).unwrap().as_bytes(), text, "{length}, {at}");
                }
            }
        }
    }
}

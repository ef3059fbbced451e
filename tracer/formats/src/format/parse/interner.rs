//! Interns strings. Keys, names and most values repeat in every span, so a large trace only fits in
//! memory if they are shared.

use std::hash::{BuildHasher, Hasher};
use std::str;

use foldhash::fast::FixedState;
use raftlens_model::internal::static_interner::intern_static;
use raftlens_model::{ArcStr, Attribute};

use super::short_strings;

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

/// A string interner. Strings that occur twice are made [permanent](intern_static).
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
    max_slots_log2: u32,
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
    fn new(max_slots_log2: u32) -> Self {
        let mut known = StringCache {
            sets: Box::default(),
            hasher: FixedState::default(),
            shift: 0,
            added: 0,
            max_slots_log2,
        };
        known.resize_cache(INITIAL_SLOTS_LOG2.min(max_slots_log2));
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
            8..=16 => self.intern_words(bytes, short_strings::load_8_to_16),
            17..=32 => self.intern_words(bytes, short_strings::load_16_to_32),
            4..8 => self.intern_words(bytes, short_strings::load_4_to_8),
            0..4 => self.intern_words(bytes, short_strings::load_0_to_4),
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
        let hash = short_strings::hash(found, bytes.len());
        // The high bits select the set; the low bits are the fingerprint.
        let Some(places) = self.sets.get((hash >> self.shift) as usize) else {
            return self.add(bytes, hash);
        };
        for (known, text) in places.hashes.iter().zip(&places.texts) {
            if *known == hash as u32
                && text.len() == bytes.len()
                && let Some(same_length) = text.as_bytes().get(..bytes.len())
                && short_strings::are_equal(words(same_length), found)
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
        if self.added >= places && places < 1 << self.max_slots_log2 {
            self.resize_cache((places.ilog2() + 2).min(self.max_slots_log2));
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
        let text = intern_static(text);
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

//! The span ids of a [tee](crate::recorder::frontend::tee): the table that maps them to the recorder's
//! addresses, and the ids of spans that the logger does not have.

use std::collections::HashMap;
use std::hash::{BuildHasherDefault, Hasher};
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};

use raftlens_model::internal::mutex::lock;
use tracing::span::{Attributes, Id};
use tracing::{Level, Metadata, Subscriber as _};
use tracing_core::callsite::DefaultCallsite;
use tracing_subscriber::Registry;

use crate::recorder::memory::address::SpanRef;

/// Log2 of the number of shards of a table, which reduce lock contention.
const SHARD_BITS: u32 = 6;
/// 2^64 over the golden ratio, for Fibonacci hashing (Knuth, TAOCP 3, section 6.4).
const FIBONACCI: u64 = 0x9e37_79b9_7f4a_7c15;

/// One span on both sides.
#[derive(Clone, Default)]
pub(crate) struct SpanIds {
    /// The recorder's address, if it has the span.
    pub(crate) address: Option<SpanRef>,
    /// The logger's id, if it has the span.
    pub(crate) logger: Option<Id>,
}

struct Entry {
    ids: SpanIds,
    /// For a span that the recorder does not have, its nearest recorded ancestor. This is no handle, so
    /// that trace may have finished.
    ancestor: Option<SpanRef>,
    /// The number of `Span` handles. A registry's own count also includes the span's children.
    handles: usize,
    is_adopted: bool,
}

/// The open spans that concern the recorder, by the id that `tracing` sees.
#[derive(Default)]
pub(crate) struct IdTable {
    shards: Shards<IdMap<Entry>>,
    /// The number of entries. While it is zero, lookups take no lock.
    len: AtomicU64,
}

impl IdTable {
    #[inline(always)]
    pub(crate) fn is_empty(&self) -> bool {
        // Relaxed suffices: a caller can only have obtained an id after its span was counted.
        self.len.load(Ordering::Relaxed) == 0
    }

    #[inline(always)]
    fn with_entry<T>(&self, id: &Id, act: impl FnOnce(&mut Entry) -> T) -> Option<T> {
        if self.is_empty() {
            return None;
        }
        lock(self.shards.of(id.into_u64())).get_mut(&id.into_u64()).map(act)
    }

    /// Adds a span with one handle. Returns the span that had this id, if the logger reuses ids early.
    pub(crate) fn insert(
        &self,
        id: &Id,
        ids: SpanIds,
        ancestor: Option<SpanRef>,
    ) -> Option<Removed> {
        let entry = Entry { ids, ancestor, handles: 1, is_adopted: false };
        let replaced = lock(self.shards.of(id.into_u64())).insert(id.into_u64(), entry);
        if replaced.is_none() {
            self.len.fetch_add(1, Ordering::Relaxed);
        }
        replaced.map(|Entry { ids, handles, .. }| Removed { ids, handles })
    }

    pub(crate) fn remove(&self, id: &Id) -> Option<Removed> {
        if self.is_empty() {
            return None;
        }
        let entry = lock(self.shards.of(id.into_u64())).remove(&id.into_u64())?;
        self.len.fetch_sub(1, Ordering::Relaxed);
        Some(Removed { ids: entry.ids, handles: entry.handles })
    }

    #[inline(always)]
    pub(crate) fn get(&self, id: &Id) -> Option<SpanIds> {
        self.with_entry(id, |entry| entry.ids.clone())
    }

    /// Returns the address of a span or, if the recorder does not have it, of its nearest recorded
    /// ancestor.
    pub(crate) fn enclosing(&self, id: &Id) -> Option<SpanRef> {
        self.with_entry(id, |entry| entry.ids.address.or(entry.ancestor))?
    }

    /// Returns the address of a span, the first time that this is called for it.
    pub(crate) fn take_unadopted(&self, id: &Id) -> Option<SpanRef> {
        self.with_entry(id, |entry| {
            let was_adopted = std::mem::replace(&mut entry.is_adopted, true);
            entry.ids.address.filter(|_| !was_adopted)
        })?
    }

    /// Counts a new handle.
    #[inline(always)]
    pub(crate) fn clone_handle(&self, id: &Id) -> Option<SpanIds> {
        self.with_entry(id, |entry| {
            entry.handles += 1;
            entry.ids.clone()
        })
    }

    /// Counts a dropped handle.
    #[inline(always)]
    pub(crate) fn drop_handle(&self, id: &Id) -> Option<Dropped> {
        self.with_entry(id, |entry| {
            entry.handles = entry.handles.saturating_sub(1);
            Dropped { ids: entry.ids.clone(), was_last: entry.handles == 0 }
        })
    }
}

/// A span that has left the table.
pub(crate) struct Removed {
    pub(crate) ids: SpanIds,
    /// The number of its handles whose drop the table has not seen.
    pub(crate) handles: usize,
}

/// The result of dropping a handle.
pub(crate) struct Dropped {
    pub(crate) ids: SpanIds,
    pub(crate) was_last: bool,
}

/// Ids that no logger assigns, so that a tee recognizes its own without a lookup.
///
/// The layout is `1 | serial:25 | 0xff | tee:6 | serial:23 | in_table:1`. For a registry, the eight
/// ones would be a slot beyond 2^37 of one thread. Counters and pointers never have the top bit.
pub(crate) struct SyntheticIds {
    /// No other living tee has it, unless there are more than can be nested.
    pub(crate) tee_number: u64,
    tag: u64,
    serial: AtomicU64,
}

/// A bitmask of the numbers of the living tees.
static TEE_NUMBERS: AtomicU64 = AtomicU64::new(0);

impl Drop for SyntheticIds {
    fn drop(&mut self) {
        // The last number is shared by all tees beyond the limit, and is never reserved.
        TEE_NUMBERS.fetch_and(!(1 << self.tee_number), Ordering::Relaxed);
    }
}

impl SyntheticIds {
    /// The number of tees that can be nested.
    const TEES: u64 = 64;
    const MARK: u64 = 1 << 63 | 0xff << 30;
    const TAG_MASK: u64 = Self::MARK | (Self::TEES - 1) << 24;

    pub(crate) fn new() -> Self {
        let reserves =
            |number: &u64| TEE_NUMBERS.fetch_or(1 << number, Ordering::Relaxed) >> number & 1 == 0;
        let tee_number = (0..Self::TEES - 1).find(reserves).unwrap_or(Self::TEES - 1);
        SyntheticIds { tee_number, tag: Self::MARK | tee_number << 24, serial: AtomicU64::new(1) }
    }

    /// Returns a new id for a span that neither the logger nor the recorder has.
    #[inline(always)]
    pub(crate) fn inert(&self) -> Id {
        self.encode(self.serial.fetch_add(1, Ordering::Relaxed) << 1)
    }

    /// Returns a new id for a span in the [`IdTable`].
    fn for_table(&self) -> Id {
        self.encode(self.serial.fetch_add(1, Ordering::Relaxed) << 1 | 1)
    }

    /// Returns the id that stands for the current spans of both sides.
    pub(crate) fn current_pair(&self) -> Id {
        self.encode(0)
    }

    #[inline(always)]
    pub(crate) fn is_inert(&self, id: &Id) -> bool {
        id.into_u64() & (Self::TAG_MASK | 1) == self.tag
    }

    fn encode(&self, number: u64) -> Id {
        Id::from_u64(self.tag | number & 0xff_ffff | (number >> 24) << 38)
    }
}

/// Ids for the spans that the program can see but the logger does not have.
///
/// `tracing-opentelemetry` and `tracing-error` panic if they are given a span whose id the registry does
/// not know. A placeholder is a root span that is created in the registry itself, so that no layer sees
/// it. It is never entered or closed, and is reused.
#[derive(Default)]
pub(crate) struct Placeholders(Shards<PlaceholderPool>);

#[derive(Default)]
struct PlaceholderPool {
    free: Vec<Id>,
    /// The id of each recorded span, by address.
    in_use: IdMap<Id>,
}

static PLACEHOLDER_CALLSITE: DefaultCallsite = DefaultCallsite::new(&PLACEHOLDER);
static PLACEHOLDER: Metadata<'static> = tracing_core::metadata! {
    name: "raftlens.placeholder",
    target: module_path!(),
    level: Level::TRACE,
    fields: &[],
    callsite: &PLACEHOLDER_CALLSITE,
    kind: tracing_core::metadata::Kind::SPAN,
};

impl Placeholders {
    /// Returns an unused id for a span. [`get`](Self::get) finds it under `address`.
    pub(crate) fn acquire(
        &self,
        address: SpanRef,
        registry: Option<&Registry>,
        synthetic: &SyntheticIds,
    ) -> Id {
        let mut pool = lock(self.0.of(address.0));
        let id = pool.free.pop().unwrap_or_else(|| match registry {
            Some(registry) => {
                let values = PLACEHOLDER.fields().value_set(&[]);
                registry.new_span(&Attributes::new_root(&PLACEHOLDER, &values))
            }
            None => synthetic.for_table(),
        });

        // An alias has the address of a span that may have an id already.
        if !address.is_nothing() {
            pool.in_use.entry(address.0).or_insert_with(|| id.clone());
        }
        id
    }

    pub(crate) fn release(&self, address: SpanRef, id: Id) {
        let mut pool = lock(self.0.of(address.0));
        if pool.in_use.get(&address.0) == Some(&id) {
            pool.in_use.remove(&address.0);
        }
        pool.free.push(id);
    }

    /// Returns the id that stands for the span at `address`.
    pub(crate) fn get(&self, address: SpanRef) -> Option<Id> {
        lock(self.0.of(address.0)).in_use.get(&address.0).cloned()
    }
}

/// Independently locked parts of a table.
struct Shards<T>(Box<[Mutex<T>]>);

impl<T: Default> Default for Shards<T> {
    fn default() -> Self {
        Shards((0..1 << SHARD_BITS).map(|_| Mutex::default()).collect())
    }
}

impl<T> Shards<T> {
    fn of(&self, key: u64) -> &Mutex<T> {
        &self.0[(key.wrapping_mul(FIBONACCI) >> (u64::BITS - SHARD_BITS)) as usize]
    }
}

type IdMap<T> = HashMap<u64, T, BuildHasherDefault<IdHasher>>;

/// A folded multiplication, because ids may differ only in their low or only in their high bits.
#[derive(Default)]
struct IdHasher(u64);

impl Hasher for IdHasher {
    fn write(&mut self, bytes: &[u8]) {
        bytes.iter().for_each(|byte| self.write_u64(u64::from(*byte)));
    }

    fn write_u64(&mut self, id: u64) {
        let product = u128::from(self.0 ^ id) * u128::from(FIBONACCI);
        self.0 = (product >> 64) as u64 ^ product as u64;
    }

    fn finish(&self) -> u64 {
        self.0
    }
}

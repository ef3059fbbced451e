//! The span ids of a [tee](crate::recorder::frontend::tee): the table that pairs the recorder's with
//! the other subscriber's, and placeholder ids for spans that a registry has disabled.

use std::collections::HashMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, OnceLock};

use tracing::Subscriber as _;
use tracing::span::{Attributes, Id};
use tracing_subscriber::Registry;

use crate::recorder::memory::address::SpanRef;
use raftlens_model::threads::lock;

/// Log2 of the number of shards of the table, which reduce lock contention.
const SHARD_BITS: u32 = 4;
/// 2^64 over the golden ratio, for Fibonacci hashing (Knuth, TAOCP 3, section 6.4).
const FIBONACCI: u64 = 0x9e37_79b9_7f4a_7c15;

/// The ids of one span on both sides.
#[derive(Clone)]
pub(crate) struct SpanIds {
    pub(crate) address: SpanRef,
    /// The other subscriber's id, if it has the span.
    pub(crate) other: Option<Id>,
}

struct Entry {
    ids: SpanIds,
    /// For a span that the recorder filtered out, its nearest recorded ancestor. This is no handle, so
    /// that trace may have finished.
    ancestor: Option<SpanRef>,
    /// The number of `Span` handles. The other subscriber's own count is of no use here, because a
    /// registry also counts children, and releases those references past the tee.
    handles: usize,
    is_adopted: bool,
}

/// The open spans whose ids need translation, by the id that `tracing` sees.
#[derive(Default)]
pub(crate) struct IdTable {
    shards: [Mutex<HashMap<u64, Entry>>; 1 << SHARD_BITS],
    /// The number of entries. While it is zero, lookups take no lock.
    len: AtomicU64,
}

impl IdTable {
    fn shard(&self, id: &Id) -> &Mutex<HashMap<u64, Entry>> {
        &self.shards[(id.into_u64().wrapping_mul(FIBONACCI) >> (u64::BITS - SHARD_BITS)) as usize]
    }

    /// Returns the number of entries.
    #[inline(always)]
    pub(crate) fn len(&self) -> u64 {
        // Relaxed suffices: a caller can only have obtained an id after its span was counted.
        self.len.load(Ordering::Relaxed)
    }

    #[inline(always)]
    fn with_entry<T>(&self, id: &Id, act: impl FnOnce(&mut Entry) -> T) -> Option<T> {
        if self.len() == 0 {
            return None;
        }
        lock(self.shard(id)).get_mut(&id.into_u64()).map(act)
    }

    /// Adds a span with one handle.
    pub(crate) fn insert(&self, id: &Id, ids: SpanIds, ancestor: Option<SpanRef>) {
        self.len.fetch_add(1, Ordering::Relaxed);
        let entry = Entry { ids, ancestor, handles: 1, is_adopted: false };
        lock(self.shard(id)).insert(id.into_u64(), entry);
    }

    /// Returns the address of a span or, if the recorder filtered it out, of its nearest recorded
    /// ancestor.
    pub(crate) fn enclosing(&self, id: &Id) -> Option<SpanRef> {
        self.with_entry(id, |entry| entry.ancestor.unwrap_or(entry.ids.address))
    }

    #[inline(always)]
    pub(crate) fn get(&self, id: &Id) -> Option<SpanIds> {
        self.with_entry(id, |entry| entry.ids.clone())
    }

    /// Returns the address of a span, the first time that this is called for it.
    pub(crate) fn take_unadopted(&self, id: &Id) -> Option<SpanRef> {
        self.with_entry(id, |entry| {
            (!std::mem::replace(&mut entry.is_adopted, true)).then_some(entry.ids.address)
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

    /// Counts a dropped handle. After the last one, calls `on_last` and removes the span.
    #[inline(always)]
    pub(crate) fn drop_handle(&self, id: &Id, on_last: impl FnOnce(&SpanIds)) -> Option<Dropped> {
        let (ids, was_last) = self.with_entry(id, |entry| {
            entry.handles = entry.handles.saturating_sub(1);
            (entry.ids.clone(), entry.handles == 0)
        })?;
        if was_last {
            on_last(&ids);
            if lock(self.shard(id)).remove(&id.into_u64()).is_some() {
                self.len.fetch_sub(1, Ordering::Relaxed);
            }
        }
        Some(Dropped { ids, was_last })
    }
}

/// The result of dropping a handle.
pub(crate) struct Dropped {
    pub(crate) ids: SpanIds,
    pub(crate) was_last: bool,
}

/// Registry ids for the spans that only the recorder has.
///
/// `tracing-opentelemetry` panics if it is given a span whose id the registry does not know. A
/// placeholder is a root span that is created in the registry itself, so that no layer sees it. It is
/// never entered or closed, and is reused, so there are as many as such spans were ever open at once.
#[derive(Default)]
pub(crate) struct Placeholders {
    pool: Mutex<PlaceholderPool>,
    /// The one id of all spans that neither side has.
    inert: OnceLock<Id>,
}

#[derive(Default)]
struct PlaceholderPool {
    free: Vec<Id>,
    in_use: HashMap<SpanRef, Id>,
}

impl Placeholders {
    /// Returns an unused id for the span at `address`.
    pub(crate) fn acquire(
        &self,
        registry: &Registry,
        span: &Attributes<'_>,
        address: SpanRef,
    ) -> Id {
        let mut pool = lock(&self.pool);
        let id = pool.free.pop().unwrap_or_else(|| new_root(registry, span));
        pool.in_use.insert(address, id.clone());
        id
    }

    pub(crate) fn release(&self, address: SpanRef) {
        let mut pool = lock(&self.pool);
        let id = pool.in_use.remove(&address);
        pool.free.extend(id);
    }

    /// Returns the id that stands for the span at `address`.
    pub(crate) fn get(&self, address: SpanRef) -> Option<Id> {
        lock(&self.pool).in_use.get(&address).cloned()
    }

    /// Returns the id of spans that neither side has.
    pub(crate) fn inert(&self, registry: &Registry, span: &Attributes<'_>) -> Id {
        self.inert.get_or_init(|| new_root(registry, span)).clone()
    }

    pub(crate) fn is_inert(&self, id: &Id) -> bool {
        self.inert.get() == Some(id)
    }
}

fn new_root(registry: &Registry, span: &Attributes<'_>) -> Id {
    registry.new_span(&Attributes::new_root(span.metadata(), span.values()))
}

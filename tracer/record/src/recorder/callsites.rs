//! The callsite registry: maps static span and event metadata to the numbers that blocks store.
//!
//! The table is process-wide and append-only, like the callsites. It is an open-addressing hash
//! table with linear probing. A lookup without a collision is one load and takes no lock, and no
//! pointer is ever read back from a block.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Mutex, OnceLock, PoisonError};

use raftlens_model::internal::view::Key;
use tracing::Metadata;

use crate::recorder::kind::Kind;

/// Capacity of the registry. All further callsites map to [`UNKNOWN`].
pub(super) const MAX_CALLSITES: usize = 4096;
/// The number of an unregistered callsite.
pub(super) const UNKNOWN: u32 = 0;
/// Hash table slots. A load factor of at most 0.5 lets most lookups succeed on the first probe.
const SLOTS: usize = 2 * MAX_CALLSITES;

/// The static description of a span or event.
#[derive(Clone, Copy)]
pub(super) enum Callsite {
    /// A `tracing` macro.
    Tracing(&'static Metadata<'static>),
    /// A span kind of the direct API.
    Kind(&'static Kind),
}

/// A table with one `T` per callsite number.
pub(super) struct ByCallsite<T>(Box<[T; MAX_CALLSITES]>);

impl<T> ByCallsite<T> {
    pub(super) fn new(make: impl Fn() -> T) -> Self {
        let all: Box<[T]> = (0..MAX_CALLSITES).map(|_| make()).collect();
        match all.try_into() {
            Ok(all) => ByCallsite(all),
            Err(_) => unreachable!("the length is MAX_CALLSITES"),
        }
    }

    #[inline(always)]
    pub(super) fn at(&self, callsite: u32) -> &T {
        &self.0[callsite as usize % MAX_CALLSITES]
    }

    pub(super) fn all(&self) -> &[T] {
        self.0.as_slice()
    }
}

static CALLSITES: [OnceLock<Callsite>; MAX_CALLSITES] = [const { OnceLock::new() }; MAX_CALLSITES];
const NUMBER_BITS: u32 = MAX_CALLSITES.ilog2();
/// The hash table. A slot is `address:52 | number:12`: the metadata's address and the callsite
/// number, or zero if empty.
static SLOTS_BY_ADDRESS: [AtomicU64; SLOTS] = [const { AtomicU64::new(0) }; SLOTS];
/// The next callsite number. Zero is reserved for unregistered callsites.
static COUNT: Mutex<u32> = Mutex::new(1);

/// Returns the callsite with this number.
pub(super) fn find(number: u32) -> Option<Callsite> {
    CALLSITES.get(number as usize)?.get().copied()
}

/// Returns the number of a callsite, registering it on first use.
#[inline(always)]
pub(super) fn number(metadata: &'static Metadata<'static>) -> u32 {
    let address = std::ptr::from_ref(metadata).addr() as u64;
    // Relaxed suffices: the number only indexes data that exists for every number.
    let word = SLOTS_BY_ADDRESS[home_slot(address)].load(Ordering::Relaxed);
    if word >> NUMBER_BITS == address { number_of(word) } else { number_slow(metadata, address) }
}

/// Returns the number of a callsite, or [`UNKNOWN`] if it has not been registered.
#[inline]
pub(super) fn registered_number(metadata: &Metadata<'_>) -> u32 {
    probe(std::ptr::from_ref(metadata).addr() as u64).unwrap_or(UNKNOWN)
}

#[inline(always)]
fn number_of(word: u64) -> u32 {
    (word & ((1 << NUMBER_BITS) - 1)) as u32
}

/// Returns the home slot of an address. Metadata is larger than 64 bytes, and related callsites are
/// often adjacent, so their slots share cache lines.
#[inline(always)]
fn home_slot(address: u64) -> usize {
    (address >> 6) as usize % SLOTS
}

#[cold]
fn number_slow(metadata: &'static Metadata<'static>, address: u64) -> u32 {
    if let Some(number) = probe(address) {
        return number;
    }
    let fits_in_slot = address >> (64 - NUMBER_BITS) == 0;
    // A full registry stays full, so its further callsites need no lock.
    if fits_in_slot && find(MAX_CALLSITES as u32 - 1).is_some() {
        return UNKNOWN;
    }
    let mut count = COUNT.lock().unwrap_or_else(PoisonError::into_inner);
    // Only the lock holder fills slots and assigns numbers.
    if let Some(number) = probe(address) {
        return number;
    }
    let is_same = |callsite| match callsite {
        Callsite::Tracing(other) => std::ptr::eq(other, metadata),
        Callsite::Kind(_) => false,
    };
    let known = all().find(|(_, callsite)| is_same(*callsite));
    let number =
        known.map_or_else(|| add(&mut count, Callsite::Tracing(metadata)), |known| known.0);
    if number != UNKNOWN && fits_in_slot {
        let free = probe_sequence(address).find(|slot| slot.load(Ordering::Relaxed) == 0);
        if let Some(slot) = free {
            slot.store(address << NUMBER_BITS | u64::from(number), Ordering::Relaxed);
        }
    }
    number
}

/// Returns the probe sequence of an address.
fn probe_sequence(address: u64) -> impl Iterator<Item = &'static AtomicU64> {
    let first = home_slot(address);
    (0..SLOTS).map(move |step| &SLOTS_BY_ADDRESS[(first + step) % SLOTS])
}

fn probe(address: u64) -> Option<u32> {
    let words = probe_sequence(address).map(|slot| slot.load(Ordering::Relaxed));
    let found = words.take_while(|word| *word != 0).find(|word| word >> NUMBER_BITS == address);
    found.map(number_of)
}

/// Assigns a number to a span kind of the direct API, once.
pub(super) fn register(kind: &'static Kind) -> u32 {
    let mut count = COUNT.lock().unwrap_or_else(PoisonError::into_inner);
    match kind.number() {
        UNKNOWN => add(&mut count, Callsite::Kind(kind)),
        number => number,
    }
}

fn add(count: &mut u32, callsite: Callsite) -> u32 {
    let Some(slot) = CALLSITES.get(*count as usize) else { return UNKNOWN };
    IS_OF_STORE[*count as usize].store(callsite.is_of_store(), Ordering::Relaxed);
    let _ = slot.set(callsite);
    *count += 1;
    *count - 1
}

/// Whether each callsite is of a Raft store, by its number.
static IS_OF_STORE: [AtomicBool; MAX_CALLSITES] = [const { AtomicBool::new(false) }; MAX_CALLSITES];

/// Whether the spans of a callsite are those of a Raft store.
#[inline(always)]
pub(super) fn is_of_store(number: u32) -> bool {
    IS_OF_STORE[number as usize % MAX_CALLSITES].load(Ordering::Relaxed)
}

/// Iterates over the registered callsites.
pub(super) fn all() -> impl Iterator<Item = (u32, Callsite)> {
    (1..MAX_CALLSITES as u32).map_while(|number| Some((number, find(number)?)))
}

impl Callsite {
    /// Whether its spans follow the convention of Raft stores, or are functions of their charts.
    fn is_of_store(self) -> bool {
        let mut fields = (0..).map_while(|index| self.field(index));
        self.name().starts_with("raft.")
            || fields.any(|name| name == Key::Store.as_str() || name == Key::Function.as_str())
    }

    /// Returns the span or event name.
    pub(super) fn name(self) -> &'static str {
        match self {
            Callsite::Tracing(metadata) => metadata.name(),
            Callsite::Kind(kind) => kind.name,
        }
    }

    /// The name of a field by its index.
    pub(super) fn field(self, index: usize) -> Option<&'static str> {
        match self {
            Callsite::Tracing(metadata) => {
                metadata.fields().iter().nth(index).map(|field| field.name())
            }
            Callsite::Kind(kind) => kind.fields.get(index).copied(),
        }
    }

    /// Returns the field names, by index.
    pub(super) fn fields(self) -> Vec<&'static str> {
        (0..).map_while(|index| self.field(index)).collect()
    }

    /// Returns the `tracing` target.
    pub(super) fn target(self) -> &'static str {
        match self {
            Callsite::Tracing(metadata) => metadata.target(),
            Callsite::Kind(kind) => kind.target,
        }
    }

    /// Returns whether its level is ERROR.
    pub(super) fn is_error(self) -> bool {
        matches!(self, Callsite::Tracing(metadata) if *metadata.level() == tracing::Level::ERROR)
    }

    /// Returns the source file and line.
    pub(super) fn source_location(self) -> (Option<&'static str>, Option<u32>) {
        match self {
            Callsite::Tracing(metadata) => (metadata.file(), metadata.line()),
            Callsite::Kind(kind) => (Some(kind.file), Some(kind.line)),
        }
    }
}

//! Reserves some calls for each span name under overload, so that a rare route has its node in a chart.
//!
//! All routes of a web service share the callsite of its middleware, and differ only in their text fields. The
//! table counts by a hash of those. Two names in one slot share their reserve.

use std::fmt::{self, Debug, Write as _};
use std::sync::atomic::{AtomicU8, Ordering};

use tracing::field::{Field, Visit};
use tracing::span::Attributes;

use crate::recorder::chart_fields::ChartFields;
use crate::recorder::memory::read_fields::{self, FieldValue};

/// The number of calls in the reserve of one name: enough for a median.
const RESERVED_CALLS: u8 = 8;
/// The number of slots. Beside 40 busy routes, a rare one has a slot of its own in 99 of 100 programs.
const SLOTS: usize = 4_096;
/// The bytes of a text that count. A block holds more, so the recorded text gives the same hash.
const HASHED_BYTES: usize = 256;
/// The parameters of the 64-bit FNV-1a hash, whose result does not depend on how a formatter splits its text.
const FNV_OFFSET: u64 = 0xcbf2_9ce4_8422_2325;
const FNV_PRIME: u64 = 0x0100_0000_01b3;

/// The hash of a span's callsite and of the text fields that it is created with.
#[derive(Clone, Copy)]
pub(super) struct NameHash(u64);

impl NameHash {
    /// Hashes a new span. It formats only the fields that a chart records.
    pub(super) fn of_new(callsite: u32, attributes: &Attributes<'_>) -> NameHash {
        let mut hasher = NameHasher::new(callsite);
        attributes.record(&mut ChartFields(&mut hasher));
        NameHash(hasher.hash)
    }

    /// Hashes a recorded span, given the words of its fields.
    pub(super) fn of_recorded(callsite: u32, fields: &[u64]) -> NameHash {
        let mut hasher = NameHasher::new(callsite);
        for (_, value) in read_fields::read(fields) {
            if let FieldValue::Text { text, .. } = value {
                hasher.add_text(&text);
            }
        }
        NameHash(hasher.hash)
    }
}

/// The number of reserved calls that each name has used.
pub(super) struct Reserve(Box<[AtomicU8]>);

impl Reserve {
    pub(super) fn new() -> Reserve {
        Reserve((0..SLOTS).map(|_| AtomicU8::new(0)).collect())
    }

    /// Takes one call from the reserve of a name. Returns `false` if none is left.
    pub(super) fn take(&self, name: NameHash) -> bool {
        // A busy route only reads its slot, so the cache line stays shared.
        let next = |used: u8| (used < RESERVED_CALLS).then(|| used + 1);
        self.slot(name).try_update(Ordering::Relaxed, Ordering::Relaxed, next).is_ok()
    }

    /// Gives up the rest of the reserve of a name.
    pub(super) fn use_up(&self, name: NameHash) {
        if !self.is_used_up(name) {
            self.slot(name).store(RESERVED_CALLS, Ordering::Relaxed);
        }
    }

    pub(super) fn is_used_up(&self, name: NameHash) -> bool {
        self.slot(name).load(Ordering::Relaxed) >= RESERVED_CALLS
    }

    pub(super) fn refill(&self) {
        self.0.iter().for_each(|used| used.store(0, Ordering::Relaxed));
    }

    fn slot(&self, NameHash(hash): NameHash) -> &AtomicU8 {
        &self.0[(hash ^ hash >> 32) as usize % SLOTS]
    }
}

/// Hashes the text fields of a span, and skips its numbers.
struct NameHasher {
    hash: u64,
    /// The number of bytes of the current text that still count.
    room: usize,
}

impl NameHasher {
    fn new(callsite: u32) -> NameHasher {
        NameHasher { hash: (FNV_OFFSET ^ u64::from(callsite)).wrapping_mul(FNV_PRIME), room: 0 }
    }

    fn add_text(&mut self, text: &str) {
        self.room = HASHED_BYTES;
        let _ = self.write_str(text);
    }
}

impl fmt::Write for NameHasher {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        let bytes = &text.as_bytes()[..text.len().min(self.room)];
        self.room -= bytes.len();
        for byte in bytes {
            self.hash = (self.hash ^ u64::from(*byte)).wrapping_mul(FNV_PRIME);
        }
        Ok(())
    }
}

impl Visit for NameHasher {
    fn record_u64(&mut self, _: &Field, _: u64) {}

    fn record_i64(&mut self, _: &Field, _: i64) {}

    fn record_f64(&mut self, _: &Field, _: f64) {}

    fn record_bool(&mut self, _: &Field, _: bool) {}

    fn record_str(&mut self, _: &Field, value: &str) {
        self.add_text(value);
    }

    fn record_debug(&mut self, _: &Field, value: &dyn Debug) {
        self.room = HASHED_BYTES;
        let _ = write!(self, "{value:?}");
    }
}

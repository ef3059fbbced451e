//! Span addresses. The recorder's span ids are generational indices, so finding a span needs no
//! table.
//!
//! The layout is `generation:39 | block:20 | cell:5`. A block's generation is incremented when its
//! trace finishes, which invalidates stale ids. At a million traces per second through a single
//! block, the generation wraps after six days.

use std::num::NonZeroU64;

use tracing::span::Id;

const CELL_BITS: u32 = 5;
const BLOCK_BITS: u32 = 20;
/// The width of a location (block and cell), in bits.
pub(crate) const LOCATION_BITS: u32 = BLOCK_BITS + CELL_BITS;
/// The width of a generation, in bits.
pub(crate) const GENERATION_BITS: u32 = 64 - LOCATION_BITS;
/// The mask at which generations wrap.
pub(crate) const GENERATION_MASK: u64 = (1 << GENERATION_BITS) - 1;
/// The most blocks that can be addressed; the last number is that of [`SpanRef::NOTHING`].
pub(crate) const MAX_BLOCKS: usize = (1 << BLOCK_BITS) - 1;

/// The address of a span. It is never zero, because a block's first cell holds no span.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct SpanRef(pub(crate) u64);

impl SpanRef {
    /// A span that was not recorded, for lack of space or because its trace had finished.
    pub(crate) const NOTHING: SpanRef = SpanRef(u64::MAX);

    /// Whether this stands for a span that was dropped.
    #[inline]
    pub(crate) fn is_nothing(self) -> bool {
        self == SpanRef::NOTHING
    }

    #[inline]
    pub(crate) fn new(generation: u64, block: u32, cell: usize) -> Self {
        SpanRef(
            generation << (BLOCK_BITS + CELL_BITS) | u64::from(block) << CELL_BITS | cell as u64,
        )
    }

    /// Another cell of the same block.
    #[inline]
    pub(crate) fn with_cell(self, cell: usize) -> Self {
        SpanRef(self.0 & !((1 << CELL_BITS) - 1) | cell as u64)
    }

    /// The same location in another generation.
    pub(crate) fn in_generation(self, generation: u64) -> Self {
        SpanRef::new(generation, self.block(), self.cell())
    }

    /// Whether both lie in the same block, in the same generation.
    #[inline(always)]
    pub(crate) fn shares_block_with(self, other: SpanRef) -> bool {
        (self.0 ^ other.0) >> CELL_BITS == 0
    }

    #[inline]
    pub(crate) fn from_id(id: &Id) -> Self {
        SpanRef(id.into_u64())
    }

    #[inline]
    pub(crate) fn id(self) -> Id {
        // It is never zero.
        Id::from_non_zero_u64(NonZeroU64::new(self.0).unwrap_or(NonZeroU64::MAX))
    }

    #[inline]
    pub(crate) fn generation(self) -> u64 {
        self.0 >> (BLOCK_BITS + CELL_BITS)
    }

    #[inline]
    pub(crate) fn block(self) -> u32 {
        (self.0 >> CELL_BITS) as u32 & ((1 << BLOCK_BITS) - 1)
    }

    #[inline]
    pub(crate) fn cell(self) -> usize {
        (self.0 & ((1 << CELL_BITS) - 1)) as usize
    }
}

/// A keyed, invertible hash from addresses to external ids.
///
/// It spreads ids over all 64 bits, because collectors sample and shard by them, and makes them
/// differ between processes.
#[derive(Clone, Copy, Debug)]
pub(crate) struct IdMixer {
    key: u64,
    /// The upper half of the ids of traces that start in this recorder.
    trace_high: u64,
}

/// The multipliers of `splitmix64` (Steele et al., 2014), and their inverses modulo 2^64.
const FIRST: u64 = 0xbf58_476d_1ce4_e5b9;
const SECOND: u64 = 0x94d0_49bb_1331_11eb;
const FIRST_INVERSE: u64 = inverse(FIRST);
const SECOND_INVERSE: u64 = inverse(SECOND);

/// Computes the inverse modulo 2^64 by Newton's iteration. Each round doubles the correct bits.
const fn inverse(odd: u64) -> u64 {
    let mut guess = odd;
    let mut round = 0;
    while round < 6 {
        guess = guess.wrapping_mul(2u64.wrapping_sub(odd.wrapping_mul(guess)));
        round += 1;
    }
    guess
}

impl IdMixer {
    pub(crate) fn new(key: u64, trace_high: u64) -> Self {
        IdMixer { key, trace_high: trace_high.max(1) }
    }

    /// Returns a mixer with other ids. A `salt` of zero changes nothing.
    pub(crate) fn salted(self, salt: u64) -> Self {
        IdMixer::new(self.key ^ salt, self.trace_high ^ salt.wrapping_mul(FIRST))
    }

    /// Returns the span id of an address. One address in 2^64 hashes to the invalid id zero, and
    /// gets 1.
    pub(crate) fn span_id(self, address: SpanRef) -> u64 {
        let mut mixed = (address.0 ^ self.key).wrapping_mul(FIRST);
        mixed ^= mixed >> 32;
        mixed = mixed.wrapping_mul(SECOND);
        mixed ^= mixed >> 32;
        mixed.max(1)
    }

    /// Returns the address of a span id. A foreign id gives garbage, which the generation check
    /// detects.
    pub(crate) fn address(self, span_id: u64) -> SpanRef {
        let mut mixed = span_id ^ (span_id >> 32);
        mixed = mixed.wrapping_mul(SECOND_INVERSE);
        mixed ^= mixed >> 32;
        SpanRef(mixed.wrapping_mul(FIRST_INVERSE) ^ self.key)
    }

    /// The id of the trace that begins at `root`.
    pub(crate) fn trace_id(self, root: SpanRef) -> u128 {
        u128::from(self.trace_high) << 64 | u128::from(self.span_id(root).rotate_left(23))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn address_fields_round_trip() {
        let address = SpanRef::new(GENERATION_MASK, 77, 31);
        assert_eq!(
            (address.generation(), address.block(), address.cell()),
            (GENERATION_MASK, 77, 31)
        );
        assert_eq!(SpanRef::NOTHING.block() as usize, MAX_BLOCKS);
    }

    #[test]
    fn a_span_id_leads_back_to_its_address() {
        let mixer = IdMixer::new(0x1234_5678_9abc_def0, 7);
        for number in 1..10_000 {
            let address = SpanRef::new(number * 31, number as u32 % 4096, 2 + number as usize % 30);
            assert_eq!(mixer.address(mixer.span_id(address)), address);
        }
        let other = IdMixer::new(0x1234_5678_9abc_def1, 7);
        let address = SpanRef::new(9, 3, 2);
        assert_ne!(other.address(mixer.span_id(address)), address);
    }
}

//! The memory of a pool: zeroed blocks, which the system provides only when they are first written.

#[cfg(loom)]
pub(crate) use model::Blocks;
#[cfg(not(loom))]
pub(crate) use zeroed::Blocks;

#[cfg(not(loom))]
#[allow(unsafe_code)]
mod zeroed {
    use std::ops::Deref;
    use std::ptr::NonNull;

    use crate::recorder::memory::block::Block;

    const BLOCK_WORDS: usize = size_of::<Block>() / size_of::<u64>();

    /// A slice of blocks. The allocator clears memory with a large alignment by writing all of it, so the
    /// blocks lie within a vector of words, which comes from `calloc`.
    pub(crate) struct Blocks {
        blocks: NonNull<[Block]>,
        /// Owns the memory, and is never read, written or resized.
        _words: Vec<u64>,
    }

    // SAFETY: it owns its blocks as a `Box` would, and those consist of atomics.
    unsafe impl Send for Blocks {}
    // SAFETY: as above.
    unsafe impl Sync for Blocks {}

    impl Blocks {
        pub(crate) fn new(count: usize) -> Blocks {
            // The further block is room for the alignment.
            let mut words = vec![0_u64; (count + 1) * BLOCK_WORDS];
            let start = words.as_mut_ptr();
            let padding = start.addr().next_multiple_of(align_of::<Block>()) - start.addr();

            let first = NonNull::new(start.wrapping_byte_add(padding).cast::<Block>());
            let blocks = match first {
                Some(first) => NonNull::slice_from_raw_parts(first, count),
                None => NonNull::slice_from_raw_parts(NonNull::dangling(), 0),
            };
            Blocks { blocks, _words: words }
        }
    }

    impl Deref for Blocks {
        type Target = [Block];

        #[inline(always)]
        fn deref(&self) -> &[Block] {
            // SAFETY: the pointer is aligned for a block. The padding is less than one block, so the slice
            // lies within the buffer of `_words`, which lives as long as `self` and does not move with it.
            // A block is an array of `AtomicU64`, for which zeroes are valid. The pointer comes from
            // `as_mut_ptr`, so it permits their writes, and no other reference to the buffer is ever made.
            unsafe { self.blocks.as_ref() }
        }
    }
}

/// Loom's atomics are not plain words.
#[cfg(loom)]
mod model {
    use crate::recorder::memory::block::Block;

    pub(crate) struct Blocks(Box<[Block]>);

    impl Blocks {
        pub(crate) fn new(count: usize) -> Blocks {
            Blocks((0..count).map(|_| Block::new()).collect())
        }
    }

    impl std::ops::Deref for Blocks {
        type Target = [Block];

        fn deref(&self) -> &[Block] {
            &self.0
        }
    }
}

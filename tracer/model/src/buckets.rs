//! Log-linear histogram buckets for the whole `u64` range.
//!
//! Each power of two is split into `2^STEPS_BITS` equal buckets, which bounds the relative error by
//! `2^-STEPS_BITS`. Values below `2^STEPS_BITS` have a bucket each.

/// Returns the index of the bucket that holds `length`.
#[inline(always)]
pub fn bucket<const STEPS_BITS: u32>(length: u64) -> usize {
    // The shifted value is `2^STEPS_BITS` plus its sub-bucket. A small value is its own index.
    let shift = 63 - STEPS_BITS - (length | 1 << STEPS_BITS).leading_zeros();
    ((u64::from(shift) << STEPS_BITS) + (length >> shift)) as usize
}

/// Returns the inclusive lower bound of a bucket.
pub fn least<const STEPS_BITS: u32>(bucket: usize) -> u64 {
    let steps = 1 << STEPS_BITS;
    let (power, step) = ((bucket as u64) >> STEPS_BITS, bucket as u64 & (steps - 1));
    if power == 0 { step } else { (steps + step) << (power - 1) }
}

/// Returns the inclusive upper bound of a bucket.
pub fn most<const STEPS_BITS: u32>(bucket: usize) -> u64 {
    let power = (bucket as u64) >> STEPS_BITS;
    least::<STEPS_BITS>(bucket) + ((1 << power.saturating_sub(1)) - 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn try_all<const STEPS_BITS: u32>() {
        let edges = (1..64).flat_map(|power| [(1 << power) - 1, 1 << power, (1 << power) + 7]);
        for length in (0..if cfg!(miri) { 200 } else { 5000 }).chain(edges).chain([u64::MAX]) {
            let found = bucket::<STEPS_BITS>(length);
            let (least, most) = (least::<STEPS_BITS>(found), most::<STEPS_BITS>(found));
            assert!(least <= length && length <= most, "{length} in {least} to {most}");
            assert!((most - least) <= length >> STEPS_BITS, "{length} in {least} to {most}");
        }
    }

    #[test]
    fn bucket_width_is_within_the_relative_error() {
        try_all::<4>();
        try_all::<5>();
    }
}

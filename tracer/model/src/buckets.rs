//! Buckets for lengths of any size: `2^STEPS_BITS` of them to each power of two, so that a bucket is
//! never wider than that part of what it holds. Lengths below the first such power have one each.

/// The bucket of a length.
#[inline(always)]
pub fn bucket<const STEPS_BITS: u32>(length: u64) -> usize {
    // Shifted, a length is the number of steps and its own step; a short one is itself.
    let shift = 63 - STEPS_BITS - (length | 1 << STEPS_BITS).leading_zeros();
    ((u64::from(shift) << STEPS_BITS) + (length >> shift)) as usize
}

/// The shortest length of a bucket.
pub fn least<const STEPS_BITS: u32>(bucket: usize) -> u64 {
    let steps = 1 << STEPS_BITS;
    let (power, step) = ((bucket as u64) >> STEPS_BITS, bucket as u64 & (steps - 1));
    if power == 0 { step } else { (steps + step) << (power - 1) }
}

/// The longest length of a bucket.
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
    fn a_bucket_is_as_narrow_as_was_asked_for() {
        try_all::<4>();
        try_all::<5>();
    }
}

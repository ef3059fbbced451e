//! Shrinks a `Vec` while it is drained from the end, to free memory for the values built from it.

/// Releases the unused capacity of a shrinking `Vec`, half at a time.
pub(super) fn shrink_drained<T>(list: &mut Vec<T>) {
    /// Smaller capacities are not worth a reallocation.
    const LEAST: usize = 4_096;
    if list.capacity() > LEAST && list.len() < list.capacity() / 2 {
        list.shrink_to_fit();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shrinking_keeps_remaining_elements() {
        let mut list: Vec<usize> = (0..100_000).collect();
        while let Some(last) = list.pop() {
            assert_eq!(last, list.len());
            shrink_drained(&mut list);
            assert!(list.capacity() <= 4_096.max(2 * list.len() + 1));
        }
    }
}

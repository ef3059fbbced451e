//! Type-erased sorting for cold paths, to reduce compile time and code size.
//!
//! The standard library's sort is monomorphized for each type and closure, at about 7 KB of machine
//! code and 0.1 s of optimized compile time each. These sorts share one copy, and take up to twice as
//! long to run.

use std::cmp::Ordering;

/// Stable sorts that mirror the slice methods.
pub trait Order<T> {
    /// As [`slice::sort_by`].
    fn order_by(&mut self, compare: impl FnMut(&T, &T) -> Ordering);

    /// As [`slice::sort_by_key`].
    fn order_by_key<K: Ord>(&mut self, mut key: impl FnMut(&T) -> K) {
        self.order_by(|one, other| key(one).cmp(&key(other)));
    }

    /// As [`slice::sort`].
    fn order(&mut self)
    where
        T: Ord,
    {
        self.order_by(T::cmp);
    }
}

impl<T> Order<T> for [T] {
    fn order_by(&mut self, mut compare: impl FnMut(&T, &T) -> Ordering) {
        let permutation = argsort(self.len(), &mut |one, other| compare(&self[one], &self[other]));
        permute(permutation, &mut |one, other| self.swap(one, other));
    }
}

/// Returns the permutation that sorts the items (argsort).
#[inline(never)]
fn argsort(count: usize, compare: &mut dyn FnMut(usize, usize) -> Ordering) -> Vec<usize> {
    let mut indices: Vec<usize> = (0..count).collect();
    indices.sort_by(|one, other| compare(*one, *other));
    indices
}

/// Applies a permutation in place, cycle by cycle: index `i` receives the item at `permutation[i]`.
#[inline(never)]
pub fn permute(mut permutation: Vec<usize>, swap: &mut dyn FnMut(usize, usize)) {
    for first in 0..permutation.len() {
        let mut at = first;
        // Swap the first item along its cycle until it is in position.
        loop {
            let from = std::mem::replace(&mut permutation[at], at);
            if from == first {
                break;
            }
            swap(at, from);
            at = from;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn order_matches_std_sort() {
        for length in 0..200_usize {
            let mut list: Vec<_> =
                (0..length).map(|at| (at * at * 7 % 23, at.to_string())).collect();
            let mut expected = list.clone();
            list.order_by_key(|item| item.0);
            expected.sort_by_key(|item| item.0);
            assert_eq!(list, expected);
            list.order();
            expected.sort();
            assert_eq!(list, expected);
        }
    }
}

//! Sorts lists of any type with one piece of code, for where nobody waits.
//!
//! A sort of the standard library is compiled anew for each type and each closure, some 10 KB of machine code
//! each time. These take two or three times as long to run, and next to nothing to compile.

use std::cmp::Ordering;

/// Stable sorts, as those of slices are.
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
        let wanted = sorted_places(self.len(), &mut |one, other| compare(&self[one], &self[other]));
        permute(wanted, &mut |one, other| self.swap(one, other));
    }
}

/// Which item belongs to each place.
#[inline(never)]
fn sorted_places(count: usize, compare: &mut dyn FnMut(usize, usize) -> Ordering) -> Vec<usize> {
    let mut places: Vec<usize> = (0..count).collect();
    places.sort_by(|one, other| compare(*one, *other));
    places
}

/// Brings to each place the item that is `wanted` there.
#[inline(never)]
pub fn permute(mut wanted: Vec<usize>, swap: &mut dyn FnMut(usize, usize)) {
    for first in 0..wanted.len() {
        let mut at = first;
        // The first one moves on until it is where it belongs.
        loop {
            let from = std::mem::replace(&mut wanted[at], at);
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
    fn lists_are_sorted_as_the_standard_library_does_it() {
        for length in 0..200_usize {
            let mut list: Vec<_> =
                (0..length).map(|at| (at * at * 7 % 23, at.to_string())).collect();
            let mut expected = list.clone();
            list.order_by_key(|it| it.0);
            expected.sort_by_key(|it| it.0);
            assert_eq!(list, expected);
            list.order();
            expected.sort();
            assert_eq!(list, expected);
        }
    }
}

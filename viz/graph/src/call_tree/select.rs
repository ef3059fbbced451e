//! Chooses the calls of a chart: the most important ones first, for as long as they fit.
//!
//! The ranking is a best-first search from the roots, so every drawn call has its caller. An input only says how
//! much a call matters: spans by their time, a source by the work below it, and DOT by its edges.

use std::cmp::Reverse;
use std::collections::{BTreeSet, BinaryHeap};
use std::ops::RangeInclusive;

/// The number of further calls that may not fit before a chart counts as full. The value is a choice.
const MAX_REFUSALS: usize = 16;

/// The calls that may be drawn next. A higher tier comes first, then a higher score, and then the smaller call.
pub struct Frontier<Tier, Call>(BinaryHeap<(Tier, u64, Reverse<Call>)>);

impl<Tier: Ord, Call: Ord> Default for Frontier<Tier, Call> {
    fn default() -> Self {
        Frontier(BinaryHeap::new())
    }
}

impl<Tier: Ord, Call: Ord> Frontier<Tier, Call> {
    /// Offers a call. Its score must not be negative.
    pub fn push(&mut self, tier: Tier, score: f64, call: Call) {
        // The bits of such floats are ordered like their values.
        self.0.push((tier, score.to_bits(), Reverse(call)));
    }

    /// Removes the best call, and returns it after its tier and its score.
    pub fn pop(&mut self) -> Option<(Tier, f64, Call)> {
        let (tier, score, Reverse(call)) = self.0.pop()?;
        Some((tier, f64::from_bits(score), call))
    }
}

/// A ranked call.
#[derive(Clone)]
pub struct Ranked<Step> {
    pub caller: Option<Step>,
    pub callee: Step,
}

/// Moves the calls that fit to the start of `order`, and returns their number. That is at least `counts.start()`.
///
/// A bisection within `counts` finds the first call that does not fit. It is skipped with all below it, since a
/// later one may still have room, as in a column that is short.
pub fn fill<Call, Step: Ord>(
    order: &mut [Call],
    counts: RangeInclusive<usize>,
    ends: &dyn Fn(&Call) -> Ranked<Step>,
    fits: &dyn Fn(&[Call]) -> bool,
) -> usize {
    let (least, most) = counts.into_inner();
    let first = largest(least, most, &|count| fits(&order[..count])).unwrap_or(least);
    let mut drawn = BTreeSet::from_iter(order[..first].iter().map(|call| ends(call).callee));

    let (mut count, mut refusals) = (first, 0);
    for next in first..order.len() {
        let Ranked { caller, callee } = ends(&order[next]);
        if refusals == MAX_REFUSALS {
            break;
        }
        if caller.is_some_and(|caller| !drawn.contains(&caller)) {
            continue;
        }

        order[count..=next].rotate_right(1);
        if fits(&order[..=count]) {
            drawn.insert(callee);
            count += 1;
        } else {
            order[count..=next].rotate_left(1);
            refusals += 1;
        }
    }

    count
}

/// Returns the largest count from `least` to `most` that fits, by bisection.
pub fn largest(mut least: usize, mut most: usize, fits: &dyn Fn(usize) -> bool) -> Option<usize> {
    if fits(most) {
        return Some(most);
    }

    let mut found = None;
    while least < most {
        let count = least.midpoint(most);
        if fits(count) {
            (found, least) = (Some(count), count + 1);
        } else {
            most = count;
        }
    }
    found
}

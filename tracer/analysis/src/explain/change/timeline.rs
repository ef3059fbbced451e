//! How often something happened and how long it took, by the time at which it did, in little memory:
//! at most [`SLICES`] slices of time, which double when the input gets longer, with a histogram each.

use raftlens_model::TraceId;

/// So many slices an input is cut into, and at least half as many.
pub(crate) const SLICES: u64 = 128;
/// The first slices are so long, as a power of two of nanoseconds: one millisecond.
const FIRST_BITS: u32 = 20;
/// A bucket is a quarter of a power of two.
const STEPS_BITS: u32 = 2;

/// How time is cut into slices, for all timelines of an input.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Slicing {
    /// A slice takes two to this power of nanoseconds.
    bits: u32,
    /// The first and the last slice so far; none while the first is behind the last.
    first: u64,
    last: u64,
}

impl Default for Slicing {
    fn default() -> Self {
        Slicing { bits: FIRST_BITS, first: u64::MAX, last: 0 }
    }
}

impl Slicing {
    /// Makes room for a moment, in nanoseconds since the Unix epoch.
    pub(crate) fn reach(&mut self, at_ns: u64) {
        let slice = at_ns >> self.bits;
        self.first = self.first.min(slice);
        self.last = self.last.max(slice);
        while self.last - self.first >= SLICES {
            self.bits += 1;
            self.first >>= 1;
            self.last >>= 1;
        }
    }

    /// The slices, the first and behind the last; all are there from the beginning of the first.
    pub(crate) fn range(&self) -> (u64, u64) {
        if self.first > self.last { (0, 0) } else { (self.first, self.last + 1) }
    }

    /// The slice of a moment.
    pub(crate) fn slice(&self, at_ns: u64) -> u64 {
        at_ns >> self.bits
    }

    /// When a slice begins, in nanoseconds since the Unix epoch.
    pub(crate) fn begin_ns(&self, slice: u64) -> u64 {
        slice << self.bits
    }
}

/// The request in which something happens.
#[derive(Clone, Copy, Debug)]
pub(crate) struct When {
    /// When it began, in nanoseconds since the Unix epoch.
    pub(crate) at_ns: u64,
    /// Its number, from 1.
    pub(crate) request: u64,
    pub(crate) trace_id: TraceId,
}

/// What happened in a slice of time.
#[derive(Clone, Debug, Default)]
struct Slice {
    at: u64,
    spread: Spread,
}

/// How often, in how many requests, and how long.
#[derive(Clone, Debug, Default)]
pub(crate) struct Spread {
    pub(crate) calls: u64,
    pub(crate) requests: u64,
    /// All durations together.
    pub(crate) sum_ns: u64,
    /// The longest one, and the trace that has it.
    longest: (u64, TraceId),
    /// How many calls each bucket has, from bucket `first` on.
    counts: Vec<u32>,
    first: usize,
}

/// How often, in how many requests, and how long together.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Count {
    pub(crate) calls: u64,
    pub(crate) requests: u64,
    pub(crate) sum_ns: u64,
}

/// One thing in time.
#[derive(Clone, Debug, Default)]
pub(crate) struct Timeline {
    bits: u32,
    slices: Vec<Slice>,
    last_request: u64,
}

impl Timeline {
    /// Counts a call in a request, with its time if it has one.
    pub(crate) fn add(&mut self, slicing: &Slicing, when: &When, ns: Option<u64>) {
        self.widen(slicing.bits);
        let at = when.at_ns >> slicing.bits;
        let place = match self.slices.last() {
            Some(last) if last.at == at => self.slices.len() - 1,
            _ => match self.slices.binary_search_by_key(&at, |it| it.at) {
                Ok(place) => place,
                Err(place) => {
                    self.slices.insert(place, Slice { at, ..Slice::default() });
                    place
                }
            },
        };
        let is_new = self.last_request != when.request;
        self.last_request = when.request;
        if let Some(Slice { spread, .. }) = self.slices.get_mut(place) {
            spread.calls += 1;
            spread.requests += u64::from(is_new);
            spread.longest = spread.longest.max((ns.unwrap_or(0), when.trace_id));
            if let Some(ns) = ns {
                spread.sum_ns = spread.sum_ns.saturating_add(ns);
                spread.put(bucket(ns), 1);
            }
        }
    }

    /// Puts slices together until they are as long as those of the input.
    fn widen(&mut self, bits: u32) {
        if self.bits == bits {
            return;
        }
        let by = bits.saturating_sub(self.bits.max(FIRST_BITS));
        self.bits = bits;
        self.slices.iter_mut().for_each(|it| it.at = it.at.checked_shr(by).unwrap_or(0));
        self.slices.dedup_by(|new, sum| {
            let is_same = new.at == sum.at;
            if is_same {
                sum.spread.merge(&new.spread);
            }
            is_same
        });
    }

    /// The same as [`sum`](Self::sum) without how durations are spread, which is most of its work.
    pub(crate) fn count(&self, slicing: &Slicing, is_in: impl Fn(u64) -> bool) -> Count {
        self.spreads(slicing, is_in).fold(Count::default(), |sum, it| Count {
            calls: sum.calls + it.calls,
            requests: sum.requests + it.requests,
            sum_ns: sum.sum_ns.saturating_add(it.sum_ns),
        })
    }

    fn spreads(
        &self,
        slicing: &Slicing,
        is_in: impl Fn(u64) -> bool,
    ) -> impl Iterator<Item = &Spread> {
        let by = slicing.bits.saturating_sub(self.bits.max(FIRST_BITS));
        let slices = self.slices.iter().filter(move |it| is_in(it.at.checked_shr(by).unwrap_or(0)));
        slices.map(|it| &it.spread)
    }

    /// All that happened in some slices of the input.
    pub(crate) fn sum(&self, slicing: &Slicing, is_in: impl Fn(u64) -> bool) -> Spread {
        let mut sum = Spread::default();
        self.spreads(slicing, is_in).for_each(|it| sum.merge(it));
        sum
    }
}

/// The bucket of a duration.
fn bucket(ns: u64) -> usize {
    let ns = ns.max(1 << STEPS_BITS);
    let power = 63 - ns.leading_zeros();
    let step = ns >> (power - STEPS_BITS) & ((1 << STEPS_BITS) - 1);
    (u64::from(power - STEPS_BITS) << STEPS_BITS | step) as usize
}

/// Where a bucket begins, in nanoseconds.
fn begin_of(bucket: usize) -> f64 {
    let steps = 1_u64 << STEPS_BITS;
    let (power, step) = (bucket as u64 >> STEPS_BITS, bucket as u64 & (steps - 1));
    (steps + step) as f64 * (power as f64).exp2()
}

impl Spread {
    fn put(&mut self, bucket: usize, count: u32) {
        if self.counts.is_empty() {
            self.first = bucket;
        }
        if bucket < self.first {
            self.counts.splice(0..0, std::iter::repeat_n(0, self.first - bucket));
            self.first = bucket;
        }
        let at = bucket - self.first;
        if at >= self.counts.len() {
            self.counts.resize(at + 1, 0);
        }
        if let Some(it) = self.counts.get_mut(at) {
            *it = it.saturating_add(count);
        }
    }

    pub(crate) fn merge(&mut self, other: &Spread) {
        self.calls += other.calls;
        self.requests += other.requests;
        self.sum_ns = self.sum_ns.saturating_add(other.sum_ns);
        self.longest = self.longest.max(other.longest);
        let (Some(first), Some(last)) = (
            other.counts.iter().position(|it| *it > 0),
            other.counts.iter().rposition(|it| *it > 0),
        ) else {
            return;
        };
        // Makes room for all of them.
        self.put(other.first + last, 0);
        self.put(other.first + first, 0);
        let own = self.counts.iter_mut().skip(other.first + first - self.first);
        for (own, other) in own.zip(&other.counts[first..=last]) {
            *own = own.saturating_add(*other);
        }
    }

    /// The trace in which it took longest.
    pub(crate) fn example(&self) -> TraceId {
        self.longest.1
    }

    /// The duration that the share `share` of all does not exceed, in nanoseconds, as if the durations
    /// of a bucket were spread evenly; zero if there is none.
    pub(crate) fn quantile_ns(&self, share: f64) -> f64 {
        let all: u64 = self.counts.iter().map(|it| u64::from(*it)).sum();
        let mut rest = all as f64 * share;
        for (at, count) in self.counts.iter().enumerate() {
            let count = f64::from(*count);
            if count > 0.0 && rest <= count {
                let [from, to] = [self.first + at, self.first + at + 1].map(begin_of);
                return from + (to - from) * rest / count;
            }
            rest -= count;
        }
        if all == 0 { 0.0 } else { begin_of(self.first + self.counts.len()) }
    }

    /// How likely a call of these takes longer than one of `others`; equal ones count half.
    pub(crate) fn is_longer(&self, others: &Spread) -> f64 {
        let (mut below, mut longer) = (0.0, 0.0);
        let first = self.first.min(others.first);
        let last = (self.first + self.counts.len()).max(others.first + others.counts.len());
        let count = |of: &Spread, bucket: usize| {
            bucket
                .checked_sub(of.first)
                .and_then(|at| of.counts.get(at))
                .map_or(0.0, |it| f64::from(*it))
        };
        for bucket in first..last {
            let (own, other) = (count(self, bucket), count(others, bucket));
            longer += own * (below + other / 2.0);
            below += other;
        }
        let own: f64 = self.counts.iter().map(|it| f64::from(*it)).sum();
        if own * below > 0.0 { longer / (own * below) } else { 0.5 }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: u64 = 1_000_000_000;

    #[test]
    fn an_input_of_any_length_has_few_slices_and_loses_nothing() {
        let (mut slicing, mut timeline) = (Slicing::default(), Timeline::default());
        for at in 0..10_000_u64 {
            let at_ns = 1_700_000_000 * SECOND + (at * 7_919 % 10_000) * SECOND;
            slicing.reach(at_ns);
            let when = When { at_ns, request: at / 2 + 1, trace_id: TraceId(u128::from(at)) };
            timeline.add(&slicing, &when, Some(at * 1_000));
        }
        let (first, end) = slicing.range();
        assert!((SLICES / 2..=SLICES + 1).contains(&(end - first)), "{first} to {end}");
        assert!(timeline.slices.len() as u64 <= SLICES);
        let all = timeline.sum(&slicing, |_| true);
        assert_eq!((all.calls, all.requests), (10_000, 5_000));
        assert_eq!(all.example(), TraceId(9_999));
        let middle = first.midpoint(end);
        let halves =
            [first..middle, middle..end].map(|it| timeline.sum(&slicing, |at| it.contains(&at)));
        assert_eq!(halves[0].calls + halves[1].calls, 10_000);
        assert!(halves.iter().all(|it| it.calls > 3_000));
        assert!(slicing.begin_ns(first) <= 1_700_000_000 * SECOND);
    }

    #[test]
    fn quantiles_and_comparisons_are_near() {
        let of = |from: u64, to: u64| {
            let mut spread = Spread::default();
            (from..to).for_each(|ns| spread.put(bucket(ns), 1));
            spread
        };
        let few = of(1_000, 2_000);
        for (share, exact) in [(0.1, 1_100.0), (0.5, 1_500.0), (0.9, 1_900.0)] {
            let found = few.quantile_ns(share);
            assert!((found - exact).abs() < exact * 0.05, "{share}: {found}");
        }
        assert!((few.is_longer(&few) - 0.5).abs() < 1e-9);
        assert_eq!(of(5_000, 6_000).is_longer(&few), 1.0);
        assert_eq!(few.is_longer(&of(5_000, 6_000)), 0.0);
        assert!((of(1_500, 2_500).is_longer(&few) - 0.875).abs() < 0.03);
        assert_eq!(
            (Spread::default().quantile_ns(0.5), few.is_longer(&Spread::default())),
            (0.0, 0.5)
        );
        assert_eq!(bucket(0), bucket(3));
        assert!(bucket(u64::MAX) < 256);
    }
}

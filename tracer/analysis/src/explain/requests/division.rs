//! Where durations fall into two groups, for requests that have no usual ones to be compared with: a
//! sampler that keeps the slow ones makes these the middle of each operation.

use std::collections::BTreeMap;

use super::totals::{Kept, OfRoot, RequestTotals};

/// The middle of the slow group must be so many times that of the other one.
const TIMES_MIN: f64 = 3.0;
/// Each group must have this part of the requests, and so many.
const PART_MIN: f64 = 0.08;
const COUNT_MIN: usize = 5;
/// Requests are of another kind if this part of what they call, and so many operations, others never call.
const OTHER_WORK: f64 = 0.5;
const OTHER_CALLS: usize = 4;

impl RequestTotals {
    /// The same requests, where those are slow that belong to the slower of two groups; none if there are
    /// no such groups.
    pub(crate) fn divided(&self) -> Option<RequestTotals> {
        let known = self.known();
        let mut durations: Vec<u64> = known.iter().map(|(kept, _)| kept.duration_ns).collect();
        let threshold_ns = division_ns(&mut durations)?;
        let is_slow = |it: &Kept| it.duration_ns >= threshold_ns;
        if do_other_work(known.iter().map(|(kept, _)| (&**kept, is_slow(kept)))) {
            return None;
        }
        let mut divided = self.without_requests();
        divided.set_threshold_ns(threshold_ns);
        // Operations with requests in one group alone are usual there.
        let mut roots: BTreeMap<u32, [bool; 2]> = BTreeMap::new();
        for (kept, _) in &known {
            let groups = roots.entry(kept.root).or_default();
            groups[usize::from(kept.duration_ns >= threshold_ns)] = true;
        }
        roots.retain(|_, groups| *groups == [true; 2]);
        for root in roots.keys() {
            let median_ns = self.roots.get(root).map_or(threshold_ns, |it| it.median_ns);
            divided.roots.insert(*root, OfRoot { median_ns, ..OfRoot::default() });
        }
        for (kept, _) in known.into_iter().filter(|(kept, _)| roots.contains_key(&kept.root)) {
            divided.add(Kept::clone(kept));
        }
        Some(divided)
    }
}

/// Whether the slow requests are of another kind: what takes long is then what they are for. Names such as
/// `GET` begin requests of any kind.
fn do_other_work<'a>(requests: impl Iterator<Item = (&'a Kept, bool)>) -> bool {
    let mut all = [0_usize; 2];
    let mut with: BTreeMap<u32, [usize; 2]> = BTreeMap::new();
    for (kept, is_slow) in requests {
        all[usize::from(is_slow)] += 1;
        for (operation, _) in &kept.own_ns {
            with.entry(*operation).or_default()[usize::from(is_slow)] += 1;
        }
    }
    let usual = with.values().filter(|with| with[1] * 2 > all[1]);
    let (mut called, mut called_by_no_other) = (0, 0);
    for with in usual {
        called += 1;
        called_by_no_other += usize::from(with[0] * 20 <= all[0]);
    }
    called_by_no_other >= OTHER_CALLS && called_by_no_other as f64 >= f64::from(called) * OTHER_WORK
}

/// The least duration of the slower group: where dividing leaves the least variance of the logarithms
/// within both (Otsu 1979).
fn division_ns(durations: &mut [u64]) -> Option<u64> {
    durations.sort_unstable();
    let ln = |at: usize| (durations[at].max(1) as f64).ln();
    let count = durations.len();
    let least = COUNT_MIN.max((count as f64 * PART_MIN) as usize);
    let sum: f64 = (0..count).map(ln).sum();
    let (mut below, mut best) = (0.0, (0.0, 0));
    for at in 1..count {
        below += ln(at - 1);
        if at < least || at + least > count {
            continue;
        }
        let (low, high) = (at as f64, (count - at) as f64);
        let apart = low * high * ((sum - below) / high - below / low).powi(2);
        if apart > best.0 {
            best = (apart, at);
        }
    }
    let (_, first) = best;
    let middles = [durations.get(first / 2)?, durations.get((first + count) / 2)?];
    let [low, high] = middles.map(|it| *it as f64);
    (first > 0 && high >= low * TIMES_MIN).then(|| durations[first])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn requests_that_call_what_no_other_calls_are_of_another_kind() {
        let request = |calls: std::ops::Range<u32>| Kept {
            own_ns: calls.map(|operation| (operation, 1)).collect(),
            ..Kept::default()
        };
        let with = |slow: std::ops::Range<u32>| {
            let all = [(request(0..3), false), (request(slow), true)];
            do_other_work(all.iter().map(|(kept, is_slow)| (kept, *is_slow)))
        };
        assert!(with(0..9));
        // A new connection, which needs three calls more.
        assert!(!with(0..6));
        assert!(!with(0..3));
    }

    #[test]
    fn two_groups_are_parted_and_one_is_not() {
        let mut two: Vec<u64> =
            (0..10).map(|it| 10 + it).chain((0..50).map(|it| 300 + it)).collect();
        assert_eq!(division_ns(&mut two), Some(300));
        let mut one: Vec<u64> = (0..60).map(|it| 100 + it).collect();
        assert_eq!(division_ns(&mut one), None);
        assert_eq!(division_ns(&mut []), None);
        assert_eq!(division_ns(&mut [1, 1_000]), None);
    }
}

//! Waits that end by a timer: work takes now more and now less, a timer always the same.
//!
//! Where the extra time of long requests in an operation is a whole number of seconds again and again, the
//! reason says so, and names what is known to wait for so long.

use std::collections::BTreeMap;

use super::{Ranked, ReasonKind, Who};
use crate::explain::requests::features::Feature;
use crate::explain::requests::patterns::Pattern;
use crate::explain::requests::totals::RequestTotals;
use crate::explain::requests::words;

const MS: u64 = 1_000_000;
/// Waits shorter than this are none that a person has set.
const SHORTEST_NS: u64 = 900 * MS;
/// Timers are set in steps of half a second, long ones in steps of five seconds.
const STEP_NS: u64 = 500 * MS;
const LONG_STEP_NS: u64 = 5_000 * MS;
/// From here on a step of half a second is too near the next one.
const LONG_FROM_NS: u64 = 10_000 * MS;
/// Timers are late by so much at most, and by this part of their time.
const LATE_NS: u64 = 25 * MS;
const LATE_PART: f64 = 0.01;
/// What is usual for an operation varies, so a wait may seem to be a little shorter than its timer.
const EARLY_NS: u64 = 8 * MS;
/// So many long waits must be of one length, and this part of all.
const COUNT_MIN: usize = 5;
const PART_MIN: f64 = 0.6;

/// A time that waits take again and again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Timer {
    pub(crate) ns: u64,
    /// So many of the long waits took it.
    pub(crate) count: usize,
    pub(crate) long: usize,
    /// What waited failed then, mostly.
    pub(crate) has_failed: bool,
}

/// How much longer than usual a request was in one place.
#[derive(Clone, Copy, Debug)]
struct Wait {
    extra_ns: u64,
    has_failed: bool,
}

/// The timer that would have ended a wait that was so much longer than usual.
pub(crate) fn timer_of(extra_ns: u64) -> Option<u64> {
    let step_ns = if extra_ns < LONG_FROM_NS - EARLY_NS { STEP_NS } else { LONG_STEP_NS };
    let timer_ns = extra_ns.saturating_add(EARLY_NS) / step_ns * step_ns;
    let late_ns = LATE_NS + (timer_ns as f64 * LATE_PART) as u64;
    (timer_ns > 0 && extra_ns <= timer_ns.saturating_add(late_ns)).then_some(timer_ns)
}

/// The timer that most of the long waits end by, if there is one.
fn timer(waits: &[Wait]) -> Option<Timer> {
    let long = || waits.iter().filter(|it| it.extra_ns >= SHORTEST_NS);
    let mut counts: BTreeMap<u64, (usize, usize)> = BTreeMap::new();
    for wait in long() {
        if let Some(timer_ns) = timer_of(wait.extra_ns) {
            let (count, failed) = counts.entry(timer_ns).or_default();
            (*count, *failed) = (*count + 1, *failed + usize::from(wait.has_failed));
        }
    }
    let (ns, (count, failed)) = counts.into_iter().max_by_key(|(ns, (count, _))| (*count, *ns))?;
    let long = long().count();
    let is_timer = count >= COUNT_MIN && count as f64 >= long as f64 * PART_MIN;
    is_timer.then_some(Timer { ns, count, long, has_failed: failed * 2 > count })
}

impl RequestTotals {
    /// How much longer than usual each request was in an operation.
    fn waits_in(&self, operation: u32) -> Vec<Wait> {
        let mut times: BTreeMap<u32, Vec<(u64, bool)>> = BTreeMap::new();
        for kept in self.samples.iter().flat_map(|it| &it.kept) {
            if let Ok(at) = kept.own_ns.binary_search_by_key(&operation, |it| it.0) {
                let has_failed = kept.failed == Some(operation);
                times.entry(kept.root).or_default().push((kept.own_ns[at].1, has_failed));
            }
        }
        let mut waits = Vec::new();
        for mut times in times.into_values() {
            times.sort_unstable();
            let usual_ns = times.get(times.len() / 4).map_or(0, |it| it.0);
            // Where all wait, nothing tells what they would take without.
            let usual_ns = if usual_ns >= SHORTEST_NS { 0 } else { usual_ns };
            waits.extend(times.into_iter().map(|(ns, has_failed)| Wait {
                extra_ns: ns.saturating_sub(usual_ns),
                has_failed,
            }));
        }
        waits
    }

    /// The service that an operation was calling when it waited for a timer, if that is one.
    fn way_of(&self, operation: u32, timer: Timer) -> Option<&str> {
        let ways = self
            .patterns
            .iter()
            .filter(|((pattern, of, _), ..)| *pattern == Pattern::OnTheWay && *of == operation);
        let with_time = ways.map(|(_, found, wait)| (found.ns.iter().sum::<u64>(), wait));
        let (ns, most) = with_time.max_by_key(|it| it.0)?;
        most.to.as_deref().filter(|_| ns >= timer.ns.saturating_mul(timer.count as u64) / 2)
    }
}

/// Says of each reason that is about a place whether a timer ends the waits there.
pub(super) fn name_timers(found: &mut Vec<Ranked>, totals: &RequestTotals) {
    // The same wait is often told as a pattern, as a place and as a failure.
    let mut told: Vec<u32> = Vec::new();
    found.retain_mut(|ranked| {
        let Some(operation) = place_of(ranked, totals) else { return true };
        let reason = &mut ranked.reason;
        if reason.kind != ReasonKind::Failures && told.contains(&operation) {
            return false;
        }
        let mut waits = totals.waits_in(operation);
        if reason.kind == ReasonKind::Failures {
            waits.retain(|it| it.has_failed);
        }
        let Some(timer) = timer(&waits) else { return true };
        if reason.kind == ReasonKind::Failures {
            reason.sentence = words::failures_after(&reason.sentence, timer);
            return true;
        }
        told.push(operation);
        let sentence = match timer.has_failed {
            true => words::timeout(&reason.what, timer),
            false => words::timer(&reason.what, totals.way_of(operation, timer), timer),
        };
        let place = std::mem::replace(&mut reason.sentence, sentence);
        reason.evidence.insert(0, place);
        let known = words::known_timer(timer.ns).filter(|_| !timer.has_failed);
        reason.evidence.extend(known.map(|(_, look)| look.to_owned()));
        true
    });
}

/// The operation that a reason says requests wait in.
fn place_of(ranked: &Ranked, totals: &RequestTotals) -> Option<u32> {
    match (&ranked.who, ranked.reason.kind) {
        (
            Who::Have(Feature::Calls(operation)),
            ReasonKind::SlowOperation | ReasonKind::Failures,
        ) => Some(*operation),
        (Who::Show(pattern), _) => match totals.patterns.get(*pattern as usize)?.0 {
            (Pattern::OnTheWay | Pattern::BeforeFirstCall, operation, _) => Some(operation),
            _ => None,
        },
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn waits(each_ms: impl IntoIterator<Item = u64>) -> Vec<Wait> {
        let wait = |ms| Wait { extra_ns: ms * MS, has_failed: false };
        each_ms.into_iter().map(wait).collect()
    }

    #[test]
    fn equal_waits_are_a_timer_and_work_is_none() {
        let late = |ms: u64| (0..20).map(move |it| ms + it % 9);
        let dns = timer(&waits(late(5_000).chain(late(40)))).unwrap();
        assert_eq!((dns.ns, dns.count, dns.long), (5_000 * MS, 20, 20));
        assert_eq!(timer(&waits(late(50_000))).map(|it| it.ns), Some(50_000 * MS));
        assert_eq!(timer(&waits((0..100).map(|it| 900 + it * 37))), None);
        assert_eq!(timer(&waits([5_000; 4])), None, "too few");
    }
}

//! Whether requests take longer than in ordinary time, or fail more often: a yes or no for programs.
//!
//! Two runs of the same service are never alike. So it is asked how many requests go beyond what ordinary
//! ones take and what is tolerated on top, and whether chance could do that: of the median half of them
//! would, of the slowest twentieth one in twenty.

use std::fmt;

use crate::explain::totals::histogram::Sketch;
use raftlens_model::duration::write_duration;
use raftlens_model::sorting::Order as _;

/// Fewer requests of a kind, in either run, are not compared.
const ENOUGH: u64 = 20;
/// How unlikely it must be by chance, in standard deviations.
const DEVIATIONS_MIN: f64 = 3.2;
/// Nobody minds less.
const MIN_NS: u64 = 100_000;
/// Failures of so many requests more are told.
const FAILING_MIN: f64 = 0.02;
/// What is compared, as the part of the requests that do not take longer.
const MEDIAN: f64 = 0.5;
const SLOWEST: f64 = 0.95;

/// How requests of one kind went.
#[derive(Clone, Debug, Default)]
pub(crate) struct Went {
    pub(crate) durations: Sketch,
    pub(crate) failed: u64,
}

/// What got worse about requests of one kind.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct Worse {
    /// The kind: a service and the operation that they begin with, or how a store was asked.
    pub requests: String,
    /// What got worse.
    pub what: WorseIn,
    /// How many requests of the kind there were in ordinary time.
    pub count_before: u64,
    /// How many there are now.
    pub count: u64,
}

/// What may get worse, with how it was in ordinary time and how it is now.
#[derive(Clone, Copy, Debug, PartialEq)]
#[non_exhaustive]
pub enum WorseIn {
    /// The median, in nanoseconds.
    Median {
        /// In ordinary time.
        before_ns: u64,
        /// Now.
        now_ns: u64,
    },
    /// From which duration on a request is among the slowest twentieth, in nanoseconds.
    Slowest {
        /// In ordinary time.
        before_ns: u64,
        /// Now.
        now_ns: u64,
    },
    /// The part of the requests that fail.
    Failures {
        /// In ordinary time.
        before: f64,
        /// Now.
        now: f64,
    },
}

impl fmt::Display for Worse {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Worse { requests, what, count_before, count } = self;
        let more = |before_ns: u64, now_ns: u64| {
            let percent = (now_ns as f64 / before_ns.max(1) as f64 - 1.0) * 100.0;
            let [now, more] = [now_ns, now_ns - before_ns.min(now_ns)].map(write_duration);
            format!("{now}, {more} more than before ({percent:+.0} %)")
        };
        match *what {
            WorseIn::Median { before_ns, now_ns } => {
                write!(f, "{requests} takes {}; median", more(before_ns, now_ns))?;
            }
            WorseIn::Slowest { before_ns, now_ns } => {
                write!(f, "one in twenty {requests} takes {} or longer", more(before_ns, now_ns))?;
            }
            WorseIn::Failures { before, now } => {
                let [before, now] = [before, now].map(|it| it * 100.0);
                write!(f, "{now:.0} % of {requests} fail, {before:.0} % before")?;
            }
        }
        write!(f, " of {count} requests, {count_before} before")
    }
}

/// What was compared, and what got worse.
#[derive(Clone, Debug, Default, PartialEq)]
#[non_exhaustive]
pub struct WorseThan {
    /// How many kinds of requests both have enough of.
    pub compared: usize,
    /// What got worse, the largest part of it first.
    pub worse: Vec<Worse>,
}

impl WorseThan {
    /// Compares the requests of one kind; `tolerance` is the part of a duration that may come on top.
    pub(crate) fn compare(&mut self, requests: &str, [before, now]: [&Went; 2], tolerance: f64) {
        let [count_before, count] = [before, now].map(|it| it.durations.count());
        if count_before.min(count) < ENOUGH {
            return;
        }
        self.compared += 1;
        let found = [MEDIAN, SLOWEST].iter().find_map(|it| slower([before, now], *it, tolerance));
        let found = found.or_else(|| fails_more([before, now]));
        let worse = |what| Worse { requests: requests.to_owned(), what, count_before, count };
        self.worse.extend(found.map(worse));
    }

    /// Puts what got worst first.
    pub(crate) fn sorted(mut self) -> Self {
        let times = |it: &Worse| match it.what {
            // A request that fails is worse than any that takes longer.
            WorseIn::Failures { now, .. } => 1_000.0 + now,
            WorseIn::Median { before_ns, now_ns } | WorseIn::Slowest { before_ns, now_ns } => {
                now_ns as f64 / before_ns.max(1) as f64
            }
        };
        self.worse.order_by(|a, b| times(b).total_cmp(&times(a)));
        self
    }
}

/// Whether more requests than usual take longer than a quantile of the ordinary ones and what is tolerated.
fn slower([before, now]: [&Went; 2], share: f64, tolerance: f64) -> Option<WorseIn> {
    let quantile = |of: &Went| of.durations.quantile_ns(share);
    let (before_ns, now_ns) = (quantile(before)?, quantile(now)?);
    let limit_ns = (before_ns as f64 * (1.0 + tolerance)) as u64;
    if now_ns <= limit_ns.max(before_ns.saturating_add(MIN_NS)) {
        return None;
    }
    let count = now.durations.count() as f64;
    let beyond = now.durations.count_above(limit_ns) as f64 / count;
    let expected = 1.0 - share;
    (deviations(expected, [before, now], beyond - expected) >= DEVIATIONS_MIN).then_some(
        match share == MEDIAN {
            true => WorseIn::Median { before_ns, now_ns },
            false => WorseIn::Slowest { before_ns, now_ns },
        },
    )
}

fn fails_more([before, now]: [&Went; 2]) -> Option<WorseIn> {
    let part = |of: &Went| of.failed as f64 / of.durations.count().max(1) as f64;
    let (was, is) = (part(before), part(now));
    let all = (before.failed + now.failed) as f64
        / (before.durations.count() + now.durations.count()).max(1) as f64;
    let is_more =
        is - was >= FAILING_MIN && deviations(all, [before, now], is - was) >= DEVIATIONS_MIN;
    is_more.then_some(WorseIn::Failures { before: was, now: is })
}

/// How unlikely it is that chance makes parts of two runs differ by so much, if `part` is usual.
fn deviations(part: f64, of: [&Went; 2], difference: f64) -> f64 {
    let by_chance: f64 = of.iter().map(|it| 1.0 / it.durations.count().max(1) as f64).sum();
    difference / (part * (1.0 - part) * by_chance).sqrt().max(f64::MIN_POSITIVE)
}

#[cfg(test)]
mod tests {
    use super::*;

    const MS: u64 = 1_000_000;

    /// Requests of 10 to 20 ms, and `slow` more that take ten times as long.
    fn went(count: u64, slow: u64, factor: f64) -> Went {
        let mut went = Went::default();
        for at in 0..count {
            let ns = 10 * MS + at * 7_919 % 100 * MS / 10;
            let ns = if at % count < slow { ns * 10 } else { ns };
            went.durations.add((ns as f64 * factor) as u64);
        }
        went
    }

    fn found(before: &Went, now: &Went) -> Option<WorseIn> {
        let mut compared = WorseThan::default();
        compared.compare("GET /", [before, now], 0.1);
        compared.worse.first().map(|it| it.what)
    }

    #[test]
    fn what_chance_or_tolerance_explains_is_not_slower() {
        let before = went(300, 3, 1.0);
        for (now, words) in [
            (went(300, 3, 1.0), "the same"),
            (went(300, 5, 1.0), "two more slow ones"),
            (went(300, 3, 1.08), "tolerated"),
            (went(300, 3, 0.2), "faster"),
            (went(10, 10, 1.0), "too few"),
        ] {
            assert_eq!(found(&before, &now), None, "{words}");
        }
    }

    #[test]
    fn all_or_some_requests_that_take_longer_are_slower() {
        let before = went(300, 3, 1.0);
        let median = found(&before, &went(200, 2, 1.5));
        assert!(matches!(median, Some(WorseIn::Median { .. })), "{median:?}");
        let slowest = found(&before, &went(300, 45, 1.0));
        assert!(matches!(slowest, Some(WorseIn::Slowest { .. })), "{slowest:?}");
        // A connection that is refused is quick.
        let failing = Went { failed: 30, ..went(300, 3, 0.5) };
        let failures = found(&before, &failing);
        assert_eq!(failures, Some(WorseIn::Failures { before: 0.0, now: 0.1 }));
    }

    #[test]
    fn what_got_worse_is_told_with_its_amount() {
        let worse = Worse {
            requests: "shop GET /cart".to_owned(),
            what: WorseIn::Median { before_ns: 10 * MS, now_ns: 25 * MS },
            count_before: 40,
            count: 50,
        };
        assert_eq!(
            worse.to_string(),
            "shop GET /cart takes 25.0 ms, 15.0 ms more than before (+150 %); median of 50 requests, \
             40 before"
        );
    }
}

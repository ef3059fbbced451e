//! Puts the counts of all requests into the reasons that a sample gave.

use std::ops::Range;

use super::marks::Counted;
use crate::live::clickhouse::sql::written;
use raftlens_analysis::explain::{Counts, Reason, ReasonKind, words};

/// Slow requests must have what a reason says so many times as often as others: what a sample had by chance
/// does not.
const TIMES_MIN: f64 = 1.3;
/// A value that so many slow requests have is told by how many, a rarer one by how many of its requests are slow.
const COMMON_MIN: f64 = 0.15;
/// Of the slow requests with a value, so many may have another reason that was told before.
const KNOWN_MAX: f64 = 0.5;
/// So many rare values are told.
const RARE_MAX: usize = 3;
/// A value of fewer slow requests says nothing.
pub(super) const SLOW_MIN: u32 = 10;
/// A value is told if so many of the requests that have it are slow.
const SLOW_PART_MIN: f64 = 0.5;
/// And if that is so many times as many as of all.
pub(super) const SLOW_TIMES_MIN: f64 = 5.0;

/// How many requests have something: by those that are slow, and by those that failed.
#[derive(Clone, Debug)]
pub(super) struct Found {
    pub(super) of_slow: Counts,
    pub(super) of_failed: Counts,
    /// Slow requests that have it, and nothing that was counted before it and says which ones are slow.
    pub(super) slow_alone: u64,
    /// When those began that have it, in nanoseconds since the Unix epoch, if not all the time.
    pub(super) began_ns: Option<Range<u64>>,
}

/// Whether requests with a value are mostly slow, and much more often than the `part` of all that is.
pub(super) fn is_mostly_slow(slow_with: f64, others_with: f64, part: f64) -> bool {
    slow_with / (slow_with + others_with).max(1.0) >= SLOW_PART_MIN.max(part * SLOW_TIMES_MIN)
}

/// The reasons with their counts, and the values that no sample has. `counts` are those of the reasons that can
/// be counted, then those of the values.
pub(super) fn tell(
    reasons: Vec<Reason>,
    of_reasons: &[Option<Counted>],
    values: &[Counted],
    counts: &[Found],
    period_ns: &Range<u64>,
) -> Vec<Reason> {
    let mut told = Vec::new();
    let mut next = counts.iter();
    for (mut reason, counted) in reasons.into_iter().zip(of_reasons) {
        let found = counted.as_ref().and_then(|counted| Some((counted, next.next()?)));
        let Some((counted, found)) = found else {
            reason.evidence.push(OF_FETCHED.to_owned());
            told.push(reason);
            continue;
        };
        let counts = match reason.kind {
            ReasonKind::Failures => found.of_failed,
            _ => found.of_slow,
        };
        if holds(&counts) {
            put(&mut reason, counted, counts);
            reason.evidence.extend(when(found, period_ns));
            told.push(reason);
        } else if reason.sentence.contains(OF_CALLS) {
            // A call may be slow in requests that stay below their limit.
            reason.evidence.push(OF_FETCHED.to_owned());
            told.push(reason);
        } else if counted.is_place {
            // How long a call takes is not all that a pattern says.
            told.push(reason);
        }
    }
    let known: Vec<String> =
        told.iter().flat_map(|it| it.also.iter().chain([&it.what])).cloned().collect();
    let news = values.iter().zip(next).filter(|(value, _)| !known.contains(&value.words));
    let rare = news.filter_map(|(value, found)| {
        let mut reason = rare(value, found)?;
        reason.evidence.extend(when(found, period_ns));
        Some(reason)
    });
    told.extend(rare.take(RARE_MAX));
    told
}

/// When requests began for which it is so, if not all the time.
fn when(found: &Found, period_ns: &Range<u64>) -> Option<String> {
    let Range { start, end } = found.began_ns.as_ref()?;
    let [from, until] = [start, end].map(|it| written(*it));
    Some(match (*start <= period_ns.start, *end >= period_ns.end) {
        (true, _) => format!("nearly all of them before {until}"),
        (false, true) => format!("nearly all of them since {from}"),
        (false, false) => format!("nearly all of them between {from} and {until}"),
    })
}

/// Whether slow requests have it more often than others.
fn holds(counts: &Counts) -> bool {
    let part = |with: u64, all: u64| with as f64 / all.max(1) as f64;
    let slow = part(counts.slow_with, counts.slow);
    slow > 0.0 && slow >= part(counts.others_with, counts.others) * TIMES_MIN
}

/// Says a reason with the counts of all requests; what the sample said stays as evidence.
fn put(reason: &mut Reason, counted: &Counted, counts: Counts) {
    match reason.kind {
        ReasonKind::Attribute | ReasonKind::OtherCalls => {
            let sentence = words::common(reason.kind, &reason.what, &counts);
            let of_sample = std::mem::replace(&mut reason.sentence, sentence);
            reason.evidence.push(format!("of those that were fetched, {of_sample}"));
        }
        ReasonKind::Failures => {
            let Counts { slow_with, slow, others_with, others } = counts;
            let rest = reason.sentence.split_once(FAIL).map_or("", |(_, rest)| rest);
            let rest = match rest.starts_with(':') {
                true => format!(
                    ": {slow_with} of them have {}, {others_with} of {others} others",
                    reason.what
                ),
                false => rest.to_owned(),
            };
            reason.sentence = format!("{slow} of {}{FAIL}{rest}", slow + others);
        }
        kind => {
            let said = words::common(kind, &counted.words, &counts);
            reason.evidence.insert(0, format!("of all requests, {said}"));
        }
    }
    reason.share = counts.share().clamp(0.0, 1.0);
    (reason.slow_with, reason.slow) = (counts.slow_with, counts.slow);
    (reason.others_with, reason.others) = (counts.others_with, counts.others);
}

/// What is said of a reason that the database has not confirmed.
const OF_FETCHED: &str = "these are counts of the traces that were fetched";
/// What stands in each sentence that compares the calls of an operation, and not whole requests.
const OF_CALLS: &str = " requests in which ";
/// What stands in each sentence about failures.
const FAIL: &str = " requests fail";

/// A value that no sample has, if it says something of requests that nothing explains yet.
fn rare(value: &Counted, found: &Found) -> Option<Reason> {
    let Counts { slow_with, slow, others_with, others } = found.of_slow;
    let part = slow as f64 / (slow + others).max(1) as f64;
    if !is_mostly_slow(slow_with as f64, others_with as f64, part)
        || (found.slow_alone as f64) < slow_with as f64 * (1.0 - KNOWN_MAX)
    {
        return None;
    }
    let share = found.of_slow.share();
    let sentence = if share >= COMMON_MIN {
        words::common(ReasonKind::Attribute, &value.words, &found.of_slow)
    } else {
        format!(
            "{slow_with} of the {} requests with {} are slow, {:.1} % of all slow ones",
            slow_with + others_with,
            value.words,
            slow_with as f64 / slow.max(1) as f64 * 100.0
        )
    };
    let about = (ReasonKind::Attribute, value.words.clone());
    Some(Reason::new(about, share, &found.of_slow, sentence, Vec::new(), Vec::new()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::database::marks::{Condition, Mark};

    fn found(slow_with: u64, others_with: u64, slow_alone: u64) -> Found {
        let counts = Counts { slow_with, slow: 1_000, others_with, others: 99_000 };
        Found { of_slow: counts, of_failed: counts, slow_alone, began_ns: None }
    }

    fn counted(words: &str) -> Counted {
        Counted { mark: Mark::OfFirst(Condition::Failed), words: words.to_owned(), is_place: false }
    }

    fn reason(what: &str, kind: ReasonKind, sentence: &str) -> Reason {
        let mut reason = rare(&counted(what), &found(10, 0, 10)).unwrap();
        (reason.kind, reason.sentence) = (kind, sentence.to_owned());
        reason
    }

    #[test]
    fn reasons_say_what_all_requests_say() {
        let reasons = vec![
            reason("region=eu", ReasonKind::Attribute, "3 of 4 slow requests have region=eu"),
            reason(
                "shop GET",
                ReasonKind::Failures,
                "3 of 9 requests fail, most of them first in shop GET",
            ),
            reason("by=chance", ReasonKind::Attribute, "4 of 4 slow requests have by=chance"),
        ];
        let marks = ["region=eu", "shop GET", "by=chance"].map(|it| Some(counted(it)));
        let counts = [found(900, 50, 900), found(1_000, 0, 0), found(10, 990, 10)];
        let told = tell(reasons, &marks, &[], &counts, &(0..9));
        let said: Vec<&str> = told.iter().map(|it| &*it.sentence).collect();
        assert_eq!(
            said,
            [
                "900 of 1000 slow requests have region=eu, 50 of 99000 others",
                "1000 of 100000 requests fail, most of them first in shop GET"
            ]
        );
        assert_eq!((told[0].slow_with, told[0].others), (900, 99_000));
    }

    #[test]
    fn slow_requests_do_not_refute_what_is_said_of_slow_calls() {
        let counts = [found(10, 990, 10)];
        let said = words::common_there("stock GET", "port=2", &counts[0].of_slow);
        let reasons = vec![reason("port=2", ReasonKind::Attribute, &said)];
        let told = tell(reasons, &[Some(counted("port=2"))], &[], &counts, &(0..9));
        assert_eq!(told[0].evidence, [OF_FETCHED]);
    }

    #[test]
    fn rare_values_are_told_if_nothing_else_explains_them() {
        let values = ["customer=7", "pod=b"].map(counted);
        let began_ns = Some(1_790_000_000_000_000_000..u64::MAX);
        let counts = [Found { began_ns, ..found(20, 1, 20) }, found(400, 0, 3)];
        let told = tell(Vec::new(), &[], &values, &counts, &(0..u64::MAX));
        let [only] = &told[..] else { panic!("{told:?}") };
        assert_eq!(
            only.sentence,
            "20 of the 21 requests with customer=7 are slow, 2.0 % of all slow ones"
        );
        assert_eq!(only.evidence, ["nearly all of them since 2026-09-21 14:13:20 UTC"]);
    }
}

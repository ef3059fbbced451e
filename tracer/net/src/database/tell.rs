//! Updates the sample's findings with counts over all requests.

use std::ops::Range;

use super::marks::LabelledPredicate;
use crate::live::clickhouse::sql::written;
use raftlens_analysis::explain::{Counts, Reason, ReasonKind, words};

/// Minimum ratio of a predicate's frequency in slow requests to that in the others. It rejects
/// findings that were sampling noise.
const LIFT_MIN: f64 = 1.3;
/// A value with at least this share of slow requests is reported by that share; a rarer one by the
/// fraction of its own requests that are slow.
const COMMON_MIN: f64 = 0.15;
/// Maximum fraction of a value's slow requests that earlier findings may already explain.
const KNOWN_MAX: f64 = 0.5;
/// Maximum number of rare values reported.
const RARE_MAX: usize = 3;
/// Minimum number of slow requests with a value.
pub(super) const SLOW_MIN: u32 = 10;
/// Minimum fraction of a value's requests that must be slow for it to be reported.
const SLOW_PART_MIN: f64 = 0.5;
/// Minimum ratio of that fraction to the overall fraction of slow requests.
pub(super) const SLOW_TIMES_MIN: f64 = 5.0;

/// Counts of the requests that match a predicate, split by slow and by failed.
#[derive(Clone, Debug)]
pub(super) struct MatchCounts {
    pub(super) of_slow: Counts,
    pub(super) of_failed: Counts,
    /// Matching slow requests that match no earlier predicate identifying which requests are slow.
    pub(super) slow_alone: u64,
    /// Start times of the matching requests, in nanoseconds since the Unix epoch, if they are
    /// confined to part of the time range.
    pub(super) began_ns: Option<Range<u64>>,
}

/// Whether requests with a value are mostly slow, and far more often than the overall slow fraction
/// `part`.
pub(super) fn is_mostly_slow(slow_with: f64, others_with: f64, part: f64) -> bool {
    slow_with / (slow_with + others_with).max(1.0) >= SLOW_PART_MIN.max(part * SLOW_TIMES_MIN)
}

/// Returns the findings with updated counts, followed by findings for rare values. `counts` has one
/// entry per countable finding, then one per value.
pub(super) fn tell(
    reasons: Vec<Reason>,
    of_reasons: &[Option<LabelledPredicate>],
    values: &[LabelledPredicate],
    counts: &[MatchCounts],
    period_ns: &Range<u64>,
) -> Vec<Reason> {
    let mut told = Vec::new();
    let mut next = counts.iter();
    for (mut reason, counted) in reasons.into_iter().zip(of_reasons) {
        let found = counted.as_ref().and_then(|counted| Some((counted, next.next()?)));
        let Some((counted, found)) = found else {
            reason.evidence.push(SAMPLE_ONLY_NOTE.to_owned());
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
            // A call can be slow in requests that stay below their threshold.
            reason.evidence.push(SAMPLE_ONLY_NOTE.to_owned());
            told.push(reason);
        } else if counted.is_place {
            // A pattern claims more than a call's duration, so these counts cannot refute it.
            told.push(reason);
        }
    }
    let known: Vec<String> =
        told.iter().flat_map(|reason| reason.also.iter().chain([&reason.what])).cloned().collect();
    let news = values.iter().zip(next).filter(|(value, _)| !known.contains(&value.words));
    let rare = news.filter_map(|(value, found)| {
        let mut reason = rare(value, found)?;
        reason.evidence.extend(when(found, period_ns));
        Some(reason)
    });
    told.extend(rare.take(RARE_MAX));
    told
}

/// Describes when the matching requests started, unless they span the whole time range.
fn when(found: &MatchCounts, period_ns: &Range<u64>) -> Option<String> {
    let Range { start, end } = found.began_ns.as_ref()?;
    let [from, until] = [start, end].map(|ns| written(*ns));
    Some(match (*start <= period_ns.start, *end >= period_ns.end) {
        (true, _) => format!("nearly all of them before {until}"),
        (false, true) => format!("nearly all of them since {from}"),
        (false, false) => format!("nearly all of them between {from} and {until}"),
    })
}

/// Whether the predicate is more frequent in slow requests than in the others.
fn holds(counts: &Counts) -> bool {
    let part = |with: u64, all: u64| with as f64 / all.max(1) as f64;
    let slow = part(counts.slow_with, counts.slow);
    slow > 0.0 && slow >= part(counts.others_with, counts.others) * LIFT_MIN
}

/// Rewrites a finding with counts over all requests, keeping the sample's result as evidence.
fn put(reason: &mut Reason, counted: &LabelledPredicate, counts: Counts) {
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

/// Note added to a finding that the backend has not confirmed.
const SAMPLE_ONLY_NOTE: &str = "these are counts of the traces that were fetched";
/// Substring of every sentence that compares an operation's calls instead of whole requests.
const OF_CALLS: &str = " requests in which ";
/// Substring of every sentence about failures.
const FAIL: &str = " requests fail";

/// The finding for a value absent from the sample, if it explains otherwise unexplained requests.
fn rare(value: &LabelledPredicate, found: &MatchCounts) -> Option<Reason> {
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
    use crate::database::marks::{Condition, Predicate};

    fn found(slow_with: u64, others_with: u64, slow_alone: u64) -> MatchCounts {
        let counts = Counts { slow_with, slow: 1_000, others_with, others: 99_000 };
        MatchCounts { of_slow: counts, of_failed: counts, slow_alone, began_ns: None }
    }

    fn counted(words: &str) -> LabelledPredicate {
        LabelledPredicate {
            mark: Predicate::OnRoot(Condition::Failed),
            words: words.to_owned(),
            is_place: false,
        }
    }

    fn reason(what: &str, kind: ReasonKind, sentence: &str) -> Reason {
        let mut reason = rare(&counted(what), &found(10, 0, 10)).unwrap();
        (reason.kind, reason.sentence) = (kind, sentence.to_owned());
        reason
    }

    #[test]
    fn findings_use_counts_over_all_requests() {
        let reasons = vec![
            reason("region=eu", ReasonKind::Attribute, "3 of 4 slow requests have region=eu"),
            reason(
                "shop GET",
                ReasonKind::Failures,
                "3 of 9 requests fail, most of them first in shop GET",
            ),
            reason("by=chance", ReasonKind::Attribute, "4 of 4 slow requests have by=chance"),
        ];
        let marks = ["region=eu", "shop GET", "by=chance"].map(|label| Some(counted(label)));
        let counts = [found(900, 50, 900), found(1_000, 0, 0), found(10, 990, 10)];
        let told = tell(reasons, &marks, &[], &counts, &(0..9));
        let said: Vec<&str> = told.iter().map(|reason| &*reason.sentence).collect();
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
    fn request_counts_do_not_refute_call_findings() {
        let counts = [found(10, 990, 10)];
        let said = words::common_there("stock GET", "port=2", &counts[0].of_slow);
        let reasons = vec![reason("port=2", ReasonKind::Attribute, &said)];
        let told = tell(reasons, &[Some(counted("port=2"))], &[], &counts, &(0..9));
        assert_eq!(told[0].evidence, [SAMPLE_ONLY_NOTE]);
    }

    #[test]
    fn unexplained_rare_values_are_reported() {
        let values = ["customer=7", "pod=b"].map(counted);
        let began_ns = Some(1_790_000_000_000_000_000..u64::MAX);
        let counts = [MatchCounts { began_ns, ..found(20, 1, 20) }, found(400, 0, 3)];
        let told = tell(Vec::new(), &[], &values, &counts, &(0..u64::MAX));
        let [only] = &told[..] else { panic!("{told:?}") };
        assert_eq!(
            only.sentence,
            "20 of the 21 requests with customer=7 are slow, 2.0 % of all slow ones"
        );
        assert_eq!(only.evidence, ["nearly all of them since 2026-09-21 14:13:20 UTC"]);
    }
}

//! Updates the sample's findings with counts over all requests.

use std::ops::Range;

use raftlens_analysis::analysis::Finding;
use raftlens_analysis::analysis::details::{Counts, ReasonKind};

use super::predicates::LabelledPredicate;
use crate::live::clickhouse::sql::written;

/// Minimum ratio of a predicate's frequency in slow requests to that in the others. It rejects
/// findings that were sampling noise.
const LIFT_MIN: f64 = 1.3;
/// Maximum fraction of a value's slow requests that earlier findings may already explain.
const EXPLAINED_MAX: f64 = 0.5;
/// Maximum number of rare values reported.
const RARE_MAX: usize = 3;
/// Minimum number of slow requests with a value.
pub(super) const SLOW_MIN: u32 = 10;
/// Minimum fraction of a value's requests that must be slow for it to be reported.
const SLOW_FRACTION_MIN: f64 = 0.5;
/// Minimum ratio of that fraction to the overall fraction of slow requests.
pub(super) const SLOW_RATIO_MIN: f64 = 5.0;
/// Evidence added to a finding that the backend has not confirmed.
const ESTIMATED: &str = "counts are estimated from the sample";

/// Counts of the requests that match a predicate, split by slow and by failed.
#[derive(Clone, Debug)]
pub(super) struct MatchCounts {
    pub(super) by_latency: Counts,
    pub(super) by_failure: Counts,
    /// Matching slow requests that match no earlier predicate identifying which requests are slow.
    pub(super) slow_alone: u64,
    /// Start times of the matching requests, in nanoseconds since the Unix epoch, if they are
    /// confined to part of the time range.
    pub(super) window_ns: Option<Range<u64>>,
}

/// Whether requests with a value are mostly slow, and far more often than the `overall` fraction.
pub(super) fn is_mostly_slow(slow_with: f64, others_with: f64, overall: f64) -> bool {
    let fraction = slow_with / (slow_with + others_with).max(1.0);
    fraction >= SLOW_FRACTION_MIN.max(overall * SLOW_RATIO_MIN)
}

/// Returns the findings with updated counts, followed by findings for rare values. `counts` has one
/// entry per finding that has a predicate, then one per value.
pub(super) fn apply_counts(
    findings: Vec<Finding>,
    predicates: &[Option<LabelledPredicate>],
    values: &[LabelledPredicate],
    counts: &[MatchCounts],
    period_ns: &Range<u64>,
) -> Vec<Finding> {
    let mut result = Vec::new();
    let mut counts = counts.iter();
    for (mut finding, predicate) in findings.into_iter().zip(predicates) {
        let counted = predicate.as_ref().and_then(|predicate| Some((predicate, counts.next()?)));
        let is_failure = finding.kind == ReasonKind::Failures;
        let all = counted.map(|(_, it)| if is_failure { it.by_failure } else { it.by_latency });
        match counted.zip(all.filter(holds)) {
            Some(((predicate, matches), all)) => {
                finding.counts = all;
                let criterion = predicate.criterion.as_ref();
                finding.evidence.extend(criterion.map(|text| format!("counted as {text}")));
                if finding.window.is_none() {
                    finding.evidence.extend(onset(matches, period_ns));
                }
            }
            // Request counts refute only a claim about requests: a call can be slow in requests
            // that stay below their threshold.
            None if all.is_some()
                && finding.kind == ReasonKind::Attribute
                && holds(&finding.counts) =>
            {
                continue;
            }
            None => finding.evidence.push(ESTIMATED.to_owned()),
        }
        result.push(finding);
    }
    let known = result.iter().flat_map(|finding| finding.predicate.iter().chain(&finding.also));
    let known: Vec<_> = known.cloned().collect();
    let rare = values.iter().zip(counts).filter_map(|(value, matches)| {
        let attribute = value.attribute.clone().filter(|attribute| !known.contains(attribute))?;
        let mut finding =
            is_unexplained(matches).then(|| Finding::from_counts(attribute, matches.by_latency))?;
        finding.evidence.extend(onset(matches, period_ns));
        Some(finding)
    });
    result.extend(rare.take(RARE_MAX));
    result
}

/// Describes when the matching requests started, unless they span the whole time range.
fn onset(matches: &MatchCounts, period_ns: &Range<u64>) -> Option<String> {
    let Range { start, end } = matches.window_ns.as_ref()?;
    let [from, until] = [start, end].map(|ns| written(*ns));
    Some(match (*start <= period_ns.start, *end >= period_ns.end) {
        (true, _) => format!("nearly all of them before {until}"),
        (false, true) => format!("nearly all of them since {from}"),
        (false, false) => format!("nearly all of them between {from} and {until}"),
    })
}

/// Whether the predicate is more frequent in slow requests than in the others.
fn holds(counts: &Counts) -> bool {
    let fraction = |with: u64, all: u64| with as f64 / all.max(1) as f64;
    let slow = fraction(counts.slow_with, counts.slow);
    slow > 0.0 && slow >= fraction(counts.others_with, counts.others) * LIFT_MIN
}

/// Whether a value's requests are mostly slow, and not covered by earlier findings.
fn is_unexplained(matches: &MatchCounts) -> bool {
    let Counts { slow_with, slow, others_with, others } = matches.by_latency;
    let overall = slow as f64 / (slow + others).max(1) as f64;
    is_mostly_slow(slow_with as f64, others_with as f64, overall)
        && matches.slow_alone as f64 >= slow_with as f64 * (1.0 - EXPLAINED_MAX)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::database::predicates::Key;
    use raftlens_model::Value;

    fn matches(slow_with: u64, others_with: u64, slow_alone: u64) -> MatchCounts {
        let counts = Counts { slow_with, slow: 1_000, others_with, others: 99_000 };
        MatchCounts { by_latency: counts, by_failure: counts, slow_alone, window_ns: None }
    }

    fn value(region: &str) -> LabelledPredicate {
        let key = Key { name: "region".to_owned(), is_resource: false };
        LabelledPredicate::from_value(key, Value::Str(region.into())).unwrap()
    }

    #[test]
    fn counts_confirm_or_refute_only_claims_about_requests() {
        let (correlated, unrelated) = (matches(900, 50, 900), matches(10, 990, 10));
        let finding = |region, sample: &MatchCounts| {
            Finding::from_counts(value(region).attribute.unwrap(), sample.by_latency)
        };
        let in_sample = matches(500, 0, 0);
        let findings = vec![
            finding("eu", &in_sample),
            finding("noise", &in_sample),
            finding("call", &unrelated),
        ];
        let predicates = ["eu", "noise", "call"].map(|region| Some(value(region)));
        let counts = [correlated, unrelated.clone(), unrelated];
        let result = apply_counts(findings, &predicates, &[], &counts, &(0..9));
        let subjects: Vec<String> = result.iter().map(Finding::subject).collect();
        assert_eq!(subjects, ["region=eu", "region=call"]);
        assert_eq!((result[0].counts.slow_with, result[0].counts.others_with), (900, 50));
        assert_eq!(result[1].evidence, [ESTIMATED]);
    }

    #[test]
    fn unexplained_rare_values_are_reported() {
        let window_ns = Some(1_790_000_000_000_000_000..u64::MAX);
        let counts = [MatchCounts { window_ns, ..matches(20, 1, 20) }, matches(400, 0, 3)];
        let result = apply_counts(Vec::new(), &[], &["a", "b"].map(value), &counts, &(0..u64::MAX));
        let [only] = &result[..] else { panic!("{result:?}") };
        assert_eq!((only.subject().as_str(), only.counts.slow_with), ("region=a", 20));
        assert_eq!(only.evidence, ["nearly all of them since 2026-09-21 14:13:20 UTC"]);
    }
}

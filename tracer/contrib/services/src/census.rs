//! Corrects the findings of a sample with a backend's counts over all requests.

use std::ops::Range;

use raftlens_analysis::internal::requests::Reasons;
use raftlens_analysis::internal::results::FindingLabel;
use raftlens_analysis::internal::results::figures::{RequestLimit, date, time_of_day};
use raftlens_analysis::{
    CauseRow, Confidence, Counts, Details, Finding, Impact, Predicate, ReasonKind, ServiceDetails,
};
use raftlens_model::TraceId;

/// Minimum ratio of a predicate's frequency in slow requests to that in the others. It rejects
/// findings that were sampling noise.
const LIFT_MIN: f64 = 1.3;
/// Maximum fraction of a value's slow requests that earlier findings may already explain.
const EXPLAINED_MAX: f64 = 0.5;
/// Maximum number of rare values reported.
const RARE_MAX: usize = 3;
/// Minimum number of slow requests with a value.
pub const SLOW_MIN: u32 = 10;
/// Minimum fraction of a value's requests that must be slow for it to be reported.
const SLOW_FRACTION_MIN: f64 = 0.5;
/// Minimum ratio of that fraction to the overall fraction of slow requests.
pub const SLOW_RATIO_MIN: f64 = 5.0;
/// Evidence added to a finding that the backend has not confirmed.
const ESTIMATED: &str = "counts are estimated from the sample";

/// What a backend counted over all requests, of which the analysis has seen only a sample.
#[derive(Debug, Default)]
pub struct Census {
    /// The number of requests.
    pub requests: u64,
    /// The number of slow requests.
    pub slow: u64,
    /// The number of requests whose root span failed.
    pub failed: u64,
    /// The start times of the requests, in nanoseconds since the Unix epoch.
    pub period_ns: Range<u64>,
    /// The slow threshold of each root operation.
    pub limits: Vec<RequestLimit>,
    /// The slow requests of the sample.
    pub slow_requests: Vec<TraceId>,
    /// The counts for each finding of the sample, in their order; `None` if it was not counted.
    pub findings: Vec<Option<CountedFinding>>,
    /// Attribute values that the sample may be too small to show, with their counts.
    pub values: Vec<(Predicate, MatchCounts)>,
}

/// The counts of the requests that one finding is about.
#[derive(Clone, Debug)]
pub struct CountedFinding {
    /// Describes the condition that was counted, if it only approximates the finding.
    pub criterion: Option<String>,
    /// The requests that meet the condition.
    pub matches: MatchCounts,
}

/// Counts of the requests that match a predicate, split by slow and by failed.
#[derive(Clone, Debug)]
pub struct MatchCounts {
    /// The counts among slow and other requests.
    pub by_latency: Counts,
    /// The counts among failed and other requests.
    pub by_failure: Counts,
    /// Matching slow requests that match no earlier predicate identifying which requests are slow.
    pub slow_alone: u64,
    /// Start times of the matching requests, in nanoseconds since the Unix epoch, if they are
    /// confined to part of the time range.
    pub window_ns: Option<Range<u64>>,
}

/// Whether requests with a value are mostly slow, and far more often than the `overall` fraction.
pub fn is_mostly_slow(slow_with: f64, others_with: f64, overall: f64) -> bool {
    let fraction = slow_with / (slow_with + others_with).max(1.0);
    fraction >= SLOW_FRACTION_MIN.max(overall * SLOW_RATIO_MIN)
}

impl Census {
    /// Replaces the totals of `reasons`, and its findings with the corrected `findings` of the sample.
    pub(crate) fn apply(self, findings: Vec<Finding>, reasons: &mut Reasons) {
        reasons.findings = self.correct(findings);
        reasons.requests = self.requests;
        reasons.slow = self.slow;
        reasons.failed = self.failed;
        reasons.period_ns = Some(self.period_ns);
        reasons.sampled = None;
        reasons.limits = self.limits;
        reasons.slow_requests = self.slow_requests;
    }

    /// Returns the findings that the counts do not refute, followed by findings for rare values.
    fn correct(&self, findings: Vec<Finding>) -> Vec<Finding> {
        let mut result = Vec::new();
        for (index, finding) in findings.into_iter().enumerate() {
            let counted = self.findings.get(index).and_then(Option::as_ref);
            result.extend(self.correct_one(finding, counted));
        }

        let known: Vec<Predicate> = result
            .iter()
            .flat_map(|finding| finding.service().predicate.iter().chain(&finding.service().also))
            .cloned()
            .collect();
        let rare = self
            .values
            .iter()
            .filter(|(value, matches)| !known.contains(value) && is_unexplained(matches));
        for (value, matches) in rare.take(RARE_MAX) {
            let mut finding = finding_from_counts(value.clone(), matches.by_latency);
            finding.evidence.extend(onset(matches, &self.period_ns));
            result.push(finding);
        }
        result
    }

    /// Returns a finding with the counts over all requests, or `None` if they refute it.
    fn correct_one(
        &self,
        mut finding: Finding,
        counted: Option<&CountedFinding>,
    ) -> Option<Finding> {
        let Some(CountedFinding { criterion, matches }) = counted else {
            finding.evidence.push(ESTIMATED.to_owned());
            return Some(finding);
        };

        let is_failure = finding.kind == ReasonKind::Failures;
        let counts = if is_failure { matches.by_failure } else { matches.by_latency };
        if !holds(&counts) {
            // Request counts refute only a claim about requests: a call can be slow in requests
            // that stay below their threshold.
            if finding.kind == ReasonKind::Attribute && holds(&finding.impact.counts) {
                return None;
            }
            finding.evidence.push(ESTIMATED.to_owned());
            return Some(finding);
        }

        finding.impact.counts = counts;
        if let Some(row) = &mut finding.impact.row {
            row.requests = counts.slow_with;
            row.failed = if is_failure { counts.slow_with } else { 0 };
        }
        finding.evidence.extend(criterion.iter().map(|text| format!("counted as {text}")));
        if finding.service().window.is_none() {
            finding.evidence.extend(onset(matches, &self.period_ns));
        }
        Some(finding)
    }
}

/// Describes when the matching requests started, unless they span the whole time range.
fn onset(matches: &MatchCounts, period_ns: &Range<u64>) -> Option<String> {
    let Range { start, end } = matches.window_ns.as_ref()?;
    let [from, until] = [start, end].map(|ns| format!("{} {} UTC", date(*ns), time_of_day(*ns)));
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

/// Builds a finding from request counts alone. Its share is that of the slow requests.
fn finding_from_counts(predicate: Predicate, counts: Counts) -> Finding {
    let (slow, all) = (counts.slow_with, counts.slow_with + counts.others_with);
    Finding {
        kind: ReasonKind::Attribute,
        label: FindingLabel::SlowSubset.as_str(),
        headline: format!("{slow} of the {all} requests with {predicate} are slow"),
        confidence: Confidence::Likely,
        impact: Impact {
            share: slow as f64 / counts.slow.max(1) as f64,
            affected: slow,
            counts,
            row: Some(CauseRow::new(slow, 0, 0)),
            ..Impact::default()
        },
        details: Details::Service(ServiceDetails {
            predicate: Some(predicate),
            ..ServiceDetails::default()
        }),
        ..Finding::empty()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use raftlens_analysis::Test;

    fn matches(slow_with: u64, others_with: u64, slow_alone: u64) -> MatchCounts {
        let counts = Counts { slow_with, slow: 1_000, others_with, others: 99_000 };
        MatchCounts { by_latency: counts, by_failure: counts, slow_alone, window_ns: None }
    }

    fn region(name: &str) -> Predicate {
        Predicate::new("region", Test::Equals(name.to_owned()))
    }

    #[test]
    fn counts_confirm_or_refute_only_claims_about_requests() {
        let (correlated, unrelated) = (matches(900, 50, 900), matches(10, 990, 10));
        let in_sample = matches(500, 0, 0).by_latency;
        let findings = vec![
            finding_from_counts(region("eu"), in_sample),
            finding_from_counts(region("noise"), in_sample),
            finding_from_counts(region("call"), unrelated.by_latency),
        ];
        let counted = [correlated, unrelated.clone(), unrelated]
            .map(|matches| Some(CountedFinding { criterion: None, matches }));
        let census = Census { findings: counted.into(), period_ns: 0..9, ..Census::default() };

        let result = census.correct(findings);
        let subjects: Vec<String> = result.iter().map(Finding::subject).collect();
        assert_eq!(subjects, ["region=eu", "region=call"]);
        assert_eq!(
            (result[0].impact.counts.slow_with, result[0].impact.counts.others_with),
            (900, 50)
        );
        assert_eq!(result[1].evidence, [ESTIMATED]);
    }

    #[test]
    fn unexplained_rare_values_are_reported() {
        let window_ns = Some(1_790_000_000_000_000_000..u64::MAX);
        let values = vec![
            (region("a"), MatchCounts { window_ns, ..matches(20, 1, 20) }),
            (region("b"), matches(400, 0, 3)),
        ];
        let census = Census { values, period_ns: 0..u64::MAX, ..Census::default() };

        let result = census.correct(Vec::new());
        let [only] = &result[..] else { panic!("{result:?}") };
        assert_eq!((only.subject().as_str(), only.impact.counts.slow_with), ("region=a", 20));
        assert_eq!(only.evidence, ["nearly all of them since 2026-09-21 14:13:20 UTC"]);
    }
}

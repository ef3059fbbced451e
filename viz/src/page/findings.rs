//! The page's top-level findings: those of the report, with the requests that each finding affects.

use foldhash::HashSet;
use raftlens_analysis::internal::analysis::Breakdown;
use raftlens_analysis::internal::results::figures::RequestLimit;
use raftlens_tracer::analysis::{Analysis, Finding, Pattern};
use raftlens_views::internal::incident::summary;

use super::document::{BaselineLatency, Culprit, PageFinding, Threshold};
use super::overview::Rows;
use super::search::place_name;

/// Maximum number of operations whose slow thresholds are reported.
const MAX_LIMITS: usize = 50;

/// The latency of all requests of a baseline, Raft reads included.
pub(super) fn latency(baseline: &Analysis) -> Option<BaselineLatency> {
    let baseline = baseline.breakdown();
    let mut all = baseline.requests.durations.clone();
    all.merge(&baseline.reads.durations);
    all.merge(&baseline.writes.durations);
    let [p50, p95, p99] = [0.5, 0.95, 0.99].map(|quantile| all.quantile_ns(quantile));
    Some(BaselineLatency { requests: all.count(), p50: p50?, p95: p95?, p99: p99? })
}

/// Returns the caveats of an analysis.
pub(super) fn notes(analysis: &Analysis) -> Vec<String> {
    let breakdown = analysis.breakdown();
    let skewed = breakdown.input.clocks.pairs().into_iter().filter(|pair| pair.ahead_ns != Some(0));
    let mut notes: Vec<String> = skewed
        .map(|pair| format!("clock skew between {} and {} was corrected", pair.node, pair.against))
        .collect();
    if let orphans @ 1.. = breakdown.requests.without_root {
        notes.push(format!("orphan spans: {orphans}; the input may be incomplete"));
    }
    notes.extend(
        analysis.report().gaps.iter().map(|gap| format!("{}; {}", gap.description, gap.help)),
    );
    notes.extend(analysis.refused_options());
    notes
}

/// Returns the slow thresholds of reads, writes and other requests.
pub(super) fn thresholds(analysis: &Analysis) -> Vec<Threshold> {
    let Breakdown { reads, writes, requests, .. } = analysis.breakdown();
    let mut thresholds = Vec::new();

    // A store decides by its own threshold what it logs, and all of that is slow.
    if analysis.logged_requests() < reads.requests + writes.requests {
        let of_reads =
            reads.thresholds.iter().map(|limit| (format!("{} reads", limit.kind.as_str()), limit));
        for (what, limit) in
            of_reads.chain(writes.thresholds.iter().map(|limit| ("writes".to_owned(), limit)))
        {
            thresholds.push(Threshold {
                what,
                from: limit.last_ns,
                median: None,
                slow: None,
                requests: limit.requests,
            });
        }
    }
    thresholds.extend(request_thresholds(&requests.search.thresholds));
    thresholds
}

fn request_thresholds(limits: &[RequestLimit]) -> Vec<Threshold> {
    let limit = |limit: &RequestLimit| Threshold {
        what: limit.operation.clone(),
        from: limit.limit_ns,
        median: Some(limit.median_ns),
        slow: Some(limit.slow),
        requests: limit.requests,
    };
    // Too few requests give no baseline.
    let known = limits.iter().filter(|limit| limit.limit_ns < u64::MAX);
    known.take(MAX_LIMITS).map(limit).collect()
}

/// The findings as the page shows them, with the rows of their requests.
pub(super) fn to_page_findings<'a>(
    findings: &'a [Finding],
    rows: &Rows<'_>,
    base_ns: u64,
) -> Vec<PageFinding<'a>> {
    let mut words = HashSet::default();
    let convert = |finding: &'a Finding| {
        let affected = rows.encode(&finding.requests);
        let example = finding.examples.iter().find_map(|id| rows.row(*id));
        let is_stall = finding.service().pattern == Some(Pattern::Standstill);

        PageFinding {
            word: distinct_word(finding, &mut words),
            label: finding.label,
            headline: &finding.headline,
            at_fault: &finding.at_fault,
            sentence: finding.sentence(),
            evidence: summary(finding).into_iter().chain(evidence(finding)).collect(),
            summary: summary(finding),
            size: finding.size(),
            affected: finding.impact.affected,
            help: &finding.help,
            key: finding.service().predicate.as_ref().map(|predicate| &*predicate.key),
            culprit: (is_stall || !finding.service().culprits.is_empty()).then(|| Culprit {
                is_stall,
                service: &finding.component.service,
                holders: finding.service().culprits.iter().map(ToString::to_string).collect(),
            }),
            example: example.or(affected.first().copied()),
            since: finding.service().window.map(|window| window.since_ns.saturating_sub(base_ns)),
            rows: affected,
        }
    };
    findings.iter().map(convert).collect()
}

/// Returns the facts below a headline. A cited line has its node in place of the path of its file.
fn evidence(finding: &Finding) -> Vec<String> {
    if !finding.store().cited.is_empty() {
        return finding
            .store()
            .cited
            .iter()
            .map(|line| format!("{}: {}", line.node.name, line.text))
            .collect();
    }

    // The evidence on a store starts with its counts.
    let counts = if finding.is_on_store() { None } else { finding.describe_counts() };
    counts.into_iter().chain(finding.evidence.iter().cloned()).collect()
}

/// Returns `cause|subject|place|...`, which names a finding in a URL however its figures change.
fn distinct_word(finding: &Finding, known: &mut HashSet<String>) -> String {
    let (cause, mut subject) = match finding.cause {
        Some(_) => (finding.label, String::new()),
        None => (finding.kind.as_str(), finding.subject()),
    };
    let places = Vec::from_iter(finding.at_fault.iter().map(place_name)).join("|");

    // One place may have the same fault again.
    while !known.insert(format!("{cause}|{subject}|{places}")) {
        subject.push('+');
    }
    format!("{cause}|{subject}|{places}")
}

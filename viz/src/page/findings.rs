//! The page's top-level findings: the `raftlens slow` analysis of the same traces, with the
//! requests that each finding affects.

use std::ops::Range;

use foldhash::HashMap;
use raftlens_tracer::Threads;
use raftlens_tracer::explain::{
    ClockPair, Explained, Explainer, Finding, Group, Pattern, ReadVerdicts, Reason, Reasons,
    RequestLimit, Settings,
};
use raftlens_tracer::model::{TraceId, TraceSet};
use raftlens_tracer::sorting::Order as _;

use super::document::{BaselineLatency, Culprit, PageFinding, Threshold};
use super::overview::Rows;

/// Maximum number of operations whose slow thresholds are reported.
const MAX_LIMITS: usize = 50;

/// Analysis results for one batch of traces.
pub(super) struct Analysis {
    /// Detected clock skew, already corrected in the traces.
    pub(super) clocks: Vec<ClockPair>,
    /// None if there are only reads of a store, each of which has a verdict of its own.
    pub(super) reasons: Option<Reasons>,
    /// The slow thresholds.
    pub(super) thresholds: Vec<Threshold>,
    /// The slow and failed reads and writes.
    pub(super) verdicts: ReadVerdicts,
    /// Requests whose root is an orphan span. The page has one row per trace.
    pub(super) orphans: usize,
    /// The finding that the call flow marks.
    pub(super) first_finding: Option<Finding>,
}

/// Analyzes the traces, or those that start in a period, and corrects their clock skew.
pub(super) fn explain(
    traces: &mut TraceSet,
    period_ns: Option<Range<u64>>,
    baseline: Option<&Explained>,
    threads: Option<&Threads>,
) -> Analysis {
    let mut explainer = explainer(threads);
    explainer.keep_requests();
    baseline.into_iter().for_each(|baseline| explainer.set_baseline(baseline));
    period_ns.into_iter().for_each(|period| explainer.explain_only(period));
    explainer.add(std::mem::take(traces));
    let mut explained = explainer.finish();
    match baseline {
        Some(baseline) => explained.compare_with(baseline),
        None => explained.explain_few(),
    }
    *traces = explained.whole.take().unwrap_or_default();
    summarize(&explained)
}

/// The traces are already in memory, so the window may hold them all; it returns them afterwards.
fn explainer(threads: Option<&Threads>) -> Explainer {
    let settings = Settings { window_bytes: usize::MAX / 2, ..Settings::default() };
    Explainer::new(settings).with_threads(threads.cloned().unwrap_or_else(Threads::available))
}

/// Analyzes the traces of a healthy period, to compare others with.
pub(super) fn baseline(traces: TraceSet, threads: Option<&Threads>) -> Explained {
    let mut explainer = explainer(threads);
    explainer.be_baseline();
    explainer.add(traces);
    let mut explained = explainer.finish();
    explained.whole = None;
    explained
}

/// The latency of all requests of a baseline, Raft reads included.
pub(super) fn latency(baseline: &Explained) -> Option<BaselineLatency> {
    let mut all = baseline.paths.durations().clone();
    all.merge(baseline.reads.durations());
    all.merge(baseline.writes.durations());
    let [p50, p95, p99] = [0.5, 0.95, 0.99].map(|quantile| all.quantile_ns(quantile));
    Some(BaselineLatency { requests: all.count(), p50: p50?, p95: p95?, p99: p99? })
}

/// Converts the findings for the page.
pub(super) fn summarize(explained: &Explained) -> Analysis {
    let has_reads = explained.reads.count() + explained.writes.count() > 0
        || !explained.reads.logs().is_empty();
    let found = explained.paths.reasons();
    // "No statistically significant cause" must not head a page whose slow reads have verdicts.
    let has_verdicts = explained.reads.judged() + explained.writes.judged() > 0;
    let has_finding = found.requests > 0 && !(has_verdicts && found.reasons.is_empty());
    let reasons = (!has_reads || has_finding).then(|| found.clone());
    let mut limits = read_thresholds(explained);
    limits.extend(reasons.iter().flat_map(request_thresholds));
    let orphans = explained.paths.without_root();
    Analysis {
        clocks: explained.clocks.pairs(),
        reasons,
        thresholds: limits,
        verdicts: explained.verdicts(),
        orphans,
        first_finding: explained.report().first_finding().cloned(),
    }
}

fn request_thresholds(reasons: &Reasons) -> Vec<Threshold> {
    let limit = |limit: &RequestLimit| Threshold {
        what: limit.operation.clone(),
        from: limit.limit_ns,
        median: Some(limit.median_ns),
        slow: Some(limit.slow),
        requests: limit.requests,
    };
    // Too few requests give no baseline.
    let known = reasons.limits.iter().filter(|limit| limit.limit_ns < u64::MAX);
    known.take(MAX_LIMITS).map(limit).collect()
}

fn read_thresholds(explained: &Explained) -> Vec<Threshold> {
    let mut limits = Vec::new();
    for (is_write, reads) in [(false, &explained.reads), (true, &explained.writes)] {
        // A store decides by its own threshold what it logs, and all of that is slow.
        let is_logged =
            |group: &Group| group.slowest.iter().any(|slowest| slowest.read.facts.logged.is_some());
        if reads.groups().iter().any(|(_, group)| is_logged(group)) {
            continue;
        }
        for limit in reads.limits().filter(|limit| limit.reads > 0) {
            let kind = limit.asked.as_str();
            limits.push(Threshold {
                what: if is_write { "writes".to_owned() } else { format!("{kind} reads") },
                from: limit.last_ns,
                median: None,
                slow: None,
                requests: limit.reads,
            });
        }
    }
    limits
}

/// The findings as the page shows them, with the rows of their requests.
pub(super) fn to_page_findings<'a>(
    findings: &'a [Finding],
    rows: &Rows<'_>,
    base_ns: u64,
) -> Vec<PageFinding<'a>> {
    if findings.is_empty() {
        return Vec::new();
    }
    let row_of: HashMap<TraceId, u32> =
        (0..).zip(&rows.requests).map(|(row, request)| (request.trace_id, row)).collect();
    let convert = |finding: &'a Finding| {
        let affected = finding.requests.iter().filter_map(|id| row_of.get(id).copied());
        let mut affected: Vec<u32> = affected.collect();
        affected.order();
        affected.dedup();
        let example = finding.examples.iter().find_map(|id| row_of.get(id).copied());
        let is_stall = finding.pattern == Some(Pattern::Standstill);
        let Reason { what, sentence, .. } = finding.to_reason();
        let size = match finding.is_counted() {
            true => format!("{:.0}% of requests", finding.share * 100.0),
            false => format!("explains {:.0}% of {}", finding.share * 100.0, finding.share_of),
        };
        let summary =
            [finding.confidence.to_string(), size].into_iter().chain(finding.describe_counts());
        PageFinding {
            word: format!("{} {what}", finding.kind.as_str()),
            label: finding.label,
            headline: &finding.headline,
            sentence,
            evidence: summary.chain(finding.evidence.iter().cloned()).collect(),
            help: &finding.help,
            key: finding.predicate.as_ref().map(|predicate| &*predicate.key),
            culprit: (is_stall || !finding.culprits.is_empty()).then(|| Culprit {
                is_stall,
                service: &finding.component.service,
                holders: finding.culprits.iter().map(ToString::to_string).collect(),
            }),
            example: example.or(affected.first().copied()),
            since: finding.window.map(|window| window.since_ns.saturating_sub(base_ns)),
            rows: delta_encode(&affected),
        }
    };
    findings.iter().map(convert).collect()
}

/// Delta-encodes sorted numbers, which takes fewer digits.
fn delta_encode(sorted: &[u32]) -> Vec<u32> {
    let mut last = 0;
    sorted.iter().map(|value| value - std::mem::replace(&mut last, *value)).collect()
}

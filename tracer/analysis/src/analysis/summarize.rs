//! Copies the totals of the detectors into a [`Breakdown`].

use std::cmp::Reverse;

use crate::analysis::breakdown::{
    Breakdown, CauseSearch, InputBreakdown, OwnLimit, RecordCounts, RequestBreakdown, SlowGroup,
    SlowRequest, StoreBreakdown, StoreThreshold,
};
use crate::detect::extensions::LogState;
use crate::detect::paths::path_totals::PathTotals;
use crate::detect::store::read_totals::{Group, JudgedRead, Limit, ReadTotals};
use crate::detect::totals::Totals;
use crate::requests::reasons::Reasons;
use crate::results::cause::Cause;

/// Returns the figures of a finished analysis. The clocks move into them.
pub(super) fn summarize(totals: &mut Totals, is_baseline: bool) -> Breakdown {
    let input = InputBreakdown {
        sources: Vec::new(),
        spans: totals.spans,
        duplicate_spans: totals.sent_again,
        overflow: totals.unfit,
        missing_batch_leaders: totals.missing_batch_leaders,
        clocks: std::mem::take(&mut totals.clocks),
    };

    Breakdown {
        input,
        reads: store(&totals.reads, &totals.writes.logs),
        writes: store(&totals.writes, &totals.writes.logs),
        requests: requests(&totals.paths, is_baseline),
        // The totals of reads and of writes see the same events.
        nodes: totals.reads.logs.node_breakdown(),
        logs: None,
    }
}

/// Returns the figures of reads or of writes. `write_logs` has the diagnoses of the writes.
fn store(totals: &ReadTotals, write_logs: &LogState) -> StoreBreakdown {
    let records = RecordCounts {
        all: totals.count(),
        slow_or_failed: totals.judged(),
        failed: totals.failed(),
    };
    let groups = totals.groups().into_iter();
    let own_limits = totals.own_limits_ns().map(|((kind, store, leader), limit_ns)| OwnLimit {
        kind,
        stores: [store, leader],
        limit_ns,
    });

    StoreBreakdown {
        requests: totals.request_count(),
        slow_or_failed: totals.slow_count(),
        logged: totals.logged,
        records,
        durations: totals.durations().clone(),
        states: totals.states(),
        shared_rounds: totals.shared_rounds,
        thresholds: totals.limits().map(threshold).collect(),
        own_limits: own_limits.collect(),
        groups: groups
            .map(|(name, group)| slow_group(name, group, &totals.logs, write_logs))
            .collect(),
        ungrouped: totals.ungrouped(),
        correlations: totals.differences(),
        what_if: totals.outcomes().to_vec(),
    }
}

fn threshold(limit: &Limit) -> StoreThreshold {
    StoreThreshold {
        kind: limit.asked,
        requests: limit.reads,
        first_ns: limit.first_ns,
        last_ns: limit.last_ns,
    }
}

fn slow_group(name: &str, group: &Group, logs: &LogState, write_logs: &LogState) -> SlowGroup {
    let cause = Cause::parse(name);

    // The diagnosis is that of the slowest request, and a group of statements has reads and writes.
    let is_write = group.slowest.first().is_some_and(|slowest| slowest.read.facts.is_write());
    let logs = if is_write { write_logs } else { logs };

    SlowGroup {
        name: name.to_owned(),
        count: group.count,
        total_ns: group.total_ns,
        stands_out: group.stands_out(),
        headlines: owned(group.sentences()),
        places: owned(group.places()),
        slowest: group.slowest.iter().map(slow_request).collect(),
        traces: group.slowest_traces(usize::MAX),
        diagnosis: cause.and_then(|cause| logs.slowest_diagnosis(cause)),
    }
}

fn slow_request(judged: &JudgedRead) -> SlowRequest {
    let cause = judged.verdict.cause.counted_as();
    SlowRequest {
        trace_id: judged.read.trace_id,
        duration_ns: judged.read.duration_ns,
        cause,
        headline: judged.verdict.headline.clone(),
        evidence: judged.verdict.evidence.clone(),
        help: judged.read.facts.advice(cause),
    }
}

fn requests(paths: &PathTotals, is_baseline: bool) -> RequestBreakdown {
    // The search runs on first use, and nothing shows that of a baseline.
    let search = if is_baseline { CauseSearch::default() } else { search(paths.reasons()) };
    let (with_async_work, async_work_ns) = paths.outlasted();

    RequestBreakdown {
        received: paths.all_durations().count(),
        durations: paths.durations().clone(),
        operations: paths.operations().into_iter().cloned().collect(),
        renamed: owned(paths.renamed()),
        store_background_ns: store_background_ns(paths),
        without_root: paths.without_root(),
        with_async_work,
        async_work_ns,
        what_if: Vec::from_iter(
            paths
                .outcomes()
                .iter()
                .filter(|it| it.with > 0 || it.what_if.cause().is_none())
                .cloned(),
        ),
        search,
    }
}

fn store_background_ns(paths: &PathTotals) -> Vec<(String, u64)> {
    let all = paths.background.longest_ns.iter().filter(|_| !paths.background.has_requests);
    let mut longest_ns: Vec<_> = all.map(|(name, ns)| (name.to_string(), *ns)).collect();
    longest_ns.sort_by_key(|(_, ns)| Reverse(*ns));
    longest_ns
}

fn search(found: &Reasons) -> CauseSearch {
    CauseSearch {
        requests: found.requests,
        slow: found.slow,
        failed: found.failed,
        sampled_traces: found.sampled,
        compared: found.compared,
        explained_by_reads: found.explained_by_reads,
        with_judged_reads: found.with_judged_reads,
        thresholds: found.limits.clone(),
        new_errors: found.new_errors.clone(),
        failures: found.failures.clone(),
        warnings: found.warnings.clone(),
        defects: found.defects.clone(),
        reasons: found.current().map(|finding| finding.to_reason()).collect(),
    }
}

fn owned(counts: Vec<(&str, usize)>) -> Vec<(String, usize)> {
    counts.into_iter().map(|(text, count)| (text.to_owned(), count)).collect()
}

//! Explains one request from its own spans.
//!
//! The facts are the rows of its critical-path breakdown, and its first reason is always the largest row (`rows.rs`). A
//! pattern such as an N+1 annotates the rows that it covers, and never outranks a larger one
//! (`patterns.rs`).

mod findings;
mod inferences;
mod patterns;
mod rows;

use std::cmp::Reverse;
use std::collections::HashSet;

use raftlens_analysis::ComponentPart;
use raftlens_analysis::internal::attribution::PathBreakdown;
use raftlens_model::internal::assemble::Assembly;
use raftlens_model::internal::duration::write_duration;
use raftlens_model::internal::view::SpanSet;
use raftlens_views::internal::one_request::{
    Explained, TimeReason, TimeRow, TimeTable, rows as breakdown_rows,
};

use super::one_run::name_largest_steps;
use crate::tuning::SERVICE_TUNING;

pub(crate) use findings::findings_of_slowest;

/// Most reasons for one request.
const REASONS_MAX: usize = 6;

/// Returns why the request that starts at span `root` took its time. The first reason is the operation
/// with the most time on the critical path, and the others follow by their share.
pub fn time_reasons<S: SpanSet>(assembly: &Assembly<'_, S>, root: usize) -> Vec<TimeReason> {
    explain_breakdown(assembly, PathBreakdown::new(assembly, root)).1
}

/// Explains a request up to its response.
pub(crate) fn explain(assembly: &Assembly<'_>, root: usize) -> Explained {
    let breakdown = PathBreakdown::new(assembly, root);
    let outlasted_ns = breakdown.outlasted_ns;
    let (time, mut reasons) = explain_breakdown(assembly, breakdown);
    reasons.iter_mut().for_each(|reason| name_largest_steps(assembly, &time.path, reason));

    Explained { time, outlasted_ns, reasons }
}

fn explain_breakdown<S: SpanSet>(
    assembly: &Assembly<'_, S>,
    mut breakdown: PathBreakdown,
) -> (TimeTable, Vec<TimeReason>) {
    let mut rows = breakdown_rows(assembly, &breakdown);
    let mut reasons = patterns::find(assembly, &mut breakdown, &mut rows);

    for (rank, row) in rows.iter().enumerate().filter(|(rank, row)| *rank == 0 || is_large(row)) {
        // A pattern of the same calls with the same figure says all that the row does, and more.
        let same = reasons.iter().position(|pattern| restates(pattern, row));
        let reason = match same {
            Some(at) => reasons.remove(at),
            None => rows::reason(assembly, &breakdown, row),
        };
        reasons.insert(if rank == 0 { 0 } else { reasons.len() }, reason);
    }

    if let Some(others) = reasons.get_mut(1..) {
        others.sort_by_key(|reason| Reverse(reason.ns));
    }
    reasons.truncate(REASONS_MAX);
    let mut stated = HashSet::new();
    for reason in &mut reasons {
        reason.inferred = inferences::describe(assembly, &breakdown, reason.span);
        reason.evidence.extend(reason.inferred.clone().filter(|line| stated.insert(line.clone())));
    }
    if let Some((first, largest)) = reasons.first_mut().zip(rows.first()) {
        first.evidence.extend(inferences::other_reading(assembly, &breakdown, largest));
    }
    (TimeTable { path: breakdown.path, rows }, reasons)
}

/// Whether a row is a reason even if it is not the largest. Waits are from the size of a pattern.
fn is_large(row: &TimeRow) -> bool {
    match row.part {
        ComponentPart::Transit | ComponentPart::Queue => row.share >= patterns::MIN_SHARE,
        _ => row.share >= SERVICE_TUNING.self_time_share,
    }
}

fn restates(pattern: &TimeReason, row: &TimeRow) -> bool {
    pattern.spans.is_empty()
        && !row.is_wait()
        && row.spans.binary_search(&pattern.span).is_ok()
        && write_duration(pattern.ns) == write_duration(row.ns)
}

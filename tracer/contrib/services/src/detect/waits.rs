//! Detects time in which no instrumented code ran: queue waits, and the gap before a
//! span's first query, where requests wait for a pooled connection.

use std::collections::BTreeMap;
use std::ops::Range;

use raftlens_analysis::{ComponentPart, Pattern};
use raftlens_model::SpanKind;

use super::Detector;
use crate::extract::row::{Call, Label, Row};
use crate::tuning::SERVICE_TUNING;

/// The detector of waits.
pub(super) struct Waits;

impl Detector for Waits {
    fn detect(&self, row: &Row, labels: &mut Vec<Label>) {
        let least_ns = row.least_label_ns();
        for (at, call) in row.calls.iter().enumerate().filter(|entry| entry.1.path_ns >= least_ns) {
            if call.part == ComponentPart::Queue {
                labels.push(Label::new(Pattern::Queue, at, call.path_ns));
                continue;
            }

            let first = row.children(call).first();
            let query =
                first.filter(|child| call.part != ComponentPart::Transit && is_query(child));
            let gap_ns = query.map_or(0, |query| query.start_ns.saturating_sub(call.start_ns));

            // Even a free connection takes a few milliseconds to check out on a busy host.
            if gap_ns >= least_ns.max(SERVICE_TUNING.simultaneous_ns) {
                labels.push(Label::new(Pattern::BeforeFirstCall, at, gap_ns.min(call.path_ns)));
            }
        }
    }
}

/// Whether a call goes to a system without spans of its own, such as a database.
fn is_query(call: &Call) -> bool {
    call.kind == SpanKind::Client && call.children.is_empty()
}

/// The gaps before the first query of one operation.
#[derive(Default)]
struct Gaps {
    /// Their number in the sample.
    all: f64,
    /// The estimated number of those during which another query of the process ran.
    contended: f64,
}

/// Removes the gaps before a query from the operations that cannot have waited for a pool. A pool makes
/// a request wait only while others use its connections, so most gaps must overlap another query.
pub(crate) fn drop_uncontended_gaps(rows: &mut [Row]) {
    let is_gap = |label: &Label| label.pattern == Pattern::BeforeFirstCall;
    if !rows.iter().flat_map(|row| &row.labels).any(is_gap) {
        return;
    }

    // A sample that has one request in ten shows about one overlap in ten.
    let mean_weight = rows.iter().map(|row| row.weight).sum::<f64>() / rows.len() as f64;
    let queries = query_periods(rows);
    let mut operations: BTreeMap<u32, Gaps> = BTreeMap::new();
    for row in &*rows {
        for label in row.labels.iter().filter(|label| is_gap(label)) {
            let Some(call) = row.call(label.call) else { continue };
            let gap_ns = call.start_ns..call.start_ns.saturating_add(label.ns);
            let own = queries.get(&row.process_of(call)).map_or(&[][..], Vec::as_slice);

            let gaps = operations.entry(call.operation).or_default();
            gaps.all += 1.0;
            gaps.contended += if overlaps_any(own, &gap_ns) { mean_weight } else { 0.0 };
        }
    }

    for Row { labels, calls, .. } in rows {
        labels.retain(|label| {
            let gaps =
                calls.get(label.call as usize).and_then(|call| operations.get(&call.operation));
            !is_gap(label)
                || gaps
                    .is_some_and(|gaps| gaps.contended >= gaps.all * SERVICE_TUNING.prevalent_share)
        });
    }
}

/// Returns the disjoint periods in which each process had a query open, in order.
fn query_periods(rows: &[Row]) -> BTreeMap<u64, Vec<Range<u64>>> {
    let mut processes: BTreeMap<u64, Vec<Range<u64>>> = BTreeMap::new();
    for row in rows {
        for query in row.calls.iter().filter(|call| is_query(call)) {
            processes
                .entry(row.process_of(query))
                .or_default()
                .push(query.start_ns..query.end_ns());
        }
    }

    for periods in processes.values_mut() {
        periods.sort_unstable_by_key(|period| period.start);
        periods.dedup_by(|next, last| {
            let is_continued = next.start <= last.end;
            if is_continued {
                last.end = last.end.max(next.end);
            }
            is_continued
        });
    }
    processes
}

/// Whether a time overlaps one of some disjoint periods, which are in order.
fn overlaps_any(periods: &[Range<u64>], time_ns: &Range<u64>) -> bool {
    let next = periods.partition_point(|period| period.end <= time_ns.start);
    periods.get(next).is_some_and(|period| period.start < time_ns.end)
}

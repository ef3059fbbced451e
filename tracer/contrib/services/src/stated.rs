//! Counts what the spans state themselves: the calls that failed, and the warnings of slow requests.
//!
//! No test or inference decides on these, so no finding can remove them.

use std::collections::{BTreeMap, BTreeSet};

use raftlens_analysis::internal::results::figures::{FailedCalls, LoggedWarning};

use super::extract::dataset::Dataset;
use super::extract::row::Row;

/// Maximum number of entries of each kind: the default of `--top`, twice.
const MAX_LISTED: usize = 20;

/// An operation, and the attribute id of a message if there is one.
type Message = (u32, Option<u32>);

/// The weighted counts of the calls of some requests.
#[derive(Default)]
struct CallCounts {
    /// All calls, by operation.
    calls: BTreeMap<u32, f64>,
    /// The calls at which a failure began.
    failures: BTreeMap<Message, f64>,
    /// Those of them that any failed request has.
    in_failed_requests: BTreeSet<Message>,
}

impl CallCounts {
    fn new(data: &Dataset, rows: &[Row]) -> CallCounts {
        let mut counts = CallCounts::default();
        for row in rows {
            for call in row.calls.iter().filter(|call| call.is_span()) {
                let calls = row.weight * call.count() as f64;
                *counts.calls.entry(call.operation).or_default() += calls;
                if call.is_failure_origin() {
                    // `error=true` says no more than that it failed.
                    let message =
                        data.error_id(row, call).filter(|id| data.attributes.text(*id) != "true");
                    *counts.failures.entry((call.operation, message)).or_default() += calls;
                    if row.has_failed {
                        counts.in_failed_requests.insert((call.operation, message));
                    }
                }
            }
        }
        counts
    }
}

/// Returns the calls at which failures began, by operation and message. Those in failed requests
/// come first, and then those with the most failures beyond the baseline's rate.
pub(super) fn failed_calls(data: &Dataset) -> Vec<FailedCalls> {
    let now = CallCounts::new(data, data.current());
    let before = CallCounts::new(data, &data.rows[data.baseline()]);
    let whole = |weight: Option<&f64>| weight.map_or(0, |weight| weight.round() as u64);

    let mut all = Vec::new();
    for (key @ (operation, message), failed) in &now.failures {
        let row = FailedCalls {
            operation: data.label(*operation),
            message: message.map(|id| data.attributes.text(id)).unwrap_or_default(),
            failed: failed.round() as u64,
            calls: whole(now.calls.get(operation)),
            baseline_failed: whole(before.failures.get(key)),
            baseline_calls: whole(before.calls.get(operation)),
        };
        all.push((now.in_failed_requests.contains(key), row));
    }

    let added = |row: &FailedCalls| {
        let usual_rate = row.baseline_failed as f64 / row.baseline_calls.max(1) as f64;
        row.failed as f64 - usual_rate * row.calls as f64
    };
    let rank = |(is_in_failed_request, row): &(bool, FailedCalls)| {
        (*is_in_failed_request && added(row) > 0.0, added(row))
    };
    all.sort_by(|a, b| {
        let by_name = (&a.1.operation, &a.1.message).cmp(&(&b.1.operation, &b.1.message));
        rank(b).0.cmp(&rank(a).0).then(rank(b).1.total_cmp(&rank(a).1)).then(by_name)
    });
    all.into_iter().take(MAX_LISTED).map(|(_, row)| row).collect()
}

/// Returns the warnings that slow requests have, by operation and message, the most frequent first.
pub(super) fn warnings(data: &Dataset, is_slow: &[bool]) -> Vec<LoggedWarning> {
    let of_row = |row: &Row| -> BTreeSet<(u32, u32)> {
        let calls = row.calls.iter().filter(|call| call.is_span());
        calls.flat_map(|call| data.warning_ids(row, call).map(|id| (call.operation, id))).collect()
    };

    let mut requests: BTreeMap<(u32, u32), [f64; 2]> = BTreeMap::new();
    for (row, is_slow) in data.current().iter().zip(is_slow) {
        for warning in of_row(row) {
            requests.entry(warning).or_default()[usize::from(*is_slow)] += row.weight;
        }
    }

    let describe = |((operation, id), [others, slow]): ((u32, u32), [f64; 2])| LoggedWarning {
        operation: data.label(operation),
        message: data.attributes.text(id),
        slow: slow.round() as u64,
        others: others.round() as u64,
    };
    let mut all = Vec::from_iter(requests.into_iter().map(describe).filter(|it| it.slow > 0));
    all.sort_by(|a, b| (b.slow, a.others, &a.message).cmp(&(a.slow, b.others, &b.message)));
    all.truncate(MAX_LISTED);
    all
}

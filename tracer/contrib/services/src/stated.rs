//! Counts what the spans state themselves: the calls that failed, and the warnings of slow requests.
//!
//! No test or inference decides on these, so no finding can remove them.

use std::collections::{BTreeMap, BTreeSet};

use raftlens_analysis::internal::results::tables::{FailedCalls, LoggedWarning};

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
}

impl CallCounts {
    fn new(data: &Dataset, rows: &[Row]) -> CallCounts {
        let mut counts = CallCounts::default();
        for row in rows {
            for call in row.calls.iter().filter(|call| call.is_span()) {
                *counts.calls.entry(call.operation).or_default() += row.weight;
                if call.is_failure_origin() {
                    // `error=true` says no more than that it failed.
                    let message =
                        data.error_id(row, call).filter(|id| data.attributes.text(*id) != "true");
                    *counts.failures.entry((call.operation, message)).or_default() += row.weight;
                }
            }
        }
        counts
    }
}

/// Returns the calls at which failures began, by operation and message. Those with the most failures
/// beyond the baseline's rate come first.
pub(super) fn failed_calls(data: &Dataset) -> Vec<FailedCalls> {
    let now = CallCounts::new(data, data.current());
    let before = CallCounts::new(data, &data.rows[data.baseline()]);
    let whole = |weight: Option<&f64>| weight.map_or(0, |weight| weight.round() as u64);

    let mut all = Vec::new();
    for (key @ (operation, message), failed) in &now.failures {
        all.push(FailedCalls {
            operation: data.label(*operation),
            message: message.map(|id| data.attributes.text(id)).unwrap_or_default(),
            failed: failed.round() as u64,
            calls: whole(now.calls.get(operation)),
            baseline_failed: whole(before.failures.get(key)),
            baseline_calls: whole(before.calls.get(operation)),
        });
    }

    let added = |row: &FailedCalls| {
        let usual_rate = row.baseline_failed as f64 / row.baseline_calls.max(1) as f64;
        row.failed as f64 - usual_rate * row.calls as f64
    };
    all.sort_by(|a, b| {
        let by_name = (&a.operation, &a.message).cmp(&(&b.operation, &b.message));
        added(b).total_cmp(&added(a)).then(by_name)
    });
    all.truncate(MAX_LISTED);
    all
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

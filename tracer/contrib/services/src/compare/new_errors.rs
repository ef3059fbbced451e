//! Lists the error messages that the baseline lacks. One is enough, so there is no test.

use std::collections::{BTreeMap, BTreeSet};

use raftlens_analysis::internal::results::figures::NewError;

use crate::extract::dataset::Dataset;
use crate::extract::row::Row;

/// Most messages that are listed: the most frequent.
const LISTED_MAX: usize = 20;

/// Returns the new error messages, the most frequent first; none without a baseline.
pub(crate) fn find(data: &Dataset) -> Vec<NewError> {
    if !data.has_baseline() {
        return Vec::new();
    }
    let errors = |row: &Row| -> BTreeSet<(u32, u32)> {
        let origins = row.calls.iter().filter(|call| call.is_failure_origin());
        origins.filter_map(|call| Some((call.operation, data.error_id(row, call)?))).collect()
    };
    let known: BTreeSet<u32> =
        data.rows[data.baseline()].iter().flat_map(errors).map(|(_, id)| id).collect();
    let mut counts: BTreeMap<(u32, u32), f64> = BTreeMap::new();
    for row in data.current() {
        for error in errors(row).into_iter().filter(|(_, id)| !known.contains(id)) {
            *counts.entry(error).or_default() += row.weight;
        }
    }
    let mut found: Vec<NewError> = (counts.into_iter())
        .map(|((operation, id), requests)| NewError {
            operation: data.label(operation),
            message: data.attributes.text(id),
            requests: requests.round() as u64,
        })
        .filter(|error| error.message != "true")
        .collect();
    found.sort_by(|a, b| {
        (b.requests, &a.operation, &a.message).cmp(&(a.requests, &b.operation, &b.message))
    });
    found.truncate(LISTED_MAX);
    found
}

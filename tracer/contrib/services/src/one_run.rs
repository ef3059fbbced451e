//! Restricts the findings on one run of a program, and names the largest calls of a step in one trace.

use std::collections::{BTreeMap, BTreeSet};

use raftlens_analysis::ReasonKind;
use raftlens_analysis::internal::attribution::CriticalPath;
use raftlens_analysis::internal::requests::Reasons;
use raftlens_model::internal::assemble::Assembly;
use raftlens_model::internal::duration::write_duration;
use raftlens_model::internal::operation_names::is_name_of;
use raftlens_model::internal::profile::TASK;
use raftlens_model::{Span, TraceSet, Value};
use raftlens_views::internal::one_request::TimeReason;

/// The number of steps that are named: as many as fit a report of 24 lines.
const MAX_STEPS: usize = 3;
/// The longest attribute value that is quoted, in characters.
const MAX_VALUE_CHARS: usize = 100;

/// Removes the findings that rest on the durations of single slices which cannot be paired. Their sum, and
/// the time in which any is open, are the same for every pairing.
pub(crate) fn remove_unpaired(traces: &TraceSet, reasons: &mut Reasons) {
    let names = unpaired_names(traces);
    if names.is_empty() {
        return;
    }

    reasons
        .findings
        .retain(|finding| !names.iter().any(|name| is_name_of(&finding.component.operation, name)));
}

/// Returns the names of the async slices that overlap another of their name and ID. Nothing says which
/// end belongs to which start.
fn unpaired_names(traces: &TraceSet) -> BTreeSet<&str> {
    let mut slices = Vec::new();
    for span in &traces.spans {
        if let Some(task) = span.text(TASK) {
            slices.push(((span.resource, task, &*span.name), span.start_ns, span.end_ns));
        }
    }
    slices.sort_unstable();

    let overlapping =
        slices.windows(2).filter(|pair| pair[0].0 == pair[1].0 && pair[1].1 < pair[0].2);
    overlapping.map(|pair| pair[0].0.2).collect()
}

/// Adds the largest calls to a reason that sums all calls of an operation, if an attribute tells them
/// apart.
pub(super) fn name_largest_steps(
    assembly: &Assembly<'_>,
    path: &CriticalPath,
    reason: &mut TimeReason,
) {
    if reason.kind != ReasonKind::SlowOperation || reason.spans.len() < 2 {
        return;
    }

    let spans = &assembly.traces().spans;
    let on_path = path.by_span().into_iter();
    let on_path = on_path.filter(|(span, _)| reason.spans.binary_search(span).is_ok());
    let (calls, times_ns): (Vec<&Span>, Vec<u64>) =
        on_path.map(|(at, ns)| (&spans[at], ns)).unzip();

    // Among calls that take equally long, no attribute explains anything.
    let (Some(longest_ns), Some(median_ns)) = (times_ns.first(), times_ns.get(calls.len() / 2))
    else {
        return;
    };
    if longest_ns / 2 >= *median_ns && distinguishing_key(&calls).is_some() {
        reason.evidence.extend(largest_steps(&calls, times_ns));
    }
}

/// Describes the first calls, each with its time and the attribute that tells it apart.
fn largest_steps(calls: &[&Span], times_ns: impl IntoIterator<Item = u64>) -> Vec<String> {
    let key = distinguishing_key(calls);
    let describe = |(span, ns): (&&Span, u64)| {
        let duration = write_duration(ns);
        match key.and_then(|key| Some((key, span.text(key)?))) {
            Some((key, value)) => format!("one call: {duration} with {key}={}", shortened(value)),
            None => format!("one call: {duration} in trace {}", span.trace_id),
        }
    };

    // Equal calls of one trace have the same line.
    let mut lines: Vec<String> = calls.iter().zip(times_ns).take(MAX_STEPS).map(describe).collect();
    lines.dedup();
    lines
}

/// Returns the text attribute of the first call that has the most distinct values among all. IDs and
/// threads differ too, but say nothing about the work.
fn distinguishing_key<'a>(calls: &[&'a Span]) -> Option<&'a str> {
    let mut values: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
    for attribute in calls.iter().flat_map(|span| &span.attributes) {
        if let Value::Str(value) = &attribute.value {
            values.entry(&attribute.key).or_default().insert(value);
        }
    }

    let first = calls.first()?;
    let is_id = |key: &str| {
        key.rsplit(['.', '_', '-']).next().is_some_and(|word| word.eq_ignore_ascii_case("id"))
    };
    let keys = values.into_iter().filter(|(key, values)| {
        values.len() > 1 && !key.starts_with("thread.") && first.text(key).is_some()
    });
    keys.max_by_key(|(key, values)| (!is_id(key), values.len())).map(|(key, _)| key)
}

/// Keeps the end of a long value, which is the specific part of a path or URL.
fn shortened(value: &str) -> String {
    match value.char_indices().rev().nth(MAX_VALUE_CHARS) {
        Some((at, _)) => format!("…{}", &value[at..]),
        None => value.to_owned(),
    }
}

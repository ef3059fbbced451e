//! Explains one run of a program, a profile or a single trace, by its largest steps.
//!
//! A profile whose root spans repeat is not joined into one request, since it may be of a server. If it is
//! not, a change in their mix is the next phase of a run, so the question is which steps took the time.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use raftlens_analysis::internal::attribution::critical_path::CriticalPath;
use raftlens_analysis::internal::attribution::path_breakdown::repair::assemble;
use raftlens_analysis::internal::prepare::names::component_of;
use raftlens_analysis::internal::requests::reasons::Reasons;
use raftlens_analysis::internal::results::confidence::Confidence;
use raftlens_analysis::internal::results::figures::{count, percent};
use raftlens_analysis::internal::results::finding::{
    Basis, ComponentPart, Finding, Impact, ReasonKind, ShareOf,
};
use raftlens_analysis::internal::results::label::FindingLabel;
use raftlens_analysis::internal::results::one_request::TimeReason;
use raftlens_model::internal::assemble::Assembly;
use raftlens_model::internal::duration::write_duration;
use raftlens_model::internal::operation_names::is_name_of;
use raftlens_model::internal::profile::TASK;
use raftlens_model::internal::view::SpanView as _;
use raftlens_model::{Span, TraceSet, Value};

/// The number of steps that are named: as many as fit a report of 24 lines.
const MAX_STEPS: usize = 3;
/// The longest attribute value that is quoted, in characters.
const MAX_VALUE_CHARS: usize = 100;

/// Replaces the findings that presume traffic by one on the largest steps.
pub(crate) fn explain_profile(traces: &TraceSet, reasons: &mut Reasons) {
    let mut findings = std::mem::take(&mut reasons.findings);
    let has_phases = findings.iter().any(|finding| finding.kind == ReasonKind::Traffic);
    findings.retain(|finding| match finding.kind {
        ReasonKind::Traffic => false,
        // Phases differ in their calls by design. In a loop, such as of frames, an extra call is a cause.
        ReasonKind::OtherCalls => !has_phases,
        _ => !(has_phases && finding.service().window.is_some()),
    });

    findings.extend(largest_operation(&assemble(traces), reasons));
    reasons.findings = findings;
}

/// Removes the findings that rest on the durations of single slices which cannot be paired. Their sum, and
/// the time in which any is open, are the same for every pairing.
pub(crate) fn remove_unpaired(traces: &TraceSet, reasons: &mut Reasons) {
    let names = unpaired_names(traces);
    if names.is_empty() {
        return;
    }

    let mut findings = std::mem::take(&mut reasons.findings);
    findings.retain_mut(|finding| {
        if !names.iter().any(|name| is_name_of(&finding.component.operation, name)) {
            return true;
        }
        finding.evidence.clear();
        finding.basis == Basis::OneTrace && finding.service().pattern.is_none()
    });
    reasons.findings = findings;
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

/// Returns the finding on the operation with the most self time, if it has several calls.
fn largest_operation(assembly: &Assembly<'_>, reasons: &Reasons) -> Option<Finding> {
    let rows =
        reasons.budget.rows.iter().filter(|row| row.component.part == ComponentPart::SelfTime);
    let row = rows.max_by_key(|row| row.time_ns)?;

    let spans = &assembly.traces().spans;
    let is_call = |at: &usize| {
        let component = component_of(assembly, *at);
        (&component.service, &component.operation)
            == (&row.component.service, &row.component.operation)
    };
    let mut calls: Vec<&Span> = (0..spans.len()).filter(is_call).map(|at| &spans[at]).collect();
    calls.sort_by_key(|span| Reverse(span.duration_ns()));
    calls.get(1)?;

    let share = row.time_ns as f64 / reasons.budget.time_ns.max(1) as f64;
    let traces: BTreeSet<_> = calls.iter().map(|span| span.trace_id).collect();
    let headline = format!(
        "{} has {} of self time ({}) in {}",
        row.name,
        write_duration(row.time_ns),
        percent(share),
        count(calls.len(), if calls[0].may_be_poll() { "slice" } else { "call" })
    );
    Some(Finding {
        headline,
        label: FindingLabel::SelfTime.as_str(),
        basis: Basis::OneTrace,
        // Without a comparison, nothing shows that the run was slow.
        confidence: Confidence::Possible,
        at_fault: row.component.place().into_iter().collect(),
        component: row.component.clone(),
        impact: Impact {
            excess_ns: row.time_ns,
            share,
            share_of: ShareOf::AllTime,
            affected: traces.len() as u64,
            ..Impact::default()
        },
        evidence: largest_steps(&calls, calls.iter().map(|span| span.duration_ns())),
        examples: vec![calls[0].trace_id],
        requests: traces.into_iter().collect(),
        ..Finding::empty()
    })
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

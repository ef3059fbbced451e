//! Stores an analysis in the attributes of exported traces, in the format of `prepare/stored.rs`.

use std::collections::{BTreeSet, HashSet};

use foldhash::fast::RandomState;
use raftlens_model::redact::Redaction;
use raftlens_model::{Attribute, TraceId, TraceSet, Value, find};

use crate::analysis::{Analysis, Class, Request};
use crate::prepare::stored::{self, StoredReport};
use crate::results::budget::Population;

/// Adds their class and verdict to the `exported` requests of a recording, and with a `redaction`
/// also the report.
pub(super) fn store(
    traces: &mut TraceSet,
    exported: &HashSet<TraceId, RandomState>,
    analysis: &Analysis,
    redaction: Option<Redaction>,
) {
    let json = redaction.and_then(|redaction| {
        let mut report = analysis.report().clone();
        report.redact(redaction);
        serde_json::to_string(&StoredReport { traces: exported.len(), report }).ok()
    });
    let source = exported.iter().fold(0_u128, |sum, trace| sum.wrapping_add(trace.0));
    let source = format!("{}-{source:x}", exported.len());

    let mut remaining = exported.clone();
    for span in traces.spans.iter_mut().filter(|span| exported.contains(&span.trace_id)) {
        span.attributes.retain(|attribute| !attribute.key.starts_with(stored::PREFIX));
        if let Some(request) = analysis.store_request(span) {
            span.attributes.extend(verdict(request));
        }
        if !remaining.remove(&span.trace_id) {
            continue;
        }

        span.attributes.push(text(stored::SOURCE, &source));
        span.attributes.extend(findings(analysis, span.trace_id));

        // Two copies survive the loss of any one trace, and of either end of the file.
        if let Some(json) = &json
            && (remaining.is_empty() || remaining.len() + 1 == exported.len())
        {
            span.attributes.push(text(stored::REPORT, json));
        }
    }
    mark_resources(traces);
}

/// Returns the attributes of a read or write.
fn verdict(request: &Request) -> Vec<Attribute> {
    let explanation = match request.explanation() {
        Some(explanation) if request.class >= Class::Slow => explanation,
        _ => return vec![text(stored::CLASS, "normal")],
    };

    let mut attributes = vec![
        text(stored::CLASS, if request.reaches_threshold { "slow" } else { "failed" }),
        text(stored::CAUSE, explanation.cause.as_str()),
        text(stored::AT_FAULT, &serde_json::json!(explanation.at_fault).to_string()),
        text(stored::SENTENCE, &explanation.headline),
        text(stored::EVIDENCE, &explanation.evidence.join("\n")),
    ];
    if request.findings.is_empty() {
        attributes.push(text(stored::TAIL, "yes"));
    }
    attributes
}

/// Returns the attributes of the first span of a trace.
fn findings(analysis: &Analysis, trace: TraceId) -> Vec<Attribute> {
    let requests = analysis.requests_in(trace);
    let indices: BTreeSet<&usize> = requests.iter().flat_map(|request| &request.findings).collect();
    let indices: Vec<String> = indices.iter().map(ToString::to_string).collect();

    let mut attributes = vec![text(stored::FINDINGS, &indices.join(","))];
    if requests
        .iter()
        .any(|request| request.population == Population::Requests && request.is_slow())
    {
        attributes.push(text(stored::SLOW, "yes"));
    }
    attributes
}

fn mark_resources(traces: &mut TraceSet) {
    let used: HashSet<u32, RandomState> = traces.spans.iter().map(|span| span.resource).collect();
    for (index, resource) in (0..).zip(&mut traces.resources) {
        // A resource without attributes is marked only if it has spans.
        let is_written = !resource.attributes.is_empty() || used.contains(&index);
        if is_written && find(&resource.attributes, stored::MARKER).is_none() {
            resource.attributes.push(text(stored::MARKER, "slow"));
        }
    }
}

fn text(key: &'static str, value: &str) -> Attribute {
    Attribute { key: key.into(), value: Value::Str(value.into()) }
}

//! Stores an analysis in the attributes of exported traces, in the format of `prepare/stored.rs`.

use std::collections::{BTreeSet, HashSet};

use foldhash::fast::RandomState;
use raftlens_analysis::internal::attribution::{is_read, is_write};
use raftlens_analysis::internal::prepare::stored::StoredReport;
use raftlens_analysis::internal::prepare::{TraceIds, stored};
use raftlens_analysis::{Analysis, Class, Finding, Population, Request};
use raftlens_model::internal::parts;
use raftlens_model::{Attribute, TraceId, TraceSet, Value, find};

/// Writes an analysis into the traces of one export, which may come in several chunks.
#[derive(Debug)]
pub struct Annotator<'a> {
    analysis: &'a Analysis,
    exported: &'a TraceIds,
    /// The exported traces that have not been seen yet.
    remaining: TraceIds,
    /// The ID of the export.
    source: String,
    /// The attributes of each finding.
    carried: Vec<Vec<Attribute>>,
    /// The report as JSON, if it is stored.
    report: Option<String>,
}

impl<'a> Annotator<'a> {
    pub(super) fn new(exported: &'a TraceIds, analysis: &'a Analysis, has_report: bool) -> Self {
        let report = analysis.report().clone();
        let sum = exported.iter().fold(0_u128, |sum, trace| sum.wrapping_add(trace.0));

        Annotator {
            analysis,
            exported,
            remaining: exported.clone(),
            source: format!("{}-{sum:x}", exported.len()),
            carried: report.findings.iter().enumerate().map(carried_finding).collect(),
            report: serde_json::to_string(&StoredReport { traces: exported.len(), report })
                .ok()
                .filter(|_| has_report),
        }
    }

    /// Adds their class, verdict and findings to the exported requests among `traces`.
    pub fn annotate(&mut self, traces: &mut TraceSet) {
        let Annotator { analysis, exported, remaining, .. } = self;
        for span in traces.spans.iter_mut().filter(|span| exported.contains(&span.trace_id)) {
            span.attributes.retain(|attribute| !attribute.key.starts_with(stored::PREFIX));
            if let Some(request) = analysis.store_request(span) {
                span.attributes.extend(verdict(request));
            } else if analysis.is_streamed() && (is_read(&*span) || is_write(&*span)) {
                // All slow ones were retained.
                span.attributes.push(text(stored::CLASS, "normal"));
            }
            if !remaining.remove(&span.trace_id) {
                continue;
            }

            span.attributes.push(text(stored::SOURCE, &self.source));
            span.attributes.extend(findings(analysis, span.trace_id, &self.carried));

            // Two copies survive the loss of any one trace, and of either end of the file.
            if let Some(json) = &self.report
                && (remaining.is_empty() || remaining.len() + 1 == exported.len())
            {
                span.attributes.extend(parts::split(stored::REPORT, json));
            }
        }
        mark_resources(traces);
    }
}

/// Returns the attributes of a read or write.
fn verdict(request: &Request) -> Vec<Attribute> {
    let explanation = match request.explanation() {
        Some(explanation) if request.class >= Class::Slow => explanation,
        _ => return vec![text(stored::CLASS, "normal")],
    };

    let id = explanation.cause;
    let cause = if id.is_traced_outage() { id } else { id.counted_as() };
    let mut attributes = vec![
        text(stored::CLASS, if request.reaches_threshold { "slow" } else { "failed" }),
        text(stored::CAUSE, cause.as_str()),
    ];
    let at_fault = serde_json::json!(explanation.at_fault).to_string();
    attributes.extend(parts::split(stored::AT_FAULT, &at_fault));
    attributes.extend(parts::split(stored::SENTENCE, &explanation.headline));
    attributes.extend(parts::split(stored::EVIDENCE, &explanation.evidence.join("\n")));
    if request.findings.is_empty() {
        attributes.push(text(stored::TAIL, "yes"));
    }
    attributes
}

/// Returns the attributes with which a trace keeps a finding when it is separated from the report.
/// A read or write needs none, because it has its verdict.
fn carried_finding((index, finding): (usize, &Finding)) -> Vec<Attribute> {
    if finding.is_on_store() || finding.basis.is_logged() {
        return Vec::new();
    }
    parts::split(&format!("{}{index}", stored::FINDING), &serde_json::json!(finding).to_string())
}

/// Returns the attributes of the first span of a trace. `carried` has those of each finding.
fn findings(analysis: &Analysis, trace: TraceId, carried: &[Vec<Attribute>]) -> Vec<Attribute> {
    let requests = analysis.requests_in(trace);
    let indices: BTreeSet<&usize> = requests.iter().flat_map(|request| &request.findings).collect();
    let list: Vec<String> = indices.iter().map(ToString::to_string).collect();

    let mut attributes = vec![text(stored::FINDINGS, &list.join(","))];
    attributes.extend(indices.into_iter().filter_map(|at| carried.get(*at)).flatten().cloned());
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

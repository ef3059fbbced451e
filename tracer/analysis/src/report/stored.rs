//! Stores the report of a recording in an export of its slow requests, and restores it from there.
//!
//! An export has neither the typical requests nor the concurrent activity, so analyzing it again would
//! give other causes. Its resources therefore have the attribute [`MARKER`], each exported request
//! has its classification in attributes with the prefix [`PREFIX`], and the first also has the whole
//! report as JSON. Strings survive every trace format, and each can be redacted by itself.
//!
//! The report applies only to the unchanged export. If requests were added, removed or filtered, the
//! verdicts on reads and writes still hold, and the rest is computed from the requests at hand.

use std::collections::{HashMap, HashSet};

use foldhash::fast::RandomState;
use raftlens_model::redact::Redaction;
use raftlens_model::stored_verdicts::{StoredVerdict, Verdicts};
use raftlens_model::{Attribute, Span, TraceId, TraceSet, Value, find};
use serde::{Deserialize, Serialize};

use crate::account::raft::attribution::{is_read, is_write};
use crate::detect::totals::Explained;
use crate::results::report::{Report, Scope};

/// The resource attribute that marks an export.
const MARKER: &str = "raftlens.selection";
/// The prefix of the span attributes below.
pub(crate) const PREFIX: &str = "raftlens.stored.";
/// On a read or write: `normal`, `slow` or `failed`, and its verdict unless it is normal.
const CLASS: &str = "raftlens.stored.class";
const CAUSE: &str = "raftlens.stored.cause";
const SENTENCE: &str = "raftlens.stored.verdict";
const EVIDENCE: &str = "raftlens.stored.evidence";
/// On a read or write whose cause is only the ordinary latency tail.
const TAIL: &str = "raftlens.stored.tail";
/// On the first span of each trace: the indices of its findings, separated by commas.
const FINDINGS: &str = "raftlens.stored.findings";
/// On that span, if the trace has a slow request other than a read or write.
const SLOW: &str = "raftlens.stored.slow";
const REPORT: &str = "raftlens.stored.report";

/// The value of [`REPORT`].
#[derive(Debug, Serialize, Deserialize)]
struct StoredReport {
    /// The number of exported traces.
    traces: usize,
    report: Report,
}

/// Adds the classification to the `exported` traces of a recording, and with a `redaction` also its
/// report.
pub(crate) fn store(
    traces: &mut TraceSet,
    exported: &HashSet<TraceId, RandomState>,
    explained: &Explained,
    redaction: Option<Redaction>,
) {
    let text = |key: &'static str, value: &str| Attribute {
        key: key.into(),
        value: Value::Str(value.into()),
    };
    let (mut report, verdicts) = (explained.report(), explained.verdicts());
    let mut findings: HashMap<TraceId, Vec<String>, RandomState> =
        exported.iter().map(|trace| (*trace, Vec::new())).collect();
    for (index, finding) in report.findings.iter().enumerate() {
        for trace in &finding.requests {
            findings.entry(*trace).and_modify(|indices| indices.push(index.to_string()));
        }
    }
    let slow: HashSet<_, RandomState> = explained.paths.reasons().slow_requests.iter().collect();
    let mut json = redaction.and_then(|redaction| {
        report.redact(redaction);
        serde_json::to_string(&StoredReport { traces: exported.len(), report }).ok()
    });
    for span in traces.spans.iter_mut().filter(|span| exported.contains(&span.trace_id)) {
        span.attributes.retain(|attribute| !attribute.key.starts_with(PREFIX));
        let mut added = Vec::new();
        match verdicts.get(span) {
            Some(judged) => {
                added.push(text(CLASS, if judged.is_slow { "slow" } else { "failed" }));
                added.push(text(CAUSE, judged.verdict.cause.as_str()));
                added.push(text(SENTENCE, &judged.verdict.sentence));
                added.push(text(EVIDENCE, &judged.verdict.evidence.join("\n")));
                added.extend(judged.is_tail.then(|| text(TAIL, "yes")));
            }
            None => {
                added.extend((is_read(&*span) || is_write(&*span)).then(|| text(CLASS, "normal")))
            }
        }
        if let Some(indices) = findings.remove(&span.trace_id) {
            added.push(text(FINDINGS, &indices.join(",")));
            added.extend(slow.contains(&span.trace_id).then(|| text(SLOW, "yes")));
            added.extend(json.take().map(|json| text(REPORT, &json)));
        }
        span.attributes.extend(added);
    }
    for resource in &mut traces.resources {
        if !resource.attributes.is_empty() && find(&resource.attributes, MARKER).is_none() {
            resource.attributes.push(text(MARKER, "slow"));
        }
    }
    // A resource without attributes is marked only if it has spans.
    for span in &traces.spans {
        let resource = traces.resources.get_mut(span.resource as usize);
        if let Some(resource) = resource.filter(|resource| resource.attributes.is_empty()) {
            resource.attributes.push(text(MARKER, "slow"));
        }
    }
}

/// What the batches of an input have stored.
#[derive(Debug, Default)]
pub(crate) struct Stored {
    /// Whether some spans are from an export, and whether some are not.
    is_export: bool,
    has_others: bool,
    /// The distinct reports; a second one is enough to invalidate the first.
    reports: Vec<Value>,
    /// By trace: whether it has a slow request, and its findings.
    traces: HashMap<TraceId, (bool, Vec<usize>), RandomState>,
}

impl Stored {
    /// Moves the stored attributes out of a batch, and its verdicts into `verdicts`.
    pub(crate) fn take(&mut self, batch: &mut TraceSet, verdicts: &mut Verdicts) {
        let is_marked: Vec<bool> =
            batch.resources.iter().map(|it| find(&it.attributes, MARKER).is_some()).collect();
        if !is_marked.contains(&true) {
            self.has_others |= !batch.spans.is_empty();
            return;
        }
        for span in &mut batch.spans {
            match is_marked.get(span.resource as usize) {
                Some(true) => self.take_from(span, verdicts),
                _ => self.has_others = true,
            }
        }
    }

    fn take_from(&mut self, span: &mut Span, verdicts: &mut Verdicts) {
        self.is_export = true;
        let text = |key| span.text(key).unwrap_or_default();
        if let Some(class) = span.text(CLASS) {
            let verdict = StoredVerdict {
                cause: text(CAUSE).to_owned(),
                sentence: text(SENTENCE).to_owned(),
                evidence: text(EVIDENCE).lines().map(str::to_owned).collect(),
                is_slow: class == "slow",
                is_tail: Some(span.attribute(TAIL).is_some()),
            };
            verdicts.insert((span.trace_id, span.span_id), verdict);
        }
        if span.attribute(FINDINGS).is_some() {
            let findings = text(FINDINGS).split(',').filter_map(|index| index.parse().ok());
            self.traces.insert(span.trace_id, (span.attribute(SLOW).is_some(), findings.collect()));
        }
        let report = span.attribute(REPORT).filter(|report| !self.reports.contains(report));
        self.reports.extend(report.filter(|_| self.reports.len() < 2).cloned());
        span.attributes.retain(|attribute| !attribute.key.starts_with(PREFIX));
    }

    /// Restores the report, if the input is an unchanged export and `is_whole`.
    pub(crate) fn restore(self, explained: &mut Explained, is_whole: bool) {
        explained.paths.is_export = self.is_export;
        let [json] = &self.reports[..] else { return };
        let stored = json.as_str().and_then(|json| serde_json::from_str(json).ok());
        let Some(StoredReport { traces, mut report }) = stored else { return };
        if !is_whole || self.has_others || traces != self.traces.len() {
            return;
        }
        let mut traces: Vec<_> = self.traces.into_iter().collect();
        traces.sort_unstable();
        for (trace, index) in
            traces.iter().flat_map(|(id, (_, all))| all.iter().map(|at| (*id, *at)))
        {
            report.findings.get_mut(index).into_iter().for_each(|it| it.requests.push(trace));
        }
        let reasons = explained.paths.reasons_mut();
        reasons.slow_requests =
            traces.iter().filter(|(_, (is_slow, _))| *is_slow).map(|(trace, _)| *trace).collect();
        reasons.slow = reasons.slow_requests.len() as u64;
        let on_requests = report.findings.iter().filter(|finding| !finding.is_on_store());
        reasons.set_findings(on_requests.cloned().collect());
        if report.scope == Scope::All {
            report.scope = Scope::Source;
        }
        explained.paths.source_report = Some(report);
    }
}

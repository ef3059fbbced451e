//! Reads what an export of slow requests has stored about its source.
//!
//! An export has neither the typical requests nor the concurrent activity, so analyzing it again would
//! give other causes. Its resources therefore have the attribute [`MARKER`], each exported request
//! has its classification and its findings in attributes with the prefix [`PREFIX`], and the first and
//! last also have the whole report as JSON. Strings survive every trace format, and a long one is split
//! into [`parts`]. They are redacted with their spans, by `redact/stored.rs` of the model.
//!
//! `raftlens-views` writes them, and `report/exports.rs` decides how much of them still applies.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};

use raftlens_formats::internal::format::enclosed;
use raftlens_model::internal::stored_verdicts::{StoredVerdict, Verdicts};
use raftlens_model::internal::{parts, stored_verdicts};
use raftlens_model::{Resource, Span, TraceId, TraceSet, find};
use serde::{Deserialize, Serialize};

use crate::results::cause::Cause;
use crate::results::finding::Finding;
use crate::results::place::Place;
use crate::results::report::Report;

/// The resource attribute that marks an export.
pub const MARKER: &str = "raftlens.selection";
/// The prefix of the span attributes below.
pub const PREFIX: &str = "raftlens.stored.";
/// On a read or write: `normal`, `slow` or `failed`, and its verdict unless it is normal.
pub const CLASS: &str = "raftlens.stored.class";
pub const CAUSE: &str = "raftlens.stored.cause";
pub const AT_FAULT: &str = "raftlens.stored.at_fault";
pub const SENTENCE: &str = "raftlens.stored.verdict";
pub const EVIDENCE: &str = "raftlens.stored.evidence";
/// On a read or write whose cause is only the ordinary latency tail.
pub const TAIL: &str = "raftlens.stored.tail";
/// On the first span of each trace: the indices of its findings, separated by commas.
pub const FINDINGS: &str = "raftlens.stored.findings";
/// On that span, followed by an index: that finding as JSON, unless it is on a Raft store.
pub const FINDING: &str = "raftlens.stored.finding_";
/// On that span, if the trace has a slow request other than a read or write.
pub const SLOW: &str = "raftlens.stored.slow";
/// On that span: the ID of the export, which says whose findings are meant when exports are merged.
pub const SOURCE: &str = "raftlens.stored.source";
pub const REPORT: &str = "raftlens.stored.report";

/// The value of [`REPORT`].
#[derive(Debug, Serialize, Deserialize)]
pub struct StoredReport {
    /// The number of exported traces.
    pub traces: usize,
    pub report: Report,
}

/// What an export says about one of its traces.
#[derive(Debug)]
pub(crate) struct StoredTrace {
    pub(crate) is_slow: bool,
    pub(crate) findings: Vec<usize>,
}

/// The part of one export that the input has.
#[derive(Debug, Default)]
pub(crate) struct Export {
    /// Its distinct reports. Earlier releases wrote no ID, so merged exports of theirs have several.
    reports: Vec<String>,
    /// The findings that its traces carry, by their index in the report.
    pub(crate) findings: BTreeMap<usize, Finding>,
    pub(crate) traces: BTreeMap<TraceId, StoredTrace>,
}

impl Export {
    /// Returns the report of its source, if that is present and unambiguous.
    pub(crate) fn report(&self) -> Option<StoredReport> {
        let [json] = &self.reports[..] else { return None };
        serde_json::from_str(json).ok()
    }

    /// Adds what the first span of a trace has stored. Returns whether that was intact.
    fn add(&mut self, span: &Span) -> bool {
        let indices = span.text(FINDINGS).unwrap_or_default().split(',');
        let findings: Vec<usize> = indices.filter_map(|index| index.parse().ok()).collect();
        let mut is_intact = true;

        for index in &findings {
            if let Entry::Vacant(entry) = self.findings.entry(*index)
                && let Some(json) = parts::join(&span.attributes, &format!("{FINDING}{index}"))
            {
                is_intact &= serde_json::from_str(&json).map(|found| entry.insert(found)).is_ok();
            }
        }
        let is_slow = span.attribute(SLOW).is_some();
        self.traces.insert(span.trace_id, StoredTrace { is_slow, findings });

        let Some(report) = parts::join(&span.attributes, REPORT) else { return is_intact };
        if serde_json::from_str::<StoredReport>(&report).is_err() {
            return false;
        }

        // A second report is enough to make the first ambiguous.
        if self.reports.len() < 2 && !self.reports.contains(&report) {
            self.reports.push(report);
        }
        is_intact
    }
}

/// What the batches of an input have stored.
#[derive(Debug, Default)]
pub(crate) struct Stored {
    /// The exports by their ID.
    pub(crate) exports: BTreeMap<String, Export>,
    /// Whether some spans are from no export of slow requests.
    pub(crate) has_others: bool,
    /// Whether some of those came without any stored verdict, as a recording does.
    pub(crate) has_recording: bool,
    /// The number of exported spans that were dropped because their recording had been analyzed.
    pub(crate) late_copies: u64,
    /// The number of spans whose embedded spans, findings or report are unreadable.
    pub(crate) damaged: usize,
}

impl Stored {
    /// Moves the stored attributes out of a batch, and its verdicts into `verdicts`. What remains is
    /// the recorded spans, which can then be recognized as copies of those in the source.
    /// Traces of the source that have left the window (`is_analyzed`) are dropped here.
    pub(crate) fn take(
        &mut self,
        batch: &mut TraceSet,
        verdicts: &mut Verdicts,
        is_analyzed: &dyn Fn(TraceId) -> bool,
    ) {
        self.damaged += enclosed::damaged(batch);

        let mut displayed = Verdicts::default();
        stored_verdicts::take(batch, &mut displayed);
        let has_verdicts = !displayed.is_empty();
        for (key, verdict) in displayed {
            verdicts.entry(key).or_insert(verdict);
        }

        let is_marked: Vec<bool> = batch.resources.iter_mut().map(take_marker).collect();
        if self.has_recording && is_marked.contains(&true) {
            let count = batch.spans.len();
            batch.spans.retain(|span| {
                is_marked.get(span.resource as usize) != Some(&true)
                    || self.has_trace(span.trace_id)
                    || !is_analyzed(span.trace_id)
            });
            self.late_copies += (count - batch.spans.len()) as u64;
        }

        for span in &mut batch.spans {
            if is_marked.get(span.resource as usize) == Some(&true) {
                self.take_from(span, verdicts);
            } else {
                self.has_others = true;
                self.has_recording |= !has_verdicts;
            }
        }
    }

    fn take_from(&mut self, span: &mut Span, verdicts: &mut Verdicts) {
        let text = |key| parts::join(&span.attributes, key).unwrap_or_default();
        if let Some(class) = span.text(CLASS) {
            let verdict = StoredVerdict {
                cause: text(CAUSE),
                at_fault: parts::join(&span.attributes, AT_FAULT),
                sentence: text(SENTENCE),
                evidence: text(EVIDENCE).lines().map(str::to_owned).collect(),
                is_slow: class == "slow",
                is_tail: Some(span.attribute(TAIL).is_some()),
            };
            verdicts.insert((span.trace_id, span.span_id), verdict);
        }

        if span.attribute(FINDINGS).is_some() {
            let export = self.exports.entry(text(SOURCE)).or_default();
            self.damaged += usize::from(!export.add(span));
        }
        span.attributes.retain(|attribute| !attribute.key.starts_with(PREFIX));
    }

    /// Whether a trace is from an export.
    pub(crate) fn has_trace(&self, trace: TraceId) -> bool {
        self.exports.values().any(|export| export.traces.contains_key(&trace))
    }

    /// Forgets the traces whose recording is in the input too.
    pub(crate) fn forget(&mut self, traces: &BTreeSet<TraceId>) {
        self.exports.retain(|_, export| {
            export.traces.retain(|trace, _| !traces.contains(trace));
            !export.traces.is_empty()
        });
    }
}

/// Whether a batch is from an export of slow requests.
pub(crate) fn is_export(batch: &TraceSet) -> bool {
    batch.resources.iter().any(|resource| find(&resource.attributes, MARKER).is_some())
}

/// Removes the mark of an export from a resource, and returns whether it had one.
fn take_marker(resource: &mut Resource) -> bool {
    let count = resource.attributes.len();
    resource.attributes.retain(|attribute| *attribute.key != *MARKER);
    resource.attributes.len() < count
}

/// Returns the places at fault of a stored verdict.
pub(crate) fn stored_places(stored: &StoredVerdict, cause: Cause) -> Vec<Place> {
    match &stored.at_fault {
        Some(json) => serde_json::from_str(json).unwrap_or_default(),
        None => migrate_places(&stored.sentence, cause),
    }
}

/// Migrates a verdict of an earlier release, which stored its places only within its sentence. The
/// wording of those releases cannot change any more.
pub(crate) fn migrate_places(sentence: &str, cause: Cause) -> Vec<Place> {
    let numbers = sentence
        .split("store ")
        .skip(1)
        .filter_map(|rest| rest.split(|c: char| !c.is_ascii_digit()).next());
    let mut stores = numbers.filter_map(|digits| digits.parse().ok()).map(Place::Store);

    match (cause, stores.next(), stores.next()) {
        // These name a store that only took part.
        (Cause::QuorumSlow | Cause::Unknown | Cause::LeaderChange, ..) => Vec::new(),
        (Cause::QuorumNetwork | Cause::ReadIndexLate, Some(from), Some(to)) => {
            vec![Place::link(from, to)]
        }
        (_, store, _) => Vec::from_iter(store),
    }
}

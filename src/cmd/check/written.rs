//! Checks the hand-written charts of a file, fixes a DOT file, and reports the results.

use anyhow::Result;
use raftlens_analysis::internal::results::figures;
use raftlens_analysis::internal::show::document::Document;
use raftlens_check::internal::{
    ChartLanguage, CheckOptions, Evidence, Findings, Mismatch, Remark, WrittenChart, fix,
};
use serde_json::{Value, json};

use crate::input::written_charts::NamedFile;
use crate::output::{self, note};

/// Rounds of fixes to a DOT file: names first, and then the edges that they reveal.
const FIX_ROUNDS: usize = 2;
/// Maximum number of candidates that the text lists for an ambiguous name: about one line.
const MAX_CANDIDATES: usize = 5;

/// A file with the results for each of its charts.
pub(crate) struct Outcome {
    pub(crate) named: NamedFile,
    pub(crate) findings: Vec<Findings>,
}

/// How results are worded.
pub(crate) struct Wording {
    /// What the charts were checked against.
    pub(crate) evidence: &'static str,
    pub(crate) is_verbose: bool,
    /// What follows the number of mismatches of a DOT file.
    pub(crate) fix_hint: &'static str,
}

impl Outcome {
    pub(crate) fn new(named: NamedFile, evidence: &Evidence<'_>, options: CheckOptions) -> Outcome {
        let findings =
            named.file.charts.iter().map(|chart| chart.check(evidence, options)).collect();
        Outcome { named, findings }
    }

    /// Says on standard error which unknown nodes and edges may well be wrong.
    pub(crate) fn warn(&self) {
        for Remark { line, text, .. } in self.findings.iter().flat_map(|it| &it.warnings) {
            note!("{}:{line}: warning: {text}", self.named.path.display());
        }
    }

    /// Whether the file passes. A page may have a legend or a sketch beside a chart that can be checked.
    pub(super) fn passes(&self) -> bool {
        let is_unchecked =
            !self.findings.is_empty() && self.findings.iter().all(Findings::is_unchecked);
        !is_unchecked
            && self.named.file.errors.is_empty()
            && self.findings.iter().all(|findings| findings.faults.is_empty())
    }

    /// Fixes a DOT file, and writes it only if it then passes. Returns whether it does.
    pub(super) fn fix(&self, evidence: &Evidence<'_>, options: CheckOptions) -> Result<bool> {
        let path = &self.named.path;
        if self.named.file.language != ChartLanguage::Dot {
            note!("{}: left unchanged, because --fix edits only DOT files", path.display());
            return Ok(false);
        }

        // The text keeps its figures, whose statements are renamed like the author's.
        let mut fixed: Option<Outcome> = None;
        for _ in 0..FIX_ROUNDS {
            let Outcome { named, findings } = fixed.as_ref().unwrap_or(self);
            let ([chart], [findings]) = (&named.file.charts[..], &findings[..]) else {
                return Ok(false);
            };

            let text = fix(&named.text, &chart.chart, &findings.fixable()).text;
            fixed = Some(Outcome::new(
                NamedFile::parse(path, text.as_bytes(), &[])?,
                evidence,
                options,
            ));
        }

        let Some(fixed) = fixed else { return Ok(false) };
        for fault in fixed.findings.iter().flat_map(|findings| &findings.faults) {
            note!(
                "{}: left unchanged, because this needs a manual fix: {}",
                path.display(),
                fault.text
            );
        }
        if fixed.passes() {
            output::file::edit(path, self.named.format.encode(&fixed.named.text, path)?)?;
        }
        Ok(fixed.passes())
    }

    pub(super) fn render(&self, report: &mut Document, wording: &Wording) {
        self.lines(wording).into_iter().for_each(|line| _ = report.line(line));
    }

    /// Returns the report on each chart: its mismatches, what is unknown, notes, and a summary.
    pub(crate) fn lines(&self, wording: &Wording) -> Vec<String> {
        let path = self.named.path.display();
        let mut lines = Vec::new();
        for (chart, findings) in self.named.file.charts.iter().zip(&self.findings) {
            let mut add = |kind: &str, remarks: &[Remark]| {
                lines.extend(
                    remarks.iter().map(|it| format!("{path}:{}: {kind}{}", it.line, sentence(it))),
                );
            };
            add("", &findings.faults);
            add("note: ", &findings.notes);

            let unexpected = findings.unknown_nodes.iter().filter(|it| !it.is_expected).cloned();
            let (unmatched, ambiguous): (Vec<_>, Vec<_>) =
                unexpected.partition(|it| it.candidates.is_empty());
            if wording.is_verbose {
                add("unknown: ", &findings.unknown_nodes);
                add("unknown: ", &findings.unknown_edges);
                add("confirmed: ", &findings.confirmed);
            } else {
                add("unknown: ", &ambiguous);
            }

            let name = self.name_of(chart);

            // The nodes of a legend or a sketch on a page are no news.
            let is_sketch = findings.is_unchecked() && self.findings.len() > 1;
            if !wording.is_verbose && !is_sketch && !unmatched.is_empty() {
                let nodes = Vec::from_iter(
                    unmatched.iter().map(|it| format!("{} (line {})", it.subject, it.line)),
                );
                lines.push(format!("{name}: unknown nodes: {}", nodes.join(", ")));
            }
            lines.push(format!("{name}: {}", self.summary(findings, wording)));
        }
        lines
    }

    /// Returns the name of a chart: that of its file, with its line in a page.
    fn name_of(&self, chart: &WrittenChart) -> String {
        match self.named.file.language {
            ChartLanguage::Markdown => format!("{}:{}", self.named.path.display(), chart.line),
            _ => self.named.path.display().to_string(),
        }
    }

    fn summary(&self, findings: &Findings, wording: &Wording) -> String {
        if findings.is_unchecked() {
            return format!(
                "nothing could be checked: no node matches {}; bind a node with the comment `raftlens: ID = NAME`, \
                 or skip the chart with `raftlens: skip`",
                wording.evidence
            );
        }

        let pair = |nodes: usize, edges: usize| {
            format!("{} and {}", figures::count(nodes, "node"), figures::count(edges, "edge"))
        };
        let confirmed = pair(findings.report.nodes, findings.report.edges);
        let unknown = pair(findings.unknown_nodes.len(), findings.unknown_edges.len());
        let reading = if findings.is_sequence { ", read as a sequence of steps" } else { "" };

        let is_dot = self.named.file.language == ChartLanguage::Dot;
        let mismatches = match findings.faults.len() {
            0 => "no mismatches".to_owned(),
            count => figures::count(count, "mismatch") + if is_dot { wording.fix_hint } else { "" },
        };
        format!(
            "confirmed: {confirmed} match {}{reading}; unknown: {unknown}; {mismatches}",
            wording.evidence
        )
    }

    /// Returns one object for each chart.
    pub(super) fn to_json(&self) -> impl Iterator<Item = Value> {
        self.named.file.charts.iter().zip(&self.findings).map(|(chart, findings)| {
            let faults = findings.report.faults.iter().zip(&findings.faults);
            json!({
                "chart": self.named.path.display().to_string(),
                "line": chart.line,
                "passes": findings.faults.is_empty() && (self.passes() || !findings.is_unchecked()),
                "boxes": findings.report.nodes,
                "arrows": findings.report.edges,
                "not_checked": findings.report.not_checked,
                "faults": Vec::from_iter(faults.map(|(mismatch, remark)| fault_json(mismatch, remark))),
                "confirmed": remarks_json(&findings.confirmed),
                "unknown_nodes": remarks_json(&findings.unknown_nodes),
                "unknown_edges": remarks_json(&findings.unknown_edges),
                "notes": remarks_json(&findings.notes),
            })
        })
    }
}

/// Returns the text of a remark, with the first of its candidates.
fn sentence(Remark { text, candidates, .. }: &Remark) -> String {
    match candidates.split_at_checked(MAX_CANDIDATES) {
        Some((first, rest)) if !rest.is_empty() => {
            format!("{text}: {}, or {} more", first.join(", "), rest.len())
        }
        _ if candidates.is_empty() => text.clone(),
        _ => format!("{text}: {}", candidates.join(", ")),
    }
}

fn remarks_json(remarks: &[Remark]) -> Value {
    let objects = remarks.iter().map(|Remark { line, subject, text, candidates, .. }| {
        let mut object = json!({ "line": line, "name": subject, "text": text });
        if !candidates.is_empty() {
            object["candidates"] = json!(candidates);
        }
        object
    });
    objects.collect()
}

fn fault_json(mismatch: &Mismatch, remark: &Remark) -> Value {
    let mut entry = json!({ "kind": mismatch.kind(), "text": remark.text, "line": remark.line });
    match mismatch {
        Mismatch::NoCode { name, now, .. } => {
            entry["box"] = json!(name);
            entry["now"] = json!(now.as_ref().map(|(now, _)| now));
        }
        Mismatch::Moved { name, to, .. } => {
            entry["box"] = json!(name);
            entry["now"] = json!(to);
        }
        Mismatch::NoCall { from, to, .. }
        | Mismatch::NotDrawn { from, to, .. }
        | Mismatch::Taken { from, to, .. } => {
            entry["from"] = json!(from);
            entry["to"] = json!(to);
        }
    }
    entry
}

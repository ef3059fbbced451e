//! Renders findings on traces: a block for the first, and a line for each that no table has.

use raftlens_model::internal::duration::write_duration as duration;

use super::{causes, is_brief_evidence};
use crate::analysis::breakdown::CauseSearch;
use crate::requests::explanation::LONGEST_READ;
use crate::results::cause::Cause;
use crate::results::figures::count;
use crate::results::finding::{Basis, Finding, FindingTable, Novelty};
use crate::show::document::Align::{Left, Right};
use crate::show::document::{Document, Table};

/// Further findings that are listed without `--verbose`.
const BRIEF_LINES: usize = 3;

/// Adds the first current finding, or with `--verbose` the first `top`, and lists the others.
/// `has_table` is set if the table by cause is above, and so has those with a row.
pub fn blocks(document: &mut Document, all: &[&Finding], top: usize, has_table: bool) {
    // The findings on one trace are its largest steps, and the second often names the culprit.
    let is_one_trace = all.first().is_some_and(|first| first.basis == Basis::OneTrace);
    let current = all
        .iter()
        .take(1 + usize::from(is_one_trace))
        .filter(|finding| finding.is_current())
        .count();
    let told = if document.is_verbose() { all.len() } else { current }.min(top);
    for finding in &all[..told] {
        block(document, finding, has_table);
    }
    list(document, &all[told..], top - told, has_table);
}

/// Lists at most `limit` findings, other than those in the table by cause.
pub fn list(document: &mut Document, findings: &[&Finding], limit: usize, has_table: bool) {
    let listed: Vec<_> =
        findings.iter().filter(|finding| !has_table || finding.impact.row.is_none()).collect();
    if !listed.is_empty() {
        document.heading("other findings (--verbose for details):");
    }

    let limit = limit.min(BRIEF_LINES);
    for finding in listed.iter().take(limit) {
        let size = size(finding).map(|size| format!("; {size}")).unwrap_or_default();
        document.item(causes::name(finding) + &size);
    }
    if let more @ 1.. = listed.len().saturating_sub(limit) {
        document.item(count(more, "more finding"));
    }
}

/// Returns the size of a finding in a list, where a share of lost time would have no total.
fn size(finding: &Finding) -> Option<String> {
    match finding.impact.row {
        Some(row) => Some(count(row.requests, "request")),
        None if finding.basis == Basis::LoggedRequests => {
            Some(count(finding.impact.affected, "request"))
        }
        None => finding.size(),
    }
}

/// Starts the block of a finding. One without a cause has no label.
pub fn headline(document: &mut Document, finding: &Finding) {
    match finding.tag() {
        Some(tag) => document.finding(tag, finding.qualified_headline()),
        None => document.heading(finding.qualified_headline()),
    };
}

/// Adds a finding with its size, its evidence, an example and its advice.
pub fn block(document: &mut Document, finding: &Finding, has_table: bool) {
    headline(document, finding);

    // The evidence on a store starts with its counts, and goes on with the facts of one example.
    let mut evidence = finding.evidence.iter();
    let mut parts: Vec<String> = match finding.cause {
        Some(_) => evidence.next().cloned().into_iter().chain(when(finding)).collect(),
        None => Vec::from_iter(finding.impact.period_ns.and(when(finding))),
    };
    if finding.cause.is_none() && !(has_table && finding.impact.row.is_some()) {
        parts.splice(..0, finding.size());
    }
    if !parts.is_empty() {
        document.detail(parts.join("; "));
    }
    if let Some(document) = document.if_verbose() {
        document.detail(details(finding).join("; "));
    }

    let names_read = finding.evidence.iter().any(|line| line.contains(LONGEST_READ));
    for (rank, line) in evidence.enumerate() {
        let is_brief = match finding.cause {
            Some(Cause::LinearizabilityViolation) => true,
            Some(Cause::StoreQueue) if names_read => line.contains(LONGEST_READ),
            Some(_) => rank == 0,
            None => is_brief_evidence(line),
        };
        if is_brief || document.is_verbose() {
            document.item(line);
        }
    }
    if !document.is_verbose() {
        for remark in finding.remarks().into_iter().filter(|it| finding.evidence.get(1) != Some(it))
        {
            document.item(remark);
        }
    }
    if let Some(latencies) = &finding.service().table {
        if document.is_verbose() {
            document.blank().table(table(latencies)).blank();
        } else if finding.service().pattern.is_none_or(|pattern| !pattern.is_structural()) {
            both_groups(document, latencies);
        }
    }

    if let Some(id) = finding.examples.first() {
        document.example("example", *id);
    }
    for help in &finding.help {
        document.help(help);
    }
}

/// Describes when a finding occurred, as in `14:13:24-14:13:46 UTC, every 7.00 s`.
fn when(finding: &Finding) -> Option<String> {
    let time = finding.describe_period()?;
    let every =
        finding.impact.period_ns.map(|ns| format!(", every {}", duration(ns))).unwrap_or_default();
    Some(time + &every)
}

/// Returns the confidence, the counts and the episodes, for `--verbose`.
fn details(finding: &Finding) -> Vec<String> {
    let is_new = finding.impact.novelty == Some(Novelty::New);
    let is_compared = finding.basis != Basis::OneTrace && !finding.is_on_store();

    let mut parts = vec![format!("{}{}", finding.confidence, if is_new { ", new" } else { "" })];
    parts.extend(finding.describe_counts().filter(|_| is_compared));
    parts.extend(when(finding).map(|_| count(finding.windows_ns.len(), "episode")));
    parts
}

/// Adds the counts and the medians of the two groups that were compared.
fn both_groups(document: &mut Document, latencies: &FindingTable) {
    let Some((_, groups)) = latencies.rows.first() else { return };
    let [reference, target] = [0, 1].map(|side| {
        let (calls, p50) = (count(groups[side].count, "call"), duration(groups[side].p50_ns));
        format!("{}: {calls}, p50 {p50}", latencies.columns[side])
    });
    document.item(format!("{target}; {reference}"));
}

fn table(latencies: &FindingTable) -> Table {
    let figures = [("n", Right), ("p50", Right), ("p99", Right)];
    let mut table = Table::new([("", Left)].into_iter().chain(figures).chain(figures));
    table.group(&latencies.columns[0], 1, 3).group(&latencies.columns[1], 4, 6);
    for (name, groups) in &latencies.rows {
        let cells = groups.iter().flat_map(|latency| {
            [latency.count.to_string(), duration(latency.p50_ns), duration(latency.p99_ns)]
        });
        table.row([name.clone()].into_iter().chain(cells));
    }
    table
}

/// Adds what the search for causes saw besides its findings, and what those are based on.
pub fn remarks(document: &mut Document, found: &CauseSearch, top: usize) {
    if !found.new_errors.is_empty() {
        let mut table = Table::new([("requests", Right), ("error", Left)]);
        for error in found.new_errors.iter().take(top) {
            table.row([
                error.requests.to_string(),
                format!("{}: {}", error.operation, error.message),
            ]);
        }
        document.heading("errors that the baseline lacks:").table(table);
    }

    sample_notes(document, found);
}

/// Notes that figures are weighted or estimated, if they are.
pub fn sample_notes(document: &mut Document, found: &CauseSearch) {
    let document = document.blank();
    if let Some(traces) = found.sampled_traces {
        document
            .note(format!("counts are weighted by ot=th: from {}", count(traces, "sampled trace")));
    }
    if let Some(compared) = found.compared {
        let sample = count(compared, "request");
        document.note(format!("the input is large, so the rows are estimated from {sample}"));
    }
}

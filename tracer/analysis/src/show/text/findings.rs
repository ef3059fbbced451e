//! Renders findings, one block each.

use crate::analysis::breakdown::CauseSearch;
use crate::results::figures::{count, duration, percent, time_range};
use crate::results::finding::{Basis, Finding, FindingTable, Novelty};
use crate::show::document::Align::{Left, Right};
use crate::show::document::{Document, Table};

/// Findings that get a block without `--verbose`, so that the answer fits a terminal of 24 lines.
const BRIEF_BLOCKS: usize = 2;

/// Adds the findings on requests other than those of a Raft store, and what they are based on.
pub fn render(document: &mut Document, findings: &[&Finding], found: &CauseSearch, top: usize) {
    if !findings.iter().any(|finding| finding.is_current())
        && found.requests > 1
        && found.explained_by_reads == 0
    {
        document.blank().paragraph(match findings.iter().all(|finding| finding.is_minor) {
            true if findings.is_empty() => "no statistically significant cause of slow requests",
            true => "no cause of slow requests; the differences below are too small to matter",
            false => "nothing new against the baseline",
        });
    }
    blocks(document, findings, top);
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
    if let Some(traces) = found.sampled_traces {
        document
            .blank()
            .note(format!("counts are weighted by ot=th: from {}", count(traces, "sampled trace")));
    }
    if let Some(compared) = found.compared {
        let sample = count(compared, "request");
        if document.is_verbose() {
            document.blank().note(format!(
                "the input is large, so causes were sought in a sample of {sample} that favours slow and \
                 failed ones; the time budget and the counts in findings are estimates"
            ));
        } else if !findings.is_empty() {
            document.blank().note(format!("counts in findings are estimated from {sample}"));
        }
    }
}

/// Adds the first `top` findings: a block for each of the main ones, and a table of the others.
pub fn blocks(document: &mut Document, all: &[&Finding], top: usize) {
    let findings = &all[..top.min(all.len())];
    let is_new = |finding: &&&Finding| finding.is_current();
    let brief = findings.iter().take(BRIEF_BLOCKS).filter(is_new).count();
    let (main, others) =
        findings.split_at(if document.is_verbose() { findings.len() } else { brief });
    for (rank, finding) in main.iter().enumerate() {
        match finding.cause {
            Some(_) => cause_block(document, finding, rank == 0, others.is_empty()),
            None => block(document, finding, rank == 0 || document.is_verbose()),
        }
    }
    let mut table = Table::new([("share", Right), ("confidence", Left), ("finding", Left)]);
    for finding in others {
        let text = format!("{}: {}", finding.label, finding.headline);
        table.row([percent(finding.share), status(finding), text]);
    }
    if let more @ 1.. = all.len() - findings.len() {
        table.row([String::new(), String::new(), format!("{more} more: --top {}", all.len())]);
    }
    if main.len() < all.len() {
        document.heading("other findings (--verbose for details):").table(table);
    }
}

/// Adds the block of a cause in a Raft store. Its first line of evidence has the counts, and
/// the second is shown if the report `has_room`.
fn cause_block(document: &mut Document, finding: &Finding, is_first: bool, has_room: bool) {
    document.finding(format!("cause[{}]", finding.label), &finding.headline);
    let mut evidence = finding.evidence.iter();
    let size = match finding.affected {
        0 => "no traced request shows its cost".to_owned(),
        _ => format!("explains {} of {}", percent(finding.share), finding.share_of),
    };
    let parts = [status(finding), size].into_iter().chain(evidence.next().cloned());
    document.detail(parts.collect::<Vec<_>>().join("; "));
    if is_first || document.is_verbose() {
        when_and_gain(document, finding);
    }
    if let Some(id) = finding.examples.first() {
        document.example("example", *id);
    }
    for line in evidence.take(if document.is_verbose() {
        usize::MAX
    } else {
        usize::from(is_first && has_room)
    }) {
        document.item(line);
    }
    for help in &finding.help {
        document.help(help);
    }
}

/// Adds the episodes of a finding, and what a fix would gain.
fn when_and_gain(document: &mut Document, finding: &Finding) {
    let gain = finding.estimate.map(|estimate| format!("without this, {estimate}"));
    let parts: Vec<String> = episodes(finding).into_iter().chain(gain).collect();
    if !parts.is_empty() {
        document.detail(parts.join("; "));
    }
}

/// Describes when a finding occurred, as in `4 episodes every 7.00 s, 14:13:24-14:13:46 UTC`.
pub(super) fn episodes(finding: &Finding) -> Option<String> {
    let windows = &finding.windows_ns;
    let time = time_range(windows.first()?.start, windows.last()?.end);
    let every = finding.period_ns.map(|ns| format!(" every {}", duration(ns))).unwrap_or_default();
    Some(format!("{}{every}, {time}", count(windows.len(), "episode")))
}

/// Returns the confidence, and with a baseline whether the finding is new.
fn status(finding: &Finding) -> String {
    match finding.novelty {
        None if finding.is_minor => format!("{}, minor", finding.confidence),
        None if finding.is_inconclusive => format!("{}, too rare to compare", finding.confidence),
        None => finding.confidence.to_string(),
        Some(Novelty::New) => format!("{}, new", finding.confidence),
        Some(Novelty::Preexisting) => format!("{}, already present", finding.confidence),
    }
}

fn block(document: &mut Document, finding: &Finding, has_table: bool) {
    document.finding(finding.label, &finding.headline);
    let size = match finding.is_counted() {
        true => format!("{} of requests", percent(finding.share)),
        false => format!("explains {} of {}", percent(finding.share), finding.share_of),
    };
    let counts = finding
        .describe_counts()
        // Nothing shows that a single request was slow.
        .filter(|_| finding.basis != Basis::OneTrace)
        .unwrap_or_else(|| format!("affects {}", count(finding.affected, "request")));
    document.detail(format!("{}; {size}; {counts}", status(finding)));
    if finding.period_ns.is_some() || document.is_verbose() {
        when_and_gain(document, finding);
    }
    for line in &finding.evidence {
        document.item(line);
    }
    if let Some(latencies) = finding.table.as_ref().filter(|_| has_table) {
        document.blank().table(table(latencies)).blank();
    }
    if let Some(id) = finding.examples.first() {
        document.example("example", *id);
    }
    for help in &finding.help {
        document.help(help);
    }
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

//! The text report on store logs and metrics.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::slice;

use raftlens_analysis::internal::results::figures::{GroupBy, count, share, time_of_day_ms};
use raftlens_analysis::internal::results::{
    DigestTotals, Evidence, Example, LogFinding, LogReport, Occurrence, RecordKind, STORAGE_CALL,
    SlowestRequest, is_dated, wait_label,
};
use raftlens_analysis::internal::show::document::Align::{Left, Right};
use raftlens_analysis::internal::show::document::{Document, Table};
use raftlens_analysis::internal::show::{Text, causes, details, findings};
use raftlens_analysis::{Finding, Options, Section};
use raftlens_model::WaitState;
use raftlens_model::internal::duration::write_duration as duration;
use raftlens_model::internal::text::truncated;
use raftlens_model::sketch::Sketch;
use raftlens_views::internal::incident::IncidentList;

use crate::readers::KUBERNETES_CLIENT;
use crate::rules::attribution::is_client;
use crate::rules::diagnosis::DiagnosisExt as _;
use crate::rules::show::limits::Limits;
use crate::rules::show::{changes, log_facts, read_budget, sources};

/// A digest gets percentiles from this many calls on.
const PERCENTILE_CALLS: u64 = 5;
/// Maximum length of a request or statement, in characters.
const TEXT_CHARS_MAX: usize = 160;

/// A finding of the report, with its durations, digests and cited lines.
type Detailed<'a> = (&'a Finding, &'a LogFinding);

/// Adds what was read, one table, and the first of the report's `findings`.
pub(super) fn render(
    document: &mut Document,
    text: &Text<'_>,
    found: &LogReport,
    findings: &[&Finding],
    limits: Limits,
) {
    let Options { top, group_by, .. } = *text.analysis.options();
    let breakdown = text.analysis.breakdown();
    let nodes = &breakdown.nodes;
    let mut findings: Vec<Detailed<'_>> = findings
        .iter()
        .filter_map(|finding| Some((*finding, details_of(finding, found)?)))
        .collect();

    // Of the listed incidents, only the first is told in full, with any other that began with it.
    let lists = IncidentList::all(text.analysis);
    let start_ns =
        |finding: &Finding| Some(finding.store().measured.as_ref()?.period_ns.as_ref()?.start);
    let first_ns = findings.first().and_then(|(finding, _)| start_ns(finding));
    if !document.is_verbose() {
        findings.retain(|(finding, _)| start_ns(finding).is_none_or(|ns| Some(ns) == first_ns));
    }

    // The overview.
    add_summaries(document, found, &lists);
    let has_table = add_table(document, text, found, limits);
    if let Some((first, _)) = findings.first() {
        read_budget::add(document, first.read_budgets());
    }
    let requests = found.durations.iter().filter(|(kind, _)| **kind != RecordKind::Event);
    let total_ns: u128 = requests.map(|(_, times)| times.sum_ns()).sum();
    if text.is_by_digest && found.digests.is_empty() {
        document.note("--group-by digest needs TiDB statements; the input has none");
    } else if text.is_by_digest {
        let table = digest_table(&found.digests, top, total_ns, true, max_chars(document));
        document.blank().table(table);
    } else if group_by != GroupBy::Cause {
        // The groups of reads have all statements, also those that write.
        let has_statements = found.durations.contains_key(&RecordKind::Statement);
        let first = if has_statements { "request" } else { "read" };
        for (noun, store) in [(first, &breakdown.reads), ("write", &breakdown.writes)] {
            let table = details::group_table(&store.groups, noun, text.analysis.options());
            document.blank().table(table);
        }
    }

    // Without a cause, the facts lead. A smaller finding with a cause is then told too.
    let has_cause = findings.first().is_some_and(|(first, _)| first.tag().is_some());
    let first_cause = findings.iter().position(|(finding, _)| finding.tag().is_some());
    let second = if limits.has_second_finding { first_cause } else { None };
    let (mut told, mut others) = (Vec::new(), Vec::new());
    for (at, (finding, details)) in findings.iter().copied().enumerate() {
        if at < top && (at == 0 || second == Some(at) || document.is_verbose()) {
            told.push((finding, details));
        } else {
            others.push(finding);
        }
    }

    // The slowest request need not belong to the largest finding.
    let mut examples = told.iter().copied().filter_map(example_of);
    let is_slowest_told = examples.any(|example| is_slowest(example, found));
    let slowest = if is_slowest_told { None } else { found.slowest.as_ref() };

    if !has_cause {
        add_facts(document, found, slowest, limits);
    }
    for finding in told {
        add_finding(document, finding, found, (!text.is_by_digest).then_some(total_ns), limits);
    }
    if has_cause {
        add_facts(document, found, slowest, limits);
    }
    if let Some(document) = document.if_verbose() {
        for row in found.facts.operations.iter().filter(|row| row.step_count() > 0) {
            log_facts::add_steps(document.blank(), &found.facts, row);
        }
    } else if let [only] = &found.facts.operations[..]
        && has_cause
        && only.is_one_statement()
    {
        // Whoever passes one statement asks where its time went.
        log_facts::add_steps(document.blank(), &found.facts, only);
    }
    if has_table {
        let in_table =
            causes::listed_waits(&text.analysis.report().findings, top.min(limits.causes));
        for wait in in_table {
            others.retain(|finding| !std::ptr::eq(*finding, wait));
        }
    }
    let listed = top.saturating_sub(1).min(limits.causes).min(limits.other_findings);
    findings::list(document, &others, listed, has_table);
    changes::point_to_another(document, &lists);
    if findings.is_empty() {
        let rows = top.min(limits.context);
        add_occurrences(document, &nodes.occurrences, rows);
    }
    log_facts::add_warnings(document, &found.warnings, limits);

    // What the input had.
    if let Some(document) = document.if_verbose() {
        sources::add_table(document, &breakdown.input.sources);
    }
    document.blank();

    // Time series have their summary.
    if found.clusters.is_empty() || document.is_verbose() {
        for line in nodes.measurements.iter().take(limits.context) {
            document.paragraph(format!("metrics of {line}"));
        }
        if let more @ 1.. = nodes.measurements.len().saturating_sub(limits.context) {
            document.paragraph(format!("metrics of {}: --verbose", count(more, "more node")));
        }
    }

    let notes: Vec<&String> = nodes.clock_notes.iter().chain(&found.limits).collect();
    for line in notes.iter().take(limits.context) {
        document.note(*line);
    }
    if let more @ 1.. = notes.len().saturating_sub(limits.context) {
        document.note(format!("{}: --verbose", count(more, "more note")));
    }
}

/// Returns the details of a finding. Several clusters may have one cause, and even one headline.
fn details_of<'a>(finding: &Finding, found: &'a LogReport) -> Option<&'a LogFinding> {
    let closeness = |own: &&LogFinding| {
        (own.diagnosis.summary == finding.headline, own.diagnosis.evidence == finding.store().cited)
    };
    let same_cause = found.findings.iter().filter(|own| Some(own.diagnosis.cause) == finding.cause);
    same_cause.min_by_key(|own| Reverse(closeness(own)))
}

/// Adds the table by cause or, if no request has a cause, the steps of the largest kind. Returns which.
fn add_table(document: &mut Document, text: &Text<'_>, found: &LogReport, limits: Limits) -> bool {
    let (report, options) = (text.analysis.report(), text.analysis.options());
    let Some(table) = report.cause_table(Section::Logs) else { return false };
    if text.is_by_digest || options.group_by != GroupBy::Cause {
        return false;
    }

    if table.rows.iter().all(|row| row.finding.is_none()) {
        // `--verbose` has the steps of every kind.
        if let Some(largest) = found.facts.operations.first()
            && (largest.step_count() > 1 || largest.is_one_statement())
            && limits.has_budgets
            && !document.is_verbose()
        {
            log_facts::add_steps(document, &found.facts, largest);
        }
        return false;
    }

    if table.total.requests == 1 {
        return false;
    }

    let (time, limit) = (duration(table.total.lost_ns), options.top.min(limits.causes));
    let slow = match options.threshold_ns {
        Some(threshold_ns) => format!("at least {}", duration(threshold_ns)),
        None => "that it was logged as slow".to_owned(),
    };
    let mut rule = format!("Slow means {slow}. These took {time} in all.");
    if programs(found) > 1 {
        rule += " A request that two programs log counts twice.";
    }
    document.paragraph(rule);
    let rows = causes::table(table, &report.findings, Vec::new(), limit);
    document.blank().table(rows);
    true
}

/// Returns the name of [`WaitState::Agreement`] in an input, which depends on who logged it.
pub(in crate::rules) fn agreement_label(found: Option<&LogReport>) -> String {
    let programs = found.iter().flat_map(|found| found.nodes.keys());
    let servers = programs.filter(|program| ***program != *KUBERNETES_CLIENT);
    let (clients, stores): (Vec<_>, Vec<_>) = servers.partition(|program| is_client(program));

    let consensus = wait_label(WaitState::Agreement);
    match (clients.is_empty(), stores.is_empty()) {
        (true, _) => consensus.to_owned(),
        (false, true) => STORAGE_CALL.to_owned(),
        (false, false) => format!("{consensus}, or a client's {STORAGE_CALL}"),
    }
}

/// Adds notes on logs and metrics that explain no request. `guidelines` are their findings.
pub(super) fn notes(document: &mut Document, found: &LogReport, guidelines: &[&Finding]) {
    for finding in guidelines {
        let line =
            finding.store().cited.first().map(|line| format!(" ({line})")).unwrap_or_default();
        document.note(format!(
            "a metric exceeds its guideline, but explains no slow request: {}{line}",
            finding.headline
        ));
    }

    let unknown = match found.warnings.len() {
        0 => String::new(),
        kinds => format!(", and {}", count(kinds, "unrecognized warning")),
    };
    document.note(format!(
        "{}: no slow requests or incidents{unknown}; --verbose has details",
        sources::counts(found)
    ));
}

fn noun(kind: RecordKind) -> &'static str {
    match kind {
        RecordKind::Read => "read",
        RecordKind::Write => "write",
        RecordKind::Statement => "statement",
        RecordKind::StoreRequest => "store request",
        RecordKind::Apply => "apply",
        _ => "event",
    }
}

/// Adds a line and the incidents for each cluster with time series, and a line for the logs and dumps.
fn add_summaries(document: &mut Document, found: &LogReport, lists: &[IncidentList<'_>]) {
    let has_logs = !found.nodes.is_empty() || found.clusters.is_empty();
    for list in lists {
        let mut fields = list.summary();
        if found.findings.is_empty() && !has_logs {
            let has_failed = found.clusters.iter().any(|cluster| cluster.failed > Some(0));
            let rest = if list.blind_ns().is_empty() { "" } else { " in the other samples" };
            fields.push(format!("{}{rest}", no_findings(has_failed)));
        }
        changes::add_list(document.summary(fields), list);
    }

    if has_logs {
        document.summary(summary(found));
    } else {
        document.blank();
    }
}

/// An input with failed or very slow requests is never given the all-clear.
fn no_findings(has_failed: bool) -> &'static str {
    if has_failed { "no cause found" } else { "no findings" }
}

/// Returns the fields of the line on logs and dumps.
fn summary(found: &LogReport) -> Vec<String> {
    let has_failed = found.failed > 0
        || found.has_troubled_dump
        || found.clusters.iter().any(|cluster| cluster.failed > Some(0));
    if found.is_period_empty && found.findings.is_empty() {
        return vec![sources::counts(found), "no lines in the selected period".to_owned()];
    }
    let mut fields = vec![sources::counts(found)];
    if let Some((from_ns, to_ns)) = found.period_ns {
        fields.push(found.date_style(&(from_ns..to_ns)).time_range(from_ns, to_ns));
    }
    if let traced @ 1.. = found.traced.count() {
        let [p50, p99] = [0.5, 0.99].map(|share| quantile(&found.traced, share));
        fields.push(format!("{} (p50 {p50}, p99 {p99})", count(traced, "traced request")));
    }

    fields.extend(slow_requests(found));
    fields.extend(found.findings.is_empty().then(|| no_findings(has_failed).to_owned()));
    fields
}

/// Returns the numbers of slow and of failed requests, unless the table of operations needs several.
fn slow_requests(found: &LogReport) -> Vec<String> {
    let requests: Vec<_> =
        found.durations.iter().filter(|(kind, _)| **kind != RecordKind::Event).collect();
    let slow: u64 = requests.iter().map(|(_, times)| times.count()).sum();
    let failed = format!("{} failed", found.failed);

    // A caller and its store log the same request, so their counts cannot be added.
    let programs = programs(found);
    let name = match requests[..] {
        _ if programs > 1 => return Vec::new(),
        [] if found.failed > 0 => return vec![failed],
        [] if found.nodes.is_empty() || programs > 0 => return Vec::new(),
        [] => return vec!["no slow requests".to_owned()],
        [(kind, _)] => noun(*kind),
        _ => "request",
    };

    let slow = count(slow, &format!("{} {name}", log_facts::adjective(&found.facts)));
    match found.digests.len() {
        digests @ 2.. => vec![format!("{slow}, {digests} digests"), failed],
        _ => vec![slow, failed],
    }
}

/// Returns the number of programs that logged slow or failed requests.
fn programs(found: &LogReport) -> usize {
    let all = found.facts.bursts.iter().flat_map(|burst| burst.requests.keys());
    BTreeSet::from_iter(all).len()
}

fn total(durations: &Sketch) -> String {
    duration(u64::try_from(durations.sum_ns()).unwrap_or(u64::MAX))
}

fn quantile(durations: &Sketch, quantile: f64) -> String {
    durations.quantile_ns(quantile).map(duration).unwrap_or_default()
}

/// Returns the first `rows` digests, with their share of `total_ns`.
fn digest_table(
    digests: &[DigestTotals],
    rows: usize,
    total_ns: u128,
    has_cause: bool,
    max_chars: usize,
) -> Table {
    let shown = &digests[..rows.min(digests.len())];
    let has_percentiles = shown.iter().any(|digest| digest.durations.count() >= PERCENTILE_CALLS);
    let has_digests = shown.iter().any(|digest| !digest.digest.is_empty());
    let columns = [
        ("digest", Left, has_digests),
        ("total", Right, true),
        ("share", Right, true),
        ("calls", Right, true),
        ("p50", Right, has_percentiles),
        ("p99", Right, has_percentiles),
        ("max", Right, true),
        (if has_cause { "cause" } else { "wait" }, if has_cause { Left } else { Right }, true),
        ("statement", Left, true),
    ];
    let titles = columns.iter().filter(|column| column.2).map(|(title, align, _)| (*title, *align));
    let mut table = Table::new(titles);
    for DigestTotals { digest, statement, durations, wait_ns, id, .. } in shown {
        let cells = [
            digest.chars().take(8).collect(),
            total(durations),
            share(durations.sum_ns(), total_ns),
            durations.count().to_string(),
            quantile(durations, 0.5),
            quantile(durations, 0.99),
            duration(durations.most_ns()),
            if has_cause { id.as_str().to_owned() } else { duration(*wait_ns) },
            shortened(statement, max_chars),
        ];
        table.row(
            cells.into_iter().zip(&columns).filter(|(_, column)| column.2).map(|(cell, _)| cell),
        );
    }
    table
}

/// Adds the block of a finding; with `total_ns`, the time of all requests, also its digests.
fn add_finding(
    document: &mut Document,
    (finding, details): Detailed<'_>,
    found: &LogReport,
    total_ns: Option<u128>,
    limits: Limits,
) {
    let diagnosis = &details.diagnosis;
    findings::headline(document, finding);
    document.blank();
    if !finding.store().changes.is_empty() {
        changes::add_table(document, &finding.store().changes);
        document.blank();
    }

    let rows = limits.digests;
    let has_statements = details.digests.iter().any(|digest| !digest.statement.is_empty());
    if let Some(total_ns) = total_ns.filter(|_| has_statements) {
        let table = digest_table(&details.digests, rows, total_ns, false, max_chars(document));
        document.table(table);
        if let more @ 1.. = details.digests.len().saturating_sub(rows) {
            document.detail(format!("{}: --verbose", count(more, "more digest")));
        }
    }
    document.blank();
    let example = example_of((finding, details));
    let is_dated = example.is_none_or(has_date);
    if let Some(example) = example
        && let Some(text) = request_text(example, max_chars(document))
    {
        let label = if is_slowest(example, found) { "slowest" } else { "slowest of these" };
        document.detail(format!("{label}: {text}"));
    }

    // The table of changes has what an incident cites.
    let is_in_table = |cited: &&Evidence| {
        !finding.store().changes.is_empty()
            && diagnosis.incident.iter().any(|incident| incident.evidence.contains(cited))
    };
    let lines = diagnosis.evidence.iter().filter(|cited| !is_in_table(cited));
    let lines: Vec<Evidence> = lines.take(limits.evidence.saturating_add(1)).cloned().collect();
    document.table(evidence_table(&lines, is_dated));
    if let Some(example) = example {
        document.example("more", example.trace_id);
    }
    document.blank();
    add_notes(document, (finding, details), limits);
    for text in &finding.help {
        document.help(text);
    }
}

/// Returns the slowest request of a finding, if it has any.
fn example_of<'a>((finding, details): Detailed<'a>) -> Option<&'a Example> {
    details.example.as_ref().filter(|example| finding.examples.contains(&example.trace_id))
}

/// Returns whether no request of the input took longer than `example`.
fn is_slowest(example: &Example, found: &LogReport) -> bool {
    found.slowest.as_ref().is_none_or(|slowest| slowest.example.duration_ns <= example.duration_ns)
}

fn has_date(request: &Example) -> bool {
    is_dated(&(request.start_ns..request.start_ns.saturating_add(request.duration_ns)))
}

/// Adds the tables and the events that need no cause, and the `slowest` request if no finding shows it.
fn add_facts(
    document: &mut Document,
    found: &LogReport,
    slowest: Option<&SlowestRequest>,
    limits: Limits,
) {
    log_facts::add(document, &found.facts, limits);
    for note in &found.notes {
        document.note(note);
    }
    document.blank();

    let Some(SlowestRequest { example, line }) = slowest else { return };

    let text = request_text(example, max_chars(document));
    let text = text.as_deref().unwrap_or(&example.operation);
    document.detail(format!("slowest: {text}"));
    document.table(evidence_table(slice::from_ref(line), has_date(example)));
    document.example("more", example.trace_id).blank();
}

/// Adds the notes of a finding; with `--verbose`, also its tests.
fn add_notes(document: &mut Document, (finding, details): Detailed<'_>, limits: Limits) {
    let diagnosis = &details.diagnosis;
    for text in diagnosis.notes.iter().take(limits.evidence) {
        document.note(text);
    }

    if let Some(document) = document.if_verbose() {
        let measured = finding.store().measured.iter().flat_map(|incident| incident.tests());
        let confidence = format!("the cause is {}", finding.confidence);
        for line in
            finding.tag().map(|_| confidence).into_iter().chain(measured).chain(diagnosis.tests())
        {
            document.note(line);
        }
    }
}

/// Returns the text of a request, after its operation unless it starts with that.
fn request_text(example: &Example, max_chars: usize) -> Option<String> {
    let text = shortened(example.request.as_deref().filter(|text| !text.is_empty())?, max_chars);
    let verb = example.operation.split(' ').next().unwrap_or_default().to_lowercase();
    let has_verb = text.trim_start_matches('"').to_lowercase().starts_with(&verb);
    Some(if has_verb { text } else { format!("{} {text}", example.operation) })
}

/// Returns a row for each cited line, and one below it for its quotation.
fn evidence_table(lines: &[Evidence], is_dated: bool) -> Table {
    let mut table = Table::new([("", Left), ("", Left)]);
    for line in lines {
        let time = if is_dated
            && raftlens_analysis::internal::results::is_dated(&(line.time_ns..line.time_ns))
        {
            time_of_day_ms(line.time_ns)
        } else {
            String::new()
        };
        // A node that is named after its file needs no second mention.
        let node = if line.node.file.contains(&*line.node.name) { "" } else { &line.node.name };
        let place = [&*line.location(), &time, node]
            .map(str::to_owned)
            .into_iter()
            .filter(|part| !part.is_empty());
        table.row([
            "-->".to_owned(),
            format!("{}: {}", place.collect::<Vec<_>>().join(" "), line.text),
        ]);
        if let Some(quote) = &line.quote {
            table.row([String::new(), format!("\"{quote}\"")]);
        }
    }
    table
}

/// Returns the maximum length of a request or statement in a report, in characters.
fn max_chars(document: &Document) -> usize {
    if document.is_verbose() { usize::MAX } else { TEXT_CHARS_MAX }
}

fn shortened(text: &str, max_chars: usize) -> String {
    let text = text.split_whitespace().collect::<Vec<_>>().join(" ");
    truncated(&text, max_chars, "...")
}

/// Lists the events that can delay requests, for a log without findings.
fn add_occurrences(document: &mut Document, occurrences: &[Occurrence], top: usize) {
    let mut table =
        Table::new([("event", Left), ("node", Left), ("n", Right), ("max", Right), ("line", Left)]);
    for event in occurrences.iter().take(top) {
        let max = event.longest_ns.map_or("-".to_owned(), duration);
        table.row([
            event.what.as_str(),
            &event.node.name,
            &event.count.to_string(),
            &max,
            &event.place,
        ]);
    }
    if !occurrences.is_empty() {
        document.heading("events that can delay requests:").table(table);
    }
}

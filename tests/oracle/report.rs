//! Recounts the figures that `slow` and `explain` print on Raft reads, from what the simulator's clients saw.

use std::collections::BTreeMap;
use std::path::Path;
use std::process::Command;

use raftlens_core::ReadMode;
use raftlens_model::internal::duration::parse_duration;
use raftlens_store_sim::AskRead;
use raftlens_tracer::analysis::{Analysis, Options, Retain};
use raftlens_tracer::format::{self, Format};
use raftlens_tracer::model::{Status, TraceSet, Value};
use raftlens_views::internal::jaeger_export::JaegerExport;
use raftlens_viz::page::Page;

use crate::run::{HARMED_NS, Issued, Truth, operations, record};
use crate::scenario::Scenario;

const MS: f64 = 1e6;
/// A duration has three digits, and a quantile is within 0.8%.
const DURATION_ERROR: f64 = 0.014;

/// The first figure of a report that differs from the truth.
type Checked = Result<(), String>;

fn raftlens(arguments: &[&str], directory: &Path) -> String {
    let mut command = Command::new(env!("CARGO_BIN_EXE_raftlens"));
    let output = command.args(arguments).current_dir(directory).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap()
}

fn same(what: &str, printed: usize, truth: usize) -> Checked {
    if printed == truth { Ok(()) } else { Err(format!("{what}: {printed}, but truly {truth}")) }
}

fn near(what: &str, printed_ns: f64, true_ns: f64) -> Checked {
    if (printed_ns - true_ns).abs() <= true_ns * DURATION_ERROR {
        return Ok(());
    }
    Err(format!("{what}: {printed_ns} ns, but truly {true_ns:.0} ns"))
}

/// Returns the number before the first `marker`, or zero.
fn count_before(text: &str, marker: &str) -> usize {
    let before = text.split_once(marker).map_or("", |(before, _)| before);
    before.split_whitespace().last().and_then(|word| word.parse().ok()).unwrap_or(0)
}

/// Returns the duration at the start of a text, in nanoseconds.
fn duration_ns(text: &str) -> Option<f64> {
    let words = Vec::from_iter(text.split_whitespace().take(2));
    Some(parse_duration(words.concat().trim_end_matches(['.', ',']))?.as_nanos() as f64)
}

fn duration_after(text: &str, marker: &str) -> Result<f64, String> {
    let rest = text.split_once(marker).map(|(_, rest)| rest);
    rest.and_then(duration_ns).ok_or(format!("no duration follows {marker:?}"))
}

fn latency_ns(request: &Issued) -> f64 {
    (request.period_ns.end - request.period_ns.start) as f64
}

/// Returns the nearest-rank quantile of some latencies, in nanoseconds.
fn quantile_ns<'a>(requests: impl Iterator<Item = &'a Issued>, quantile: f64) -> Option<f64> {
    let mut sorted = Vec::from_iter(requests.map(latency_ns));
    sorted.sort_by(f64::total_cmp);
    sorted.get(((sorted.len() as f64 * quantile).ceil() as usize).max(1) - 1).copied()
}

/// Returns the median latency of the requests of one kind that no fault harmed, in nanoseconds.
fn median_ns(truth: &Truth, request: &Issued) -> Option<f64> {
    let is_healthy = |it: &&Issued| !it.has_failed && latency_ns(it) < HARMED_NS as f64;
    let peers = truth.requests.values().filter(|it| it.kind == request.kind);
    quantile_ns(peers.filter(is_healthy), 0.5)
}

/// Applies the printed rule: over three times the healthy median of its kind, and at least 1 ms. If a
/// kind has no healthy request, a fault has delayed all of them.
fn is_slow(truth: &Truth, request: &Issued) -> bool {
    let ns = latency_ns(request);
    !request.has_failed && ns >= MS && median_ns(truth, request).is_none_or(|it| ns > 3.0 * it)
}

/// Checks the first line, and the sentence on the lost time.
fn check_counts(truth: &Truth, flat: &str) -> Checked {
    let all = || truth.requests.values();
    let reads = || all().filter(|request| request.is_read);
    same("reads", count_before(flat, " read"), reads().count())?;
    let (first_line, _) = flat.split_once(" slow ").ok_or("no count of slow requests")?;
    same("writes", count_before(first_line, " write"), all().count() - reads().count())?;
    same("failed", count_before(flat, " failed"), all().filter(|it| it.has_failed).count())?;
    near("p99", duration_after(flat, "p99 ")?, quantile_ns(reads(), 0.99).unwrap())?;

    let printed = count_before(flat, " slow ");
    let slow = Vec::from_iter(all().filter(|request| is_slow(truth, request)));
    same("slow", printed, slow.len())?;

    // Only an injected fault delays a request this long, so it is slow under any rule.
    let delayed = all().filter(|it| !it.has_failed && latency_ns(it) >= HARMED_NS as f64).count();
    if printed < delayed {
        return Err(format!("slow: {printed}, but the faults delayed {delayed}"));
    }

    let harmed = all().filter(|request| request.has_failed).chain(slow);
    let lost = |it: &Issued| (latency_ns(it) - median_ns(truth, it).unwrap_or(0.0)).max(0.0);
    match harmed.map(lost).sum::<f64>() {
        0.0 => Ok(()),
        lost_ns => near("lost time", duration_after(flat, " lost ")?, lost_ns),
    }
}

/// Checks that the rows of the table by cause divide the requests of the first line.
fn check_table(report: &str, flat: &str) -> Checked {
    let failed = count_before(flat, " failed");
    let harmed = count_before(flat, " slow ") + failed;
    let mut lines = report.lines().skip_while(|line| !line.ends_with("  cause"));
    let Some(titles) = lines.next() else { return same("requests without a table", 0, harmed) };

    let rows = lines.take_while(|line| line.starts_with("  ") && !line.ends_with("  total"));
    let rows = Vec::from_iter(rows);
    let sum = |title: &str| -> usize {
        let Some(start) = titles.find(title) else { return 0 };
        let cells = rows.iter().filter_map(|row| row.get(start..start + title.len()));
        cells.filter_map(|cell| cell.trim().parse::<usize>().ok()).sum()
    };
    same("requests of the rows", sum("requests"), harmed)?;
    same("failures of the rows", sum("failed"), failed)
}

/// Returns the row of a read in the table of read modes, without the reason of a ReadIndex.
fn mode_of(read: &Issued) -> &'static str {
    match read.mode {
        _ if read.has_failed => "failed",
        None => "unfinished",
        Some(ReadMode::LeaseLocal | ReadMode::LeaseShared | ReadMode::ReadLocal) => "lease read",
        Some(ReadMode::ReplicaLease | ReadMode::ReplicaQuorum) => "follower read",
        Some(_) if read.kind == Some(AskRead::Quorum) => "ReadIndex on request",
        Some(_) => "ReadIndex",
    }
}

/// Checks the counts in the table of read modes, and the percentiles of each mode that has one row.
fn check_read_modes(truth: &Truth, report: &str) -> Checked {
    let lines = report.lines().skip_while(|line| !line.ends_with("  read mode")).skip(1);
    let mut printed: BTreeMap<&str, Vec<Vec<&str>>> = BTreeMap::new();
    for line in lines.take_while(|line| !line.is_empty()) {
        let cells = Vec::from_iter(line.split("  ").map(str::trim).filter(|it| !it.is_empty()));
        let name = cells[3].split(',').next().unwrap();
        printed.entry(name).or_default().push(cells);
    }

    let mut listed = 0;
    let reads = || truth.requests.values().filter(|request| request.is_read);
    for (name, rows) in printed {
        let own = || reads().filter(|read| mode_of(read) == name);
        let count: usize = rows.iter().map(|cells| cells[0].parse::<usize>().unwrap()).sum();
        same(name, count, own().count())?;
        listed += count;

        if let [cells] = &rows[..] {
            for (cell, quantile) in [(cells[1], 0.5), (cells[2], 0.99)] {
                near(name, duration_ns(cell).unwrap(), quantile_ns(own(), quantile).unwrap())?;
            }
        }
    }
    same("reads in the table of read modes", listed, reads().count())
}

/// Checks that the Jaeger export and the page mark the true numbers of slow and failed requests, and that
/// a search for the label of a finding finds its requests.
fn check_viewers(truth: &Truth, traces: &TraceSet) -> Checked {
    let slow = truth.requests.values().filter(|request| is_slow(truth, request)).count();
    let failed = truth.requests.values().filter(|request| request.has_failed).count();

    let mut options = Options::default();
    options.retain = Retain::Requests;
    let analysis = Analysis::from_traces(traces.clone(), &options);
    let export = JaegerExport::new(traces, &analysis).without_background().traces;
    let roots =
        || export.spans.iter().filter(|span| ["async_snapshot", "write"].contains(&&*span.name));
    let tagged = |key: &str, value: Value| {
        roots().filter(|root| root.attribute(key) == Some(&value)).count()
    };
    same("slow in Jaeger", tagged("slow", Value::Bool(true)), slow)?;
    let errors = roots().filter(|root| matches!(root.status, Status::Error(_)));
    same("failed in Jaeger", errors.count(), failed)?;

    let mut by_label: BTreeMap<&str, usize> = BTreeMap::new();
    for finding in &analysis.report().findings {
        *by_label.entry(finding.label).or_default() += finding.impact.affected as usize;
    }
    for (label, affected) in by_label {
        same(label, tagged("cause", Value::Str(label.into())), affected)?;
    }

    let modes = serde_json::json!(analysis.report().budgets[0].read_modes);
    let mut page = Page::new("run");
    page.show(analysis);
    let overview: serde_json::Value = serde_json::from_str(&page.overview()).unwrap();
    let marked = |column: &str| {
        overview["rows"][column].as_array().unwrap().iter().filter(|it| **it == 1).count()
    };
    same("slow on the page", marked("slow"), slow)?;
    same("failed on the page", marked("failed"), failed)?;

    let shown = &overview["budgets"][0]["read_modes"];
    if *shown == modes { Ok(()) } else { Err(format!("the page has the read modes {shown}")) }
}

/// Checks the latency of one read, and that its waits add up to it.
fn check_explanation(read: &Issued, report: &str) -> Checked {
    let first_line = report.split("\n\n").next().unwrap_or_default();
    let mut fields = first_line.split("  ");
    near("latency", fields.find_map(duration_ns).ok_or("no latency")?, latency_ns(read))?;

    // The parts of a wait are indented in its name, and have no time in the first column.
    let mut lines = report.lines().skip_while(|line| !line.ends_with("time  wait"));
    let width = lines.next().and_then(|titles| titles.find("  wait")).ok_or("no table of waits")?;
    let times = lines.take_while(|line| !line.is_empty());
    let times = times.filter_map(|line| duration_ns(&String::from_iter(line.chars().take(width))));
    let times_ns = Vec::from_iter(times);

    let (total_ns, waits_ns) = times_ns.split_last().ok_or("no waits")?;
    near("total of the waits", *total_ns, latency_ns(read))?;
    near("sum of the waits", waits_ns.iter().sum(), latency_ns(read))
}

/// Checks one script. Returns false if its clients do not show the latency of each request.
fn check(script: &str) -> Result<bool, String> {
    let (mut truth, traces) = record(script);
    if !truth.requests.values().all(|request| request.is_timed) {
        return Ok(false);
    }

    // A store that is down records nothing of a write.
    let operations = operations(&traces);
    let writes = traces.spans.iter().filter(|span| span.name == "async_write");
    let writes = Vec::from_iter(writes.filter_map(|span| operations.get(&span.trace_id)));
    truth.requests.retain(|op, request| request.is_read || writes.contains(&op));

    // Only the keys of its engine read show that a read was a scan.
    let scans = traces.spans.iter().filter(|span| span.attribute("engine.keys").is_some());
    let scans = Vec::from_iter(scans.filter_map(|span| operations.get(&span.trace_id)));
    for (op, request) in &mut truth.requests {
        if request.kind == Some(AskRead::Scan) && !scans.contains(&op) {
            request.kind = Some(AskRead::Leader);
        }
    }

    let directory = tempfile::tempdir().unwrap();
    format::write_file(&traces, &directory.path().join("run.pb"), Format::OtlpProtobuf).unwrap();

    let report = raftlens(&["slow", "run.pb"], directory.path());
    let flat = Vec::from_iter(report.split_whitespace()).join(" ");
    let checked = check_counts(&truth, &flat).and_then(|()| check_table(&report, &flat));
    let checked = checked.and_then(|()| check_read_modes(&truth, &report));
    let checked = checked.and_then(|()| check_viewers(&truth, &traces));
    checked.map_err(|error| format!("{error}\n{report}"))?;

    let traces = BTreeMap::from_iter(operations.into_iter().map(|(id, op)| (op, id)));
    let reads = truth.requests.iter().filter(|(_, request)| request.is_read);
    let (op, longest) = reads.max_by_key(|(_, read)| latency_ns(read) as u64).unwrap();
    let report = raftlens(&["explain", "run.pb", &traces[op].to_string()], directory.path());
    check_explanation(longest, &report).map_err(|error| format!("{error}\n{report}"))?;
    Ok(true)
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn printed_figures_are_those_of_the_clients_long_test() {
    let (mut checked, mut failures) = (0, Vec::new());
    for seed in crate::seeds() {
        match check(&Scenario::generate(seed).script()) {
            Ok(is_checked) => checked += usize::from(is_checked),
            Err(error) => failures.push(format!("seed {seed}: {error}")),
        }
    }

    assert!(failures.is_empty(), "{}", failures.join("\n"));
    assert!(checked * 2 >= crate::seeds().count(), "only {checked} scripts were checked");
}

//! Reads the figures of the printed report, and compares each with the truth.

use std::collections::{BTreeMap, BTreeSet};

use super::generate::{Input, Request, WARNING};
use super::truth::quantile;
use crate::report_oracle::Checked;

/// A duration has three digits, and a quantile is within 0.8%.
const DURATION_ERROR: f64 = 0.014;
/// The jitter of the other steps stays in a row, and percentages are whole.
const PERCENT_ERROR: f64 = 2.5;

/// A row of the table by cause.
struct Row {
    /// `None` for a part of the row above.
    requests: Option<u64>,
    percent: f64,
    text: String,
}

/// Checks the default report, which has the three tables in its first 25 lines.
pub(super) fn check(input: &Input, report: &str) -> Checked {
    let flat = flattened(report.lines());
    summary(input, &flat)?;
    longest(input, &flat)?;
    warnings(input, &flat)?;

    let first_screen = flattened(report.lines().take(25));
    operations(input, &first_screen, false)?;
    failed_calls(input, &first_screen)?;
    steps(input, report)
}

fn flattened<'a>(lines: impl Iterator<Item = &'a str>) -> String {
    lines.flat_map(str::split_whitespace).collect::<Vec<_>>().join(" ")
}

/// Checks the report of `--verbose`, which has every operation with its limit, and the table by cause.
pub(super) fn check_verbose(input: &Input, report: &str) -> Checked {
    let flat = flattened(report.lines());
    operations(input, &flat, true)?;
    steps(input, report)?;

    let rows = rows(report);
    let flagged = input.count(|request| input.is_late(request) || request.has_failed());
    if flagged == 0 {
        return same("rows by cause", rows.len() as u64, 0);
    }
    same("requests of the rows", rows.iter().filter_map(|row| row.requests).sum(), flagged)?;
    let delayed =
        words_before(&flat, " that a finding delays").map_or(Ok(0), |words| number(words[1]))?;
    same(
        "delayed",
        delayed,
        flagged - input.count(|request| input.is_slow(request) || request.has_failed()),
    )?;
    if input.lost_ns().is_empty() {
        return same("sentences on lost time", flat.matches(" lost ").count() as u64, 0);
    }
    near("lost time", duration_after(&flat, " lost ")?, input.lost_ns().values().sum())?;
    shares(input, &rows)?;
    rows.iter().try_for_each(|row| headline(input, row, &rows))
}

pub(super) fn same(what: &str, printed: u64, truth: u64) -> Checked {
    if printed == truth { Ok(()) } else { Err(format!("{what}: {printed}, but truly {truth}")) }
}

pub(super) fn near(what: &str, printed_ns: f64, true_ns: f64) -> Checked {
    if (printed_ns - true_ns).abs() <= true_ns * DURATION_ERROR {
        return Ok(());
    }
    Err(format!("{what}: {printed_ns} ns, but truly {true_ns:.0} ns"))
}

pub(super) fn after<'a>(text: &'a str, marker: &str) -> Result<&'a str, String> {
    text.split_once(marker).map(|(_, rest)| rest).ok_or(format!("the report lacks {marker:?}"))
}

/// Returns the words before the first `marker`, the nearest first.
pub(super) fn words_before<'a>(text: &'a str, marker: &str) -> Result<Vec<&'a str>, String> {
    let (before, _) = text.split_once(marker).ok_or(format!("the report lacks {marker:?}"))?;
    Ok(before.split_whitespace().rev().collect())
}

pub(super) fn number(word: &str) -> Result<u64, String> {
    word.trim_start_matches('(').parse().map_err(|_| format!("{word:?} is no count"))
}

pub(super) fn duration(value: &str, unit: &str) -> Result<f64, String> {
    let scale = match unit.trim_end_matches(['.', ',', ';']) {
        "ns" => 1.0,
        "µs" => 1e3,
        "ms" => 1e6,
        "s" => 1e9,
        _ => return Err(format!("{unit:?} is no unit")),
    };
    value.parse::<f64>().map(|value| value * scale).map_err(|_| format!("{value:?} is no number"))
}

pub(super) fn duration_after(text: &str, marker: &str) -> Result<f64, String> {
    let mut words = after(text, marker)?.split_whitespace();
    duration(words.next().unwrap_or_default(), words.next().unwrap_or_default())
}

fn summary(input: &Input, flat: &str) -> Checked {
    let count_before = |marker| number(words_before(flat, marker)?[0]);
    same("requests", count_before(" requests,")?, input.count(|_| true))?;
    same("slow", count_before(" slow")?, input.count(|request| input.is_slow(request)))?;
    same("failed", count_before(" failed")?, input.count(Request::has_failed))?;

    let both = input.count(|request| input.is_slow(request) && request.has_failed());
    same("both", count_before(" both)").unwrap_or(0), both)?;
    for (name, share) in [("p50 ", 0.5), ("p99 ", 0.99)] {
        let true_ns = quantile(input.requests.iter().map(Request::ns), share);
        near(name, duration_after(flat, name)?, true_ns as f64)?;
    }
    Ok(())
}

fn longest(input: &Input, flat: &str) -> Checked {
    let longest = input.requests.iter().max_by_key(|request| request.ns()).unwrap();
    let marker = format!("The longest request is {}, with ", longest.operation);
    near("longest", duration_after(flat, &marker)?, longest.ns() as f64)?;

    let command = format!("explain spans.jsonl {:08x}", longest.number + 1);
    after(after(flat, &marker)?, &command).map(drop)
}

/// Checks the table of failed calls.
fn failed_calls(input: &Input, flat: &str) -> Checked {
    let steps = || input.requests.iter().flat_map(|request| &request.steps);
    let Some(step) = steps().find(|step| step.has_failed) else {
        return same("tables of failures", flat.matches("where a failure began").count() as u64, 0);
    };
    let calls = steps().filter(|other| other.name == step.name).count() as u64;
    let failed = input.count(Request::has_failed);

    let row = after(flat, "where a failure began ")?;
    let mut cells = row.split(' ');
    same("failed calls", number(cells.next().unwrap_or_default())?, failed)?;
    same("calls", number(cells.next().unwrap_or_default())?, calls)
}

/// Checks that each step whose warning a slow request has is a row, with both of its counts.
fn warnings(input: &Input, flat: &str) -> Checked {
    for name in input.lost_ns().into_keys() {
        let has_warning = |request: &Request| {
            request.steps.iter().any(|step| step.name == name && step.has_warning())
        };
        let slow = input.count(|request| has_warning(request) && input.is_slow(request));
        if slow == 0 {
            continue;
        }

        let table = after(flat, "requests that logged this warning")?;
        let cells = words_before(table, &format!("{name}: {WARNING}"))?;
        same("slow requests with a warning", number(cells[2])?, slow)?;
        same("others with a warning", number(cells[1])?, input.count(has_warning) - slow)?;
    }
    Ok(())
}

fn operations(input: &Input, flat: &str, has_limits: bool) -> Checked {
    let header = if has_limits { "p99 max slow from operation" } else { "p99 max operation" };
    let table = after(flat, header)?;
    let has_failed = input.count(Request::has_failed) > 0;

    for request in &input.requests {
        let own = input.of_operation(&request.operation);
        let mut cells = words_before(table, &request.operation)?;
        if has_limits {
            let limit = Vec::from_iter(cells.drain(..if cells[0] == "-" { 1 } else { 2 }));
            match input.limit_ns(&request.operation) {
                Some(limit_ns) => {
                    near("limit", duration(limit[limit.len() - 1], limit[0])?, limit_ns as f64)?
                }
                None => same("words of the limit", limit.len() as u64, 1)?,
            }
        }

        let durations_ns = || own.iter().map(|request| request.ns());
        near("max", duration(cells[1], cells[0])?, quantile(durations_ns(), 1.0) as f64)?;
        near("p99", duration(cells[3], cells[2])?, quantile(durations_ns(), 0.99) as f64)?;
        near("p50", duration(cells[5], cells[4])?, quantile(durations_ns(), 0.5) as f64)?;

        let slow = own.iter().filter(|request| input.is_slow(request)).count() as u64;
        same("slow requests", number(cells[6])?, slow)?;
        let failed = own.iter().filter(|request| request.has_failed()).count() as u64;
        same("failures", if has_failed { number(cells[7])? } else { 0 }, failed)?;
        same("count", number(cells[7 + usize::from(has_failed)])?, own.len() as u64)?;
    }
    Ok(())
}

/// Checks each row of the table of steps, and that it has every step with a third of the time or lost time.
fn steps(input: &Input, report: &str) -> Checked {
    let table = report.lines().skip_while(|line| !line.contains("where the time goes"));
    let table = Vec::from_iter(table.take_while(|line| !line.is_empty()));
    let total_ns: u64 = input.requests.iter().map(Request::ns).sum();
    let lost_ns = input.lost_ns();

    let mut steps: BTreeMap<&str, (u64, &str)> = BTreeMap::new();
    for request in &input.requests {
        for step in &request.steps {
            steps.entry(step.name).or_insert((0, &request.operation)).0 += step.ns;
        }
    }

    for (name, (ns, operation)) in &steps {
        let time = 100.0 * *ns as f64 / total_ns as f64;
        let lost = lost_ns.get(name).map_or(0.0, |ns| 100.0 * ns / lost_ns.values().sum::<f64>());
        let Some(row) = table.iter().find(|line| line.contains(name)) else {
            if time.max(lost) > 34.0 {
                return Err(format!("{name} has {time:.0}% and lost {lost:.0}%, but has no row"));
            }
            continue;
        };

        let mut cells = Vec::from_iter(row.split_whitespace());
        let shares = if lost_ns.is_empty() { vec![time] } else { vec![time, lost] };
        for (cell, truth) in cells.drain(..shares.len()).zip(shares) {
            let printed: f64 = cell.trim_matches(['<', '>', '%']).parse().unwrap();
            if (printed - truth).abs() > PERCENT_ERROR {
                return Err(format!("share of {name}: {cell}, but truly {truth:.0}%"));
            }
        }

        let requests = input.of_operation(operation).len();
        near(name, duration(cells[0], cells[1])?, *ns as f64 / requests as f64)?;
        if requests < input.requests.len() {
            after(row, &format!("({})", operation.trim_start_matches("farm ")))?;
        }
    }
    Ok(())
}

/// Returns the rows of the table by cause, without its total.
fn rows(report: &str) -> Vec<Row> {
    let mut lines = report.lines().skip_while(|line| !line.ends_with("  cause"));
    let Some(header) = lines.next() else { return Vec::new() };
    let column = header.len() - "cause".len();

    let mut rows: Vec<Row> = Vec::new();
    for line in lines.take_while(|line| line.starts_with("  ")) {
        let (figures, text) = line.split_at(column);
        let figures: Vec<&str> = figures.split_whitespace().collect();
        let Some(last) = figures.last() else {
            rows.last_mut().unwrap().text += &format!(" {text}");
            continue;
        };
        rows.push(Row {
            requests: figures[0].parse().ok(),
            percent: last
                .strip_suffix('%')
                .map_or(0.0, |it| it.trim_matches(['<', '>']).parse().unwrap()),
            text: text.to_owned(),
        });
    }
    rows.retain(|row| row.text != "total");
    rows
}

/// Checks that a step gets the time that it lost, and that the one which lost the most is named.
fn shares(input: &Input, rows: &[Row]) -> Checked {
    let lost_ns = input.lost_ns();
    let total_ns: f64 = lost_ns.values().sum();

    // The row without a finding may have the time of several steps, unless it lists them.
    let is_mixed =
        |row: &Row| row.text.starts_with("no finding") || row.text.starts_with("mostly in");
    let has_parts = rows.iter().any(|row| row.requests.is_none());
    let mixed = rows
        .iter()
        .filter(|row| if has_parts { row.text.contains("all other") } else { is_mixed(row) });
    let mixed_percent: f64 = mixed.map(|row| row.percent).sum();

    for (step, ns) in &lost_ns {
        // Two steps of one service may share a row, which then names both.
        let own = || rows.iter().filter(|row| !is_mixed(row) && row.text.contains(step));
        let steps: BTreeSet<&str> =
            own().flat_map(|row| input.steps_in(&row.text)).chain([*step]).collect();
        let named = rows
            .iter()
            .filter(|row| !is_mixed(row) && steps.iter().any(|step| row.text.contains(step)));

        let printed: f64 = named.map(|row| row.percent).sum();
        let truth =
            100.0 * steps.iter().filter_map(|step| lost_ns.get(step)).sum::<f64>() / total_ns;
        if printed > truth + PERCENT_ERROR || printed + mixed_percent < truth - PERCENT_ERROR {
            return Err(format!("share of {steps:?}: {printed}%, but truly {truth:.0}%"));
        }

        let truth = 100.0 * ns / total_ns;
        if truth > 50.0 + PERCENT_ERROR && !rows.iter().any(|row| row.text.contains(step)) {
            return Err(format!("{step} lost {truth:.0}%, and no row names it"));
        }
    }
    Ok(())
}

/// Checks the figures in the headline of a row.
fn headline(input: &Input, row: &Row, all: &[Row]) -> Checked {
    let (text, Some(requests)) = (&row.text, row.requests) else { return Ok(()) };
    if text.starts_with("errors") {
        return same("requests with errors", requests, input.count(Request::has_failed));
    }
    if ["no finding", "mostly in", "in "].iter().any(|start| text.starts_with(start)) {
        return Ok(());
    }

    // Every other finding is about an injected delay, and about all of its requests.
    let steps = input.steps_in(text);
    let step = *steps.first().ok_or(format!("no step is named in {text:?}"))?;
    let delayed = input.delayed_in(step);
    let shared =
        after(text, "; also in ").map_or(Ok(0), |rest| number(rest.split(' ').next().unwrap()))?;

    // A step that shares a period with another may have the requests outside it in a second row.
    if all.iter().any(|other| input.steps_in(&other.text).get(1) == Some(&step)) {
        return Ok(());
    }
    let is_in_row = |request: &Request| {
        request.steps.iter().any(|own| steps.contains(&own.name) && own.delay_ns > 0)
    };
    if !(delayed.len() as u64..=input.count(is_in_row)).contains(&(requests + shared)) {
        return Err(format!(
            "requests of {step}: {}, but truly {}",
            requests + shared,
            delayed.len()
        ));
    }

    let calls = || delayed.iter().flat_map(|request| &request.steps).filter(|own| own.name == step);
    if text.contains(" takes ") {
        let median_ns = quantile(calls().map(|call| call.ns), 0.5);
        near("median of the outliers", duration_after(text, " takes ")?, median_ns as f64)?;
        let count = after(after(text, " takes ")?, " in ")?.split(' ').next().unwrap_or_default();
        same("outliers", number(count)?, delayed.len() as u64)?;
    } else {
        let added_ns = calls().map(|call| call.delay_ns as f64).sum::<f64>() / delayed.len() as f64;
        near("added time", duration_after(text, " adds ")?, added_ns)?;
    }

    // A period starts with the first delayed request.
    let Ok(period) = after(text, ", from ").or(after(text, ", since ")) else { return Ok(()) };
    let second = delayed[0].start_s() % 86_400;
    let start = format!("{:02}:{:02}:{:02}", second / 3_600, second / 60 % 60, second % 60);
    if period.starts_with(&start) {
        Ok(())
    } else {
        Err(format!("period {period}, but from {start}"))
    }
}

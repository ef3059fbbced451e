//! Compares each figure of a JSON report with the requests that it counts.

use serde_json::{Value, json};

use super::Checked;
use super::generate::Input;
use super::truth::Group;

const NS_PER_MS: u64 = 1_000_000;
const DAY_NS: u64 = 86_400_000 * NS_PER_MS;

pub(super) fn check(input: &Input, report: &Value) -> Checked {
    let all = input.counted();
    let writes = input.requests.iter().filter(|request| request.is_write).count();
    same(report, "writes", writes as u64)?;
    same(report, "reads", (input.requests.len() - writes) as u64)?;
    same(report, "failed_requests", all.failed())?;

    check_operations(&all, report)?;
    check_causes(&all, report)?;
    check_bursts(&all, report)?;
    check_statement_groups(&all, report)?;
    check_digests(&all, report)
}

fn same(object: &Value, key: &str, truth: u64) -> Checked {
    near(object, key, truth, 0.0)
}

/// Compares a number to a relative `error`. A log's decimal seconds may lose a nanosecond each.
fn near(object: &Value, key: &str, truth: u64, error: f64) -> Checked {
    let rounding = if key.ends_with("_ns") { 1_000.0 } else { 0.0 };
    match object[key].as_u64() {
        Some(value) if value.abs_diff(truth) as f64 <= rounding + truth as f64 * error => Ok(()),
        _ => Err(format!("JSON: {key} is {}, but should be {truth}, in\n{object}", object[key])),
    }
}

fn list<'a>(report: &'a Value, key: &str) -> &'a [Value] {
    report[key].as_array().map_or(&[], Vec::as_slice)
}

/// Checks the time of day of a period, since a log may lack the year.
fn check_period(object: &Value, group: &Group<'_>) -> Checked {
    let of_day = |key: &str| object["period_ns"][key].as_u64().unwrap() % DAY_NS;
    let period = json!({"start_ns": of_day("start"), "end_ns": of_day("end")});
    same(&period, "start_ns", group.start_ms() * NS_PER_MS)?;
    same(&period, "end_ns", group.end_ms() * NS_PER_MS)
}

fn check_latency(object: &Value, group: &Group<'_>) -> Checked {
    same(object, "count", group.count())?;
    near(object, "p50_ns", group.percentile_ms(50) * NS_PER_MS, group.percentile_error())?;
    same(object, "max_ns", group.slowest().took_ms * NS_PER_MS)
}

fn check_operations(all: &Group<'_>, report: &Value) -> Checked {
    for ((program, kind), group) in all.by(|request| (request.program, request.kind())) {
        let mut rows = list(report, "slow_operations").iter();
        let row = rows.find(|row| row["program"] == program && row["name"] == kind);
        let row = row.ok_or(format!("JSON: no operations are {program} {kind}"))?;

        check_latency(row, &group)?;
        same(row, "failed", group.failed())?;
        check_period(row, &group)?;
    }
    Ok(())
}

fn check_causes(all: &Group<'_>, report: &Value) -> Checked {
    let check_row = |row: &Value, group: &Group<'_>| {
        same(row, "requests", group.count())?;
        same(row, "failed", group.failed())?;
        same(row, "lost_ns", group.total_ms() * NS_PER_MS)
    };

    let table = &report["causes"][0];
    check_row(&table["total"], all)?;
    for row in list(table, "rows") {
        let finding = row["finding"].as_u64().map(|at| &report["findings"][at as usize]);
        let label = finding.and_then(|finding| finding["label"].as_str());
        check_row(row, &all.only(|request| request.delay.cause == label))?;
    }
    Ok(())
}

fn check_bursts(all: &Group<'_>, report: &Value) -> Checked {
    let mut bursts = all.bursts();
    let mut printed = list(report, "bursts").to_vec();
    if printed.len() != bursts.len().min(10) {
        return Err(format!("JSON: {} bursts, but there are {}", printed.len(), bursts.len()));
    }

    // Bursts with equal totals may have either order.
    bursts.truncate(printed.len());
    bursts.sort_by_key(Group::start_ms);
    printed.sort_by_key(|burst| burst["period_ns"]["start"].as_u64());
    for (object, burst) in printed.iter().zip(&bursts) {
        check_period(object, burst)?;
        same(object, "max_ns", burst.slowest().took_ms * NS_PER_MS)?;
        for (program, group) in burst.by(|request| request.program) {
            same(&object["requests"], program, group.count())?;
        }
    }
    Ok(())
}

/// Checks that the statements with one cause are one group, whether they read or write.
fn check_statement_groups(all: &Group<'_>, report: &Value) -> Checked {
    let explained = all.only(|request| request.program == "TiDB" && request.delay.cause.is_some());
    for (label, group) in explained.by(|request| request.delay.cause.unwrap()) {
        let object = list(report, "groups").iter().find(|object| object["name"] == label);
        let object = object.ok_or(format!("JSON: no group is {label}"))?;

        same(object, "count", group.count())?;
        same(object, "total_ns", group.total_ms() * NS_PER_MS)?;
        same(&object["slowest"][0], "duration_ns", group.slowest().took_ms * NS_PER_MS)?;
    }
    Ok(())
}

fn check_digests(all: &Group<'_>, report: &Value) -> Checked {
    let statements = all.only(|request| !request.digest.is_empty());
    for (digest, group) in statements.by(|request| request.digest.as_str()) {
        let object = list(report, "digests").iter().find(|object| object["name"] == digest);
        let object = object.ok_or(format!("JSON: no digest is {digest}"))?;

        check_latency(object, &group)?;
        same(object, "total_ns", group.total_ms() * NS_PER_MS)?;
    }
    Ok(())
}

//! Compares each figure of a text report with the requests that its row counts.

use super::Checked;
use super::generate::Input;
use super::truth::{Group, Request, clock};

/// Whole percentages add up to 100, so one may be off by this much, as `percents` documents.
const PERCENT_ERROR: f64 = 1.5;

/// Checks the default report.
pub(super) fn check(input: &Input, report: &str) -> Checked {
    let all = input.counted();
    check_summary(input, report)?;
    check_operations(&all, report)?;
    check_causes(&all, report)?;
    check_steps(&all, report)?;
    check_slowest(&all, report)?;
    check_findings(&all, report)?;
    check_other_findings(&all, report)
}

/// Checks the report of `--verbose`, which tells every finding and divides every kind of request.
pub(super) fn check_verbose(input: &Input, report: &str) -> Checked {
    check(input, report)?;
    check_bursts(&input.counted(), report)?;

    let kinds = input.counted().by(|request| (request.program, request.is_write)).len();
    same("tables of steps", report.matches("Where the time of").count(), kinds)
}

fn same<T: PartialEq + std::fmt::Debug>(what: &str, printed: T, truth: T) -> Checked {
    if printed == truth {
        return Ok(());
    }
    Err(format!("{what}: printed {printed:?}, but it is {truth:?}"))
}

/// Compares a duration such as `2.50 s`, to its last digit and a relative `error`.
fn same_duration(what: &str, printed: &str, truth_ms: f64, error: f64) -> Checked {
    let (number, unit) = printed.split_once(' ').ok_or(format!("{what}: {printed:?}"))?;
    let unit_ms = match unit {
        "s" => 1e3,
        "ms" => 1.0,
        "µs" => 1e-3,
        _ => return Err(format!("{what}: {printed:?} has no unit")),
    };
    let decimals = number.split_once('.').map_or(0, |(_, decimals)| decimals.len());
    let rounding_ms = 0.501 * unit_ms / 10_f64.powi(decimals as i32);

    let printed_ms = number.parse::<f64>().unwrap() * unit_ms;
    if (printed_ms - truth_ms).abs() <= rounding_ms + truth_ms * error {
        return Ok(());
    }
    Err(format!("{what}: printed {printed}, but it is {truth_ms} ms"))
}

fn same_share(what: &str, printed: &str, part_ms: u64, total_ms: u64) -> Checked {
    let truth = 100.0 * part_ms as f64 / total_ms as f64;
    let percent: f64 = printed.trim_matches(['<', '>', '%']).parse().unwrap();
    if (percent - truth).abs() <= PERCENT_ERROR {
        return Ok(());
    }
    Err(format!("{what}: printed {printed}, but it is {truth:.1}%"))
}

/// Returns the cells of a line, which at least two spaces separate.
fn cells(line: &str) -> Vec<&str> {
    line.split("  ").map(str::trim).filter(|cell| !cell.is_empty()).collect()
}

/// Returns the cells of the indented lines from the first one that has `title`: the titles, and then
/// the rows. The lines on which a cell continues are left out.
fn table<'a>(text: &'a str, title: &str) -> Vec<Vec<&'a str>> {
    let lines = text.lines().skip_while(|line| !(line.starts_with("  ") && line.contains(title)));
    let rows = lines.take_while(|line| line.starts_with("  ")).map(cells);
    rows.filter(|row| row.len() > 1).collect()
}

/// Returns the cell of a row in the column with this title.
fn cell<'a>(table: &[Vec<&str>], row: &[&'a str], title: &str) -> Option<&'a str> {
    row.get(table[0].iter().position(|own| *own == title)?).copied()
}

fn period(group: &Group<'_>) -> String {
    let (from, to) = (clock(group.start_ms()), clock(group.end_ms()));
    if from == to { from } else { format!("{from}-{to}") }
}

fn dash_for_zero(count: u64) -> String {
    if count == 0 { "-".to_owned() } else { count.to_string() }
}

fn check_summary(input: &Input, report: &str) -> Checked {
    let all = input.counted();
    let lines = report.lines().take_while(|line| !line.starts_with(['S', 'W']) && !line.is_empty());
    let fields: Vec<&str> = lines.flat_map(cells).collect();
    same("period", fields[1], &format!("{} {} UTC", input.date, period(&all)))?;

    // A caller and its store log the same request, so their counts are not added.
    if all.by(|request| request.program).len() > 1 {
        return same("fields of the summary", fields.len(), 2);
    }

    let is_all_slow = all.0.iter().all(|request| input.is_slow(request));
    let adjective = if is_all_slow { "slow" } else { "slow or failed" };
    let noun = match all.0[0] {
        Request { program: "TiDB", .. } => "statement",
        _ if all.by(Request::kind).len() > 1 => "request",
        request => request.kind().trim_end_matches('s'),
    };
    let plural = if all.count() == 1 { "" } else { "s" };
    let mut count = format!("{} {adjective} {noun}{plural}", all.count());
    if let digests @ 2.. = all.by(|request| &request.digest).len() {
        count += &format!(", {digests} digests");
    }
    same("counts", &fields[2..], &[&*count, &format!("{} failed", all.failed())])
}

fn check_operations(all: &Group<'_>, report: &str) -> Checked {
    let rows = table(report, "slow or failed  ");
    let kinds = all.by(|request| format!("{} {}", request.program, request.kind()));
    let of_requests = rows.iter().skip(1).filter(|row| row[0] != "etcd fsyncs");
    same("rows of requests", of_requests.count(), kinds.len())?;

    for (name, group) in &kinds {
        let row = rows.iter().find(|row| row[0] == name).ok_or(format!("no row for {name}"))?;
        same(name, row[1], &group.count().to_string())?;
        same(name, row[2], &dash_for_zero(group.failed()))?;
        same_duration(name, row[3], group.percentile_ms(50) as f64, group.percentile_error())?;
        same_duration(name, row[4], group.slowest().took_ms as f64, 0.0)?;
        same(name, row[5], &period(group))?;
    }
    Ok(())
}

fn check_causes(all: &Group<'_>, report: &str) -> Checked {
    let causes = all.by(|request| request.delay.cause);
    let rows = table(report, "requests  ");
    if all.count() == 1 || causes.keys().all(Option::is_none) {
        return same("rows by cause", rows.len(), 0);
    }

    let (_, total) = report.split_once("These took ").ok_or("no total time")?;
    let (total, _) = total.split_once(" in all").unwrap();
    same_duration("total time", total, all.total_ms() as f64, 0.0)?;

    // Each row takes its requests from those that no earlier row has.
    let mut rest = all.clone();
    for row in &rows[1..] {
        let name = *row.last().unwrap();
        let group = match name {
            // It is a part of the row above.
            _ if name.starts_with("- ") => continue,
            "total" => all.clone(),
            "the logs do not show why" => rest.only(|request| request.delay.cause.is_none()),
            _ if name.contains("more cause") => rest.only(|request| request.delay.cause.is_some()),
            _ => finding(&rest, name).ok_or(format!("no request has the cause {name:?}"))?,
        };
        same(name, row[0], &group.count().to_string())?;
        same(name, cell(&rows, row, "failed").unwrap_or("0"), &group.failed().to_string())?;
        same_share(name, cell(&rows, row, "time").unwrap(), group.total_ms(), all.total_ms())?;
        rest = rest.only(|request| {
            name == "total" || group.0.iter().all(|own| own.marker != request.marker)
        });
    }
    same("requests without a row", rest.count(), 0)
}

fn check_bursts(all: &Group<'_>, report: &str) -> Checked {
    let (rows, bursts) = (table(report, " bursts  "), all.bursts());
    let count = rows.first().map_or("1", |titles| titles[0].split(' ').next().unwrap());
    same("bursts", count, &bursts.len().to_string())?;

    for (row, largest) in rows.iter().skip(1).zip(&bursts) {
        let burst = bursts.iter().find(|burst| period(burst) == row[0]);
        let burst = burst.ok_or(format!("no burst is at {}", row[0]))?;
        same("order of bursts", burst.total_ms(), largest.total_ms())?;

        for (program, group) in burst.by(|request| request.program) {
            same(row[0], cell(&rows, row, program), Some(&group.count().to_string()))?;
        }
        let max = cell(&rows, row, "max").unwrap();
        same_duration(row[0], max, burst.slowest().took_ms as f64, 0.0)?;
    }
    Ok(())
}

/// Checks each table `Where the time of 3 slow writes in etcd went`.
fn check_steps(all: &Group<'_>, report: &str) -> Checked {
    for section in report.split("Where the time of ").skip(1) {
        let (title, _) = section.split_once(" went:").unwrap();
        let (requests, program) = title.split_once(" in ").ok_or(format!("{title}: of whom?"))?;
        let is_write = requests.contains("write");
        let group = all.only(|request| request.program == program && request.is_write == is_write);
        same(title, requests.split(' ').next().unwrap(), &group.count().to_string())?;

        let (steps_ms, total_ms) = (group.steps_ms(), group.total_ms());
        let mut rest_ms = total_ms;
        for row in &table(section, "where the time goes")[1..] {
            let ms = match row[2] {
                "total, on average" | "total" => total_ms,
                "all other steps" => rest_ms,
                name => *steps_ms.get(name).ok_or(format!("{title}: no step is {name:?}"))?,
            };
            same_share(row[2], row[0], ms, total_ms)?;
            same_duration(row[2], row[1], ms as f64 / group.count() as f64, 0.0)?;
            rest_ms = rest_ms.saturating_sub(ms);
        }
    }
    Ok(())
}

/// Returns the text of a request after each `label`, which may continue on further lines.
fn examples<'a>(text: &'a str, label: &str) -> Vec<&'a str> {
    text.split(label).skip(1).map(|rest| rest.split("-->").next().unwrap()).collect()
}

/// Checks that a text is that of `request`, and begins with its verb.
fn same_request(text: &str, request: &Request) -> Checked {
    let start = text.trim_start_matches('"').to_lowercase();
    if text.contains(&request.marker) && start.starts_with(&request.verb.to_lowercase()) {
        return Ok(());
    }
    Err(format!("slowest: printed {text:?}, but it is {} {}", request.verb, request.marker))
}

fn check_slowest(all: &Group<'_>, report: &str) -> Checked {
    let shown = examples(report, "  slowest: ");
    same("requests that are called the slowest", shown.len(), 1)?;
    same_request(shown[0], all.slowest())
}

/// Returns the requests of the finding with a headline. A cause is one finding in all programs.
fn finding<'a>(all: &Group<'a>, headline: &str) -> Option<Group<'a>> {
    let group = all.only(|request| headline.contains(request.delay.headline));

    // `the storage engine of n1 was slow` also has the words of a request without steps.
    let longest = group.0.iter().map(|request| request.delay).max_by_key(|it| it.headline.len())?;
    Some(group.only(|request| request.delay == longest))
}

fn is_headline(line: &str) -> bool {
    line.starts_with("cause[") || !line.starts_with(' ') && line.contains(" show why")
}

/// Checks the example and the digests in the block of each finding.
fn check_findings(all: &Group<'_>, report: &str) -> Checked {
    let mut rest = report;
    while let Some((line, after)) = rest.split_once('\n') {
        rest = after;
        if !is_headline(line) {
            continue;
        }

        let group = finding(all, line).ok_or(format!("no request has the finding {line:?}"))?;
        if let Some(label) = group.0[0].delay.cause {
            same("label", line.split(['[', ']']).nth(1), Some(label))?;
        }

        let (block, _) = after.split_once("  more: ").ok_or(format!("{line:?} has no example"))?;
        let is_slowest = group.slowest().took_ms == all.slowest().took_ms;
        let shown = examples(block, if is_slowest { "slowest: " } else { "slowest of these: " });
        same_request(
            shown.first().ok_or(format!("{line:?} mislabels its example"))?,
            group.slowest(),
        )?;
        check_digests(all, &group, block)?;
    }
    Ok(())
}

fn check_digests(all: &Group<'_>, finding: &Group<'_>, block: &str) -> Checked {
    let rows = table(block, "digest  ");
    let digests = finding.by(|request| request.digest.as_str());
    for row in rows.iter().skip(1) {
        let group = digests.get(row[0]).ok_or(format!("{} is of another finding", row[0]))?;
        let figure = |title| cell(&rows, row, title).unwrap();
        same(row[0], figure("calls"), &group.count().to_string())?;
        same_duration(row[0], figure("total"), group.total_ms() as f64, 0.0)?;
        same_share(row[0], figure("share"), group.total_ms(), all.total_ms())?;
        same_duration(row[0], figure("max"), group.slowest().took_ms as f64, 0.0)?;

        // The first step of a request is its longest.
        let wait_ms: u64 = group.0.iter().map(|request| request.steps[0].1).sum();
        same_duration(row[0], figure("wait"), wait_ms as f64, 0.0)?;
        for (title, percent) in [("p50", 50), ("p99", 99)] {
            if let Some(printed) = cell(&rows, row, title) {
                let truth_ms = group.percentile_ms(percent) as f64;
                same_duration(row[0], printed, truth_ms, group.percentile_error())?;
            }
        }
    }
    Ok(())
}

/// Checks that each finding is named or counted, and the size of those in the list.
fn check_other_findings(all: &Group<'_>, report: &str) -> Checked {
    let (above, list) = report.split_once("other findings").unwrap_or((report, ""));
    let (list, _) = list.split_once("\n\n").unwrap_or((list, ""));
    let list = list.split_whitespace().collect::<Vec<_>>().join(" ");

    let mut named = Vec::new();
    let mut counted = 0;
    for item in list.split(" - ").skip(1) {
        if let Some((more, _)) = item.split_once(" more finding") {
            counted = more.parse().unwrap();
            continue;
        }
        let (headline, size) = item.rsplit_once("; ").ok_or(format!("{item:?} has no size"))?;
        let group = finding(all, headline).ok_or(format!("no request has the finding {item:?}"))?;
        same(headline, size.split(' ').next().unwrap(), &group.count().to_string())?;
        named.push(group.0[0].delay);
    }

    let headlines = above.lines().filter(|line| is_headline(line));
    for group in headlines.filter_map(|text| finding(all, text)) {
        named.push(group.0[0].delay);
    }

    // A wait without a cause is a part of the last row of the table.
    let rows = table(above, "requests  ");
    for item in rows.iter().filter_map(|row| row.last()?.strip_prefix("- ")) {
        let (wait, size) = item.rsplit_once("; ").ok_or(format!("{item:?} has no size"))?;
        let headline = format!("{wait}, and the log does not show why");
        let group = finding(all, &headline).ok_or(format!("no request has the wait {item:?}"))?;
        same(wait, size.split(' ').next().unwrap(), &group.count().to_string())?;
        named.push(group.0[0].delay);
    }

    // The table by cause counts the causes that it does not name.
    let has_table = above.contains("These took");
    let delays = all.by(|request| request.delay).into_keys();
    let missing = delays.filter(|it| !named.contains(it) && (it.cause.is_none() || !has_table));
    same("findings that are left out", counted, missing.count())
}

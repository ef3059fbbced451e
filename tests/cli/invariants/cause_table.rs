//! In generated runs, every output has the same table by cause. `report_oracle` checks its figures.

use raftlens_test_support::workload::{Fault, Workload};
use raftlens_tracer::format::Format;
use raftlens_tracer::model::Status;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use serde_json::Value;

use super::matrix::items;
use crate::sandbox::Sandbox;

const INPUT: &str = "run.otlp.pb";

/// Returns the requests and the percentage of each row, and of the total, in text or Markdown.
fn printed_rows(text: &str) -> Vec<(u64, u64)> {
    let is_title = |line: &str| line.ends_with("  cause") || line.ends_with("| cause |");
    let mut lines = text.lines().skip_while(|line| !is_title(line));

    // Without lost time, there is no column for it.
    let has_time = lines.next().is_some_and(|titles| titles.contains("lost time"));
    let row = |line: &str| {
        let line = line.replace(['|', '\\'], " ").replace("&lt;", "<");
        let words: Vec<&str> = line.split_whitespace().collect();
        let share = words.iter().take(3).find_map(|word| word.strip_suffix('%'));
        let share = if has_time { share? } else { "0" };
        Some((words.first()?.parse().ok()?, share.parse().unwrap_or(0)))
    };
    lines.take_while(|line| !line.is_empty()).filter_map(row).collect()
}

/// Returns the number with which the line below the first headline of a report starts.
fn reads_of_first_finding(text: &str) -> &str {
    let mut lines = text.lines().skip_while(|line| !line.starts_with("cause["));
    lines.nth(1).unwrap().trim().split_once(" reads").unwrap().0
}

/// Checks the run in [`INPUT`], and returns the number of its rows with a cause.
fn check(sandbox: &Sandbox) -> usize {
    let report = sandbox.json(&["slow", INPUT, "--top", "50"]);
    let findings = items(&report["findings"]);
    let Some(table) = items(&report["causes"]).first() else { return 0 };
    let rows = &table["rows"];

    let figures =
        |row: &Value| (row["requests"].as_u64().unwrap(), row["percent"].as_u64().unwrap());
    let total = (items(rows).len() > 1).then(|| figures(&table["total"]));
    let expected: Vec<(u64, u64)> = items(rows).iter().map(figures).chain(total).collect();
    for format in ["text", "markdown"] {
        let text = sandbox.stdout(&["slow", INPUT, "--verbose", "--top", "50", "-f", format]);
        assert_eq!(printed_rows(&text), expected, "{text}");
    }

    sandbox.stdout(&["convert", INPUT, "--slow", "-o", "slow.jaeger.json"]);
    assert_eq!(sandbox.json(&["slow", "slow.jaeger.json"])["causes"], report["causes"]);

    let page = sandbox.page(&[INPUT]).remove(0);
    let named = items(rows).iter().filter_map(|row| Some((row, row["finding"].as_u64()? as usize)));
    for (row, index) in named.clone() {
        let (finding, (requests, percent)) = (&findings[index], figures(row));
        assert_eq!(finding["excess_ns"], row["lost_ns"]);
        if finding["share_of"] == "excess_time" {
            assert!(
                (finding["share"].as_f64().unwrap() * 100.0 - percent as f64).abs() <= 1.5,
                "{finding}"
            );
        }

        let size = page["answers"][index]["size"].as_str().unwrap();
        let requests = requests + row["shared_requests"].as_u64().unwrap();
        assert!(size.starts_with(&format!("{requests} request")), "{size}");
        assert!(percent == 0 || size.ends_with(&format!(" {percent}% of the lost time")), "{size}");
        if index == 0 {
            let text = sandbox.stdout(&["slow", INPUT, "-o", "why.dot"]);

            // The map of a store counts only the reads of its finding.
            let caption = match finding["cause"].is_null() {
                true => size.to_owned(),
                false => format!(" {} of ", reads_of_first_finding(&text)),
            };
            assert!(sandbox.read_text("why.dot").contains(&caption), "{caption}");
        }
        if !finding["cause"].is_null() {
            assert!(sandbox.read_text("slow.jaeger.json").contains(size), "{size}");
        }
    }
    named.count()
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn every_output_has_the_same_rows_for_services_long_test() {
    let mut causes = 0;
    for seed in 0..12 {
        let mut random = StdRng::seed_from_u64(seed);
        let workload = Workload {
            seed,
            requests: random.random_range(40..200),
            services: random.random_range(1..=4),
            operations: random.random_range(2..=6),
            has_fan_out: random.random(),
            fault: *[Fault::None, Fault::SlowTenant, Fault::SlowOperation]
                .choose(&mut random)
                .unwrap(),
        };

        // Some failed requests are slow too.
        let (mut traces, error_rate) = (workload.traces(), [0.0, 0.1][seed as usize % 2]);
        for root in traces.spans.iter_mut().filter(|span| span.parent_span_id.is_none()) {
            if random.random_bool(error_rate) {
                root.status = Status::Error("refused".into());
            }
        }

        let sandbox = Sandbox::new();
        sandbox.write(INPUT, &traces, Format::OtlpProtobuf);
        causes += check(&sandbox);
    }
    assert!(causes >= 6, "{causes}");
}

#[test]
#[ignore = "long: many commands on simulated runs"]
fn every_output_has_the_same_rows_for_a_store_long_test() {
    for (seed, faults) in [
        ("1", "quorum_network,apply_lag_replica"),
        ("11", "no_leader"),
        ("11", "no_leader,apply_lag_replica"),
    ] {
        let sandbox = Sandbox::new();
        sandbox.stdout(&["sim", "--inject", faults, "--seeds", seed, "-o", "."]);
        sandbox.stdout(&["convert", &format!("seed-{seed}.otlp.jsonl"), "-o", INPUT]);
        assert_eq!(check(&sandbox), faults.split(',').count(), "{faults}");

        let text = sandbox.stdout(&["slow", INPUT]);
        assert!(
            !text.contains(" of the lost time") && text.matches("cause[").count() == 1,
            "{text}"
        );
    }
}

#[test]
fn a_dear_operation_is_not_slow_beside_a_cheap_one() {
    let span = |trace: u64, name: &str, duration_us: u64| {
        serde_json::json!({
            "traceId": format!("{trace:032x}"), "id": "0000000000000001", "name": name,
            "timestamp": 1_790_000_000_000_000 + trace * 1_000_000, "duration": duration_us,
        })
    };
    let slow = |last_us: u64| {
        let pings = (1..=4).map(|trace| span(trace, "ping", 70));
        let quotes = (5..=7).map(|trace| span(trace, "quote", 600_000));
        let spans: Vec<Value> = pings.chain(quotes).chain([span(8, "quote", last_us)]).collect();

        let sandbox = Sandbox::new();
        sandbox.write_text("spans.json", &Value::from(spans).to_string());
        sandbox.json(&["slow", "spans.json"])["slow"].clone()
    };

    assert_eq!(slow(650_000), 0);
    assert_eq!(slow(6_000_000), 1);
}

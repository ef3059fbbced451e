//! Measures `slow` on a day and on a week of etcd in a real Prometheus, against that server's CPU time.
//!
//! `cargo bench --bench prometheus` needs `prometheus` and `promtool`. `RAFTLENS` names another build of
//! the command. The exit status is 1 if a figure misses its target.

// A benchmark prints its results, and may panic as a test does.
#![allow(clippy::print_stdout, clippy::unwrap_used)]

mod process;

use std::path::Path;
use std::process::ExitCode;

use process::{Run, measure, raftlens};
use raftlens_test_support::etcd_metrics::{Event, Fault, Recording, START_S};
use raftlens_test_support::prometheus::Prometheus;

/// The targets: the memory in megabytes, and the share of the server's CPU time.
const MAX_MEMORY: f64 = 300.0;
const MAX_CPU_SHARE: f64 = 1.0;
const DAY_S: u64 = 86_400;
const RUNS: u32 = 3;

/// A recording, and the number of queries that reading it may take.
struct Case {
    name: &'static str,
    recording: Recording,
    max_queries: f64,
}

fn day() -> Case {
    let recording =
        Recording { seconds: DAY_S, fault_s: 50_000..50_600, ..Recording::new(Fault::Throttling) };
    Case { name: "a day of 3 members with 1 incident", recording, max_queries: 60.0 }
}

fn week() -> Case {
    const FAULTS: [Fault; 5] =
        [Fault::Throttling, Fault::SlowDisk, Fault::LargeWrites, Fault::MemberDown, Fault::Delay];

    // Incidents come in pairs five minutes apart, which is less than one step of the search.
    let event = |index: usize| {
        let start_s = 40_000 + 57_013 * (index as u64 / 2) + 300 * (index as u64 % 2);
        Event {
            fault: FAULTS[index % FAULTS.len()],
            member: 1 + index % 4,
            period_s: start_s..start_s + 120,
        }
    };
    let mut others: Vec<Event> = (0..20).map(event).collect();
    let first = others.remove(0);

    let recording = Recording {
        seconds: 7 * DAY_S,
        members: 5,
        fault_s: first.period_s,
        others,
        ..Recording::new(first.fault)
    };
    Case { name: "a week of 5 members with 20 incidents", recording, max_queries: 200.0 }
}

fn main() -> ExitCode {
    let missed = [day(), week()].iter().filter(|case| !meets_targets(case)).count();
    ExitCode::from(u8::from(missed > 0))
}

/// Measures a case, and prints its figures.
fn meets_targets(case: &Case) -> bool {
    let directory = tempfile::tempdir().unwrap();
    let server = Prometheus::start(directory.path(), "{}", |out| case.recording.write(out));

    let (url, since, until) =
        (server.url(), START_S.to_string(), (START_S + case.recording.seconds).to_string());
    let arguments = ["slow", "--json", "--since", &since, "--until", &until];
    let report = raftlens().args(arguments).arg(&url).output().unwrap();
    assert_each_is_listed(
        &case.recording.events(),
        &serde_json::from_slice(&report.stdout).unwrap(),
    );

    let own = || {
        [r#"prometheus_http_requests_total{code="200",handler="/api/"#, "process_cpu_seconds_total"]
            .map(|text| server.own_metric(text))
    };
    let before = own();
    let runs: Vec<Run> = (0..RUNS).map(|_| measure(&arguments, Path::new(&url))).collect();
    let after = own();

    let [queries, server_cpu_s] = [0, 1].map(|at| (after[at] - before[at]) / f64::from(RUNS));
    let mean = |figure: fn(&Run) -> f64| runs.iter().map(figure).sum::<f64>() / f64::from(RUNS);
    let share = mean(|run| run.cpu_s) / server_cpu_s;
    let memory = runs.iter().map(|run| run.memory).fold(0.0, f64::max);

    println!(
        "{}: {queries:.0} queries in {:.2} s, {memory:.0} MB, {share:.2} of the server's {server_cpu_s:.2} s of CPU time",
        case.name,
        mean(|run| run.wall_s)
    );
    queries <= case.max_queries && memory <= MAX_MEMORY && share <= MAX_CPU_SHARE
}

/// Asserts that a report has one incident for each event, which begins within two scrapes of it.
fn assert_each_is_listed(events: &[Event], report: &serde_json::Value) {
    let incidents = report["incidents"].as_array().unwrap();
    assert_eq!(incidents.len(), events.len(), "{incidents:#?}");

    for event in events {
        let start_s = |incident: &serde_json::Value| {
            incident["start_ns"].as_u64().unwrap() / 1_000_000_000 - START_S
        };
        assert!(
            incidents.iter().any(|own| start_s(own).abs_diff(event.period_s.start) <= 30),
            "{event:?}"
        );
    }
}

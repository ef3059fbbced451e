//! The list of incidents in time series, and what someone on call does with it.

use std::process::{Command, Output};

use expect_test::expect;
use raftlens_test_support::etcd_metrics::{Event, Fault, Recording, START_S};
use raftlens_test_support::http::{Server, response};
use raftlens_test_support::snapshot::lines_with;
use serde_json::Value;
use tempfile::TempDir;

use crate::program;

/// Returns a directory with `day.txt`: a long slow disk from 14:04, a member down from 14:14, and
/// throttling from 14:28 until the end.
fn day() -> TempDir {
    let event = |fault, member, period_s| Event { fault, member, period_s };
    let others =
        vec![event(Fault::MemberDown, 3, 840..960), event(Fault::Throttling, 1, 1_680..9_999)];
    let run = Recording { fault_s: 240..600, others, ..Recording::new(Fault::SlowDisk) };

    let directory = tempfile::tempdir().unwrap();
    std::fs::write(directory.path().join("day.txt"), run.text()).unwrap();
    directory
}

fn run(directory: &TempDir, arguments: &[&str]) -> Output {
    program::command(directory).arg("slow").args(arguments).output().unwrap()
}

fn stdout(directory: &TempDir, arguments: &[&str]) -> String {
    let output = run(directory, arguments);
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap()
}

/// Returns the labels of the findings that a report tells in full.
fn told(report: &str) -> Vec<&str> {
    report.lines().filter_map(|line| line.strip_prefix("cause[")?.split(']').next()).collect()
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn the_ongoing_incident_comes_first_and_otherwise_the_worst_long_test() {
    let directory = day();
    let report = stdout(&directory, &["day.txt"]);
    assert!(report.contains("3 incidents, 1 ongoing") && report.lines().count() < 30, "{report}");
    assert_eq!(told(&report), ["runtime_stall"], "{report}");

    let json: Value = serde_json::from_str(&stdout(&directory, &["day.txt", "--json"])).unwrap();
    let incidents = json["incidents"].as_array().unwrap().iter();
    let listed: Vec<_> =
        incidents.map(|own| (own["label"].as_str().unwrap(), own["is_ongoing"] == true)).collect();
    assert_eq!(listed, [("runtime_stall", true), ("member_down", false), ("disk_sync", false)]);
    assert_eq!(json["findings"][0]["label"], "runtime_stall");

    assert_eq!(told(&stdout(&directory, &["day.txt", "--until", "14:17"])), ["member_down"]);
    assert_eq!(
        told(&stdout(&directory, &["day.txt", "--until", "2026-03-01 15:25 +01:00"])),
        ["disk_sync"]
    );
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn the_report_says_how_to_ask_for_another_incident_long_test() {
    let directory = day();
    let report = stdout(&directory, &["day.txt"]);
    let (_, time) = report.split_once("`--at ").unwrap();

    assert_eq!(told(&stdout(&directory, &["day.txt", "--at", &time[..8]])), ["member_down"]);
    assert_eq!(told(&stdout(&directory, &["day.txt", "--at", "14:12"])), ["disk_sync"]);
    for calm in ["14:01", "14:12"] {
        assert!(stdout(&directory, &["day.txt", "--at", calm]).contains("no incident at"));
    }
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn a_script_learns_whether_an_incident_goes_on_long_test() {
    let directory = day();
    let status =
        |until| run(&directory, &["day.txt", "--fail-if-ongoing", "--until", until]).status.code();
    assert_eq!([status("14:08"), status("14:12"), status("14:30")], [Some(4), Some(0), Some(4)]);

    // The status does not depend on a reader of the report.
    let (reader, writer) = std::io::pipe().unwrap();
    drop(reader);
    let mut command = Command::new(program::PATH);
    command.current_dir(&directory).args(["slow", "day.txt", "--fail-if-ongoing"]).stdout(writer);
    assert_eq!(command.status().unwrap().code(), Some(4));

    // From 14:25 on, Prometheus has only its own series.
    let text = std::fs::read_to_string(directory.path().join("day.txt")).unwrap();
    let blind = (START_S + 1_500).to_string();
    let is_kept = |line: &&str| line.starts_with("up{") || line.rsplit(' ').next() < Some(&*blind);
    let kept: Vec<&str> = text.lines().filter(is_kept).collect();
    std::fs::write(directory.path().join("day.txt"), kept.join("\n")).unwrap();
    assert_eq!(status("14:30"), Some(5));
}

#[test]
fn markdown_embeds_a_picture_of_the_whole_range() {
    let directory = day();
    let report =
        stdout(&directory, &["day.txt", "-f", "markdown", "-o", "incident.svg", "--at", "14:15"]);
    assert!(report.contains("](<incident.svg>)") && !report.contains("\\`"), "{report}");

    let svg = std::fs::read_to_string(directory.path().join("incident.svg")).unwrap();
    let (overview, detail) = svg.split_once(">whole").unwrap();
    assert!(["disk_sync", "runtime_stall"].iter().all(|label| overview.contains(label)));

    // Each member has a line and its key. That of the one at fault is in two parts.
    let lines =
        |paint: &str| detail.matches(&format!(r#"<polyline class="stroke-{paint}""#)).count();
    assert_eq!([lines("member1"), lines("member2"), lines("finding")], [2, 2, 3]);
}

#[test]
fn the_metrics_of_a_member_are_read_from_its_address() {
    let address =
        Server::start(|_, _| response(200, "etcd_server_slow_apply_total 3712\n")).address;

    let report = stdout(&tempfile::tempdir().unwrap(), &[&format!("{address}/metrics")]);
    expect!["metrics of ADDRESS: applies over 100 ms: 3712"]
        .assert_eq(&lines_with(&report.replace(&address.to_string(), "ADDRESS"), "3712"));
}

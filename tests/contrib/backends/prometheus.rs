//! `slow` on a real Prometheus.

use std::fmt::Write as _;
use std::io::Write as _;
use std::process::{Command, Output};

use raftlens_test_support::etcd_metrics::{Event, Fault, Recording, START_S};
use raftlens_test_support::http::{Server, response};
use raftlens_test_support::ports::reserved_address;
use raftlens_test_support::prometheus::Prometheus;
use raftlens_test_support::tikv_metrics::{self, HEALTHY, Store};
use serde_json::Value;

use crate::program;

const RANGE: [&str; 4] = ["--since", "2026-03-01T14:00:00Z", "--until", "14:30"];

fn slow(input: &str, arguments: &[&str]) -> Output {
    program::command(".").args(["slow", "--json", input]).args(arguments).output().unwrap()
}

fn report(input: &str, arguments: &[&str]) -> Value {
    let output = slow(input, arguments);
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    serde_json::from_slice(&output.stdout).unwrap()
}

/// Returns the kind and the first place of each finding.
fn findings(report: &Value) -> Vec<(&str, &str)> {
    let all = report["findings"].as_array().unwrap().iter();
    all.map(|found| {
        (found["kind"].as_str().unwrap(), found["at_fault"][0]["name"].as_str().unwrap_or(""))
    })
    .collect()
}

#[test]
#[ignore = "needs prometheus: make test-prometheus"]
fn every_form_of_url_finds_the_incident() {
    let directory = tempfile::tempdir().unwrap();
    let run = Recording { has_node_labels: false, ..Recording::new(Fault::Throttling) };
    let server = Prometheus::start(directory.path(), "{}", |out| run.write(out));
    let url = server.url();

    // The last two ranges lie within the fault, so that only the baseline shows a change.
    let graph =
        format!("{url}/graph?g0.expr=up&g0.range_input=5m&g0.end_input=2026-03-01%2014%3A20%3A00");
    let released = format!(
        r#"prometheus:{url}?start={}&end={}&match=job="db""#,
        START_S + 800,
        START_S + 1_200
    );
    let file = directory.path().join("samples.txt").display().to_string();
    for (input, arguments) in [(&url, &RANGE[..]), (&file, &[]), (&graph, &[]), (&released, &[])] {
        let report = report(input, arguments);
        assert_eq!(findings(&report), [("runtime_stall", "cp2")], "{input}");
        assert_eq!(report["findings"][0]["changes"][0]["before"], 0.0, "{input}");
    }

    let before_the_fault = report(&url, &["--since", "2026-03-01T14:00:00Z", "--until", "14:10"]);
    assert_eq!(findings(&before_the_fault), []);

    for (parameters, error) in
        [("end=2020-01-01T00:00:00Z", "no etcd or TiKV metrics"), ("match=job==", "parse error")]
    {
        let stderr =
            String::from_utf8(slow(&format!("prometheus:{url}?{parameters}"), &[]).stderr).unwrap();
        assert!(stderr.contains(error), "{stderr}");
    }
}

#[test]
#[ignore = "needs prometheus: make test-prometheus"]
fn clusters_in_one_job_are_reported_apart_with_valid_promql() {
    let directory = tempfile::tempdir().unwrap();
    let faults = [Fault::SlowDisk, Fault::MemberDown, Fault::None, Fault::LargeWrites];
    let server = Prometheus::start(directory.path(), "{}", |out| {
        (0..).zip(faults).try_for_each(|(subnet, fault)| {
            let text = Recording { subnet, ..Recording::new(fault) }.text();
            out.write_all(text.replace("cp", &format!("c{subnet}n")).as_bytes())
        })
    });

    let report = report(&server.url(), &RANGE);
    let mut found = findings(&report);
    found.sort_unstable();
    assert_eq!(found, [("disk_sync", "c0n2"), ("large_write", "c3n2"), ("member_down", "c1n2")]);

    let changes = report["findings"]
        .as_array()
        .unwrap()
        .iter()
        .flat_map(|found| found["changes"].as_array().unwrap());
    for query in changes.map(|change| change["query"].as_str().unwrap()) {
        let mut command = Command::new("promtool");
        command.args([
            "query",
            "instant",
            &format!("--time={}", START_S + 1_500),
            &server.url(),
            query,
        ]);
        let answer = command.output().unwrap();
        assert!(String::from_utf8_lossy(&answer.stdout).contains("=>"), "{query}: {answer:?}");
    }
}

#[test]
#[ignore = "needs prometheus: make test-prometheus"]
fn a_long_range_keeps_short_incidents_apart() {
    let event = |(index, fault): (u64, Fault)| {
        let start_s = 1_200 + 240 * index;
        Event { fault, member: 3, period_s: start_s..start_s + 90 }
    };
    let faults = [Fault::SlowDisk, Fault::Throttling, Fault::LargeWrites];
    let run = Recording {
        others: (0..).zip(faults).map(event).collect(),
        seconds: 2_400,
        ..Recording::new(Fault::None)
    };
    let directory = tempfile::tempdir().unwrap();
    let server = Prometheus::start(directory.path(), "{}", |out| run.write(out));

    // One step of this week is longer than the time from one incident to the next.
    let report = report(
        &server.url(),
        &["--since", "2026-02-25T00:00:00Z", "--until", "2026-03-04T00:00:00Z"],
    );
    let mut found = findings(&report);
    found.sort_unstable();
    assert_eq!(found, [("disk_sync", "cp3"), ("large_write", "cp3"), ("runtime_stall", "cp3")]);

    // The samples have only a few steps of this range, which ends 17 hours after the last.
    let weeks = ["--since", "2026-02-09T08:00:00Z", "--until", "2026-03-02T08:00:00Z"];
    let report = self::report(&server.url(), &weeks);
    let incidents = report["incidents"].as_array().unwrap();
    assert!(!incidents.is_empty(), "{report}");
    assert!(incidents.iter().all(|own| own["is_ongoing"] == false), "{incidents:?}");
}

#[test]
#[ignore = "needs prometheus: make test-prometheus"]
fn replicas_count_once_and_other_grpc_servers_are_no_members() {
    let text = Recording::new(Fault::Quota).text();
    let directory = tempfile::tempdir().unwrap();
    let server = Prometheus::start(directory.path(), "{}", |out| {
        for replica in 0..2 {
            out.write_all(
                text.replace("{job=", &format!("{{prometheus_replica=\"{replica}\",job="))
                    .as_bytes(),
            )?;
        }
        (0..250).try_for_each(|pod| {
            let labels =
                format!(r#"job="shop",instance="10.1.0.{pod}:90",grpc_service="shop.Cart""#);
            writeln!(out, "grpc_server_msg_received_total{{{labels}}} 1 {}", START_S + 900)
        })
    });

    let report = report(&server.url(), &RANGE);
    assert_eq!(findings(&report), [("out_of_space", "")]);
    assert_eq!(report["measured"].as_array().unwrap().len(), 3);
}

#[test]
fn a_server_that_demands_a_token_gets_the_variable_to_set() {
    let url = Server::start(|_, _| response("401 Unauthorized", "")).url + "/prometheus";

    let stderr = String::from_utf8(slow(&url, &[]).stderr).unwrap();
    assert!(stderr.contains("RAFTLENS_PROMETHEUS_HEADERS, as NAME=VALUE"), "{stderr}");
}

#[test]
#[ignore = "needs prometheus: make test-prometheus"]
fn a_partial_answer_is_reported_with_the_finding_on_tikv() {
    let mut samples = String::new();
    for (bound, slow) in [("0.01", 0), ("0.16", 0), ("0.64", 50), ("+Inf", 50)] {
        let name = "tikv_storage_engine_async_request_duration_seconds_bucket";
        let labels =
            format!(r#"instance="kv1:20180",type="snapshot_read_index_confirm",le="{bound}""#);
        for scrape in 0..100 {
            writeln!(
                samples,
                "{name}{{{labels}}} {} {}",
                1_000_000 + slow * scrape,
                START_S + 15 * scrape
            )
            .unwrap();
        }
    }

    // Nothing listens on the port of the remote storage.
    let closed = reserved_address();
    let config = format!("remote_read: [{{url: 'http://{closed}/read', read_recent: true}}]");
    let directory = tempfile::tempdir().unwrap();
    let server =
        Prometheus::start(directory.path(), &config, |out| out.write_all(samples.as_bytes()));

    let report = report(&server.url(), &RANGE);
    assert_eq!(findings(&report), [("quorum_slow", "kv1:20180")]);
    assert_eq!(report["log_findings"][0]["evidence"][0]["node"], "kv1:20180");
    assert!(report["input_limits"].to_string().contains("partial"), "{}", report["input_limits"]);
}

#[test]
fn the_newest_values_of_victoriametrics_are_not_asked_for() {
    let member = r#"{"metric":{"job":"etcd","instance":"cp1"},"value":[1,"1"]}"#;
    let body = format!(r#"{{"status":"success","data":{{"result":[{member}]}}}}"#);
    let server = Server::start(move |_, _| response("200 OK\r\nX-Server-Hostname: vm", &body));
    slow(&format!("prometheus:{}", server.url), &[]);

    // The search for members ends at the present.
    let requests: Vec<String> = server
        .requests()
        .into_iter()
        .map(|request| request.head + str::from_utf8(&request.body).unwrap())
        .collect();
    let first = |key: &str| -> u64 {
        let (_, rest) = requests.iter().find_map(|request| request.split_once(key)).unwrap();
        rest[..10].parse().unwrap()
    };

    // The range ends on the last step that is 30 s old, and its steps are 5 s.
    assert_eq!(first("&end="), (first("&time=") - 30) / 5 * 5);
}

#[test]
#[ignore = "needs prometheus: make test-prometheus"]
fn the_read_budget_of_tikv_is_in_the_json_and_in_the_picture() {
    let directory = tempfile::tempdir().unwrap();
    let slow_links = Store { read_index_share: 0.5, confirm_s: 0.03, ping_s: 0.03, ..HEALTHY };
    let text = tikv_metrics::recording(slow_links);
    let server = Prometheus::start(directory.path(), "{}", |out| out.write_all(text.as_bytes()));

    let picture = directory.path().join("read-path.svg");
    let options = ["--picture", "call-flow", "-o", picture.to_str().unwrap()];
    let report = report(&server.url(), &[RANGE, options].concat());
    assert_eq!(findings(&report), [("quorum_network", tikv_metrics::FAULTY)]);

    let stages = report["read_budgets"][0]["stages"].as_array().unwrap().iter();
    let grown: Vec<_> =
        stages.filter(|time| time["has_grown"] == true).map(|time| &time["stage"]).collect();
    assert_eq!(grown, ["confirm"]);

    let svg = std::fs::read_to_string(picture).unwrap();
    assert!(svg.contains("Peer::read_index") && svg.contains("→ 50% of reads"));
}

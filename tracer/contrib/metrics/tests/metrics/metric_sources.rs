//! Metrics as they are deployed and saved: replicas, load balancers, copied tables and spreadsheets.

use std::fmt::Write as _;

use expect_test::expect;
use raftlens_analysis::Options;
use raftlens_test_support::etcd_metrics::{Fault, Recording, START_S};
use raftlens_test_support::snapshot::lines_with;
use serde_json::json;

use super::time_series::{SECOND_NS, analyzed, analyzed_with, findings};

/// Returns an hour of an API server's samples. `scrape` gives the age of the process and its total
/// wait for etcd, in seconds.
fn api_server(labels: &str, scrape: impl Fn(u64) -> (u64, f64)) -> String {
    let mut text = String::new();
    for at_s in (0..3_600).step_by(15) {
        let ((age_s, waited_s), time) = (scrape(at_s), START_S + at_s);
        writeln!(text, "etcd_request_duration_seconds_count{{{labels}}} {} {time}", 30 * age_s)
            .unwrap();
        writeln!(text, "etcd_request_duration_seconds_sum{{{labels}}} {waited_s} {time}").unwrap();
        writeln!(text, "process_start_time_seconds{{{labels}}} {} {time}", time - age_s).unwrap();
    }
    text
}

#[test]
fn two_replicas_of_prometheus_count_once() {
    let text = Recording::new(Fault::Quota).text();
    let replica =
        |name: &str| text.replace("{job=", &format!("{{prometheus_replica=\"{name}\",job="));

    assert_eq!(
        analyzed(&[&(replica("0") + &replica("1"))]).to_string(),
        analyzed(&[&text]).to_string()
    );
}

#[test]
fn servers_behind_one_address_have_not_restarted() {
    let text = api_server(r#"job="apiserver",instance="20.0.0.1:443""#, |at_s| {
        let age_s = at_s + if at_s % 105 < 45 { 86_400 } else { 250_000 };
        (age_s, age_s as f64 * 0.15)
    });
    let analysis = analyzed(&[&text]);

    assert_eq!(findings(&analysis), [], "{analysis}");
    expect!["note: several servers answer at 20.0.0.1:443, so its rates are unknown and its counts are too low;"].assert_eq(&lines_with(&analysis.to_string(), "at 20.0.0.1:443"));
}

#[test]
fn one_process_on_two_ports_is_one_member() {
    let scrape = |at_s: u64| {
        (
            86_400 + at_s,
            (86_400 + at_s) as f64 * 0.2 + (at_s.clamp(2_400, 2_820) - 2_400) as f64 * 12.0,
        )
    };
    let text =
        api_server(r#"job="apiserver",namespace="default",instance="10.0.0.1:6443""#, scrape)
            + &api_server(
                r#"job="kubelet",namespace="kube-system",instance="10.0.0.1:10250""#,
                scrape,
            );

    assert_eq!(findings(&analyzed(&[&text])), [("quorum_slow", String::new())]);
}

#[test]
fn a_partial_answer_of_victoriametrics_is_reported() {
    let values = json!([[START_S, "1"], [START_S + 15, "1"]]);
    let result = json!([{"metric": {"__name__": "etcd_server_has_leader"}, "values": values}]);
    let response = json!({"status": "success", "isPartial": true, "data": {"resultType": "matrix", "result": result}});

    assert!(analyzed(&[&response.to_string()]).to_string().contains("partial"));
}

#[test]
fn a_copied_table_and_a_diagnosis_report_name_the_member() {
    let query = "histogram_quantile(0.99, rate(etcd_disk_wal_fsync_duration_seconds_bucket[5m]))";
    for separator in [" | ", "\t", "\n"] {
        let table = format!(
            "{query}\n{{instance=\"a:2381\"}}{separator}0.003\n{{instance=\"b:2381\"}}{separator}0.09\n"
        );
        assert_eq!(findings(&analyzed(&[&table])), [("disk_sync", "b:2381".to_owned())], "{table}");
    }

    let member = |host: &str, fast: u64| {
        let bucket = |(bound, count)| {
            format!("etcd_disk_wal_fsync_duration_seconds_bucket{{le=\"{bound}\"}} {count}")
        };
        let buckets = [("0.004", fast), ("0.064", 900), ("+Inf", 900)].map(bucket);
        json!({"endpoint": format!("http://{host}:2379"), "metrics": {"fsync": buckets}})
    };
    let report = json!({"results": [{"endpointMetricsList": [member("a", 900), member("b", 10)]}]});
    assert_eq!(
        findings(&analyzed(&[&format!("{report:#}")])),
        [("disk_sync", "b:2379".to_owned())]
    );
}

/// Returns an hour of a panel, with `high` from minute 25 to 40.
fn panel(header: &str, row: impl Fn(&str, &str) -> String, [low, high]: [&str; 2]) -> String {
    let value = |minute| if (25..40).contains(&minute) { high } else { low };
    let rows = (0..60).map(|minute| row(&format!("14:{minute:02}"), value(minute)) + "\n");
    format!("{header}\n{}", rows.collect::<String>())
}

#[test]
fn a_panel_keeps_its_units_and_survives_a_spreadsheet() {
    let plain = |time: &str, value: &str| format!("2026-03-17 {time}:00,{value}");
    let (title, milliseconds) = ("Time,etcd-1 WAL fsync", ["4 ms", "90 ms"]);
    let expected_ns = (START_S + 16 * 86_400 + 24 * 60) * SECOND_NS;

    for text in [
        panel("Time,etcd-1 traffic", plain, ["900 kB/s", "45 MB/s"]),
        panel("Time,etcd-1 keys", plain, ["800 K", "6.5 Mil"]),
        panel("Disk sync,\n,\nTIME,etcd-1 WAL fsync", plain, milliseconds),
        panel(title, |time, value| format!("3/17/2026 {time},{value}"), milliseconds),
        panel(
            "etcd-1 WAL fsync;Time",
            |time, value| format!("{value};17.03.2026 {time}"),
            ["4,1 ms", "90,5 ms"],
        ),
    ] {
        let analysis = analyzed(&[&text]);
        assert_eq!(analysis.report().findings[0].windows_ns[0].start, expected_ns, "{text}");
        assert!(analysis.warnings().is_empty(), "{:?}", analysis.warnings());
    }

    let ambiguous = analyzed(&[&panel(
        title,
        |time, value| format!("03/04/2026 {time},{value}"),
        milliseconds,
    )]);
    expect![[r#"file0: the format of `Time` is ambiguous: values such as "03/04/2026 14:00" were read with the day first; if that is wrong, export numbers as 1255.5 and dates as 2026-12-31"#]].assert_eq(&ambiguous.warnings().join("\n"));
    let mixed = analyzed(&[&panel("Time,etcd-1 load", plain, ["9 wps", "45 rps"])]);
    assert!(mixed.to_string().contains("mixes the units"), "{mixed}");
}

#[test]
fn a_computed_series_does_not_hide_the_raw_ones_of_its_target() {
    let sample = |name: &str, le: &str, value: &str| {
        let labels = json!({"__name__": name, "job": "etcd", "instance": "cp1:2381", "le": le});
        json!({"metric": labels, "value": [START_S, value]})
    };
    let fsyncs = "etcd_disk_wal_fsync_duration_seconds_bucket";
    let result = [
        sample(fsyncs, "0.128", "36000"),
        sample(fsyncs, "+Inf", "40000"),
        json!({"metric": {"job": "etcd", "instance": "cp1:2381"}, "value": [START_S, "1"]}),
    ];
    let response = json!({"status": "success", "data": {"resultType": "vector", "result": result}});

    let analysis = analyzed(&[&response.to_string()]);
    assert_eq!(findings(&analysis), [("disk_sync", "cp1:2381".to_owned())], "{analysis}");
}

#[test]
fn a_leader_without_peers_is_a_cluster_of_its_own() {
    let three = Recording::new(Fault::None);
    let one = Recording { members: 1, subnet: three.subnet + 1, ..three.clone() };
    let alone = one.text().replace("cp1", "events");

    let text = analyzed(&[&three.text(), &alone]).to_string();
    assert!(text.contains("3 members") && !text.contains("4 members"), "{text}");
}

#[test]
fn steps_of_several_minutes_get_a_note() {
    let notes = |scrape_s| {
        let run = Recording { scrape_s, ..Recording::new(Fault::None) };
        analyzed(&[&run.text()]).logs().unwrap().clusters[0].notes.join("\n")
    };
    expect!["samples are up to 300 s apart, so short faults may be merged or missed; query a shorter range to be sure"].assert_eq(&notes(300));
    assert_eq!(notes(60), "");
}

#[test]
fn the_query_of_a_raft_timer_fits_every_program_that_embeds_hashicorp_raft() {
    let mut text = String::new();
    for at_s in (0..1_800_u64).step_by(15) {
        let (sum_ms, time) = (20 * at_s + 800 * at_s.saturating_sub(1_200), START_S + at_s);
        let name = "nomad_raft_leader_dispatchLog";
        writeln!(text, r#"{name}_sum{{instance="a:4646"}} {sum_ms} {time}"#).unwrap();
        writeln!(text, r#"{name}_count{{instance="a:4646"}} {} {time}"#, 10 * at_s).unwrap();
    }

    let analysis = analyzed(&[&text]);
    let query = &analysis.report().findings[0].store().changes[0].query;
    assert!(query.contains(r#"__name__=~".+_raft_leader_dispatchLog_sum""#), "{query}");
}

#[test]
fn a_threshold_is_refused_also_if_metrics_have_no_finding() {
    let mut options = Options::default();
    options.threshold_ns = Some(SECOND_NS);

    let analysis = analyzed_with(&[&Recording::new(Fault::None).text()], &options);
    expect!["--threshold does not apply to metrics, or to events without a duration"]
        .assert_eq(&analysis.refused_options()[0]);
}

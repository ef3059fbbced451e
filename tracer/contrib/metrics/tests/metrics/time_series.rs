//! Incidents in metrics with time.

use std::fmt::Write as _;
use std::io::Cursor;

use raftlens_analysis::{Analysis, Cause, Confidence, Finding, Input, Moment, Options, analyze};
use raftlens_test_support::etcd_metrics::{Fault, Recording, START_S};
use serde_json::json;

pub(super) const SECOND_NS: u64 = 1_000_000_000;
/// Each fault with the kind and the places of its finding.
pub(super) const EXPECTED: [(Fault, &str, &str); 13] = [
    (Fault::Throttling, "runtime_stall", "cp2"),
    (Fault::SlowDisk, "disk_sync", "cp2"),
    (Fault::DiskContention, "disk_contention", "cp2"),
    (Fault::LargeWrites, "large_write", "cp2"),
    (Fault::WriteFlood, "request_rate", "cp2"),
    (Fault::PacketLoss, "packet_loss", "cp2"),
    (Fault::Delay, "quorum_network", "cp2"),
    (Fault::Pauses, "runtime_stall", "cp2"),
    (Fault::MemberDown, "member_down", "cp2"),
    (Fault::Quota, "out_of_space", ""),
    (Fault::MemoryLimit, "memory_pressure", "cp2"),
    (Fault::TxnConflicts, "txn_conflicts", "cp2"),
    (Fault::Unexplained, "unknown", "cp2"),
];

pub(super) fn analyzed_with(files: &[&str], options: &Options) -> Analysis {
    let input = |(at, text): (usize, &&str)| {
        Input::Reader(format!("file{at}"), Box::new(Cursor::new(text.to_string())))
    };
    analyze(files.iter().enumerate().map(input).collect::<Vec<_>>(), options).unwrap()
}

pub(super) fn analyzed(files: &[&str]) -> Analysis {
    analyzed_with(files, &Options::default())
}

/// Returns the kind and the places of each finding.
pub(super) fn findings(analysis: &Analysis) -> Vec<(&str, String)> {
    let places = |finding: &Finding| {
        finding.at_fault.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ")
    };
    analysis
        .report()
        .findings
        .iter()
        .map(|finding| (finding.kind.as_str(), places(finding)))
        .collect()
}

pub(super) fn keep(text: &str, is_kept: impl Fn(&str) -> bool) -> String {
    text.split_inclusive('\n').filter(|line| is_kept(line)).collect()
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn each_fault_is_one_finding_whatever_the_labels_and_the_scrape_interval_long_test() {
    for (seed, (fault, kind, place)) in (1..).zip(EXPECTED) {
        for (scrape_s, has_node_labels) in [(30, true), (60, false)] {
            let run = Recording { scrape_s, has_node_labels, seed, ..Recording::new(fault) };
            let analysis = analyzed(&[&run.text()]);
            assert_eq!(findings(&analysis), [(kind, place.to_owned())], "{run:?}\n{analysis}");

            let window = &analysis.report().findings[0].windows_ns[0];
            for (found_ns, true_s) in
                [(window.start, run.fault_s.start), (window.end, run.fault_s.end)]
            {
                assert!(
                    (found_ns / SECOND_NS - START_S).abs_diff(true_s) <= scrape_s,
                    "{run:?}\n{analysis}"
                );
            }
        }
    }
}

#[test]
fn a_healthy_cluster_has_three_members_and_no_finding() {
    let text = analyzed(&[&Recording::new(Fault::None).text()]).to_string();
    assert!(
        text.starts_with("etcd, 3 members") && text.contains("0 failed   no findings"),
        "{text}"
    );
}

#[test]
fn the_table_has_the_cause_first_and_says_why_an_fsync_is_a_symptom() {
    let analysis = analyzed(&[&Recording::new(Fault::Throttling).text()]);
    let changes = &analysis.report().findings[0].store().changes;

    let causes: Vec<_> =
        changes.iter().take_while(|change| change.is_cause).map(|change| &*change.signal).collect();
    assert_eq!(causes, ["CPU periods throttled", "CPU limit"]);
    assert_eq!(
        (changes[1].before, changes[1].unit.format(changes[1].during)),
        (Some(2.0), "0.035 cores".to_owned())
    );

    let fsync = changes.iter().find(|change| change.signal == "WAL fsync, mean").unwrap();
    assert!(
        fsync.member == "cp2" && fsync.remark.as_ref().unwrap().contains("device"),
        "{fsync:?}"
    );
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn missing_metrics_make_an_answer_vaguer_and_never_confidently_wrong_long_test() {
    for (fault, kind, _) in EXPECTED {
        let text = Recording { scrape_s: 60, ..Recording::new(fault) }.text();
        for missing in
            [&["node_"][..], &["grpc_server_handling"], &["node_", "container_", "grpc_"]]
        {
            let analysis = analyzed(&[&keep(&text, |line| {
                !missing.iter().any(|start| line.starts_with(start))
            })]);
            let confirmed = analysis
                .report()
                .findings
                .iter()
                .filter(|found| found.confidence == Confidence::Confirmed);
            assert!(
                confirmed.into_iter().all(|found| found.kind.as_str() == kind),
                "{fault:?} without {missing:?}\n{analysis}"
            );
        }
    }

    let analysis = analyzed(&[&keep(&Recording::new(Fault::SlowDisk).text(), |line| {
        !line.starts_with("node_")
    })]);
    let first = &analysis.report().findings[0];
    assert_eq!((first.cause, first.confidence), (Some(Cause::DiskSync), Confidence::Likely));
}

#[test]
fn a_fault_without_a_baseline_is_found_and_does_not_hide_another() {
    let standing = Recording { fault_s: 0..9_999, ..Recording::new(Fault::MemberDown) }.text();
    let of_peers = keep(&standing, |line| {
        line.starts_with("etcd_network_active_peers") || line.starts_with("up")
    });
    let passing = Recording::new(Fault::Quota).text();
    let others = keep(&passing, |line| {
        !line.starts_with("etcd_network_active_peers") && !line.starts_with("up")
    });

    let analysis = analyzed(&[&(of_peers + &others)]);
    assert_eq!(
        findings(&analysis),
        [("member_down", "cp2".to_owned()), ("out_of_space", String::new())],
        "{analysis}"
    );
}

#[test]
fn one_file_per_exporter_gives_the_same_findings_and_a_period_selects_them() {
    let text = Recording { has_node_labels: false, ..Recording::new(Fault::SlowDisk) }.text();
    let files = ["node_", "container_"].map(|start| keep(&text, |line| line.starts_with(start)));
    let own = keep(&text, |line| !line.starts_with("node_") && !line.starts_with("container_"));
    assert_eq!(analyzed(&[&files[0], &own, &files[1]]).to_string(), analyzed(&[&text]).to_string());

    let mut options = Options::default();
    options.since = Some(Moment::At((START_S + 1_500) * SECOND_NS));
    assert_eq!(findings(&analyzed_with(&[&text], &options)), []);
}

#[test]
fn logged_symptoms_join_the_cause_that_metrics_measured() {
    let mut log = String::new();
    let line = |fields: &str| {
        format!(r#"{{"level":"warn","caller":"etcdserver/util.go:170",{fields}}}"#) + "\n"
    };
    for minute in 13..20 {
        let ts = format!(r#""ts":"2026-03-01T14:{minute}:00.000Z""#);
        log += &line(&format!(r#"{ts},"msg":"raft.node: 00ab2 elected leader 00ab2 at term 2""#));
        log += &line(&format!(
            r#"{ts},"msg":"slow fdatasync","took":"1.2s","expected-duration":"1s""#
        ));
        log += &line(&format!(
            r#"{ts},"msg":"apply request took too long","took":"1.1s","prefix":"read-only range ","request":"key:\"/a\" ","response":"range_response_count:1 size:40""#
        ));
    }
    assert_eq!(analyzed(&[&log]).report().findings[0].cause, Some(Cause::DiskSync));

    let analysis = analyzed(&[&log, &Recording::new(Fault::Throttling).text()]);
    let [finding] = &analysis.report().findings[..] else { panic!("{analysis}") };
    assert_eq!(
        (finding.cause, finding.impact.affected),
        (Some(Cause::RuntimeStall), 7),
        "{analysis}"
    );
    assert!(
        finding.store().cited.iter().any(|line| line.text.contains("slow fsync")),
        "{analysis}"
    );
}

#[test]
fn two_dumps_are_compared_like_time_series() {
    let text = Recording::new(Fault::LargeWrites).text();
    let dump = |second: u64| {
        let at = format!(" {}", START_S + second);
        let own = text
            .lines()
            .filter(|line| line.contains("10.0.0.2:2381"))
            .filter_map(|line| line.strip_suffix(&at));
        own.fold("# TYPE up gauge\n".to_owned(), |dump, line| dump + line + "\n")
    };

    let analysis = analyzed(&[&dump(902), &dump(722)]);
    assert_eq!(findings(&analysis), [("large_write", "10.0.0.2:2381".to_owned())], "{analysis}");
}

#[test]
fn saved_queries_and_panels_name_the_member_that_rose() {
    let value = |member: u64, step: u64| if member == 2 && step >= 10 { 0.09 } else { 0.003 };
    let series = |member: u64| {
        let values: Vec<_> = (0..20)
            .map(|step| json!([START_S + 30 * step, value(member, step).to_string()]))
            .collect();
        json!({"metric": {"instance": format!("db{member}:2381")}, "values": values})
    };
    let response = json!({"status": "success", "data": {"resultType": "matrix", "result": [series(1), series(2)]}});
    assert_eq!(
        findings(&analyzed(&[&format!("{response:#}")])),
        [("unknown", "db2:2381".to_owned())]
    );

    let mut panel = "sep=;\n\"Time\";\"WAL fsync db1:2381\";\"WAL fsync db2:2381\"\n".to_owned();
    for step in 0..20 {
        writeln!(
            panel,
            "{};{} ms;{} ms",
            (START_S + 30 * step) * 1_000,
            value(1, step) * 1e3,
            value(2, step) * 1e3
        )
        .unwrap();
    }
    assert_eq!(findings(&analyzed(&[&panel])), [("disk_sync", "db2:2381".to_owned())]);
}

#[test]
fn a_slow_async_snapshot_is_followed_to_its_stage() {
    let stages = [
        ("snapshot_read_index_propose_wait", "poller_busy"),
        ("snapshot_read_index_confirm", "quorum_slow"),
        ("snapshot_local_read", "engine_snapshot"),
    ];
    for (slow, kind) in stages {
        let mut text = String::new();
        for stage in stages.map(|(stage, _)| stage).into_iter().chain(["snapshot"]) {
            let name = "tikv_storage_engine_async_request_duration_seconds";
            let labels = format!(r#"instance="kv1:20180",type="{stage}""#);
            for step in 0..40_u64 {
                let slow_steps =
                    if [slow, "snapshot"].contains(&stage) { step.saturating_sub(30) } else { 0 };
                let (sum, time) =
                    (step as f64 * 0.5 + slow_steps as f64 * 30.0, START_S + 15 * step);
                writeln!(
                    text,
                    "{name}_count{{{labels}}} {} {time}\n{name}_sum{{{labels}}} {sum} {time}",
                    step * 1_000
                )
                .unwrap();
            }
        }
        assert_eq!(findings(&analyzed(&[&text])), [(kind, "kv1:20180".to_owned())], "{slow}");
    }
}

#[test]
fn an_api_server_that_waits_for_etcd_dates_its_incident_and_is_no_second_finding() {
    let etcd = keep(&Recording::new(Fault::SlowDisk).text(), |line| {
        !line.starts_with("grpc_server_handling")
    });
    let mut api_server = String::new();
    for step in 0..120_u64 {
        let (sum, time) =
            (step as f64 * 2.0 + (step.clamp(48, 88) - 48) as f64 * 80.0, START_S + 15 * step);
        let (name, labels) =
            ("etcd_request_duration_seconds", r#"job="api",instance="10.0.0.1:6443""#);
        writeln!(
            api_server,
            "{name}_count{{{labels}}} {} {time}\n{name}_sum{{{labels}}} {sum} {time}",
            step * 1_000
        )
        .unwrap();
    }

    assert_eq!(findings(&analyzed(&[&api_server])), [("quorum_slow", String::new())]);
    assert_eq!(findings(&analyzed(&[&api_server, &etcd])), [("disk_sync", "cp2".to_owned())]);
}

#[test]
fn members_whose_disks_are_alike_are_blamed_alike() {
    let name = "etcd_disk_wal_fsync_duration_seconds";
    let recording = |rise_s: f64| {
        let mut text = String::new();
        for (member, share) in [("cp1", 1.0), ("cp2", 0.93), ("cp3", 0.86)] {
            for at_s in (0..1_800_u64).step_by(15) {
                let slow_s = at_s.clamp(900, 1_200) - 900;
                let sum_s = 100.0 * (at_s as f64 * 0.002 + slow_s as f64 * rise_s * share);
                let (labels, time) = (format!("{{instance=\"{member}\"}}"), START_S + at_s);
                writeln!(text, "{name}_sum{labels} {sum_s} {time}").unwrap();
                writeln!(text, "{name}_count{labels} {} {time}", 100 * at_s).unwrap();
            }
        }
        text
    };

    // The rises cross every threshold in steps smaller than the members' differences.
    let mut blamed = Vec::new();
    for step in 0..30 {
        let analysis = analyzed(&[&recording(0.003 * 1.1_f64.powi(step))]);
        blamed.extend(findings(&analysis).into_iter().map(|(_, places)| places));
    }
    blamed.dedup();
    assert_eq!(blamed, ["cp1, cp2, cp3"]);
}

#[test]
fn packet_loss_lies_with_the_member_whose_links_are_slow_and_not_with_the_busiest() {
    let with_busy_leader = |line: &str| {
        let is_segments = line.starts_with("node_netstat_Tcp_") && line.contains(r#"node="cp1""#);
        match line.split(' ').collect::<Vec<_>>()[..] {
            [series, count, time] if is_segments => {
                format!("{series} {} {time}\n", count.parse::<f64>().unwrap() * 10.0)
            }
            _ => format!("{line}\n"),
        }
    };
    let plain = Recording::new(Fault::PacketLoss).text();
    let text: String = plain.lines().map(with_busy_leader).collect();

    assert!(text != plain);
    assert_eq!(findings(&analyzed(&[&text])), [("packet_loss", "cp2".to_owned())]);
}

#[test]
fn a_row_of_several_links_counts_links_and_not_members() {
    let text =
        analyzed(&[&Recording { members: 5, ..Recording::new(Fault::Delay) }.text()]).to_string();

    let row = text.lines().find(|line| line.starts_with("  round trip to")).unwrap();
    assert!(row.contains("(+7 links)"), "{text}");
}

#[test]
fn each_group_of_many_dumps_names_and_cites_its_own_members() {
    let name = "etcd_disk_wal_fsync_duration_seconds";
    let buckets = [("0.008", 0), ("0.032", 5_000), ("+Inf", 5_000)];
    let lines = buckets.map(|(bound, count)| format!("{name}_bucket{{le=\"{bound}\"}} {count}\n"));
    let dump = format!("{}{name}_sum 100\n{name}_count 5000\n", lines.concat());

    let analysis = analyzed(&[dump.as_str(); 210]);
    let (report, [first, second]) = (analysis.to_string(), &analysis.report().findings[..]) else {
        panic!("{analysis}")
    };
    assert!(!report.contains("all members"), "{report}");
    for finding in [first, second] {
        let cited = finding.store().cited[0].node.name.to_string();
        assert!(finding.at_fault.iter().any(|place| place.to_string() == cited), "{report}");
        assert!(report.contains(&finding.headline), "{report}");
    }
    assert!(report.contains(&first.store().cited[0].to_string()), "{report}");
}

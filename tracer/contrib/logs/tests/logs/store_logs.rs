//! Verdicts from etcd logs do not depend on line prefixes, or on how the log is split into files.
//!
//! The logs in `tests/store_logs/` are excerpts from runs of `make test-etcd`. Each directory is named after
//! the etcd version and the injected fault.

use std::fs;
use std::path::Path;

use raftlens_analysis::Options;
use raftlens_analysis::internal::analysis::Pipeline;
use raftlens_analysis::internal::detect::Totals;
use raftlens_analysis::internal::show::causes::NOT_LOGGED;
use raftlens_formats::internal::format;
use raftlens_logs::readers::name_file;
use raftlens_logs::rules::cluster::Logs;

/// The display name of the input kind.
const LOG: &str = "the log of a store";

/// The expected cause, by directory. Where no line shows it, that is only where the reads waited.
const INJECTED_FAULTS: &[(&str, Option<&str>)] = &[
    ("3.4-text-slow-disk", Some("disk_sync")),
    ("3.4-text-leader-stops", Some("quorum_slow")),
    ("3.4-text-reader-stops", Some("runtime_stall")),
    ("3.4-text-leader-dies", Some("leader_change")),
    ("3.4-json-network", Some("quorum_slow")),
    ("3.4-json-commit", Some("engine")),
    ("3.5-disk-until-election", Some("disk_sync")),
    ("3.5-nothing", None),
    ("3.5-leader-dies", Some("leader_change")),
    ("3.6-slow-disk", Some("disk_sync")),
    ("3.6-behind", Some("apply_lag_replica")),
    ("3.6-reader-stops", Some("runtime_stall")),
];

fn logs(directory: &str) -> Vec<(String, String)> {
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/store_logs").join(directory);
    let name = |number| format!("n{number}.log");
    let read = |name: String| (name.clone(), fs::read_to_string(directory.join(name)).unwrap());
    (1..4).map(name).map(read).collect()
}

fn explain<'a>(logs: impl IntoIterator<Item = (&'a str, &'a str)>) -> Totals {
    let mut pipeline = Pipeline::new(&Options::embedded());
    for (name, text) in logs {
        let stream = format::stream(text.as_bytes()).unwrap();
        assert_eq!(stream.kind(), LOG);
        for batch in stream {
            let mut batch = batch.unwrap();
            name_file(&mut batch, name);
            pipeline.add(batch);
        }
    }
    pipeline.finish()
}

fn each(logs: &[(String, String)]) -> impl Iterator<Item = (&str, &str)> {
    logs.iter().map(|(name, text)| (&**name, &**text))
}

/// The cause that most of the time went to.
fn cause(explained: &Totals) -> Option<String> {
    explained.reads.groups().first().map(|(name, _)| (*name).to_owned())
}

#[test]
fn the_injected_fault_is_found() {
    for (directory, expected) in INJECTED_FAULTS {
        let explained = explain(each(&logs(directory)));
        assert_eq!(cause(&explained).as_deref(), *expected, "{directory}");
        for (_, group) in explained.reads.groups() {
            let reported = &group.slowest[0];
            assert!(!reported.verdict.evidence.is_empty(), "{directory}");
            assert!(
                reported.verdict.evidence[0].contains(".log:"),
                "{:?}",
                reported.verdict.evidence
            );
        }
    }
}

#[test]
fn an_injected_fault_that_no_line_shows_gets_no_cause() {
    for directory in ["3.4-text-leader-stops", "3.4-json-network", "3.4-json-commit"] {
        let explained = explain(each(&logs(directory)));
        let verdict = &explained.reads.groups()[0].1.slowest[0].verdict;
        assert!(verdict.headline.ends_with(NOT_LOGGED), "{}", verdict.headline);
        assert!(!verdict.evidence.join("\n").contains("possible: "), "{directory}");
    }
}

/// A hashicorp/raft leader logs the same in both cases: it lost all peers at once.
#[test]
fn a_paused_leader_is_not_a_network_partition() {
    let dirs = [("raft-leader-stops", "runtime_stall"), ("raft-network-cut", "quorum_network")];
    for (directory, expected) in dirs {
        let explained = explain(each(&logs(directory)));
        assert_eq!(cause(&explained).as_deref(), Some(expected), "{directory}");
    }
}

/// Wraps each line in an envelope.
fn wrapped(
    logs: &[(String, String)],
    wrap: impl Fn(&str, &str) -> String,
) -> Vec<(String, String)> {
    let each = |(name, text): &(String, String)| {
        let node = name.trim_end_matches(".log");
        let lines: Vec<String> = text.lines().map(|line| wrap(node, line)).collect();
        (name.clone(), lines.join("\n"))
    };
    logs.iter().map(each).collect()
}

fn in_json(line: &str) -> String {
    serde_json::to_string(line).unwrap()
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn log_envelopes_do_not_change_the_result_long_test() {
    let journald = |node: &str, line: &str| format!("Dec 18 03:40:00 {node} etcd[812]: {line}");
    let containerd =
        |_: &str, line: &str| format!("2026-12-18T03:40:00.111222333Z stderr F {line}");
    let kubectl = |_: &str, line: &str| format!("2026-12-18T03:40:00.111222333Z {line}");
    let docker = |_: &str, line: &str| {
        let log = in_json(&format!("{line}\n"));
        format!(r#"{{"log":{log},"stream":"stderr","time":"2026-12-18T03:40:00.1Z"}}"#)
    };
    let journald_json = |node: &str, line: &str| {
        let message = in_json(line);
        format!(
            r#"{{"_HOSTNAME":"{node}","MESSAGE":{message},"__REALTIME_TIMESTAMP":"1766029200000000"}}"#
        )
    };
    let mixed = |node: &str, line: &str| match line.len() % 3 {
        0 => format!("{}\nDec 18 03:40:00 {node} ovs[1]: 3 events", journald(node, line)),
        1 => journald(node, line),
        _ => format!("Dec 18 03:40:00 {node} kernel: nothing\n{}", journald(node, line)),
    };
    // A concatenated file, in which only some lines name their source.
    let together = |node: &str, line: &str| match line.len() % 3 {
        0 => journald(node, line),
        1 => containerd(node, line),
        _ => docker(node, line),
    };
    // The API server's lines between those of etcd; the first one is a JSON record.
    let klog = |_: &str, line: &str| {
        format!(
            "{line}\nI1218 03:40:00.123456       1 httplog.go:132] \"HTTP\" verb=\"GET\" resp=200"
        )
    };
    type Wrap<'a> = &'a dyn Fn(&str, &str) -> String;
    let wraps: [Wrap<'_>; 8] =
        [&journald, &containerd, &kubectl, &docker, &journald_json, &mixed, &together, &klog];
    for (directory, expected) in INJECTED_FAULTS {
        let plain = logs(directory);
        let count = explain(each(&plain)).reads.count();
        for (at, wrap) in wraps.iter().enumerate() {
            let explained = explain(each(&wrapped(&plain, wrap)));
            assert_eq!(cause(&explained).as_deref(), *expected, "{directory}, wrap {at}");
            assert_eq!(explained.reads.count(), count, "{directory}, wrap {at}");
        }
    }
}

#[test]
fn one_file_may_hold_all_nodes() {
    for (directory, expected) in INJECTED_FAULTS {
        let prefixed =
            wrapped(&logs(directory), |node, line| format!("[pod/etcd-{node}/etcd] {line}"));
        let all: Vec<_> = prefixed.iter().map(|(_, text)| text.trim_end()).collect();
        let explained = explain([("all.log", &*all.join("\n"))]);
        assert_eq!(cause(&explained).as_deref(), *expected, "{directory}");
    }
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn a_file_may_begin_and_end_anywhere_long_test() {
    for (directory, _) in INJECTED_FAULTS {
        for (name, text) in logs(directory) {
            let step = text.len() / 40 + 1;
            for cut in (0..text.len()).step_by(step).filter(|cut| text.is_char_boundary(*cut)) {
                for part in [&text[..cut], &text[cut..]] {
                    let Ok(stream) = format::stream(part.as_bytes()) else { continue };
                    if stream.kind() == LOG {
                        assert!(
                            stream.into_iter().all(|batch| batch.is_ok()),
                            "{directory}/{name}"
                        );
                    }
                }
            }
        }
    }
}

#[test]
fn clock_skew_is_corrected() {
    // Moves the log of one node by an hour.
    let mut found = 0;
    for (directory, expected) in
        INJECTED_FAULTS.iter().filter(|(_, cause)| matches!(cause, Some("disk_sync" | "engine")))
    {
        let mut logs = logs(directory);
        for (_, text) in logs.iter_mut().take(1) {
            for (before, after) in
                [("T03:", "T04:"), ("-18 03:", "-18 04:"), ("/18 03:", "/18 04:")]
            {
                *text = text.replace(before, after);
            }
        }
        let explained = explain(each(&logs));
        found += usize::from(!Logs::of(&explained.reads.logs).clock_lines().is_empty());
        assert_eq!(cause(&explained).as_deref(), *expected, "{directory}");
    }
    assert!(found > 0);
}

#[test]
fn line_ends_ansi_colors_and_no_break_spaces_are_ignored() {
    let spans = |text: &str| format::read(text.as_bytes()).unwrap().traces.spans;
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests");
    for name in [
        "store_logs/3.4-text-slow-disk/n1.log",
        "store_logs/3.6-slow-disk/n1.log",
        "tidb_logs/locks.log",
    ] {
        // Longer than one chunk.
        let text = fs::read_to_string(directory.join(name)).unwrap();
        let text = text.repeat(1 + (140 << 10) / text.len());
        let expected = spans(&text);
        assert!(!expected.is_empty(), "{name}");
        for (plain, other) in [("\n", "\r"), ("\n", "\r\n"), (" ", "\u{a0}"), (" ", "\x1b[0;33m ")]
        {
            assert!(spans(&text.replace(plain, other)) == expected, "{name} with {other:?}");
        }
    }
}

#[test]
fn a_title_may_precede_the_csv_header() {
    let row = |line: &str| format!("n7,\"{}\"\n", line.replace('"', "\"\""));
    let rows: String = logs("3.4-text-slow-disk")[0].1.lines().map(row).collect();
    let nodes =
        |above: &str| format::read(format!("{above}\n{rows}").as_bytes()).unwrap().traces.resources;
    assert_ne!(nodes("host,message"), nodes(""));
    assert_eq!(nodes("Found on Monday\n\nhost,message,"), nodes("host,message"));
}

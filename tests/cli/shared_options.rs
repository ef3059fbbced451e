//! Sibling subcommands take the same options, with the same effect.

use std::cmp::Ordering;

use expect_test::expect;
use raftlens_test_support::workload::{Fault, Workload};
use raftlens_tracer::format::Format;

use crate::sandbox::Sandbox;

const HEADER: &str = "trace_id,span_id,service,name,start_time,duration_ms\n";
const CART: &str =
    "aaaa0000000000000000000000000001,0000000000000001,shop,cart,2026-05-01T10:00:00Z,9\n";
const PAY: &str =
    "bbbb0000000000000000000000000002,0000000000000002,bank,pay,2026-05-01T10:00:01Z,5\n";

/// The subcommands that print a report.
const REPORTS: [&[&str]; 4] = [
    &["slow", "slow.jsonl"],
    &["explain", "slow.jsonl"],
    &["diff", "healthy.jsonl", "slow.jsonl"],
    &["check", "--trace", "slow.jsonl"],
];

fn inputs() -> Sandbox {
    let sandbox = Sandbox::new();
    for (name, fault) in [("healthy.jsonl", Fault::None), ("slow.jsonl", Fault::SlowTenant)] {
        let workload = Workload {
            seed: 1,
            requests: 200,
            services: 3,
            operations: 4,
            has_fan_out: false,
            fault,
        };
        sandbox.write(name, &workload.traces(), Format::OtlpJsonLines);
    }
    sandbox.write_text("cart.csv", &[HEADER, CART].concat());
    sandbox.write_text("both.csv", &[HEADER, CART, PAY].concat());
    sandbox
}

#[test]
#[ignore = "medium: slow without optimization"]
fn every_report_has_markdown_color_and_verbose_forms_medium_test() {
    let sandbox = inputs();
    for command in REPORTS {
        // The two runs differ.
        let status = i32::from(command[0] == "diff");
        let print = |options: &[&str]| {
            let output = sandbox.command(&[command, options].concat()).output().unwrap();
            assert_eq!(output.status.code(), Some(status), "{command:?} {options:?}");
            String::from_utf8(output.stdout).unwrap()
        };

        let text = print(&[]);
        assert!(!text.is_empty() && !text.contains('\x1b'), "{command:?}: {text}");
        assert!(print(&["--color", "always"]).contains("\x1b["), "{command:?}");
        assert!(print(&["-f", "markdown"]).contains("### "), "{command:?}");
        assert_eq!(print(&["-f", "json"]), print(&["--json"]), "{command:?}");

        // `check` leaves out only details of defects, and these spans have none.
        let expected = if command[0] == "check" { Ordering::Equal } else { Ordering::Greater };
        assert_eq!(print(&["-v"]).len().cmp(&text.len()), expected, "{command:?}");
    }
}

#[test]
#[ignore = "medium: slow without optimization"]
fn every_reader_takes_a_thread_count_that_changes_no_result_medium_test() {
    let sandbox = inputs();
    let others: [&[&str]; 3] = [
        &["draw", "slow.jsonl", "-v"],
        &["convert", "slow.jsonl"],
        &["view", "slow.jsonl", "-o", "-"],
    ];
    for command in REPORTS.into_iter().chain(others) {
        let [one, three] = ["1", "3"]
            .map(|jobs| sandbox.command(command).args(["-j", jobs]).output().unwrap().stdout);
        assert!(!one.is_empty() && one == three, "{command:?}");
    }
}

#[test]
fn explain_takes_the_trace_id_as_an_option() {
    let sandbox = inputs();
    let text = sandbox.stdout(&["explain", "both.csv", "--trace-id", "bbbb"]);
    assert!(text.contains("pay") && !text.contains("cart"), "{text}");
    assert_eq!(text, sandbox.stdout(&["explain", "both.csv", "bbbb"]));
}

#[test]
fn draw_selects_by_service_and_reports_its_file() {
    let sandbox = inputs();
    let dot = sandbox.stdout(&["draw", "both.csv", "--service", "bank", "-f", "dot"]);
    assert!(dot.contains("pay") && !dot.contains("cart"), "{dot}");
    let (status, error) = sandbox.stderr(&["draw", "both.csv", "--service", "bnak"]);
    assert_eq!(status, Some(1), "{error}");
    expect!["raftlens: --service: no trace matches; services in the input: bank, shop"]
        .assert_eq(error.trim_end());
    let (_, notes) = sandbox.stderr(&["draw", "cart.csv", "-o", "cart.svg"]);
    assert!(notes.ends_with("raftlens: wrote cart.svg\n"), "{notes}");
}

#[test]
fn convert_merges_its_inputs_without_duplicates() {
    let sandbox = inputs();
    let summary = sandbox.json(&["convert", "cart.csv", "both.csv", "-o", "all.otlp.jsonl"]);
    assert_eq!(
        (&summary["input"], &summary["inputs"][1]),
        (&"cart.csv".into(), &"both.csv".into())
    );
    assert_eq!(sandbox.read("all.otlp.jsonl").spans.len(), 2);
}

#[test]
fn the_sizes_of_record_take_units() {
    let sandbox = Sandbox::new();
    for option in ["--rotate-bytes", "--request-bytes", "--queue-bytes", "--queue-disk-bytes"] {
        // Parsing ends at `--help`, so nothing listens.
        let status = |size| sandbox.stderr(&["record", option, size, "--help"]).0;
        assert_eq!(
            ["2MiB", "4096", "2 miles"].map(status),
            [Some(0), Some(0), Some(2)],
            "{option}"
        );
    }
    assert_eq!(sandbox.stderr(&["record", "--rotate-bytes", "0", "--help"]).0, Some(2));
}

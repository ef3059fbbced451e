//! `raftlens diff` on two runs or two charts, as text, JSON and a picture.

use std::fs;
use std::path::Path;
use std::process::{Command, Output};

use expect_test::expect;
use raftlens_test_support::snapshot::lines_with;
use serde_json::Value;

use crate::program;

fn diff(arguments: &[&str], directory: &Path) -> Output {
    program::command(directory).arg("diff").args(arguments).output().unwrap()
}

/// A run in which `a` calls `b` thirty times, for `micros` each, and `more` once if it is given.
fn run(micros: u64, more: Option<&str>) -> String {
    let mut spans = Vec::new();
    let mut span = |id: u64, parent: u64, name: &str, (from, nanos): (u64, u64)| {
        spans.push(format!(
            r#"{{"traceId":"{:032x}","spanId":"{id:016x}","parentSpanId":"{}","name":"{name}","startTimeUnixNano":"{from}","endTimeUnixNano":"{}"}}"#,
            id / 10 + 1,
            if parent == 0 { String::new() } else { format!("{parent:016x}") },
            from + nanos,
        ));
    };
    for read in 0..30 {
        let (root, begin) = (read * 10 + 10, 1_000_000_000 + read * 10_000_000);
        span(root, 0, "a", (begin, 9_000_000));
        span(root + 1, root, "b", (begin, micros * 1000 + read));
        if let Some(more) = more.filter(|_| read == 0) {
            span(root + 2, root, more, (begin, 1000));
        }
    }
    let spans = spans.join(",");
    format!(r#"{{"resourceSpans":[{{"scopeSpans":[{{"spans":[{spans}]}}]}}]}}"#)
}

#[test]
#[ignore = "medium: slow without optimization"]
fn runs_are_compared_and_drawn_medium_test() {
    let directory = tempfile::tempdir().unwrap();
    let at = |name: &str| directory.path().join(name);
    fs::write(at("before.json"), run(100, Some("c"))).unwrap();
    fs::write(at("after.json"), run(250, Some("d"))).unwrap();
    let output = diff(&["before.json", "after.json", "-v", "-o", "diff.svg"], directory.path());
    let text = String::from_utf8(output.stdout).unwrap();
    assert_eq!(output.status.code(), Some(1), "{text}");
    let text = text.split(' ').filter(|word| !word.is_empty()).collect::<Vec<_>>().join(" ");
    for line in [
        "slower 100 µs -> 250 µs (×2.50) 100 µs -> 250 µs 30 -> 30 b\n",
        "slower 100 µs -> 250 µs (×2.50) 100 µs -> 250 µs 30 -> 30 a -> b\n",
        "gone 1 -> 0 a -> c",
        "new 0 -> 1 a -> d",
    ] {
        assert!(text.contains(line), "{line} is not in\n{text}");
    }
    expect!["2 new, 2 gone, 2 slower, 0 faster; 1 unchanged or within noise"]
        .assert_eq(&lines_with(&text, "unchanged"));
    let svg = fs::read_to_string(at("diff.svg")).unwrap();
    assert!(svg.contains("before.json to after.json") && svg.contains("arrow call slower"));

    let output = diff(&["before.json", "after.json", "--json"], directory.path());
    let json: Value = serde_json::from_slice(&output.stdout).unwrap();
    let slower =
        &json["changes"].as_array().unwrap().iter().find(|change| change["to"] == "b").unwrap();
    assert_eq!(slower["change"], "slower");
    assert!(slower["latency"]["chance"].as_f64().unwrap() < 1e-6, "{slower}");

    let same = diff(&["before.json", "before.json"], directory.path());
    assert_eq!(same.status.code(), Some(0));
}

#[test]
fn charts_are_compared() {
    let directory = tempfile::tempdir().unwrap();
    fs::write(directory.path().join("old.dot"), "digraph { a -> b; b -> c }").unwrap();
    fs::write(directory.path().join("new.dot"), "digraph { a -> b; a -> c }").unwrap();
    let output = diff(&["old.dot", "new.dot", "-o", "-"], directory.path());
    let text = String::from_utf8(output.stdout).unwrap();
    assert_eq!(
        text,
        "  change  node or edge\n  gone    b -> c\n  new     a -> c\n\
         1 new, 1 gone, 0 slower, 0 faster; 4 unchanged or within noise\n"
    );
}

#[test]
fn incomparable_inputs_are_rejected() {
    let directory = tempfile::tempdir().unwrap();
    fs::write(directory.path().join("a.dot"), "digraph { a }").unwrap();
    fs::write(directory.path().join("b.json"), run(1, None)).unwrap();
    let cases: [(&[&str], _); 3] = [
        (
            &["a.dot", "b.json"],
            expect![
                "raftlens: cannot compare a DOT chart with traces; `raftlens draw --chart a.dot --trace b.json` overlays them, and `raftlens check a.dot --trace b.json --source SRC` lists what differs"
            ],
        ),
        (
            &["a.dot", "a.dot", "--root", "a"],
            expect!["raftlens: --root: charts are compared as a whole"],
        ),
        (
            &["a.dot", "a.dot", "-o", "x.bmp"],
            expect![
                "raftlens: -o x.bmp: unknown file extension: use .svg, .png, .pdf, .dot or .mmd, or pass -f with a picture format"
            ],
        ),
    ];
    for (arguments, message) in cases {
        let output = diff(arguments, directory.path());
        let text = String::from_utf8(output.stderr).unwrap();
        assert_eq!(output.status.code(), Some(2), "{text}");
        message.assert_eq(text.trim_end());
    }
}

#[test]
#[ignore = "medium: slow without optimization"]
fn a_shorter_lease_is_one_table_of_read_modes_medium_test() {
    let directory = tempfile::tempdir().unwrap();
    for (name, world) in [("before", "world"), ("after", "world lease=5ms renew-by-tick=off")] {
        let script =
            format!("{world}\nelect n1\nwrite n1 k v0\n{}", "read n1 k\nrun 7ms\n".repeat(100));
        fs::write(directory.path().join("script.txt"), script).unwrap();
        let mut sim = Command::new(env!("CARGO_BIN_EXE_raftlens"));
        sim.args(["sim", "--script", "script.txt", "-o", name]).current_dir(directory.path());
        assert!(sim.output().unwrap().status.success());
    }

    let output = diff(&["before/script.otlp.jsonl", "after/script.otlp.jsonl"], directory.path());
    let text = String::from_utf8(output.stdout).unwrap();
    expect![[r#"
        100      1  - lease read                  0 ns -> 0 ns    0 ns -> 0 ns
        0     99  - ReadIndex, lease expired  none -> 230 µs  none -> 230 µs"#]]
    .assert_eq(&lines_with(&text, " -> "));
    expect!["99 of the 100 reads that could use the lease found it expired: it was not renewed in the 7.00 ms"].assert_eq(&lines_with(&text, "100 reads"));
    assert!(text.contains("- quorum wait") && !text.contains('%'), "{text}");

    assert!(text.lines().count() <= 28, "{text}");
}

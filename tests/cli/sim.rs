//! `raftlens sim`: its output, its argument errors, and that its suggested commands lead to the
//! faulty edge.

use std::fs;
use std::path::Path;
use std::process::{Command, Output, Stdio};

use expect_test::expect;
use raftlens_test_support::snapshot::lines_with;

use crate::pictures::labels_with;

fn raftlens(directory: &Path, line: &str) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_raftlens"));
    command.args(line.split_whitespace()).current_dir(directory);
    command
}

fn run(directory: &Path, line: &str) -> Output {
    raftlens(directory, line).output().unwrap()
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

/// Returns the text after a label such as `replay:` in the output.
fn behind<'a>(output: &'a str, word: &str) -> &'a str {
    let line = output.lines().find_map(|line| line.trim().strip_prefix(word));
    line.unwrap_or_else(|| panic!("no {word} in\n{output}")).trim()
}

#[test]
#[ignore = "medium: slow without optimization"]
fn seeds_with_every_rule_on_are_clean_and_counted_medium_test() {
    let directory = tempfile::tempdir().unwrap();
    let output = run(directory.path(), "sim --seeds 1..4,9 --time 1s --jobs 2");
    assert_eq!(output.status.code(), Some(0), "{}", text(&output.stderr));
    let reported = text(&output.stdout);
    for part in ["5 seeds", "times real time", "elections", "lease_local", "no violation"] {
        assert!(reported.contains(part), "no {part} in\n{reported}");
    }
    let json = run(directory.path(), "sim --seeds 1..3 --faults none --time 500ms --json");
    let json: serde_json::Value = serde_json::from_slice(&json.stdout).unwrap();
    assert_eq!(json["seeds"], 3);
    assert_eq!(json["faults"], serde_json::json!({}));
    assert_eq!(json["violations"], serde_json::json!([]));
    assert!(json["operations"]["write"].as_u64().unwrap() > 100);
    assert!(fs::read_dir(directory.path()).unwrap().next().is_none(), "a clean run leaves nothing");
}

const FILES: [&str; 6] = [
    "violation.svg",
    "violation.dot",
    "log.txt",
    "trace.otlp.jsonl",
    "read_path.svg",
    "read_path.dot",
];

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn the_printed_commands_lead_from_a_disabled_rule_to_the_offending_edge_long_test() {
    let directory = tempfile::tempdir().unwrap();
    let output = run(directory.path(), "sim --seeds 1..3 --time 2s --disable-rule T6");
    assert_eq!(output.status.code(), Some(1), "{}", text(&output.stderr));
    let reported = text(&output.stdout);
    assert!(reported.contains("violation of linearizability, seed 1"), "{reported}");
    assert!(reported.contains("before this read was called"), "{reported}");
    let chart = fs::read_to_string(directory.path().join("out/sim-1/violation.svg")).unwrap();
    assert!(
        chart.contains("Without rule T6: A replica read waits until its read index is applied")
    );
    assert!(chart.contains("arrow data wrong") && chart.contains("and it still saw"));

    let files = |at: &Path| FILES.map(|name| fs::read(at.join(name)).unwrap());
    let before = files(&directory.path().join("out/sim-1"));
    fs::remove_dir_all(directory.path().join("out")).unwrap();
    let replay = behind(&reported, "replay: raftlens");
    let output = run(directory.path(), replay);
    assert_eq!(output.status.code(), Some(1), "{}", text(&output.stderr));
    assert!(before == files(&directory.path().join("out/sim-1")), "{replay} gave another run");

    let (draw, drawn) = (behind(&reported, "draw:   raftlens"), "out/sim-1/read_path.svg");
    fs::remove_file(directory.path().join(drawn)).unwrap();
    let output = run(directory.path(), draw);
    assert!(output.status.success(), "{draw}: {}", text(&output.stderr));
    let drawn = fs::read_to_string(directory.path().join(drawn)).unwrap();
    assert!(drawn.contains("Peer::apply_reads"), "the trace crosses the raft thread");
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn each_kind_of_violation_has_its_picture_long_test() {
    let directory = tempfile::tempdir().unwrap();
    // (rule, faults that find it soon, what the picture must say)
    let rows = [
        ("L1", "delay,partition,disk-stall", "violation"),
        ("L6", "transfer-leader,one-way-cut,drop", "violation"),
        ("X1", "pause-apply", "and it still saw"),
        ("M10", "split,merge", "nothing protects this lease"),
        ("P4", "drop,partition", "no answer came"),
    ];
    for (rule, faults, says) in rows {
        let line = format!(
            "sim --seeds 1..400 --first --time 2s --faults {faults} --disable-rule {rule} --json -o {rule}"
        );
        let output = run(directory.path(), &line);
        assert_eq!(output.status.code(), Some(1), "{line}: {}", text(&output.stderr));
        let json: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap();
        let written = json["violations"][0]["written"].as_array().unwrap();
        let chart = written.iter().find(|path| path.as_str().unwrap().ends_with("violation.svg"));
        let chart = directory.path().join(chart.unwrap().as_str().unwrap());
        let chart = fs::read_to_string(chart).unwrap();
        assert!(chart.contains(says), "{rule}: the picture does not say {says}");
        assert!(chart.contains(&format!("Without rule {rule}:")), "{rule}");
    }
}

#[test]
fn a_script_is_run_and_drawn_and_shows_the_purpose_of_a_rule() {
    let directory = tempfile::tempdir().unwrap();
    let script = "world\nelect n1\nwrite n1 k v1\nrun 25ms\npause apply n3\nwrite n1 k v2\nread n3 k replica\nrun 5ms\ncheck\n";
    fs::write(directory.path().join("replica_waits"), script).unwrap();
    let output = run(directory.path(), "sim --script replica_waits -o kept");
    let reported = text(&output.stdout);
    assert_eq!(output.status.code(), Some(0), "{reported}{}", text(&output.stderr));
    assert!(reported.contains("check\n  -> sound"), "{reported}");
    let picture = fs::read_to_string(directory.path().join("kept/script.svg")).unwrap();
    assert!(picture.contains("replica waits") && !picture.contains("arrow data wrong"));
    let ends = script.replace("check", "resume apply n3\nrun 20ms\ncheck");
    fs::write(directory.path().join("replica_waited"), ends).unwrap();
    let output = run(directory.path(), "sim --script replica_waited -o waited");
    assert_eq!(output.status.code(), Some(0), "{}", text(&output.stdout));
    let output = run(directory.path(), "slow waited/script.otlp.jsonl --threshold 1ms");
    let slow = text(&output.stdout);
    assert!(
        slow.contains("1 read") && slow.contains("apply_lag"),
        "{slow}{}",
        text(&output.stderr)
    );

    let output = run(directory.path(), "sim --script replica_waits --disable-rule T6 -o broken");
    let reported = text(&output.stdout);
    assert_eq!(output.status.code(), Some(1), "{reported}{}", text(&output.stderr));
    assert!(reported.contains("violation of linearizability"), "{reported}");
    for picture in ["script.svg", "violation.svg"] {
        let picture = fs::read_to_string(directory.path().join("broken").join(picture)).unwrap();
        assert!(picture.contains("arrow data wrong") && picture.contains("Without rule T6:"));
    }

    fs::write(directory.path().join("wrong"), "world\nelect n1\nteleport n1\n").unwrap();
    // (script, exit code, what the message must say)
    for (script, code, says) in
        [("wrong", 2, "line 3, `teleport n1`: unknown command"), ("missing", 1, "missing")]
    {
        let output = run(directory.path(), &format!("sim --script {script}"));
        let message = text(&output.stderr);
        assert_eq!(output.status.code(), Some(code), "{message}");
        assert!(message.contains(says), "{message}");
    }
}

#[test]
fn a_stale_read_is_drawn_although_no_client_saw_the_newer_value() {
    let directory = tempfile::tempdir().unwrap();
    let script = "world\nelect n1\nwrite n1 k v1\nrun 25ms\npause apply n1\nunseen: write n1 k v2\nrun 25ms\nread n1 k\ncheck\n";
    fs::write(directory.path().join("script"), script).unwrap();
    let output = run(directory.path(), "sim --script script --disable-rule X1 -o found");

    let reported = text(&output.stdout);
    assert_eq!(output.status.code(), Some(1), "{reported}{}", text(&output.stderr));
    expect![[r#"
        -> written
        -> v1, by lease_local
        -> violation of linearizability: stale read of k: n1 returned v1, but n2 had applied v2 (index 8 of region 1) 16.695 ms before the read began
        -> linearizable, but not sound"#]].assert_eq(&lines_with(&reported, "->"));

    let picture = fs::read_to_string(directory.path().join("found/violation.svg")).unwrap();
    expect!["the read misses this write"].assert_eq(&labels_with(&picture, "misses"));
}

#[test]
fn invalid_arguments_are_rejected_with_the_valid_values() {
    let directory = tempfile::tempdir().unwrap();
    let rows: [(&str, &[&str]); 10] = [
        ("sim --seeds 5..1", &["5..1", "first"]),
        ("sim --seeds many", &["many", "1..2000"]),
        ("sim --seeds 1..99999999999", &["100000000"]),
        ("sim --faults partition,wind", &["wind", "pause-reader"]),
        ("sim --disable-rule L99", &["L99", "X1"]),
        ("sim --time 10", &["\"10\"", "10s"]),
        ("sim --time 2000m", &["2000m", "60m"]),
        ("sim --voters 0 --seeds 1", &["voters", "from 1 to 9"]),
        ("sim --jobs 0", &["--jobs"]),
        ("sim --consistency eventual", &["eventual", "tikv"]),
    ];
    for (line, says) in rows {
        let output = run(directory.path(), line);
        let message = text(&output.stderr);
        assert_eq!(output.status.code(), Some(2), "{line}: {message}");
        assert!(says.iter().all(|part| message.contains(part)), "{line}: {message}");
        assert!(output.stdout.is_empty(), "{line} printed something");
    }
}

#[cfg(unix)]
#[test]
fn an_interrupt_prints_the_partial_results() {
    let directory = tempfile::tempdir().unwrap();
    let mut child =
        raftlens(directory.path(), "sim --seeds 1..10000000 --time 50ms --json --jobs 1")
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .unwrap();
    // The signal may arrive before or after the first seed finishes.
    let mut sent = false;
    while child.try_wait().unwrap().is_none() {
        if !sent && listens_to_interruptions(child.id()) {
            let process = child.id().to_string();
            sent = Command::new("kill").args(["-INT", &process]).status().unwrap().success();
        }
        std::thread::yield_now();
    }
    let output = child.wait_with_output().unwrap();
    let message = text(&output.stderr);
    assert_eq!(output.status.code(), Some(130), "{message}");
    assert!(message.contains("interrupted after"), "{message}");
    let json: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap();
    assert!(json["seeds"].as_u64().unwrap() < 10_000_000);
}

#[cfg(unix)]
#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn an_interrupt_stops_shrinking_long_test() {
    let directory = tempfile::tempdir().unwrap();
    let mut child =
        raftlens(directory.path(), "sim --seeds 1 --time 4s --disable-rule T6 -o found")
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .unwrap();
    // This is the last file written before the script is minimised.
    let picture = directory.path().join("found/read_path.svg");
    while !picture.exists() && child.try_wait().unwrap().is_none() {
        std::thread::sleep(std::time::Duration::from_millis(5));
    }
    let (process, asked) = (child.id().to_string(), std::time::Instant::now());
    assert!(Command::new("kill").args(["-TERM", &process]).status().unwrap().success());
    let output = child.wait_with_output().unwrap();
    assert!(asked.elapsed().as_secs() < 30, "it went on for {:?}", asked.elapsed());
    assert_eq!(output.status.code(), Some(1), "{}", text(&output.stderr));
    assert!(text(&output.stdout).contains("violation of linearizability, seed 1"));
}

/// Whether the process has installed its SIGINT handler, according to Linux. Elsewhere, waits a
/// second.
#[cfg(unix)]
fn listens_to_interruptions(process: u32) -> bool {
    let Ok(status) = fs::read_to_string(format!("/proc/{process}/status")) else {
        std::thread::sleep(std::time::Duration::from_secs(1));
        return true;
    };
    let caught = status.lines().find_map(|line| line.strip_prefix("SigCgt:"));
    caught
        .and_then(|mask| u64::from_str_radix(mask.trim(), 16).ok())
        .is_some_and(|mask| mask & 2 != 0)
}

//! `raftlens record` writes every span that it acknowledged, however it exits.

mod encrypted;
mod forwarding;
mod recorder;
mod tls_clients;

use std::fs::{self, File};
use std::io::{BufReader, Write as _};
use std::net::{SocketAddr, TcpListener};
use std::path::Path;
use std::process::Command;
use std::thread;
use std::time::Duration;

use expect_test::expect;
use raftlens_formats::internal::format;
use raftlens_tracer::format::Format;

use crate::program;
use crate::spans::{assert_same, read};
use recorder::{Recorder, ids, post, raftlens};

/// Runs the demo with a file and a network exporter.
fn demonstrate(folder: &Path, protocol: &str, address: SocketAddr) {
    let mut command = raftlens(folder);
    command.env("OTEL_EXPORTER_OTLP_ENDPOINT", format!("http://{address}"));
    command.env("OTEL_EXPORTER_OTLP_PROTOCOL", protocol);
    program::succeed(command.args(["demo", "--output", "demo"]));
}

fn records_what_is_sent(protocol: &str, address: fn(&Recorder) -> SocketAddr) {
    let folder = tempfile::tempdir().unwrap();
    let mut recorder = Recorder::start(folder.path(), &[]);
    demonstrate(folder.path(), protocol, address(&recorder));
    recorder.signal("-INT");
    let (counts, words) = recorder.end();
    let recorded = folder.path().join("out.otlp.jsonl");
    let (found, truth) = (read(&recorded), read(&folder.path().join("demo/traces.otlp.jsonl")));
    assert_same(&found, &truth);
    // The demo sends the viewer form, which embeds the original spans.
    let file = BufReader::new(File::open(&recorded).unwrap());
    let sent = format::read_shown_as(file, Format::OtlpJsonLines).traces.spans.len();
    assert_eq!(counts["spans"], sent);
    assert!(sent < truth.spans.len());
    assert!(words.contains("out.otlp.jsonl"), "{words}");
    // The received spans give the same chart as the original ones.
    let chart = |input: &str| {
        program::succeed(raftlens(folder.path()).args(["draw", input, "--title", "reads"])).stdout
    };
    assert!(chart("out.otlp.jsonl") == chart("demo/traces.otlp.jsonl"), "the charts differ");
}

#[test]
#[ignore = "long: runs a real cluster"]
fn a_cluster_is_recorded_over_grpc_long_test() {
    records_what_is_sent("grpc", |recorder| recorder.grpc);
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn a_cluster_is_recorded_over_http_long_test() {
    records_what_is_sent("http/protobuf", |recorder| recorder.http);
}

/// Sends a span, and waits until it is acknowledged.
fn send_one(recorder: &Recorder) {
    use raftlens_tracer::init;
    let (subscriber, guard) = init().otlp(format!("http://{}", recorder.http)).build().unwrap();
    tracing::subscriber::with_default(subscriber, || {
        tracing::info_span!("read").in_scope(|| {});
    });
    guard.shutdown().unwrap();
}

#[test]
fn a_kill_amid_many_requests_loses_nothing_that_was_acknowledged() {
    const SENDERS: u64 = 4;
    const EACH: u64 = 1_000_000;
    let folder = tempfile::tempdir().unwrap();
    let mut recorder = Recorder::start(folder.path(), &[]);
    let http = recorder.http;
    let senders: Vec<_> = (0..SENDERS)
        .map(|sender| {
            thread::spawn(move || {
                let ids = (sender * EACH + 1..).step_by(10);
                ids.take_while(|id| post(http, *id, 10) == Some(200)).collect::<Vec<_>>()
            })
        })
        .collect();
    let part = folder.path().join("out.otlp.jsonl.part");
    while fs::metadata(&part).unwrap().len() < 300_000 {
        thread::sleep(Duration::from_millis(1));
    }
    recorder.child.kill().unwrap();
    recorder.child.wait().unwrap();
    let firsts: Vec<u64> = senders.into_iter().flat_map(|sender| sender.join().unwrap()).collect();
    let written = ids(&format::read_partial(BufReader::new(File::open(&part).unwrap())).traces);
    let lost: Vec<_> = firsts
        .iter()
        .flat_map(|first| *first..first + 10)
        .filter(|id| !written.contains(id))
        .collect();
    assert!(lost.is_empty(), "{} of {} requests: {lost:?}", lost.len(), firsts.len());
    assert!(firsts.len() > 10);
}

/// A file size limit simulates a full disk: a write is partial, and the next one fails.
#[test]
#[cfg(target_os = "linux")]
fn a_full_disk_refuses_for_now_and_spoils_no_line() {
    let folder = tempfile::tempdir().unwrap();
    let mut limited = Command::new("sh");
    limited.current_dir(folder.path()).env("TMPDIR", folder.path());
    // The shell's unit is 512 or 1024 bytes. Exceeding the limit raises SIGXFSZ.
    let script = "ulimit -f 16; exec \"$0\" \"$@\"";
    limited.args(["-c", script, program::PATH]);
    let mut recorder = Recorder::start_by(limited, &[]);
    assert_eq!(post(recorder.http, 1, 5), Some(200));
    assert_eq!(post(recorder.http, 1_000, 500), Some(503));
    assert_eq!(post(recorder.http, 6, 5), Some(200));
    recorder.signal("-INT");
    let (counts, words) = recorder.end_with(1);
    assert_eq!(ids(&read(&folder.path().join("out.otlp.jsonl"))), (1..=10).collect());
    assert_eq!(counts["refused"], serde_json::json!({ "not_written": 1 }));
    // The fault ends with the error text of the OS.
    let fault = counts["last_fault"].as_str().unwrap();
    expect!["the file could not be written"].assert_eq(fault.split_once(": ").unwrap().0);
    assert!(words.contains(fault), "{words}");
}

#[test]
fn what_was_acknowledged_outlives_a_recorder_that_is_killed() {
    let folder = tempfile::tempdir().unwrap();
    let mut recorder = Recorder::start(folder.path(), &[]);
    send_one(&recorder);
    recorder.child.kill().unwrap();
    recorder.child.wait().unwrap();
    assert!(!folder.path().join("out.otlp.jsonl").exists(), "it is not complete");
    assert_eq!(read(&folder.path().join("out.otlp.jsonl.part")).spans.len(), 1);
}

#[test]
fn the_file_of_an_earlier_recorder_is_continued_killed_or_ended() {
    let folder = tempfile::tempdir().unwrap();
    let mut killed = Recorder::start(folder.path(), &[]);
    assert_eq!(post(killed.http, 1, 2), Some(200));
    killed.child.kill().unwrap();
    killed.child.wait().unwrap();
    let mut part = fs::OpenOptions::new();
    let mut part = part.append(true).open(folder.path().join("out.otlp.jsonl.part")).unwrap();
    part.write_all(b"{\"resourceSpans\":[{\"cut").unwrap();
    for first in [3, 5] {
        let mut recorder = Recorder::start(folder.path(), &[]);
        assert_eq!(post(recorder.http, first, 2), Some(200));
        recorder.signal("-TERM");
        let (counts, words) = recorder.end();
        assert_eq!(counts["spans"], 2);
        assert!(words.contains("continuing out.otlp.jsonl"), "{words}");
        let all = (1..first + 2).collect();
        assert_eq!(ids(&read(&folder.path().join("out.otlp.jsonl"))), all);
    }
}

#[test]
fn a_file_that_is_removed_meanwhile_is_begun_anew() {
    let folder = tempfile::tempdir().unwrap();
    let part = folder.path().join("out.otlp.jsonl.part");
    let mut recorder = Recorder::start(folder.path(), &[]);
    assert_eq!(post(recorder.http, 1, 1), Some(200));
    fs::remove_file(&part).unwrap();
    assert_eq!(post(recorder.http, 2, 1), Some(200));
    assert_eq!(ids(&read(&part)), [2].into());
    recorder.signal("-INT");
    let (counts, words) = recorder.end_with(1);
    let fault = counts["last_fault"].as_str().unwrap();
    expect!["the output file was moved or deleted; a new one was started"].assert_eq(fault);
    assert!(words.contains(fault), "{words}");
    assert_eq!(ids(&read(&folder.path().join("out.otlp.jsonl"))), [2].into());
}

#[test]
fn it_ends_by_itself_with_enough_spans_or_time() {
    let folder = tempfile::tempdir().unwrap();
    let mut recorder = Recorder::start(folder.path(), &["--spans", "2", "--fsync"]);
    send_one(&recorder);
    send_one(&recorder);
    assert_eq!(recorder.end().0["spans"], 2);
    assert_eq!(read(&folder.path().join("out.otlp.jsonl")).spans.len(), 2);
    fs::remove_file(folder.path().join("out.otlp.jsonl")).unwrap();
    let (counts, _) = Recorder::start(folder.path(), &["--for", "1ms"]).end();
    assert_eq!(counts["spans"], 0);
}

#[test]
fn a_terminated_recorder_completes_its_numbered_file() {
    let folder = tempfile::tempdir().unwrap();
    let arguments = ["--rotate-seconds", "3600", "--keep", "3"];
    let mut recorder = Recorder::start(folder.path(), &arguments);
    send_one(&recorder);
    recorder.signal("-TERM");
    assert_eq!(recorder.end().0["files"], serde_json::json!(["out-000001.otlp.jsonl"]));
    assert_eq!(read(&folder.path().join("out-000001.otlp.jsonl")).spans.len(), 1);
}

#[test]
fn what_cannot_work_is_said() {
    let folder = tempfile::tempdir().unwrap();
    let taken = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = taken.local_addr().unwrap().to_string();
    for (arguments, code, expected) in [
        (&["--listen", &format!("grpc={address}")][..], 1, "already in use"),
        (&["--listen", "tcp=1"], 2, "unknown protocol"),
        (&["--listen", "0", "--keep", "2"], 2, "--rotate-bytes"),
        (&["--listen", "0", "--for", "10"], 2, "90s"),
    ] {
        let output = raftlens(folder.path())
            .args(["record", "-o", "out.otlp.jsonl"])
            .args(arguments)
            .output()
            .unwrap();
        let words = String::from_utf8_lossy(&output.stderr).into_owned();
        assert_eq!(output.status.code(), Some(code), "{words}");
        assert!(words.contains(expected), "{words}");
    }
    assert!(fs::read_dir(folder.path()).unwrap().next().is_none(), "something is left");
}

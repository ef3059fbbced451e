//! The recording in the data directory survives its process, keeps its size limit, and never fails the program.
//!
//! Each test runs itself again as a child process, which has the cluster.

#![cfg(unix)]
#![allow(clippy::unwrap_used, clippy::print_stdout)]

use std::io::{BufRead as _, BufReader, Write as _};
use std::os::unix::process::ExitStatusExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;
use std::{env, fs, thread};

use raftlens_analysis::{Analysis, Options, Place, Population, analyze};
use raftlens_cluster::{ClusterConfig, StoreId, TracedCluster};
use raftlens_model::internal::view::recorded::Dropped;
use signal_hook::consts::{SIGINT, SIGKILL, SIGTERM};
use tempfile::TempDir;

/// The variable that gives a child its data directory.
const DATA: &str = "RAFTLENS_TEST_DATA";
/// The line that a child prints when it has finished a command.
const DONE: &str = "child is done";
/// The most that a recording may lose.
const MAX_LOSS: Duration = Duration::from_secs(3);
/// The number of writes in the commands `write` and `fault`.
const WRITES: usize = 40;
const SLOW_WRITES: usize = 5;
/// The number of spans in the command `flood`. With 1 kB each, they exceed the size limit.
const FLOOD_SPANS: usize = 70_000;

/// A program with a traced cluster, which takes commands on stdin.
struct Program(Child);

impl Program {
    /// Starts it. In the child, this is the program, and does not return.
    fn start(data: &TempDir) -> Program {
        if let Some(path) = env::var_os(DATA) {
            // `exit` runs no destructor.
            fs::remove_dir_all(data.path()).unwrap();
            run_commands(path.into());
            std::process::exit(0);
        }

        let child = Command::new(env::current_exe().unwrap())
            .args([
                "--exact",
                thread::current().name().unwrap(),
                "--include-ignored",
                "--nocapture",
            ])
            .env(DATA, data.path())
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn();
        Program(child.unwrap())
    }

    fn send(&mut self, command: &str) {
        writeln!(self.0.stdin.as_mut().unwrap(), "{command}").unwrap();
    }

    fn run(&mut self, command: &str) {
        self.send(command);
        let mut lines = BufReader::new(self.0.stdout.as_mut().unwrap()).lines();
        assert!(lines.any(|line| line.unwrap().ends_with(DONE)), "it ended in `{command}`");
    }

    fn kill(&mut self, signal: i32) {
        let command = format!("kill -{signal} {}", self.0.id());
        assert!(Command::new("sh").args(["-c", &command]).status().unwrap().success());
        assert_eq!(self.0.wait().unwrap().signal(), Some(signal));
    }

    /// Ends its input, on which it stops its cluster. Returns its status and its stderr.
    fn finish(self) -> (ExitStatus, String) {
        let output = self.0.wait_with_output().unwrap();
        (output.status, String::from_utf8_lossy(&output.stderr).into_owned())
    }
}

#[tokio::main(worker_threads = 2)]
async fn run_commands(data: PathBuf) {
    let cluster = raftlens_cluster::start(ClusterConfig::new(data, Vec::new())).await.unwrap();

    for command in std::io::stdin().lines() {
        match command.unwrap().as_str() {
            "write" => write(&cluster, WRITES).await,
            "fault" => {
                (1..=3).for_each(|id| cluster.slow_disk(StoreId(id), Duration::from_millis(200)));
                write(&cluster, SLOW_WRITES).await;
                (1..=3).for_each(|id| cluster.slow_disk(StoreId(id), Duration::ZERO));
            }
            "flood" => flood(&cluster),
            "panic" => panic!("the program has a bug"),
            _ => {}
        }
        println!("{DONE}");
    }
    cluster.stop().await.unwrap();
}

async fn write(cluster: &TracedCluster, count: usize) {
    for _ in 0..count {
        cluster.client().put(b"key", b"value").await.unwrap();
    }
}

/// Records large spans of the program, slowly enough for the writer's queue.
fn flood(cluster: &TracedCluster) {
    let text = "x".repeat(1_000);
    for _ in 0..FLOOD_SPANS / 1_000 {
        (0..1_000).for_each(|_| drop(tracing::info_span!("flood", text)));
        cluster.recorder().poll();
        thread::sleep(Duration::from_millis(50));
    }
}

/// Starts a program, and returns [`MAX_LOSS`] after its fault has ended.
fn after_a_fault(data: &TempDir) -> Program {
    let mut program = Program::start(data);
    program.run("write");
    program.run("fault");
    thread::sleep(MAX_LOSS);
    program
}

fn read(directory: &Path) -> Analysis {
    analyze([directory], &Options::default()).unwrap()
}

fn writes(analysis: &Analysis) -> usize {
    analysis.report().budget(Population::Writes).unwrap().requests as usize
}

#[track_caller]
fn assert_names_the_fault(directory: &Path) {
    let analysis = read(directory);
    let is_named =
        analysis.report().findings.iter().any(|finding| {
            finding.label == "disk_sync" && finding.at_fault.contains(&Place::Store(1))
        });

    assert!(is_named, "{analysis}");
    assert_eq!(writes(&analysis), WRITES + SLOW_WRITES, "{analysis}");
    assert!(!analysis.to_string().contains("sample"), "{analysis}");
}

/// Returns the name and the size of each file in a directory, which may be missing.
fn sizes(directory: &Path) -> Vec<(PathBuf, u64)> {
    let entries = fs::read_dir(directory).into_iter().flatten().flatten();
    entries.filter_map(|entry| Some((entry.path(), entry.metadata().ok()?.len()))).collect()
}

fn survives(signal: i32) {
    let data = tempfile::tempdir().unwrap();
    after_a_fault(&data).kill(signal);
    assert_names_the_fault(&data.path().join("recording"));
}

#[test]
#[ignore = "medium: waits for a real cluster"]
fn it_survives_sigint_medium_test() {
    // A background job ignores SIGINT, and so would its child. After a handler, a child has the default action.
    if env::var_os(DATA).is_none() {
        let always = Arc::new(AtomicBool::new(true));
        signal_hook::flag::register_conditional_default(SIGINT, always).unwrap();
    }
    survives(SIGINT);
}

#[test]
fn it_survives_sigterm() {
    survives(SIGTERM);
}

#[test]
#[ignore = "medium: waits for a real cluster"]
fn it_survives_a_panic_medium_test() {
    let data = tempfile::tempdir().unwrap();
    let mut program = after_a_fault(&data);
    program.send("panic");

    let (status, stderr) = program.finish();
    assert!(!status.success() && stderr.contains("the program has a bug"), "{stderr}");
    assert_names_the_fault(&data.path().join("recording"));
}

#[test]
#[ignore = "medium: waits for a real cluster"]
fn it_survives_sigkill_and_the_restart_after_it_medium_test() {
    let data = tempfile::tempdir().unwrap();
    after_a_fault(&data).kill(SIGKILL);
    assert_names_the_fault(&data.path().join("recording"));

    let mut restarted = Program::start(&data);
    restarted.run("write");
    thread::sleep(MAX_LOSS);
    assert!(restarted.finish().0.success());

    assert_names_the_fault(&data.path().join(".recording-1"));
    assert_eq!(writes(&read(&data.path().join("recording"))), WRITES);
    assert_eq!(writes(&read(data.path())), WRITES);
}

#[test]
#[ignore = "medium: waits for a real cluster"]
fn a_flood_keeps_the_size_limit_and_is_counted_medium_test() {
    let data = tempfile::tempdir().unwrap();
    let mut program = Program::start(&data);
    program.run("flood");
    thread::sleep(MAX_LOSS);
    program.kill(SIGKILL);

    let files = sizes(&data.path().join("recording"));
    let bytes: u64 = files.iter().map(|(_, bytes)| bytes).sum();
    assert!(bytes <= 64 << 20, "{files:?}");

    let (mut written, mut dropped) = (0, 0);
    for (path, _) in files.into_iter().filter(|(path, _)| !path.ends_with(".partial")) {
        let file = fs::read(path).unwrap();
        for span in raftlens_formats::read(&*file).unwrap().traces.spans {
            written += usize::from(&*span.name == "flood");
            dropped += Dropped::of(&span).traces as usize;
        }
    }
    assert!(written > 0 && dropped > 0, "{written} written, {dropped} dropped");
    assert_eq!(written + dropped, FLOOD_SPANS);
}

#[test]
#[ignore = "medium: waits for a real cluster"]
fn an_idle_cluster_writes_nothing_medium_test() {
    let data = tempfile::tempdir().unwrap();
    let (mut program, directory) = (Program::start(&data), data.path().join("recording"));

    program.run("nothing");
    thread::sleep(MAX_LOSS);
    assert_eq!(sizes(&directory), []);

    program.run("write");
    thread::sleep(MAX_LOSS);
    let written = sizes(&directory);
    assert_ne!(written, []);

    thread::sleep(MAX_LOSS);
    assert_eq!(sizes(&directory), written);
    assert!(program.finish().0.success());
}

#[test]
#[ignore = "medium: waits for a real cluster"]
fn a_write_error_fails_nothing_and_is_reported_once_medium_test() {
    let data = tempfile::tempdir().unwrap();

    // Unlike a read-only directory, this stops root too.
    fs::write(data.path().join("recording"), "a file in place of the directory").unwrap();
    let mut program = after_a_fault(&data);
    program.run("write");

    let (status, stderr) = program.finish();
    assert!(status.success(), "{stderr}");
    assert_eq!(stderr.matches("the recording cannot be written to").count(), 1, "{stderr}");
}

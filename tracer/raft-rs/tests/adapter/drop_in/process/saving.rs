//! The files of a host: on a signal, during a hang, at exit, and after it is killed.

use std::collections::HashSet;
use std::fs;
use std::os::unix::process::ExitStatusExt as _;
use std::path::Path;

use raft::Config;
use raft::storage::MemStorage;
use raftlens_raft_rs::{RecordError, Replica};
use signal_hook::consts::{SIGKILL, SIGUSR1};
use signal_hook::low_level::raise;

use super::super::{RawNode, read};
use super::{file_names, host, read_all, record, run_host, settle, wait_until, write};

/// An ID as a hash gives it.
const STORE: u64 = u64::MAX - 4;

/// Waits until the dump has a span of this name.
fn wait_for_span(path: &Path, name: &str) {
    let is_written = || fs::metadata(path).is_ok_and(|file| file.len() > 0);
    wait_until(name, || is_written() && read(path).spans.iter().any(|span| &*span.name == name));
}

fn start_store() -> RawNode<MemStorage> {
    let storage = MemStorage::new_with_conf_state((vec![STORE], vec![]));
    let mut node = RawNode::from(crate::raw_node(&Config::new(STORE), storage)).with_group_id(1);
    node.campaign().unwrap();
    node.tick();
    node
}

#[test]
#[ignore = "the next test runs it in a child process"]
fn hanging_host() {
    let Some(directory) = record() else { return };
    let path = directory.join(format!("store-{STORE}.otlp.pb"));
    assert!(matches!(raftlens_raft_rs::record(&directory), Err(RecordError::AlreadyRecording)));

    let mut node = start_store();
    raise(SIGUSR1).unwrap();
    wait_for_span(&path, "raft.start");

    // The loop hangs in an fsync, which is an incident.
    let ready = node.ready();
    assert!(!ready.entries().is_empty());
    wait_for_span(&path, "raft.persist");

    // Only the dump at exit can have this.
    Replica::default().start_write().finish(Ok::<(), ()>(())).unwrap();
}

#[test]
fn a_process_saves_on_a_signal_during_a_hang_and_at_exit() {
    let directory = tempfile::tempdir().unwrap();
    let [path, previous] = ["otlp.pb", "previous.otlp.pb"]
        .map(|end| directory.path().join(format!("store-{STORE}.{end}")));
    fs::write(&path, []).unwrap();

    run_host("saving::hanging_host", directory.path());

    assert!(read(&path).spans.iter().any(|span| &*span.name == "raft.write"));
    assert_eq!(fs::read(previous).unwrap(), b"");
    assert_eq!(file_names(directory.path()).len(), 2);
}

/// The writes before the dump, which leave more records than a single file is rewritten for, and those after it.
const EARLY_WRITES: usize = 2_000;
const LATE_WRITES: usize = 300;

fn count_writes(directory: &Path) -> usize {
    read_all(directory).spans.iter().filter(|span| &*span.name == "raft.write").count()
}

#[test]
#[ignore = "the next test runs it in a child process"]
fn killed_host() {
    let Some(directory) = record() else { return };
    let path = directory.join(format!("store-{STORE}.otlp.pb"));
    let mut node = start_store();
    settle(&mut node);
    (0..EARLY_WRITES).for_each(|_| write(&mut node, 1));

    // One read is unfinished in the dump, and ends after it.
    let spanning = Replica::default().start_read();
    raise(SIGUSR1).unwrap();
    wait_for_span(&path, "raft.read");
    spanning.finish(Ok::<(), ()>(())).unwrap();

    // Another never ends. A dump after an incident may remove a file while this reads it.
    let _hung = Replica::default().start_read();
    (0..LATE_WRITES).for_each(|_| write(&mut node, 1));
    let is_saved = || count_writes(&directory) == EARLY_WRITES + LATE_WRITES;
    wait_until("the last write", || std::panic::catch_unwind(is_saved).unwrap_or(false));
    raise(SIGKILL).unwrap();
}

#[test]
fn a_killed_process_leaves_every_request_once() {
    let directory = tempfile::tempdir().unwrap();
    let output = host("saving::killed_host", directory.path()).output().unwrap();
    assert_eq!(output.status.signal(), Some(SIGKILL), "{output:?}");

    let spans = read_all(directory.path()).spans;
    let ids: HashSet<_> = spans.iter().map(|span| (span.trace_id, span.span_id)).collect();
    assert_eq!(ids.len(), spans.len());
    assert_eq!(count_writes(directory.path()), EARLY_WRITES + LATE_WRITES);
    assert_eq!(spans.iter().filter(|span| &*span.name == "raft.read").count(), 2);

    // The next run keeps all of that.
    let files = file_names(directory.path()).len();
    run_host("saving::hanging_host", directory.path());
    let names = file_names(directory.path());
    assert_eq!(names.iter().filter(|name| name.contains(".previous")).count(), files, "{names:?}");
    assert_eq!(count_writes(directory.path()), EARLY_WRITES + LATE_WRITES + 1);
}

#[test]
#[ignore = "the next test runs it in a child process"]
fn short_lived_host() {
    let Some(_) = record() else { return };
    let mut node = start_store();
    settle(&mut node);
    write(&mut node, 1);
}

#[test]
fn a_crash_loop_keeps_the_first_crash_and_the_files_of_the_user() {
    let directory = tempfile::tempdir().unwrap();
    let path = |end: &str| directory.path().join(format!("store-{STORE}.{end}"));
    for end in ["otlp.pb", "001.otlp.pb", "previous.notes"] {
        fs::write(path(end), end).unwrap();
    }

    for _ in 0..6 {
        run_host("saving::short_lived_host", directory.path());
    }

    assert_eq!(fs::read(path("previous-3.otlp.pb")).unwrap(), b"otlp.pb");
    assert_eq!(fs::read(path("previous-3.001.otlp.pb")).unwrap(), b"001.otlp.pb");
    assert!(path("previous.notes").exists());
    assert_eq!(file_names(directory.path()).len(), 6);
}

//! The files of a rolling writer: their size limit, their counts of losses, open traces, and earlier runs.

#![cfg(not(miri))]

use std::fs;
use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use raftlens_model::TraceSet;
use raftlens_record::internal::{RollingOptions, RollingWriter};
use raftlens_record::recorder::FlightRecorder;
use tracing::info_span;
use tracing::subscriber::set_default;

use crate::manual_clock::recorder;
use crate::recorder_losses::{SMALL_BYTES, count, dropped, is_sample, overload};

const MAX_BYTES: u64 = 1 << 20;
/// Only ends a hang.
const TIMEOUT: Duration = Duration::from_secs(60);

fn options(directory: &Path) -> RollingOptions {
    let directory = directory.to_owned();
    RollingOptions { directory, max_bytes: MAX_BYTES, reserve_bytes: 1_000, free_bytes: |_| None }
}

fn start(recorder: &FlightRecorder, options: RollingOptions) -> RollingWriter {
    recorder.begin_run();
    RollingWriter::start(recorder, options)
}

/// Returns the content of each file in a directory that a writer may be changing.
fn files(directory: &Path) -> Vec<Vec<u8>> {
    let entries = fs::read_dir(directory).into_iter().flatten().flatten();
    let complete = entries.filter(|entry| entry.file_name() != ".partial");
    complete.filter_map(|entry| fs::read(entry.path()).ok()).collect()
}

/// Waits until the spans in a directory meet a condition, and returns them.
#[track_caller]
fn wait_for(directory: &Path, is_met: impl Fn(&TraceSet) -> bool) -> TraceSet {
    let start = Instant::now();
    loop {
        let mut traces = TraceSet::default();
        for file in files(directory) {
            traces.append(raftlens_formats::read(&*file).unwrap().traces);
        }
        if is_met(&traces) {
            return traces;
        }

        let (spans, dropped) = (traces.spans.len(), dropped(&traces));
        assert!(start.elapsed() < TIMEOUT, "{spans} spans, and {dropped} dropped traces");
        std::thread::sleep(Duration::from_millis(100));
    }
}

#[test]
fn rotation_keeps_the_limit_the_count_and_the_slow_requests() {
    let (data, (recorder, time)) = (tempfile::tempdir().unwrap(), recorder(|builder| builder));
    let _default = set_default(recorder.clone());
    let directory = data.path().join("recording");
    let _writer = start(&recorder, options(&directory));

    info_span!("slow").in_scope(|| time.advance_us(50_000));

    // Each round writes more than the limit, so it also deletes the counts of the one before.
    for total in [5_000, 10_000] {
        for _ in 0..5_000 {
            drop(info_span!("request", text = "x".repeat(100)));
            recorder.poll();
        }

        let traces = wait_for(&directory, |it| count(it, "request") + dropped(it) == total);
        assert!(count(&traces, "request") > 1_000 && dropped(&traces) > 1_000);
        assert_eq!(count(&traces, "slow"), 1);
        assert!(!is_sample(&traces));
        assert!(files(&directory).concat().len() as u64 <= MAX_BYTES);
    }
}

#[test]
fn the_state_of_a_store_outlasts_a_flood_of_slow_requests() {
    let (data, (recorder, time)) = (tempfile::tempdir().unwrap(), recorder(|builder| builder));
    let _default = set_default(recorder.clone());
    let directory = data.path().join("recording");
    let _writer = start(&recorder, options(&directory));

    drop(info_span!("raft.stop", raft.elapsed_ns = 0));
    for _ in 0..5_000 {
        info_span!("request", text = "x".repeat(100)).in_scope(|| time.advance_us(50_000));
        recorder.poll();
    }

    let traces = wait_for(&directory, |it| count(it, "request") + dropped(it) >= 5_000);
    assert!(dropped(&traces) > 1_000);
    assert_eq!(count(&traces, "raft.stop"), 1);
}

#[test]
fn the_files_count_what_the_recorder_lost_and_hold_what_it_evicted() {
    let data = tempfile::tempdir().unwrap();
    let (recorder, _) = recorder(|builder| builder.memory_bytes(SMALL_BYTES));
    let _default = set_default(recorder.clone());
    let directory = data.path().join("recording");

    let writer = start(&recorder, options(&directory));
    overload(&recorder);
    drop(writer);

    let traces = wait_for(&directory, |it| count(it, "request") + dropped(it) == 1_200);
    let counts = recorder.counts();
    assert_eq!(u64::from(dropped(&traces)), counts.traces_without_room + counts.kept_without_room);
}

#[test]
fn a_request_that_hangs_is_written_and_later_replaced() {
    let (data, (recorder, time)) = (tempfile::tempdir().unwrap(), recorder(|builder| builder));
    let _default = set_default(recorder.clone());
    let directory = data.path().join("recording");
    let _writer = start(&recorder, options(&directory));
    let has_one_of =
        |traces: &TraceSet, ns| traces.spans.iter().map(|it| it.duration_ns()).eq([ns]);

    time.advance_us(1);
    let request = info_span!("request");
    time.advance_us(2_000_000);
    let open = wait_for(&directory, |traces| has_one_of(traces, 2_000_000_000));
    assert!(open.spans[0].attribute("raftlens.open").is_some());

    time.advance_us(1_000_000);
    drop(request);
    wait_for(&directory, |traces| has_one_of(traces, 3_000_000_000));
}

#[test]
fn traces_wait_while_the_disk_has_only_its_reserve() {
    static FREE_BYTES: AtomicU64 = AtomicU64::new(1_000);
    static CHECKS: AtomicU64 = AtomicU64::new(0);
    let free_bytes = |_: &Path| {
        let free = FREE_BYTES.load(Ordering::SeqCst);
        CHECKS.fetch_add(1, Ordering::SeqCst);
        Some(free)
    };

    let (data, (recorder, _)) = (tempfile::tempdir().unwrap(), recorder(|builder| builder));
    let _default = set_default(recorder.clone());
    let directory = data.path().join("recording");
    let _writer = start(&recorder, RollingOptions { free_bytes, ..options(&directory) });

    drop(info_span!("request"));
    wait_for(&directory, |_| CHECKS.load(Ordering::SeqCst) >= 2);
    assert!(files(&directory).is_empty());

    FREE_BYTES.store(u64::MAX, Ordering::SeqCst);
    wait_for(&directory, |traces| count(traces, "request") == 1);
}

#[test]
fn short_stalls_of_an_idle_store_wait_for_a_request() {
    let (data, (recorder, _)) = (tempfile::tempdir().unwrap(), recorder(|builder| builder));
    let _default = set_default(recorder.clone());
    let directory = data.path().join("recording");
    let _writer = start(&recorder, options(&directory));

    // Two rounds.
    drop(info_span!("raft.stall", raft.elapsed_ns = 20_000_000));
    std::thread::sleep(Duration::from_millis(2_200));
    assert!(!directory.exists());

    drop(info_span!("request"));
    wait_for(&directory, |traces| traces.spans.len() == 2);

    // A fault needs no request.
    drop(info_span!("raft.stall", raft.elapsed_ns = 1_000_000_000));
    wait_for(&directory, |traces| traces.spans.len() == 3);
}

#[test]
fn a_crash_loop_keeps_its_first_runs_and_an_idle_one_displaces_none() {
    let (data, (recorder, _)) = (tempfile::tempdir().unwrap(), recorder(|builder| builder));
    let _default = set_default(recorder.clone());
    let directory = data.path().join("recording");

    for requests in [1, 2, 3, 0, 4, 5] {
        let writer = start(&recorder, options(&directory));
        (0..requests).for_each(|_| drop(info_span!("request")));
        drop(writer);
        wait_for(&directory, |traces| count(traces, "request") == requests);
    }

    for (name, requests) in [(".recording-1", 4), (".recording-2", 2), (".recording-3", 1)] {
        wait_for(&data.path().join(name), |traces| count(traces, "request") == requests);
    }
    assert!(!data.path().join(".recording-4").exists());
}

#[test]
fn a_second_run_leaves_the_directory_of_a_running_one_alone() {
    let data = tempfile::tempdir().unwrap();
    let directory = data.path().join("recording");
    let [(first, _), (second, _)] = [(); 2].map(|()| recorder(|builder| builder));

    let _writer = start(&first, options(&directory));
    tracing::subscriber::with_default(first, || drop(info_span!("first")));
    wait_for(&directory, |traces| count(traces, "first") == 1);

    let writer = start(&second, options(&directory));
    tracing::subscriber::with_default(second, || drop(info_span!("second")));
    drop(writer);

    let traces = wait_for(&directory, |_| true);
    assert_eq!((count(&traces, "first"), count(&traces, "second")), (1, 0));
}

#[test]
fn the_files_of_the_user_stay_where_they_are() {
    let (data, (recorder, _)) = (tempfile::tempdir().unwrap(), recorder(|builder| builder));
    let _default = set_default(recorder.clone());
    let directory = data.path().join("recording");

    let notes =
        ["recording/slow-1.otlp.pb", "recording/plots/a", ".recording-1/b", ".recording-3/c"]
            .map(|name| data.path().join(name));
    for path in &notes {
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, "mine").unwrap();
    }

    for requests in 1..=6 {
        let writer = start(&recorder, options(&directory));
        (0..requests).for_each(|_| drop(info_span!("request")));
        drop(writer);

        let start = Instant::now();
        while requests_in(&directory) != requests {
            assert!(start.elapsed() < TIMEOUT, "run {requests} was not written");
            std::thread::sleep(Duration::from_millis(10));
        }
    }

    let earlier = [1, 2, 3].map(|age| requests_in(&data.path().join(format!(".recording-{age}"))));
    assert_eq!(earlier, [5, 2, 1]);
    assert!(notes.iter().all(|path| fs::read(path).unwrap() == b"mine"));
}

/// Counts the requests in the files of a directory that are traces.
fn requests_in(directory: &Path) -> u32 {
    let reports = files(directory).into_iter().flat_map(|file| raftlens_formats::read(&*file));
    reports.map(|report| count(&report.traces, "request")).sum()
}

#[test]
fn the_snapshot_of_a_hang_stays_while_the_disk_is_full() {
    static FREE_BYTES: AtomicU64 = AtomicU64::new(u64::MAX);
    static REFUSALS: AtomicU64 = AtomicU64::new(0);
    let free_bytes = |_: &Path| {
        let free = FREE_BYTES.load(Ordering::SeqCst);
        REFUSALS.fetch_add(u64::from(free == 0), Ordering::SeqCst);
        Some(free)
    };

    let (data, (recorder, time)) = (tempfile::tempdir().unwrap(), recorder(|builder| builder));
    let _default = set_default(recorder.clone());
    let directory = data.path().join("recording");
    let _writer = start(&recorder, RollingOptions { free_bytes, ..options(&directory) });

    time.advance_us(1);
    let _hung = info_span!("hung");
    time.advance_us(2_000_000);
    wait_for(&directory, |traces| count(traces, "hung") == 1);

    FREE_BYTES.store(0, Ordering::SeqCst);
    drop(info_span!(parent: None, "request"));
    wait_for(&directory, |_| REFUSALS.load(Ordering::SeqCst) > 0);
    assert_eq!(count(&wait_for(&directory, |_| true), "hung"), 1);
}

//! Soak test of the recorder at full load: memory stays flat, every trace is counted, and each slow
//! read, injected once in 100,000, is kept.
//!
//! Two seconds by default; `make soak` runs ten minutes (`RAFTLENS_SOAK_SECONDS=600`).

#![allow(clippy::print_stderr, reason = "a test that prints its figures")]

use std::collections::HashSet;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use raftlens_model::{TraceSet, Value};
use raftlens_record::TraceContext;
use raftlens_record::recorder::{FlightRecorder, KeptSink, Reason};
use tracing::{Dispatch, Span, info_span};

use crate::own_process::in_own_process;

const INJECT_EVERY: u64 = 100_000;
const SLOW: Duration = Duration::from_millis(20);
const LOAD_THREADS: u64 = 2;

/// Collects the numbers of the kept injected reads.
#[derive(Clone, Default)]
struct Sink {
    injected: Arc<Mutex<HashSet<i64>>>,
}

impl KeptSink for Sink {
    fn accept(&mut self, traces: &TraceSet) {
        let mut injected = self.injected.lock().unwrap();
        for root in traces.spans.iter().filter(|span| &*span.name == "read") {
            if let Some(Value::Int(number)) = root.attribute("injected") {
                injected.insert(*number);
            }
        }
    }
}

/// A read: five spans here, one on another thread, and one handoff.
fn read(number: u64, injected: bool, raft: &SyncSender<(Span, Option<TraceContext>)>) {
    let read = info_span!("read", number, mode = "read_index", injected = tracing::field::Empty);
    let context = TraceContext::of(&read);
    read.in_scope(|| {
        let _route = info_span!("route", region = number % 7).entered();
        let _propose = info_span!("propose", term = 5_u64).entered();
        let _inspect = info_span!("inspect", lease = "valid").entered();
        tracing::info!(title = "LeaseState::Valid", "case");
        if injected {
            read.record("injected", number);
            std::thread::sleep(SLOW);
        }
        drop(info_span!("apply_reads", index = number));
    });
    // Use the other thread only occasionally, because waiting for it would limit the load.
    let confirm = info_span!(parent: &read, "confirm", number);
    if number.is_multiple_of(64) {
        raft.send((confirm, context)).unwrap();
    } else {
        answer(confirm, context);
    }
}

fn answer(confirm: Span, context: Option<TraceContext>) {
    confirm.in_scope(|| {});
    let answer = info_span!(parent: None, "answer");
    if let Some(context) = context {
        TraceContext::follow(&answer, context, "callback");
    }
    drop((answer, confirm));
}

fn raft_thread(inbox: &Receiver<(Span, Option<TraceContext>)>) {
    while let Ok((confirm, context)) = inbox.recv() {
        answer(confirm, context);
    }
}

fn resident_kib() -> u64 {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let line = status.lines().find(|line| line.starts_with("VmRSS:"));
    line.and_then(|line| line.split_whitespace().nth(1)?.parse().ok()).unwrap_or(0)
}

#[test]
#[ignore = "medium: slow without optimization"]
fn every_injected_slow_read_is_kept_and_memory_is_flat_medium_test() {
    // Other tests would add to the resident memory.
    eprint!("{}", in_own_process(&[], soak));
}

fn soak() {
    let seconds = std::env::var("RAFTLENS_SOAK_SECONDS").ok().and_then(|text| text.parse().ok());
    let length = Duration::from_secs(seconds.unwrap_or(2));
    let recorder = FlightRecorder::builder()
        .service_name("soak")
        .keep_slower_than("read", SLOW)
        .quota_per_second(Reason::Slow, None)
        .build();
    let sink = Sink::default();
    recorder.add_sink(sink.clone());
    let (reads, injected) = (AtomicU64::new(0), Mutex::new(HashSet::new()));
    let (stop, mut resident) = (AtomicBool::new(false), Vec::new());
    let dispatch = Dispatch::new(recorder.clone());
    std::thread::scope(|threads| {
        let (raft, inbox) = sync_channel(1024);
        let raft_dispatch = dispatch.clone();
        threads.spawn(move || {
            tracing::dispatcher::with_default(&raft_dispatch, || raft_thread(&inbox));
        });
        for _ in 0..LOAD_THREADS {
            let raft = raft.clone();
            let (dispatch, stop, reads, injected) = (&dispatch, &stop, &reads, &injected);
            threads.spawn(move || {
                tracing::dispatcher::with_default(dispatch, || {
                    while !stop.load(Ordering::Relaxed) {
                        let number = reads.fetch_add(1, Ordering::Relaxed);
                        let is_injected = number % INJECT_EVERY == INJECT_EVERY / 2;
                        if is_injected {
                            injected.lock().unwrap().insert(number as i64);
                        }
                        read(number, is_injected, &raft);
                    }
                });
            });
        }
        drop(raft);
        let start = Instant::now();
        // A slow machine runs until it has enough reads.
        while start.elapsed() < length || reads.load(Ordering::Relaxed) < 2 * INJECT_EVERY {
            std::thread::sleep(length / 20);
            resident.push(resident_kib());
        }
        stop.store(true, Ordering::Relaxed);
    });
    recorder.flush();

    let (counts, memory) = (recorder.counts(), recorder.memory());
    let reads = reads.load(Ordering::Relaxed);
    // Skip the warm-up, in which buffers are first touched.
    let steady = &resident[resident.len() / 4..];
    let (min_kib, max_kib) = (steady.iter().min().unwrap(), steady.iter().max().unwrap());
    eprintln!("{reads} reads in {length:?}, {} injected", injected.lock().unwrap().len());
    eprintln!("resident {min_kib} to {max_kib} KiB; {memory:?}");
    eprintln!("{counts:?}");
    // A read is two traces: itself and its handoff.
    let not_recorded = counts.traces_without_room;
    assert_eq!(counts.traces + not_recorded, 2 * reads, "every trace is counted");
    let read_latencies = recorder
        .latencies()
        .into_iter()
        .filter(|span| span.name == "read" || span.name == "answer");
    let in_histograms: u64 = read_latencies.map(|span| span.count).sum();
    assert_eq!(in_histograms, counts.traces, "every trace is in a histogram");
    let missing: Vec<_> = {
        let (injected, sink) = (injected.lock().unwrap(), sink.injected.lock().unwrap());
        injected.difference(&sink).copied().collect()
    };
    assert!(missing.is_empty(), "injected and not kept: {missing:?}");
    assert!(reads > INJECT_EVERY, "too few reads to show anything");
    assert!(max_kib - min_kib < 16 << 10, "memory grew from {min_kib} to {max_kib} KiB");
}

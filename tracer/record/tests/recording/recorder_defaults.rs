//! The flight recorder's default rules, which need no knowledge of the program.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use raftlens_record::recorder::{Builder, FlightRecorder, Reason};
use tracing::{Span, info_span};

use crate::manual_clock::{MEMORY_BYTES, ManualClock};

/// A program on a manual clock, which also paces the collector.
struct Program {
    recorder: FlightRecorder,
    time: ManualClock,
}

impl Program {
    fn new(set_up: fn(Builder) -> Builder) -> Program {
        let time = ManualClock::default();
        let now = Arc::clone(&time.0);
        let clock = move || now.load(Ordering::Relaxed);

        let builder = FlightRecorder::builder().memory_bytes(MEMORY_BYTES).poll_every(None);
        let recorder = set_up(builder.time(clock.clone()).paced_by(clock)).build();
        Program { recorder, time }
    }

    fn run(&self, span: fn() -> Span, duration_us: u64) {
        tracing::subscriber::with_default(self.recorder.clone(), || {
            span().in_scope(|| self.time.advance_us(duration_us));
        });
    }

    fn next_second(&self) {
        self.time.advance_us(1_000_000);
        self.recorder.poll();
    }

    /// Returns the names and durations in microseconds of the traces kept for `reason`.
    fn kept(&self, reason: Reason) -> Vec<(String, u64)> {
        let traces = self.recorder.kept_traces();
        let roots = traces.iter().filter(|trace| trace.reasons.has(reason)).map(|it| &it.spans[0]);
        roots.map(|root| (root.name.to_string(), root.duration_ns() / 1000)).collect()
    }
}

fn get() -> Span {
    info_span!("default get")
}

fn scan() -> Span {
    info_span!("default scan")
}

/// Returns the outliers among a few requests, after ten `get`s of 1 ms and ten `scan`s of 20 ms.
fn outliers(set_up: fn(Builder) -> Builder) -> Vec<(String, u64)> {
    let program = Program::new(set_up);
    for _ in 0..10 {
        program.run(get, 1_000);
        program.run(scan, 20_000);
    }
    program.next_second();

    program.run(get, 9_000);
    program.run(get, 12_000);
    program.run(scan, 50_000);
    program.run(scan, 70_000);
    program.kept(Reason::Percentile)
}

#[test]
fn each_root_span_gets_a_threshold_from_its_median() {
    let expected = [("default get".to_owned(), 12_000), ("default scan".to_owned(), 70_000)];
    assert_eq!(outliers(|builder| builder), expected);
}

#[test]
fn an_explicit_threshold_replaces_that_of_the_median() {
    assert_eq!(outliers(|builder| builder.keep_all_slower_than(std::time::Duration::MAX)), []);
    assert_eq!(outliers(|builder| builder.keep_beyond_percentile(0.99, 1.0)), []);
    assert_eq!(outliers(Builder::no_percentile), []);
}

#[test]
#[cfg_attr(miri, ignore = "takes minutes in Miri, and has no unsafe code or races")]
fn an_incident_does_not_become_normal() {
    let program = Program::new(|builder| builder);
    for duration_us in [[1_000; 10].as_slice(), &[30_000; 8]].concat() {
        (0..5).for_each(|_| program.run(get, duration_us));
        program.next_second();
    }

    assert_eq!(program.kept(Reason::Percentile).len(), 8 * 5);
}

#[test]
#[cfg_attr(miri, ignore = "takes minutes in Miri, and has no unsafe code or races")]
fn a_frequent_root_span_does_not_displace_the_samples_of_a_rare_one() {
    let program = Program::new(|builder| builder);
    for _ in 0..=20 {
        for _ in 0..10 {
            (0..50).for_each(|_| program.run(get, 1));
            program.run(scan, 1);
        }
        program.next_second();
    }

    // Two per second, in the 20 seconds after the first.
    let samples = program.kept(Reason::Baseline);
    for name in ["default get", "default scan"] {
        let count = samples.iter().filter(|(kept, _)| kept == name).count();
        assert!((30..=50).contains(&count), "{count} samples of {name}");
    }
}

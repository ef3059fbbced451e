//! Benchmarks the analysis in spans per CPU second: from the span model to totals, and from Jaeger
//! JSON files to critical paths against other tools.
//!
//! `cargo bench -p raftlens-tracer --bench explain -- [--json] [--quick]` prints a table, or one
//! JSON object per row. `--only reads|lines|paths` selects a case, and `--window-bytes=N` sets the
//! window. `RAFTLENS_CRISP` names the CRISP command, and `RAFTLENS_PYTHON` a Python with networkx;
//! a missing peer is reported as SKIPPED.

// A benchmark reads the clock and prints.
#![allow(clippy::disallowed_methods, clippy::print_stdout, clippy::unwrap_used, unreachable_pub)]

mod memory;
mod peers;

use std::time::{Duration, Instant};

use raftlens_test_support::synthetic_reads::Reads;
use raftlens_tracer::explain::{Explained, Explainer, Settings};
use raftlens_tracer::format::{Format, stream, write};
use raftlens_tracer::model::TraceSet;

/// The number of reads per batch, which has about as many spans as a batch from a file.
const BATCH: usize = 100;

fn main() {
    let has = |flag: &str| std::env::args().any(|argument| argument == flag);
    let (quick, json) = (has("--quick"), has("--json"));
    let only = std::env::args().skip_while(|argument| argument != "--only").nth(1);
    let is_wanted = |case: &str| only.as_deref().is_none_or(|only| only == case);
    if is_wanted("reads") {
        whole_reads(quick).print(json);
    }
    if is_wanted("lines") {
        from_json(quick).print(json);
    }
    if is_wanted("paths") {
        peers::rows(quick, json);
    }
}

/// A measurement without a peer: throughput and peak resident memory.
struct Row {
    case: &'static str,
    /// Spans per CPU second, for each run.
    spans_per_second: Vec<f64>,
    spans: u64,
    reads: usize,
    peak_mb: f64,
}

impl Row {
    fn print(&self, json: bool) {
        let mut sorted = self.spans_per_second.clone();
        sorted.sort_by(f64::total_cmp);
        let median = sorted[sorted.len() / 2];
        let (low, high) = (sorted[0], sorted[sorted.len() - 1]);
        let Row { case, spans, reads, peak_mb, .. } = self;
        if json {
            println!(
                "{{\"bench\":\"explain\",\"case\":\"{case}\",\"ours\":{median:.0},\"peer\":null,\
                 \"peer_name\":null,\"ratio\":null,\"unit\":\"spans/s\",\"runs\":{},\
                 \"lowest\":{low:.0},\"highest\":{high:.0},\"spans\":{spans},\"reads\":{reads},\
                 \"peak_rss_mb\":{peak_mb:.0}}}",
                sorted.len()
            );
        } else {
            println!(
                "{case}: {:.2} million spans/s of CPU time ({:.2} to {:.2}), {reads} reads, \
                 {spans} spans, at most {peak_mb:.0} MB resident",
                median / 1e6,
                low / 1e6,
                high / 1e6
            );
        }
    }
}

/// Returns the default settings, with the window from the command line.
fn settings() -> Settings {
    let mut settings = Settings::default();
    let mut arguments = std::env::args();
    let window = arguments.find_map(|it| it.strip_prefix("--window-bytes=")?.parse().ok());
    settings.window_bytes = window.unwrap_or(settings.window_bytes);
    settings
}

/// Returns the CPU time of this thread.
fn cpu_time() -> Duration {
    let now = rustix::time::clock_gettime(rustix::time::ClockId::ThreadCPUTime);
    Duration::new(now.tv_sec as u64, now.tv_nsec as u32)
}

/// Adds the time that `work` takes to `total`.
fn timed<T>(total: &mut Duration, work: impl FnOnce() -> T) -> T {
    let start = cpu_time();
    let made = work();
    *total += cpu_time() - start;
    made
}

/// Measures a million reads from the span model: attribution, aggregation and the window, without
/// parsing.
fn whole_reads(quick: bool) -> Row {
    let (reads, runs) = if quick { (100_000, 1) } else { (1_000_000, 3) };
    let mut row = Row {
        case: "reads attributed and summed up",
        spans_per_second: Vec::new(),
        spans: 0,
        reads,
        peak_mb: 0.0,
    };
    for run in 0..runs {
        memory::forget_peak();
        let mut maker = Reads::new(run);
        let mut explainer = Explainer::new(settings());
        let mut time = Duration::ZERO;
        for _ in 0..reads / BATCH {
            let batch = maker.batch(BATCH);
            timed(&mut time, || explainer.add(batch));
        }
        let explained = timed(&mut time, || explainer.finish());
        check(&explained, reads);
        row.spans = explained.spans;
        row.peak_mb = row.peak_mb.max(memory::peak_mb());
        row.spans_per_second.push(explained.spans as f64 / time.as_secs_f64());
    }
    row
}

/// Measures the same from OTLP JSON lines in memory, with parsing.
fn from_json(quick: bool) -> Row {
    let (reads, runs) = if quick { (20_000, 1) } else { (200_000, 3) };
    let mut maker = Reads::new(1);
    let mut json = Vec::new();
    for _ in 0..reads / BATCH {
        write(&maker.batch(BATCH), &mut json, Format::OtlpJson).unwrap();
    }
    let mut row = Row {
        case: "the same from OTLP JSON lines",
        spans_per_second: Vec::new(),
        spans: 0,
        reads,
        peak_mb: 0.0,
    };
    for _ in 0..runs {
        memory::forget_peak();
        let mut time = Duration::ZERO;
        let explained = timed(&mut time, || explain(&json));
        check(&explained, reads);
        row.spans = explained.spans;
        row.peak_mb = row.peak_mb.max(memory::peak_mb() - json.len() as f64 / 1e6);
        row.spans_per_second.push(explained.spans as f64 / time.as_secs_f64());
    }
    row
}

fn check(explained: &Explained, reads: usize) {
    assert_eq!(explained.reads.count(), reads);
    assert_eq!((explained.unfit, explained.missing_carriers), (Default::default(), 0));
}

fn explain(bytes: &[u8]) -> Explained {
    let mut explainer = Explainer::new(settings());
    stream(bytes).unwrap().for_each(|batch: Result<TraceSet, _>| explainer.add(batch.unwrap()));
    explainer.finish()
}

/// Returns the wall time of `work`, in seconds.
fn seconds(work: impl FnOnce()) -> f64 {
    let start = Instant::now();
    work();
    start.elapsed().as_secs_f64()
}

//! Measures the time and memory of `explain`, `draw`, `view` and `convert --slow`, relative to `slow`.
//!
//! `cargo bench --bench commands [-- --quick] [FILE...]` uses one and ten million generated spans of a
//! Raft store and of services, or else the given files. `--quick` skips the ten million, which need
//! 10 GB in `TMPDIR`. Commands alternate, and the median counts.

// A benchmark prints its results, and may panic as a test does.
#![allow(clippy::print_stdout, clippy::unwrap_used)]

mod generated;
mod process;

use std::fs;
use std::path::Path;

use generated::{raft_runs, write};
use process::{Run, measure};
use raftlens_test_support::realistic_spans;

const COMMANDS: [&[&str]; 5] = [
    &["slow"],
    &["explain", "-o", "out.svg"],
    &["draw", "-o", "out.svg"],
    &["view", "-o", "out.html"],
    &["convert", "--slow", "-o", "out.jaeger.json"],
];
/// The numbers of spans, each with its number of runs.
const SIZES: [(usize, usize); 2] = [(1_000_000, 5), (10_000_000, 1)];
/// The batch size of an exporter, in spans.
const BATCH_SPANS: usize = 200;

fn main() {
    let (flags, files): (Vec<String>, Vec<String>) =
        std::env::args().skip(1).partition(|argument| argument.starts_with("--"));
    let files: Vec<_> = files.iter().map(|file| fs::canonicalize(file).unwrap()).collect();
    let directory = tempfile::tempdir().unwrap();
    std::env::set_current_dir(&directory).unwrap();

    if !files.is_empty() {
        return files.iter().for_each(|file| compare(&file.to_string_lossy(), file, SIZES[0].1));
    }

    let sizes = if flags.iter().any(|flag| flag == "--quick") { &SIZES[..1] } else { &SIZES };
    let input = Path::new("input.otlp.jsonl");
    for (count, runs) in sizes {
        write(input, *count, raft_runs());
        compare(&format!("{count} Raft spans"), input, *runs);

        let mut maker = realistic_spans::Maker::new(1);
        write(input, *count, || maker.request(BATCH_SPANS));
        compare(&format!("{count} service spans"), input, *runs);
    }
}

/// Prints a row for each command.
fn compare(name: &str, file: &Path, runs: usize) {
    let rounds: Vec<_> =
        (0..runs).map(|_| COMMANDS.map(|arguments| measure(arguments, file))).collect();
    let median = |value: &dyn Fn(&[Run]) -> f64| {
        let mut values: Vec<f64> = rounds.iter().map(|round| value(round)).collect();
        values.sort_by(f64::total_cmp);
        values[values.len() / 2]
    };

    println!("{name}\n  command     CPU s  wall s  of slow      MB  of slow");
    for (at, arguments) in COMMANDS.iter().enumerate() {
        println!(
            "  {:<9}{:>8.1}{:>8.1}{:>9.2}{:>8.0}{:>9.2}",
            arguments[0],
            median(&|round| round[at].cpu_s),
            median(&|round| round[at].wall_s),
            median(&|round| round[at].wall_s / round[0].wall_s),
            median(&|round| round[at].memory),
            median(&|round| round[at].memory / round[0].memory),
        );
    }
}

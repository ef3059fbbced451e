//! Benchmarks `sim --script` with 100,000 follower reads. The peer is the same script with 10,000.
//!
//! `cargo bench --bench long_script [-- --quick]`. The two alternate, and each pair is printed.

// A benchmark reads the clock and prints.
#![allow(clippy::print_stdout, clippy::unwrap_used)]

mod process;

use std::path::Path;

use process::{Run, measure_command, raftlens};

const PAIRS: usize = 3;

fn main() {
    let directory = tempfile::tempdir().unwrap();
    let pairs = if std::env::args().any(|argument| argument == "--quick") { 1 } else { PAIRS };

    for _ in 0..pairs {
        let [small, large] = [10_000, 100_000].map(|reads| run(directory.path(), reads));
        println!("ten times the reads take {:.1} times the CPU time", large.cpu_s / small.cpu_s);
    }
}

/// Runs ten seconds of reads, across a second of slow apply, and checks that `slow` names that.
fn run(directory: &Path, reads: u64) -> Run {
    let interval_us = 10_000_000 / reads;
    let script = format!(
        "world
         elect n1
         writes: repeat 50ms for 10s write leader k
         reads: repeat {interval_us}us for 10s read n3 k replica
         run 6s
         stall apply n3 30ms
         run 1s
         stall apply n3 0ms"
    );
    std::fs::write(directory.join("long.sim"), script).unwrap();
    let run = measure_command(
        raftlens().current_dir(directory).args(["sim", "--script", "long.sim", "-o", "."]),
    );

    let slow =
        raftlens().current_dir(directory).args(["slow", "script.otlp.jsonl", "--json"]).output();
    let report: serde_json::Value = serde_json::from_slice(&slow.unwrap().stdout).unwrap();
    assert_eq!(report["reads"], reads);
    assert_eq!(report["findings"][0]["cause"], "apply_lag_replica");

    let Run { cpu_s, wall_s, memory } = run;
    println!("{reads:>7} reads: {cpu_s:.1} CPU s, {wall_s:.1} s, {memory:.0} MB");
    run
}

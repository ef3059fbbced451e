//! Measures `slow` on a day of three etcd members in a real Prometheus, against that server's CPU time.
//!
//! `cargo bench --bench prometheus` needs `prometheus` and `promtool`. `RAFTLENS` names another build of
//! the command. The exit status is 1 if a figure misses its target.

// A benchmark prints its results, and may panic as a test does.
#![allow(clippy::print_stdout, clippy::unwrap_used)]

mod process;

use std::path::Path;
use std::process::ExitCode;

use process::{Run, measure, raftlens};
use raftlens_test_support::etcd_metrics::{Fault, Recording, START_S};
use raftlens_test_support::prometheus::Prometheus;

/// The targets: the number of queries, the memory in megabytes, and the share of the server's CPU time.
const MAX_QUERIES: f64 = 60.0;
const MAX_MEMORY: f64 = 300.0;
const MAX_CPU_SHARE: f64 = 1.0;
const DAY_S: u64 = 86_400;
const RUNS: u32 = 5;

fn main() -> ExitCode {
    let directory = tempfile::tempdir().unwrap();
    let day =
        Recording { seconds: DAY_S, fault_s: 50_000..50_600, ..Recording::new(Fault::Throttling) };
    let server = Prometheus::start(directory.path(), "{}", |out| day.write(out));

    let (url, since, until) = (server.url(), START_S.to_string(), (START_S + DAY_S).to_string());
    let arguments = ["slow", "--since", &since, "--until", &until];
    let report = raftlens().args(arguments).arg(&url).output().unwrap();
    assert!(
        String::from_utf8_lossy(&report.stdout).contains("cp2 was CPU throttled"),
        "{report:?}"
    );

    let own = || {
        [r#"prometheus_http_requests_total{code="200",handler="/api/"#, "process_cpu_seconds_total"]
            .map(|text| server.own_metric(text))
    };
    let before = own();
    let runs: Vec<Run> = (0..RUNS).map(|_| measure(&arguments, Path::new(&url))).collect();
    let after = own();

    let [queries, server_cpu_s] = [0, 1].map(|at| (after[at] - before[at]) / f64::from(RUNS));
    let mean = |figure: fn(&Run) -> f64| runs.iter().map(figure).sum::<f64>() / f64::from(RUNS);
    let (share, memory) = (
        mean(|run| run.cpu_s) / server_cpu_s,
        runs.iter().map(|run| run.memory).fold(0.0, f64::max),
    );

    println!(
        "{queries:.0} queries in {:.2} s, {memory:.0} MB, {share:.2} of the server's {server_cpu_s:.2} s of CPU time",
        mean(|run| run.wall_s)
    );
    ExitCode::from(u8::from(queries > MAX_QUERIES || memory > MAX_MEMORY || share > MAX_CPU_SHARE))
}

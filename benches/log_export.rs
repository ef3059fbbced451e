//! Measures `slow` on a JSON export of a cluster's logs, 95% of it from other pods, against `jq -c .`.
//!
//! `cargo bench --bench log_export [-- --quick]` uses 1 GB, or 100 MB, and a tenth of that for the growth.
//! `RAFTLENS` names another build of the command. The exit status is 1 if a figure misses its target.

// A benchmark prints its results, and may panic as a test does.
#![allow(clippy::print_stdout, clippy::unwrap_used)]

mod process;

use std::fs::File;
use std::io::{BufWriter, Write as _};
use std::path::Path;
use std::process::{Command, ExitCode, Stdio};
use std::time::Instant;

use process::{Run, measure};
use serde_json::{Value, json};

/// The targets: the share of jq's time, the memory in megabytes, and the growth for ten times the input.
const MAX_SHARE: f64 = 1.0 / 3.0;
const MAX_MEMORY: f64 = 300.0;
const MAX_GROWTH: f64 = 12.0;
/// One record in this many is from etcd, and one of those in this many is a slow read.
const ETCD_EVERY: u64 = 20;
const SLOW_EVERY: u64 = 10;
const OTHER_PODS: u64 = 200;

/// How the records are saved.
#[derive(Clone, Copy, Debug)]
enum Shape {
    /// One to a line, as a log shipper writes them.
    Lines,
    /// In one array, the newest first, as a search returns them.
    Document,
}

fn main() -> ExitCode {
    let is_quick = std::env::args().any(|argument| argument == "--quick");
    let bytes: u64 = if is_quick { 100_000_000 } else { 1_000_000_000 };
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("export.json");

    let mut meets_targets = true;
    println!(
        "{:<9} {:>7} {:>7} {:>7} {:>6} {:>6} {:>7}",
        "shape", "wall s", "CPU s", "jq s", "share", "MB", "growth"
    );
    for shape in [Shape::Lines, Shape::Document] {
        write(&file, shape, bytes / 10);
        let small = median_run(&file);
        write(&file, shape, bytes);
        let Run { cpu_s, wall_s, memory } = median_run(&file);
        let jq_s = jq_seconds(&file);

        let (share, growth) = (wall_s / jq_s, wall_s / small.wall_s);
        meets_targets &= share <= MAX_SHARE && memory <= MAX_MEMORY && growth <= MAX_GROWTH;
        let shape = format!("{shape:?}");
        println!(
            "{shape:<9} {wall_s:>7.1} {cpu_s:>7.1} {jq_s:>7.1} {share:>6.2} {memory:>6.0} {growth:>7.1}"
        );
    }
    if meets_targets { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

fn median_run(file: &Path) -> Run {
    let mut runs = [(); 3].map(|()| measure(&["slow"], file));
    runs.sort_by(|one, other| one.wall_s.total_cmp(&other.wall_s));
    runs[1]
}

/// Returns the wall time of `jq -c .`, in seconds.
fn jq_seconds(file: &Path) -> f64 {
    let start = Instant::now();
    let status = Command::new("jq").args(["-c", "."]).arg(file).stdout(Stdio::null()).status();
    assert!(status.is_ok_and(|status| status.success()), "jq is missing, or ran out of memory");
    start.elapsed().as_secs_f64()
}

/// Writes an export of about `bytes`.
fn write(file: &Path, shape: Shape, bytes: u64) {
    let count = bytes / record(1).to_string().len() as u64;
    let mut out = BufWriter::new(File::create(file).unwrap());
    match shape {
        Shape::Lines => (0..count).for_each(|index| writeln!(out, "{}", record(index)).unwrap()),
        Shape::Document => {
            write!(out, "{{\"hits\":[").unwrap();
            (1..count).rev().for_each(|index| write!(out, "{},", record(index)).unwrap());
            write!(out, "{}]}}", record(0)).unwrap();
        }
    }
    out.flush().unwrap();
}

/// Returns a record in the layout of Fluent Bit. Records are 10 ms apart.
fn record(index: u64) -> Value {
    let (seconds, ms) = (index / 100, index % 100 * 10);
    let time = format!(
        "2026-03-04T{:02}:{:02}:{:02}.{ms:03}Z",
        seconds / 3_600 % 24,
        seconds / 60 % 60,
        seconds % 60
    );

    let etcd = index / ETCD_EVERY;
    let (container, pod, line) = match (index % ETCD_EVERY, etcd % SLOW_EVERY) {
        (0, 0) => (
            "etcd",
            etcd % 3,
            json!({
                "level": "warn", "ts": time, "caller": "etcdserver/util.go:170", "msg": "apply request took too long",
                "took": "310ms", "prefix": "read-only range ", "request": format!("key:\"/registry/pods/{index}\" "),
            }),
        ),
        (0, _) => (
            "etcd",
            etcd % 3,
            json!({
                "level": "info", "ts": time, "caller": "mvcc/hash.go:137", "msg": "storing new hash",
                "hash": index * 7_919, "revision": index, "compact-revision": etcd, "details": "a".repeat(40),
            }),
        ),
        _ => (
            "web",
            index % OTHER_PODS,
            json!({
                "level": "info", "ts": time, "caller": "http/access.go:88", "msg": "request served", "status": 200,
                "path": format!("/shelves/{index}/books"), "agent": "Mozilla/5.0 (X11; Linux x86_64)",
            }),
        ),
    };

    json!({
        "time": time, "stream": "stderr", "log": format!("{line}\n"),
        "kubernetes": {
            "pod_name": format!("{container}-{pod}"), "namespace_name": "default", "container_name": container,
            "host": format!("node-{}", pod % 9), "labels": {"app": container, "tier": "backend"},
        },
    })
}

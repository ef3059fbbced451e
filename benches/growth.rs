//! Measures the growth of a subcommand's CPU time when its input grows tenfold.
//!
//! `cargo bench --bench growth [-- --quick]`. Each case is compared with itself on the smaller input in the
//! same run, and the median of five pairs counts. `RAFTLENS` names another build of the command.
//! The exit status is 1 if a case exceeds the budget.

// A benchmark prints its results, and may panic as a test does.
#![allow(clippy::print_stdout, clippy::unwrap_used)]

use std::fmt::Write as _;
use std::path::Path;
use std::process::{Command, ExitCode};

use serde_json::json;

/// The factor by which CPU time may grow for ten times the input: linear, plus a margin for sorting.
const BUDGET: f64 = 12.0;
/// The start of all inputs, in nanoseconds since the Unix epoch.
const EPOCH_NS: u64 = 1_780_000_000_000_000_000;

/// Separates the files of one input.
const NEXT_FILE: &str = "\x1c";

/// A subcommand and a shape of input.
struct Case {
    name: &'static str,
    arguments: &'static str,
    /// The size of the smaller input, in the unit of `generate`.
    size: u64,
    generate: fn(u64) -> String,
}

const CASES: [Case; 8] = [
    Case {
        name: "slow, metrics dumps",
        arguments: "slow input",
        size: 1_000,
        generate: metrics_dumps,
    },
    Case { name: "slow, etcd log", arguments: "slow input", size: 20_000, generate: etcd_log },
    Case { name: "slow, services", arguments: "slow input", size: 10_000, generate: many_services },
    Case {
        name: "draw, span names",
        arguments: "draw input -o out.svg",
        size: 5_000,
        generate: many_names,
    },
    Case {
        name: "draw, services",
        arguments: "draw input -o out.svg",
        size: 2_000,
        generate: many_services,
    },
    Case {
        name: "view, services",
        arguments: "view input -o out.html",
        size: 600,
        generate: many_services,
    },
    Case {
        name: "view, span names",
        arguments: "view input -o out.html",
        size: 5_000,
        generate: many_names,
    },
    Case {
        name: "explain, span names",
        arguments: "explain input",
        size: 20_000,
        generate: many_names,
    },
];

fn main() -> ExitCode {
    let runs = if std::env::args().any(|argument| argument == "--quick") { 1 } else { 5 };
    let mut is_within_budget = true;
    println!("{:<22} {:>8} {:>10} {:>14} {:>7}", "case", "n", "CPU s, n", "CPU s, 10 x n", "ratio");
    for Case { name, arguments, size, generate } in CASES {
        let inputs = [size, 10 * size].map(|size| {
            let directory = tempfile::tempdir().unwrap();
            write(&directory.path().join("input"), &generate(size));
            directory
        });

        // The speed of a shared machine drifts, so only adjacent runs are compared.
        let pair = |_| inputs.each_ref().map(|input| cpu_seconds(input.path(), arguments));
        let mut pairs: Vec<[f64; 2]> = (0..runs).map(pair).collect();
        pairs.sort_by(|one, other| (one[1] / one[0]).total_cmp(&(other[1] / other[0])));
        let [small, large] = pairs[runs / 2];

        let ratio = large / small;
        is_within_budget &= ratio <= BUDGET;
        println!("{name:<22} {size:>8} {small:>10.3} {large:>14.3} {ratio:>7.1}");
    }
    if is_within_budget { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

/// Writes a file or, if `text` has several, a directory.
fn write(path: &Path, text: &str) {
    if !text.contains(NEXT_FILE) {
        return std::fs::write(path, text).unwrap();
    }
    std::fs::create_dir(path).unwrap();
    for (number, file) in text.split(NEXT_FILE).enumerate() {
        std::fs::write(path.join(format!("n{number}.txt")), file).unwrap();
    }
}

/// The metrics of `count` etcd members with slow disks.
fn metrics_dumps(count: u64) -> String {
    let dump = |member: u64| {
        let buckets = [("0.008", 10), ("0.016", 20), ("0.032", 90 + member), ("+Inf", 90 + member)];
        buckets
            .map(|(le, count)| {
                format!("etcd_disk_wal_fsync_duration_seconds_bucket{{le=\"{le}\"}} {count}\n")
            })
            .concat()
    };
    (0..count).map(dump).collect::<Vec<_>>().join(NEXT_FILE)
}

/// Runs the command and returns its user and system CPU time in seconds, as Bash's `time` reports it.
fn cpu_seconds(directory: &Path, arguments: &str) -> f64 {
    let program =
        std::env::var("RAFTLENS").unwrap_or_else(|_| env!("CARGO_BIN_EXE_raftlens").to_owned());
    let script = format!("TIMEFORMAT='%3U %3S'; time \"$0\" {arguments} >/dev/null 2>&1");
    let mut bash = Command::new("bash");
    let output = bash
        .args(["-c", &script, &program])
        .env("LC_ALL", "C")
        .current_dir(directory)
        .output()
        .unwrap();
    assert!(output.status.success(), "raftlens {arguments} failed");
    let times = String::from_utf8(output.stderr).unwrap();
    times.split_whitespace().map(|seconds| seconds.parse::<f64>().unwrap()).sum()
}

/// A distinct name without digits, which the analysis would collapse as an id.
fn word(number: u64) -> String {
    let syllables = ["ba", "de", "fi", "go", "ku", "la", "me", "ni", "po", "ru"];
    number.to_string().bytes().map(|digit| syllables[usize::from(digit - b'0')]).collect()
}

/// One OTLP JSON line with one span. Span 1 is the root, and the parent of all others.
fn otlp_line(service: &str, name: &str, (trace, span): (u64, u64), times_ns: [u64; 2]) -> String {
    let span = json!({
        "traceId": format!("{trace:032x}"),
        "spanId": format!("{span:016x}"),
        "parentSpanId": (span > 1).then(|| format!("{:016x}", 1)),
        "name": name,
        "startTimeUnixNano": (EPOCH_NS + times_ns[0]).to_string(),
        "endTimeUnixNano": (EPOCH_NS + times_ns[1]).to_string(),
    });
    let resource =
        json!({"attributes": [{"key": "service.name", "value": {"stringValue": service}}]});
    format!(
        "{}\n",
        json!({"resourceSpans": [{"resource": resource, "scopeSpans": [{"spans": [span]}]}]})
    )
}

/// One request that calls `count` differently named operations in sequence.
fn many_names(count: u64) -> String {
    let root = otlp_line("batch", "run", (1, 1), [0, (count + 3) * 50_000]);
    let call = |span: u64| {
        otlp_line("batch", &word(span), (1, span), [span * 50_000, span * 50_000 + 40_000])
    };
    (2..count + 2).map(call).chain([root]).collect()
}

/// `count` requests, each of which calls a service of its own.
fn many_services(count: u64) -> String {
    let request = |trace: u64| {
        let (start_ns, call_ns) = (trace * 5_000_000, 1_000_000 + trace * 7_919 % 2_000_000);
        otlp_line("gateway", "route", (trace, 1), [start_ns, start_ns + call_ns + 20_000])
            + &otlp_line(&word(trace), "serve", (trace, 2), [start_ns + 10_000, start_ns + call_ns])
    };
    (1..=count).map(request).collect()
}

/// An etcd log of `count` slow reads, 100 ms apart, with a slow WAL fsync after every twelfth.
fn etcd_log(count: u64) -> String {
    let time = |ms: u64| {
        let (hour, minute, second) = (ms / 3_600_000, ms / 60_000 % 60, ms / 1_000 % 60);
        format!("2026-06-01T{hour:02}:{minute:02}:{second:02}.{:03}Z", ms % 1_000)
    };
    let mut log = String::new();
    for read in 0..count {
        let took_ms = 120 + read * 53 % 700;
        let (start, end, took) =
            (time(read * 100), time(read * 100 + took_ms), format!("{took_ms}ms"));
        let step = "'agreement among raft nodes before linearized reading'";
        let trace = json!({
            "level": "info", "ts": end, "caller": "traceutil/trace.go:171", "msg": format!("trace[{read}] range"),
            "detail": format!("{{range_begin:/pods/{read}; range_end:; response_count:1; response_revision:{read}; }}"),
            "duration": took, "start": start, "end": end,
            "steps": [format!("trace[{read}] {step}  (duration: {}ms)", took_ms - 1)], "step_count": 1,
        });
        let warning = json!({
            "level": "warn", "ts": end, "caller": "txn/util.go:93", "msg": "apply request took too long",
            "took": took, "expected-duration": "100ms", "prefix": "read-only range ",
            "request": format!("key:\"/pods/{read}\" "), "response": "range_response_count:1 size:90",
        });
        let fsync = json!({
            "level": "warn", "ts": end, "caller": "wal/wal.go:805", "msg": "slow fdatasync",
            "took": "1.1s", "expected-duration": "1s",
        });
        for line in [warning, trace].into_iter().chain((read % 12 == 0).then_some(fsync)) {
            writeln!(log, "{line}").unwrap();
        }
    }
    log
}

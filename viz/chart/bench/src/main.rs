//! The memory, CPU time and time at exit of a chart of ten million spans in 100 contexts, against a million, and
//! against tracing-chrome, which writes its JSON to nowhere. Each case is a child process, and needs Linux.
//!
//! `cargo run --release --manifest-path viz/chart/bench/Cargo.toml [-- --quick]`

use std::fs;
use std::process::Command;
use std::time::Instant;

use tracing::{Span, info_span};
use tracing_subscriber::prelude::*;

const ROUNDS: usize = 5;
/// The spans of a request: itself, and eleven steps with eight callees each.
const REQUEST_SPANS: u64 = 100;
/// The unit of the CPU times in `/proc`, per second.
const TICKS: f64 = 100.0;

macro_rules! callsites {
    ($($name:literal)*) => { [$(|| info_span!($name)),*] };
}

const STEPS: [fn() -> Span; 11] = callsites!("a" "b" "c" "d" "e" "f" "g" "h" "i" "j" "k");
const CALLEES: [fn() -> Span; 8] = callsites!("s" "t" "u" "v" "w" "x" "y" "z");

/// Serves requests on some threads, each within a connection that stays open.
fn serve(requests: u64, threads: u64) {
    let connection = || {
        let _connection = (threads > 1).then(|| info_span!("connection").entered());
        for number in 0..requests / threads {
            let _request = info_span!("request", number).entered();
            for step in STEPS {
                step().in_scope(|| CALLEES.iter().for_each(|callee| callee().in_scope(|| {})));
            }
        }
    };
    std::thread::scope(|scope| (0..threads).for_each(|_| _ = scope.spawn(connection)));
}

/// Runs one case, and prints its CPU seconds, its peak memory in MiB, and its milliseconds at exit.
fn child(tracer: &str, spans: u64, threads: u64) {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("flow.svg");
    let guard: Box<dyn std::any::Any> = match tracer {
        "chart" => Box::new(raftlens_chart::chart(&path)),
        "tracing-chrome" => {
            let (layer, guard) =
                tracing_chrome::ChromeLayerBuilder::new().writer(std::io::sink()).build();
            tracing::subscriber::set_global_default(tracing_subscriber::registry().with(layer))
                .unwrap();
            Box::new(guard)
        }
        _ => Box::new(()),
    };

    let requests = spans / REQUEST_SPANS;
    serve(requests, threads);
    let start = Instant::now();
    drop(guard);
    let exit_ms = start.elapsed().as_secs_f64() * 1e3;

    // The tooltip of each node has its count.
    if tracer == "chart" {
        let svg = fs::read_to_string(path).unwrap().replace(',', "");
        let counts = svg
            .split("executed ")
            .skip(1)
            .filter_map(|rest| rest.split_once('×')?.0.parse::<u64>().ok());
        let counts = Vec::from_iter(counts.filter(|count| *count != threads));
        assert!(
            counts.len() > 10 && counts.iter().all(|count| count % requests == 0),
            "{counts:?}"
        );
        assert!(!svg.contains("Incomplete"));
    }

    let stat = fs::read_to_string("/proc/self/stat").unwrap();
    let times = stat.rsplit(") ").next().unwrap().split(' ').skip(11).take(2);
    let cpu_s = times.map(|ticks| ticks.parse::<f64>().unwrap()).sum::<f64>() / TICKS;

    let status = fs::read_to_string("/proc/self/status").unwrap();
    let peak = status.lines().find_map(|line| line.strip_prefix("VmHWM:")).unwrap();
    let peak_mib = peak.trim_end_matches("kB").trim().parse::<f64>().unwrap() / 1024.0;
    println!("{cpu_s} {peak_mib} {exit_ms}");
}

fn main() {
    let arguments = Vec::from_iter(std::env::args().skip(1));
    if let [mode, tracer, spans, threads] = &arguments[..]
        && mode == "child"
    {
        return child(tracer, spans.parse().unwrap(), threads.parse().unwrap());
    }

    let few: u64 = if arguments.iter().any(|it| it == "--quick") { 100_000 } else { 1_000_000 };
    let cases = [
        ("none", few, 1),
        ("tracing-chrome", few, 1),
        ("chart", few, 1),
        ("chart", 10 * few, 1),
        ("tracing-chrome", few, 8),
        ("chart", few, 8),
        ("chart", 10 * few, 8),
    ];

    let mut runs = vec![Vec::new(); cases.len()];
    for _ in 0..ROUNDS {
        for ((tracer, spans, threads), runs) in cases.iter().zip(&mut runs) {
            let mut command = Command::new(std::env::current_exe().unwrap());
            let output = command
                .args(["child", tracer, &spans.to_string(), &threads.to_string()])
                .output()
                .unwrap();
            assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));

            let text = String::from_utf8(output.stdout).unwrap();
            runs.push(Vec::from_iter(
                text.split_whitespace().map(|word| word.parse::<f64>().unwrap()),
            ));
        }
    }

    println!("| tracer | spans | threads | CPU per span | peak memory | time at exit |");
    for ((tracer, spans, threads), runs) in cases.iter().zip(&runs) {
        let [cpu_s, peak_mib, exit_ms] = [0, 1, 2].map(|column| {
            let mut values = Vec::from_iter(runs.iter().map(|run| run[column]));
            values.sort_by(f64::total_cmp);
            values[ROUNDS / 2]
        });
        let cpu_us = cpu_s * 1e6 / *spans as f64;
        println!(
            "| {tracer} | {spans} | {threads} | {cpu_us:.2} µs | {peak_mib:.1} MiB | {exit_ms:.0} ms |"
        );
    }
}

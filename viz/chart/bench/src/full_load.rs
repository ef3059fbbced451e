//! The memory, CPU time, sleeps and time at exit of a program that does nothing but make spans, in 100 contexts.

use std::fs;
use std::time::Instant;

use tracing::{Span, info_span};

use crate::{ROUNDS, child, column, install, numbers};

/// The spans of a request: itself, and eleven steps with eight callees each.
const REQUEST_SPANS: u64 = 100;
/// The unit of the CPU times in `/proc`, per second.
const TICKS: f64 = 100.0;

macro_rules! callsites {
    ($($name:literal)*) => { [$(|| info_span!($name)),*] };
}

const STEPS: [fn() -> Span; 11] = callsites!("a" "b" "c" "d" "e" "f" "g" "h" "i" "j" "k");
const CALLEES: [fn() -> Span; 8] = callsites!("s" "t" "u" "v" "w" "x" "y" "z");

/// Reads a number from a status file in `/proc`.
fn status(file: &str, key: &str) -> f64 {
    let status = fs::read_to_string(file).unwrap();
    let value = status.lines().find_map(|line| line.strip_prefix(key)).unwrap();
    value.trim_end_matches("kB").trim().parse().unwrap()
}

/// Serves requests on some threads, each within a connection that stays open. Returns how often they slept.
fn serve(requests: u64, threads: u64) -> f64 {
    let sleeps = || status("/proc/thread-self/status", "voluntary_ctxt_switches:");
    let connection = || {
        let _connection = (threads > 1).then(|| info_span!("connection").entered());
        let before = sleeps();
        for number in 0..requests / threads {
            let _request = info_span!("request", number).entered();
            for step in STEPS {
                step().in_scope(|| CALLEES.iter().for_each(|callee| callee().in_scope(|| {})));
            }
        }
        sleeps() - before
    };

    std::thread::scope(|scope| {
        let threads = Vec::from_iter((0..threads).map(|_| scope.spawn(connection)));
        threads.into_iter().map(|thread| thread.join().unwrap()).sum()
    })
}

/// Returns the share of the requests that a chart has, and checks that those are whole.
fn recorded_share(svg: &str, requests: u64, threads: u64) -> f64 {
    // The tooltip of each node has its count.
    let svg = svg.replace(',', "");
    let counts = svg.split("executed ").skip(1);
    let counts = counts.filter_map(|rest| rest.split_once('×')?.0.parse::<u64>().ok());
    let counts = Vec::from_iter(counts.filter(|count| *count != threads));

    let recorded = *counts.iter().min().unwrap();
    assert!(counts.len() > 10 && counts.iter().all(|count| count % recorded == 0), "{counts:?}");
    assert_eq!(svg.contains("Incomplete"), recorded < requests);
    recorded as f64 / requests as f64
}

/// Runs one case. It prints its CPU seconds, peak MiB, milliseconds at exit, sleeps and recorded share.
pub(crate) fn run(tracer: &str, spans: u64, threads: u64) {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("flow.svg");
    let guard = install(tracer, &path);

    let requests = spans / REQUEST_SPANS;
    let sleeps = serve(requests, threads);
    let start = Instant::now();
    drop(guard);
    let exit_ms = start.elapsed().as_secs_f64() * 1e3;

    let stat = fs::read_to_string("/proc/self/stat").unwrap();
    let times = stat.rsplit(") ").next().unwrap().split(' ').skip(11).take(2);
    let cpu_s = times.map(|ticks| ticks.parse::<f64>().unwrap()).sum::<f64>() / TICKS;
    let peak_mib = status("/proc/self/status", "VmHWM:") / 1024.0;

    let share = fs::read_to_string(path).map_or(1.0, |svg| recorded_share(&svg, requests, threads));
    println!("{cpu_s} {peak_mib} {exit_ms} {sleeps} {share}");
}

/// Prints the medians of all cases, with `few` spans and with ten times as many.
pub(crate) fn compare(few: u64) {
    let mut cases = vec![("none", few, 1)];
    for threads in [1, 8] {
        cases.push(("tracing-chrome", few, threads));
        cases.extend(["chart", "exact chart"].map(|tracer| (tracer, 10 * few, threads)));
    }

    let mut runs = vec![Vec::new(); cases.len()];
    for _ in 0..ROUNDS {
        for ((tracer, spans, threads), runs) in cases.iter().zip(&mut runs) {
            let arguments = ["full-load", tracer, &spans.to_string(), &threads.to_string()];
            let output = child(&arguments).output().unwrap();
            assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
            runs.push(numbers(&String::from_utf8(output.stdout).unwrap()));
        }
    }

    println!(
        "| tracer | spans | threads | CPU per span | peak memory | exit | sleeps | recorded |"
    );
    for ((tracer, spans, threads), runs) in cases.iter().zip(&runs) {
        let [cpu_s, peak_mib, exit_ms, sleeps, share] =
            [0, 1, 2, 3, 4].map(|at| column(runs, at)[ROUNDS / 2]);
        let (cpu_us, percent) = (cpu_s * 1e6 / *spans as f64, share * 100.0);
        println!(
            "| {tracer} | {spans} | {threads} | {cpu_us:.2} µs | {peak_mib:.1} MiB | {exit_ms:.0} ms | {sleeps} | \
             {percent:.0}% |"
        );
    }
}

//! Benchmarks `raftlens slow` on the same synthetic spans in each format, on one, two and all
//! threads. The peer is ClickHouse's engine, which only counts them.
//!
//! `cargo bench --bench ingest [-- --quick] [--json]`; the benchmark of the same name in `tracer`
//! measures only parsing. The peer is `chdb` from PyPI, in the Python that `CHDB_PYTHON` names
//! (default `python3`); without it, its row says so. Cases alternate, and the median counts.
//! `RAFTLENS` selects another build of the command.
//!
//! With `-- --pairs [FILE]...`, it instead runs eleven pairs of `slow` and the peer on each file of OTLP
//! JSON lines, or on generated spans of services and of Raft reads.

// A benchmark reads the clock and prints.
#![allow(clippy::print_stdout, clippy::unwrap_used)]

mod generated;
mod process;

use std::collections::BTreeSet;
use std::fs;
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::process::Command;

use process::{Run, measure};
use raftlens_test_support::realistic_spans;
use raftlens_tracer::format::{Format, write};
use raftlens_tracer::model::{Span, SpanKind, TraceSet, Value};
use serde_json::json;

/// The batch size of an exporter, in spans.
const SPANS_PER_REQUEST: usize = 200;
/// The number of alternating runs whose median ratio `--pairs` prints.
const PAIRS: usize = 11;
/// The peer's script: computes the count and median of each operation, and prints its time without
/// Python's startup.
const PEER: &str = r#"
import resource, sys, time, chdb
spans = "Array(Tuple(name String, startTimeUnixNano UInt64, endTimeUnixNano UInt64))"
groups = f"resourceSpans Array(Tuple(scopeSpans Array(Tuple(spans {spans}))))"
def used():
    of = resource.getrusage(resource.RUSAGE_SELF)
    return of.ru_utime + of.ru_stime
before, start = used(), time.monotonic()
answer = chdb.query(f"""
    SELECT span.1 AS operation, count(), quantile(0.5)(span.3 - span.2)
    FROM file('{sys.argv[1]}', 'JSONEachRow', '{groups}')
    ARRAY JOIN resourceSpans AS of_process
    ARRAY JOIN of_process.1 AS of_scope
    ARRAY JOIN of_scope.1 AS span
    GROUP BY operation ORDER BY operation""", "TabSeparated").bytes().decode()
spans = sum(int(line.split("\t")[1]) for line in answer.splitlines())
peak = next(line for line in open("/proc/self/status") if line.startswith("VmHWM"))
print(spans, used() - before, int(peak.split()[1]) / 1024, time.monotonic() - start)
"#;

struct Case {
    name: &'static str,
    file: PathBuf,
    /// None for the peer.
    threads: Option<usize>,
    runs: Vec<Run>,
}

fn main() {
    let has = |flag: &str| std::env::args().any(|argument| argument == flag);
    let (spans, runs) = if has("--quick") { (20_000, 2) } else { (1_000_000, 5) };
    let folder = tempfile::tempdir().unwrap();
    if has("--pairs") {
        return compare_in_pairs(folder.path(), spans);
    }

    let files = inputs(folder.path(), spans);
    let mut cases = Vec::new();
    for (name, file) in &files {
        for threads in BTreeSet::from([1, 2, std::thread::available_parallelism().unwrap().get()]) {
            cases.push(Case { name, file: file.clone(), threads: Some(threads), runs: Vec::new() });
        }
    }
    let peer = Case { name: PEER_NAME, file: files[0].1.clone(), threads: None, runs: Vec::new() };
    match count(&peer.file, Some(spans)) {
        Some(_) => cases.insert(0, peer),
        None => println!("{PEER_NAME} is missing, NOTHING was compared with it: pip install chdb"),
    }
    for _ in 0..runs {
        for case in &mut cases {
            // The other inputs may have evicted this file from the page cache.
            io::copy(&mut fs::File::open(&case.file).unwrap(), &mut io::sink()).unwrap();
            let run = match case.threads {
                Some(threads) => {
                    Some(measure(&["slow", "--jobs", &threads.to_string()], &case.file))
                }
                None => count(&case.file, Some(spans)),
            };
            case.runs.extend(run);
        }
    }
    print(&cases, has("--json"));
}

/// Prints the median ratio of the wall times of `slow` and of the peer, for each input.
fn compare_in_pairs(folder: &Path, spans: usize) {
    let given = std::env::args().skip(1).filter(|argument| !argument.starts_with("--"));
    let mut files: Vec<PathBuf> = given.map(PathBuf::from).collect();
    if files.is_empty() {
        std::env::set_current_dir(folder).unwrap();
        files = vec!["services.otlp.jsonl".into(), "raft.otlp.jsonl".into()];

        let mut maker = realistic_spans::Maker::new(1);
        generated::write(&files[0], spans, || maker.request(SPANS_PER_REQUEST));
        generated::write(&files[1], spans, generated::raft_runs());
    }

    for file in files {
        let (mut ratios, mut memory) = (Vec::new(), 0.0_f64);
        for _ in 0..PAIRS {
            let peer = count(&file, None).expect("the peer is installed: pip install chdb");
            let own = measure(&["slow"], &file);
            ratios.push(own.wall_s / peer.wall_s);
            memory = memory.max(own.memory);
        }

        ratios.sort_by(f64::total_cmp);
        let [low, median, high] = [0, PAIRS / 2, PAIRS - 1].map(|at| ratios[at]);
        println!(
            "{}: {median:.2} of the peer's time ({low:.2} to {high:.2}), {memory:.0} MB",
            file.display()
        );
    }
}

const PEER_NAME: &str = "chdb, counting OTLP JSON lines";

/// Prints a row per case, with its wall time relative to the peer, to one thread, and per byte to
/// OTLP JSON lines on the same number of threads.
fn print(cases: &[Case], as_json: bool) {
    let passed = |case: &Case| case.median(|it| it.wall_s);
    let megabytes = |case: &Case| fs::metadata(&case.file).unwrap().len() as f64 / 1e6;
    let of_peer = cases.iter().find(|it| it.threads.is_none()).map(passed);
    if !as_json {
        println!(
            "{:<34}{:>8}{:>8}{:>11}{:>9}{:>11}{:>8}{:>9}{:>8}",
            "raftlens slow",
            "MB",
            "threads",
            "processor",
            "passed",
            "memory MB",
            "peer",
            "speed-up",
            "a byte"
        );
    }
    for case in cases {
        let (processor, memory) = (case.median(|it| it.cpu_s), case.median(|it| it.memory));
        let ratio = of_peer.map(|it| passed(case) / it);
        let alone = cases.iter().find(|it| it.name == case.name && it.threads == Some(1));
        let speed_up = alone.map(|it| passed(it) / passed(case));
        let lines = cases.iter().find(|it| it.threads.is_some() && it.threads == case.threads);
        let a_byte = lines.map(|it| passed(case) / megabytes(case) / (passed(it) / megabytes(it)));
        let (megabytes, passed) = (megabytes(case), passed(case));
        if as_json {
            let row = json!({
                "bench": "ingest", "case": case.name, "megabytes": megabytes, "threads": case.threads,
                "processor_s": processor, "passed_s": passed, "memory_mb": memory, "ratio": ratio,
                "speed_up": speed_up, "a_byte": a_byte, "peer_name": PEER_NAME, "runs": case.runs.len(),
            });
            println!("{row}");
            continue;
        }
        let threads = case.threads.map_or("all".to_owned(), |it| it.to_string());
        let [ratio, speed_up, a_byte] =
            [ratio, speed_up, a_byte].map(|it| it.map_or(String::new(), |it| format!("{it:.2}")));
        println!(
            "{:<34}{megabytes:>8.0}{threads:>8}{processor:>9.2} s{passed:>7.2} s{memory:>11.0}{ratio:>8}{speed_up:>9}{a_byte:>8}",
            case.name
        );
    }
}

impl Case {
    fn median(&self, of: impl Fn(&Run) -> f64) -> f64 {
        let mut sorted: Vec<f64> = self.runs.iter().map(of).collect();
        sorted.sort_by(f64::total_cmp);
        sorted[sorted.len() / 2]
    }
}

/// Runs the peer, if it is installed.
fn count(file: &Path, spans: Option<usize>) -> Option<Run> {
    let python = std::env::var("CHDB_PYTHON").unwrap_or_else(|_| "python3".to_owned());
    let output = Command::new(python).args(["-c", PEER]).arg(file).output().ok()?;
    if !output.status.success() {
        return None;
    }
    let said = String::from_utf8(output.stdout).unwrap();
    let said: Vec<f64> = said.split_whitespace().map(|it| it.parse().unwrap()).collect();
    assert!(spans.is_none_or(|spans| said[0] as usize == spans), "it read something else");
    Some(Run { cpu_s: said[1], wall_s: said[3], memory: said[2] })
}

/// The same spans in each format.
fn inputs(folder: &Path, spans: usize) -> Vec<(&'static str, PathBuf)> {
    let mut maker = realistic_spans::Maker::new(1);
    let mut all = TraceSet::default();
    let mut lines = Vec::new();
    while all.spans.len() < spans {
        let TraceSet { resources, spans } = maker.request(SPANS_PER_REQUEST);
        let request = TraceSet { resources, spans };
        write(&request, &mut lines, Format::OtlpJsonLines).unwrap();
        let first = all.resources.len() as u32;
        all.resources.extend(request.resources);
        all.spans.extend(request.spans.into_iter().map(|mut span| {
            span.resource += first;
            span
        }));
    }
    let file = |name: &str, bytes: &[u8]| {
        let path = folder.join(name);
        fs::write(&path, bytes).unwrap();
        path
    };
    let mut files = vec![("OTLP JSON lines", file("shop.otlp.jsonl", &lines))];
    for (name, ending, format) in [
        ("OTLP protobuf", "otlp.pb", Format::OtlpProtobuf),
        ("Jaeger JSON", "jaeger.json", Format::JaegerJson),
        ("Chrome trace events", "chrome.json", Format::ChromeJson),
    ] {
        let mut bytes = Vec::new();
        write(&all, &mut bytes, format).unwrap();
        files.push((name, file(&format!("shop.{ending}"), &bytes)));
    }
    files.push(("Zipkin JSON", file("shop.zipkin.json", &zipkin(&all))));
    files.push(("Chrome's complete events", file("shop.complete.json", &complete_events(&all))));
    files
}

/// Serializes spans for Zipkin's API, which raftlens does not write.
fn zipkin(traces: &TraceSet) -> Vec<u8> {
    let mut bytes = b"[".to_vec();
    for (at, span) in traces.spans.iter().enumerate() {
        let service = traces.resources[span.resource as usize].service_name().unwrap();
        let mut json = json!({
            "traceId": span.trace_id.to_string(),
            "id": span.span_id.to_string(),
            "name": &*span.name,
            "kind": if span.kind == SpanKind::Server { "SERVER" } else { "CLIENT" },
            "timestamp": span.start_ns / 1_000,
            "duration": span.duration_ns() / 1_000,
            "localEndpoint": { "serviceName": service },
            "tags": tags(span),
        });
        if let Some(parent) = span.parent_span_id {
            json["parentId"] = parent.to_string().into();
        }
        bytes.extend(if at == 0 { &b""[..] } else { b"," });
        write!(bytes, "{json}").unwrap();
    }
    bytes.push(b']');
    bytes
}

/// Serializes Chrome complete events as profilers do: without ids, each request on one of 1,000
/// threads.
fn complete_events(traces: &TraceSet) -> Vec<u8> {
    let mut bytes = b"[".to_vec();
    let requests = traces.spans.chunk_by(|one, next| one.trace_id == next.trace_id);
    for (number, request) in requests.enumerate() {
        let thread = number % 1_000;
        let mut around_us = u64::MAX;
        for span in request {
            // Events of one thread must nest, so each span lies inside the previous one.
            let start_us = span.start_ns / 1_000;
            around_us =
                around_us.min(start_us + 40_000).saturating_sub(span.duration_ns() / 20_000);
            let json = json!({
                "ph": "X", "name": &*span.name, "pid": 1, "tid": thread, "ts": start_us,
                "dur": around_us.saturating_sub(start_us), "args": tags(span),
            });
            bytes.extend(if bytes.len() == 1 { &b""[..] } else { b",\n" });
            write!(bytes, "{json}").unwrap();
        }
    }
    bytes.push(b']');
    bytes
}

/// Returns the attributes of a span as strings.
fn tags(span: &Span) -> serde_json::Map<String, serde_json::Value> {
    let text = |value: &Value| match value {
        Value::Str(text) => text.to_string(),
        Value::Int(number) => number.to_string(),
        Value::Double(number) => number.to_string(),
        other => format!("{other:?}"),
    };
    span.attributes.iter().map(|it| (it.key.to_string(), text(&it.value).into())).collect()
}

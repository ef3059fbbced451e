//! A whole program with a chart. It sets the global subscriber, so each runs in a child process.

use std::fs;
use std::process::Command;
use std::time::Duration;

use raftlens_chart::{Options, chart, chart_beside};
use tracing::level_filters::LevelFilter;
use tracing::{Instrument as _, debug_span, info_span};
use tracing_subscriber::prelude::*;

const CHILD: &str = "RAFTLENS_TEST_CHILD";

/// What a program has left.
struct Outcome {
    directory: tempfile::TempDir,
    stderr: String,
}

impl Outcome {
    fn read(&self, file: &str) -> String {
        String::from_utf8_lossy(&fs::read(self.directory.path().join(file)).unwrap()).into_owned()
    }
}

/// Runs `program` in a child process, in a new directory.
fn run(program: fn()) -> Outcome {
    if std::env::var_os(CHILD).is_some() {
        program();
        std::process::exit(0);
    }

    let directory = tempfile::tempdir().unwrap();
    let mut child = Command::new(std::env::current_exe().unwrap());
    child.args(["--exact", std::thread::current().name().unwrap(), "--nocapture"]);
    let output = child.env(CHILD, "1").current_dir(&directory).output().unwrap();

    let stderr = String::from_utf8(output.stderr).unwrap();
    assert!(output.status.success(), "{stderr}");
    Outcome { directory, stderr }
}

/// A field that ends the program if it is formatted.
struct Secret;

impl std::fmt::Debug for Secret {
    fn fmt(&self, _: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        std::process::exit(1)
    }
}

#[test]
fn it_draws_open_and_failed_spans_and_formats_no_field() {
    let outcome = run(|| {
        let chart = chart("docs/flow.dot").save_spans("spans.otlp.pb");
        let _main = info_span!("main", key = ?Secret, token = "hunter2").entered();
        info_span!("pay").in_scope(|| tracing::error!(card = ?Secret, "declined"));
        drop(chart);
    });

    let (dot, spans) = (outcome.read("docs/flow.dot"), outcome.read("spans.otlp.pb"));
    assert!(dot.contains("\"main\" -> \"pay\"") && dot.contains("100% failed"), "{dot}");
    assert!(spans.contains("pay") && !spans.contains("hunter2"));
    assert_eq!(outcome.stderr, "");
}

#[test]
fn a_trace_has_no_limit_on_its_spans_or_on_its_open_tasks() {
    let outcome = run(|| {
        let _chart = chart("flow.dot");
        let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
        let job = async {
            (0..5_000).for_each(|_| info_span!("parse").in_scope(|| {}));
            let spawn = |_| tokio::spawn(async {}.instrument(info_span!("upload")));
            for task in Vec::from_iter((0..4_000).map(spawn)) {
                task.await.unwrap();
            }
        };
        runtime.block_on(job.instrument(info_span!("import")));
    });

    let dot = outcome.read("flow.dot");
    assert!(dot.contains("parse\\n5,000×") && dot.contains("upload\\n4,000×"), "{dot}");
    assert!(dot.contains("import: 1 run") && dot.contains("label=\"spawned\""), "{dot}");
    assert_eq!(outcome.stderr, "");
}

#[test]
fn threads_that_outrun_the_tree_have_exact_counts_in_little_memory() {
    let outcome = run(|| {
        let _chart = Options::default().memory_bytes(32 << 20).chart("flow.dot");
        let connection = || {
            let _connection = info_span!("connection").entered();
            (0..20_000).for_each(|_| info_span!("command").in_scope(|| {}));
        };
        std::thread::scope(|scope| (0..4).for_each(|_| _ = scope.spawn(connection)));
    });

    let dot = outcome.read("flow.dot");
    assert!(dot.contains("command\\n80,000×"), "{dot}");
    assert_eq!(outcome.stderr, "");
}

#[test]
fn a_connection_may_fail_and_count_for_ever() {
    let outcome = run(|| {
        let _chart = Options::default().memory_bytes(8 << 20).chart("flow.dot");
        let connection = info_span!("connection", commands = 0).entered();
        for count in 0..20_000 {
            connection.record("commands", count);
            if count > 10_000 {
                tracing::error!("refused");
            }
        }
    });
    assert!(outcome.read("flow.dot").contains("failed"));
    assert_eq!(outcome.stderr, "");
}

#[test]
fn open_spans_that_its_memory_cannot_hold_are_counted() {
    let outcome = run(|| {
        let _chart = Options::default().memory_bytes(1 << 20).chart("flow.dot");
        drop(Vec::from_iter((0..2_000).map(|_| info_span!("request"))));
    });

    let dot = outcome.read("flow.dot").replace(',', "");
    let number_after =
        |text| dot.split_once(text).unwrap().1.split(' ').next().unwrap().parse::<u32>().unwrap();
    assert_eq!(number_after("request: ") + number_after("the recorder dropped "), 2_000);
    assert!(outcome.stderr.contains("`Options::memory_bytes`"), "{}", outcome.stderr);
}

#[test]
fn saved_spans_keep_the_slow_request_and_name_their_loss() {
    let outcome = run(|| {
        let _chart =
            Options::default().memory_bytes(16 << 20).chart("flow.dot").save_spans("spans.otlp.pb");
        let request = |route: &str| info_span!("request", http.route = route);
        request("/slow").in_scope(|| std::thread::sleep(Duration::from_millis(30)));
        (0..50_000).for_each(|_| request("/fast").in_scope(|| {}));
    });

    let (dot, spans) = (outcome.read("flow.dot"), outcome.read("spans.otlp.pb"));
    assert!(dot.contains("50,001") && !dot.contains("dropped"), "{dot}");
    assert!(spans.contains("/slow") && spans.contains("raftlens.dropped_traces"));
    assert!(outcome.stderr.contains("spans.otlp.pb is incomplete"), "{}", outcome.stderr);
}

#[test]
fn it_keeps_the_fields_that_name_an_operation_and_no_other_text() {
    let outcome = run(|| {
        let _chart = chart("flow.dot").save_spans("spans.otlp.pb");
        drop(
            info_span!(target: "tower_http::trace", "request", method = %"PATCH", uri = %"/a?key=hunter2"),
        );
        drop(
            info_span!("pay", method = "hunter2", http.route = "/pay/{id}", error.type = "declined"),
        );
        drop(info_span!("charge", method = ?Secret));
    });

    let spans = outcome.read("spans.otlp.pb");
    assert!(["PATCH", "/pay/{id}", "declined"].iter().all(|text| spans.contains(text)));
    assert!(!spans.contains("hunter2"));
}

#[test]
#[cfg(unix)]
fn a_program_that_exits_at_once_has_a_chart() {
    let outcome = run(|| {
        let _chart = chart("flow.dot").save_spans("spans.otlp.pb");
        let _lint = info_span!("lint").entered();
        std::process::exit(0);
    });
    assert!(
        outcome.read("flow.dot").contains("lint") && outcome.read("spans.otlp.pb").contains("lint")
    );
}

#[test]
fn a_guard_that_is_not_bound_gets_advice() {
    let outcome = run(|| {
        let _ = chart("flow.dot");
        info_span!("bake").in_scope(|| {});
    });
    assert!(outcome.stderr.contains("`let _ =` drops it at once"), "{}", outcome.stderr);
}

#[test]
fn a_program_that_never_drops_the_guard_has_a_chart() {
    let outcome = run(|| {
        std::mem::forget(chart("flow.svg"));
        info_span!("serve").in_scope(|| {});
        for _ in (0..600).take_while(|_| !fs::exists("flow.svg").unwrap()) {
            std::thread::sleep(Duration::from_millis(100));
        }
        fs::copy("flow.svg", "early.svg").unwrap();
    });
    let early = outcome.read("early.svg");
    assert!(early.contains(">serve<") && early.contains("(so far)"), "{early}");
}

#[test]
fn a_filtered_span_around_several_roots_is_named() {
    let outcome = run(|| {
        let _chart = chart("flow.mmd");
        let _request = debug_span!(target: "tower_http", "request").entered();
        info_span!("auth").in_scope(|| {});
        info_span!("query").in_scope(|| {});
    });

    assert!(outcome.read("flow.mmd").contains("flowchart"));
    let text = "the DEBUG span `request` of tower_http is filtered out";
    assert!(outcome.stderr.contains(text), "{}", outcome.stderr);
}

#[test]
fn beside_a_logger_it_enables_nothing() {
    let outcome = run(|| {
        let _chart =
            chart_beside("flow.dot", tracing_subscriber::registry().with(LevelFilter::WARN));
        assert_eq!(LevelFilter::current(), LevelFilter::WARN);
        assert!(info_span!("raft.read").is_disabled());
    });
    assert!(
        outcome.stderr.contains("enable their level in the logger's filter"),
        "{}",
        outcome.stderr
    );
}

#[test]
fn a_chart_that_cannot_be_written_is_one_line_on_stderr() {
    let outcome = run(|| {
        fs::write("file", "").unwrap();
        let _first = chart("flow.gif").save_spans("file/spans.otlp.pb");
        let _second = chart("other.svg");
        info_span!("request").in_scope(|| {});
    });

    let lines = Vec::from_iter(outcome.stderr.lines());
    assert_eq!(lines.len(), 3, "{lines:#?}");
    for (line, text) in lines.iter().zip(["its extension", "`chart_beside`", "spans.otlp.pb"]) {
        assert!(line.contains(text), "{line}");
    }
}

//! The files and the warnings of a whole program with a chart.

use std::fs;
use std::time::Duration;

use expect_test::expect;
use raftlens_chart::{Options, chart, chart_beside};
use tracing::level_filters::LevelFilter;
use tracing::{Instrument as _, debug_span, info_span};
use tracing_subscriber::prelude::*;

use crate::child::{number_after, run};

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
        let _chart = Options::default().exact_counts().chart("flow.dot");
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
fn threads_that_outrun_the_tree_can_have_exact_counts_in_little_memory() {
    let outcome = run(|| {
        let _chart = Options::default().memory_bytes(32 << 20).exact_counts().chart("flow.dot");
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

    let dot = outcome.read("flow.dot");
    let recorded = number_after(&dot, "request: ");
    assert_eq!(recorded + number_after(&dot, "the recorder dropped "), 2_000);
    assert!(dot.contains(" of 2,000 requests recorded"), "{dot}");
    assert!(outcome.stderr.contains("`Options::memory_bytes`"), "{}", outcome.stderr);
}

#[test]
fn saved_spans_keep_the_slow_request_and_name_their_loss() {
    let outcome = run(|| {
        let options = Options::default().memory_bytes(16 << 20).exact_counts();
        let _chart = options.chart("flow.dot").save_spans("spans.otlp.pb");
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
    expect!["raftlens-chart: DIR/flow.dot is not written, because no span was recorded. Add `#[instrument]` to some functions, or enable their level in `Options::level`. If the guard is not bound with `let _chart =`, do that, since `let _ =` drops it at once"].assert_eq(&outcome.messages());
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
    expect!["raftlens-chart: DIR/flow.dot is not written, because no span was recorded. Add `#[instrument]` to some functions, or enable their level in the logger's filter (for tower-http, as in `RUST_LOG=info,tower_http=debug`). If the guard is not bound with `let _chart =`, do that, since `let _ =` drops it at once"].assert_eq(&outcome.messages());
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
    for text in ["its extension", "`chart_beside`", "spans.otlp.pb"] {
        assert!(lines.iter().any(|line| line.contains(text)), "{lines:#?}");
    }
}

#[test]
fn a_later_subscriber_whose_logs_are_lost_is_named() {
    let outcome = run(|| {
        let _chart = chart("flow.dot");
        let _ = tracing_subscriber::registry().try_init();
        info_span!("serve").in_scope(|| {});
    });
    expect!["raftlens-chart: the program has created a subscriber after the chart became the global one; if that was for `try_init()`, its logs are lost: pass it to `chart_beside` instead"].assert_eq(&outcome.messages());
}

#[test]
fn an_idle_program_without_an_open_span_causes_no_write() {
    run(|| {
        let _chart = chart("flow.dot").save_spans("spans.otlp.pb");
        info_span!("server").in_scope(|| {});
        let wait_for = |file: &str, name: &[u8]| {
            let has = |bytes: Vec<u8>| bytes.windows(name.len()).any(|window| window == name);
            while !fs::read(file).is_ok_and(has) {
                std::thread::sleep(Duration::from_millis(10));
            }
        };

        // Each file is complete before it is removed, and comes back only with a further span.
        for file in ["flow.dot", "spans.otlp.pb"] {
            wait_for(file, b"server");
            fs::remove_file(file).unwrap();
        }
        std::thread::sleep(Duration::from_millis(1_500));
        assert_eq!(fs::read_dir(".").unwrap().count(), 0);

        info_span!("reload").in_scope(|| {});
        wait_for("flow.dot", b"reload");
        wait_for("spans.otlp.pb", b"reload");
    });
}

#[test]
fn both_files_go_on_ageing_while_a_call_hangs() {
    run(|| {
        let _chart = chart("flow.dot").save_spans("spans.otlp.pb");
        let _lock = info_span!("take_lock").entered();
        let wait_until = |is_done: &dyn Fn() -> bool| {
            let start = std::time::Instant::now();
            while !is_done() {
                assert!(start.elapsed() < Duration::from_secs(120));
                std::thread::sleep(Duration::from_millis(10));
            }
        };

        // No span starts or ends, so only the age of the call can bring a file back.
        for file in ["flow.dot", "spans.otlp.pb"] {
            wait_until(&|| fs::remove_file(file).is_ok());
            wait_until(&|| fs::exists(file).unwrap());
        }

        let has_seconds = |dot: String| dot.contains("still open after") && dot.contains(" s\\n");
        wait_until(&|| fs::read_to_string("flow.dot").is_ok_and(has_seconds));
    });
}

/// Spells a number in letters. Digits would be taken for an ID.
fn word(number: u32) -> String {
    number.to_string().bytes().map(|digit| char::from(digit - b'0' + b'k')).collect()
}

#[test]
fn names_beyond_the_limit_are_counted_and_the_limit_is_named() {
    let outcome = run(|| {
        let _chart =
            Options::default().exact_counts().exit_timeout(Duration::MAX).chart("flow.dot");
        for number in (0..20_000).flat_map(|number| [number; 2]) {
            info_span!("job", otel.name = word(number)).in_scope(|| drop(info_span!("step")));
        }
    });

    let dot = outcome.read("flow.dot");
    assert!(dot.contains(" of 40,000 calls"), "{dot}");
    assert!(outcome.stderr.contains("limit of 10,000 names"), "{}", outcome.stderr);
}

#[test]
fn the_limit_on_the_depth_is_named() {
    fn descend(depth: u32) {
        if depth < 600 {
            info_span!("level", otel.name = word(depth)).in_scope(|| descend(depth + 1));
        }
    }

    let outcome = run(|| {
        let _chart = chart("flow.dot");
        descend(0);
    });
    assert!(outcome.stderr.contains("limit of 500 levels"), "{}", outcome.stderr);
}

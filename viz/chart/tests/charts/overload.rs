//! A program that outruns its chart loses whole requests or subtrees, and the chart says how many.

use std::cell::Cell;
use std::time::Duration;

use expect_test::expect;
use raftlens_chart::{Guard, Options};
use tracing::{Instrument as _, Span, info_span};

use crate::child::{number_after, run};

/// With so little memory, the backlog has 128 requests: far less than a program makes in one pause of the chart.
fn small_chart() -> Guard {
    Options::default().memory_bytes(2 << 20).chart("flow.dot")
}

/// Returns the count of the only node of a name.
fn calls(dot: &str, name: &str) -> u64 {
    assert_eq!(dot.matches(&format!("label=\"{name}\\n")).count(), 1, "{name}: {dot}");
    let line = dot.lines().find(|line| line.contains(&format!("label=\"{name}\\n"))).unwrap();
    let count = line.split("\\n").find(|part| part.contains('×')).unwrap();
    number_after(count, "")
}

#[test]
fn a_request_is_dropped_with_its_tasks_and_jobs() {
    let outcome = run(|| {
        let _chart = small_chart();
        let request = || async {
            info_span!("parse").in_scope(|| drop(info_span!("token")));
            let mail = async { drop(info_span!("mail")) };
            tokio::spawn(mail.in_current_span()).await.unwrap();

            let audit = info_span!(parent: None, "audit");
            audit.follows_from(Span::current());
        };

        let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
        (0..60_000).for_each(|_| runtime.block_on(request().instrument(info_span!("request"))));
    });

    let dot = outcome.read("flow.dot");
    let recorded = calls(&dot, "request");
    assert!(recorded < 60_000 && dot.contains(" of 120,000 requests recorded"), "{dot}");
    for name in ["parse", "token", "mail"] {
        assert_eq!(calls(&dot, name), recorded, "{name}: {dot}");
    }
    assert!(calls(&dot, "audit") <= recorded, "{dot}");
    assert!(outcome.stderr.contains("`Options::exact_counts`"), "{}", outcome.stderr);
}

#[test]
fn the_sample_covers_the_run_and_favours_no_position_in_a_pattern() {
    let outcome = run(|| {
        let _chart = small_chart();
        for phase in ["early", "late"] {
            for number in 0..150_000 {
                let (kind, rows) = if number % 2 == 0 { ("long", 8) } else { ("short", 0) };
                let _request =
                    info_span!("request", otel.name = format!("{phase} {kind}")).entered();
                (0..rows).for_each(|_| drop(info_span!("row")));
            }
        }
    });

    let dot = outcome.read("flow.dot");
    assert!(dot.contains(" of 300,000 requests recorded"), "{dot}");
    for phase in ["early", "late"] {
        let [long, short] = ["long", "short"].map(|kind| calls(&dot, &format!("{phase} {kind}")));
        assert!(long > 100 && long < 2 * short && short < 2 * long, "{dot}");
    }
}

#[test]
fn below_an_open_span_subtrees_are_dropped_and_rare_steps_are_not() {
    let outcome = run(|| {
        let _chart = small_chart();
        let _main = info_span!("import").entered();
        info_span!("read").in_scope(|| std::thread::sleep(Duration::from_millis(50)));
        info_span!("score").in_scope(|| {
            for _ in 0..100_000 {
                info_span!("row").in_scope(|| drop([info_span!("lookup"), info_span!("sum")]));
            }
        });
        info_span!("write").in_scope(|| std::thread::sleep(Duration::from_millis(50)));
    });

    let dot = outcome.read("flow.dot");
    let rows = calls(&dot, "row");
    assert!(rows < 100_000, "{dot}");
    expect!["a sample of its calls"].assert_eq(sample_note(&dot, "row"));
    assert_eq!([calls(&dot, "lookup"), calls(&dot, "sum")], [rows; 2], "{dot}");
    assert!(["row", "lookup"].iter().all(|name| node(&dot, name).contains("total ≥ ")), "{dot}");

    assert_eq!(number_after(&dot, "; "), 3 * rows + 4, "{dot}");
    assert!(dot.contains(" of 300,004 spans recorded"), "{dot}");
    assert!(dot.contains("label=\"read\\n") && dot.contains("label=\"write\\n"), "{dot}");
}

/// Returns the line of the only node of a name.
fn node<'a>(dot: &'a str, name: &str) -> &'a str {
    let label = format!("label=\"{name}\\n");
    dot.lines().find(|line| line.contains(&label)).unwrap_or_else(|| panic!("no {name}: {dot}"))
}

/// Returns the line of a node's label that marks its figures as a sample.
fn sample_note<'a>(dot: &'a str, name: &str) -> &'a str {
    let mut lines = node(dot, name).split('"').flat_map(|value| value.split("\\n"));
    lines
        .find(|line| line.contains("sample"))
        .unwrap_or_else(|| panic!("{name} is no sample: {dot}"))
}

#[test]
fn rare_routes_of_a_busy_callsite_remain_and_only_the_busy_one_is_a_sample() {
    let outcome = run(|| {
        let _chart = small_chart();
        let serve = |method: &str, matched_path: &str| {
            // The reserve of a route goes by this text, and may not format it a second time.
            let is_formatted = Cell::new(false);
            let method = std::fmt::from_fn(|f| {
                assert!(!is_formatted.replace(true), "formatted twice");
                f.write_str(method)
            });
            info_span!("request", ?method, matched_path).in_scope(|| drop(info_span!("query")));
        };

        for route in ["/login", "/export", "/reset"].repeat(2) {
            (0..15_000).for_each(|_| serve("GET", "/ping"));
            serve("POST", route);
        }
    });

    let dot = outcome.read("flow.dot");
    expect!["a sample of its calls"].assert_eq(sample_note(&dot, "GET /ping"));
    for route in ["POST /login", "POST /export", "POST /reset"] {
        assert_eq!(calls(&dot, route), 2, "{dot}");
        assert!(!node(&dot, route).contains("sample"), "{dot}");
    }
}

#[test]
fn the_total_of_a_loop_of_root_spans_is_a_lower_bound() {
    let outcome = run(|| {
        let _chart = small_chart();
        let pause = || std::thread::sleep(Duration::from_millis(20));
        info_span!("open").in_scope(pause);
        info_span!("plan").in_scope(pause);
        (0..100_000).for_each(|_| drop(info_span!("row")));
        info_span!("write").in_scope(pause);
    });

    let dot = outcome.read("flow.dot");
    assert!(calls(&dot, "row") < 100_000 && node(&dot, "row").contains("total ≥ "), "{dot}");
    assert!(!node(&dot, "write").contains('≥'), "{dot}");
}

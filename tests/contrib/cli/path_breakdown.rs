//! Every output shows the same request and the same figures of its ledger.

use std::fs;
use std::path::Path;

use expect_test::expect;
use raftlens_model::internal::duration::write_duration;
use raftlens_test_support::{Sweep, untidy};
use raftlens_tracer::format::{self, Format};
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::program::stdout_of_line;
use crate::text::{flat, passage_with};

const START_US: u64 = 1_780_000_000_000_000;

/// Returns a Zipkin span of the service `app`. Its times are in microseconds.
fn span(trace: u64, (id, parent): (u64, u64), name: &str, (start, duration): (u64, u64)) -> Value {
    json!({
        "traceId": format!("{trace:016x}"), "id": format!("{id:016x}"),
        "parentId": (parent > 0).then(|| format!("{parent:016x}")),
        "name": name, "timestamp": START_US + start, "duration": duration,
        "localEndpoint": {"serviceName": "app"},
    })
}

/// Returns a directory with one file `in`.
fn input(spans: &[Value]) -> TempDir {
    let directory = tempfile::tempdir().unwrap();
    fs::write(directory.path().join("in"), json!(spans).to_string()).unwrap();
    directory
}

fn json_of(directory: &Path, command: &str) -> Value {
    serde_json::from_str(&stdout_of_line(directory, &format!("{command} --json"))).unwrap()
}

/// Returns the lines of `explain` before its table of rows.
fn head(text: &str) -> String {
    let (before, _) = text.split_once("time  share").unwrap();
    Vec::from_iter(before.lines().map(flat).filter(|line| !line.is_empty())).join("\n")
}

/// Returns the text of an SVG on one line.
fn words(svg: &str) -> String {
    let document = roxmltree::Document::parse(svg).unwrap();
    let texts = document.descendants().filter(|node| node.has_tag_name("text"));
    flat(&texts.filter_map(|node| node.text()).collect::<Vec<_>>().join(" "))
}

fn check_largest_rows(sweep: Sweep) {
    for seed in sweep.of(0..60) {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path();
        format::write_file(&untidy::trace(seed), &path.join("in"), Format::OtlpJson).unwrap();

        let explained = json_of(path, "explain in");
        let (request, rows) = (&explained["requests"][0], explained["rows"].as_array().unwrap());
        let ns = |value: &Value| value.as_u64().unwrap();
        assert_eq!(rows.iter().map(|row| ns(&row["ns"])).sum::<u64>(), ns(&request["duration_ns"]));

        let (row, time) = (&rows[0], write_duration(ns(&rows[0]["ns"])));
        let label =
            format!("{} {}", row["service"].as_str().unwrap(), row["operation"].as_str().unwrap());
        let sentence = explained["reasons"][0]["sentence"].as_str().unwrap();
        assert!(sentence.contains(&label) && sentence.contains(&time), "seed {seed}: {sentence}");

        let text = flat(&stdout_of_line(path, "explain in"));
        let (_, table) = text.split_once("time share calls").unwrap();
        assert!(
            text.contains(sentence) && table.contains(&format!("{} {label}", row["calls"])),
            "seed {seed}: {text}"
        );
        assert!(table.contains(&time), "seed {seed}: {text}");

        let waterfall = words(&stdout_of_line(path, "explain in -f svg --picture waterfall"));
        assert!(waterfall.contains(&format!("largest row: {time}")), "seed {seed}: {waterfall}");

        // The legend of a sequence diagram has a figure of its title.
        let diagram = words(&stdout_of_line(path, "explain in -f svg --picture sequence"));
        if let Some((before, legend)) = diagram.rsplit_once("cause: ") {
            let figure: Vec<&str> = legend.split(' ').take(2).collect();
            let (title, _) = before.split_once(" took ").unwrap();
            assert!(title.contains(&figure.join(" ")), "seed {seed}: {diagram}");
        }

        // The budget of `slow` and the flame graph have the same time, if the trace is one request.
        let report = json_of(path, "slow in");
        let budget = &report["budgets"][0];
        let is_same = |other: &&Value| {
            ["operation", "part"].iter().all(|field| other["component"][field] == row[field])
        };
        if budget["requests"] == 1 && row["part"] != "queue" {
            let same = budget["rows"].as_array().unwrap().iter().find(is_same).unwrap();
            assert_eq!(same["time_ns"], row["ns"], "seed {seed}");
        }
    }
}

#[test]
fn all_outputs_print_the_figure_of_the_largest_row() {
    check_largest_rows(Sweep::First(12));
}

#[test]
#[ignore = "long: the whole sweep"]
fn all_outputs_print_the_figure_of_the_largest_row_long_test() {
    check_largest_rows(Sweep::All);
}

/// Returns requests that become slower by 5 ms halfway, and one of them that takes `outlier_us`.
fn with_outlier(outlier_us: u64) -> TempDir {
    let mut spans = Vec::new();
    for trace in 1..=60 {
        let duration = if trace > 25 { 5_000 + trace * 7 } else { 100 + trace % 9 };
        spans.push(span(trace, (1, 0), "save", (trace * 30_000_000, duration)));
    }

    spans.push(span(0xbad, (1, 0), "save", (1_205_000_000, outlier_us + 5_000)));
    spans.push(span(0xbad, (2, 1), "compact", (1_205_004_000, outlier_us)));
    input(&spans)
}

#[test]
fn text_json_and_picture_show_the_same_request_and_only_its_own_figures() {
    for (outlier_us, reason, why) in [
        (
            9_000_000,
            "outlier",
            expect![
                "a request that alone lost more time (9.00 s) than the whole first finding (182 ms)"
            ],
        ),
        (20_000, "example", expect!["an example of the first finding"]),
    ] {
        let directory = with_outlier(outlier_us);
        let explained = json_of(directory.path(), "explain in");
        let id = explained["trace_id"].as_str().unwrap().trim_start_matches('0').to_owned();
        assert_eq!(
            (&explained["chosen"]["reason"], id == "bad"),
            (&json!(reason), reason == "outlier")
        );

        let text = flat(&stdout_of_line(directory.path(), "explain in"));
        let picture = words(&stdout_of_line(directory.path(), "explain in -f svg"));
        for output in [&text, &picture] {
            assert!(output.contains(&format!("{id:0>8}")), "{output}");
            assert!(!output.contains("regression"), "{output}");
        }

        // The last passage of the verbose report begins with the reason for the choice.
        let verbose = stdout_of_line(directory.path(), "explain in --verbose");
        let passage = passage_with(&verbose, "above is ");
        let (choice, _) = passage.trim_start_matches("above is ").split_once(';').unwrap();
        why.assert_eq(choice);
        assert!(picture.contains(choice) && !text.contains(choice), "{text}");
    }
}

#[test]
fn the_tree_reaches_a_deep_span_and_counts_what_it_hides() {
    let mut spans = Vec::new();
    for level in 1..=40 {
        let time = (level * 100, 900_000 - level * 200);
        spans.push(span(
            7,
            (level, level - 1),
            &format!("hop-{}", "x".repeat(level as usize % 7)),
            time,
        ));
    }
    spans.push(span(7, (41, 40), "unpack", (5_000, 880_000)));

    let text = stdout_of_line(input(&spans).path(), "explain in");
    let rows: Vec<&str> = text.lines().filter(|line| line.contains("└─")).collect();
    assert!(rows.len() < 16 && rows[rows.len() - 1].contains("unpack"), "{text}");

    // The root, the other rows and the collapsed spans are all spans.
    let (before, _) = text.split_once(" more spans").unwrap();
    let hidden: usize = before.rsplit(' ').next().unwrap().parse().unwrap();
    assert_eq!(rows.len() + hidden, spans.len(), "{text}");
}

#[test]
fn stray_roots_get_one_line() {
    let mut spans = vec![span(7, (1, 0), "checkout", (0, 300_000))];
    spans.extend((2..6).map(|id| span(7, (id, 0), "ping", (id * 9_000, 40))));

    let text = stdout_of_line(input(&spans).path(), "explain in");
    expect!["note: the trace took 300 ms and has 5 root spans; not shown: 4 of up to 40.0 µs"]
        .assert_eq(&passage_with(&text, "5 root"));
    assert!(!text.contains("ping"), "{text}");
}

#[test]
fn a_trace_without_its_root_begins_with_the_rows_of_all_its_parts() {
    let mut spans = vec![span(7, (1, 99), "plan", (0, 30_000))];
    spans.extend((2..12).map(|id| span(7, (id, 99), "upload", (id * 21_000, 20_000))));

    let text = stdout_of_line(input(&spans).path(), "explain in");
    expect!["the trace has 11 root spans, which add up to 230 ms:"].assert_eq(&head(&text));
    assert!(flat(&text).contains("operation 200 ms 87% 10 app upload 30.0 ms"), "{text}");
}

#[test]
fn a_gap_between_two_roots_is_named_before_the_rows() {
    let spans =
        [span(7, (1, 0), "publish", (0, 9_000)), span(7, (2, 99), "settle", (2_009_000, 500))];

    let text = stdout_of_line(input(&spans).path(), "explain in");
    expect![[r#"
        trace 00000007 app publish 9.00 ms 20:26:40 UTC
        note: no span is open for 2.00 s of this 2.01 s trace, between its requests; the longest gap is
        2.00 s, from app publish to app settle"#]].assert_eq(&head(&text));
}

#[test]
fn a_trace_within_one_service_is_a_waterfall_unless_a_sequence_is_asked_for() {
    let mut spans = vec![span(7, (1, 0), "job", (0, 9_000)), span(7, (2, 1), "sort", (10, 8_000))];
    let picture = |spans: &[Value], options: &str| {
        stdout_of_line(input(spans).path(), &format!("explain in {options}"))
    };

    assert!(picture(&spans, "-f svg").contains("raftlens-waterfall"));
    assert!(picture(&spans, "-f svg --picture sequence").contains("raftlens-sequence"));
    assert!(picture(&spans, "-f mermaid").starts_with("sequenceDiagram"));

    spans[1]["localEndpoint"]["serviceName"] = json!("sorter");
    assert!(picture(&spans, "-f svg").contains("raftlens-sequence"));
    assert!(picture(&spans, "-f svg --picture waterfall").contains("raftlens-waterfall"));
}

#[test]
fn a_failed_request_begins_with_its_message_as_it_was_written() {
    let mut spans = [span(7, (1, 0), "book", (0, 40_000)), span(7, (2, 1), "seat", (100, 9_000))];
    spans[0]["tags"] = json!({"error": "true"});
    spans[1]["tags"] = json!({"error": "no row 31"});

    let text = stdout_of_line(input(&spans).path(), "explain in");
    expect![[r#"
        trace 00000007 app book failed after 40.0 ms 20:26:40 UTC
        error: app seat failed: no row 31"#]]
    .assert_eq(&head(&text));
}

#[test]
fn the_failed_calls_of_a_request_that_succeeds_come_first_and_once() {
    let mut spans =
        vec![span(7, (1, 0), "book", (0, 40_000)), span(7, (2, 1), "seats", (0, 9_000))];
    spans.extend((3..6).map(|id| span(7, (id, 2), "dial", (id * 1_000, 500))));
    for failed in &mut spans[1..] {
        failed["tags"] = json!({"error": "connection refused"});
    }

    let text = stdout_of_line(input(&spans).path(), "explain in");
    expect![[r#"
        trace 00000007 app book 40.0 ms 20:26:40 UTC
        error: app dial failed 3 times: connection refused"#]]
    .assert_eq(&head(&text));
    assert!(!head(&text).contains("seats"), "{text}");
}

#[test]
fn logged_warnings_and_errors_come_first_and_those_left_out_are_counted() {
    let mut log = String::from("2026-05-01T10:00:00.010000Z ERROR job:load: app: disk full\n");
    for at in 1..=4 {
        log += &format!("2026-05-01T10:00:00.02{at}000Z  WARN job: app: replica {at} lags\n");
    }
    log += "\
2026-05-01T10:00:00.025000Z  INFO job: app: routine
2026-05-01T10:00:00.030000Z  INFO job:load: app: close time.busy=1ms time.idle=28ms
2026-05-01T10:00:00.040000Z  INFO job: app: close time.busy=2ms time.idle=38ms
";
    let directory = tempfile::tempdir().unwrap();
    fs::write(directory.path().join("in"), log).unwrap();
    let head_of = |command: &str| head(&stdout_of_line(directory.path(), command));

    let text = head_of("explain in");
    expect![[r#"
        trace b252bd3116c2b7146a95d7d33c22d822 job 40.0 ms 10:00:00 UTC
        error: load failed: disk full
        warning: job logged: replica 1 lags
        warning: job logged: replica 2 lags
        warning: job logged: replica 3 lags
        note: 1 more logged message; --verbose lists all"#]]
    .assert_eq(&text);
    assert!(!text.contains("routine"), "{text}");
    assert_eq!(text.matches("disk full").count(), 1, "{text}");
    assert!(head_of("explain in --verbose").contains("replica 4 lags"));
}

#[test]
fn work_after_the_response_is_stated_but_has_no_row() {
    let spans = [span(7, (1, 0), "order", (0, 19_000)), span(7, (2, 1), "mail", (18_000, 106_000))];

    let text = stdout_of_line(input(&spans).path(), "explain in");
    let words = flat(&text);
    let (rows, tree) = words.split_once("total self").unwrap();
    assert!(!rows.contains("106 ms") && tree.contains("106 ms"), "{text}");
    expect!["note: async work continued for 105 ms after the response (not counted)"]
        .assert_eq(&passage_with(&text, "105 ms"));
}

#[test]
fn a_loop_on_another_thread_does_not_take_the_time_of_recorded_calls() {
    let slice = |name: &str, thread: u64, start_ms: u64, ms: u64| json!({"name": name, "ph": "X", "pid": 1, "tid": thread, "ts": start_ms * 1_000, "dur": ms * 1_000});
    let mut events = vec![slice("main", 1, 0, 1_000), slice("loop", 2, 2, 995)];
    events.extend((0..10).map(|at| slice("frame", 1, 10 + at * 100, 40)));

    let explained = json_of(input(&events).path(), "explain in");
    let rows = explained["rows"].as_array().unwrap();
    let names: Vec<&Value> = rows.iter().map(|row| &row["operation"]).collect();
    assert_eq!(names, ["main", "frame"]);
}

#[test]
fn a_span_that_a_task_keeps_open_is_stated_without_a_cause() {
    let mut spans =
        [span(7, (1, 0), "request", (0, 2_010_000)), span(7, (2, 1), "mail", (9_000, 2_000_000))];
    spans[0]["annotations"] =
        json!([{"timestamp": START_US + 10_000, "value": "finished processing request"}]);

    let text = stdout_of_line(input(&spans).path(), "explain in");
    expect!["note: mail was kept open for up to 2.00 s after the response (1 span); that time is not counted"].assert_eq(&passage_with(&text, "(1 span)"));
}

#[test]
fn an_error_type_alone_fails_a_request() {
    let mut spans = [span(7, (1, 0), "pay", (0, 9_000)), span(8, (1, 0), "pay", (20_000, 8_000))];
    spans[0]["tags"] = json!({"error.type": "timeout"});

    let directory = input(&spans);
    assert_eq!(json_of(directory.path(), "slow in")["failed"], 1);
    expect![[r#"
        trace 00000007 app pay failed after 9.00 ms 20:26:40 UTC
        the median of this operation is 8.00 ms
        error: app pay failed: timeout"#]]
    .assert_eq(&head(&stdout_of_line(directory.path(), "explain in")));
}

#[test]
fn the_only_service_gives_way_to_the_words_that_tell_rows_apart() {
    let flags = "--archive --compress --partial --delete-after /var/lib/photos backup:/photos";
    let mut spans = [
        span(7, (1, 0), "nightly", (0, 90_000)),
        span(7, (2, 1), &format!("copy {flags}"), (0, 50_000)),
        span(7, (3, 1), &format!("verify {flags}"), (50_000, 39_000)),
    ];
    for span in &mut spans {
        span["localEndpoint"]["serviceName"] = json!("photo-library-maintenance-worker-eu-west");
    }

    let text = flat(&stdout_of_line(input(&spans).path(), "explain in"));
    assert!(text.contains("56% 1 copy ") && text.contains("43% 1 verify "), "{text}");
}

#[test]
fn the_steps_of_an_open_job_do_not_displace_a_slower_whole_request() {
    let mut spans = vec![span(1, (1, 0), "upload", (0, 2_000_000))];
    for step in 0..60 {
        let length = if step % 3 == 0 { 400_000 + step * 900 } else { 20_000 + step * 50 };
        spans.push(span(2, (10 + step, 999), "scrub", (step * 500_000, length)));
    }

    let text = flat(&stdout_of_line(input(&spans).path(), "explain in"));
    assert!(text.contains("app upload 2.00 s") && !text.contains("60 root spans"), "{text}");
}

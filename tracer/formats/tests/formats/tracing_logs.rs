//! The JSON log of `tracing-subscriber` gives the tree that its text log gives.

use raftlens_formats::internal::format::{Notice, read_with_notices};
use raftlens_formats::{ReadOptions, read};
use raftlens_model::{Span, Status, Value, find};

/// Returns a span such as `job id=7` as JSON, with its name last.
fn json_span(span: &str) -> String {
    let mut words = span.split(' ');
    let name = words.next().unwrap();
    let fields = words.map(|field| field.split_once('=').unwrap());
    let fields: String = fields.map(|(key, value)| format!(r#""{key}":"{value}","#)).collect();
    format!(r#"{{{fields}"name":"{name}"}}"#)
}

/// Returns a JSON line at `ms`. The spans that the thread is in are separated by `/`.
fn line(ms: u32, level: &str, fields: &str, span: &str, context: &str) -> String {
    let entered: Vec<String> = context.split_terminator('/').map(json_span).collect();
    let (span, entered) = (json_span(span), entered.join(","));
    format!(
        r#"{{"timestamp":"2026-04-02T08:00:00.{ms:03}000Z","level":"{level}","fields":{{{fields}}},"target":"mill","span":{span},"spans":[{entered}]}}"#
    ) + "\n"
}

/// Returns the close event of a span that lasted from `start_ms` to `end_ms`.
fn close(start_ms: u32, end_ms: u32, span: &str, context: &str) -> String {
    let busy_ms = end_ms - start_ms;
    let fields = format!(r#""message":"close","time.busy":"{busy_ms}ms","time.idle":"0.00ns""#);
    line(end_ms, "INFO", &fields, span, context)
}

fn spans(log: &str) -> Vec<Span> {
    read(log.as_bytes()).unwrap().traces.spans
}

/// Returns the index of each span's parent, in the order of the log.
fn parents(log: &str) -> Vec<Option<usize>> {
    let spans = spans(log);
    let parent =
        |span: &Span| spans.iter().position(|other| Some(other.span_id) == span.parent_span_id);
    spans.iter().map(parent).collect()
}

#[test]
fn a_recorded_field_keeps_the_earlier_children() {
    let log = [
        close(11, 20, "grind", "job id=1"),
        close(11, 21, "grind", "job id=2"),
        close(10, 30, "job bags=4 id=2", ""),
        close(10, 31, "job bags=9 id=1", ""),
    ];
    assert_eq!(parents(&log.concat()), [Some(3), Some(2), None, None]);
}

#[test]
fn a_replaced_value_keeps_the_earlier_children_and_events() {
    let log = [
        close(11, 20, "grind", "job id=1 state=new"),
        close(11, 21, "grind", "job id=2 state=new"),
        line(25, "ERROR", r#""message":"jammed""#, "job id=1 state=new", "job id=1 state=new"),
        close(10, 30, "job id=2 state=done", ""),
        close(10, 31, "job id=1 state=done", ""),
    ]
    .concat();
    assert_eq!(parents(&log), [Some(3), Some(2), None, None]);
    assert_eq!(spans(&log)[3].status, Status::Error("jammed".into()));
}

#[test]
fn the_child_of_a_span_that_never_closes_stays_a_root() {
    let log = [
        close(10, 14, "weigh", "job id=1"),
        close(15, 20, "grind", "job id=2"),
        close(10, 30, "job id=1", ""),
    ];
    assert_eq!(parents(&log.concat()), [Some(2), None, None]);
}

#[test]
fn nested_tasks_get_their_ancestors_from_one_child() {
    let log = [
        close(14, 20, "grind", "job/task/task"),
        close(13, 21, "task", ""),
        close(11, 25, "task", ""),
        close(10, 30, "job", ""),
    ];
    assert_eq!(parents(&log.concat()), [Some(1), Some(2), Some(3), None]);
}

#[test]
fn overlapping_tasks_keep_their_own_requests() {
    let log = [
        close(16, 30, "grind", "job id=2/task"),
        close(16, 30, "task", ""),
        close(12, 40, "grind", "job id=1/task"),
        close(12, 40, "task", ""),
        close(10, 50, "job id=2", ""),
        close(10, 51, "job id=1", ""),
    ];
    assert_eq!(parents(&log.concat()), [Some(1), Some(4), Some(3), Some(5), None, None]);
}

#[test]
fn a_task_keeps_its_request_if_its_last_child_starts_with_another_task() {
    let log = [
        close(25, 27, "grind", "job id=1/task"),
        close(11, 27, "task", "").replace(".027000Z", ".027200Z"),
        close(39, 41, "grind", "job id=2/task"),
        close(25, 41, "task", "").replace(".041000Z", ".041200Z").replace("16ms", "16.2ms"),
        close(10, 50, "job id=1", ""),
        close(24, 51, "job id=2", ""),
    ];
    let text = "\
2026-04-02T08:00:00.027000Z  INFO job{id=1}:task:grind: mill: close time.busy=2ms time.idle=0ns
2026-04-02T08:00:00.027200Z  INFO job{id=1}:task: mill: close time.busy=16ms time.idle=0ns
2026-04-02T08:00:00.041000Z  INFO job{id=2}:task:grind: mill: close time.busy=2ms time.idle=0ns
2026-04-02T08:00:00.041200Z  INFO job{id=2}:task: mill: close time.busy=16.2ms time.idle=0ns
2026-04-02T08:00:00.050000Z  INFO job{id=1}: mill: close time.busy=40ms time.idle=0ns
2026-04-02T08:00:00.051000Z  INFO job{id=2}: mill: close time.busy=27ms time.idle=0ns
";

    let expected = [Some(1), Some(4), Some(3), Some(5), None, None];
    assert_eq!(parents(&log.concat()), expected);
    assert_eq!(parents(text), expected);
}

#[test]
fn a_task_keeps_its_request_if_it_ends_with_the_child_of_another_task() {
    let log = [
        close(15, 29, "grind", "job id=1/task"),
        close(25, 32, "grind", "job id=2/task"),
        close(13, 32, "task", ""),
        close(1, 33, "job id=1", ""),
        close(23, 35, "task", ""),
        close(2, 36, "job id=2", ""),
    ];
    assert_eq!(parents(&log.concat()), [Some(2), Some(4), Some(3), None, Some(5), None]);
}

#[test]
fn a_distant_ancestor_decides_although_it_records_a_field_later() {
    // By the times alone, `grind` would be the first call of job 2.
    let log = [
        close(25, 27, "grind", "job id=1/task/step"),
        close(25, 30, "step", "job id=2/task"),
        close(11, 35, "step", "job bags=4 id=1/task"),
        close(24, 40, "task", "job id=2"),
        close(11, 41, "task", "job bags=4 id=1"),
        close(24, 50, "job id=2", ""),
        close(10, 51, "job bags=4 id=1", ""),
    ];
    assert_eq!(parents(&log.concat()), [Some(2), Some(3), Some(4), Some(5), Some(6), None, None]);
}

#[test]
fn a_task_without_children_gets_its_ancestors_from_an_event() {
    for message in [r#""message":"enter""#, r#""message":"started""#] {
        let log = [
            line(12, "INFO", message, "task", "job/task"),
            close(12, 20, "task", ""),
            close(10, 30, "job", ""),
        ];
        assert_eq!(parents(&log.concat()), [Some(1), None]);
    }
}

#[test]
fn a_span_that_closes_in_an_unrelated_span_keeps_its_parent() {
    let log = [
        close(12, 20, "grind", "job/task"),
        close(11, 21, "task", "sweep"),
        close(5, 25, "sweep", ""),
        close(10, 30, "job", ""),
    ];
    assert_eq!(parents(&log.concat()), [Some(1), Some(3), None, None]);
}

#[test]
fn a_root_does_not_take_the_place_of_an_overlapping_namesake() {
    let log = [
        close(12, 15, "weigh", "job/task"),
        close(15, 20, "grind", "job/task"),
        close(12, 20, "task", "job"),
        close(10, 30, "job", ""),
        close(5, 40, "task", ""),
    ];
    assert_eq!(parents(&log.concat()), [Some(2), Some(2), Some(3), None, None]);
}

#[test]
fn a_field_called_name_is_an_attribute() {
    let log = close(11, 20, "weigh", "grind name=rye") + &close(10, 30, "grind name=rye", "");
    let grind = &spans(&log)[1];
    assert_eq!((&*grind.name, grind.text("name")), ("grind", Some("rye")));
    assert_eq!(parents(&log), [Some(1), None]);
}

#[test]
fn a_recursion_stays_nested() {
    let log = [
        close(14, 20, "sift", "sift/sift"),
        close(12, 22, "sift", "sift"),
        close(10, 24, "sift", ""),
    ];
    assert_eq!(parents(&log.concat()), [Some(1), Some(2), None]);
}

#[test]
fn an_error_fails_the_one_of_two_overlapping_spans_that_returns_it() {
    let json = [
        line(20, "ERROR", r#""error":"io: jammed""#, "grind", "grind"),
        close(10, 20, "grind", ""),
        close(10, 30, "grind", ""),
    ];
    let text = "\
2026-04-02T08:00:00.020000Z ERROR grind: mill: error=io: jammed
2026-04-02T08:00:00.020000Z  INFO grind: mill: close time.busy=10ms time.idle=0.00ns
2026-04-02T08:00:00.030000Z  INFO grind: mill: close time.busy=20ms time.idle=0.00ns
";
    let undated: String = text.lines().map(|line| format!("{}\n", &line[28..])).collect();

    for log in [&json.concat(), text, &undated] {
        let spans = spans(log);
        assert_eq!(spans[0].status, Status::Error("io: jammed".into()), "{log}");
        assert_eq!((&*spans[0].events[0].name, &spans[1].status), ("exception", &Status::Unset));
    }
}

#[test]
fn a_warning_goes_to_the_request_that_its_line_names_among_concurrent_ones() {
    let json = [
        line(15, "WARN", r#""message":"no beans""#, "grind", "job id=2/grind"),
        close(11, 20, "grind", "job id=1"),
        close(10, 21, "job id=1", ""),
        close(12, 30, "grind", "job id=2"),
        close(11, 31, "job id=2", ""),
    ];
    let text = "\
2026-04-02T08:00:00.015000Z  WARN job{id=2}:grind: mill: no beans
2026-04-02T08:00:00.020000Z  INFO job{id=1}:grind: mill: close time.busy=9ms time.idle=0.00ns
2026-04-02T08:00:00.021000Z  INFO job{id=1}: mill: close time.busy=11ms time.idle=0.00ns
2026-04-02T08:00:00.030000Z  INFO job{id=2}:grind: mill: close time.busy=18ms time.idle=0.00ns
2026-04-02T08:00:00.031000Z  INFO job{id=2}: mill: close time.busy=20ms time.idle=0.00ns
";
    for log in [&json.concat(), text] {
        let spans = spans(log);
        let counts: Vec<usize> = spans.iter().map(|span| span.events.len()).collect();
        assert_eq!(counts, [0, 0, 1, 0], "{log}");

        let event = &spans[2].events[0];
        let level = find(&event.attributes, "level").and_then(Value::as_str);
        assert_eq!((&*event.name, level), ("no beans", Some("WARN")));
    }
}

#[test]
fn a_warning_finds_its_span_although_hundreds_of_others_close_first() {
    let mut log = line(2, "WARN", r#""message":"no beans""#, "job id=0", "job id=0");
    log.extend((1..600).map(|id| close(id + 2, id + 3, &format!("job id={id}"), "")));
    log += &close(1, 900, "job id=0", "");

    assert_eq!(&*spans(&log)[599].events[0].name, "no beans");
}

#[test]
fn neither_a_warning_nor_the_level_of_a_span_is_a_failure() {
    let log = [
        line(10, "ERROR", r#""message":"enter""#, "grind", "grind"),
        line(15, "WARN", r#""error":"slow""#, "grind", "grind"),
        close(10, 20, "grind", "").replace("INFO", "ERROR"),
    ];
    assert_eq!(spans(&log.concat())[0].status, Status::Unset);
}

#[test]
fn a_flattened_log_may_begin_with_an_error() {
    let log = [
        line(19, "ERROR", r#""error":"jammed""#, "grind", "job/grind"),
        close(11, 20, "grind", "job"),
        close(10, 30, "job", ""),
    ];
    let log = log.concat().replace(r#""fields":{"#, "").replace(r#"},"target""#, r#","target""#);
    assert_eq!(parents(&log), [Some(1), None]);
    assert_eq!(spans(&log)[0].status, Status::Error("jammed".into()));
}

#[test]
fn any_timer_or_none_gives_the_tree() {
    let log =
        [close(12, 20, "grind", "job/task"), close(11, 21, "task", ""), close(10, 30, "job", "")]
            .concat();
    let uptime = log.replace("2026-04-02T08:00:00", "   7").replace("000Z", "000000s");
    let time_of_day = log.replace("2026-04-02T", "");
    let undated = log.replace("timestamp", "other");

    for log in [uptime, time_of_day, undated] {
        assert_eq!(parents(&log), [Some(1), Some(2), None], "{log}");
    }
}

#[test]
fn a_missing_key_names_the_option_that_removed_it() {
    let log = close(11, 20, "grind", "job") + &close(10, 30, "job", "");

    let without_list = log.replace(r#""spans""#, r#""other""#);
    let (_, notices) = read_with_notices(without_list.as_bytes(), ReadOptions::default());
    assert_eq!(notices, [Notice::WithoutSpanList(2)]);
    assert!(notices[0].to_string().contains("with_span_list"));

    let mixed = without_list + &close(40, 50, "job", "");
    assert_eq!(read_with_notices(mixed.as_bytes(), ReadOptions::default()).1, []);

    let without_span = log.replace(r#""span""#, r#""other""#);
    let error = read(without_span.as_bytes()).unwrap_err().to_string();
    assert!(error.contains("with_current_span"), "{error}");
}

#[test]
fn every_writer_of_tracing_keeps_the_file_and_the_line() {
    let inputs = [
        &*close(1, 2, "job", "")
            .replace(r#""target""#, r#""filename":"src/job.rs","line_number":7,"target""#),
        "INFO job{id=1}: mill: src/job.rs:7: close time.busy=1ms time.idle=0ns\n",
        "  INFO mill: close, time.busy: 1ms, time.idle: 0ns\n    at src/job.rs:7 on main\n    in mill::job\n",
        r#"[{"ph":"B","pid":1,"tid":0,"ts":0,"name":"job","args":{"[file]":"src/job.rs","[line]":7}},
            {"ph":"E","pid":1,"tid":0,"ts":9,"name":"job"}]"#,
    ];
    for input in inputs {
        let span = &read(input.as_bytes()).unwrap().traces.spans[0];
        let line = span.attribute("code.line.number").and_then(|line| line.as_int());
        assert_eq!((span.text("code.file.path"), line), (Some("src/job.rs"), Some(7)), "{input}");
    }
}

#[test]
fn a_field_of_several_lines_is_part_of_its_event() {
    let scope = "solve:check{rows=\n+ (a, B { x }) +\n| valid |\n}";
    let log = format!(
        "INFO {scope}:check{{rows=[\n]}}: mill: close time.busy=1ms time.idle=0ns\n\
         INFO {scope}: mill: close time.busy=2ms time.idle=0ns\n\
         INFO broken{{text=(: mill: an event\n\
         INFO solve: mill: close time.busy=3ms time.idle=0ns\n"
    );
    let names = Vec::from_iter(spans(&log).into_iter().map(|span| span.name.to_string()));
    assert_eq!(names, ["check", "check", "solve"]);
    assert_eq!(parents(&log), [Some(1), Some(2), None]);
}

#[test]
fn a_log_with_a_garbled_micro_sign_is_refused_with_the_cause() {
    let json = close(0, 1, "job", "").replace("0.00ns", "250µs");
    for log in [
        "INFO job:load: close time.busy=250µs time.idle=9ms\nINFO job: close time.busy=1ms time.idle=9ms\n",
        "INFO job: close time.busy=1ms time.idle=250µs\n",
        "  INFO app: close, time.busy: 250µs, time.idle: 9ms\n    in app::job\n",
        "INFO     job [ 250µs | 100.00% ]\n",
        &json,
    ] {
        assert!(!spans(log).is_empty());
        for garbled in ["┬╡", "Âµ", "\u{fffd}", "??"] {
            let error = read(log.replace('µ', garbled).as_bytes()).unwrap_err().to_string();
            assert!(error.contains("wrong encoding"), "{log}: {error}");
        }
    }
}

#[test]
fn a_part_in_another_encoding_is_reported() {
    let utf16 = |text: &str| Vec::from_iter(text.encode_utf16().flat_map(u16::to_le_bytes));
    let text = "2026-04-02T08:00:00.500000Z  INFO job: close time.busy=1ms time.idle=9ms\n";

    for log in [text, &close(0, 1, "job", "")] {
        let marked = utf16(&format!("\u{feff}{log}"));
        for mixed in [[log.as_bytes(), &utf16(log)].concat(), [&marked, log.as_bytes()].concat()] {
            let (report, notices) = read_with_notices(&mixed[..], ReadOptions::default());
            match report.error {
                Some(error) => assert!(error.to_string().contains("UTF-8 and UTF-16"), "{error}"),
                None => assert!(notices.contains(&Notice::MixedEncodings { member: None })),
            }
        }
    }
}

#[test]
fn joined_logs_keep_their_times_after_a_byte_order_mark() {
    let log = |second: u32| {
        format!(
            "\u{feff}2026-04-02T08:00:0{second}.500000Z  INFO job: close time.busy=1ms time.idle=9ms\n"
        )
    };
    let spans = spans(&(log(1) + &log(2)));
    assert_eq!(spans[1].start_ns - spans[0].start_ns, 1_000_000_000);
}

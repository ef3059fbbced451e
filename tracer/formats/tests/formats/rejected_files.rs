//! Inputs without readable spans are rejected with the name of their format.

use expect_test::expect;
use raftlens_formats::internal::format::detect;
use raftlens_formats::read;

#[test]
fn log_lines_with_ids_are_not_spans() {
    let text = r#"{"time":"2026-09-21T14:13:20Z","level":"info","msg":"done","trace_id":"0a","span_id":"0b"}"#;
    expect!["a log that only refers to spans is not read; export the spans with a trace exporter"]
        .assert_eq(&read(text.as_bytes()).unwrap_err().to_string());
}

#[test]
fn unsupported_formats_are_rejected_by_name() {
    for (text, expected) in [
        (
            r#"{"data":null,"total":0,"errors":[{"code":404,"msg":"trace not found"}]}"#,
            "trace not found (404)",
        ),
        (
            r#"{"traces":[{"traceID":"1","rootServiceName":"shop","startTimeUnixNano":"1","durationMs":5}]}"#,
            "a Tempo search response",
        ),
        (
            r#"{"$schema":"https://www.speedscope.app/file-format-schema.json","profiles":[]}"#,
            "speedscope",
        ),
        (r#"{"log":{"version":"1.2","creator":{},"entries":[]}}"#, "HAR"),
        (r#"[{"Plan":{"Node Type":"Seq Scan","Actual Total Time":5.2}}]"#, "a query plan"),
        (
            r#"{"events":[{"eventId":"1","eventType":"EVENT_TYPE_WORKFLOW_EXECUTION_STARTED"}]}"#,
            "the history of a workflow",
        ),
        ("version https://git-lfs.github.com/spec/v1\noid sha256:aa\nsize 9\n", "git lfs pull"),
        ("read  9/9  1.25: cpu-clock:\n\t  643 beta (/bin/read)\n", "a profile"),
        ("# tracer: nop\n#\n  sh-1 [000] 5.1: sched_switch: prev_pid=1\n", "ftrace"),
        (r#"{"level":"info","msg":"done","trace_id":"4bf92f3577b34da6","span_id":"1"}"#, "a log"),
        (r#"{"nodes":[],"samples":[],"timeDeltas":[]}"#, "CPU profile"),
        ("<!doctype html><title>Log in</title>", "a web page"),
        ("PK\u{3}\u{4}xxxx", "archive is truncated"),
    ] {
        let error = read(text.as_bytes()).unwrap_err().to_string();
        assert!(error.contains(expected), "{text} gave {error}");
    }
    assert!(detect(br#"{"status":"success","data":{"resultType":"vector"}}"#).is_err());
}

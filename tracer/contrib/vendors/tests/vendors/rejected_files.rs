//! Spans that cannot be read are rejected with the reason.

use expect_test::expect;
use raftlens_formats::internal::format::read_with;
use raftlens_formats::{FormatError, ReadOptions, read};

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn a_document_beyond_the_limit_is_refused_as_too_large_and_its_lines_are_read_long_test() {
    let prompt = "word ".repeat(400);
    let row = |id: u64| {
        let start = 1_790_000_000_000 + id * 100;
        format!(
            r#"{{"trace_id":"{id:032x}","span_id":"{id:016x}","name":"ask","start":{start},"duration_ms":5,"prompt":"{prompt}"}}"#
        )
    };
    let rows: Vec<String> = (1..=1_500).map(row).collect();
    let document = format!(r#"{{"page":1,"items":[{}]}}"#, rows.join(","));
    assert_eq!(read(document.as_bytes()).unwrap().traces.spans.len(), rows.len());

    let options = ReadOptions { most_item_bytes: 1 << 20, ..ReadOptions::default() };
    let error = read_with(document.as_bytes(), options).error.unwrap();
    expect!["the trace has a document, trace or span at byte 0 (line 1, column 1) that exceeds the limit of 1 MiB; 0 spans before it are intact; split it, or write JSON with one span per line (jq -c '.KEY[]' FILE, where KEY is the list of spans)"].assert_eq(&error.to_string());

    let lines = read_with(rows.join("\n").as_bytes(), options);
    assert_eq!(lines.traces.spans.len(), rows.len(), "{:?}", lines.error);
}

#[test]
fn a_standard_format_is_found_late_in_a_document_beyond_the_limit() {
    let padding = |key: &str| {
        let text = "x".repeat(1_000);
        Vec::from_iter((0..3_000).map(|number| format!(r#""{key}{number}":"{text}""#))).join(",")
    };
    let (before, after) = (padding("a"), padding("b"));
    let span = r#"{"traceId":"0000000000000000000000000000000a","spanId":"000000000000000b"}"#;
    let options = ReadOptions { most_item_bytes: 4 << 20, ..ReadOptions::default() };
    let read_under = |key: &str| {
        let spans = format!(r#""{key}":[{{"scopeSpans":[{{"spans":[{span}]}}]}}]"#);
        let document = format!(r#"{{"before":{{{before}}},{spans},"after":{{{after}}}}}"#);
        read_with(document.as_bytes(), options)
    };

    let report = read_under("resourceSpans");
    assert_eq!((report.traces.spans.len(), report.error.map(|it| it.to_string())), (1, None));

    let error = read_under("other").error.unwrap();
    assert!(matches!(error, FormatError::TooLarge { limit, .. } if limit == 4 << 20), "{error}");
}

#[test]
fn spans_without_usable_times_are_rejected_with_advice() {
    for (text, expected) in [
        (
            r#"[{"trace_id":"0a","span_id":"0b","name":"GET","start_time":"yesterday","duration_ms":5}]"#,
            expect![
                "a list of spans whose times are missing or in an unknown format is not read; give each a start, and an end or a duration; write a date as 2026-12-31T23:59:59+01:00, and a duration as 5ms; if µs is garbled, save the file as UTF-8"
            ],
        ),
        (
            r#"[{"trace_id":"0a","span_id":"0b","name":"GET","start_time":1790000000000,"duration_ms":Infinity}]"#,
            expect![
                "a list of spans whose times are missing or in an unknown format is not read; give each a start, and an end or a duration; write a date as 2026-12-31T23:59:59+01:00, and a duration as 5ms; if µs is garbled, save the file as UTF-8"
            ],
        ),
    ] {
        expected.assert_eq(&read(text.as_bytes()).unwrap_err().to_string());
    }
}

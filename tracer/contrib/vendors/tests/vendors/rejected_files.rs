//! Spans that cannot be read are rejected with the reason.

use raftlens_formats::internal::format::read_with;
use raftlens_formats::{ReadOptions, read};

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
    let message = read_with(document.as_bytes(), options).error.unwrap().to_string();
    assert!(message.contains("exceeds the limit of 1 MiB"), "{message}");
    assert!(message.contains("one span per line"), "{message}");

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

    let message = read_under("other").error.unwrap().to_string();
    assert!(message.contains("exceeds the limit of 4 MiB"), "{message}");
}

#[test]
fn spans_without_usable_times_are_rejected_with_advice() {
    for (text, expected) in [
        (
            r#"[{"trace_id":"0a","span_id":"0b","name":"GET","start_time":"yesterday","duration_ms":5}]"#,
            "dates are read as 2026-12-31T23:59:59Z",
        ),
        (
            r#"[{"trace_id":"0a","span_id":"0b","name":"GET","start_time":1790000000000,"duration_ms":Infinity}]"#,
            "a start, and an end or a duration",
        ),
    ] {
        let error = read(text.as_bytes()).unwrap_err().to_string();
        assert!(error.contains(expected), "{text} gave {error}");
    }
}

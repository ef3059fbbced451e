//! Status, duration unit, parent and start are derived from producer conventions and related spans.

use raftlens_formats::internal::format::{Notice, read_with_notices, split_shared_ids};
use raftlens_formats::{Format, ReadOptions, Warning, read, stream, write};
use raftlens_model::internal::assemble::Assembly;
use raftlens_model::{Span, Status, TraceSet};

const START_NS: u64 = 1_790_000_000_000_000_000;

fn spans(text: &str) -> Vec<Span> {
    read(text.as_bytes()).unwrap_or_else(|error| panic!("{text}: {error}")).traces.spans
}

fn has_failed(span: &Span) -> bool {
    matches!(span.status, Status::Error(_))
}

#[test]
fn error_conventions_of_all_producers_are_recognized() {
    let list = |fields: &str| {
        format!(
            r#"[{{"trace_id":"0a","span_id":"01","name":"read","start_time":"2026-09-21T14:13:20Z","duration_ms":5,{fields}}}]"#
        )
    };
    for fields in [
        r#""success":"False""#,
        r#""level":"ERROR""#,
        r#""error":{"message":"too heavy"}"#,
        r#""error":"no route to host""#,
        r#""error":1"#,
        r#""status":"deadline_exceeded""#,
        r#""status":{"code":"STATUS_CODE_ERROR"}"#,
        r#""statusCode":503"#,
        r#""outcome":"failure""#,
        r#""tags":[{"key":"error","type":"bool","value":"true"}]"#,
        r#""attributes":{"otel.status_code":"ERROR"}"#,
        r#""meta":{"error.type":"IOError"}"#,
    ] {
        assert!(has_failed(&spans(&list(fields))[0]), "{fields}");
    }
    for fields in [
        r#""success":true"#,
        r#""level":"DEFAULT""#,
        r#""error":null"#,
        r#""error":"false""#,
        r#""error":0"#,
        r#""status":"ok""#,
        r#""status":"cancelled""#,
        r#""statusCode":404"#,
        r#""tags":[{"key":"error","type":"bool","value":"false"}]"#,
    ] {
        assert!(!has_failed(&spans(&list(fields))[0]), "{fields}");
    }
    let reported = &spans(&list(r#""error":{"message":"too heavy"}"#))[0].status;
    assert_eq!(reported, &Status::Error("too heavy".into()));
}

/// A parent of 250 ms, and a span of 200 ms that begins 10 ms later.
fn two(start: [&str; 2], durations: [&str; 2], more: &str) -> String {
    format!(
        r#"[{{"trace_id":"0a","span_id":"01","name":"read","start_time":{},"duration":{}{more}}},
        {{"trace_id":"0a","span_id":"02","parent_id":"01","name":"scan","start_time":{},"duration":{}{more}}}]"#,
        start[0], durations[0], start[1], durations[1]
    )
}

#[test]
fn duration_units_are_inferred_from_parents() {
    let dates = [r#""2026-09-21T14:13:20Z""#, r#""2026-09-21T14:13:20.010Z""#];
    let millis = ["1790000000000", "1790000000010"];
    for (text, is_told) in [
        (two(dates, ["250", "200"], ""), true),
        (two(dates, ["0.25", "0.2"], ""), true),
        (two(dates, ["250000", "200000"], ""), true),
        (two(dates, ["250000000", "200000000"], ""), true),
        (two(millis, ["250", "200"], ""), true),
        (two(["1790000000.0", "1790000000.01"], ["250", "200"], ""), true),
        (two(["1790000000000000000", "1790000000010000000"], ["250", "200"], ""), true),
        (two(millis, ["0.25", "0.2"], ""), true),
        // New Relic has seconds.
        (two(millis, ["0.25", "0.2"], r#","guid":"01""#), false),
        // Next.js has microseconds, and a clock that counts them.
        (two(millis, ["250000", "200000"], r#","timestamp":91790000"#), false),
    ] {
        let (report, notices) = read_with_notices(text.as_bytes(), ReadOptions::default());
        let lasted: Vec<u64> = report.traces.spans.iter().map(Span::duration_ns).collect();
        assert_eq!(lasted, [250_000_000, 200_000_000], "{text}");
        assert_eq!(!notices.is_empty(), is_told, "{text}: {notices:?}");
        let batches: Vec<TraceSet> = stream(text.as_bytes()).unwrap().map(Result::unwrap).collect();
        assert_eq!(batches[0].spans, report.traces.spans, "in batches");
    }
}

/// One span of OTLP JSON.
fn otlp(fields: &str) -> String {
    format!(r#"{{"traceId":"5b8efff798038103d269b633813fc60c","name":"x",{fields}}}"#)
}

fn request(service: &str, spans: &[String]) -> String {
    format!(
        r#"{{"resourceSpans":[{{"resource":{{"attributes":[{{"key":"service.name","value":{{"stringValue":"{service}"}}}}]}},"scopeSpans":[{{"spans":[{}]}}]}}]}}"#,
        spans.join(",")
    )
}

#[test]
fn a_child_of_link_becomes_the_parent() {
    let link = r#""links":[{"traceId":"5b8efff798038103d269b633813fc60c","spanId":"00000000000000a1","attributes":[{"key":"opentracing.ref_type","value":{"stringValue":"KIND"}}]}]"#;
    for (kind, is_caller) in [("child_of", true), ("follows_from", false)] {
        let inner = format!(
            r#""spanId":"00000000000000a2","startTimeUnixNano":"1790000000000000000","endTimeUnixNano":"1790000000000000005",{}"#,
            link.replace("KIND", kind)
        );
        let outer = r#""spanId":"00000000000000a1","startTimeUnixNano":"1790000000000000000","endTimeUnixNano":"1790000000000000009""#;
        let spans = spans(&request("shop", &[otlp(outer), otlp(&inner)]));
        assert_eq!(spans[1].parent_span_id.is_some(), is_caller, "{kind}");
        assert_eq!(spans[1].links.is_empty(), is_caller, "{kind}");
    }
}

#[test]
fn a_missing_start_comes_from_related_spans() {
    let span = |id: &str, more: &str| otlp(&format!(r#""spanId":"{id}"{more}"#));
    let inner = r#","parentSpanId":"00000000000000a1","startTimeUnixNano":"1790000000010000000","endTimeUnixNano":"1790000000090000000""#;
    let text = request(
        "shop",
        &[
            span("00000000000000a1", ""),
            span("00000000000000a2", inner),
            span("00000000000000a3", r#","parentSpanId":"00000000000000a2""#),
            span("00000000000000a4", r#","endTimeUnixNano":"1790000000050000000""#),
            span("00000000000000a5", ""),
        ],
    );
    let (report, notices) = read_with_notices(text.as_bytes(), ReadOptions::default());
    let times = |span: &Span| (span.start_ns - START_NS, span.duration_ns());
    let times: Vec<_> = report.traces.spans.iter().map(times).collect();
    let expected =
        [(10_000_000, 80_000_000), (10_000_000, 80_000_000), (10_000_000, 0), (50_000_000, 0)];
    assert_eq!(times, expected, "the last one has neither and is left out");
    assert_eq!(notices, [Notice::WithoutStart(4)]);
}

/// A call from `gate` to `fruit` under one id, and what `fruit` does.
fn halves() -> [String; 2] {
    let span = |fields: &str, start: u64| {
        otlp(&format!(
            r#"{fields},"startTimeUnixNano":"{}","endTimeUnixNano":"{}""#,
            START_NS + start,
            START_NS + 100 - start
        ))
    };
    let client = span(r#""spanId":"00000000000000a1","kind":3"#, 0);
    let server = span(r#""spanId":"00000000000000a1","kind":2"#, 5);
    let inner = span(r#""spanId":"00000000000000a2","parentSpanId":"00000000000000a1""#, 10);
    [request("gate", &[client]), request("fruit", &[server, inner])]
}

#[test]
fn shared_span_ids_are_split_in_any_format() {
    let [gate, fruit] = halves();
    let joined = format!("{gate}\n{fruit}\n");
    let report = read(joined.as_bytes()).unwrap();
    let check = |traces: &TraceSet, name: &str| {
        let assembly = Assembly::new(traces);
        assert_eq!(assembly.roots().count(), 1, "{name}");
        assert_eq!((assembly.parent(1), assembly.parent(2)), (Some(0), Some(1)), "{name}");
    };
    check(&report.traces, "OTLP");
    // In separate files, client and server spans are each complete.
    let mut both = read(gate.as_bytes()).unwrap().traces;
    let mut other = read(fruit.as_bytes()).unwrap().traces;
    other.spans.iter_mut().for_each(|span| span.resource += 1);
    both.resources.extend(other.resources);
    both.spans.extend(other.spans);
    check(&both, "two files, put together");
    assert_eq!(split_shared_ids(&mut both), 1);
    assert_eq!(split_shared_ids(&mut both), 0, "once is enough");
    check(&both, "two files, parted");
    for format in [Format::JaegerJson, Format::OtlpProtobuf] {
        let mut bytes = Vec::new();
        write(&both, &mut bytes, format).unwrap();
        check(&read(&bytes[..]).unwrap().traces, format.name());
    }
}

#[test]
fn profiler_totals_and_frames_are_ignored() {
    let event = |fields: &str| format!(r#"{{"ph":"X","pid":1,"tid":1,"ts":10,"dur":90,{fields}}}"#);
    for fields in [
        r#""name":"Total Source","args":{"count":3,"avg ms":30}"#,
        r#""name":"PyTorch Profiler (0)","cat":"Trace""#,
        r#""name":"ThreadController active","cat":"base""#,
    ] {
        let inner = r#"{"ph":"X","pid":1,"tid":1,"ts":20,"dur":50,"name":"work"}"#;
        let spans = spans(&format!(r#"{{"traceEvents":[{},{inner}]}}"#, event(fields)));
        assert_eq!(spans.len(), 1, "{fields}");
        assert_eq!((&*spans[0].name, spans[0].parent_span_id), ("work", None), "{fields}");
    }
}

#[test]
fn an_unfinished_span_ends_with_its_children() {
    let text = r#"[{"trace_id":"0a","span_id":"01","name":"read","start_time":"2026-09-21T14:13:20Z","end_time":null},
        {"trace_id":"0a","span_id":"02","parent_id":"01","name":"scan","start_time":"2026-09-21T14:13:20Z","duration_ms":7}]"#;
    let report = read(text.as_bytes()).unwrap();
    let lasted: Vec<u64> = report.traces.spans.iter().map(Span::duration_ns).collect();
    assert_eq!(lasted, [7_000_000, 7_000_000]);
    assert_eq!(report.warnings, [Warning::NeverEnded(1)]);
    // Once more, with its end.
    let again = text.replace("end_time\":null", "duration_ms\":9").replace('[', ",");
    let both = format!("{}{again}", text.trim_end_matches(']'));
    let report = read(both.as_bytes()).unwrap();
    let lasted: Vec<u64> = report.traces.spans.iter().map(Span::duration_ns).collect();
    assert_eq!((lasted, &report.warnings[..]), (vec![7_000_000, 9_000_000], &[][..]));
}

#[test]
fn spans_without_trace_ids_form_one_trace() {
    let text = r#"[{"span_id":"01","parent_span_id":"","name":"read","offset_ms":0,"duration":"PT0.009S"},
        {"span_id":"02","parent_span_id":"01","name":"scan","offset_ms":2,"duration":"PT0.005S"}]"#;
    let (report, notices) = read_with_notices(text.as_bytes(), ReadOptions::default());
    assert_eq!(notices, [Notice::WithoutTrace(2)]);
    let spans = report.traces.spans;
    assert_eq!(spans[1].trace_id, spans[0].trace_id);
    assert_eq!(spans[1].parent_span_id, Some(spans[0].span_id));
    assert_eq!(
        (spans[1].start_ns - spans[0].start_ns, spans[1].duration_ns()),
        (2_000_000, 5_000_000)
    );
}

#[test]
fn parent_id_zero_is_valid_if_a_span_has_it() {
    let list = |root: &str| {
        let span = |id: &str, parent: &str| {
            format!(
                r#"{{"trace_id":"0a","id":{id},"parent_id":{parent},"name":"x","start_time":"2026-09-21T14:13:20Z","duration_ms":5}}"#
            )
        };
        format!("[{},{}]", span(root, "null"), span("7", "0"))
    };
    let parents =
        |text: &str| spans(text).iter().filter(|span| span.parent_span_id.is_some()).count();
    assert_eq!((parents(&list("0")), parents(&list("1"))), (1, 0));
}

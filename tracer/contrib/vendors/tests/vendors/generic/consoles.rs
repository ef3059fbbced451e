//! Console output of SDKs and loggers.

use raftlens_formats::internal::format::{Notice, read_with_notices};
use raftlens_formats::{ReadOptions, read};
use raftlens_model::{SpanKind, Status, Value};

use super::samples::{CPP, GO, NODE, PYTHON};
use super::{START_NS, check};

#[test]
fn ansi_colors_and_container_prefixes_are_stripped() {
    for (name, text) in [
        ("C++ in colour", CPP.replace("GET /cart", "\x1b[1;32mGET /cart\x1b[0m")),
        ("C++ with old line ends", CPP.replace('\n', "\r")),
        ("C++ with line ends of Windows", CPP.replace('\n', "\r\n")),
        ("C++ in a container", CPP.trim_end().replace('\n', "\nshop-1  | ")),
    ] {
        check(name, text.as_bytes());
    }
}

#[test]
fn swift_timestamps_count_from_2001() {
    let text = r#"{"span":"GET /cart","traceId":"4bf92f3577b34da6a3ce929d0e0e4736",
        "spanId":"00f067aa0ba902b7","parentSpanId":"53995c3f42cd8ad8","spanKind":"server",
        "traceFlags":{"sampled":true},"traceState":{"entries":[]},"start":811692800,
        "duration":0.005,"attributes":{"service.name":{"description":"shop"}}}"#;
    let (report, _) = read_with_notices(text.as_bytes(), ReadOptions::default());
    let span = &report.traces.spans[0];
    assert_eq!((&*span.name, span.start_ns), ("GET /cart", START_NS));
    assert_eq!((span.duration_ns(), span.kind), (5_000_000, SpanKind::Server));
    assert_eq!(span.text("service.name"), Some("shop"));
}

#[test]
fn sdk_console_output_preserves_all_fields() {
    for (name, text) in [("Node.js", NODE), ("Python", PYTHON), ("Go", GO), ("C++", CPP)] {
        let span = check(name, text.as_bytes());
        assert_eq!(span.kind, SpanKind::Server, "{name}");
        assert_eq!(span.status, Status::Error("no stock".into()), "{name}");
        assert_eq!(span.attribute("items"), Some(&Value::Int(3)), "{name}: {:?}", span.attributes);
        assert_eq!(span.text("http.route"), Some("/cart"), "{name}");
        let event = &span.events[0];
        assert_eq!((&*event.name, event.time_ns), ("retry", START_NS + 1_000_000), "{name}");
        let log = format!("server listens on :8080\n{text}\nGET /cart {{500}} 5 ms\n");
        check(&format!("{name} among other lines"), log.as_bytes());
    }
}

#[test]
fn go_spans_may_lack_timestamps() {
    let text = GO
        .replace("2026-09-21T16:13:20+02:00", "0001-01-01T00:00:00Z")
        .replace("2026-09-21T16:13:20.005+02:00", "0001-01-01T00:00:00Z");
    let (report, notices) = read_with_notices(text.as_bytes(), ReadOptions::default());
    assert_eq!((report.traces.spans.len(), report.traces.spans[0].duration_ns()), (1, 0));
    assert_eq!(notices, [Notice::WithoutTimes(1)]);
}

#[test]
fn tracing_subscriber_logs_give_the_span_tree() {
    let line = |time: &str, message: &str, span: &str, spans: &str| {
        format!(
            r#"{{"timestamp":"2026-09-21T14:13:{time}Z","level":"INFO","fields":{message},"target":"shop","span":{span},"spans":[{spans}]}}"#
        )
    };
    let close = |busy: &str, idle: &str| {
        format!(r#"{{"message":"close","time.busy":"{busy}","time.idle":"{idle}"}}"#)
    };
    let (outer, inner) = (r#"{"user":"ann","name":"handle"}"#, r#"{"name":"query"}"#);
    let text = [
        line("20.000000", r#"{"message":"new"}"#, outer, ""),
        line("20.004000", &close("1.5ms", "1.5ms"), inner, outer),
        line("20.005000", &close("200µs", "4.8ms"), outer, ""),
    ]
    .join("\n");
    let (report, _) = read_with_notices(text.as_bytes(), ReadOptions::default());
    assert!(report.error.is_none(), "{:?}", report.error);
    let [query, handle] = &report.traces.spans[..] else { panic!("{:?}", report.traces.spans) };
    assert_eq!(
        (&*query.name, query.duration_ns(), query.start_ns),
        ("query", 3_000_000, START_NS + 1_000_000)
    );
    assert_eq!(
        (&*handle.name, handle.duration_ns(), handle.start_ns),
        ("handle", 5_000_000, START_NS)
    );
    assert_eq!((query.parent_span_id, query.trace_id), (Some(handle.span_id), handle.trace_id));
    assert_eq!(handle.text("user"), Some("ann"));
    let list = format!("[{}]", text.replace('\n', ","));
    assert_eq!(read(list.as_bytes()).unwrap().traces.spans.len(), 2, "as a list");
    let without_end = text.lines().next().unwrap();
    assert!(read(without_end.as_bytes()).unwrap_err().to_string().contains("FmtSpan::CLOSE"));
}

#[test]
fn rust_debug_output_is_read() {
    let text = r#"SpanData { span_context: SpanContext { trace_id: 4bf92f3577b34da6a3ce929d0e0e4736,
        span_id: 00f067aa0ba902b7, trace_flags: TraceFlags(1) }, parent_span_id: 53995c3f42cd8ad8,
        name: "GET /cart", start_time: SystemTime { tv_sec: 1790000000, tv_nsec: 0 },
        end_time: SystemTime { tv_sec: 1790000000, tv_nsec: 5000000 },
        attributes: [KeyValue { key: Static("items"), value: I64(3,) }], status: Error { description: "no stock" },
        resource: Resource { attrs: { Static("service.name"): String(Owned("shop")) } } }
"#;
    let span = check("Rust", text.as_bytes());
    assert_eq!(span.attribute("items"), Some(&Value::Int(3)));
    assert_eq!(span.status, Status::Error("no stock".into()));
}

#[test]
fn go_attributes_may_be_objects_with_one_entry() {
    let text = r#"{"Name":"GET /cart","StartTime":"2026-12-26T19:33:28.750916652Z",
        "EndTime":"2026-12-26T19:33:28.759360375Z","Attributes":[{"items":3},{"key":"a"}],
        "SpanContext":{"TraceID":"4bf92f3577b34da6a3ce929d0e0e4736","SpanID":"00f067aa0ba902b7"}}"#;
    let span = &read(text.as_bytes()).unwrap().traces.spans[0];
    assert_eq!((span.attribute("items"), span.text("key")), (Some(&Value::Int(3)), Some("a")));
}

#[test]
fn the_events_of_a_tracing_log_belong_to_their_spans() {
    let text = "\
2026-09-21T14:13:20.001000Z  INFO serve{id=1}:load: app::db: cache miss
2026-09-21T14:13:20.002000Z  INFO serve{id=2}: app: queued
2026-09-21T14:13:20.004000Z  INFO serve{id=1}:load: app::db: close time.busy=1.5ms time.idle=2ms
2026-09-21T14:13:20.005000Z  INFO serve{id=1}: app: close time.busy=2ms time.idle=3ms
2026-09-21T14:13:20.006000Z  INFO serve{id=2}: app: close time.busy=2ms time.idle=3ms
";
    let spans = read(text.as_bytes()).unwrap().traces.spans;

    let mut events = Vec::new();
    for span in &spans {
        let own = span.events.iter().map(|event| (&*event.name, event.time_ns - START_NS));
        events.push((&*span.name, Vec::from_iter(own)));
    }
    let expected = [
        ("load", vec![("cache miss", 1_000_000)]),
        ("serve", vec![]),
        ("serve", vec![("queued", 2_000_000)]),
    ];
    assert_eq!(events, expected);
}

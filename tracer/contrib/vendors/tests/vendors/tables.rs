//! Tables with one span per row, as databases and spreadsheets export them.

use expect_test::expect;
use raftlens_formats::internal::format::{Notice, read_with_notices};
use raftlens_formats::{FormatError, ReadOptions, read, stream};
use raftlens_model::Value;

const START_NS: u64 = 1_790_000_000_000_000_000;

const TABLE: &str = "\
Timestamp,TraceId,SpanId,ParentSpanId,SpanName,ServiceName,duration_ms,SpanAttributes,StatusCode
2026-09-21 14:13:20.000000000,4bf92f3577b34da6a3ce929d0e0e4736,00f067aa0ba902b7,,GET /cart,shop,5.5,\"{'http.route':'/cart','items':3}\",Ok
2026-09-21 14:13:20.001000000,4bf92f3577b34da6a3ce929d0e0e4736,1234567890123456,00f067aa0ba902b7,\"a \"\"b\"\",
c\",shop,2,{},Error
";

fn check(name: &str, text: &[u8]) {
    let report = read(text).unwrap_or_else(|error| panic!("{name}: {error}"));
    let [cart, inner] = &report.traces.spans[..] else {
        panic!("{name}: {} spans", report.traces.spans.len())
    };
    assert_eq!((&*cart.name, cart.start_ns), ("GET /cart", START_NS), "{name}");
    assert_eq!((cart.duration_ns(), inner.duration_ns()), (5_500_000, 2_000_000), "{name}");
    assert_eq!(inner.name.replace(['\n', '\r'], ""), "a \"b\",c", "{name}");
    assert_eq!(inner.parent_span_id, Some(cart.span_id), "{name}");
    assert_eq!(inner.span_id.to_string(), "1234567890123456", "{name}");
    assert_eq!(cart.attribute("items"), Some(&Value::Int(3)), "{name}");
    let service = report.traces.resources[inner.resource as usize].service_name();
    assert_eq!(service, Some("shop"), "{name}");
    let streamed: usize = stream(text).unwrap().map(|batch| batch.unwrap().spans.len()).sum();
    assert_eq!(streamed, 2, "{name}, in batches");
}

#[test]
fn any_separator_and_encoding_gives_the_same_spans() {
    // A cell without a comma needs no quotes.
    let plain = TABLE.replace("\"{'http.route':'/cart','items':3}\"", "{'items':3}");
    // The comma in the second name stays.
    let separated = |separator: &str| {
        plain.replace(',', separator).replace(&format!("b\"\"{separator}"), "b\"\",")
    };
    for (name, text) in [
        ("as it is", TABLE.to_owned()),
        ("line ends of Windows", TABLE.replace('\n', "\r\n")),
        ("without the last line end", TABLE.trim_end().to_owned()),
        ("a byte-order mark", format!("\u{feff}{TABLE}")),
        ("a title above, blank lines below", format!("Traces of September\n\n{TABLE}\n\n")),
        ("tabs", separated("\t")),
        ("semicolons and decimal commas", separated(";").replace("5.5", "5,5")),
    ] {
        check(name, text.as_bytes());
    }
}

#[test]
fn box_drawn_tables_are_read() {
    let text = "\
+----------+---------+-----------+------+-------------------------+-------------+
| trace_id | span_id | parent_id | name | start_time              | duration_us |
+----------+---------+-----------+------+-------------------------+-------------+
| 0a       | 01      | NULL      | read | 2026-09-21 14:13:20.000 |        5000 |
| 0a       | 02      | 01        | scan | 2026-09-21 14:13:20.001 |        2000 |
+----------+---------+-----------+------+-------------------------+-------------+
2 rows in set (0.00 sec)
";
    let spans = read(text.as_bytes()).unwrap().traces.spans;
    assert_eq!((spans.len(), spans[0].duration_ns()), (2, 5_000_000));
    assert_eq!((&*spans[1].name, spans[1].parent_span_id), ("scan", Some(spans[0].span_id)));
}

#[test]
fn parent_id_root_marks_a_root_span() {
    let text = "TraceID,SpanID,ParentID,PodName,OperationName,StartTimeUnixNano,EndTimeUnixNano,Duration\n\
                0a,01,root,cart-7d,GET /cart,1790000000000000000,1790000000005000000,5000\n\
                0a,02,01,cart-7d,query,1790000000001000000,1790000000003000000,2000\n";
    let report = read(text.as_bytes()).unwrap();
    let [cart, query] = &report.traces.spans[..] else { panic!("two spans") };
    assert_eq!((cart.parent_span_id, query.parent_span_id), (None, Some(cart.span_id)));
    assert_eq!((cart.duration_ns(), query.duration_ns()), (5_000_000, 2_000_000));
    assert_eq!(report.traces.resources[0].service_name(), Some("cart-7d"));
}

#[test]
fn unparsable_times_are_an_error() {
    let text = "trace_id,span_id,name,start_time,duration_ms\n0a,0b,read,yesterday 14:13,5\n";
    let error = read(text.as_bytes()).unwrap_err();
    let FormatError::Invalid { position, .. } = &error else { panic!("{error:?}") };
    assert_eq!(position.line, 2);
    assert!(error.to_string().contains("yesterday"), "{error}");
    let rounded = "trace_id,span_id,name,start_time,duration_ms\n0a,0b,read,1.79E+18,5\n";
    let error = read(rounded.as_bytes()).unwrap_err().to_string();
    expect![[r#"the trace has an invalid value before byte 45 (line 2, column 1): in a table of spans, start_time is "1.79E+18", which a spreadsheet has rounded; format the column as text before opening and saving the file there; 0 spans before it are intact; correct the program that wrote it, or remove the span"#]].assert_eq(&error);
    assert!(read(b"name,city\nAnn,Rome\n".as_slice()).is_err(), "a table of other things");
}

#[test]
fn type_rows_and_invalid_rows_lose_no_span() {
    let text = "TraceId\tSpanId\tSpanName\tTimestamp\tduration_ms\n\
        String\tString\tLowCardinality(String)\tDateTime64(9)\tUInt64\n\
        \t\t\t\t\n0a\t\t\t2026-09-21 14:13:20\t5\n\
        0a\t01\tread\t2026-09-21 14:13:20\t5\n0a\t02\tscan\t9/21/2026, 2:13:20.001 PM\t2\n";
    let (report, notices) = read_with_notices(text.as_bytes(), ReadOptions::default());
    let spans = &report.traces.spans;
    assert_eq!(
        (spans.len(), notices),
        (2, vec![Notice::NoSpans(1), Notice::WithoutCallers(1)]),
        "{:?}",
        report.error
    );
    assert_eq!((spans[0].start_ns, spans[1].start_ns), (START_NS, START_NS + 1_000_000));
}

#[test]
fn many_log_records_may_precede_the_first_span() {
    let records = "0a,,,2026-09-21 14:13:20,,the cart was shown\n".repeat(5_000);
    let text = format!(
        "trace_id,span_id,name,start,duration_ms,message\n{records}0a,01,read,2026-09-21 14:13:20,5,\n"
    );
    let (report, notices) = read_with_notices(text.as_bytes(), ReadOptions::default());
    assert_eq!((report.traces.spans.len(), notices), (1, vec![Notice::NoSpans(5_000)]));
}

#[test]
fn a_column_has_one_unit_and_a_measurement_is_not_a_span_name() {
    let text = "name,time,duration,operation_name,spanID,timestamp,traceID\n\
        spans,1790000000000001,49981,publish,01,,0a\n\
        spans,1790000000001000,1583,store,02,2026-09-21 14:13:20.001 UTC,0a\n";
    let spans = read(text.as_bytes()).unwrap().traces.spans;
    let found: Vec<_> = spans.iter().map(|span| (&*span.name, span.duration_ns())).collect();
    assert_eq!(found, [("publish", 49_981_000), ("store", 1_583_000)]);
}

#[test]
fn console_output_and_json_arrays_are_tables() {
    let drawn = "\
   \u{250c}\u{2500}trace_id\u{2500}\u{252c}\u{2500}span_id\u{2500}\u{252c}\u{2500}name\u{2500}\u{252c}\u{2500}start_time\u{2500}\u{2500}\u{2500}\u{2500}\u{2500}\u{2500}\u{2500}\u{2500}\u{2500}\u{2500}\u{252c}\u{2500}duration_us\u{2500}\u{2510}
1. \u{2502} 0a       \u{2502} 01      \u{2502} read \u{2502} 2026-09-21 14:13:20 \u{2502}        5000 \u{2502}
   \u{2514}\u{2500}\u{2500}\u{2500}\u{2500}\u{2500}\u{2500}\u{2500}\u{2500}\u{2500}\u{2500}\u{2534}\u{2500}\u{2500}\u{2500}\u{2500}\u{2500}\u{2500}\u{2500}\u{2500}\u{2500}\u{2534}\u{2500}\u{2500}\u{2500}\u{2500}\u{2500}\u{2500}\u{2534}\u{2500}\u{2500}\u{2500}\u{2500}\u{2518}

1 row in set. Elapsed: 0.002 sec.
";
    let lists = "[\"trace_id\", \"span_id\", \"name\", \"start_time\", \"duration_us\"]\n\
        [\"String\", \"String\", \"String\", \"DateTime\", \"UInt64\"]\n\
        [\"0a\", \"01\", \"read\", \"2026-09-21 14:13:20\", \"5000\"]\n";
    for text in [drawn, lists] {
        let spans =
            read(text.as_bytes()).unwrap_or_else(|error| panic!("{text}: {error}")).traces.spans;
        assert_eq!((spans.len(), &*spans[0].name), (1, "read"), "{text}");
        assert_eq!((spans[0].start_ns, spans[0].duration_ns()), (START_NS, 5_000_000), "{text}");
    }
}

#[test]
fn thousands_separators_are_parsed() {
    let text = "trace.id,span.id,span.name,@timestamp,span.duration.us\n\
        0a,01,read,\"Sep 21, 2026 @ 14:13:20.000\",\"250,000\"\n";
    let spans = read(text.as_bytes()).unwrap().traces.spans;
    assert_eq!((spans[0].start_ns, spans[0].duration_ns()), (START_NS, 250_000_000));
}

#[test]
fn a_missing_header_is_reported() {
    let text = "4bf92f3577b34da6a3ce929d0e0e4736,00f067aa0ba902b7,GET,2026-09-21T14:13:20Z,5\n";
    let error = read(text.as_bytes()).unwrap_err().to_string();
    expect!["a table without a header row is not read; add a header row, such as trace_id,span_id,parent_id,name,service,start_time,duration_ms"].assert_eq(&error);
}

//! Tables and servers that could produce a false all-clear: remote parents, sampling, truncated
//! results, and other schemas.

use serde_json::Value;

use super::server::{ClickHouse, Kind};
use super::{PERIOD, fill, raftlens, reasons};

/// Small enough to force sampling and backend-side counting.
const SAMPLED: &str = "limit=300&maxSpans=5000";

/// The JSON result and the notices of `raftlens slow`.
fn slow(server: &ClickHouse, parameters: &str) -> (Value, String) {
    let output =
        raftlens(&["slow", "--json", &server.input(&format!("{PERIOD}&{parameters}"))], &[]);
    let notices = String::from_utf8(output.stderr).unwrap();
    assert!(output.status.success(), "{notices}");
    (serde_json::from_slice(&output.stdout).unwrap(), notices)
}

/// Copies the spans to a new table, with replaced columns.
fn derive(server: &ClickHouse, table: &str, replace: &str, condition: &str) {
    server.ask(&format!(
        "CREATE TABLE {table} ENGINE = MergeTree ORDER BY ServiceName AS
         SELECT * REPLACE ({replace}) FROM (SELECT * FROM otel_traces WHERE {condition})"
    ));
}

#[track_caller]
fn assert_finds_opera(found: &Value, requests: u64) {
    assert_eq!((&found["requests"], &found["slow"]), (&requests.into(), &59.into()), "{found:#}");
    let first = &found["reasons"][0];
    assert_eq!(
        (&first["what"], &first["slow_with"]),
        (&"hall=opera".into(), &50.into()),
        "{first:#}"
    );
}

#[test]
#[ignore = "needs ClickHouse's engine: make test-clickhouse"]
fn requests_with_a_remote_parent_are_requests() {
    let server = ClickHouse::start(Kind::Maps, &[]);
    fill(&server, 8_000);
    let remote = |condition: &str| {
        format!(
            "if(ParentSpanId = '' AND {condition}, 'ffffffffffffffff', ParentSpanId) AS ParentSpanId"
        )
    };
    // All requests; the slow ones and half of the rest.
    derive(&server, "behind", &remote("1"), "1");
    derive(&server, "half", &remote("(Duration > 1e8 OR cityHash64(TraceId) % 2)"), "1");
    // The operation of the orphans also occurs inside traces, for few and for many of them.
    for (table, modulus) in [("few", 100), ("many", 2)] {
        let is_remote = format!("(Duration > 1e8 OR cityHash64(TraceId) % {modulus} = 0)");
        let renamed = "if(SpanName = 'GET', 'POST /tickets', SpanName) AS SpanName";
        derive(&server, table, &format!("{}, {renamed}", remote(&is_remote)), "1");
    }
    for table in ["behind", "half", "few", "many"] {
        let (found, notices) = slow(&server, &format!("table={table}&{SAMPLED}"));
        assert_finds_opera(&found, 8_000);
        assert!(notices.contains("counted over all"), "{notices}");
    }
}

#[test]
#[ignore = "needs ClickHouse's engine: make test-clickhouse"]
fn sampled_spans_count_with_their_weight() {
    let server = ClickHouse::start(Kind::Maps, &[]);
    fill(&server, 8_000);
    let condition = "Duration > 1e8 OR cityHash64(TraceId) % 4 = 0";
    derive(&server, "thinned", "if(Duration > 1e8, '', 'a=b,ot=th:c') AS TraceState", condition);
    let kept = server.ask("SELECT toUInt32(count() / 3) FROM thinned WHERE Duration <= 1e8");
    let [kept]: [u64; 1] = serde_json::from_str(&kept).unwrap();
    for parameters in [SAMPLED, "limit=100&service=office", "limit=9000"] {
        assert_finds_opera(&slow(&server, &format!("table=thinned&{parameters}")).0, 59 + 4 * kept);
    }
}

#[test]
#[ignore = "needs ClickHouse's engine: make test-clickhouse"]
fn limits_that_truncate_are_overridden_or_named() {
    for guard in [&[][..], &["--frozen-settings"]] {
        let server = ClickHouse::start(Kind::Maps, guard);
        fill(&server, 8_000);
        server.ask("SET max_result_rows = 100000, result_overflow_mode = 'break'");
        let (_, notices) = slow(&server, SAMPLED);
        assert_eq!(notices.contains("counted over all"), guard.is_empty(), "{notices}");
        assert_eq!(notices.contains("result_overflow_mode=break"), !guard.is_empty(), "{notices}");
        let (found, notices) = slow(&server, "limit=18446744073709551615&maxSpans=900");
        assert!(notices.contains("7700 of 8000 traces were not fetched"), "{notices}");
        assert_eq!(found["requests"], 8_000);
    }
}

#[test]
#[ignore = "needs ClickHouse's engine: make test-clickhouse"]
fn an_error_after_status_200_is_the_servers() {
    for style in ["block", "row", "text"] {
        let server = ClickHouse::start(Kind::Maps, &["--late-error", style]);
        fill(&server, 100);
        let output = raftlens(&["slow", &server.input(PERIOD)], &[]);
        let error = String::from_utf8_lossy(&output.stderr);
        assert!(!output.status.success(), "{style}");
        assert!(
            error.contains("ClickHouse: Timeout exceeded") && error.contains("timeout="),
            "{error}"
        );
    }
}

#[test]
#[ignore = "needs ClickHouse's engine: make test-clickhouse"]
fn a_json_key_may_be_the_prefix_of_another() {
    let server = ClickHouse::start(Kind::Json, &[]);
    fill(&server, 8_000);
    let attributes = "CAST(toJSONString(map('hall', toString(SpanAttributes.hall), 'hall.floor', \
                      'ground')), 'JSON') AS SpanAttributes";
    derive(&server, "prefixed", attributes, "1");
    assert_finds_opera(&slow(&server, &format!("table=prefixed&{SAMPLED}")).0, 8_000);
}

#[test]
#[ignore = "needs ClickHouse's engine: make test-clickhouse"]
fn the_tables_of_jaeger_and_signoz_are_read() {
    let server = ClickHouse::start(Kind::Maps, &[]);
    fill(&server, 8_000);
    let lists = |prefix: &str| {
        let types = ["str String", "int Int64", "double Float64", "bool Bool", "complex String"];
        let list = |pair: &str| {
            let (name, kind) = pair.split_once(' ').unwrap();
            format!("{prefix}{name}_attributes Nested (key String, value {kind})")
        };
        types.map(list).join(", ")
    };
    let (own, resource) = (lists(""), lists("resource_"));
    server.ask(&format!(
        "CREATE TABLE spans (id String, trace_id String, trace_state String, parent_span_id String,
            name String, kind String, start_time DateTime64(9), status_code String, duration Int64,
            service_name String, {own}, {resource},
            events Nested (name String, timestamp DateTime64(9), {own}),
            links Nested (trace_id String, span_id String, trace_state String, {own})
         ) ENGINE = MergeTree ORDER BY (service_name, name, toDateTime(start_time))"
    ));
    server.ask(
        "INSERT INTO spans (id, trace_id, parent_span_id, name, kind, start_time, duration, service_name,
            str_attributes.key, str_attributes.value, int_attributes.key, int_attributes.value,
            events.name, events.timestamp, events.int_attributes)
         SELECT SpanId, TraceId, ParentSpanId, SpanName, lower(SpanKind), Timestamp, Duration, ServiceName,
            mapKeys(SpanAttributes), mapValues(SpanAttributes), ['seats'], [7],
            ['booked'], [Timestamp], [[('row', 12)]] FROM otel_traces",
    );
    server.ask(
        "CREATE TABLE trace_id_timestamps ENGINE = MergeTree ORDER BY trace_id AS
         SELECT trace_id, min(start_time) AS start, max(start_time) AS `end` FROM spans GROUP BY trace_id",
    );
    server.ask(
        "CREATE TABLE signoz_index_v3 ENGINE = MergeTree ORDER BY name AS
         SELECT Timestamp AS timestamp, toFixedString(TraceId, 32) AS trace_id, SpanId AS span_id,
            ParentSpanId AS parent_span_id, SpanName AS name, SpanKind AS kind_string,
            Duration AS duration_nano, StatusCode AS status_code_string,
            SpanAttributes AS attributes_string, map('seats', 7.0) AS attributes_number,
            map('paid', true) AS attributes_bool, ResourceAttributes AS resources_string,
            ServiceName AS `resource_string_service$$name`, '[]' AS links,
            [concat('{\"name\":\"booked\",\"timeUnixNano\":', toString(toUnixTimestamp64Nano(Timestamp)),
                ',\"attributeMap\":{\"row\":\"12\"}}')] AS events FROM otel_traces",
    );
    for table in ["spans", "signoz_index_v3"] {
        let (found, _) = slow(&server, &format!("table={table}&{SAMPLED}"));
        assert_eq!((&found["requests"], &found["slow"]), (&8_000.into(), &59.into()));
        let has_opera = |all: &[Value]| {
            all.iter().any(|reason| reason["what"] == "hall=opera" && reason["slow_with"] == 50)
        };
        assert!(has_opera(found["reasons"].as_array().unwrap()), "{found:#}");
        let halls =
            reasons(&server.input(&format!("{PERIOD}&table={table}&{SAMPLED}&service=halls")));
        assert!(has_opera(&halls), "{halls:#?}");
        let id = found["reasons"][0]["traces"][0].as_str().unwrap();
        let query: raftlens_backends::clickhouse::ClickHouseQuery =
            server.input(&format!("table={table}")).parse().unwrap();
        let spans = query.with_id_prefix(&id[..12]).fetch().unwrap().report.traces.spans;
        let event = &spans[0].events[0];
        assert_eq!((spans.len(), &*event.name, event.time_ns), (3, "booked", spans[0].start_ns));
        assert_eq!(event.attributes[0].value, raftlens_tracer::model::Value::Int(12));
        assert_eq!(spans[0].attribute("seats"), Some(&raftlens_tracer::model::Value::Int(7)));
    }
}

//! Spans with unlisted field names: each assumption is reported, and so is each field that was not understood.

use expect_test::expect;
use raftlens_formats::internal::format::{Notice, read_with_notices};
use raftlens_formats::{ReadOptions, read, stream};
use raftlens_model::Value;

use super::custom_formats::{PAY, outline, with_parent};

/// Returns the notices about an input as text.
fn notices(text: &str) -> Vec<Notice> {
    let mut notices = read_with_notices(text.as_bytes(), ReadOptions::default()).1;
    // Most spans of these tests have no parent.
    notices.retain(|notice| !matches!(notice, Notice::WithoutCallers(_)));
    notices
}

fn notice_text(text: &str) -> String {
    notices(text).iter().map(Notice::to_string).collect::<Vec<_>>().join("\n")
}

fn pay_with(fields: &str) -> String {
    with_parent(&format!("{PAY},{fields}"))
}

#[test]
fn times_have_many_names_and_forms() {
    for times in [
        r#""start":1790000000002,"metrics":{"duration_ms":5}"#,
        r#""start":1790000000002,"timing":{"end":1790000000007}"#,
        r#""start":1790000000002,"execution_time_ms":5"#,
        r#""start":1790000000002,"time_ms":5"#,
        r#""start":1790000000002,"dur":5"#,
        r#""start":1790000000002,"processing_time_ms":1,"duration_ms":5"#,
        r#""start":1790000000002,"duration":[0,5000000]"#,
        r#""start":1790000000002,"duration":{"secs":0,"nanos":5000000}"#,
        r#""start":1790000000002,"duration":{"value":5000,"unit":"us"}"#,
        r#""start":1790000000002,"duration":5000,"duration_unit":"us""#,
        r#""start_ts":1790000000002,"end_ts":1790000000007"#,
        r#""start":1790000000002,"attributes":{"total_duration_ms":5}"#,
        r#""start":1790000000002,"total.time":"5ms""#,
        r#""start_time":[2026,9,21,14,13,20,2000000],"end_time":[2026,9,21,14,13,20,7000000]"#,
        r#""start_time":[2026,264,16,13,20,2000000,2,0,0],"end_time":[2026,264,14,13,20,7000000,0,0,0]"#,
        r#""t0":1790000000.002,"t1":1790000000.007"#,
        r#""start_unix_ms":1790000000002,"end_unix_ms":1790000000007"#,
        r#""start_time_iso":"2026-09-21T14:13:20.002Z","end_time_iso":"2026-09-21T14:13:20.007Z""#,
    ] {
        assert_eq!(
            outline(&with_parent(&format!(r#""name":"pay",{times}"#)))[1],
            "/pay 2+5",
            "{times}"
        );
    }
    let seconds = r#""name":"pay","start":1790000000002,"duration":{"secs":1,"nanos":5000000}"#;
    assert_eq!(outline(&with_parent(seconds))[1], "/pay 2+1005");
}

#[test]
fn unlisted_error_fields_are_used_and_reported() {
    for (field, name) in [
        (r#""ok":false"#, "`ok`"),
        (r#""tool_error":"gone""#, "`tool_error`"),
        (r#""errors":["gone"]"#, "`errors`"),
        (r#""final_status":"error""#, "`final_status`"),
        (r#""http_status":503"#, "`http_status`"),
        (r#""status":"ERROR: gone""#, "`status`"),
        (r#""events":[{"name":"exception"}]"#, "`events: exception`"),
        (r#""type":"tool.failed""#, "`type`"),
        (r#""details":{"error":{"message":"gone"}}"#, "`details.error`"),
        (r#""tags":{"status":"internal_error"}"#, "`tags.status`"),
    ] {
        assert_eq!(outline(&pay_with(field))[1], "/pay 2+5 !", "{field}");
        assert!(notice_text(&pay_with(field)).contains(name), "{field}");
    }
    for field in [
        r#""ok":true,"errors":[],"exit_code":0,"error":"N/A""#,
        r#""mean_error":0.5,"on_error":"retry","type":"on_error""#,
        r#""status":"completed""#,
        r#""status":{"code":0},"attributes":{"success":false}"#,
    ] {
        let text = pay_with(field);
        assert_eq!((&*outline(&text)[1], &*notice_text(&text)), ("/pay 2+5", ""), "{field}");
    }
    let text = pay_with(r#""status":"out_of_stock""#);
    assert_eq!(outline(&text)[1], "/pay 2+5");
    expect!["1 span with `status: out_of_stock`, which may be a failure and was not understood"]
        .assert_eq(&notice_text(&text));
}

#[test]
fn an_unlisted_field_is_a_parent_if_a_span_has_that_id() {
    for (field, name) in [
        (r#""caller_id":1"#, "`caller_id`"),
        (r#""child_of":"1""#, "`child_of`"),
        (r#""attributes":{"parent_span_id":"1"}"#, "`parent_span_id`"),
        (r#""metadata":{"parentKey":"1"}"#, "`parentKey`"),
        (r#""parent":"buy""#, "`parent`"),
        (r#""parent_operation":"buy""#, "`parent_operation`"),
    ] {
        let text = pay_with(field);
        assert_eq!(outline(&text)[1], "/pay 2+5 <buy", "{field}");
        assert!(notice_text(&text).contains(name), "{field}");
        let batch = stream(text.as_bytes()).unwrap().next().unwrap().unwrap();
        assert!(batch.spans[1].parent_span_id.is_some(), "{field}, in batches");
    }
    for field in [r#""pid":1"#, r#""parent_depth":1"#, r#""caller":"main.go:7""#] {
        assert_eq!(outline(&pay_with(field))[1], "/pay 2+5", "{field}");
    }
    assert!(
        notice_text(&pay_with(r#""parent_ref":"elsewhere""#))
            .contains("`parent_ref`, which may be")
    );
    assert_eq!(outline(&pay_with(r#""children":["1"]"#))[0], "/buy 0+9 <pay");
    let steps = r#"{"run_id":"a","step_id":"s1","name":"buy","start":1790000000000,"duration_ms":9}
        {"run_id":"a","step_id":"s2","parent_step_id":"s1","name":"pay","start":1790000000002,"duration_ms":5}"#;
    assert_eq!(outline(steps), ["/buy 0+9", "/pay 2+5 <buy"]);
}

#[test]
fn spans_without_starts_follow_each_other() {
    let table = |lasted: u32| {
        format!(
            "trace_id,span_id,parent_id,name,duration_ms\na,1,,buy,{lasted}\na,2,1,look,3\na,3,1,pay,5\n"
        )
    };
    assert_eq!(outline(&table(9)), ["/buy 0+9", "/look 0+3 <buy", "/pay 3+5 <buy"]);
    assert_eq!(outline(&table(6)), ["/buy 0+6", "/look 0+3 <buy", "/pay 0+5 <buy"]);
    assert_eq!(notices(&table(9))[0], Notice::StartsInTurn(3));
    let run = r#"{"id":"a","name":"buy","timestamp":1790000000000,"total_latency_ms":9,
        "steps":[{"agent":"look","latency_ms":3},{"agent":"pay","latency_ms":5,"status":"error"}]}"#;
    assert_eq!(outline(run), ["/buy 0+9", "/look 0+3 <buy", "/pay 3+5 <buy !"]);
    assert!(read(br#"[{"name":"a song","duration_ms":200000}]"#.as_slice()).is_err());
}

#[test]
fn a_summary_is_not_a_second_span() {
    let text = with_parent(PAY)
        + r#"{"slowest":{"trace_id":"a","span_id":"1","name":"buy","duration_ms":9}}"#;
    assert_eq!(outline(&text), ["/buy 0+9", "/pay 2+5"]);
}

#[test]
fn a_record_with_a_time_a_kind_and_a_duration_is_a_request() {
    assert_eq!(outline(r#"{"ts":1790000000.5,"event":"pay","latency_s":0.005}"#), ["/pay 0+5"]);
    assert_eq!(
        outline("run_id,event_type,timestamp,latency_ms\na,pay,1790000000000,5\n"),
        ["/pay 0+5"]
    );
    let text = r#"[{"ts":0,"event":"buy","duration_us":9000},{"ts":2000,"event":"pay","duration_us":5000}]"#;
    assert_eq!(outline(text), ["/buy 0+9", "/pay 2+5"]);
    assert!(notice_text(text).contains("microseconds"));
}

#[test]
fn a_nameless_span_is_named_after_its_service() {
    let fields = r#""service":"till","timestamp":1790000000002,"duration_ms":5"#;
    assert_eq!(outline(&with_parent(fields))[1], "till/till 2+5");
}

#[test]
fn uptime_in_nanoseconds_is_not_read_as_a_date() {
    let two = |[start, end, inner_start, inner_end]: [u64; 4]| {
        format!(
            r#"{{"span_id":"1","name":"buy","start":{start},"end":{end}}}
            {{"span_id":"2","name":"pay","start":{inner_start},"end":{inner_end}}}"#
        )
    };
    for (times, expected) in [
        ([0, 90_000, 20_000, 70_000], ["/buy 0+0.09", "/pay 0.02+0.05"]),
        ([0, 2_000_000_000, 1_500_000_000, 1_500_050_000], ["/buy 0+2000", "/pay 1500+0.05"]),
        (
            [5e12 as u64, 5_000_009_000_000, 5_000_002_000_000, 5_000_007_000_000],
            ["/buy 0+9", "/pay 2+5"],
        ),
    ] {
        assert_eq!(outline(&two(times)), expected);
        assert!(notice_text(&two(times)).contains("nanoseconds"), "{times:?}");
    }
    // Jobs take whole seconds.
    let dates = [1_790_000_000, 1_790_000_900, 1_790_000_002, 1_790_000_007];
    assert_eq!(outline(&two(dates)), ["/buy 0+900000", "/pay 2000+5000"]);
}

#[test]
fn lookalike_keys_do_not_select_a_standard_format() {
    for text in [
        r#"[{"traceId":"a","id":"1","name":"pay","timestamp":1790000000000,"duration":5,"error":true}]"#,
        r#"{"traceID":"a","spans":[{"spanID":"1","operationName":"pay","startTime":1790000000000,"duration":5,"status":"error"}]}"#,
        r#"{"data":[{"traceID":"a","spans":[{"traceID":"a","spanID":"1","operationName":"pay","startTime":1790000000000000,"duration":5000,"tags":{"error":true}}]}]}"#,
    ] {
        assert_eq!(outline(text), ["/pay 0+5 !"], "{text}");
    }
}

#[test]
fn deeply_nested_spans_are_found() {
    let pay = format!(r#"{{"span_id":"2",{PAY}}}"#);
    for inside in [
        format!(r#""rootSpan":{pay}"#),
        format!(r#""result":{{"spans":[{pay}]}}"#),
        format!(r#""entries":[{{"type":"spans","data":[{pay}]}}]"#),
    ] {
        let text = format!(
            r#"{{"trace_id":"a","id":"1","name":"buy","start":1790000000000,"duration_ms":9,{inside}}}"#
        );
        assert_eq!(outline(&text), ["/buy 0+9", "/pay 2+5 <buy"], "{inside}");
    }
}

#[test]
fn errors_in_agent_payloads_are_kept() {
    let of_azure = r#"{"name":"AppDependencies","time":"2026-09-21T14:13:20Z","tags":{"ai.operation.id":"a","ai.cloud.role":"till"},
        "data":{"baseType":"RemoteDependencyData","baseData":{"id":"1","name":"pay","duration":"0.00:00:00.005","success":false}}}"#;
    assert_eq!(outline(of_azure), ["till/pay 0+5 !"]);
    let of_new_relic = r#"[[{"type":"Span","traceId":"a","guid":"1","name":"pay","timestamp":1790000000000,"duration":0.005},
        {"id":"7"},{"error.class":"Empty"}]]"#;
    assert_eq!(outline(of_new_relic), ["/pay 0+5 !"]);
    assert_eq!(
        outline(&pay_with(r#""attribute":{"clickhouse.exception":"Code: 60"}"#))[1],
        "/pay 2+5 !"
    );
}

#[test]
fn otlp_values_may_be_untyped() {
    let text = r#"{"resourceSpans":[{"scopeSpans":[{"spans":[{"traceId":"0a","spanId":"01","attributes":[
        {"key":"a","value":"b"},{"key":"c","value":7},{"key":"d","value":0.5},{"key":"e","value":true}]}]}]}]}"#;
    let span = read(text.as_bytes()).unwrap().traces.spans.remove(0);
    let values: Vec<Value> =
        span.attributes.into_iter().map(|attribute| attribute.value).take(4).collect();
    assert_eq!(
        values,
        [Value::Str("b".into()), Value::Int(7), Value::Double(0.5), Value::Bool(true)]
    );
}

#[test]
fn the_enclosing_run_is_the_parent_of_its_steps() {
    for steps in [
        r#""spans":[{"span_id":"1","name":"pay","latency_ms":5}]"#,
        r#""events":[{"node_id":"pay","started_at":1790000000000,"finished_at":1790000000005}]"#,
    ] {
        let text = format!(
            r#"{{"run_id":"a","started_at":1790000000000,"total_ms":9,"outcome":"failure",{steps}}}"#
        );
        assert_eq!(outline(&text), ["/run 0+9 !", "/pay 0+5 <run"], "{steps}");
    }
    assert_eq!(
        outline(r#"{"timestamp":1790000000000,"question":"why","latency_ms":5}"#),
        ["/request 0+5"]
    );
}

#[test]
fn skipped_steps_are_counted() {
    let text = r#"{"name":"buy","start":1790000000000,"end":1790000000009,"steps":[{"start":1790000000002,"end":1790000000007}]}"#;
    assert_eq!(notices(text), [Notice::NoSpans(1)]);
}

#[test]
fn an_end_event_matches_the_latest_start_of_its_kind() {
    let text = r#"{"ts":1790000000000,"event":"tool_start","tool":"buy"}
        {"ts":1790000000001,"event":"model_start"}
        {"ts":1790000000002,"event":"tool_start","tool":"pay"}
        {"ts":1790000000004,"event":"tool_end","tool":"buy"}
        {"ts":1790000000007,"event":"tool_failed"}
        {"ts":1790000000009,"event":"model_end"}"#;
    assert_eq!(outline(text), ["/buy 0+4", "/pay 2+5 !", "/model 1+8"]);
    assert_eq!(
        notice_text(text),
        "3 spans with `event`, read as the end of the last matching start\n\
         1 span with `event`, read as a failure"
    );
    let events = r#"{"trace_id":"a","events":[{"type":"step_started","step":"pay","timestamp":1790000000002},
        {"type":"step_failed","step":"pay","timestamp":1790000000007,"duration_ms":5}]}"#;
    let span = read(events.as_bytes()).unwrap().traces.spans.remove(0);
    assert_eq!(
        (outline(events), span.start_ns),
        (vec!["/pay 0+5 !".to_owned()], super::START_NS + 2_000_000)
    );
}

#[test]
fn collector_log_lines_between_spans_are_ignored() {
    let span = "Span #0\n    Trace ID       : 4bf92f3577b34da6a3ce929d0e0e4736\n    ID             : 00f067aa0ba902b7\n    \
                Name           : pay\n    Start time     : 2026-09-21 14:13:20 +0000 UTC\n    \
                End time       : 2026-09-21 14:13:21 +0000 UTC\nAttributes:\n     -> items: Int(3)\n\n";
    let text = format!("{span}2026-09-21T14:13:22.000Z\tinfo\tExporting failed.\n{span}");
    let spans = read(text.as_bytes()).unwrap().traces.spans;
    assert_eq!(spans.iter().map(|span| span.attributes.len()).collect::<Vec<_>>(), [1]);
}

#[test]
fn follows_from_is_not_a_parent() {
    for (kind, expected) in [("childOf", "/pay 2+5 <buy"), ("followsFrom", "/pay 2+5")] {
        let text = pay_with(&format!(r#""references":[{{"type":"{kind}","spanId":"1"}}]"#));
        assert_eq!(outline(&text)[1], expected);
    }
}

#[test]
fn a_tree_of_calls_may_have_its_times_one_level_down() {
    let call = |name: &str, start: u8, end: u8, more: &str| {
        let at = |ms: u8| format!("\"2026-09-21T14:13:20.00{ms}\"");
        format!(r#"{{"name":"{name}","__time":{{"start":{},"end":{}}}{more}}}"#, at(start), at(end))
    };
    let below = |inner: String| format!(r#","__frames":[{inner}]"#);
    let root = call("buy", 0, 9, &below(call("pay", 2, 7, &below(call("sign", 3, 4, "")))));
    let text = format!(r#"{{"runtime":"python","trace":{root}}}"#);
    assert_eq!(outline(&text), ["/buy 0+9", "/pay 2+5 <buy", "/sign 3+1 <pay"]);
}

#[test]
fn graph_edges_are_not_steps() {
    let times = r#""start_time_millis":1790000000000,"end_time_millis":1790000000009"#;
    let text = format!(
        r#"{{"trace_id":"a",{times},"event_list":[{{"event_id":"1","event_name":"buy",{times}}}],
        "event_edge_list":[{{"src_index":0,"tgt_index":1,{times}}}]}}"#
    );
    assert_eq!(outline(&text), ["/buy 0+9"]);
}

#[test]
fn cells_of_a_table_may_hold_spans_or_their_times() {
    let span = r#"{""span_id"":""1"",""name"":""pay"",""start"":1790000000000,""duration_ms"":5}"#;
    assert_eq!(outline(&format!("trace_id,state,spans\na,OK,\"[{span}]\"\n")), ["/pay 0+5"]);
    let times = r#""{""start"":1790000000.000,""end"":1790000000.005}""#;
    assert_eq!(outline(&format!("name,metrics,span_id\npay,{times},1\n")), ["/pay 0+5"]);
    assert_eq!(outline("trace_id,timestamp,latency\na,2026-09-21T14:13:20Z,5\n"), ["/request 0+5"]);
}

#[test]
fn sdk_context_ids_win_over_added_ids() {
    let span = |name: &str, id: &str, more: &str| {
        format!(
            r#"{{"name":"{name}","context":{{"trace_id":"0xa1","span_id":"{id}"}},"traceId":"mine","spanId":"my-{name}",
            "start_time":1790000000000,"end_time":1790000000005{more}}}"#
        )
    };
    let text = span("buy", "0x01", "") + &span("pay", "0x02", r#","parent_id":"0x01""#);
    assert_eq!(outline(&text), ["/buy 0+5", "/pay 0+5 <buy"]);
}

#[test]
fn prompt_flow_nodes_occur_once_under_their_flow() {
    let pay = r#"{"name":"pay","id":"2","parent_id":"","start_time":1790000000.002,"end_time":1790000000.007,"children":[]}"#;
    let text = format!(
        r#"{{"flow_runs":[{{"run_id":"a","api_calls":[{{"name":"flow","start_time":1790000000.0,"end_time":1790000000.009,
        "children":[{pay}]}}]}}],"node_runs":[{{"run_id":"a_pay","api_calls":[{pay}]}}]}}"#
    );
    assert_eq!(outline(&text), ["/flow 0+9", "/pay 2+5 <flow"]);
}

#[test]
fn jaeger_model_durations_are_nanoseconds() {
    let text = r#"{"Spans":[{"traceID":"1","spanID":"2","operationName":"pay","startTime":"2026-09-21T14:13:20Z",
        "duration":5000,"process":{"serviceName":"till"}}]}"#;
    assert_eq!(outline(text), ["till/pay 0+0.005"]);
}

#[test]
fn requests_after_page_load_do_not_extend_the_page() {
    let entry = |start: &str, path: &str| {
        format!(
            r#"{{"pageref":"p","startedDateTime":"2026-09-21T14:13:{start}Z","time":5,
            "request":{{"method":"GET","url":"http://shop{path}"}},"response":{{"status":200}}}}"#
        )
    };
    let entries = [entry("50.000", "/pay"), entry("21.000", "/logo"), entry("20.000", "/cart")];
    let text = format!(
        r#"{{"log":{{"version":"1.2","pages":[{{"id":"p","title":"cart","startedDateTime":"2026-09-21T14:13:20Z"}}],
        "entries":[{}]}}}}"#,
        entries.join(",")
    );
    let mut spans = outline(&text);
    spans.sort();
    let expected = [
        "/GET shop/cart 0+5 <cart",
        "/GET shop/logo 1000+5 <cart",
        "/GET shop/pay 30000+5",
        "/cart 0+1005",
    ];
    assert_eq!(spans, expected);
}

#[test]
fn reshaped_standard_formats_are_read() {
    for text in [
        r#"{"traceId":"a","resourceSpans":[{"attributes":{"service.name":"till"},"scopeSpans":[{"spans":[{"spanId":"1",
        "name":"pay","startTimeUnixNano":"1790000000000000000","endTimeUnixNano":"1790000000005000000","attributes":{"a":1}}]}]}]}"#,
        r#"[{"trace_id":1,"id":1,"name":"pay","timestamp":1790000000000000,"duration":5000,"binary_annotations":[],
        "annotations":[{"timestamp":1790000000000000,"value":"cs","host":{"port":-4534,"service_name":"till"}}]}]"#,
        r#"{"record":{"name":"pay"},"resource_attributes":{"service.name":"till"},"trace":{"trace_id":"1","span_id":"2"},
        "start_timestamp":"2026-09-21T14:13:20.000","timestamp":"2026-09-21T14:13:20.005"}"#,
        r#"{"traceItems":[{"traceId":"a","id":"1","name":"pay","serviceName":"till","timestampUs":1790000000000000,"duration":5000}],
        "entryTransaction":{"@timestamp":"2026-09-21T14:13:20Z","trace":{"id":"a"},"transaction":{"id":"1","name":"pay","duration":{"us":5000}}}}"#,
    ] {
        assert_eq!(outline(text), ["till/pay 0+5"], "{text}");
    }
}

#[test]
fn columns_may_share_a_prefix() {
    let text = "traceId,startTime,parentId,childId,childOperation,parentOperation,childDuration_ms\n\
        a,1790000000000,,1,buy,,9\na,1790000000002,1,2,pay,buy,5\n";
    assert_eq!(outline(text), ["/buy 0+9", "/pay 2+5 <buy"]);
    assert!(notice_text(text).contains("2 spans with `child...`"));
    assert!(read(b"time,city_name,city_size\n1790000000000,Rome,5\n".as_slice()).is_err());
}

#[test]
fn the_enclosing_key_may_be_the_trace_id() {
    let traces = |value: &str| {
        let text = format!(r#"{{"4bf92f3577b34da6":{value},"53995c3f42cd8ad8":{value}}}"#);
        let spans = read(text.as_bytes()).unwrap().traces.spans;
        spans.iter().map(|span| span.trace_id.0).collect::<Vec<_>>()
    };
    let span = format!(r#"{{"span_id":"2",{PAY}}}"#);
    assert_eq!(traces(&format!("[{span}]")), [0x4bf9_2f35_77b3_4da6, 0x5399_5c3f_42cd_8ad8]);
    assert_eq!(traces(&span), [1], "a span under its own id");
}

#[test]
fn late_span_updates_are_merged() {
    let ids = r#""traceId":"a","id":"1","localEndpoint":{"serviceName":"till"}"#;
    let text = format!(
        r#"[{{{ids},"tags":{{"error":"gone","shop":"Rome"}}}},
        {{{ids},"name":"pay","kind":"SERVER","timestamp":1790000000000000,"duration":5000}}]"#
    );
    assert_eq!(outline(&text), ["till/pay 0+5 !"]);
    let spans = read(text.as_bytes()).unwrap().traces.spans;
    assert!(spans[0].attributes.iter().any(|attribute| &*attribute.key == "shop"));
}

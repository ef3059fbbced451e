//! Producers that give common field names another meaning, or have their own structure.

use raftlens_formats::read;

use super::custom_formats::outline;

#[test]
fn go_status_codes_are_swapped() {
    let span = |name: &str, code: u8| {
        format!(
            r#"{{"Name":"{name}","SpanContext":{{"TraceID":"0a","SpanID":"0{code}"}},"StartTime":"2026-09-21T14:13:20Z",
            "EndTime":"2026-09-21T14:13:20.005Z","Status":{{"Code":{code},"Description":""}},"ChildSpanCount":0}}"#
        )
    };
    assert_eq!(outline(&[span("pay", 1), span("buy", 2)].join("\n")), ["/pay 0+5 !", "/buy 0+5"]);
}

#[test]
fn a_response_timestamp_is_an_end_and_gives_the_unit_of_children() {
    let query =
        |at: u8| format!(r#"{{"query":"select {at}","duration":2.5,"time":1790000000.{at}}}"#);
    let text = format!(
        r#"{{"id":"r1","trace_id":"a","method":"GET","uri":"/cart","time":1790000000.0,"responseTime":1790000000.4,
        "databaseQueries":[{},{}]}}"#,
        query(1),
        query(2)
    );
    let expected =
        ["/GET /cart 0+400", "/select 1 100+2.5 <GET /cart", "/select 2 200+2.5 <GET /cart"];
    assert_eq!(outline(&text), expected);
}

#[test]
fn prompt_flow_nodes_replace_missing_calls() {
    let text = r#"{"flow_runs":[{"run_id":"a","api_calls":[{"name":"flow","start_time":1790000000.0,"end_time":1790000000.009,
        "children":[]}]}],"node_runs":[{"node":"pay","run_id":"a_pay","parent_run_id":"a","status":"Failed",
        "start_time":"2026-09-21T14:13:20.002Z","end_time":"2026-09-21T14:13:20.007Z","api_calls":[]}]}"#;
    assert_eq!(outline(text), ["/flow 0+9", "/pay 2+5 <flow !"]);
}

#[test]
fn an_appmap_has_calls_and_returns_by_thread() {
    let text = r#"{"metadata":{"app":"shop"},"events":[
        {"id":1,"event":"call","thread_id":7,"http_server_request":{"request_method":"POST","path_info":"/buy"}},
        {"id":2,"event":"call","thread_id":8,"defined_class":"Mail","method_id":"send"},
        {"id":3,"event":"call","thread_id":7,"sql_query":{"sql":"select 1"}},
        {"id":4,"event":"return","thread_id":7,"parent_id":3,"elapsed":0.005,"exceptions":[{"message":"gone"}]},
        {"id":5,"event":"return","thread_id":8,"parent_id":2,"elapsed":0.001},
        {"id":6,"event":"return","thread_id":7,"parent_id":1,"elapsed":0.009,"http_server_response":{"status_code":200}}]}"#;
    assert_eq!(
        outline(text),
        ["shop/POST /buy 0+9", "shop/Mail.send 9+1", "shop/select 1 0+5 <POST /buy !"]
    );
}

#[test]
fn legacy_sofatracer_keys_and_unsent_calls_are_read() {
    let line = |id: u8, rest: &str| {
        format!(
            r#"{{"timestamp":"2026-09-21 14:13:20.005","tracerId":"0{id}","spanId":"0","local.app":"shop","service":"Till","method":"pay",{rest}}}"#
        )
    };
    let text = [line(1, r#""client.elapse.time":"5""#), line(2, r#""error":true"#)].join("\n");
    assert_eq!(outline(&text), ["shop/pay Till 0+5", "shop/pay Till 5+0 !"]);
}

#[test]
fn a_bare_finished_event_is_named_after_its_service() {
    let text = r#"{"trace_id":"a","service":"till","event":"finished","timestamp":1790000000005,"duration_ms":5}"#;
    assert_eq!(outline(text), ["till/till 0+5"]);
}

#[test]
fn script_requests_extend_a_loaded_page_but_polling_does_not() {
    let page_ms = |pause_ms: u64| {
        let entry = |at: u64| {
            let start_ms = 50 + at * (pause_ms + 10);
            format!(
                r#"{{"pageref":"p","startedDateTime":"2026-09-21T14:13:{}.{:03}Z","time":10,
                "request":{{"method":"GET","url":"http://127.0.0.1/{at}"}},"response":{{"status":200}}}}"#,
                20 + start_ms / 1_000,
                start_ms % 1_000
            )
        };
        let text = format!(
            r#"{{"log":{{"version":"1.2","pages":[{{"id":"p","startedDateTime":"2026-09-21T14:13:20Z",
            "pageTimings":{{"onLoad":50}}}}],"entries":[{}]}}}}"#,
            (0..100).map(entry).collect::<Vec<_>>().join(",")
        );
        read(text.as_bytes()).unwrap().traces.spans[0].duration_ns() / 1_000_000
    };
    assert_eq!((page_ms(10), page_ms(200)), (2_040, 480));
}

#[test]
fn undated_ninja_builds_keep_their_times() {
    let text =
        "# ninja log v5\n0\t90\t1790000000090000000\ta.o\t1\n0\t5\t0\tb.o\t2\n2\t7\t0\tc.o\t3\n";
    let spans = read(text.as_bytes()).unwrap().traces.spans;
    let of = |name: &str| spans.iter().find(|span| &*span.name == name).unwrap();
    assert_eq!(
        (of("b.o").duration_ns(), of("c.o").start_ns - of("b.o").start_ns),
        (5_000_000, 2_000_000)
    );
}

#[test]
fn start_nanos_are_not_an_offset() {
    let text = r#"{"trace_id":"a","span_id":"1","name":"buy","start":{"seconds":1790000000,"nanos":5},"duration_ms":4}"#;
    let traces = read(text.as_bytes()).unwrap().traces;
    assert_eq!(traces.spans[0].start_ns, super::START_NS + 5);
}

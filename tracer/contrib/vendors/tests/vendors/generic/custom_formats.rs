//! Custom formats with unusual fields for parents, names and times.

use raftlens_formats::internal::format::{Notice, read_with_notices};
use raftlens_formats::{ReadOptions, read};
use raftlens_model::Status;

use super::START_NS;

/// Each span as `service/name start+duration <parent !`, in milliseconds; `!` if it failed.
pub(crate) fn outline(text: &str) -> Vec<String> {
    let traces = read(text.as_bytes()).unwrap().traces;
    let mut lines = Vec::new();
    for span in &traces.spans {
        let service = traces.resources[span.resource as usize].service_name().unwrap_or_default();
        let first_ns = traces.spans.iter().map(|other| other.start_ns).min().unwrap();
        let [start, lasted] =
            [span.start_ns - first_ns, span.duration_ns()].map(|ns| ns as f64 / 1e6);
        let mut line = format!("{service}/{} {start}+{lasted}", span.name);
        if let Some(id) = span.parent_span_id {
            let parent = traces
                .spans
                .iter()
                .find(|other| (other.trace_id, other.span_id) == (span.trace_id, id));
            line += &format!(" <{}", parent.map_or("?", |other| &other.name));
        }
        if matches!(span.status, Status::Error(_)) {
            line += " !";
        }
        lines.push(line);
    }
    lines
}

/// A list with `buy`, and a span that has these fields besides its ids.
pub(crate) fn with_parent(fields: &str) -> String {
    format!(
        r#"{{"items":[{{"trace_id":"a","span_id":"1","name":"buy","start":1790000000000,"duration_ms":9}},
        {{"trace_id":"a","span_id":"2",{fields}}}]}}"#
    )
}

pub(crate) const PAY: &str = r#""name":"pay","start":1790000000002,"duration_ms":5"#;

#[test]
fn parents_are_found_under_unlisted_keys() {
    for parent in [
        r#""parent_id":0,"refs":[{"ref_type":"child-of","trace_id":"a","span_id":1}]"#,
        r#""references":[{"refType":"ChildOf","spanId":"1"}]"#,
        r#""parent_step_id":"1""#,
        r#""context":{"parent_span_id":"1"}"#,
    ] {
        assert_eq!(
            outline(&with_parent(&format!("{PAY},{parent}")))[1],
            "/pay 2+5 <buy",
            "{parent}"
        );
    }
    assert_eq!(outline(&with_parent(&format!(r#"{PAY},"parent_process_id":1"#)))[1], "/pay 2+5");
}

#[test]
fn an_unusual_field_does_not_affect_others() {
    for (fields, expected) in [
        (&*format!(r#"{PAY},"tags":{{"Error":true}}"#), "/pay 2+5 !"),
        (&format!(r#"{PAY},"entityName":"till","entityType":"tool""#), "/pay 2+5"),
        (&format!(r#"{PAY},"entityName":"till""#), "till/pay 2+5"),
        (r#""start":1790000000002,"duration_ms":5"#, "/span 2+5"),
        (r#""name":"pay","timing":{"start":1790000000002,"end":1790000000007}"#, "/pay 2+5"),
        (r#""name":"pay","start":"2026-09-21\u00a014:13:20.002","duration_ms":5"#, "/pay 2+5"),
        (
            r#""level":"info","time":1790000000007,"message":{"method":"PUT","url":"/pay","duration":"5ms"}"#,
            "/PUT /pay 2+5",
        ),
    ] {
        assert_eq!(outline(&with_parent(fields))[1], expected, "{fields}");
    }
}

#[test]
fn a_step_without_a_name_has_that_of_its_key() {
    let text = r#"{"lookup":{"traceId":"a","metadata":{"startTime":1790000000000,"endTime":1790000000005}}}"#;
    assert_eq!(outline(text), ["/lookup 0+5"]);
    let text = r#"{"traceId":"a","lookup":{"failureReason":"gone","timing":{"start":1790000000000,"end":1790000000005}}}"#;
    assert_eq!(outline(text), ["/lookup 0+5 !"]);
}

#[test]
fn skipped_array_elements_are_counted() {
    let text = with_parent(r#""name":"pay","start":"after lunch""#);
    assert_eq!(read_with_notices(text.as_bytes(), ReadOptions::default()).1, [Notice::NoSpans(1)]);
}

#[test]
fn a_stop_row_ends_the_span_that_its_message_names() {
    let text = "event type,timestamp,duration,message\n\
        start,2026-09-21T14:13:20,,buy\n\
        stop,2026-09-21T14:13:20.007,0.005,pay\n\
        stop,2026-09-21T14:13:20.009,0.009,buy\n";
    assert_eq!(outline(text), ["/pay 2+5", "/buy 0+9"]);
    assert_eq!(read(text.as_bytes()).unwrap().traces.spans[1].start_ns, START_NS);
}

#[test]
fn thousands_may_have_spaces_between_them() {
    assert_eq!(
        outline("name;start;duration_us\nbuy;1 790 000 000 000;9\u{202f}000\n"),
        ["/buy 0+9"]
    );
}

#[test]
fn annotations_distinguish_client_and_server() {
    let half = |name: &str, event: &str| {
        format!(
            r#"{{"trace_id":"a","span_id":"1","name":"{name}","service":"{name}","start":1790000000000,
            "duration_ms":5,"logs":[{{"fields":{{"event":"{event}"}}}}]}}"#
        )
    };
    assert_eq!(
        outline(&(half("till", "sr") + &half("shop", "cs"))),
        ["till/till 0+5 <shop", "shop/shop 0+5"]
    );
}

#[test]
fn osprofiler_trace_ids_are_span_ids() {
    let text = r#"{"info":{"name":"total","started":0,"finished":9},"children":[
        {"trace_id":"b","parent_id":"a","info":{"name":"buy","project":"shop","started":0,"finished":8,"exception":"None"},"children":[
        {"trace_id":"c","parent_id":"b","info":{"name":"pay","project":"till","started":2,"finished":7,"exception":"Empty"},"children":[]}]}]}"#;
    assert_eq!(outline(text), ["/total 0+9", "shop/buy 0+8 <total", "till/pay 2+5 <buy !"]);
}

#[test]
fn child_starts_may_be_offsets_from_a_dated_parent() {
    let around = |times: &str| {
        format!(
            r#"{{"trace_id":"a","name":"buy","start":1790000000000,"duration":9,"spans":[{{"name":"pay",{times}}}]}}"#
        )
    };
    for times in [r#""start":2,"duration":5"#, r#""start_ms":2,"end_ms":7"#] {
        assert_eq!(outline(&around(times)), ["/buy 0+9", "/pay 2+5 <buy"], "{times}");
    }
    let text = around(r#""start":"later""#);
    assert_eq!(
        read_with_notices(text.as_bytes(), ReadOptions::default()).1,
        [Notice::NoSpans(1), Notice::UnitSettled { spans: 1, unit: "milliseconds" }]
    );
}

#[test]
fn avro_unions_are_unwrapped() {
    let fields = r#""name":{"string":"pay"},"start":{"long":1790000000002},"durationInNanos":5000000,"hasErrors":true,
        "attributes":{"shop.Tags":{"attribute_map":{"jaeger.servicename":{"value":{"string":"till"}}}}},
        "event_ref_list":[{"event_id":"1","ref_type":"CHILD_OF"}]"#;
    assert_eq!(outline(&with_parent(fields))[1], "till/pay 2+5 <buy !");
}

#[test]
fn nanoseconds_may_be_a_separate_field() {
    let fields = r#""name":"pay","start":"2026-09-21 14:13:20","nanosecond":2000000,"response":{"duration_ms":5}"#;
    assert_eq!(outline(&with_parent(fields))[1], "/pay 2+5");
    assert_eq!(outline(&with_parent(&fields.replace("start", "timestamp")))[1], "/pay 2+5");
}

#[test]
fn a_script_may_print_a_field_in_each_line() {
    for between in ["", "\n", "-----\n"] {
        let text = format!(
            "span_id = 1\nname = buy\nstart = 1790000000000\nend = 1790000000009\n{between}\
            span_id = 2\nparent_id = 1\nname = pay\nstart = 2026-09-21 14:13:20.002\nduration = 5 ms"
        );
        assert_eq!(outline(&text), ["/buy 0+9", "/pay 2+5 <buy"]);
    }
}

#[test]
fn an_object_may_hold_several_documents_of_trace_events() {
    let text = r#"{"tool":{},"units":{"a":{"traceEvents":[{"ph":"X","name":"buy","ts":0,"dur":9000}]},
        "b":{"traceEvents":[{"ph":"X","name":"pay","ts":2000,"dur":5000}]}},"more":1}"#;
    assert_eq!(outline(text), ["/buy 0+9", "/pay 2+5"]);
}

#[test]
fn numeric_operation_names_use_the_category() {
    let text = r#"[{"ph":"b","cat":"buy","name":"7","id":7,"ts":0},{"ph":"e","cat":"buy","name":"7","id":7,"ts":9000}]"#;
    assert_eq!(outline(text), ["/buy 0+9"]);
}

#[test]
fn runs_with_equal_starts_are_separate_traces() {
    let trace = |lasted: u32| {
        let text =
            format!(r#"[{{"ph":"X","name":"compile","pid":1,"tid":0,"ts":0,"dur":{lasted}}}]"#);
        read(text.as_bytes()).unwrap().traces.spans[0].trace_id
    };
    assert_ne!(trace(5), trace(9));
}

#[test]
fn a_span_that_quotes_a_log_is_not_a_log() {
    let fields = format!(r#"{PAY},"parent_id":"1","note":"apply request took too long""#);
    assert_eq!(outline(&with_parent(&fields))[1], "/pay 2+5 <buy");
}

#[test]
fn a_screen_with_frames_has_no_spans() {
    let text =
        "│span_id: 1 │\n│name: buy │\n│start: 2026-09-21 14:13:20 │\n│end: 2026-09-21 14:13:21 │\n";
    assert!(read(text.as_bytes()).is_err());
    assert!(read(format!("┌──┐\n{text}").as_bytes()).is_err());
}

#[test]
fn a_consistent_duration_refines_rounded_times() {
    for (duration, expected) in [
        (r#""custom":{"duration":400000}"#, "/pay 2+0.4"),
        (r#""duration_us":400"#, "/pay 2+0.4"),
        (r#""duration_us":7400"#, "/pay 2+0"),
    ] {
        let fields =
            format!(r#""name":"pay","start":1790000000002,"end":1790000000002,{duration}"#);
        assert_eq!(outline(&with_parent(&fields))[1], expected);
    }
}

#[test]
fn langfuse_has_the_service_among_its_metadata() {
    let metadata = r#"{"resourceAttributes":{"service.name":"till"}}"#;
    for metadata in [metadata.to_owned(), format!("{metadata:?}")] {
        assert_eq!(
            outline(&with_parent(&format!(r#"{PAY},"metadata":{metadata}"#)))[1],
            "till/pay 2+5"
        );
    }
}

#[test]
fn sentry_search_results_are_read() {
    let text = r#"{"data":[{"id":"1","trace":"a","project":"till","transaction":"buy","span.description":"pay",
        "span.duration":5.0,"span.status":"internal_error","timestamp":"2026-09-21T14:13:20Z"}]}"#;
    assert_eq!(outline(text), ["till/pay 0+5 !"]);
}

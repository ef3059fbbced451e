//! Inference of fields from key words and values, and the rejection of inputs that merely have durations.

use std::collections::HashSet;

use expect_test::expect;
use raftlens_formats::internal::format::read_with_notices;
use raftlens_formats::{ReadOptions, read, stream};

use super::custom_formats::outline;

fn notice_text(text: &str) -> String {
    let notices = read_with_notices(text.as_bytes(), ReadOptions::default()).1;
    notices.iter().map(|notice| format!("{notice}\n")).collect()
}

fn traces(text: &str) -> usize {
    let spans = read(text.as_bytes()).unwrap().traces.spans;
    spans.iter().map(|span| span.trace_id).collect::<HashSet<_>>().len()
}

const BUY_AND_PAY: [&str; 2] = ["/buy 0+9", "/pay 2+5 <buy"];

#[test]
fn the_key_column_is_found_by_parent_values() {
    for text in [
        r#"{"units":[{"unit_key":"u1","user_id":"u2","name":"buy","start_usecs":1790000000000000,"end_usecs":1790000000009000},
            {"unit_key":"u2","user_id":"u2","parent_id":"u1","name":"pay","start_usecs":1790000000002000,"end_usecs":1790000000007000}]}"#,
        "blockName,callerBlock,wallStartMs,wallEndMs,elapsedMs\nbuy,,0,9,9\npay,buy,2,7,5\n",
        r#"[{"id":"x","name":"buy","startTime":"2026-09-21T14:13:20.000Z","endTime":"2026-09-21T14:13:20.009Z","depth":0},
            {"id":"y","name":"pay","startTime":"2026-09-21T14:13:20.002Z","endTime":"2026-09-21T14:13:20.007Z","depth":1}]"#,
    ] {
        assert_eq!(outline(text), BUY_AND_PAY, "{text}");
        assert!(notice_text(text).contains("for the caller"), "{text}");
    }
}

#[test]
fn a_parent_may_be_an_index() {
    let text = r#"{"list":[{"name":"buy","parent":0,"start_time_ms":10,"end_time_ms":19},
        {"name":"pay","parent":0,"start_time_ms":12,"end_time_ms":17}]}"#;
    assert_eq!(outline(text), BUY_AND_PAY);
}

#[test]
fn a_value_with_a_unit_is_a_duration_under_any_key() {
    let text = "task_id\tname\tstatus\tneeded\n1\tbuy\tCOMPLETED\t9ms\n2\tpay\tFAILED\t1m 2s\n";
    assert_eq!(outline(text), ["/buy 0+9", "/pay 9+62000 !"]);
}

#[test]
fn a_tree_with_durations_alone_is_one_trace() {
    let text = r#"{"data":[{"operationName":"buy","duration":9,"children":[{"operationName":"pay","duration":5}]}]}"#;
    assert_eq!(outline(text), ["/buy 0+9", "/pay 0+5 <buy"]);
    assert!(notice_text(text).contains("read as milliseconds"));
}

#[test]
fn steps_may_be_keyed_by_name() {
    let text = r#"{"timestamp":"2026-09-21T14:13:20Z","latency_total":21.5,"answer":"yes",
        "spans":{"search":{"duration":0.5},"generate":{"duration":21.0,"error":"gone"}}}"#;
    let expected = ["/request 0+21500", "/search 0+500 <request", "/generate 500+21000 <request !"];
    assert_eq!(outline(text), expected, "no language model answers in 21 ms");
}

#[test]
fn steps_of_a_task_form_one_trace_and_guesses_are_reported() {
    let step = |task: u8, name: &str, status: &str| {
        format!(
            r#"{{"task_id":"T{task}","user_name":"ann","step_name":"{name}","status":"{status}","timeout_ms":900,"out":{{"latency_ms":4}}}}"#
        )
    };
    let text = [step(1, "plan", "ok"), step(1, "act", "error"), step(2, "plan", "ok")].join("\n");
    assert_eq!(outline(&text), ["/plan 0+4", "/act 4+4 !", "/plan 8+4"]);
    assert_eq!(traces(&text), 2);
    expect!["3 spans in an unknown format; inferred `step_name` for the name, `out.latency_ms` for the duration, `task_id` for the trace"].assert_eq(notice_text(&text).lines().next().unwrap());
}

#[test]
fn rows_of_two_kinds_have_columns_of_their_own() {
    let text = "At_Time,job_name,job_took_ms,step_name,step_took_ms\n\
                2026-09-21T14:13:20.000Z,buy,9,,0\n2026-09-21T14:13:20.002Z,,0,pay,5\n";
    assert_eq!(outline(text), ["/buy 0+9", "/pay 2+5"]);
}

#[test]
fn a_coincidental_key_match_does_not_hide_other_rows() {
    let row = |ms: u8, name: &str, more: &str| {
        format!(
            r#"{{"timestamp":"2026-09-21T14:13:20.00{ms}Z","function":"{name}","duration":5{more}}}"#
        )
    };
    let request = r#","metadata":{"method":"GET","url":"/cart"}"#;
    let text = [row(1, "main", ""), row(2, "fetch", request), row(3, "sum", "")].join("\n");
    assert_eq!(outline(&text), ["/main 0+5", "/fetch 1+5", "/sum 2+5"]);
}

#[test]
fn start_and_end_may_be_event_prefixes() {
    let text = r#"{"ts":"2026-09-21T14:13:20.002Z","event":"start_pay"}
        {"ts":"2026-09-21T14:13:20.007Z","event":"end_pay"}"#;
    assert_eq!(outline(text), ["/pay 0+5"]);
}

#[test]
fn parent_cycles_and_orphans_lose_no_span() {
    let row = |key: u8, parent: u8| {
        format!(r#"{{"row_key":"k{key}","caller_key":"k{parent}","op":"o{key}","took_ms":1}}"#)
    };
    let text = [row(1, 2), row(2, 1), row(3, 9)].join("\n");
    assert_eq!(outline(&text), ["/o1 0+1 <?", "/o2 0+1 <o1", "/o3 1+1 <?"]);
}

#[test]
fn durations_of_other_things_are_rejected() {
    for text in [
        r#"{"name":"An album","duration_ms":400000,"tracks":[{"name":"A song","duration_ms":200000},{"name":"Another","duration_ms":200000}]}"#,
        r#"[{"label":"PERSON","start":0,"end":5},{"label":"PLACE","start":9,"end":14}]"#,
        r#"{"type":"Program","start":0,"end":9,"children":[{"type":"Literal","start":0,"end":3}]}"#,
        r#"[{"subject_name":"Lunch","start":"2026-09-21T12:00:00Z","end":"2026-09-21T13:00:00Z"},
            {"subject_name":"Review","start":"2026-09-21T14:00:00Z","end":"2026-09-21T15:00:00Z"}]"#,
        r#"[{"name":"get","latency_ms":4,"p99_ms":9},{"name":"put","latency_ms":5,"p99_ms":12}]"#,
        r#"[{"name":"get","latency_budget_ms":4},{"name":"put","latency_budget_ms":5}]"#,
        r#"{"name":"nightly","elapsed_ms":4}"#,
        "threads,latency_ms\n1,4\n2,5\n",
        "faults:\n  - name: get\n    latency_ms: 4\n  - name: put\n    latency_ms: 5\n",
    ] {
        assert!(read(text.as_bytes()).is_err(), "{text}");
    }
}

#[test]
fn a_truncated_input_fails_with_its_complete_spans() {
    let text =
        "{\"op\":\"get\",\"took_ms\":1}\n{\"op\":\"put\",\"took_ms\":2}\n{\"op\":\"get\",\"to";
    let report = read_with_notices(text.as_bytes(), ReadOptions::default()).0;
    assert_eq!((report.traces.spans.len(), report.error.is_some()), (2, true));
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn an_input_beyond_the_item_limit_is_read_in_chunks_long_test() {
    const ROWS: usize = 4_000;
    let filling = "x".repeat(6_000);
    let options = ReadOptions { most_item_bytes: 20 << 20, ..ReadOptions::default() };
    for (head, row) in [
        ("", format!("{{\"op\":\"get\",\"took_ms\":1,\"text\":\"{filling}\"}}\n")),
        ("op,took_ms,text\n", format!("get,1,{filling}\n")),
    ] {
        let text = head.to_owned() + &row.repeat(ROWS);
        assert!(stream(text.as_bytes()).unwrap().is_inferred());
        let report = read_with_notices(text.as_bytes(), options).0;
        assert!(report.error.is_none() && report.warnings.is_empty(), "{:?}", report.error);
        assert_eq!(report.traces.spans.len(), ROWS);
    }
}

#[test]
fn guessed_and_missing_names_are_reported() {
    let span = |id: u8, fields: &str| {
        format!(
            r#"{{"trace_id":"a","span_id":"{id}","start":1790000000000,"duration_ms":9{fields}}}"#
        )
    };
    let text = [span(1, r#","user_name":"ann","entity_name":"buy""#), span(2, "")].join("\n");
    assert_eq!(outline(&text), ["/buy 0+9", "/span 0+9"]);
    assert!(
        notice_text(&text).contains("`entity_name`")
            && notice_text(&text).contains("1 span without a name")
    );
}

#[test]
fn a_mostly_uncovered_envelope_becomes_the_root_span() {
    let run = |pay_ms: u8| {
        format!(
            r#"{{"trace_id":"a","operation":"buy","start_time":1790000000000,"duration_ms":9,
            "spans":[{{"span_id":"1","name":"pay","start_time":1790000000001,"duration_ms":{pay_ms}}}]}}"#
        )
    };
    assert_eq!(outline(&run(2)), ["/pay 1+2 <buy", "/buy 0+9"]);
    assert_eq!(outline(&run(8)), ["/pay 0+8"]);
}

#[test]
fn grafana_fields_may_hold_their_values() {
    let text = r#"{"data":[{"fields":[{"name":"traceID","values":["a","a"]},{"name":"spanID","values":["1","2"]},
        {"name":"parentSpanID","values":["","1"]},{"name":"operationName","values":["buy","pay"]},
        {"name":"startTime","values":[1790000000000,1790000000002]},{"name":"duration","values":[9,5]}]}]}"#;
    assert_eq!(outline(text), BUY_AND_PAY);
}

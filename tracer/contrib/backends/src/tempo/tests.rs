//! Tests of search and fetch against Tempo's documented responses.

use raftlens_model::TraceId;
use raftlens_test_support::http::{Server, response};

use super::*;

const FOUND: &str =
    r#"{"traces":[{"traceID":"a1","rootServiceName":"shop","durationMs":557}],"metrics":{}}"#;
const TRACE: &str = r#"{"batches":[{"resource":{"attributes":[{"key":"service.name","value":{"stringValue":"shop"}}]},
    "scopeSpans":[{"spans":[{"traceId":"AAAAAAAAAAAAAAAAAAAAoQ==","spanId":"AAAAAAAAAAE=","name":"GET /cart",
    "startTimeUnixNano":"1790000000000000000","endTimeUnixNano":"1790000000557000000"}]}]}]}"#;

/// Starts a server that sends the given statuses and bodies in order, and returns its address too.
fn serve(responses: Vec<(u16, &'static str)>) -> (String, Server) {
    let server = Server::start(move |number, _| {
        let (status, body) = responses[number - 1];
        response(status, body)
    });
    (server.address.to_string(), server)
}

#[test]
fn search_results_are_fetched() {
    let (address, server) = serve(vec![(200, FOUND), (200, TRACE)]);
    let query: TempoQuery =
        format!("tempo:http://{address}?service=shop&minDuration=500ms").parse().unwrap();
    assert_eq!(
        query.trace_ql(),
        r#"{ resource.service.name = "shop" && traceDuration >= 500000000ns }"#
    );
    let report = query.fetch().unwrap();
    assert_eq!(report.traces.spans[0].trace_id, TraceId(0xa1));
    let requests: Vec<String> = server.requests().into_iter().map(|request| request.head).collect();
    assert!(
        requests[0].starts_with("GET /api/search?q=")
            && requests[1].starts_with("GET /api/traces/a1?start=")
    );
    assert!(requests[0].contains("most_recent%3Dtrue"), "{requests:?}");
    assert!(query.faster().unwrap().trace_ql().ends_with("traceDuration <= 500000000ns }"));
}

#[test]
fn missing_trace_does_not_fail_the_fetch() {
    let two = r#"{"traces":[{"traceID":"a2"},{"traceID":"a1"}]}"#;
    let (address, server) = serve(vec![(200, two), (404, "trace not found"), (200, TRACE)]);
    let query: TempoQuery = format!("tempo:http://{address}").parse().unwrap();
    let fetched = query.fetch_with_details().unwrap();
    assert_eq!(fetched.missing, ["a2"]);
    assert_eq!(fetched.report.traces.spans.len(), 1);
    assert_eq!(server.requests().len(), 3);
}

#[test]
fn searches_respect_the_maximum_range() {
    let error = "range specified by start and end exceeds 24h0m0s. received start=1 end=2";
    let (address, server) =
        serve(vec![(400, error), (200, "{}"), (200, "{}"), (200, FOUND), (200, TRACE)]);
    let query: TempoQuery = format!("tempo:http://{address}?lookback=3d&limit=1").parse().unwrap();
    assert_eq!(query.fetch().unwrap().traces.spans.len(), 1);
    let requests: Vec<String> = server.requests().into_iter().map(|request| request.head).collect();
    let time = |line: &str, name: &str| -> u64 {
        let (_, rest) = line.split_once(&format!("&{name}=")).unwrap();
        rest.split(['&', ' ']).next().unwrap().parse().unwrap()
    };
    for line in &requests[1..4] {
        assert_eq!(time(line, "end") - time(line, "start"), 86_400, "{line}");
    }
    assert_eq!(time(&requests[2], "end"), time(&requests[1], "start"));
}

#[test]
fn login_page_is_rejected() {
    let (address, server) = serve(vec![(200, "<!doctype html><title>Log in</title>")]);
    let query: TempoQuery = format!("tempo:http://{address}").parse().unwrap();
    let error = query.fetch().unwrap_err().to_string();
    assert!(error.contains("login"), "{error}");
    assert_eq!(server.requests().len(), 1);
}

#[test]
fn throttling_and_an_oversized_trace_do_not_fail_the_fetch() {
    let two = r#"{"traces":[{"traceID":"a2"},{"traceID":"a1"}]}"#;
    let (address, server) = serve(vec![
        (400, "parse error at with"),
        (200, two),
        (422, "trace exceeds max size"),
        (429, "too many requests"),
        (200, TRACE),
    ]);
    let query: TempoQuery = format!("tempo:http://{address}").parse().unwrap();
    let fetched = query.fetch_with_details().unwrap();
    assert_eq!((fetched.oversized, fetched.report.traces.spans.len()), (vec!["a2".into()], 1));
    assert!(!server.requests()[1].target.contains("most_recent"));
}

#[test]
fn a_bad_search_response_is_not_an_empty_result() {
    for (body, expected) in [
        (r#"{"traces":[{"traceID":"a1"},{"tra"#, "invalid response"),
        (r#"{"traces":7}"#, "invalid response"),
        (r#"{"status":"error","error":"no healthy querier"}"#, "200: no healthy querier"),
    ] {
        let (address, _) = serve(vec![(200, body)]);
        let query: TempoQuery = format!("tempo:http://{address}").parse().unwrap();
        let error = query.fetch().unwrap_err().to_string();
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn invalid_urls_report_the_expected_form() {
    for (text, expected) in [("tempo:h", "http://"), ("tempo:http://h?a=b", "unknown parameter a")]
    {
        assert!(text.parse::<TempoQuery>().unwrap_err().to_string().contains(expected));
    }
}

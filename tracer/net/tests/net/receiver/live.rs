//! Reading from servers that are no Jaeger of today: an older one without the new interface, one
//! that is too slow, and something else altogether. The real one is in the tests of the command.

use std::net::TcpListener;

use raftlens_net::internal::live::{Api, Fetched, JaegerQuery, LiveError};
use raftlens_test_support::http::{Server, response};
use raftlens_test_support::ports::reserved_address;

/// Starts a server that answers each request by its path, and returns it with its input URL.
fn serve(answer: fn(&str) -> (u16, &'static str)) -> (String, Server) {
    let server = Server::start(move |_, target| {
        let (status, body) = answer(target.split('?').next().unwrap());
        response(status, body)
    });
    (format!("jaeger:{}", server.url), server)
}

fn fetch(address: &str, parameters: &str) -> Result<Fetched, LiveError> {
    format!("{address}{parameters}").parse::<JaegerQuery>()?.fetch()
}

const PAGE: &str = "<!doctype html><title>Jaeger UI</title>";
const TRACE: &str = r#"{"data":[{"traceID":"1","spans":[{"traceID":"1","spanID":"2",
    "operationName":"read","startTime":5,"duration":1,"processID":"p1","tags":[]}],
    "processes":{"p1":{"serviceName":"shop"}}}]}"#;

#[test]
fn an_older_jaeger_is_queried_through_its_own_api() {
    for answer in [
        // Its pages answer for what it does not know, or its server does.
        (|path| if path == "/ui/api/traces" { (200, TRACE) } else { (200, PAGE) }) as fn(&str) -> _,
        |path| {
            if path == "/ui/api/traces" { (200, TRACE) } else { (404, "404 page not found") }
        },
    ] {
        let (address, server) = serve(answer);
        let fetched = fetch(&address, "/ui?service=shop&lookback=5m&limit=1").unwrap();
        assert_eq!((fetched.api, fetched.report.traces.spans.len()), (Api::Legacy, 1));
        assert!(fetched.is_limit_reached);
        let asked = server.requests();
        assert!(
            asked[0].target.starts_with("/ui/api/v3/traces?query.service_name=shop&"),
            "{asked:?}"
        );
        assert!(asked[1].target.starts_with("/ui/api/traces?service=shop&"), "{asked:?}");
        let error = fetch(&address, "/ui?service=shop&api=v3").unwrap_err();
        assert!(matches!(error, LiveError::NotJaeger { .. }), "{error}");
    }
}

#[test]
fn another_server_is_not_taken_for_jaeger() {
    let (address, _) = serve(|_| (200, PAGE));
    match fetch(&address, "?service=shop") {
        Err(LiveError::NotJaeger { found, .. }) => assert!(found.contains("Jaeger UI")),
        other => panic!("{other:?}"),
    }
    let (address, _) = serve(|_| (500, r#"{"errors":[{"code":500,"msg":"no storage"}]}"#));
    match fetch(&address, "?service=shop") {
        Err(LiveError::Status { status: 500, body, .. }) => assert_eq!(body, "no storage"),
        other => panic!("{other:?}"),
    }
    let (address, _) = serve(|_| (200, r#"{"result":{"resourceSpans":[{"scopeSpans":[{"#));
    let error = fetch(&address, "?service=shop").unwrap_err();
    assert!(matches!(error, LiveError::Format { .. }), "{error}");
}

#[test]
fn a_timeout_and_a_refused_connection_are_distinguished() {
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = format!("jaeger:http://{}", silent.local_addr().unwrap());
    let error = fetch(&address, "?service=shop&timeout=1ms").unwrap_err();
    assert!(matches!(error, LiveError::Timeout { .. }), "{error}");
    let free = reserved_address();
    let error = fetch(&format!("jaeger:http://{free}"), "?service=shop").unwrap_err();
    assert!(matches!(error, LiveError::Unreachable { .. }), "{error}");
}

#[test]
fn a_jaeger_with_only_api_v3_is_searched_by_tag() {
    const TAGGED: &str = r#"{"result":{"resourceSpans":[{"scopeSpans":[{"spans":[{
        "traceId":"00000000000000000000000000000001","spanId":"0000000000000002","name":"read",
        "startTimeUnixNano":"5","endTimeUnixNano":"6",
        "attributes":[{"key":"slow","value":{"boolValue":true}}]}]}]}]}}"#;
    let (address, server) =
        serve(|path| if path == "/api/v3/traces" { (200, TAGGED) } else { (404, "not found") });
    let fetched = fetch(&address, "?service=shop&tags=slow=true").unwrap();
    assert_eq!((fetched.api, fetched.report.traces.spans.len()), (Api::V3, 1));
    assert!(server.requests()[1].target.contains("query.attributes=%7B%22slow%22%3A%22true%22%7D"));
}

/// Starts a server that answers as Jaeger 2.21 does, with one trace of the service `shop`.
fn serve_current_jaeger() -> Server {
    const TOO_DEEP: &str =
        r#"{"errors":[{"code":400,"msg":"invalid query: search depth must be in [0, 10000]"}]}"#;

    Server::start(|_, target| {
        let (path, query) = target.split_once('?').unwrap_or((target, ""));
        let value = |name: &str| query.split('&').find_map(|pair| pair.strip_prefix(name));
        let limit = value("limit=").map_or(0, |limit| limit.parse().unwrap());
        match path {
            "/api/services" => response(200, r#"{"data":["shop","idle"]}"#),
            "/api/traces" if limit > 10_000 => response(400, TOO_DEEP),
            "/api/traces" if value("service=") == Some("shop") => response(200, TRACE),
            "/api/traces" => response(200, r#"{"data":[]}"#),
            _ => response(404, "404 page not found"),
        }
    })
}

#[test]
fn a_search_page_of_all_services_searches_each() {
    let server = serve_current_jaeger();
    let fetched = fetch(&server.url, "/search?service=__all_services__&limit=20").unwrap();
    assert_eq!(fetched.report.traces.spans.len(), 1);

    let searches = server.requests().into_iter().filter(|it| it.target.starts_with("/api/traces?"));
    assert_eq!(searches.count(), 2);
}

#[test]
fn a_limit_above_the_maximum_of_jaeger_becomes_that_maximum() {
    let server = serve_current_jaeger();
    for (asked, taken) in [(10_000, 10_000), (10_001, 10_000), (200_000, 10_000)] {
        let fetched =
            fetch(&format!("jaeger:{}", server.url), &format!("?service=shop&limit={asked}"));
        assert_eq!(fetched.unwrap().limit, taken);
    }
}

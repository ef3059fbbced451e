//! `raftlens convert --jaeger` against a mock server: what it sends, and how it reports failures.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io::Read as _;
use std::path::Path;
use std::process::Output;
use std::time::{Duration, SystemTime};

use expect_test::expect;
use flate2::read::GzDecoder;
use raftlens_formats::internal::format;
use raftlens_test_support::http::{Request, Server, response};
use raftlens_test_support::ports::reserved_address;
use raftlens_test_support::snapshot::lines_with;
use raftlens_tracer::format::Format;
use raftlens_tracer::model::{Attribute, Resource, Span, SpanId, Status, TraceId, TraceSet, Value};
use tempfile::TempDir;

use crate::program::{self, stderr};

const RUN: &str = "script.otlp.jsonl";
const SERVICES: &str = "services.otlp.jsonl";

/// A time in November 2023, in nanoseconds since the Unix epoch.
const WALL_CLOCK_NS: u64 = 1_700_000_000_000_000_000;

/// Returns a directory with the files of a script that has slow and failed reads.
fn simulated_run() -> TempDir {
    let directory = tempfile::tempdir().unwrap();
    let script = ["sim", "--script", "examples/incidents/hung_disk.sim", "-o"];
    program::succeed(program::command(".").args(script).arg(directory.path()));
    directory
}

/// Returns a directory with one failed span of each of `count` services, at a wall-clock time.
fn services(count: u32) -> TempDir {
    let mut traces = TraceSet::default();
    for number in 0..count {
        let value = Value::Str(format!("service-{number}").into());
        let name = Attribute { key: "service.name".into(), value };
        traces.resources.push(Resource { attributes: vec![name] });
        traces.spans.push(Span {
            trace_id: TraceId(u128::from(number) + 1),
            span_id: SpanId(1),
            name: format!("service-{number}").into(),
            start_ns: WALL_CLOCK_NS,
            end_ns: WALL_CLOCK_NS + 1_000,
            resource: number,
            status: Status::Error("timeout".into()),
            ..Span::default()
        });
    }

    let directory = tempfile::tempdir().unwrap();
    format::write_file(&traces, &directory.path().join(SERVICES), Format::OtlpJsonLines).unwrap();
    directory
}

fn accepting_server() -> Server {
    Server::start(|_, _| response("200 OK", ""))
}

fn send(directory: &Path, arguments: &str, url: &str) -> Output {
    program::run_line(directory, &format!("convert {arguments} --jaeger {url}"))
}

/// Returns all requests of a successful send as one protobuf message, and the text on stderr.
fn sent(directory: &Path, arguments: &str) -> (Vec<u8>, String) {
    let server = accepting_server();
    let output = send(directory, arguments, &server.url);
    assert!(output.status.success(), "{}", stderr(&output));

    let requests = server.requests();
    assert!(requests.iter().all(|request| request.target == "/v1/traces"));
    (concatenated(&requests), stderr(&output))
}

fn concatenated(requests: &[Request]) -> Vec<u8> {
    requests.iter().flat_map(|request| &request.body).copied().collect()
}

/// Returns the spans that Jaeger shows of a message.
fn shown(message: &[u8]) -> TraceSet {
    format::read_shown_as(message, Format::OtlpProtobuf).traces
}

fn trace_ids(traces: &TraceSet) -> BTreeSet<TraceId> {
    traces.spans.iter().map(|span| span.trace_id).collect()
}

/// Counts the spans by the first eight digits of their trace ID, their name, and their start and
/// duration in microseconds. The start is relative to the earliest one.
fn timeline(traces: &TraceSet) -> BTreeMap<(u128, &str, u64, u64), usize> {
    let first_us = traces.spans.iter().map(|span| span.start_ns / 1_000).min().unwrap();
    let mut counts = BTreeMap::new();
    for span in &traces.spans {
        let (start_us, duration_us) =
            (span.start_ns / 1_000 - first_us, span.duration_ns() / 1_000);
        *counts.entry((span.trace_id.0 >> 96, &*span.name, start_us, duration_us)).or_default() +=
            1;
    }
    counts
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn a_simulated_run_arrives_in_the_view_of_the_export_and_ends_now_long_test() {
    let directory = simulated_run();
    let file = fs::read(directory.path().join(RUN)).unwrap();

    for selection in ["", "--window 2MiB", "--slow", "--slow --window 2MiB"] {
        let before = SystemTime::now() - Duration::from_secs(1);
        let (message, notes) = sent(directory.path(), &format!("{RUN} {selection}"));
        let after = SystemTime::now() + Duration::from_secs(1);

        let line = format!("convert {RUN} {selection} -o out.jaeger.json");
        program::stdout_of_line(directory.path(), &line);
        let export = fs::read(directory.path().join("out.jaeger.json")).unwrap();
        let expected = format::read_shown_as(&export[..], Format::JaegerJson).traces;
        let traces = shown(&message);
        assert!(timeline(&traces) == timeline(&expected), "{selection}");

        let end_ns = traces.spans.iter().map(|span| span.end_ns).max().unwrap();
        let end = SystemTime::UNIX_EPOCH + Duration::from_nanos(end_ns);
        assert!(before - Duration::from_secs(5) < end && end < after, "{selection}: {end:?}");

        // The embedded spans and the links follow, so that the trace can be read back.
        let recorded = format::read(&message[..]).unwrap().traces;
        assert!(trace_ids(&traces).is_subset(&trace_ids(&recorded)), "{selection}");
        assert!(recorded.spans.iter().all(|span| span.start_ns > WALL_CLOCK_NS), "{selection}");
        let recorded_ids = trace_ids(&format::read(&file[..]).unwrap().traces);
        let mut links = traces.spans.iter().chain(&recorded.spans).flat_map(|span| &span.links);
        assert!(links.all(|link| !recorded_ids.contains(&link.trace_id)), "{selection}");

        let (_, example) = notes.split_once("the first finding is trace ").unwrap();
        let is_example = |id: &TraceId| example.starts_with(&id.to_string());
        assert!(trace_ids(&traces).iter().any(is_example), "{notes}");

        assert!(!notes.contains("loading all"), "{notes}");
        let count = format!("sent {} traces to", trace_ids(&traces).len());
        assert!(notes.replace(',', "").contains(&count), "{notes}");
        assert!(
            notes.contains("shifted to end now") && notes.contains("status_code=ERROR"),
            "{notes}"
        );
    }
    assert!(fs::read(directory.path().join(RUN)).unwrap() == file);
}

#[test]
#[ignore = "medium: slow without optimization"]
fn two_sends_of_a_run_share_no_trace_medium_test() {
    let directory = simulated_run();
    let [first, second] =
        [(); 2].map(|()| trace_ids(&shown(&sent(directory.path(), &format!("{RUN} --slow")).0)));
    assert!(!first.is_empty() && first.len() == second.len());
    assert!(first.is_disjoint(&second));
}

#[test]
fn recorded_traces_keep_their_times_ids_and_services() {
    let directory = services(150);
    let (message, notes) = sent(directory.path(), SERVICES);

    let traces = shown(&message);
    assert_eq!(trace_ids(&traces), (1..=150).map(TraceId).collect());
    for span in &traces.spans {
        assert_eq!(traces.resources[span.resource as usize].service_name(), Some(&*span.name));
        assert_eq!(span.start_ns, WALL_CLOCK_NS);
    }

    // A search finds a failure only by an attribute.
    let tags = String::from_utf8_lossy(&message).matches("otel.status_code").count();
    assert_eq!(tags, 150);
    assert!(notes.contains("2023-11-14T22:13:20Z") && notes.contains("Lookback"), "{notes}");
    assert!(!notes.contains("shifted"), "{notes}");
}

#[test]
fn a_response_code_is_sent_without_a_status() {
    let directory = tempfile::tempdir().unwrap();
    let span = r#"[{"traceId":"00000000000000aa","id":"0000000000000001","name":"get",
        "timestamp":1700000000000000,"duration":5,"tags":{"http.status_code":"503"}}]"#;
    fs::write(directory.path().join("proxy.json"), span).unwrap();

    let (message, _) = sent(directory.path(), "proxy.json");
    assert_eq!(shown(&message).spans[0].status, Status::Unset);
    assert!(!String::from_utf8_lossy(&message).contains("otel.status_code"));
}

#[test]
#[ignore = "medium: slow without optimization"]
fn spans_that_do_not_arrive_are_an_error_medium_test() {
    let directory = services(1);
    let responding = |status: &'static str, body: &'static str| {
        Server::start(move |_, _| response(status, body)).url
    };

    let partial_success = r#"{"partialSuccess":{"rejectedSpans":"1","errorMessage":"too old"}}"#;
    for (url, reason) in [
        (format!("http://{}", reserved_address()), "cannot reach Jaeger"),
        (responding("400 Bad Request", "no tenant"), "400 Bad Request: no tenant"),
        (responding("401 Unauthorized", ""), "OTEL_EXPORTER_OTLP_HEADERS"),
        (responding("413 Payload Too Large", ""), "one span as too large"),
        (responding("200 OK", partial_success), "rejected 1 of the spans: too old"),
        (responding("200 OK", "<!doctype html>"), "16686 is its UI"),
        (responding("404 Not Found", ""), "no OTLP/HTTP endpoint"),
    ] {
        let output = send(directory.path(), SERVICES, &url);
        let message = stderr(&output);
        assert_eq!(output.status.code(), Some(1), "{message}");
        assert!(message.contains(&url) && message.contains(reason), "{message}");
        assert!(!message.contains("sent 1"), "{message}");
    }
}

#[test]
#[ignore = "medium: slow without optimization"]
fn a_rejection_ends_the_send_and_says_how_much_has_arrived_medium_test() {
    let directory = services(5_000);
    let server = Server::start(|number, _| match number {
        1 => response("429 Too Many Requests", ""),
        2 => response("200 OK", "{}"),
        _ => response("500 Internal Server Error", "disk full"),
    });

    let output = send(directory.path(), SERVICES, &server.url);
    let message = stderr(&output);
    assert_eq!((output.status.code(), server.requests().len()), (Some(1), 3), "{message}");
    expect![[r#"
        raftlens: Jaeger accepted only 2048 spans, so some traces there may be incomplete
        raftlens: URL/v1/traces rejected 2048 of the 2048 spans of a request: 500 Internal Server Error: disk full; check the log of that server"#]].assert_eq(&lines_with(&message, "2048").replace(&server.url, "URL"));
}

#[test]
#[ignore = "medium: slow without optimization"]
fn a_partial_success_fails_the_command_only_after_all_requests_medium_test() {
    let partial_success = r#"{"partialSuccess":{"rejectedSpans":"2","errorMessage":"too old"}}"#;
    let server = Server::start(move |_, _| response("200 OK", partial_success));

    let output = send(services(5_000).path(), SERVICES, &server.url);
    assert_eq!(shown(&concatenated(&server.requests())).spans.len(), 5_000);

    let rejected = format!(" {} ", 2 * server.requests().len());
    let message = lines_with(&stderr(&output), "too old").replace(&server.url, "URL");
    expect!["raftlens: URL/v1/traces rejected REJECTED of the spans: too old; check the log of that server"].assert_eq(&message.replacen(&rejected, " REJECTED ", 1));
    assert_eq!(output.status.code(), Some(1));
}

#[test]
fn headers_go_only_to_the_origin_that_they_were_configured_for() {
    let (directory, own, other) = (services(3), accepting_server(), accepting_server());
    for (server, has_key) in [(&own, true), (&other, false)] {
        let mut command = program::command(directory.path());
        command.args(["convert", SERVICES, "--jaeger", &server.url]);
        command.env("OTEL_EXPORTER_OTLP_ENDPOINT", &own.url);
        let output = command.env("OTEL_EXPORTER_OTLP_HEADERS", "x-api-key=k7").output().unwrap();

        assert_eq!(server.requests()[0].head.contains("x-api-key"), has_key);
        assert_eq!(stderr(&output).contains("sending no headers"), !has_key, "{output:?}");
    }
}

#[test]
#[ignore = "medium: slow without optimization"]
fn every_span_arrives_once_after_temporary_failures_and_a_size_limit_medium_test() {
    let server = Server::start(|number, _| match number {
        1 => response("400 Bad Request", "http: request body too large"),
        2 => response("503 Service Unavailable", "high memory usage"),
        4 => response("502 Bad Gateway", ""),
        // The connection closes without a response.
        6 => Vec::new(),
        _ => response("200 OK", ""),
    });
    let output = send(services(5_000).path(), SERVICES, &server.url);
    let notes = stderr(&output);
    assert!(output.status.success(), "{notes}");
    expect![
        "raftlens: a request to Jaeger failed: 503 Service Unavailable: high memory usage; retrying"
    ]
    .assert_eq(&lines_with(&notes, "high memory usage"));
    assert!(notes.contains("repeated 3 requests"), "{notes}");

    let requests = server.requests();
    assert!(requests[1].body.len() < requests[0].body.len());
    let accepted = [&requests[2..3], &requests[4..5], &requests[6..]].concat();
    let count = |request: &Request| shown(&request.body).spans.len();
    assert_eq!(accepted.iter().map(count).sum::<usize>(), 5_000);
    assert_eq!(trace_ids(&shown(&concatenated(&accepted))), (1..=5_000).map(TraceId).collect());
}

#[test]
#[ignore = "medium: slow without optimization"]
fn large_spans_are_sent_in_requests_of_at_most_one_mebibyte_medium_test() {
    let directory = services(100);
    let path = directory.path().join(SERVICES);
    let mut traces = format::read(&fs::read(&path).unwrap()[..]).unwrap().traces;
    for span in &mut traces.spans {
        let value = Value::Str("x".repeat(44_000).into());
        span.attributes.push(Attribute { key: "prompt".into(), value });
    }
    format::write_file(&traces, &path, Format::OtlpJsonLines).unwrap();

    let server = accepting_server();
    assert!(send(directory.path(), SERVICES, &server.url).status.success());
    let requests = server.requests();
    assert!(requests.iter().all(|request| request.body.len() <= 1 << 20));
    assert_eq!(trace_ids(&shown(&concatenated(&requests))), (1..=100).map(TraceId).collect());
}

#[test]
fn the_headers_and_the_compression_for_traces_apply() {
    let (directory, server) = (services(3), accepting_server());
    let mut command = program::command(directory.path());
    command.args(["convert", SERVICES, "--jaeger", &server.url]);
    command.env("OTEL_EXPORTER_OTLP_HEADERS", "x-tenant=general");
    command.env("OTEL_EXPORTER_OTLP_TRACES_HEADERS", "x-tenant=traces");
    command.env("OTEL_EXPORTER_OTLP_COMPRESSION", "gzip");
    program::succeed(&mut command);

    let Request { head, body, .. } = &server.requests()[0];
    assert!(head.contains("x-tenant: traces") && head.contains("content-encoding: gzip"), "{head}");
    let mut message = Vec::new();
    GzDecoder::new(&body[..]).read_to_end(&mut message).unwrap();
    assert_eq!(shown(&message).spans.len(), 3);
}

#[cfg(unix)]
#[test]
#[ignore = "medium: slow without optimization"]
fn an_interrupt_says_how_many_spans_have_arrived_medium_test() {
    use std::process::{Command, Stdio};
    use std::sync::mpsc;

    let (report_stall, stalled) = mpsc::channel();
    let server = Server::start(move |number, _| {
        if number == 1 {
            return response("200 OK", "");
        }
        let _ = report_stall.send(());
        loop {
            std::thread::park();
        }
    });
    let directory = services(3_000);
    let mut command = program::command(directory.path());
    command.args(["convert", SERVICES, "--jaeger", &server.url]).stderr(Stdio::piped());
    let child = command.spawn().unwrap();

    stalled.recv_timeout(Duration::from_secs(60)).unwrap();
    program::succeed(Command::new("kill").args(["-INT", &child.id().to_string()]));
    let output = child.wait_with_output().unwrap();
    let notes = stderr(&output);
    assert_eq!(output.status.code(), Some(130), "{notes}");
    expect!["raftlens: interrupted; Jaeger accepted only 2048 spans and has not confirmed 952 more spans, so some traces there may be incomplete"].assert_eq(&lines_with(&notes, "2048"));
}

#[test]
#[ignore = "long: seconds of CPU time without optimization"]
fn a_streamed_send_has_every_recorded_span_and_no_traces_of_idle_stores_long_test() {
    let script = "world\nelect n1\nreads: repeat 2ms for 3s read leader k quorum\nrun 3s\n";
    let directory = tempfile::tempdir().unwrap();
    fs::write(directory.path().join("reads.sim"), script).unwrap();
    program::stdout_of_line(directory.path(), "sim --script reads.sim -o .");

    // With only the reads of 50 ms in the middle, most chunks have nothing but background work.
    let path = directory.path().join(RUN);
    let mut recorded = format::read(&fs::read(&path).unwrap()[..]).unwrap().traces;
    let reads = recorded.spans.iter().filter(|span| &*span.name == "async_snapshot");
    let others = reads.filter(|read| !(2_200..2_250).contains(&(read.start_ns / 1_000_000)));
    let removed: BTreeSet<TraceId> = others.map(|read| read.trace_id).collect();
    recorded.spans.retain(|span| !removed.contains(&span.trace_id));
    format::write_file(&recorded, &path, Format::OtlpJsonLines).unwrap();

    let (whole, _) = sent(directory.path(), &format!("{RUN} --window 1GiB"));
    let (streamed, notes) = sent(directory.path(), &format!("{RUN} --window 2MiB"));
    assert!(!notes.contains("loading all"), "{notes}");
    assert!(timeline(&shown(&streamed)) == timeline(&shown(&whole)));

    let read_back = format::read(&streamed[..]).unwrap().traces;
    assert!(timeline(&read_back) == timeline(&recorded));
}

#[test]
fn a_warning_of_the_server_is_shown() {
    let body = r#"{"partialSuccess":{"errorMessage":"attributes were truncated"}}"#;
    let server = Server::start(move |_, _| response("200 OK", body));

    let output = send(services(1).path(), SERVICES, &server.url);
    assert!(output.status.success() && stderr(&output).contains("attributes were truncated"));
}

#[test]
fn an_invalid_url_or_a_second_output_is_a_usage_error() {
    let (directory, server) = (services(1), accepting_server());
    let without_scheme = send(directory.path(), SERVICES, &server.address.to_string());
    let with_file = send(directory.path(), &format!("{SERVICES} -o a.jaeger.json"), &server.url);

    assert!(stderr(&without_scheme).contains("expected a URL"), "{}", stderr(&without_scheme));
    assert_eq!([without_scheme.status.code(), with_file.status.code()], [Some(2); 2]);
    assert!(server.requests().is_empty());
}

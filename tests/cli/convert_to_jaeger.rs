//! `raftlens convert --jaeger` against a mock server: what it sends, and how it reports failures.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;
use std::process::Output;
use std::time::{Duration, SystemTime};

use raftlens_test_support::http::{Request, Server, response};
use raftlens_test_support::ports::reserved_address;
use raftlens_tracer::format::{self, Format};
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

/// Returns all requests of a successful send as OTLP JSON lines, and the text on stderr.
fn sent(directory: &Path, arguments: &str) -> (Vec<u8>, String) {
    let server = accepting_server();
    let output = send(directory, arguments, &server.url);
    assert!(output.status.success(), "{}", stderr(&output));

    let requests = server.requests();
    assert!(requests.iter().all(|request| request.target == "/v1/traces"));
    let line = |request: &Request| {
        let body: serde_json::Value = serde_json::from_slice(&request.body).unwrap();
        format!("{body}\n").into_bytes()
    };
    (requests.iter().flat_map(line).collect(), stderr(&output))
}

/// Returns the spans that Jaeger shows of a message.
fn shown(message: &[u8]) -> TraceSet {
    format::read_shown_as(message, Format::OtlpJsonLines).traces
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
fn a_simulated_run_arrives_in_the_view_of_the_export_and_ends_now() {
    let directory = simulated_run();
    let file = fs::read(directory.path().join(RUN)).unwrap();

    for selection in ["", "--slow", "--slow --window 2MiB"] {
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
fn two_sends_of_a_run_share_no_trace() {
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
    let tags = String::from_utf8_lossy(&message).matches(r#""otel.status_code""#).count();
    assert_eq!(tags, 150);
    assert!(notes.contains("2023-11-14T22:13:20Z") && notes.contains("Lookback"), "{notes}");
    assert!(!notes.contains("shifted"), "{notes}");
}

#[test]
fn spans_that_do_not_arrive_are_an_error() {
    let directory = services(1);
    let responding = |status: &'static str, body: &'static str| {
        Server::start(move |_, _| response(status, body)).url
    };

    let partial_success = r#"{"partialSuccess":{"rejectedSpans":"1","errorMessage":"too old"}}"#;
    for (url, reason) in [
        (format!("http://{}", reserved_address()), "cannot reach Jaeger"),
        (responding("400 Bad Request", "no tenant"), "400 Bad Request (no tenant)"),
        (responding("200 OK", partial_success), "1 of the 1 spans of a request: too old"),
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
fn a_rejection_ends_the_send_and_says_how_much_has_arrived() {
    let directory = services(1_500);
    let server = Server::start(|number, _| match number {
        1 => response("429 Too Many Requests", ""),
        2 => response("200 OK", "{}"),
        _ => response("500 Internal Server Error", "disk full"),
    });

    let output = send(directory.path(), SERVICES, &server.url);
    let message = stderr(&output);
    assert_eq!((output.status.code(), server.requests().len()), (Some(1), 3), "{message}");
    assert!(
        message.contains("accepted only 512 spans") && message.contains("disk full"),
        "{message}"
    );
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

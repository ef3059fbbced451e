//! Tests against a real Jaeger: the spans and charts that the demo sends can be read back
//! unchanged. `make test-jaeger` builds Jaeger and runs them.

mod convert;
mod examples;
mod server;

use std::collections::{BTreeSet, HashSet};
use std::path::{Path, PathBuf};
use std::process::Command;

use raftlens_formats::internal::format;
use raftlens_net::internal::live::{Api, Fetched, JaegerQuery, LiveError};
use raftlens_net::internal::receiver::{Receiver, Settings};
use raftlens_tracer::format::Format;
use raftlens_tracer::model::{Span, TraceId, TraceSet};
use raftlens_views::internal::jaeger_export::jaeger_export;
use raftlens_views::internal::viewer;

use crate::program;
use crate::spans::{assert_same, read};
use server::Jaeger;

/// A limit above the number of traces in the demo.
const LIMIT: &str = "limit=90000";

fn raftlens(temporary: &Path) -> Command {
    let mut command = program::command(".");
    command.env("TMPDIR", temporary);
    command
}

fn succeed(command: &mut Command) -> String {
    let output = command.output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap()
}

/// Runs the demo with a file and a network exporter, and returns the file.
fn demonstrate(folder: &Path, protocol: &str, endpoint: &str) -> PathBuf {
    let mut command = raftlens(folder);
    command.env("OTEL_EXPORTER_OTLP_ENDPOINT", endpoint);
    command.env("OTEL_EXPORTER_OTLP_PROTOCOL", protocol);
    succeed(command.args(["demo", "--output", "out"]).current_dir(folder));
    folder.join("out/traces.otlp.jsonl")
}

fn fetch(jaeger: &Jaeger, parameters: &str) -> Fetched {
    jaeger.query(parameters).parse::<JaegerQuery>().unwrap().fetch().unwrap()
}

/// Fetches the traces of all services, without duplicates: each store is a service, and traces span
/// several.
fn fetch_all(jaeger: &Jaeger, parameters: &str) -> TraceSet {
    let unknown = jaeger.query("service=none").parse::<JaegerQuery>().unwrap().fetch();
    let services = match unknown.unwrap_err() {
        LiveError::UnknownService { services, .. } => services,
        other => panic!("{other}"),
    };
    assert!(services.iter().any(|name| name == "store-3"), "{services:?}");
    let mut all = TraceSet::default();
    let mut known = HashSet::new();
    for service in services {
        let query = format!("service={service}&{LIMIT}&{parameters}");
        let found = match jaeger.query(&query).parse::<JaegerQuery>().unwrap().fetch() {
            Ok(fetched) => fetched.report.traces,
            // A service may have no matching trace.
            Err(LiveError::NoTraces { .. }) => continue,
            Err(error) => panic!("{error}"),
        };
        let TraceSet { mut resources, spans } = found;
        let offset = all.resources.len() as u32;
        let new: Vec<Span> =
            spans.into_iter().filter(|span| !known.contains(&span.trace_id)).collect();
        known.extend(new.iter().map(|span| span.trace_id));
        all.resources.append(&mut resources);
        all.spans.extend(new.into_iter().map(|span| {
            let resource = span.resource + offset;
            Span { resource, ..span }
        }));
    }
    all
}

fn slowest_read(traces: &TraceSet) -> &Span {
    let reads = traces.spans.iter().filter(|span| &*span.name == "async_snapshot");
    reads.max_by_key(|span| span.duration_ns()).unwrap()
}

fn chart(folder: &Path, arguments: &[&str]) -> String {
    succeed(raftlens(folder).args(["draw", "--title", "one read"]).args(arguments))
}

/// Reduces spans to what Jaeger's legacy API preserves without an embedded original: microseconds,
/// links without attributes, no flags.
fn in_legacy(mut traces: TraceSet) -> TraceSet {
    let cut = |ns: u64| ns / 1_000 * 1_000;
    for span in &mut traces.spans {
        span.flags = 0;
        span.end_ns = cut(span.start_ns) + cut(span.end_ns - span.start_ns);
        span.start_ns = cut(span.start_ns);
        span.events.iter_mut().for_each(|event| event.time_ns = cut(event.time_ns));
        for link in &mut span.links {
            link.attributes.clear();
            link.flags = 0;
        }
    }
    traces
}

fn sends_and_reads_back(protocol: &str, endpoint: fn(&Jaeger) -> String) {
    let jaeger = Jaeger::start();
    let folder = tempfile::tempdir().unwrap();
    let file = demonstrate(folder.path(), protocol, &endpoint(&jaeger));
    let truth = read(&file);
    assert!(truth.spans.iter().any(|span| !span.links.is_empty()), "there are hand-overs");
    // The original spans of a read are embedded in its viewer form; the others lose precision.
    assert_same(&fetch_all(&jaeger, ""), &truth);
    assert_same(&in_legacy(fetch_all(&jaeger, "api=legacy")), &in_legacy(truth.clone()));

    let longest = slowest_read(&truth);
    let id = longest.trace_id.to_string();
    assert_eq!(fetch(&jaeger, &format!("traceID={id}")).api, Api::V3, "it comes first");
    let of_file = chart(folder.path(), &[file.to_str().unwrap(), "--trace-id", &id]);
    for api in ["", "&api=legacy"] {
        let source = jaeger.query(&format!("traceID={id}{api}"));
        let of_source = chart(folder.path(), &[&source, "--trace-id", &id]);
        let lines = of_source.lines().zip(of_file.lines());
        let different: Vec<_> = lines.filter(|(one, other)| one != other).take(6).collect();
        assert!(of_source == of_file, "the chart of {} differs{api}: {different:#?}", longest.name);
    }
}

/// Uses the request that the Jaeger UI sends to open a trace.
#[test]
#[ignore = "needs a Jaeger: make test-jaeger"]
fn what_people_open_has_a_root_and_the_waits() {
    let jaeger = Jaeger::start();
    let folder = tempfile::tempdir().unwrap();
    let url = jaeger.otlp_http();
    let arguments = ["demo", "--output", "out", "--jaeger", &url];
    let output =
        raftlens(folder.path()).args(arguments).current_dir(folder.path()).output().unwrap();
    let message = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success() && message.contains(" reads and "), "{message}");

    let shown = |bytes: &[u8]| format::read_shown_as(bytes, Format::JaegerJson).traces;
    let file = shown(&std::fs::read(folder.path().join("out/slow_reads.jaeger.json")).unwrap());
    let bars = |traces: &TraceSet, trace: TraceId| {
        let spans = traces.spans.iter().filter(|span| span.trace_id == trace);
        let mut bars: Vec<_> = spans
            .map(|span| {
                let service = traces.resources[span.resource as usize].service_name();
                let service = service.unwrap_or_default().to_owned();
                (span.start_ns, span.duration_ns(), span.name.to_string(), service)
            })
            .collect();
        bars.sort();
        bars
    };
    let traces: HashSet<TraceId> = file.spans.iter().map(|span| span.trace_id).collect();
    assert!(traces.len() > 20, "{}", traces.len());
    for trace in traces {
        let opened = shown(&jaeger.get(&format!("/api/traces/{trace}")));
        assert_eq!(viewer::check(&opened), []);
        assert_eq!(opened.spans.iter().filter(|span| span.parent_span_id.is_none()).count(), 1);
        assert_eq!(bars(&opened, trace), bars(&file, trace));
    }
}

#[test]
#[ignore = "needs a Jaeger: make test-jaeger"]
fn the_reads_of_a_traced_cluster_are_found_by_operation_with_their_stages() {
    use raftlens_cluster::{ClusterConfig, ReadFrom};

    let jaeger = Jaeger::start();
    let data = tempfile::tempdir().unwrap();
    tokio::runtime::Runtime::new().unwrap().block_on(async {
        let config = ClusterConfig::new(data.path(), Vec::new());
        let cluster = raftlens_cluster::start_with_otlp(config, &jaeger.otlp_http()).await.unwrap();
        for _ in 0..3 {
            cluster.client().read(b"key", ReadFrom::LeaderQuorum).await.unwrap();
        }
        cluster.stop().await.unwrap();
    });

    let answer = jaeger.get("/api/traces?service=store-1&operation=async_snapshot");
    let found = format::read_shown_as(answer.as_slice(), Format::JaegerJson).traces;
    for stage in ["async_snapshot", "route", "propose", "inspect", "apply_reads"] {
        let spans = found.spans.iter().filter(|span| &*span.name == stage);
        let reads: HashSet<TraceId> = spans.map(|span| span.trace_id).collect();
        assert_eq!(reads.len(), 3, "{stage}");
    }
}

#[test]
#[ignore = "needs a Jaeger: make test-jaeger"]
fn what_is_sent_over_grpc_can_be_read_back() {
    sends_and_reads_back("grpc", Jaeger::otlp_grpc);
}

#[test]
#[ignore = "needs a Jaeger: make test-jaeger"]
fn what_is_sent_over_http_can_be_read_back() {
    sends_and_reads_back("http/protobuf", Jaeger::otlp_http);
}

#[test]
#[ignore = "needs a Jaeger: make test-jaeger"]
fn a_search_finds_what_it_names_and_says_what_it_misses() {
    let jaeger = Jaeger::start();
    let folder = tempfile::tempdir().unwrap();
    let file = demonstrate(folder.path(), "grpc", &jaeger.otlp_grpc());
    let truth = read(&file);
    let refused = |parameters: &str| {
        jaeger.query(parameters).parse::<JaegerQuery>().unwrap().fetch().unwrap_err()
    };
    // Fetch one trace by id, through both APIs.
    let wanted = slowest_read(&truth);
    let mut alone = truth.clone();
    alone.spans.retain(|span| span.trace_id == wanted.trace_id);
    for api in ["", "&api=legacy"] {
        let found = fetch(&jaeger, &format!("traceID={}{api}", wanted.trace_id));
        assert_same(&found.report.traces, &alone);
    }
    // A search matches the spans as they are displayed, and returns whole traces.
    let mode = "read_index";
    let is_wanted = |span: &Span| span.text("read.mode") == Some(mode);
    let is_attempt =
        |span: &&Span| matches!(&*span.name, "async_snapshot" | "raft.attempt") && is_wanted(span);
    let ids = |spans: Vec<&Span>| -> BTreeSet<TraceId> {
        spans.into_iter().map(|span| span.trace_id).collect()
    };
    let expected = ids(truth.spans.iter().filter(is_attempt).collect());
    assert!(!expected.is_empty());
    let found = fetch_all(&jaeger, &format!("tags=read.mode={mode}"));
    assert_eq!(ids(found.spans.iter().collect()), expected);
    // Search by span name, which contains the cause.
    let shown = jaeger_export(&truth).traces;
    let slow = shown.spans.iter().find(|span| span.text("cause").is_some()).unwrap();
    let found = fetch_all(&jaeger, &format!("operation={}", slow.name));
    assert!(ids(found.spans.iter().collect()).contains(&slow.trace_id), "{}", slow.name);
    let few = fetch(&jaeger, "service=store-1&limit=3");
    assert!(few.is_limit_reached);
    assert!(!fetch(&jaeger, &format!("service=store-1&{LIMIT}")).is_limit_reached);
    let has_stores = |services: &[String]| services.iter().any(|name| name == "store-1");
    match refused("service=store-l") {
        LiveError::UnknownService { services, .. } => assert!(has_stores(&services)),
        other => panic!("{other}"),
    }
    match refused("lookback=1h") {
        LiveError::NoService { services } => assert!(has_stores(&services)),
        other => panic!("{other}"),
    }
    for nothing in ["service=store-1&operation=none", "traceID=1", "traceID=1&api=legacy"] {
        assert!(matches!(refused(nothing), LiveError::NoTraces { .. }), "{nothing}");
    }
    let output =
        raftlens(folder.path()).args(["draw", &jaeger.query("servis=x")]).output().unwrap();
    assert_eq!(output.status.code(), Some(2), "a wrong call");
}

/// The Collector's exporters are independent implementations, so the receiver must accept what they
/// send.
#[test]
#[ignore = "needs a Jaeger: make test-jaeger"]
fn what_a_collector_forwards_is_recorded() {
    let folder = tempfile::tempdir().unwrap();
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let names = ["otlp", "otlphttp/protobuf", "otlphttp/json"];
    let receivers = ["grpc", "protobuf", "json"].map(|name| {
        let settings = Settings::new("0,0".parse().unwrap(), folder.path().join(name));
        runtime.block_on(Receiver::start(settings)).unwrap()
    });
    let settings = [
        // It uses gzip by default.
        format!("    endpoint: {}\n    tls: {{insecure: true}}\n", receivers[0].grpc().unwrap()),
        format!("    endpoint: http://{}\n", receivers[1].http().unwrap()),
        format!(
            "    endpoint: http://{}\n    encoding: json\n    compression: none\n",
            receivers[2].http().unwrap()
        ),
    ];
    let exporters: Vec<_> = names.into_iter().zip(settings).collect();
    let jaeger = Jaeger::start_forwarding(&exporters);
    let truth = read(&demonstrate(folder.path(), "grpc", &jaeger.otlp_grpc()));
    for receiver in receivers {
        let counts = runtime.block_on(receiver.stop()).unwrap();
        assert_eq!((counts.refused_total(), counts.rejected_spans), (0, 0));
        assert_same(&read(&counts.files[0]), &truth);
    }
}

#[test]
#[ignore = "needs a Jaeger: make test-jaeger"]
fn slow_and_failed_reads_get_no_warning() {
    let jaeger = Jaeger::start();
    let folder = tempfile::tempdir().unwrap();
    for incident in ["slow_apply", "partition", "hung_disk"] {
        let script = format!("../../examples/incidents/{incident}.sim");
        succeed(
            raftlens(folder.path()).args(["sim", "--script", &script, "-o"]).arg(folder.path()),
        );
        let file = std::fs::read(folder.path().join("script.jaeger.json")).unwrap();
        let rows = format::read_shown_as(&file[..], Format::JaegerJson).traces;
        jaeger.send(&rows);

        let causes = Vec::from_iter(rows.spans.iter().filter(|row| row.name.starts_with("cause")));
        assert!(causes.len() > 10, "{incident}");
        for cause in causes {
            let response = jaeger.get(&format!("/api/traces/{}", cause.trace_id));
            let response: serde_json::Value = serde_json::from_slice(&response).unwrap();
            for span in response["data"][0]["spans"].as_array().unwrap() {
                assert!(span["warnings"].is_null(), "{incident}: {span}");
            }
        }
    }
}

//! A real Jaeger with in-memory storage on free ports. It stops on drop.

use std::fs;
use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use raftlens_net::internal::live::{JaegerQuery, LiveError};
use raftlens_test_support::http::Server;
use raftlens_test_support::ports::reserved_address;
use raftlens_tracer::format::{self, Format};
use raftlens_tracer::model::TraceSet;

/// A running Jaeger.
pub(crate) struct Jaeger {
    child: Child,
    ports: Ports,
    _folder: tempfile::TempDir,
}

#[derive(Clone, Copy)]
struct Ports {
    otlp_grpc: u16,
    otlp_http: u16,
    query_http: u16,
    query_grpc: u16,
}

impl Drop for Jaeger {
    fn drop(&mut self) {
        // Also runs when the test fails. Killing a process that has exited fails, which is
        // harmless.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

impl Jaeger {
    /// Starts Jaeger, and waits until it is ready.
    pub(crate) fn start() -> Jaeger {
        Jaeger::start_forwarding(&[])
    }

    /// Starts a Jaeger that also forwards spans, as an OpenTelemetry Collector, through these
    /// exporters and their settings.
    pub(crate) fn start_forwarding(exporters: &[(&str, String)]) -> Jaeger {
        Jaeger::start_with(exporters, 100_000)
    }

    /// Starts a Jaeger that keeps `max_traces` traces.
    pub(crate) fn start_with(exporters: &[(&str, String)], max_traces: usize) -> Jaeger {
        // Another process may take a free port before Jaeger binds it.
        let mut attempts = (0..3).filter_map(|_| Jaeger::try_start(exporters, max_traces));
        attempts.next().expect("Jaeger ends before it answers")
    }

    /// Returns its OTLP/gRPC endpoint.
    pub(crate) fn otlp_grpc(&self) -> String {
        format!("http://127.0.0.1:{}", self.ports.otlp_grpc)
    }

    /// Returns its OTLP/HTTP endpoint.
    pub(crate) fn otlp_http(&self) -> String {
        format!("http://127.0.0.1:{}", self.ports.otlp_http)
    }

    /// Returns the input URL of a query.
    pub(crate) fn query(&self, parameters: &str) -> String {
        format!("jaeger:http://127.0.0.1:{}?{parameters}", self.ports.query_http)
    }

    /// Returns the response to a GET of `path`, as the UI sends it.
    pub(crate) fn get(&self, path: &str) -> Vec<u8> {
        let mut answer = exchange(self.ports.query_http, &format!("GET {path}"), &[]);
        let head = answer.windows(4).position(|window| window == b"\r\n\r\n").unwrap();
        assert!(
            answer.starts_with(b"HTTP/1.0 200"),
            "{}",
            String::from_utf8_lossy(&answer[..head])
        );
        answer.split_off(head + 4)
    }

    /// Starts a proxy to the UI and its APIs, which counts the requests.
    pub(crate) fn ui(&self) -> Server {
        let port = self.ports.query_http;
        Server::start(move |_, target| exchange(port, &format!("GET {target}"), &[]))
    }

    /// Sends spans over OTLP/HTTP, in batches of the default size of the SDKs.
    pub(crate) fn send(&self, traces: &TraceSet) {
        for spans in traces.spans.chunks(512) {
            let batch = TraceSet { resources: traces.resources.clone(), spans: spans.to_vec() };
            let mut body = Vec::new();
            format::write(&batch, &mut body, Format::OtlpJson).unwrap();

            let response = exchange(self.ports.otlp_http, "POST /v1/traces", &body);
            assert!(
                response.starts_with(b"HTTP/1.0 200"),
                "{}",
                String::from_utf8_lossy(&response)
            );
        }
    }

    fn try_start(exporters: &[(&str, String)], max_traces: usize) -> Option<Jaeger> {
        let program = std::env::var_os("RAFTLENS_JAEGER")
            .map(PathBuf::from)
            .expect("RAFTLENS_JAEGER names no Jaeger: run `make test-jaeger`");
        let folder = tempfile::tempdir().unwrap();
        let ports = Ports::free();
        let config = folder.path().join("config.yaml");
        fs::write(&config, ports.config(exporters, max_traces)).unwrap();
        let log = fs::File::create(folder.path().join("log")).unwrap();

        // Jaeger would send its own traces to the default OTLP port, where a developer's may listen.
        let child = Command::new(&program)
            .env("OTEL_TRACES_SAMPLER", "always_off")
            .arg("--config")
            .arg(&config)
            .stdout(Stdio::null())
            .stderr(log)
            .spawn()
            .unwrap_or_else(|error| panic!("{}: {error}", program.display()));
        let mut jaeger = Jaeger { child, ports, _folder: folder };
        jaeger.answers().then_some(jaeger)
    }

    /// Waits until it is ready; returns false if it exited.
    fn answers(&mut self) -> bool {
        let query: JaegerQuery = self.query("service=none").parse().unwrap();
        loop {
            match query.fetch() {
                Err(LiveError::UnknownService { .. }) => return true,
                Err(LiveError::Unreachable { .. }) => {}
                other => panic!("{other:?}"),
            }
            if self.child.try_wait().unwrap().is_some() {
                return false;
            }
            std::thread::sleep(Duration::from_millis(20));
        }
    }
}

/// Sends one HTTP request, and returns the response with its head.
fn exchange(port: u16, request: &str, body: &[u8]) -> Vec<u8> {
    let mut stream = TcpStream::connect(("127.0.0.1", port)).unwrap();
    let headers = format!("Content-Type: application/json\r\nContent-Length: {}", body.len());
    write!(stream, "{request} HTTP/1.0\r\nHost: 127.0.0.1\r\n{headers}\r\n\r\n").unwrap();
    stream.write_all(body).unwrap();

    let mut response = Vec::new();
    stream.read_to_end(&mut response).unwrap();
    response
}

impl Ports {
    fn free() -> Ports {
        let [otlp_grpc, otlp_http, query_http, query_grpc] =
            [(); 4].map(|()| reserved_address().port());
        Ports { otlp_grpc, otlp_http, query_http, query_grpc }
    }

    /// Returns an all-in-one configuration. Without batching or queues, an acknowledged span is
    /// readable and has been forwarded.
    fn config(self, exporters: &[(&str, String)], max_traces: usize) -> String {
        let Ports { otlp_grpc, otlp_http, query_http, query_grpc } = self;
        let names: String = exporters.iter().map(|(name, _)| format!(", {name}")).collect();
        let forwards: String = exporters
            .iter()
            .map(|(name, settings)| {
                format!("  {name}:\n    sending_queue: {{enabled: false}}\n{settings}")
            })
            .collect();
        format!(
            "
service:
  extensions: [jaeger_storage, jaeger_query]
  pipelines:
    traces:
      receivers: [otlp]
      exporters: [jaeger_storage_exporter{names}]
  telemetry:
    metrics:
      level: none
extensions:
  jaeger_storage:
    backends:
      main:
        memory:
          max_traces: {max_traces}
  jaeger_query:
    storage:
      traces: main
    http:
      endpoint: 127.0.0.1:{query_http}
    grpc:
      endpoint: 127.0.0.1:{query_grpc}
receivers:
  otlp:
    protocols:
      grpc:
        endpoint: 127.0.0.1:{otlp_grpc}
      http:
        endpoint: 127.0.0.1:{otlp_http}
exporters:
  jaeger_storage_exporter:
    trace_storage: main
{forwards}"
        )
    }
}

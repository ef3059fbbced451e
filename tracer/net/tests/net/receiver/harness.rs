//! Starts a receiver, and builds its requests. The tests of the forwarder use this too.

use std::net::SocketAddr;
use std::path::Path;

use opentelemetry_proto::tonic::collector::trace::v1::ExportTraceServiceRequest;
use opentelemetry_proto::tonic::trace::v1::{ResourceSpans, ScopeSpans, Span};
use raftlens_formats::internal::format;
use raftlens_model::TraceSet;
use raftlens_net::internal::receiver::{Counts, Receiver, Settings};
use tokio::runtime::Runtime;

pub(crate) const JSON: &str = "application/json";

pub(crate) const PROTOBUF: &str = "application/x-protobuf";

/// A receiver on free ports, with the runtime that it runs in.
pub(crate) struct Running {
    pub(crate) runtime: Runtime,
    pub(crate) receiver: Receiver,
    pub(crate) directory: tempfile::TempDir,
}

impl Running {
    pub(crate) fn start(change: impl FnOnce(&mut Settings)) -> Running {
        let directory = tempfile::tempdir().unwrap();
        let mut settings = settings(directory.path());
        change(&mut settings);
        let runtime = runtime();
        let receiver = runtime.block_on(Receiver::start(settings)).unwrap();
        Running { runtime, receiver, directory }
    }

    pub(crate) fn http(&self) -> SocketAddr {
        self.receiver.http().unwrap()
    }

    pub(crate) fn grpc(&self) -> String {
        format!("http://{}", self.receiver.grpc().unwrap())
    }

    /// Ends it; yields the spans of its file too.
    pub(crate) fn stop(self) -> (Counts, TraceSet) {
        let counts = self.runtime.block_on(self.receiver.stop()).unwrap();
        let traces = read(&self.directory.path().join("out.otlp.jsonl"));
        (counts, traces)
    }
}

pub(crate) fn settings(directory: &Path) -> Settings {
    Settings::new("127.0.0.1:0,0".parse().unwrap(), directory.join("out.otlp.jsonl"))
}

pub(crate) fn runtime() -> Runtime {
    tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build().unwrap()
}

pub(crate) fn read(path: &Path) -> TraceSet {
    let text = std::fs::read(path).unwrap();
    if text.is_empty() { TraceSet::default() } else { format::read(&text[..]).unwrap().traces }
}

/// A request with spans of these ids.
pub(crate) fn request(ids: &[u8]) -> ExportTraceServiceRequest {
    let spans = ids.iter().map(|id| Span {
        trace_id: vec![*id; 16],
        span_id: vec![*id; 8],
        name: format!("span {id}"),
        ..Span::default()
    });
    let scope_spans = vec![ScopeSpans { spans: spans.collect(), ..ScopeSpans::default() }];
    let resource_spans = vec![ResourceSpans { scope_spans, ..ResourceSpans::default() }];
    ExportTraceServiceRequest { resource_spans }
}

pub(crate) fn names(traces: &TraceSet) -> Vec<&str> {
    traces.spans.iter().map(|span| &*span.name).collect()
}

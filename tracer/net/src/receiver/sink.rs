//! The interface through which the receiver passes raw export requests to a forwarder.

use std::fmt::{Debug, Write as _};
use std::io;

use hyper::body::Bytes;
use opentelemetry_proto::tonic::collector::trace::v1::ExportTraceServiceRequest;

use super::Signal;
pub(crate) use crate::otlp::Encoding;

/// An export request to forward.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Request {
    /// Arrival time, in milliseconds since the Unix epoch.
    pub arrived_ms: u64,
    /// Number of spans; 0 for other signals.
    pub spans: u32,
    pub encoding: Encoding,
    pub body: Bytes,
}

/// A sink for requests to forward. They are staged individually and committed together.
pub trait ForwardSink: Debug + Send {
    /// Stages a request.
    fn stage(&mut self, signal: Signal, request: Request);

    /// Number of bytes staged.
    fn staged_bytes(&self) -> usize;

    /// Whether the staged requests fit in the queue.
    fn has_capacity(&self) -> bool;

    /// Discards the staged requests.
    fn clear(&mut self);

    /// Commits the staged requests, after which they are durable. The caller checks the capacity
    /// first.
    fn commit(&mut self) -> io::Result<()>;
}

/// The forwarder's contribution to the monitoring endpoints.
pub trait Monitor: Send + Sync {
    /// Appends its metrics to `/metrics`.
    fn write_metrics(&self, text: &mut String);

    /// The reason for `/healthz` to fail, if any.
    fn fault(&self) -> Option<String>;
}

/// Writes the `HELP` and `TYPE` lines of a Prometheus metric.
pub fn write_metric_header(text: &mut String, name: &str, kind: &str, help: &str) {
    let _ = writeln!(text, "# HELP raftlens_{name} {help}\n# TYPE raftlens_{name} {kind}");
}

/// Number of spans in a request.
pub fn span_count(request: &ExportTraceServiceRequest) -> u64 {
    let scopes = request.resource_spans.iter().flat_map(|resource| &resource.scope_spans);
    scopes.map(|scope| scope.spans.len() as u64).sum()
}

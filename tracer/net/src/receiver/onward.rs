//! The way on for requests that were received: whoever takes them there has them in their own bytes.

use std::fmt::{Debug, Write as _};
use std::io;

use hyper::body::Bytes;
use opentelemetry_proto::tonic::collector::trace::v1::ExportTraceServiceRequest;

use super::Signal;

/// How a request is written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Encoding {
    Protobuf,
    Json,
}

/// A request on its way on.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Request {
    /// When it came, in milliseconds since 1970.
    pub(crate) arrived_ms: u64,
    /// How many spans it has; 0 for other signals.
    pub(crate) spans: u32,
    pub(crate) encoding: Encoding,
    pub(crate) body: Bytes,
}

/// Why a request is not taken on.
#[derive(Debug)]
pub(crate) enum OnwardError {
    /// What waits takes all the room that it may.
    Full,
    Disk(io::Error),
}

/// Somebody who takes requests on. They are put down one by one, and taken together.
pub(crate) trait Onward: Debug + Send {
    /// Puts a request down.
    fn put(&mut self, signal: Signal, request: Request);

    /// How many bytes were put down.
    fn bytes(&self) -> usize;

    /// Whether there is room for what was put down.
    fn has_room(&self) -> bool;

    /// Forgets what was put down.
    fn clear(&mut self);

    /// Takes what was put down; from then on nothing of it is lost.
    fn take(&mut self) -> Result<(), OnwardError>;
}

/// Writes what somebody else counts for `/metrics`.
pub(crate) type MoreMetrics = Box<dyn Fn(&mut String) + Send + Sync>;

/// Begins a figure in the text form of Prometheus.
pub(crate) fn metric_head(text: &mut String, name: &str, kind: &str, meaning: &str) {
    let _ = writeln!(text, "# HELP raftlens_{name} {meaning}\n# TYPE raftlens_{name} {kind}");
}

/// How many spans a request has.
pub(crate) fn span_count(request: &ExportTraceServiceRequest) -> u64 {
    let scopes = request.resource_spans.iter().flat_map(|it| &it.scope_spans);
    scopes.map(|it| it.spans.len() as u64).sum()
}

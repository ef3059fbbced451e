//! Writes generated traces as exporters would, and reduces trace sets to a comparable form.

use std::io::Write as _;

use flate2::write::GzEncoder;
use raftlens_tracer::format::{self, Format};
use raftlens_tracer::model::{Span, TraceSet};
use rand::RngExt as _;
use rand::rngs::SmallRng;
use serde_json::json;

/// Serializes `traces` in one piece.
pub(crate) fn write(traces: &TraceSet, format: Format) -> Vec<u8> {
    if format == Format::ZipkinJson {
        return zipkin(traces);
    }
    let mut bytes = Vec::new();
    format::write(traces, &mut bytes, format).unwrap();
    bytes
}

/// Zipkin v2 JSON, for which the library has no writer. Times are truncated to microseconds.
fn zipkin(traces: &TraceSet) -> Vec<u8> {
    let span = |span: &Span| {
        json!({
            "traceId": span.trace_id.to_string(),
            "id": span.span_id.to_string(),
            "parentId": span.parent_span_id.map(|id| id.to_string()),
            "name": &*span.name,
            "timestamp": span.start_ns / 1_000,
            "duration": span.duration_ns() / 1_000,
            "localEndpoint": {"serviceName": traces.resources[span.resource as usize].service_name()},
        })
    };
    serde_json::to_vec(&traces.spans.iter().map(span).collect::<Vec<_>>()).unwrap()
}

/// OTLP JSON lines, without line ends, of 1 to `max_spans` consecutive spans each.
pub(crate) fn export_lines(
    traces: &TraceSet,
    max_spans: usize,
    random: &mut SmallRng,
) -> Vec<String> {
    let mut rest = &traces.spans[..];
    let mut lines = Vec::new();
    while !rest.is_empty() {
        let (spans, later) = rest.split_at(random.random_range(1..=max_spans).min(rest.len()));
        let export = TraceSet { resources: traces.resources.clone(), spans: spans.to_vec() };
        let line = String::from_utf8(write(&export, Format::OtlpJson)).unwrap();
        lines.push(line.trim_end().to_owned());
        rest = later;
    }
    lines
}

/// Compresses `bytes` as one gzip member.
pub(crate) fn gzip(bytes: &[u8]) -> Vec<u8> {
    let mut encoder = GzEncoder::new(Vec::new(), flate2::Compression::fast());
    encoder.write_all(bytes).unwrap();
    encoder.finish().unwrap()
}

/// Compresses `bytes` as one zstd frame.
pub(crate) fn zstd(bytes: &[u8]) -> Vec<u8> {
    ruzstd::encoding::compress_to_vec(bytes, ruzstd::encoding::CompressionLevel::Fastest)
}

/// One line per span with the attributes of its resource, independent of the order in a file.
pub(crate) fn canonical(traces: &TraceSet) -> Vec<String> {
    let line = |span: &Span| {
        let resource = traces.resources.get(span.resource as usize);
        let mut attributes = resource.map(|found| found.attributes.clone()).unwrap_or_default();
        attributes.sort_by(|left, right| left.key.cmp(&right.key));
        format!("{:?} {attributes:?}", Span { resource: 0, ..span.clone() })
    };
    let mut lines: Vec<String> = traces.spans.iter().map(line).collect();
    lines.sort();
    lines
}

/// Describes the first difference between two canonical forms, if there is one.
pub(crate) fn difference(actual: &[String], expected: &[String]) -> Option<String> {
    if actual.len() != expected.len() {
        return Some(format!("{} spans, expected {}", actual.len(), expected.len()));
    }
    let (actual, expected) = actual.iter().zip(expected).find(|(left, right)| left != right)?;
    Some(format!("\n  actual {actual}\nexpected {expected}"))
}

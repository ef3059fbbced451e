//! Forwarding metrics in the Prometheus text format.

use std::fmt::Write as _;

use super::{CauseCount, ForwardCounts, LetGoCount, SignalCounts};
use crate::receiver::onward::write_metric_header;

/// A per-signal metric: name, type, help text and accessor.
type OfSignal = (&'static str, &'static str, &'static str, fn(&SignalCounts) -> u64);

const OF_SIGNALS: [OfSignal; 10] = [
    ("forwarded_requests_total", "counter", "requests that the backend took", |counts| {
        counts.requests
    }),
    ("forwarded_spans_total", "counter", "spans that the backend took", |counts| counts.spans),
    ("rejected_spans_total", "counter", "spans that the backend left out", |counts| {
        counts.rejected_spans
    }),
    ("refused_requests_total", "counter", "requests that the backend refused for good", |counts| {
        counts.refused_requests
    }),
    ("refused_spans_total", "counter", "spans that the backend refused for good", |counts| {
        counts.refused_spans
    }),
    ("retries_total", "counter", "requests that were sent again", |counts| counts.retries),
    ("waiting_spans", "gauge", "spans that wait on disk", |counts| counts.waiting_spans),
    ("waiting_bytes", "gauge", "what waits on disk", |counts| counts.waiting_bytes),
    ("damaged_bytes_total", "counter", "bytes on disk that could not be read", |counts| {
        counts.damaged_bytes
    }),
    ("backend_up", "gauge", "whether the backend took the last request", |counts| {
        u64::from(counts.stopped_by.is_none())
    }),
];

pub(super) fn write(text: &mut String, counts: &ForwardCounts) {
    for (name, kind, meaning, value) in OF_SIGNALS {
        write_metric_header(text, name, kind, meaning);
        for (signal, counts) in &counts.signals {
            let (signal, value) = (signal.name(), value(counts));
            let _ = writeln!(text, "raftlens_{name}{{signal=\"{signal}\"}} {value}");
        }
    }
    let name = "explained_requests_total";
    write_metric_header(
        text,
        name,
        "counter",
        "slow and failed requests, by what was asked for and why",
    );
    for CauseCount { verdict, operation, cause, requests } in &counts.causes {
        let (operation, cause) = (label(operation), label(cause));
        let labels = format!("verdict=\"{verdict}\",operation=\"{operation}\",cause=\"{cause}\"");
        let _ = writeln!(text, "raftlens_{name}{{{labels}}} {requests}");
    }
    let name = "let_go_requests_total";
    write_metric_header(text, name, "counter", "usual requests that were not forwarded");
    for LetGoCount { operation, requests } in &counts.let_go {
        let _ = writeln!(text, "raftlens_{name}{{operation=\"{}\"}} {requests}", label(operation));
    }
}

/// Escapes a Prometheus label value.
fn label(text: &str) -> String {
    text.replace('\\', "\\\\").replace('"', "\\\"").replace('\n', "\\n")
}

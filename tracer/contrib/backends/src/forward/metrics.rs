//! Forwarding metrics in the Prometheus text format.

use std::fmt::Write as _;

use raftlens_net::internal::receiver::write_metric_header;

use super::{CauseCount, DroppedCount, ForwardCounts, SignalCounts};

/// A per-signal metric: name, type, help text and accessor.
type SignalMetric = (&'static str, &'static str, &'static str, fn(&SignalCounts) -> u64);

const SIGNAL_METRICS: [SignalMetric; 10] = [
    ("forwarded_requests_total", "counter", "Requests accepted by the backend.", |counts| {
        counts.requests
    }),
    ("forwarded_spans_total", "counter", "Spans accepted by the backend.", |counts| counts.spans),
    ("rejected_spans_total", "counter", "Spans rejected in partial success responses.", |counts| {
        counts.rejected_spans
    }),
    ("refused_requests_total", "counter", "Requests rejected permanently.", |counts| {
        counts.refused_requests
    }),
    ("refused_spans_total", "counter", "Spans in permanently rejected requests.", |counts| {
        counts.refused_spans
    }),
    ("retries_total", "counter", "Export retries.", |counts| counts.retries),
    ("waiting_spans", "gauge", "Spans queued on disk.", |counts| counts.waiting_spans),
    ("waiting_bytes", "gauge", "Bytes queued on disk.", |counts| counts.waiting_bytes),
    ("damaged_bytes_total", "counter", "Queued bytes lost to corruption.", |counts| {
        counts.damaged_bytes
    }),
    ("backend_up", "gauge", "Whether the backend accepted the latest export.", |counts| {
        u64::from(counts.is_backend_up())
    }),
];

pub(super) fn write(text: &mut String, counts: &ForwardCounts) {
    for (name, kind, help, value) in SIGNAL_METRICS {
        write_metric_header(text, name, kind, help);
        for (signal, counts) in &counts.signals {
            let (signal, value) = (signal.name(), value(counts));
            let _ = writeln!(text, "raftlens_{name}{{signal=\"{signal}\"}} {value}");
        }
    }
    let name = "explained_requests_total";
    write_metric_header(text, name, "counter", "Slow and failed requests, by operation and cause.");
    for CauseCount { verdict, operation, cause, requests } in &counts.causes {
        let (operation, cause) = (label(operation), label(cause));
        let labels = format!("verdict=\"{verdict}\",operation=\"{operation}\",cause=\"{cause}\"");
        let _ = writeln!(text, "raftlens_{name}{{{labels}}} {requests}");
    }
    let name = "let_go_requests_total";
    write_metric_header(text, name, "counter", "Requests dropped by tail sampling.");
    for DroppedCount { operation, requests } in &counts.let_go {
        let _ = writeln!(text, "raftlens_{name}{{operation=\"{}\"}} {requests}", label(operation));
    }
}

/// Escapes a Prometheus label value.
fn label(text: &str) -> String {
    text.replace('\\', "\\\\").replace('"', "\\\"").replace('\n', "\\n")
}

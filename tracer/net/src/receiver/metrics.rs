//! Monitoring endpoints: the `/healthz` health check, and `/metrics` in the Prometheus text format.

use std::fmt::{self, Write as _};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

use super::counts::{Counts, Refusals};
use super::onward::{MoreMetrics, write_metric_header};
use super::writer::Writer;

/// Receiver statistics, shared by all connections.
pub(super) struct Health {
    written: Arc<Mutex<Counts>>,
    fails: Arc<AtomicBool>,
    refusals: Arc<Refusals>,
    /// Additional metrics from the forwarder.
    more: Option<MoreMetrics>,
}

impl fmt::Debug for Health {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Health").finish_non_exhaustive()
    }
}

impl Health {
    pub(super) fn new(
        writer: &Writer,
        refusals: &Arc<Refusals>,
        more: Option<MoreMetrics>,
    ) -> Health {
        let (written, fails) = writer.watch();
        Health { written, fails, refusals: Arc::clone(refusals), more }
    }

    /// Returns whether writes are succeeding, and the status as JSON.
    pub(super) fn check(&self) -> (bool, String) {
        let fails = self.fails.load(Ordering::Relaxed);
        let status = if fails { "failing" } else { "ok" };
        let fault = self.written().last_fault.filter(|_| fails);
        (!fails, serde_json::json!({ "status": status, "fault": fault }).to_string())
    }

    fn written(&self) -> Counts {
        self.written.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    pub(super) fn metrics(&self) -> String {
        let written = self.written();
        let mut text = String::new();
        for (name, meaning, value) in [
            ("received_requests_total", "requests that were taken", written.requests),
            ("received_spans_total", "spans that were taken", written.spans),
            (
                "received_spans_without_ids_total",
                "spans that were left out",
                written.rejected_spans,
            ),
            ("written_bytes_total", "bytes that were written to files", written.bytes),
        ] {
            write_metric_header(&mut text, name, "counter", meaning);
            let _ = writeln!(text, "raftlens_{name} {value}");
        }
        let name = "not_taken_requests_total";
        write_metric_header(&mut text, name, "counter", "requests that were not taken, by reason");
        for (reason, count) in self.refusals.snapshot() {
            let _ = writeln!(text, "raftlens_{name}{{reason=\"{}\"}} {count}", reason.name());
        }
        if let Some(more) = &self.more {
            more(&mut text);
        }
        text
    }
}

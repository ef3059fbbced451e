//! Monitoring endpoints: the `/healthz` health check, and `/metrics` in the Prometheus text format.

use std::fmt::{self, Write as _};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

use super::counts::{Counts, Refusals};
use super::hosts::HostFilter;
use super::sink::{Monitor, write_metric_header};
use super::writer::Writer;

/// Receiver statistics, shared by all connections.
pub(super) struct Health {
    written: Arc<Mutex<Counts>>,
    is_failing: Arc<AtomicBool>,
    refusals: Arc<Refusals>,
    hosts: Arc<HostFilter>,
    forwarder: Option<Box<dyn Monitor>>,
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
        hosts: &Arc<HostFilter>,
        forwarder: Option<Box<dyn Monitor>>,
    ) -> Health {
        let (written, is_failing) = writer.watch();
        Health {
            written,
            is_failing,
            refusals: Arc::clone(refusals),
            hosts: Arc::clone(hosts),
            forwarder,
        }
    }

    /// Returns whether acknowledged data is being kept, and the status as JSON.
    pub(super) fn check(&self) -> (bool, String) {
        let is_failing = self.is_failing.load(Ordering::Relaxed);
        let fault = self.written().last_fault.filter(|_| is_failing);
        let fault = fault.or_else(|| self.forwarder.as_ref()?.fault());
        let is_failing = is_failing || fault.is_some();
        let status = if is_failing { "failing" } else { "ok" };
        (!is_failing, serde_json::json!({ "status": status, "fault": fault }).to_string())
    }

    fn written(&self) -> Counts {
        self.written.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    pub(super) fn metrics(&self) -> String {
        let written = self.written();
        let mut text = String::new();
        for (name, help, value) in [
            ("received_requests_total", "Requests acknowledged.", written.requests),
            ("received_spans_total", "Spans acknowledged.", written.spans),
            (
                "received_spans_without_ids_total",
                "Spans dropped for invalid IDs.",
                written.rejected_spans,
            ),
            ("written_bytes_total", "Bytes written to files.", written.bytes),
        ] {
            write_metric_header(&mut text, name, "counter", help);
            let _ = writeln!(text, "raftlens_{name} {value}");
        }
        let name = "not_taken_requests_total";
        write_metric_header(&mut text, name, "counter", "Requests rejected, by reason.");
        for (reason, count) in self.refusals.snapshot() {
            let _ = writeln!(text, "raftlens_{name}{{reason=\"{}\"}} {count}", reason.name());
        }
        if let count @ 1.. = self.hosts.refused() {
            let _ = writeln!(text, "raftlens_{name}{{reason=\"foreign_host\"}} {count}");
        }
        if let Some(forwarder) = &self.forwarder {
            forwarder.write_metrics(&mut text);
        }
        text
    }
}

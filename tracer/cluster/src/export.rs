//! Sends a recording to an OTLP endpoint, and saves it if that fails.

use std::path::{Path, PathBuf};

use raftlens_record::model::TraceSet;
use raftlens_record::{Destination, ExportError, InitError};
use raftlens_views::internal::jaeger_export::jaeger_export;

/// Where a recording goes when its cluster stops.
#[derive(Debug)]
pub(crate) struct Export {
    destination: Destination,
    /// The file for a recording that was not delivered.
    fallback: PathBuf,
}

impl Export {
    /// Returns `None` if the environment disables the export.
    pub(crate) fn new(url: &str, data: &Path) -> Result<Option<Export>, InitError> {
        let fallback = data.join("unsent.otlp.pb");
        Ok(Destination::find(Some(url))?.map(|destination| Export { destination, fallback }))
    }

    /// Sends each request with its stages, waits and cause.
    pub(crate) fn send(self, traces: &TraceSet) -> Result<(), ExportError> {
        let view = jaeger_export(traces).without_background();
        let Err(mut error) = self.destination.send(&view.traces) else { return Ok(()) };

        let outcome = match crate::save(traces, &self.fallback) {
            Ok(()) => format!("; the recording is saved as {}", self.fallback.display()),
            Err(error) => format!("; {error}"),
        };
        if let ExportError::NotDelivered { reason, .. } = &mut error {
            reason.push_str(&outcome);
        }
        Err(error)
    }
}

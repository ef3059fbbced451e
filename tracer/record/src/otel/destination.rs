//! Exports whole traces of any number of services to a collector or Jaeger.
//!
//! As with [`init`](super::init), the endpoint is a URL or comes from the standard environment
//! variables.

use std::time::Duration;

use raftlens_http::otlp::{Endpoint, Protocol};
use raftlens_model::TraceSet;
use raftlens_views::internal::viewer::hide_ambiguous_links;

use super::environment::BatchConfig;
use super::error::{ExportError, InitError};
use super::pipeline::Sink as _;
use super::queue::Failures;
use super::service_queues::ServiceQueues;
use super::{environment, otlp};

/// Timeout for a slow receiver.
const TIMEOUT: Duration = Duration::from_secs(30);
/// Maximum number of spans queued between flushes.
const MAX_QUEUED: usize = 16_384;

/// An OTLP endpoint for whole traces.
///
/// ```no_run
/// # fn main() -> Result<(), Box<dyn std::error::Error>> {
/// # let recorded = raftlens_record::model::TraceSet::default();
/// use raftlens_record::Destination;
/// use raftlens_views::internal::jaeger_export::jaeger_export;
///
/// if let Some(jaeger) = Destination::find(Some("http://127.0.0.1:4318"))? {
///     jaeger.send(&jaeger_export(&recorded).traces)?;
/// }
/// # Ok(())
/// # }
/// ```
#[derive(Debug)]
pub struct Destination(ServiceQueues);

impl Destination {
    /// Uses OTLP/HTTP at `url`, or else the endpoint from the environment. Returns `None` if there
    /// is none.
    ///
    /// # Errors
    ///
    /// [`InitError::Otlp`] if nothing can be sent there.
    pub fn find(url: Option<&str>) -> Result<Option<Destination>, InitError> {
        let argument = url.map(|url| (Protocol::Http, url.to_owned()));
        Ok(ServiceQueues::find(argument, Failures::Returned)?.map(Destination))
    }

    /// Returns the endpoint that [`find`](Self::find) would use, for another sender.
    ///
    /// # Errors
    ///
    /// [`InitError::Otlp`] if it is invalid.
    pub fn endpoint(url: Option<&str>) -> Result<Option<Endpoint>, InitError> {
        let argument = url.map(|url| (Protocol::Http, url.to_owned()));
        otlp::endpoint(argument.as_ref(), &environment::process_variable)
    }

    /// Sends the traces, each span under its own service, and blocks until all are delivered. Links
    /// that would break a viewer are [removed](raftlens_views::internal::viewer::hide_ambiguous_links) first.
    ///
    /// # Errors
    ///
    /// [`ExportError`] if spans did not arrive; what comes after them is not sent.
    pub fn send(self, traces: &TraceSet) -> Result<(), ExportError> {
        let traces = hide_ambiguous_links(traces);
        // Stay within the configured queue size, so that no span is dropped.
        let max_queued = BatchConfig::from_variables(&environment::process_variable)
            .max_queue_size
            .min(MAX_QUEUED);
        let sent = traces.spans.chunks(max_queued).try_for_each(|spans| {
            self.0.enqueue(&traces, spans.iter());
            self.0.flush(TIMEOUT)
        });
        sent.and(self.0.shutdown(TIMEOUT))
    }
}

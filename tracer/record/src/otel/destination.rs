//! Sends whole traces, of any number of services, to a collector or to Jaeger, the way that
//! [`init`](super::init) sends the spans of one program: by address, or by the standard environment
//! variables.

use std::time::Duration;

use super::environment::{self, Queueing};
use super::error::{ExportError, InitError};
use super::otlp::Protocol;
use super::pipeline::Sink as _;
use super::services::ServiceQueues;
use raftlens_analysis::show::viewer::mended;
use raftlens_model::TraceSet;

/// How long sending waits for a slow receiver.
const TIMEOUT: Duration = Duration::from_secs(30);
/// So many spans are sent before more are queued.
const QUEUED_MAX: usize = 16_384;

/// Where traces can be sent.
///
/// ```no_run
/// # fn main() -> Result<(), Box<dyn std::error::Error>> {
/// # let recorded = raftlens_tracer::model::TraceSet::default();
/// use raftlens_tracer::{Destination, reader_view::reader_view};
///
/// if let Some(jaeger) = Destination::find(Some("http://127.0.0.1:4318"))? {
///     jaeger.send(&reader_view(&recorded).traces)?;
/// }
/// # Ok(())
/// # }
/// ```
#[derive(Debug)]
pub struct Destination(ServiceQueues);

impl Destination {
    /// OTLP over HTTP at `url`; without one what the environment says, if it says anything.
    ///
    /// # Errors
    ///
    /// [`InitError::Otlp`] if nothing can be sent there.
    pub fn find(url: Option<&str>) -> Result<Option<Destination>, InitError> {
        let argument = url.map(|it| (Protocol::Http, it.to_owned()));
        Ok(ServiceQueues::find(argument)?.map(Destination))
    }

    /// Sends the traces, each span as one of its own service; returns when all have arrived. What a
    /// viewer could not show for its links is sent [mended](raftlens_analysis::show::viewer::mended).
    ///
    /// # Errors
    ///
    /// [`ExportError`] if spans did not arrive; what comes after them is not sent.
    pub fn send(self, traces: &TraceSet) -> Result<(), ExportError> {
        let traces = mended(traces);
        // What the environment allows to wait is no reason to lose any of them.
        let queued_max = Queueing::of(&environment::of_process).queue_max.min(QUEUED_MAX);
        let sent = traces.spans.chunks(queued_max).try_for_each(|spans| {
            self.0.accept_of(&traces, spans.iter());
            self.0.flush(TIMEOUT)
        });
        sent.and(self.0.shutdown(TIMEOUT))
    }
}
